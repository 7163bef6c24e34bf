//! In which order the supervisor stops what a dead daemon has left, and what follows from the
//! result. Nothing here does I/O.

use crate::process::teardown::stops::Stops;
use crate::process::watchdog::feeder::decisions::Verdict;
use crate::state::started::{Found, Started};

/// With how many executors the supervisor tries to stop the services.
const ATTEMPTS: u32 = 8;

/// What the supervisor does next.
#[derive(Clone, Debug)]
pub enum Step {
    /// Stop these groups, with a new executor if there is none. Answer: `handle_stopped`.
    Stop(Vec<Started>),
    /// Read the record. Answer: `handle_record`.
    Read,
    /// It is over.
    End(Left),
}

/// What may still run when the supervisor is done.
#[derive(Clone, Debug, Default)]
pub struct Left {
    is_any: bool,
    /// Why the machine has to be reset because of that, if it has to be.
    reason_to_bite: Option<String>,
}

impl Left {
    /// Returns whether all services have stopped. Only then may the leave message be sent.
    pub const fn is_nothing(&self) -> bool {
        !self.is_any
    }

    /// Returns what the feeder is told.
    pub fn verdict(&self) -> Verdict {
        self.reason_to_bite.clone().map_or(Verdict::Disarm, Verdict::Leave)
    }

    fn add<'s>(&mut self, mut groups: impl Iterator<Item = &'s Started> + Clone) {
        self.is_any |= groups.clone().next().is_some();
        if let Some(group) = groups.find(|group| group.terms.watchdog) {
            let why = format!("the daemon had ended, and {} did not stop", group.terms.name);
            self.reason_to_bite = Some(why);
        }
    }
}

/// The stop of what the daemon has told of, and then of what only its record has.
#[derive(Clone, Debug)]
pub struct Cleanup {
    told: Vec<Started>,
    attempts: u32,
    has_read: bool,
    left: Left,
}

impl Cleanup {
    /// Begins with what the daemon has `told` of its groups.
    pub fn new(mut told: Vec<Started>) -> Self {
        told.iter_mut()
            .filter(|group| group.token.is_none())
            .for_each(|group| group.services.clear());
        Self { told, attempts: 0, has_read: false, left: Left::default() }
    }

    /// Returns the first step of an attempt.
    pub fn begin(&mut self) -> Step {
        (self.attempts, self.has_read, self.left) = (self.attempts + 1, false, Left::default());
        Step::Stop(self.told.clone())
    }

    pub fn handle_stopped(&mut self, stops: &Stops, is_executor_gone: bool) -> Step {
        self.left.add(stops.unstopped().iter().map(|service| service.group));
        if self.left.is_any && is_executor_gone && self.attempts < ATTEMPTS {
            self.begin()
        } else if self.left.is_any || self.has_read {
            Step::End(self.left.clone())
        } else {
            Step::Read
        }
    }

    pub fn handle_record(&mut self, found: Found) -> Step {
        (self.has_read, self.left.is_any) = (true, found.error.is_some());
        Step::Stop(found.groups)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::started::Terms;

    #[test]
    fn what_needs_the_watchdog_and_runs_on_is_left_to_it() {
        for watchdog in [false, true] {
            let group =
                Started { terms: Terms { watchdog, ..Terms::default() }, ..Started::default() };
            let mut left = Left::default();
            left.add([].iter());
            assert!(left.is_nothing() && left.verdict() == Verdict::Disarm, "all has stopped");
            left.add([group].iter());
            assert!(!left.is_nothing() && (left.verdict() != Verdict::Disarm) == watchdog);
        }
    }
}
