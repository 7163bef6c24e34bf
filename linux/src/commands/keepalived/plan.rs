//! What several nodes say, as one cluster: its servers, their addresses, and its groups.

use core::net::IpAddr;

use super::Choices;
use super::node::{Configuration, Instance, SyncGroup};
use super::notify::Program;
use crate::commands::linux_ha::surroundings::{Network, Surroundings};
use crate::settings::value::name_said;

/// A server of the cluster.
#[derive(Clone, Debug)]
pub(super) struct Server<'c> {
    pub(super) name: String,
    /// Whether the name stands for one that is not known.
    pub(super) is_name_open: bool,
    /// Its address, if that is known.
    pub(super) ip: Option<IpAddr>,
    /// What its file says, if there is one.
    pub(super) file: Option<&'c Configuration>,
}

/// Instances that are one group.
#[derive(Debug)]
pub(super) struct GroupPlan<'c> {
    pub(super) name: String,
    pub(super) instances: Vec<&'c Instance>,
    pub(super) sync: Option<&'c SyncGroup>,
}

impl<'c> GroupPlan<'c> {
    /// Returns the programs that are told of changes.
    pub(super) fn programs(&self) -> impl Iterator<Item = &'c Program> {
        let own = self.instances.iter().flat_map(|instance| &instance.programs);
        own.chain(self.sync.into_iter().flat_map(|sync| &sync.programs))
    }

    pub(super) fn has_addresses(&self) -> bool {
        self.instances.iter().any(|instance| !instance.addresses.is_empty())
    }
}

/// Returns the servers of the cluster: those whose files there are, then those that the files name.
pub(super) fn servers<'c>(
    files: &'c [(Option<String>, Configuration)],
    choices: &Choices,
    surroundings: &dyn Surroundings,
) -> Vec<Server<'c>> {
    let first = |file: &'c Configuration| file.instances.first();
    let is_ours = |ip: &IpAddr| link_family(files).is_none_or(|is_ipv4| ip.is_ipv4() == is_ipv4);
    let mut peers: Vec<IpAddr> = Vec::new();
    for peer in files.iter().filter_map(|(_, file)| first(file)).flat_map(|it| &it.peers) {
        if is_ours(peer) && !peers.contains(peer) {
            peers.push(*peer);
        }
    }
    let mut servers: Vec<Server<'c>> = Vec::new();
    for (at, (named, file)) in files.iter().enumerate() {
        let routers = files.iter().filter(|(_, other)| other.router_id == file.router_id).count();
        let router = file.router_id.clone().filter(|_| routers == 1 && files.len() > 1);
        let chosen = choices.node.clone().filter(|_| at == 0);
        let here = || (at == 0 && files.len() == 1).then(|| surroundings.host());
        let known = chosen.or_else(|| named.clone()).or(router).or_else(here);
        let known = known.filter(|name| {
            name_said(name).is_ok() && !servers.iter().any(|other| other.name == *name)
        });
        let is_name_open = known.is_none();
        let name = known.unwrap_or_else(|| format!("server{}", at + 1));
        let ip = first(file).and_then(|it| it.source).filter(is_ours);
        servers.push(Server { name, is_name_open, ip, file: Some(file) });
    }
    // Whoever is a peer of one file and has no file of its own is a server, too.
    let known: Vec<IpAddr> = servers.iter().filter_map(|server| server.ip).collect();
    let mut rest: Vec<IpAddr> = peers.into_iter().filter(|ip| !known.contains(ip)).collect();
    for server in servers.iter_mut().filter(|server| server.ip.is_none()) {
        // Only others name it, so it is none of its own peers.
        let own: Vec<IpAddr> =
            server.file.and_then(first).map_or_else(Vec::new, |it| it.peers.clone());
        if let Some(at) = rest.iter().position(|ip| !own.contains(ip)).filter(|_| !own.is_empty()) {
            server.ip = Some(rest.remove(at));
        }
    }
    add_rest(&mut servers, rest, choices);
    for server in &mut servers {
        let chosen = choices.addresses.iter().find(|address| address.node == server.name);
        let here = || {
            let adapter = server.file.and_then(first).map(|it| it.adapter.clone())?;
            let is_here = server.name == surroundings.host();
            let networks = if is_here { surroundings.networks() } else { Vec::new() };
            networks.into_iter().find(|it| it.adapter == adapter && is_ours(&it.ip)).map(|it| it.ip)
        };
        server.ip = chosen.map(|address| address.ip).or(server.ip).or_else(here);
    }
    servers
}

