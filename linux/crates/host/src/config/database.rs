//! A service with a built-in agent for replicated data.

use core::net::IpAddr;

use lifesign_core::node::NodeId;
use toml::Spanned;

use super::members::Members;
use super::mistake::Mistakes;
use super::model::Replica;
use super::model::agent::Convention;
use super::model::database::{ADDRESS, Database, Form, Operation, parameter};
use super::model::replication::{Commands, Replication};
use super::table::{Misfit, Table, parsed_of};
use super::{Link, Service, agent, built_in, replica, value};

/// The keys of all commands of a service. The agent does their work.
pub(super) const COMMANDS: [&str; 10] = [
    "start",
    "stop",
    "monitor",
    "promote",
    "demote",
    "follow",
    "score",
    "copy",
    "wait_for",
    "caught_up",
];

/// Gives `service`, which has been read from `table`, the commands of `database`.
pub(super) fn read(
    table: &mut Table<'_>,
    database: Database,
    service: &mut Service,
    members: &Members,
    mistakes: &mut Mistakes,
) {
    let what = format!("a service with {database}");
    let span = table.value("agent").map(Spanned::span).unwrap_or_default();
    for key in COMMANDS {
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
    let parameters = read_parameters(table, database, members, mistakes);
    let command = |operation| database.command(operation, &parameters);
    service.convention = Convention::Ocf;
    service.restarts = 0;
    service.start = command(Operation::Promote);
    service.stop = command(Operation::Demote);
    service.monitor = Some(command(Operation::Monitor));
    service.replica = Some(Replica {
        start: command(Operation::Start),
        stop: command(Operation::Stop),
        follow: Some(command(Operation::Follow)),
        score: Some(command(Operation::Score)),
    });
    let commands = Commands {
        copy: Some(command(Operation::Copy)),
        wait_for: database.description().is_synchronous.then(|| command(Operation::WaitFor)),
        caught_up: Some(command(Operation::CaughtUp)),
    };
    let limits = replica::read_limits(table, mistakes);
    service.set_replication(&Replication { commands, limits });
}

fn read_parameters(
    table: &mut Table<'_>,
    database: Database,
    members: &Members,
    mistakes: &mut Mistakes,
) -> Vec<String> {
    let forms = database.description().parameters;
    let known: Vec<_> = forms.iter().map(|(name, _)| (*name, true)).collect();
    let parameters =
        built_in::read_parameters(table, (&database.word(), &known), members, mistakes);
    for (name, form) in forms {
        for given in parameters.iter().filter(|it| it.name.split('.').next() == Some(name)) {
            let text = Spanned::new(given.span.clone(), given.value.as_str());
            parsed_of(&text, name, mistakes, |text| check_form(*form, text));
        }
    }
    let mut words: Vec<_> =
        parameters.iter().map(|it| format!("{}={}", it.name, it.value)).collect();
    words.sort_unstable();
    words
}

fn check_form(form: Form, text: &str) -> Result<(), Misfit> {
    match form {
        Form::Address => value::host(text).map(drop),
        Form::Path => value::path(text).map(drop),
        Form::Name if agent::is_file_name(text) => Ok(()),
        Form::Name => {
            Err(Misfit::new("this is not a valid name", "use letters, digits and `_.+-`"))
        }
    }
}

/// Returns the address at which the other replicas reach the one on a node.
pub(crate) fn address(
    parameters: &[String],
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
    let Some((database, parameters)) = service.database() else { return };
    let nodes = || members.node_ids().filter(|(id, _)| prefer.contains(id));
    for (key, example) in database.description().required {
        if nodes().any(|(_, name)| parameter(parameters, key, name).is_none()) {
            mistakes
                .add(group.span(), format!("{database} needs the parameter `{key}` on each node"))
                .hint(format!("add `parameters = {{ {key} = {example:?} }}`"));
        }
    }
    if database.description().parameters.iter().all(|(name, _)| *name != ADDRESS) {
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
    use crate::config::Settings;
    use crate::config::sample::EXAMPLE;

    fn read(cluster: &str, group: &str, keys: &str) -> Result<Settings, String> {
        let text = format!(
            "{cluster}[[group]]\nname = 'db'\naddresses = ['10.77.0.222/24@eth0']\n{group}\n\
             [[group.service]]\nname = 'db'\nagent = 'lifesign:postgres'\n{keys}"
        );
        Settings::parse("test.toml", &text).map_err(|all| all.summary())
    }

    #[test]
    fn an_address_comes_from_the_link_unless_it_is_given() {
        let keys = "promotable = true\nsecrets = { A = '/a' }\nparameters.address.beta = 'fd00::2'";
        let settings = read(EXAMPLE, "", keys).unwrap();
        let group = settings.groups.last().unwrap();
        let (database, parameters) = group.promotable().unwrap().database().unwrap();
        assert_eq!((database, group.guard), (Database::Postgres, Guard::Stop));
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
            (EXAMPLE, "guard = 'address'", "", "could be promoted twice"),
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
