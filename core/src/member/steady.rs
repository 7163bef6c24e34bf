//! What servers and witnesses do alike in a [steady](crate::steady) cluster.

use super::Member;
use crate::arrival::ArrivalStats;
use crate::frame::{Flags, Header};
use crate::node::LinkId;
use crate::peer::Accepted;
use crate::steady::Steadiness;
use crate::time::{Duration, Instant};

/// With a dead time of fewer heartbeats, none can be spared.
const LEAST_DEAD: u64 = 4;

/// What is known of a frame before it is accepted.
#[derive(Clone, Copy, Debug)]
pub(super) struct Arrival {
    /// Whether it is the next one, and in time.
    is_expected: bool,
    /// The arrivals on its link, if a copy of it over another link was counted among them already.
    counted: Option<ArrivalStats>,
}

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Member<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Returns whether this member is steady, and all whom it hears say that they are.
    #[must_use]
    pub fn is_steady(&self) -> bool {
        self.steadiness.is_reached()
            && self.peers.sessions().all(|(_, session)| session.body.flags.has(Flags::STEADY))
    }

    /// Returns how far this member is from being steady, which a snapshot leaves out.
    #[must_use]
    pub const fn steadiness(&self) -> Steadiness {
        self.steadiness
    }

    pub(crate) fn may_be_steady(&self) -> bool {
        self.steadiness.is_allowed() && self.has_slack()
    }

    /// Returns whether the dead time leaves room for heartbeats that are put off.
    pub(crate) fn has_slack(&self) -> bool {
        self.peers.dead() >= self.peers.heartbeat().times(LEAST_DEAD)
    }

    /// Returns how many peers wait for answers, because they hold or claim groups.
    pub(crate) fn askers(&self) -> usize {
        self.peers.sessions().filter(|(_, session)| !session.body.wants.is_empty()).count()
    }

    /// Returns whether `span` is not much longer than so many heartbeats.
    pub(crate) fn is_within(&self, span: Duration, heartbeats: u64) -> bool {
        let heartbeat = self.peers.heartbeat();
        span <= heartbeat.times(heartbeats) + Duration::from_micros(heartbeat.as_micros() / 2)
    }

    /// Returns what is known of a frame before it is accepted, if its sender is alive.
    pub(super) fn foresee(&self, header: &Header, link: LinkId, now: Instant) -> Option<Arrival> {
        let peer = self.peers.get(header.sender)?;
        let (session, stats) = (peer.session()?, peer.link(link)?.expectation);
        let most = if self.me.is_witness() { 2 } else { 1 };
        let step = header.sequence.saturating_sub(session.newest);
        Some(Arrival {
            is_expected: step <= most && self.is_within(now.since(session.heard), step),
            counted: (step == 0 && stats.heard() == Some(session.heard)).then_some(stats),
        })
    }

    /// Records an accepted frame. What its sender leaves out because it is steady is no silence.
    pub(super) fn record_arrival(
        &mut self,
        (header, link): (&Header, LinkId),
        accepted: Accepted,
        arrival: Arrival,
        now: Instant,
    ) {
        let is_newest = accepted != Accepted::Copy;
        if is_newest && !arrival.is_expected {
            self.steadiness.disturb();
        }
        let heartbeat = self.peers.heartbeat();
        let Some(peer) = self.peers.get_mut(header.sender) else { return };
        if !peer.session().is_some_and(|session| session.body.flags.has(Flags::STEADY)) {
            return;
        }
        if header.sender.is_witness() {
            peer.excuse_next(link, heartbeat, now);
        } else if let Some(stats) = arrival.counted {
            peer.set_stats(link, stats);
        } else if is_newest {
            peer.count_on_resting_links(header.sequence, heartbeat, now);
        }
    }
}
