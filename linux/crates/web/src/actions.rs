//! What can be done by `POST /actions`, and how it reaches the daemon.
//!
//! A thread of its own asks, because the others must not wait for an answer.

use std::io::{self, Read, Write};
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::thread;

use lifesign_control::client::ask;
use lifesign_control::protocol::{Command, Request, Response as Answer};
use lifesign_core::time::Duration;
use lifesign_host::config::value::span_said;

use super::response::{Response, Status};

/// How long the daemon has to answer.
const LIMIT: Duration = Duration::from_millis(5000);
/// How many actions can wait for the daemon.
const QUEUE_LEN: usize = 8;

/// The fields of a form.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Form {
    pub(super) action: String,
    pub(super) group: Option<String>,
    pub(super) token: Option<String>,
    /// Whether a field is unknown or stands there twice. Without it an action may hit all groups.
    has_wrong_field: bool,
}

impl Form {
    /// Returns the fields in `body`, which is encoded as browsers do.
    pub(super) fn parse(body: &[u8]) -> Self {
        let (mut form, mut seen) = (Self::default(), Vec::new());
        for field in body.split(|byte| *byte == b'&').filter(|field| !field.is_empty()) {
            let mut parts = field.splitn(2, |byte| *byte == b'=');
            let mut next = || decoded(parts.next().unwrap_or_default());
            let (name, value) = (next(), next());
            form.has_wrong_field |= seen.contains(&name);
            match (name.as_str(), value) {
                ("action", value) => form.action = value,
                ("group", value) => form.group = Some(value).filter(|value| !value.is_empty()),
                ("token", value) => form.token = Some(value),
                _ => form.has_wrong_field = true,
            }
            seen.push(name);
        }
        form
    }

    /// Returns the request to the daemon.
    ///
    /// # Errors
    /// Says what is wrong with the fields.
    pub(super) fn request(&self) -> Result<Request, String> {
        if self.has_wrong_field {
            return Err("unknown or repeated field; known: action, group, token".to_owned());
        }
        let words: Vec<&str> = self.action.split(' ').collect();
        let request = |command| Request::new(command, self.group.clone());
        match words.as_slice() {
            ["standby"] => Ok(request(Command::Standby)),
            ["takeover"] => Ok(request(Command::Takeover)),
            ["move", _] if self.group.is_none() => Err("choose the group that moves".to_owned()),
            ["move", node] => Ok(request(Command::Move).to((*node).to_owned())),
            ["maintenance", "on", lasting] => {
                span_said(lasting).map(|lasting| request(Command::Maintain).lasting(lasting))
            }
            ["maintenance", "off"] => Ok(request(Command::Resume)),
            _ => Err("unknown action; known: standby, takeover, move NODE, maintenance on \
                      DURATION, maintenance off"
                .to_owned()),
        }
    }

    /// Returns what is to be done in a few words.
    pub(super) fn words(&self) -> String {
        format!("{} for {}", self.action, self.group.as_deref().unwrap_or("all groups"))
    }
}

/// Returns a name or value of a form as text.
fn decoded(text: &[u8]) -> String {
    let mut bytes = Vec::with_capacity(text.len());
    let mut rest = text;
    while let [first, others @ ..] = rest {
        let digits = others.get(..2).filter(|_| *first == b'%');
        let digits = digits.and_then(|digits| str::from_utf8(digits).ok());
        let code = digits.and_then(|digits| u8::from_str_radix(digits, 16).ok());
        bytes.push(code.unwrap_or(if *first == b'+' { b' ' } else { *first }));
        rest = if code.is_some() { &others[2..] } else { others };
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

/// The way to the thread that asks. The descriptor is readable when there are results.
#[derive(Debug)]
pub(super) struct Actions {
    orders: SyncSender<(u64, Request)>,
    results: Receiver<(u64, Response)>,
    bell: UnixStream,
}

impl Actions {
    /// # Errors
    /// The system refuses a thread or a descriptor.
    pub(super) fn start(control: &Path) -> io::Result<Self> {
        let (orders, ordered) = sync_channel::<(u64, Request)>(QUEUE_LEN);
        let (tell, results) = sync_channel(QUEUE_LEN);
        let (bell, rope) = UnixStream::pair()?;
        bell.set_nonblocking(true)?;
        rope.set_nonblocking(true)?;
        let control = control.to_owned();
        thread::Builder::new().name("act".into()).spawn(move || {
            for (key, request) in ordered {
                if tell.send((key, answer(&control, &request))).is_err() {
                    return;
                }
                let _ = (&rope).write(&[0]);
            }
        })?;
        Ok(Self { orders, results, bell })
    }

    /// Has the daemon do what connection `key` asks for, and returns whether that is possible.
    pub(super) fn order(&self, key: u64, request: Request) -> bool {
        self.orders.try_send((key, request)).is_ok()
    }

    /// Returns a result with its connection, if there is one.
    pub(super) fn result(&self) -> Option<(u64, Response)> {
        let _ = (&self.bell).read(&mut [0; 1]);
        self.results.try_recv().ok()
    }
}

impl AsFd for Actions {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.bell.as_fd()
    }
}

fn answer(control: &Path, request: &Request) -> Response {
    match ask(control, request, LIMIT) {
        Ok(Answer::Accepted { .. } | Answer::Said { .. }) => {
            Response::said(Status::Accepted, "accepted: the page shows the result")
        }
        Ok(Answer::Refused { reason }) => Response::said(Status::Conflict, &reason),
        Ok(_) => Response::said(Status::Unavailable, "the daemon is another version of lifesign"),
        Err(error) => Response::said(Status::Unavailable, &error.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(body: &str) -> Result<String, String> {
        let request = Form::parse(body.as_bytes()).request()?;
        Ok(serde_json::to_string(&request).unwrap())
    }

    #[test]
    fn forms_become_requests() {
        for (body, expected) in [
            ("action=standby&group=", r#""command":"standby""#),
            ("group=www&action=takeover&", r#""command":"takeover","group":"www""#),
            ("action=move+b%c3%a4&group=a%26b", r#""command":"move","group":"a&b","node":"bä""#),
            ("action=maintenance%20on+1h", r#""command":"maintain","for_ms":3600000"#),
            ("action=maintenance+off&group=%zz%", r#""command":"resume","group":"%zz%""#),
        ] {
            assert_eq!(request(body).unwrap(), format!("{{\"version\":1,{expected}}}"));
        }
        for (body, expected) in [
            ("", "unknown action; known: standby, "),
            ("action=standby&groups=www", "unknown or repeated field"),
            ("action=standby&group=www&group=", "unknown or repeated field"),
            ("action=confirm", "unknown action; known: standby, "),
            ("action=move beta", "choose the group that moves"),
            ("action=maintenance on forever", "write a number and a unit"),
        ] {
            let why = request(body).unwrap_err();
            assert!(why.contains(expected), "{why}");
        }
    }
}
