//! Addresses that others put on this host, and what follows from them for service addresses.
//!
//! | what the host has | what follows |
//! |---|---|
//! | an address in the subnet | the service address is installed alone, as /32 or /128 |
//! | none there | it gets its prefix, from which programs learn the subnet |
//! | a /32 that comes later | the service address goes behind it, so as not to be the source |
//! | the service address on loopback | it is left alone: that is direct routing |
//! | the service address elsewhere, while it is not held | it is deleted |

use lifesign_os::clock;

use super::event::AddressEvent;
use super::footprint::{Footprint, is_link_local};
use super::netlink::{Installed, LOOPBACK};
use super::place::same_subnet;
use super::routing::bits;
use super::{Addresses, Error, Slot, take_down};

impl Addresses {
    /// Returns whether something may follow from an address that has come or gone.
    pub(super) fn is_touched_by(&self, address: Installed, has_come: bool) -> bool {
        self.slots.iter().any(|slot| {
            if slot.service.ip == address.ip {
                let is_stray = has_come && !slot.is_installed && slot.footprint().covers(&address);
                is_stray || slot.is_for_direct_routing(&address)
            } else {
                let shows_subnet = !slot.has_host_address && is_in_subnet(&address, slot);
                let is_rival = slot.is_installed && are_rivals(slot.installed(), address);
                has_come && (shows_subnet || is_rival) && self.is_of_host(&address)
            }
        })
    }

    /// Lists the host's addresses, and does what follows from them.
    pub(super) fn look_at_host(&mut self) -> Result<(), Error> {
        let installed = self.netlink.addresses()?;
        self.note_host(&installed);
        self.narrow_prefixes(&installed)?;
        self.go_behind_host(&installed)?;
        let idle = self.slots.iter().filter(|slot| !slot.is_installed);
        let strays: Vec<(usize, Footprint)> = idle
            .map(|slot| (slot.group, slot.footprint()))
            .filter(|(_, footprint)| installed.iter().any(|address| footprint.covers(address)))
            .collect();
        for (group, footprint) in strays {
            take_down::delete_all(&mut self.netlink, &[footprint])?;
            self.tell(AddressEvent::StrayDeleted { group, ip: footprint.ip });
        }
        Ok(())
    }

    /// Takes in the host's addresses, and changes none.
    pub(super) fn note_host(&mut self, installed: &[Installed]) {
        let services = self.services();
        let own: Vec<&Installed> =
            installed.iter().filter(|it| !services.contains(&it.ip)).collect();
        for slot in &mut self.slots {
            // An address that the host has lost is about to come back, and must be the primary one.
            slot.has_host_address |= own.iter().any(|address| is_in_subnet(address, slot));
            let is_direct = installed.iter().any(|address| slot.is_for_direct_routing(address));
            self.lease.know_direct_routing(slot.subject, is_direct);
        }
        self.lease.know_homes(&self.slots);
    }

    fn is_of_host(&self, address: &Installed) -> bool {
        self.slots.iter().all(|it| it.service.ip != address.ip)
    }

    /// Installs those addresses anew that come before a [rival](are_rivals) of the host. A copy
    /// with another prefix answers meanwhile, and keeps the routes that name the address.
    fn go_behind_host(&mut self, installed: &[Installed]) -> Result<(), Error> {
        let own = installed.iter().enumerate().filter(|(_, it)| self.is_of_host(it));
        let own: Vec<(usize, &Installed)> = own.collect();
        for (rank, address) in installed.iter().enumerate() {
            let Some(at) = self.slots.iter().position(|it| it.is_at(*address)) else { continue };
            let first = own.iter().find(|(_, it)| are_rivals(*address, **it));
            let (deadline, now) = (self.slots[at].deadline, clock::now());
            let lifetime_s = self.enforcer().lifetime_s(deadline.as_micros(), now.as_micros());
            if first.is_some_and(|it| rank < it.0) && now < deadline && lifetime_s > 0 {
                let copy = Installed { prefix: 31, ..*address };
                self.netlink.add_service_address(copy, lifetime_s)?;
                let deleted = self.netlink.delete_address(*address);
                let moved = deleted.and_then(|()| self.install(at, deadline, now));
                self.netlink.delete_address(copy).and(moved)?;
            }
        }
        Ok(())
    }

    /// Takes the prefix from IPv4 addresses whose subnet the host has joined since. Its own address
    /// has become a secondary one then, and would go when ours runs out.
    pub(super) fn narrow_prefixes(&mut self, installed: &[Installed]) -> Result<(), Error> {
        for at in 0..self.slots.len() {
            let Some(slot) = self.slots.get(at).filter(|it| it.is_installed) else { continue };
            let wide = installed.iter().find(|it| slot.is_at(**it) && it.ip.is_ipv4());
            let Some(wide) = wide.filter(|wide| wide.prefix != slot.installed().prefix) else {
                continue;
            };
            let (deadline, now) = (slot.deadline, clock::now());
            if now < deadline {
                self.install(at, deadline, now)?;
            }
            self.refresher.forget(|life| life.address == *wide);
            take_down::delete(&mut self.netlink, *wide, installed)?;
        }
        Ok(())
    }
}

impl Slot {
    /// Returns the address as it is in the kernel while it is held.
    pub(super) fn installed(&self) -> Installed {
        let (index, ip) = (self.seat_index().unwrap_or(0), self.service.ip);
        // On loopback no host has a subnet, and some routing daemons announce only wider prefixes.
        let has_prefix = index == LOOPBACK || !(self.has_host_address || is_link_local(ip));
        Installed { index, ip, prefix: if has_prefix { self.service.prefix } else { bits(ip) } }
    }

    fn is_for_direct_routing(&self, address: &Installed) -> bool {
        address.index == LOOPBACK && address.ip == self.service.ip && self.index() != Some(LOOPBACK)
    }
}

/// Whether only their order decides which of two addresses is the source of the host's packets:
/// without one in the gateway's subnet, the kernel takes the first (`inet_select_addr`).
fn are_rivals(one: Installed, other: Installed) -> bool {
    let is_alone = |it: &Installed| it.ip.is_ipv4() && it.prefix == 32;
    one.index == other.index && one.index != LOOPBACK && is_alone(&one) && is_alone(&other)
}

fn is_in_subnet(own: &Installed, slot: &Slot) -> bool {
    own.index != LOOPBACK && same_subnet(own.ip, slot.service.ip, own.prefix)
}

#[cfg(test)]
mod tests;
