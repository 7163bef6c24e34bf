//! Events of service addresses and their adapters, and what leads to them.

use std::net::IpAddr;

use lifesign_core::time::Instant;
use lifesign_os::clock;

use super::conflict_detection::{Outcome, subjects};
use super::interface_set::AdapterSet;
use super::neighbour_questions::Learned;
use super::netlink::{Adapter, Installed};
use super::place::{Place, ServiceAddress, same_subnet};
use super::vmac::Sent;
use super::{Addresses, Error, MAX_ADDRESSES};

/// News about a service address or its adapter.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum AddressEvent {
    /// The adapter of addresses went, and they with it.
    AdapterLost {
        /// Its name.
        adapter: String,
        /// The groups with an address on it.
        groups: Vec<usize>,
    },
    /// The adapter of addresses came; a group that is held is to be acquired anew.
    AdapterBack {
        /// Its name.
        adapter: String,
        /// The groups with an address on it.
        groups: Vec<usize>,
    },
    /// An adapter came that the lease or the frames of the addresses do not work on.
    AdapterUnusable {
        /// Its name.
        adapter: String,
        /// Why.
        reason: Error,
    },
    /// The lease cannot be put in force on an interface that has no service addresses.
    #[non_exhaustive]
    Unguarded {
        /// Its name.
        interface: String,
        /// Why.
        reason: Error,
    },
    /// That is over: the lease is in force there, or the interface has gone.
    #[non_exhaustive]
    Guarded {
        /// Its name.
        interface: String,
    },
    /// The host has NAT, and the table that keeps it from speaking for the addresses of another
    /// holder cannot be installed.
    #[non_exhaustive]
    NatUnguarded {
        /// Why.
        reason: Error,
    },
    /// That is over.
    NatGuarded,
    /// Somebody else has installed an address that is not held here, and it has been deleted.
    #[non_exhaustive]
    StrayDeleted {
        /// Its group.
        group: usize,
        /// The address.
        ip: IpAddr,
    },
    /// An adapter has another name; its addresses stay.
    Renamed {
        /// The name it had.
        from: String,
        /// The name it has.
        to: String,
    },
    /// An adapter carries no frames.
    CarrierLost {
        /// Its name.
        adapter: String,
        /// The groups with an address on it.
        groups: Vec<usize>,
    },
    /// An adapter carries frames again.
    CarrierBack {
        /// Its name.
        adapter: String,
        /// The groups with an address on it.
        groups: Vec<usize>,
    },
    /// Someone else deleted addresses that are held; their group may be acquired anew.
    AddressRemoved {
        /// Their group.
        group: usize,
        /// The first of them.
        ip: IpAddr,
    },
    /// Someone else took the hardware address of a group that is held from its adapter, or switched
    /// that off; the group may be acquired anew.
    MacRemoved {
        /// Its group.
        group: usize,
    },
    /// Another machine has an address that is held or probed for.
    Conflict {
        /// Its group.
        group: usize,
        /// The address.
        ip: IpAddr,
        /// The hardware address of the other.
        mac: [u8; 6],
    },
    /// Another machine sends from the hardware address of a group that is held or probed for.
    MacConflict {
        /// Its group.
        group: usize,
        /// The hardware address.
        mac: [u8; 6],
    },
    /// A probe is over and nobody has the addresses of a group.
    Free {
        /// The group.
        group: usize,
    },
    /// So many neighbours have answered to an address.
    NeighboursLearned {
        /// Its group.
        group: usize,
        /// The address.
        ip: IpAddr,
        /// The counts.
        learned: Learned,
    },
}

