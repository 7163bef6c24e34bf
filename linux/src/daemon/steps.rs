//! The steps by which groups are started and stopped.

use lifesign_core::group::GroupId;
use lifesign_core::time::Instant;
use lifesign_node::lifecycle::Step;

use super::Daemon;
use super::companions::watchdog::Readiness;
use crate::net::address::event::AddressEvent;
use crate::net::address::mac::written;
use crate::system::clock;

impl Daemon {
    /// Takes one step after the other for the group with the index `at`, until one has to be waited
    /// for.
    pub(super) fn take_steps(&mut self, at: usize, first: Option<Step>, now: Instant) {
        let Some(group) = GroupId::at(at) else { return };
        let (mut next, mut is_down) = (first, false);
        while let Some(step) = next.take() {
            is_down |= matches!(step, Step::Stopped | Step::StartFailed);
            let (node, jobs) = (&mut self.node, &mut self.jobs);
            match step {
                Step::Probe => next = self.groups.probe(group, node, now),
                Step::Acquire => next = self.acquire(group),
                Step::Release => next = self.release(group),
                Step::Run(service, action) => {
                    next = self.groups.run(group, service, action, node, jobs);
                }
                Step::Cancel => next = self.groups.cancel(group, jobs),
                Step::Started => {
                    self.groups.arm_monitors(group, &node.settings, jobs, now);
                    node.engine.handle_started(group, true, now);
                }
                Step::Restarted => self.groups.arm_monitors(group, &node.settings, jobs, now),
                Step::StartFailed => {
                    let is_counted = self.groups.give_up_start(group, node, now);
                    if is_counted {
                        self.tell_able(group, now);
                    }
                }
                Step::Failed => {
                    self.groups.give_up(group, node, jobs, now);
                    self.tell_able(group, now);
                }
                Step::Stopped => node.engine.handle_stopped(group, true, now),
                Step::StopFailed => {
                    node.engine.handle_stopped(group, false, now);
                    self.groups.set_retry(group, now);
                }
                _ => {}
            }
        }
        self.groups.tell_supervisor(group, &mut self.node);
        if is_down {
            self.take_up_waiting(now);
        }
    }

    /// Takes the addresses of a group once the watchdog guards the machine, and tells their
    /// clients. A promotable service is promoted first.
    fn acquire(&mut self, group: GroupId) -> Option<Step> {
        let (now, here) = (clock::now(), self.groups.here());
        if self.strays.holds_up(group, &mut self.jobs) {
            self.groups.set_retry(group, now);
            return None;
        }
        let watchdog = &mut self.companions.watchdog;
        match watchdog.readiness(group.index(), here, &self.node, now) {
            Readiness::Ready => {}
            Readiness::Wait => {
                self.groups.set_retry(group, now);
                return None;
            }
            Readiness::Refused => {
                let why = watchdog.refusal(group.index(), &self.node);
                let why = why.unwrap_or_else(|| "it is not armed in time".to_owned());
                self.node.alert(format!("{}: {why}", self.node.group_name(group.index())));
                return self.groups.handle_acquired(group, false);
            }
        }
        if self.groups.awaits_promotion(group) {
            let others = self.standings.of_others(group, &self.node);
            let is_elected = self.replicas.elect(group, &others, &mut self.node)?;
            return self.groups.handle_elected(group, is_elected);
        }
        let is_taken = self.groups.take_addresses(group, &mut self.node, now)?;
        if is_taken {
            self.companions.connections.tickle(group, &mut self.node, now);
        }
        self.groups.handle_acquired(group, is_taken)
    }

    /// Gives the addresses of a group up, and has what is left of their connections ended.
    fn release(&mut self, group: GroupId) -> Option<Step> {
        let is_gone = self.groups.release_addresses(group, &mut self.node);
        if is_gone {
            self.companions.connections.end(group, &mut self.node, &mut self.jobs);
        }
        self.groups.handle_released(group, is_gone)
    }

    /// Tries again what could not be done before.
    pub(super) fn retry_steps(&mut self, now: Instant) {
        for group in self.groups.ids().iter() {
            if let Some(step) = self.groups.retry(group, &mut self.node, now) {
                self.take_steps(group.index(), Some(step), now);
            }
        }
    }

    /// Tells people and the engine what has become of routes and rules.
    pub(super) fn look_at_routing(&mut self, now: Instant) {
        for group in self.groups.look_at_routing(&mut self.node, now).iter() {
            self.tell_able(group, now);
        }
    }

    /// Handles what has happened to addresses and their adapters.
    pub(super) fn handle_address_event(&mut self, event: AddressEvent, now: Instant) {
        let (group, what) = match event {
            AddressEvent::Free { group } => {
                let step = self.groups.handle_no_conflict(group, &mut self.node);
                return self.take_steps(group, step, now);
            }
            AddressEvent::Conflict { group, ip, mac } => {
                (group, format!("{ip} is used by another machine, {}", written(mac)))
            }
            AddressEvent::MacConflict { group, mac } => {
                (group, format!("another machine sends from its MAC address {}", written(mac)))
            }
            event => {
                let changed = self.groups.handle_address_event(event, &mut self.node, now);
                for group in changed.iter() {
                    self.tell_able(group, now);
                    self.groups.recover(group, &mut self.node, now);
                }
                return;
            }
        };
        let step = self.groups.handle_conflict(group, &what, &mut self.node);
        self.take_steps(group, step, now);
    }
}
