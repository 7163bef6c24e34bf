//! Witnesses that have a derived key, with which they can vote and do nothing else.
//!
//! An engine knows only the cluster's keys. This stands between it and the links. It seals the
//! frames for such a witness with the witness's key, and lets pass under that key only the votes of
//! that witness. A dongle relays frames from server to server, so on a serial link the cluster's
//! tag follows the frame, and the receiver's engine checks it.
//!
//! Which kind of key a witness has is seen from its frames. While it is silent, both are tried.

use alloc::vec::Vec;

use lifesign_core::auth::{HEAD_LEN, KeyId, Keyring, TAG_LEN};
use lifesign_core::engine::Engine;
use lifesign_core::frame::{self, Frame, FrameError, LinkClass, MAX_FRAME_LEN, Progress};
use lifesign_core::member::{AcceptedFrame, Rejected};
use lifesign_core::node::{MemberName, NodeId, NodeSet};
use lifesign_core::peer::Stale;

/// Where a header has the id of its key.
const KEY_AT: usize = 3;

/// A silent witness gets one of so many frames under the other kind of key.
const TRIALS: u64 = 3;

/// A witness cannot name a later epoch, so `lifesign recover` always finds a later one.
const LAST_EPOCH: u32 = u32::MAX / 2;

/// Room for a frame.
pub type Room = heapless::Vec<u8, MAX_FRAME_LEN>;

/// Returns the id that a key of the cluster has once it is derived for `witness`. It is another one
/// for each, so that nobody takes a frame for somebody else for a forged one.
#[must_use]
pub fn derived_id(id: KeyId, witness: NodeId) -> KeyId {
    let number = witness.witness_number().unwrap_or(0);
    KeyId(id.0 ^ number.wrapping_add(1).wrapping_mul(64))
}

/// The derived keys of all witnesses, and who uses them.
#[derive(Clone, Debug, Default, Hash)]
pub struct WitnessKeys {
    keys: Vec<(NodeId, Keyring)>,
    users: NodeSet,
}

/// What has arrived.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Arrival {
    /// Something under no derived key, which the engine gets as it is.
    Plain,
    /// A frame under a derived key, which the engine gets from the room.
    Opened,
    /// Something that such a key may not say.
    Forbidden,
}

impl WitnessKeys {
    /// Begins with these keys, which no witness is known to use.
    #[must_use]
    pub const fn new(keys: Vec<(NodeId, Keyring)>) -> Self {
        Self { keys, users: NodeSet::EMPTY }
    }

    /// Has these keys for the witnesses from now on.
    pub fn set_keys(&mut self, keys: Vec<(NodeId, Keyring)>) {
        self.keys = keys;
    }

    /// Returns the witnesses that were last heard under a derived key.
    #[must_use]
    pub const fn users(&self) -> NodeSet {
        self.users
    }

    /// Returns the derived keys of `witness`.
    #[must_use]
    pub fn of(&self, witness: NodeId) -> Option<&Keyring> {
        self.keys.iter().find(|(owner, _)| *owner == witness).map(|(_, keys)| keys)
    }

    /// Returns the witnesses that get the newest frame of `engine` under their derived keys.
    #[must_use]
    pub fn receivers(&self, engine: &Engine) -> NodeSet {
        let member = engine.member();
        let is_trial = member.sequence.newest().is_multiple_of(TRIALS);
        let is_silent = |witness| {
            let (peer, dead) = (member.peers.get(witness), member.peers.dead());
            peer.is_some_and(|it| {
                it.session().is_none() && it.newcomer(dead, engine.now()).is_none()
            })
        };
        let all = self.keys.iter().map(|(witness, _)| *witness);
        all.filter(|it| self.users.contains(*it) != (is_trial && is_silent(*it))).collect()
    }

