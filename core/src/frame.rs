//! Frames, the authenticated messages between members: layout, encoding and decoding.
//!
//! # Version 1
//!
//! All numbers are little-endian. The header has the same layout in every version; its version says
//! what the body is like.
//!
//! | offset | bytes | field |
//! |---|---|---|
//! | 0 | 1 | version, 1 |
//! | 1 | 1 | link class in the high four bits ([`LinkClass`]), link number in the low four |
//! | 2 | 1 | sender ([`NodeId`](crate::node::NodeId)) |
//! | 3 | 1 | key id |
//! | 4 | 4 | cluster id |
//! | 8 | 8 | boot id of the sender's start |
//! | 16 | 8 | sequence number, from 1, one for each frame of that start; copies on several links
//! share it |
//! | 24 | n | body ([`Body`]) in postcard's format, fields in the order of the type |
//! | 24 + n | m | admin state ([`AdminMessage`]), likewise; nothing before the first command |
//! | 24 + n + m | 16 | tag over everything before it ([`auth`](crate::auth)) |
//!
//! # Version 2
//!
//! Members speak it while everybody whom they hear understands it, which frames of version 1 say by
//! [`Flags::SPEAKS_2`]. After the body come a [`SettingsMessage`] and an [`AdminMessage`], which is
//! optional in postcard's way. A server may add its heartbeat interval and dead time, in
//! microseconds, and its [`Bindings`](crate::change::Bindings). After that, or after a zero in its
//! place, any member may add a list of [floors](crate::floor), and a server an [attachment].
//! Readers ignore what stands between that and the tag, so there is room for more. The sender is
//! known by its name, and others by their starts: the numbers in the frame are those that the
//! sender uses, and receivers may have others.
//!
//! # Lengths
//!
//! A frame is at most [`MAX_FRAME_LEN`] bytes long. Two nodes with two groups need about 85 bytes,
//! or 100 with a witness; the admin state takes up to 28 more. Code that does not know the admin
//! state reads the frames of members that have none. It refuses all others because of their body,
//! counts them, and takes their senders for lost.
//!
//! The tag is checked before the body is read. Whatever the bytes, decoding returns without panic
//! and changes nothing.

pub mod attachment;
mod body;
mod extension;
mod header;
mod settings;

#[doc(hidden)]
pub use crate::released::frame::*;
pub use body::{Body, Echo, Flags, Phase, VoterStatus, Want};
pub(crate) use extension::{Extension, Tail};
pub use header::{Header, LinkClass};
pub use settings::{MAX_SETTINGS_LEN, Progress, SettingsMessage};

use serde::{Deserialize, Serialize};

use heapless::Vec;

use crate::admin::{AdminMessage, MAX_ADMIN_LEN};
use crate::auth::{HEAD_LEN, Keyring, OpenError, TAG_LEN};
use crate::group::MAX_GROUPS;
use crate::node::{ClusterId, MAX_MEMBERS};

/// The version of the frames that every release understands.
pub const VERSION: u8 = 1;
/// The version that has members known by their names, and changes of the settings.
pub const VERSION_2: u8 = 2;
/// The length of a frame's header, in bytes.
pub const HEADER_LEN: usize = HEAD_LEN;
/// The shortest frame: a header and a tag.
pub const MIN_FRAME_LEN: usize = HEADER_LEN + TAG_LEN;
/// The longest frame at the largest configuration, in bytes.
pub const MAX_FRAME_LEN: usize = 1024;

/// The most echoes in a frame: one for every other member.
pub const MAX_ECHOES: usize = MAX_MEMBERS - 1;

/// A varint holds 7 bits a byte.
const MAX_VARINT_U16: usize = 3;
const MAX_VARINT_U32: usize = 5;
const MAX_VARINT_U64: usize = 10;
const MAX_VARINT_FAVOURS: usize = MAX_MEMBERS.div_ceil(7);
const MAX_WANT_LEN: usize = 1 + 1 + MAX_VARINT_U32 + 3;
const _: () = assert!(
    frame_len_max(MAX_ECHOES, MAX_GROUPS) + MAX_ADMIN_LEN <= MAX_FRAME_LEN
        && len_max(MAX_ECHOES, MAX_GROUPS, MAX_VARINT_U16)
            + MAX_TAIL_LEN
            + extension::MAX_EXTENSION_LEN
            + TAG_LEN
            <= MAX_FRAME_LEN,
    "the largest body and all messages must fit a frame"
);

