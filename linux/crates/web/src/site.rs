//! What is answered to each path.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use lifesign_control::follow::Sight;
use lifesign_control::protocol::{Picture, Request as Order};
use lifesign_control::summary::Summarised;
use lifesign_core::time::{Duration, Instant};
use sha2::{Digest, Sha256};

use super::actions::Form;
use super::origin::{Names, is_from_here};
use super::probe::Probe;
use super::request::{Method, Request};
use super::response::{Kind, Response, Status};
use super::token::Token;
use super::{metrics, page};

/// The age at which what is known of the daemon is too old to be shown.
const FRESH: Duration = Duration::from_millis(1500);

/// The answer to a request.
#[derive(Debug)]
pub(super) enum Answer {
    /// This one.
    Now(Response),
    /// Events, from now on.
    Events,
    /// To be asked for again when the daemon has answered.
    Later,
    /// What the daemon says to this; it is described in a few words.
    Order(Order, String),
}

/// What the program knows and shows.
#[derive(Debug)]
pub(super) struct Site {
    names: Names,
    /// Without a token there are no actions.
    token: Option<Token>,
    policy: String,
    sight: Sight,
    seen: Option<Instant>,
}

impl Site {
    pub(super) fn new(names: Names, token: Option<Token>) -> Self {
        let hash = |text: &str| STANDARD.encode(Sha256::digest(text));
        let policy = format!(
            "default-src 'none'; style-src 'sha256-{}'; script-src 'sha256-{}'; img-src data:; \
             connect-src 'self'; form-action 'self'; base-uri 'none'; frame-ancestors 'none'",
            hash(page::STYLE),
            hash(page::SCRIPT)
        );
        Self { names, token, policy, sight: Sight::Gone(String::new()), seen: None }
    }

    /// Returns the Content-Security-Policy of every answer.
    pub(super) fn policy(&self) -> &str {
        &self.policy
    }

    /// Takes in what is known of the daemon now.
    pub(super) fn see(&mut self, sight: Sight, now: Instant) {
        (self.sight, self.seen) = (sight, Some(now));
    }

    /// Returns the present state as a server-sent event.
    pub(super) fn event(&self) -> Arc<[u8]> {
        format!("data: {}\n\n", page::state(&self.sight)).into_bytes().into()
    }

    pub(super) fn answer(&self, request: &Request, now: Instant) -> Answer {
        let is_fresh = self.seen.is_some_and(|seen| !now.has_reached(seen + FRESH));
        // A load balancer sends the name of its service as the host.
        let probe = Probe::of(&request.path, &request.query);
        if let Some(probe) = probe.filter(|_| request.method != Method::Post) {
            return if is_fresh { Answer::Now(probe.answer(&self.sight)) } else { Answer::Later };
        }
        if let Some(refusal) = self.names.refusal(request) {
            return Answer::Now(refusal);
        }
        match (request.method, request.path.as_str()) {
            (Method::Get | Method::Head, _) if !is_fresh => Answer::Later,
            (Method::Get, "/events") => Answer::Events,
            (Method::Get | Method::Head, "/") => Answer::Now(Response::new(
                Status::Ok,
                Kind::Html,
                page::document(&self.sight, self.token.is_some()),
            )),
            (Method::Get | Method::Head, "/status.json") => Answer::Now(self.json()),
            (Method::Get | Method::Head, "/metrics") => Answer::Now(self.metrics(request)),
            (Method::Post, "/actions") => self.order(request),
            _ => Answer::Now(Response::said(Status::NotFound, "there is no such page")),
        }
    }

    /// Returns what the daemon is asked to do, if the client may ask.
    fn order(&self, request: &Request) -> Answer {
        let refused = |status, why: &str| Answer::Now(Response::said(status, why));
        let Some(token) = &self.token else {
            let why = "this page is read-only; start lifesign-web with --token-file";
            return refused(Status::Forbidden, why);
        };
        if !is_from_here(request) {
            return refused(Status::Forbidden, "the request comes from another page");
        }
        let form = Form::parse(&request.body);
        let credentials = request.authorization.as_ref().and_then(|it| it.split_once(' '));
        let bearer = credentials.filter(|it| it.0.eq_ignore_ascii_case("bearer"));
        let bearer = bearer.map(|(_, token)| token.trim());
        if !bearer.or(form.token.as_deref()).is_some_and(|text| token.is(text)) {
            return refused(Status::Unauthorized, "the token is wrong: it is in the token file");
        }
        if !request.query.is_empty() {
            return refused(Status::BadRequest, "the fields belong in the body, not the URL");
        }
        match form.request() {
            Ok(order) => Answer::Order(order, form.words()),
            Err(why) => refused(Status::BadRequest, &why),
        }
    }

    /// Returns the metrics; a monitoring system notices the status if there are none.
    fn metrics(&self, request: &Request) -> Response {
        match &self.sight {
            Sight::Picture(picture) => {
                let text = metrics::render(picture);
                match request.accepts_openmetrics {
                    true => Response::new(Status::Ok, Kind::Metrics, text),
                    false => Response::new(Status::Ok, Kind::Prometheus, metrics::classic(&text)),
                }
            }
            Sight::Gone(why) => Response::said(Status::Unavailable, why),
        }
    }

    /// Returns the same as `lifesign status --json`.
    fn json(&self) -> Response {
        let text = match &self.sight {
            Sight::Picture(Picture::Report(report)) => {
                let mut report = report.clone();
                report.overview.history = None;
                serde_json::to_string_pretty(&Summarised::new(&report))
            }
            Sight::Picture(Picture::Witness(report)) => serde_json::to_string_pretty(report),
            Sight::Gone(why) => {
                let body = serde_json::json!({ "error": why }).to_string();
                return Response::new(Status::Unavailable, Kind::Json, body + "\n");
            }
        };
        match text {
            Ok(text) => Response::new(Status::Ok, Kind::Json, text + "\n"),
            Err(error) => Response::said(Status::Unavailable, &error.to_string()),
        }
    }
}
