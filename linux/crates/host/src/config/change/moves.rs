//! Witnesses that go to another machine, and services that go to another group. In all of this,
//! both settings have the same numbers.

use std::collections::HashSet;

use lifesign_core::group::{GroupSet, Guard};
use lifesign_core::node::{NodeId, NodeSet};

use crate::config::fields::service::Start;
use crate::config::model::fence::storage_keys;
use crate::config::{Config, Group, Link, LinkKind, Node, Service, everywhere};

/// The names and programs of some services. A file may have thousands.
pub struct ServiceSet<'s> {
    names: HashSet<&'s str>,
    programs: HashSet<Start<'s>>,
}

impl<'s> ServiceSet<'s> {
    pub fn new(services: impl IntoIterator<Item = &'s Service>) -> Self {
        let entry = |service: &'s Service| (service.name.as_str(), service.program());
        let (names, programs) = services.into_iter().map(entry).unzip();
        Self { names, programs }
    }

    fn of_groups(services: &[(&Group, &'s Service)]) -> Self {
        Self::new(services.iter().map(|(_, service)| *service))
    }

    /// Returns whether one of them is started in the same way as `service`.
    pub fn has_program_of(&self, service: &Service) -> bool {
        self.programs.contains(&service.program())
    }

    /// Returns whether one of them is, or has its name.
    fn resembles(&self, service: &Service) -> bool {
        self.names.contains(service.name.as_str()) || self.has_program_of(service)
    }
}

/// Returns the witnesses that `next` looks for where they were not `in_force`. Nothing tells
/// whether the same machine is there.
pub fn replaced_witnesses(in_force: &Config, next: &Config) -> NodeSet {
    let is_same = |witness: NodeId, old: &Link, new: &Link| match (old.udp(), new.udp()) {
        (Some(old), Some(new)) => old.address(witness) == new.address(witness),
        (None, None) => old.name == new.name && old.reaches(witness),
        _ => false,
    };
    let has_moved = |witness: &NodeId| {
        let mut links = next.links.iter().filter(|link| link.reaches(*witness));
        links.any(|new| !in_force.links.iter().any(|old| is_same(*witness, old, new)))
            || (next.quorum_disk() == Some(*witness) && in_force.quorum_disk().is_none())
    };
    in_force.quorum.witness_ids().iter().filter(has_moved).collect()
}

/// Returns whether a storage fence knows a node by another key in `next`. A holder stays registered
/// with its old key, so a fence would miss it.
pub fn has_other_keys(in_force: &Config, next: &Config) -> bool {
    let differs = |old: &Node, new: &Node| {
        let [before, after] = [old, new].map(|node| storage_keys(&node.fence));
        old.name == new.name && !before.is_empty() && !after.is_empty() && before != after
    };
    in_force.nodes.iter().any(|old| next.nodes.iter().any(|new| differs(old, new)))
}

/// Returns whether a service keeps its name in `next`, and gets or loses its floor or `wait_for`.
/// A node with the other file would serve stale data, or acknowledge what no replica has.
pub fn has_other_replication(in_force: &Config, next: &Config) -> bool {
    let differs = |old: &Group, new: &Group| {
        old.name == new.name && (protects_less(new, old) || protects_less(old, new))
    };
    in_force.groups.iter().any(|old| next.groups.iter().any(|new| differs(old, new)))
}

/// Returns whether `group` has the replicated service of `other` without its floor or `wait_for`.
fn protects_less(group: &Group, other: &Group) -> bool {
    let Some(theirs) = other.replicated() else { return false };
    let own = group.replicated().filter(|own| own.service == theirs.service);
    group.services.iter().any(|service| service.name == theirs.service)
        && own.is_none_or(|own| theirs.is_synchronous && !own.is_synchronous)
}

/// Returns the groups that have to be down on the way to `next`: one that loses a service and has
/// or gets a guard, both ends of a service's move, one whose service loses `everywhere`, and one
/// with other disks or other keys for them.
pub fn restarted_groups(in_force: &Config, next: &Config) -> GroupSet {
    let (lost, gained) = (only_in(in_force, next), only_in(next, in_force));
    let is_guarded = |group: &Group| {
        let mut both = next.groups.iter().filter(|new| new.name == group.name).chain([group]);
        both.any(|group| group.guard != Guard::Address)
    };
    let (going, coming) = (ServiceSet::of_groups(&lost), ServiceSet::of_groups(&gained));
    let former = ServiceSet::new(former_everywhere(in_force, next));
    let losers = lost.iter().filter(|(group, old)| is_guarded(group) || coming.resembles(old));
    let gainers = gained.iter().filter(|(_, new)| going.resembles(new) || former.resembles(new));
    let has_other_disks = |group: &&Group| {
        in_force.groups.iter().any(|old| old.name == group.name && old.disks().ne(group.disks()))
    };
    let is_rekeyed = has_other_keys(in_force, next);
    losers
        .chain(gainers)
        .map(|(group, _)| *group)
        .chain(next.groups.iter().filter(has_other_disks))
        .chain(next.groups.iter().filter(|group| is_rekeyed && group.fences_servers()))
        .filter_map(|group| next.group(&group.name).and_then(|_| in_force.group(&group.name)))
        .collect()
}

/// Returns whether `next` guards a service that is not guarded `in_force`.
pub fn guards_more(in_force: &Config, next: &Config) -> bool {
    let is_guarded = |group: &Group| group.guard != Guard::Address;
    all_services(next).filter(|(group, _)| is_guarded(group)).any(|(group, service)| {
        find(in_force, group, service).is_none()
            || !in_force.groups.iter().any(|old| old.name == group.name && is_guarded(old))
    })
}

/// Returns whether `next` guards a further service, and lacks one that runs on every node
/// `in_force`. Whatever their names are, the two may be the same.
pub fn guards_former_everywhere(in_force: &Config, next: &Config) -> bool {
    !former_everywhere(in_force, next).is_empty() && guards_more(in_force, next)
}

/// Returns whether it does so, or runs such a service on the holder without a guard.
pub fn gives_everywhere_to_holder(in_force: &Config, next: &Config) -> bool {
    let former = ServiceSet::new(former_everywhere(in_force, next));
    guards_former_everywhere(in_force, next)
        || only_in(next, in_force).iter().any(|(_, gained)| former.resembles(gained))
}

/// Returns the services that run on every node `in_force`, and not by `next`.
pub fn former_everywhere<'s>(in_force: &'s Config, next: &Config) -> Vec<&'s Service> {
    let lost_by = |group: &'s Group| {
        group.everywhere.iter().filter(move |old| !stays_everywhere(next, &group.name, old))
    };
    in_force.groups.iter().flat_map(lost_by).collect()
}

