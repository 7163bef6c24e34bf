//! `lifesign check`: the safety inequality with its numbers, how many lost heartbeats the cluster
//! tolerates, and the longest outages.
//!
//! Every limit is a sum of named terms, so that a reader can check each one. The limits are for one
//! failure at a time, on machines where the daemon runs when it is due.

mod advice;
mod arp;
pub mod bounds;
pub(super) mod lateness;
pub mod line;
mod ownership;
pub mod page;
mod secrets;
pub mod watchdog;
pub mod witness;

use std::collections::BTreeMap;

use lifesign_core::group::Guard;
use lifesign_core::node::NodeId;
use lifesign_core::quorum::Module;
use lifesign_core::time::Duration;
use lifesign_host::precondition;
use lifesign_node::rehearsal::condition::Kind;
use lifesign_node::rehearsal::schedule::Outcome;
use nix::net::if_::if_nametoindex;
use serde::Serialize;

pub use self::bounds::{Bounds, Swap, longest_switchover};
use lifesign_host::config::hazard::{Hazard, hazards};
use lifesign_host::config::mistake::Mistakes;
use lifesign_host::config::{Config, Group, Link, key};
use lifesign_host::process::agent::Places;
use lifesign_host::process::agent::inspect::{Lack, inspect};
use lifesign_host::process::quorum_disk::probe;
use lifesign_net::virtual_ip::lease::{Enforcer, EnforcerChoice};
use lifesign_net::virtual_ip::mac::GroupMac;

use self::line::LineCheck;
use self::watchdog::WatchdogCheck;

/// How long agents and fence devices may take together.
const PATIENCE: Duration = Duration::from_millis(10_000);

/// The result of a check of settings.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Check {
    /// The version of this format: 1.
    pub version: u32,
    /// The cluster.
    pub cluster: String,
    /// Whether lifesign runs with these settings.
    pub accepted: bool,
    /// Whether no two nodes can answer for one address; never with `accept_split_brain`, nor
    /// where `lifesign check` finds a service that can damage data or its node.
    pub safe: bool,
    /// The enforcer of the kernel lease that the check assumes.
    pub enforcer: String,
    /// The interval between heartbeats.
    pub heartbeat_ms: f64,
    /// The silence after which a peer counts as lost.
    pub dead_ms: f64,
    /// The digest that must be the same on all nodes.
    pub digest: String,
    /// The groups.
    pub groups: Vec<GroupCheck>,
    /// The serial links.
    pub lines: Vec<LineCheck>,
    /// The largest size of a node's recording in bytes, if the nodes record.
    pub record_bytes: Option<u64>,
    /// Assumptions that cannot be checked here.
    pub assumptions: Vec<String>,
    /// Warnings about settings that are allowed but not wise.
    pub warnings: Vec<String>,
    /// Why lifesign does not run with these settings.
    pub errors: Vec<String>,
    /// The routes and rules of the groups that have any.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    routing: BTreeMap<String, Vec<String>>,
    /// The groups that do not survive every single failure, each with the reason.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    no_failover: BTreeMap<String, String>,
    /// The services that are not safe as they are configured. Each has a warning too.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    hazards: Vec<Hazard>,
    #[serde(skip)]
    heading: String,
    #[serde(skip)]
    is_fenced_pair: bool,
}

/// The result of a check for one group.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct GroupCheck {
    /// Its name.
    pub name: String,
    /// Its guard: `address`, `stop` or `fence`.
    pub guard: &'static str,
    /// The nodes that may hold the group, the preferred first.
    pub nodes: Vec<String>,
    /// The MAC address that moves with the group, and the device that has it, if there is one.
    pub mac: Option<String>,
    /// The terms of the inequality.
    pub terms: Terms,
    /// The effect of a watchdog on the terms, with `guard = "stop"`.
    pub watchdog: Option<WatchdogCheck>,
    /// How many lost heartbeats in a row the group tolerates.
    pub survives: Survives,
    /// The longest outages, if the group is safe.
    pub bounds: Option<Bounds>,
}

/// The terms of D + S + g + K <= L * (1 - rho) / (1 + rho).
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Terms {
    /// D.
    pub authority_ms: f64,
    /// S.
    pub stop_ms: f64,
    /// g.
    pub granularity_ms: f64,
    /// K.
    pub overshoot_ms: f64,
    /// L.
    pub promise_ms: f64,
    /// rho, in millionths.
    pub clock_error_ppm: u32,
    /// The right side.
    pub secured_ms: f64,
}

/// How many heartbeats in a row may be lost on all paths at once, with the worst timing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Survives {
    /// Before a peer counts as dead.
    pub dead: u64,
    /// Before a holder gives the group up. It keeps the group as long as it has a path to one voter
    /// that completes its quorum.
    pub authority: u64,
}

