//! The hardware address of a group (virtual MAC) on this machine: prepared, raised and lowered with
//! the group.
//!
//! | | macvlan | adapter |
//! |-|---------|---------|
//! | prepared | an adapter upon each that the addresses may be on, switched off | nothing |
//! | raised | it is switched on | the original is noted, then replaced |
//! | lowered | it is switched off, before anything else | the original is put back |
//! | what a killed life left | the adapter is deleted | the original is put back |
//!
//! The lease is open before an address is raised. While it is closed no frame leaves from there,
//! so a machine that was frozen, or on which everything was killed, is silent until it is put
//! right.
//!
//! A port in hairpin mode, or a loop, *reflects* the holder's frames. Those that this process has
//! written have its [trailer](super::wire::Wires::trailer), but the kernel's have none. So once a
//! trailer has come back, only an announcement without it is another machine's.

mod forwarding;
mod leftover;

use lifesign_core::time::{Duration, Instant};
use lifesign_os::clock;
use nix::errno::Errno;

use super::arp::Mac;
use super::conflict_detection::answers_rehearsal;
use super::error::Error;
use super::event::AddressEvent;
use super::interface_set::AdapterSet;
use super::ipv4_settings::Ipv4Setting;
use super::mac::{GroupMac, MacOn, Mark};
use super::place::Place;
use super::{Addresses, MacPlan, Slot, arp, ndp};

pub(super) use self::leftover::clear;
use self::leftover::{restore, substitute};

/// The hardware addresses of all groups.
#[derive(Debug)]
pub(super) struct VirtualMacs {
    mark: Mark,
    vmacs: Vec<VirtualMac>,
    /// Whether what an earlier life left is gone, so that adapters may be made.
    is_cleared: bool,
    /// When switches are next reminded of them.
    remind_at: Instant,
}

/// The hardware address of a group.
#[derive(Debug)]
struct VirtualMac {
    group: usize,
    mac: GroupMac,
    /// Its place among what the lease is about.
    subject: usize,
    /// The adapters of its own, each with the one below it; one of them at most is switched on.
    made: Vec<(u32, u32)>,
    /// Whether its own adapter is switched on, or the adapter has it.
    is_raised: bool,
    /// From when on it is told that another machine sends from there.
    tell_from: Instant,
    /// Whether an own frame has come back since it was raised.
    is_reflected: bool,
}

/// What has come from the hardware address of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Sent {
    /// A frame that this process has written.
    Own,
    /// An announcement that it has not written.
    Announcement,
    /// Anything else.
    Other,
}

impl Sent {
    /// Returns what a frame is; `None` for an answer to a rehearsal.
    pub(super) fn of(frame: &[u8], trailer: Mac) -> Option<Self> {
        if answers_rehearsal(frame) {
            None
        } else if frame.windows(trailer.len()).any(|bytes| bytes == trailer) {
            Some(Self::Own)
        } else if arp::read(frame).is_some_and(|heard| heard.sender == heard.target)
            || ndp::read(frame).is_some_and(|heard| heard.is_advertisement)
        {
            Some(Self::Announcement)
        } else {
            Some(Self::Other)
        }
    }
}

impl VirtualMacs {
    /// Returns the addresses of a plan, none of them on any adapter; `subject` is the first place
    /// that the lease has for them.
    pub(super) fn new(plan: &MacPlan, subject: usize) -> Self {
        let macs = plan.groups.iter().enumerate().filter_map(|(group, mac)| Some((group, (*mac)?)));
        let vmac = |(at, (group, mac))| {
            let subject = subject + at;
            let (made, tell_from) = (Vec::new(), Instant::ZERO);
            VirtualMac {
                group,
                mac,
                subject,
                made,
                is_raised: false,
                tell_from,
                is_reflected: false,
            }
        };
        let vmacs = macs.enumerate().map(vmac).collect();
        Self { mark: Mark::new(plan.cluster), vmacs, is_cleared: false, remind_at: Instant::ZERO }
    }

    /// Returns the hardware addresses, in the order of the lease.
    pub(super) fn macs(&self) -> impl Iterator<Item = Mac> {
        self.vmacs.iter().map(|vmac| vmac.mac.address)
    }