impl Addresses {
    /// Takes in what an adapter is like; true where one of ours may be new.
    pub(super) fn handle_adapter(&mut self, adapter: Adapter) -> bool {
        let groups = self.groups_on(adapter.index);
        let Some(known) = self.adapters.iter_mut().find(|known| known.index == adapter.index)
        else {
            let is_awaited = self.is_awaited(&adapter.name);
            self.adapters.push(adapter);
            self.keep_own_macs();
            return is_awaited;
        };
        let before = std::mem::replace(known, adapter.clone());
        if before.mac != adapter.mac {
            self.keep_own_macs();
        }
        if before.name != adapter.name {
            let outcome = self.follow_name(adapter.index);
            self.counters.failures += u64::from(outcome.is_err());
        }
        if !groups.is_empty() {
            for slot in &mut self.slots {
                if let Some(place) = &mut slot.place
                    && place.index == adapter.index
                {
                    place.mac = adapter.mac;
                    place.name.clone_from(&adapter.name);
                    if before.mac != adapter.mac && slot.is_installed {
                        // A bridge or a bond has taken that of another port: neighbours have the
                        // old.
                        slot.detection.announce(clock::now().as_micros());
                        slot.is_to_ask = true;
                    }
                }
            }
            let name = adapter.name.clone();
            if before.carrier && !adapter.carrier {
                self.tell(AddressEvent::CarrierLost { adapter: name, groups });
            } else if !before.carrier && adapter.carrier {
                self.tell(AddressEvent::CarrierBack { adapter: name, groups });
            }
            if before.name != adapter.name {
                self.tell(AddressEvent::Renamed { from: before.name, to: adapter.name });
            }
            return false;
        }
        self.is_awaited(&adapter.name)
    }

    /// Whether an address or a network waits for an adapter of this name.
    fn is_awaited(&self, name: &str) -> bool {
        let lacks = |set: &AdapterSet| {
            let mut adapters = set.plan.adapters.iter().zip(&set.indices);
            adapters.any(|(known, index)| known == name && index.is_none())
        };
        self.slots.iter().any(|slot| slot.place.is_none() && slot.service.adapter == name)
            || self.adapter_sets.iter().any(lacks)
    }

    /// Whether an address waits for an adapter in the subnet of this one.
    pub(super) fn is_awaited_subnet(&self, own: Installed) -> bool {
        let mut homeless = self.slots.iter().filter(|slot| slot.place.is_none());
        homeless.any(|slot| same_subnet(own.ip, slot.service.ip, own.prefix))
    }

    /// Has the tables follow an adapter that they know by its name.
    fn follow_name(&mut self, index: u32) -> Result<(), Error> {
        for slot in self.slots.iter().filter(|it| it.is_installed && it.seat_index() == Some(index))
        {
            self.lease.locate(slot.subject, slot.index().unwrap_or(index), index);
        }
        self.arp_filter.as_mut().map_or(Ok(()), |filter| filter.rename(index))?;
        if self.guarded.contains(&index) { self.lease.guard_adapter(index) } else { Ok(()) }
    }

    /// Forgets an adapter that went.
    pub(super) fn handle_adapter_gone(&mut self, index: u32) {
        let groups = self.groups_on(index);
        self.guarded.retain(|guarded| *guarded != index);
        self.leave_seat(index);
        self.wires.disconnect(index);
        self.forget_front(index);
        let gone = self.adapters.extract_if(.., |adapter| adapter.index == index).last();
        self.keep_own_macs();
        if !groups.is_empty() {
            self.refresher.forget(|life| life.address.index == index);
        }
        for slot in self.slots.iter_mut().filter(|slot| slot.index() == Some(index)) {
            slot.fall_silent();
            slot.place = None;
        }
        if let Some(adapter) = gone
            && !groups.is_empty()
        {
            self.tell(AddressEvent::AdapterLost { adapter: adapter.name, groups });
        }
    }

