//! The services of a group that run on every node, whoever holds the group.
//!
//! They form a stack: each starts after those before it, and stops before them. One that has
//! failed, has changed or is no longer wanted is *condemned*, together with all above it. Groups
//! that need a condemned service leave this node before it stops.
//!
//! A service is asked before its start, so one that has outlived a daemon is not interrupted. One
//! that has outlived a daemon and is not wanted any more is stopped before another starts.

use alloc::string::String;
use alloc::vec::Vec;

use lifesign_core::group::GroupId;
use lifesign_core::time::{Duration, Instant};

use crate::config::{Fingerprint, ServiceConfig};
use crate::effect::{Effects, Job};
use crate::input::{Outcome, Said};
use crate::service::{Action, Fault, Judged, Service, State};

/// The pause after a failed start or stop, and after a failure beyond `restarts`.
const BACK_OFF: Duration = Duration::from_millis(30_000);
/// How often a service is asked that has started and is not ready yet.
const UNREADY: Duration = Duration::from_millis(500);

/// A command of such a service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Command {
    /// The group.
    pub group: GroupId,
    /// The service as it was started, which the configuration may no longer have.
    pub program: Fingerprint,
    /// What it is to do.
    pub action: Action,
    /// How much is used up of the timeout that a change shares with its questions.
    pub elapsed: Duration,
}

/// What is wrong with such a service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trouble {
    /// This command has failed.
    Failed(Action),
    /// The service manager does not answer.
    Unanswered,
    /// Its monitor says that it is degraded.
    Degraded,
    /// Its script has no `status`.
    Unmonitored,
    /// It was lately restarted.
    Restarted,
    /// It may run from before, it is not wanted any more, and its stop has failed.
    Unstopped,
}

/// What may happen to such services now.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Allowed {
    pub(crate) start: bool,
    pub(crate) stop: bool,
}

/// A service that may run, and that this daemon has neither started nor taken over.
#[derive(Clone, Debug, Hash)]
struct Inherited {
    config: ServiceConfig,
    /// What its stop has said, if that has failed. Another stop could hit its successor.
    failure: Option<String>,
}

/// Those services of one group on this node.
#[derive(Clone, Debug, Default, Hash)]
pub struct Everywhere {
    wanted: Vec<ServiceConfig>,
    /// Those that may be running.
    stack: Vec<Service>,
    /// In the order of their start.
    inherited: Vec<Inherited>,
    /// The lowest one that has to stop.
    condemned: Option<usize>,
    /// Since when the highest one is being started or stopped.
    changing: Option<Instant>,
    next_start: Option<Instant>,
    next_stop: Option<Instant>,
    /// The restarts that count, each with the moment at which it no longer does.
    restarts: Vec<(Fingerprint, Instant)>,
    /// The last failure, until its service is well again.
    failure: Option<(Fingerprint, Action, String)>,
}

impl Everywhere {
    /// Returns the state of the service with this name, if it may be running.
    #[must_use]
    pub fn state(&self, name: Fingerprint) -> Option<&State> {
        self.stack.iter().find(|it| it.present.name == name).map(Service::state)
    }

    /// Returns whether a program may be running.
    #[must_use]
    pub fn has(&self, program: Fingerprint) -> bool {
        self.is_on_stack(program) || self.inherited.iter().any(|old| old.config.program == program)
    }

    fn is_on_stack(&self, program: Fingerprint) -> bool {
        self.stack.iter().any(|service| service.present.program == program)
    }

    /// Takes in a service that may run although this daemon has not started it.
    pub(crate) fn inherit(&mut self, config: ServiceConfig) {
        // No group waits for it, even if its successor has its name.
        let config = ServiceConfig { name: config.program, ..config };
        self.inherited.push(Inherited { config, failure: None });
    }

    /// Returns the inherited service that has to stop next.
    fn unwanted(&self) -> Option<ServiceConfig> {
        let untried = self.inherited.iter().filter(|old| old.failure.is_none());
        untried
            .map(|old| old.config)
            .rfind(|old| self.wanted.iter().all(|new| new.program != old.program))
    }

    /// Returns the service that has to start next, unless a command is under way.
    pub(crate) fn unstarted(&self) -> Option<&ServiceConfig> {
        self.wanted.get(self.stack.len()).filter(|_| self.changing.is_none())
    }

    /// Returns the services whose stop may be still to come.
    pub(crate) fn stoppable(&self) -> impl Iterator<Item = &ServiceConfig> {
        let untried = self.inherited.iter().filter(|old| old.failure.is_none());
        self.stack.iter().map(|service| &service.present).chain(untried.map(|old| &old.config))
    }

