//! All peers of a member.

use serde::{Deserialize, Serialize};

use super::{Accepted, Peer, Session, Stale};
use crate::change::Digest;
use crate::frame::{Body, Echo, Header, MAX_ECHOES, SettingsMessage};
use crate::group::MAX_GROUPS;
use crate::node::{BootId, LinkId, MAX_LINKS, MAX_MEMBERS, NodeId, NodeSet, rearranged};
use crate::time::{Duration, Instant};

/// How long a silent newcomer is echoed at least: its heartbeat may be slower than the known one.
const NEWCOMER_PATIENCE: Duration = Duration::from_millis(10_000);

/// All peers of a member, servers and witnesses. There is room for the first `MEMBERS` of them;
/// frames of others are refused.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Peers<
    const MEMBERS: usize = MAX_MEMBERS,
    const ECHOES: usize = MAX_ECHOES,
    const GROUPS: usize = MAX_GROUPS,
    const LINKS: usize = MAX_LINKS,
> {
    /// The peers to which the slots of the table belong, in the order of their numbers.
    others: NodeSet,
    #[serde(with = "crate::array")]
    table: [Peer<ECHOES, GROUPS, LINKS>; MEMBERS],
    /// A peer that is silent on every link for this long is lost.
    dead: Duration,
    heartbeat: Duration,
    /// How many slots at the end of the table are known to be as they were made. They are never
    /// looked at: a quorum server has thousands of tables, far more than fit into a cache.
    #[serde(skip)]
    unused: u8,
    /// Whether a start that still sends can be displaced, as in recordings up to version 5.
    #[serde(skip)]
    pub(crate) admits_copies: bool,
}

