//! Warnings about settings that are allowed but not wise, and assumptions.

use std::net::IpAddr;
use std::path::Path;

use lifesign_core::node::NodeId;
use lifesign_core::quorum::Module;
use lifesign_host::config::health_check::Probe;
use lifesign_host::config::{Config, Group, Link};
use lifesign_host::process::agent::fence::means_against;
use lifesign_net::link::udp::Delivery;
use lifesign_net::virtual_ip::lease::{Enforcer, EnforcerChoice};
use lifesign_net::virtual_ip::mac::MacOn;
use lifesign_net::virtual_ip::{ServiceAddress, same_subnet};
use lifesign_os::text::list;

use super::line::LineCheck;
use super::watchdog;
use crate::import::cluster::is_stand_in;

/// The error of a quartz, in millionths.
const HONEST_CLOCK_ERROR: u32 = 100;

/// Returns the warnings for `settings`.
pub(super) fn warnings(settings: &Config) -> Vec<String> {
    let mut warnings = Vec::new();
    let mut warn = |text: &str| warnings.push(text.to_owned());
    let (modules, votes) = (settings.quorum.modules(), settings.quorum.total());
    if settings.fence_delay.is_some() {
        warn(
            "fenced pair: when the nodes lose contact, one switches the other off; a node that \
             starts alone serves only after `lifesign fence confirm`",
        );
    } else if modules.contains(&Module::TwoNodes) {
        warn(
            "two-nodes: two nodes that lose contact both hold every virtual IP until they are in \
             contact again",
        );
    } else if votes.is_multiple_of(2) && settings.witnesses.is_empty() {
        warn("no witness: if the cluster splits into equal halves, neither half may hold groups");
    }
    if votes % 2 == 1 && !settings.witnesses.is_empty() {
        warn("an odd number of votes cannot tie, so the witness is never asked");
    }
    if settings.links.len() == 1 && settings.nodes.len() > 1 {
        warn("one link: its switch or cable is a single point of failure");
    }
    if settings.clock_error < HONEST_CLOCK_ERROR {
        warn("clock_error below 0.01 %: a quartz can be off by as much");
    }
    if settings.groups.len() > lifesign_host::config::numbers::MOST_GROUPS {
        warn("32 groups: the last one stops for a moment in each change of the configuration");
    }
    if settings.nodes.len() == 1 {
        warn("one node: no other node can take over");
    }
    for group in settings.groups.iter().filter(|group| group.prefer.len() == 1) {
        warn(&format!("group {} can run on only one node", group.name));
    }
    for it in settings.groups.iter().filter(|it| it.mac.map(|it| it.on) == Some(MacOn::Adapter)) {
        warn(&format!(
            "group {}: with mac_on = \"interface\" the interface of a holder sends nothing at \
             all while lifesign is frozen there, or after all its processes were killed; \
             macvlan keeps the interface's own traffic",
            it.name
        ));
    }
    warnings.extend(stand_ins(settings));
    warnings.extend(shared_firewall(settings));
    warnings.extend(subnets(settings));
    warnings.extend(checks_of_service_addresses(settings));
    warnings.extend(unfenced(settings));
    warnings.extend(absent_clients(settings));
    warnings.extend(watchdog::warnings(settings));
    warnings.extend(LineCheck::warnings(settings));
    warnings.extend(idle_pings(settings));
    warnings.extend(missing_pings(settings));
    warnings.extend(networks(settings));
    warnings.extend(shared_adapters(settings));
    warnings.extend(settings.groups.iter().filter_map(uncompared));
    warnings
}

/// Returns a warning for each address of a node that `lifesign import` has left to be filled in.
fn stand_ins(settings: &Config) -> Vec<String> {
    let links = settings.links.iter().filter_map(Link::udp);
    let addresses = links.flat_map(|link| {
        settings.members().filter_map(move |(node, name)| Some((name, link.address(node)?)))
    });
    let warning = |(name, ip): (&str, IpAddr)| {
        format!(
            "{ip} is a placeholder from a documentation range: write the real address of {name}"
        )
    };
    addresses.filter(|(_, ip)| is_stand_in(*ip)).map(warning).collect()
}

