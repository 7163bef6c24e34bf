//! Whether this server can serve a group, and whether another one is fitter: where failures,
//! interfaces, health checks and replicas meet what the other servers say of theirs.

use alloc::vec::Vec;

use lifesign_core::engine::Obstacle;
use lifesign_core::group::{GroupId, GroupSet, Reason, Role};
use lifesign_core::node::NodeId;
use lifesign_core::quorum_disk::Fault;

use super::{Group, Node};
use crate::damping::Health;
use crate::effect::News;
use crate::engine::{Call, Driven};
use crate::interface::{Equipment, State};
use crate::lifecycle::Progress;
use crate::standing::{Standing, Unready};
use crate::watchdog::Device;

#[cfg(feature = "__internal")]
impl<E: Driven> Node<E> {
    /// Returns the follower for whose sake this server leaves a group to others.
    #[must_use]
    pub fn follower_in_the_way(&self, id: GroupId) -> Option<GroupId> {
        self.stranded_follower(id)
    }

    /// Returns the node that this one could not fence, if it therefore leaves a group to others.
    #[must_use]
    pub fn unfenced_in_the_way(&self, id: GroupId) -> Option<NodeId> {
        self.failed_fence(id)
    }

    /// Returns a group on `node` for whose sake the holder of another one would take that back.
    #[must_use]
    pub fn avoided_on(&self, id: GroupId, node: NodeId) -> Option<GroupId> {
        let own = self.standing(id).map(|standing| (self.me(), standing));
        let all: Vec<_> = self.standings_of_others(id).into_iter().chain(own).collect();
        let lost = all.iter().find(|it| it.0 == node)?.1.lost_weight;
        self.better_node(id, (node, lost), &all).and_then(|_| self.avoided(id, node).iter().next())
    }
}

impl<E: Driven> Node<E> {
    /// Withdraws the claims whose fencing fails, if another node can try.
    pub(super) fn withdraw_unfenced_claims(&mut self) {
        let has_executor = self.losses.executor.is_none();
        for id in self.fencing.poll_withdrawals(&self.engine, &self.config, has_executor).iter() {
            self.call(Call::FenceFailed(id, self.fencing.time_to_fail(id)));
            self.tell_ready(id);
        }
    }

    /// Returns the standings of the other living servers for a group, as far as they are known.
    #[must_use]
    pub fn standings_of_others(&self, id: GroupId) -> Vec<(NodeId, Standing)> {
        self.standings.of_others(id, &self.engine)
    }

    /// Returns the standing of this server for a group that has checks or a replica here.
    #[must_use]
    pub fn standing(&self, id: GroupId) -> Option<Standing> {
        let (group, state) =
            (self.group(id).filter(|it| it.has_standing())?, self.engine.group(id)?);
        let is_kept_away = self.engine.is_leaving()
            || self.engine.is_standby()
            || state.is_standby()
            || self.is_passed_over(id, self.me())
            || self.stranded_follower(id).is_some()
            || self.failed_fence(id).is_some()
            || matches!(
                self.engine.obstacle(id),
                Some(Obstacle::Apart(_) | Obstacle::NotInOrder | Obstacle::Stale)
            );
        let is_ready = group.checks.is_ready();
        Some(Standing {
            group: id,
            is_ready,
            is_willing: is_ready && !is_kept_away && group.is_able,
            lost_weight: group.checks.lost_weight(),
            replica: group.replica.as_ref().map(|replica| replica.role(state.role())),
            score: group.replica.as_ref().and_then(|replica| replica.score),
        })
    }

    /// Returns why this server leaves a group to another one that would take it, if it does.
    #[must_use]
    pub fn why_unready(&self, id: GroupId) -> Option<Unready> {
        let checks = &self.group(id).filter(|it| it.has_standing())?.checks;
        let (lost, is_damped) = (checks.lost_weight(), self.is_damped(id) || self.awaits_disk(id));
        match self.better_node(id, (self.me(), lost), &self.standings_of_others(id)) {
            _ if !checks.is_ready() && !is_damped => Some(Unready::Checks),
            Some((_, theirs)) if theirs == lost => {
                self.avoided(id, self.me()).iter().next().map(Unready::Avoids)
            }
            _ if is_damped => None,
            Some((server, theirs)) => Some(Unready::Outweighed(server, theirs)),
            None => self.awaits_hold_off(id).then_some(Unready::HoldOff),
        }
    }

