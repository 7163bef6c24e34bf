//! Whether the kernel takes the virtual IPs and routes of a group, and uses them. The daemon
//! follows interfaces and their carriers by the kernel's events.

use std::fs;
use std::net::{IpAddr, Ipv4Addr};

use lifesign_core::group::GroupId;
use lifesign_net::gateway::{self, Entry, Origin};
use lifesign_net::virtual_ip::asking::loopback::passes_solicitations;
use lifesign_net::virtual_ip::asking::{Passage, arp_passages};
use lifesign_net::virtual_ip::error::Error;
use lifesign_net::virtual_ip::mac::{GroupMac, MacOn};
use lifesign_net::virtual_ip::netlink::{Installed, LOOPBACK, Netlink};
use lifesign_net::virtual_ip::{Place, ServiceAddress, is_link_local, same_subnet};
use lifesign_node::rehearsal::condition::{Impact, Kind};
use lifesign_node::rehearsal::schedule::Outcome;
use nix::ifaddrs::getifaddrs;
use nix::net::if_::InterfaceFlags;
use serde::{Deserialize, Serialize};

use super::{Precondition, Probe, Resource, Site};
use crate::config::Group;

/// Lists the tables of `arptables-legacy`.
const LEGACY_TABLES: &str = "/proc/net/arp_tables_names";

/// The virtual IPs of a group.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Addresses {
    all: Vec<ServiceAddress>,
    /// Whether they are on an interface of their own, which has its own settings.
    has_macvlan: bool,
    has_routes: bool,
}

/// The routes and rules of a group.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Routes {
    entries: Vec<Entry>,
    addresses: Addresses,
    /// What all groups have through which a gateway could be reached.
    connected: (Vec<Entry>, Vec<ServiceAddress>),
    /// Whether services start first, and may prepare the host for them.
    come_late: bool,
}

impl Resource for Addresses {
    fn preconditions(&self, site: Site<'_>) -> Vec<Precondition> {
        let mut all = Vec::new();
        if !self.all.is_empty() {
            all.push(site.needs(
                (Kind::Address, Impact::Service),
                "",
                Probe::Addresses(self.clone()),
            ));
        }
        // The routes of groups come and go, and have conditions of their own.
        if self.all.iter().any(|it| it.ip.is_ipv4())
            && !self.has_macvlan
            && site.settings.groups.iter().all(|group| group.routes.is_empty())
        {
            let probe = Probe::ReversePath(self.clone());
            all.push(site.needs((Kind::Route, Impact::Service), "back", probe));
        }
        let is_apart = |one: &ServiceAddress, other: &ServiceAddress| {
            one.ip.is_ipv4() == other.ip.is_ipv4()
                && (!one.covers(other.ip) || one.adapter != other.adapter)
        };
        // With `mac`, the other side of a gateway is the group that this one follows.
        let group = |id: GroupId| site.settings.groups.get(id.index());
        let mut sides = self.clone();
        if let Some(leader) = site.group.and_then(|id| group(group(id)?.with?)) {
            sides.all.extend(leader.addresses.iter().filter(|_| !self.all.is_empty()).cloned());
            sides.has_routes |= !leader.routes.is_empty();
        }
        let firsts = [true, false].map(|v4| sides.all.iter().find(|it| it.ip.is_ipv4() == v4));
        if firsts.iter().flatten().any(|one| sides.all.iter().any(|other| is_apart(one, other))) {
            let impact = if sides.has_routes { Impact::Service } else { Impact::Verdict };
            all.push(site.needs((Kind::Forwarding, impact), "", Probe::Forwarding(sides)));
        }
        all
    }
}

impl Resource for Routes {
    fn preconditions(&self, site: Site<'_>) -> Vec<Precondition> {
        if self.entries.iter().all(|entry| entry.route().is_none()) {
            return Vec::new();
        }
        vec![
            site.needs(
                (Kind::Route, Impact::Start),
                "accepted",
                Probe::RoutesAccepted(self.clone()),
            ),
            site.needs((Kind::Route, Impact::Service), "used", Probe::RoutesUsed(self.clone())),
        ]
    }
}

/// A virtual IP with its interface, and whether the host has an address of its subnet there.
type Placed<'a> = (&'a ServiceAddress, Place, bool);

