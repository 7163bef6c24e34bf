//! Converts the lines of haresources to groups: names, prefix lengths, guards and comments.

use core::net::IpAddr;

use lifesign_core::group::MAX_GROUPS;
use lifesign_host::config::MOST_SERVICES;
use lifesign_host::config::value::service_address_said;
use lifesign_net::virtual_ip::MAX_ADDRESSES;

use super::fault::{Faults, Place, shown};
use super::ha_cf::HaCf;
use super::haresources::address::AddressText;
use super::haresources::{Resource, ResourceGroup, ResourceKind};
use super::links::is_plain;
use super::surroundings::Network;
use crate::import::account::GUESS;

/// A group of the settings.
#[derive(Clone, Debug)]
pub(super) struct GroupPlan<'a> {
    pub(super) name: String,
    pub(super) line: &'a ResourceGroup,
    /// The nodes, the preferred one first.
    pub(super) prefer: Vec<String>,
    /// The addresses in the format of the settings.
    pub(super) addresses: Vec<String>,
    pub(super) services: Vec<ServicePlan>,
    /// Comments about the addresses.
    pub(super) remarks: Vec<String>,
    /// A service that must never run twice, if there is one.
    pub(super) storage: Option<String>,
}

/// A service of the settings.
#[derive(Clone, Debug)]
pub(super) struct ServicePlan {
    pub(super) place: Place,
    pub(super) name: String,
    pub(super) script: String,
    pub(super) arguments: Vec<String>,
}

/// The scripts for resources that two nodes must never use at once: disks and their contents.
const STORAGE: [&str; 10] = [
    "Filesystem",
    "ICP",
    "LVM",
    "LinuxSCSI",
    "Raid1",
    "ServeRAID",
    "WAS",
    "datadisk",
    "db2",
    "drbddisk",
];

/// Converts `lines` to groups, and records faults.
pub(super) fn plan<'a>(
    ha: &HaCf,
    lines: &'a [ResourceGroup],
    networks: &[Network],
    faults: &mut Faults,
) -> Vec<GroupPlan<'a>> {
    let mut taken: Vec<(IpAddr, Place)> = Vec::new();
    let mut names: Vec<String> = Vec::new();
    let mut groups = Vec::new();
    for (at, line) in lines.iter().enumerate() {
        if let Some(what) = excess(at, line, taken.len()) {
            faults.add(line.place, what, "join what moves together, or make a second cluster");
            break;
        }
        if !ha.nodes.iter().any(|node| node.value == line.home) {
            let known: Vec<&str> = ha.nodes.iter().map(|node| node.value.as_str()).collect();
            let what = format!("{} is not a node in ha.cf", shown(&line.home));
            faults.add(line.place, what, format!("the nodes are {}", known.join(", ")));
        }
        let others = ha.nodes.iter().map(|node| node.value.clone());
        let others = others.filter(|node| *node != line.home);
        let mut group = GroupPlan {
            name: unique(group_name(line), &mut names),
            line,
            prefer: [line.home.clone()].into_iter().chain(others).collect(),
            addresses: Vec::new(),
            services: Vec::new(),
            remarks: Vec::new(),
            storage: None,
        };
        let mut service_names = Vec::new();
        for resource in &line.resources {
            match &resource.kind {
                ResourceKind::Address(address) => {
                    note_twice(resource, address, &mut taken, faults);
                    group.add_address(resource, address, networks, faults);
                }
                ResourceKind::Script { script, arguments } => {
                    let name = script.rsplit('/').next().unwrap_or(script);
                    if STORAGE.contains(&name) && group.storage.is_none() {
                        group.storage = Some(name.to_owned());
                    }
                    group.services.push(ServicePlan {
                        place: resource.place,
                        name: unique(plain(name), &mut service_names),
                        script: script.clone(),
                        arguments: arguments.clone(),
                    });
                }
            }
        }
        groups.push(group);
    }
    groups
}

/// Returns which limit the line with the index `at` exceeds, after so many `addresses`.
fn excess(at: usize, line: &ResourceGroup, addresses: usize) -> Option<String> {
    let own =
        line.resources.iter().filter(|it| matches!(it.kind, ResourceKind::Address(_))).count();
    let counts = [
        (at + 1, MAX_GROUPS, "groups"),
        (addresses + own, MAX_ADDRESSES, "virtual IPs"),
        (line.resources.len() - own, MOST_SERVICES, "services in a group"),
    ];
    let (_, most, what) = counts.into_iter().find(|(count, most, _)| count > most)?;
    Some(format!("there can be {most} {what}, and this line makes more"))
}

