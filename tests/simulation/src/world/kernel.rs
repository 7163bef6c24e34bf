//! What goes on without the process: kernel leases, the watchdog, and machines that stand still.

use lifesign_core::group::{GroupId, Guard, Token};
use lifesign_core::time::Instant;
use lifesign_node::effect::{Lease, LeaseStep, Supervision};
use lifesign_node::input::Leased;

use super::host::{Answering, Hosts, Standstill};
use super::queue::Happening;
use super::{Micros, Server, World};
use crate::seen::{ENDLESS, End, Seen};

/// A lease that nothing ends but a stop or a reset.
const FOREVER: Instant = Instant::from_micros(u64::MAX / 2);

impl World {
    /// Has the kernel answer for the addresses of a group. A lease that has ended is not renewed.
    pub(super) fn lease(&mut self, place: usize, lease: Lease, engine: &Server) -> Leased {
        let host = self.hosts.at(place);
        let (local, site) = (host.clock.read(self.now), &mut host.sites[lease.group.index()]);
        if local.has_reached(lease.until) {
            return Leased::TooShort;
        } else if site.refuses_addresses {
            return Leased::Failed;
        } else if lease.step == LeaseStep::Renew && site.lease.is_none_or(|end| end <= local) {
            return Leased::Lapsed;
        }
        site.lease = Some(lease.until);
        site.token =
            engine.group(lease.group).and_then(|it| it.role().token()).unwrap_or(site.token);
        self.show(place, lease.group);
        Leased::Held
    }

    /// Lets the kernel of a server refuse the addresses of all groups, or accept them again.
    pub fn refuse_addresses(&mut self, number: u8, refuses: bool) {
        self.by_hand();
        for site in self.hosts.get_mut(number).into_iter().flat_map(|host| &mut host.sites) {
            site.refuses_addresses = refuses;
        }
    }

    pub(super) fn release(&mut self, place: usize, group: GroupId) {
        self.hosts.at(place).sites[group.index()].lease = None;
        self.show(place, group);
    }

    /// Lets the service of a group run on a machine, or not.
    pub(super) fn set_running(&mut self, place: usize, group: GroupId, runs: bool) {
        let host = self.hosts.at(place);
        let before = std::mem::replace(&mut host.sites[group.index()].runs, runs);
        let number = host.number;
        if before != runs && Hosts::is_own(number) {
            self.see(Seen::Service { host: number, group: group.number(), runs });
        }
        self.show(place, group);
    }

    /// Tells until when a machine has a group up: its addresses until their lease ends, and a
    /// guarded service until it is stopped, or until the watchdog ends the machine.
    fn show(&mut self, place: usize, group: GroupId) {
        let is_guarded = self.setup.guard != Guard::Address;
        let host = self.hosts.at(place);
        let site = host.sites[group.index()];
        let until =
            if is_guarded && site.runs { Some(host.fed.unwrap_or(FOREVER)) } else { site.lease };
        if until != host.leases[group.index()].until {
            self.set_lease(place, group, until, site.token);
        }
    }

    fn set_lease(&mut self, place: usize, group: GroupId, until: Option<Instant>, token: Token) {
        let host = self.hosts.at(place);
        let ends = match until {
            None => 0,
            Some(FOREVER) => ENDLESS,
            Some(until) => host.clock.when(until),
        };
        self.answer(place, group.index(), Answering { until, ends, token });
    }

    /// Lets a machine answer for a group until another moment than before.
    fn answer(&mut self, place: usize, group: usize, lease: Answering) {
        let now = self.now;
        let host = self.hosts.at(place);
        let number = host.number;
        let before = std::mem::replace(&mut host.leases[group], lease);
        if !Hosts::is_own(number) {
            return;
        }
        self.note_answering(group, number, before.ends, lease.ends);
        let group = u8::try_from(group).unwrap_or(u8::MAX);
        if lease.ends > now {
            let (token, until) = (lease.token.0, lease.ends);
            self.see(Seen::Answers { host: number, group, token, until });
        } else if before.ends > now {
            self.see(Seen::Silent { host: number, group });
        }
    }

