//! When the host tests each precondition, and for how long the result counts.

use alloc::string::String;
use alloc::vec::Vec;

use lifesign_core::time::{Duration, Instant};
use serde::{Deserialize, Serialize};

use super::condition::{Cause, Condition, Impact, Kind, State};
use crate::fingerprint::Fingerprint;

/// How long a test waits after a move, so that it does not compete with the takeover.
const SETTLE: Duration = Duration::from_millis(50);
/// Tests begin at multiples of this, when the node is awake anyway.
const TICK: Duration = Duration::from_millis(1000);
/// No test of programs has a shorter period than this for each such test. Every result costs a turn
/// over all services, so that with fixed periods the load would grow with their square.
const PROGRAM_TIME: Duration = Duration::from_millis(100);

/// One precondition that the host tests again and again.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Test {
    /// Stands for all that is tested.
    pub id: Fingerprint,
    /// What it proves.
    pub condition: Condition,
    /// How long it may take.
    pub timeout: Duration,
    /// The longest pause between two runs, unless they are slow.
    pub period: Duration,
}

/// What the host is to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Order {
    /// Run a test. Answer, later: its result.
    Begin(Fingerprint),
    /// End its programs. It is answered all the same.
    Cancel(Fingerprint),
}

/// The result of a test, with its reason for people.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Outcome {
    /// The precondition holds.
    Holds,
    /// It does not.
    Fails(String),
    /// Likewise, and the service that runs refuses its clients.
    Unserved(String),
    /// What was asked has given no answer this time.
    Unanswered(String),
    /// It cannot be tested.
    Unverified(String),
    /// The test fails, as it may on a healthy node. That is a failure if it has passed here
    /// earlier, and unverified until then.
    Doubtful(String),
    /// Likewise, and it is a failure too if the test passes on another node.
    Suspect(String),
    /// The host lacks what not every cluster needs. That is a failure on those terms.
    Absent(String),
    /// The test does not apply in the node's present role.
    Skipped,
}

impl Outcome {
    /// Returns `condition` with this result. The test `can_pass` if it has done so somewhere.
    pub(crate) fn judge(&self, condition: Condition, can_pass: bool) -> Option<Condition> {
        Some(match self {
            Self::Holds => condition,
            Self::Fails(said) => condition.with(State::Fails, Cause::Said(said.clone())),
            Self::Unserved(said) => Condition { impact: Impact::Service, ..condition }
                .with(State::Fails, Cause::Said(said.clone())),
            Self::Unanswered(said) => condition.with(State::Unknown, Cause::Said(said.clone())),
            Self::Doubtful(said) | Self::Suspect(said) | Self::Absent(said) if can_pass => {
                condition.with(State::Fails, Cause::Regressed(said.clone()))
            }
            Self::Unverified(said) | Self::Doubtful(said) | Self::Suspect(said) => {
                condition.with(State::Unverified, Cause::Said(said.clone()))
            }
            Self::Absent(_) | Self::Skipped => return None,
        })
    }
}

/// Tests of one lane run one at a time. So a slow agent does not delay a look at the kernel.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Lane {
    Kernel,
    Network,
    Programs,
    Fences,
}

impl Test {
    pub(crate) const fn lane(&self) -> Lane {
        match self.condition.kind {
            Kind::Address | Kind::Route | Kind::Forwarding => Lane::Kernel,
            Kind::Clients => Lane::Network,
            Kind::Fence => Lane::Fences,
            _ => Lane::Programs,
        }
    }
}

/// What the result of a test depends on, such as the node's role.
pub(crate) type Context = u64;

/// A test with its last result.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Entry {
    pub(crate) test: Test,
    /// None while the test must not run.
    context: Option<Context>,
    due: Instant,
    run: Option<Run>,
    last: Option<(Outcome, Context)>,
    expires: Instant,
    has_held: bool,
    /// Whether somebody waits for a run that has not begun.
    is_requested: bool,
}

#[derive(Clone, Copy, Debug, Hash)]
struct Run {
    since: Instant,
    /// None once it is cancelled.
    context: Option<Context>,
    is_requested: bool,
}

impl Entry {
    /// Returns whether its last result is too old to count.
    pub(crate) const fn is_overdue(&self, now: Instant) -> bool {
        now.has_reached(self.expires)
    }

    /// Returns its condition. A failure stands until another result replaces it.
    pub(crate) fn condition(&self, holds_elsewhere: bool, now: Instant) -> Option<Condition> {
        let blank = || self.test.condition.clone();
        let is_comparable = !matches!(self.last, Some((Outcome::Doubtful(_), _)));
        let can_pass = self.has_held || (holds_elsewhere && is_comparable);
        let last = self.last.as_ref().and_then(|it| it.0.judge(blank(), can_pass));
        let is_current = |it: &(_, Context)| self.context.is_none_or(|context| context == it.1);
        if last.as_ref().is_some_and(|it| it.state == State::Fails) {
            last
        } else if self.is_overdue(now) {
            Some(blank().with(State::Unknown, Cause::Overdue))
        } else if self.last.as_ref().is_some_and(is_current) {
            last
        } else {
            Some(blank().with(State::Unknown, Cause::Untested))
        }
    }

    /// A run that never ends is not repeated, and does not block its lane.
    fn is_busy(&self, now: Instant) -> bool {
        self.run.is_some_and(|run| now.since(run.since) < self.test.timeout)
    }

    const fn may_begin(&self) -> bool {
        self.run.is_none() && self.context.is_some()
    }
}

/// All tests of a node.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Schedule {
    pub(crate) entries: Vec<Entry>,
    /// The state of a generator for jitter, so that nodes do not ask one device together.
    pub(crate) random: u64,
}

