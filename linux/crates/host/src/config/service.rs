//! `[[group.service]]`.

use lifesign_core::time::Duration;
use toml::Spanned;

use super::command::{self, read_command};
use super::members::{Members, Names};
use super::mistake::Mistakes;
use super::model::agent::{Agent, Kind, Places, instance};
use super::model::built_in::{BuiltIn, LIMITS_MS, Role};
use super::model::ocf;
use super::table::Table;
use super::{
    Service, agent, built_in, created_interface, database, everywhere, replica, reservation, value,
};
use crate::config::model::command::Command;
use crate::config::model::service::LeftOut;

/// The most services of one group.
pub const MOST_SERVICES: usize = 64;
/// Reads the services of a group: those that run on every node, and those of its holder.
pub(super) fn read(
    table: &mut Table<'_>,
    (cluster, group): (&str, &str),
    members: &Members,
    instances: &mut Vec<Spanned<String>>,
    mistakes: &mut Mistakes,
) -> [Vec<Service>; 2] {
    let mut names = Names::new("service of this group");
    let (mut everywhere, mut services) = (Vec::new(), Vec::new());
    let group_table = table;
    for mut table in group_table.tables("service", MOST_SERVICES, mistakes) {
        let name = names.read(&mut table, mistakes);
        let word = table.peek("agent").and_then(|agent| agent.strip_prefix("lifesign:"));
        let built_in = word.and_then(|word| word.parse::<BuiltIn>().ok());
        let limits = built_in.map_or(LIMITS_MS, |it| it.description().limits_ms);
        let mut service = with_limits(name, &mut table, limits, mistakes);
        let agent = match built_in.map(|it| (it, it.description().role)) {
            Some((it, Role::Replica { .. })) => {
                service.replica = Some(database::read(&mut table, it, mistakes));
                service.restarts = 0;
                Some(built_in::read(&mut table, it, members, mistakes))
            }
            Some((it, Role::Fence)) => {
                Some(reservation::read(&mut table, it, (cluster, members), mistakes))
            }
            Some((_, Role::Pointer)) | None => {
                read_programs(&mut table, &mut service, members, mistakes)
            }
        };
        if let Some(agent) = agent {
            let instance = instance(group, &service.name);
            agent::check_instance(&agent, instance, instances, mistakes);
            let places = Places::default();
            if let Some(program) = agent.kind.programs(&places).first() {
                agent.equip(&mut service, group, program, &places);
            }
            service.agent = Some(agent);
        }
        read_secrets(&mut table, &mut service, mistakes);
        service.creates = created_interface::read(&mut table, group_table, &service, mistakes);
        let earlier = (&*everywhere, &*services);
        if everywhere::read(&mut table, group_table, &service, earlier, mistakes) {
            everywhere.push(service);
        } else {
            services.push(service);
        }
        table.finish(mistakes);
    }
    [everywhere, services]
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
    let limits = [
        limit("start_limit", start),
        limit("stop_limit", stop),
        limit("monitor_limit", monitor),
        limit("monitor_interval", interval),
    ];
    Service { left_out, ..Service::new(name, limits) }
}

/// Reads what `service` runs, and returns its agent.
fn read_programs(
    table: &mut Table<'_>,
    service: &mut Service,
    members: &Members,
    mistakes: &mut Mistakes,
) -> Option<Agent> {
    let agent = agent::read(table, service, members, mistakes);
    let [start, stop, monitor] = read_commands(table, mistakes);
    service.start = start.unwrap_or_default();
    service.stop = stop.unwrap_or_default();
    service.monitor = monitor;
    if let Some(number) = table.integer("restarts", 0..=1000, mistakes) {
        service.restarts = u32::try_from(number.into_inner()).unwrap_or(service.restarts);
    }
    service.check_level = agent::read_check_level(table, agent.as_ref(), mistakes);
    replica::read(table, agent.as_ref(), service, mistakes);
    if service.replica.is_some() && !service.verifies_stop {
        let hint = "leave it out: a demotion is always read back";
        table.refuse("verify_stop", "a promotable service", hint, mistakes);
    }
    agent
}

/// Reads the commands of a service: to start, to stop and to ask it. One without an agent must have
/// the first two.
fn read_commands(table: &mut Table<'_>, mistakes: &mut Mistakes) -> [Option<Command>; 3] {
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
    let prefix = match service.agent.as_ref().map(|agent| &agent.kind) {
        Some(Kind::Ocf { .. }) => ocf::PARAMETER,
        Some(Kind::Systemd { .. } | Kind::BuiltIn(_)) if service.database().is_none() => {
            let hint = "leave it out: it would not reach the service";
            return table.refuse("secrets", "a service with such an `agent`", hint, mistakes);
        }
        _ => "",
    };
    let mut secrets = command::read_secrets(table, mistakes);
    secrets.iter_mut().for_each(|secret| secret.name.insert_str(0, prefix));
    service.set_secrets(&secrets);
}