    /// Has these services run from now on.
    pub(crate) fn want(&mut self, wanted: &[ServiceConfig], now: Instant) {
        self.restarts.retain(|(_, end)| now < *end);
        if self.wanted == wanted {
            return;
        }
        self.wanted = wanted.into();
        self.failure.take_if(|(program, ..)| wanted.iter().all(|it| it.program != *program));
        (self.next_start, self.next_stop) = (None, None);
        let pairs = self.stack.iter_mut().zip(wanted);
        let mut kept = 0;
        for (service, new) in pairs.take_while(|(it, new)| it.present.program == new.program) {
            service.configure(*new, service.monitor_due.is_some(), now);
            kept += 1;
        }
        self.condemn(kept);
    }

    /// Has a service and those after it stopped, and started again if they are wanted.
    pub(crate) fn condemn(&mut self, at: usize) {
        if at < self.kept() {
            self.condemned = Some(at);
        }
    }

    /// Has each service that is monitored asked at once.
    pub(crate) fn monitor_now(&mut self, now: Instant) {
        for service in &mut self.stack {
            service.monitor_due = service.monitor_due.map(|_| now);
        }
    }

    /// Forgets the restarts, and ends a pause.
    pub(crate) fn forgive(&mut self) {
        self.restarts.clear();
        (self.next_start, self.next_stop) = (None, None);
    }

    fn kept(&self) -> usize {
        self.condemned.unwrap_or(self.stack.len())
    }

    /// Returns the names of the services that have to stop.
    pub(crate) fn condemned(&self) -> impl Iterator<Item = Fingerprint> {
        self.stack.iter().skip(self.kept()).map(|it| it.present.name)
    }

    /// Returns whether the service with this name is well. That is unknown while it starts.
    pub(crate) fn health(&self, name: Fingerprint) -> Option<bool> {
        let Some(at) = self.wanted.iter().position(|it| it.name == name) else {
            return Some(false);
        };
        let is_well = |it: &Service| match it.state() {
            State::Started(_) => it.unconfirmed().is_none(),
            state => *state == State::Unmonitored,
        };
        if at < self.kept() && self.stack.iter().take(at + 1).all(is_well) {
            return Some(true);
        }
        (self.failure.is_some() || self.condemned().any(|it| it == name)).then_some(false)
    }

    /// Begins the commands that are due, as far as it `may`.
    pub(crate) fn tend(&mut self, group: GroupId, may: Allowed, out: &mut Effects, now: Instant) {
        for pause in [&mut self.next_start, &mut self.next_stop] {
            pause.take_if(|end| now.has_reached(*end));
        }
        let kept = self.kept();
        for (at, service) in self.stack.iter_mut().enumerate() {
            let (program, elapsed) = (service.present.program, Duration::ZERO);
            let job = Job::Everywhere(Command { group, program, action: Action::Monitor, elapsed });
            if at >= kept {
                service.monitor_due = None;
                out.abandon(|_, other| *other == job);
            } else if service.monitor_due.take_if(|due| now.has_reached(*due)).is_some() {
                out.run(job);
            }
        }
        if self.changing.is_some() {
            return;
        }
        if let Some(old) = self.unwanted().filter(|old| !self.is_on_stack(old.program)) {
            self.stack.push(Service::new(old));
            self.condemn(kept);
        }
        let may_start = may.start && self.next_start.is_none();
        if self.condemned.is_some() {
            if may.stop && self.next_stop.is_none() {
                self.run(group, Action::Stop, out, now);
            }
        } else if let Some(next) = self.wanted.get(kept).filter(|_| may_start) {
            self.inherited.retain(|old| old.config.program != next.program);
            self.stack.push(Service::new(*next));
            self.run(group, if next.has_monitor { Action::Look } else { Action::Start }, out, now);
        }
    }

    /// Runs a command of the highest service.
    fn run(&mut self, group: GroupId, action: Action, out: &mut Effects, now: Instant) {
        let Some(service) = self.stack.last_mut() else { return };
        if service.begin(action) {
            self.changing = Some(now);
        }
        let elapsed = now.since(*self.changing.get_or_insert(now));
        let program = service.present.program;
        out.run(Job::Everywhere(Command { group, program, action, elapsed }));
    }