/// What a snapshot leaves out of each peer: what it says of the settings, and when frames arrived
/// from members that understand version 2, and from those that do not.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Supplement<const MEMBERS: usize>(
    #[serde(with = "crate::array")] [(Option<SettingsMessage>, [Option<Instant>; 2]); MEMBERS],
);

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Peers<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Returns what a snapshot leaves out.
    pub(crate) fn supplement(&self) -> Supplement<MEMBERS> {
        Supplement(self.table.each_ref().map(|peer| (peer.settings, peer.understood)))
    }

    /// Goes on with what a snapshot has left out.
    pub(crate) fn restore(&mut self, supplement: Supplement<MEMBERS>) {
        for (peer, known) in self.table.iter_mut().zip(supplement.0) {
            (peer.settings, peer.understood) = known;
        }
    }

    /// Makes a table of `others`, none of which was heard yet.
    #[inline]
    #[must_use]
    pub fn new(others: NodeSet, heartbeat: Duration, dead: Duration) -> Self {
        Self {
            others,
            table: core::array::from_fn(|_| Peer::default()),
            dead,
            heartbeat,
            unused: 0,
            admits_copies: false,
        }
    }

    /// Finds the slots that are unused, in a table with room for many more peers than will come.
    pub(crate) fn expect_few(&mut self) {
        let unused = self.table.iter().rev().take_while(|peer| **peer == Peer::default()).count();
        self.unused = u8::try_from(unused).unwrap_or_default();
    }

    fn used(&self) -> &[Peer<ECHOES, GROUPS, LINKS>] {
        self.table.get(..self.used_len()).unwrap_or_default()
    }

    fn used_mut(&mut self) -> &mut [Peer<ECHOES, GROUPS, LINKS>] {
        let len = self.used_len();
        self.table.get_mut(..len).unwrap_or_default()
    }

    fn used_len(&self) -> usize {
        MEMBERS.saturating_sub(self.unused.into())
    }

    /// Returns whether the table was made with these arguments.
    pub(crate) fn is_of(&self, others: NodeSet, heartbeat: Duration, dead: Duration) -> bool {
        (self.others, self.heartbeat, self.dead) == (others, heartbeat, dead)
    }

    /// Has other peers from now on, and keeps what is known of those that stay.
    pub(crate) fn set_others(&mut self, others: NodeSet) {
        rearranged(&mut self.table, (self.others, others), Peer::default);
        (self.others, self.unused) = (others, 0);
    }

    /// Expects frames every `heartbeat`, and gives a peer up after `dead`.
    pub(crate) const fn set_spans(&mut self, heartbeat: Duration, dead: Duration) {
        (self.heartbeat, self.dead) = (heartbeat, dead);
    }

    /// Judges a frame with a right tag. See [`Peer::accept`].
    ///
    /// # Errors
    /// Says why the frame does not count as life.
    pub fn accept(
        &mut self,
        header: &Header,
        body: Body<ECHOES, GROUPS>,
        link: LinkId,
        fresh: bool,
        now: Instant,
    ) -> Result<Accepted, Stale> {
        let (heartbeat, dead) = (self.heartbeat, Some(self.dead).filter(|_| !self.admits_copies));
        let peer = self.get(header.sender).ok_or(Stale::OtherStart)?;
        let unproven = dead.and_then(|dead| peer.newcomer(dead, now));
        let comes_first =
            |boot| peer.is_original(boot, now) || self.is_supported(header.sender, boot);
        if unproven.filter(|boot| *boot != header.boot).is_some_and(comes_first) {
            return Err(Stale::OtherStart);
        }
        let peer = self.get_mut(header.sender).ok_or(Stale::OtherStart)?;
        let result = peer.accept(header, body, link, fresh, heartbeat, now);
        // The copy may be getting the frames for the original, whose session will lapse then.
        if unproven.is_some() && result == Err(Stale::NotFresh) {
            peer.unproven.record(header.boot, now);
        }
        result
    }

    /// Returns whether a living peer has promised anything to the start `boot` of `node`.
    fn is_supported(&self, node: NodeId, boot: BootId) -> bool {
        self.sessions().any(|(_, Session { body, .. })| {
            body.echo_of(node).is_some_and(|echo| echo.boot == boot)
                && body.words.iter().any(|status| status.to == Some(node))
        })
    }

    /// Ends the sessions of peers that have been silent too long, and returns these peers.
    pub fn lapse(&mut self, now: Instant) -> NodeSet {
        let dead = self.dead;
        let table = self.others.iter().zip(self.used_mut());
        table.filter_map(|(node, peer)| peer.lapse(dead, now).then_some(node)).collect()
    }

    /// Echoes no longer the starts that have fallen silent before they proved to be alive.
    pub(crate) fn forget_newcomers(&mut self, now: Instant) {
        let dead = self.dead;
        for unproven in self.used_mut().iter_mut().map(|peer| &mut peer.unproven) {
            if unproven.echo.is_some()
                && unproven.recent(dead.max(NEWCOMER_PATIENCE), now).is_none()
            {
                unproven.echo = None;
            }
        }
    }

    /// Takes `span` off the silence of every peer: nobody could be heard meanwhile.
    pub(crate) fn excuse(&mut self, span: Duration, now: Instant) {
        for peer in &mut self.table {
            peer.excuse(span, self.dead, now);
        }
    }

    /// Returns one peer.
    #[must_use]
    pub fn get(&self, node: NodeId) -> Option<&Peer<ECHOES, GROUPS, LINKS>> {
        self.table.get(self.others.place(node)?)
    }

    pub(crate) fn get_mut(&mut self, node: NodeId) -> Option<&mut Peer<ECHOES, GROUPS, LINKS>> {
        let place = self.others.place(node)?;
        if place >= self.used_len() {
            self.unused = u8::try_from(MEMBERS.saturating_sub(place + 1)).unwrap_or_default();
        }
        self.table.get_mut(place)
    }

    /// Returns the living session of `node`.
    #[must_use]
    pub fn session(&self, node: NodeId) -> Option<&Session<ECHOES, GROUPS>> {
        self.get(node).and_then(Peer::session)
    }

    /// Returns the living sessions.
    pub fn sessions(&self) -> impl Iterator<Item = (NodeId, &Session<ECHOES, GROUPS>)> {
        self.others.iter().zip(self.used()).filter_map(|(node, peer)| Some((node, peer.session()?)))
    }

    /// Returns the peers whose sessions live.
    #[must_use]
    pub fn alive(&self) -> NodeSet {
        self.sessions().map(|(node, _)| node).collect()
    }

    /// Returns the frames to echo, one for each peer that was heard.
    pub fn echoes(&self, now: Instant) -> impl Iterator<Item = Echo> {
        let dead = self.dead;
        let table = self.others.iter().zip(self.used());
        table.filter_map(move |(node, peer)| peer.echo(node, dead, now))
    }

    /// Returns the peer of which `boot` is a start.
    #[must_use]
    pub fn by_start(&self, boot: BootId) -> Option<NodeId> {
        let table = || self.others.iter().zip(self.used());
        let present = table().find(|(_, peer)| peer.has_start(boot));
        present.or_else(|| table().find(|(_, peer)| peer.past.knows(boot))).map(|(node, _)| node)
    }

    /// Knows the start `boot` as `node` alone from now on. With two echoes in one frame, it could
    /// tell neither whether the frame is fresh nor from when a promise counts.
    pub(crate) fn place_start(&mut self, boot: BootId, node: NodeId) {
        for (_, peer) in self.others.iter().zip(self.used_mut()).filter(|(at, _)| *at != node) {
            peer.dismiss(boot);
        }
    }

    /// Forgets all of `node`, because somebody else has its number from now on.
    pub(crate) fn forget(&mut self, node: NodeId) {
        if let Some(peer) = self.get_mut(node) {
            *peer = Peer::default();
        }
    }

    /// Records whether the sender of a frame with a right tag understands version 2.
    pub(crate) fn record_version(&mut self, node: NodeId, speaks_2: bool, now: Instant) {
        if let Some(peer) = self.get_mut(node) {
            let [new, old] = &mut peer.understood;
            *if speaks_2 { new } else { old } = Some(now);
        }
    }

    /// Records what the newest fresh frame of `node` says of the settings.
    pub(crate) fn record_settings(&mut self, node: NodeId, settings: Option<SettingsMessage>) {
        if let Some(peer) = self.get_mut(node) {
            peer.settings = settings;
        }
    }

    /// Returns what the living peer `node` says of the settings, with their digest, if it speaks
    /// version 2.
    #[must_use]
    pub fn settings(&self, node: NodeId) -> Option<(Digest, SettingsMessage)> {
        let peer = self.get(node)?;
        Some((peer.session()?.body.digest, peer.settings?))
    }

    /// Returns what each living peer says of the settings.
    pub fn all_settings(&self) -> impl Iterator<Item = (NodeId, SettingsMessage)> {
        self.sessions().filter_map(|(node, _)| Some((node, self.settings(node)?.1)))
    }

    /// Returns the living peers that are members, as far as they say.
    #[must_use]
    pub fn members(&self) -> NodeSet {
        let outside = self.all_settings().filter(|(_, told)| told.progress.is_outside());
        self.alive().difference(outside.map(|(node, _)| node).collect())
    }

    /// Returns whether anybody was heard within the dead time who understands version 2, and
    /// anybody who does not.
    #[must_use]
    pub(crate) fn understood(&self, now: Instant) -> [bool; 2] {
        let is_recent = |at: Option<Instant>| at.is_some_and(|at| now.since(at) < self.dead);
        [0, 1].map(|which| {
            let mut peers = self.others.iter().zip(self.used());
            peers.any(|(_, peer)| peer.understood.get(which).is_some_and(|at| is_recent(*at)))
        })
    }

    /// Returns when the next session lapses unless a frame arrives.
    #[must_use]
    pub fn next_change(&self) -> Option<Instant> {
        self.sessions().map(|(_, session)| session.heard + self.dead).min()
    }

    pub(crate) const fn heartbeat(&self) -> Duration {
        self.heartbeat
    }

    /// Returns after how long a silence a peer is lost.
    #[must_use]
    pub const fn dead(&self) -> Duration {
        self.dead
    }
}
