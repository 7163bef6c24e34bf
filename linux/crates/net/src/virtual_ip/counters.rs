//! Counters and figures about service addresses, and questions about their state.

use std::net::IpAddr;
use std::os::fd::{AsFd, BorrowedFd};

use lifesign_core::time::Duration;

use super::error::Error;
use super::footprint::Footprint;
use super::lease::{Enforcer, EnforcerChoice, Refusal};
use super::netlink::Netlink;
use super::nftables::arp_filter::ArpFilter;
use super::subnet_route::{self, Subnet};
use super::take_down::delete_all;
use super::{Addresses, MacPlan, ServiceAddress, Slot, TakeDown, conntrack, source_routing, vmac};

/// How long each step of taking a group's addresses took.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Taken {
    /// Opening the lease.
    pub lease: Duration,
    /// Installing the addresses.
    pub install: Duration,
    /// Sending the first announcements.
    pub announce: Duration,
}

/// What went wrong without anyone to return it to.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// Frames that an adapter did not take.
    pub frames_unsent: u64,
    /// Questions to the kernel that failed while events were handled.
    pub failures: u64,
    /// Events which nobody took before there were too many.
    pub events_lost: u64,
}

impl Addresses {
    /// Opens addresses that are on no network of several adapters, and have no hardware address.
    ///
    /// # Errors
    /// As [`open_on`](Self::open_on).
    pub fn open(groups: &[Vec<ServiceAddress>], choice: EnforcerChoice) -> Result<Self, Error> {
        Self::open_on(groups, &[], None, choice)
    }

    /// As [`open`](Self::open), with hardware addresses for groups.
    ///
    /// # Errors
    /// As [`open_on`](Self::open_on).
    pub fn open_with_macs(
        groups: &[Vec<ServiceAddress>],
        macs: Option<&MacPlan>,
        choice: EnforcerChoice,
    ) -> Result<Self, Error> {
        Self::open_on(groups, &[], macs, choice)
    }

    /// Deletes service addresses that an earlier life left on any adapter, and returns them.
    ///
    /// Their lease is closed already. To be called before the first frame to a peer.
    ///
    /// # Errors
    /// [`Error::Call`]
    pub fn remove_leftovers(&mut self) -> Result<Vec<IpAddr>, Error> {
        let mut services = self.footprints();
        services.extend(self.slots.iter().map(Slot::footprint));
        let deleted = delete_all(&mut self.netlink, &services)?;
        self.lease.vacate_all()?;
        let subnets = self.subnets();
        subnet_route::clear(&mut self.netlink, &subnets)?;
        source_routing::clear(&mut self.netlink, self.source_routing.mark())?;
        Ok(deleted)
    }

    /// Takes the lease's rules out of the kernel, for a daemon that leaves in good order.
    ///
    /// # Errors
    /// As [`release`](Self::release), which is done for every group first.
    pub fn close(&mut self) -> Result<(), Error> {
        for group in 0..self.groups.len() {
            self.release(group)?;
        }
        for (index, before) in self.ignoring() {
            self.netlink.set_arp_ignore(index, before)?;
        }
        vmac::clear(&mut self.netlink, self.source_routing.mark())?;
        source_routing::clear(&mut self.netlink, self.source_routing.mark())?;
        self.arp_filter.as_mut().map_or(Ok(()), ArpFilter::remove)?;
        let forgotten = conntrack::forget_translated(&self.services());
        self.lease.remove().and(forgotten)
    }

    /// Returns what another process needs to take everything down after this one was killed.
    ///
    /// # Errors
    /// [`Error::Call`] where no further sockets can be opened.
    pub fn take_down(&self) -> Result<TakeDown, Error> {
        let (netlink, closer, mark) =
            (Netlink::open()?, self.lease.closer()?, self.source_routing.mark());
        let services = self.slots.iter().map(|slot| slot.service.clone()).collect();
        Ok(TakeDown::new(netlink, closer, services, mark, self.ignoring()))
    }

    fn footprints(&self) -> Vec<Footprint> {
        self.slots.iter().map(|slot| Footprint::anywhere(&slot.service)).collect()
    }

    fn subnets(&self) -> Vec<Subnet> {
        Subnet::all(self.slots.iter().map(|slot| &slot.service))
    }

    /// Takes in for how long the support of a quorum for `group` is good, from when it was asked
    /// for.
    ///
    /// When another machine announces an address of the group, only support that was asked for
    /// after that lets it answer again. Without this call, any does.
    pub fn know_authority(&mut self, group: usize, span: Duration) {
        if let Ok(slots) = self.places(group).map(Vec::from_iter) {
            self.lease.know_span(&slots, span.as_micros());
        }
    }

    /// Returns what enforces the lease.
    #[must_use]
    pub const fn enforcer(&self) -> Enforcer {
        self.lease.enforcer()
    }

    /// Returns the more exact enforcers that do not work here, each with its reason.
    #[must_use]
    pub fn refusals(&self) -> &[Refusal] {
        self.lease.refusals()
    }

    /// Returns what went wrong so far.
    #[must_use]
    pub const fn counters(&self) -> Counters {
        self.counters
    }

    /// Returns the adapter of an address: its name and whether it has a carrier.
    #[must_use]
    pub fn adapter_of(&self, ip: IpAddr) -> Option<(&str, bool)> {
        self.adapter_of_slot(self.slots.iter().find(|slot| slot.service.ip == ip)?)
    }

    fn adapter_of_slot(&self, slot: &Slot) -> Option<(&str, bool)> {
        let index = slot.index()?;
        let adapter = self.adapters.iter().find(|adapter| adapter.index == index)?;
        Some((&adapter.name, adapter.carrier))
    }
}

/// What [`Addresses`] offers to the inner crates alone.
pub trait ServiceAdapter {
    /// Does so for an address that may be on several adapters, as link-local ones are.
    fn adapter_of_service(&self, service: &ServiceAddress) -> Option<(&str, bool)>;
}

impl ServiceAdapter for Addresses {
    fn adapter_of_service(&self, service: &ServiceAddress) -> Option<(&str, bool)> {
        let same = self.slots.iter().find(|slot| slot.service == *service);
        // On a network with several adapters a slot names the one that was chosen.
        same.map_or_else(|| self.adapter_of(service.ip), |slot| self.adapter_of_slot(slot))
    }
}

impl AsFd for Addresses {
    /// Returns a descriptor that is readable when [`Addresses::handle_readable`] has work.
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.wires.as_fd()
    }
}

/// The most service addresses that all groups together may have.
///
/// More of them would not fit into the packet filters of sockets, for which Linux before 6.9 has 20
/// KiB.
pub const MAX_ADDRESSES: usize = 512;
