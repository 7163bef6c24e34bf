//! Which of a network's adapters has its service addresses.
//!
//! A network may have several adapters on this machine. The addresses that are at home on this node
//! are together on one of them. Those that were taken over from another node are together on one,
//! which may be a different one.
//!
//! The lease is in force on all of these adapters, and each adapter only answers for its own
//! addresses (`arp_ignore`). An address that moves is deleted from the old adapter before it is
//! added to the new one, so both never answer for it. An adapter that has just appeared is not
//! prepared yet; until then `nftables::arp_filter` keeps it from answering.

use std::net::IpAddr;

use lifesign_core::network::Origin;
use lifesign_core::time::{Duration, Instant};

use super::arp::{self, Mac};
use super::error::Error;
use super::event::AddressEvent;
use super::interface_set::AdapterSet;
use super::netlink::{Adapter, Installed};
use super::nftables::arp_filter::ArpFilter;
use super::place::Place;
use super::{Addresses, Slot, ndp, take_down};

/// How an adapter of a network is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AdapterStatus {
    /// Its name in the settings.
    pub name: String,
    /// Whether it is there and carries frames.
    pub carrier: bool,
    /// Whether it is there.
    pub is_there: bool,
    /// Whether a third station answers on it; `None` where none is asked, or not for long enough.
    pub answered: Option<bool>,
    /// When one last answered.
    pub answered_at: Option<Instant>,
}

impl AdapterStatus {
    /// Returns whether a third station answers, where nobody has been heard since `heard`: an
    /// answer from before says nothing of what has happened since.
    #[must_use]
    pub fn answered_since(&self, heard: Instant) -> Option<bool> {
        let is_newer = self.answered_at.is_some_and(|at| heard < at);
        self.answered.filter(|is_there| is_newer || !is_there)
    }
}

impl Addresses {
    /// Returns how each adapter of a network is.
    #[must_use]
    pub fn adapter_status(&self, network: usize, now: Instant) -> Vec<AdapterStatus> {
        let Some(set) = self.adapter_sets.get(network) else { return Vec::new() };
        let status = |(at, (name, index)): (usize, (&String, &Option<u32>))| {
            let adapter = index.and_then(|index| self.adapter(index));
            AdapterStatus {
                name: name.clone(),
                carrier: adapter.is_some_and(|adapter| adapter.carrier),
                is_there: adapter.is_some(),
                answered: set.is_answered(at, now),
                answered_at: set.answered.get(at).copied().flatten(),
            }
        };
        set.plan.adapters.iter().zip(&set.indices).enumerate().map(status).collect()
    }

    /// Lets the addresses of one origin on a network sit on the adapter with this place in its list
    /// from here on, and returns the groups that have lost one by that: they are to be acquired
    /// anew.
    ///
    /// # Errors
    /// [`Error::Call`] where an address cannot be deleted from the adapter where it is. It stays
    /// there, and so do those after it.
    pub fn choose_adapter(
        &mut self,
        network: usize,
        origin: Origin,
        at: usize,
    ) -> Result<Vec<usize>, Error> {
        let Some(set) = self.adapter_sets.get_mut(network) else { return Ok(Vec::new()) };
        let name = set.plan.adapters.get(at).cloned().unwrap_or_default();
        let index = set.indices.get(at).copied().flatten();
        let services: Vec<IpAddr> = set.services(origin).collect();
        let installed = self.netlink.addresses()?;
        let mut moved = Vec::new();
        for slot in 0..self.slots.len() {
            let Some(there) = self.slots.get(slot) else { continue };
            if !services.contains(&there.service.ip) || (index.is_some() && there.index() == index)
            {
                continue;
            }
            let (footprint, group) = (there.footprint(), there.group);
            if there.is_installed {
                moved.push(group);
                // Nothing is said from its hardware address there, whatever comes next.
                self.switch_off(group)?;
            }
            self.refresher.forget(|life| footprint.covers(&life.address));
            for address in installed.iter().filter(|address| footprint.covers(address)) {
                self.delete_if_there(*address, &installed)?;
            }
            let place = index.and_then(|index| self.place_at(index));
            if let Some(there) = self.slots.get_mut(slot) {
                there.fall_silent();
                there.service.adapter.clone_from(&name);
                there.place = place;
            }
        }
        if let Some(set) = self.adapter_sets.get_mut(network) {
            let own = set.plan.services.iter().zip(&mut set.places);
            own.filter(|((_, other), _)| *other == origin).for_each(|(_, place)| *place = at);
        }
        self.lease.know_homes(&self.slots);
        moved.dedup();
        Ok(moved)
    }

