//! Which server is the fittest for a group: where checks and replicas meet what the other servers
//! say of theirs.

use lifesign_core::engine::Obstacle;
use lifesign_core::group::{Failback, GroupId, GroupSet, Reason, Role};
use lifesign_core::time::Instant;
use lifesign_node::damping::Health;
use lifesign_node::lifecycle::Step;

use super::Daemon;
use super::groups::budget;
use crate::net::standing::Standing;

impl Daemon {
    /// Goes on with the checks and replicas of the settings that this server runs with by now.
    pub(super) fn take_up_fitness(&mut self, now: Instant) {
        self.readiness.take_up(&self.node, &mut self.jobs, now);
        self.replicas.take_up(&self.node, &mut self.jobs);
        for group in self.groups.ids().iter() {
            self.tell_ready(group, now);
            self.tell_able(group, now);
        }
    }

    /// Acts on what checks, replicas and other servers have said. Returns whether there are any
    /// checks or replicas.
    pub(super) fn weigh_fitness(&mut self, now: Instant) -> bool {
        let groups = self.groups_with_standing();
        for group in groups.iter() {
            self.tell_ready(group, now);
            let others = self.standings.of_others(group, &self.node);
            self.replicas.tend(group, &others, &mut self.node, &mut self.jobs);
            if self.groups.awaits_promotion(group) {
                self.take_steps(group.index(), Some(Step::Acquire), now);
            }
        }
        !groups.is_empty()
    }

    /// Tells the other servers of this one's checks and replicas, if that is news or due.
    pub(super) fn tell_standings(&mut self, now: Instant) {
        let own = self.groups_with_standing().iter().map(|group| self.standing(group, now));
        if let Some(message) = self.standings.set_own(own.collect(), &self.node, now) {
            self.tell_servers(&message, now);
        }
    }

    /// Returns why this server leaves a group to another one that would take it, if it does.
    pub(super) fn why_unready(&self, group: GroupId) -> Option<String> {
        if self.readiness.keeps(group, &self.node) {
            return None;
        }
        let lost = self.readiness.lost_weight(group);
        let lacking = self.readiness.lacking(group, &self.node);
        lacking.or_else(|| self.standings.outweighed(group, lost, &self.node)).or_else(|| {
            let why = "its checks have recovered less than `hold_off` ago";
            self.awaits_hold_off(group).then(|| why.to_owned())
        })
    }

    /// Returns whether a group would return to this server, and is not to do so yet.
    fn awaits_hold_off(&self, id: GroupId) -> bool {
        let until = || {
            let group = self.node.settings.groups.get(id.index())?;
            let Failback::After(hold_off) = group.failback else { return None };
            let holder = self.view().holder(id)?;
            let rank = |node| group.prefer.iter().position(|it| *it == node);
            let mut others = self.standings.of_others(id, &self.node).into_iter();
            let (_, it) = others.find(|it| it.0 == holder && rank(self.node.id) < rank(holder))?;
            let health = if it.is_willing { Health::Serves(it.lost_weight) } else { Health::Unfit };
            self.readiness.damper(id)?.waits_until(health, hold_off, self.node.engine.now())
        };
        until().is_some()
    }

    /// Counts it if this server hands a group over because of its checks.
    pub(super) fn count_move(&mut self, id: GroupId, (role, reason): (Role, Reason), now: Instant) {
        if matches!((role, reason), (Role::Stopping(_), Reason::HandedTo(_)))
            && self.node.engine.is_unready(id)
            && let Some(group) = self.node.settings.groups.get(id.index())
            && let Some(damper) = self.readiness.damper_mut(id)
        {
            damper.handle_moved(budget(group), now);
        }
    }

    /// Forgets how the checks of a group have flapped, because the operator wants it here.
    pub(super) fn clear_damping(&mut self, group: GroupId, now: Instant) {
        self.readiness.damper_mut(group).into_iter().for_each(|damper| damper.clear());
        self.tell_ready(group, now);
    }

    /// Takes the group that the operator moves here, if only `hold_off` has been in the way.
    pub(super) fn take_moved_group(&mut self, now: Instant) {
        let state = self.node.engine.admin_state();
        if let Some(group) = state.and_then(|state| state.group_to_take(self.node.id, now)) {
            let has_waited = self.awaits_hold_off(group);
            self.clear_damping(group, now);
            if has_waited && !self.node.engine.is_unready(group) {
                self.node.engine.handle_takeover(Some(group), now);
            }
        }
    }

    /// Tells the engine whether this server is ready for a group, if that has changed.
    fn tell_ready(&mut self, group: GroupId, now: Instant) {
        let why = self.why_unready(group);
        if self.node.engine.is_unready(group) != why.is_some() {
            self.node.engine.handle_ready(group, why, now);
            self.readiness.look(&mut self.node, now);
        }
    }

    fn groups_with_standing(&self) -> GroupSet {
        let ours = self.node.settings.groups().filter(|(_, it)| it.prefer.contains(&self.node.id));
        let told = ours.filter(|(_, it)| !it.ready.is_empty() || it.promotable().is_some());
        told.map(|(id, _)| id).collect()
    }

    fn standing(&self, group: GroupId, now: Instant) -> Standing {
        let engine = &self.node.engine;
        let is_kept_away = engine.is_leaving()
            || engine.is_standby()
            || engine.group(group).is_none_or(|state| state.is_standby())
            || matches!(engine.obstacle(group), Some(Obstacle::Apart(_) | Obstacle::NotInOrder));
        let is_ready = self.readiness.is_ready(group);
        Standing {
            group,
            is_ready,
            is_willing: is_ready && !is_kept_away && self.is_able(group, now),
            lost_weight: self.readiness.lost_weight(group),
            replica: self.replicas.role(group, &self.node),
            score: self.replicas.score(group),
        }
    }
}
