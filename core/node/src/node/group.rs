//! What a server has of one group.

use alloc::string::String;
use alloc::vec::Vec;

use lifesign_core::group::{GroupId, Token};
use lifesign_core::node::NodeId;
use lifesign_core::time::Instant;

use super::rehearsing::GroupRehearsal;
use super::strays::Strays;
use crate::actions::Actions;
use crate::checks::Checks;
use crate::config::{GroupConfig, ServiceConfig};
use crate::effect::{Effects, Job, Supervision};
use crate::engine::Call;
use crate::failures::Failures;
use crate::interface::Fallback;
use crate::lifecycle::{Lifecycle, Progress, Step};
use crate::replica::Replica;
use crate::service::Service;
use crate::stamp::Stamp;
use crate::watchdog::End;

/// One group on one server.
#[derive(Clone, Debug, Hash)]
pub struct Group {
    pub(super) config: GroupConfig,
    /// Whether this server may hold it.
    pub(super) is_ours: bool,
    pub(super) lifecycle: Lifecycle,
    pub(super) services: Vec<Service>,
    pub(super) everywhere: crate::everywhere::Everywhere,
    pub(super) failures: Failures,
    pub(super) checks: Checks,
    pub(super) actions: Actions,
    pub(super) replica: Option<Replica>,
    /// The stamp of its replica while this server may not hold it, and so runs none.
    pub(super) kept_stamp: Option<Stamp>,
    pub(super) strays: Strays,
    pub(super) rehearsal: GroupRehearsal,
    pub(super) fallback: Fallback,
    pub(super) watchdog: End,
    /// When the change of a service that is under way began.
    pub(super) change_since: Instant,
    /// When a step that has failed is tried again.
    pub(super) retry: Option<Instant>,
    /// Until when its addresses may answer.
    pub(super) lease_end: Instant,
    /// Whether the kernel's answer to the first lease is still to come.
    pub(super) is_taking: bool,
    /// Whether a machine outside the cluster may have its addresses.
    pub(super) may_conflict: bool,
    /// What was seen of such a machine.
    pub(super) conflict: Option<String>,
    /// Under which token a peer was seen to hold it meanwhile, and since when.
    pub(super) held_elsewhere: Option<(Token, Instant)>,
    /// Whether this machine has its interfaces and routes.
    pub(super) is_equipped: bool,
    /// What the engine was told last.
    pub(super) is_able: bool,
    /// What the supervisor was told last.
    pub(super) supervision: Supervision,
    /// Whether it is to be taken over as soon as this server can claim anything.
    pub(super) is_asked_for: bool,
    /// What the engine is told once the other replicas have had their time.
    pub(super) deferred: Option<Call>,
}

impl Default for Group {
    fn default() -> Self {
        let config = GroupConfig::default();
        Self {
            failures: Failures::new(config.budget, []),
            config,
            is_ours: false,
            lifecycle: Lifecycle::new(&[], false),
            services: Vec::new(),
            everywhere: Default::default(),
            checks: Checks::default(),
            actions: Actions::default(),
            replica: None,
            kept_stamp: None,
            strays: Strays::default(),
            rehearsal: GroupRehearsal::default(),
            fallback: Fallback::default(),
            watchdog: End::default(),
            change_since: Instant::ZERO,
            retry: None,
            lease_end: Instant::ZERO,
            is_taking: false,
            may_conflict: false,
            conflict: None,
            held_elsewhere: None,
            is_equipped: true,
            is_able: true,
            supervision: Supervision::default(),
            is_asked_for: false,
            deferred: None,
        }
    }
}

impl Group {
    /// Returns how far it is on its way up or down.
    #[must_use]
    pub const fn lifecycle(&self) -> &Lifecycle {
        &self.lifecycle
    }

    /// Returns its services, in the order in which they start.
    #[must_use]
    pub fn services(&self) -> &[Service] {
        &self.services
    }

    /// Returns what has lately failed of it.
    #[must_use]
    pub const fn failures(&self) -> &Failures {
        &self.failures
    }

    /// Returns its health checks.
    #[must_use]
    pub const fn checks(&self) -> &Checks {
        &self.checks
    }

    /// Returns its replica, if it has one here.
    #[must_use]
    pub const fn replica(&self) -> Option<&Replica> {
        self.replica.as_ref()
    }

    /// Returns whether a service may run here without the group, and could not be stopped.
    #[cfg(feature = "__internal")]
    #[must_use]
    pub fn is_stray(&self, service: usize) -> bool {
        self.strays.stuck.contains(&service)
    }

    /// Returns those of its services that may run.
    #[cfg(feature = "__internal")]
    #[must_use]
    pub fn running_services(&self) -> &[Service] {
        self.services.get(..self.lifecycle.may_run()).unwrap_or(&self.services)
    }

