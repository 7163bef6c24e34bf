//! The entries of a recording: every call that changes an engine, and what the engine returned.

use lifesign_core::admin::AdminCommand;
use lifesign_core::auth::{KeyId, Keyring, TAG_LEN};
use lifesign_core::change::Record;
use lifesign_core::engine::{Engine, Event, Supplement};
use lifesign_core::group::{GroupId, Token};
use lifesign_core::member::{AcceptedFrame, Rejected};
use lifesign_core::node::{BootId, NodeId};
use lifesign_core::peer::Accepted;
use lifesign_core::time::Instant;
use serde::{Deserialize, Serialize};

use super::config_layout::Layout;

/// A node leaves a group alone for a while, because it has failed there.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Penalty {
    /// How often it has failed, and how: a sentence.
    pub what: String,
    /// When the node tries again.
    pub until: Instant,
}

/// One call of the engine, one result of it, or one thing that explanations refer to.
///
/// A moment is given as the microseconds since that of the entry before.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Entry<'a> {
    /// Authority is looked at.
    Check(i64),
    /// A frame has come.
    Frame {
        /// When.
        after: i64,
        /// Over which link.
        link: u8,
        /// The frame without its tag, as [`pack`](super::pack) writes it.
        #[serde(borrow)]
        packed: &'a [u8],
        /// How many bytes of a tag there were: fewer than a whole one where the frame is too short.
        tag: u8,
    },
    /// What became of that frame; see [`judgement`].
    Judged(u8),
    /// Whatever is due is done.
    Timeout(i64),
    /// The engine was asked what has changed, and this is what it said.
    Event(Option<Event>),
    /// The engine is asked for a frame.
    Transmit(i64),
    /// What it wrote.
    Wrote(Option<Wrote>),
    /// The shell has started a group, or could not.
    Started(i64, GroupId, bool),
    /// The shell has stopped a group, or could not.
    Stopped(i64, GroupId, bool),
    /// Something of a group has failed.
    Failed(i64, GroupId),
    /// Whether this machine can serve a group.
    Able(i64, GroupId, bool),
    /// Tokens are saved as used.
    Reserved(i64, Token),
    /// A fence was acknowledged.
    Fenced(i64, NodeId, Option<BootId>),
    /// The operator wants this node free of a group, or of all, even if no other node can have it.
    /// Earlier releases wrote this.
    StrictStandby(i64, Option<GroupId>),
    /// The operator wants a group here, or all.
    Takeover(i64, Option<GroupId>),
    /// The node begins to leave.
    Leave(i64),
    /// Other keys are in use from here on.
    Keys(Keys),
    /// Something that explanations refer to is otherwise.
    Note(Note),
    /// Somebody was told how things are.
    Told(i64),
    /// The operator says something to the whole cluster.
    Saying(i64, AdminCommand),
    /// The operator wants this node free of a group, or of all, while another node can have it.
    Standby(i64, Option<GroupId>),
    /// What must outlive the daemon of the settings is saved.
    Saved(i64, Record),
    /// Whether this machine is ready for a group. The note before it says why not.
    Ready(i64, GroupId, bool),
}

/// An [`Entry::Frame`] with this link has a [`FloorInput`](lifesign_core::engine::FloorInput) in
/// place of a frame, since `Entry` is released and can get no variant for it.
pub const FLOOR_INPUT: u8 = u8::MAX;

/// What is kept of a frame that the engine wrote.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Wrote {
    /// Over which link it goes.
    pub link: u8,
    /// How long it is, with its tag.
    pub len: u16,
    /// The check of all but its tag.
    pub check: u32,
}

impl Wrote {
    /// Returns what is kept of the frame `bytes` for link number `link`.
    #[must_use]
    pub fn of(link: u8, bytes: &[u8]) -> Self {
        let message = &bytes[..bytes.len().saturating_sub(TAG_LEN)];
        let len = u16::try_from(bytes.len()).unwrap_or(u16::MAX);
        Self { link, len, check: check(message) }
    }
}

/// Which keys are in use; never the keys themselves.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Keys {
    /// Those that are accepted.
    pub ids: Vec<KeyId>,
    /// The one that signs.
    pub signer: KeyId,
}

impl Keys {
    /// Returns which keys `keyring` has.
    #[must_use]
    pub fn of(keyring: &Keyring) -> Self {
        Self { ids: keyring.ids().collect(), signer: keyring.signer() }
    }
}

