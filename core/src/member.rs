//! What servers and witnesses have in common: sessions with peers, promises, counters, and the
//! numbers of their own frames.

mod founding;
mod judge;
mod names;
mod rejected;
mod settings;
mod steady;

pub(crate) use founding::Founding;
pub use names::Names;
pub use rejected::{Counters, Rejected};

#[doc(hidden)]
pub use crate::released::member::*;

use serde::{Deserialize, Serialize};

use crate::admin::AdminMessage;
use crate::auth::Keyring;
use crate::change::{Change, LOCK};
use crate::floor::Floors;
use crate::frame::{
    self, Body, Flags, Frame, FrameError, Header, LinkClass, MAX_ECHOES, SettingsMessage, Tail,
    VoterStatus, Want,
};
use crate::group::{GroupId, MAX_GROUPS, Token};
use crate::node::{BootId, ClusterId, LinkId, MAX_LINKS, MAX_MEMBERS, NodeId, NodeSet};
use crate::peer::{Accepted, Peers, Sequence, Session};
use crate::promise::{Promise, Voter};
use crate::steady::Steadiness;
use crate::time::{Duration, Instant};

/// What an accepted frame has done.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AcceptedFrame {
    /// The sender.
    pub from: NodeId,
    /// What it did to the sender's session.
    pub accepted: Accepted,
    /// Whether this voter's promises have changed hands.
    pub promised: bool,
    /// The admin state that the sender knows.
    pub decree: Option<AdminMessage>,
}

/// The part that servers and witnesses have in common, with room for the first `MEMBERS` peers.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Member<
    const MEMBERS: usize = MAX_MEMBERS,
    const ECHOES: usize = MAX_ECHOES,
    const GROUPS: usize = MAX_GROUPS,
    const LINKS: usize = MAX_LINKS,
> {
    cluster: ClusterId,
    me: NodeId,
    others: NodeSet,
    #[serde(skip, default = "Keyring::none")]
    keyring: Keyring,
    /// Whether frames of any link number are accepted: a witness numbers its links by itself.
    any_link: bool,
    /// The numbers of this start's own frames.
    pub sequence: Sequence,
    /// The peers.
    pub peers: Peers<MEMBERS, ECHOES, GROUPS, LINKS>,
    /// The promises of this member as a voter.
    pub voter: Voter<GROUPS>,
    #[serde(with = "crate::array")]
    counters: [Counters; LINKS],
    suspicious: u16,
    /// Who is who. A member that knows no names speaks version 1 alone.
    #[serde(skip)]
    names: Names<MEMBERS>,
    /// The settings in force, and the change that is under way.
    #[serde(skip)]
    pub change: Change,
    /// Whether a member that has stood still may go on; see [`Flags::REMEMBERS`].
    #[serde(skip)]
    pub(crate) remembers: bool,
    #[serde(skip)]
    pub(crate) steadiness: Steadiness,
    #[serde(skip)]
    pub(crate) founding: Founding,
    #[serde(skip)]
    pub(crate) floors: Floors<GROUPS>,
}

/// The identity of a member, and when it started.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Identity {
    /// Its cluster.
    pub cluster: ClusterId,
    /// Its own id.
    pub me: NodeId,
    /// The ids of its peers.
    pub others: NodeSet,
    /// The boot id of this start.
    pub boot: BootId,
    /// Tokens up to this one may have been used by earlier starts.
    pub reserved: Token,
    /// When it started.
    pub started: Instant,
}

