//! Peers: which of them are alive, judged by frames that prove to be recent.
//!
//! A frame counts as life only if it is *fresh*: if it echoes one of the last [`FRESH_FRAMES`]
//! frames that this node sent in its present start. A frame that was recorded and replayed, or held
//! back by a switch, changes only counters, and a peer that this node hears but that does not hear
//! this node does not count as alive.
//!
//! A fresh frame opens a [`Session`]: one start of a peer. While a session lives, a frame with
//! another boot id neither replaces the session nor changes the echo. Once it has ended, the newest
//! other start is echoed so that it can prove itself, and a start that was replaced never returns.
//!
//! A start is not replaced while it still sends, even if it hears nothing. The other start is then
//! a copy of its machine, and the two could each form a quorum with one vote. A member that meets
//! both at once takes the one that another member supports.

mod link;
mod sequence;
mod starts;
mod table;

pub use link::PeerLink;
pub use sequence::{FRESH_FRAMES, Sequence};
pub use starts::Ending;
pub use table::Peers;
pub(crate) use table::Supplement;

use link::ReplayWindow;
use serde::{Deserialize, Serialize};
use starts::{PastStarts, UnprovenStart};

use crate::arrival::ArrivalStats;
use crate::frame::{Body, Echo, Flags, Header, MAX_ECHOES, SettingsMessage};
use crate::group::MAX_GROUPS;
use crate::node::{BootId, LinkId, LinkSet, MAX_LINKS, NodeId};
use crate::time::{Duration, Instant};

/// One start of a peer that has proved to be alive.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Session<const ECHOES: usize = MAX_ECHOES, const GROUPS: usize = MAX_GROUPS> {
    /// The start.
    pub boot: BootId,
    /// The number of its newest fresh frame.
    pub newest: u64,
    /// When that frame arrived.
    pub heard: Instant,
    /// When the session was opened.
    pub since: Instant,
    /// The body of that frame.
    pub body: Body<ECHOES, GROUPS>,
}

/// One peer.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Peer<
    const ECHOES: usize = MAX_ECHOES,
    const GROUPS: usize = MAX_GROUPS,
    const LINKS: usize = MAX_LINKS,
> {
    session: Option<Session<ECHOES, GROUPS>>,
    unproven: UnprovenStart,
    past: PastStarts,
    #[serde(with = "crate::array")]
    links: [PeerLink; LINKS],
    /// What the newest fresh frame of the session says of the settings.
    #[serde(skip)]
    settings: Option<SettingsMessage>,
    /// When a frame has arrived last whose sender understands version 2, and one whose does not.
    #[serde(skip)]
    understood: [Option<Instant>; 2],
}

impl<const ECHOES: usize, const GROUPS: usize, const LINKS: usize> Default
    for Peer<ECHOES, GROUPS, LINKS>
{
    fn default() -> Self {
        Self {
            session: None,
            unproven: UnprovenStart::default(),
            past: PastStarts::default(),
            links: [PeerLink::default(); LINKS],
            settings: None,
            understood: [None; 2],
        }
    }
}

/// Why a frame with a right tag does not count as life. It changes only counters and what is
/// echoed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Stale {
    /// The frame arrived on this link before, or is too old to tell, or is older than the end of
    /// its session. Happens where networks duplicate or delay frames.
    Replayed,
    /// The frame echoes none of this node's last frames. Happens while a session is being opened,
    /// and where frames are delayed.
    NotFresh,
    /// The frame belongs to another start than the living session, or to one that is over. Happens
    /// when a peer restarts quickly, or when somebody replays frames.
    OtherStart,
}

/// What a fresh frame did to its sender's session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Accepted {
    /// It is the newest frame of the session.
    Newest,
    /// It opened the session.
    Opened,
    /// It is a copy of a frame that arrived on another link, or a newer frame has overtaken it.
    Copy,
    /// It ended the session: the peer has left in good order.
    Farewell,
}