    /// Returns the best willing node with its lost weight, if it is better than `than`. Lost weight
    /// counts first, and then the number of avoided groups.
    fn better_node(
        &self,
        id: GroupId,
        than: (NodeId, u16),
        standings: &[(NodeId, Standing)],
    ) -> Option<(NodeId, u16)> {
        let rank = |(node, lost): &(NodeId, u16)| (*lost, self.avoided(id, *node).len());
        let willing = standings.iter().filter(|it| it.1.is_willing);
        willing
            .map(|it| (it.0, it.1.lost_weight))
            .min_by_key(rank)
            .filter(|it| rank(it) < rank(&than))
    }

    /// Returns the groups on `node` that another one avoids.
    pub(super) fn avoided(&self, id: GroupId, node: NodeId) -> GroupSet {
        let avoid = self.group(id).map(|group| group.config.avoid).unwrap_or_default();
        avoid.iter().filter(|it| crate::outlook::holder(&self.engine, *it) == Some(node)).collect()
    }

    /// Returns a follower of a group that clients cannot reach here, or that fails here again and
    /// again. It can move only with that group, whose own failure on its holder comes first.
    pub(super) fn stranded_follower(&self, id: GroupId) -> Option<GroupId> {
        let is_up = self.engine.group(id)?.role().is_up();
        let unreached = if is_up { State::Down } else { State::Returning };
        let holder = || crate::outlook::holder(&self.engine, id).and_then(|it| self.summary_of(it));
        let (follower, _) = self.groups().find(|(other, group)| {
            let keeps_failing =
                || group.failures.are_repeated(self.now) && !group.lifecycle.is_up();
            // A follower that starts nowhere takes its leader to each node once.
            let is_no_better = || {
                let is_down = holder().is_some_and(|it| !it.started.contains(*other));
                !is_up && group.rehearsal.has_failed_start && is_down
            };
            let is_unreached =
                || !group.is_equipped || self.interfaces.state_of(*other) >= unreached;
            (*other != id && group.config.with.is_some())
                && (is_unreached() || keeps_failing() || is_no_better())
                && self.family(id).contains(*other)
        })?;
        holder().is_none_or(|it| !it.abandoned.contains(id)).then_some(follower)
    }

    /// Returns a node that this one has failed to fence for a group. Another try would stop the
    /// group on its holder, which costs nothing only if the holder does not serve it.
    fn failed_fence(&self, id: GroupId) -> Option<NodeId> {
        let node = self.fencing.failed_for(id)?;
        let holder = crate::outlook::holder(&self.engine, id);
        holder.is_none_or(|it| !self.has(it, |it| it.abandoned, id)).then_some(node)
    }

    /// Returns whether this server holds a group that its checks have moved away too often.
    pub(super) fn is_damped(&self, id: GroupId) -> bool {
        let role = self.engine.group(id).map(|state| state.role());
        let keeps = |it: &Group| it.checks.damper.keeps_until(it.config.budget, self.now).is_some();
        matches!(role, Some(Role::Starting(_) | Role::Holding { .. }))
            && self.group(id).is_some_and(|it| keeps(it) && self.may_stay_unready(it))
    }

    fn may_stay_unready(&self, group: &Group) -> bool {
        !group.checks.damper.stays_unfit(self.now) && !group.is_forbidden_by_check()
    }

    /// Returns whether this node holds a group whose shared disk may have stalled for all nodes.
    /// They notice a stall, and its end, one after the other, and a move would fence the holder.
    pub(super) fn awaits_disk(&self, id: GroupId) -> bool {
        let Some(checks) = self.group(id).map(|it| &it.checks) else { return false };
        checks.has_failed()
            && checks.failed(false).all(|(_, it)| it.config.is_shared)
            && self.engine.group(id).is_some_and(|it| matches!(it.role(), Role::Holding { .. }))
            && self.group(id).is_some_and(|it| self.may_stay_unready(it))
    }

    /// Returns whether a group would return to this server, and is not to do so yet.
    fn awaits_hold_off(&self, id: GroupId) -> bool {
        let until = || {
            let (group, holder) = (self.group(id)?, crate::outlook::holder(&self.engine, id)?);
            let hold_off = group.config.hold_off?;
            let rank = |server| group.config.nodes.iter().position(|it| *it == server);
            let mut others = self.standings_of_others(id).into_iter();
            let (_, it) = others.find(|it| it.0 == holder && rank(self.me()) < rank(holder))?;
            let health = if it.is_willing { Health::Serves(it.lost_weight) } else { Health::Unfit };
            group.checks.damper.waits_until(health, hold_off, self.now)
        };
        until().is_some()
    }

