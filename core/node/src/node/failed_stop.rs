//! What follows when a service does not stop.

use lifesign_core::group::{GroupId, Guard};
use lifesign_core::node::NodeId;
use lifesign_core::time::Instant;

use super::Node;
use super::promotion::MEANS_TO_STOP;
use crate::engine::Driven;
use crate::outlook::Prospects;

impl<E: Driven> Node<E> {
    /// Has all other services of a group stopped after all, once this node's authority no longer
    /// keeps them from starting elsewhere.
    pub(super) fn force_stop(&mut self, id: GroupId) {
        let Some(group) = self.groups.get_mut(id.index()) else { return };
        if group.lifecycle.is_stopping()
            && group.config.guard != Guard::Fence
            && self.engine.authority_end(id).is_none_or(|end| self.now.has_reached(end))
        {
            if group.lifecycle.has_spared_services() {
                group.retry = Some(self.now);
            }
            group.lifecycle.is_forced = true;
        }
    }

    /// Returns when that may be due.
    pub(super) fn next_forced_stop(&self) -> Option<Instant> {
        let sparing = self.groups().filter(|(_, group)| group.lifecycle.has_spared_services());
        let ends = sparing.filter_map(|(id, _)| self.engine.authority_end(id));
        ends.filter(|end| self.now < *end).min()
    }

    /// Returns whether this node should fall silent, so that another fences it and serves a group.
    pub(super) fn needs_fencing(&self, id: GroupId) -> bool {
        let Some(group) = self.group(id).filter(|it| it.is_stuck()) else { return false };
        let is_due = match (group.lifecycle.unstopped(), group.services.first()) {
            (Some(0), Some(replica)) if group.replica.is_some() => {
                replica.stops >= MEANS_TO_STOP && self.has_fence_guard(id)
            }
            (Some(_), _) if group.services.iter().any(|service| service.is_stop_early) => false,
            (Some(_), _) => group.config.fences_if_stuck && self.would_be_fenced(id),
            (None, _) => false,
        };
        let current = || self.followers(id, self.primary_report(id).as_ref(), |it| it.is_current);
        // With another guard, the key stands in a group that a reservation fences.
        is_due
            && (self.can_fence(self.me()) || !self.has_fence_guard(id))
            && (group.replica.is_none() || !current().is_empty())
    }

    /// Returns whether another node would claim a group, with a quorum and a working fence device.
    fn would_be_fenced(&self, id: GroupId) -> bool {
        let (quorum, alive) = (&self.engine.config().quorum, self.engine.member().peers.alive());
        let is_able = |node: &NodeId| {
            let voters = self.summary_of(*node).map_or(alive, |it| it.voters.without(self.me()));
            alive.contains(*node)
                && quorum.is_met_by(voters)
                && !self.has(*node, |it| it.unfenced, id)
        };
        !self.engine.is_disabled(id)
            && self.group(id).is_some_and(|group| group.config.nodes.iter().any(is_able))
    }
}