/// Returns the length of the longest frame with so many echoes and groups, without an admin
/// message.
#[must_use]
pub const fn frame_len_max(echoes: usize, groups: usize) -> usize {
    len_max(echoes, groups, MAX_VARINT_U64)
}

/// The longest that may follow a body: a message about the settings, and perhaps an admin message.
const MAX_TAIL_LEN: usize = MAX_SETTINGS_LEN + 1 + MAX_ADMIN_LEN;

const fn len_max(echoes: usize, groups: usize, sequence: usize) -> usize {
    let scalars = 1 + 4 + MAX_VARINT_U32 + 3 + MAX_VARINT_FAVOURS;
    let echoes = 1 + echoes * (1 + 8 + sequence + 1);
    let wants = 1 + groups * MAX_WANT_LEN;
    let promises = 1 + groups * (1 + 2 + MAX_VARINT_U32);
    MIN_FRAME_LEN + scalars + echoes + wants + promises
}

/// Returns the length of the longest frame that a member of a cluster of `members` (servers and
/// witnesses) with `groups` sends before its sequence number needs six bytes: at 200 frames a
/// second, within its first five years. An admin message is included. While settings change, frames
/// may be longer by [`MAX_SETTINGS_LEN`].
#[must_use]
pub const fn longest(members: usize, groups: usize) -> usize {
    len_max(members.saturating_sub(1), groups, 5) + MAX_ADMIN_LEN
}

/// Writes a frame into `buffer` and returns its length.
///
/// The key that signs replaces the header's key id. A buffer of [`frame_len_max`] bytes always
/// suffices; a smaller one does not compile.
pub fn encode<const ECHOES: usize, const GROUPS: usize, const LEN: usize>(
    header: &Header,
    body: &Body<ECHOES, GROUPS>,
    keyring: &Keyring,
    buffer: &mut [u8; LEN],
) -> usize {
    const { assert!(frame_len_max(ECHOES, GROUPS) <= LEN, "the largest body must fit the buffer") };
    write(header, body, (None, None), keyring, buffer)
}

/// Writes a frame as [`encode`] does, with an admin message if there is one. The buffer must have
/// room for [`MAX_ADMIN_LEN`] more bytes.
pub fn encode_with_admin<const ECHOES: usize, const GROUPS: usize, const LEN: usize>(
    header: &Header,
    body: &Body<ECHOES, GROUPS>,
    admin: Option<&AdminMessage>,
    keyring: &Keyring,
    buffer: &mut [u8; LEN],
) -> usize {
    const { assert!(frame_len_max(ECHOES, GROUPS) + MAX_ADMIN_LEN <= LEN, "a message fits, too") };
    write(header, body, (None, admin), keyring, buffer)
}

/// Writes a frame of version 2 and returns its length, or `None` if the buffer could be too small
/// for one. A frame that is not of a `SERVER` wants nothing and has no admin message.
///
/// Of the sequence numbers that it echoes, the frame has the low 16 bits, which is enough for those
/// who sent them.
pub fn encode_2<const SERVER: bool, const ECHOES: usize, const GROUPS: usize, const LEN: usize>(
    header: &Header,
    body: Body<ECHOES, GROUPS>,
    (settings, admin): (&SettingsMessage, Option<&AdminMessage>),
    keyring: &Keyring,
    buffer: &mut [u8; LEN],
) -> Option<usize> {
    encode_extended::<SERVER, ECHOES, GROUPS, LEN>(
        header,
        body,
        (settings, admin, &Tail::default()),
        keyring,
        buffer,
    )
}

/// Does what [`encode_2`] does, with as much of a tail as the buffer has room for.
pub(crate) fn encode_extended<
    const SERVER: bool,
    const ECHOES: usize,
    const GROUPS: usize,
    const LEN: usize,