    /// Returns whether the addresses of an origin on a network sit on the adapter with this place
    /// in its list.
    #[must_use]
    pub fn is_chosen(&self, network: usize, origin: Origin, at: usize) -> bool {
        let Some(set) = self.adapter_sets.get(network) else { return true };
        set.services(origin).all(|ip| set.place(ip) == Some(at))
    }

    /// Returns the service addresses of an origin on a network, each with its group.
    #[must_use]
    pub fn services_on(&self, network: usize, origin: Origin) -> Vec<(usize, IpAddr)> {
        let set = self.adapter_sets.get(network);
        let own: Vec<IpAddr> = set.into_iter().flat_map(|it| it.services(origin)).collect();
        let slots = self.slots.iter().map(|slot| (slot.group, slot.service.ip));
        slots.filter(|(_, ip)| own.contains(ip)).collect()
    }

    /// Returns the name of an adapter of a network.
    #[must_use]
    pub fn adapter_name(&self, network: usize, at: usize) -> Option<&str> {
        self.adapter_sets.get(network)?.plan.adapters.get(at).map(String::as_str)
    }

    /// Deletes an address; what is gone with its adapter needs no deleting.
    fn delete_if_there(&mut self, address: Installed, all: &[Installed]) -> Result<(), Error> {
        match take_down::delete(&mut self.netlink, address, all) {
            Err(error) => {
                let left = self.netlink.addresses()?;
                if left.contains(&address) { Err(error) } else { Ok(()) }
            }
            Ok(()) => Ok(()),
        }
    }

    /// Returns the place of an address on an adapter.
    fn place_at(&self, index: u32) -> Option<Place> {
        self.adapter(index).map(Place::on)
    }

    /// Asks the third stations of a network on all of its adapters, if it is time.
    pub fn ask(&mut self, network: usize, now: Instant) {
        let Some(set) = self.adapter_sets.get(network).filter(|set| !set.plan.ask.is_empty())
        else {
            return;
        };
        let first = match set.asked {
            Some((_, last)) if now.since(last) < ASK_EVERY => return,
            Some((first, last)) if now.since(last) < ASK_EVERY.times(2) => first,
            Some(_) | None => now,
        };
        let numbers: Vec<u32> = set.indices.iter().copied().flatten().collect();
        let carrying = numbers.into_iter().filter_map(|index| self.adapter(index));
        let carrying: Vec<(u32, Mac)> = carrying
            .filter(|adapter| adapter.carrier)
            .filter_map(|adapter| Some((adapter.index, adapter.mac?)))
            .collect();
        for (index, mac) in carrying {
            for ip in &set.plan.ask {
                let sent = match ip {
                    IpAddr::V4(to) => self.wires.send(index, *ip, &arp::probe(mac, *to)),
                    IpAddr::V6(to) => self.wires.send(index, *ip, &ndp::probe(mac, *to)),
                };
                self.counters.frames_unsent += u64::from(sent.is_err());
            }
        }
        if let Some(set) = self.adapter_sets.get_mut(network) {
            set.asked = Some((first, now));
        }
    }

    /// Returns when the third stations of a network are asked next, if that goes on.
    #[must_use]
    pub fn next_question(&self, network: usize, now: Instant) -> Option<Instant> {
        let (_, last) = self.adapter_sets.get(network)?.asked?;
        Some(last + ASK_EVERY).filter(|due| now < *due)
    }

    /// Returns whether an address of a group sits on the adapter called `name`.
    #[must_use]
    pub fn is_on(&self, group: usize, name: &str) -> bool {
        let mut own = self.slots.iter().filter(|slot| slot.group == group);
        own.any(|slot| slot.place.as_ref().is_some_and(|place| place.name == name))
    }