    /// Whether one of them is to be on an adapter of its own.
    pub(super) fn has_macvlan(&self) -> bool {
        self.vmacs.iter().any(|vmac| vmac.mac.on == MacOn::Macvlan)
    }

    /// Returns where the lease has the hardware address of a group, if it has one.
    pub(super) fn subject(&self, group: usize) -> Option<usize> {
        self.of(group).map(|vmac| vmac.subject)
    }

    fn of(&self, group: usize) -> Option<&VirtualMac> {
        self.vmacs.iter().find(|vmac| vmac.group == group)
    }

    fn of_mut(&mut self, group: usize) -> Option<&mut VirtualMac> {
        self.vmacs.iter_mut().find(|vmac| vmac.group == group)
    }
}

impl Addresses {
    /// Removes what an earlier life left of hardware addresses, and returns what that was; then
    /// makes the adapters that groups will need, switched off.
    ///
    /// To be called before the first frame to a peer, after
    /// [`remove_leftovers`](Self::remove_leftovers).
    ///
    /// # Errors
    /// [`Error::Call`]; [`Error::Apart`], [`Error::TwoMacs`] where addresses cannot be served.
    pub fn prepare_macs(&mut self) -> Result<Vec<String>, Error> {
        let Some(vmacs) = &self.vmacs else { return Ok(Vec::new()) };
        let mark = vmacs.mark;
        let groups: Vec<usize> = vmacs.vmacs.iter().map(|vmac| vmac.group).collect();
        let removed = clear(&mut self.netlink, mark)?;
        self.vmacs.iter_mut().for_each(|vmacs| vmacs.is_cleared = true);
        if !removed.is_empty() {
            self.look_for_adapters();
        }
        for group in groups {
            if self.is_placed(group) {
                self.prepare_front(group)?;
            }
        }
        Ok(removed)
    }

    /// Prepares the hardware address of `group`, if it has one, on the adapter of its addresses.
    pub(super) fn prepare_front(&mut self, group: usize) -> Result<(), Error> {
        let Some(base) = self.base_of(group)? else { return Ok(()) };
        let Some(vmacs) = &mut self.vmacs else { return Ok(()) };
        let mark = vmacs.mark;
        let others = vmacs.vmacs.iter().filter(|vmac| vmac.group != group);
        let mut rivals = others.filter(|vmac| vmac.mac.on == MacOn::Adapter);
        let (slots, mine) = (&self.slots, vmacs.of(group).map(|vmac| vmac.mac));
        let is_rival = |vmac: &VirtualMac| {
            slots.iter().any(|slot| slot.group == vmac.group && slot.index() == Some(base.index))
        };
        let Some(mac) = mine else { return Ok(()) };
        if mac.on == MacOn::Adapter {
            return match rivals.any(is_rival) {
                true => Err(Error::TwoMacs { adapter: base.name }),
                false => Ok(()),
            };
        }
        let bases = self.bases_of(group, base.index);
        let Some(vmac) = self.vmacs.as_mut().and_then(|vmacs| vmacs.of_mut(group)) else {
            return Ok(());
        };
        let stale = |(_, on): &mut (u32, u32)| !bases.iter().any(|(_, index)| index == on);
        for (index, _) in vmac.made.extract_if(.., stale) {
            self.wires.disconnect(index);
            // Where its adapter went, it went too.
            let _ = self.netlink.delete_adapter(index);
        }
        let made: Vec<u32> = vmac.made.iter().map(|(_, on)| *on).collect();
        for (place, on) in bases.into_iter().filter(|(_, on)| !made.contains(on)) {
            let name = mark.adapter(group, place);
            match self.make_front(group, &name, on, mac) {
                Err(error) if on == base.index => return Err(error),
                // It is tried again when the addresses are to be there.
                outcome => self.counters.failures += u64::from(outcome.is_err()),
            }
        }
        Ok(())
    }