/// Returns a warning if nothing tells whether a replica of `group` is behind.
fn uncompared(group: &Group) -> Option<String> {
    let service = group.promotable().filter(|_| group.prefer.len() > 1)?;
    let can_tell = service.replica.as_ref()?.score.is_some()
        || service.replica.iter().any(|replica| replica.caught_up.is_some());
    (!can_tell && group.has_data()).then(|| {
        format!(
            "{}/{}: a replica that lacks data can be promoted: nothing reports its replication \
             position; add `score` or `caught_up`",
            group.name, service.name
        )
    })
}

/// Returns what a host's firewall notices of the enforcer nftables, if that is chosen.
fn shared_firewall(settings: &Config) -> Vec<String> {
    if settings.enforcer != EnforcerChoice::Only(Enforcer::Nftables) {
        return Vec::new();
    }
    let slow = "enforcer = \"nftables\" changes the ruleset at each renewal: with thousands of \
                rules, nft list ruleset and iptables-save are slow on a holder, or do not end; use \
                \"auto\" outside of containers";
    let named = "with enforcer nftables and `mac`, a saved ruleset names the group's macvlan \
        interface, and loads only once that interface exists; for a VLAN, bond or bridge, save \
        only your own tables";
    let has_mac = settings.groups.iter().any(|group| group.mac.is_some());
    [Some(slow), has_mac.then_some(named)].into_iter().flatten().map(str::to_owned).collect()
}

/// Returns a warning for each group with an address in the subnet of some of its nodes and not of
/// others, as far as the addresses of links tell.
fn subnets(settings: &Config) -> Vec<String> {
    let is_in = |service: &ServiceAddress, node: &NodeId| {
        let links = settings.links.iter().filter_map(Link::udp);
        let mut own = links.filter_map(|link| link.address(*node));
        own.any(|ip| same_subnet(ip, service.ip, service.prefix))
    };
    let names = |nodes: &[&NodeId]| {
        let names: Vec<String> = nodes.iter().map(|node| settings.name_of(**node)).collect();
        list(&names.iter().map(String::as_str).collect::<Vec<_>>())
    };
    let mut said = Vec::new();
    for group in &settings.groups {
        let parted = group.addresses.iter().map(|address| {
            let nodes = group.prefer.iter();
            let (near, far): (Vec<_>, Vec<_>) = nodes.partition(|node| is_in(address, node));
            (address, near, far)
        });
        let odd = parted.into_iter().find(|(_, near, far)| !near.is_empty() && !far.is_empty());
        if let Some((ServiceAddress { ip, prefix, .. }, near, far)) = odd {
            let (near, far) = (names(&near), names(&far));
            said.push(format!(
                "group {}: {ip}/{prefix} is in the subnet of {near}, and no link of {far} is: \
                 without another interface there, {far} cannot serve it; clients can follow a name \
                 or a route instead (`lifesign:dns`, `lifesign:route`)",
                group.name
            ));
        }
    }
    said
}

/// Returns a warning for each health check that asks an address of its own group.
fn checks_of_service_addresses(settings: &Config) -> Vec<String> {
    let mut said = Vec::new();
    for group in &settings.groups {
        let is_own = |ip: &IpAddr| group.addresses.iter().any(|address| address.ip == *ip);
        let Some(node) = group.prefer.first() else { continue };
        for check in &group.ready {
            if let Some(ip) = named_addresses(&check.probe).into_iter().find(is_own) {
                said.push(format!(
                    "group {}: the health check {} connects to the virtual IP {ip}, so every node \
                     tests the holder and not itself; use 127.0.0.1 or the node's own address",
                    group.name,
                    check.probe.name(*node)
                ));
            }
        }
    }
    said
}

