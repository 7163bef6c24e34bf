//! Routes and policy rules of groups: installed with a group, repaired, and removed with it.
//!
//! [`Gateway`] makes a request only when a group comes, changes or goes, or after a notification
//! that concerns one of its entries. Nothing is polled, and no routing table is listed.
//!
//! | file | what it is |
//! |---|---|
//! | `entry`, `fault` | routes and rules as data, and why one is not in the kernel |
//! | `message`, `kernel`, `events` | rtnetlink: messages, requests, notifications |
//! | `installed` | what one group has in the kernel |
//! | `interfaces` | the interfaces that routes name |
//! | `backoff` | when something is tried again |
//! | `forecast` | what the host would refuse |
//! | `shadow` | which routes of the host win over those of a group |

mod backoff;
pub mod entry;
mod events;
mod fault;
mod forecast;
mod installed;
mod interfaces;
mod kernel;
mod message;
mod shadow;

use std::os::fd::{AsFd, BorrowedFd};

use lifesign_core::group::{GroupId, MAX_GROUPS};
use lifesign_core::time::Instant;

pub use self::entry::Entry;
pub use self::fault::Fault;
pub use self::forecast::forecast;
pub use self::kernel::Kernel;
pub use self::shadow::{Origin, has_way_back, is_forwarded, shadowed};

use self::backoff::Backoff;
use self::events::{Event, Events};
use self::installed::Installed;
use self::interfaces::Interfaces;
use crate::virtual_ip::error::Error;

/// The routes and rules of this machine, by group.
#[derive(Debug)]
pub struct Gateway {
    kernel: Kernel,
    events: Events,
    interfaces: Interfaces,
    /// When the interfaces are listed again, as that has failed.
    listing: Backoff,
    /// One for each group that there can be.
    groups: Vec<Group>,
}

#[derive(Debug)]
struct Group {
    wanted: Vec<Entry>,
    installed: Installed,
    /// Why something that was installed cannot be put back, and since when.
    lost: Option<(Fault, Instant)>,
    /// Why the group still has its old entries in place of the wanted ones.
    unchanged: Option<Fault>,
    repair: Backoff,
    change: Backoff,
}

impl Group {
    fn new() -> Self {
        Self {
            wanted: Vec::new(),
            installed: Installed::default(),
            lost: None,
            unchanged: None,
            // Who flushes a table wants to see it empty before they go on.
            repair: Backoff::new(10, 1000),
            change: Backoff::new(200, 10_000),
        }
    }

    fn set_timers(&mut self, now: Instant) {
        let is_suspect = self.installed.is_suspect();
        self.lost.take_if(|_| !is_suspect);
        self.repair.set(is_suspect, now);
        self.change.set(self.unchanged.is_some(), now);
    }
}

impl Gateway {
    /// Opens the sockets; no group has entries yet.
    pub fn open() -> Result<Self, Error> {
        Ok(Self {
            kernel: Kernel::open()?,
            events: Events::open()?,
            interfaces: Interfaces::default(),
            listing: Backoff::new(10, 1000),
            groups: (0..MAX_GROUPS).map(|_| Group::new()).collect(),
        })
    }

    /// Deletes what an earlier start has left, and returns how many entries that were.
    pub fn remove_leftovers(&mut self) -> Result<usize, Error> {
        self.kernel.remove_leftovers()
    }

    /// Returns the entries that a group has by the settings.
    pub fn wanted(&self, id: GroupId) -> &[Entry] {
        &self.groups[id.index()].wanted
    }

    /// Returns the entries of a group that may be in the kernel.
    pub fn installed(&self, id: GroupId) -> impl Iterator<Item = &Entry> {
        self.groups[id.index()].installed.entries()
    }

    /// Sets the entries of groups; those that are held get them by [`change`](Self::change).
    pub fn set_wanted(&mut self, groups: &[(GroupId, &[Entry])], now: Instant) {
        for (id, entries) in groups {
            self.groups[id.index()].wanted = entries.to_vec();
        }
        let all = self.groups.iter().flat_map(|it| it.wanted.iter().chain(it.installed.entries()));
        let all: Vec<&Entry> = all.collect();
        self.events.hear_of(&all);
        self.interfaces = Interfaces::named_by(&all);
        self.list_interfaces(now);
    }

    /// Installs the entries of a group that starts: all of them, or none that were not there.
    pub fn install(&mut self, id: GroupId) -> Result<(), Fault> {
        let group = &mut self.groups[id.index()];
        group.unchanged = None;
        group.installed.change(&group.wanted, &mut self.kernel, &self.interfaces)
    }

