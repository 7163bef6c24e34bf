//! `lifesign watch`: prints the state of the cluster, and then every event.

use std::io::{self, Write};
use std::process::ExitCode;

use lifesign_control::client::{AskError, Conversation, ReceivedLine};
use lifesign_control::protocol::{Picture, Request, Response};
use lifesign_os::clock;
use lifesign_os::text::{Page, Paint};
use lifesign_tools::operate::{LIMIT, MISMATCH};
use lifesign_tools::status;
use serde_json::{Map, Value};

use super::fail;
use super::grammar::watch::WatchArgs;

/// The last event that was printed.
#[derive(Debug)]
struct Position {
    sequence: Option<u64>,
    start: Option<String>,
}

/// How the connection to a daemon has ended.
#[derive(Debug)]
enum End {
    /// The daemon has ended in an orderly way.
    Left,
    /// The output is closed.
    Unread,
    /// The daemon refuses the request.
    Refused(String),
    /// There is no daemon, or the connection was lost.
    Lost(AskError),
}

/// Prints what a daemon sends, until it ends or, with `--reconnect`, until interrupted.
pub(super) fn main(args: &WatchArgs) -> ExitCode {
    let mut position = Position { sequence: args.since, start: args.start.clone() };
    let mut is_waiting = false;
    loop {
        let before = position.sequence;
        let end = print_events(args, &mut position);
        is_waiting &= position.sequence == before;
        let why = match end {
            End::Unread => return ExitCode::SUCCESS,
            End::Left if !args.reconnect => return ExitCode::SUCCESS,
            End::Refused(why) => return fail(&why),
            End::Lost(error) if !args.reconnect => return fail(&error_text(&error)),
            End::Left => String::new(),
            End::Lost(error) => error_text(&error),
        };
        if !is_waiting {
            let colon = if why.is_empty() { "" } else { "; " };
            eprintln!("{why}{colon}waiting for the next daemon");
            is_waiting = true;
        }
        std::thread::sleep(RETRY_INTERVAL);
    }
}

/// The pause before the next attempt to connect.
const RETRY_INTERVAL: std::time::Duration = std::time::Duration::from_millis(200);

fn error_text(error: &AskError) -> String {
    if error.has_hung_up() { "the daemon has ended unexpectedly".into() } else { error.to_string() }
}

/// Prints what one daemon sends.
fn print_events(args: &WatchArgs, position: &mut Position) -> End {
    let page = Page::of(&io::stdout());
    let request = Request::watch(position.sequence, position.start.clone());
    let mut daemon = match Conversation::begin(&args.at.control, &request, LIMIT) {
        Ok(daemon) => daemon,
        Err(error) => return End::Lost(error),
    };
    // Only a new client gets a snapshot at once; a client that continues may have to wait for an
    // event.
    let mut until = position.sequence.is_none().then(|| clock::now() + LIMIT);
    loop {
        let ReceivedLine { line, response } = match daemon.receive(until.take()) {
            Ok(received) => received,
            Err(error) => return End::Lost(error),
        };
        if let Response::Refused { reason } = response {
            return End::Refused(reason);
        }
        let Some(text) = position.record(&response, page) else {
            return End::Refused(MISMATCH.to_owned());
        };
        let mut stdout = io::stdout().lock();
        let shown = if args.json { &line } else { &text };
        if writeln!(stdout, "{shown}").and_then(|()| stdout.flush()).is_err() {
            return End::Unread;
        }
        if matches!(response, Response::End { .. }) {
            return End::Left;
        }
    }
}

impl Position {
    /// Records the position of a message, and returns the message as text, or `None` if it is not
    /// an answer to `watch`.
    fn record(&mut self, response: &Response, page: Page) -> Option<String> {
        match response {
            Response::Snapshot { start, sequence, picture } => {
                *self = Self { sequence: Some(*sequence), start: Some(start.clone()) };
                Some(match picture {
                    Picture::Report(report) => status::glance(report, page),
                    Picture::Witness(report) => {
                        status::witness::render(report, page, status::Detail::Verbose)
                    }
                })
            }
            Response::Event { fields } => {
                self.sequence = fields.get("sequence").and_then(Value::as_u64).or(self.sequence);
                Some(event_text(fields))
            }
            Response::Gap(gap) => Some(page.paint(Paint::Warning, &gap.text)),
            Response::End { text } => Some(text.clone()),
            _ => None,
        }
    }
}

/// Returns an event as a line of text.
fn event_text(fields: &Map<String, Value>) -> String {
    let word = |name: &str| fields.get(name).and_then(Value::as_str).unwrap_or_default();
    format!("{}  {}", word("time"), word("text"))
}
