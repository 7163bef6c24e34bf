//! Connections to a service address that DNAT has led to a container or another machine.
//!
//! The kernel remembers them when the address has gone, and gives what their target sends that
//! address as its source. A packet filter of the lease drops it. Where none does, the connections
//! have to be deleted.

use std::net::IpAddr;

use nix::errno::Errno;
use nix::sys::socket::SockProtocol;

use super::error::Error;
use super::message::{Attributes, Message};
use super::netlink::{Netlink, read_ip};

/// Deletes the connections that were translated from one of `services`, unless the host has that
/// address, as on loopback for direct routing. Reads the whole table, so it may take long.
///
/// # Errors
/// [`Error::Call`] where connections are tracked and cannot be listed.
pub(super) fn forget_translated(services: &[IpAddr]) -> Result<(), Error> {
    // A request would load the module on a host that tracks nothing.
    if !std::fs::read_to_string(COUNT).is_ok_and(|count| count.trim() != "0") {
        return Ok(());
    }
    let installed = Netlink::open()?.addresses()?;
    let mut gone = services.to_vec();
    gone.retain(|ip| installed.iter().all(|address| address.ip != *ip));
    gone.sort_unstable();
    let mut netlink = Netlink::open_protocol(SockProtocol::NetlinkNetFilter)?;
    netlink.begin(GET, libc::NLM_F_DUMP).put(&[0; HEADER_LEN]);
    let read = |message: &Message<'_>| Translated::read(message, &gone);
    let translated = match netlink.dump("list tracked connections", NEW, read) {
        // The kernel has no `nf_conntrack_netlink`. Trying again would not help.
        Err(error) if error.is(Errno::EINVAL) => return Ok(()),
        outcome => outcome?,
    };
    for connection in translated {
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

/// What names a connection to the kernel. A deletion without a tuple would flush the table.
#[derive(Debug)]
struct Translated {
    family: u8,
    tuple: Vec<u8>,
    zone: Option<Vec<u8>>,
}

impl Translated {
    /// Reads a connection whose destination was one of the sorted `services`, and is another now.
    fn read(message: &Message<'_>, services: &[IpAddr]) -> Option<Self> {
        let attributes = message.attributes(HEADER_LEN);
        let (original, reply) = (find(attributes, &[ORIGINAL])?, find(attributes, &[REPLY])?);
        let asked = address(original, DESTINATION)?;
        (services.binary_search(&asked).is_ok() && address(reply, SOURCE)? != asked).then(|| Self {
            family: message.body.first().copied().unwrap_or_default(),
            tuple: original.to_vec(),
            zone: find(attributes, &[ZONE]).map(<[u8]>::to_vec),
        })
    }
}

/// Returns one of the addresses of a tuple.
fn address(tuple: &[u8], kinds: [u16; 2]) -> Option<IpAddr> {
    let addresses = find(Attributes::new(tuple), &[ADDRESSES])?;
    read_ip(find(Attributes::new(addresses), &kinds)?)
}

fn find<'a>(mut attributes: Attributes<'a>, kinds: &[u16]) -> Option<&'a [u8]> {
    attributes.find(|(kind, _)| kinds.contains(kind)).map(|(_, value)| value)
}

const COUNT: &str = "/proc/sys/net/netfilter/nf_conntrack_count";

// From linux/netfilter/nfnetlink_conntrack.h.
const SUBSYSTEM: u16 = 1 << 8;
const NEW: u16 = SUBSYSTEM;
const GET: u16 = SUBSYSTEM | 1;
const DELETE: u16 = SUBSYSTEM | 2;
/// Family, version, resource.
const HEADER_LEN: usize = 4;
const ORIGINAL: u16 = 1;
const REPLY: u16 = 2;
const ZONE: u16 = 18;
const ADDRESSES: u16 = 1;
/// For IPv4 and IPv6.
const SOURCE: [u16; 2] = [1, 3];
const DESTINATION: [u16; 2] = [2, 4];