/// What explanations refer to besides the engine, in words. The last note on the same matter holds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Note {
    /// What is wrong with this node's IP side, if anything is.
    IpSide(Option<String>),
    /// Why a member may not be heard, if that is known.
    Unheard(NodeId, Option<String>),
    /// What is known of the reset of a node that a group waits for.
    Reset(GroupId, NodeId, String),
    /// Why this node leaves a group alone because of what has failed here, if it does.
    Penalty(GroupId, Option<Penalty>),
    /// Why this node leaves a group alone because of its watchdog, if it does.
    Unguarded(GroupId, Option<String>),
    /// Which adapter this node lacks for a group, if it lacks one.
    Unplaced(GroupId, Option<String>),
    /// Whether peers are told that something is wrong here; see [`Engine::set_impaired`].
    Impaired(bool),
    /// Why this node is not ready for a group, if it is not.
    Unready(GroupId, Option<String>),
    /// The engine goes on after a lapse; see [`Engine::with_lapses`].
    Lapses,
    /// Why the replica of a group could not be promoted on this node, if it could not.
    Unpromotable(GroupId, Option<String>),
}

impl Note {
    /// Returns whether this note takes the place of `other`.
    #[must_use]
    pub fn replaces(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::IpSide(_), Self::IpSide(_)) => true,
            (Self::Unheard(one, _), Self::Unheard(two, _)) => one == two,
            (Self::Reset(group, node, _), Self::Reset(other, target, _)) => {
                (group, node) == (other, target)
            }
            (Self::Penalty(one, _), Self::Penalty(two, _)) => one == two,
            (Self::Unguarded(one, _), Self::Unguarded(two, _))
            | (Self::Unplaced(one, _), Self::Unplaced(two, _))
            | (Self::Unpromotable(one, _), Self::Unpromotable(two, _))
            | (Self::Unready(one, _), Self::Unready(two, _)) => one == two,
            (Self::Impaired(_), Self::Impaired(_)) | (Self::Lapses, Self::Lapses) => true,
            _ => false,
        }
    }
}

/// What every segment begins with, so that it can be understood without those before it.
#[derive(Debug, Serialize, Deserialize)]
pub struct Start<E = Engine> {
    /// When, on the machine's clock.
    pub at: Instant,
    /// The same moment on the wall clock, in microseconds since 1970.
    pub wall_us: u64,
    /// How many entries between the segment before it and this one are lost; `None` if there is
    /// none before it in this start of the daemon.
    pub lost: Option<u64>,
    /// Which keys are in use.
    pub keys: Keys,
    /// What explanations refer to.
    pub notes: Vec<Note>,
    /// The engine as it is, without its keys.
    pub engine: E,
}

/// What a segment says of its beginning besides that, since version 2.
#[derive(Debug, Serialize, Deserialize)]
pub struct Addition<S = Box<Supplement>> {
    /// What the state of the engine leaves out.
    pub supplement: S,
    /// The settings that the node runs with, if they are not those of the origin.
    pub settings: Option<Box<Layout>>,
}

/// Returns one number for what became of a frame. The sender of a frame that is taken in stands in
/// the frame.
#[must_use]
pub fn judgement(result: &Result<AcceptedFrame, Rejected>) -> u8 {
    match result {
        Ok(heard) => {
            let accepted = match heard.accepted {
                Accepted::Newest => 0,
                Accepted::Opened => 1,
                Accepted::Copy => 2,
                Accepted::Farewell => 3,
            };
            TAKEN | accepted << 1 | u8::from(heard.promised)
        }
        Err(rejected) => u8::try_from(rejected.kind().0).unwrap_or(TAKEN - 1),
    }
}

/// What became of a frame with a wrong tag.
pub const WRONG_TAG: u8 = 5;

/// The bit that says that a frame was taken in.
const TAKEN: u8 = 0x80;

/// Returns what a judgement says, for people.
#[must_use]
pub fn judgement_text(judgement: u8) -> String {
    if judgement & TAKEN == 0 {
        let name = Rejected::names().get(usize::from(judgement)).copied();
        return format!("refused: {}", name.unwrap_or("for an unknown reason"));
    }
    let accepted = match judgement >> 1 & 3 {
        0 => "news",
        1 => "a session opened",
        2 => "a copy",
        _ => "a farewell",
    };
    let promised = if judgement & 1 == 1 { ", and a promise went to another node" } else { "" };
    format!("accepted: {accepted}{promised}")
}

/// Returns the check that guards what is written.
#[must_use]
pub fn check(bytes: &[u8]) -> u32 {
    CHECK.checksum(bytes)
}

static CHECK: crc::Crc<u32> = crc::Crc::<u32>::new(&crc::CRC_32_ISCSI);
