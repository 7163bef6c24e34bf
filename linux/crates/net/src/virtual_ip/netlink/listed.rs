//! Addresses, adapters and neighbours, as the kernel lists them.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use super::super::message::Message;

/// An address on an adapter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Installed {
    /// The adapter's number.
    pub index: u32,
    /// The address.
    pub ip: IpAddr,
    /// How many leading bits name its subnet.
    pub prefix: u8,
}

/// A network adapter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Adapter {
    /// Its number: another one each time it comes.
    pub index: u32,
    /// Its name, which can change.
    pub name: String,
    /// Its hardware address; `None` where that is not of Ethernet.
    pub mac: Option<[u8; 6]>,
    /// Whether it is switched on.
    pub up: bool,
    /// Whether it can carry frames: switched on, with a cable to something that is.
    pub carrier: bool,
    /// Whether it leads back to this machine.
    pub loopback: bool,
}

/// A neighbour with a known hardware address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Neighbour {
    /// The adapter which it is behind.
    pub index: u32,
    /// Its address.
    pub ip: IpAddr,
    /// Its hardware address.
    pub mac: [u8; 6],
}

/// Reads the body of an adapter's message.
pub(crate) fn read_adapter(message: &Message<'_>) -> Option<Adapter> {
    let header = message.body.first_chunk::<ADAPTER_HEADER_LEN>()?;
    let [family, _, k0, k1, i0, i1, i2, i3, f0, f1, f2, f3, ..] = *header;
    // What bridges and address families tell of their part of an adapter is not of the adapter.
    if i32::from(family) != libc::AF_UNSPEC {
        return None;
    }
    let kind = u16::from_ne_bytes([k0, k1]);
    let flags = u32::from_ne_bytes([f0, f1, f2, f3]);
    let has = |flag: i32| flags & flag.unsigned_abs() != 0;
    let mut adapter = Adapter {
        index: u32::from_ne_bytes([i0, i1, i2, i3]),
        name: String::new(),
        mac: None,
        up: has(libc::IFF_UP),
        carrier: has(libc::IFF_UP) && has(libc::IFF_LOWER_UP),
        loopback: has(libc::IFF_LOOPBACK),
    };
    for (attribute, value) in message.attributes(ADAPTER_HEADER_LEN) {
        match attribute {
            libc::IFLA_IFNAME => {
                let name = value.strip_suffix(&[0]).unwrap_or(value);
                adapter.name = String::from_utf8_lossy(name).into_owned();
            }
            libc::IFLA_ADDRESS if kind == libc::ARPHRD_ETHER => {
                adapter.mac = value.try_into().ok();
            }
            libc::IFLA_CARRIER => adapter.carrier &= value == [1],
            _ => {}
        }
    }
    Some(adapter)
}

/// Reads the body of an address's message.
pub(crate) fn read_address(message: &Message<'_>) -> Option<Installed> {
    let [_, prefix, _, _, i0, i1, i2, i3] = *message.body.first_chunk::<ADDRESS_HEADER_LEN>()?;
    let (mut local, mut remote) = (None, None);
    for (attribute, value) in message.attributes(ADDRESS_HEADER_LEN) {
        match attribute {
            libc::IFA_LOCAL => local = read_ip(value),
            libc::IFA_ADDRESS => remote = read_ip(value),
            _ => {}
        }
    }
    // Where both are given, the one not called local is the far end of a wire with two ends.
    Some(Installed { index: u32::from_ne_bytes([i0, i1, i2, i3]), ip: local.or(remote)?, prefix })
}

/// Returns whether the address of a message stays until somebody deletes it. Every address has this
/// flag among the eight of the header.
pub(super) fn is_permanent(message: &Message<'_>) -> bool {
    let flags = message.body.get(2).copied().unwrap_or(0);
    u32::from(flags) & libc::IFA_F_PERMANENT != 0
}

/// Reads the body of a neighbour's message; `None` where its hardware address is not known.
pub(super) fn read_neighbour(message: &Message<'_>) -> Option<Neighbour> {
    let header = message.body.first_chunk::<NEIGHBOUR_HEADER_LEN>()?;
    let [_, _, _, _, i0, i1, i2, i3, s0, s1, ..] = *header;
    if u16::from_ne_bytes([s0, s1]) & NEIGHBOUR_KNOWN == 0 {
        return None;
    }
    let (mut ip, mut mac) = (None, None);
    for (attribute, value) in message.attributes(NEIGHBOUR_HEADER_LEN) {
        match attribute {
            libc::NDA_DST => ip = read_ip(value),
            libc::NDA_LLADDR => mac = value.try_into().ok(),
            _ => {}
        }
    }
    Some(Neighbour { index: u32::from_ne_bytes([i0, i1, i2, i3]), ip: ip?, mac: mac? })
}

/// Reads an address by its length.
pub(crate) fn read_ip(value: &[u8]) -> Option<IpAddr> {
    if let Ok(octets) = <[u8; 4]>::try_from(value) {
        return Some(Ipv4Addr::from(octets).into());
    }
    <[u8; 16]>::try_from(value).ok().map(|octets| Ipv6Addr::from(octets).into())
}

/// Family, prefix, flags, scope, adapter.
pub(super) const ADDRESS_HEADER_LEN: usize = 8;
/// Family, kind, adapter, flags, mask of changes.
pub(in crate::virtual_ip) const ADAPTER_HEADER_LEN: usize = 16;
/// Family, adapter, state, flags, kind.
pub(in crate::virtual_ip) const NEIGHBOUR_HEADER_LEN: usize = 12;
/// Reachable, stale, delay, probe or permanent.
const NEIGHBOUR_KNOWN: u16 = 0x02 | 0x04 | 0x08 | 0x10 | 0x80;
