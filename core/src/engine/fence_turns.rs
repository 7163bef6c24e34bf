//! A claim that cannot fence is withdrawn, so that the other nodes get their turn. One of them may
//! reach the fence device, or may need no fence because it has heard the silent node's farewell.

use super::{Engine, Obstacle};
use crate::group::{GroupId, Reason};
use crate::node::{BootId, NodeId, NodeSet};
use crate::time::Duration;

/// The time that each other candidate gets to claim the group, fail, and withdraw.
const TURN: Duration = Duration::from_millis(5000);

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Engine<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Returns whether a node is silent, and this `start` of it must be fenced before `group` can
    /// start here.
    #[must_use]
    pub fn needs_fence(&self, group: GroupId, start: (NodeId, Option<BootId>)) -> bool {
        self.member.peers.session(start.0).is_none() && self.unfenced(group).any(|it| it == start)
    }

    /// Returns the living peers that may claim `group`. A follower has none: it stays with its
    /// leader.
    #[must_use]
    pub fn other_candidates(&self, group: GroupId) -> NodeSet {
        let settings = self.settings(group).filter(|settings| settings.with.is_none());
        let is_listed = |node: &NodeId| settings.and_then(|it| it.rank(*node)).is_some();
        self.member.peers.alive().iter().filter(is_listed).collect()
    }

    /// Withdraws a claim that waits for a fence, and pauses until each candidate has had a turn.
    pub(super) fn withdraw_unfenced(&mut self, group: GroupId) {
        if let Some(Obstacle::Unfenced(node)) = self.obstacle(group)
            && !self.has_rules_of_0_2
        {
            let turns = TURN.times(self.other_candidates(group).len().into());
            let retry = self.now + self.config.timing.offer + turns;
            self.withdraw(group, Reason::Unfenced(node));
            self.with(group, |state| state.retry = retry);
        }
    }

    /// Ends that pause early once no silent node has to be fenced.
    pub(super) fn end_fence_pause(&mut self, group: GroupId) {
        if self.group(group).is_some_and(|state| matches!(state.reason, Reason::Unfenced(_)))
            && !self.unfenced(group).any(|start| self.needs_fence(group, start))
        {
            self.with(group, |state| state.retry = state.since);
        }
    }
}
