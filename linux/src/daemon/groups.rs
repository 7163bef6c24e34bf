//! What the daemon does for each group on this node: addresses and their leases, routes and rules,
//! services, and what follows when one of them fails.
//!
//! A group has a [`Lifecycle`], which says what the next step is. The event loop takes the steps,
//! as some of them concern other parts, too.

mod adapters;
mod conflict_check;
mod history;
mod leases;
mod recovery;
mod routes;
mod routing;
mod services;
mod take_up;

use lifesign_core::group::{GroupId, GroupSet, Reason, Role, Token};
use lifesign_core::time::Instant;
use lifesign_node::failures::{Budget, Failures};
use lifesign_node::lifecycle::{Lifecycle, Progress, Step};
use lifesign_node::service::Probes;

use self::history::History;
use self::routing::RoutingState;
use self::services::ServiceState;
use super::jobs::RETRY;
use super::node::{GroupsHere, Node};
use crate::net::address::Addresses;
use crate::net::gateway::Gateway;
use crate::process::supervisor::Supervisor;
use crate::settings::{self, Settings};

/// The groups, with what holds them up and what outlives the daemon.
#[derive(Debug)]
pub(super) struct Groups {
    pub(super) addresses: Addresses,
    pub(super) gateway: Gateway,
    pub(super) supervisor: Supervisor,
    /// In the order of the settings.
    all: Vec<Group>,
}

/// One group on this node.
#[derive(Debug)]
struct Group {
    lifecycle: Lifecycle,
    services: Vec<ServiceState>,
    /// When the change of a service that is under way began.
    change_since: Instant,
    /// What has failed of it on this node.
    failures: Failures,
    /// How it has come to this node.
    history: History,
    /// Whether a machine outside the cluster may have its addresses.
    may_conflict: bool,
    /// Under which token a peer was seen to hold it meanwhile, and since when.
    held_elsewhere: Option<(Token, Instant)>,
    /// Until when its addresses may answer.
    lease_end: Instant,
    /// When a step that failed is tried again.
    retry: Option<Instant>,
    /// The adapters of its addresses that have no carrier.
    without_carrier: Vec<String>,
    routing: RoutingState,
}

impl Group {
    fn new(settings: &settings::Group) -> Self {
        Self {
            lifecycle: Lifecycle::new(&probes(settings), settings.promotable().is_some()),
            services: settings.services.iter().map(|_| ServiceState::default()).collect(),
            change_since: Instant::ZERO,
            failures: Failures::new(
                budget(settings),
                settings.services.iter().map(|it| it.restarts),
            ),
            history: History::default(),
            may_conflict: false,
            held_elsewhere: None,
            lease_end: Instant::ZERO,
            retry: None,
            without_carrier: Vec::new(),
            routing: RoutingState::default(),
        }
    }

    /// Begins to stop, and monitors nothing any more.
    fn stop(&mut self) -> Option<Step> {
        self.forget_monitors();
        self.lifecycle.stop()
    }
}

/// Returns how often a group may move away from this node because something has failed.
pub(super) fn budget(group: &settings::Group) -> Budget {
    Budget::new(group.failure_window, group.moves, group.prefer.len())
}

fn probes(group: &settings::Group) -> Vec<Probes> {
    group.services.iter().map(|service| service.convention.probes()).collect()
}

impl Groups {
    /// Returns the groups of `settings`, of which nothing is up.
    pub(super) fn new(
        settings: &Settings,
        addresses: Addresses,
        gateway: Gateway,
        supervisor: Supervisor,
    ) -> Self {
        Self {
            addresses,
            gateway,
            supervisor,
            all: settings.groups.iter().map(Group::new).collect(),
        }
    }

    /// Returns all groups.
    pub(super) fn ids(&self) -> GroupSet {
        GroupSet::first(self.all.len())
    }

    /// Returns which groups are up on this node.
    pub(super) fn here(&self) -> GroupsHere {
        let mut here = GroupsHere::default();
        for (id, group) in GroupId::all().zip(&self.all) {
            let lifecycle = &group.lifecycle;
            for (set, is_in) in [
                (&mut here.up, lifecycle.is_up()),
                (&mut here.stopping, lifecycle.is_stopping()),
                (&mut here.answering, lifecycle.has_addresses()),
            ] {
                if is_in {
                    set.insert(id);
                }
            }
        }
        here
    }

    /// Returns whether a group could not be stopped.
    pub(super) fn is_any_stuck(&self) -> bool {
        self.all.iter().any(|group| group.lifecycle.progress() == Progress::Stuck)
    }

