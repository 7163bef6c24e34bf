//! The instances of all files as groups: those that are the same on several nodes, and those that
//! move together, are one.

use core::net::IpAddr;
use std::collections::BTreeMap;

use lifesign_core::group::MAX_GROUPS;
use lifesign_host::config::keepalived::{Fault, FaultExt, Place};
use lifesign_net::virtual_ip::MAX_ADDRESSES;

use super::check::Check;
use super::instance::{Instance, OWNER};
use super::node::{Node, SyncGroup};
use crate::import::account::{Account, open};

/// Instances that are one group.
#[derive(Debug)]
pub(super) struct Group<'n, 'f> {
    pub(super) name: String,
    /// What each file has of it, by the file's index.
    pub(super) parts: BTreeMap<usize, Part<'n, 'f>>,
}

/// What one file has of a group.
#[derive(Debug)]
pub(super) struct Part<'n, 'f> {
    /// The first instance, whose priority counts.
    pub(super) lead: &'n Instance<'f>,
    pub(super) instances: Vec<&'n Instance<'f>>,
    pub(super) sync_groups: Vec<&'n SyncGroup<'f>>,
}

impl<'n, 'f> Part<'n, 'f> {
    /// Returns its health checks, each once.
    pub(super) fn checks(&self) -> Vec<&'n Check<'f>> {
        let own = self.instances.iter().flat_map(|it| &it.checks);
        let mut checks: Vec<&Check<'_>> = Vec::new();
        for check in own.chain(self.sync_groups.iter().flat_map(|it| &it.checks)) {
            // More are refused anyway.
            if checks.len() < 64 && !checks.iter().any(|it| it.is_like(check)) {
                checks.push(check);
            }
        }
        checks
    }

    /// Returns the priority of `instance` while these of its health checks fail.
    pub(super) fn priority(&self, instance: &Instance<'_>, failed: &[&Check<'_>]) -> u16 {
        if instance.priority == OWNER {
            return OWNER;
        }
        let weight = |check: &Check<'_>| match failed.iter().any(|it| it.is_like(check)) {
            true => check.weight.min(0),
            false => check.weight.max(0),
        };
        let checks =
            instance.checks.iter().chain(self.sync_groups.iter().flat_map(|it| &it.checks));
        let sum = i64::from(instance.priority) + checks.map(weight).sum::<i64>();
        u16::try_from(sum.clamp(1, i64::from(OWNER) - 1)).unwrap_or(1)
    }
}

/// Which instances belong together, by their numbers in all files.
struct Sets(Vec<usize>);

impl Sets {
    fn first(&self, mut at: usize) -> usize {
        while self.0[at] != at {
            at = self.0[at];
        }
        at
    }

    fn join(&mut self, one: usize, other: usize) {
        let (one, other) = (self.first(one), self.first(other));
        self.0[one.max(other)] = one.min(other);
    }
}

type Numbered<'n, 'f> = (usize, &'n Instance<'f>);

pub(super) fn of<'n, 'f>(nodes: &'n [Node<'f>], account: &mut Account) -> Vec<Group<'n, 'f>> {
    let of_file =
        |(file, node): (usize, &'n Node<'f>)| node.instances.iter().map(move |it| (file, it));
    let all: Vec<Numbered<'_, '_>> = nodes.iter().enumerate().flat_map(of_file).collect();
    let mut sets = Sets((0..all.len()).collect());
    join_by_address(&all, &mut sets, account);
    join_by_name(&all, &mut sets);
    let mut synced = BTreeMap::new();
    for (at, (file, instance)) in all.iter().enumerate() {
        if let Some(sync) = nodes[*file].sync_group(instance) {
            sets.join(at, *synced.entry((file, sync.name)).or_insert(at));
        }
    }
    let mut groups: BTreeMap<usize, Group<'_, '_>> = BTreeMap::new();
    for (at, (file, instance)) in all.into_iter().enumerate() {
        let sync = nodes[file].sync_group(instance);
        let name = named(sync.map_or(instance.name, |it| it.name));
        let is_taken = groups.values().any(|it| it.name.eq_ignore_ascii_case(&name));
        let name = if is_taken { format!("{name}-{}", groups.len() + 1) } else { name };
        let group = groups.entry(sets.first(at)).or_insert(Group { name, parts: BTreeMap::new() });
        let new = Part { lead: instance, instances: Vec::new(), sync_groups: Vec::new() };
        let part = group.parts.entry(file).or_insert(new);
        part.instances.push(instance);
        let is_new = |sync: &&SyncGroup<'_>| part.sync_groups.iter().all(|it| it.name != sync.name);
        part.sync_groups.extend(sync.filter(is_new));
    }
    let groups: Vec<_> = groups.into_values().filter(|it| it.has_effect(account)).collect();
    if let Some(part) = groups.get(MAX_GROUPS).and_then(|it| it.parts.values().next()) {
        let what = format!("there can be {MAX_GROUPS} groups, and this instance is one more");
        let remedy = "put instances that may move together into a vrrp_sync_group";
        account.fault(Fault::new(part.lead.place, what, remedy));
    }
    if let Some(first) =
        nodes.iter().find_map(|it| it.instances.first()).filter(|_| groups.is_empty())
    {
        let what = format!("{} has no virtual IP, no route and no notify script", first.name);
        account.fault(Fault::new(first.place, what, "add what is to move"));
    }
    groups
}

