//! The HTTP client of health checks and webhooks.
//!
//! The daemon locks its whole program in memory, so its crate does not depend on this one. It runs
//! `lifesign get` and `lifesign post` instead.

use core::fmt;
use std::io::{self, Read};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::PathBuf;
use std::sync::Arc;
use std::{fs, time};

use lifesign_core::time::Duration;
use lifesign_host::config::http::Options;
use lifesign_host::config::webhook::Address;
use lifesign_os::error_text;
use rustls::CertificateError;
use ureq::config::Config;
use ureq::http::{Request, Response, Uri};
use ureq::tls::{Certificate, PemItem, RootCerts, TlsConfig};
use ureq::unversioned::resolver::{DefaultResolver, ResolvedSocketAddrs, Resolver};
use ureq::unversioned::transport::{DefaultConnector, NextTimeout};
use ureq::{Agent, AsSendBody, Body};

/// How much of a page is searched for the `text` of a check, in bytes.
const SEARCHED_LEN: u64 = 1 << 20;

/// Why a request has failed. No variant has a path or a header, which may be secret.
#[derive(Debug)]
pub enum Error {
    /// The answer has this status.
    Status(u16),
    /// The answer has this status, which is right, and lacks the text.
    TextMissing(u16),
    /// This file cannot be read, or has no certificate.
    CaFile(PathBuf, io::Error),
    NoAuthorities,
    Client(ureq::Error),
}

impl Error {
    /// Returns whether the receiver will refuse the same request again.
    pub(crate) const fn is_refusal(&self) -> bool {
        matches!(self, Self::Status(status @ 300..500) if !matches!(status, 408 | 425 | 429))
    }
}

impl From<ureq::Error> for Error {
    fn from(error: ureq::Error) -> Self {
        Self::Client(error)
    }
}

impl fmt::Display for Error {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Status(status) => write!(formatter, "answers with status {status}"),
            Self::TextMissing(status) => {
                write!(formatter, "answers with status {status}, but without the expected text")
            }
            Self::CaFile(path, error) => {
                write!(formatter, "read {}: {}", path.display(), error_text(error))
            }
            Self::NoAuthorities => formatter.write_str(
                "this host has no CA certificates; install ca-certificates, or set `ca_file`",
            ),
            Self::Client(error) => formatter.write_str(&explained(error)),
        }
    }
}

fn explained(error: &ureq::Error) -> String {
    let tls = match error {
        ureq::Error::Rustls(tls) => Some(tls),
        ureq::Error::Io(error) => error.get_ref().and_then(|inner| inner.downcast_ref()),
        _ => None,
    };
    match (tls, error) {
        (Some(rustls::Error::InvalidCertificate(error)), _) => certificate_error(error),
        (Some(rustls::Error::InvalidMessage(_)), _) => "does not answer in TLS".to_owned(),
        (Some(error), _) => format!("TLS: {error}"),
        (_, ureq::Error::Io(error)) => error_text(error),
        (_, ureq::Error::Timeout(_)) => "no answer within the timeout".to_owned(),
        (_, ureq::Error::HostNotFound) => "its name cannot be resolved".to_owned(),
        (_, ureq::Error::Protocol(_)) => "does not answer in HTTP".to_owned(),
        (_, ureq::Error::Http(_) | ureq::Error::BadUri(_)) => {
            "the URL, a header or a secret has a character that HTTP does not allow".to_owned()
        }
        (_, error) => error.to_string(),
    }
}

fn certificate_error(error: &CertificateError) -> String {
    match error {
        CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => {
            "its certificate is for another name; correct the URL, or `host` of a health check"
                .to_owned()
        }
        CertificateError::Expired | CertificateError::ExpiredContext { .. } => {
            "its certificate has expired; renew it".to_owned()
        }
        CertificateError::UnknownIssuer => {
            "its certificate is not trusted; name its issuer's certificate in `ca_file`".to_owned()
        }
        error => format!(
            "its certificate is not trusted ({error}); give it one from an authority in `ca_file`, \
             or a check `verify = false`"
        ),
    }
}

