//! One client of the control socket.

use std::io::{self, Read, Write};
use std::os::unix::net::UnixStream;

use lifesign_core::time::Instant;
use nix::sys::epoll::EpollFlags;
use serde::Serialize;

use super::feed::{Feed, Reader};
use super::protocol::{
    LONGEST_REQUEST, Order, OrderRequest, Request, Response, TunnelRequest, VERSION, line,
};
use super::server::{BATCH, PATIENCE, WATCHER_PATIENCE};

/// One client.
///
/// The client sends a request, waits for the answer and reads it, and may then send the next
/// request. The next request is read only after the last answer was sent. From a client that
/// watches, nothing more is read.
#[derive(Debug)]
pub(super) struct Connection {
    /// The socket.
    pub(super) stream: UnixStream,
    /// Received bytes that are not a whole request yet.
    pub(super) input: Vec<u8>,
    /// A request that the daemon has not fetched yet.
    pub(super) request: Option<Request>,
    /// The link for whose dongle the client has asked instead.
    pub(super) dongle: Option<String>,
    /// The order that it has given instead.
    pub(super) order: Option<Order>,
    /// Whether the daemon has fetched a request and not answered it yet.
    is_asking: bool,
    /// The client's position in the feed of events, if it watches.
    pub(super) reader: Option<Reader>,
    /// The answer, of which `written` bytes were sent.
    pub(super) output: Vec<u8>,
    written: usize,
    /// Whether to close the connection once everything is written.
    is_last: bool,
    is_gone: bool,
    /// When the client has used up its time.
    pub(super) deadline: Option<Instant>,
}

impl Connection {
    /// Returns the state of a client that has just connected.
    pub(super) fn new(stream: UnixStream, now: Instant) -> Self {
        Self {
            stream,
            input: Vec::new(),
            request: None,
            dongle: None,
            order: None,
            is_asking: false,
            reader: None,
            output: Vec::new(),
            written: 0,
            is_last: false,
            is_gone: false,
            deadline: Some(now + PATIENCE),
        }
    }

    /// Reads and writes what `flags` say is ready.
    pub(super) fn handle_ready(&mut self, flags: EpollFlags, now: Instant) {
        if flags.intersects(EpollFlags::EPOLLERR | EpollFlags::EPOLLHUP) {
            self.is_gone = true;
            return;
        }
        if flags.contains(EpollFlags::EPOLLOUT) {
            self.write(now);
        }
        if flags.contains(EpollFlags::EPOLLIN) {
            self.read(now);
        }
    }

    /// Answers the request that the daemon has fetched.
    pub(super) fn answer(&mut self, response: &impl Serialize, now: Instant) {
        if self.is_asking {
            self.is_asking = false;
            self.send(response, now);
        }
    }

    /// Sends the events after `reader` from now on, instead of an answer.
    pub(super) fn watch(&mut self, reader: Reader) {
        if self.is_asking {
            self.is_asking = false;
            self.reader = Some(reader);
        }
    }

    /// Sends the next events to a client that watches, if it has read all earlier ones. A client
    /// that has fallen behind gets `snapshot`.
    pub(super) fn follow(&mut self, feed: &Feed, snapshot: Option<&str>, now: Instant) {
        if !self.output.is_empty() {
            return;
        }
        let Some(reader) = &mut self.reader else { return };
        let lines = feed.read(reader, snapshot);
        self.say(&lines, now);
    }

    /// Sends the last message to a client that watches.
    pub(super) fn end(&mut self, response: &Response, now: Instant) {
        self.is_last = true;
        self.send(response, now);
    }

    fn send(&mut self, response: &impl Serialize, now: Instant) {
        match line(response) {
            Some(line) => self.say(&line, now),
            None => self.is_gone = true,
        }
    }

    fn say(&mut self, text: &str, now: Instant) {
        if text.is_empty() {
            return;
        }
        self.output.extend_from_slice(text.as_bytes());
        let patience = if self.reader.is_some() { WATCHER_PATIENCE } else { PATIENCE };
        self.deadline = Some(now + patience);
        self.write(now);
    }

    fn write(&mut self, now: Instant) {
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
        self.output.clear();
        self.written = 0;
        self.deadline = self.reader.is_none().then(|| now + PATIENCE);
        self.parse(now);
    }

    /// Reads until a request is complete, or no more data has arrived.
    pub(super) fn read(&mut self, now: Instant) {
        let mut chunk = [0; LONGEST_REQUEST];
        for _ in 0..BATCH {
            let room = LONGEST_REQUEST.saturating_sub(self.input.len());
            if room == 0 || !self.wants_input() {
                break;
            }
            match (&self.stream).read(&mut chunk[..room]) {
                Ok(0) => {
                    self.is_gone = true;
                    return;
                }
                Ok(len) => {
                    self.input.extend_from_slice(&chunk[..len]);
                    self.parse(now);
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return,
                Err(_) => {
                    self.is_gone = true;
                    return;
                }
            }
        }
    }

    /// Takes a request out of the input, if it is complete.
    fn parse(&mut self, now: Instant) {
        if !self.wants_input() {
            return;
        }
        let Some(end) = self.input.iter().position(|byte| *byte == b'\n') else {
            if self.input.len() >= LONGEST_REQUEST {
                self.refuse("the request is too long", now);
            }
            return;
        };
        let line: Vec<u8> = self.input.drain(..=end).collect();
        match serde_json::from_slice::<Request>(&line) {
            Ok(request) if request.version == VERSION => {
                self.request = Some(request);
                self.is_asking = true;
                self.deadline = None;
            }
            Ok(_) => self.refuse("this daemon supports only version 1 of requests", now),
            Err(_) => match (serde_json::from_slice(&line), serde_json::from_slice(&line)) {
                (_, Ok(OrderRequest { version: VERSION, order })) => {
                    (self.order, self.is_asking) = (Some(order), true);
                }
                (Ok(TunnelRequest { version: VERSION, dongle }), _) => {
                    (self.dongle, self.is_asking) = (Some(dongle), true);
                }
                _ => self.refuse("the request is not valid", now),
            },
        }
    }

    fn refuse(&mut self, why: &str, now: Instant) {
        self.is_last = true;
        self.input.clear();
        self.send(&Response::refused(why), now);
    }

    fn wants_input(&self) -> bool {
        !self.is_asking && self.reader.is_none() && !self.is_last && self.output.is_empty()
    }

    /// Returns whether there is nothing more to do for this client.
    pub(super) fn is_over(&self) -> bool {
        self.is_gone || self.is_last && self.output.is_empty()
    }

    /// Returns which events to wait for. The system always reports that a client has gone.
    pub(super) fn interest(&self, feed: &Feed) -> EpollFlags {
        let mut interest = EpollFlags::empty();
        if self.wants_input() {
            interest |= EpollFlags::EPOLLIN;
        }
        let has_news = self.reader.as_ref().is_some_and(|reader| feed.has_news(reader));
        if has_news || !self.output.is_empty() {
            interest |= EpollFlags::EPOLLOUT;
        }
        interest
    }
}