fn join_by_address(all: &[Numbered<'_, '_>], sets: &mut Sets, account: &mut Account) {
    let mut first: BTreeMap<IpAddr, usize> = BTreeMap::new();
    let mut in_file: BTreeMap<_, (usize, &Place)> = BTreeMap::new();
    for (at, (file, instance)) in all.iter().enumerate() {
        for address in &instance.addresses {
            let (ip, place) = (address.ip, address.place);
            // Each interface may have the same link-local address.
            let interface = lifesign_net::virtual_ip::is_link_local(ip)
                .then(|| address.interface.or(instance.interface));
            match in_file.insert((file, ip, interface), (at, place)) {
                Some((other, before)) if other != at => {
                    let what = format!("{ip} is also in another instance, at {before}");
                    account.fault(Fault::new(place, what, "keep it in one of them"));
                }
                _ if interface.is_none() => sets.join(at, *first.entry(ip).or_insert(at)),
                _ => {}
            }
            if first.len() > MAX_ADDRESSES {
                let what =
                    format!("there can be {MAX_ADDRESSES} virtual IPs, and this is one more");
                return account.fault(Fault::new(place, what, "route a prefix to one virtual IP"));
            }
        }
    }
}

/// Joins each instance that shares no address with an earlier file to the one there that has its
/// router ID, and best also its name.
fn join_by_name(all: &[Numbered<'_, '_>], sets: &mut Sets) {
    for (at, (file, instance)) in all.iter().enumerate() {
        if all[sets.first(at)].0 != *file {
            continue;
        }
        let own = all.iter().enumerate().filter(|(_, it)| it.0 == *file);
        let matched: Vec<usize> = own.map(|(number, _)| sets.first(number)).collect();
        let earlier = all.iter().enumerate().take_while(|(_, it)| it.0 < *file);
        let same = earlier.filter(|(number, (_, other))| {
            other.router == instance.router
                && (other.router.is_some() || other.name == instance.name)
                && !matched.contains(&sets.first(*number))
        });
        if let Some((number, _)) = same.min_by_key(|(_, it)| it.1.name != instance.name) {
            sets.join(at, number);
        }
    }
}

impl<'n, 'f> Group<'n, 'f> {
    /// Returns the instances of all files.
    pub(super) fn instances(&self) -> impl Iterator<Item = &'n Instance<'f>> {
        self.parts.values().flat_map(|part| part.instances.iter().copied())
    }

    /// Returns whether anything happens when it moves, and remarks on it otherwise.
    fn has_effect(&self, account: &mut Account) -> bool {
        let has_more =
            |it: &Instance<'_>| it.addresses.len() + it.routes.len() + it.actions.len() > 0;
        let mut synced = self.parts.values().flat_map(|part| &part.sync_groups);
        let has_effect = self.instances().any(has_more) || synced.any(|it| !it.actions.is_empty());
        let remark =
            "This instance has no virtual IP, no route and no notify script. It is left out.";
        for instance in self.instances().filter(|_| !has_effect) {
            account.note(instance.place, instance.name, open(remark));
        }
        has_effect
    }
}

/// Returns a name for lifesign that is like `text`.
fn named(text: &str) -> String {
    let is_letter = |letter: char| letter.is_ascii_alphanumeric() || "_.-".contains(letter);
    let name: String =
        text.chars().map(|it| if is_letter(it) { it } else { '-' }).take(60).collect();
    if name.is_empty() { "addresses".to_owned() } else { name }
}
