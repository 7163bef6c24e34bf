//! What a change means to clients.

use crate::settings::Settings;

/// Returns what the next settings change for clients, in sentences.
#[must_use]
pub fn effects(in_force: &Settings, next: &Settings) -> Vec<String> {
    let mut effects = Vec::new();
    let names = |settings: &Settings| -> Vec<String> {
        settings.members().map(|(_, name)| name.to_owned()).collect()
    };
    let (old, new) = (names(in_force), names(next));
    let others = |these: &[String], those: &[String]| -> Vec<String> {
        these.iter().filter(|name| !those.contains(name)).cloned().collect()
    };
    let (gone, come) = (others(&old, &new), others(&new, &old));
    effects.extend(come.iter().map(|name| format!("{name} becomes a member")));
    effects.extend(gone.iter().map(|name| format!("{name} is no member any more")));
    for (_, group) in next.groups() {
        let name = &group.name;
        let Some((_, own)) = in_force.groups().find(|(_, own)| own.name == *name) else {
            effects.push(format!("{name} is new"));
            continue;
        };
        let had = |group, address| next.stays_in(address, in_force, group);
        let has = |group, address| in_force.stays_in(address, next, group);
        for address in group.addresses.iter().filter(|address| !had(own, address)) {
            let before = in_force.groups().find(|(_, other)| had(other, address));
            effects.push(match before {
                Some((_, other)) => format!(
                    "{name}: {} comes from {}, and is silent for a moment",
                    address.ip, other.name
                ),
                None => format!("{name}: {} is new", address.ip),
            });
        }
        for address in own.addresses.iter().filter(|address| !has(group, address)) {
            if !next.groups().any(|(_, other)| has(other, address)) {
                effects.push(format!("{name}: {} ends", address.ip));
            }
        }
    }
    let ended = in_force.groups().filter(|(_, own)| next.group(&own.name).is_none());
    effects.extend(ended.map(|(_, own)| format!("{} ends", own.name)));
    effects
}
