//! A route to the subnet of each service address, behind all others.
//!
//! Service addresses stand in the kernel without such a route, and [mostly](super::host) alone, as
//! /32 and /128. The way to the subnet comes with the host's own address. Where the host has none
//! there, or loses it while its network is restarted, the route here still leads to clients.
//!
//! Addresses on loopback are outside of this: there they have the kernel's route.
//!
//! Its protocol is that of the kernel's own routes to subnets, which network managers and routing
//! daemons leave alone, and its metric tells it from those.

use std::net::IpAddr;

use nix::errno::Errno;

use super::Addresses;
use super::error::Error;
use super::netlink::{Installed, LOOPBACK, Netlink};
use super::place::ServiceAddress;
use super::routing::{bits, family, network_address, octets};

/// The subnet of a service address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Subnet {
    ip: IpAddr,
    prefix: u8,
}

impl Subnet {
    /// Returns that of an address, of which so many leading bits name it.
    pub(super) fn of(ip: IpAddr, prefix: u8) -> Self {
        Self { ip: network_address(ip, prefix), prefix }
    }

    /// Returns its first address.
    pub(super) const fn first(self) -> IpAddr {
        self.ip
    }

    /// Returns those of all `services`, each once; an address that is alone has none.
    pub(super) fn all<'a>(services: impl Iterator<Item = &'a ServiceAddress>) -> Vec<Self> {
        let mut all = Vec::new();
        for service in services.filter(|service| service.prefix < bits(service.ip)) {
            let subnet = Self::of(service.ip, service.prefix);
            if !all.contains(&subnet) {
                all.push(subnet);
            }
        }
        all
    }
}

impl Addresses {
    /// Has the routes in the kernel that the addresses need which are installed now, and no others:
    /// also those that somebody has deleted since.
    ///
    /// What fails is counted and tried again: mostly the adapter is switched off.
    pub(super) fn keep_subnet_routes(&mut self) {
        let mut wanted: Vec<(Subnet, u32)> = Vec::new();
        for slot in self.slots.iter().filter(|slot| slot.is_installed) {
            let is_remote =
                |index| self.adapters.iter().all(|it| it.index != index || !it.loopback);
            let index = slot.seat_index().filter(|index| is_remote(*index));
            let subnets = Subnet::all([&slot.service].into_iter());
            let route = subnets.first().copied().zip(index);
            wanted.extend(route.filter(|route| !wanted.contains(route)));
        }
        let before = self.refresher.keep_routes(wanted.clone());
        for (subnet, index) in before.into_iter().filter(|route| !wanted.contains(route)) {
            let gone = self.netlink.delete_subnet_route(subnet, index);
            self.counters.failures += u64::from(gone.is_err());
        }
        for (subnet, index) in &wanted {
            let added = self.netlink.add_subnet_route(*subnet, *index);
            let is_down = added.as_ref().is_err_and(|error| error.is(Errno::ENETDOWN));
            self.counters.failures += u64::from(added.is_err() && !is_down);
        }
    }
}

impl Netlink {
    /// Adds the route to a subnet by an adapter, if it is not there.
    pub(super) fn add_subnet_route(&mut self, subnet: Subnet, index: u32) -> Result<(), Error> {
        match self.put_subnet_route(
            subnet,
            (index, METRIC),
            (libc::RTM_NEWROUTE, libc::NLM_F_CREATE),
        ) {
            Err(error) if error.is(Errno::EEXIST) => Ok(()),
            outcome => outcome,
        }
    }

    /// Deletes the route to a subnet by an adapter, or by any if the number is zero, if it is
    /// there.
    fn delete_subnet_route(&mut self, subnet: Subnet, index: u32) -> Result<(), Error> {
        match self.put_subnet_route(subnet, (index, METRIC), (libc::RTM_DELROUTE, 0)) {
            Err(error) if error.is(Errno::ESRCH) || error.is(Errno::ENODEV) => Ok(()),
            outcome => outcome,
        }
    }

    fn put_subnet_route(
        &mut self,
        subnet: Subnet,
        (index, metric): (u32, u32),
        (kind, flags): (u16, i32),
    ) -> Result<(), Error> {
        let writer = self.begin(kind, flags);
        writer.put(&[family(subnet.ip), subnet.prefix, 0, 0, libc::RT_TABLE_MAIN]);
        writer.put(&[libc::RTPROT_KERNEL, libc::RT_SCOPE_LINK, libc::RTN_UNICAST, 0, 0, 0, 0]);
        writer.attribute(libc::RTA_DST, &octets(subnet.ip));
        writer.attribute(libc::RTA_PRIORITY, &metric.to_ne_bytes());
        if index != 0 {
            writer.attribute(libc::RTA_OIF, &index.to_ne_bytes());
        }
        self.request(|| format!("change the route to {}/{}", subnet.ip, subnet.prefix))
    }
}

/// Deletes the routes to `subnets` by whatever adapters, of this life or an earlier one.
///
/// # Errors
/// The first failure; everything else has been tried all the same.
pub(super) fn clear(netlink: &mut Netlink, subnets: &[Subnet]) -> Result<(), Error> {
    let mut first = Ok(());
    for subnet in subnets {
        for _ in 0..MOST_ADAPTERS {
            match netlink.put_subnet_route(*subnet, (0, METRIC), (libc::RTM_DELROUTE, 0)) {
                Ok(()) => {}
                Err(error) if error.is(Errno::ESRCH) => break,
                Err(error) => {
                    first = first.and(Err(error));
                    break;
                }
            }
        }
    }
    first
}

/// Deletes the route that the kernel made for an address of IPv6 on loopback, if `address` was one:
/// where the address had an end, the kernel would leave the route for as long.
pub(super) fn forget_loopback(netlink: &mut Netlink, address: Installed) {
    if address.index == LOOPBACK && address.ip.is_ipv6() {
        let subnet = Subnet::of(address.ip, address.prefix);
        let way = (libc::RTM_DELROUTE, 0);
        // Mostly it is gone already.
        let _ = netlink.put_subnet_route(subnet, (LOOPBACK, KERNEL_METRIC), way);
    }
}

/// Behind what people and network managers choose; DHCP clients begin at 100, `NetworkManager` adds
/// 20 000 to what is behind a captive portal.
pub(super) const METRIC: u32 = 7_600_000;
/// What the kernel gives the routes of addresses of IPv6.
const KERNEL_METRIC: u32 = 256;
/// By how many adapters one subnet may have been reached.
const MOST_ADAPTERS: usize = 16;

#[cfg(test)]
mod tests;
