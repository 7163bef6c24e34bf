//! Tracked connections to a service address whose translation is out of date.
//!
//! The kernel decides about NAT at the first packet of a connection, and keeps to that when the
//! address comes or goes.

use std::fs::File;
use std::iter::once_with;
use std::net::IpAddr;
use std::os::unix::fs::FileExt;

use nix::errno::Errno;
use nix::sys::socket::SockProtocol;

use super::error::Error;
use super::message::{Attributes, Message, NETFILTER_HEADER_LEN};
use super::netlink::{Netlink, read_ip};

/// The number of tracked connections. Its file stays open, because it is read often.
#[derive(Debug, Default)]
pub(super) struct Count(Option<File>);

impl Count {
    /// Returns whether the host tracks any connection. A request would load the module where none
    /// is.
    pub(super) fn is_in_use(&mut self) -> bool {
        let mut digits = [b'0'; 16];
        // The file comes and goes with the module.
        let mut files = self.0.take().into_iter().chain(once_with(|| File::open(COUNT)).flatten());
        self.0 = files.find(|file| file.read_at(&mut digits, 0).is_ok());
        digits[0] != b'0'
    }
}

/// Deletes the connections that were translated from one of `services`, unless the host has that
/// address, as on loopback for direct routing. What their target sends would get it as its source.
///
/// # Errors
/// [`Error::Call`] where connections are tracked and cannot be listed.
pub(super) fn forget_translated(services: &[IpAddr]) -> Result<(), Error> {
    if !Count::default().is_in_use() {
        return Ok(());
    }
    let installed = Netlink::open()?.addresses()?;
    let mut gone = services.to_vec();
    gone.retain(|ip| installed.iter().all(|address| address.ip != *ip));
    forget(gone, |connection| connection.is_translated)
}

/// Deletes the UDP connections to `services` that are not translated, so that the host's DNAT sees
/// their next packet. A client that keeps its port would stay without an answer. TCP gets a reset.
///
/// # Errors
/// As [`forget_translated`].
pub(super) fn forget_untranslated_udp(services: &[IpAddr]) -> Result<(), Error> {
    forget(services.to_vec(), |connection| connection.is_udp && !connection.is_translated)
}

/// Deletes the stale connections to `services`. Reads the whole table, so it may take long.
fn forget(mut services: Vec<IpAddr>, is_stale: fn(&Connection) -> bool) -> Result<(), Error> {
    services.sort_unstable();
    let mut netlink = Netlink::open_protocol(SockProtocol::NetlinkNetFilter)?;
    netlink.begin(GET, libc::NLM_F_DUMP).put(&[0; NETFILTER_HEADER_LEN]);
    let read = |message: &Message<'_>| Connection::read(message, &services).filter(is_stale);
    let stale = match netlink.dump("list tracked connections", NEW, read) {
        // The kernel has no `nf_conntrack_netlink`. Trying again would not help.
        Err(error) if error.is(Errno::EINVAL) => return Ok(()),
        outcome => outcome?,
    };
    for connection in stale {
        let writer = netlink.begin(DELETE, 0);
        writer.put(&[connection.family, 0, 0, 0]);
        writer.nest(ORIGINAL, |tuple| tuple.put(&connection.tuple));
        if let Some(zone) = &connection.zone {
            writer.attribute(ZONE, zone);
        }
        match netlink.request(|| "delete a tracked connection".to_owned()) {
            Err(error) if !error.is(Errno::ENOENT) => return Err(error),
            _ => {}
        }
    }
    Ok(())
}

/// A connection, with what names it to the kernel. A deletion without a tuple would flush the
/// table.
#[derive(Debug)]
struct Connection {
    family: u8,
    tuple: Vec<u8>,
    zone: Option<Vec<u8>>,
    is_udp: bool,
    /// Whether DNAT has given it another destination.
    is_translated: bool,
}

impl Connection {
    /// Reads a connection whose first destination was one of the sorted `services`.
    fn read(message: &Message<'_>, services: &[IpAddr]) -> Option<Self> {
        let attributes = message.attributes(NETFILTER_HEADER_LEN);
        let (original, reply) = (attributes.value(ORIGINAL)?, attributes.value(REPLY)?);
        let asked = address(original, DESTINATION)?;
        services.binary_search(&asked).ok()?;
        let protocol = Attributes::new(Attributes::new(original).value(PROTOCOL)?);
        Some(Self {
            family: *message.body.first()?,
            tuple: original.to_vec(),
            zone: attributes.value(ZONE).map(<[u8]>::to_vec),
            is_udp: protocol.value(PROTOCOL_NUMBER)? == [UDP],
            is_translated: address(reply, SOURCE)? != asked,
        })
    }
}

/// Returns one of the addresses of a tuple.
fn address(tuple: &[u8], kinds: [u16; 2]) -> Option<IpAddr> {
    let addresses = Attributes::new(Attributes::new(tuple).value(ADDRESSES)?);
    read_ip(kinds.into_iter().find_map(|kind| addresses.value(kind))?)
}

const COUNT: &str = "/proc/sys/net/netfilter/nf_conntrack_count";

// From linux/netfilter/nfnetlink_conntrack.h.
const SUBSYSTEM: u16 = 1 << 8;
const NEW: u16 = SUBSYSTEM;
const GET: u16 = SUBSYSTEM | 1;
const DELETE: u16 = SUBSYSTEM | 2;
const ORIGINAL: u16 = 1;
const REPLY: u16 = 2;
const ZONE: u16 = 18;
const ADDRESSES: u16 = 1;
const PROTOCOL: u16 = 2;
const PROTOCOL_NUMBER: u16 = 1;
const UDP: u8 = 17;
/// For IPv4 and IPv6.
const SOURCE: [u16; 2] = [1, 3];
const DESTINATION: [u16; 2] = [2, 4];