/// Returns whether `next` lets an instance of a `service` of the `group` with this name run on. The
/// same commands under other names do not: a script may go by the names in its environment.
pub fn stays_everywhere(next: &Config, group: &str, service: &Service) -> bool {
    let named = next.groups.iter().filter(|new| new.name == group);
    let mut all = named.flat_map(|new| &new.everywhere);
    all.any(|new| new.name == service.name && new.program() == service.program())
}

/// Returns the services that their groups have in `these` settings and not in `those`.
pub(super) fn only_in<'s>(these: &'s Config, those: &Config) -> Vec<(&'s Group, &'s Service)> {
    all_services(these).filter(|(group, it)| find(those, group, it).is_none()).collect()
}

/// Returns a service of `next` that keeps its name and takes the program of a guarded service of
/// another group, or guards that of one with `everywhere` which goes. The servers agree on names,
/// and would not notice.
pub fn swapped_service<'s>(
    in_force: &Config,
    next: &'s Config,
) -> Option<(&'s Group, &'s Service)> {
    let changed = |these, those| {
        let has_changed = move |(group, service): &(&Group, &Service)| {
            find(those, group, service).is_some_and(|it| it.program() != service.program())
        };
        all_services(these).filter(has_changed).collect::<Vec<_>>()
    };
    let given_up = [changed(in_force, next), only_in(in_force, next)].concat();
    let on_every_node = ServiceSet::new(former_everywhere(in_force, next));
    let is_taken = |group: &Group, service: &Service| {
        let was_everywhere = group.guard != Guard::Address
            && find(in_force, group, service).is_some()
            && on_every_node.has_program_of(service);
        was_everywhere
            || given_up.iter().any(|(from, old)| {
                let keeps_a_name = find(in_force, group, service).or_else(|| find(next, from, old));
                from.guard != Guard::Address
                    && from.name != group.name
                    && old.program() == service.program()
                    && keeps_a_name.is_some()
            })
    };
    let is_new = |group, it: &Service| {
        find(in_force, group, it).is_none_or(|old| old.program() != it.program())
    };
    all_services(next).find(|(group, service)| is_new(group, service) && is_taken(group, service))
}