    /// Finds the adapters of all networks, puts the lease in force on them and listens there.
    pub(super) fn find_adapters(&mut self) {
        self.bind_addresses();
        let (services, macs) = (self.services(), self.group_macs());
        let mut found = Vec::new();
        for set in &mut self.adapter_sets {
            set.find(&self.adapters);
            for index in set.indices.iter().flatten() {
                let adapter = self.adapters.iter().find(|adapter| adapter.index == *index);
                found.extend(adapter.cloned());
            }
        }
        if found.iter().any(|adapter| !self.is_settled(adapter.index)) {
            self.note_routers();
        }
        for adapter in found {
            let index = adapter.index;
            let is_new = !self.wires.has(index);
            let outcome = match self.guard(index) {
                Ok(()) if is_new => self
                    .wires
                    .connect(index, &services, &self.asked_on(index), &macs)
                    .and_then(|()| self.prepare_fronts_on(index)),
                other => other,
            };
            let outcome = outcome.and_then(|()| {
                let mut adapter_sets = self.adapter_sets.iter_mut();
                let own = adapter_sets.find(|set| set.indices.contains(&Some(index)));
                own.map_or(Ok(()), |set| set.ignore(&mut self.netlink, &adapter))
            });
            let outcome = outcome.and_then(|()| self.let_speak(index));
            if let Err(reason) = outcome {
                // An adapter on which the lease is not in force is none for an address.
                for at in self.adapter_sets.iter_mut().flat_map(|set| &mut set.indices) {
                    if *at == Some(index) {
                        *at = None;
                    }
                }
                self.tell(AddressEvent::AdapterUnusable { adapter: adapter.name, reason });
            }
        }
    }

    /// Whether an adapter of a network is known to answer for its own addresses alone.
    fn is_settled(&self, index: u32) -> bool {
        let mut adapter_sets = self.adapter_sets.iter();
        self.wires.has(index) && adapter_sets.any(|set| set.ignoring.iter().any(|it| it.0 == index))
    }

    /// Has ARP leave only by adapters that are prepared, which needs packet filters.
    fn bind_addresses(&mut self) {
        if self.arp_filter.is_none() {
            let shared = AdapterSet::shared(&self.adapter_sets);
            let is_shared = !shared.is_empty();
            self.arp_filter = ArpFilter::open(shared).ok();
            self.counters.failures += u64::from(is_shared && self.arp_filter.is_none());
        }
    }

    /// Lets ARP leave by an adapter, which is prepared.
    pub(super) fn let_speak(&mut self, index: u32) -> Result<(), Error> {
        self.arp_filter.as_mut().map_or(Ok(()), |arp_filter| arp_filter.allow(index))
    }

    /// Forgets an adapter that went.
    pub(super) fn leave_seat(&mut self, gone: u32) {
        let forgotten = self.arp_filter.as_mut().map(|arp_filter| arp_filter.forget(gone));
        self.counters.failures += u64::from(forgotten.is_some_and(|outcome| outcome.is_err()));
        for set in &mut self.adapter_sets {
            set.ignoring.retain(|(index, _)| *index != gone);
            let own = set.indices.iter_mut().zip(&mut set.answered);
            for (index, answered) in own.filter(|(index, _)| **index == Some(gone)) {
                (*index, *answered) = (None, None);
            }
        }
    }

    /// Returns whom adapter `index` is to hear besides.
    pub(super) fn asked_on(&self, index: u32) -> Vec<IpAddr> {
        let own = self.adapter_sets.iter().filter(|set| set.indices.contains(&Some(index)));
        own.flat_map(|set| set.plan.ask.iter().copied()).collect()
    }

    /// Returns the adapters that are to answer again as they did before.
    pub(super) fn ignoring(&self) -> Vec<(u32, u32)> {
        self.adapter_sets.iter().flat_map(|set| set.ignoring.iter().copied()).collect()
    }

    fn adapter(&self, index: u32) -> Option<&Adapter> {
        self.adapters.iter().find(|adapter| adapter.index == index)
    }
}

impl Slot {
    /// Finds its adapter: that of its network for it, if it is on one.
    pub(super) fn find(
        &mut self,
        adapter_sets: &[AdapterSet],
        services: &[IpAddr],
        adapters: &[Adapter],
        installed: &[Installed],
    ) {
        if let Some(set) = AdapterSet::of(adapter_sets, self.service.ip) {
            let place = set.place(self.service.ip).unwrap_or_default();
            self.service.adapter = set.plan.adapters.get(place).cloned().unwrap_or_default();
        }
        let is_service = |ip| services.contains(&ip);
        self.place = Place::find(&self.service, adapters, installed, is_service);
    }
}

/// How often third stations are asked while something is to be told.
const ASK_EVERY: Duration = Duration::from_millis(250);

#[cfg(test)]
mod tests;
