//! Removes every service address when the daemon cannot.

use std::net::IpAddr;

use super::error::Error;
use super::footprint::Footprint;
use super::ipv4_settings::Ipv4Setting;
use super::lease::Closer;
use super::mac::Mark;
use super::neighbour::forget_unanswered;
use super::netlink::{Installed, Netlink};
use super::nftables::absent;
use super::nftables::arp_filter::ArpFilter;
use super::place::{Place, same_subnet};
use super::subnet_route::{self, Subnet};
use super::{ServiceAddress, conntrack, nat_thread, route, source_routing, vmac};

/// What a supervisor needs to take the service addresses down after the daemon was killed.
///
/// Made by [`Addresses::take_down`](super::Addresses::take_down) before the processes part: its
/// sockets are open and its memory is shared, so [`run`](Self::run) opens nothing. Only one process
/// may use it.
#[derive(Debug)]
pub struct TakeDown {
    netlink: Netlink,
    closer: Closer,
    configured: Vec<ServiceAddress>,
    services: Vec<Footprint>,
    subnets: Vec<Subnet>,
    /// By what adapters and routing tables are known.
    mark: Mark,
    /// Adapters that are to answer for the addresses of others again, with what they had before.
    ignoring: Vec<(u32, u32)>,
}

impl TakeDown {
    /// Returns a way to take addresses down, and to set adapters back.
    pub(super) fn new(
        netlink: Netlink,
        closer: Closer,
        configured: Vec<ServiceAddress>,
        mark: Mark,
        ignoring: Vec<(u32, u32)>,
    ) -> Self {
        let services = configured.iter().map(Footprint::anywhere).collect();
        let subnets = Subnet::all(configured.iter());
        Self { netlink, closer, configured, services, subnets, mark, ignoring }
    }

    /// Takes down `services` from now on, and no others; see
    /// [`Addresses::change`](super::Addresses::change).
    pub fn change(&mut self, services: &[ServiceAddress]) {
        self.services = services.iter().map(Footprint::anywhere).collect();
        self.configured = services.to_vec();
        self.subnets = Subnet::all(services.iter());
    }

    /// Withdraws the routes to `services`, and nothing else; returns how many there were.
    ///
    /// # Errors
    /// The first failure; everything else has been tried all the same.
    pub fn withdraw(&mut self, services: &[IpAddr]) -> Result<usize, Error> {
        route::withdraw(&mut self.netlink, services)
    }

    /// Closes every lease, deletes every service address, and puts hardware addresses back, in this
    /// order, whatever fails.
    ///
    /// Returns how many addresses were there. Costs a few system calls, well below a millisecond.
    ///
    /// # Errors
    /// The first failure; everything else has been tried all the same. A lease that could not be
    /// closed runs out at its deadline.
    pub fn run(&mut self) -> Result<usize, Error> {
        let closed = self.closer.close();
        let deleted = delete_all(&mut self.netlink, &self.services);
        let cleared = vmac::clear(&mut self.netlink, self.mark);
        let unled = subnet_route::clear(&mut self.netlink, &self.subnets);
        let mut undone = source_routing::clear(&mut self.netlink, self.mark).and(unled);
        for (index, before) in &self.ignoring {
            let outcome = self.netlink.set_arp_ignore(*index, *before);
            undone = undone.and(outcome);
        }
        closed
            .and(undone)
            .and_then(|()| deleted.and_then(|addresses| cleared.map(|_| addresses.len())))
    }
}

/// What [`TakeDown`] offers to the inner crates alone.
pub trait TakeDownExt {
    /// Takes the lease out of the kernel, after [`TakeDown::run`] has succeeded. That takes tens
    /// of milliseconds for each interface.
    ///
    /// # Errors
    /// [`Error::Call`]
    fn remove_lease(&mut self) -> Result<(), Error>;
}

impl TakeDownExt for TakeDown {
    fn remove_lease(&mut self) -> Result<(), Error> {
        // A kernel without nftables has no such table.
        let _ = ArpFilter::open(Vec::new());
        let services: Vec<IpAddr> = self.services.iter().map(|service| service.ip).collect();
        let adapters = self.netlink.adapters().unwrap_or_default();
        let installed = self.netlink.addresses().unwrap_or_default();
        let home = |it: &ServiceAddress| (it.ip, Place::find(it, &adapters, &installed, |_| false));
        absent::leave(&self.configured.iter().map(home).collect::<Vec<_>>());
        let forgotten = conntrack::forget_translated(&services);
        let uncovered = nat_thread::remove_tables();
        self.closer.remove().and(uncovered).and(forgotten)
    }
}

/// Removes what a stop has left against proxy ARP, and against sockets that are closed by now.
pub fn remove_remains() {
    absent::leave(&[]);
}

/// Withdraws the routes to `services`, deletes those which are installed, and returns them.
pub(crate) fn delete_all(
    netlink: &mut Netlink,
    services: &[Footprint],
) -> Result<Vec<IpAddr>, Error> {
    let (mut deleted, mut adapters) = (Vec::new(), Vec::new());
    let ips: Vec<IpAddr> = services.iter().map(|service| service.ip).collect();
    let mut first = route::withdraw(netlink, &ips).map(drop);
    let is_ours = |address: &Installed| services.iter().any(|service| service.covers(address));
    let (ours, others): (Vec<_>, Vec<_>) = netlink.addresses()?.into_iter().partition(is_ours);
    // Secondary addresses are listed last, and would go with their primary one.
    for address in ours.into_iter().rev() {
        let outcome = delete(netlink, address, &others);
        if outcome.is_ok() {
            subnet_route::forget_loopback(netlink, address);
            deleted.push(address.ip);
            adapters.push(address.index);
        }
        first = first.and(outcome);
    }
    deleted.reverse();
    adapters.dedup();
    for index in adapters {
        let outcome = forget_unanswered(netlink, index);
        first = first.and(outcome);
    }
    first.map(|()| deleted)
}

/// Deletes an address and none of the `others`: the kernel deletes the secondary IPv4 addresses of
/// a subnet with the primary one, unless it is told to promote them.
pub(super) fn delete(
    netlink: &mut Netlink,
    address: Installed,
    others: &[Installed],
) -> Result<(), Error> {
    let Installed { index, ip, prefix } = address;
    let is_sibling = |other: &Installed| {
        (other.index, other.prefix) == (index, prefix)
            && other.ip != ip
            && same_subnet(other.ip, ip, prefix)
    };
    let setting = Ipv4Setting::PromoteSecondaries;
    if ip.is_ipv6() || !others.iter().any(is_sibling) || netlink.ipv4_setting(index, setting)? != 0
    {
        return netlink.delete_address(address);
    }
    netlink.set_ipv4(index, setting, 1)?;
    let deleted = netlink.delete_address(address);
    let restored = netlink.set_ipv4(index, setting, 0);
    deleted.and(restored)
}
