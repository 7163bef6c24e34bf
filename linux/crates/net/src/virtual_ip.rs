//! Service addresses: acquired, defended, and released so that two machines never answer for one.
//!
//! [`Addresses`] does everything that the decision thread needs for an address. It installs and
//! deletes addresses by [`netlink`], announces them by ARP and neighbour discovery, and watches for
//! other machines that claim one and for adapters that disappear. It also keeps the [`lease`]: the
//! kernel silences an address on time even if this process is dead.
//!
//! Nothing here waits. One descriptor tells when there is something to read:
//!
//! ```no_run
//! use lifesign_net::virtual_ip::{Addresses, ServiceAddress, lease::EnforcerChoice};
//! use lifesign_os::clock;
//! use lifesign_core::time::Duration;
//!
//! let ip = [10, 77, 0, 100].into();
//! let service = ServiceAddress { ip, prefix: 24, adapter: String::new() };
//! let mut addresses = Addresses::open(&[vec![service]], EnforcerChoice::Auto)?;
//! addresses.remove_leftovers()?; // before the first frame to a peer
//! let deadline = clock::now() + Duration::from_millis(25);
//! addresses.acquire(0, deadline, clock::now())?;
//! // Readable: handle_readable. Due: handle_timeout. After each: poll_event, poll_timeout.
//! addresses.renew(0, deadline + Duration::from_millis(5), clock::now())?;
//! addresses.release(0)?;
//! # Ok::<(), lifesign_net::virtual_ip::error::Error>(())
//! ```

pub mod arp;
pub mod asking;
mod attachment;
mod attachment_thread;
mod bpf;
mod challenge;
mod change;
pub mod conflict_detection;
mod conntrack;
pub mod counters;
mod due;
pub mod error;
pub mod event;
mod footprint;
mod group_interfaces;
#[cfg(test)]
mod handover;
mod host;
pub mod inquiry;
mod interface;
pub mod interface_choice;
pub mod interface_set;
mod ipv4_settings;
pub mod lease;
pub mod mac;
mod macvlan;
#[cfg(test)]
mod many;
pub(crate) mod message;
pub mod monitor;
mod nat_thread;
pub mod ndp;
mod neighbour;
pub mod neighbour_questions;
pub mod netlink;
mod nftables;
pub(crate) mod packet;
pub mod place;
mod programs;
mod refresh;
mod refresher;
mod released;
mod renewal;
pub mod route;
pub mod routing;
mod slot;
mod source_routing;
mod subject;
mod subnet_route;
pub mod take_down;
#[cfg(test)]
pub(crate) mod under_test;
mod upkeep;
mod vmac;
mod wire;

use std::collections::VecDeque;
use std::net::IpAddr;

use lifesign_core::time::{Duration, Instant};

pub use self::change::StagedChange;
pub use self::counters::{Counters, MAX_ADDRESSES, Taken};
pub use self::group_interfaces::GroupInterfaces;
pub use self::interface_choice::AdapterStatus;
pub use self::interface_set::NetworkAdapters;
pub use self::mac::MacPlan;
pub use self::nat_thread::AbsentTables;
pub use self::neighbour_questions::Learned;
pub use self::place::ServiceAddress;
#[doc(hidden)]
pub use self::take_down::TakeDown;

use lifesign_os::clock;

use self::error::Error;
use self::event::AddressEvent;
use self::interface_set::AdapterSet;
use self::lease::{EnforcerChoice, Lease, Leftover};
use self::monitor::Change;
use self::netlink::{Adapter, Installed, Netlink};
use self::nftables::arp_filter::ArpFilter;
use self::refresher::Refresher;
use self::slot::Slot;
use self::source_routing::SourceRouting;
use self::subject::Subject;
use self::upkeep::Upkeep;
use self::vmac::VirtualMacs;
use self::wire::Wires;

pub use self::footprint::is_link_local;
pub(crate) use self::message::Writer;
pub use self::place::Place;
pub use self::place::same_subnet;