impl<const ECHOES: usize, const GROUPS: usize, const LINKS: usize> Peer<ECHOES, GROUPS, LINKS> {
    /// Judges a frame with a right tag that arrived over `link`; `fresh` says whether it echoes one
    /// of this node's last frames.
    ///
    /// Only [`lapse`](Self::lapse) judges silence. So the frames that waited while this process
    /// could not run are read before their sender is given up.
    ///
    /// # Errors
    /// Says why the frame does not count as life.
    pub fn accept(
        &mut self,
        header: &Header,
        body: Body<ECHOES, GROUPS>,
        link: LinkId,
        fresh: bool,
        heartbeat: Duration,
        now: Instant,
    ) -> Result<Accepted, Stale> {
        if self.past.is_over(header.boot) {
            return Err(Stale::OtherStart);
        }
        let living = self.session.as_ref().map(|session| session.boot);
        if living.is_some_and(|boot| boot != header.boot) {
            self.unproven.record(header.boot, now);
            return Err(Stale::OtherStart);
        }
        if living.is_some() && body.flags.has(Flags::FAREWELL) {
            self.session = None;
            self.past.record_farewell(header.boot);
            return Ok(Accepted::Farewell);
        }
        if living.is_none() && self.past.is_overtaken(header) {
            return Err(Stale::Replayed);
        }
        if living.is_none() {
            self.prepare_windows(header.boot);
        }
        let first_time = self
            .links
            .get_mut(link.index())
            .is_some_and(|at| at.window.first_time(header.sequence));
        if !first_time {
            return Err(Stale::Replayed);
        }
        if !fresh {
            if living.is_none() {
                self.unproven.record_for_echo(header, link, now);
            }
            return Err(Stale::NotFresh);
        }
        if let Some(at) = self.links.get_mut(link.index()) {
            at.expectation.record(heartbeat, now);
        }
        Ok(self.record_fresh(header, body, now))
    }

    /// Ends the session if the peer has been silent for `dead`, and returns whether it did.
    pub fn lapse(&mut self, dead: Duration, now: Instant) -> bool {
        let Some(session) =
            self.session.as_ref().filter(|session| now.since(session.heard) >= dead)
        else {
            return false;
        };
        self.past.record_lapse(session.boot, session.newest);
        self.unproven.echo = None;
        self.session = None;
        true
    }

    /// Takes the last `span` off the silence of the peer, in which it could not be heard. Before
    /// that it must have been heard within `dead`: a member that is always late must not wait for
    /// ever.
    fn excuse(&mut self, span: Duration, dead: Duration, now: Instant) {
        let was_heard = !self.heard_on(dead, now - span).is_empty();
        if let Some(session) = self.session.as_mut().filter(|_| was_heard) {
            session.heard = (session.heard + span).min(now);
        }
    }

    /// Does not count the silence of one `heartbeat` after the frame that has just come over
    /// `link`: the peer has said that it leaves that one out.
    pub(crate) fn excuse_next(&mut self, link: LinkId, heartbeat: Duration, now: Instant) {
        if let Some(session) = self.session.as_mut().filter(|session| session.heard == now) {
            session.heard = now + heartbeat;
        }
        if let Some(at) = self.links.get_mut(link.index()) {
            at.expectation.excuse_until(now + heartbeat);
        }
    }

    /// Counts the frame `sequence` also on the links that have carried the one before it: it is not
    /// their turn.
    pub(crate) fn count_on_resting_links(
        &mut self,
        sequence: u64,
        heartbeat: Duration,
        now: Instant,
    ) {
        for at in self.links.iter_mut().filter(|at| at.window.is_next(sequence)) {
            at.expectation.record(heartbeat, now);
        }
    }

    pub(crate) fn set_stats(&mut self, link: LinkId, stats: ArrivalStats) {
        if let Some(at) = self.links.get_mut(link.index()) {
            at.expectation = stats;
        }
    }

    /// Returns the living session.
    #[must_use]
    pub const fn session(&self) -> Option<&Session<ECHOES, GROUPS>> {
        self.session.as_ref()
    }

    /// Returns how the last session ended, if there was one and none lives now.
    #[must_use]
    pub fn ending(&self) -> Option<Ending> {
        if self.session.is_some() { None } else { self.past.last() }
    }

    /// Returns whether the last session that has ended did so by a farewell.
    pub(crate) const fn has_last_left(&self) -> bool {
        matches!(self.past.last(), Some(Ending::Left(_)))
    }

    /// Returns what the peer's frames on `link` have told.
    #[must_use]
    pub fn link(&self, link: LinkId) -> Option<&PeerLink> {
        self.links.get(link.index())
    }

    /// Returns the links on which the peer was heard within `dead`.
    #[must_use]
    pub fn heard_on(&self, dead: Duration, now: Instant) -> LinkSet {
        let mut heard = LinkSet::EMPTY;
        for (link, at) in LinkId::all().zip(&self.links) {
            if at.expectation.is_fresh(dead, now) {
                heard.insert(link);
            }
        }
        heard
    }

    /// Returns the frame to echo to this peer: the newest fresh one of its session, or, if no
    /// session lives, the newest one of a start that has yet to prove itself.
    #[must_use]
    pub fn echo(&self, node: NodeId, dead: Duration, now: Instant) -> Option<Echo> {
        match &self.session {
            Some(session) => {
                let links = self.heard_on(dead, now);
                Some(Echo { node, boot: session.boot, sequence: session.newest, links })
            }
            None => self.unproven.echo,
        }
    }

