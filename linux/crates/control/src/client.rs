//! The client side of the control socket.

use core::fmt;
use std::io::{self, BufRead, BufReader, Write};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::time::Duration as Wait;

use lifesign_core::time::{Duration, Instant};
use lifesign_os::{clock, error_text};
use socket2::{Domain, SockAddr, Socket, Type};

use super::protocol::{
    LONGEST_RESPONSE, Order, OrderRequest, Request, Response, TunnelRequest, VERSION, Versioned,
};

/// Sends `request` to the daemon at `path`, and waits at most about `limit` for the answer.
///
/// # Errors
/// Says why there is no answer.
pub fn ask(path: &Path, request: &Request, limit: Duration) -> Result<Response, AskError> {
    exchange(path, request, limit).map(|received| received.response)
}

/// Asks for a line to the dongle on `link`, and returns the answer with the connection.
pub fn ask_tunnel(
    path: &Path,
    link: String,
    limit: Duration,
) -> Result<(Response, UnixStream), AskError> {
    let request = TunnelRequest { version: VERSION, dongle: link };
    let mut conversation = Conversation::send(path, &request, limit)?;
    let received = conversation.receive(Some(clock::now() + limit))?;
    Ok((received.response, conversation.stream.into_inner()))
}

/// Gives an order, and returns the answer.
pub fn give_order(path: &Path, order: Order, limit: Duration) -> Result<Response, AskError> {
    exchange(path, &OrderRequest { version: VERSION, order }, limit).map(|it| it.response)
}

fn exchange(
    path: &Path,
    request: &impl serde::Serialize,
    limit: Duration,
) -> Result<ReceivedLine, AskError> {
    let until = clock::now() + limit;
    Conversation::send(path, request, limit)?.receive(Some(until))
}

/// A connection on which one request was sent, and its answers arrive.
#[derive(Debug)]
pub struct Conversation {
    path: PathBuf,
    stream: BufReader<UnixStream>,
}

/// One answer.
#[derive(Clone, Debug, PartialEq)]
pub struct ReceivedLine {
    /// The line, without its end.
    pub line: String,
    /// The parsed line.
    pub response: Response,
}

impl Conversation {
    /// Sends `request` to the daemon at `path`. Waits at most about `limit` if the daemon's queue
    /// is full.
    ///
    /// # Errors
    /// Says why the request could not be sent.
    pub fn begin(path: &Path, request: &Request, limit: Duration) -> Result<Self, AskError> {
        Self::send(path, request, limit)
    }

    fn send(
        path: &Path,
        request: &impl serde::Serialize,
        limit: Duration,
    ) -> Result<Self, AskError> {
        let failed = |kind| AskError { path: path.to_owned(), kind };
        let io_failed = |error: io::Error| failed(Kind::from(error));
        let stream = connect(path, limit).map_err(io_failed)?;
        let mut line = serde_json::to_vec(request).map_err(|_| failed(Kind::NotOurs))?;
        line.push(b'\n');
        (&stream).write_all(&line).map_err(io_failed)?;
        Ok(Self { path: path.to_owned(), stream: BufReader::new(stream) })
    }

    /// Waits for the next answer, at most until `until`.
    ///
    /// # Errors
    /// Says why there is no answer.
    pub fn receive(&mut self, until: Option<Instant>) -> Result<ReceivedLine, AskError> {
        self.line(until).map_err(|kind| AskError { path: self.path.clone(), kind })
    }

    fn line(&mut self, until: Option<Instant>) -> Result<ReceivedLine, Kind> {
        let mut line = Vec::new();
        loop {
            let left = until.map(|until| until.since(clock::now()));
            if left == Some(Duration::ZERO) {
                return Err(Kind::Late);
            }
            let left = left.map(|left| Wait::from_micros(left.as_micros()));
            self.stream.get_ref().set_read_timeout(left)?;
            let part = match self.stream.fill_buf() {
                Ok(part) => part,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(error) => return Err(error.into()),
            };
            if part.is_empty() {
                return Err(if line.is_empty() { Kind::HungUp } else { Kind::NotOurs });
            }
            let end = part.iter().position(|byte| *byte == b'\n');
            line.extend_from_slice(&part[..end.unwrap_or(part.len())]);
            let len = end.map_or(part.len(), |at| at + 1);
            self.stream.consume(len);
            if line.len() >= LONGEST_RESPONSE {
                return Err(Kind::NotOurs);
            }
            if end.is_some() {
                break;
            }
        }
        let answer: Versioned<Response> = serde_json::from_slice(&line)
            .map_err(|_| serde_json::from_slice(&line).map_or(Kind::NotOurs, Kind::Relayed))?;
        let line = String::from_utf8(line).map_err(|_| Kind::NotOurs)?;
        let response = (answer.version == VERSION).then_some(answer.message);
        response.map(|response| ReceivedLine { line, response }).ok_or(Kind::NotOurs)
    }
}

/// Connects. Waits at most `limit` if the daemon's queue is full.
fn connect(path: &Path, limit: Duration) -> io::Result<UnixStream> {
    let limit = Wait::from_micros(limit.as_micros().max(1));
    let socket = Socket::new(Domain::UNIX, Type::STREAM, None)?;
    socket.set_write_timeout(Some(limit))?;
    socket.connect(&SockAddr::unix(path)?)?;
    Ok(socket.into())
}

/// Why a daemon has not answered.
#[derive(Debug)]
pub struct AskError {
    path: PathBuf,
    kind: Kind,
}

