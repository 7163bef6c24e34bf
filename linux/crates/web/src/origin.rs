//! Which hosts and origins may ask.
//!
//! A page of somebody else can have its own name lead to this program, and would then count as the
//! same origin. So this program answers only to names that are its own.

use std::net::{Ipv4Addr, Ipv6Addr};

use super::request::Request;
use super::response::{Response, Status};

/// The names by which browsers may call this program, besides `localhost` and all IP addresses.
#[derive(Clone, Debug, Default)]
pub(super) struct Names(Vec<String>);

impl Names {
    pub(super) fn new(names: Vec<String>) -> Self {
        Self(names)
    }

    /// Returns whether the header `Host` has a name of this program.
    fn has(&self, host: &str) -> bool {
        let name = name_of(host);
        let is_address = name.parse::<Ipv4Addr>().is_ok()
            || name
                .strip_prefix('[')
                .and_then(|it| it.strip_suffix(']'))
                .is_some_and(|it| it.parse::<Ipv6Addr>().is_ok());
        let is_own = |own: &String| own.eq_ignore_ascii_case(name);
        is_address || name.eq_ignore_ascii_case("localhost") || self.0.iter().any(is_own)
    }

    /// Refuses a request that was meant for another host.
    pub(super) fn refusal(&self, request: &Request) -> Option<Response> {
        (!self.has(&request.host)).then(|| {
            let why = "this host name is not allowed: start lifesign-web with --name and this name";
            Response::said(Status::Misdirected, why)
        })
    }
}

/// Returns `host` without its port.
fn name_of(host: &str) -> &str {
    match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|digit| digit.is_ascii_digit()) => name,
        _ => host,
    }
}

/// Returns whether a request comes from a page of this program, or from no page at all.
pub(super) fn is_from_here(request: &Request) -> bool {
    let is_same = |origin: &String| {
        let host = origin.strip_prefix("http://").or_else(|| origin.strip_prefix("https://"));
        host.is_some_and(|host| host.eq_ignore_ascii_case(&request.host))
    };
    request.origin.as_ref().is_none_or(is_same)
        && request.site.as_ref().is_none_or(|site| site == "same-origin" || site == "none")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::parse;

    fn request(headers: &str) -> Request {
        parse(format!("GET / HTTP/1.1\r\n{headers}\r\n\r\n").as_bytes()).unwrap().unwrap()
    }

    #[test]
    fn only_own_names_are_answered() {
        let names = Names::new(vec!["ha.example.org".to_owned()]);
        for (host, is_known) in [
            ("localhost:6941", true),
            ("127.0.0.1:6941", true),
            ("[::1]:6941", true),
            ("[::1]", true),
            ("HA.example.org", true),
            ("ha.example.org:80", true),
            ("evil.example.org", false),
            ("localhost.example.org:6941", false),
            ("127.0.0.1.example.org", false),
            ("ha.example.org:80:80", false),
            ("", false),
        ] {
            assert_eq!(names.has(host), is_known, "{host}");
        }
    }

    #[test]
    fn pages_of_others_are_told_apart() {
        let host = "Host: localhost:6941\r\n";
        for (headers, is_here) in [
            ("A: b", true),
            ("Origin: http://localhost:6941", true),
            ("Origin: https://localhost:6941\r\nSec-Fetch-Site: same-origin", true),
            ("Origin: http://localhost:6942", false),
            ("Origin: http://localhost", false),
            ("Origin: null", false),
            ("Sec-Fetch-Site: same-site", false),
            ("Sec-Fetch-Site: cross-site", false),
        ] {
            assert_eq!(is_from_here(&request(&format!("{host}{headers}"))), is_here, "{headers}");
        }
    }
}
