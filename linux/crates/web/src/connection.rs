//! One browser: its request arrives, waits for an answer and gets it, or events without end.

use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::os::fd::{AsFd, BorrowedFd};
use std::sync::Arc;

use lifesign_core::time::{Duration, Instant};
use nix::poll::PollFlags;

use super::request::{self, BODY_LEN_MAX, HEAD_LEN_MAX, Request};
use super::response::Status;

/// How long a request may take to arrive.
const READ_LIMIT: Duration = Duration::from_millis(10_000);
/// How long an answer may wait for the daemon; longer than the daemon may take for one.
const WAIT_LIMIT: Duration = Duration::from_millis(7_000);
/// How long an answer, or one event, may take to be read by the client.
const WRITE_LIMIT: Duration = Duration::from_millis(30_000);
/// How long a client may go on sending after its answer. It would lose the answer if the connection
/// were closed before.
const DRAIN_LIMIT: Duration = Duration::from_millis(1_000);

/// How far a connection has come. What comes first is given up first when places are short.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stage {
    /// The client has its answer, and may read the end of it.
    Draining,
    /// The request arrives.
    Reading,
    /// The client gets events until it leaves.
    Following,
    /// The client gets its answer.
    Writing,
    /// The answer is not known yet.
    Waiting,
}

/// A connection of a browser.
#[derive(Debug)]
pub(super) struct Connection {
    stream: TcpStream,
    stage: Stage,
    input: Vec<u8>,
    output: Arc<[u8]>,
    written: usize,
    /// The latest event, while an earlier one is being sent.
    next: Option<Arc<[u8]>>,
    deadline: Option<Instant>,
    is_gone: bool,
}

impl Connection {
    pub(super) fn new(stream: TcpStream, now: Instant) -> Self {
        Self {
            stream,
            stage: Stage::Reading,
            input: Vec::new(),
            output: Arc::new([]),
            written: 0,
            next: None,
            deadline: Some(now + READ_LIMIT),
            is_gone: false,
        }
    }

    pub(super) const fn stage(&self) -> Stage {
        self.stage
    }

    pub(super) const fn deadline(&self) -> Option<Instant> {
        self.deadline
    }

    /// Returns whether the client has gone.
    pub(super) const fn is_gone(&self) -> bool {
        self.is_gone
    }

    /// Returns what to wait for; that the client has gone is always told.
    pub(super) fn interest(&self) -> PollFlags {
        match self.stage {
            Stage::Waiting => PollFlags::empty(),
            Stage::Draining | Stage::Reading => PollFlags::POLLIN,
            _ if self.written < self.output.len() => PollFlags::POLLOUT,
            Stage::Following | Stage::Writing => PollFlags::POLLIN,
        }
    }

    /// Reads what has arrived, and returns the request once it is whole, or what is wrong with it.
    pub(super) fn read(&mut self, now: Instant) -> Option<Result<Request, Status>> {
        let mut chunk = [0; 4096];
        // A client that never pauses must not hold up the others.
        for _ in 0..4 {
            match (&self.stream).read(&mut chunk) {
                Ok(0) => self.is_gone = true,
                Ok(len) if self.stage == Stage::Reading => {
                    let room = HEAD_LEN_MAX + BODY_LEN_MAX - self.input.len();
                    self.input.extend_from_slice(&chunk[..len.min(room)]);
                    let request = request::parse(&self.input).transpose();
                    if request.is_some() {
                        self.input = Vec::new();
                        self.stage = Stage::Waiting;
                        self.deadline = Some(now + WAIT_LIMIT);
                        return request;
                    }
                    continue;
                }
                Ok(_) => continue,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                Err(_) => self.is_gone = true,
            }
            return None;
        }
        None
    }

    /// Sends the answer.
    pub(super) fn answer(&mut self, bytes: Vec<u8>, now: Instant) {
        self.begin(Stage::Writing, bytes.into(), now);
    }

    /// Sends the head of an answer, after which events follow.
    pub(super) fn follow(&mut self, head: Vec<u8>, now: Instant) {
        self.begin(Stage::Following, head.into(), now);
    }

    /// Sends an event to a client that follows. One that is too slow gets the latest event alone.
    pub(super) fn push(&mut self, event: &Arc<[u8]>, now: Instant) {
        if self.stage != Stage::Following {
            return;
        }
        if self.written < self.output.len() {
            self.next = Some(event.clone());
        } else {
            self.begin(Stage::Following, event.clone(), now);
        }
    }

    fn begin(&mut self, stage: Stage, output: Arc<[u8]>, now: Instant) {
        (self.stage, self.output, self.written) = (stage, output, 0);
        self.deadline = Some(now + WRITE_LIMIT);
        self.write(now);
    }

    /// Writes as much as the client takes.
    pub(super) fn write(&mut self, now: Instant) {
        while self.written < self.output.len() {
            match (&self.stream).write(&self.output[self.written..]) {
                Ok(0) => self.is_gone = true,
                Ok(len) => {
                    self.written += len;
                    continue;
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                Err(_) => self.is_gone = true,
            }
            return;
        }
        if self.stage == Stage::Writing {
            let _ = self.stream.shutdown(std::net::Shutdown::Write);
            self.stage = Stage::Draining;
            self.deadline = Some(now + DRAIN_LIMIT);
        } else if let Some(event) = self.next.take() {
            self.begin(Stage::Following, event, now);
        } else {
            self.deadline = None;
        }
    }
}

impl AsFd for Connection {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.stream.as_fd()
    }
}
