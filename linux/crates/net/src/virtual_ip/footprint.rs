//! Which of the kernel's addresses are lifesign's to delete.

use std::net::IpAddr;

use super::netlink::{Installed, LOOPBACK};
use super::place::ServiceAddress;
use super::routing::bits;

/// Where a service address counts as installed by lifesign, in this life or an earlier one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Footprint {
    pub(super) ip: IpAddr,
    /// Whether the settings put it on loopback. Otherwise it is the administrator's there, for
    /// direct routing.
    is_on_loopback: bool,
    /// Its interface and the macvlan on that, where they are known.
    interfaces: Option<[u32; 2]>,
}

impl Footprint {
    /// Returns the footprint of an address on whatever interface it may have been.
    pub(super) fn anywhere(service: &ServiceAddress) -> Self {
        Self { ip: service.ip, is_on_loopback: service.adapter == "lo", interfaces: None }
    }

    /// Returns it for an address that is on one of these interfaces, if on any.
    pub(super) fn on(service: &ServiceAddress, interfaces: [u32; 2]) -> Self {
        let is_on_loopback = interfaces.contains(&LOOPBACK);
        Self { ip: service.ip, is_on_loopback, interfaces: Some(interfaces) }
    }

    pub(super) fn covers(&self, address: &Installed) -> bool {
        if address.ip != self.ip || (address.index == LOOPBACK && !self.is_on_loopback) {
            return false;
        }
        // A link-local address is another address on each link; Docker's bridge has `fe80::1`.
        // Nobody else installs one as /128.
        let is_alone = address.prefix == bits(self.ip);
        !is_link_local(self.ip)
            || self.interfaces.map_or(is_alone, |interfaces| interfaces.contains(&address.index))
    }
}

pub const fn is_link_local(ip: IpAddr) -> bool {
    matches!(ip, IpAddr::V6(ip) if ip.is_unicast_link_local())
}
