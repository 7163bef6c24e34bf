//! Sends requests to a dongle, and finds its answers among everything else on the line.
//!
//! The same line also carries frames of servers and perhaps noise, and messages can get lost. So a
//! request is repeated until it is answered, or until there was no answer for long enough. What was
//! received instead is counted, because it shows why no dongle answers.

use lifesign_core::auth::Keyring;
use lifesign_core::dongle::{
    self, EVENTS_PER_REPLY, Event, Info, Log, MAX_ECHO_LEN, MAX_MESSAGE_LEN, NotAMessage,
    NotProvisioned, Reply, Request, VERSION,
};
use lifesign_core::frame;
use lifesign_core::stream::{Deframer, MAX_LINE_LEN, enframe, line_len};
use lifesign_core::time::{Duration, Instant};
use lifesign_os::clock;

use super::DongleError;
use super::line::Line;

/// How often a request is sent.
const TRIES: usize = 3;
/// How long a dongle may take to answer, besides the time on the line.
const PATIENCE: Duration = Duration::from_millis(500);
/// How long a dongle may take to store settings, for which it erases flash memory.
const STORING: Duration = Duration::from_millis(5000);
/// How many other bytes may be on the line before the answer: the frame that is being sent.
const BEFORE: usize = MAX_LINE_LEN;

/// What was received on a line.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Received {
    /// Bytes in all.
    pub bytes: u64,
    /// Messages of a dongle.
    pub answers: u64,
    /// Frames of servers.
    pub frames: u64,
    /// Runs of bytes that are not a message.
    pub garbage: u64,
    /// Own messages that came back.
    pub own: u64,
    /// Messages of a dongle that one side does not understand.
    pub strange: u64,
}

/// An answer, with the times between which it was given.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timed<T> {
    /// When the request began to be sent.
    pub asked: Instant,
    /// When the answer was complete.
    pub answered: Instant,
    /// The answer.
    pub answer: T,
}

/// One dongle, as seen from one of its lines.
#[derive(Debug)]
pub struct Client {
    line: Line,
    deframer: Box<Deframer<{ MAX_LINE_LEN - 2 }>>,
    received: Received,
}

impl Client {
    /// Returns a client for the dongle on `line`.
    #[must_use]
    pub fn new(line: Line) -> Self {
        Self { line, deframer: Box::default(), received: Received::default() }
    }

    /// Asks for the state of the dongle.
    ///
    /// # Errors
    /// No dongle answers, the line is gone, or the dongle has another version of the protocol.
    pub fn info(&mut self) -> Result<Info, DongleError> {
        self.ask_repeatedly(&Request::Info, |reply| match reply {
            Reply::Info(info) => Some(info),
            _ => None,
        })
        .and_then(|timed| self.of_this_version(timed.answer))
    }

    /// Asks once for the state of the dongle, to read its clock. After a missing answer the client
    /// waits until the line is quiet, so that a late answer is not taken for that to the next
    /// request.
    ///
    /// # Errors
    /// The line is gone.
    pub fn reading(&mut self) -> Result<Option<Timed<Info>>, DongleError> {
        let read = self.ask_once(&Request::Info, PATIENCE, |reply| match reply {
            Reply::Info(info) => Some(info),
            _ => None,
        })?;
        if read.is_none() {
            self.settle()?;
        }
        Ok(read)
    }

    /// Sends `filler` to the dongle and back, once.
    ///
    /// # Errors
    /// The line is gone.
    pub fn echo(&mut self, number: u16, filler: &[u8]) -> Result<Option<Timed<bool>>, DongleError> {
        let len = filler.len().min(MAX_ECHO_LEN);
        let sent = filler.iter().copied().take(len).collect();
        let request = Request::Echo { number, filler: sent };
        let expected = filler.get(..len).unwrap_or_default();
        self.ask_once(&request, PATIENCE, |reply| match reply {
            Reply::Echo { number: other, filler } if other == number => {
                Some(filler.as_slice() == expected)
            }
            _ => None,
        })
    }

    /// Reads the log of the dongle: all events with their numbers, the oldest first.
    ///
    /// # Errors
    /// No dongle answers, or the line is gone.
    pub fn log(&mut self) -> Result<Vec<(u32, Event)>, DongleError> {
        let mut events: Vec<(u32, Event)> = Vec::new();
        let mut from = 0;
        loop {
            let Log { next, events: some } = self
                .ask_repeatedly(&Request::Log { from }, |reply| match reply {
                    // An answer to an earlier request has older events.
                    Reply::Log(log) if log.events.iter().all(|(number, _)| *number >= from) => {
                        Some(log)
                    }
                    _ => None,
                })?
                .answer;
            let is_last = some.len() < EVENTS_PER_REPLY;
            events.extend(some);
            let Some((newest, _)) = events.last() else { return Ok(events) };
            from = newest.saturating_add(1);
            if is_last || from >= next {
                return Ok(events);
            }
        }
    }

    /// Sends settings to the dongle, signed by `control` if there is one, and returns the result.
    /// `None` means that there was no answer, so it is not known whether the settings are stored.
    ///
    /// # Errors
    /// The line is gone.
    pub fn provision(
        &mut self,
        request: &Request,
        control: Option<&Keyring>,
    ) -> Result<Option<Result<(), NotProvisioned>>, DongleError> {
        self.store(request, control)
    }