    /// Takes in the end of a command other than a monitor.
    pub(crate) fn handle_changed(
        &mut self,
        Command { group, program, action, .. }: Command,
        (outcome, said): (Outcome, Said),
        out: &mut Effects,
        now: Instant,
    ) {
        let Some(service) = self.stack.last_mut() else { return };
        let judged = service.handle_ended(action, outcome, said, now);
        let is_inherited = self.inherited.iter().any(|old| old.config.program == program);
        match (action, judged == Judged::Good) {
            (Action::Look, false) => return self.run(group, Action::Start, out, now),
            (Action::Stop, true) if service.present.probes.is_verified => {
                return self.run(group, Action::Verify, out, now);
            }
            (Action::Stop | Action::Verify, _) if is_inherited => {
                return self.end_inherited(program, judged);
            }
            (Action::Stop | Action::Verify, true) => {
                self.stack.pop();
                self.condemned.take_if(|at| *at >= self.stack.len());
                self.failure.take_if(|it| matches!(it.1, Action::Stop | Action::Verify));
            }
            (Action::Stop | Action::Verify, false) => self.next_stop = Some(now + BACK_OFF),
            (_, true) => {
                service.arm_monitor(now);
                service.confirm_start(now);
                self.failure.take_if(|it| it.0 == program && service.unconfirmed().is_none());
            }
            // What has failed half-way is stopped.
            (_, false) => {
                self.next_start = Some(now + BACK_OFF);
                self.condemn(self.stack.len().saturating_sub(1));
            }
        }
        if let Judged::Failed(said) = judged {
            self.failure = Some((program, action, said.unwrap_or_default()));
        }
        self.changing = None;
    }

    /// Takes an inherited service off the stack. One that has not stopped holds up no other.
    fn end_inherited(&mut self, program: Fingerprint, judged: Judged) {
        self.stack.pop();
        self.condemned.take_if(|at| *at >= self.stack.len());
        self.changing = None;
        let failure = match judged {
            Judged::Good => return self.inherited.retain(|old| old.config.program != program),
            Judged::Failed(said) => said.unwrap_or_default(),
            Judged::Unmonitored => String::new(),
        };
        if let Some(old) = self.inherited.iter_mut().find(|old| old.config.program == program) {
            old.failure = Some(failure);
        }
    }

    /// Takes in the answer of a monitor. A restart counts for `window`; without one, a dead service
    /// is left to the operator.
    pub(crate) fn handle_monitored(
        &mut self,
        program: Fingerprint,
        (outcome, said): (Outcome, Said),
        window: Option<Duration>,
        now: Instant,
    ) {
        let mut all = self.stack.iter_mut().enumerate();
        let Some((at, service)) = all.find(|it| it.1.present.program == program) else { return };
        if service.unconfirmed().is_some() && service.handle_unready(outcome, &said, now + UNREADY)
        {
            return;
        }
        let judged = service.handle_ended(Action::Monitor, outcome, said, now);
        if judged != Judged::Unmonitored {
            service.arm_monitor(now);
        }
        let Judged::Failed(said) = judged else {
            self.failure.take_if(|it| it.0 == program && !service.is_dead());
            return;
        };
        self.failure = Some((program, Action::Monitor, said.unwrap_or_default()));
        let Some(window) = window else { return };
        let count = self.restarts.iter().filter(|it| it.0 == program).count();
        if u32::try_from(count).is_ok_and(|it| it < service.present.restarts) && !outcome.is_hard()
        {
            self.restarts.push((program, now + window));
        } else {
            self.next_start = Some(now + BACK_OFF);
        }
        self.condemn(at);
    }

    /// Returns whether all have stopped, or one of them does not.
    pub(crate) fn has_ended(&self) -> bool {
        (self.stack.is_empty() && self.unwanted().is_none())
            || (self.wanted.is_empty() && self.next_stop.is_some())
    }

    /// Returns what is wrong with which program, and what that has said.
    pub(crate) fn troubles(&self) -> Vec<(Fingerprint, Trouble, &str)> {
        let mut all: Vec<_> =
            self.failure.iter().map(|it| (it.0, Trouble::Failed(it.1), it.2.as_str())).collect();
        for service in &self.stack {
            let program = service.present.program;
            all.extend(service.faults.iter().filter_map(|(fault, said)| match fault {
                Fault::Unanswered => Some((program, Trouble::Unanswered, said.as_str())),
                Fault::Degraded => Some((program, Trouble::Degraded, said.as_str())),
                Fault::Failed(_) => None,
            }));
            all.extend(service.is_unmonitored().then_some((program, Trouble::Unmonitored, "")));
        }
        all.extend(self.inherited.iter().filter_map(|old| {
            Some((old.config.program, Trouble::Unstopped, old.failure.as_deref()?))
        }));
        let wanted = self.wanted.iter().map(|it| it.program);
        let restarted = wanted.filter(|program| self.restarts.iter().any(|it| it.0 == *program));
        all.extend(restarted.map(|program| (program, Trouble::Restarted, "")));
        all
    }

    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        let monitors = self.stack.iter().map(|it| it.monitor_due);
        monitors.chain([self.next_start, self.next_stop]).flatten().min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The caller decides whether it may start before the turn in which its pause ends.
    #[test]
    fn a_service_is_the_next_to_start_also_during_its_pause() {
        let (mut services, service) = (Everywhere::default(), ServiceConfig::default());
        services.want(&[service], Instant::ZERO);
        services.next_start = Some(Instant::ZERO + BACK_OFF);
        assert_eq!(services.unstarted(), Some(&service));
    }
}
