//! The IPv4 settings of an interface (`net.ipv4.conf`), by netlink: containers often have
//! `/proc/sys` read-only.

use super::error::Error;
use super::message::{Attributes, Message};
use super::netlink::{ADAPTER_HEADER_LEN, Adapter, Netlink};
use super::routing::number;

/// A setting, with its number among `IPV4_DEVCONF_*`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Ipv4Setting {
    ProxyArp = 3,
    ReversePathFilter = 8,
    ArpAnnounce = 18,
    ArpIgnore = 19,
    PromoteSecondaries = 20,
    ProxyArpPrivateVlan = 25,
}

impl Ipv4Setting {
    const fn name(self) -> &'static str {
        match self {
            Self::ReversePathFilter => "rp_filter",
            Self::ProxyArp => "proxy_arp",
            Self::ProxyArpPrivateVlan => "proxy_arp_pvlan",
            Self::ArpAnnounce => "arp_announce",
            Self::ArpIgnore => "arp_ignore",
            Self::PromoteSecondaries => "promote_secondaries",
        }
    }

    /// Reads it from `/proc/sys`, which unlike netlink does not wait for the RTNL lock.
    pub(super) fn of(self, interface: &Adapter) -> Option<u32> {
        self.of_name(&interface.name)
    }

    /// Reads it for the interface with a name, which may be `all`.
    pub(super) fn of_name(self, interface: &str) -> Option<u32> {
        let path = format!("/proc/sys/net/ipv4/conf/{interface}/{}", self.name());
        std::fs::read_to_string(path).ok()?.trim().parse().ok()
    }
}

impl Netlink {
    /// Sets which questions an adapter leaves unanswered: `arp_ignore` of the kernel.
    ///
    /// # Errors
    /// [`Error::Call`] or [`Error::NoAnswer`].
    pub fn set_arp_ignore(&mut self, index: u32, value: u32) -> Result<(), Error> {
        self.set_ipv4(index, Ipv4Setting::ArpIgnore, value)
    }

    /// Sets a value again, unless the interface `index` among `known` is seen to have it.
    pub(super) fn keep_ipv4(
        &mut self,
        (index, known): (u32, &[Adapter]),
        setting: Ipv4Setting,
        value: u32,
    ) -> Result<(), Error> {
        let present = known.iter().find(|it| it.index == index).and_then(|it| setting.of(it));
        if present == Some(value) { Ok(()) } else { self.set_ipv4(index, setting, value) }
    }

    pub(super) fn set_ipv4(
        &mut self,
        index: u32,
        setting: Ipv4Setting,
        value: u32,
    ) -> Result<(), Error> {
        self.change(index).nest(libc::IFLA_AF_SPEC, |inside| {
            inside.nest(IPV4, |inside| {
                inside.nest(CONF, |inside| inside.attribute(setting as u16, &value.to_ne_bytes()));
            });
        });
        self.request(|| format!("set {} of interface {index}", setting.name()))
    }

    pub(super) fn ipv4_setting(&mut self, index: u32, setting: Ipv4Setting) -> Result<u32, Error> {
        let writer = self.begin(libc::RTM_GETLINK, 0);
        writer.put(&[&[0; 4], &index.to_ne_bytes()[..], &[0; 8]].concat());
        let (what, mut value) = (format!("read {} of interface {index}", setting.name()), None);
        self.dump_while(&what, libc::RTM_NEWLINK, |message| {
            value = read(message, setting);
            false
        })?;
        value.ok_or(Error::NoAnswer { what })
    }
}

/// The kernel lists all settings as one array, which begins with number 1.
fn read(message: &Message<'_>, setting: Ipv4Setting) -> Option<u32> {
    let attributes = message.attributes(ADAPTER_HEADER_LEN);
    let families = attributes.value(libc::IFLA_AF_SPEC)?;
    let ipv4 = Attributes::new(families).value(IPV4)?;
    let values = Attributes::new(ipv4).value(CONF)?;
    number(values.chunks(4).nth(setting as usize - 1)?)
}

/// `AF_INET` as an attribute, and `IFLA_INET_CONF` in that.
const IPV4: u16 = 2;
const CONF: u16 = 1;
