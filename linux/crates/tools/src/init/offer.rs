//! The offer of settings and key: one other machine at a time fetches them with the code.
//!
//! | what | at most |
//! |---|---|
//! | wrong codes | 3 |
//! | connections | 32, one after the other |
//! | time for one of them | 10 s |
//! | time for the offer | as the administrator says |

use core::net::{IpAddr, SocketAddr};
use std::io;
use std::net::{TcpListener, TcpStream};
use std::os::fd::AsFd;

use lifesign_core::time::{Duration, Instant};
use lifesign_os::{clock, error_text};
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use serde::{Deserialize, Serialize};

use super::facts::Facts;
use super::session::{Session, SessionError, Side};

/// What a machine gets.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Parcel {
    /// Whether the settings are those of a quorum server.
    pub(super) is_witness: bool,
    /// The text of the settings.
    pub(super) settings: String,
    /// The text of the key file.
    pub(super) key: String,
}

/// The answer to a machine that knows the code: its files, or why it gets none.
pub(super) type Reply = Result<Parcel, String>;

/// What becomes of the files: written, or why not.
pub(super) type Receipt = Result<(), String>;

/// Who gives the files, and hears what comes of them.
pub(super) trait Giver {
    /// Returns what a machine that calls from an address gets, and the name of that machine.
    ///
    /// # Errors
    /// Says why it gets nothing.
    fn give(&mut self, taker: &Facts, from: IpAddr) -> Result<(String, Parcel), String>;

    /// Notes that a machine has written its files, and returns whether others are still to come.
    fn note(&mut self, name: &str) -> bool;

    /// Hears a line about what happens.
    fn say(&mut self, line: &str);
}

/// An offer that stands.
#[derive(Debug)]
pub(super) struct Offer {
    listener: TcpListener,
    code: String,
    until: Instant,
    /// How long one machine may take.
    patience: Duration,
}

/// The most wrong codes.
const WRONG_CODES: u32 = 3;
/// The most connections.
const CONNECTIONS: u32 = 32;
/// How long one machine may take. It types nothing meanwhile.
const PATIENCE: Duration = Duration::from_millis(10_000);

impl Offer {
    /// Listens at an address of this server for as long as `span`.
    ///
    /// # Errors
    /// Another program listens there, or there is no random code.
    pub(super) fn open(at: SocketAddr, span: Duration) -> Result<Self, String> {
        let failed = |error: io::Error| format!("listen on {at}: {}", error_text(&error));
        let listener = TcpListener::bind(at).map_err(failed)?;
        listener.set_nonblocking(true).map_err(failed)?;
        Ok(Self { listener, code: new_code()?, until: clock::now() + span, patience: PATIENCE })
    }

    /// Returns the code as people read it.
    pub(super) fn code(&self) -> String {
        let (first, second) = self.code.split_at(self.code.len() / 2);
        format!("{first}-{second}")
    }

    /// Serves until everybody has their files.
    ///
    /// # Errors
    /// Says why the offer has ended before that.
    pub(super) fn serve(self, giver: &mut dyn Giver) -> Result<(), String> {
        let (mut connections, mut wrong) = (0, 0);
        while let Some((stream, from)) = self.next()? {
            connections += 1;
            match self.serve_one(stream, from.ip(), giver) {
                Ok(name) => {
                    giver.say(&format!("{name} has its configuration and the key."));
                    if !giver.note(&name) {
                        return Ok(());
                    }
                }
                Err(Failure::WrongCode) => {
                    wrong += 1;
                    giver.say(&format!("{}: a wrong code, {wrong} of {WRONG_CODES}", from.ip()));
                    if wrong == WRONG_CODES {
                        return Err(format!("{WRONG_CODES} wrong codes ended the offer"));
                    }
                }
                Err(Failure::Other(why)) => giver.say(&format!("{}: {why}", from.ip())),
            }
            if connections == CONNECTIONS {
                return Err(format!("{CONNECTIONS} connections ended the offer"));
            }
        }
        Err("the offer has expired".to_owned())
    }

    /// Waits for the next connection, or for the end of the time.
    fn next(&self) -> Result<Option<(TcpStream, SocketAddr)>, String> {
        loop {
            let rest = self.until.since(clock::now());
            if rest.as_micros() == 0 {
                return Ok(None);
            }
            match self.listener.accept() {
                Ok(accepted) => return Ok(Some(accepted)),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                // Whoever has gone before it was heard is no reason to end.
                Err(error) if error.kind() == io::ErrorKind::ConnectionAborted => continue,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(error) => {
                    return Err(format!("wait for the other members: {}", error_text(&error)));
                }
            }
            let wait = PollTimeout::try_from(rest.as_millis().max(1)).unwrap_or(PollTimeout::MAX);
            // The next look at the listener tells what came of it.
            let _ = poll(&mut [PollFd::new(self.listener.as_fd(), PollFlags::POLLIN)], wait);
        }
    }

    fn serve_one(
        &self,
        stream: TcpStream,
        from: IpAddr,
        giver: &mut dyn Giver,
    ) -> Result<String, Failure> {
        stream.set_nonblocking(false).map_err(SessionError::from)?;
        let until = clock::now() + self.patience;
        let mut session = Session::begin(stream, Side::Offerer, &self.code, until)?;
        let taker: Facts = session.receive().inspect_err(|error| {
            if matches!(error, SessionError::WrongCode) {
                session.refuse_code();
            }
        })?;
        let (name, reply) = match giver.give(&taker, from) {
            Ok((name, parcel)) => (Ok(name), Reply::Ok(parcel)),
            Err(why) => (Err(Failure::Other(why.clone())), Reply::Err(why)),
        };
        session.send(&reply)?;
        let name = name?;
        match session.receive::<Receipt>()? {
            Ok(()) => Ok(name),
            Err(why) => Err(Failure::Other(format!(
                "{name} has not accepted the configuration: {}",
                plain(&why)
            ))),
        }
    }
}

/// Why a machine did not get its files.
enum Failure {
    WrongCode,
    Other(String),
}

impl From<SessionError> for Failure {
    fn from(error: SessionError) -> Self {
        match error {
            SessionError::WrongCode => Self::WrongCode,
            error => Self::Other(error.to_string()),
        }
    }
}

/// Returns text of another machine without what a terminal would obey.
pub(super) fn plain(text: &str) -> String {
    text.chars().filter(|letter| !letter.is_control()).collect()
}

/// Returns the digits of a code that somebody has typed, with or without a gap.
pub(super) fn digits(text: &str) -> String {
    text.chars().filter(char::is_ascii_digit).collect()
}

/// Returns a random code of 8 digits: with three attempts one guesses it in 33 million offers.
fn new_code() -> Result<String, String> {
    let mut random = [0; 8];
    getrandom::fill(&mut random).map_err(|error| format!("get a random code: {error}"))?;
    Ok(format!("{:08}", u64::from_ne_bytes(random) % 100_000_000))
}

#[cfg(test)]
mod tests;
