//! A changed file, while a daemon runs with the one before: what of it may be in force at once, and
//! what has to wait.
//!
//! What all servers must agree upon ([`Config::agreement`]) stays as it is. The rest is this
//! server's own. Tables are compared by name, and what has a name keeps its number. So whoever
//! holds the settings in force can go on with those that [`Change`] makes of them.

pub mod active;
pub mod effects;
pub mod moves;
pub mod needs;
pub mod restart;

use std::collections::BTreeSet;

use lifesign_core::group::{GroupId, GroupSet, Guard};
use lifesign_core::node::NodeId;
use lifesign_core::time::Duration;
use lifesign_net::virtual_ip::ServiceAddress;

use super::link_local::is_same;
use super::model::fence::{Fence, storage_keys};
use super::routing;
use super::{Config, Group, Link, LinkKind, Network, Service, Watchdog};

pub use self::active::needs_stop;
pub use self::effects::effects;
pub use self::needs::Needs;

/// What comes of a changed file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The settings that are in force from now on.
    pub settings: Config,
    /// What is not, in the order of the file.
    pub waiting: Vec<Waiting>,
}

/// A setting of the file that is not in force yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Waiting {
    /// Which, such as "group www: addresses".
    pub what: String,
    /// For what it waits.
    pub needs: Needs,
}

/// What of this server the settings in force must fit.
#[derive(Clone, Copy, Debug)]
pub struct Circumstances<'a> {
    /// Which node it is.
    pub me: NodeId,
    /// The groups of which anything may be up here.
    pub up: GroupSet,
    /// By how much its kernel lease may overshoot.
    pub overshoot: Duration,
    /// How long the authority of each group lasts, as its engine counts with.
    pub authorities: &'a [Duration],
}

impl Change {
    /// Compares the `file` with the settings in force on a server.
    #[must_use]
    pub fn new(in_force: &Config, file: &Config, here: &Circumstances<'_>) -> Self {
        let mut merge = Merge { settings: in_force.clone(), waiting: Vec::new(), file, here };
        merge.take_top();
        merge.take_members();
        merge.take_links();
        merge.take_networks();
        merge.take_watchdog();
        merge.take_groups();
        let Merge { settings, mut waiting, .. } = merge;
        let agreed = in_force.agreement();
        let is_agreed = |needs: Needs| needs >= Needs::RestartOfEach;
        if agreed != file.agreement() && !waiting.iter().any(|it| is_agreed(it.needs)) {
            let what = "the keys that all nodes must agree on".to_owned();
            waiting.push(Waiting { what, needs: Needs::ClusterStop });
        }
        // Safety rests on this: an engine goes on with what it was told at its start.
        if settings.agreement() != agreed || settings.check_lines().is_err() {
            let what = "all of it".to_owned();
            return Self {
                settings: in_force.clone(),
                waiting: vec![Waiting { what, needs: Needs::RestartOfEach }],
            };
        }
        Self { settings, waiting }
    }
}

/// The settings in force on their way to those of the file.
struct Merge<'a> {
    settings: Config,
    waiting: Vec<Waiting>,
    file: &'a Config,
    here: &'a Circumstances<'a>,
}

