//! The messages between a dongle and a server on one of its lines.
//!
//! They share the line with frames, and their first byte distinguishes them from frames. A dongle
//! answers on the line on which it was asked, and passes no such message on.
//!
//! | bytes | field |
//! |---|---|
//! | 1 | [`OPEN`] or [`SIGNED`] |
//! | 1 | key id; only if signed |
//! | n | [`Request`] or [`Reply`] in postcard's format |
//! | m | optional: an [`Extension`] behind a provisioning, the target's name behind an [`Arm`] |
//! | 16 | tag over everything before it, by the cluster's keys for [`PURPOSE`]; only if signed |
//!
//! A dongle that knows no optional part answers [`Reply::NotUnderstood`].
//!
//! Everybody with a cable to a dongle may read its log and its state. A message that changes the
//! dongle must be signed: each reset, and each provisioning with the present key, unless the dongle
//! is new or unlocked by hand. No recorded message works a second time: a provisioning carries the
//! challenge of the last [`Info`], and a reset has a number of its own ([`reset`](crate::reset)).

mod extension;
#[cfg(feature = "__internal")]
pub mod provisioning;
pub mod settings;

use heapless::{String, Vec};
use serde::{Deserialize, Serialize};

use crate::auth::{KeyId, Keyring, TAG_LEN};
use crate::node::{BootId, ClusterId, NodeId, NodeSet};
use crate::reset::{Arm, Fire, ResetAnswer};
use crate::time::Instant;

pub use extension::Extension;
pub use settings::{NotProvisioned, PortSettings, Settings};

#[doc(hidden)]
pub use crate::released::dongle::*;

/// The version of these messages; the same number is in [`Info::version`].
pub const VERSION: u8 = 1;
/// The first byte of a message without a tag.
pub const OPEN: u8 = 0xd0;
/// The first byte of a message with a tag.
pub const SIGNED: u8 = 0xd1;
/// The purpose for which the cluster's keys are derived before they sign these messages.
pub const PURPOSE: &[u8] = b"lifesign dongle";
/// The longest message, in bytes.
pub const MAX_MESSAGE_LEN: usize = 352;
/// The most ports of a dongle.
pub const MAX_PORTS: usize = 5;
/// The longest name of a port, in bytes.
pub const MAX_NAME_LEN: usize = 15;
/// The most bytes that are echoed.
pub const MAX_ECHO_LEN: usize = 200;
/// How many events a dongle remembers.
pub const MAX_EVENTS: usize = 64;
/// How many events one reply carries.
pub const EVENTS_PER_REPLY: usize = 8;

/// A request to a dongle.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Request {
    /// Tell what you are and how you are.
    Info,
    /// Tell what has happened, from event number `from` on.
    Log {
        /// The number of the first event.
        from: u32,
    },
    /// Send this back.
    Echo {
        /// Distinguishes the answers.
        number: u16,
        /// Any bytes.
        filler: Vec<u8, MAX_ECHO_LEN>,
    },
    /// Become the witness of a cluster, with these settings.
    Provision(Provision),
    /// Arm a reset line. Must be signed.
    Arm(Arm),
    /// Drive the armed line. Must be signed.
    Fire(Fire),
}

/// A reply of a dongle.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// To [`Request::Info`].
    Info(Info),
    /// To [`Request::Log`].
    Log(Log),
    /// To [`Request::Echo`].
    Echo {
        /// The number in the request.
        number: u16,
        /// The bytes in the request.
        filler: Vec<u8, MAX_ECHO_LEN>,
    },
    /// To [`Request::Provision`]: the settings are stored, or nothing has changed.
    Provisioned(Result<(), NotProvisioned>),
    /// To [`Request::Arm`] and [`Request::Fire`]. Signed.
    Reset(ResetAnswer),
    /// The request is not understood: it has another version, or is too long for this dongle.
    NotUnderstood,
}

/// Whether a dongle accepts settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Lock {
    /// It has no settings yet, and accepts any. It passes no frames on.
    Unprovisioned,
    /// It accepts only settings that its present key has signed.
    Locked,
    /// It was unlocked by hand, and accepts any settings.
    Unlocked,
}

/// Why a dongle started.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Cause {
    /// Unknown.
    Unknown,
    /// Power was switched on.
    Power,
    /// The supply was too low.
    BrownOut,
    /// The reset button or line.
    Pin,
    /// Its own watchdog, because its main loop had stopped.
    Watchdog,
    /// It found a fault in itself.
    Fault,
    /// A request, or new settings.
    Software,
}