/// The subnet of a virtual IP on this host.
struct Subnet {
    ip: IpAddr,
    prefix: u8,
    /// The virtual IP on its holder. A standby asks with its own address there.
    source: Installed,
    interfaces: Vec<u32>,
}

impl Addresses {
    pub(super) fn new(all: &[ServiceAddress], mac: Option<GroupMac>, has_routes: bool) -> Self {
        let has_macvlan = mac.is_some_and(|mac| mac.on == MacOn::default());
        Self { all: all.to_vec(), has_macvlan, has_routes }
    }

    fn placed(&self) -> Result<Vec<Placed<'_>>, Error> {
        let mut netlink = Netlink::open()?;
        let (interfaces, mut own) = (netlink.adapters()?, netlink.addresses()?);
        own.retain(|it| self.all.iter().all(|address| address.ip != it.ip));
        let placed = self.all.iter().filter_map(|address| {
            let place = Place::find(address, &interfaces, &own, |_| false)?;
            let is_near = |it: &Installed| {
                it.index == place.index && same_subnet(it.ip, address.ip, it.prefix)
            };
            let has_own = own.iter().any(is_near);
            Some((address, place, has_own))
        });
        Ok(placed.collect())
    }

    pub(super) fn are_answered(&self) -> Result<Outcome, Error> {
        let placed = self.placed()?;
        for (ServiceAddress { ip, .. }, place, _) in &placed {
            let name = &place.name;
            if ip.is_ipv6() && !self.has_macvlan && sysctl(*ip, name, "disable_ipv6") != Some(0) {
                return Ok(Outcome::Fails(format!(
                    "{ip} cannot be added: IPv6 is off on {name}; set \
                     net.ipv6.conf.{name}.disable_ipv6 = 0, and an MTU of at least 1280"
                )));
            }
        }
        let on_ethernet = placed.iter().filter(|it| it.1.is_ethernet());
        let ignored = on_ethernet.clone().find_map(|it| self.ignored(it));
        let flagged = getifaddrs().into_iter().flatten();
        let mut flagged = flagged.filter(|it| it.flags.contains(InterfaceFlags::IFF_NOARP));
        let mute =
            flagged.find(|it| on_ethernet.clone().any(|own| own.1.name == it.interface_name));
        // A dummy interface never has ARP, and needs none.
        let mute = mute.filter(|_| !self.has_macvlan).map(|it| {
            Outcome::Absent(format!("ARP is off on {0}: ip link set {0} arp on", it.interface_name))
        });
        let installed = Netlink::open()?.addresses()?;
        let mut ipv6: Vec<_> = on_ethernet.filter(|it| it.0.ip.is_ipv6()).collect();
        ipv6.dedup_by_key(|it| it.1.index);
        let dropped = ipv6.iter().find_map(|it| without_discovery(it, &installed));
        let rest = [self.have_way_back(&installed)?, self.pass_arp_rules(&placed, &installed)?];
        let all = [ignored, mute, dropped].into_iter().flatten().chain(rest);
        let rank = |it: &Outcome| (!matches!(it, Outcome::Fails(_)), *it == Outcome::Holds);
        Ok(all.min_by_key(rank).unwrap_or(Outcome::Holds))
    }

    fn pass_arp_rules(
        &self,
        placed: &[Placed<'_>],
        installed: &[Installed],
    ) -> Result<Outcome, Error> {
        let on_ethernet = placed.iter().filter(|it| it.1.is_ethernet());
        let asked = on_ethernet.filter_map(|(address, place, _)| match address.ip {
            IpAddr::V4(ip) => Some((ip, (!self.has_macvlan).then_some(place.name.as_str()))),
            IpAddr::V6(_) => None,
        });
        let asked: Vec<_> = asked.collect();
        if asked.is_empty() {
            return Ok(Outcome::Holds);
        }
        let all = arp_passages(&asked)?.into_iter().zip(asked).map(|(passage, (ip, _))| {
            // For direct routing a standby hides its copy so, and a service may lift the rule.
            let is_hidden = installed.iter().any(|it| it.ip == ip && it.index == LOOPBACK);
            (if is_hidden { passage.max(Passage::Uncertain) } else { passage }, ip)
        });
        Ok(match all.min() {
            Some((Passage::Dropped, ip)) => Outcome::Fails(format!(
                "the firewall drops ARP for {ip}; see `nft list ruleset arp`"
            )),
            Some((Passage::Uncertain, ip)) => Outcome::Unverified(format!(
                "the firewall may drop ARP for {ip}; see `nft list ruleset arp`"
            )),
            _ if fs::read(LEGACY_TABLES).is_ok_and(|it| !it.is_empty()) => Outcome::Unverified(
                "the rules of `arptables-legacy` are not read; see `arptables-legacy -L`"
                    .to_owned(),
            ),
            Some((Passage::Passed, _)) | None => Outcome::Holds,
        })
    }

    /// Returns the subnets of the virtual IPs in which the host has an address.
    fn subnets(&self, installed: &[Installed]) -> Vec<Subnet> {
        let mut all: Vec<_> = self.all.iter().filter(|it| !is_link_local(it.ip)).collect();
        all.dedup_by(|next, one| one.covers(next.ip));
        let subnet = |&ServiceAddress { ip, .. }| {
            let near = || installed.iter().filter(|it| same_subnet(it.ip, ip, it.prefix));
            let longest = if ip.is_ipv4() { 29 } else { 125 };
            let prefix = near().map(|it| it.prefix).filter(|it| *it <= longest).max()?;
            let source = *near().max_by_key(|it| it.ip == ip)?;
            Some(Subnet { ip, prefix, source, interfaces: near().map(|it| it.index).collect() })
        };
        all.into_iter().filter_map(subnet).collect()
    }

    /// Tests that requests stay on this host, and that answers leave by an interface in the subnet
    /// of their virtual IP.
    fn have_way_back(&self, installed: &[Installed]) -> Result<Outcome, Error> {
        for Subnet { ip, prefix, source, interfaces } in self.subnets(installed) {
            if !gateway::has_way_back((ip, prefix), source.ip, &interfaces)?
                || gateway::is_forwarded((ip, source.index), &interfaces)?
            {
                return Ok(Outcome::Doubtful(format!(
                    "a route or rule of the host rejects packets for the subnet of {ip}, or leads \
                     them to another interface; see `ip route` and `ip rule`"
                )));
            }
        }
        Ok(Outcome::Holds)
    }

    /// Strict reverse path filtering drops what comes through a router that answers would not use.
    pub(super) fn pass_reverse_path(&self) -> Result<Outcome, Error> {
        let mut netlink = Netlink::open()?;
        let (names, mut outcome) = (netlink.adapters()?, Outcome::Skipped);
        for subnet in self.subnets(&netlink.addresses()?).iter().filter(|it| it.ip.is_ipv4()) {
            let Subnet { ip, source, interfaces, .. } = subnet;
            if gateway::has_way_back((Ipv4Addr::UNSPECIFIED.into(), 0), source.ip, interfaces)? {
                return Ok(Outcome::Holds);
            }
            let own = names.iter().filter(|it| it.index == source.index).map(|it| it.name.as_str());
            if own.chain(["all"]).filter_map(|it| sysctl(*ip, it, "rp_filter")).max() == Some(1) {
                outcome = Outcome::Absent(format!(
                    "rp_filter drops clients of {ip} behind a router, because no default route \
                     leads back by their interface; see `ip route` and `ip rule`"
                ));
            }
        }
        Ok(outcome)
    }

    /// The larger of the interface's `arp_ignore` and that of `all` counts. With 8 the kernel
    /// answers for nothing, and with 2 for what is in one subnet with whoever asks.
    fn ignored(&self, (address, place, has_own): &Placed<'_>) -> Option<Outcome> {
        let (ip, name) = (Some(address.ip).filter(IpAddr::is_ipv4)?, place.name.as_str());
        let counted = ["all"].into_iter().chain((!self.has_macvlan).then_some(name));
        let (value, whose) = counted
            .filter_map(|it| Some((sysctl(ip, it, "arp_ignore")?, it)))
            .max_by_key(|it| it.0)?;
        let said = format!(
            "no client would reach {ip} on {name}: with net.ipv4.conf.{whose}.arp_ignore = {value} \
             this host does not answer ARP for it; set that to 0 or 1"
        );
        match value {
            8 => Some(Outcome::Fails(said)),
            // A router may lead clients to it without ARP.
            2 if !has_own && address.prefix == 32 => Some(Outcome::Doubtful(said)),
            _ => None,
        }
    }

    /// Virtual IPs on several interfaces may be those of a gateway.
    pub(super) fn are_forwarded(&self) -> Result<Outcome, Error> {
        let placed = self.placed()?;
        let has_other_side = |(one, place, _): &&Placed<'_>| {
            placed
                .iter()
                .any(|it| it.0.ip.is_ipv4() == one.ip.is_ipv4() && it.1.index != place.index)
        };
        let mut sides = placed.iter().filter(has_other_side).peekable();
        if sides.peek().is_none() {
            return Ok(Outcome::Skipped);
        }
        Ok(sides.find(|it| !forwards(it)).map_or(Outcome::Holds, |(address, place, _)| {
            let key =
                if address.ip.is_ipv4() { "ipv4.ip_forward" } else { "ipv6.conf.all.forwarding" };
            Outcome::Absent(format!(
                "packets from {} are not forwarded; set net.{key} = 1",
                place.name
            ))
        }))
    }
}

