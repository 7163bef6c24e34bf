//! What ends with a group's authority: the lease of its addresses, and the feeding of the watchdog.

use lifesign_core::group::{GroupId, Role};
use lifesign_core::node::NodeId;
use lifesign_core::time::{Duration, Instant};

use super::Node;
use crate::config::Site;
use crate::effect::{Effect, Lease, LeaseStep, News};
use crate::engine::{Driven, authority_end};
use crate::input::Leased;
use crate::lifecycle::Step;
use crate::watchdog::{Device, End, Limit};

/// How soon a first lease is asked for again that was too short: the next echo brings more.
const AGAIN: Duration = Duration::from_millis(1);

impl<E: Driven> Node<E> {
    /// Takes the addresses of a group once no node has anything of it to sweep, and the watchdog
    /// guards the machine. A promotable service is promoted first, and early services are started.
    pub(super) fn acquire(&mut self, id: GroupId) -> Option<Step> {
        if self.interrupt_sweep(id) {
            return None;
        }
        self.feed_watchdog();
        let sweep_wait = self.sweep_wait(id);
        let is_alone = self.engine.member().peers.alive().iter().all(NodeId::is_witness);
        let group = self.groups.get_mut(id.index())?;
        let is_starting = group.checks.of_needed_services().any(|check| check.verdict.is_none());
        if is_starting && is_alone {
            // A change has just added the service, and no other node would serve sooner.
            group.retry = Some(self.now + self.config.retry);
            return None;
        } else if group.checks.of_needed_services().any(|it| it.verdict != Some(true)) {
            // The claim was made while the service ran.
            return group.lifecycle.acquired(false);
        }
        if sweep_wait.is_some() {
            group.retry = sweep_wait;
            return None;
        } else if group.config.watchdog.is_some() && self.watchdog != Device::Armed {
            if group.watchdog.waits(self.watchdog, self.now) {
                group.retry = Some(self.now + self.config.retry);
                return None;
            } else if self.config.requires_watchdog {
                self.out.tell(News::Unguarded(id));
                return group.lifecycle.acquired(false);
            }
        }
        let has_disks = self.has_disks(id);
        let group = self.groups.get_mut(id.index())?;
        match has_disks {
            Some(true) => {}
            Some(false) => return group.lifecycle.acquired(false),
            None => {
                group.retry = Some(self.now + self.config.granularity.scaled(1, 4).max(AGAIN));
                return None;
            }
        }
        if group.lifecycle.awaits_promotion() {
            let is_elected = self.elect(id)?;
            return self.groups.get_mut(id.index())?.lifecycle.elected(is_elected);
        }
        let (may_serve, awaits_leader) = (self.may_serve(id)?, self.has_leader_lapsed(id));
        let group = self.groups.get_mut(id.index())?;
        if !may_serve {
            return group.lifecycle.acquired(false);
        } else if let Some(step) = group.lifecycle.start_early() {
            return Some(step);
        }
        // Without authority nothing is taken: the engine gives the group up at its next look.
        group.retry = Some(self.clock + AGAIN);
        let until = self.engine.authority_end(id).filter(|end| self.clock < *end)?;
        if !awaits_leader {
            (group.is_taking, group.retry) = (true, None);
            self.lease(id, until, LeaseStep::Take);
        }
        None
    }

    /// Returns whether the lease of a group's leader has run out, as it can just before the
    /// authority does. One that the kernel refuses is not waited for.
    fn has_leader_lapsed(&self, id: GroupId) -> bool {
        let leader = self.group(id).and_then(|it| self.group(it.config.with?));
        leader.is_some_and(|it| {
            it.config.has_addresses && it.retry.is_none() && self.clock.has_reached(it.lease_end)
        })
    }

    /// Moves the lease of a group to the end of its authority, if that has moved by enough to be
    /// worth the kernel's while.
    pub(super) fn renew(&mut self, id: GroupId) {
        let Some(group) = self.group(id).filter(|it| it.lifecycle.has_addresses()) else { return };
        if !self.is_to_answer(id) {
            if group.lifecycle.is_stopping() {
                self.silence(id);
            }
            return;
        }
        let least = self.engine.config().timing.heartbeat.scaled(1, 4);
        let is_worth = |end: &Instant| self.clock < *end && end.since(group.lease_end) >= least;
        if let Some(until) = authority_end(&self.engine, id).filter(is_worth) {
            self.lease(id, until, LeaseStep::Renew);
        }
    }

    /// Takes the addresses of a held group again: they were removed, or their lease ran out.
    pub(super) fn restore(&mut self, id: GroupId) {
        let end = self.engine.authority_end(id).filter(|end| self.clock < *end);
        if let Some(until) = end.filter(|_| self.is_to_answer(id)) {
            self.lease(id, until, LeaseStep::Restore);
        }
    }

