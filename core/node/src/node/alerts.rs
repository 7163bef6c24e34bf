//! The alerts that follow from the state of a node.

use alloc::vec::Vec;

use lifesign_core::frame::Progress;
use lifesign_core::group::{GroupId, Guard, Role};
use lifesign_core::node::NodeSet;
use lifesign_core::time::Duration;

use super::{Group, Node};
use crate::alert::Alert;
use crate::engine::Driven;
use crate::service::Fault;
use crate::standing::ReplicaRole;

/// How long another server may take to come for a group that is offered as unready.
const UNTAKEN: Duration = Duration::from_millis(1000);

type Alerts<'a> = Vec<(Alert, &'a str)>;

impl<E: Driven> Node<E> {
    /// Returns what is wrong, each with what a program has said of it, if anything.
    #[must_use]
    pub fn alerts(&self) -> Vec<(Alert, &str)> {
        let mut all: Alerts<'_> = self.saving.alerts().collect();
        for (id, group) in self.groups() {
            self.service_alerts(id, group, &mut all);
            self.check_alerts(id, group, &mut all);
            all.extend(
                group.actions.is_blocked(self.now).then_some((Alert::ActionBlocked(id), "")),
            );
            self.replica_alerts(id, group, &mut all);
            all.extend(self.replication_alerts(id).into_iter().map(|alert| (alert, "")));
        }
        let members = self.engine.config().quorum.nodes().without(self.me());
        let is_needed = self.groups.iter().any(|group| group.config.guard == Guard::Fence);
        let lines = self.config.dongles.iter().filter(|_| is_needed);
        let lines = lines.fold(NodeSet::EMPTY, |all, dongle| all.union(dongle.resets));
        self.fencing.alerts(lines.intersection(members), &mut all);
        all.extend(self.unfencing_alert());
        all.extend(self.disk_fault().map(|fault| (Alert::QuorumDisk(fault), "")));
        all.extend(self.killed.intersection(members).iter().map(|it| (Alert::Killed(it), "")));
        all.extend(self.strangers.doubled(&self.engine).iter().map(|it| (Alert::Doubled(it), "")));
        let unfed = self.fed.0.filter(|limit| self.now.has_reached(limit.until));
        let unfed = unfed.filter(|_| self.watchdog == crate::watchdog::Device::Armed);
        all.extend(unfed.map(|limit| (Alert::Unfed(limit.group), "")));
        all.extend(self.reload.error.as_deref().map(|why| (Alert::FileWrong, why)));
        all.extend(
            self.engine.with_other_bindings().iter().map(|it| (Alert::OtherBindings(it), "")),
        );
        // After the restart of a witness, servers hear its new start within the dead time.
        let restart = self.engine.config().timing.dead.times(2) + super::turn::REVIEW;
        if self.other_witness.is_some_and(|since| self.now.since(since) > restart) {
            all.extend(
                self.engine.with_other_witness().iter().map(|it| (Alert::OtherWitness(it), "")),
            );
        }
        let (peers, quorum) = (&self.engine.member().peers, &self.engine.config().quorum);
        let new = peers.all_settings().filter(|(_, told)| told.progress.has(Progress::NEW));
        let voteless = self.engine.gone().intersection(peers.alive().with(self.me()));
        let voteless = voteless.intersection(quorum.nodes()).union(new.map(|it| it.0).collect());
        all.extend(
            voteless.intersection(quorum.members()).iter().map(|it| (Alert::NoVote(it), "")),
        );
        let is_unknown = !self.engine.settings_in_force().1 || self.reload.lacks_text;
        all.extend(is_unknown.then_some((Alert::SettingsUnknown, "")));
        all
    }

    fn service_alerts<'a>(&self, id: GroupId, group: &'a Group, all: &mut Alerts<'a>) {
        for (at, service) in group.services.iter().enumerate() {
            all.extend(service.faults.iter().map(|(fault, said)| match *fault {
                Fault::Failed(action) => (Alert::ServiceFailed(id, at, action), said.as_str()),
                Fault::Unanswered => (Alert::ServiceUnanswered(id, at), said.as_str()),
                Fault::Degraded => (Alert::ServiceDegraded(id, at), said.as_str()),
            }));
            if service.is_unmonitored() {
                all.push((Alert::ServiceUnmonitored(id, at), ""));
            }
            if group.failures.restarts(at, self.now).0 > 0 {
                all.push((Alert::ServiceRestarted(id, at), ""));
            }
        }
        for (program, trouble, said) in group.everywhere.troubles() {
            all.push((Alert::Everywhere(program, trouble), said));
        }
        if group.failures.count(self.now) > 0 {
            all.push((Alert::GroupFailed(id), ""));
        }
        let strays = group.strays.stuck.iter().filter(|_| !group.lifecycle.is_up());
        all.extend(strays.map(|at| (Alert::Stray(id, *at), "")));
        all.extend(group.strays.doubled.iter().map(|at| (Alert::RunsTwice(id, *at), "")));
        all.extend(group.conflict.as_deref().map(|said| (Alert::Conflict(id), said)));
    }

    fn check_alerts(&self, id: GroupId, group: &Group, all: &mut Alerts<'_>) {
        let checks = group.checks.all().iter().enumerate();
        let unanswered = checks.filter(|(_, check)| check.is_unanswered);
        all.extend(unanswered.map(|(at, _)| (Alert::CheckUnanswered(id, at), "")));
        let (has_failed, is_lighter) = (group.checks.has_failed(), group.checks.lost_weight() > 0);
        all.extend(is_lighter.then_some((Alert::WeightLost(id), "")));
        all.extend(has_failed.then_some((Alert::Unready(id), "")));
        let has_long_held = self.engine.group(id).is_some_and(|state| {
            matches!(state.role(), Role::Holding { .. })
                && self.now.since(state.reason().1) >= UNTAKEN
        });
        if (has_failed || is_lighter) && self.is_damped(id) {
            all.push((Alert::Damped(id), ""));
        } else if has_failed && has_long_held {
            all.push((Alert::Untaken(id), ""));
        }
    }

    fn replica_alerts<'a>(&self, id: GroupId, group: &'a Group, all: &mut Alerts<'a>) {
        let Some(replica) = &group.replica else { return };
        all.push(match (&replica.failure, replica.obstacle()) {
            (Some((task, said)), _) => (Alert::ReplicaFailed(id, *task), said),
            (None, Some(ReplicaRole::Demoting)) => (Alert::ReplicaPromoted(id), ""),
            (None, Some(ReplicaRole::Down)) if !self.engine.is_disabled(id) => {
                (Alert::ReplicaDown(id), "")
            }
            (None, _) => return,
        });
    }
}