impl Routes {
    pub(super) fn new(group: &Group, addresses: Addresses, site: Site<'_>) -> Self {
        let entries: Vec<Entry> = group.entries().cloned().collect();
        let routes = || entries.iter().filter_map(Entry::route);
        let own = || site.settings.groups.iter().filter(|it| it.prefer.contains(&site.me));
        let is_direct = |it: &&Entry| it.route().is_some_and(|route| route.via.is_none());
        let is_used = |it: &&ServiceAddress| {
            routes()
                .any(|route| route.src == Some(it.ip) || route.via.is_some_and(|ip| it.covers(ip)))
        };
        let connected = (
            own().flat_map(Group::entries).filter(is_direct).cloned().collect(),
            own().flat_map(|it| &it.addresses).filter(is_used).cloned().collect(),
        );
        Self { entries, addresses, connected, come_late: group.early_services() > 0 }
    }

    pub(super) fn are_accepted(&self) -> Result<Outcome, Error> {
        let entries: Vec<&Entry> = self.entries.iter().chain(&self.connected.0).collect();
        let faults = gateway::forecast(&entries, &self.connected.1.iter().collect::<Vec<_>>())?;
        let outcome = if self.come_late { Outcome::Unverified } else { Outcome::Fails };
        let fault = faults.iter().find(|fault| self.entries.contains(&fault.entry));
        Ok(fault.map_or(Outcome::Holds, |fault| outcome(fault.to_string())))
    }