    /// Gives the addresses of a group up for the rest of its stop, before its services are down.
    pub(super) fn silence(&mut self, id: GroupId) {
        if let Some(group) = self.groups.get_mut(id.index()) {
            group.lifecycle.silenced();
            // What fails is tried again at the end of the stop.
            self.out.push(Effect::Silence(id));
        }
    }

    pub(super) fn handle_leased(&mut self, lease: Lease, result: Leased) {
        let id = lease.group;
        let Some(group) = self.groups.get_mut(id.index()) else { return };
        group.is_taking &= lease.step != LeaseStep::Take;
        if result == Leased::Held {
            group.lease_end = lease.until;
        }
        match (lease.step, result) {
            (LeaseStep::Take, Leased::Held | Leased::Failed) => {
                self.advance(id, |group| group.lifecycle.acquired(result == Leased::Held));
            }
            (LeaseStep::Take, _) => group.retry = Some(self.clock + AGAIN),
            (LeaseStep::Renew, Leased::Lapsed) if group.lifecycle.is_stopping() => self.silence(id),
            // The kernel was quicker than this thread; authority is there, so the lease is opened
            // anew.
            (LeaseStep::Renew, Leased::Lapsed | Leased::Failed) => self.restore(id),
            (LeaseStep::Restore, Leased::Failed) => {
                group.retry = Some(self.now + self.config.retry);
            }
            // Where it was too short, the next renewal tries again.
            (LeaseStep::Renew | LeaseStep::Restore, _) => {}
        }
    }

    /// Returns whether the authority over a group or the lease of its addresses has ended.
    #[must_use]
    pub fn has_lapsed(&self, id: GroupId) -> bool {
        let end = self.engine.authority_end(id).zip(self.group(id));
        end.is_none_or(|(authority, group)| self.clock.has_reached(authority.min(group.lease_end)))
    }

    /// Returns whether the addresses of a group are to answer for as long as there is authority. A
    /// lease that has ended is opened again for a group that is held, but not for one that stops.
    #[must_use]
    pub fn is_to_answer(&self, id: GroupId) -> bool {
        self.group(id).is_some_and(|group| group.lifecycle.has_addresses())
            && match self.engine.group(id).map(|state| state.role()) {
                Some(Role::Stopping(_)) => !self.has_lapsed(id),
                role => role.is_some_and(|role| role.needs_authority()),
            }
    }

    fn lease(&mut self, id: GroupId, until: Instant, step: LeaseStep) {
        self.out.push(Effect::Lease(Lease { group: id, until, step }));
        // The supervisor withdraws routes a little after a lease ends, so these may be gone.
        let is_late =
            |it: &&mut super::Group| self.clock.has_reached(it.lease_end + self.config.granularity);
        if let Some(group) = self.groups.get_mut(id.index()).filter(is_late) {
            for route in group.services.iter_mut().filter(|it| it.present.site == Site::Route) {
                route.monitor_due = route.monitor_due.map(|_| self.now);
            }
        }
    }

    /// Sets until when the machine is fed, and has the watchdog armed while anything that needs it
    /// is up or claimed here.
    pub(super) fn feed_watchdog(&mut self) {
        let (mut first, mut is_needed) = (None::<Limit>, false);
        for (id, group) in GroupId::all().zip(&mut self.groups) {
            let Some(stop_time) = group.config.watchdog else { continue };
            is_needed |= self.engine.group(id).is_some_and(|state| state.role() != Role::Idle);
            if !group.lifecycle.is_up() {
                group.watchdog = End::default();
                continue;
            }
            let is_stopping = group.lifecycle.is_stopping() && !group.awaits_start(self.now);
            group.watchdog.look(is_stopping, self.engine.authority_end(id), self.now);
            let until = group.watchdog.fed_until(stop_time, self.config.granularity);
            if first.is_none_or(|first| until < first.until) {
                first = Some(Limit { until, group: id, is_stopping });
            }
        }
        let fed = (first, is_needed || first.is_some());
        let before = core::mem::replace(&mut self.fed, fed);
        if before.1 != fed.1 && self.watchdog == Device::Armed {
            // It counts as armed again once it has heeded this order.
            self.watchdog = Device::Open;
        }
        if before != fed {
            self.out.push(Effect::Watchdog(fed.0, fed.1));
        }
    }

    pub(super) fn handle_watchdog(&mut self, device: Device) {
        self.watchdog = device;
        for id in self.ids() {
            self.tell_able(id);
            self.resume_start(id);
        }
    }
}