    /// Makes the adapter of a group's hardware address upon adapter `on`.
    fn make_front(
        &mut self,
        group: usize,
        name: &str,
        on: u32,
        mac: GroupMac,
    ) -> Result<(), Error> {
        let alias = format!("lifesign: MAC address of group {group}");
        let index = self.netlink.add_macvlan(name, on, mac.address, &alias)?;
        // First, so that it is known whatever comes of the rest.
        if let Some(vmac) = self.vmacs.as_mut().and_then(|vmacs| vmacs.of_mut(group)) {
            vmac.made.push((index, on));
        }
        let own = self.slots.iter().filter(|slot| slot.group == group);
        let services: Vec<_> = own.map(|slot| slot.service.ip).collect();
        self.wires.connect(index, &services, &[], &[])?;
        self.lease.guard_macvlan(index)?;
        self.let_speak(index)
    }

    /// Returns the adapters that the addresses of `group`, now on adapter `base`, may be on, each
    /// with its place among them.
    fn bases_of(&self, group: usize, base: u32) -> Vec<(usize, u32)> {
        let mut services = self.slots.iter().filter(|it| it.group == group).map(|it| it.service.ip);
        let set = services.find_map(|ip| AdapterSet::of(&self.adapter_sets, ip));
        let shared = set.filter(|set| set.is_shared());
        shared.map_or_else(
            || vec![(0, base)],
            |set| {
                let places = set.indices.iter().enumerate();
                places.filter_map(|(place, index)| Some((place, (*index)?))).collect()
            },
        )
    }

    /// Prepares the hardware addresses of the groups whose addresses may be on adapter `index`,
    /// once what an earlier life left is gone.
    pub(super) fn prepare_fronts_on(&mut self, index: u32) -> Result<(), Error> {
        if self.vmacs.as_ref().is_none_or(|vmacs| !vmacs.is_cleared) {
            return Ok(());
        }
        for group in 0..self.groups.len() {
            let may_be = |slot: &Slot| {
                let set = AdapterSet::of(&self.adapter_sets, slot.service.ip);
                slot.index() == Some(index)
                    || set.is_some_and(|set| set.indices.contains(&Some(index)))
            };
            let mut own = self.slots.iter().filter(|slot| slot.group == group);
            if own.any(may_be) && self.is_placed(group) {
                self.prepare_front(group)?;
            }
        }
        Ok(())
    }

    /// Tells the lease on which interfaces the addresses of `group` are going to be.
    pub(super) fn locate(&mut self, group: usize) -> Result<(), Error> {
        self.prepare_front(group)?;
        let vmac = self.vmacs.as_ref().and_then(|vmacs| vmacs.of(group));
        for slot in self.slots.iter().filter(|slot| slot.group == group) {
            let Some(base) = slot.index() else { continue };
            let front = vmac.iter().flat_map(|it| &it.made).find(|(_, on)| *on == base);
            self.lease.locate(slot.subject, base, front.map_or(base, |(front, _)| *front));
        }
        Ok(())
    }

    /// Raises the hardware address of `group`, if it has one.
    ///
    /// It is [located](Self::locate) and its lease is open; frames leave from it as soon as this
    /// returns.
    pub(super) fn raise(&mut self, group: usize) -> Result<(), Error> {
        let Some(base) = self.base_of(group)? else { return Ok(()) };
        let Some(vmacs) = &mut self.vmacs else { return Ok(()) };
        let mark = vmacs.mark;
        let Some(vmac) = vmacs.of_mut(group) else { return Ok(()) };
        let mac = vmac.mac;
        let made = vmac.made.iter().find(|(_, on)| *on == base.index).map(|(index, _)| *index);
        let is_there = self.slots.iter().any(|it| it.group == group && it.vmac.is_some());
        if !vmac.is_raised || !is_there {
            vmac.tell_from = clock::now() + SETTLE;
        }
        let index = match (mac.on, made) {
            (MacOn::Macvlan, Some(index)) => {
                vmac.is_raised = true;
                self.switch_off_but(group, Some(index))?;
                let mut known = self.adapters.iter().filter(|adapter| adapter.index == index);
                let has_other = known.any(|it| it.mac.is_some_and(|there| there != mac.address));
                let outcome = match has_other {
                    true => self.netlink.set_mac(index, mac.address),
                    false => Ok(()),
                };
                let outcome = outcome.and_then(|()| self.netlink.switch(index, true));
                if outcome.as_ref().is_err_and(|error| error.is(Errno::ENODEV)) {
                    // Somebody deleted it; the next attempt makes another one.
                    self.forget_front(index);
                }
                outcome?;
                self.loosen_reverse_path(index)?;
                index
            }
            (MacOn::Macvlan, None) => return Err(Error::NoGroup { group }),
            (MacOn::Adapter, _) => {
                vmac.is_raised = true;
                substitute(&mut self.netlink, mark, &base, mac.address)?;
                base.index
            }
        };
        for slot in self.slots.iter_mut().filter(|slot| slot.group == group) {
            slot.vmac = Some((index, mac.address));
        }
        self.keep_arp_senders();
        Ok(())
    }

