//! Where the [services on every node](crate::everywhere) meet the groups that need them.

use alloc::vec::Vec;

use lifesign_core::group::{GroupId, Guard};
use lifesign_core::quorum::Module;
use lifesign_core::time::Instant;

use super::{Group, Node};
use crate::config::ServiceConfig;
use crate::effect::Effect;
use crate::engine::Driven;
use crate::everywhere::{Allowed, Command, Everywhere};
use crate::input::{Outcome, Said};
use crate::service::Action;

impl Group {
    /// Returns its services that run on every node.
    #[cfg(feature = "__internal")]
    #[must_use]
    pub const fn everywhere(&self) -> &Everywhere {
        &self.everywhere
    }
}

impl<E: Driven> Node<E> {
    /// Restarts such a service on this node, with those after it. That counts as no failure.
    #[cfg(feature = "__internal")]
    pub fn order_restart_everywhere(&mut self, (id, at): (GroupId, usize), now: Instant) {
        self.begin_input(now);
        if let Some(group) = self.groups.get_mut(id.index()) {
            group.everywhere.forgive();
            group.everywhere.condemn(at);
        }
        self.ids().for_each(|id| self.check_services(id));
    }

    /// Takes in such a service that may run although this daemon has not started it. The group `id`
    /// takes it over if it has that service, and stops it otherwise.
    #[cfg(feature = "__internal")]
    pub fn inherit_everywhere(&mut self, id: GroupId, service: ServiceConfig) {
        if let Some(group) = self.groups.get_mut(id.index()) {
            group.everywhere.inherit(service);
        }
    }

    /// Starts, monitors and stops those services of a group.
    pub(super) fn tend_everywhere(&mut self, id: GroupId) {
        self.is_file_unconfirmed = self.is_file_unconfirmed && !self.knows_active_settings();
        self.is_memory_in_doubt =
            self.is_memory_in_doubt && (!self.knows_active_settings() || self.lacks_peer_of_pair());
        self.want_everywhere(id);
        // In the active configuration, such a service may be one of a guarded group.
        let is_guarded = |group: &Group| group.config.guard != Guard::Address;
        let waits = self.is_memory_in_doubt
            || (self.is_file_unconfirmed && self.groups.iter().any(is_guarded));
        let Some(group) = self.group(id) else { return };
        let waits = waits || group.everywhere.unstarted().is_some_and(|next| self.is_moving(next));
        let up = || self.groups.iter().filter(|it| it.lifecycle.is_up());
        let is_needed =
            group.everywhere.condemned().any(|name| up().any(|it| it.checks.needs(name)));
        if let Some(group) = self.groups.get_mut(id.index()) {
            let may = Allowed { start: !waits, stop: !is_needed };
            group.everywhere.tend(id, may, &mut self.out, self.now);
        }
    }

    /// Returns whether a group has yet to stop a service that it has lost, and that is started like
    /// the `next` one. That stop would end both.
    fn is_moving(&self, next: &ServiceConfig) -> bool {
        self.groups.iter().any(|group| {
            let stays = |old: &ServiceConfig| {
                group.config.everywhere.iter().any(|new| new.program == old.program)
            };
            group.everywhere.stoppable().any(|old| old.start == next.start && !stays(old))
        })
    }

    /// Returns whether a quorum has had time to object to the settings that this node runs with.
    fn knows_active_settings(&self) -> bool {
        let (config, member) = (self.engine.config(), self.engine.member());
        self.now.since(self.started) >= config.timing.dead
            && config.quorum.is_met_by(member.peers.alive().with(config.me))
            && !member.change.is_new()
            && self.engine.settings_in_force().1
            && self.engine.with_other_bindings().is_empty()
    }

    /// Returns whether its services on every node start only after a fence. Only a claim lets a
    /// person confirm that, so the groups must not wait for them.
    pub(super) fn starts_after_fence(&self) -> bool {
        self.is_memory_in_doubt && self.lacks_peer_of_pair()
    }

    /// Returns whether the other node of a fenced pair, a quorum too, is unheard and may be on.
    fn lacks_peer_of_pair(&self) -> bool {
        let quorum = &self.engine.config().quorum;
        let is_unheard = |node| self.ids().any(|id| self.engine.needs_fence(id, (node, None)));
        quorum.modules().contains(&Module::TwoNodes) && quorum.nodes().iter().any(is_unheard)
    }

    fn want_everywhere(&mut self, id: GroupId) {
        let is_off = self.engine.is_disabled(id) || self.engine.has_said_farewell();
        if let Some(group) = self.groups.get_mut(id.index()) {
            let wanted = if group.is_ours && !is_off { &*group.config.everywhere } else { &[] };
            group.everywhere.want(wanted, self.now);
        }
    }

    /// Judges those health checks of a group that are about such a service.
    pub(super) fn check_services(&mut self, id: GroupId) {
        let checks = self.group(id).into_iter().flat_map(|group| group.checks.all()).enumerate();
        let checks: Vec<_> = checks.filter_map(|(at, it)| Some((at, it.config.service?))).collect();
        for (at, (owner, name)) in checks {
            owner.into_iter().for_each(|owner| self.want_everywhere(owner));
            let owner = owner.and_then(|it| self.group(it));
            let health = owner.map_or(Some(false), |it| it.everywhere.health(name));
            // A group that is disabled misses nothing.
            let health = health.filter(|is_well| *is_well || !self.engine.is_disabled(id));
            if let Some(group) = self.groups.get_mut(id.index()) {
                self.rehearsing.is_touched |= group.checks.set_verdict(at, health, self.now);
            }
        }
    }

    pub(super) fn handle_everywhere_ended(&mut self, command: Command, end: (Outcome, Said)) {
        let is_managed = self.engine.maintenance_end(command.group).is_none();
        let Some(group) = self.groups.get_mut(command.group.index()) else { return };
        if command.action == Action::Monitor {
            let window = is_managed.then(|| group.failures.window());
            group.everywhere.handle_monitored(command.program, end, window, self.now);
        } else {
            group.everywhere.handle_changed(command, end, &mut self.out, self.now);
            let has_stopped = !group.everywhere.has(command.program);
            if self.reload.waits_for_consent && has_stopped {
                self.out.push(Effect::TakeUp { is_new: false });
            }
            let stays = group.config.everywhere.iter().any(|new| new.program == command.program);
            if has_stopped && !stays {
                // Another service may mean the same program in other words, and have ended too.
                self.groups.iter_mut().for_each(|group| group.everywhere.monitor_now(self.now));
            }
        }
    }
}
