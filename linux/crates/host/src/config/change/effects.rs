//! What a change means to clients.

use super::moves::{only_in, replaced_witnesses, restarted_groups};
use crate::config::Config;
use crate::config::Group;

/// Returns what the next settings change for clients, in sentences.
#[must_use]
pub fn effects(in_force: &Config, next: &Config) -> Vec<String> {
    let mut effects = Vec::new();
    let names = |settings: &Config| -> Vec<String> {
        settings.members().map(|(_, name)| name.to_owned()).collect()
    };
    let (old, new) = (names(in_force), names(next));
    let others = |these: &[String], those: &[String]| -> Vec<String> {
        these.iter().filter(|name| !those.contains(name)).cloned().collect()
    };
    let (gone, come) = (others(&old, &new), others(&new, &old));
    effects.extend(come.iter().map(|name| format!("{name} becomes a member")));
    effects.extend(gone.iter().map(|name| format!("{name} is no longer a member")));
    for (_, group) in next.groups() {
        let name = &group.name;
        let own = in_force.groups().map(|(_, own)| own).find(|own| own.name == *name);
        effects.extend(own.is_none().then(|| format!("{name} is new")));
        let had = |group, address| next.stays_in(address, in_force, group);
        let has = |group, address| in_force.stays_in(address, next, group);
        for address in
            group.addresses.iter().filter(|address| own.is_none_or(|own| !had(own, address)))
        {
            let before = in_force.groups().find(|(_, other)| had(other, address));
            effects.push(match before {
                Some((_, other)) => format!(
                    "{name}: {} comes from {}, and is silent for a moment",
                    address.ip, other.name
                ),
                None if own.is_none() => continue,
                None => format!("{name}: {} is new", address.ip),
            });
        }
        for address in
            own.iter().flat_map(|own| &own.addresses).filter(|address| !has(group, address))
        {
            if !next.groups().any(|(_, other)| has(other, address)) {
                effects.push(format!("{name}: {} ends", address.ip));
            }
        }
    }
    let ended = in_force.groups().filter(|(_, own)| next.group(&own.name).is_none());
    effects.extend(ended.map(|(_, own)| format!("{} ends", own.name)));
    let place = if next.quorum_disk().is_some() { "a disk" } else { "another host" };
    let moved = replaced_witnesses(in_force, next).iter().map(|it| next.name_of(it));
    effects.extend(moved.map(|name| format!("{name} moves to {place}")));
    effects.extend(service_effects(in_force, next));
    effects.extend(everywhere_effects(in_force, next));
    effects.extend(route_effects(in_force, next));
    effects
}

fn everywhere_effects(in_force: &Config, next: &Config) -> Vec<String> {
    let mut effects = Vec::new();
    for (_, new) in next.groups() {
        let Some(old) = in_force.groups.iter().find(|it| it.name == new.name) else { continue };
        let pairs = old.everywhere.iter().zip(&new.everywhere);
        let kept =
            pairs.take_while(|it| it.0.name == it.1.name && it.0.program() == it.1.program());
        let kept = kept.count();
        for (group, what) in [(old, "stops on all nodes, after what needs it"), (new, "starts")] {
            let changed = group.everywhere.iter().skip(kept);
            effects.extend(changed.map(|it| format!("{}: service {} {what}", new.name, it.name)));
        }
    }
    effects
}

fn route_effects(in_force: &Config, next: &Config) -> Vec<String> {
    let mut effects = Vec::new();
    for (these, those, what) in [(next, in_force, "is new"), (in_force, next, "ends")] {
        for (_, group) in these.groups() {
            let same = those.groups.iter().filter(|other| other.name == group.name);
            let known: Vec<_> = same.flat_map(Group::entries).collect();
            let other = group.entries().filter(|entry| !known.contains(entry));
            effects.extend(other.map(|entry| format!("{}: {entry} {what}", group.name)));
        }
    }
    effects
}

fn service_effects(in_force: &Config, next: &Config) -> Vec<String> {
    let restarted = restarted_groups(in_force, next);
    let restarts = in_force.groups().filter(|(id, _)| restarted.contains(*id));
    let mut effects: Vec<String> = restarts
        .map(|(_, it)| format!("{} stops, with its virtual IPs, and starts again", it.name))
        .collect();
    for (these, those, what) in [(in_force, next, "leaves"), (next, in_force, "comes")] {
        for (group, service) in only_in(these, those) {
            let Some(id) = those.group(&group.name) else { continue };
            let when = if restarted.contains(id) { "" } else { " at the group's next start" };
            effects.push(format!("{}: service {} {what}{when}", group.name, service.name));
        }
    }
    effects
}
