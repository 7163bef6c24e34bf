//! Addresses that come to a group or leave it while it is held: all others go on answering.

use std::task::Poll;

use super::error::Error;
use super::interface_set::AdapterSet;
use super::place::Place;
use super::slot::Slot;
use super::subject::Subject;
use super::{Addresses, MAX_ADDRESSES, ServiceAddress};

/// [`Addresses::change`] for several groups at once and without waiting, for the inner crates.
pub trait StagedChange {
    /// Changes the addresses of a group. Those that leave are gone when this returns.
    fn stage(&mut self, group: usize, services: &[ServiceAddress]) -> Result<(), Error>;

    /// Has the lease follow all that was staged, if an address is new. Those that have left stay
    /// closed otherwise, so that a change in two phases replaces the programs once.
    fn commit(&mut self) -> Result<(), Error>;

    /// Has the lease forget the addresses that have left, at the end of a change.
    fn finish(&mut self);

    /// Returns whether the lease covers every address of a group, as of the last
    /// [`Addresses::handle_timeout`]. Until then [`Addresses::acquire`] leaves the new ones out.
    fn poll_enforced(&self, group: usize) -> Poll<Result<(), Error>>;
}

impl StagedChange for Addresses {
    fn stage(&mut self, group: usize, services: &[ServiceAddress]) -> Result<(), Error> {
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
        let goes = |slot: &Slot| !services.contains(&slot.service);
        let mut gone = members;
        gone.retain(|at| self.slots.get(*at).is_some_and(goes));
        if !gone.is_empty() {
            self.remove(&gone)?;
        }
        for service in services {
            if !self.slots.iter().any(|slot| slot.group == group && slot.service == *service) {
                self.add(group, service)?;
            }
        }
        Ok(())
    }

    fn commit(&mut self) -> Result<(), Error> {
        self.lease.know_homes(&self.slots);
        if self.slots.iter().all(|slot| self.lease.is_enforced(slot.subject)) {
            return Ok(());
        }
        self.enforce();
        self.hear_of_all().and_then(|()| self.look_at_host())
    }

    fn finish(&mut self) {
        if self.lease.has_unordered() {
            self.enforce();
        }
    }

    fn poll_enforced(&self, group: usize) -> Poll<Result<(), Error>> {
        if self.slots.iter().all(|it| it.group != group || self.lease.is_enforced(it.subject)) {
            return Poll::Ready(Ok(()));
        }
        self.lease.failure().map_or(Poll::Pending, |error| Poll::Ready(Err(error)))
    }
}

impl Addresses {
    /// Gives up the addresses of `group` that are not among `services`, and adds those that are
    /// new, closed. Waits until the kernel enforces that.
    ///
    /// Where the group is held, [`acquire`](Self::acquire) takes the new ones besides those it has.
    /// An address that went from another group has to leave that one first. The other process that
    /// takes everything down learns of it by [`TakeDown::change`](super::TakeDown::change).
    ///
    /// # Errors
    /// [`Error::NoGroup`], [`Error::Tied`], [`Error::TooMany`]: nothing has changed. Else as
    /// [`release`](Self::release): what was not done yet is done by another call.
    pub fn change(&mut self, group: usize, services: &[ServiceAddress]) -> Result<(), Error> {
        let (staged, committed) = (self.stage(group, services), self.commit());
        self.finish();
        let enforced = self.lease.await_enforcer();
        self.note_guarded();
        staged.and(committed).and(enforced)
    }

    /// Gives the enforcer the addresses, and the adapters on which it is not known to be in force.
    fn enforce(&mut self) {
        let homes = self.slots.iter().filter_map(Slot::index);
        self.lease.enforce(homes.filter(|index| !self.guarded.contains(index)).collect());
        self.note_guarded();
    }

    /// Takes in that the lease is in force on the adapters of the addresses that it covers.
    pub(super) fn note_guarded(&mut self) {
        let enforced = self.slots.iter().filter(|slot| self.lease.is_enforced(slot.subject));
        self.guarded.extend(enforced.filter_map(Slot::index));
        self.guarded.sort_unstable();
        self.guarded.dedup();
        self.keep_own_macs();
    }

    /// Gives up the addresses in some slots, and the slots with them.
    fn remove(&mut self, slots: &[usize]) -> Result<(), Error> {
        let places = slots.iter().filter_map(|at| Some(self.slots.get(*at)?.subject));
        let places: Vec<usize> = places.collect();
        self.lease.revoke(&places)?;
        self.uninstall(slots)?;
        self.slots.retain(|slot| !places.contains(&slot.subject));
        self.count_members();
        self.keep_subnet_routes();
        // Only what is gone may be without a lease.
        places.into_iter().try_for_each(|place| self.lease.replace(place, Subject::Vacant))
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
        self.lease.replace(place, Subject::from(service.ip))?;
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
