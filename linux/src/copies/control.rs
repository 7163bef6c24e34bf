//! The released ends of the control socket.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::path::Path;

use lifesign_control::client::{self, AskError};
use lifesign_control::follow;
use lifesign_control::notice::Notice;
use lifesign_control::protocol::Request;
use lifesign_control::server::{self, ConnectionId, ControlError};
use lifesign_core::time::{Duration, Instant};
use lifesign_tools::operate;

use super::report::{Picture, Report, Response, convert};

pub fn ask(path: &Path, request: &Request, limit: Duration) -> Result<Response, AskError> {
    client::ask(path, request, limit).map(|response| convert(&response))
}

pub fn status(control: &Path) -> Result<Picture, String> {
    operate::status(control).map(|picture| convert(&picture))
}

pub fn report(control: &Path) -> Result<Report, String> {
    operate::report(control).map(|status| convert(&status))
}

/// One answer.
#[derive(Clone, Debug, PartialEq)]
pub struct ReceivedLine {
    /// The line, without its end.
    pub line: String,
    /// The parsed line.
    pub response: Response,
}

/// A connection on which a daemon may send several answers.
#[derive(Debug)]
pub struct Conversation(client::Conversation);

impl Conversation {
    pub fn begin(path: &Path, request: &Request, limit: Duration) -> Result<Self, AskError> {
        client::Conversation::begin(path, request, limit).map(Self)
    }

    pub fn receive(&mut self, until: Option<Instant>) -> Result<ReceivedLine, AskError> {
        let client::ReceivedLine { line, response } = self.0.receive(until)?;
        Ok(ReceivedLine { line, response: convert(&response) })
    }

    #[doc(hidden)]
    pub fn hear(&mut self, until: Option<Instant>) -> Result<ReceivedLine, AskError> {
        self.receive(until)
    }
}

/// What is known of a daemon at one moment.
#[derive(Clone, Debug, PartialEq)]
pub enum Sight {
    /// It has answered.
    Picture(Picture),
    /// It does not answer, and why: a sentence.
    Gone(String),
}

impl Sight {
    pub(crate) fn inner(self) -> follow::Sight {
        match self {
            Self::Picture(picture) => follow::Sight::Picture(picture.inner()),
            Self::Gone(why) => follow::Sight::Gone(why),
        }
    }
}

/// Follows a daemon.
#[derive(Debug)]
pub struct Follower(follow::Follower);

impl Follower {
    pub fn start(control: &Path) -> io::Result<Self> {
        follow::Follower::start(control).map(Self)
    }

    pub fn look(&self) {
        self.0.look();
    }

    pub fn news(&self) -> Option<Sight> {
        Some(match self.0.news()? {
            follow::Sight::Picture(picture) => Sight::Picture(convert(&picture)),
            follow::Sight::Gone(why) => Sight::Gone(why),
        })
    }
}

/// The daemon's end of the control socket.
#[derive(Debug)]
pub struct Control(server::Control);

impl Control {
    pub fn bind(path: &Path) -> Result<Self, ControlError> {
        server::Control::bind(path).map(Self)
    }

    pub fn watch(&mut self, connection: ConnectionId, request: &Request, now: Instant) {
        self.0.watch(connection, request, now);
    }

    pub fn announce(&mut self, notice: Notice) -> Notice {
        self.0.announce(notice)
    }

    pub fn needs_picture(&self) -> bool {
        self.0.needs_picture()
    }

    pub fn tell_watchers(&mut self, picture: Option<Picture>, now: Instant) {
        self.0.tell_watchers(picture.map(|it| it.inner()), now);
    }

    pub fn end(&mut self, text: &str, now: Instant) {
        self.0.end(text, now);
    }

    pub fn handle_ready(&mut self, now: Instant) {
        self.0.handle_ready(now);
    }

    pub fn poll_request(&mut self) -> Option<(ConnectionId, Request)> {
        self.0.poll_request()
    }

    pub fn answer(&mut self, connection: ConnectionId, response: &Response, now: Instant) {
        self.0.answer(connection, &convert(response), now);
    }

    pub fn poll_timeout(&self) -> Option<Instant> {
        self.0.poll_timeout()
    }

    pub const fn dropped(&self) -> u64 {
        self.0.dropped()
    }

    pub fn connections(&self) -> usize {
        self.0.connections()
    }
}

impl AsFd for Follower {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

impl AsFd for Control {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}
