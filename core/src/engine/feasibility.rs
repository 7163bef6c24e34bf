//! Whether the cluster, as it is now, could go over to other settings. The same answers decide and
//! explain.

use super::{Candidate, Engine, Terms};
use crate::change::LOCK;
use crate::config::Config;
use crate::frame::Progress;
use crate::group::{GroupId, GroupSet, Guard};
use crate::node::{NodeId, NodeSet};
use crate::time::Duration;

/// What keeps other settings from coming into force.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum ChangeObstacle {
    /// This server does not have the settings in force.
    Outdated,
    /// Another change is under way.
    UnderWay,
    /// A member runs a release that cannot take part.
    Earlier,
    /// This living server has not read them.
    Unread(NodeId),
    /// This server is absent, and has not consented.
    Absent(NodeId),
    /// This voter promises at most the first span, and they need the second.
    ShortPromise(NodeId, Duration, Duration),
    /// Without these members there is no quorum by the settings in force.
    NoQuorum(NodeSet),
    /// Without these members there is no quorum by the next settings.
    NoNextQuorum(NodeSet),
    /// This silent server could still run what they give to another group, or would never be
    /// fenced afterwards.
    Unfenced(NodeId),
    /// They would stop this group, which is in maintenance.
    Maintenance(GroupId),
    /// They would move this group, and its next holder would fence a node that they add.
    #[cfg_attr(not(feature = "__internal"), doc(hidden), non_exhaustive)]
    FencesNewNode(GroupId),
}

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Engine<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Returns what would keep `next` from coming into force if all living servers had read it, and
    /// its new members answered.
    #[must_use]
    pub fn obstacle_to(
        &self,
        next: &Candidate<GROUPS, LINKS>,
        terms: &Terms,
    ) -> Option<ChangeObstacle> {
        let new = next.config.quorum.members().difference(self.config.quorum.members());
        if !self.has_settings() {
            Some(ChangeObstacle::Outdated)
        } else if self.member.change.latest().is_some() {
            Some(ChangeObstacle::UnderWay)
        } else if !self.member.can_change(self.now) {
            Some(ChangeObstacle::Earlier)
        } else {
            // Servers promise for longer once they have read the settings.
            let witnesses = next.config.quorum.witness_ids().difference(terms.replaced);
            self.short_promise(&next.config, witnesses).or_else(|| self.lack(next, terms, new))
        }
    }

    /// Returns the first of the living `voters` whose promises are too short for `next`.
    pub(super) fn short_promise(
        &self,
        next: &Config<GROUPS, LINKS>,
        voters: NodeSet,
    ) -> Option<ChangeObstacle> {
        let needed = next.groups.iter().map(|group| group.promise).max()?;
        voters.iter().find_map(|voter| {
            let most = self.member.peers.session(voter)?.body.longest_promise_ms;
            let most = Duration::from_millis(most.into());
            (most < needed).then_some(ChangeObstacle::ShortPromise(voter, most, needed))
        })
    }

    /// Returns what the living members, and the `expected` ones, lack for a change to `next`.
    pub(super) fn lack(
        &self,
        next: &Candidate<GROUPS, LINKS>,
        terms: &Terms,
        expected: NodeSet,
    ) -> Option<ChangeObstacle> {
        let peers = &self.member.peers;
        let new = peers.all_settings().filter(|(_, told)| told.progress.has(Progress::NEW));
        let alive = self.living_acceptors().difference(new.map(|(node, _)| node).collect());
        let (alive, quorum) = (alive.with(self.config.me), &next.config.quorum);
        let voters = alive.union(expected);
        if !self.config.quorum.is_met_by(alive) {
            return Some(ChangeObstacle::NoQuorum(self.config.quorum.members().difference(alive)));
        } else if !quorum.is_met_by(voters.difference(terms.replaced)) {
            let missing = quorum.members().difference(voters.union(terms.replaced));
            return Some(ChangeObstacle::NoNextQuorum(missing));
        }
        let stopped = next.absent.union(terms.restarted);
        let silent = self.unfenced_by((&next.config, stopped)).difference(alive).iter().next();
        let stopped = self.group_of_lock().map_or(stopped, |_| stopped.with(LOCK));
        let kept = GroupId::all().zip(&next.config.groups).filter(|it| !next.absent.contains(it.0));
        let mut stops = kept.filter(|(id, group)| {
            let holder = self.any_holder(*id);
            holder.is_some_and(|holder| stopped.contains(*id) || group.rank(holder).is_none())
        });
        let stays_down = stops.find(|(id, _)| self.maintenance_end(*id).is_some());
        let stays_down = stays_down.filter(|_| self.member.founding.is_on);
        let maintenance = stays_down.map(|(id, _)| ChangeObstacle::Maintenance(id));
        let obstacle = silent.map(ChangeObstacle::Unfenced).or(maintenance);
        obstacle.or_else(|| {
            let new = quorum.nodes().difference(self.config.quorum.nodes());
            self.fence_of_new_nodes(next, new.difference(peers.alive().union(expected)))
        })
    }

    /// Returns the node that holds `group`, which may be this one.
    fn any_holder(&self, group: GroupId) -> Option<NodeId> {
        let own = self.group(group).is_some_and(|it| it.role.is_up()).then_some(self.config.me);
        own.or_else(|| Some(self.holder(group)?.0))
    }

    /// Returns an obstacle if `next` adds the `silent` nodes and moves a group with the guard
    /// `fence`. The next holder would fence them, and so reboot a node that is being renamed.
    #[cfg_attr(not(feature = "__internal"), doc(hidden))]
    #[must_use]
    pub fn fence_of_new_nodes(
        &self,
        next: &Candidate<GROUPS, LINKS>,
        silent: NodeSet,
    ) -> Option<ChangeObstacle> {
        if silent.is_empty() || !self.member.founding.is_on || self.has_rules_of_0_2 {
            return None;
        }
        let moved = GroupId::all().zip(&next.config.groups).find(|(id, group)| {
            group.guard == Guard::Fence
                && !next.absent.contains(*id)
                && self.any_holder(*id).is_some_and(|holder| group.rank(holder).is_none())
        });
        moved.map(|(id, _)| ChangeObstacle::FencesNewNode(id))
    }

    /// Returns the servers that could still hold a group with the guard `fence`, and that nobody
    /// would fence for it by the `next` settings, which have the `stopped` groups down. In a
    /// [pair](super::pair), no promise keeps a silent one from anything that they give to others.
    pub(super) fn unfenced_by(
        &self,
        (next, stopped): (&Config<GROUPS, LINKS>, GroupSet),
    ) -> NodeSet {
        let (is_on, alive) = (self.member.founding.is_on, self.member.peers.alive());
        let of_group = |group: GroupId| {
            let kept = next.groups.get(group.index()).filter(|_| !stopped.contains(group));
            let is_forgotten = move |node: &NodeId| {
                let is_unguarded =
                    kept.is_none_or(|it| it.guard != Guard::Fence && !alive.contains(*node));
                let is_unbound = self.is_fenced_pair() && !alive.contains(*node);
                (is_on && is_unguarded) || is_unbound || !next.quorum.nodes().contains(*node)
            };
            let nodes = self.unfenced(group).map(|(node, _)| node);
            nodes.filter(move |node| !self.has_left_for_good(*node, group)).filter(is_forgotten)
        };
        GroupId::all().take(self.groups.len()).flat_map(of_group).collect()
    }

    /// Returns whether a change that has `group` down waits until a silent server is fenced. Only a
    /// claim brings that about, and it is withdrawn before it could start.
    pub(super) fn must_fence_for_change(&self, group: GroupId) -> bool {
        self.member.founding.is_on
            && self.group(group).is_some_and(|state| !state.role.is_up())
            && self.unfenced(group).any(|(node, _)| self.member.peers.session(node).is_none())
    }
}
