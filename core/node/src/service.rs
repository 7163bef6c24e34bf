//! A service: what it can be asked to do, and what follows from its answers.

pub(crate) mod action;

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use lifesign_core::time::{Duration, Instant};

use crate::config::{ServiceConfig, Site};
use crate::input::{Outcome, Said};

pub use self::action::{Action, Probes};

/// How a service is.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum State {
    /// It does not run.
    Stopped,
    /// It is being started or stopped.
    Busy(Action),
    /// It runs. Mostly there is nothing else to say.
    Started(String),
    /// It was started, and its script has never said that it runs.
    Unmonitored,
    /// A command has failed, as the text says.
    Failed(Action, String),
}

/// How long a service has been on its way from one state to the other, by its regular answers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Transition {
    since: Option<Instant>,
}

impl Transition {
    /// Takes in an answer, and returns whether the service has been on its way for `limit`: one
    /// that dies again and again as it starts is not well.
    pub fn is_overdue(&mut self, is_changing: bool, limit: Duration, now: Instant) -> bool {
        self.since = is_changing.then(|| self.since.unwrap_or(now));
        self.since.take_if(|since| now.since(*since) >= limit).is_some()
    }
}

/// What is wrong with a service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Fault {
    Failed(Action),
    Unanswered,
    Degraded,
}

/// What follows from the end of a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Judged {
    /// All is as it should be, or nothing else is known.
    Good,
    /// It is not; with what was said, if that is news.
    Failed(Option<String>),
    /// The service cannot be monitored.
    Unmonitored,
}

/// One service on this server.
#[derive(Clone, Debug, Hash)]
pub struct Service {
    /// By which it was started last. What runs is watched and stopped as it was started.
    pub(crate) present: ServiceConfig,
    /// By which it is started next.
    next: ServiceConfig,
    state: State,
    /// What has gone wrong since it was last well, with what was said.
    pub(crate) faults: Vec<(Fault, String)>,
    transition: Transition,
    /// Whether it has ever said that it runs: if not, its script may know no `status`.
    has_answered: bool,
    /// Whether it is down if its program is not here: its last start has done nothing for that
    /// reason, or it has been stopped since.
    pub(crate) is_missing: bool,
    /// Until when its last start may take effect, if that has not ended by itself.
    pub(crate) start_until: Option<Instant>,
    /// Whether its last stop has succeeded, and is repeated only because of that.
    pub(crate) is_stop_early: bool,
    /// Whether its last stop has not told if it has succeeded.
    is_stop_untold: bool,
    /// How often in a row its stop has been begun.
    pub(crate) stops: u32,
    /// The last words of its last stop. Only they tell why a demotion has failed.
    stop_words: String,
    /// When it is next asked whether it is well.
    pub(crate) monitor_due: Option<Instant>,
    /// When that would have been, while it is asked earlier.
    pub(crate) regular_due: Option<Instant>,
    /// What its monitor has said last, from its start until the monitor first succeeds.
    unconfirmed: Option<String>,
    /// Whether it was started since the monitors of its group were last armed.
    is_new: bool,
}

impl Service {
    pub(crate) fn new(config: ServiceConfig) -> Self {
        Self {
            present: config,
            next: config,
            state: State::Stopped,
            faults: Vec::new(),
            transition: Transition::default(),
            has_answered: false,
            is_missing: false,
            start_until: None,
            is_stop_early: false,
            is_stop_untold: false,
            stops: 0,
            stop_words: String::new(),
            monitor_due: None,
            regular_due: None,
            unconfirmed: None,
            is_new: false,
        }
    }

    /// Returns how it is.
    #[must_use]
    pub const fn state(&self) -> &State {
        &self.state
    }

    /// Returns whether the last answer of its monitor was that it does not run.
    pub(crate) const fn is_dead(&self) -> bool {
        matches!(self.state, State::Failed(Action::Monitor, _))
    }

    pub(crate) fn is_unmonitored(&self) -> bool {
        self.state == State::Unmonitored
    }

    /// Takes another configuration while it may run. Limits and monitors count from now on, unless
    /// another program may be meant.
    pub(crate) fn configure(&mut self, new: ServiceConfig, is_monitored: bool, now: Instant) {
        self.next = new;
        if new.program != self.present.program {
            return;
        }
        let before = core::mem::replace(&mut self.present, new);
        let pace = |it: ServiceConfig| (it.has_monitor, it.monitor_interval);
        if is_monitored && pace(before) != pace(new) {
            self.arm_monitor(now);
        }
    }

