//! The commands of services: run by the executor, judged by their agent's convention, and repeated
//! as monitors.

use lifesign_core::group::GroupId;
use lifesign_core::time::{Duration, Instant};
use lifesign_node::lifecycle::{Progress, Step};

use super::{Group, Groups};
use crate::daemon::jobs::{Job, Jobs};
use crate::daemon::journal::Alert;
use crate::daemon::node::Node;
use crate::process::agent::convention::{self, Convention, Judgement, Patience};
use crate::process::agent::promotable::{self, Task};
use crate::process::agent::{self, Action, Call, unit};
use crate::process::executor::message::{Outcome, Request, last_words};
use crate::settings::{Service, Settings};

/// One service on this node.
#[derive(Debug)]
pub(super) struct ServiceState {
    /// How it is, in a few words.
    text: String,
    /// How long it has been on its way.
    patience: Patience,
    /// Whether it has ever said that it runs: if not, its script may know no `status`.
    has_answered: bool,
    /// Whether its last start has done nothing, because its program is not here.
    is_missing: bool,
    /// How often in a row its stop has been begun.
    stops: u32,
    /// When it is next asked whether it is well.
    pub(super) monitor_due: Option<Instant>,
    /// By which settings it was started, where those in force would start another program.
    pub(super) started_by: Option<Box<Service>>,
}

impl Default for ServiceState {
    fn default() -> Self {
        Self {
            text: "stopped".to_owned(),
            patience: Patience::default(),
            has_answered: false,
            is_missing: false,
            stops: 0,
            monitor_due: None,
            started_by: None,
        }
    }
}

impl ServiceState {
    /// Returns by which settings an action is done, where `service` is in force: what runs is asked
    /// and stopped as it was started.
    pub(super) fn settings_for<'s>(&'s self, action: Action, service: &'s Service) -> &'s Service {
        match action {
            Action::Look | Action::Start => service,
            Action::Stop | Action::Verify | Action::Monitor => {
                self.started_by.as_deref().unwrap_or(service)
            }
        }
    }
}

impl Group {
    /// Returns by which settings an action of a service is done, where `service` is in force.
    fn settings_for<'s>(&'s self, at: usize, action: Action, service: &'s Service) -> &'s Service {
        self.services.get(at).map_or(service, |state| state.settings_for(action, service))
    }

    /// Monitors no service until the monitors are armed again.
    pub(super) fn forget_monitors(&mut self) {
        self.services.iter_mut().for_each(|state| state.monitor_due = None);
    }

    /// Returns which services have never run here, as their programs are not here, one bit each.
    pub(super) fn missing_services(&self) -> u64 {
        let states = self.services.iter().zip(0..u64::BITS);
        states.fold(0, |bits, (state, at)| bits | u64::from(state.is_missing) << at)
    }

    /// Returns when each service is next asked.
    pub(super) fn monitors_due(&self) -> impl Iterator<Item = Instant> {
        self.services.iter().filter_map(|state| state.monitor_due)
    }
}

impl Groups {
    /// Runs a service's command, or returns the step that follows if that cannot be.
    pub(in crate::daemon) fn run(
        &mut self,
        id: GroupId,
        service: usize,
        action: Action,
        node: &mut Node,
        jobs: &mut Jobs,
    ) -> Option<Step> {
        if self.submit(id, service, action, node, jobs) {
            return None;
        }
        node.alert(format!("{}: the executor takes no command", node.group_name(id.index())));
        self.all.get_mut(id.index())?.lifecycle.done(service, action, false)
    }

    fn submit(
        &mut self,
        id: GroupId,
        service: usize,
        action: Action,
        node: &Node,
        jobs: &mut Jobs,
    ) -> bool {
        let (at, now) = (id.index(), node.engine.now());
        let Some(known) = node.settings.groups.get(at) else { return false };
        let Some(in_force) = known.services.get(service) else { return false };
        let Some(group) = self.all.get_mut(at) else { return false };
        if let Some(state) = group.services.get_mut(service)
            && matches!(action, Action::Look | Action::Start)
            && state.started_by.take().is_some()
        {
            self.supervisor.set_service(id, service, in_force);
        }
        if group.settings_for(service, action, in_force).convention.begins_with(action) {
            group.change_since = now;
        }
        let settings = group.settings_for(service, action, in_force);
        let token = node.engine.group(id).and_then(|state| state.role().token());
        let call = Call {
            group: &known.name,
            node: &node.name(),
            token: token.unwrap_or_default(),
            limit: agent::limit(settings, action, now.since(group.change_since)),
        };
        // A replica that could not be demoted is stopped, and so on in turns.
        let stops = group.services.get(service).map_or(0, |state| state.stops);
        let command = if action == Action::Stop && settings.replica.is_some() && stops % 2 == 1 {
            promotable::command(settings, Task::Stop, &call)
        } else {
            agent::command(settings, action, &call)
        };
        let Some(command) = command else { return false };
        let job = Job::Service { group: at, service, action };
        let is_taken = jobs.submit(job, |id| Request::Run { id, command }).is_ok();
        if is_taken
            && action.is_change()
            && let Some(state) = group.services.get_mut(service)
        {
            state.text = format!("{action} is running");
            state.stops = if action == Action::Stop { stops.wrapping_add(1) } else { 0 };
        }
        is_taken
    }

