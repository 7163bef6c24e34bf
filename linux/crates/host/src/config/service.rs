//! `[[group.service]]`.

use lifesign_core::time::Duration;
use toml::Spanned;

use super::group::read_command;
use super::invocation::Invocation;
use super::members::{Members, Names};
use super::mistake::Mistakes;
use super::model::LeftOut;
use super::model::agent::{Agent, Convention, Places, instance};
use super::model::database::Database;
use super::model::reservation::AGENT as RESERVATION;
use super::table::Table;
use super::{Service, agent, built_in, database, replica, reservation, value};

/// The most services of one group.
pub(super) const MOST_SERVICES: usize = 64;
/// How often a service is restarted in place.
const RESTARTS: u32 = 2;
/// The defaults of `start_limit`, `stop_limit`, `monitor_limit` and `monitor_interval`.
const LIMITS_MS: [u64; 4] = [10_000, 5000, 5000, 10_000];

/// Reads the services of a group.
pub(super) fn read(
    table: &mut Table<'_>,
    (cluster, group): (&str, &str),
    members: &Members,
    instances: &mut Vec<Spanned<String>>,
    mistakes: &mut Mistakes,
) -> Vec<Service> {
    let mut names = Names::new("service of this group");
    let (mut services, are_early) = (Vec::new(), table.boolean("addresses_last", false, mistakes));
    for mut table in table.tables("service", MOST_SERVICES, mistakes) {
        let name = names.read(&mut table, mistakes);
        let database = table.peek("agent").and_then(Database::named);
        let is_reservation = table.peek("agent") == Some(RESERVATION);
        let usual = if is_reservation { reservation::LIMITS_MS } else { LIMITS_MS };
        let limits = database.map_or(usual, |it| it.description().limits_ms);
        let mut service = with_limits(name, &mut table, limits, mistakes);
        let agent = if let Some(database) = database {
            database::read(&mut table, database, &mut service, members, mistakes);
            None
        } else if is_reservation {
            reservation::read(&mut table, &mut service, (cluster, members), mistakes);
            None
        } else {
            read_programs(&mut table, &mut service, members, mistakes)
        };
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
        // What leads clients to the addresses comes after these in any case.
        service.set_early(are_early && !built_in::is_own(&service));
        services.push(service);
        table.finish(mistakes);
    }
    services
}

/// Returns a service with the limits of `table`, and no commands yet.
fn with_limits(
    name: String,
    table: &mut Table<'_>,
    [start, stop, monitor, interval]: [u64; 4],
    mistakes: &mut Mistakes,
) -> Service {
    let left_out = LeftOut {
        start: !table.has("start_limit"),
        stop: !table.has("stop_limit"),
        monitor: !table.has("monitor_limit"),
    };
    let mut limit = |key, default| {
        let span = table.parsed(key, mistakes, value::span);
        span.map_or_else(|| Duration::from_millis(default), Spanned::into_inner)
    };
    Service {
        name,
        agent: None,
        convention: Convention::Command,
        environment: Vec::new(),
        start: Vec::new(),
        stop: Vec::new(),
        monitor: None,
        start_limit: limit("start_limit", start),
        stop_limit: limit("stop_limit", stop),
        monitor_limit: limit("monitor_limit", monitor),
        left_out,
        monitor_interval: limit("monitor_interval", interval),
        check_level: 0,
        restarts: RESTARTS,
        replica: None,
    }
}

/// Reads what `service` runs, and returns its agent.
fn read_programs(
    table: &mut Table<'_>,
    service: &mut Service,
    members: &Members,
    mistakes: &mut Mistakes,
) -> Option<Agent> {
    let agent = agent::read(table, members, mistakes);
    let [start, stop, monitor] = read_commands(table, mistakes);
    service.start = start.unwrap_or_default();
    service.stop = stop.unwrap_or_default();
    service.monitor = monitor;
    if let Some(number) = table.integer("restarts", 0..=1000, mistakes) {
        service.restarts = u32::try_from(number.into_inner()).unwrap_or(RESTARTS);
    }
    service.check_level = agent::read_check_level(table, agent.as_ref(), mistakes);
    replica::read(table, agent.as_ref(), service, mistakes);
    agent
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
    if table.has("agent") && service.database().is_none() {
        let hint = "use `parameters`, which an `ocf` agent gets in its environment";
        return table.refuse("secrets", "a service with an `agent`", hint, mistakes);
    }
    let invocation = Invocation::read_secrets(table, mistakes);
    for words in service.commands_mut() {
        *words = invocation.join(words);
    }
}
