//! What the node has to know of the settings.

use std::path::Path;

use crate::config::action::Action;
use crate::config::hazard::unguarded_service;
use crate::config::health_check::{Check, Probe};
use crate::config::model::fence::KindExt;
use crate::config::model::service::floor_name;
use crate::config::{Config, Group, Service};
use crate::process::agent::built_in::route::RoutePlan;
use crate::process::agent::convention::Convention;
use crate::process::agent::fence::means_against;
use lifesign_core::group::Failback;
use lifesign_core::node::NodeId;
use lifesign_core::time::Duration;
use lifesign_net::link::serial::line_time;
use lifesign_node::config::{
    ActionConfig, CheckConfig, Config as NodeConfig, DongleConfig, FenceConfig, Fingerprint,
    GroupConfig, ReplicaConfig, ServiceConfig, Site,
};
use lifesign_node::failures::Budget;
use lifesign_node::service::Probes;
use serde::Serialize;
use sha2::{Digest, Sha256};

/// How long something that failed waits until it is tried again.
pub const RETRY: Duration = Duration::from_millis(500);

/// How long the command of a check may take to end once its time is over.
pub const CHECK_GRACE: Duration = Duration::from_millis(100);
/// How long the answer of a check may be on its way beyond that.
const CHECK_SLACK: Duration = Duration::from_millis(1000);
/// What a step of a reset takes on a line at most, in bytes.
const STEP_LEN: usize = 100;
/// The least time between two steps of a reset.
const LEAST_STEP_INTERVAL: Duration = Duration::from_millis(50);

/// How many frames the notes on one replica take.
const FRAMES_PER_REPLICA: u64 = 3;
/// How often lag is measured, unless `lag_limit` is short.
const LONGEST_PROBE: Duration = Duration::from_millis(1000);

/// Returns the configuration of the node `me`; it `has_file` unless the settings were made of
/// other files. `disk` is the path of its quorum disk.
pub fn config(settings: &Config, me: NodeId, has_file: bool, disk: Option<&Path>) -> NodeConfig {
    let fence = |(server, node): (NodeId, &crate::config::Node)| {
        let mut config = FenceConfig::default();
        config.fingerprint = fingerprint(&node.fence);
        config.devices = means_against(settings, server);
        let storage = (0..).zip(&node.fence).filter(|(_, fence)| fence.kind.is_storage());
        config.storage = storage.map(|(at, _)| at).collect();
        config
    };
    let dongles = settings.links().filter_map(|(id, link)| {
        let serial = link.serial().filter(|serial| !serial.resets.is_empty())?;
        // A step is not repeated before its answer can be there.
        let way = line_time(STEP_LEN, serial.speed).times(4);
        let interval = settings.timing.heartbeat.times(2).max(way).max(LEAST_STEP_INTERVAL);
        Some(DongleConfig::new(id, serial.resets, interval))
    });
    let own_name = settings.name_of(me);
    let later = settings.members().filter(|(_, name)| own_name.as_str() < *name);
    let mut config = NodeConfig::default();
    let note_interval = note_interval(settings);
    let groups = settings.groups_in_use().iter();
    let group = |it| group(it, (settings, &own_name), replica(it, note_interval));
    config.groups = groups.map(group).collect();
    config.retry = RETRY;
    config.granularity = settings.timing.heartbeat;
    config.requires_watchdog = settings.watchdog.as_ref().is_some_and(|it| it.required);
    config.fences = NodeId::all().zip(&settings.nodes).map(fence).collect();
    config.dongles = dongles.collect();
    config.outranked = later.map(|(server, _)| server).collect();
    config.quorum_disk = settings.quorum_disk().map(|_| fingerprint(&disk));
    config.has_file = has_file;
    config.set_fence_delay(settings.fence_delay);
    config
}

/// Returns what stands for a part of the settings.
pub fn fingerprint(part: &impl Serialize) -> Fingerprint {
    // Settings always have a form.
    let hash = Sha256::digest(postcard::to_extend(part, Vec::new()).unwrap_or_default());
    u64::from_le_bytes(std::array::from_fn(|at| hash[at])).into()
}

/// Returns how often each replica can be heard of. On serial links, notes take turns in frames.
fn note_interval(settings: &Config) -> Duration {
    if settings.links().any(|(_, link)| link.serial().is_none()) {
        return Duration::ZERO;
    }
    let replicas = settings.groups().filter_map(|(_, group)| group.promotable()).count();
    settings.timing.heartbeat.times(FRAMES_PER_REPLICA * replicas as u64)
}

fn group(
    group: &Group,
    (settings, me): (&Config, &str),
    replica: Option<ReplicaConfig>,
) -> GroupConfig {
    let mut config = GroupConfig::default();
    config.nodes = group.prefer.to_vec();
    config.guard = group.effective_guard();
    config.with = group.with;
    config.hold_off = if let Failback::After(span) = group.failback { Some(span) } else { None };
    config.budget = Budget::new(group.failure_window, group.moves, group.prefer.len());
    config.has_addresses = !group.addresses.is_empty();
    // The probe comes before the service that creates its interface.
    if !group.creates_interface() {
        config.conflict_probe = group.conflict_probe;
    }
    config.watchdog = group.watchdog.then(|| group.stop_time());
    config.services = group.services.iter().map(|it| service(it, &group.name)).collect();
    config.early = group.early_services();
    config.checks = group.checks_on(me).into_iter().map(|it| check(it, settings)).collect();
    config.requires_ready = group.require_ready && !config.checks.is_empty();
    config.actions = group.actions_on(me).map(|it| action(it, &group.name)).collect();
    config.replica = replica;
    config.set_fence_if_stuck(group.fence_if_stuck);
    let database = group.promotable().and_then(Service::database);
    config.set_data(unguarded_service(group).is_some() || database.is_some());
    config.set_avoid(group.avoid);
    config.set_remote(group.remote);
    let everywhere = group.everywhere.iter().map(|it| everywhere_service(it, &group.name));
    config.set_everywhere(everywhere.collect());
    config
}