    /// Ends the start command of a group that runs, or returns the next step if none does.
    pub(in crate::daemon) fn cancel(&mut self, id: GroupId, jobs: &mut Jobs) -> Option<Step> {
        let is_it = |job: &Job| {
            matches!(
                job,
                Job::Service { group, action: Action::Look | Action::Start, .. }
                    if *group == id.index()
            )
        };
        let Some(running) = jobs.find(is_it) else {
            return self.all.get_mut(id.index())?.lifecycle.nothing_to_cancel();
        };
        // Its own time limit ends a command that cannot be cancelled.
        jobs.cancel(running);
        None
    }

    /// Notes how a service's command has ended, and returns the next step.
    pub(in crate::daemon) fn handle_service_ended(
        &mut self,
        (at, service, action): (usize, usize, Action),
        (outcome, output): (&Outcome, &str),
        node: &mut Node,
        jobs: &mut Jobs,
        now: Instant,
    ) -> Option<Step> {
        let settings = node.settings.groups.get(at).and_then(|group| group.services.get(service));
        let group = self.all.get_mut(at)?;
        let settings = settings.map(|in_force| group.settings_for(service, action, in_force));
        let is_unit = settings.is_some_and(|it| it.convention == Convention::Systemd);
        if is_unit && action == Action::Monitor && !unit::has_answered(outcome) {
            let text = format!("systemd gives no answer: {outcome}{}", last_words(output));
            node.alert(Alert::about(&format!("{}: ", service_name(at, service, node)), &text));
            return self.handle_monitored(GroupId::at(at)?, service, true, node, jobs, now);
        }
        let (judgement, limit) = match settings {
            Some(it) => (agent::judge(it, action, (outcome, output)), it.start_limit),
            None => {
                (convention::judge(Convention::Command, action, outcome, output), Duration::ZERO)
            }
        };
        let judgement = group.judge((service, limit), action, judgement, now);
        let is_good = judgement.is_good;
        let name = service_name(at, service, node);
        if group.is_unmonitorable(service, action, &judgement) {
            node.alert(format!(
                "{name}: its script does not say that it runs: it is not monitored"
            ));
            return None;
        }
        if is_good && !matches!(action, Action::Stop | Action::Verify) {
            node.end_alerts(&format!("{name}: "));
        }
        // That something does not run before it is started is no news.
        if !is_good && *outcome != Outcome::Cancelled && action != Action::Look {
            let what = format!("{action} {}{}", judgement.said, last_words(output));
            let alert = Alert::about(&format!("{name}: "), &what);
            group.failures.note(None, &alert.text);
            node.alert(alert);
        }
        if let Some(state) = group.services.get_mut(service)
            && let Some(text) = state_text(action, &judgement)
        {
            state.text = text;
        }
        if action == Action::Monitor {
            return self.handle_monitored(GroupId::at(at)?, service, is_good, node, jobs, now);
        }
        group.lifecycle.done(service, action, is_good)
    }

    /// Has a service asked again after its interval, or does something about it if it is dead.
    fn handle_monitored(
        &mut self,
        id: GroupId,
        service: usize,
        is_good: bool,
        node: &mut Node,
        jobs: &mut Jobs,
        now: Instant,
    ) -> Option<Step> {
        let group = self.all.get_mut(id.index())?;
        if group.lifecycle.progress() != Progress::Up {
            return None;
        }
        // In maintenance a dead service is shown and monitored on, and nothing is done about it.
        let is_left_alone = node.engine.maintenance_end(id).is_some();
        if !is_good && !is_left_alone {
            return self.handle_dead(id, service, node, jobs, now);
        }
        let known = node.settings.groups.get(id.index())?.services.get(service)?;
        let state = group.services.get_mut(service)?;
        let settings = state.settings_for(Action::Monitor, known);
        // The settings may have lost the monitor since it was begun.
        let interval = settings.monitor.as_ref().map(|_| settings.monitor_interval);
        state.monitor_due = interval.map(|interval| now + interval);
        None
    }