/// What a dongle is, and how it is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Info {
    /// The version of these messages that it speaks.
    pub version: u8,
    /// The version of its firmware: major, minor, patch.
    pub firmware: [u8; 3],
    /// The board it runs on.
    pub board: String<MAX_NAME_LEN>,
    /// The port on which it was asked, from 0.
    pub port: u8,
    /// Whether it accepts settings.
    pub lock: Lock,
    /// The challenge that the next [`Provision`] must repeat. Each is good for one.
    pub challenge: u64,
    /// The cluster, and the id of this witness, if the dongle is provisioned.
    pub member: Option<(ClusterId, NodeId)>,
    /// The longest promise that it makes, in milliseconds.
    pub longest_promise_ms: u32,
    /// Whether it makes promises. After a start it first waits for as long as its longest promise;
    /// a dongle that cannot count its starts never makes any.
    pub promises: bool,
    /// Its clock, in microseconds since it started.
    pub uptime: Instant,
    /// Why it started.
    pub cause: Cause,
    /// How often it has started; 0 if it cannot count, or has failed to store something else.
    pub starts: u32,
    /// Its boot id.
    pub boot: BootId,
    /// The room that it has: nodes, groups, and bytes of a frame.
    pub limits: (u8, u8, u16),
    /// The nodes that it hears.
    pub hears: NodeSet,
    /// Its ports.
    pub ports: Vec<PortInfo, MAX_PORTS>,
}

/// What one port is, and what it has done.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PortInfo {
    /// Its name; may be empty.
    pub name: String<MAX_NAME_LEN>,
    /// The server that its reset line resets, if the line is connected.
    pub resets: Option<NodeId>,
    /// Messages that arrived complete.
    pub received: u32,
    /// Runs of bytes that were no message.
    pub garbage: u32,
    /// Frames that were refused, such as forged ones, own ones and those of another cluster.
    pub refused: u32,
    /// Bytes that were lost because the dongle was too slow.
    pub overruns: u32,
    /// Messages that were sent.
    pub sent: u32,
    /// Messages that were lost, or replaced by newer ones, before they were sent.
    pub lost: u32,
}

/// New settings for a dongle.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Provision {
    /// The challenge of the last [`Info`].
    pub challenge: u64,
    /// The settings.
    pub settings: Settings,
}

/// Some of a dongle's events, the oldest first.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Log {
    /// The number of the next event that will happen; the newest event has one less.
    pub next: u32,
    /// Events with their numbers.
    pub events: Vec<(u32, Event), EVENTS_PER_REPLY>,
}

/// Something that happened to a dongle.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Event {
    /// When it happened, in milliseconds since the start of that time.
    pub at_ms: u32,
    /// What happened.
    pub what: What,
}

/// What happened.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum What {
    /// The dongle has started: the cause, and the number of the start.
    Started(Cause, u16),
    /// New settings are in force.
    Provisioned,
    /// Settings were refused.
    NotProvisioned(NotProvisioned),
    /// A node is heard.
    Heard(NodeId),
    /// A node has fallen silent, or has left.
    Lost(NodeId),
    /// The favoured nodes have changed: one bit for each of the first 16.
    Favours(u16),
    /// A reset line was armed for a node.
    Armed(NodeId),
    /// A reset line became active.
    Fired(NodeId),
    /// A pulse is over, and the line has followed.
    Reset(NodeId),
    /// A request for a reset was refused.
    Refused(NodeId, crate::reset::Refusal),
    /// Frames with a wrong tag arrived at a port.
    Forged(u8),
    /// Own frames of the dongle came back at a port.
    Loop(u8),
    /// A frame was too long, or had more entries than the dongle has room for.
    TooLarge(u8),
    /// Something could not be stored.
    StoreFailed,
}

/// Writes a message without a tag into `buffer` and returns its length, or `None` if it is too
/// long.
#[must_use]
pub fn encode<T: Serialize>(message: &T, buffer: &mut [u8; MAX_MESSAGE_LEN]) -> Option<usize> {
    let (first, rest) = buffer.split_first_mut()?;
    *first = OPEN;
    let written = postcard::to_slice(message, rest).ok()?.len();
    written.checked_add(1)
}

/// Writes a message with a tag into `buffer` and returns its length, or `None` if it is too long.
/// `control` is the keyring derived for [`PURPOSE`].
#[must_use]
pub fn encode_signed<T: Serialize>(
    message: &T,
    control: &Keyring,
    buffer: &mut [u8; MAX_MESSAGE_LEN],
) -> Option<usize> {
    let [kind, key, rest @ ..] = buffer;
    (*kind, *key) = (SIGNED, control.signer().0);
    let len = postcard::to_slice(message, rest).ok()?.len().checked_add(2)?;
    let (text, rest) = buffer.split_at_mut_checked(len)?;
    rest.get_mut(..TAG_LEN)?.copy_from_slice(&control.tag(text));
    len.checked_add(TAG_LEN)
}

/// Whether a message was signed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Signed {
    /// It was signed by a key of the keyring.
    Yes,
    /// It had no tag.
    No,
}

/// Why bytes are not a message to or from a dongle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum NotAMessage {
    /// They begin like another kind of message, such as a frame.
    OtherKind,
    /// They are signed with an unknown key.
    Key,
    /// Their tag is wrong.
    Tag,
    /// They are not understood: the version is another one.
    Body,
}

/// Returns the message in `bytes`, and whether a key of `control` has signed it.
///
/// # Errors
/// Says why the bytes are not a message.
pub fn decode<'a, T: Deserialize<'a>>(
    bytes: &'a [u8],
    control: Option<&Keyring>,
) -> Result<(T, Signed), NotAMessage> {
    let (body, signed) = open(bytes, control)?;
    match postcard::take_from_bytes(body) {
        Ok((message, [])) => Ok((message, signed)),
        _ => Err(NotAMessage::Body),
    }
}