    pub(super) fn are_used(&self) -> Result<Outcome, Error> {
        let gateways = || self.entries.iter().filter_map(|entry| entry.route()?.via);
        let placed = self.addresses.placed()?;
        let inside =
            placed.iter().filter(|it| forwards(it) && !gateways().any(|ip| it.0.covers(ip)));
        let mut origins: Vec<Origin> = inside.map(|it| (it.0.ip, it.1.index)).collect();
        origins.dedup_by_key(|(ip, index)| (ip.is_ipv4(), *index));
        let fault = gateway::shadowed(&self.entries, &origins)?;
        Ok(fault.map_or(Outcome::Holds, |fault| Outcome::Fails(fault.to_string())))
    }
}

fn without_discovery((address, place, _): &Placed<'_>, installed: &[Installed]) -> Option<Outcome> {
    let own = installed.iter().filter(|it| it.index == place.index).find_map(|it| match it.ip {
        IpAddr::V6(ip) if ip.is_unicast_link_local() => Some(ip),
        _ => None,
    })?;
    // An interface that cannot send has an alert.
    (!passes_solicitations(place.index, own).ok()?).then(|| {
        Outcome::Fails(format!(
            "no client would find {}: the firewall drops neighbour solicitations on {}; accept \
             ICMPv6 of the types 135 and 136",
            address.ip, place.name
        ))
    })
}

fn forwards((address, place, _): &Placed<'_>) -> bool {
    let whose = if address.ip.is_ipv4() { &place.name } else { "all" };
    sysctl(address.ip, whose, "forwarding").is_some_and(|value| value > 0)
}

/// Reads a setting of an interface for the family of `ip`.
pub fn sysctl(ip: IpAddr, interface: &str, name: &str) -> Option<u32> {
    let family = if ip.is_ipv4() { "ipv4" } else { "ipv6" };
    let text = fs::read_to_string(format!("/proc/sys/net/{family}/conf/{interface}/{name}"));
    text.ok()?.trim().parse().ok()
}
