//! Requests: the head of HTTP/1.1, and a short body.

use httparse::Header;

use super::response::Status;

/// The longest head of a request, in bytes.
pub(super) const HEAD_LEN_MAX: usize = 8 * 1024;
/// The longest body of a request, in bytes.
pub(super) const BODY_LEN_MAX: usize = 4 * 1024;
/// The most headers of a request.
const HEADERS_MAX: usize = 64;

/// What a client wants to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Method {
    Get,
    /// The same answer without its body.
    Head,
    Post,
    /// What some load balancers check with, unless they are told otherwise.
    Options,
}

/// A request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Request {
    pub(super) method: Method,
    /// The path, without what follows a question mark.
    pub(super) path: String,
    pub(super) query: String,
    /// Whom the client wants to reach.
    pub(super) host: String,
    /// The page that has sent the request, if the browser says so.
    pub(super) origin: Option<String>,
    /// How that page relates to this one (`Sec-Fetch-Site`), if the browser says so.
    pub(super) site: Option<String>,
    /// The credentials, if there are any.
    pub(super) authorization: Option<String>,
    /// Whether the client shows HTML to a person.
    pub(super) accepts_html: bool,
    pub(super) accepts_openmetrics: bool,
    pub(super) body: Vec<u8>,
}

/// Returns the request at the beginning of `input`, or nothing if a part is still to come.
///
/// # Errors
/// The status for a request that is wrong or too long.
pub(super) fn parse(input: &[u8]) -> Result<Option<Request>, Status> {
    let mut headers = [httparse::EMPTY_HEADER; HEADERS_MAX];
    let mut head = httparse::Request::new(&mut headers);
    let head_len = match head.parse(&input[..input.len().min(HEAD_LEN_MAX)]) {
        Ok(httparse::Status::Complete(len)) => len,
        Ok(httparse::Status::Partial) if input.len() < HEAD_LEN_MAX => return Ok(None),
        Ok(httparse::Status::Partial) | Err(httparse::Error::TooManyHeaders) => {
            return Err(Status::HeadTooLong);
        }
        Err(_) => return Err(Status::BadRequest),
    };
    let method = match head.method {
        Some("GET") => Method::Get,
        Some("HEAD") => Method::Head,
        Some("POST") => Method::Post,
        Some("OPTIONS") => Method::Options,
        _ => return Err(Status::MethodNotAllowed),
    };
    let headers = &*head.headers;
    let body_len = body_len(headers)?;
    if body_len > BODY_LEN_MAX {
        return Err(Status::BodyTooLong);
    }
    let Some(body) = input[head_len..].get(..body_len) else { return Ok(None) };
    let target = head.path.unwrap_or_default();
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    // HTTP/1.0 needs none, and no browser speaks it.
    let no_host = (head.version == Some(0)).then(|| "localhost".to_owned());
    Ok(Some(Request {
        method,
        path: path.to_owned(),
        query: query.to_owned(),
        host: only(headers, "Host")?.or(no_host).ok_or(Status::BadRequest)?,
        origin: only(headers, "Origin")?,
        site: only(headers, "Sec-Fetch-Site")?,
        authorization: only(headers, "Authorization")?,
        accepts_html: values(headers, "Accept").any(|value| value.contains("text/html")),
        accepts_openmetrics: values(headers, "Accept").next().is_none()
            || values(headers, "Accept").any(|it| it.contains("openmetrics-text")),
        body: body.to_vec(),
    }))
}

fn values<'h>(headers: &'h [Header<'_>], name: &'h str) -> impl Iterator<Item = &'h str> {
    let named = headers.iter().filter(move |header| header.name.eq_ignore_ascii_case(name));
    named.map(|header| str::from_utf8(header.value).unwrap_or("\u{fffd}").trim())
}

/// Returns the value of a header that may stand there once.
fn only(headers: &[Header<'_>], name: &str) -> Result<Option<String>, Status> {
    let mut values = values(headers, name);
    let first = values.next().map(str::to_owned);
    if values.next().is_some() { Err(Status::BadRequest) } else { Ok(first) }
}

fn body_len(headers: &[Header<'_>]) -> Result<usize, Status> {
    if values(headers, "Transfer-Encoding").next().is_some() {
        return Err(Status::LengthRequired);
    }
    let Some(text) = only(headers, "Content-Length")? else { return Ok(0) };
    if text.is_empty() || !text.bytes().all(|digit| digit.is_ascii_digit()) {
        return Err(Status::BadRequest);
    }
    // More digits than a number can have are a long body, too.
    Ok(text.parse().unwrap_or(usize::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status(input: &str) -> Option<Status> {
        parse(input.as_bytes()).err()
    }

    #[test]
    fn a_request_is_read_once_it_is_whole() {
        let text = "POST /actions?x=1 HTTP/1.1\r\nhost: localhost:6941\r\nOrigin: http://a\r\n\
                    Accept: text/html,*/*\r\nContent-Length: 3\r\n\r\na=b";
        for len in 0..text.len() {
            assert_eq!(parse(&text.as_bytes()[..len]), Ok(None), "{len}");
        }
        let request = parse(text.as_bytes()).unwrap().unwrap();
        assert_eq!((request.method, request.path.as_str()), (Method::Post, "/actions"));
        assert_eq!(
            (request.host.as_str(), request.body.as_slice()),
            ("localhost:6941", &b"a=b"[..])
        );
        assert_eq!((request.origin.as_deref(), request.site), (Some("http://a"), None));
        assert!(request.accepts_html);
    }

    #[test]
    fn what_is_wrong_or_too_long_has_its_status() {
        let get = "GET / HTTP/1.1\r\nHost: a\r\n";
        for (text, expected) in [
            ("\u{1}\r\n\r\n".to_owned(), Status::BadRequest),
            ("GET / HTTP/1.1\r\n\r\n".to_owned(), Status::BadRequest),
            (format!("{get}Host: b\r\n\r\n"), Status::BadRequest),
            (format!("{get}Content-Length: +1\r\n\r\n"), Status::BadRequest),
            (format!("{get}Content-Length: 1\r\nContent-Length: 2\r\n\r\n"), Status::BadRequest),
            (format!("{get}Content-Length: 4097\r\n\r\n"), Status::BodyTooLong),
            (format!("{get}Content-Length: {}\r\n\r\n", "9".repeat(99)), Status::BodyTooLong),
            (format!("{get}Transfer-Encoding: chunked\r\n\r\n"), Status::LengthRequired),
            (format!("{get}{}\r\n", "A: b\r\n".repeat(64)), Status::HeadTooLong),
            (format!("{get}A: {}", "b".repeat(HEAD_LEN_MAX)), Status::HeadTooLong),
            (get.replace("GET", "PUT") + "\r\n", Status::MethodNotAllowed),
        ] {
            assert_eq!(status(&text), Some(expected), "{text:.60}");
        }
        let longest = format!("{get}A: {}\r\n\r\n", "b".repeat(HEAD_LEN_MAX - get.len() - 7));
        assert_eq!((longest.len(), status(&longest)), (HEAD_LEN_MAX, None));
    }
}