    /// Everything that a machine has up is down.
    pub(super) fn take_down(&mut self, number: u8) {
        let Some(place) = self.hosts.find(number) else { return };
        for group in GroupId::all().take(self.setup.groups.into()) {
            let site = &mut self.hosts.at(place).sites[group.index()];
            (site.lease, site.is_said_to_run, site.has_replica) = (None, false, false);
            site.record = Supervision::default();
            site.instances.iter_mut().for_each(|it| (it.runs, it.is_started) = (false, false));
            self.set_running(place, group, false);
        }
        self.feed_watchdog(place, None, false);
    }

    /// Has the watchdog fed until a limit; it counts by its own clock. Returns whether it is armed
    /// or disarmed by that.
    pub(super) fn feed_watchdog(
        &mut self,
        place: usize,
        limit: Option<Instant>,
        arms: bool,
    ) -> bool {
        let (now, overshoot) = (self.now, self.setup.watchdog_overshoot());
        let host = self.hosts.at(place);
        let local = host.clock.read(now);
        // Whoever feeds looks at the clock just in time, pauses, and feeds once more just before it
        // would bite. A limit that has passed moves nothing.
        let has_passed = limit.is_some_and(|limit| limit <= local) && host.fed.is_some();
        let fed = limit.map(|limit| limit.max(local) + overshoot);
        if !has_passed || fed < host.fed {
            host.fed = fed;
            let span = fed.map(|fed| host.watchdog.lasts(fed.since(local).as_micros()));
            host.bite = span.map_or(Micros::MAX, |span| now.saturating_add(span));
        }
        let is_news = std::mem::replace(&mut host.is_armed, arms) != arms;
        GroupId::all().take(self.setup.groups.into()).for_each(|group| self.show(place, group));
        is_news
    }

    /// What happens by itself by now: watchdogs bite, machines go on.
    pub(super) fn run_kernels(&mut self) {
        let now = self.now;
        for place in 0..self.hosts.len() {
            let host = self.hosts.at(place);
            let (number, standstill) = (host.number, host.standstill);
            if host.bite <= now {
                self.note(format!("the watchdog of {number} bites"));
                self.end(number, End::Reset);
                self.queue.push(now + self.setup.boot_us, Happening::Boot { node: number });
            } else if let Some(standstill) = standstill.filter(|still| still.until <= now) {
                self.go_on(place, standstill);
            }
        }
    }

    /// Lets a machine stand still for `span`, with its clocks or without them.
    pub(super) fn stand_still(&mut self, number: u8, span: Micros, stops_clocks: bool) {
        let (now, until) = (self.now, self.now + span);
        let Some(place) = self.hosts.find(number) else { return };
        if self.hosts.at(place).standstill.is_some() {
            return;
        }
        let leases = self.hosts.at(place).leases.clone();
        for (group, lease) in leases.iter().enumerate() {
            self.answer(place, group, Answering { ends: 0, ..*lease });
        }
        let host = self.hosts.at(place);
        host.standstill = Some(Standstill { since: now, until, stops_clocks });
        if stops_clocks && host.bite < Micros::MAX {
            host.bite = host.bite.saturating_add(span);
        }
    }

    fn go_on(&mut self, place: usize, standstill: Standstill) {
        let now = self.now;
        let host = self.hosts.at(place);
        host.standstill = None;
        host.wake = host.wake.max(now);
        if standstill.stops_clocks {
            host.clock = host.clock.stopped(now - standstill.since, now);
        }
        let number = host.number;
        self.note(format!("{number} goes on"));
        self.tell_promises_anew(place);
        self.judge_leases_anew(place);
        self.pump_all(number);
    }

    /// Finds out when leases end now that a clock has changed.
    pub(super) fn judge_leases_anew(&mut self, place: usize) {
        let host = self.hosts.at(place);
        if host.standstill.is_some() {
            return;
        }
        let leases = host.leases.clone();
        for (group, lease) in GroupId::all().zip(leases) {
            if lease.until.is_some() {
                self.set_lease(place, group, lease.until, lease.token);
            }
        }
    }

    /// Lets the rate error of a clock be `error` millionths from now on, beyond what is assumed if
    /// so wished.
    pub fn set_clock_error(&mut self, number: u8, error: i64) {
        let now = self.now;
        let Some(place) = self.hosts.find(number) else { return };
        let host = self.hosts.at(place);
        host.clock = host.clock.at_rate(error, now);
        if Hosts::is_own(number) {
            self.see(Seen::Clock { host: number, error_ppm: error });
        }
        self.tell_promises_anew(place);
        self.judge_leases_anew(place);
    }
}