/// Adds the servers that have no file, of which these addresses are known; there are at least two.
fn add_rest(servers: &mut Vec<Server<'_>>, rest: Vec<IpAddr>, choices: &Choices) {
    let mut named = choices.addresses.iter().map(|address| address.node.clone());
    let mut add = |ip: Option<IpAddr>, servers: &mut Vec<Server<'_>>| {
        let known = named.find(|name| !servers.iter().any(|server| server.name == *name));
        let (is_name_open, number) = (known.is_none(), servers.len() + 1);
        let name = known.unwrap_or_else(|| format!("server{number}"));
        servers.push(Server { name, is_name_open, ip, file: None });
    };
    for ip in rest {
        add(Some(ip), servers);
    }
    while servers.len() < 2 {
        add(None, servers);
    }
}

/// Returns whether the servers talk by IPv4, if their files say anything of that.
fn link_family(files: &[(Option<String>, Configuration)]) -> Option<bool> {
    let instances = files.iter().filter_map(|(_, file)| file.instances.first());
    let mut own = instances.flat_map(|it| it.source.iter().chain(&it.peers));
    own.next().map(IpAddr::is_ipv4)
}

/// Returns the groups: instances that are synchronised are one.
pub(super) fn groups(file: &Configuration) -> Vec<GroupPlan<'_>> {
    let mut groups: Vec<GroupPlan<'_>> = Vec::new();
    for instance in &file.instances {
        let sync = file.sync_groups.iter().find(|sync| sync.members.contains(&instance.name));
        let together = groups.iter_mut().find(|group| {
            sync.is_some_and(|sync| group.sync.is_some_and(|other| other.name == sync.name))
        });
        if let Some(group) = together {
            group.instances.push(instance);
            continue;
        }
        let name = named(sync.map_or(&instance.name, |sync| &sync.name));
        let is_taken = groups.iter().any(|group| group.name == name);
        let name = if is_taken { format!("{name}-{}", groups.len() + 1) } else { name };
        groups.push(GroupPlan { name, instances: vec![instance], sync });
    }
    groups
}

/// Returns a name for lifesign that is like `text`.
fn named(text: &str) -> String {
    let is_letter = |letter: char| letter.is_ascii_alphanumeric() || "_.-".contains(letter);
    let name: String =
        text.chars().map(|it| if is_letter(it) { it } else { '-' }).take(60).collect();
    if name.is_empty() { "addresses".to_owned() } else { name }
}

/// Returns what a server says of the instance `lead`.
fn part_of<'c>(server: &Server<'c>, lead: Option<&Instance>) -> Option<&'c Instance> {
    let instances = &server.file?.instances;
    let same = instances.iter().find(|it| lead.is_some_and(|lead| it.name == lead.name));
    // Nodes may give one instance several names.
    same.or_else(|| instances.first().filter(|_| instances.len() == 1))
}

/// Returns the servers that may have a group, the best first, and whether that is known of all.
pub(super) fn order(group: &GroupPlan<'_>, servers: &[Server<'_>]) -> (Vec<String>, bool) {
    let lead = group.instances.first().copied();
    let of = |server: &Server<'_>| part_of(server, lead).map(|it| it.priority);
    let is_known = servers.iter().all(|server| of(server).is_some());
    let is_best = lead.is_some_and(|lead| lead.is_master || lead.priority > 100);
    let mut ranked: Vec<(u32, usize)> = Vec::new();
    for (at, server) in servers.iter().enumerate() {
        let guess = if is_best { 0 } else { u32::MAX };
        ranked.push((of(server).unwrap_or(guess), at));
    }
    ranked.sort_by_key(|(priority, at)| (core::cmp::Reverse(*priority), *at));
    let names = ranked.into_iter().filter_map(|(_, at)| Some(servers.get(at)?.name.clone()));
    (names.collect(), is_known)
}

/// Returns the prefix of an address that has none, and whether it is only likely.
pub(super) fn prefix(ip: IpAddr, known: &[Network]) -> (u8, bool) {
    let network = known.iter().find(|network| network.contains(ip) && network.prefix > 0);
    let likely = if ip.is_ipv4() { 24 } else { 64 };
    network.map_or((likely, true), |network| (network.prefix, false))
}