impl Merge<'_> {
    fn wait_if(&mut self, differs: bool, what: impl Into<String>, needs: Needs) {
        if differs {
            self.waiting.push(Waiting { what: what.into(), needs });
        }
    }

    /// Takes what stands above the first table, and the programs outside of groups.
    fn take_top(&mut self) {
        let (file, own) = (self.file, &mut self.settings);
        own.take_own_part(file);
        let is_timed_alike = own.timing == file.timing && own.clock_error == file.clock_error;
        for (differs, what, needs) in [
            (own.cluster != file.cluster, "cluster", Needs::ClusterStop),
            (own.state_dir != file.state_dir, "state_dir", Needs::Restart),
            (own.control != file.control, "control", Needs::Restart),
            (own.enforcer != file.enforcer, "enforcer", Needs::Restart),
            (!is_timed_alike, "timing", Needs::RestartOfEach),
        ] {
            self.wait_if(differs, what, needs);
        }
    }

    /// Takes how servers are fenced.
    fn take_members(&mut self) {
        let (file, is_same) = (self.file, self.has_same_members());
        self.wait_if(!is_same, "nodes and witnesses", Needs::ClusterStop);
        let is_counted_alike = self.settings.quorum.modules() == file.quorum.modules()
            && self.settings.fence_delay == file.fence_delay;
        self.wait_if(!is_counted_alike, "quorum", Needs::ClusterStop);
        for at in 0..self.settings.nodes.len() {
            let Some(own) = self.settings.nodes.get_mut(at) else { continue };
            let Some(new) = file.nodes.iter().find(|new| new.name == own.name) else { continue };
            let (name, has_other_votes) = (own.name.clone(), own.votes != new.votes);
            let is_fenced_alike = fencing(&own.fence) == fencing(&new.fence)
                && storage_keys(&own.fence) == storage_keys(&new.fence);
            if is_fenced_alike {
                own.fence.clone_from(&new.fence);
            }
            self.wait_if(has_other_votes, format!("node {name}: votes"), Needs::ClusterStop);
            self.wait_if(!is_fenced_alike, format!("node {name}: fence"), Needs::RestartOfEach);
        }
    }

    /// Returns whether the file numbers all members as they are numbered.
    fn has_same_members(&self) -> bool {
        self.settings.members().eq(self.file.members())
    }

    fn take_links(&mut self) {
        let (file, is_same) = (self.file, self.has_same_members());
        let (own, new) = (&self.settings.links, &file.links);
        let needs = order_needs(own.iter().map(|it| &it.name), new.iter().map(|it| &it.name));
        if let Some(needs) = needs {
            self.wait_if(true, "the list of links", needs);
        }
        for at in 0..self.settings.links.len() {
            let Some(own) = self.settings.links.get(at) else { continue };
            let Some(new) = file.links.iter().find(|new| new.name == own.name) else { continue };
            let (what, is_alike) = (format!("link {}", own.name), are_alike(own, new));
            let is_moved = own.adapter(self.here.me) != new.adapter(self.here.me);
            let is_on = |network: &Network| network.links.iter().any(|id| id.index() == at);
            let carries_services = self.settings.networks.iter().any(is_on);
            if is_same && !is_alike {
                self.wait_if(true, what, Needs::RestartOfEach);
            } else if is_moved && carries_services {
                self.wait_if(true, format!("{what}: interface"), Needs::Restart);
            } else if is_same && let Some(own) = self.settings.links.get_mut(at) {
                own.clone_from(new);
            }
        }
    }

    fn take_networks(&mut self) {
        let (own, new) = (&self.settings.networks, &self.file.networks);
        let agreement = |networks: &[Network]| {
            let mut text = String::new();
            networks.iter().for_each(|network| network.write(&mut text));
            text
        };
        let is_alike = agreement(own) == agreement(new);
        let is_same = own == new;
        self.wait_if(!is_alike, "networks", Needs::RestartOfEach);
        self.wait_if(is_alike && !is_same, "networks: ask or taken_over", Needs::Restart);
    }

    fn take_watchdog(&mut self) {
        let (own, new) = (&self.settings.watchdog, &self.file.watchdog);
        let agreement =
            |watchdog: &Watchdog| (watchdog.timeout, watchdog.reset_limit, watchdog.required);
        let is_alike = own.as_ref().map(agreement) == new.as_ref().map(agreement);
        let device = |watchdog: &Option<Watchdog>| {
            watchdog.as_ref().and_then(|it| it.device(self.here.me)).map(|path| path.to_owned())
        };
        let has_other_device = device(own) != device(new);
        self.wait_if(!is_alike, "watchdog", Needs::RestartOfEach);
        self.wait_if(is_alike && has_other_device, "watchdog: device", Needs::Restart);
    }

    fn take_groups(&mut self) {
        let file = self.file;
        let (own, new) = (&self.settings.groups, &file.groups);
        let needs = order_needs(own.iter().map(|it| &it.name), new.iter().map(|it| &it.name));
        if let Some(needs) = needs {
            self.wait_if(true, "the list of groups", needs);
        }
        for id in GroupId::all().take(self.settings.groups.len()) {
            let Some(own) = self.settings.groups.get(id.index()) else { continue };
            let Some(new) = file.groups.iter().find(|new| new.name == own.name) else { continue };
            self.wait_for_agreement(own.clone(), new);
            self.take_group(id, new);
        }
    }

    /// Notes what of a group all servers must agree upon and is otherwise in the file.
    fn wait_for_agreement(&mut self, own: Group, new: &Group) {
        let nodes = |group: &Group, settings: &Config| -> Vec<String> {
            group.prefer.iter().map(|node| settings.name_of(*node)).collect()
        };
        let leader = |group: &Group, settings: &Config| {
            let leader = group.with.and_then(|with| settings.groups.get(with.index()));
            leader.map(|leader| leader.name.clone())
        };
        let groups = |groups: GroupSet, settings: &Config| -> BTreeSet<String> {
            let others = groups.iter().filter_map(|id| settings.groups.get(id.index()));
            others.map(|other| other.name.clone()).collect()
        };
        let remote = |group: &Group, settings: &Config| -> BTreeSet<String> {
            group.remote.iter().map(|node| settings.name_of(node)).collect()
        };
        let (settings, file) = (&self.settings, self.file);
        let is_taken = |new: &ServiceAddress| {
            let mut others = settings.groups.iter().filter(|other| other.name != own.name);
            others.any(|other| other.addresses.iter().any(|address| is_same(address, new)))
        };
        let comes_from_another = new.addresses.iter().any(is_taken);
        let has_same_addresses = settings.has_same_addresses(&own, file, new);
        let differences = [
            (own.guard != new.guard, "guard"),
            (own.disks().ne(new.disks()), "disk"),
            (nodes(&own, settings) != nodes(new, file), "prefer"),
            (own.failback != new.failback, "failback"),
            (own.promise != new.promise, "promise"),
            (leader(&own, settings) != leader(new, file), "with"),
            (groups(own.apart, settings) != groups(new.apart, file), "apart"),
            (groups(own.avoid, settings) != groups(new.avoid, file), "avoid"),
            (remote(&own, settings) != remote(new, file), "remote"),
            (own.watchdog != new.watchdog, "watchdog"),
            (own.mac != new.mac, "mac"),
            (!has_same_addresses && !comes_from_another, "addresses"),
        ];
        let differing = differences.iter().filter(|(differs, _)| *differs);
        let names: Vec<&str> = differing.map(|(_, name)| *name).collect();
        let what = |names: &str| format!("group {}: {names}", own.name);
        let (all, moved) = (what(&names.join(", ")), what("a virtual IP of another group"));
        let has_other_adapters = own.addresses != new.addresses && has_same_addresses;
        let is_tied = has_other_adapters && self.are_tied(&own);
        let (adapters, routes) = (what("the interface of a virtual IP"), what("routes or rules"));
        let has_other_routes = routing::agreement(&own.routes) != routing::agreement(&new.routes);
        self.wait_if(!names.is_empty(), all, Needs::RestartOfEach);
        self.wait_if(has_other_routes, routes, Needs::RestartOfEach);
        self.wait_if(comes_from_another, moved, Needs::ClusterStop);
        self.wait_if(is_tied, adapters, Needs::Restart);
    }

    /// Returns whether the addresses of a group stay on their adapters: they have a hardware
    /// address, or are on a network with several.
    fn are_tied(&self, group: &Group) -> bool {
        let networks = group.addresses.iter().filter_map(|it| self.settings.network_of(it.ip));
        group.mac.is_some() || networks.into_iter().any(|network| network.links.len() > 1)
    }

    /// Takes what of a group is this server's own.
    fn take_group(&mut self, id: GroupId, new: &Group) {
        let Some(own) = self.settings.groups.get(id.index()) else { return };
        let is_movable =
            self.settings.has_same_addresses(own, self.file, new) && !self.are_tied(own);
        let Some(own) = self.settings.groups.get_mut(id.index()) else { return };
        if is_movable {
            own.addresses.clone_from(&new.addresses);
        }
        own.take_own_part(new);
        if own.disks().ne(new.disks()) {
            // The services rest on the disks, on which all servers have to agree first.
            return;
        }
        let before = own.services.clone();
        let were_last = std::mem::replace(&mut own.addresses_last, new.addresses_last);
        // With two roles in place of one it is another service.
        let name = |service: &Service| (service.name.clone(), service.replica.is_some());
        let names = |services: &[Service]| -> Vec<_> { services.iter().map(name).collect() };
        let has_same_services = names(&before) == names(&new.services);
        own.services = if has_same_services || !self.here.up.contains(id) {
            new.services.clone()
        } else {
            // What is up was started in this order, and is stopped in reverse.
            let newer = |it: &Service| new.services.iter().find(|new| name(new) == name(it));
            before.iter().map(|it| newer(it).unwrap_or(it).clone()).collect()
        };
        let what = format!("group {}: services", new.name);
        let waits = names(&own.services) != names(&new.services);
        let has_time = self.leaves_authority(id);
        if !has_time && let Some(own) = self.settings.groups.get_mut(id.index()) {
            (own.services, own.addresses_last) = (before, were_last);
        }
        self.wait_if(waits && has_time, &what, Needs::GroupStart);
        let what = format!("{what}, which take longer to stop");
        self.wait_if(!has_time, what, Needs::Restart);
    }

    /// Returns whether the services of a group stop in the time for which the engine counts. Where
    /// stopping is the guard, that time is taken from the group's authority.
    fn leaves_authority(&self, id: GroupId) -> bool {
        let Some(group) = self.settings.groups.get(id.index()) else { return true };
        let counted = self.here.authorities.get(id.index()).copied().unwrap_or_default();
        let authority = self.settings.authority(group, self.here.overshoot);
        group.guard != Guard::Stop || authority.is_ok_and(|authority| authority >= counted)
    }
}