    /// Counts it if this server hands a group over because of its checks.
    pub(super) fn count_move(&mut self, id: GroupId, role: Role, reason: Reason) {
        if matches!(self.why_unready(id), Some(Unready::Avoids(_))) {
            return;
        }
        if matches!((role, reason), (Role::Stopping(_), Reason::HandedTo(_)))
            && self.engine.is_unready(id)
            && let Some(group) = self.groups.get_mut(id.index())
        {
            group.checks.damper.handle_moved(group.config.budget, self.now);
        }
    }

    fn note_shared_failure(&mut self, id: GroupId) {
        let Some(group) = self.group(id).filter(|it| it.checks.has_failed()) else { return };
        let (others, peers) = (self.standings_of_others(id), &self.engine.member().peers);
        // Serial links carry the summary alone, and earlier releases send only standings.
        let is_unready = |node: &NodeId| match others.iter().find(|it| it.0 == *node) {
            Some((_, standing)) => !standing.is_ready,
            None => self.summary_of(*node).is_some_and(|it| it.unready.contains(id)),
        };
        if group.config.nodes.iter().filter(|it| peers.session(**it).is_some()).all(is_unready)
            && let Some(group) = self.groups.get_mut(id.index())
        {
            group.checks.damper.handle_others_failed(self.now);
        }
    }

    /// Forgets how the checks of a group have flapped and its fencing has failed, because the
    /// operator wants it here.
    pub(super) fn clear_damping(&mut self, id: GroupId) {
        self.fencing.forgive(id);
        if let Some(group) = self.groups.get_mut(id.index()) {
            group.checks.damper.clear();
        }
        self.tell_ready(id);
    }

    /// Takes the group that the operator moves here, if only `hold_off` or earlier failures have
    /// been in the way.
    pub(super) fn take_moved_group(&mut self) {
        let state = self.engine.admin_state();
        if let Some(id) = state.and_then(|state| state.group_to_take(self.me(), self.now)) {
            let has_failed = |it| self.group(it).is_some_and(|it| !it.failures.is_clear(self.now));
            let was_held_back = self.awaits_hold_off(id)
                || self.fencing.failed_for(id).is_some()
                || self.family(id).iter().any(has_failed);
            self.clear_damping(id);
            if was_held_back && !self.engine.group(id).is_some_and(|it| it.role().is_up()) {
                let _refused = self.order_takeover(Some(id), self.now);
            }
        }
    }

    pub(super) fn handle_equipped(&mut self, id: GroupId, equipment: Equipment) {
        if let Some(group) = self.groups.get_mut(id.index()) {
            group.is_equipped = equipment == Equipment::Whole;
            group.fallback.is_partly_equipped = equipment == Equipment::Partial;
        }
        self.tell_able(id);
    }

    /// Acts on how the interfaces are, and on penalties that have ended.
    pub(super) fn judge_interfaces(&mut self) {
        self.interfaces.wanted_on_disk =
            self.disk().and_then(|it| it.wanted_by_other(&self.engine));
        let has_recovered = self.interfaces.has_peer_recovered(&self.engine);
        for (id, group) in GroupId::all().zip(&mut self.groups) {
            self.interfaces.update(id, &mut group.fallback, has_recovered, &self.engine);
        }
        self.ids().for_each(|id| self.tell_able(id));
    }

    /// Tells the engine what has changed of this server's fitness for a group.
    pub(super) fn assess(&mut self, id: GroupId) {
        self.tell_right(id);
        self.tell_ready(id);
        self.tell_able(id);
    }

    /// Acts on what checks, the replica and other servers have said of a group.
    pub(super) fn weigh(&mut self, id: GroupId) {
        if self.group(id).is_some_and(Group::has_standing) {
            self.check_replicas(id);
            self.check_services(id);
            self.note_shared_failure(id);
            self.tell_ready(id);
            self.tend_replica(id);
        } else if self.engine.is_unready(id)
            || self.stranded_follower(id).is_some()
            || self.failed_fence(id).is_some()
        {
            self.tell_ready(id);
        }
        let needs_service = |group: &Group| group.checks.of_needed_services().next().is_some();
        if self.group(id).is_some_and(|it| it.config.requires_ready || needs_service(it)) {
            self.tell_able(id);
            self.stop_if_unready(id);
        }
        self.tell_deferred(id);
    }

