//! Settings on which all servers have agreed, on a server that runs with those before.

use lifesign_core::group::GroupId;

use super::{Change, Circumstances, Needs, Waiting};
use crate::config::{Config, Group, Network};

impl Change {
    /// Goes from the settings in force on a server to those on which all have agreed since. Both
    /// have the same numbers.
    #[must_use]
    pub fn agreed(in_force: &Config, next: &Config, here: &Circumstances<'_>) -> Self {
        let Self { settings: own, mut waiting } = Self::new(in_force, next, here);
        waiting.retain(|it| it.needs < Needs::Agreement);
        let mut settings = Config {
            state_dir: own.state_dir,
            control: own.control,
            enforcer: own.enforcer,
            networks: own.networks,
            watchdog: own.watchdog,
            ..next.clone()
        };
        let differs = [
            (settings.networks != next.networks, "networks"),
            (settings.watchdog != next.watchdog, "watchdog"),
        ];
        let needs = Needs::Restart;
        let differing = differs.into_iter().filter(|(differs, _)| *differs);
        waiting.extend(differing.map(|(_, what)| Waiting { what: what.to_owned(), needs }));
        // The last groups may have been removed, and be up all the same.
        let count = here.up.iter().last().map_or(0, |id| id.index() + 1);
        let vacant = Group::vacant(next.timing.longest_promise);
        settings.groups.resize(count.max(next.groups.len()), vacant);
        let groups = settings.groups.iter_mut().zip(&own.groups);
        for (id, (group, own)) in GroupId::all().zip(groups) {
            let is_up = here.up.contains(id);
            if is_up && group.name != own.name {
                // What still stops here answers for nothing any more.
                let (addresses, routes, everywhere) = Default::default();
                *group = Group { addresses, routes, everywhere, ..own.clone() };
            } else if is_up {
                group.services.clone_from(&own.services);
                group.addresses_last = own.addresses_last;
            }
        }
        Self { settings, waiting }
    }
}

/// Returns what of a change a running daemon cannot take up, if there is anything.
#[must_use]
pub fn needs_stop(in_force: &Config, next: &Config) -> Option<String> {
    let agreement = |networks: &[Network]| {
        let mut text = String::new();
        networks.iter().for_each(|network| network.write(&mut text));
        text
    };
    if in_force.cluster != next.cluster {
        return Some("the name of the cluster".to_owned());
    }
    if agreement(&in_force.networks) != agreement(&next.networks) {
        return Some("networks".to_owned());
    }
    if in_force.watchdog.as_ref().map(|it| (it.timeout, it.reset_limit, it.required))
        != next.watchdog.as_ref().map(|it| (it.timeout, it.reset_limit, it.required))
    {
        return Some("the watchdog".to_owned());
    }
    // A group may come or go behind the last one of the other settings.
    let [before, after] = [in_force, next].map(|settings| settings.clone().with_room());
    let mut groups = before.groups.iter().zip(&after.groups);
    let is_tied = |(own, new): &(&Group, &Group)| {
        let on = |group: &Group| {
            group.addresses.iter().filter_map(|it| in_force.network_of(it.ip)).next().is_some()
        };
        let is_same = own.name == new.name
            && own.mac == new.mac
            && in_force.has_same_addresses(own, next, new);
        !is_same && (own.mac.is_some() || new.mac.is_some() || on(own) || on(new))
    };
    let (own, new) = groups.find(is_tied)?;
    let name = if own.name.is_empty() { &new.name } else { &own.name };
    Some(format!("the virtual IPs of group {name}, which has a MAC address or several interfaces"))
}
