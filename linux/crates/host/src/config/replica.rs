//! The keys of a service that runs on every server and is promoted where its group is.

mod refused;

use std::mem::replace;

use lifesign_core::node::{NodeId, NodeSet};
use toml::Spanned;

use super::command::read_command;
use super::members::Members;
use super::mistake::Mistakes;
use super::model::agent::{Agent, Convention};
use super::model::built_in::BuiltIn;
use super::table::Table;
use super::{Service, database, value};
use crate::config::model::command::Command;
use crate::config::model::service::Replica;

/// What an agent does by itself.
const COMMANDS: [&str; 3] = ["promote", "demote", "follow"];

/// What a promotable service can have with or without an agent.
const OPTIONAL: [&str; 7] =
    ["score", "min_score", "copy", "wait_for", "caught_up", "follow_limit", "lag_limit"];

/// Makes `service`, which has been read from `table`, a promotable one if the table says so.
pub(super) fn read(
    table: &mut Table<'_>,
    agent: Option<&Agent>,
    service: &mut Service,
    mistakes: &mut Mistakes,
) {
    if !table.boolean("promotable", false, mistakes) {
        for key in COMMANDS.into_iter().chain(OPTIONAL) {
            let what = "a service that runs on one node";
            table.refuse(key, what, "add `promotable = true`", mistakes);
        }
        return;
    }
    let hint = "leave it out: when this replica fails, another one is promoted";
    table.refuse("restarts", "a promotable service", hint, mistakes);
    let mut replica = read_limits(table, mistakes);
    replica.score = read_command(table, "score", mistakes);
    replica.min_score = read_min_score(table, replica.score.as_ref(), mistakes);
    if table.has("agent") {
        for key in COMMANDS {
            let hint = "the agent replaces this command: remove one of the two";
            table.refuse(key, "a service with an `agent`", hint, mistakes);
        }
    } else {
        for key in ["promote", "demote", "monitor"].into_iter().filter(|key| !table.has(key)) {
            table.missing(key, "[\"/usr/local/sbin/db\", \"..\"]", mistakes);
        }
        let [promote, demote, follow] = COMMANDS.map(|key| read_command(table, key, mistakes));
        replica.start = replace(&mut service.start, promote.unwrap_or_default());
        replica.stop = replace(&mut service.stop, demote.unwrap_or_default());
        replica.follow = follow;
    }
    if let Some(agent) = agent {
        refused::check_agent(agent, mistakes);
    }
    service.convention = Convention::Ocf;
    service.restarts = 0;
    if table.has("wait_for") {
        for key in ["caught_up", "copy"].into_iter().filter(|key| !table.has(key)) {
            table.missing(key, "[\"/usr/local/sbin/db\", \"..\"]", mistakes);
        }
    }
    [replica.copy, replica.wait_for, replica.caught_up] =
        ["copy", "wait_for", "caught_up"].map(|key| read_command(table, key, mistakes));
    service.replica = Some(replica);
}

fn read_min_score(table: &mut Table<'_>, score: Option<&Command>, mistakes: &mut Mistakes) -> u64 {
    let Some(least) = table.integer("min_score", 0..=i64::MAX.cast_unsigned(), mistakes) else {
        // Up to 0.2.0, this word of Redis stood for the key.
        return score.iter().flat_map(|it| &it.words).any(|it| it.contains("repl_offset")).into();
    };
    if *least.get_ref() > 0 && !table.has("score") {
        mistakes
            .add(least.span(), "without `score`, no replica reaches `min_score`")
            .hint("add `score`, or leave this key out");
    }
    least.into_inner()
}

/// Returns a replica with the limits of `table`, and no commands yet.
pub(super) fn read_limits(table: &mut Table<'_>, mistakes: &mut Mistakes) -> Replica {
    let [follow, lag] = ["follow_limit", "lag_limit"]
        .map(|key| table.parsed(key, mistakes, value::span).map(Spanned::into_inner));
    let default = Replica::default();
    Replica { follow_limit: follow, lag_limit: lag.unwrap_or(default.lag_limit), ..default }
}

/// Checks a group against its promotable service, and returns the nodes of its second site.
pub(super) fn read_group(
    group: &mut Table<'_>,
    services: &[Service],
    (members, prefer): (&Members, &[NodeId]),
    mistakes: &mut Mistakes,
) -> NodeSet {
    check_group(group, services, (members, prefer), mistakes);
    let Some(names) = group.texts("remote", mistakes) else { return NodeSet::EMPTY };
    let remote: NodeSet =
        names.get_ref().iter().filter_map(|name| members.node(name, mistakes)).collect();
    let (first, prefer) = (services.first(), prefer.iter().copied().collect::<NodeSet>());
    let is_measured = first.is_some_and(|it| {
        it.database().is_some()
            || it.replica.iter().any(|it| it.score.is_some() || it.caught_up.is_some())
    });
    let (what, hint) = if !is_measured {
        ("needs a promotable service whose lag is measured", "add one, or leave this key out")
    } else if first.and_then(Service::database).is_some_and(|it| it.0 == BuiltIn::Drbd) {
        ("does not work with DRBD, which is always synchronous", "leave this key out")
    } else if !prefer.covers(remote) {
        ("names a node that may not hold the group", "add that node to `prefer`")
    } else if remote == prefer {
        ("names all nodes of the group", "name only those of the second site")
    } else {
        return remote;
    };
    mistakes.add(names.span(), format!("`remote` {what}")).hint(hint);
    NodeSet::EMPTY
}

