//! The commands of services, their monitors, and what is done about a service that is dead.

use lifesign_core::group::{GroupId, Guard};

use super::Node;
use super::promotion::MEANS_TO_STOP;
use crate::effect::{Job, News, ServiceCommand};
use crate::engine::Driven;
use crate::failures::Remedy;
use crate::input::{Outcome, Said};
use crate::lifecycle::{Progress, Step};
use crate::replica::task::Task;
use crate::service::Judged;
use crate::service::action::Action;
use crate::sweep::finding::Fate;

impl<E: Driven> Node<E> {
    pub(super) fn run_service(&mut self, id: GroupId, at: usize, action: Action) {
        let token = self.engine.group(id).and_then(|state| state.role().token());
        let Some(group) = self.groups.get_mut(id.index()) else { return };
        let Some(service) = group.services.get_mut(at) else { return };
        // A replica that could not be demoted is stopped, then killed, and so on in turns.
        let is_replica = at == 0 && group.config.replica.is_some();
        let force = match service.stops % MEANS_TO_STOP {
            _ if !is_replica || action != Action::Stop => None,
            1 => Some(Task::Stop),
            2 => Some(Task::Kill),
            _ => None,
        };
        if service.begin(action) {
            group.change_since = self.now;
        }
        let is_guarded = group.config.guard != Guard::Address;
        if action == Action::Start && is_guarded && service.present.may_delegate {
            service.start_until = Some(group.change_since + service.present.start_limit);
        }
        let elapsed = self.now.since(group.change_since);
        let command = ServiceCommand { group: id, service: at, action, elapsed, force };
        self.supervise(id);
        self.out.run(Job::Service(command, token.unwrap_or_default()));
    }

    /// Ends the start command of a group that runs, or returns the next step if none does. No timer
    /// starts a fenced group elsewhere, so there a start that could go on is left to end by itself.
    pub(super) fn cancel_start(&mut self, id: GroupId) -> Option<Step> {
        let is_awaited = self.has_fence_guard(id) && self.group(id)?.start_until().is_some();
        if is_awaited || self.out.cancel(|job| is_command(job, id, &[Action::Look, Action::Start]))
        {
            return None;
        }
        self.groups.get_mut(id.index())?.lifecycle.nothing_to_cancel()
    }

    /// Has every service of a group that is up monitored from now on.
    pub(super) fn arm_monitors(&mut self, id: GroupId) {
        self.end_monitors(id);
        let Some(group) = self.groups.get_mut(id.index()) else { return };
        group.services.iter_mut().for_each(|service| service.arm_monitor(self.now));
        // A replica's role is read back anyway.
        let plain = group.services.iter_mut().skip(group.config.replica.iter().len());
        plain.for_each(|service| service.confirm_start(self.now));
    }

    /// Ends the monitors of a group: what they would find is no news of what is up after this.
    pub(super) fn end_monitors(&mut self, id: GroupId) {
        self.out.abandon(|_, job| is_command(job, id, &[Action::Monitor]));
        if let Some(group) = self.groups.get_mut(id.index()) {
            group.forget_monitors();
        }
    }

    /// Asks the services of a group whose time has come whether they are well.
    pub(super) fn monitor(&mut self, id: GroupId) {
        for at in 0..self.group(id).map_or(0, |group| group.services.len()) {
            let service = self.groups.get_mut(id.index()).and_then(|it| it.services.get_mut(at));
            let is_due = |due: &mut _| self.now.has_reached(*due);
            if service.and_then(|it| it.monitor_due.take_if(is_due)).is_some() {
                self.run_service(id, at, Action::Monitor);
            }
        }
    }

    pub(super) fn handle_service_ended(
        &mut self,
        command: ServiceCommand,
        outcome: Outcome,
        said: Said,
    ) {
        let ServiceCommand { group: id, service: at, action, .. } = command;
        self.force_stop(id);
        // In maintenance a dead service is shown and monitored on, and nothing is done about it.
        let is_left_alone =
            self.engine.maintenance_end(id).is_some() || self.sweep_wait(id).is_some();
        let Some(group) = self.groups.get_mut(id.index()) else { return };
        let is_up = group.lifecycle.progress() == Progress::Up;
        let service = group.services.get_mut(at).filter(|_| is_up || action != Action::Monitor);
        let Some(service) = service else { return };
        if action == Action::Monitor && service.unconfirmed().is_some() {
            self.rehearsing.is_touched = true;
            let pause = self.now.since(group.change_since).scaled(1, 4).max(self.config.retry);
            if service.handle_unready(outcome, &said, self.now + pause) {
                return;
            }
        }
        let was_dead = service.is_dead();
        let judged = service.handle_ended(action, outcome, said, self.now);
        if let Judged::Failed(Some(said)) = &judged {
            group.failures.note(Some((at, action)), said);
            group.rehearsal.has_failed_start |= action == Action::Start;
        } else if (action, &judged) == (Action::Stop, &Judged::Good) {
            group.strays.take_in(at, Some(Fate::Stopped));
        }
        let is_stop = matches!(action, Action::Stop | Action::Verify);
        let is_good = judged == Judged::Good
            && (!is_stop || service.confirm_stop(action, group.change_since));
        let regular_due = service.regular_due.take();
        self.rehearsing.is_touched |= regular_due.is_some() || was_dead != service.is_dead();
        match judged {
            Judged::Unmonitored => {}
            _ if action != Action::Monitor => {
                self.advance(id, |group| group.lifecycle.done(at, action, is_good));
            }
            _ if regular_due.is_some() => service.monitor_due = regular_due,
            Judged::Failed(_) if !is_left_alone => self.handle_dead(id, at, outcome),
            _ => service.arm_monitor(self.now),
        }
    }

    /// Begins to restart a service in place that its monitor has found dead, or gives its group up.
    fn handle_dead(&mut self, id: GroupId, at: usize, outcome: Outcome) {
        let Some(group) = self.groups.get_mut(id.index()) else { return };
        if outcome.is_hard() || group.failures.handle_dead(at, self.now) == Remedy::Move {
            if at == 0 && group.replica.is_some() {
                group.failures.handle_primary_ended(self.now);
            }
            return self.take_steps(id, Some(Step::Failed));
        }
        self.end_monitors(id);
        self.out.tell(News::Restarting(id, at));
        self.advance(id, |group| group.lifecycle.restart(at));
    }
}

fn is_command(job: &Job, group: GroupId, actions: &[Action]) -> bool {
    matches!(job, Job::Service(it, _) if it.group == group && actions.contains(&it.action))
}
