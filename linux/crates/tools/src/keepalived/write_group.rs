//! Writes one group, with what each server's file says of it.

use lifesign_host::config::routing::Candidates;
use lifesign_net::virtual_ip::is_link_local;

use super::address::Address;
use super::check::Check;
use super::election::{self, Candidate};
use super::groups::Group;
use super::instance::Instance;
use super::notify::Action;
use super::route::Routing;
use super::write::Cluster;
use crate::import::account::{Account, OPEN, open, settled};
use crate::import::output::Output;
use crate::import::text::{Text, listed, quoted};
use crate::linux_ha::surroundings::Network;

type Holders<'h, 'c, 'f> = [Candidate<'h, 'c, 'f>];

/// A virtual IP as each file has it, with its interface there.
type Copies<'c, 'f> = Vec<(&'c Address<'f>, Option<&'f str>)>;

impl<'c, 'f> Cluster<'c, 'f> {
    pub(super) fn write_group(
        &self,
        output: &mut Output,
        group: &Group<'c, 'f>,
        candidates: &mut Candidates,
        account: &mut Account,
    ) {
        let holders = self.holders(group);
        let Some(first) = holders.first() else { return };
        let text = output.from(first.part.lead.place);
        text.table("[[group]]");
        let places = group.instances().map(|it| format!("{} ({})", it.name, it.place));
        text.remark(&places.collect::<Vec<_>>().join(", "));
        text.key("name", &quoted(&group.name));
        let has_addresses = self.write_addresses(output, group, account);
        let text = output.from(first.part.lead.place);
        let routes = |it: &Candidate<'_, 'c, 'f>| {
            it.part.instances.iter().flat_map(|it| &it.routes).collect()
        };
        let routing = Routing(holders.iter().map(|it| (it.name, routes(it))).collect());
        let is_native = has_addresses && routing.write_keys(text, candidates);
        if holders.len() < self.servers.len() {
            text.remark(&format!("{OPEN} only the files of these nodes have this instance."));
        }
        election::write(text, &holders, account);
        let checks = merged(&holders, |it| it.part.checks(), |one, other| one.is_like(other));
        write_rules(text, &checks, has_addresses);
        for (check, nodes) in &checks {
            let text = output.from(check.place);
            text.table("[[group.ready]]");
            text.remark(&check.place.to_string());
            check.write(text, nodes.as_deref());
        }
        let text = output.from(first.part.lead.place);
        self.write_balancer_check(text);
        if !is_native {
            routing.write_service(text, account);
        }
        if !has_addresses && routing.0.iter().all(|(_, routes)| routes.is_empty()) {
            write_placeholder(text);
        }
        write_actions(output, &holders, account);
    }

    /// Returns the servers that can hold a group. One without a file is taken to be like the first.
    fn holders<'h>(&'h self, group: &'h Group<'c, 'f>) -> Vec<Candidate<'h, 'c, 'f>> {
        let holders = self.servers.iter().filter_map(|server| {
            let part = server
                .file
                .map_or_else(|| group.parts.values().next(), |at| group.parts.get(&at))?;
            Some(Candidate { name: &server.name, part, is_known: server.file.is_some() })
        });
        holders.collect()
    }

    /// Writes `addresses` and `mac`, and returns whether the group has addresses.
    fn write_addresses(
        &self,
        output: &mut Output,
        group: &Group<'c, 'f>,
        account: &mut Account,
    ) -> bool {
        let all = copies(group);
        let Some(first) = all.first().and_then(|it| it.first()) else { return false };
        let mut written = Vec::new();
        for copies in &all {
            let (address, interface) = copies[0];
            if copies.len() < group.parts.len() {
                let remark =
                    "Not all files have this virtual IP. Here every holder of its group has.";
                account.note(address.place, &address.ip.to_string(), open(remark));
            }
            for (other, _) in copies.iter().filter(|it| it.0.prefix != address.prefix) {
                let remark =
                    "An earlier file has another prefix for this virtual IP, which counts.";
                account.note(other.place, &other.ip.to_string(), open(remark));
            }
            written.push(match interface.filter(|_| copies.iter().all(|it| it.1 == interface)) {
                Some(name) => format!("{}/{}@{name}", address.ip, address.prefix),
                None => format!("{}/{}", address.ip, self.subnet_prefix(address, account)),
            });
        }
        let text = output.from(first.0.place);
        text.remark("Beside an address of the node, `ip` shows these without their prefix.");
        text.key("addresses", &listed(&written));
        let is_on_one = all.iter().all(|copies| copies[0].1 == first.1);
        let vmacs: Vec<_> = group.instances().filter_map(|it| it.vmac).collect();
        let remark = match is_on_one {
            true => {
                settled("The group has another MAC address and interface name than keepalived's.")
            }
            false => open("One MAC address cannot be on several interfaces: the group has none."),
        };
        vmacs.iter().for_each(|place| account.note(place, "use_vmac", remark));
        if is_on_one && !vmacs.is_empty() {
            text.key("mac", &quoted("auto"));
        }
        true
    }

    /// Returns the prefix of an address for which each server finds the interface by its subnet.
    fn subnet_prefix(&self, address: &Address<'_>, account: &mut Account) -> u8 {
        let (alone, usual) = if address.ip.is_ipv4() { (32, 24) } else { (128, 64) };
        let has_it = |it: &Network| it.contains(address.ip) && (1..alone).contains(&it.prefix);
        let known = || self.surroundings.networks().into_iter().find(has_it).map(|it| it.prefix);
        let prefix = Some(address.prefix).filter(|it| *it != alone).or_else(known).unwrap_or(usual);
        let remark = "GUESS: The files name no interface for this virtual IP, or different ones. \
                      Each node takes the one that is in its subnet, so check the prefix.";
        account.note(address.place, &format!("{}/{prefix}", address.ip), open(remark));
        prefix
    }
}