>(
    header: &Header,
    mut body: Body<ECHOES, GROUPS>,
    (settings, admin, tail): (&SettingsMessage, Option<&AdminMessage>, &Tail),
    keyring: &Keyring,
    buffer: &mut [u8; LEN],
) -> Option<usize> {
    let unused = const { if SERVER { 0 } else { GROUPS * MAX_WANT_LEN + MAX_ADMIN_LEN } };
    LEN.checked_sub(const { len_max(ECHOES, GROUPS, MAX_VARINT_U16) + MAX_TAIL_LEN } - unused)?;

    for echo in &mut body.echoes {
        echo.sequence &= u64::from(u16::MAX);
    }
    Some(write(header, &body, (Some((settings, tail)), admin), keyring, buffer))
}

fn write<const ECHOES: usize, const GROUPS: usize, const LEN: usize>(
    header: &Header,
    body: &Body<ECHOES, GROUPS>,
    (settings, admin): (Option<(&SettingsMessage, &Tail)>, Option<&AdminMessage>),
    keyring: &Keyring,
    buffer: &mut [u8; LEN],
) -> usize {
    let body_len = {
        let (front, rest) = buffer.split_at_mut(HEADER_LEN);
        let version = if settings.is_some() { VERSION_2 } else { VERSION };
        Header { key: keyring.signer(), ..*header }.write(version, front);
        let len = append(body, rest, 0);
        match (settings, admin) {
            (Some((settings, tail)), admin) => {
                let len = append(settings, rest, len);
                let len = append(&admin, rest, len);
                // A frame for a dongle with a derived key gets a second tag.
                let room = LEN.min(MAX_FRAME_LEN).saturating_sub(MIN_FRAME_LEN + TAG_LEN);
                tail.append(rest.get_mut(..room).unwrap_or_default(), len)
            }
            (None, Some(admin)) => append(admin, rest, len),
            (None, None) => len,
        }
    };
    let end = HEADER_LEN + body_len;
    let (message, rest) = buffer.split_at_mut(end.min(LEN - TAG_LEN));
    let tag = keyring.seal(message);
    for (to, from) in rest.iter_mut().zip(tag) {
        *to = from;
    }
    end + TAG_LEN
}

/// Writes `value` into `buffer` behind its first `at` bytes, and returns where it ends.
fn append<T: Serialize>(value: &T, buffer: &mut [u8], at: usize) -> usize {
    // The assertions above ensure that all but a tail fits, so there is no error to report.
    let written = buffer.get_mut(at..).map(|rest| postcard::to_slice(value, rest));
    at + written.and_then(Result::ok).map_or(0, |written| written.len())
}

/// A frame that was read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Frame<const ECHOES: usize = MAX_ECHOES, const GROUPS: usize = MAX_GROUPS> {
    /// Who sent it, and how.
    pub header: Header,
    /// The state of its sender.
    pub body: Body<ECHOES, GROUPS>,
    /// What it says of the settings, in version 2.
    pub settings: Option<SettingsMessage>,
    /// What the administrator has decided.
    pub admin: Option<AdminMessage>,
}

/// Checks the form, the cluster and the tag of a frame of version 1, and returns its header and
/// body.
///
/// # Errors
/// Says why the bytes are not a frame of this cluster.
pub fn decode<const ECHOES: usize, const GROUPS: usize>(
    bytes: &[u8],
    cluster: ClusterId,
    keyring: &Keyring,
) -> Result<(Header, Body<ECHOES, GROUPS>), FrameError> {
    decode_with_admin(bytes, cluster, keyring).map(|(header, body, _)| (header, body))
}

/// Returns the header and the body of a frame of version 1, and its admin message if it has one.
///
/// # Errors
/// The same as those of [`decode`].
pub fn decode_with_admin<const ECHOES: usize, const GROUPS: usize>(
    bytes: &[u8],
    cluster: ClusterId,
    keyring: &Keyring,
) -> Result<(Header, Body<ECHOES, GROUPS>, Option<AdminMessage>), FrameError> {
    if bytes.first() == Some(&VERSION_2) {
        return Err(FrameError::Version);
    }
    read(bytes, cluster, keyring).map(|frame| (frame.header, frame.body, frame.admin))
}

/// Returns all of a frame of either version.
///
/// # Errors
/// The same as those of [`decode`].
pub fn read<const ECHOES: usize, const GROUPS: usize>(
    bytes: &[u8],
    cluster: ClusterId,
    keyring: &Keyring,
) -> Result<Frame<ECHOES, GROUPS>, FrameError> {
    read_extended(bytes, cluster, keyring, &mut Tail::default())
}

