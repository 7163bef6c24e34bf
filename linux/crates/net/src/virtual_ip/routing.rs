//! What netlink messages about routes and about policy rules have in common.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use nix::errno::Errno;

use super::error::Error;
use super::message::{Message, Writer};
use super::netlink::Netlink;

/// The length of their header: family, lengths of both prefixes, service, table, protocol, scope,
/// kind or action, flags.
pub(crate) const HEADER_LEN: usize = 12;

/// The families of addresses, as headers have them.
pub(crate) const FAMILIES: [u8; 2] = [2, 10];

/// Returns the family of an address, as headers have it.
pub(crate) const fn family(ip: IpAddr) -> u8 {
    let [ipv4, ipv6] = FAMILIES;
    if ip.is_ipv4() { ipv4 } else { ipv6 }
}

/// Returns how many bits an address has.
pub const fn bits(ip: IpAddr) -> u8 {
    if ip.is_ipv4() { 32 } else { 128 }
}

/// Returns the first address of the subnet that `prefix` leading bits of `ip` name.
pub(crate) fn network_address(ip: IpAddr, prefix: u8) -> IpAddr {
    match ip {
        IpAddr::V4(ip) => {
            let host = u32::MAX.checked_shr(prefix.into()).unwrap_or(0);
            Ipv4Addr::from_bits(ip.to_bits() & !host).into()
        }
        IpAddr::V6(ip) => {
            let host = u128::MAX.checked_shr(prefix.into()).unwrap_or(0);
            Ipv6Addr::from_bits(ip.to_bits() & !host).into()
        }
    }
}

/// Returns an address as attributes have it.
pub(crate) fn octets(ip: IpAddr) -> Vec<u8> {
    match ip {
        IpAddr::V4(ip) => ip.octets().to_vec(),
        IpAddr::V6(ip) => ip.octets().to_vec(),
    }
}

/// Reads a number of four bytes.
pub(crate) fn number(value: &[u8]) -> Option<u32> {
    value.try_into().ok().map(u32::from_ne_bytes)
}

/// Writes which table a route is of, or which one is listed.
pub(crate) fn put_table(writer: &mut Writer, table: u32) {
    writer.attribute(libc::RTA_TABLE, &table.to_ne_bytes());
}

/// Hands over the first [`MOST_ROUTES`] routes of a table and family, the default route among them:
/// a router has a million, and the decision thread has no time for them.
///
/// Kernels before 4.20 count those of all tables, and hand them over.
///
/// # Errors
/// [`Error::Call`], [`Error::NoAnswer`].
pub(super) fn first_routes(
    family: u8,
    table: u32,
    mut handle: impl FnMut(&Message<'_>),
) -> Result<(), Error> {
    // Where the list is cut short, the rest of it would be in the way of later answers.
    let mut lister = Netlink::open()?;
    let writer = lister.begin(libc::RTM_GETROUTE, libc::NLM_F_DUMP);
    writer.put(&[family, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0]);
    put_table(writer, table);
    let mut count = 0;
    let is_whole = lister.dump_while("list routes", libc::RTM_NEWROUTE, |message| {
        handle(message);
        count += 1;
        count < MOST_ROUTES
    });
    match is_whole {
        // No route has ever been in that table.
        Err(error) if error.is(Errno::ENOENT) => Ok(()),
        outcome => outcome.map(drop),
    }
}

/// Returns whether a policy rule is one of those against proxy ARP, which no IP packet matches.
pub(crate) fn is_rule_for_arp(rule: &Message<'_>) -> bool {
    rule.attributes(HEADER_LEN).value(FRA_FWMARK).and_then(number) == Some(ARP_MARK)
}

/// The mark of ARP requests for service addresses. It has few bits, since others match by masks.
pub(super) const ARP_MARK: u32 = 0x4c00_0000;
pub(super) const FRA_FWMARK: u16 = 10;
/// The table that routes are in unless another one is named.
pub(crate) const MAIN_TABLE: u32 = 254;
/// The most routes of a family that are looked at.
const MOST_ROUTES: usize = 1000;