/// Returns the addresses that a check names; those of a command as words or in URLs.
fn named_addresses(probe: &Probe) -> Vec<IpAddr> {
    let in_text = |text: &str| -> Vec<IpAddr> {
        let words = text.split(|it: char| !it.is_ascii_hexdigit() && !".:".contains(it));
        let address =
            |word: &str| word.parse().ok().or_else(|| word.split(':').next()?.parse().ok());
        words.filter_map(address).collect()
    };
    match probe {
        Probe::Tcp(address) => vec![address.ip()],
        Probe::Http(address) => in_text(&address.host),
        Probe::Command(it) => it.words.iter().flat_map(|word| in_text(word)).collect(),
        Probe::Disk(_)
        | Probe::Process(_)
        | Probe::Unit(_)
        | Probe::File(_)
        | Probe::Adapter(_)
        | Probe::Service { .. }
        | Probe::Replica { .. } => Vec::new(),
    }
}

/// Returns warnings about networks: failures that cannot be told apart, and missing standby
/// adapters.
fn networks(settings: &Config) -> Vec<String> {
    let mut said = Vec::new();
    for network in &settings.networks {
        let name = &network.name;
        let servers = settings.members().filter(|(node, _)| !node.is_witness());
        let single: Vec<&str> = servers
            .filter(|(node, _)| settings.adapters_on(network, *node).len() == 1)
            .map(|(_, name)| name)
            .collect();
        if !single.is_empty() {
            said.push(format!(
                "network {name}: only one interface of {} on it: if the interface or its switch \
                 port fails, there is no standby interface, and the groups move to another node",
                list(&single)
            ));
        }
        let links = network.links.iter().filter_map(|id| settings.links.get(id.index()));
        let has_witness = |link: &Link| {
            let mut witnesses = settings.members().filter(|(member, _)| member.is_witness());
            witnesses.any(|(witness, _)| link.reaches(witness))
        };
        let alone: Vec<&str> =
            links.filter(|link| !has_witness(link)).map(|link| link.name.as_str()).collect();
        if settings.nodes.len() == 2 && network.ask.is_empty() && !alone.is_empty() {
            said.push(format!(
                "network {name}: on {} two nodes cannot tell a failed interface from a failed \
                 network, and a single node cannot test its own interface: add `ask` with a router",
                list(&alone)
            ));
        }
        if network.services.is_empty() {
            said.push(format!("network {name}: no group has a virtual IP on it"));
        }
    }
    said
}

/// Returns a warning for links that share an adapter, and so fail together.
fn shared_adapters(settings: &Config) -> Vec<String> {
    let mut said = Vec::new();
    for (node, name) in settings.members().filter(|(node, _)| !node.is_witness()) {
        for (at, link) in settings.links.iter().enumerate() {
            let Some(adapter) = link.adapter(node) else { continue };
            let mut others = settings.links.iter().take(at);
            if let Some(other) = others.find(|other| other.adapter(node) == Some(adapter)) {
                said.push(format!(
                    "links {} and {} share {adapter} of {name}: they fail together",
                    other.name, link.name
                ));
            }
        }
    }
    said
}

/// Returns warnings about nodes that nothing can fence although a group needs that, and about fence
/// devices that no group needs.
fn unfenced(settings: &Config) -> Vec<String> {
    let nodes = settings.members().filter(|(node, _)| !node.is_witness());
    let missing: Vec<&str> = nodes
        .filter(|(node, _)| means_against(settings, *node).is_empty())
        .map(|(_, name)| name)
        .collect();
    let waits = |group: &&Group| group.fences_servers();
    if !settings.groups.iter().any(|group| waits(&group)) {
        let has_disks = settings.groups.iter().flat_map(Group::disks).next().is_some();
        let named = settings.nodes.iter().filter(|node| !node.fence.is_empty());
        let named: Vec<&str> = named.map(|node| node.name.as_str()).collect();
        return (!named.is_empty())
            .then(|| {
                format!(
                    "the `[[node.fence]]` of {} is never used: no group has guard = \"fence\"{}",
                    list(&named),
                    if has_disks { " without a reservation" } else { "" }
                )
            })
            .into_iter()
            .collect();
    }
    let groups = settings.groups.iter().filter(waits);
    let groups = groups.filter(|_| !missing.is_empty() && settings.nodes.len() > 1);
    let said = groups.map(|group| {
        format!(
            "group {}: nothing can fence {}: after a crash of such a node the group waits until \
             the node is back or the operator confirms that it is off; add a `[[node.fence]]` \
             with an agent, or a dongle with `resets`",
            group.name,
            list(&missing)
        )
    });
    said.collect()
}

