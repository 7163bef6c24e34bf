//! What the rehearsal means for the place of a group. It acts through readiness, so only as a last
//! resort does it stop a group that no other node has claimed.

use lifesign_core::frame::Flags;
use lifesign_core::group::{GroupId, GroupSet};
use lifesign_core::node::{NodeId, NodeSet};
use lifesign_core::time::Duration;

use super::{Group, Node};
use crate::damping::LONGEST_DAMPING;
use crate::engine::Driven;
use crate::lifecycle::Progress;
use crate::outlook;
use crate::rehearsal::clients::Filtered;
use crate::rehearsal::condition::{Cause, Condition, Impact, Kind, State};
use crate::rehearsal::evidence::{Known, Summary};
use crate::service::Service;

/// How long the standbys have to find that they share the holder's failure, and the holder that it
/// shares their recovery.
const YIELD_AFTER: Duration = Duration::from_millis(900);

#[cfg(feature = "__internal")]
impl<E: Driven> Node<E> {
    /// Returns the failed condition for which a planned move of a group to `node` is refused.
    #[must_use]
    pub fn objection_to_move(&self, id: GroupId, node: NodeId) -> Option<Condition> {
        self.is_passed_over(id, node).then(|| self.worst_condition(id, node))?
    }

    /// Returns the group that `node` holds, and that keeps another one away by `apart`.
    #[must_use]
    pub fn rival_on(&self, id: GroupId, node: NodeId) -> Option<GroupId> {
        self.rival_of(id, node)
    }

    /// Returns the worst finding of `node` that may concern a group or its followers.
    #[must_use]
    pub fn worst_condition(&self, id: GroupId, node: NodeId) -> Option<Condition> {
        let (family, (_, all)) = (self.family(id), self.conditions_of(node)?);
        let mut own = all.into_iter().filter(|it| it.state.is_finding());
        own.find(|it| match it.group {
            Some(group) => family.contains(group),
            None => matches!(it.kind, Kind::Fence | Kind::Evidence),
        })
    }
}

impl<E: Driven> Node<E> {
    /// Returns the fresh summary of a node, which may be this one.
    pub(super) fn summary_of(&self, node: NodeId) -> Option<&Summary> {
        match self.rehearsing.evidence.of(node, &self.engine) {
            _ if !self.rehearsing.is_on => None,
            Some(Known::Fresh(summary, _)) => Some(summary),
            _ => (node == self.me()).then_some(&self.rehearsing.summary),
        }
    }

    /// Returns a group with those that follow it and are not disabled.
    pub(super) fn family(&self, id: GroupId) -> GroupSet {
        let follows = |other: &GroupId| {
            let leaders = core::iter::successors(Some(*other), |it| self.group(*it)?.config.with);
            leaders.take(self.groups.len()).any(|leader| leader == id)
        };
        self.ids().filter(follows).filter(|it| *it == id || !self.engine.is_disabled(*it)).collect()
    }

    /// Returns the living nodes that may take a group from its holder, and are not on standby.
    pub(super) fn standbys(&self, id: GroupId) -> NodeSet {
        let (holder, peers) = (outlook::holder(&self.engine, id), &self.engine.member().peers);
        let is_online = |node: &NodeId| match peers.session(*node) {
            Some(session) => !session.body.flags.has(Flags::STANDBY),
            None => *node == self.me(),
        };
        let nodes = self.group(id).into_iter().flat_map(|it| it.config.nodes.iter().copied());
        let is_near =
            |node: &NodeId| Some(*node) != holder && !self.is_remote_from_holder(id, *node);
        nodes.filter(is_near).filter(is_online).collect()
    }

    /// Returns whether a set of `node` has a group or one of its followers.
    pub(super) fn has(&self, node: NodeId, set: fn(&Summary) -> GroupSet, id: GroupId) -> bool {
        let set = self.summary_of(node).map(set).unwrap_or_default();
        !set.is_empty() && !set.intersection(self.family(id)).is_empty()
    }

    /// Returns whether a standby leaves a group to other nodes because its rehearsal fails. It
    /// does not if it is the last that could serve.
    pub(super) fn is_passed_over(&self, id: GroupId, node: NodeId) -> bool {
        let holder = outlook::holder(&self.engine, id);
        let has_other = |set: fn(&Summary) -> GroupSet| {
            self.standbys(id).without(node).iter().any(|other| !self.has(other, set, id))
        };
        if holder == Some(node) {
            false
        } else if self.has(node, |it| it.unfit, id) {
            has_other(|it| it.unfit)
                || holder.is_some_and(|it| !self.has(it, |it| it.abandoned, id))
        } else {
            // A handover needs no fencing, and is the way to service the holder's fence device.
            self.has(node, |it| it.unfenced, id) && has_other(|it| it.unfit.union(it.unfenced))
        }
    }

    /// Returns whether this node holds a group, and the rehearsal fails on all that could take it.
    pub(super) fn lacks_successor(&self, id: GroupId) -> bool {
        let successors = self.standbys(id);
        outlook::holder(&self.engine, id) == Some(self.me())
            && !successors.is_empty()
            && successors.iter().all(|node| self.is_passed_over(id, node))
    }

    /// Returns whether this holder provably does not serve a group, and a standby provably could.
    pub(super) fn yields(&self, id: GroupId) -> bool {
        if self.rehearsing.summary.unserved.is_empty() || self.awaits_disk(id) {
            return false;
        }
        let family = self.family(id);
        let mut failing = family.iter().filter_map(|it| self.group(it)?.rehearsal.failing_since);
        let patience = if self.is_damped(id) { LONGEST_DAMPING } else { YIELD_AFTER };
        failing.any(|since| self.now.since(since) >= patience)
            && self.standbys(id).iter().any(|node| self.is_proved(id, node))
    }