/// Notes if a group cannot have the promotable ones among its `services`.
fn check_group(
    group: &Table<'_>,
    services: &[Service],
    (members, prefer): (&Members, &[NodeId]),
    mistakes: &mut Mistakes,
) {
    let mut all = services.iter().enumerate();
    let Some((at, service)) = all.rfind(|(_, service)| service.replica.is_some()) else { return };
    let is_built_in = service.database().is_some();
    let keeps_data = is_built_in || service.replica.iter().any(|it| it.wait_for.is_some());
    // An old primary acknowledges no commit that the new one lacks, and no other service runs.
    let needs_no_stop = services.len() == 1
        && service.database().is_some_and(|(agent, _)| agent == BuiltIn::Postgres);
    let (what, hint) = if at > 0 {
        ("is not the first of its group", "put it first, or into a group of its own")
    } else if group.has("with") {
        ("is in a group with `with`", "let the other group follow this group")
    } else if keeps_data && !needs_no_stop && group.peek("guard") == Some("address") {
        ("could be promoted twice with guard = \"address\"", "write guard = \"stop\" or \"fence\"")
    } else if keeps_data && prefer.len() > 1 && members.links.iter().all(|it| it.serial().is_some())
    {
        ("needs a link that is not serial", "add a `[[link]]` on the network that carries the data")
    } else if !group.has("guard") && !is_built_in {
        let hint = "write guard = \"fence\" or \"stop\"; \"address\" only if two promoted \
                    replicas do no harm";
        ("is in a group without `guard`", hint)
    } else {
        return database::check_nodes(group, service, (members, prefer), mistakes);
    };
    mistakes
        .add(group.span(), format!("the promotable service {} {what}", service.name))
        .hint(hint);
}

#[cfg(test)]
mod tests {
    use crate::config::sample::EXAMPLE;
    use crate::config::{Config, Group};

    const GUARD: &str = "guard = \"stop\"";
    const OWN: &str = "promotable = true\nstart = [\"/up\"]\nstop = [\"/down\"]\n\
        monitor = [\"/role\"]\npromote = [\"/promote\"]\ndemote = [\"/demote\"]\n";
    const REDIS: &str = "promotable = true\nagent = \"ocf:heartbeat:redis\"\n";

    fn read(group: &str, keys: &str) -> Result<Group, String> {
        let text = format!(
            "{EXAMPLE}[[group]]\nname = \"db\"\naddresses = [\"10.77.0.222/24\"]\n{group}\n\
             [[group.service]]\nname = \"db\"\n{keys}"
        );
        let mut settings = Config::parse("test.toml", &text).map_err(|all| all.summary())?;
        Ok(settings.groups.pop().unwrap())
    }

    #[test]
    fn the_group_promotes_and_demotes_what_runs_anyway() {
        for (keys, expected) in [
            (OWN, ["/promote", "/demote", "/up", "/down"]),
            (REDIS, ["promote", "demote", "start", "stop"]),
        ] {
            let service = read(GUARD, keys).unwrap().services.remove(0);
            let replica = service.replica.unwrap();
            let commands = [service.start, service.stop, replica.start, replica.stop];
            assert_eq!(commands.map(|mut it| it.words.pop().unwrap()), expected);
        }
    }

    #[test]
    fn what_follows_a_primary_has_data_under_any_guard() {
        let has_data = |keys: &str| read("guard = \"address\"", keys).unwrap().has_data();
        assert!(has_data(REDIS) && has_data(&format!("{OWN}follow = [\"/a\"]")));
        assert!(!has_data(OWN) && !has_data(&REDIS.replace("redis", "conntrackd")));
        assert!(read(GUARD, OWN).unwrap().has_data());
    }

    #[test]
    fn a_mistake_is_one_clear_line() {
        let second = format!("agent = \"lsb:a\"\n[[group.service]]\nname = \"b\"\n{REDIS}");
        for (group, keys, part) in [
            ("", REDIS, "without `guard`"),
            ("with = \"www\"", REDIS, "with `with`"),
            (GUARD, &second, "is not the first"),
            (GUARD, &OWN.replace("true", "false"), "`promote` does not belong"),
            (GUARD, &OWN.replace("monitor", "score"), "`monitor`"),
            (GUARD, &format!("{REDIS}restarts = 1"), "`restarts` does not belong"),
            (GUARD, &format!("{REDIS}follow = [\"/a\"]"), "`follow` does not belong"),
            (GUARD, &REDIS.replace("redis", "pgsql"), "cannot be promoted"),
            (GUARD, &REDIS.replace("ocf:heartbeat", "systemd"), "cannot be promoted"),
        ] {
            let said = read(group, keys).unwrap_err();
            assert!(said.contains(part) && !said.contains('\n'), "{keys}: {said}");
        }
    }

    #[test]
    fn min_score_counts_and_else_the_word_of_redis() {
        let script = "score = ['/position']\n";
        let inline = "score = ['/bin/sh', '-c', 'redis-cli info | grep master_repl_offset']\n";
        for (score, key, least) in [
            (script, "", 0),
            (script, "min_score = 1", 1),
            (inline, "", 1),
            (inline, "min_score = 0", 0),
        ] {
            let service = read(GUARD, &format!("{REDIS}{score}{key}")).unwrap().services.remove(0);
            assert_eq!(service.replica.unwrap().min_score, least, "{score}{key}");
        }
        let said = read(GUARD, &format!("{REDIS}min_score = 1")).unwrap_err();
        assert!(said.contains("`score`") && !said.contains('\n'), "{said}");
    }
}
