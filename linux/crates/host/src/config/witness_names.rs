//! Witnesses that a link gives by a DNS name.
//!
//! A link has the unspecified address for them until it is looked up. The servers agree on the
//! address behind the name as on one in the file, so no answer of a name server gives them
//! different witnesses.

use core::net::IpAddr;
use std::net::ToSocketAddrs;

use lifesign_core::node::NodeId;
use serde::{Deserialize, Serialize};

use super::model::{DnsName, Witness, WitnessKind};
use super::{Config, Link};

/// A witness on one link.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WitnessName {
    pub link: String,
    pub witness: NodeId,
    pub name: String,
    is_ipv6: bool,
    /// What the last lookup has found, in ascending order.
    addresses: Vec<IpAddr>,
}

impl WitnessName {
    /// Returns those of a configuration. Nothing is looked up.
    pub fn all(settings: &Config) -> Vec<Self> {
        let mut all = Vec::new();
        for (witness, Witness { kind, .. }) in settings.witnesses() {
            let WitnessKind::Server { dns_names } = kind else { continue };
            for DnsName { link, name } in dns_names.iter().cloned() {
                let udp = settings.links.iter().find(|it| it.name == link).and_then(Link::udp);
                let is_ipv6 = udp.and_then(|it| it.address(witness)).is_some_and(|ip| ip.is_ipv6());
                all.push(Self { link, witness, name, is_ipv6, addresses: Vec::new() });
            }
        }
        all
    }

    /// Asks the resolver, which may take long. If that fails, there is no address.
    pub fn look_up(&mut self) {
        let found = (self.name.as_str(), 0).to_socket_addrs().into_iter().flatten();
        let is_host = |ip: &IpAddr| !ip.is_unspecified() && !ip.is_multicast();
        self.addresses = found
            .map(|it| it.ip())
            .filter(|ip| ip.is_ipv6() == self.is_ipv6 && is_host(ip))
            .collect();
        self.addresses.sort_unstable();
    }

    /// Returns an address that `is_in_use`, or else the one that every server would choose.
    pub fn address(&self, is_in_use: impl Fn(IpAddr) -> bool) -> Option<IpAddr> {
        self.addresses.iter().find(|ip| is_in_use(**ip)).or_else(|| self.addresses.first()).copied()
    }

    /// Returns that it has no address, in a line.
    pub fn unresolved(&self) -> String {
        let (Self { link, name, .. }, family) = (self, if self.is_ipv6 { 6 } else { 4 });
        format!(
            "link {link}: {name} has no IPv{family} address here: correct the name, or write the \
             address"
        )
    }
}

/// Returns whether `text` is a host name by RFC 1123, and no mistyped address.
pub(super) fn is_host_name(text: &str) -> bool {
    let name = text.strip_suffix('.').unwrap_or(text);
    let is_label = |label: &str| {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-';
        (1..=63).contains(&label.len())
            && label.bytes().all(is_allowed)
            && label.trim_matches('-') == label
    };
    let last = name.rsplit('.').next().unwrap_or_default();
    name.len() <= 253 && name.split('.').all(is_label) && last.starts_with(char::is_alphabetic)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::sample::EXAMPLE;

    #[test]
    fn only_a_witness_has_a_name_and_a_mistyped_address_is_none() {
        let source = EXAMPLE.replace("10.77.0.9", "LocalHost");
        let mut names = WitnessName::all(&Config::parse("", &source).unwrap());
        assert_eq!((names.len(), names[0].address(|_| true)), (1, None));
        names[0].look_up();
        assert_eq!(names[0].address(|_| false), Some([127, 0, 0, 1].into()));
        for (address, wrong) in
            [("10.77.0.2", "beta.example"), ("10.77.0.9", "10.77.0.999"), ("10.77.0.9", "a..b")]
        {
            assert!(Config::parse("", &EXAMPLE.replace(address, wrong)).is_err(), "{wrong}");
        }
    }
}