/// The spans of the protocol that every member needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Spans {
    /// The interval between two heartbeats of a peer.
    pub heartbeat: Duration,
    /// A peer that is silent for this long is lost.
    pub dead: Duration,
    /// The longest promise that the member makes, and how long it waits after its start before it
    /// makes any.
    pub longest_promise: Duration,
}

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Member<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Makes a member that has just started: it has heard no peer, and remembers no promise.
    // Inlined, so that the member is made in its final place: the stack of a microcontroller has no
    // room for a second copy.
    #[inline]
    #[must_use]
    pub fn new(identity: &Identity, keyring: Keyring, spans: &Spans) -> Self {
        Self {
            cluster: identity.cluster,
            me: identity.me,
            others: identity.others,
            keyring,
            any_link: identity.me.is_witness(),
            sequence: Sequence::new(identity.boot),
            peers: Peers::new(identity.others, spans.heartbeat, spans.dead),
            voter: Voter::new(spans.longest_promise, identity.reserved, identity.started),
            counters: [Counters::default(); LINKS],
            suspicious: 0,
            names: Names::default(),
            change: Change::default(),
            remembers: true,
            steadiness: Steadiness::default(),
            founding: Founding::default(),
            floors: Floors::default(),
        }
    }

    /// Knows the members by these names from now on.
    pub fn set_names(&mut self, names: Names<MEMBERS>) {
        // Only now it can promise the change lock, and earlier starts may have done so.
        if self.names.own().is_none() {
            self.voter.learn_token(LOCK, self.voter.saved());
        }
        self.names = names;
    }

    /// Returns the names by which the members are known.
    #[must_use]
    pub const fn names(&self) -> &Names<MEMBERS> {
        &self.names
    }

    /// Goes on with what a snapshot has left out.
    pub(crate) fn restore(&mut self, names: Names<MEMBERS>, change: Change) {
        (self.names, self.change) = (names, change);
    }

    /// Has other peers from now on, and keeps what is known of those that stay.
    pub(crate) fn set_others(&mut self, others: NodeSet) {
        self.others = others;
        self.peers.set_others(others);
    }

    /// Handles the bytes that arrived over `link`. As a voter, it judges those of the sender's
    /// wants that `admits` lets pass.
    ///
    /// # Errors
    /// Says why the frame is refused; only counters have changed.
    pub fn handle_frame(
        &mut self,
        link: LinkId,
        class: LinkClass,
        bytes: &[u8],
        admits: impl Fn(&Body<ECHOES, GROUPS>, NodeId, &Want) -> bool,
        now: Instant,
    ) -> Result<AcceptedFrame, Rejected> {
        self.handle_extended((link, class), bytes, admits, &mut Tail::default(), now)
    }

    /// Does what [`handle_frame`](Self::handle_frame) does, and fills the frame's `tail`.
    pub(crate) fn handle_extended(
        &mut self,
        (link, class): (LinkId, LinkClass),
        bytes: &[u8],
        admits: impl Fn(&Body<ECHOES, GROUPS>, NodeId, &Want) -> bool,
        tail: &mut Tail,
        now: Instant,
    ) -> Result<AcceptedFrame, Rejected> {
        let result = self.receive((link, class), bytes, admits, tail, now);
        if let Some(counters) = self.counters.get_mut(link.index()) {
            match &result {
                Ok(_) => counters.accepted = counters.accepted.saturating_add(1),
                Err(rejected) => {
                    if let Some(count) = counters.rejected.get_mut(rejected.kind().0) {
                        *count = count.saturating_add(1);
                    }
                }
            }
        }
        if matches!(result, Err(Rejected::Frame(FrameError::Tag))) {
            self.suspicious = self.suspicious.wrapping_add(1);
        }
        result
    }

    fn receive(
        &mut self,
        (link, class): (LinkId, LinkClass),
        bytes: &[u8],
        admits: impl Fn(&Body<ECHOES, GROUPS>, NodeId, &Want) -> bool,
        tail: &mut Tail,
        now: Instant,
    ) -> Result<AcceptedFrame, Rejected> {
        // A body has room for a kilobyte, so it stays where it was read.
        let mut read = frame::read_extended(bytes, self.cluster, &self.keyring, tail);
        let frame = read.as_mut().map_err(|error| Rejected::Frame(*error))?;
        let extension = tail.extension.map(|extension| (extension, self.witness_view(&frame.body)));
        self.identify(frame, now)?;
        let Frame { header, ref body, settings, admin } = *frame;
        if header.class != class
            || !(self.any_link || header.sender.is_witness() || header.link == link)
        {
            return Err(Rejected::WrongLink);
        }
        let echo = body.echo_of(self.me);
        if echo.is_some_and(|echo| self.sequence.is_to_come(&echo)) {
            return Err(Rejected::SetBack);
        }
        let echo = echo.filter(|echo| !self.founding.is_outdated(header.sender, echo));
        let fresh = echo.is_some_and(|echo| self.sequence.sent(&echo).is_some());
        if self.names.own().is_some() {
            let speaks_2 = settings.is_some() || body.flags.has(Flags::SPEAKS_2);
            self.peers.record_version(header.sender, speaks_2, now);
        }
        let arrival = self.may_be_steady().then(|| self.foresee(&header, link, now)).flatten();
        let accepted =
            self.peers.accept(&header, body.clone(), link, fresh, now).map_err(Rejected::Stale)?;
        if let Some(arrival) = arrival {
            self.record_arrival((&header, link), accepted, arrival, now);
        }
        if matches!(accepted, Accepted::Newest | Accepted::Opened) {
            self.peers.record_settings(header.sender, settings);
            if self.founding.is_on {
                self.record_founding((header.sender, accepted == Accepted::Opened), extension);
            }
            self.learn_settings(header.sender, now);
        }
        let promised = self.judge(header.sender, accepted, admits, now);
        Ok(AcceptedFrame { from: header.sender, accepted, promised, decree: admin })
    }

    /// Returns whether the sender of an accepted frame waits for its echo: it holds or claims a
    /// group, and its authority ages until the echo arrives.
    #[must_use]
    pub fn wants_answer(&self, heard: &AcceptedFrame) -> bool {
        let session = self.peers.session(heard.from);
        heard.accepted == Accepted::Newest
            && session.is_some_and(|session| !session.body.wants.is_empty())
    }

    /// Writes a frame with `body` for `link` under the number `sequence`, and returns its length.
    pub fn write<const LEN: usize>(
        &self,
        link: LinkId,
        class: LinkClass,
        sequence: u64,
        body: &Body<ECHOES, GROUPS>,
        buffer: &mut [u8; LEN],
    ) -> usize {
        frame::encode(&self.header(link, class, sequence), body, &self.keyring, buffer)
    }

    /// Writes a frame as [`write`](Self::write) does, with an admin message if there is one.
    pub fn write_with_admin<const LEN: usize>(
        &self,
        link: LinkId,
        class: LinkClass,
        sequence: u64,
        (body, message): (&Body<ECHOES, GROUPS>, Option<&AdminMessage>),
        buffer: &mut [u8; LEN],
    ) -> usize {
        let header = self.header(link, class, sequence);
        frame::encode_with_admin(&header, body, message, &self.keyring, buffer)
    }

    /// Writes a frame of version 2 and returns its length, or `None` if the buffer could be too
    /// small. See [`frame::encode_2`].
    pub fn write_2<const SERVER: bool, const LEN: usize>(
        &self,
        (link, class, sequence): (LinkId, LinkClass, u64),
        body: Body<ECHOES, GROUPS>,
        messages: (&SettingsMessage, Option<&AdminMessage>),
        buffer: &mut [u8; LEN],
    ) -> Option<usize> {
        let header = self.header(link, class, sequence);
        frame::encode_2::<SERVER, ECHOES, GROUPS, LEN>(
            &header,
            body,
            messages,
            &self.keyring,
            buffer,
        )
    }

    pub(crate) fn header(&self, link: LinkId, class: LinkClass, sequence: u64) -> Header {
        let (cluster, boot, key) = (self.cluster, self.sequence.boot(), self.keyring.signer());
        Header { class, link, sender: self.me, key, cluster, boot, sequence }
    }

    /// Returns a frame's body with the parts that servers and witnesses fill alike.
    ///
    /// The body has a promise only beside the echo of the frame that renewed it last. The holder
    /// counts the promise from the echoed frame.
    #[must_use]
    pub fn body(&self, now: Instant) -> Body<ECHOES, GROUPS> {
        self.body_for(GROUPS, now)
    }

    /// Returns a [`body`](Self::body) that tells of the first `groups` only.
    pub(crate) fn body_for(&self, groups: usize, now: Instant) -> Body<ECHOES, GROUPS> {
        let booting = !now.has_reached(self.voter.ready());
        let mut body = Body {
            flags: if booting { self.flags().with(Flags::BOOTING) } else { self.flags() },
            longest_promise_ms: u32::try_from(self.voter.longest().as_millis()).unwrap_or(u32::MAX),
            suspicious: self.suspicious,
            ..Body::default()
        };
        // There is room for an echo to every peer, and for the status of every group.
        body.echoes.extend(
            self.peers.echoes(now).filter(|echo| echo.node != self.me).take(body.echoes.capacity()),
        );
        for group in GroupId::all().take(groups) {
            let status = self.voter_status(group, now);
            if status.to.is_some() || status.token.0 > 0 {
                let _room = body.words.push(status);
            }
        }
        body
    }

    fn voter_status(&self, group: GroupId, now: Instant) -> VoterStatus {
        let told = |promise: &Promise| {
            let (node, boot) = (promise.to.node, promise.to.boot);
            let proven = |session: &Session<ECHOES, GROUPS>| {
                session.boot == boot && session.newest == promise.renewed_by
            };
            node == self.me || self.peers.session(node).is_some_and(proven)
        };
        match self.voter.promise(group, now).filter(told).map(|promise| promise.to) {
            Some(to) => VoterStatus { group, to: Some(to.node), token: to.token },
            None => VoterStatus { group, to: None, token: self.voter.largest_token(group) },
        }
    }

    /// Uses the keys of `keyring` from the next frame on.
    pub fn set_keyring(&mut self, keyring: Keyring) {
        self.keyring = keyring;
    }

    /// Returns the floors that this member keeps as a voter.
    #[must_use]
    pub const fn floors(&self) -> &Floors<GROUPS> {
        &self.floors
    }

    /// Returns the keys in use.
    #[must_use]
    pub const fn keyring(&self) -> &Keyring {
        &self.keyring
    }

    /// Returns how many frames were accepted and refused on `link`.
    #[must_use]
    pub fn counters(&self, link: LinkId) -> Counters {
        self.counters.get(link.index()).copied().unwrap_or_default()
    }

    /// Returns how many frames with a wrong tag have arrived, modulo 2^16.
    #[must_use]
    pub const fn suspicious(&self) -> u16 {
        self.suspicious
    }

    /// Returns this member's id.
    #[must_use]
    pub const fn me(&self) -> NodeId {
        self.me
    }

    /// Returns the ids of its peers.
    #[must_use]
    pub const fn others(&self) -> NodeSet {
        self.others
    }
}