/// Does what [`read`] does, and fills `tail`.
pub(crate) fn read_extended<const ECHOES: usize, const GROUPS: usize>(
    bytes: &[u8],
    cluster: ClusterId,
    keyring: &Keyring,
    tail: &mut Tail,
) -> Result<Frame<ECHOES, GROUPS>, FrameError> {
    if bytes.len() > MAX_FRAME_LEN {
        return Err(FrameError::Length);
    }
    let (message, tag) = bytes.split_last_chunk::<TAG_LEN>().ok_or(FrameError::Length)?;
    let (version, header) = Header::read(message)?;
    if header.cluster != cluster {
        return Err(FrameError::Cluster);
    }
    let mut room = Vec::<u8, MAX_FRAME_LEN>::new();
    let body = keyring.open(header.key, message, tag, &mut room)?;
    let (body, rest) = take::<Body<ECHOES, GROUPS>>(body)?;
    if body.repeats() {
        return Err(FrameError::Body);
    }
    let (settings, admin) = messages(version, rest, tail)?;
    Ok(Frame { header, body, settings, admin })
}

/// Returns the header of `bytes` without checking the tag. Use it only to sort frames before they
/// are checked.
///
/// # Errors
/// Says why the bytes cannot be a frame.
pub fn peek(bytes: &[u8]) -> Result<Header, FrameError> {
    let (head, rest) = bytes.split_first_chunk::<HEADER_LEN>().ok_or(FrameError::Length)?;
    if rest.len() < TAG_LEN || bytes.len() > MAX_FRAME_LEN {
        return Err(FrameError::Length);
    }
    Header::read(head).map(|(_, header)| header)
}

/// Reads what stands behind a body. Commands are given only on servers.
fn messages(
    version: u8,
    bytes: &[u8],
    tail: &mut Tail,
) -> Result<(Option<SettingsMessage>, Option<AdminMessage>), FrameError> {
    let (settings, admin, rest) = if version == VERSION_2 {
        let (settings, rest) = take(bytes)?;
        let (admin, later) = take::<Option<AdminMessage>>(rest)?;
        tail.read(later);
        (Some(settings), admin, &[][..])
    } else if bytes.is_empty() {
        (None, None, bytes)
    } else {
        let (admin, rest) = take(bytes)?;
        (None, Some(admin), rest)
    };
    let by_witness = admin.is_some_and(|message: AdminMessage| message.stamp.by.is_witness());
    if by_witness || !rest.is_empty() { Err(FrameError::Body) } else { Ok((settings, admin)) }
}

fn take<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<(T, &'a [u8]), FrameError> {
    postcard::take_from_bytes(bytes).map_err(|_| FrameError::Body)
}

/// Why bytes are not a frame of this cluster. Nothing has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum FrameError {
    /// They are too short or too long. Does not happen in a healthy cluster.
    Length,
    /// They have another version. Happens while a cluster is being upgraded.
    Version,
    /// The header has impossible values. Does not happen in a healthy cluster.
    Header,
    /// They belong to another cluster. Happens where two clusters share a network.
    Cluster,
    /// The key is not in the keyring. Happens when keys are rotated in the wrong order.
    Key,
    /// The tag is wrong: the bytes are damaged or forged. Does not happen in a healthy cluster.
    Tag,
    /// The tag is right, but the body is not understood. Does not happen in a healthy cluster.
    Body,
}

