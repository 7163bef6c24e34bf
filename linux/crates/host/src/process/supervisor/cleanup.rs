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
    /// The numbers of the groups that have not stopped in this attempt.
    stuck: Vec<usize>,
    left: Left,
}

impl Cleanup {
    /// Begins with what the daemon has `told` of its groups.
    pub fn new(mut told: Vec<Started>) -> Self {
        told.iter_mut()
            .filter(|group| group.token.is_none())
            .for_each(|group| group.services.clear());
        Self { told, attempts: 0, has_read: false, stuck: Vec::new(), left: Left::default() }
    }

    /// Returns the first step of an attempt.
    pub fn begin(&mut self) -> Step {
        (self.attempts, self.has_read, self.left) = (self.attempts + 1, false, Left::default());
        Step::Stop(self.told.clone())
    }

    pub fn handle_stopped(&mut self, stops: &Stops, is_executor_gone: bool) -> Step {
        let unstopped = stops.unstopped();
        self.left.add(unstopped.iter().map(|service| service.group));
        self.stuck = unstopped.iter().map(|service| service.index).collect();
        if self.left.is_any && is_executor_gone && self.attempts < ATTEMPTS {
            self.begin()
        } else if self.left.reason_to_bite.is_some() || self.has_read {
            Step::End(self.left.clone())
        } else {
            Step::Read
        }
    }

    pub fn handle_record(&mut self, mut found: Found) -> Step {
        self.has_read = true;
        self.left.is_any |= found.error.is_some();
        for index in &self.stuck {
            let was_tried = |recorded: &&mut Started| self.told[*index].covers(recorded);
            let group = found.groups.get_mut(*index).filter(was_tried).map(std::mem::take);
            self.left.add(group.iter());
        }
        Step::Stop(found.groups)
    }
}

#[cfg(test)]
mod tests {
    use lifesign_core::time::Instant;

    use super::*;
    use crate::config::Service;
    use crate::config::sample::example;
    use crate::process::executor::message::Outcome;
    use crate::process::teardown::stops::Order;
    use crate::state::started::Terms;

    #[test]
    fn a_group_that_does_not_stop_hides_none_that_only_the_record_has() {
        let group = |watchdog| Started {
            terms: Terms { watchdog, ..Terms::default() },
            token: Some(1),
            services: example().groups[0].services.clone(),
            ..Started::default()
        };
        let mut cleanup = Cleanup::new(vec![group(false)]);
        let (mut step, mut stops) = (cleanup.begin(), Vec::new());
        let left = loop {
            step = match step {
                Step::Stop(groups) => {
                    stops.push(groups.clone());
                    cleanup.handle_stopped(&Stops::new(groups, "alpha"), false)
                }
                Step::Read => {
                    let groups = vec![group(false), group(true)];
                    cleanup.handle_record(Found { groups, ..Found::default() })
                }
                Step::End(left) => break left,
            };
        };
        assert_eq!(stops, [vec![group(false)], vec![Started::default(), group(true)]]);
        assert_ne!(left.verdict(), Verdict::Disarm);
    }

    /// Returns a group as the supervisor was told of it, and as the record has it by now.
    fn told_and_later() -> (Started, [Started; 3]) {
        let first = example().groups[0].services[0].clone();
        let told = Started { token: Some(1), services: vec![first.clone()], ..Started::default() };
        let mut later = [told.clone(), told.clone(), told.clone()];
        later[0].services.push(Service { name: "second".to_owned(), ..first });
        later[1].services[0].start.words.push("other".to_owned());
        later[2].terms.start_until_us = Some(1);
        (told, later)
    }

    #[test]
    fn a_group_stays_in_the_record_if_that_has_more_than_was_stopped() {
        let (told, later) = told_and_later();
        let mut stops = Stops::new(vec![told.clone()], "alpha");
        while let Some(order) = stops.poll_order(Instant::ZERO) {
            if let Order::Run { id, run } = order {
                let status = i32::from(run.ties.stops.is_none());
                stops.handle_done(id, &Outcome::Exited(status), "", Instant::ZERO);
            }
        }
        assert_eq!(stops.stopped(&[told]), [0]);
        for recorded in later {
            assert!(stops.stopped(&[recorded]).is_empty());
        }
    }

    #[test]
    fn a_service_that_does_not_stop_hides_none_that_only_the_record_has() {
        let (told, later) = told_and_later();
        for recorded in later {
            let mut cleanup = Cleanup::new(vec![told.clone()]);
            cleanup.begin();
            cleanup.handle_stopped(&Stops::new(vec![told.clone()], "alpha"), false);
            let groups = vec![recorded];
            let step = cleanup.handle_record(Found { groups: groups.clone(), ..Found::default() });
            assert!(matches!(step, Step::Stop(stopped) if stopped == groups));
        }
    }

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