/// The service addresses of this machine, by group.
#[derive(Debug)]
pub struct Addresses {
    netlink: Netlink,
    lease: Lease,
    wires: Wires,
    adapters: Vec<Adapter>,
    slots: Vec<Slot>,
    groups: Vec<Vec<usize>>,
    /// The adapters that may have service addresses, on which the lease is known to be in force.
    guarded: Vec<u32>,
    /// The hardware addresses of groups, where they may have some.
    vmacs: Option<VirtualMacs>,
    events: VecDeque<AddressEvent>,
    counters: Counters,
    /// The networks with their adapters.
    adapter_sets: Vec<AdapterSet>,
    /// By which adapters ARP may speak for addresses on networks of several, where the kernel has
    /// packet filters.
    arp_filter: Option<ArpFilter>,
    /// What leads what speaks from the addresses.
    source_routing: SourceRouting,
    refresher: Refresher,
    upkeep: Upkeep,
    /// The places in the lease that were renewed last. Kept so that a heartbeat allocates nothing.
    renewed: Vec<usize>,
}

impl Addresses {
    /// Finds the adapters of all addresses and puts the lease in place, every address closed.
    ///
    /// Group `n` has the addresses `groups[n]`. An adapter that is missing may come later. Those on
    /// one of `networks` sit on the first adapter for their origin to begin with. With `macs`, call
    /// [`prepare_macs`](Self::prepare_macs) before anything is acquired.
    ///
    /// # Errors
    /// [`Error::NoEnforcer`], [`Error::TooMany`], [`Error::Call`].
    pub fn open_on(
        groups: &[Vec<ServiceAddress>],
        networks: &[NetworkAdapters],
        macs: Option<&MacPlan>,
        choice: EnforcerChoice,
    ) -> Result<Self, Error> {
        let count = groups.iter().map(Vec::len).sum();
        if count > MAX_ADDRESSES {
            return Err(Error::TooMany { count });
        }
        // Before the first listing, so that nothing happens between it and the first event.
        let (wires, mut netlink) = (Wires::open()?, Netlink::open()?);
        let (mut slots, members) = slot::all(groups);
        let (adapters, installed) = (netlink.adapters()?, netlink.addresses()?);
        let services: Vec<IpAddr> = slots.iter().map(|slot| slot.service.ip).collect();
        let adapter_sets = AdapterSet::all(networks, &adapters);
        for slot in &mut slots {
            slot.find(&adapter_sets, &services, &adapters, &installed);
        }
        let mut indices: Vec<u32> = slots.iter().filter_map(Slot::index).collect();
        indices.extend(adapter_sets.iter().flat_map(|set| set.indices.iter().flatten()));
        indices.sort_unstable();
        indices.dedup();
        let vmacs = macs.map(|plan| VirtualMacs::new(plan, slots.len()));
        let mut subjects: Vec<Subject> = slots.iter().map(|slot| slot.subject(macs)).collect();
        subjects.extend(vmacs.iter().flat_map(VirtualMacs::macs).map(Subject::Mac));
        let lease = Lease::open(&subjects, &leftovers(&slots, &installed), &indices, choice)?;
        let refresher = Refresher::new(lease.enforcer(), members.len())?;
        if let Some(port) = refresher.port() {
            wires.ignore_addresses_from(port);
        }
        let mut addresses = Self {
            netlink,
            lease,
            wires,
            adapters,
            slots,
            groups: members,
            guarded: indices.clone(),
            vmacs,
            events: VecDeque::new(),
            counters: Counters::default(),
            adapter_sets,
            arp_filter: None,
            source_routing: SourceRouting::new(macs),
            refresher,
            upkeep: Upkeep::default(),
            renewed: Vec::new(),
        };
        addresses.hear_routes()?;
        for index in indices {
            let (asked, macs) = (addresses.asked_on(index), addresses.group_macs());
            addresses.wires.connect(index, &services, &asked, &macs)?;
        }
        addresses.keep_own_macs();
        addresses.note_host(&installed);
        addresses.find_adapters();
        Ok(addresses)
    }