/// Returns a warning for each companion program that this machine does not have.
fn absent_clients(settings: &Config) -> impl Iterator<Item = String> {
    settings.clients.iter().filter_map(|client| {
        let program = client.command.words.first()?;
        let is_there = Path::new(program).exists();
        let program = client.command.program();
        (!is_there).then(|| format!("client {}: {program} is not on this host", client.name))
    })
}

/// Returns a warning if `ping` has no effect.
fn idle_pings(settings: &Config) -> Option<String> {
    let mut addresses = settings.groups.iter().flat_map(|group| &group.addresses);
    let is_near = addresses.any(|address| settings.ping.iter().any(|ip| address.covers(*ip)));
    let has_other_way = settings.links.len() > 1 || settings.quorum_disk().is_some();
    let is_idle =
        !settings.ping.is_empty() && !has_other_way && !is_near && settings.fence_delay.is_none();
    let why = "there is one link, and no ping target is in the subnet of a virtual IP";
    is_idle.then(|| format!("ping is not used, because {why}"))
}

/// Returns a warning if a server that clients cannot reach would keep its groups by the disk.
fn missing_pings(settings: &Config) -> Option<String> {
    let has_addresses = settings.groups.iter().any(|group| !group.addresses.is_empty());
    let is_blind = settings.quorum_disk().is_some() && settings.ping.is_empty() && has_addresses;
    let why = "with a quorum disk and no ping, a node whose switch port has failed keeps its \
               groups: name a router in `ping`";
    is_blind.then(|| why.to_owned())
}

/// Returns what the network must do for heartbeats by multicast.
fn multicast(settings: &Config) -> impl Iterator<Item = String> {
    let by_multicast =
        |link: &&Link| link.udp().is_some_and(|udp| matches!(udp.delivery, Delivery::Multicast(_)));
    settings.links.iter().filter(by_multicast).map(|link| {
        format!(
            "the switches of link {} forward multicast; those with IGMP snooping remember a member \
             for more than a minute (260 s is usual); delivery = \"unicast\" needs neither",
            link.name
        )
    })
}

/// Returns assumptions about switches, watchdogs, dongles and clocks, which cannot be checked from
/// here.
pub(super) fn assumptions(settings: &Config) -> Vec<String> {
    let serial = settings.links.iter().filter_map(Link::serial);
    let dongles = serial.filter_map(|serial| serial.witness).map(|id| settings.name_of(id));
    let said = dongles.flat_map(|dongle| {
        [
            format!(
                "the clock of {dongle} is accurate to {:.2} %, as every clock must be: a quartz \
                 is; the RC oscillator of an STM32F405 can be 4 % off, and needs clock_error = \
                 \"4%\"",
                f64::from(settings.clock_error) / 10_000.0
            ),
            format!(
                "{dongle} has its own power supply, or power from every node: with power from only \
                 one node, it dies with that node"
            ),
        ]
    });
    let disk = settings.quorum_disk().map(|disk| settings.name_of(disk)).map(|disk| {
        format!(
            "{disk} is the same disk for both nodes, has no cache in between, and is not a mirror \
             that can split; it has no vote on configuration changes, which need both nodes"
        )
    });
    let pair = settings.fence_delay.map(|delay| {
        format!(
            "a node is off within fence_delay, {delay}, of the start of its fence agent: with a \
             slower device, both nodes can be switched off in a split"
        )
    });
    said.chain(pair)
        .chain(disk)
        .chain(multicast(settings))
        .chain(watchdog::assumption(settings))
        .collect()
}