/// Returns a `file` with the witnesses and services on which the servers have `agreed`, and in
/// which of these it differs.
pub fn without_moves(file: &Config, agreed: &Config) -> (Config, Vec<String>) {
    let (mut settings, mut differing) = (file.clone(), Vec::new());
    for (link, old) in settings.links.iter_mut().zip(&agreed.links) {
        let (LinkKind::Udp(udp), Some(old)) = (&mut link.kind, old.udp()) else { continue };
        let Some((_, own)) = udp.members.first().copied().filter(|_| !old.members.is_empty())
        else {
            continue;
        };
        if old.witnesses().chain(udp.witnesses()).any(|(it, _)| udp.address(it) != old.address(it))
        {
            udp.members.retain(|(member, _)| !member.is_witness());
            udp.members.extend(old.witnesses().filter(|(_, ip)| ip.is_ipv4() == own.is_ipv4()));
            differing.push(format!("link {}: the address of a witness", link.name));
        }
    }
    let others = [only_in(file, agreed), only_in(agreed, file)].concat();
    for (group, old) in settings.groups.iter_mut().zip(&agreed.groups) {
        // More protection need not wait. The text that 0.3.0 has stored may be older than its file.
        let is_weaker = protects_less(group, old);
        let has_others = others.iter().any(|(other, _)| other.name == old.name);
        if group.name == old.name && (has_others || is_weaker) {
            let newer = |it: &Service| {
                let is_alike = |new: &&Service| match (&it.replica, &new.replica) {
                    (Some(_), Some(_)) => !is_weaker,
                    (before, after) => before.is_none() && after.is_none(),
                };
                find(file, old, it).filter(is_alike).unwrap_or(it).clone()
            };
            group.services = old.services.iter().map(newer).collect();
            differing.push(format!("group {}: services", group.name));
        }
    }
    let lost = only_in(agreed, file).into_iter().filter(|(group, _)| group.guard != Guard::Address);
    everywhere::hold_back(
        &mut settings,
        agreed,
        &lost.map(|(_, service)| service).collect::<Vec<_>>(),
    );
    (settings, differing)
}

fn all_services(settings: &Config) -> impl Iterator<Item = (&Group, &Service)> {
    settings.groups().flat_map(|(_, group)| group.services.iter().map(move |it| (group, it)))
}