    /// Does the same with a request that may have an extension.
    pub(super) fn store(
        &mut self,
        request: &impl serde::Serialize,
        control: Option<&Keyring>,
    ) -> Result<Option<Result<(), NotProvisioned>>, DongleError> {
        let mut buffer = [0; MAX_MESSAGE_LEN];
        let len = match control {
            Some(control) => dongle::encode_signed(request, control, &mut buffer),
            None => dongle::encode(request, &mut buffer),
        };
        let len = len.ok_or(DongleError::TooLong)?;
        let message = buffer.get(..len).unwrap_or_default();
        // The request is sent only once, because its challenge is valid for one answer.
        let answered = self.exchange(message, STORING, |reply| match reply {
            Reply::Provisioned(result) => Some(result),
            _ => None,
        })?;
        Ok(answered.map(|timed| timed.answer))
    }

    /// Waits until the line is quiet, at most three seconds.
    ///
    /// # Errors
    /// The line is gone.
    pub fn settle(&mut self) -> Result<(), DongleError> {
        let end = clock::now() + PATIENCE.times(6);
        let mut bytes = [0; 256];
        loop {
            let now = clock::now();
            let count = self.line.read(&mut bytes, end.min(now + QUIET))?;
            if count == 0 || now.has_reached(end) {
                *self.deframer = Deframer::new();
                return Ok(());
            }
        }
    }

    /// Returns the line.
    #[must_use]
    pub const fn line(&self) -> &Line {
        &self.line
    }

    /// Returns what was received so far.
    #[must_use]
    pub const fn received(&self) -> Received {
        self.received
    }

    #[doc(hidden)]
    #[must_use]
    pub const fn heard(&self) -> Received {
        self.received
    }

    /// Returns the error for a missing answer, with what was received instead.
    #[must_use]
    pub fn no_answer(&self) -> DongleError {
        DongleError::NoAnswer {
            path: self.line.path().to_owned(),
            speed: self.line.speed(),
            heard: self.received,
        }
    }

    fn of_this_version(&self, info: Info) -> Result<Info, DongleError> {
        if info.version == VERSION {
            Ok(info)
        } else {
            let path = self.line.path().to_owned();
            Err(DongleError::OtherVersion { path, version: Some(info.version) })
        }
    }

    /// Repeats a request until there is an answer.
    fn ask_repeatedly<T>(
        &mut self,
        request: &Request,
        is_it: impl Fn(Reply) -> Option<T>,
    ) -> Result<Timed<T>, DongleError> {
        for _ in 0..TRIES {
            if let Some(answer) = self.ask_once(request, PATIENCE, &is_it)? {
                return Ok(answer);
            }
        }
        if self.received.strange > 0 {
            let path = self.line.path().to_owned();
            return Err(DongleError::OtherVersion { path, version: None });
        }
        Err(self.no_answer())
    }

    fn ask_once<T>(
        &mut self,
        request: &Request,
        patience: Duration,
        is_it: impl Fn(Reply) -> Option<T>,
    ) -> Result<Option<Timed<T>>, DongleError> {
        let mut buffer = [0; MAX_MESSAGE_LEN];
        let len = dongle::encode(request, &mut buffer).ok_or(DongleError::TooLong)?;
        self.exchange(buffer.get(..len).unwrap_or_default(), patience, is_it)
    }

    /// Sends `message`, and waits for the answer that `is_it` recognises, as long as the line and
    /// `patience` take.
    fn exchange<T>(
        &mut self,
        message: &[u8],
        patience: Duration,
        is_it: impl Fn(Reply) -> Option<T>,
    ) -> Result<Option<Timed<T>>, DongleError> {
        let mut line = [0; line_len(MAX_MESSAGE_LEN)];
        let len = enframe(message, &mut line).ok_or(DongleError::TooLong)?;
        let longest = self.line.line_time(len + line.len() + 2 * BEFORE);
        let asked = clock::now();
        self.line.write(line.get(..len).unwrap_or_default(), longest + patience)?;
        let until = asked + longest + patience;
        let mut bytes = [0; 256];
        loop {
            let count = self.line.read(&mut bytes, until)?;
            if count == 0 {
                return Ok(None);
            }
            let answered = clock::now();
            let mut found = None;
            // All bytes are processed, so that nothing after the answer is lost.
            for byte in bytes.iter().take(count) {
                self.received.bytes += 1;
                if let Some(reply) =
                    classify(self.deframer.push(*byte), message, &mut self.received)
                    && found.is_none()
                {
                    found = is_it(reply);
                }
            }
            if let Some(answer) = found {
                return Ok(Some(Timed { asked, answered, answer }));
            }
            if answered.has_reached(until) {
                return Ok(None);
            }
        }
    }
}

/// A line is quiet if nothing was received for this long.
const QUIET: Duration = Duration::from_millis(100);

/// Counts a received message, and returns it if it is a dongle's reply. `sent` is the request.
fn classify(
    came: Option<Result<&[u8], lifesign_core::stream::Garbage>>,
    sent: &[u8],
    received: &mut Received,
) -> Option<Reply> {
    let Ok(message) = came? else {
        received.garbage += 1;
        return None;
    };
    // Only an echo request looks the same as its answer.
    let is_own = message == sent;
    match dongle::decode::<Reply>(message, None) {
        Ok((Reply::NotUnderstood, _)) => received.strange += 1,
        Ok((reply, _)) => {
            received.answers += 1;
            return Some(reply);
        }
        Err(_) if is_own => received.own += 1,
        // A signed message is an answer to a server, about a reset.
        Err(NotAMessage::Key | NotAMessage::Tag) => received.answers += 1,
        Err(NotAMessage::OtherKind)
            if matches!(message, [frame::VERSION | frame::VERSION_2, ..]) =>
        {
            received.frames += 1;
        }
        Err(NotAMessage::OtherKind) => received.garbage += 1,
        Err(_) => received.strange += 1,
    }
    None
}