    /// Has every service of a group that is up monitored from now on.
    pub(in crate::daemon) fn arm_monitors(
        &mut self,
        id: GroupId,
        settings: &Settings,
        jobs: &mut Jobs,
        now: Instant,
    ) {
        abandon_monitors(id, jobs);
        let known = self.all.get_mut(id.index()).zip(settings.groups.get(id.index()));
        let Some((group, known)) = known else { return };
        for (state, service) in group.services.iter_mut().zip(&known.services) {
            state.monitor_due = service.monitor.as_ref().map(|_| now + service.monitor_interval);
        }
    }

    /// Asks the services whose time has come whether they are well.
    pub(in crate::daemon) fn monitor(&mut self, node: &mut Node, jobs: &mut Jobs, now: Instant) {
        let is_due =
            |state: &ServiceState| state.monitor_due.is_some_and(|due| now.has_reached(due));
        for id in GroupId::all().take(self.all.len()) {
            while let Some((service, state)) = self.all.get_mut(id.index()).and_then(|group| {
                group.services.iter_mut().enumerate().find(|(_, state)| is_due(state))
            }) {
                state.monitor_due = None;
                if !self.submit(id, service, Action::Monitor, node, jobs) {
                    // A service that cannot be asked is asked again later.
                    let _none = self.handle_monitored(id, service, true, node, jobs, now);
                }
            }
        }
    }

    /// Returns how each service of a group is, in a few words.
    pub(in crate::daemon) fn service_texts(&self, id: GroupId) -> Vec<String> {
        let group = self.all.get(id.index());
        group.into_iter().flat_map(|it| &it.services).map(|state| state.text.clone()).collect()
    }
}

impl Group {
    fn judge(
        &mut self,
        (service, limit): (usize, Duration),
        action: Action,
        judgement: Judgement,
        now: Instant,
    ) -> Judgement {
        let Some(state) = self.services.get_mut(service) else { return judgement };
        state.has_answered |= judgement.is_good && matches!(action, Action::Look | Action::Monitor);
        if action == Action::Monitor {
            return state.patience.judge(judgement, limit, now);
        }
        state.patience = Patience::default();
        match action {
            Action::Start => state.is_missing = judgement.is_missing,
            // It never ran here, so there is nothing that could still run.
            Action::Stop | Action::Verify if state.is_missing && judgement.is_missing => {
                return Judgement { is_good: true, ..judgement };
            }
            _ => {}
        }
        judgement
    }

    /// Returns whether a service has started well, and its script has never said that it runs; then
    /// it is monitored no more.
    fn is_unmonitorable(&mut self, at: usize, action: Action, judgement: &Judgement) -> bool {
        let Some(state) = self.services.get_mut(at) else { return false };
        let is_it = action == Action::Monitor && judgement.is_no_answer && !state.has_answered;
        if is_it {
            state.text = "started, not monitored".to_owned();
            state.monitor_due = None;
        }
        is_it
    }
}

/// Ends the monitors of a group that run: what they would find is no news of what is up after this.
pub(super) fn abandon_monitors(id: GroupId, jobs: &mut Jobs) {
    jobs.abandon(|job| {
        matches!(job, Job::Service { group, action: Action::Monitor, .. } if *group == id.index())
    });
}

pub(super) fn service_name(at: usize, service: usize, node: &Node) -> String {
    let group = node.group_name(at);
    let known = node.settings.groups.get(at).and_then(|group| group.services.get(service));
    known.map_or_else(|| group.clone(), |service| format!("{group}/{}", service.name))
}

/// Returns how a service is after `action`, in a few words, if that is known then.
fn state_text(action: Action, judgement: &Judgement) -> Option<String> {
    let Judgement { is_good, said, .. } = judgement;
    match (action, is_good) {
        (Action::Monitor, true) if !said.is_empty() => Some(format!("started, {said}")),
        (Action::Start | Action::Monitor | Action::Look, true) => Some("started".to_owned()),
        (Action::Stop | Action::Verify, true) => Some("stopped".to_owned()),
        (Action::Look, false) => None,
        (Action::Verify, false) => Some(format!("stop failed: {said}")),
        (Action::Start | Action::Stop | Action::Monitor, false) => {
            Some(format!("{action} failed: {said}"))
        }
    }
}