    /// Has a held group go from its old entries to the wanted ones. If that fails, it keeps the old
    /// ones, and it is tried again.
    pub fn change(&mut self, id: GroupId, now: Instant) {
        let fault = self.install(id).err();
        let group = &mut self.groups[id.index()];
        group.unchanged = fault;
        group.set_timers(now);
    }

    /// Deletes the entries of a group. After a fault the rest has been tried all the same.
    pub fn remove(&mut self, id: GroupId) -> Result<(), Fault> {
        let group = &mut self.groups[id.index()];
        let outcome = group.installed.remove_if(|_| true, &mut self.kernel);
        let (wanted, installed) = (std::mem::take(&mut group.wanted), &mut group.installed);
        *group = Group { wanted, installed: std::mem::take(installed), ..Group::new() };
        outcome
    }

    /// Takes in the notifications that the descriptor tells of.
    pub fn handle_readable(&mut self, now: Instant) {
        for event in self.events.read() {
            match &event {
                Event::Link(interface) => self.interfaces.update(interface),
                Event::LinkDeleted(index) => self.interfaces.remove(*index),
                // By then the older notifications have been read.
                Event::Overrun => self.listing.set(true, now),
                _ => {}
            }
            self.groups.iter_mut().for_each(|group| group.installed.handle_event(&event));
        }
        self.groups.iter_mut().for_each(|group| group.set_timers(now));
    }

    /// Does what is due for the groups that `may_install`, and returns what it has put back.
    pub fn handle_timeout(
        &mut self,
        may_install: impl Fn(GroupId) -> bool,
        now: Instant,
    ) -> Vec<(GroupId, Vec<Entry>)> {
        if self.listing.expire(now) {
            self.list_interfaces(now);
        }
        let mut all = Vec::new();
        for id in GroupId::all() {
            if self.groups[id.index()].change.expire(now) && may_install(id) {
                self.change(id, now);
            }
            let group = &mut self.groups[id.index()];
            if group.repair.expire(now) && may_install(id) {
                let mut restored = Vec::new();
                let outcome =
                    group.installed.repair(&mut self.kernel, &self.interfaces, &mut restored);
                let since = group.lost.as_ref().map_or(now, |(_, since)| *since);
                group.lost = outcome.err().map(|fault| (fault, since));
                all.extend((!restored.is_empty()).then_some((id, restored)));
            }
            group.set_timers(now);
        }
        all
    }

    /// Returns when [`handle_timeout`](Self::handle_timeout) has work; never in a steady state.
    pub fn poll_timeout(&self) -> Option<Instant> {
        let timers = self.groups.iter().flat_map(|group| [&group.repair, &group.change]);
        timers.chain([&self.listing]).filter_map(Backoff::due).min()
    }

    /// Returns the first route of a group whose interface is missing or has no carrier.
    pub fn interface_fault(&self, id: GroupId) -> Option<Fault> {
        // A change that cannot be made must not send away a group that works.
        let group = &self.groups[id.index()];
        let fault = |entry| self.interfaces.fault(entry);
        match group.unchanged {
            Some(_) => group.installed.entries().find_map(fault),
            None => group.wanted.iter().find_map(fault),
        }
    }

    /// Returns whether the interfaces of a group's routes take routes, with or without a carrier.
    pub fn are_interfaces_up(&self, id: GroupId) -> bool {
        let mut interfaces = self.wanted(id).iter().map(|entry| self.interfaces.of(entry));
        interfaces.all(|found| found.is_ok_and(|it| it.is_none_or(|it| it.up)))
    }

    /// Returns why an entry of a held group cannot be put back, and since when.
    pub fn lost(&self, id: GroupId) -> Option<&(Fault, Instant)> {
        self.groups[id.index()].lost.as_ref()
    }

    /// Returns why a held group still has its old entries.
    pub fn unchanged(&self, id: GroupId) -> Option<&Fault> {
        self.groups[id.index()].unchanged.as_ref()
    }

    fn list_interfaces(&mut self, now: Instant) {
        if !self.interfaces.is_empty() {
            let listed = self.kernel.interfaces().map(|all| self.interfaces.set_all(all));
            self.listing.set(listed.is_err(), now);
        }
    }
}

impl AsFd for Gateway {
    /// Returns a descriptor that is readable when [`Gateway::handle_readable`] has work.
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.events.as_fd()
    }
}

#[cfg(test)]
mod tests;
