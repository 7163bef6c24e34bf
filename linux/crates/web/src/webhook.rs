//! Posts one event to a web server, in the format of its receiver.

mod format;

use lifesign_core::time::Duration;

use crate::http::{self, Error};
pub use lifesign_host::config::webhook::Address;

/// How long a request may take if nobody says.
pub(crate) const TIMEOUT: Duration = Duration::from_millis(30_000);

/// Posts `body`, which is JSON, and waits for the answer.
///
/// # Errors
/// Says why it cannot be known to have arrived.
pub fn post(address: &Address, body: &str) -> Result<(), String> {
    deliver(address, body, TIMEOUT, |_| None).map_err(|error| error.to_string())
}

/// Posts an `event` in JSON, unless the receiver has no use for it. `secret` has the value of each
/// `${NAME}`.
pub(crate) fn deliver(
    address: &Address,
    event: &str,
    timeout: Duration,
    secret: impl Fn(&str) -> Option<String>,
) -> Result<(), Error> {
    let (options, filled) = (&address.options, |text: &str| with_secrets(text, &secret));
    let routing_key = filled(options.routing_key.as_deref().unwrap_or_default());
    let Some(mut message) = format::message(options.format, event, &routing_key) else {
        return Ok(());
    };
    message.headers.extend(options.headers.iter().map(|(name, it)| (name.clone(), filled(it))));
    let address = Address { path: filled(&address.path), ..address.clone() };
    http::post(&address, &message.headers, &message.body, timeout)
}

fn with_secrets(text: &str, secret: &impl Fn(&str) -> Option<String>) -> String {
    let mut parts = text.split("${");
    let mut filled = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match part.split_once('}').and_then(|(name, rest)| Some((secret(name)?, rest))) {
            Some((value, rest)) => filled.extend([value.trim(), rest]),
            None => filled.extend(["${", part]),
        }
    }
    filled
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader, Read, Write};
    use std::net::TcpListener;
    use std::thread;

    use super::*;

    /// Returns what a server that answers with `answer` was sent, and what became of it.
    fn posted(answer: &'static str) -> (String, Result<(), String>) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let server = thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            let mut reader = BufReader::new(stream.try_clone().unwrap());
            let mut said = String::new();
            while !said.ends_with("\r\n\r\n") && reader.read_line(&mut said).unwrap() > 0 {}
            let mut body = [0; 7];
            reader.read_exact(&mut body).unwrap();
            stream.write_all(answer.as_bytes()).unwrap();
            said + std::str::from_utf8(&body).unwrap()
        });
        let address = format!("http://127.0.0.1:{port}/hook").parse().unwrap();
        let result = post(&address, "{\"a\":1}");
        (server.join().unwrap(), result)
    }

    #[test]
    fn an_event_is_posted_whole_and_the_answer_decides() {
        let (said, result) = posted("HTTP/1.1 204 No Content\r\n\r\n");
        assert_eq!(result, Ok(()));
        assert!(said.starts_with("POST /hook HTTP/1.1\r\n") && said.ends_with("{\"a\":1}"));
        for header in ["host: 127.0.0.1:", "content-length: 7\r", "content-type: application/json"]
        {
            assert!(said.to_lowercase().contains(header), "{said}");
        }
        assert!(posted("HTTP/1.0 200 OK\r\n\r\n").1.is_ok());
        assert_eq!(posted("HTTP/1.1 503 Busy\r\n\r\n").1.unwrap_err(), "answers with status 503");
        assert!(posted("220 mail.example ESMTP\r\n").1.is_err());
        assert!(posted("").1.is_err());
    }

    #[test]
    fn a_server_that_is_not_there_is_told() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = format!("http://{}/", listener.local_addr().unwrap());
        drop(listener);
        assert_eq!(post(&address.parse().unwrap(), "{}").unwrap_err(), "connection refused");
    }

    #[test]
    fn a_secret_is_put_in_once() {
        let secret = |name: &str| (name == "A").then(|| "${A} ".to_owned());
        assert_eq!(with_secrets("/${A}/${B}/${A", &secret), "/${A}/${B}/${A");
        assert_eq!(with_secrets("Bearer ${A}.", &|_| Some("word".to_owned())), "Bearer word.");
    }
}