    /// Returns whether the rehearsal of a group and its followers has passed on `node`.
    pub(super) fn is_proved(&self, id: GroupId, node: NodeId) -> bool {
        self.summary_of(node).is_some_and(|it| it.proved.covers(self.family(id)))
    }

    /// Gives up a group that has not been served here for a while, if only maintenance or a
    /// `standby` keeps it from a node that could serve it. That node takes it once it is free.
    pub(super) fn yield_as_last_resort(&mut self, id: GroupId, conditions: &[Condition]) {
        let Some(group) = self.group(id).filter(|it| it.config.with.is_none()) else { return };
        let mut others = group.config.nodes.iter().filter(|it| **it != self.me());
        let is_due = group.lifecycle.is_up()
            && self.is_unserved(id, conditions)
            && others.any(|node| self.is_kept_from(id, *node));
        let Some(group) = self.groups.get_mut(id.index()) else { return };
        let since = &mut group.rehearsal.cut_off_since;
        *since = since.or(Some(self.now)).filter(|_| is_due);
        if since.take_if(|since| self.now.since(*since) >= LONGEST_DAMPING).is_some() {
            self.give_up(id);
        }
    }

    /// Returns whether a group or one of its followers is in maintenance.
    pub(super) fn is_in_maintenance(&self, id: GroupId) -> bool {
        self.family(id).iter().any(|it| self.engine.maintenance_end(it).is_some())
    }

    /// In maintenance, a service that has ended may be started by hand at any moment. So one that
    /// must not run twice is left to the operator, with the health checks that may ask it.
    fn is_unserved(&self, id: GroupId, conditions: &[Condition]) -> bool {
        let family = self.family(id);
        let members = || family.iter().filter_map(|id| Some((id, self.group(id)?)));
        let is_exclusive = members().any(|it| it.1.config.has_exclusive_services());
        let is_managed = !(is_exclusive && self.is_in_maintenance(id));
        let is_cut_off = |(id, group): (GroupId, &Group)| {
            let fails = |it: &Condition| {
                (it.group, it.state, it.impact) == (Some(id), State::Fails, Impact::Service)
                    && it.kind != Kind::Group
                    && (is_managed || !matches!(it.kind, Kind::Replica | Kind::Agent))
            };
            let is_broken =
                group.checks.has_failed() || group.services.iter().any(Service::is_dead);
            !group.is_equipped
                || (is_managed && is_broken)
                || !self.interfaces.reaches(id, &group.fallback, &self.engine)
                || conditions.iter().any(fails)
        };
        members().filter(|it| it.1.lifecycle.is_up()).any(is_cut_off)
            || (is_managed && self.stranded_follower(id).is_some())
    }

    /// Returns whether this node could serve a group, and by order does not take it from a holder.
    pub(super) fn is_withheld(&self, id: GroupId, proved: GroupSet, own: &[Condition]) -> bool {
        let engine = &self.engine;
        let is_standby = engine.is_standby() || engine.group(id).is_some_and(|it| it.is_standby());
        let has_maintenance = engine.admin_state().is_some_and(|it| it.maintenance.is_some());
        if !(is_standby || has_maintenance) {
            return false;
        }
        let family = self.family(id);
        let stands_in_way = |it: &Condition| {
            (it.state == State::Fails || (it.cause == Cause::FailedStart && it.group != Some(id)))
                && it.group.is_some_and(|group| family.contains(group))
                && (it.impact != Impact::Verdict || it.kind == Kind::Group)
        };
        // Programs are not tested in maintenance, so their last results count.
        let is_ordered = self.is_in_maintenance(id) || (is_standby && proved.covers(family));
        is_ordered && !own.iter().any(stands_in_way)
    }

    /// Returns whether `node` would serve a group if this holder gave it up, and not before.
    fn is_kept_from(&self, id: GroupId, node: NodeId) -> bool {
        self.summary_of(node).is_some_and(|it| it.withheld.contains(id))
            && self.may_move(id, node)
            && self.rival_of(id, node).is_none()
    }

    fn rival_of(&self, id: GroupId, node: NodeId) -> Option<GroupId> {
        let mut rivals = self.engine.config().groups.get(id.index())?.apart.iter();
        rivals.find(|rival| outlook::holder(&self.engine, *rival) == Some(node))
    }

    /// Notes since when a group has not been served here.
    pub(super) fn note_failures(&mut self, id: GroupId, conditions: &[Condition]) {
        let (Some(group), now) = (self.groups.get_mut(id.index()), self.now) else { return };
        let mut failed = conditions.iter().filter(|it| {
            (it.group, it.state, it.impact) == (Some(id), State::Fails, Impact::Service)
        });
        let worst = failed.find(|it| it.kind != Kind::Group);
        let (own, progress) = (&mut group.rehearsal, group.lifecycle.progress());
        own.has_failed_start &= progress != Progress::Up;
        let is_changing = !matches!(progress, Progress::Up | Progress::Down);
        own.changing_since = own.changing_since.or(Some(now)).filter(|_| is_changing);
        let is_failing = progress == Progress::Up && worst.is_some();
        own.failing_since = own.failing_since.or(Some(now)).filter(|_| is_failing);
        // Any other failure explains the silence, and a standby can test when that has ended.
        own.filtered = match worst {
            Some(it) if it.cause == Cause::WasFiltered => own.filtered,
            Some(it) => (it.cause == Cause::Filtered).then(Filtered::default),
            None => own.filtered.filter(|_| progress != Progress::Up),
        };
    }
}