fn replica(group: &Group, note_interval: Duration) -> Option<ReplicaConfig> {
    let service = group.promotable()?;
    let (replica, mut config) = (service.replica.as_ref()?, ReplicaConfig::default());
    (config.has_score, config.has_follow) = (replica.score.is_some(), replica.follow.is_some());
    (config.has_copy, config.has_caught_up) = (replica.copy.is_some(), replica.caught_up.is_some());
    config.is_synchronous = replica.wait_for.is_some();
    config.floor = group.replicated().map(|data| floor_name(&group.name, data.service));
    config.set_upkeep(service.database().is_some_and(|(agent, _)| agent.has_upkeep()));
    config.set_answer_limit(service.monitor_limit);
    config.least_score = replica.min_score;
    let probe = replica.lag_limit.scaled(1, 5).clamp(LONGEST_PROBE.scaled(1, 10), LONGEST_PROBE);
    (config.monitor_interval, config.probe) = (service.monitor_interval, probe.max(note_interval));
    config.lag_limit = replica.lag_limit.max(note_interval.times(5));
    Some(config)
}

fn service(service: &Service, group: &str) -> ServiceConfig {
    let mut config = ServiceConfig::default();
    config.name = fingerprint(&(group, &service.name));
    config.program = fingerprint(&service.program());
    config.probes = Probes::new(service.convention.is_asked_first(), service.is_verified());
    if RoutePlan::of(service).is_some() {
        config.site = Site::Route;
    } else if service.leads_clients() {
        config.site = Site::Remote;
    }
    config.has_monitor = service.monitor.is_some();
    config.monitor_interval = service.monitor_interval;
    config.start_limit = service.start_limit;
    config.restarts = service.restarts;
    // systemd cancels a unit's start at its stop, and lifesign ends all that works for a replica.
    let is_known = service.convention == Convention::Systemd || service.built_in().is_some();
    config.set_delegating(!is_known && service.replica.is_none());
    config
}

/// Returns what the node knows of a service of `group` that runs on every node.
pub fn everywhere_service(written: &Service, group: &str) -> ServiceConfig {
    let mut config = service(written, group);
    config.set_instance(everywhere_fingerprint(written, group));
    config
}

/// Returns what the node knows a service of `group` by that runs on every node.
pub fn everywhere_fingerprint(service: &Service, group: &str) -> Fingerprint {
    fingerprint(&(group, &service.name, service.program()))
}

/// Returns what the node knows an action of `group` by. Another timeout makes no other action.
pub fn action_fingerprint(action: &Action, group: &str) -> Fingerprint {
    fingerprint(&(group, Action { timeout: None, ..action.clone() }))
}

fn action(action: &Action, group: &str) -> ActionConfig {
    let mut config = ActionConfig::default();
    config.fingerprint = action_fingerprint(action, group);
    config.states = action.states.iter().map(|trigger| trigger.0).collect();
    config
}

fn check(check: &Check, settings: &Config) -> CheckConfig {
    let mut config = CheckConfig::default();
    config.fingerprint = fingerprint(check);
    config.interval = check.interval;
    config.timeout = check.limit + CHECK_GRACE + CHECK_SLACK;
    (config.rise, config.fall, config.weight) = (check.rise, check.fall, check.weight);
    config.can_watch = matches!(check.probe, Probe::Process(_));
    config.set_shared(matches!(check.probe, Probe::Disk(_)));
    if let Probe::Replica { group, max_lag } = &check.probe {
        config.set_replica(settings.group(group), *max_lag);
    } else if let Probe::Service { group, name } = &check.probe {
        config.set_service(settings.group(group), fingerprint(&(group, name)));
    }
    config
}

#[cfg(test)]
mod tests {
    use crate::config::sample::EXAMPLE;

    use super::*;

    #[test]
    fn the_node_learns_of_data_without_a_guard() {
        let head = EXAMPLE[..EXAMPLE.find("start = ").unwrap()].replace("guard = ", "# ");
        for (program, has_data) in [("/bin/mount", true), ("/bin/web", false)] {
            let text = format!("{head}start = ['{program}']\nstop = ['/bin/true']");
            let settings = Config::parse("test.toml", &text).unwrap();
            let config = config(&settings, settings.node("alpha").unwrap(), true, None);
            let mut expected = config.groups[0].clone();
            expected.set_data(has_data);
            assert_eq!(config.groups[0], expected);
        }
    }

    #[test]
    fn the_node_gets_the_min_score_of_the_file() {
        let head = &EXAMPLE[..EXAMPLE.find("start = ").unwrap()];
        let keys = "promotable = true\nagent = 'ocf:own:db'\nscore = ['/a']\nmin_score = 3";
        let text = format!("{head}{keys}");
        let settings = Config::parse("test.toml", &text).unwrap();
        let config = config(&settings, settings.node("alpha").unwrap(), true, None);
        assert_eq!(config.groups[0].replica.unwrap().least_score, 3);
    }
}
