//! When a command that runs is asked to end, killed, and given up. Nothing here does I/O.

use lifesign_core::time::{Duration, Instant};

use super::message::Outcome;

/// How long a killed process may take to disappear before it is reported as unkillable.
const PATIENCE: Duration = Duration::from_millis(5000);

/// What is to be done with the process group of a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step {
    Ask,
    Kill,
    /// It is reported as [unkillable](Outcome::Unkillable).
    GiveUp,
}

/// How far the ending of a command has come.
#[derive(Clone, Debug)]
pub struct Ending {
    grace: Duration,
    next: Step,
    due: Instant,
    verdict: Option<Outcome>,
}

impl Ending {
    /// The command may run until its `deadline`, and is killed one `grace` after it was asked.
    pub const fn new(deadline: Instant, grace: Duration) -> Self {
        Self { grace, next: Step::Ask, due: deadline, verdict: None }
    }

    /// Ends it before its time, unless its end has begun.
    pub fn cancel(&mut self, now: Instant) -> Option<Step> {
        self.verdict.is_none().then(|| self.ask(Outcome::Cancelled, now))
    }

    /// Returns what is due for a command that has not exited.
    pub fn poll(&mut self, now: Instant) -> Option<Step> {
        now.has_reached(self.due).then(|| match self.next {
            Step::Ask => self.ask(Outcome::TimedOut, now),
            Step::Kill => {
                (self.next, self.due) = (Step::GiveUp, now + PATIENCE);
                Step::Kill
            }
            Step::GiveUp => Step::GiveUp,
        })
    }

    pub const fn poll_timeout(&self) -> Instant {
        self.due
    }

    /// Returns what is reported in place of its exit status, once it was asked to end.
    pub const fn verdict(&self) -> Option<&Outcome> {
        self.verdict.as_ref()
    }

    fn ask(&mut self, verdict: Outcome, now: Instant) -> Step {
        (self.next, self.due, self.verdict) = (Step::Kill, now + self.grace, Some(verdict));
        Step::Ask
    }
}