    /// Begins what the role that the engine has for this node demands.
    pub(super) fn handle_role(
        &mut self,
        id: GroupId,
        (role, reason): (Role, Reason),
        node: &mut Node,
    ) -> Option<Step> {
        self.note_conflict_risk(id, role, reason, node);
        self.note_role(id, (role, reason), node);
        let needs_probe = self.needs_probe(id, node);
        let is_lost = matches!(reason, Reason::AuthorityLost | Reason::HeldBy(_));
        if matches!(role, Role::Stopping(_)) && (is_lost || self.has_lapsed(id, node)) {
            self.silence(id, node);
        }
        let group = self.all.get_mut(id.index())?;
        match role {
            Role::Starting(_) => group.lifecycle.start(needs_probe),
            Role::Stopping(_) => group.stop(),
            Role::Idle | Role::Claiming(_) | Role::Holding { .. } | Role::Stuck(_) => None,
        }
    }

    /// Tells the supervisor whether anything of a group is up, under which token, and what of it
    /// cannot run here.
    pub(super) fn tell_supervisor(&mut self, id: GroupId, node: &mut Node) {
        let is_up = self.all.get(id.index()).is_some_and(|group| group.lifecycle.is_up());
        let token = node.engine.group(id).and_then(|state| state.role().token());
        if !is_up {
            self.supervisor.set_end(id, None);
        }
        let missing = self.all.get(id.index()).map_or(0, Group::missing_services);
        if !self.supervisor.set_missing(id, missing)
            || !self.supervisor.set_up(id, is_up.then(|| token.unwrap_or_default()))
        {
            node.alert(UNSUPERVISED.to_owned());
        }
    }

    /// Has the supervisor told what it had no room for before, and raises an alert while it has not
    /// heard of changed settings.
    pub(super) fn look_at_supervisor(&mut self, node: &mut Node) {
        if self.supervisor.tell_rest() {
            node.end_alerts(UNAWARE);
        } else {
            node.alert(UNAWARE.to_owned());
        }
    }

    /// Tries a step again that failed, if it is time, and returns what comes next.
    pub(super) fn retry(&mut self, id: GroupId, node: &mut Node, now: Instant) -> Option<Step> {
        let group = self.all.get_mut(id.index())?;
        if group.retry.is_none_or(|due| !now.has_reached(due)) {
            return None;
        }
        group.retry = None;
        match group.lifecycle.progress() {
            Progress::Acquiring => Some(Step::Acquire),
            Progress::Stuck => group.stop(),
            Progress::Up => {
                self.restore(id, node, now);
                None
            }
            _ => None,
        }
    }

    /// Returns whether the start of a group waits for word that its replica is to be promoted.
    pub(super) fn awaits_promotion(&self, id: GroupId) -> bool {
        self.all.get(id.index()).is_some_and(|group| group.lifecycle.awaits_promotion())
    }

    /// Goes on with such a start, or ends it.
    pub(super) fn handle_elected(&mut self, id: GroupId, is_elected: bool) -> Option<Step> {
        self.all.get_mut(id.index())?.lifecycle.elected(is_elected)
    }

    /// Has the starts that wait for the watchdog tried again at once.
    pub(super) fn retry_acquiring(&mut self, now: Instant) {
        for group in &mut self.all {
            if group.lifecycle.progress() == Progress::Acquiring {
                group.retry = Some(now);
            }
        }
    }

    /// Has a failed step of a group tried again after a while.
    pub(super) fn set_retry(&mut self, id: GroupId, now: Instant) {
        if let Some(group) = self.all.get_mut(id.index()) {
            group.retry = Some(now + RETRY);
        }
    }

    /// Returns when a step is tried again, a service is monitored, or a penalty ends.
    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        let monitors = self.all.iter().flat_map(Group::monitors_due);
        let penalties = self.all.iter().filter_map(|group| group.failures.poll_timeout());
        let retries = self.all.iter().filter_map(|group| group.retry);
        monitors.chain(retries).chain(penalties).min()
    }

    /// Returns whether this machine has what a group needs, and the group has not failed here too
    /// often.
    pub(super) fn can_serve(&self, id: GroupId, now: Instant) -> bool {
        self.has_adapters(id) && self.routing_obstacle(id).is_none() && !self.is_penalised(id, now)
    }
}

/// The alert that the supervisor would stop services by settings that are not in force any more.
const UNAWARE: &str = "the supervisor does not listen: it does not know the changed settings";

/// The alert that a killed daemon would leave its addresses and services up.
pub(super) const UNSUPERVISED: &str =
    "the supervisor does not listen: a killed daemon would not be cleaned up";
