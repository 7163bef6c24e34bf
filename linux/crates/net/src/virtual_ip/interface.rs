//! Network interfaces, as far as the lease's programs and tables depend on them.

use nix::errno::Errno;

use super::error::Error;
use super::message::{Attributes, Message};
use super::netlink::{ADAPTER_HEADER_LEN, Netlink, read_adapter};

/// A network interface.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Interface {
    pub(super) index: u32,
    pub(super) name: String,
    pub(super) is_up: bool,
    /// Whether it is a veth or a tap: one of those that come and go with containers and guests.
    pub(super) is_of_guest: bool,
    /// Whether it is a port of a bridge, a bond or the like.
    pub(super) is_port: bool,
    /// Whether its addresses are local only in the routing table of a VRF.
    pub(super) is_in_vrf: bool,
}

impl Netlink {
    /// Returns every interface.
    pub(super) fn interfaces(&mut self) -> Result<Vec<Interface>, Error> {
        self.begin(libc::RTM_GETLINK, libc::NLM_F_DUMP).put(&[0; ADAPTER_HEADER_LEN]);
        self.dump("list interfaces", libc::RTM_NEWLINK, read)
    }
}

/// Returns whether there is an interface with this index in a VRF.
pub(super) fn is_in_vrf(index: u32) -> Result<bool, Error> {
    let (mut netlink, mut found) = (Netlink::open()?, None);
    netlink
        .begin(libc::RTM_GETLINK, 0)
        .put([[0; 4], index.to_ne_bytes(), [0; 4], [0; 4]].as_flattened());
    let outcome = netlink.dump_while("query an interface", libc::RTM_NEWLINK, |message| {
        found = read(message);
        false
    });
    match outcome {
        Err(error) if !error.is(Errno::ENODEV) => Err(error),
        _ => Ok(found.is_some_and(|interface| interface.is_in_vrf)),
    }
}

/// Reads a message about an interface.
pub(super) fn read(message: &Message<'_>) -> Option<Interface> {
    let adapter = read_adapter(message)?;
    let attributes = message.attributes(ADAPTER_HEADER_LEN);
    let info = Attributes::new(attributes.value(libc::IFLA_LINKINFO).unwrap_or(&[]));
    let [kind, master] =
        [libc::IFLA_INFO_KIND, libc::IFLA_INFO_SLAVE_KIND].map(|it| info.value(it));
    Some(Interface {
        index: adapter.index,
        is_up: adapter.up,
        is_of_guest: adapter.mac.is_some() && matches!(kind, Some(b"veth\0" | b"tun\0")),
        is_port: attributes.value(libc::IFLA_MASTER).is_some(),
        is_in_vrf: [kind, master].contains(&Some(b"vrf\0")),
        name: adapter.name,
    })
}

#[cfg(test)]
mod tests {
    use super::super::message::{Messages, Writer};
    use super::*;

    #[test]
    fn a_vrf_and_its_ports_are_in_a_vrf() {
        let is_in_vrf = |attribute, kind| {
            let mut writer = Writer::default();
            writer.begin(libc::RTM_NEWLINK, 0, 0);
            writer.put(&[0; ADAPTER_HEADER_LEN]);
            writer.text(libc::IFLA_IFNAME, "eth0");
            writer.nest(libc::IFLA_LINKINFO, |info| info.text(attribute, kind));
            read(&Messages::new(writer.finish()).next().unwrap()).unwrap().is_in_vrf
        };
        for attribute in [libc::IFLA_INFO_KIND, libc::IFLA_INFO_SLAVE_KIND] {
            assert!(is_in_vrf(attribute, "vrf") && !is_in_vrf(attribute, "bridge"));
        }
    }
}