impl Schedule {
    /// Goes on with these tests. Those that have not changed keep their results.
    pub(crate) fn configure(&mut self, mut tests: Vec<Test>, now: Instant) {
        let mut known = core::mem::take(&mut self.entries);
        let is_of_programs = |test: &&mut Test| test.lane() == Lane::Programs;
        let shortest = PROGRAM_TIME.times(tests.iter_mut().filter(is_of_programs).count() as u64);
        for test in tests.iter_mut().filter(is_of_programs) {
            test.period = test.period.max(shortest);
        }
        for test in tests {
            let at = known.iter().position(|it| it.test.id == test.id);
            self.entries.push(match at {
                Some(at) => Entry { test, ..known.swap_remove(at) },
                None => Entry {
                    expires: now + test.period + test.timeout,
                    test,
                    context: None,
                    due: now,
                    run: None,
                    last: None,
                    has_held: false,
                    is_requested: true,
                },
            });
        }
    }

    /// Has the tests that `is_meant` run again as soon as they can.
    pub(crate) fn request(&mut self, is_meant: impl Fn(&Test) -> bool, now: Instant) {
        for entry in self.entries.iter_mut().filter(|it| is_meant(&it.test)) {
            (entry.due, entry.is_requested) = (entry.due.min(now), true);
        }
    }

    /// Forgets which tests have passed earlier.
    pub(crate) fn forget(&mut self) {
        self.entries.iter_mut().for_each(|entry| entry.has_held = false);
    }

    /// Returns whether no requested run is still to be expected.
    pub(crate) fn is_done(&self, now: Instant) -> bool {
        self.entries.iter().filter(|it| it.context.is_some()).all(|entry| match entry.run {
            Some(run) => !(entry.is_busy(now) && (run.is_requested || entry.is_requested)),
            None => !entry.is_requested,
        })
    }

    /// Takes in the present context of each entry, and returns what the host is to do.
    pub(crate) fn poll(&mut self, contexts: Vec<Option<Context>>, now: Instant) -> Vec<Order> {
        let mut orders = Vec::new();
        for (entry, context) in self.entries.iter_mut().zip(contexts) {
            if core::mem::replace(&mut entry.context, context) == context {
                continue;
            }
            (entry.due, entry.is_requested) = (now + SETTLE, true);
            if entry.run.as_mut().and_then(|run| run.context.take()).is_some() {
                orders.push(Order::Cancel(entry.test.id));
            }
        }
        let lanes = [Lane::Kernel, Lane::Network, Lane::Programs, Lane::Fences];
        orders.extend(lanes.into_iter().filter_map(|lane| self.begin_next(lane, now)));
        orders
    }

    /// Begins the test of a lane that has been due for longest, unless the lane is busy.
    pub(crate) fn begin_next(&mut self, lane: Lane, now: Instant) -> Option<Order> {
        if self.lane(lane).any(|it| it.is_busy(now)) {
            return None;
        }
        let own = self.entries.iter_mut().filter(|it| it.test.lane() == lane);
        let due = own.filter(|it| it.may_begin() && now.has_reached(it.due));
        let entry = due.min_by_key(|it| it.due)?;
        let is_requested = core::mem::take(&mut entry.is_requested);
        entry.run = Some(Run { since: now, context: entry.context, is_requested });
        entry.expires = entry.expires.min(now + entry.test.timeout);
        Some(Order::Begin(entry.test.id))
    }

    /// Returns whether `outcome` is the first one of a test of programs and good, or the same as
    /// its last one.
    pub(crate) fn is_routine(&self, id: Fingerprint, outcome: &Outcome) -> bool {
        self.lane(Lane::Programs).find(|entry| entry.test.id == id).is_some_and(|entry| {
            entry.last.as_ref().map_or(&Outcome::Holds, |(last, _)| last) == outcome
        })
    }

    /// Takes in the end of a run, which has no outcome if the host could not begin it. Returns
    /// whether it counts.
    pub(crate) fn end(&mut self, id: Fingerprint, outcome: Option<Outcome>, now: Instant) -> bool {
        let Some(at) = self.entries.iter().position(|it| it.test.id == id) else { return false };
        let lane = self.entries[at].test.lane();
        let queue = self.lane(lane).fold(Duration::ZERO, |sum, it| sum + it.test.timeout);
        let entry = &mut self.entries[at];
        let Some(Run { since, context: Some(context), .. }) = entry.run.take() else {
            return false;
        };
        // A result that has been on its way for so long says nothing of the present.
        let Some(outcome) = outcome.filter(|_| now.since(since) < entry.test.timeout) else {
            entry.due = now + TICK;
            return false;
        };
        entry.has_held |= outcome == Outcome::Holds;
        let judged = outcome.judge(entry.test.condition.clone(), entry.has_held);
        let has_failed = judged.is_some_and(|it| it.state.is_finding());
        self.random = self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        let percent = if has_failed { 15 } else { 75 } + (self.random >> 33) % 16;
        // A slow look at the kernel computes, and anything else waits.
        let rest = now.since(since).times(if lane == Lane::Kernel { 10 } else { 1 });
        let pause = entry.test.period.scaled(percent, 100).max(rest);
        if !entry.is_requested {
            entry.due = (now + pause).next_tick(TICK);
        }
        entry.expires = now + entry.test.period.max(pause).times(3) + queue;
        entry.last = Some((outcome, context));
        true
    }

    /// Returns when the next test is due. One that waits for its lane is begun by a result.
    pub(crate) fn poll_timeout(&self, now: Instant) -> Option<Instant> {
        self.entries.iter().filter(|it| it.may_begin() && now < it.due).map(|it| it.due).min()
    }

    fn lane(&self, lane: Lane) -> impl Iterator<Item = &Entry> {
        self.entries.iter().filter(move |it| it.test.lane() == lane)
    }
}