/// Returns the virtual IPs of a group, each with one copy from each file that has it.
fn copies<'c, 'f>(group: &Group<'c, 'f>) -> Vec<Copies<'c, 'f>> {
    let mut all: Vec<(Copies<'c, 'f>, usize)> = Vec::new();
    for (file, part) in &group.parts {
        let with_interface = |instance: &&'c Instance<'f>| {
            let own = instance.interface;
            instance.addresses.iter().map(move |it| (it, it.interface.or(own)))
        };
        for (address, interface) in part.instances.iter().flat_map(with_interface) {
            let is_same = |(copies, _): &&mut (Copies<'_, '_>, usize)| {
                copies[0].0.ip == address.ip
                    && (!is_link_local(address.ip) || copies[0].1 == interface)
            };
            match all.iter_mut().find(is_same) {
                Some((_, last)) if last == file => {}
                Some((copies, last)) => {
                    copies.push((address, interface));
                    *last = *file;
                }
                None => all.push((vec![(address, interface)], *file)),
            }
        }
    }
    all.into_iter().map(|(copies, _)| copies).collect()
}

/// Returns what the holders have, in the order that it has on each: once what is alike, with the
/// names of its holders unless that is all of them.
fn merged<'h, 'c, 'f, T>(
    holders: &Holders<'h, 'c, 'f>,
    of: impl Fn(&Candidate<'h, 'c, 'f>) -> Vec<T>,
    is_like: impl Fn(&T, &T) -> bool,
) -> Vec<(T, Option<Vec<&'h str>>)> {
    let mut all: Vec<(T, Vec<&str>)> = Vec::new();
    for holder in holders {
        let mut next = 0;
        // More are refused anyway.
        for item in of(holder).into_iter().take(300) {
            match all[next..].iter().position(|(other, _)| is_like(other, &item)) {
                Some(at) => next += at,
                None => all.insert(next, (item, Vec::new())),
            }
            all[next].1.push(holder.name);
            next += 1;
        }
    }
    let some = |names: Vec<&'h str>| (names.len() < holders.len()).then_some(names);
    all.into_iter().map(|(item, names)| (item, some(names))).collect()
}

/// Writes the keys by which a group behaves as an instance does.
fn write_rules<T>(text: &mut Text, checks: &[(&Check<'_>, T)], has_addresses: bool) {
    if !has_addresses {
        text.key("guard", &quoted("stop"));
    }
    if checks.iter().any(|(check, _)| check.weight == 0) {
        text.remark("As with keepalived, nobody holds it while a check fails on every node.");
        text.key("require_ready", "true");
    }
    text.remark("keepalived does not limit how often it moves.");
    text.key("moves", "1000");
}

/// Writes the service that a group needs if only its actions do something.
fn write_placeholder(text: &mut Text) {
    text.table("[[group.service]]");
    text.remark(&format!(
        "{OPEN} as with keepalived, the next node does not wait for the scripts of the last. If \
         they move something that must be on one node only, make them `start` and `stop` here."
    ));
    text.key("name", &quoted("scripts"));
    text.key("start", &listed(&["/bin/true"]));
    text.key("stop", &listed(&["/bin/true"]));
    text.key("stop_timeout", &quoted("1s"));
}

fn write_actions<'f>(output: &mut Output, holders: &Holders<'_, '_, 'f>, account: &mut Account) {
    let of = |holder: &Candidate<'_, '_, 'f>| -> Vec<Action<'f>> {
        let part = holder.part;
        let own = part.instances.iter().flat_map(|instance| {
            instance.actions.iter().map(|it| it.with_priority(part.priority(instance, &[])))
        });
        own.chain(part.sync_groups.iter().flat_map(|it| it.actions.iter().cloned())).collect()
    };
    let is_weighted = holders.iter().any(|it| it.part.checks().iter().any(|it| it.weight != 0));
    for (action, nodes) in merged(holders, of, Action::is_like) {
        if action.priority.is_some() && (is_weighted || holders.iter().any(|it| !it.is_known)) {
            let remark = "The priority that this script is told may differ from keepalived's: \
                          before all weighted checks have run, and on a node without a file.";
            account.note(action.place, "notify", settled(remark));
        }
        let text = output.from(action.place);
        text.table("[[group.action]]");
        text.remark(&action.place.to_string());
        action.write(text, nodes.as_deref());
    }
}