/// Runs a health check, and returns the status of a good answer.
pub fn check(address: &Address, timeout: Duration) -> Result<u16, Error> {
    let Options { statuses, text, .. } = &*address.options;
    let response = send(address, Request::get(url(address)), (), timeout)?;
    let status = response.status().as_u16();
    if !(statuses.contains(&status) || statuses.is_empty() && (200..400).contains(&status)) {
        return Err(Error::Status(status));
    }
    let Some(text) = text else { return Ok(status) };
    let mut page = Vec::new();
    // A page that never ends may have had the text.
    let read = response.into_body().into_reader().take(SEARCHED_LEN).read_to_end(&mut page);
    if String::from_utf8_lossy(&page).contains(text.as_str()) {
        return Ok(status);
    }
    Err(read.map_or_else(|error| ureq::Error::from(error).into(), |_| Error::TextMissing(status)))
}

/// Posts `body` with `headers`, of which the last of each name counts.
pub(crate) fn post(
    address: &Address,
    headers: &[(String, String)],
    body: &str,
    timeout: Duration,
) -> Result<(), Error> {
    let mut request = Request::post(url(address));
    for (at, (name, value)) in headers.iter().enumerate() {
        if !headers[at + 1..].iter().any(|(later, _)| later.eq_ignore_ascii_case(name)) {
            request = request.header(name, value.as_bytes());
        }
    }
    match send(address, request, body, timeout)?.status().as_u16() {
        200..300 => Ok(()),
        status => Err(Error::Status(status)),
    }
}

/// Returns the URL under the name that the server is to see.
fn url(address: &Address) -> String {
    let authority = match &address.options.host {
        Some(host) if address.port == 80 || address.port == 443 => {
            let is_usual = (address.port == 443) == address.options.is_tls;
            if is_usual { host.clone() } else { format!("{host}:{}", address.port) }
        }
        Some(host) => format!("{host}:{}", address.port),
        None => address.authority.clone(),
    };
    let encoded = address.path.bytes().map(|byte| match byte {
        b'"' | b'#' | b'<' | b'>' | b'`' | ..=b' ' | 0x7f.. => format!("%{byte:02X}"),
        _ => char::from(byte).to_string(),
    });
    format!("{}://{authority}{}", address.scheme(), encoded.collect::<String>())
}

fn send(
    address: &Address,
    request: ureq::http::request::Builder,
    body: impl AsSendBody,
    timeout: Duration,
) -> Result<Response<Body>, Error> {
    let config = Config::builder()
        .http_status_as_error(false)
        .max_redirects(0)
        .proxy(None)
        .user_agent(concat!("lifesign/", env!("CARGO_PKG_VERSION")))
        .timeout_global(Some(time::Duration::from_micros(timeout.as_micros())))
        .tls_config(tls(&address.options)?)
        .build();
    let ips = match address.host.parse() {
        Ok(ip) => vec![ip],
        Err(_) if address.host == "localhost" => {
            vec![Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()]
        }
        Err(_) => Vec::new(),
    };
    let agent = Agent::with_parts(config, DefaultConnector::new(), Pinned(ips, address.port));
    let request = request.header("Connection", "close").body(body).map_err(ureq::Error::from)?;
    Ok(agent.run(request)?)
}

fn tls(options: &Options) -> Result<TlsConfig, Error> {
    #[allow(
        deprecated,
        reason = "the provider with post-quantum key exchange is a far larger build"
    )]
    let provider = Arc::new(rustls::crypto::ring::default_provider());
    let config = TlsConfig::builder().unversioned_rustls_crypto_provider(provider);
    if !options.is_tls || options.skips_verification {
        return Ok(config.disable_verification(options.skips_verification).build());
    }
    let authorities: Vec<Certificate<'static>> = if let Some(path) = &options.ca_file {
        let pem = fs::read(path).map_err(|error| Error::CaFile(path.clone(), error))?;
        let certificates = ureq::tls::parse_pem(&pem).filter_map(|item| match item {
            Ok(PemItem::Certificate(certificate)) => Some(certificate),
            _ => None,
        });
        certificates.collect()
    } else {
        let found = rustls_native_certs::load_native_certs().certs;
        found.iter().map(|der| Certificate::from_der(der).to_owned()).collect()
    };
    match &options.ca_file {
        _ if !authorities.is_empty() => Ok(config.root_certs(RootCerts::from(authorities)).build()),
        Some(path) => Err(Error::CaFile(path.clone(), io::Error::other("no PEM certificate"))),
        None => Err(Error::NoAuthorities),
    }
}