    /// Starts asking on the wire whether anyone has the addresses of `group`, for `window`.
    ///
    /// [`AddressEvent::Conflict`] or [`AddressEvent::Free`] tells what came of it.
    ///
    /// # Errors
    /// [`Error::NoGroup`], or [`Error::NoAdapter`] where an address has none now.
    pub fn probe(&mut self, group: usize, window: Duration, now: Instant) -> Result<(), Error> {
        let members = self.members(group)?;
        for slot in &members {
            self.place_of(*slot)?;
        }
        for slot in members {
            if let Some(slot) = self.slots.get_mut(slot) {
                slot.detection.probe(window.as_micros(), now.as_micros());
            }
        }
        self.handle_timeout(now);
        Ok(())
    }

    /// Takes the addresses of `group`: opens their lease until `deadline`, installs and announces.
    ///
    /// Also for a group that is held already, after its adapter came back.
    ///
    /// # Errors
    /// [`Error::NoGroup`], [`Error::NoAdapter`], [`Error::TooShort`], [`Error::Call`]. Nothing is
    /// taken then: what was begun is undone.
    pub fn acquire(
        &mut self,
        group: usize,
        deadline: Instant,
        now: Instant,
    ) -> Result<Taken, Error> {
        let mut members = self.members(group)?;
        let is_enforced = |slot: &Slot| self.lease.is_enforced(slot.subject);
        members.retain(|at| self.slots.get(*at).is_some_and(is_enforced));
        members.iter().try_for_each(|slot| self.place_of(*slot).map(drop))?;
        let is_held =
            members.iter().any(|at| self.slots.get(*at).is_some_and(|it| it.is_installed));
        let start = clock::now();
        self.start_threads()?;
        self.locate(group)?;
        self.lease.grant(&self.leased(group)?, deadline.as_micros(), now.as_micros())?;
        let leased = clock::now();
        if let Err(error) = self.raise(group).and_then(|()| self.route_by_source(group)) {
            // What cannot be undone as well is closed at least, and runs out.
            let _ = self.release(group);
            return Err(error);
        }
        for slot in &members {
            if let Err(error) = self.install(*slot, deadline, now) {
                let _ = self.release(group);
                return Err(error);
            }
        }
        self.end_challenges(&members);
        let installed = clock::now();
        let routers = self.routers_among(&members);
        if !is_held {
            self.join(group);
            // What was said before this moment was said by the member that had them.
            self.hear(now);
        }
        for slot in members {
            if let Some(slot) = self.slots.get_mut(slot) {
                let index = slot.seat_index();
                slot.detection.speak_as_router(index.is_some_and(|it| routers.contains(&it)));
                slot.detection.announce(now.as_micros());
                slot.detection.speak_until(deadline.as_micros());
                slot.is_to_ask = true;
                self.counters.frames_unsent += slot.speak(&self.wires, now.as_micros()).0;
            }
        }
        let announce = clock::now().since(installed);
        // Clients wait for the announcement, and these can be done while it is on its way.
        self.keep_subnet_routes();
        self.lease.note_installed();
        self.refresher.follow_installed(group, deadline);
        Ok(Taken { lease: leased.since(start), install: installed.since(leased), announce })
    }

    /// Gives up the addresses of `group`: closes their lease, deletes them and looks again.
    ///
    /// # Errors
    /// [`Error::NotGone`] naming an address that is still installed, [`Error::NoGroup`],
    /// [`Error::Call`]. Every step is tried, whatever the ones before returned.
    pub fn release(&mut self, group: usize) -> Result<(), Error> {
        let members = self.members(group)?;
        // Before the kernel takes leave of anybody in the name of the addresses.
        let switched = self.switch_off(group);
        let closed = self.lease.revoke(&self.leased(group)?);
        let deleted = self.uninstall(&members);
        self.wires.leave(group);
        self.keep_subnet_routes();
        let put_back = self.put_back(group);
        deleted?;
        let vacated = self.lease.vacate(&self.leased(group)?);
        let unled = self.unlead(group);
        closed.and(vacated).and(switched).and(put_back).and(unled)
    }