impl Check {
    /// Checks `settings` for machines where `enforcement` enforces the kernel lease.
    #[must_use]
    pub fn new(settings: &Config, enforcement: Enforcer) -> Self {
        let overshoot = Duration::from_micros(enforcement.overshoot_us());
        let mut errors = Vec::new();
        let groups: Vec<GroupCheck> = settings
            .groups
            .iter()
            .map(|group| GroupCheck::new(settings, group, overshoot, &mut errors))
            .collect();
        let lines = LineCheck::all(settings, &mut errors);
        if errors.is_empty() {
            // All nodes have the same file, so it is enough to try the engine's configuration of
            // the first node.
            let first = NodeId::new(0).map(|first| settings.engine_config(first, overshoot));
            errors.extend(first.and_then(Result::err).map(|error| error.to_string()));
        }
        let (hazards, mut warnings) = (hazards(settings), advice::warnings(settings));
        warnings.extend(hazards.iter().map(ToString::to_string));
        let may_split =
            settings.quorum.modules().contains(&Module::TwoNodes) && settings.fence_delay.is_none();
        let lack = |it: &Group| Some((it.name.clone(), settings.lack_of_failover(it, None)?));
        let routed = settings.groups.iter().filter(|group| !group.routes.is_empty());
        let routes =
            |it: &Group| (it.name.clone(), it.entries().map(ToString::to_string).collect());
        Self {
            version: 1,
            cluster: settings.cluster.clone(),
            accepted: errors.is_empty(),
            safe: errors.is_empty() && hazards.is_empty() && !may_split,
            enforcer: enforcement.to_string(),
            heartbeat_ms: millis(settings.timing.heartbeat),
            dead_ms: millis(settings.timing.dead),
            digest: format!("{:08x}", settings.digest()),
            groups,
            lines,
            record_bytes: settings.record,
            assumptions: advice::assumptions(settings),
            warnings,
            errors,
            routing: routed.map(routes).collect(),
            no_failover: settings.groups.iter().filter_map(lack).collect(),
            hazards,
            heading: heading(settings),
            is_fenced_pair: settings.fence_delay.is_some(),
        }
    }

    /// Adds warnings about this machine as node `me`: missing adapters, devices and keys,
    /// and what would keep it from answering.
    #[must_use]
    pub fn on_this_machine(mut self, settings: &Config, me: NodeId) -> Self {
        let name = settings.name_of(me);
        self.test_preconditions(settings, me, true);
        for adapter in missing_adapters(settings, me) {
            self.warnings.push(format!("this host, as {name}, has no interface {adapter}"));
        }
        let serial = settings.links.iter().filter_map(Link::serial);
        for device in serial.flat_map(|serial| serial.devices(me)).filter(|path| !path.exists()) {
            let device = device.display();
            self.warnings.push(format!("this host, as {name}, has no device {device}"));
        }
        self.warnings.extend(arp::answered_for_loopback(settings));
        self.warnings.extend(watchdog::too_short_here(settings, me));
        self.warnings.extend(lateness::warning(settings, me));
        if let Err(error) = key::load_for(settings) {
            self.warnings.push(error.to_string());
        }
        let unusable = |path| Some(probe(path, settings).err()?.sentence(path, settings));
        self.warnings.extend(settings.quorum_disk_path().and_then(unusable));
        self
    }

    pub const fn has_hazards(&self) -> bool {
        !self.hazards.is_empty()
    }

    /// Adds warnings about the agents that node `me`, which is this machine, may run. `file` is the
    /// path and the text of the settings file.
    ///
    /// # Errors
    /// Every parameter that an agent does not know, or that is missing.
    pub fn with_agents(
        mut self,
        mut settings: Config,
        me: NodeId,
        file: (&str, &str),
    ) -> Result<Self, Mistakes> {
        Places::here().settle(&mut settings);
        self.warnings.extend(inspect(&mut settings, me, file, Lack::Noted)?);
        self.warnings.extend(ownership::warnings(&settings, me));
        self.warnings.extend(secrets::warning(file.0, file.1));
        self.test_preconditions(&settings, me, false);
        Ok(self)
    }

    /// Warns of the preconditions that are not known to hold: those `of_kernel`, or the others.
    fn test_preconditions(&mut self, settings: &Config, me: NodeId, of_kernel: bool) {
        let mut all = precondition::all(settings, me);
        all.retain(|it| matches!(it.condition.kind, Kind::Address | Kind::Route) == of_kernel);
        for (condition, outcome) in precondition::test_once(all, PATIENCE) {
            let (mark, said) = match outcome {
                Outcome::Fails(said)
                | Outcome::Unserved(said)
                | Outcome::Suspect(said)
                | Outcome::Unanswered(said) => ("", said),
                Outcome::Doubtful(said) | Outcome::Unverified(said) => ("not verified: ", said),
                Outcome::Holds | Outcome::Absent(_) | Outcome::Skipped => continue,
            };
            if !self.warnings.iter().any(|known| known.contains(&said)) {
                self.warnings
                    .push(format!("{mark}{}{said}", precondition::label(&condition, settings)));
            }
        }
    }
}