/// Resolves any name to these addresses. Without any, it asks the system.
#[derive(Debug)]
struct Pinned(Vec<IpAddr>, u16);

impl Resolver for Pinned {
    fn resolve(
        &self,
        uri: &Uri,
        config: &Config,
        timeout: NextTimeout,
    ) -> Result<ResolvedSocketAddrs, ureq::Error> {
        if self.0.is_empty() {
            return DefaultResolver::default().resolve(uri, config, timeout);
        }
        let mut addresses = self.empty();
        self.0.iter().for_each(|ip| addresses.push(SocketAddr::new(*ip, self.1)));
        Ok(addresses)
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write;
    use std::net::TcpListener;
    use std::thread;

    use super::*;

    /// Returns what a check with `options` makes of `answer`, and the request.
    fn checked(answer: &'static str, options: Options) -> (Result<u16, String>, String) {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let server = thread::spawn(move || {
            let ((mut stream, _), mut request) = (listener.accept().unwrap(), [0; 1024]);
            let len = stream.read(&mut request).unwrap();
            stream.write_all(answer.as_bytes()).unwrap();
            if answer.is_empty() {
                let _closed = stream.read_to_end(&mut Vec::new());
            }
            String::from_utf8_lossy(&request[..len]).replace(&port.to_string(), "PORT")
        });
        let address: Address = format!("http://localhost:{port}/up?a=<b>").parse().unwrap();
        let address = Address { options: Box::new(options), ..address };
        let timeout = Duration::from_millis(if answer.is_empty() { 2_000 } else { 30_000 });
        (check(&address, timeout).map_err(|error| error.to_string()), server.join().unwrap())
    }

    #[test]
    fn the_final_status_decides() {
        let plain = |answer| checked(answer, Options::default()).0;
        assert_eq!(plain("HTTP/1.1 103 Early Hints\r\n\r\nHTTP/1.1 200 OK\r\n\r\n"), Ok(200));
        assert_eq!(plain("HTTP/1.0 302 Found\r\nLocation: /there\r\n\r\n"), Ok(302));
        assert_eq!(plain("HTTP/1.1 503 Busy\r\n\r\n").unwrap_err(), "answers with status 503");
        assert_eq!(plain("SSH-2.0\r\n\r\n").unwrap_err(), "does not answer in HTTP");
        assert_eq!(plain("").unwrap_err(), "no answer within the timeout");
    }

    #[test]
    fn a_check_may_name_a_host_a_status_and_a_text() {
        let (host, text) = (Some("www.example.org".to_owned()), Some("up".to_owned()));
        let options = Options { host, text, statuses: vec![401], ..Options::default() };
        let asked = |answer| checked(answer, options.clone());
        let (result, request) = asked("HTTP/1.1 401 No\r\nContent-Length: 5\r\n\r\nis up");
        assert_eq!(result, Ok(401));
        assert!(request.starts_with("GET /up?a=%3Cb%3E HTTP/1.1\r\n"), "{request}");
        assert!(request.to_lowercase().contains("host: www.example.org:port\r\n"), "{request}");
        assert!(asked("HTTP/1.1 401 No\r\n\r\ndown").0.unwrap_err().contains("expected text"));
        assert!(asked("HTTP/1.1 200 OK\r\n\r\nup").0.is_err());
    }

    #[test]
    fn only_a_lasting_refusal_is_one() {
        let refusals = [301, 400, 404, 408, 429, 503].map(|it| Error::Status(it).is_refusal());
        assert_eq!(refusals, [true, true, true, false, false, false]);
    }
}