    /// Returns whether `boot` is a start of this peer: the living one or a newer one.
    fn has_start(&self, boot: BootId) -> bool {
        self.session.as_ref().is_some_and(|session| session.boot == boot) || self.unproven.is(boot)
    }

    /// Returns whether the unproven start `boot` has had the last session, and only lacks echoes.
    fn is_original(&self, boot: BootId, now: Instant) -> bool {
        match &self.session {
            Some(it) => self.newcomer(now.since(it.heard), now) == Some(it.boot),
            None => self.past.last() == Some(Ending::Lost(boot)),
        }
    }

    /// Echoes the start `boot` no longer, as if it had fallen silent.
    fn dismiss(&mut self, boot: BootId) {
        if let Some(session) = self.session.take_if(|session| session.boot == boot) {
            self.past.record_lapse(boot, session.newest);
        }
        if self.unproven.is(boot) {
            self.unproven = UnprovenStart::default();
        }
    }

    /// Returns the start that has yet to prove itself, if it was heard within `dead`, also while
    /// the session of an earlier start lived.
    #[must_use]
    pub fn newcomer(&self, dead: Duration, now: Instant) -> Option<BootId> {
        self.unproven.recent(dead, now)
    }

    fn record_fresh(
        &mut self,
        header: &Header,
        body: Body<ECHOES, GROUPS>,
        now: Instant,
    ) -> Accepted {
        match &mut self.session {
            Some(session) if header.sequence > session.newest => {
                session.newest = header.sequence;
                session.heard = now;
                session.body = body;
                Accepted::Newest
            }
            // The frame's body is old news, but its link works.
            Some(_) => Accepted::Copy,
            None => {
                self.past.record_successor(header.boot);
                self.unproven.echo = None;
                let (boot, newest) = (header.boot, header.sequence);
                self.session = Some(Session { boot, newest, heard: now, since: now, body });
                Accepted::Opened
            }
        }
    }