    /// Returns until when a start may take effect that has not ended by itself.
    pub(super) fn start_until(&self) -> Option<Instant> {
        self.services.iter().filter_map(|service| service.start_until).max()
    }

    /// Returns whether no stop can be final yet because of such a start.
    pub(super) fn awaits_start(&self, now: Instant) -> bool {
        self.start_until().is_some_and(|until| now < until)
    }

    /// Returns whether a failed health check forbids this server to hold it.
    pub(super) fn is_forbidden_by_check(&self) -> bool {
        (self.config.requires_ready && self.checks.has_failed())
            || self.checks.of_needed_services().any(|it| it.verdict == Some(false))
    }

    pub(super) fn stamp(&self) -> Option<Stamp> {
        self.replica.as_ref().map_or(self.kept_stamp, |replica| replica.copy.stamp)
    }

    pub(super) const fn set_stamp(&mut self, stamp: Option<Stamp>) {
        match &mut self.replica {
            Some(replica) => replica.copy.stamp = stamp,
            None => self.kept_stamp = stamp,
        }
    }

    /// Returns what the first monitor has said that has not succeeded since its service started.
    /// A needed service of every node that still starts has said nothing.
    pub(super) fn unconfirmed(&self) -> Option<&str> {
        let misses_service = self.lifecycle.progress() == Progress::Up
            && self.checks.of_needed_services().any(|check| check.verdict.is_none());
        let said = self.services.iter().find_map(Service::unconfirmed);
        said.or_else(|| misses_service.then_some(""))
    }

    pub(super) fn is_stuck(&self) -> bool {
        self.lifecycle.progress() == Progress::Stuck
    }

    /// Goes on with another configuration. What is up is not touched, and does not notice.
    pub(super) fn configure(
        &mut self,
        id: GroupId,
        new: GroupConfig,
        me: NodeId,
        out: &mut Effects,
        now: Instant,
    ) {
        let old = core::mem::replace(&mut self.config, new);
        let new = &self.config;
        self.is_ours = new.nodes.contains(&me);
        self.checks.configure(if self.is_ours { &new.checks } else { &[] }, out, now);
        if old.nodes.is_empty() {
            // The number was vacant, so this is another group.
            self.actions = Actions::default();
            self.rehearsal = GroupRehearsal::default();
        }
        let name =
            |it: &GroupConfig| it.replica.and_then(|_| it.services.first()).map(|it| it.name);
        if !self.is_ours || name(&old) != name(new) {
            self.replica = None;
            out.abandon(|_, job| matches!(job, Job::Replica(group, ..) if *group == id));
        }
        if self.is_ours && new.replica.is_some() {
            self.replica.get_or_insert_default();
        }
        let earlier = |new: &ServiceConfig| old.services.iter().position(|it| it.name == new.name);
        self.failures
            .set_limits(new.budget, new.services.iter().map(|it| (it.restarts, earlier(it))));
        let probes: Vec<_> = new.services.iter().map(|service| service.probes).collect();
        self.lifecycle.set_services(&probes, new.replica.is_some());
        self.lifecycle.set_early(new.early);
        if old.services == new.services {
            return;
        }
        self.strays.forget();
        if self.lifecycle.is_up() {
            if let Some(kept) = self.lifecycle.paused_at() {
                self.services.truncate(kept);
                self.services.extend(new.services.iter().skip(kept).copied().map(Service::new));
            }
            let is_monitored = self.lifecycle.progress() == Progress::Up;
            for (service, new) in self.services.iter_mut().zip(&new.services) {
                service.configure(*new, is_monitored, now);
            }
        } else {
            self.services = new.services.iter().copied().map(Service::new).collect();
        }
    }

    /// Begins to stop, and monitors nothing any more.
    pub(super) fn stop(&mut self) -> Option<Step> {
        self.forget_monitors();
        self.lifecycle.stop()
    }

    /// Monitors no service until the monitors are armed again.
    pub(super) fn forget_monitors(&mut self) {
        self.services.iter_mut().for_each(|it| (it.monitor_due, it.regular_due) = (None, None));
    }

    /// Takes in whether another machine has its addresses, which ends a start that has not taken
    /// them.
    pub(super) fn handle_probed(&mut self, conflict: Option<String>) -> Option<Step> {
        let is_free = conflict.is_none();
        self.may_conflict |= !is_free;
        self.conflict = conflict;
        self.lifecycle.probed(is_free)
    }

    pub(super) fn poll_timeout(&self) -> Option<Instant> {
        let own = [
            self.retry.or_else(|| self.lifecycle.paused_at().map(|_| self.change_since)),
            self.failures.poll_timeout(),
            self.checks.poll_timeout(),
            self.strays.due,
            self.everywhere.poll_timeout(),
            self.replica.as_ref().and_then(|replica| replica.wake),
        ];
        own.into_iter().chain(self.services.iter().map(|it| it.monitor_due)).flatten().min()
    }
}