    /// Makes the reverse path filter of a macvlan loose. The routes to clients lead by the adapter
    /// below, so a strict one drops all that they send through this host. The kernel takes the
    /// larger of this value and that of `all`, so switching it off would not do.
    pub(super) fn loosen_reverse_path(&mut self, index: u32) -> Result<(), Error> {
        self.netlink.keep_ipv4((index, &self.adapters), Ipv4Setting::ReversePathFilter, LOOSE)
    }

    /// Switches off the adapters of `group`'s hardware address, if it has any: nothing is said from
    /// there any more, whatever comes next.
    pub(super) fn switch_off(&mut self, group: usize) -> Result<(), Error> {
        self.switch_off_but(group, None)
    }

    /// Switches off those other than `kept`.
    fn switch_off_but(&mut self, group: usize, kept: Option<u32>) -> Result<(), Error> {
        let vmac = self.vmacs.as_ref().and_then(|vmacs| vmacs.of(group));
        let made: Vec<u32> = vmac.iter().flat_map(|it| &it.made).map(|(index, _)| *index).collect();
        let mut first = Ok(());
        for index in made.into_iter().filter(|index| Some(*index) != kept) {
            match self.netlink.switch(index, false) {
                Err(error) if error.is(Errno::ENODEV) => self.forget_front(index),
                outcome => first = first.and(outcome),
            }
        }
        first
    }

    /// Puts back the hardware address of the adapter that has that of `group`, if one has.
    pub(super) fn put_back(&mut self, group: usize) -> Result<(), Error> {
        let Some(vmac) = self.vmacs.as_mut().and_then(|vmacs| vmacs.of_mut(group)) else {
            return Ok(());
        };
        let is_replaced = std::mem::take(&mut vmac.is_raised) && vmac.mac.on == MacOn::Adapter;
        if std::mem::take(&mut vmac.is_reflected) {
            self.keep_own_macs();
        }
        if !is_replaced {
            return Ok(());
        }
        restore(&mut self.netlink, self.source_routing.mark()).map(drop)
    }

    /// Takes in that a frame came in on adapter `index` whose source is a group's hardware address.
    pub(super) fn handle_source(&mut self, index: u32, mac: Mac, sent: Sent, now: Instant) {
        let mut vmacs = self.vmacs.iter_mut().flat_map(|vmacs| &mut vmacs.vmacs);
        let Some(vmac) = vmacs.find(|vmac| vmac.mac.address == mac) else { return };
        let group = vmac.group;
        let is_sent_here =
            || self.slots.iter().any(|slot| slot.group == group && slot.index() == Some(index));
        if sent == Sent::Own {
            if vmac.is_raised && is_sent_here() && !std::mem::replace(&mut vmac.is_reflected, true)
            {
                self.keep_own_macs();
            }
            return;
        }
        if sent == Sent::Other && vmac.is_reflected {
            return;
        }
        // What came before a probe may be from the last holder.
        let mut members = self
            .slots
            .iter()
            .filter(|slot| slot.group == group && !slot.detection.is_about_to_probe());
        if members.any(|slot| slot.detection.is_probing()) {
            for slot in self.slots.iter_mut().filter(|slot| slot.group == group) {
                slot.detection.stop_probing();
            }
            self.tell(AddressEvent::MacConflict { group, mac });
        } else if vmac.is_raised && is_sent_here() && now.has_reached(vmac.tell_from) {
            vmac.tell_from = now + TELL_AGAIN;
            // These wait for the end of the challenge, and show whether the network reflects now.
            for slot in self.slots.iter_mut().filter(|slot| slot.group == group) {
                slot.detection.announce_once(now.as_micros());
            }
            if let (Ok(slots), Ok(places)) = (self.members(group), self.leased(group)) {
                self.challenge((&slots, &places), mac, now);
            }
        }
    }