    pub(crate) fn arm_monitor(&mut self, now: Instant) {
        self.regular_due = None;
        self.monitor_due = self.present.has_monitor.then(|| now + self.present.monitor_interval);
    }

    /// Has it asked now too. That answer is only shown: the service may still be getting ready.
    pub(crate) fn monitor_early(&mut self, now: Instant) {
        if self.monitor_due.is_some_and(|due| now < due) {
            let due = self.monitor_due.replace(now);
            self.regular_due = self.regular_due.or(due);
        }
    }

    /// Returns whether it was asked early, and has not answered.
    pub(crate) fn awaits_early_answer(&self) -> bool {
        self.regular_due.is_some() && self.unconfirmed().is_none_or(str::is_empty)
    }

    /// Has its monitor asked from now on until it agrees that the service has started.
    pub(crate) fn confirm_start(&mut self, now: Instant) {
        if core::mem::take(&mut self.is_new) && self.present.site == Site::Local {
            self.unconfirmed = Some(String::new());
            self.monitor_early(now);
        }
    }

    /// Returns what its monitor has said last, if that has not succeeded since the start.
    pub(crate) fn unconfirmed(&self) -> Option<&str> {
        self.unconfirmed.as_deref().filter(|_| self.present.has_monitor)
    }

    /// Takes in an answer of a monitor that has yet to succeed, and returns whether it is to be
    /// ignored: the service has until its regular monitor to get ready.
    pub(crate) fn handle_unready(&mut self, outcome: Outcome, said: &Said, again: Instant) -> bool {
        if outcome.is_good() {
            return false;
        }
        // A script that knows no `status` never confirms anything.
        self.unconfirmed = (outcome != Outcome::Mute).then(|| said.clone().whole());
        let Some(regular) = self.regular_due.take() else { return false };
        self.monitor_due = Some(regular);
        if self.unconfirmed.is_some() {
            self.monitor_early(again);
        }
        true
    }

    /// Notes that a command begins, and returns whether a change begins with it.
    pub(crate) fn begin(&mut self, action: Action) -> bool {
        if matches!(action, Action::Look | Action::Start) {
            (self.present, self.is_missing) = (self.next, false);
        }
        if action.is_change() {
            self.state = State::Busy(action);
            (self.is_new, self.unconfirmed) = (action == Action::Start, None);
            self.stops = if action == Action::Stop { self.stops.wrapping_add(1) } else { 0 };
        }
        match action {
            Action::Look | Action::Stop => true,
            Action::Start => !self.present.probes.is_asked_first,
            Action::Verify | Action::Monitor => false,
        }
    }

    /// Takes in how a command has ended.
    pub(crate) fn handle_ended(
        &mut self,
        action: Action,
        outcome: Outcome,
        mut said: Said,
        now: Instant,
    ) -> Judged {
        let limit = self.present.start_limit;
        let is_changing = action == Action::Monitor && outcome == Outcome::Changing;
        let is_good = match (action, outcome) {
            (Action::Monitor, Outcome::Refused) => return Judged::Good,
            (Action::Monitor, Outcome::Unanswered) => {
                self.set_fault(Fault::Unanswered, said.whole());
                return Judged::Good;
            }
            (Action::Monitor, Outcome::Mute) if !self.has_answered => {
                self.state = State::Unmonitored;
                return Judged::Unmonitored;
            }
            _ if self.transition.is_overdue(is_changing, limit, now) => {
                said.brief = format!("still {} after {limit}", said.brief);
                false
            }
            // It never ran here, so there is nothing that could still run.
            (Action::Stop | Action::Verify, Outcome::Missing) => self.is_missing,
            (Action::Stop, Outcome::Mute) => self.present.probes.is_verified,
            (Action::Verify, Outcome::Mute) => !self.is_stop_untold,
            _ => is_changing || outcome.is_good(),
        };
        match action {
            Action::Monitor if outcome.is_good() => self.unconfirmed = None,
            Action::Start => {
                self.is_missing = outcome == Outcome::Missing;
                self.start_until.take_if(|_| !outcome.is_interrupted());
            }
            Action::Stop => {
                self.stop_words.clone_from(&said.rest);
                self.is_stop_untold = outcome == Outcome::Mute;
            }
            Action::Verify if said.rest.is_empty() => said.rest.clone_from(&self.stop_words),
            _ => {}
        }
        if is_good {
            self.handle_good(action, said.brief.clone());
            if outcome == Outcome::Degraded {
                self.set_fault(Fault::Degraded, said.whole());
            }
            return Judged::Good;
        } else if action == Action::Look {
            // That something does not run before it is started is no news.
            return Judged::Failed(None);
        }
        self.is_stop_early = false;
        self.state = State::Failed(action, said.brief.clone());
        let news = (outcome != Outcome::Cancelled).then(|| said.whole());
        news.iter().for_each(|said| self.set_fault(Fault::Failed(action), said.clone()));
        Judged::Failed(news)
    }

