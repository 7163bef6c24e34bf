//! What a node has to know of the configuration, besides what its engine knows. Begin with
//! `default()` and set the fields.

use alloc::vec::Vec;

use lifesign_core::fence::FenceDevice;
use lifesign_core::floor::GroupName;
use lifesign_core::group::{GroupId, GroupSet, Guard};
use lifesign_core::node::{LinkId, NodeId, NodeSet};
use lifesign_core::time::Duration;

use crate::actions::state::State;
use crate::failures::Budget;
use crate::service::action::Probes;

pub use crate::fingerprint::Fingerprint;

/// The configuration of one server.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Config {
    /// The groups by their numbers; a vacant number has the default.
    pub groups: Vec<GroupConfig>,
    /// How long a step that has failed waits until it is tried again.
    pub retry: Duration,
    /// By how much a limit of the watchdog or of a route is later than what it covers.
    pub granularity: Duration,
    /// Whether a group that wants a watchdog does not start without one.
    pub requires_watchdog: bool,
    /// What fences each server, by the server's number.
    pub fences: Vec<FenceConfig>,
    /// The dongles that have reset lines, in the order in which they are asked.
    pub dongles: Vec<DongleConfig>,
    /// The disk that is the witness, if one is.
    pub quorum_disk: Option<Fingerprint>,
    /// The servers that give way to this one if both apply a file at the same time.
    pub outranked: NodeSet,
    /// Whether the configuration has a file that can be read again or replaced.
    pub has_file: bool,
    /// How long a fencing may take in a fenced pair.
    pub(crate) fence_delay: Option<Duration>,
}

#[cfg(feature = "__internal")]
impl Config {
    /// Makes the cluster a fenced pair, in which a fencing may take so long.
    pub const fn set_fence_delay(&mut self, delay: Option<Duration>) {
        self.fence_delay = delay;
    }
}

/// One group.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct GroupConfig {
    /// The servers that may hold it, the preferred first.
    pub nodes: Vec<NodeId>,
    /// What keeps it from running twice.
    pub guard: Guard,
    /// The group that it follows.
    pub with: Option<GroupId>,
    /// How long a preferred server waits before the group returns to it, if it does.
    pub hold_off: Option<Duration>,
    /// How often it may move because something has failed.
    pub budget: Budget,
    /// Whether it has virtual IPs.
    pub has_addresses: bool,
    /// How long the network is asked whether another machine has them.
    pub conflict_probe: Duration,
    /// How long its stop may take before the watchdog resets the machine, if it wants one.
    pub watchdog: Option<Duration>,
    /// Its services, in the order in which they start.
    pub services: Vec<ServiceConfig>,
    /// How many of them start before the virtual IPs, and stop after these.
    pub early: usize,
    /// Its health checks on this server.
    pub checks: Vec<CheckConfig>,
    /// Whether this server holds it only while it is ready, even if no other one takes it.
    pub requires_ready: bool,
    /// Its actions on this server, in the order in which they run.
    pub actions: Vec<ActionConfig>,
    /// Its first service, if that is promotable.
    pub replica: Option<ReplicaConfig>,
    pub(crate) fences_if_stuck: bool,
    /// Whether its services have data, whatever its guard says.
    pub(crate) has_data: bool,
    /// The groups whose holders it leaves to them while another node is as healthy.
    pub(crate) avoid: GroupSet,
    /// The nodes of its second site.
    pub(crate) remote: NodeSet,
    /// Its services that run on every node. No two have the same `program`.
    pub(crate) everywhere: Vec<ServiceConfig>,
}

impl GroupConfig {
    /// Returns whether two nodes are at different sites.
    pub(crate) const fn are_remote(&self, one: NodeId, other: NodeId) -> bool {
        self.remote.contains(one) != self.remote.contains(other)
    }

    /// Returns whether it has services that must not run on two nodes at once.
    pub(crate) fn has_exclusive_services(&self) -> bool {
        !self.services.is_empty() && (self.guard != Guard::Address || self.has_data)
    }
}

#[cfg(feature = "__internal")]
impl GroupConfig {
    /// Says whether this node has itself fenced when a service of the group does not stop.
    pub const fn set_fence_if_stuck(&mut self, is_on: bool) {
        self.fences_if_stuck = is_on;
    }

    /// Says whether the services of the group have data, whatever its guard says.
    pub const fn set_data(&mut self, has_data: bool) {
        self.has_data = has_data;
    }

    /// Sets its services that run on every node.
    pub fn set_everywhere(&mut self, services: Vec<ServiceConfig>) {
        self.everywhere = services;
    }

    /// Sets the groups that it avoids.
    pub const fn set_avoid(&mut self, groups: GroupSet) {
        self.avoid = groups;
    }

    /// Sets the nodes of its second site.
    pub const fn set_remote(&mut self, nodes: NodeSet) {
        self.remote = nodes;
    }
}

impl Default for GroupConfig {
    fn default() -> Self {
        Self {
            nodes: Vec::new(),
            guard: Guard::Address,
            with: None,
            hold_off: None,
            budget: Budget::new(Duration::ZERO, 1, 1),
            has_addresses: false,
            conflict_probe: Duration::ZERO,
            watchdog: None,
            services: Vec::new(),
            early: 0,
            checks: Vec::new(),
            requires_ready: false,
            actions: Vec::new(),
            replica: None,
            fences_if_stuck: false,
            has_data: false,
            avoid: GroupSet::EMPTY,
            remote: NodeSet::EMPTY,
            everywhere: Vec::new(),
        }
    }
}

/// Where the effect of a service is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Site {
    /// On this machine.
    #[default]
    Local,
    /// Elsewhere, such as a name in the DNS: a standby cannot tell whose it is.
    Remote,
    /// In a router, where the supervisor withdraws it if the lease is not renewed.
    Route,
}