    /// Clears the replay windows before the first frame of another start, because each start
    /// numbers its frames anew. A start whose session has lapsed keeps its windows.
    fn prepare_windows(&mut self, boot: BootId) {
        let is_known = match self.unproven.echo {
            Some(echo) => echo.boot == boot,
            None => self.past.is_last(boot),
        };
        if !is_known {
            for at in &mut self.links {
                at.window = ReplayWindow::default();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::auth::KeyId;
    use crate::frame::LinkClass;
    use crate::node::ClusterId;

    const DEAD: Duration = Duration::from_millis(25);
    const HEARTBEAT: Duration = Duration::from_millis(10);

    fn at(millis: u64) -> Instant {
        Instant::ZERO + Duration::from_millis(millis)
    }

    fn link(number: u8) -> LinkId {
        LinkId::new(number).unwrap()
    }

    fn header(boot: u64, sequence: u64) -> Header {
        Header {
            class: LinkClass::Udp,
            link: link(0),
            sender: NodeId::new(1).unwrap(),
            key: KeyId(0),
            cluster: ClusterId(0),
            boot: BootId::new(boot),
            sequence,
        }
    }

    fn frame(
        peer: &mut Peer,
        boot: u64,
        sequence: u64,
        fresh: bool,
        millis: u64,
    ) -> Result<Accepted, Stale> {
        peer.accept(&header(boot, sequence), Body::default(), link(0), fresh, HEARTBEAT, at(millis))
    }

    fn farewell(peer: &mut Peer, boot: u64, millis: u64) -> Result<Accepted, Stale> {
        let body = Body { flags: Flags::FAREWELL, ..Body::default() };
        peer.accept(&header(boot, u64::MAX), body, link(0), false, HEARTBEAT, at(millis))
    }

    fn echoed(peer: &Peer, millis: u64) -> Option<(u64, u64)> {
        let echo = peer.echo(NodeId::new(1).unwrap(), DEAD, at(millis))?;
        Some((echo.boot.bits(), echo.sequence))
    }

    #[test]
    fn a_session_opens_by_a_fresh_frame_alone() {
        let mut peer = <Peer>::default();
        assert_eq!(frame(&mut peer, 1, 1, false, 0), Err(Stale::NotFresh));
        assert!(peer.session().is_none());
        assert_eq!(
            echoed(&peer, 0),
            Some((1, 1)),
            "a stranger is echoed so that it can prove itself"
        );
        assert_eq!(frame(&mut peer, 1, 2, true, 10), Ok(Accepted::Opened));
        assert_eq!(frame(&mut peer, 1, 3, true, 20), Ok(Accepted::Newest));
    }

    #[test]
    fn stale_frames_neither_feed_nor_advance_a_session() {
        let mut peer = <Peer>::default();
        frame(&mut peer, 1, 1, true, 0).unwrap();
        assert_eq!(frame(&mut peer, 1, 2, false, 20), Err(Stale::NotFresh));
        assert_eq!(echoed(&peer, 20), Some((1, 1)), "an echo is proof of a frame that was fresh");
        assert!(!peer.clone().lapse(DEAD, at(24)) && peer.lapse(DEAD, at(25)));
        assert_eq!(peer.ending(), Some(Ending::Lost(BootId::new(1))));
    }

    #[test]
    fn a_frame_counts_once_a_link() {
        let mut peer = <Peer>::default();
        frame(&mut peer, 1, 5, true, 0).unwrap();
        assert_eq!(frame(&mut peer, 1, 5, true, 1), Err(Stale::Replayed));
        assert_eq!(frame(&mut peer, 1, 4, true, 1), Ok(Accepted::Copy), "overtaken");
        assert_eq!(frame(&mut peer, 1, 4, true, 1), Err(Stale::Replayed));
        let copy = peer.accept(&header(1, 5), Body::default(), link(1), true, HEARTBEAT, at(2));
        assert_eq!(copy, Ok(Accepted::Copy), "the other link's copy");
        assert_eq!(peer.heard_on(DEAD, at(3)), LinkSet::first(2));
        assert_eq!(
            peer.session().unwrap().heard,
            at(0),
            "copies of old news do not feed the session"
        );
    }

    #[test]
    fn another_start_waits_until_the_session_has_ended() {
        let mut peer = <Peer>::default();
        frame(&mut peer, 1, 9, true, 0).unwrap();
        for fresh in [false, true] {
            assert_eq!(frame(&mut peer, 2, 1, fresh, 10), Err(Stale::OtherStart));
        }
        assert_eq!(echoed(&peer, 10), Some((1, 9)));
        assert!(peer.lapse(DEAD, at(25)));
        assert_eq!(frame(&mut peer, 2, 2, false, 25), Err(Stale::NotFresh));
        assert_eq!(echoed(&peer, 25), Some((2, 2)));
        assert_eq!(frame(&mut peer, 2, 3, true, 30), Ok(Accepted::Opened));
        assert!(peer.lapse(DEAD, at(60)));
        assert_eq!(
            frame(&mut peer, 1, 10, true, 61),
            Err(Stale::OtherStart),
            "displaced starts stay dead"
        );
    }

    #[test]
    fn the_same_start_returns_after_a_cut() {
        let mut peer = <Peer>::default();
        frame(&mut peer, 1, 9, true, 0).unwrap();
        assert!(peer.lapse(DEAD, at(50)));
        assert_eq!(frame(&mut peer, 1, 12, false, 50), Err(Stale::NotFresh));
        assert_eq!(frame(&mut peer, 1, 9, true, 51), Err(Stale::Replayed), "its window is kept");
        assert_eq!(frame(&mut peer, 1, 13, true, 52), Ok(Accepted::Opened));
    }

    #[test]
    fn an_overtaken_frame_does_not_reopen_its_session() {
        let mut peer = <Peer>::default();
        frame(&mut peer, 1, 9, true, 0).unwrap();
        assert!(peer.lapse(DEAD, at(25)));
        for fresh in [true, false] {
            assert_eq!(frame(&mut peer, 1, 8 - u64::from(fresh), fresh, 26), Err(Stale::Replayed));
        }
        assert_eq!(echoed(&peer, 26), None);
        assert_eq!(frame(&mut peer, 2, 1, false, 27), Err(Stale::NotFresh), "windows start anew");
        assert_eq!(frame(&mut peer, 1, 9, true, 28), Err(Stale::Replayed));
        assert_eq!(echoed(&peer, 28), Some((2, 1)), "nor does it stand in the way of a new start");
        assert_eq!(frame(&mut peer.clone(), 2, 2, true, 29), Ok(Accepted::Opened));
        assert_eq!(frame(&mut peer, 1, 10, true, 29), Ok(Accepted::Opened));
    }

    #[test]
    fn a_farewell_ends_a_start_for_good() {
        let mut peer = <Peer>::default();
        assert_eq!(
            farewell(&mut peer, 1, 0),
            Err(Stale::NotFresh),
            "a stranger's farewell is no news"
        );
        let mut peer = <Peer>::default();
        frame(&mut peer, 1, 9, true, 0).unwrap();
        assert_eq!(farewell(&mut peer, 2, 1), Err(Stale::OtherStart));
        assert_eq!(farewell(&mut peer, 1, 2), Ok(Accepted::Farewell));
        assert_eq!(peer.ending(), Some(Ending::Left(BootId::new(1))));
        assert_eq!(frame(&mut peer, 1, 10, true, 3), Err(Stale::OtherStart));
        assert_eq!(frame(&mut peer, 2, 1, true, 4), Ok(Accepted::Opened));
    }
}
