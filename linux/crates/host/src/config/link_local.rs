//! IPv6 link-local addresses, of which each link may have its own `fe80::1`.
//!
//! Where several groups have one, only the interface tells which is whose. So servers must agree on
//! the interface of such an address, and a group gives it up before another one gets it.

use core::net::IpAddr;

use lifesign_net::virtual_ip::{ServiceAddress, is_link_local};

use super::{Config, Group};

/// Returns whether two service addresses may be the same one on the same link.
pub(super) fn is_same(one: &ServiceAddress, other: &ServiceAddress) -> bool {
    let are_named = !one.adapter.is_empty() && !other.adapter.is_empty();
    one.ip == other.ip && !(is_link_local(one.ip) && are_named && one.adapter != other.adapter)
}

impl Config {
    /// Returns whether several groups have `ip`.
    pub(super) fn is_in_several_groups(&self, ip: IpAddr) -> bool {
        let has = |group: &&Group| group.addresses.iter().any(|address| address.ip == ip);
        is_link_local(ip) && self.groups.iter().filter(has).nth(1).is_some()
    }

    /// Returns whether an address of these settings is still one of `group` in the `next` ones.
    pub(super) fn stays_in(&self, address: &ServiceAddress, next: &Self, group: &Group) -> bool {
        let is_shared = [self, next].iter().any(|it| it.is_in_several_groups(address.ip));
        let mut same_ip = group.addresses.iter().filter(|other| other.ip == address.ip);
        same_ip.any(|other| !is_shared || is_same(address, other))
    }

    /// Returns whether servers with `own` of these settings and with `new` of the `next` ones agree
    /// on its addresses.
    pub(super) fn has_same_addresses(&self, own: &Group, next: &Self, new: &Group) -> bool {
        let agreed = |address: &ServiceAddress| (address.ip, address.prefix);
        own.addresses.iter().map(agreed).eq(new.addresses.iter().map(agreed))
            && own.addresses.iter().all(|address| self.stays_in(address, next, new))
    }
}