    /// Takes in that a command of a stop has succeeded which began at `since`, and returns whether
    /// that stands. It does not if a cancelled start could still take effect afterwards.
    pub(crate) fn confirm_stop(&mut self, action: Action, since: Instant) -> bool {
        if action == Action::Stop && self.present.probes.is_verified {
            return true;
        }
        self.is_missing = true;
        self.start_until.take_if(|until| since.has_reached(*until));
        self.is_stop_early = self.start_until.is_some();
        if self.is_stop_early {
            let said = "is repeated until its interrupted start can no longer take effect";
            self.state = State::Failed(Action::Stop, said.into());
            self.set_fault(Fault::Failed(Action::Stop), said.into());
        }
        self.start_until.is_none()
    }

    /// Returns whether it was started in another way than it would be now.
    #[cfg(feature = "__internal")]
    #[must_use]
    pub fn is_outdated(&self) -> bool {
        self.present.program != self.next.program
    }

    fn handle_good(&mut self, action: Action, said: String) {
        self.has_answered |= matches!(action, Action::Look | Action::Monitor);
        // A stop that is repeated for the sake of another service needs no more force.
        if action == Action::Verify {
            self.stops = 0;
        }
        self.state = match action {
            Action::Stop | Action::Verify => return self.state = State::Stopped,
            Action::Monitor => State::Started(said),
            Action::Look | Action::Start => State::Started(String::new()),
        };
        self.faults.clear();
    }

    fn set_fault(&mut self, fault: Fault, said: String) {
        self.faults.retain(|(other, _)| *other != fault);
        self.faults.push((fault, said));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_changed_interval_counts_from_now_on_unless_another_program_is_meant() {
        let every = |millis| ServiceConfig {
            has_monitor: true,
            monitor_interval: Duration::from_millis(millis),
            ..ServiceConfig::default()
        };
        let other = ServiceConfig { program: 1.into(), ..every(3) };
        for (new, due) in [(every(10), 10), (every(3), 4), (other, 10)] {
            let mut service = Service::new(every(10));
            service.arm_monitor(Instant::ZERO);
            service.configure(new, true, Instant::from_micros(1000));
            assert_eq!(service.monitor_due, Some(Instant::from_micros(due * 1000)));
        }
    }

    #[test]
    fn a_stop_that_tells_nothing_needs_an_answer_to_the_question() {
        let config = ServiceConfig { probes: Probes::new(true, true), ..ServiceConfig::default() };
        for (stop, question, is_proved) in [
            (Outcome::Good, Outcome::Mute, true),
            (Outcome::Mute, Outcome::Good, true),
            (Outcome::Mute, Outcome::Mute, false),
        ] {
            let mut service = Service::new(config);
            let mut end = |action, outcome| {
                service.handle_ended(action, outcome, Said::default(), Instant::ZERO)
                    == Judged::Good
            };
            assert_eq!(end(Action::Stop, stop) && end(Action::Verify, question), is_proved);
        }
    }

    #[test]
    fn a_stop_that_fails_is_not_excused_by_a_cancelled_start() {
        let mut service = Service::new(ServiceConfig::default());
        service.start_until = Some(Instant::from_micros(1));
        assert!(!service.confirm_stop(Action::Verify, Instant::ZERO) && service.is_stop_early);
        service.handle_ended(Action::Stop, Outcome::Bad, Said::default(), Instant::ZERO);
        assert!(!service.is_stop_early);
    }

    #[test]
    fn a_service_that_has_not_stopped_is_reported_with_the_words_of_its_stop() {
        let said = |brief: &str, rest: &str| Said::new(brief.into(), rest.into());
        let mut service = Service::new(ServiceConfig::default());
        for (stop, monitor, told) in [(" why", "", "up why"), (" why", " pid", "up pid")] {
            service.handle_ended(Action::Stop, Outcome::Good, said("", stop), Instant::ZERO);
            let verified = said("up", monitor);
            let judged =
                service.handle_ended(Action::Verify, Outcome::Bad, verified, Instant::ZERO);
            assert_eq!(judged, Judged::Failed(Some(told.into())));
        }
    }
}