    /// Writes a `frame` of `engine` into `room` as `witness` gets it.
    #[must_use]
    pub fn seal<'r>(
        &self,
        frame: &[u8],
        witness: NodeId,
        engine: &Engine,
        room: &'r mut Room,
    ) -> Option<&'r [u8]> {
        let header = frame::peek(frame).ok()?;
        let to = (self.of(witness)?, derived_id(header.key, witness));
        reseal(frame, engine.member().keyring(), to, room)?;
        if header.class == LinkClass::Serial {
            room.extend_from_slice(frame.last_chunk::<TAG_LEN>()?).ok()?;
        }
        Some(room)
    }

    /// Finds out what `bytes` are, and writes a frame under a derived key into `room` as it would
    /// be under the cluster's.
    #[must_use]
    pub fn open(&self, bytes: &[u8], engine: &Engine, room: &mut Room) -> Arrival {
        let Ok(header) = frame::peek(bytes) else { return Arrival::Plain };
        let is_relayed = header.class == LinkClass::Serial && !header.sender.is_witness();
        let relayed = bytes.split_last_chunk::<TAG_LEN>().filter(|_| is_relayed);
        let frame = relayed.map_or(bytes, |(frame, _)| frame);
        for (witness, keys) in self.keys.iter().filter(|it| it.1.ids().any(|id| id == header.key)) {
            let to = (engine.member().keyring(), derived_id(header.key, *witness));
            let read = frame::read(frame, header.cluster, keys);
            let has_right_tag = matches!(read, Ok(_) | Err(FrameError::Body));
            if !has_right_tag || reseal(frame, keys, to, room).is_none() {
                continue;
            }
            if let Some(((_, tag), place)) = relayed.zip(room.last_chunk_mut()) {
                *place = *tag;
                return Arrival::Opened;
            }
            let is_vote = read.as_ref().is_ok_and(|frame| is_vote_of(frame, *witness));
            return if is_vote { Arrival::Opened } else { Arrival::Forbidden };
        }
        Arrival::Plain
    }

    /// Notes under which kind of key `bytes` have arrived, if the engine has `heard` a witness in
    /// them. A replayed frame changes nothing while that is alive.
    pub fn note(
        &mut self,
        (bytes, arrival): (&[u8], Arrival),
        heard: &Result<AcceptedFrame, Rejected>,
        engine: &Engine,
    ) {
        let sender = match heard {
            Ok(heard) => Some(heard.from),
            Err(Rejected::Stale(Stale::NotFresh)) => frame::peek(bytes)
                .ok()
                .map(|header| header.sender)
                .filter(|sender| engine.member().peers.session(*sender).is_none()),
            Err(_) => None,
        };
        match sender.filter(|sender| sender.is_witness()) {
            Some(witness) if arrival == Arrival::Opened => self.users.insert(witness),
            Some(witness) => self.users.remove(witness),
            None => {}
        }
    }
}

/// Returns whether `frame` is one of `witness`, and says no more than a voter does.
fn is_vote_of(frame: &Frame, witness: NodeId) -> bool {
    let is_modest = frame.settings.is_none_or(|told| {
        told.name == MemberName::of(witness, "")
            && told.lock.is_none()
            && told.epoch <= LAST_EPOCH
            && !told.progress.has(Progress::INFORMED)
    });
    let has_no_orders = frame.admin.is_none() && frame.body.wants.is_empty();
    frame.header.sender == witness && has_no_orders && is_modest
}

/// Writes `frame` into `room` under another key. The caller must know that one of the keys `from`
/// has sealed it: a signature is not verified again.
fn reseal(
    frame: &[u8],
    from: &Keyring,
    (to, id): (&Keyring, KeyId),
    room: &mut Room,
) -> Option<()> {
    let (message, tag) = frame.split_last_chunk::<TAG_LEN>()?;
    let (mut head, mut plain) = (*message.first_chunk::<HEAD_LEN>()?, Room::new());
    let old = KeyId(core::mem::replace(&mut head[KEY_AT], id.0));
    let body = match from.encrypts(old) {
        true => from.open(old, message, tag, &mut plain).ok()?,
        false => message.get(HEAD_LEN..)?,
    };
    room.clear();
    room.extend_from_slice(&head).and_then(|()| room.extend_from_slice(body)).ok()?;
    let tag = to.with_signer(id)?.seal(room);
    room.extend_from_slice(&tag).ok()
}
