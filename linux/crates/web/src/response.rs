//! Answers: a status, headers that keep browsers careful, and a body.

use std::fmt::Write;

use super::metrics::CONTENT_TYPE;

/// The status of an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Status {
    Ok,
    Accepted,
    BadRequest,
    Unauthorized,
    Forbidden,
    NotFound,
    MethodNotAllowed,
    TooLate,
    Conflict,
    LengthRequired,
    BodyTooLong,
    Misdirected,
    HeadTooLong,
    Unavailable,
}

impl Status {
    /// Returns the number and the words of the first line.
    pub(super) const fn line(self) -> &'static str {
        match self {
            Self::Ok => "200 OK",
            Self::Accepted => "202 Accepted",
            Self::BadRequest => "400 Bad Request",
            Self::Unauthorized => "401 Unauthorized",
            Self::Forbidden => "403 Forbidden",
            Self::NotFound => "404 Not Found",
            Self::MethodNotAllowed => "405 Method Not Allowed",
            Self::TooLate => "408 Request Timeout",
            Self::Conflict => "409 Conflict",
            Self::LengthRequired => "411 Length Required",
            Self::BodyTooLong => "413 Content Too Large",
            Self::Misdirected => "421 Misdirected Request",
            Self::HeadTooLong => "431 Request Header Fields Too Large",
            Self::Unavailable => "503 Service Unavailable",
        }
    }
}

/// The kind of a body.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Html,
    Json,
    Text,
    Metrics,
    /// Metrics in the text format of Prometheus.
    Prometheus,
    /// Server-sent events: the body has no end.
    Events,
}

impl Kind {
    const fn name(self) -> &'static str {
        match self {
            Self::Html => "text/html; charset=utf-8",
            Self::Json => "application/json",
            Self::Text => "text/plain; charset=utf-8",
            Self::Metrics => CONTENT_TYPE,
            Self::Prometheus => "text/plain; version=0.0.4; charset=utf-8",
            Self::Events => "text/event-stream",
        }
    }
}

/// An answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Response {
    pub(super) status: Status,
    pub(super) kind: Kind,
    pub(super) body: String,
}

impl Response {
    pub(super) const fn new(status: Status, kind: Kind, body: String) -> Self {
        Self { status, kind, body }
    }

    /// Returns a sentence as an answer.
    pub(super) fn said(status: Status, text: &str) -> Self {
        Self::new(status, Kind::Text, format!("{text}\n"))
    }

    /// Returns the answer as bytes; `policy` is the Content-Security-Policy.
    pub(super) fn bytes(&self, policy: &str, has_body: bool) -> Vec<u8> {
        let mut text = format!(
            "HTTP/1.1 {}\r\nContent-Type: {}\r\nCache-Control: no-store\r\nConnection: close\r\n\
             Content-Security-Policy: {policy}\r\nX-Content-Type-Options: nosniff\r\n\
             Referrer-Policy: same-origin\r\nCross-Origin-Resource-Policy: same-origin\r\n\
             Cross-Origin-Opener-Policy: same-origin\r\n",
            self.status.line(),
            self.kind.name(),
        );
        if self.kind != Kind::Events {
            let _ = write!(text, "Content-Length: {}\r\n", self.body.len());
        }
        if self.status == Status::MethodNotAllowed {
            text.push_str("Allow: GET, HEAD, POST\r\n");
        }
        if self.status == Status::Unauthorized {
            text.push_str("WWW-Authenticate: Bearer\r\n");
        }
        text.push_str("\r\n");
        if has_body {
            text.push_str(&self.body);
        }
        text.into_bytes()
    }
}