    /// Lists adapters anew, tells what changed, and finds places for addresses that have none.
    pub(super) fn look_for_adapters(&mut self) {
        let (Ok(adapters), Ok(installed)) = (self.netlink.adapters(), self.netlink.addresses())
        else {
            self.counters.failures += 1;
            return;
        };
        let known: Vec<u32> = self.adapters.iter().map(|adapter| adapter.index).collect();
        for index in known {
            if !adapters.iter().any(|adapter| adapter.index == index) {
                self.handle_adapter_gone(index);
            }
        }
        for adapter in adapters {
            self.handle_adapter(adapter);
        }
        let services = self.services();
        let mut found = Vec::new();
        for slot in self.slots.iter_mut().filter(|slot| slot.place.is_none()) {
            let is_service = |ip| services.contains(&ip);
            slot.place = Place::find(&slot.service, &self.adapters, &installed, is_service);
            if let Some(place) = &slot.place
                && !found.iter().any(|known: &Place| known.index == place.index)
            {
                found.push(place.clone());
            }
        }
        for place in found {
            self.use_adapter(&place, &services);
        }
        self.find_adapters();
        self.note_host(&installed);
        self.counters.failures += u64::from(self.narrow_prefixes(&installed).is_err());
    }

    /// Puts the lease in force on an adapter that is to have service addresses.
    pub(super) fn guard(&mut self, index: u32) -> Result<(), Error> {
        if !self.guarded.contains(&index) {
            self.lease.guard_adapter(index)?;
            self.guarded.push(index);
            self.keep_own_macs();
        }
        Ok(())
    }

    /// Guards an adapter and listens on it; leaves its addresses without a place where that fails.
    fn use_adapter(&mut self, place: &Place, services: &[IpAddr]) {
        let macs = self.group_macs();
        let outcome = self
            .guard(place.index)
            .and_then(|()| {
                let asked = self.asked_on(place.index);
                self.wires.connect(place.index, services, &asked, &macs)
            })
            .and_then(|()| self.prepare_fronts_on(place.index));
        let (groups, adapter) = (self.groups_on(place.index), place.name.clone());
        match outcome {
            Ok(()) => self.tell(AddressEvent::AdapterBack { adapter, groups }),
            Err(reason) => {
                for slot in self.slots.iter_mut().filter(|slot| slot.index() == Some(place.index)) {
                    slot.place = None;
                }
                self.tell(AddressEvent::AdapterUnusable { adapter, reason });
            }
        }
    }

    /// Lists addresses anew, tells of which groups some that are held are gone, and whether one is.
    pub(super) fn look_for_addresses(&mut self) -> bool {
        let Ok(installed) = self.netlink.addresses() else {
            self.counters.failures += 1;
            return false;
        };
        let mut removed = Vec::new();
        for slot in self.slots.iter_mut().filter(|slot| slot.is_installed) {
            if !installed.iter().any(|address| slot.is_at(*address)) {
                self.refresher.forget(|life| slot.is_at(life.address));
                slot.fall_silent();
                // One of a group is enough: the group is acquired anew as a whole.
                if removed.last().is_none_or(|(group, _)| *group != slot.group) {
                    removed.push((slot.group, slot.service.ip));
                }
            }
        }
        let is_gone = !removed.is_empty();
        for (group, ip) in removed {
            self.tell(AddressEvent::AddressRemoved { group, ip });
        }
        is_gone
    }

    /// Takes in the frames that came before a probe, so that none is taken for its answer.
    pub(super) fn hear_before_probe(&mut self, now: Instant) {
        if self.slots.iter().any(|slot| slot.detection.is_about_to_probe()) {
            for _ in 0..BURSTS_OF_A_QUEUE {
                if !self.hear(now) {
                    break;
                }
            }
        }
    }

