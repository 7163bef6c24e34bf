//! A connection between two servers whose administrator has typed the same short code on both.
//!
//! SPAKE2 makes a key of the code: whoever listens learns nothing about either, and whoever takes
//! part without the code can try one code a connection. The taker confirms the key first, by its
//! first sealed message. So no answer of this side tells whether a guess was right before the guess
//! has counted.
//!
//! | step | bytes |
//! |---|---|
//! | taker, then offerer | `lifesign`, a version, a share of SPAKE2 |
//! | every message from then on | a header of 24 bytes, the encrypted body, a tag |
//!
//! The header has the sender, the number of the message and the length of the body. It is the
//! nonce, and no two messages under one key have the same.

use core::fmt;
use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::time::Duration as Wait;

use heapless::Vec as Room;
use lifesign_core::auth::{HEAD_LEN, Key, KeyId, Keyring, TAG_LEN};
use lifesign_core::time::Instant;
use lifesign_os::{clock, error_text};
use serde::Serialize;
use serde::de::DeserializeOwned;
use spake2::{Ed25519Group, Identity, Password, Spake2};

/// The longest body of a message, in bytes. Settings for two servers have two thousand.
pub(super) const LONGEST_BODY: usize = 16 * 1024;

/// What each side begins with: a name and a version.
const GREETING: &[u8; 9] = b"lifesign\x01";
/// The length of a share of SPAKE2, with the letter of its side.
const SHARE_LEN: usize = 33;
/// Stands in a header in the place of the sender if the code was wrong.
const WRONG_CODE: u8 = 0xff;

/// Who of both an end is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Side {
    /// Asks for settings.
    Taker = 1,
    /// Has them.
    Offerer = 2,
}

/// An encrypted connection that ends at a fixed time.
#[derive(Debug)]
pub(super) struct Session {
    wire: Wire,
    side: Side,
    keys: Keyring,
    sent: u8,
    received: u8,
}

impl Session {
    /// Begins a session on a new connection, which ends at `until` whatever the other side does.
    ///
    /// # Errors
    /// The other side is no lifesign, is too slow or has gone. A wrong code shows later.
    pub(super) fn begin(
        stream: TcpStream,
        side: Side,
        code: &str,
        until: Instant,
    ) -> Result<Self, SessionError> {
        let mut wire = Wire { stream, until };
        let password = Password::new(code);
        let [taker, offerer] = ["lifesign taker", "lifesign offerer"].map(str::as_bytes);
        let (taker, offerer) = (Identity::new(taker), Identity::new(offerer));
        let (secret, share) = match side {
            Side::Taker => Spake2::<Ed25519Group>::start_a(&password, &taker, &offerer),
            Side::Offerer => Spake2::<Ed25519Group>::start_b(&password, &taker, &offerer),
        };
        let ours = [GREETING.as_slice(), &share].concat();
        let mut theirs = [0; GREETING.len() + SHARE_LEN];
        if side == Side::Taker {
            wire.write(&ours)?;
        }
        // Whoever speaks something else is found out before it has sent as many bytes.
        let (greeting, share) = theirs.split_at_mut(GREETING.len());
        wire.read(greeting)?;
        if greeting != GREETING {
            return Err(SessionError::Foreign);
        }
        wire.read(share)?;
        if side == Side::Offerer {
            wire.write(&ours)?;
        }
        let key = secret.finish(share).map_err(|_| SessionError::Foreign)?;
        let key: [u8; 32] = key.try_into().map_err(|_| SessionError::Foreign)?;
        let key = Key::encrypting(key).derive(b"lifesign init 1");
        let keys = Keyring::new(&[(KeyId(0), key)], KeyId(0)).map_err(|_| SessionError::Foreign)?;
        Ok(Self { wire, side, keys, sent: 0, received: 0 })
    }

    /// Sends a message.
    ///
    /// # Errors
    /// The other side is too slow or has gone, or the message is too long.
    pub(super) fn send(&mut self, message: &impl Serialize) -> Result<(), SessionError> {
        let body = serde_json::to_vec(message).map_err(|_| SessionError::Garbled)?;
        if body.len() > LONGEST_BODY {
            return Err(SessionError::TooLong);
        }
        let mut bytes = header(self.side as u8, self.sent, body.len()).to_vec();
        self.sent = self.sent.checked_add(1).ok_or(SessionError::Garbled)?;
        bytes.extend(body);
        let tag = self.keys.seal(&mut bytes);
        bytes.extend(tag);
        self.wire.write(&bytes)
    }

