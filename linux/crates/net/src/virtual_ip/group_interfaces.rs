//! The interfaces that carry virtual IPs, as the kernel has last reported them.

use super::netlink::Adapter;
use super::{Addresses, ServiceAddress};

/// What [`Addresses`] offers to the inner crates alone.
pub trait GroupInterfaces {
    /// Returns each address of a group that has an interface, with that interface.
    fn interfaces_of(&self, group: usize) -> impl Iterator<Item = (&ServiceAddress, &Adapter)>;
}

impl GroupInterfaces for Addresses {
    fn interfaces_of(&self, group: usize) -> impl Iterator<Item = (&ServiceAddress, &Adapter)> {
        self.slots.iter().filter(move |slot| slot.group == group).filter_map(|slot| {
            let index = slot.index()?;
            Some((&slot.service, self.adapters.iter().find(|adapter| adapter.index == index)?))
        })
    }
}
