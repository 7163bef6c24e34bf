//! What a kernel lease is for: an IP address or a hardware address.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use nix::net::if_::if_indextoname;

use super::mac::Mac;

/// What a lease lets answer, or speak.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Subject {
    /// A service address. Where its group has a hardware address, ARP speaks for it only from
    /// there.
    Ip(IpAddr, Option<Mac>),
    /// A link-local address of IPv6 on one interface. On other interfaces it is another address.
    LinkLocal(Ipv6Addr, InterfaceName),
    /// The hardware address of a group: no frame leaves from it while its lease is closed.
    Mac(Mac),
    /// Nothing: a place that is free for another address.
    Vacant,
}

/// The name of an interface as the kernel compares it: padded with zeros.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct InterfaceName(pub(crate) [u8; libc::IFNAMSIZ]);

impl InterfaceName {
    pub(crate) fn new(name: &str) -> Self {
        let mut padded = [0; libc::IFNAMSIZ];
        padded.iter_mut().zip(name.bytes()).for_each(|(to, from)| *to = from);
        Self(padded)
    }

    /// Returns the name that interface `index` has now; an empty one if it has gone.
    pub(crate) fn of(index: u32) -> Self {
        Self::new(&name_of(index))
    }
}

/// Returns the name of an interface; an empty one if it has gone.
pub(super) fn name_of(index: u32) -> String {
    let name = if_indextoname(index).ok().and_then(|name| name.into_string().ok());
    name.unwrap_or_default()
}

impl From<IpAddr> for Subject {
    fn from(ip: IpAddr) -> Self {
        Self::of(ip, None)
    }
}

#[cfg(test)]
impl Subject {
    /// Returns as many as there can be: IPv4 addresses that are bound to `mac`, and a hardware
    /// address for each group.
    pub(crate) fn most(mac: Mac) -> Vec<Self> {
        let bound = |number: u16| {
            let [high, low] = number.to_be_bytes();
            Self::Ip([10, 0, high, low].into(), Some(mac))
        };
        let macs = (0..32).map(|number| Self::Mac([2, 0, 0, 0, 0, number]));
        (0..512).map(bound).chain(macs).collect()
    }
}

impl Subject {
    /// Returns the subject for a service address whose group has the hardware address `mac`.
    pub(crate) fn of(ip: IpAddr, mac: Option<Mac>) -> Self {
        match ip {
            IpAddr::V6(ip) if ip.is_unicast_link_local() => {
                Self::LinkLocal(ip, InterfaceName::default())
            }
            _ => Self::Ip(ip, mac),
        }
    }

    /// Whether it is a hardware address.
    pub(crate) const fn is_mac(&self) -> bool {
        matches!(self, Self::Mac(_))
    }

    /// Returns the IPv4 address that ARP speaks for from one hardware address alone, and that one.
    pub(crate) const fn bound(&self) -> Option<(Ipv4Addr, Mac)> {
        match self {
            Self::Ip(IpAddr::V4(ip), Some(mac)) => Some((*ip, *mac)),
            Self::Ip(..) | Self::LinkLocal(..) | Self::Mac(_) | Self::Vacant => None,
        }
    }
}