    /// Takes in frames, and returns whether more may wait.
    pub(super) fn hear(&mut self, now: Instant) -> bool {
        let own: Vec<[u8; 6]> = self.adapters.iter().filter_map(|adapter| adapter.mac).collect();
        // Who has a group's hardware address is this machine only while it holds the group.
        let moving = self.group_macs();
        let (mut outcomes, mut source_routing) = (Vec::new(), Vec::new());
        let (slots, adapter_sets) = (&mut self.slots, &mut self.adapter_sets);
        let trailer = self.wires.trailer();
        let has_more = self.wires.hear(|index, frame| {
            adapter_sets.iter_mut().for_each(|set| set.hear(index, frame, now));
            let is_source = |mac: &&[u8; 6]| frame.get(6..12) == Some(&mac[..]);
            let source = moving.iter().find(is_source);
            source_routing
                .extend(source.and_then(|mac| Some((index, *mac, Sent::of(frame, trailer)?))));
            let subjects = subjects(frame);
            for (at, slot) in slots.iter_mut().enumerate() {
                if subjects.contains(&Some(slot.service.ip)) && slot.hears(index) {
                    let is_held = slot.is_installed;
                    let is_own = |mac| own.contains(&mac) && (is_held || !moving.contains(&mac));
                    let outcome = slot.detection.handle_frame(frame, is_own, now.as_micros());
                    outcomes.extend(outcome.map(|outcome| (at, outcome)));
                }
            }
        });
        for (at, outcome) in outcomes {
            self.handle_outcome(at, Some(outcome), now);
        }
        for (index, mac, sent) in source_routing {
            self.handle_source(index, mac, sent, now);
        }
        has_more
    }

    /// Makes an event of what came of frames or time.
    pub(super) fn handle_outcome(&mut self, at: usize, outcome: Option<Outcome>, now: Instant) {
        let (Some(slot), Some(outcome)) = (self.slots.get(at), outcome) else { return };
        let (group, ip) = (slot.group, slot.service.ip);
        match outcome {
            Outcome::Conflict(mac) if slot.is_installed => {
                self.challenge((&[at], &[slot.subject]), mac, now);
            }
            Outcome::Conflict(mac) => {
                // One address in use is enough to know.
                for slot in self.slots.iter_mut().filter(|slot| slot.group == group) {
                    slot.detection.stop_probing();
                }
                self.tell(AddressEvent::Conflict { group, ip, mac });
            }
            Outcome::Free => {
                let mut members = self.slots.iter().filter(|slot| slot.group == group);
                if !members.any(|slot| slot.detection.is_probing()) {
                    self.tell(AddressEvent::Free { group });
                }
            }
            Outcome::Learned(learned) => {
                self.tell(AddressEvent::NeighboursLearned { group, ip, learned });
            }
        }
    }

    /// Keeps an event for [`poll_event`](Self::poll_event); the oldest goes where there are too
    /// many.
    pub(super) fn tell(&mut self, event: AddressEvent) {
        if self.events.len() == MAX_EVENTS {
            self.events.pop_front();
            self.counters.events_lost += 1;
        }
        self.events.push_back(event);
    }

    /// Returns the groups with an address on adapter `index`.
    pub(super) fn groups_on(&self, index: u32) -> Vec<usize> {
        let on_it = self.slots.iter().filter(|slot| slot.index() == Some(index));
        let mut groups: Vec<usize> = on_it.map(|slot| slot.group).collect();
        groups.dedup();
        groups
    }

    /// Returns whether every address of the group with this index has an adapter.
    #[must_use]
    pub fn is_placed(&self, group: usize) -> bool {
        self.slots.iter().all(|slot| slot.group != group || slot.place.is_some())
    }

    /// Returns every service address.
    pub(super) fn services(&self) -> Vec<IpAddr> {
        self.slots.iter().map(|slot| slot.service.ip).collect()
    }

    /// Returns the places of a group's addresses in `slots`.
    pub(super) fn members(&self, group: usize) -> Result<Vec<usize>, Error> {
        self.groups.get(group).cloned().ok_or(Error::NoGroup { group })
    }

    /// Returns where the address in a slot belongs.
    pub(super) fn place_of(&self, slot: usize) -> Result<Place, Error> {
        let slot = self.slots.get(slot).ok_or(Error::NoGroup { group: slot })?;
        let ServiceAddress { ip, adapter, .. } = &slot.service;
        slot.place.clone().ok_or_else(|| Error::NoAdapter { ip: *ip, adapter: adapter.clone() })
    }
}

/// The most events that wait to be taken.
const MAX_EVENTS: usize = 4 * MAX_ADDRESSES;
/// How many bursts empty the queue of a socket, unless a flood fills it again.
const BURSTS_OF_A_QUEUE: usize = 16;
