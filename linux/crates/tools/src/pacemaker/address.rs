//! Virtual IPs and routes.

use core::net::{IpAddr, Ipv4Addr};

use lifesign_host::config::routing::Candidates;

use super::resource::{Kind, Mode, Resource};
use super::write::Cluster;
use crate::import::account::{GUESS, OPEN, Remark, open, settled};
use crate::import::text::{Text, listed};

/// How the names of agents begin after which an address must come: they create its interface, or
/// their clients take a refusal for a failure.
const BEFORE_ADDRESS: [&str; 5] = ["iface-", "wg-quick", "nfs", "exportfs", "iSCSI"];

const EARLIER: Remark<'_> = settled(
    "These addresses came after a service. They now start before all services, and stop after \
     them: clients are refused until the services are up.",
);
const LATER: Remark<'_> = open(
    "These addresses stood between services, and now start after all of them. If a later service \
     needs the address to start, move it to a second group that has `with`.",
);
const STAYS: Remark<'_> =
    settled("These addresses stay up while a service before them is restarted.");

impl<'c> Cluster<'c> {
    /// Writes the keys for the addresses and routes among `members`, and returns the services.
    pub(super) fn write_addresses<'r>(
        &self,
        text: &mut Text,
        members: &[&'r Resource<'c>],
        candidates: &mut Candidates,
    ) -> Vec<&'r Resource<'c>> {
        let addresses = members.iter().filter(|it| it.kind == Kind::Address);
        let addresses: Vec<_> = addresses.filter_map(|it| self.address(text, it)).collect();
        let mut rest = members.to_vec();
        if !addresses.is_empty() {
            text.key("addresses", &listed(&addresses));
            let routes: Vec<_> = members.iter().filter_map(|it| route(it)).collect();
            let entries: Vec<_> = routes.iter().map(String::as_str).collect();
            if !routes.is_empty() && candidates.accept(&entries, &[]) {
                text.key("routes", &listed(&routes));
                for it in rest.extract_if(.., |it| route(it).is_some()) {
                    it.take_operations();
                    it.element.note(settled(
                        "These routes start and stop with the addresses of their group.",
                    ));
                }
            }
            if are_last(&mut rest) {
                text.key("addresses_last", "true");
            }
        }
        rest.retain(|it| it.kind == Kind::Service);
        rest
    }

    fn address(&self, text: &mut Text, it: &Resource<'c>) -> Option<String> {
        it.take_operations();
        let Some(ip) =
            it.parameters.any(&["ip", "ipv6addr"], |it| it.trim().parse::<IpAddr>().ok())
        else {
            it.element
                .fault("it has no IP address that is the same on all nodes", "write one as `ip`");
            return None;
        };
        let (alone, usual) = if ip.is_ipv4() { (32, 24) } else { (128, 64) };
        let nic =
            |at| it.parameters.on_node("nic", at)?.split(':').next().filter(|it| !it.is_empty());
        let nic = nic(0).filter(|first| (1..self.nodes.len()).all(|at| nic(at) == Some(first)));
        let near =
            self.networks.iter().filter(|it| it.contains(ip) && (1..alone).contains(&it.prefix));
        let near = near.max_by_key(|it| it.prefix);
        // Without an interface, the prefix has to lead to one.
        let given = it.parameters.any(&["cidr_netmask", "netmask"], prefix);
        let prefix = given.filter(|it| *it != alone || nic.is_some()).unwrap_or_else(|| {
            text.remark(&match near {
                Some(near) => {
                    format!("{GUESS} {ip} has the prefix that this host has on {}.", near.adapter)
                }
                None => format!("{OPEN} {GUESS} write the prefix of the subnet of {ip}."),
            });
            near.map_or(usual, |it| it.prefix)
        });
        Some(format!("{ip}/{prefix}{}", nic.map(|it| format!("@{it}")).unwrap_or_default()))
    }
}

fn prefix(text: &str) -> Option<u8> {
    let of_mask = || u8::try_from(text.parse::<Ipv4Addr>().ok()?.to_bits().leading_ones()).ok();
    text.trim().parse().ok().or_else(of_mask)
}

/// Returns a `Route` as an entry of `routes`.
fn route(it: &Resource<'_>) -> Option<String> {
    let mut entry = it.is("Route").then(|| it.parameters.get("destination"))??.to_owned();
    if it.parameters.get("family") == Some("ip6") && entry == "default" {
        "::/0".clone_into(&mut entry);
    }
    for (name, word) in [
        ("gateway", "via"),
        ("device", "dev"),
        ("source", "src"),
        ("table", "table"),
        ("metric", "metric"),
    ] {
        entry.extend(it.parameters.get(name).map(|value| format!(" {word} {value}")));
    }
    Some(entry)
}

/// Returns whether the addresses among `members` start after the services. That replaces a pair of
/// `portblock`, which is removed.
fn are_last(members: &mut Vec<&Resource<'_>>) -> bool {
    let has = |action| {
        members.iter().any(|it| it.is("portblock") && it.parameters.get("action") == Some(action))
    };
    if has("block") && has("unblock") {
        let remark = "`addresses_last` replaces these. A service that binds to the address as it \
                      starts then needs net.ipv4.ip_nonlocal_bind = 1.";
        members
            .extract_if(.., |it| it.is("portblock"))
            .for_each(|it| it.element.set_aside(open(remark)));
        return true;
    }
    let is_service = |it: &&Resource<'_>| it.kind == Kind::Service && it.mode != Mode::Promotable;
    let addresses = || members.iter().enumerate().filter(|it| it.1.kind == Kind::Address);
    let must_lead =
        |it: &&Resource<'_>| BEFORE_ADDRESS.iter().any(|name| it.agent.starts_with(name));
    let first = addresses().next().map_or(0, |it| it.0);
    let is_last = members[..first].iter().any(must_lead)
        || (members.iter().any(is_service) && !members[first..].iter().any(is_service));
    for (at, address) in addresses().filter(|it| members[..it.0].iter().any(is_service)) {
        address.element.note(match is_last {
            false => EARLIER,
            true if members[at..].iter().any(is_service) => LATER,
            true => STAYS,
        });
    }
    is_last
}
