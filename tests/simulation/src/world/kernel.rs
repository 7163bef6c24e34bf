//! What goes on without the process: leases, resets by the watchdog, and machines that stand still.

use std::net::IpAddr;

use lifesign_core::group::{GroupId, Guard, Token};
use lifesign_core::time::Instant;
use lifesign_host::config::Config;
use lifesign_host::state::started::Started;
use lifesign_node::effect::{Lease, LeaseStep};
use lifesign_node::input::Leased;

use super::host::{Answering, Hosts, Standstill};
use super::programs::{ProgramId, Slot};
use super::queue::Happening;
use super::server::Process;
use super::text::FIRST_ADDRESS;
use super::{Micros, World};
use crate::seen::{ENDLESS, End, Seen};

/// A lease that nothing ends but a stop or a reset.
const FOREVER: Instant = Instant::from_micros(u64::MAX / 2);

/// Returns the numbers of the virtual IPs that a group has in these settings.
fn addresses_of(settings: &Config, id: GroupId) -> impl Iterator<Item = u8> {
    let addresses = settings.groups.get(id.index()).into_iter().flat_map(|group| &group.addresses);
    addresses.filter_map(|address| match address.ip {
        IpAddr::V4(address) => Some(address.octets()[3] - FIRST_ADDRESS),
        IpAddr::V6(_) => None,
    })
}

impl World {
    /// Has the kernel answer for the addresses of a group. A lease that has ended is not renewed.
    pub(super) fn lease(&mut self, place: usize, lease: Lease, process: &Process) -> Leased {
        let role = process.node.engine().group(lease.group).map(|group| group.role());
        let (local, judged) = (self.hosts.at(place).clock.read(self.now), self.setup.groups);
        for address in addresses_of(&process.settings, lease.group).filter(|at| *at < judged) {
            let site = &mut self.hosts.at(place).sites[usize::from(address)];
            if local.has_reached(lease.until) {
                return Leased::TooShort;
            } else if site.refuses_addresses {
                return Leased::Failed;
            } else if lease.step == LeaseStep::Renew && site.lease.is_none_or(|end| end <= local) {
                return Leased::Lapsed;
            }
            (site.lease, site.leased_for) = (Some(lease.until), Some(lease.group));
            site.token = role.and_then(|role| role.token()).unwrap_or(site.token);
            self.show(place, address);
        }
        Leased::Held
    }

    /// Lets the kernel of a server refuse the addresses of all groups, or accept them again.
    pub fn refuse_addresses(&mut self, number: u8, refuses: bool) {
        self.by_hand();
        for site in self.hosts.get_mut(number).into_iter().flat_map(|host| &mut host.sites) {
            site.refuses_addresses = refuses;
        }
    }

    /// Takes down the virtual IPs that are `meant`, by their numbers and their groups.
    fn release_if(&mut self, place: usize, is_meant: impl Fn(u8, GroupId) -> bool) {
        for address in 0..self.setup.groups {
            let site = &mut self.hosts.at(place).sites[usize::from(address)];
            if site.leased_for.take_if(|group| is_meant(address, *group)).is_some() {
                site.lease = None;
                self.show(place, address);
            }
        }
    }

    pub(super) fn release(&mut self, place: usize, id: GroupId) {
        self.release_if(place, |_, group| group == id);
    }

    pub(super) fn release_all(&mut self, place: usize) {
        self.release_if(place, |_, _| true);
    }

    /// Takes down the virtual IPs that their groups no longer have in these settings.
    pub(super) fn release_moved(&mut self, place: usize, settings: &Config) {
        self.release_if(place, |address, group| {
            addresses_of(settings, group).all(|kept| kept != address)
        });
    }

    /// Tells until when a machine has a group up: its addresses until their lease ends, and a
    /// guarded service until it is stopped, or until the watchdog ends the machine. Once the groups
    /// are edited, the two may part, and the service is judged by itself.
    pub(super) fn show(&mut self, place: usize, group: u8) {
        let is_guarded = self.setup.guard != Guard::Address
            && !self.has_other_groups
            && self.setup.storage_fence.is_none();
        let host = self.hosts.at(place);
        let (site, runs) =
            (host.sites[usize::from(group)], host.works(ProgramId::new(group, Slot::Main)));
        let until = if is_guarded && runs { Some(host.fed.unwrap_or(FOREVER)) } else { site.lease };
        if until != host.leases[usize::from(group)].until {
            self.set_lease(place, group, until, site.token);
        }
    }

    fn set_lease(&mut self, place: usize, group: u8, until: Option<Instant>, token: Token) {
        let host = self.hosts.at(place);
        let ends = match until {
            None => 0,
            Some(FOREVER) => ENDLESS,
            Some(until) => host.clock.when(until),
        };
        self.answer(place, group.into(), Answering { until, ends, token });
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
    pub(super) fn take_down(&mut self, place: usize) {
        self.release_all(place);
        self.end_programs(place, None);
        self.hosts.at(place).record.fill(Started::default());
        self.hosts.at(place).instances.clear();
        self.hosts.at(place).database.is_hung = false;
        self.disarm(place);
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
        host.wake_machine(now);
        if standstill.stops_clocks {
            host.clock = host.clock.stopped(now - standstill.since, now);
        }
        let number = host.number;
        self.note(format!("{number} goes on"));
        self.tell_promises_anew(place);
        self.judge_leases_anew(place);
        self.judge_mounts();
        self.pump_all(number);
    }

    /// Finds out when leases end now that a clock has changed.
    pub(super) fn judge_leases_anew(&mut self, place: usize) {
        let host = self.hosts.at(place);
        if host.standstill.is_some() {
            return;
        }
        let leases = host.leases.clone();
        for (group, lease) in (0..).zip(leases) {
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
        let before = host.clock;
        host.clock = before.at_rate(error, now);
        // A command that was to end just within its timeout still does, by a faster clock.
        for task in host.tasks.iter_mut().filter(|task| (now..Micros::MAX).contains(&task.ends)) {
            task.ends = task.ends.min(host.clock.when(before.read(task.ends)).max(now));
        }
        host.wake_machine(now);
        if Hosts::is_own(number) {
            self.see(Seen::Clock { host: number, error_ppm: error });
        }
        self.tell_promises_anew(place);
        self.judge_leases_anew(place);
    }
}