    /// Waits for a message.
    ///
    /// # Errors
    /// [`SessionError::WrongCode`] if the other side has typed another code; or it is too slow, has
    /// gone, or sends what it should not.
    pub(super) fn receive<T: DeserializeOwned>(&mut self) -> Result<T, SessionError> {
        let mut bytes = vec![0; HEAD_LEN];
        self.wire.read(&mut bytes)?;
        if self.side == Side::Taker && bytes.first() == Some(&WRONG_CODE) {
            return Err(SessionError::WrongCode);
        }
        let len = bytes.get(2..6).and_then(|len| len.try_into().ok()).map_or(0, u32::from_be_bytes);
        let len = usize::try_from(len).unwrap_or(usize::MAX);
        if len > LONGEST_BODY {
            return Err(SessionError::TooLong);
        }
        let sender = if self.side == Side::Taker { Side::Offerer } else { Side::Taker };
        if bytes != header(sender as u8, self.received, len) {
            return Err(SessionError::Garbled);
        }
        self.received = self.received.checked_add(1).ok_or(SessionError::Garbled)?;
        bytes.resize(HEAD_LEN + len, 0);
        let mut tag = [0; TAG_LEN];
        self.wire.read(bytes.get_mut(HEAD_LEN..).unwrap_or_default())?;
        self.wire.read(&mut tag)?;
        let mut room = Box::new(Room::<u8, LONGEST_BODY>::new());
        let body = self.keys.open(KeyId(0), &bytes, &tag, &mut room);
        let body = body.map_err(|_| SessionError::WrongCode)?;
        serde_json::from_slice(body).map_err(|_| SessionError::Garbled)
    }

    /// Tells the taker that its code is wrong. It may have gone already.
    pub(super) fn refuse_code(&mut self) {
        let _ = self.wire.write(&header(WRONG_CODE, 0, 0));
    }
}

#[cfg(test)]
impl Session {
    /// Sends the beginning of a message of this length, and nothing of its body.
    pub(super) fn claim_length(&mut self, len: usize) {
        self.wire.write(&header(self.side as u8, self.sent, len)).unwrap();
    }
}

/// Returns the header of a message.
fn header(sender: u8, number: u8, len: usize) -> [u8; HEAD_LEN] {
    let mut header = [0; HEAD_LEN];
    let len = u32::try_from(len).unwrap_or(u32::MAX).to_be_bytes();
    for (to, from) in header.iter_mut().zip([sender, number].into_iter().chain(len)) {
        *to = from;
    }
    header
}

/// A connection on which nothing is waited for beyond a fixed time.
#[derive(Debug)]
struct Wire {
    stream: TcpStream,
    until: Instant,
}

impl Wire {
    /// Returns how long there is still time.
    fn rest(&self) -> Result<Option<Wait>, SessionError> {
        let rest = self.until.since(clock::now()).as_micros();
        if rest == 0 { Err(SessionError::Slow) } else { Ok(Some(Wait::from_micros(rest))) }
    }

    fn read(&mut self, mut bytes: &mut [u8]) -> Result<(), SessionError> {
        while !bytes.is_empty() {
            self.stream.set_read_timeout(self.rest()?)?;
            match self.stream.read(bytes) {
                Ok(0) => return Err(SessionError::Gone),
                Ok(len) => bytes = bytes.get_mut(len..).unwrap_or_default(),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }

    fn write(&mut self, mut bytes: &[u8]) -> Result<(), SessionError> {
        while !bytes.is_empty() {
            self.stream.set_write_timeout(self.rest()?)?;
            match self.stream.write(bytes) {
                Ok(0) => return Err(SessionError::Gone),
                Ok(len) => bytes = bytes.get(len..).unwrap_or_default(),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }
}

/// Why a session has ended.
#[derive(Debug)]
pub(super) enum SessionError {
    /// Both sides have different codes.
    WrongCode,
    /// The other side speaks something else, or another version.
    Foreign,
    /// A message is longer than [`LONGEST_BODY`].
    TooLong,
    /// A message is not what is expected here.
    Garbled,
    /// The time is over.
    Slow,
    /// The other side has closed the connection.
    Gone,
    /// What the system said.
    Io(io::Error),
}

impl From<io::Error> for SessionError {
    fn from(error: io::Error) -> Self {
        match error.kind() {
            io::ErrorKind::WouldBlock | io::ErrorKind::TimedOut => Self::Slow,
            io::ErrorKind::ConnectionReset | io::ErrorKind::BrokenPipe => Self::Gone,
            _ => Self::Io(error),
        }
    }
}

impl fmt::Display for SessionError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::WrongCode => "the code is wrong",
            Self::Foreign => "the other side is not `lifesign init` of this version",
            Self::TooLong => "a message is too long",
            Self::Garbled => "a message is malformed",
            Self::Slow => "the other side is too slow",
            Self::Gone => "the other side has closed the connection",
            Self::Io(error) => return formatter.write_str(&error_text(error)),
        })
    }
}