/// Returns on what of the devices against a node servers must agree.
fn fencing(fences: &[Fence]) -> Vec<String> {
    let text = |fence: &Fence| format!("{} {:?} {}", fence.kind, fence.manner, fence.level);
    fences.iter().map(text).collect()
}

/// Returns whether servers with these two could hear each other on the link.
fn are_alike(own: &Link, new: &Link) -> bool {
    match (&own.kind, &new.kind) {
        (LinkKind::Udp(_), LinkKind::Udp(_)) => true,
        (LinkKind::Ether(own), LinkKind::Ether(new)) => {
            (own.ethertype, own.vlan) == (new.ethertype, new.vlan)
        }
        (LinkKind::Serial(own), LinkKind::Serial(new)) => {
            (own.witness, own.resets) == (new.witness, new.resets)
        }
        _ => false,
    }
}

/// Returns what it needs that tables with the names `own` become those with the names `new`, if
/// they are not the same: a place is a number, and servers must mean the same by it.
fn order_needs<'n>(
    own: impl Iterator<Item = &'n String>,
    new: impl Iterator<Item = &'n String>,
) -> Option<Needs> {
    let (own, new): (Vec<&String>, Vec<&String>) = (own.collect(), new.collect());
    match new.strip_prefix(own.as_slice()) {
        Some([]) => None,
        Some(_) => Some(Needs::RestartOfEach),
        None => Some(Needs::ClusterStop),
    }
}

#[cfg(test)]
mod tests;
