//! What `lifesign init` finds out about a server by itself.

use core::net::IpAddr;
use std::fs;

use lifesign_host::config::host_name;
use lifesign_net::virtual_ip::netlink::{Installed, Netlink};
use lifesign_net::virtual_ip::same_subnet;
use serde::{Deserialize, Serialize};

/// What is known of a server before anybody is asked.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Facts {
    /// Its host name.
    pub host: String,
    /// The networks of its Ethernet adapters.
    pub networks: Vec<Network>,
    /// Its USB serial ports, by names that stay the same.
    #[serde(default)]
    pub devices: Vec<String>,
}

/// An address of an adapter, with its network.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Network {
    /// The adapter.
    pub adapter: String,
    /// Its address.
    pub ip: IpAddr,
    /// The prefix length of the network.
    pub prefix: u8,
    /// Whether the address is lent, for example by DHCP.
    #[serde(default)]
    pub is_lent: bool,
}

impl Facts {
    /// Looks around on this machine.
    #[must_use]
    pub fn here() -> Self {
        Self { host: host_name(), networks: networks(), devices: devices() }
    }

    /// Returns the first network that `ip` is in.
    #[must_use]
    pub fn network_of(&self, ip: IpAddr) -> Option<&Network> {
        self.networks.iter().find(|network| network.contains(ip))
    }

    /// Returns whether this server has the address.
    #[must_use]
    pub fn has(&self, ip: IpAddr) -> bool {
        self.networks.iter().any(|network| network.ip == ip)
    }

    /// Returns the networks as people read them.
    #[must_use]
    pub fn listed(&self) -> String {
        let said = self.networks.iter().map(Network::to_string);
        said.collect::<Vec<_>>().join(", ")
    }
}

impl Network {
    /// Returns whether `ip` is in this network.
    #[must_use]
    pub fn contains(&self, ip: IpAddr) -> bool {
        same_subnet(self.ip, ip, self.prefix)
    }
}

impl core::fmt::Display for Network {
    fn fmt(&self, formatter: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        write!(formatter, "{}/{} on {}", self.ip, self.prefix, self.adapter)
    }
}

/// Returns the networks in which a service address can move: those of Ethernet adapters that are
/// on, without the addresses that every adapter gives itself. Fixed addresses come first.
fn networks() -> Vec<Network> {
    let listed = Netlink::open()
        .and_then(|mut it| Ok((it.adapters()?, it.addresses()?, it.temporary_addresses()?)));
    let Ok((adapters, installed, temporary)) = listed else { return Vec::new() };
    let network = |address: &Installed| {
        let adapter = adapters.iter().find(|it| it.index == address.index)?;
        let is_usable = adapter.mac.is_some() && adapter.up && !is_link_local(address.ip);
        is_usable.then(|| Network {
            adapter: adapter.name.clone(),
            ip: address.ip,
            prefix: address.prefix,
            is_lent: temporary.contains(address),
        })
    };
    let mut networks: Vec<Network> = installed.iter().filter_map(network).collect();
    networks.retain(|it| it.prefix < if it.ip.is_ipv4() { 31 } else { 127 });
    networks.sort_by_key(|it| it.is_lent);
    networks
}

fn is_link_local(ip: IpAddr) -> bool {
    match ip {
        IpAddr::V4(ip) => ip.is_link_local(),
        IpAddr::V6(ip) => ip.is_unicast_link_local(),
    }
}

/// Returns the names below `/dev/serial/by-id`.
fn devices() -> Vec<String> {
    let Ok(entries) = fs::read_dir(DEVICES) else { return Vec::new() };
    let names = entries.flatten().filter_map(|entry| entry.path().to_str().map(str::to_owned));
    let mut devices: Vec<String> = names.collect();
    devices.sort();
    devices
}

/// Where udev lists USB serial ports by the number of their maker.
const DEVICES: &str = "/dev/serial/by-id";