/// Returns the service of `settings` that has these names.
fn find<'s>(settings: &'s Config, group: &Group, service: &Service) -> Option<&'s Service> {
    let group = settings.groups.iter().find(|it| it.name == group.name)?;
    group.services.iter().find(|it| it.name == service.name)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns settings whose two groups have services of these names and programs.
    fn with(guard: &str, groups: [&[(&str, &str)]; 2]) -> Config {
        let mut text = "version = 1\ncluster = 'a'\nkey_file = '/k'\n[[node]]\nname = 'a'\n\
                        [[link]]\nname = 'a'\nkind = 'ether'\nadapter = 'eth0'\n"
            .to_owned();
        for (at, services) in groups.into_iter().enumerate() {
            text += &format!("[[group]]\nname = 'g{at}'\nguard = '{guard}'\n");
            text += &format!("addresses = ['10.0.0.1{at}/24']\n");
            for (name, program) in [&[("base", "base")], services].concat() {
                text += &format!("[[group.service]]\nname = '{name}'\n");
                text += &format!("start = ['/{program}']\nstop = ['/stop']\n");
            }
        }
        Config::parse("", &text).unwrap()
    }

    #[test]
    fn a_service_is_followed_by_its_name_or_its_program() {
        let restarted = |guard, next| {
            restarted_groups(&with(guard, [&[("db", "pg")], &[]]), &with(guard, next)).len()
        };
        for (guard, for_a_loss) in [("address", 0), ("stop", 1), ("fence", 1)] {
            assert_eq!(restarted(guard, [&[], &[("db", "new")]]), 2);
            assert_eq!(restarted(guard, [&[], &[("new", "pg")]]), 2);
            assert_eq!(restarted(guard, [&[], &[]]), for_a_loss);
            assert_eq!(restarted(guard, [&[("db", "new")], &[("web", "nginx")]]), 0);
            let unguarded = with("address", [&[("db", "pg")], &[]]);
            assert_eq!(restarted_groups(&unguarded, &with(guard, [&[], &[]])).len(), for_a_loss);
        }
    }

    #[test]
    fn a_guarded_program_does_not_change_groups_under_names_that_stay() {
        let old = with("fence", [&[("app", "pg")], &[("app", "nfs")]]);
        let is_swapped = |next| swapped_service(&old, &with("fence", next)).is_some();
        assert!(is_swapped([&[("app", "nfs")], &[("app", "pg")]]));
        assert!(is_swapped([&[], &[("app", "pg")]]));
        assert!(is_swapped([&[("app", "new")], &[("app", "nfs"), ("db", "pg")]]));
        assert!(!is_swapped([&[], &[("app", "nfs"), ("db", "pg")]]));
        assert!(!is_swapped([&[("app", "new")], &[("app", "new")]]));
    }

    #[test]
    fn nor_does_a_guarded_service_take_the_program_of_one_on_every_node() {
        let mut old = with("fence", [&[("app", "pg")], &[("app", "nfs")]]);
        let proxy = with("fence", [&[("proxy", "haproxy")], &[]]).groups[0].services[1].clone();
        old.groups[0].everywhere.push(proxy);
        let next = |name| with("fence", [&[(name, "haproxy")], &[("app", "nfs")]]);
        assert!(swapped_service(&old, &next("app")).is_some());
        assert!(swapped_service(&old, &next("new")).is_none());
        assert!(guards_former_everywhere(&old, &next("new")));
    }

    #[test]
    fn a_service_of_every_node_goes_although_another_has_its_commands() {
        let shared = with("stop", [&[("one", "script"), ("two", "script")], &[]]);
        let mut old = with("stop", [&[], &[]]);
        old.groups[0].everywhere = shared.groups[0].services[1..].to_vec();
        let mut next = with("stop", [&[("two", "script")], &[]]);
        next.groups[0].everywhere = shared.groups[0].services[1..2].to_vec();
        assert!(guards_former_everywhere(&old, &next));
        next.groups[1].everywhere = shared.groups[0].services[2..].to_vec();
        assert!(guards_former_everywhere(&old, &next));
        next.groups[0].everywhere = old.groups[0].everywhere.clone();
        assert!(!guards_former_everywhere(&old, &next));
    }

    /// Its group has no health check that would end it, and the service would stay down.
    #[test]
    fn a_group_restarts_if_it_gets_a_service_that_another_has_run_on_every_node() {
        let (mut old, next) = (with("stop", [&[], &[]]), with("stop", [&[], &[("proxy", "ha")]]));
        assert!(restarted_groups(&old, &next).is_empty());
        old.groups[0].everywhere.push(next.groups[1].services[1].clone());
        assert!(restarted_groups(&old, &next).iter().eq(next.group("g1")));
    }
}