impl From<OpenError> for FrameError {
    fn from(error: OpenError) -> Self {
        match error {
            OpenError::Key => Self::Key,
            OpenError::Tag => Self::Tag,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admin::Stamp;
    use crate::auth::{KEY_LEN, Key, KeyId};
    use crate::group::{GroupId, GroupSet, Token};
    use crate::node::{BootId, LinkId, LinkSet, NodeId, NodeSet};
    use proptest::prelude::*;

    fn decode(
        bytes: &[u8],
        cluster: ClusterId,
        keyring: &Keyring,
    ) -> Result<(Header, Body), FrameError> {
        super::decode(bytes, cluster, keyring)
    }

    fn keyring() -> Keyring {
        Keyring::new(&[(KeyId(1), Key::new([0x5a; KEY_LEN]))], KeyId(1)).unwrap()
    }

    fn header() -> Header {
        Header {
            class: LinkClass::Udp,
            link: LinkId::new(0).unwrap(),
            sender: NodeId::new(0).unwrap(),
            key: KeyId(1),
            cluster: ClusterId(0x0102_0304),
            boot: BootId::new(0x1112_1314_1516_1718),
            sequence: 5,
        }
    }

    fn group(number: u8) -> GroupId {
        GroupId::new(number).unwrap()
    }

    fn two_nodes_two_groups() -> Body {
        let want =
            |number, phase| Want { group: group(number), phase, token: Token(3), promise_ms: 1000 };
        let status =
            |number, to| VoterStatus { group: group(number), to: NodeId::new(to), token: Token(3) };
        Body {
            digest: [1, 2, 3, 4],
            longest_promise_ms: 1000,
            echoes: Vec::from_slice(&[Echo {
                node: NodeId::new(1).unwrap(),
                boot: BootId::new(u64::MAX),
                sequence: 1_000_000,
                links: LinkSet::first(2),
            }])
            .unwrap(),
            wants: Vec::from_slice(&[want(0, Phase::Holding), want(1, Phase::Claiming)]).unwrap(),
            words: Vec::from_slice(&[status(0, 0), status(1, 1)]).unwrap(),
            ..Body::default()
        }
    }

    fn largest() -> Body {
        let mut body = Body {
            flags: postcard::from_bytes(&[255]).unwrap(),
            digest: [255; 4],
            longest_promise_ms: u32::MAX,
            suspicious: u16::MAX,
            favours: NodeSet::from_bits(u32::MAX),
            ..Body::default()
        };
        for node in NodeId::all().skip(1) {
            let echo = Echo {
                node,
                boot: BootId::new(u64::MAX),
                sequence: u64::MAX,
                links: LinkSet::first(8),
            };
            body.echoes.push(echo).unwrap();
        }
        for group in GroupId::all() {
            let promise_ms = u32::try_from(crate::config::MAX_PROMISE_MILLIS).unwrap();
            body.wants
                .push(Want { group, phase: Phase::Offering, token: Token(u32::MAX), promise_ms })
                .unwrap();
            body.words
                .push(VoterStatus { group, to: NodeId::new(18), token: Token(u32::MAX) })
                .unwrap();
        }
        body
    }

    fn longest_message() -> AdminMessage {
        let groups = GroupSet::first(MAX_GROUPS);
        AdminMessage {
            stamp: Stamp { number: u32::MAX, by: NodeId::new(15).unwrap() },
            disabled: groups,
            maintenance: Some((groups, u32::MAX)),
            moving: Some((group(31), NodeId::new(15).unwrap(), u16::MAX)),
        }
    }

    fn round_trip(body: &Body) -> usize {
        admin_trip(body, None)
    }

    fn admin_trip(body: &Body, message: Option<AdminMessage>) -> usize {
        let mut buffer = [0; MAX_FRAME_LEN];
        let len = encode_with_admin(&header(), body, message.as_ref(), &keyring(), &mut buffer);
        let (head, back, read) =
            decode_with_admin(&buffer[..len], header().cluster, &keyring()).unwrap();
        assert_eq!((head, &back, read), (header(), body, message));
        len
    }

    #[test]
    fn the_largest_frame_fits_and_a_small_cluster_s_is_small() {
        assert!(admin_trip(&largest(), Some(longest_message())) <= MAX_FRAME_LEN);
        assert!(round_trip(&two_nodes_two_groups()) <= 96);
        assert_eq!(round_trip(&<Body>::default()), MIN_FRAME_LEN + 11);
    }

    #[test]
    fn no_frame_is_longer_than_foretold() {
        let mut body = largest();
        for echo in &mut body.echoes {
            echo.sequence = (1 << 35) - 1;
        }
        let message = Some(longest_message());
        assert_eq!(admin_trip(&body, message), longest(MAX_MEMBERS, MAX_GROUPS));
        assert!(admin_trip(&two_nodes_two_groups(), message) <= longest(2, 2));
    }

    #[test]
    fn each_bit_of_a_frame_is_under_the_tag() {
        let mut buffer = [0; MAX_FRAME_LEN];
        let len = encode(&header(), &two_nodes_two_groups(), &keyring(), &mut buffer);
        for bit in 0..len * 8 {
            let mut wrong = buffer;
            wrong[bit / 8] ^= 1 << (bit % 8);
            assert!(decode(&wrong[..len], header().cluster, &keyring()).is_err(), "bit {bit}");
        }
    }

    #[test]
    fn every_shorter_or_longer_run_of_bytes_is_refused() {
        let mut buffer = [0; MAX_FRAME_LEN];
        let len = encode(&header(), &two_nodes_two_groups(), &keyring(), &mut buffer);
        for other in (0..MAX_FRAME_LEN).filter(|other| *other != len) {
            assert!(
                decode(&buffer[..other], header().cluster, &keyring()).is_err(),
                "{other} bytes"
            );
        }
        assert_eq!(
            decode(&[0; MAX_FRAME_LEN + 1], header().cluster, &keyring()),
            Err(FrameError::Length)
        );
    }

    #[test]
    fn a_body_that_contradicts_itself_is_refused() {
        let mut body = two_nodes_two_groups();
        body.words[1].group = group(0);
        let mut buffer = [0; MAX_FRAME_LEN];
        let len = encode(&header(), &body, &keyring(), &mut buffer);
        assert_eq!(decode(&buffer[..len], header().cluster, &keyring()), Err(FrameError::Body));
    }

    #[test]
    fn an_admin_message_follows_the_body_and_takes_no_room_before_the_first_command() {
        let (body, longest) = (two_nodes_two_groups(), longest_message());
        let silent = round_trip(&body);
        assert_eq!(admin_trip(&body, Some(longest)), silent + MAX_ADMIN_LEN);
        let short = AdminMessage {
            stamp: Stamp { number: 1, ..longest.stamp },
            disabled: GroupSet::EMPTY.with(group(1)),
            maintenance: None,
            moving: None,
        };
        assert_eq!(admin_trip(&body, Some(short)), silent + 5);
        let witness = Stamp { number: 1, by: NodeId::witness(0).unwrap() };
        let mut buffer = [0; MAX_FRAME_LEN];
        let message = AdminMessage { stamp: witness, ..longest };
        let len = encode_with_admin(&header(), &body, Some(&message), &keyring(), &mut buffer);
        assert_eq!(decode(&buffer[..len], header().cluster, &keyring()), Err(FrameError::Body));
    }

    #[test]
    fn strangers_are_told_apart() {
        let mut buffer = [0; MAX_FRAME_LEN];
        let len = encode(&header(), &<Body>::default(), &keyring(), &mut buffer);
        assert_eq!(decode(&buffer[..len], ClusterId(9), &keyring()), Err(FrameError::Cluster));
        let other = Keyring::new(&[(KeyId(2), Key::new([1; KEY_LEN]))], KeyId(2)).unwrap();
        assert_eq!(decode(&buffer[..len], header().cluster, &other), Err(FrameError::Key));
        let forger = Keyring::new(&[(KeyId(1), Key::new([1; KEY_LEN]))], KeyId(1)).unwrap();
        assert_eq!(decode(&buffer[..len], header().cluster, &forger), Err(FrameError::Tag));
        buffer[0] = 3;
        assert_eq!(decode(&buffer[..len], header().cluster, &keyring()), Err(FrameError::Version));
    }

    proptest! {
        #[test]
        fn any_bytes_are_answered_without_panic(
            bytes in proptest::collection::vec(any::<u8>(), 0..1100),
        ) {
            prop_assert!(decode(&bytes, header().cluster, &keyring()).is_err());
        }

        /// A forger with the key can tag any body; it decodes to itself or is refused.
        #[test]
        fn any_tagged_body_is_answered_without_panic(
            body in proptest::collection::vec(any::<u8>(), 0..900),
        ) {
            let mut bytes = std::vec![0; HEADER_LEN];
            header().write(VERSION, &mut bytes);
            bytes.extend(body);
            let tag = keyring().tag(&bytes);
            bytes.extend(tag);
            let read = decode_with_admin(&bytes, header().cluster, &keyring());
            if let Ok((_, body, message)) = read {
                admin_trip(&body, message);
            }
        }
    }
}