/// Returns what is between the head and the tag of a message, and whether a key of `control` has
/// signed it.
///
/// # Errors
/// Says why the bytes are not a message.
pub fn open<'a>(
    bytes: &'a [u8],
    control: Option<&Keyring>,
) -> Result<(&'a [u8], Signed), NotAMessage> {
    Ok(match bytes {
        [OPEN, body @ ..] => (body, Signed::No),
        [SIGNED, key, _body @ ..] => {
            let control = control.ok_or(NotAMessage::Key)?;
            let (text, tag) = bytes.split_last_chunk::<TAG_LEN>().ok_or(NotAMessage::Body)?;
            match control.verify(KeyId(*key), text, tag) {
                None => return Err(NotAMessage::Key),
                Some(false) => return Err(NotAMessage::Tag),
                Some(true) => (text.get(2..).ok_or(NotAMessage::Body)?, Signed::Yes),
            }
        }
        _ => return Err(NotAMessage::OtherKind),
    })
}

/// Returns whether `message` is to or from a dongle, and not a frame.
#[must_use]
pub fn is_dongle_message(message: &[u8]) -> bool {
    matches!(message, [OPEN | SIGNED, ..])
}

#[cfg(test)]
mod tests {
    use super::settings::tests::{name, settings};
    use super::*;
    use crate::reset::{Outcome, RequestId};

    fn control() -> Keyring {
        let keys = [(KeyId(3), crate::auth::Key::new([9; crate::auth::KEY_LEN]))];
        Keyring::new(&keys, KeyId(3)).unwrap().derive(PURPOSE)
    }

    fn answer() -> ResetAnswer {
        let id =
            RequestId { asker: NodeId::new(1).unwrap(), boot: BootId::new(2), number: u32::MAX };
        ResetAnswer { id, outcome: Outcome::Armed { nonce: u64::MAX } }
    }

    #[test]
    fn the_largest_messages_fit() {
        let port = PortInfo {
            name: name(),
            resets: NodeId::new(15),
            received: u32::MAX,
            garbage: u32::MAX,
            refused: u32::MAX,
            overruns: u32::MAX,
            sent: u32::MAX,
            lost: u32::MAX,
        };
        let info = Info {
            version: VERSION,
            firmware: [255; 3],
            board: name(),
            port: 4,
            lock: Lock::Unlocked,
            challenge: u64::MAX,
            member: Some((ClusterId(u32::MAX), NodeId::new(18).unwrap())),
            longest_promise_ms: u32::MAX,
            promises: true,
            uptime: Instant::from_micros(u64::MAX),
            cause: Cause::Software,
            starts: u32::MAX,
            boot: BootId::new(u64::MAX),
            limits: (255, 255, u16::MAX),
            hears: NodeSet::from_bits(u32::MAX),
            ports: Vec::from_array([0; MAX_PORTS].map(|_| port.clone())),
        };
        let event = Event {
            at_ms: u32::MAX,
            what: What::Refused(NodeId::new(1).unwrap(), crate::reset::Refusal::LineStuck),
        };
        let log = Log { next: 9, events: Vec::from_array([(u32::MAX, event); EVENTS_PER_REPLY]) };
        for reply in [Reply::Info(info), Reply::Log(log), Reply::Reset(answer())] {
            let mut buffer = [0; MAX_MESSAGE_LEN];
            let len = encode_signed(&reply, &control(), &mut buffer).unwrap();
            let back = decode(&buffer[..len], Some(&control()));
            assert_eq!(back, Ok((reply, Signed::Yes)));
        }
        let provision = Request::Provision(Provision { challenge: 1, settings: settings() });
        let mut buffer = [0; MAX_MESSAGE_LEN];
        assert!(encode_signed(&provision, &control(), &mut buffer).unwrap() <= 240);
    }

    #[test]
    fn what_is_sealed_cannot_be_changed_and_strangers_cannot_seal() {
        let mut buffer = [0; MAX_MESSAGE_LEN];
        let len = encode_signed(&Reply::Reset(answer()), &control(), &mut buffer).unwrap();
        for bit in 0..len * 8 {
            let mut wrong = buffer;
            wrong[bit / 8] ^= 1 << (bit % 8);
            let read = decode::<Reply>(&wrong[..len], Some(&control()));
            // An open message has no tag; what the bits say then must not count as signed.
            assert!(!matches!(read, Ok((_, Signed::Yes))), "bit {bit}");
        }
        let stranger = control().derive(b"else");
        let read = decode::<Reply>(&buffer[..len], Some(&stranger));
        assert_eq!(read, Err(NotAMessage::Tag));
        assert_eq!(decode::<Reply>(&buffer[..len], None), Err(NotAMessage::Key));
        assert_eq!(
            decode::<Reply>(&[crate::frame::VERSION; 40], None),
            Err(NotAMessage::OtherKind)
        );
    }
}