/// Records a fault if an address is already in the file.
fn note_twice(
    resource: &Resource,
    address: &AddressText,
    taken: &mut Vec<(IpAddr, Place)>,
    faults: &mut Faults,
) {
    let ip = address.ip;
    match taken.iter().find(|(other, _)| *other == ip) {
        Some((_, first)) => {
            let what = format!("{ip} is already used at {first}");
            faults.add(resource.place, what, "a virtual IP can belong to only one group");
        }
        None => taken.push((ip, resource.place)),
    }
}

impl GroupPlan<'_> {
    /// Returns whether its services must have stopped before they start elsewhere.
    pub(super) const fn is_guarded_by_stop(&self) -> bool {
        self.storage.is_some() || self.addresses.is_empty()
    }

    /// Returns whether its line has scripts, and then only addresses.
    pub(super) fn are_addresses_last(&self) -> bool {
        let kinds =
            || self.line.resources.iter().map(|it| matches!(it.kind, ResourceKind::Address(_)));
        kinds().next() != kinds().next_back() && kinds().is_sorted()
    }

    fn add_address(
        &mut self,
        resource: &Resource,
        address: &AddressText,
        networks: &[Network],
        faults: &mut Faults,
    ) {
        let place = resource.place;
        let Some(prefix) = address.prefix.or_else(|| self.guess(place, address, networks)) else {
            let what = format!(
                "{}: the prefix length is missing, and this host has no subnet with this address",
                shown(&resource.text)
            );
            let bits = if address.ip.is_ipv4() { 24 } else { 64 };
            faults.add(place, what, format!("add it, as in {}/{bits}", address.ip));
            return;
        };
        let mut text = format!("{}/{prefix}", address.ip);
        if let Some(adapter) = &address.adapter {
            text = format!("{text}@{adapter}");
        }
        if let Err(why) = service_address_said(&text) {
            faults.add(place, format!("{}: {why}", shown(&resource.text)), "use another address");
            return;
        }
        if address.has_label {
            self.remarks
                .push(format!("{place}: the label is left out: lifesign does not label addresses"));
        }
        if let Some(broadcast) = address.odd_broadcast() {
            self.remarks.push(format!(
                "{place}: the broadcast address {broadcast} is left out; that of the network is \
                 used"
            ));
        }
        if !self.services.is_empty() && !self.are_addresses_last() {
            self.remarks.push(format!(
                "{place}: {} came after a service; lifesign adds virtual IPs first, so clients may \
                 be refused until the services are up",
                address.ip
            ));
        }
        self.addresses.push(text);
    }

    /// Returns the prefix length of the network that contains `address`, and adds a comment.
    fn guess(&mut self, place: Place, address: &AddressText, networks: &[Network]) -> Option<u8> {
        let fits = |network: &&Network| {
            let is_there = address.adapter.as_ref().is_none_or(|name| *name == network.adapter);
            let most = if address.ip.is_ipv4() { 32 } else { 128 };
            is_there && !network.ip.is_loopback() && network.prefix < most
        };
        let networks = networks.iter().filter(fits);
        let found = networks.filter(|network| network.contains(address.ip));
        let network = found.max_by_key(|network| network.prefix)?;
        self.remarks.push(format!(
            "{GUESS} {place}: the prefix length is missing; {} on this host has /{}",
            network.adapter, network.prefix
        ));
        Some(network.prefix)
    }
}

/// Returns the name of a group: that of its first resource.
fn group_name(line: &ResourceGroup) -> String {
    match line.resources.first().map(|resource| &resource.kind) {
        Some(ResourceKind::Address(address)) => plain(&address.ip.to_string()),
        Some(ResourceKind::Script { script, .. }) => {
            plain(script.rsplit('/').next().unwrap_or(script))
        }
        None => plain(&line.home),
    }
}

/// Returns `text` without characters that a name cannot have.
fn plain(text: &str) -> String {
    let letters = text.chars().take(MOST_LETTERS);
    letters.map(|letter| if is_plain(letter) { letter } else { '-' }).collect()
}

/// This leaves room for a number at the end of the name.
const MOST_LETTERS: usize = 56;

/// Returns `name`, with a number at the end if the name is taken.
fn unique(name: String, taken: &mut Vec<String>) -> String {
    let numbered = (2..).map(|number| format!("{name}-{number}"));
    let mut names = [name.clone()].into_iter().chain(numbered);
    let free = names.find(|name| !taken.contains(name)).unwrap_or(name);
    taken.push(free.clone());
    free
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_unique_and_plain() {
        let mut taken = Vec::new();
        let names =
            ["a", "a", "a-2", "a", "fd00::1", ""].map(|name| unique(plain(name), &mut taken));
        assert_eq!(names, ["a", "a-2", "a-2-2", "a-3", "fd00--1", ""]);
    }
}
