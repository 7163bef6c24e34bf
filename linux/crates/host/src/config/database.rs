//! A service with a built-in agent for replicated data.

use core::net::IpAddr;

use lifesign_core::node::NodeId;
use toml::Spanned;

use super::members::Members;
use super::mistake::Mistakes;
use super::model::agent::{Agent, Parameter};
use super::model::built_in::{ADDRESS, BuiltIn, parameter};
use super::table::Table;
use super::{Link, Service, replica};
use crate::config::model::command::COMMAND_KEYS;
use crate::config::model::service::Replica;

/// Reads the keys of a service with the agent `database`, but for its parameters.
pub(super) fn read(table: &mut Table<'_>, database: BuiltIn, mistakes: &mut Mistakes) -> Replica {
    let what = format!("a service with {database}");
    let span = table.value("agent").map(Spanned::span).unwrap_or_default();
    for key in COMMAND_KEYS {
        table.refuse(
            key,
            &what,
            "the agent replaces this command: remove one of the two",
            mistakes,
        );
    }
    for key in ["arguments", "check_level", "restarts"] {
        table.refuse(key, &what, "leave it out", mistakes);
    }
    if !table.boolean("promotable", true, mistakes) {
        mistakes.add(span, format!("{database} is always promotable")).hint("leave the key out");
    }
    replica::read_limits(table, mistakes)
}

/// Returns the address at which the other replicas reach the one on a node.
pub(crate) fn address(
    parameters: &[Parameter],
    links: &[Link],
    (node, name): (NodeId, &str),
) -> Option<IpAddr> {
    let given = parameter(parameters, ADDRESS, name).and_then(|text| text.parse().ok());
    given.or_else(|| links.iter().find_map(|link| link.udp()?.address(node)))
}

/// Notes what the agent of `service` has not been told about one of the nodes `prefer`.
pub(super) fn check_nodes(
    group: &Table<'_>,
    service: &Service,
    (members, prefer): (&Members, &[NodeId]),
    mistakes: &mut Mistakes,
) {
    let Some((database, Agent { parameters, .. })) = service.database() else { return };
    let nodes = || members.node_ids().filter(|(id, _)| prefer.contains(id));
    let rules = database.description().parameters;
    for (key, example) in rules.iter().filter_map(|rule| Some((rule.name, rule.required?))) {
        if nodes().any(|(_, name)| parameter(parameters, key, name).is_none()) {
            mistakes
                .add(group.span(), format!("{database} needs the parameter `{key}` on each node"))
                .hint(format!("add `parameters = {{ {key} = {example:?} }}`"));
        }
    }
    if rules.iter().all(|rule| rule.name != ADDRESS) {
        return;
    }
    let mut taken = Vec::new();
    for node @ (_, name) in nodes() {
        let Some(own) = address(parameters, &members.links, node).filter(|it| !taken.contains(it))
        else {
            mistakes
                .add(group.span(), format!("{database} needs an IP address that only {name} has"))
                .hint(format!("write `parameters.address = {{ {name} = \"10.0.0.1\", .. }}`"));
            return;
        };
        taken.push(own);
    }
}

#[cfg(test)]
mod tests {
    use lifesign_core::group::Guard;

    use super::*;
    use crate::config::Config;
    use crate::config::sample::EXAMPLE;

    const MORE: &str = "[[group.service]]\nname = 'more'\nagent = 'lsb:more'";
    const READERS: &str = "[[group]]\nname = 'read'\naddresses = ['10.77.0.223/24']\n\
                           avoid = ['db']\n[[group.ready]]\nreplica = 'db'\n";

    fn read(cluster: &str, group: &str, keys: &str) -> Result<Config, String> {
        let text = format!(
            "{cluster}[[group]]\nname = 'db'\naddresses = ['10.77.0.222/24@eth0']\n{group}\n\
             [[group.service]]\nname = 'db'\nagent = 'lifesign:postgres'\n{keys}"
        );
        Config::parse("test.toml", &text).map_err(|all| all.summary())
    }

    #[test]
    fn an_address_comes_from_the_link_unless_it_is_given() {
        let keys = "promotable = true\nsecrets = { A = '/a' }\nparameters.address.beta = 'fd00::2'";
        let settings = read(EXAMPLE, "", keys).unwrap();
        let group = settings.groups.last().unwrap();
        let (database, Agent { parameters, .. }) = group.promotable().unwrap().database().unwrap();
        assert_eq!((database, group.guard), (BuiltIn::Postgres, Guard::Stop));
        let of = |node| address(parameters, &settings.links, node).unwrap().to_string();
        assert_eq!(
            settings.members().take(2).map(of).collect::<Vec<_>>(),
            ["10.77.0.1", "fd00::2"]
        );
    }

    #[test]
    fn a_mistake_is_one_clear_line() {
        let pair = "version = 1\ncluster = 'a'\nkey_file = '/key'\n[[node]]\nname = 'a'\n\
                    [[node]]\nname = 'b'\n[[link]]\nname = 'l'\n";
        let ether = format!("{pair}kind = 'ether'\nadapter = 'eth0'\n");
        let serial = format!("{pair}kind = 'serial'\ndevice = '/dev/ttyS0'\n");
        for (cluster, group, keys, part) in [
            (EXAMPLE, "guard = 'address'", MORE, "could be promoted twice"),
            (EXAMPLE, "remote = ['alpha', 'beta']", "", "names all nodes"),
            (EXAMPLE, "remote = ['delta']", "", "no node \"delta\""),
            (EXAMPLE, "prefer = ['alpha']\nremote = ['beta']", "", "may not hold"),
            (EXAMPLE, "avoid = ['db']", "", "this group itself"),
            (EXAMPLE, "[[group.ready]]\nreplica = 'www'", "", "no replicated data"),
            (EXAMPLE, "prefer = ['beta']", READERS, "no replica on some nodes"),
            (EXAMPLE, "avoid = ['read']", READERS, "each other's placement"),
            (EXAMPLE, "", &format!("{READERS}rise = 3"), "`rise` does not belong"),
            (EXAMPLE, "", &format!("{READERS}max_lag = '10ms'"), "`max_lag` cannot be"),
            (EXAMPLE, "", "promotable = false", "is always promotable"),
            (EXAMPLE, "", "score = ['/a']", "`score` does not belong"),
            (EXAMPLE, "", "parameters.clustre = 'a'", "unknown parameter `clustre`"),
            (EXAMPLE, "", "parameters.cluster = '../a'", "`cluster`"),
            (EXAMPLE, "", "parameters.address = '10.0.0.1'", "that only beta has"),
            (&ether, "", "", "needs an IP address"),
            (&serial, "", "", "not serial"),
        ] {
            let said = read(cluster, group, keys).unwrap_err();
            assert!(said.contains(part) && !said.contains('\n'), "{keys}: {said}");
        }
    }
}
