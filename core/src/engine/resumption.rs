//! After a pause of the network for all, the last holder comes first.
//!
//! Contact returns member by member. So a node whose quorum is new leaves a group to its last
//! holder for a moment, and that one claims without waiting. A node that has kept a quorum, as when
//! the holder crashes, does not wait. This orders claims: promises and authority do not know it.

use super::Engine;
use crate::group::{Claim, GroupId};
use crate::node::NodeSet;
use crate::time::{Duration, Instant};

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Engine<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Returns whether this node has held `group` last, and has had no quorum until a moment ago.
    pub(super) fn resumes(&self, group: GroupId) -> bool {
        let is_new = |since| self.now.since(since) < self.head_start();
        self.has_held_last(group) == Some(true)
            && self.holder(group).is_none()
            && self.in_quorum_since().is_none_or(is_new)
    }

    /// Returns until when this node leaves `group` to its last holder, which may still be stopping
    /// it. A `claim` that was made with a quorum goes on.
    pub(super) fn head_start_end(&self, group: GroupId, claim: Option<&Claim>) -> Option<Instant> {
        self.has_held_last(group).filter(|is_me| !is_me)?;
        let since = self.in_quorum_since()?;
        let gives_way = claim.is_none_or(|claim| !claim.asked && claim.since < since);
        gives_way.then(|| since + self.head_start())
    }

    /// Returns until when the last holder of `group` stays idle, unless a quorum returns sooner.
    pub(super) fn rest_end(&self, group: GroupId) -> Option<Instant> {
        let end = self.group(group)?.since + self.head_start();
        (self.now < end && self.resumes(group) && self.in_quorum_since().is_none()).then_some(end)
    }

    fn has_held_last(&self, group: GroupId) -> Option<bool> {
        let (last, _) = self.group(group)?.last_holder?;
        (!self.has_rules_of_0_2).then_some(last == self.config.me)
    }

    const fn head_start(&self) -> Duration {
        self.config.timing.dead.times(2)
    }

    /// Returns since when this node has been in contact with members that form a quorum.
    fn in_quorum_since(&self) -> Option<Instant> {
        let own = (self.config.me, self.started);
        let all = || self.member.peers.sessions().map(|(node, it)| (node, it.since)).chain([own]);
        let met_by = |at| all().filter(|it| it.1 <= at).map(|it| it.0).collect::<NodeSet>();
        all().map(|it| it.1).filter(|at| self.config.quorum.is_met_by(met_by(*at))).min()
    }
}
