//! The URL of a webhook or a health check, with what else the request needs.

use core::fmt;
use core::str::FromStr;

use serde::{Deserialize, Serialize};

use super::http::Options;

/// Where a request goes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Address {
    /// The server's name or address, and its port if one is written.
    pub authority: String,
    pub host: String,
    pub port: u16,
    pub path: String,
    pub options: Box<Options>,
}

impl Address {
    pub fn scheme(&self) -> &'static str {
        if self.options.is_tls { "https" } else { "http" }
    }

    /// Returns the part that may be shown. Path and query often have a token.
    pub fn server(&self) -> String {
        format!("{}://{}", self.scheme(), self.authority)
    }

    /// Returns that part as an address.
    pub(super) fn redacted(&self) -> Self {
        let options = Box::new(Options { is_tls: self.options.is_tls, ..Options::default() });
        Self { path: "/".to_owned(), options, ..self.clone() }
    }
}

impl FromStr for Address {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, &'static str> {
        let (scheme, rest) = text.split_once("://").unwrap_or_default();
        let is_tls = scheme.eq_ignore_ascii_case("https");
        if !is_tls && !scheme.eq_ignore_ascii_case("http") {
            return Err("it must begin with http:// or https://");
        }
        if !rest.bytes().all(|byte| byte.is_ascii_graphic()) || rest.contains('#') {
            return Err("it has a character that no URL can have");
        }
        let (authority, path) = match rest.find(['/', '?']) {
            Some(at) => rest.split_at(at),
            None => (rest, "/"),
        };
        if authority.contains('@') {
            return Err("it has a login, which belongs in an `Authorization` header");
        }
        let (host, port) = match authority.rsplit_once(':') {
            // The colons within brackets are those of the address.
            Some((host, port)) if !port.ends_with(']') => {
                (host, port.parse().map_err(|_| "its port is not a number")?)
            }
            _ => (authority, if is_tls { 443 } else { 80 }),
        };
        let host = host.strip_prefix('[').and_then(|host| host.strip_suffix(']')).unwrap_or(host);
        if host.is_empty() || host.contains('$') || port == 0 {
            return Err("it must name a server");
        }
        let path = if path.starts_with('/') { path.to_owned() } else { format!("/{path}") };
        let options = Box::new(Options { is_tls, ..Options::default() });
        Ok(Self { authority: authority.to_owned(), host: host.to_owned(), port, path, options })
    }
}

impl fmt::Display for Address {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}://{}{}", self.scheme(), self.authority, self.path)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_name_a_server_a_port_and_a_path() {
        for (text, host, port, path) in [
            ("http://hooks.example", "hooks.example", 80, "/"),
            ("HTTPS://hooks.example", "hooks.example", 443, "/"),
            ("http://10.77.0.9:8080/a/b?c=d", "10.77.0.9", 8080, "/a/b?c=d"),
            ("http://[fd00::9]:81/x", "fd00::9", 81, "/x"),
            ("http://[fd00::9]", "fd00::9", 80, "/"),
            ("http://host?c=d", "host", 80, "/?c=d"),
        ] {
            let address: Address = text.parse().unwrap();
            let found = (address.host.as_str(), address.port, address.path.as_str());
            assert_eq!(found, (host, port, path), "{text}");
        }
        assert_eq!("http://a:1".parse::<Address>().unwrap().to_string(), "http://a:1/");
    }

    #[test]
    fn what_is_no_address_is_refused() {
        for text in [
            "",
            "ftp://a/",
            "a:80",
            "http://",
            "http://:80/",
            "http://a:b/",
            "http://a:0/",
            "http://a:99999/",
            "http://me@a/",
            "https://${HOST}/",
            "http://a/b\r\nX: y",
            "http://a/b c",
            "http://a/#b",
        ] {
            assert!(text.parse::<Address>().is_err(), "{text:?}");
        }
    }
}