    /// Whether an adapter is one that was made for a group.
    pub(super) fn is_front(&self, index: u32) -> bool {
        let mut vmacs = self.vmacs.iter().flat_map(|vmacs| &vmacs.vmacs);
        vmacs.any(|vmac| vmac.made.iter().any(|(own, _)| *own == index))
    }

    /// Forgets an adapter that went, and those upon it.
    pub(super) fn forget_front(&mut self, index: u32) {
        for vmac in self.vmacs.iter_mut().flat_map(|vmacs| &mut vmacs.vmacs) {
            vmac.made.retain(|(own, base)| *own != index && *base != index);
        }
    }

    /// Returns the places of a group's addresses in the lease, as far as that is enforced.
    pub(super) fn places(&self, group: usize) -> Result<impl Iterator<Item = usize>, Error> {
        let members = self.groups.get(group).ok_or(Error::NoGroup { group })?;
        let places = members.iter().filter_map(|slot| Some(self.slots.get(*slot)?.subject));
        Ok(places.filter(|place| self.lease.is_enforced(*place)))
    }

    /// Returns the places of a group's addresses, and of its hardware address, in the lease.
    pub(super) fn leased(&self, group: usize) -> Result<Vec<usize>, Error> {
        self.leased_in(group, Vec::new())
    }

    /// Returns the same in the memory of `places`.
    pub(super) fn leased_in(
        &self,
        group: usize,
        mut places: Vec<usize>,
    ) -> Result<Vec<usize>, Error> {
        places.clear();
        places.extend(self.places(group)?);
        places.extend(self.vmacs.as_ref().and_then(|vmacs| vmacs.subject(group)));
        Ok(places)
    }

    /// Whether a hardware address is that of a group, wherever it is held.
    pub(super) fn group_macs(&self) -> Vec<Mac> {
        self.vmacs.iter().flat_map(VirtualMacs::macs).collect()
    }

    /// Returns the hardware addresses of groups from which this machine has not heard itself.
    pub(super) fn unreflected_macs(&self) -> Vec<Mac> {
        let vmacs = self.vmacs.iter().flat_map(|vmacs| &vmacs.vmacs);
        vmacs.filter(|vmac| !vmac.is_reflected).map(|vmac| vmac.mac.address).collect()
    }

    /// Returns the adapter that all addresses of `group` belong to; `None` where the group has no
    /// hardware address.
    fn base_of(&self, group: usize) -> Result<Option<Place>, Error> {
        if self.vmacs.as_ref().and_then(|vmacs| vmacs.of(group)).is_none() {
            return Ok(None);
        }
        let mut base: Option<Place> = None;
        for slot in self.members(group)? {
            let place = self.place_of(slot)?;
            match &base {
                Some(base) if base.index != place.index => {
                    let slot = self.slots.get(slot).ok_or(Error::NoGroup { group })?;
                    return Err(Error::Apart { ip: slot.service.ip });
                }
                Some(_) => {}
                None => base = Some(place),
            }
        }
        Ok(base)
    }
}

impl Slot {
    /// Returns the adapter which the address is on while it is held, and from which hardware
    /// address it speaks.
    pub(super) fn choose_adapter(&self) -> Option<(u32, Mac)> {
        let place = self.place.as_ref()?;
        self.vmac.or_else(|| Some((place.index, place.mac?)))
    }

    /// Returns the number of the adapter which the address is on while it is held.
    pub(super) fn seat_index(&self) -> Option<u32> {
        self.vmac.map(|(index, _)| index).or_else(|| self.index())
    }

    /// Whether what comes on adapter `index` may be about this address.
    pub(super) fn hears(&self, index: u32) -> bool {
        self.index() == Some(index) || self.vmac.is_some_and(|(own, _)| own == index)
    }
}

/// What `rp_filter` is where any route to the source will do.
const LOOSE: u32 = 2;
/// How long frames of the holder before may still be on their way.
const SETTLE: Duration = Duration::from_millis(1000);
/// How often it is told that another machine sends from the hardware address of a group.
const TELL_AGAIN: Duration = Duration::from_millis(10_000);

#[cfg(test)]
mod tests;