/// Returns the adapters that the settings name for node `me`, but that do not exist in the network
/// namespace of the calling process.
#[must_use]
pub fn missing_adapters(settings: &Config, me: NodeId) -> Vec<&str> {
    let of_links = settings.links.iter().filter_map(|link| link.adapter(me));
    let addresses = settings
        .groups
        .iter()
        .flat_map(|group| group.addresses.iter().filter(|it| !group.creates(&it.adapter)));
    let of_groups = addresses.map(|address| address.adapter.as_str());
    let mut names: Vec<&str> = of_links.chain(of_groups.filter(|name| !name.is_empty())).collect();
    names.sort_unstable();
    names.dedup();
    names.retain(|name| if_nametoindex(*name).is_err());
    names
}

/// Returns the slowest enforcer that `choice` can lead to; for `auto` that is nftables, which works
/// in every common kernel.
#[must_use]
pub const fn expected(choice: EnforcerChoice) -> Enforcer {
    match choice {
        EnforcerChoice::Auto => Enforcer::Nftables,
        EnforcerChoice::Only(enforcer) => enforcer,
    }
}

impl GroupCheck {
    fn new(
        settings: &Config,
        group: &Group,
        overshoot: Duration,
        errors: &mut Vec<String>,
    ) -> Self {
        let lease = settings.lease(group, overshoot);
        let authority = settings.authority(group, overshoot);
        let bounds = authority.is_ok().then(|| Bounds::new(settings, group, &lease));
        let authority = authority.unwrap_or_else(|shortfall| {
            errors.push(shortfall.to_string());
            shortfall.authority
        });
        let dead = settings.timing.dead;
        Self {
            name: group.name.clone(),
            guard: word(group.guard),
            nodes: group.prefer.iter().map(|node| settings.name_of(*node)).collect(),
            mac: group.mac.as_ref().map(GroupMac::said),
            terms: Terms {
                authority_ms: millis(authority),
                stop_ms: millis(lease.stop),
                granularity_ms: millis(lease.granularity),
                overshoot_ms: millis(lease.overshoot),
                promise_ms: millis(lease.promise),
                clock_error_ppm: lease.holder_error,
                secured_ms: millis(lease.secured()),
            },
            watchdog: WatchdogCheck::new(settings, group, overshoot, &lease, authority),
            // Even if nothing is lost, a peer is silent for one heartbeat interval, and support is
            // up to two intervals old, because an echo may wait one interval for its frame.
            survives: Survives {
                dead: lost_in_a_row(settings, dead, 1),
                authority: lost_in_a_row(settings, authority, 2),
            },
            bounds,
        }
    }
}

/// Returns how many heartbeats fit into `span` after a round trip, not counting the first `always`.
fn lost_in_a_row(settings: &Config, span: Duration, always: u64) -> u64 {
    let heartbeat = settings.timing.heartbeat;
    let room = span.checked_sub(settings.round_trip()).unwrap_or_default();
    (room.as_micros() / heartbeat.as_micros().max(1)).saturating_sub(always)
}

const fn word(guard: Guard) -> &'static str {
    match guard {
        Guard::Address => "address",
        Guard::Stop => "stop",
        Guard::Fence => "fence",
    }
}

fn heading(settings: &Config) -> String {
    let counted = |count: usize, one: &str| match (count, one) {
        (1, one) => format!("1 {one}"),
        (count, "witness") => format!("{count} witnesses"),
        (count, one) => format!("{count} {one}s"),
    };
    let parts = [
        counted(settings.nodes.len(), "node"),
        counted(settings.witnesses.len(), "witness"),
        counted(settings.links.len(), "link"),
        counted(settings.groups.len(), "group"),
    ];
    let timing = &settings.timing;
    format!(
        "cluster {}: {}\nheartbeat {}, dead {}, settle {}, dispute {}, longest promise {}",
        settings.cluster,
        parts.join(", "),
        timing.heartbeat,
        timing.dead,
        timing.settle,
        timing.dispute,
        timing.longest_promise,
    )
}

#[expect(clippy::cast_precision_loss, reason = "spans of the settings are below 2^53 microseconds")]
fn millis(span: Duration) -> f64 {
    span.as_micros() as f64 / 1000.0
}

#[cfg(test)]
mod tests;
