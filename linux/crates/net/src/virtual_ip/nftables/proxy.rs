//! Proxy ARP of the host, which would answer for a service address beside its holder.
//!
//! No rule of ARP can ask whether the host has an address. So the elements time out, lest a saved
//! ruleset silence it for good. Only a host with proxy ARP gets any: each changes the ruleset.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use super::super::error::Error;
use super::super::ipv4_settings::Ipv4Setting::{ProxyArp, ProxyArpPrivateVlan};
use super::super::subject::InterfaceName;
use super::Nftables;
use super::batch::{DELETE_ELEMENT, NEW_ELEMENT};
use super::set::{Family, PROXIED};

impl Nftables {
    /// Drops answers for addresses that are not open, each on one interface, for some seconds.
    pub(crate) fn silence_proxy<'a>(
        &mut self,
        homes: impl Iterator<Item = (Ipv4Addr, &'a str)>,
    ) -> Result<(), Error> {
        let mut known = BTreeMap::new();
        let keys: Vec<Vec<u8>> = homes
            .filter(|(_, name)| *known.entry(*name).or_insert_with(|| is_proxy(name)))
            .map(|(ip, name)| [&InterfaceName::new(name).0[..], &ip.octets()].concat())
            .collect();
        if keys.is_empty() {
            return Ok(());
        }
        self.batch.begin();
        let add = (NEW_ELEMENT, Some(TIMEOUT_MS));
        for (message, timeout_ms) in [add, (DELETE_ELEMENT, None), add] {
            self.batch.change_set(Family::Arp, message, PROXIED, &keys, timeout_ms);
        }
        self.change("keep proxy ARP from virtual IPs")
    }
}

fn is_proxy(interface: &str) -> bool {
    let mut settings = [ProxyArp, ProxyArpPrivateVlan].into_iter();
    settings.any(|it| [interface, "all"].iter().any(|name| it.of_name(name) > Some(0)))
}

const TIMEOUT_MS: u64 = 5_000;