#[derive(Debug)]
enum Kind {
    /// No daemon listens.
    Nobody,
    /// The caller has no permission to connect.
    Denied,
    /// The answer did not come in time.
    Late,
    /// The connection was closed without an answer: the caller has no permission, or the daemon
    /// ended.
    HungUp,
    /// This program does not understand the answer.
    NotOurs,
    /// A relay has got no answer.
    Relayed(Unanswered),
    /// Anything else.
    Io(io::Error),
}

/// What a relay sends in place of an answer: its own [`AskError`], as people read it.
#[derive(Debug, serde::Serialize, serde::Deserialize)]
pub(super) struct Unanswered {
    pub(super) message: String,
}

impl From<io::Error> for Kind {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused => Self::Nobody,
            io::ErrorKind::PermissionDenied => Self::Denied,
            io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut => Self::Late,
            io::ErrorKind::BrokenPipe | io::ErrorKind::ConnectionReset => Self::HungUp,
            _ => Self::Io(error),
        }
    }
}

impl AskError {
    /// Returns whether the daemon closed the connection without an answer.
    #[must_use]
    pub const fn has_hung_up(&self) -> bool {
        matches!(self.kind, Kind::HungUp)
    }

    /// Returns whether no daemon listens there.
    #[must_use]
    pub const fn is_nobody(&self) -> bool {
        matches!(self.kind, Kind::Nobody)
    }
}

impl fmt::Display for AskError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let path = self.path.display();
        match &self.kind {
            Kind::Nobody => write!(
                formatter,
                "no lifesign daemon is running at {path}; start it, or use --control with its \
                 socket"
            ),
            Kind::Denied => {
                write!(formatter, "connect to {path}: permission denied; run this command as root")
            }
            Kind::Late => {
                write!(formatter, "the daemon at {path} did not answer in time; check its log")
            }
            Kind::HungUp => write!(
                formatter,
                "the daemon at {path} closed the connection without an answer; run this command \
                 as root, and check the daemon's log"
            ),
            Kind::NotOurs => {
                write!(
                    formatter,
                    "the daemon at {path} is another version of lifesign; restart it if you have \
                     upgraded"
                )
            }
            Kind::Relayed(Unanswered { message }) => formatter.write_str(message),
            Kind::Io(error) => write!(formatter, "ask the daemon at {path}: {}", error_text(error)),
        }
    }
}

impl core::error::Error for AskError {}

#[cfg(test)]
mod tests {
    use std::os::unix::net::UnixListener;

    use lifesign_test_runner::files::Folder;

    use super::*;
    use crate::protocol::Command;

    /// Asks a server that sends `answer` and hangs up, or that sends nothing.
    fn conversation(answer: Option<&'static [u8]>) -> String {
        let folder = Folder::new("client");
        let path = folder.path.join("control");
        let listener = UnixListener::bind(&path).unwrap();
        let (server, _listener) = match answer {
            None => (None, Some(listener)),
            Some(answer) => (Some(std::thread::spawn(move || serve(&listener, answer))), None),
        };
        // Only the silent server uses up its limit; all others answer long before.
        let limit = Duration::from_millis(if server.is_some() { 60_000 } else { 30 });
        let result = ask(&path, &Request::new(Command::Status, None), limit);
        if let Some(server) = server {
            let request = server.join().unwrap();
            assert_eq!(request, "{\"version\":1,\"command\":\"status\"}\n");
        }
        let shown = path.display().to_string();
        match result {
            Ok(response) => format!("{response:?}"),
            Err(error) => error.to_string().replace(&shown, "PATH"),
        }
    }

    fn serve(listener: &UnixListener, answer: &[u8]) -> String {
        let (stream, _) = listener.accept().unwrap();
        let mut request = String::new();
        BufReader::new(&stream).read_line(&mut request).unwrap();
        (&stream).write_all(answer).unwrap();
        request
    }

    #[test]
    fn every_kind_of_answer_is_told_apart() {
        for (answer, expected) in [
            (
                &b"{\"version\":1,\"answer\":\"accepted\",\"wait_ms\":7}\n"[..],
                "Accepted { wait_ms: 7 }",
            ),
            (
                b"",
                "the daemon at PATH closed the connection without an answer; run this command as \
                 root, and check the daemon's log",
            ),
            (
                b"{\"version\":1,",
                "the daemon at PATH is another version of lifesign; restart it if you have \
                 upgraded",
            ),
            (
                b"{\"version\":2,\"answer\":\"accepted\",\"wait_ms\":7}\n",
                "the daemon at PATH is another version of lifesign; restart it if you have \
                 upgraded",
            ),
            (
                b"hello\n",
                "the daemon at PATH is another version of lifesign; restart it if you have \
                 upgraded",
            ),
        ] {
            assert_eq!(conversation(Some(answer)), expected);
        }
    }

    #[test]
    fn a_daemon_that_does_not_answer_is_not_waited_for() {
        assert_eq!(conversation(None), "the daemon at PATH did not answer in time; check its log");
    }

    #[test]
    fn where_no_daemon_runs_that_is_said() {
        let folder = Folder::new("client");
        let path = folder.path.join("control");
        let ask = || ask(&path, &Request::new(Command::Status, None), Duration::from_millis(1000));
        let expected = format!(
            "no lifesign daemon is running at {}; start it, or use --control with its socket",
            path.display()
        );
        assert_eq!(ask().unwrap_err().to_string(), expected);
        drop(UnixListener::bind(&path).unwrap());
        let error = ask().unwrap_err();
        assert!(error.is_nobody());
        assert_eq!(error.to_string(), expected, "a socket without a daemon");
    }
}
