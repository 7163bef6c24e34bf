//! The agents that cannot be promoted, or whose safeguards would do nothing without Pacemaker.

use crate::config::mistake::Mistakes;
use crate::config::model::agent::{Agent, Kind};

/// Agents that keep in Pacemaker's database which replica has all data. Without it they could
/// promote one that has not.
const NEED_PACEMAKER: [&str; 11] = [
    "pgsql",
    "pgsqlms",
    "mysql",
    "mariadb",
    "galera",
    "db2",
    "rabbitmq-server-ha",
    "sg_persist",
    "mpathpersist",
    "SAPHana",
    "SAPHanaController",
];
const KEEPS_STATE: &str = "this agent keeps the state of its replicas in Pacemaker";
const OWN_COMMANDS: &str =
    "write `start`, `stop`, `monitor`, `promote` and `demote` in place of `agent`";

pub(super) fn check_agent(agent: &Agent, mistakes: &mut Mistakes) {
    let (why, hint) = match &agent.kind {
        Kind::Ocf { provider, name } => match (provider.as_str(), name.as_str()) {
            (_, "pgsql" | "pgsqlms") => (KEEPS_STATE, "write agent = \"lifesign:postgres\""),
            ("linbit" | "heartbeat", "drbd") => (
                "this agent bans a stale replica through Pacemaker",
                "write agent = \"lifesign:drbd\"",
            ),
            (_, name) if NEED_PACEMAKER.contains(&name) => (KEEPS_STATE, OWN_COMMANDS),
            _ => return check_parameters(agent, mistakes),
        },
        _ => ("only agents of kind `ocf` have two roles", OWN_COMMANDS),
    };
    let title = format!("{} cannot be promoted", agent.kind);
    mistakes.add(agent.span.clone(), title).label(why).hint(hint);
}

fn check_parameters(agent: &Agent, mistakes: &mut Mistakes) {
    for parameter in agent.parameters.iter().filter(|it| it.name == "wait_last_known_master") {
        if ["yes", "true", "1", "ja", "on"].contains(&&*parameter.value.to_ascii_lowercase()) {
            mistakes
                .add(parameter.span.clone(), "`wait_last_known_master` needs Pacemaker")
                .hint("leave it out: lifesign itself waits for the replica that has the data");
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::config::Config;
    use crate::config::sample::EXAMPLE;

    fn refusal(agent: &str, parameters: &str) -> Option<String> {
        let head = &EXAMPLE[..EXAMPLE.find("start = ").unwrap()];
        let text =
            format!("{head}promotable = true\nagent = '{agent}'\nparameters = {{{parameters}}}\n");
        Config::parse("test.toml", &text).err().map(|mistakes| mistakes.to_string())
    }

    #[test]
    fn a_safeguard_that_would_do_nothing_is_refused_with_the_way_out() {
        for (agent, parameters, part) in [
            ("ocf:linbit:drbd", "", "lifesign:drbd"),
            ("ocf:heartbeat:pgsqlms", "", "lifesign:postgres"),
            ("ocf:heartbeat:rabbitmq-server-ha", "", "in place of `agent`"),
            ("ocf:heartbeat:redis", "wait_last_known_master = 'TRUE'", "leave it out"),
        ] {
            assert!(refusal(agent, parameters).unwrap().contains(part), "{agent}");
        }
        assert_eq!(refusal("ocf:heartbeat:redis", "wait_last_known_master = 'false'"), None);
    }
}