    /// Deletes the addresses in `slots`, and looks whether they are gone.
    fn uninstall(&mut self, slots: &[usize]) -> Result<(), Error> {
        let mut services = Vec::new();
        for slot in slots {
            if let Some(slot) = self.slots.get_mut(*slot) {
                services.push(slot.footprint());
                slot.fall_silent();
                slot.challenger = None;
            }
        }
        let is_ours = |address: &Installed| services.iter().any(|it| it.covers(address));
        self.refresher.forget(|life| is_ours(&life.address));
        let deleted = take_down::delete_all(&mut self.netlink, &services);
        self.lease.note_deleted(services.iter().map(|service| service.ip).collect());
        match self.netlink.addresses()?.into_iter().find(is_ours) {
            Some(left) => Err(deleted.err().unwrap_or(Error::NotGone { ip: left.ip })),
            None => Ok(()),
        }
    }

    /// Starts the threads that make the requests which may wait. That is left until they are
    /// needed, since a process may be forked after [`open_on`](Self::open_on).
    fn start_threads(&mut self) -> Result<(), Error> {
        self.lease.start_threads().and_then(|()| self.refresher.start())
    }

    /// Takes in everything that the descriptor of [`AsFd`](std::os::fd::AsFd) tells of.
    ///
    /// Returns whether the machine's adapters or addresses have changed. Neighbours who speak make
    /// the descriptor readable as well, as often as they like.
    pub fn handle_readable(&mut self, now: Instant) -> bool {
        let (mut is_news, mut is_stale) = (false, false);
        let (mut is_suspect, mut has_moved, mut is_touched) = (false, false, false);
        for change in self.wires.changes(&mut self.counters.failures) {
            is_news = true;
            match change {
                Change::Adapter(adapter) => {
                    if !adapter.up {
                        self.source_routing.lose(adapter.index);
                    }
                    is_suspect |= self.slots.iter().any(|slot| slot.lacks_front(&adapter));
                    has_moved |= self.is_seat(adapter.index);
                    is_stale |= self.handle_adapter(adapter);
                }
                Change::AdapterGone(adapter) => {
                    self.source_routing.lose(adapter.index);
                    is_suspect |= self.is_front(adapter.index);
                    self.handle_adapter_gone(adapter.index);
                }
                Change::Address(address) => {
                    is_stale |= self.is_awaited_subnet(address);
                    is_touched |= self.is_touched_by(address, true);
                }
                Change::AddressGone(address) => {
                    is_suspect |= self.slots.iter().any(|slot| slot.is_at(address));
                    has_moved |= self.is_seat(address.index);
                    is_touched |= self.is_touched_by(address, false);
                }
                Change::Routes => self.source_routing.note_change(now),
                Change::Lost => {
                    self.source_routing.note_change(now);
                    (is_stale, is_suspect, is_touched) = (true, true, true);
                }
            }
        }
        if has_moved {
            // IPv4 routes go without an event when their interface goes down or loses its address.
            self.keep_source_routes(now);
        }
        if is_stale {
            self.look_for_adapters();
        }
        if is_touched {
            self.counters.failures += u64::from(self.look_at_host().is_err());
        }
        if is_suspect {
            self.upkeep.suspect(now);
        }
        if has_moved {
            // Some went with an adapter that was switched off, or with the host's last address.
            self.keep_subnet_routes();
        }
        self.hear(now);
        is_news
    }

    /// Whether an address is held on an adapter.
    fn is_seat(&self, index: u32) -> bool {
        self.slots.iter().any(|slot| slot.is_installed && slot.seat_index() == Some(index))
    }

    /// Returns the next event.
    pub fn poll_event(&mut self) -> Option<AddressEvent> {
        self.events.pop_front()
    }
}

/// Returns the addresses among those `installed` that an earlier life has left.
fn leftovers(slots: &[Slot], installed: &[Installed]) -> Vec<Leftover> {
    let left = |slot: &Slot| {
        let address = installed.iter().find(|address| slot.footprint().covers(address))?;
        Some(Leftover { place: slot.subject, interface: address.index })
    };
    slots.iter().filter_map(left).collect()
}
