//! `[[group.service]]`.

use lifesign_core::time::Duration;
use toml::Spanned;

use super::invocation::Invocation;
use super::members::{Members, Names};
use super::mistake::Mistakes;
use super::model::LeftOut;
use super::model::agent::{Convention, Places, instance};
use super::resources::read_command;
use super::table::Table;
use super::{Service, agent, replica, value};

/// The most services of one group.
pub(super) const MOST_SERVICES: usize = 64;
/// How often a service is restarted in place.
const RESTARTS: u32 = 2;

/// Reads the services of a group.
pub(super) fn read(
    table: &mut Table<'_>,
    group: &str,
    members: &Members,
    instances: &mut Vec<Spanned<String>>,
    mistakes: &mut Mistakes,
) -> Vec<Service> {
    let mut names = Names::new("service of this group");
    let mut services = Vec::new();
    for mut table in table.tables("service", MOST_SERVICES, mistakes) {
        let name = names.read(&mut table, mistakes);
        let agent = agent::read(&mut table, members, mistakes);
        let [start, stop, monitor] = read_commands(&mut table, mistakes);
        let restarts = table.integer("restarts", 0..=1000, mistakes);
        let restarts = restarts
            .map_or(RESTARTS, |number| u32::try_from(number.into_inner()).unwrap_or(RESTARTS));
        let left_out = LeftOut {
            start: !table.has("start_limit"),
            stop: !table.has("stop_limit"),
            monitor: !table.has("monitor_limit"),
        };
        let mut limit = |key, default| {
            let span = table.parsed(key, mistakes, value::span);
            span.map_or_else(|| Duration::from_millis(default), Spanned::into_inner)
        };
        let mut service = Service {
            name,
            agent: None,
            convention: Convention::Command,
            environment: Vec::new(),
            start: start.unwrap_or_default(),
            stop: stop.unwrap_or_default(),
            monitor,
            start_limit: limit("start_limit", 10_000),
            stop_limit: limit("stop_limit", 5000),
            monitor_limit: limit("monitor_limit", 5000),
            left_out,
            monitor_interval: limit("monitor_interval", 10_000),
            check_level: agent::read_check_level(&mut table, agent.as_ref(), mistakes),
            restarts,
            replica: None,
        };
        replica::read(&mut table, agent.as_ref(), &mut service, mistakes);
        read_secrets(&mut table, &mut service, mistakes);
        if let Some(agent) = agent {
            let instance = instance(group, &service.name);
            agent::check_instance(&agent, instance, instances, mistakes);
            let places = Places::default();
            if let Some(program) = agent.kind.programs(&places).first() {
                agent.equip(&mut service, group, program, &places);
            }
            service.agent = Some(agent);
        }
        services.push(service);
        table.finish(mistakes);
    }
    services
}

/// Reads the commands of a service: to start, to stop and to ask it. One without an agent must have
/// the first two.
fn read_commands(table: &mut Table<'_>, mistakes: &mut Mistakes) -> [Option<Vec<String>>; 3] {
    if table.has("agent") {
        return [None, None, None];
    }
    let [has_start, has_stop] = ["start", "stop"].map(|key| table.has(key));
    if !has_start && !has_stop {
        mistakes
            .add(table.span(), "this service has neither commands nor an agent")
            .hint("add `start` and `stop`, or `agent = \"systemd:nginx.service\"`");
    } else if let Some((key, _)) =
        [("start", has_start), ("stop", has_stop)].iter().find(|(_, is_there)| !is_there)
    {
        table.missing(key, "[\"/usr/sbin/service\", \"..\"]", mistakes);
    }
    ["start", "stop", "monitor"].map(|key| read_command(table, key, mistakes))
}

/// Gives the `secrets` of a service to each of its commands.
fn read_secrets(table: &mut Table<'_>, service: &mut Service, mistakes: &mut Mistakes) {
    if table.has("agent") {
        let hint = "use `parameters`, which an `ocf` agent gets in its environment";
        return table.refuse("secrets", "a service with an `agent`", hint, mistakes);
    }
    let invocation = Invocation::read_secrets(table, mistakes);
    for words in service.commands_mut() {
        *words = invocation.join(words);
    }
}
