//! A claim that cannot fence is withdrawn, so that the other nodes get their turn. One of them may
//! reach the fence device, or may need no fence because it has heard the silent node's farewell.

use super::{Engine, Obstacle};
use crate::group::{GroupId, Reason};
use crate::node::{BootId, NodeId, NodeSet};
use crate::time::{Duration, Instant};

/// The time that each other candidate gets to claim the group and withdraw, besides the time that
/// its fence agents take.
const TURN: Duration = Duration::from_millis(5000);

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Engine<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Returns whether a node is silent, and this `start` of it must be fenced before `group` can
    /// start here.
    #[cfg_attr(not(feature = "__internal"), doc(hidden))]
    #[must_use]
    pub fn needs_fence(&self, group: GroupId, start: (NodeId, Option<BootId>)) -> bool {
        self.member.peers.session(start.0).is_none() && self.unfenced(group).any(|it| it == start)
    }

    /// Returns whether a failback of `group` waits while a node is missing.
    #[cfg(feature = "__internal")]
    #[must_use]
    pub fn failback_needs_all_nodes(&self, group: GroupId) -> bool {
        self.moves_with_fence(group)
    }

    /// Returns the living peers that may claim `group`. A follower has none: it stays with its
    /// leader.
    #[cfg_attr(not(feature = "__internal"), doc(hidden))]
    #[must_use]
    pub fn other_candidates(&self, group: GroupId) -> NodeSet {
        let settings = self.settings(group).filter(|settings| settings.with.is_none());
        let is_listed = |node: &NodeId| settings.and_then(|it| it.rank(*node)).is_some();
        self.member.peers.alive().iter().filter(is_listed).collect()
    }

    /// Withdraws a claim that waits for a fence, and pauses until each candidate has had a turn.
    /// The agents `took` so long to fail here, and the other candidates get as long for theirs.
    #[cfg_attr(not(feature = "__internal"), doc(hidden))]
    pub fn handle_fence_failed(&mut self, group: GroupId, took: Duration, now: Instant) {
        self.check_authority(now);
        if let Some(Obstacle::Unfenced(node)) = self.obstacle(group) {
            let turns = (TURN + took).times(self.other_candidates(group).len().into());
            let retry = self.now + self.config.timing.offer + turns;
            self.withdraw(group, Reason::Unfenced(node));
            self.with(group, |state| state.retry = retry);
        }
        self.decide();
    }

    /// Ends that pause early once no silent node has to be fenced.
    pub(super) fn end_fence_pause(&mut self, group: GroupId) {
        if self.group(group).is_some_and(|state| matches!(state.reason, Reason::Unfenced(_)))
            && self.unfenced(group).all(|(node, _)| self.member.peers.session(node).is_some())
        {
            self.with(group, |state| state.retry = state.since);
        }
    }
}
