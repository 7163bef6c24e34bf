//! Which links and pings tell whether clients can reach a virtual IP.

use std::net::IpAddr;
use std::num::NonZeroU32;

use lifesign_core::group::GroupSet;
use lifesign_core::node::{LinkId, LinkSet, NodeId};
use lifesign_host::config::{self, Config, LinkKind, Network};
use lifesign_net::link::{Link, LinkExt};
use lifesign_net::virtual_ip::netlink::Adapter;
use lifesign_net::virtual_ip::{Addresses, GroupInterfaces, ServiceAddress};

use super::super::paths::is_ip;
use super::super::ping::Probe;

/// What is judged.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Subject {
    /// The interface with this name.
    Interface(String),
    /// All interfaces of the `[[network]]` with this name: addresses move between them.
    Network(String),
    /// All IP links together, for addresses whose interface cannot be judged by itself.
    Node,
}

/// What is judged, by what, and for which groups.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Scope {
    pub(super) subject: Subject,
    pub(super) links: LinkSet,
    pub(super) probes: Vec<Probe>,
    pub(super) groups: GroupSet,
}

/// What scopes are made from.
#[derive(Clone, Copy, Debug)]
pub(super) struct Survey<'a> {
    pub(super) settings: &'a Config,
    pub(super) me: NodeId,
    pub(super) links: &'a [Link],
    pub(super) addresses: &'a Addresses,
}

impl Survey<'_> {
    /// Returns all that can be judged on this node.
    pub(super) fn scopes(&self) -> Vec<Scope> {
        let mut scopes: Vec<Scope> = Vec::new();
        for (group, _) in self.settings.groups() {
            for (address, interface) in self.addresses.interfaces_of(group.index()) {
                let Some(mut scope) = self.of_address(address, interface) else { continue };
                scope.groups.insert(group);
                match scopes.iter_mut().find(|known| known.subject == scope.subject) {
                    Some(known) => known.merge(scope),
                    None => scopes.push(scope),
                }
            }
        }
        if scopes.is_empty() {
            // The status shows the pings even if no address depends on them.
            scopes.extend(self.of_node());
        }
        scopes
    }

    fn of_address(&self, address: &ServiceAddress, interface: &Adapter) -> Option<Scope> {
        let own = match self.settings.network_of(address.ip) {
            Some(network) => self.of_network(network),
            None => self.of_interface(address, interface),
        };
        own.or_else(|| self.of_node())
    }

    fn of_interface(&self, address: &ServiceAddress, interface: &Adapter) -> Option<Scope> {
        let index = NonZeroU32::new(interface.index)?;
        let is_on = |id| self.interface_of(id) == Some(index);
        // Raw Ethernet passes where IP is broken, so it only counts if there is nothing better.
        let mut links = self.links_where(|id, link| is_on(id) && is_ip(link.class()));
        if links.is_empty() {
            links = self.links_where(|id, link| is_on(id) && is_untagged_ethernet(link));
        }
        let mut probes = self.probes(Some(index));
        if links.is_empty() {
            // Without a link, a target that never could answer here would look like an outage.
            let is_own = |ip| address.covers(ip) && !self.is_virtual(ip);
            probes.retain(|it| address.covers(it.target) && it.source().is_ok_and(is_own));
        }
        self.scope(Subject::Interface(interface.name.clone()), links, probes)
    }

    fn of_network(&self, network: &Network) -> Option<Scope> {
        let interfaces: Vec<NonZeroU32> =
            network.links.iter().filter_map(|id| self.interface_of(*id)).collect();
        let is_on = |id| self.interface_of(id).is_some_and(|index| interfaces.contains(&index));
        let links = self.links_where(|id, link| {
            network.links.contains(&id) || is_on(id) && is_ip(link.class())
        });
        let probes = interfaces.iter().flat_map(|index| self.probes(Some(*index))).collect();
        self.scope(Subject::Network(network.name.clone()), links, probes)
    }

    fn of_node(&self) -> Option<Scope> {
        let is_in_network = |id| self.settings.networks.iter().any(|it| it.links.contains(&id));
        let links = self.links_where(|id, link| is_ip(link.class()) || is_in_network(id));
        self.scope(Subject::Node, links, self.probes(None)).filter(|_| !links.is_empty())
    }

    /// Returns a scope if its silence means something. That takes another link or a quorum disk,
    /// on which a peer can still be alive, and a third party: two servers that only lose each other
    /// cannot know whose side is down. A fenced pair needs no other link: the silence decides who
    /// fences first.
    fn scope(&self, subject: Subject, links: LinkSet, probes: Vec<Probe>) -> Option<Scope> {
        let has_other_link = !self.links_where(|id, _| !links.contains(id)).is_empty()
            || self.settings.quorum_disk().is_some();
        let is_reached = |member: &NodeId| {
            let mut own = self.settings.links().filter(|(id, _)| links.contains(*id));
            *member != self.me && own.any(|(_, link)| link.reaches(*member))
        };
        let others = self.settings.members().map(|(member, _)| member).filter(is_reached).count();
        let is_of_use = has_other_link || self.settings.fence_delay.is_some();
        let can_tell = is_of_use && (others > 1 || !probes.is_empty());
        can_tell.then_some(Scope { subject, links, probes, groups: GroupSet::EMPTY })
    }

    fn links_where(&self, is_meant: impl Fn(LinkId, &config::Link) -> bool) -> LinkSet {
        self.settings.links().filter(|(id, link)| is_meant(*id, link)).map(|(id, _)| id).collect()
    }

    fn interface_of(&self, link: LinkId) -> Option<NonZeroU32> {
        NonZeroU32::new(self.links.get(link.index())?.interface()?)
    }

    fn probes(&self, interface: Option<NonZeroU32>) -> Vec<Probe> {
        self.settings.ping.iter().map(|target| Probe { target: *target, interface }).collect()
    }

    /// Returns whether `ip` is a virtual IP, from which only its holder can send.
    fn is_virtual(&self, ip: IpAddr) -> bool {
        self.settings.groups.iter().flat_map(|group| &group.addresses).any(|it| it.ip == ip)
    }
}

impl Scope {
    fn merge(&mut self, other: Self) {
        self.groups = self.groups.union(other.groups);
        for probe in other.probes {
            if !self.probes.contains(&probe) {
                self.probes.push(probe);
            }
        }
    }
}

/// Returns whether a link is raw Ethernet in the network of its interface, and not in a VLAN of
/// its own.
fn is_untagged_ethernet(link: &config::Link) -> bool {
    matches!(&link.kind, LinkKind::Ether(ether) if ether.vlan.is_none())
}

#[cfg(test)]
mod tests;