/// One service.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct ServiceConfig {
    /// Its name, with that of its group.
    pub name: Fingerprint,
    /// How it is started. If that changes, another program may be meant.
    pub program: Fingerprint,
    /// When it is asked whether it runs.
    pub probes: Probes,
    /// Where its effect is.
    pub site: Site,
    /// Whether it can be asked how it is.
    pub has_monitor: bool,
    /// How often it is asked.
    pub monitor_interval: Duration,
    /// How long its start may take.
    pub start_limit: Duration,
    /// How often it may be restarted in place.
    pub restarts: u32,
    /// Whether its start may have handed its work to a program that a cancellation does not reach.
    pub(crate) may_delegate: bool,
    /// How one on every node is started, without the names that its `program` includes.
    pub(crate) start: Fingerprint,
}

#[cfg(feature = "__internal")]
impl ServiceConfig {
    /// Says whether its start can go on after it was cancelled, unnoticed by a stop.
    pub const fn set_delegating(&mut self, may_delegate: bool) {
        self.may_delegate = may_delegate;
    }

    /// Makes it a service on every node, which is known as this `instance` of its program.
    pub const fn set_instance(&mut self, instance: Fingerprint) {
        (self.start, self.program) = (self.program, instance);
    }
}

/// One health check.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct CheckConfig {
    /// All of its configuration.
    pub fingerprint: Fingerprint,
    /// How often it is run.
    pub interval: Duration,
    /// After how long an answer is not waited for any more.
    pub timeout: Duration,
    /// How many good answers in a row make it well.
    pub rise: u32,
    /// How many bad answers in a row make it fail.
    pub fall: u32,
    /// What its failure weighs; without a weight the server is not ready then.
    pub weight: Option<u16>,
    /// Whether it can watch for a whole interval, and answer at once when something fails.
    pub can_watch: bool,
    /// The group whose replica it is about, and the lag at which it fails. Then it runs no job.
    pub(crate) replica: Option<(Option<GroupId>, Duration)>,
    /// The group and the name of the service on every node that it is about. Then it runs no job.
    pub(crate) service: Option<(Option<GroupId>, Fingerprint)>,
    /// Whether it is about a shared disk, so that its failure may be that of all nodes.
    pub(crate) is_shared: bool,
}

#[cfg(feature = "__internal")]
impl CheckConfig {
    /// Makes it a check of this node's replica of a group. Without the group it fails.
    pub const fn set_replica(&mut self, group: Option<GroupId>, max_lag: Duration) {
        self.replica = Some((group, max_lag));
    }

    /// Makes it a check of a service that runs on every node. Without the group it fails.
    pub const fn set_service(&mut self, group: Option<GroupId>, name: Fingerprint) {
        self.service = Some((group, name));
    }

    /// Sets whether it is about a shared disk.
    pub const fn set_shared(&mut self, is_shared: bool) {
        self.is_shared = is_shared;
    }
}

/// One action.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct ActionConfig {
    /// Its command.
    pub fingerprint: Fingerprint,
    /// The states in which it runs.
    pub states: Vec<State>,
}

/// A promotable service.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct ReplicaConfig {
    /// Whether it can say how advanced it is.
    pub has_score: bool,
    /// Whether it is told where the promoted replica is.
    pub has_follow: bool,
    /// Whether it can say which copy of the data it has.
    pub has_copy: bool,
    /// Whether the promoted one can say if another has caught up.
    pub has_caught_up: bool,
    /// Whether the promoted one can wait for others.
    pub is_synchronous: bool,
    /// Under which name voters keep its floor, if it has one.
    pub floor: Option<GroupName>,
    /// A smaller score does not show that a replica is attached.
    pub least_score: u64,
    /// How often it is monitored.
    pub monitor_interval: Duration,
    /// How often lag is measured.
    pub probe: Duration,
    /// After how much lag a replica is left behind.
    pub lag_limit: Duration,
    /// Whether its agent has the operations `checkpoint` and `discard`.
    pub(crate) has_upkeep: bool,
    /// After how long the executor ends a command that measures lag, if that is known.
    pub(crate) answer_limit: Option<Duration>,
}

impl ReplicaConfig {
    /// Sets whether its agent has the operations `checkpoint` and `discard`.
    #[cfg(feature = "__internal")]
    pub const fn set_upkeep(&mut self, has_upkeep: bool) {
        self.has_upkeep = has_upkeep;
    }

    /// Sets after how long the executor ends a command that measures lag.
    #[cfg(feature = "__internal")]
    pub const fn set_answer_limit(&mut self, limit: Duration) {
        self.answer_limit = Some(limit);
    }

    /// Returns whether scores choose among current replicas. Synchronous ones are equally good.
    pub(crate) const fn compares_scores(&self) -> bool {
        self.has_score && !self.is_synchronous
    }
}

/// What fences one server.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct FenceConfig {
    /// How the devices are called.
    pub fingerprint: Fingerprint,
    /// The devices, reset lines included.
    pub devices: Vec<FenceDevice>,
    /// The places of those among them that only take the disks from the server, in ascending order.
    pub storage: Vec<u8>,
}

/// A dongle with reset lines.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct DongleConfig {
    pub(crate) link: LinkId,
    pub(crate) resets: NodeSet,
    pub(crate) interval: Duration,
}

impl DongleConfig {
    /// Returns the dongle on `link` that `resets` these servers. A request that it has not answered
    /// is repeated after `interval`.
    #[must_use]
    pub const fn new(link: LinkId, resets: NodeSet, interval: Duration) -> Self {
        Self { link, resets, interval }
    }
}
