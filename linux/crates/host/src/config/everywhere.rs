//! `everywhere = true`, and the health checks that name such a service.

use toml::Spanned;

use super::health_check::{Check, Probe};
use super::mistake::Mistakes;
use super::table::{Table, printable};
use super::{Config, Group, Service};

/// Returns whether `service` runs on every node. `earlier` ones do so, or run on the holder.
pub(super) fn read(
    table: &mut Table<'_>,
    group: &Table<'_>,
    service: &Service,
    earlier: (&[Service], &[Service]),
    mistakes: &mut Mistakes,
) -> bool {
    const OWN_GROUP: &str = "give the services that run on every node a group of their own, and \
                             name the last of them in a health check: service = \"GROUP/NAME\"";
    let is_everywhere = table.boolean("everywhere", false, mistakes);
    let (title, hint) = match (is_everywhere, service.replica.is_some()) {
        (false, true) if !earlier.0.is_empty() => {
            ("a promotable service does not wait for those with `everywhere`", OWN_GROUP)
        }
        (false, _) => return false,
        (true, true) => {
            ("a promotable service runs on every node anyway", "leave `everywhere` out")
        }
        _ if service.built_in().is_some() => {
            ("this agent runs only on the holder", "leave `everywhere` out")
        }
        _ if !earlier.1.is_empty() => {
            ("services with `everywhere` come first in their group", "move this one up")
        }
        _ if group.has("with") => ("a group with `with` has no services on every node", OWN_GROUP),
        _ => return true,
    };
    mistakes.add(table.span(), title).hint(hint);
    is_everywhere
}

/// Returns the health checks that the group called `group` has by such `services`.
pub(super) fn checks(group: &str, services: &[Service]) -> Vec<Check> {
    let check = |service: &Service| Check {
        probe: Probe::Service { group: group.to_owned(), name: service.name.clone() },
        interval: Default::default(),
        limit: Default::default(),
        rise: 1,
        fall: 1,
        weight: None,
    };
    services.iter().map(check).collect()
}

/// Notes if a health check of the group `own` names no service that runs on all of its nodes.
pub(super) fn check_name(
    groups: &[Group],
    own: &Group,
    name: &Spanned<String>,
    mistakes: &mut Mistakes,
) {
    let (group, service) = name.get_ref().split_once('/').unwrap_or_default();
    let has_it =
        |it: &&Group| it.name == group && it.everywhere.iter().any(|it| it.name == service);
    let name_shown = printable(name.get_ref());
    match groups.iter().find(has_it) {
        None => {
            mistakes
                .add(name.span(), format!("no service {name_shown} runs on every node"))
                .hint("write \"GROUP/NAME\" of a service with everywhere = true");
        }
        Some(owner) if own.prefer.iter().any(|node| !owner.prefer.contains(node)) => {
            mistakes
                .add(
                    name.span(),
                    format!("{name_shown} does not run on some nodes of {}", own.name),
                )
                .hint(format!("let `prefer` of {} name only nodes of {group}", own.name));
        }
        Some(_) => {}
    }
}

/// Takes out of a node's `file` the services on every node that could be among those which it has
/// `lost` of the guarded ones. The holder runs those until the nodes have `agreed` on the file.
pub(super) fn hold_back(file: &mut Config, agreed: &Config, lost: &[&Service]) {
    let mut held = Vec::new();
    for group in file.groups.iter_mut().filter(|_| !lost.is_empty()) {
        let same = agreed.groups.iter().filter(|old| old.name == group.name);
        let known: Vec<&Service> = same.flat_map(|old| &old.everywhere).collect();
        let is_new = |service: &mut Service| {
            let is_same = |other: &&Service| other.program() == service.program();
            match known.iter().find(|old| old.name == service.name) {
                Some(old) => !is_same(old) && lost.iter().any(is_same),
                None => true,
            }
        };
        let names = group.everywhere.extract_if(.., is_new).map(|service| service.name);
        held.extend(names.map(|name| Probe::Service { group: group.name.clone(), name }));
    }
    for group in &mut file.groups {
        group.ready.retain(|check| !held.contains(&check.probe));
    }
}

#[cfg(test)]
mod tests {
    use crate::config::Config;
    use crate::config::sample::EXAMPLE;

    #[test]
    fn they_come_first_and_run_on_all_nodes_of_the_groups_that_name_them() {
        let good = format!(
            "{EXAMPLE}[[group]]\nname = 'base'\n#\n\
             service = [{{ name = 'one', agent = 'service:one', everywhere = true }}]\n\
             [[group]]\nname = 'top'\naddresses = ['10.9.0.1/24']\n\
             ready = [{{ service = 'base/one' }}]"
        );
        Config::parse("test.toml", &good).unwrap();
        for (from, to) in [
            ("base/one", "base/two"),
            ("\n#\n", "\nprefer = ['alpha']\n"),
            ("\n#\n", "\nwith = 'top'\n"),
            ("#\nservice = [", "guard = 'stop'\nservice = [{ name = 'x', agent = 'lsb:x' }, "),
        ] {
            assert!(Config::parse("test.toml", &good.replace(from, to)).is_err(), "{to}");
        }
    }
}