    /// Stops a group that this server may hold only while it is ready. Another server that is ready
    /// gets the time of one offer, so that the group moves without an outage.
    fn stop_if_unready(&mut self, id: GroupId) {
        let Some(group) = self.group(id).filter(|it| it.is_forbidden_by_check()) else { return };
        let offer = self.engine.config().timing.offer;
        let is_recent = group.checks.failed(false).all(|(_, it)| self.now.since(it.since) < offer);
        let has_taker = self.standings_of_others(id).iter().any(|(_, it)| it.is_willing);
        if !(is_recent && has_taker) && self.engine.maintenance_end(id).is_none() {
            self.give_up(id);
        }
    }

    pub(super) fn tell_able(&mut self, id: GroupId) {
        let (is_promotable, starts_after_fence) =
            (self.is_promotable(id), self.starts_after_fence());
        let Some(group) = self.groups.get_mut(id.index()) else { return };
        let lacks_watchdog = self.config.requires_watchdog
            && group.config.watchdog.is_some()
            && matches!(self.watchdog, Device::Unusable | Device::Opening);
        let role = self.engine.group(id).map_or(Role::Idle, |state| state.role());
        if !role.is_up() {
            group.failures.end_pause(self.engine.config().timing.offer, self.now);
        }
        let trusts_services = role.is_up() || starts_after_fence;
        let is_ready = group.checks.is_ready()
            || (trusts_services && group.checks.is_ready_but_for_services());
        let is_able = (group.is_equipped || group.fallback.does_without_carrier(role, self.now))
            && !lacks_watchdog
            && (!group.config.requires_ready || is_ready)
            && group.checks.of_needed_services().all(|it| it.verdict.unwrap_or(trusts_services))
            && group.failures.penalised_until(self.now).is_none()
            && !group.failures.is_pausing()
            && is_promotable
            && self.interfaces.reaches(id, &group.fallback, &self.engine);
        if core::mem::replace(&mut group.is_able, is_able) != is_able {
            self.out.tell(News::Fitness);
            self.rehearsing.is_touched = true;
            self.call(Call::Able(id, is_able));
        }
    }

    pub(super) fn tell_ready(&mut self, id: GroupId) {
        let is_ready = self.why_unready(id).is_none()
            && !self.is_passed_over(id, self.me())
            && self.stranded_follower(id).is_none()
            && self.failed_fence(id).is_none()
            && !self.group(id).is_some_and(|it| it.failures.is_pausing())
            && !self.yields(id);
        let is_leader = self.group(id).is_some_and(|group| group.config.with.is_none());
        if is_leader && self.engine.is_unready(id) == is_ready {
            self.out.tell(News::Fitness);
            self.call(Call::Ready(id, is_ready));
        }
    }

    /// Tells the other servers of this one's checks and replicas, if that is news or due.
    pub(super) fn tell_standings(&mut self) {
        let own = self.ids().filter_map(|id| self.standing(id)).collect();
        if let Some(note) = self.standings.set_own(own, &self.engine, self.now) {
            self.rehearsing.is_touched = true;
            self.send_note(note);
        }
    }

    /// Returns whether something keeps this server from serving a group that it has or may have,
    /// or from stopping one. Peers say so in their status, before the group needs this server.
    pub(super) fn is_impaired(&self) -> bool {
        let is_failing = |(id, group): (GroupId, &Group)| {
            let is_unfit = !group.is_able || group.checks.has_failed();
            let is_unserved = match group.lifecycle.progress() {
                // While it is up, only addresses that the kernel has refused are tried again.
                Progress::Up => {
                    group.retry.is_some()
                        || group.services.iter().any(|service| !service.faults.is_empty())
                }
                Progress::Down => false,
                _ => self.has_long_been_changing(id),
            };
            (group.is_ours && is_unfit && !self.engine.is_disabled(id))
                || is_unserved
                || !group.strays.stuck.is_empty()
                || !group.strays.doubled.is_empty()
                || !self.voters_without_floor(id).is_empty()
        };
        self.is_ailing
            || !self.rehearsing.summary.unfit.is_empty()
            || self.losses.executor.is_some()
            || matches!(self.disk_fault(), Some(Fault::Unwritable))
            || self.saving.tokens_error().is_some()
            || self.groups().any(is_failing)
    }

    /// Returns whether a start, a restart or a stop takes longer than a failover would.
    fn has_long_been_changing(&self, id: GroupId) -> bool {
        let dead = self.engine.config().timing.dead;
        self.engine.group(id).is_some_and(|state| self.now.since(state.reason().1) >= dead)
    }
}

impl Group {
    pub(super) fn has_standing(&self) -> bool {
        let avoids = self.is_ours && !self.config.avoid.is_empty();
        !self.checks.all().is_empty() || self.replica.is_some() || avoids
    }
}
