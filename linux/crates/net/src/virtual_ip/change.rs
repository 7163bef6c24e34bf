//! Addresses that come to a group or leave it while it is held: all others go on answering.

use super::error::Error;
use super::interface_set::AdapterSet;
use super::place::Place;
use super::slot::Slot;
use super::subject::Subject;
use super::{Addresses, MAX_ADDRESSES, ServiceAddress};

impl Addresses {
    /// Gives up the addresses of `group` that are not among `services`, and adds those that are
    /// new, closed.
    ///
    /// Where the group is held, [`acquire`](Self::acquire) takes the new ones besides those it has.
    /// An address that went from another group has to leave that one first. The other process that
    /// takes everything down learns of it by [`TakeDown::change`](super::TakeDown::change).
    ///
    /// # Errors
    /// [`Error::NoGroup`], [`Error::Tied`], [`Error::TooMany`]: nothing has changed. Else as
    /// [`release`](Self::release): what was not done yet is done by another call.
    pub fn change(&mut self, group: usize, services: &[ServiceAddress]) -> Result<(), Error> {
        let members = self.members(group)?;
        let own = members.iter().filter_map(|slot| self.slots.get(*slot));
        let mut sets = own.filter_map(|slot| AdapterSet::of(&self.adapter_sets, slot.service.ip));
        let has_mac = self.leased(group)?.len() > self.places(group)?.count();
        if has_mac || sets.any(AdapterSet::is_shared) {
            return Err(Error::Tied { group });
        }
        let count = self.slots.len() - members.len() + services.len();
        if count > MAX_ADDRESSES {
            return Err(Error::TooMany { count });
        }
        while let Some(at) = self
            .slots
            .iter()
            .position(|slot| slot.group == group && !services.contains(&slot.service))
        {
            self.remove(at)?;
        }
        let known = |slots: &[Slot], service: &ServiceAddress| {
            slots.iter().any(|slot| slot.group == group && slot.service == *service)
        };
        let is_new = services.iter().any(|service| !known(&self.slots, service));
        for service in services {
            if !known(&self.slots, service) {
                self.add(group, service)?;
            }
        }
        if is_new { self.hear_of_all().and_then(|()| self.look_at_host()) } else { Ok(()) }
    }

    /// Gives up the address in a slot, and the slot with it.
    fn remove(&mut self, at: usize) -> Result<(), Error> {
        let Some(place) = self.slots.get(at).map(|slot| slot.subject) else { return Ok(()) };
        self.lease.revoke(&[place])?;
        self.uninstall(&[at])?;
        self.slots.remove(at);
        self.count_members();
        self.keep_subnet_routes();
        // Only what is gone may be without a lease.
        self.lease.replace(place, Subject::Vacant, &self.guarded)
    }

    /// Adds an address to a group, closed.
    fn add(&mut self, group: usize, service: &ServiceAddress) -> Result<(), Error> {
        let place = self.lease.vacancy();
        let mut slot = Slot::new(service.clone(), group, place);
        let installed = self.netlink.addresses()?;
        let mut services = self.services();
        services.push(service.ip);
        let is_service = |ip| services.contains(&ip);
        slot.place = Place::find(service, &self.adapters, &installed, is_service);
        let sibling = self.slots.iter().find(|other| other.group == group);
        slot.refresh = sibling.map(|other| other.refresh.clone()).unwrap_or_default();
        self.lease.replace(place, Subject::from(service.ip), &self.guarded)?;
        self.slots.push(slot);
        self.count_members();
        Ok(())
    }

    /// Listens for all addresses on each adapter that has any.
    fn hear_of_all(&mut self) -> Result<(), Error> {
        let (services, macs) = (self.services(), self.group_macs());
        let mut places: Vec<Place> =
            self.slots.iter().filter_map(|slot| slot.place.clone()).collect();
        places.sort_unstable_by_key(|place| place.index);
        places.dedup_by_key(|place| place.index);
        for place in places {
            self.guard(place.index)?;
            let asked = self.asked_on(place.index);
            self.wires.connect(place.index, &services, &asked, &macs)?;
        }
        Ok(())
    }

    /// Notes which slots belong to each group.
    fn count_members(&mut self) {
        for (group, members) in self.groups.iter_mut().enumerate() {
            let own = self.slots.iter().enumerate().filter(|(_, slot)| slot.group == group);
            *members = own.map(|(at, _)| at).collect();
        }
    }
}

#[cfg(test)]
mod tests;
