//! One replica: what is to be done with it next. It does nothing itself.
//!
//! The monitor is asked after every change, and its answer decides the next one. A change is made
//! once; if the replica is not as it should be after all that could help, it rests for an interval.

mod copy;
pub(crate) mod task;

use alloc::string::String;
use alloc::vec::Vec;

use lifesign_core::group::{Role, Token};
use lifesign_core::node::NodeId;
use lifesign_core::time::{Duration, Instant};

use self::copy::DataCopy;
use crate::config::ReplicaConfig;
use crate::election::objection::Objection;
use crate::election::{self};
use crate::input::Outcome;
use crate::lag::Lag;
use crate::primary::Primary;
use crate::replication::{PrimaryReport, Report, Ticket};
use crate::standing::{ReplicaRole, Score, Standing};

pub use self::task::{Found, Task, Verdict};

/// How long a candidate that is behind may take to advance at all.
const CATCH_UP: Duration = Duration::from_millis(200);

/// What surrounds a replica.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Situation<'s> {
    /// This server's role for the group.
    pub(crate) role: Role,
    pub(crate) others: &'s [(NodeId, Standing)],
    pub(crate) is_disabled: bool,
    /// Whether nothing is to be changed: in maintenance, or as the daemon ends.
    pub(crate) is_left_alone: bool,
    pub(crate) config: ReplicaConfig,
    /// The promotion that may be followed, and what its holder says unless it stamps nobody.
    pub(crate) promoted: Option<(Token, NodeId)>,
    pub(crate) holder: Option<&'s PrimaryReport>,
    /// Under which token another server holds the group or claims it.
    pub(crate) wanted: Option<Token>,
    /// Whether the replica has writes that were given up, which only a person has overwritten.
    pub(crate) is_overruled: bool,
    /// Whether the disk has the stamp as it is.
    pub(crate) is_saved: bool,
    pub(crate) now: Instant,
}

impl Situation<'_> {
    /// Returns the token of the server that wants to promote its replica, this one included.
    fn election(&self) -> Option<Token> {
        let of = |(_, standing): &(NodeId, Standing)| match standing.replica? {
            ReplicaRole::Candidate(token) => Some(token),
            _ => None,
        };
        match self.role {
            Role::Starting(token) => Some(token),
            _ => self.others.iter().filter_map(of).max(),
        }
    }
}

/// The replica of one promotable service on this server.
#[derive(Clone, Debug, Default, Hash)]
pub struct Replica {
    found: Option<Found>,
    /// When the monitor is asked next; at once if there is none.
    due: Option<Instant>,
    /// What runs, and the token of the promotion or the election that it is for.
    running: Option<(Task, Option<Token>)>,
    /// What was done since the last rest, and is not done again before the next.
    tried: Vec<Task>,
    /// Whether it has run, or its start has failed. Until then an election waits for it.
    pub(crate) has_begun: bool,
    /// Whether the steps of its group have it, from the election to the end of the demotion.
    pub(crate) is_with_group: bool,
    /// The promotion that it was last told to follow, and when that may be done again.
    told: Option<(Token, Instant)>,
    /// When `copy` and `score` have last answered, and the holder's score at that time.
    identified: Option<Instant>,
    measured: Option<Instant>,
    target: Option<u64>,
    /// The election for which `copy` was asked.
    checked: Option<Token>,
    pub(crate) score: Option<Score>,
    /// The score with which it was behind as a candidate, and when it is asked again.
    behind: Option<(Score, Instant)>,
    /// What has kept it from its last promotion, until another replica is promoted.
    pub(crate) objection: Option<Objection>,
    /// What has failed last, until that is over.
    pub(crate) failure: Option<(Task, String)>,
    pub(crate) copy: DataCopy,
    pub(crate) primary: Option<Primary>,
    /// Until when a person wants it promoted, whatever it lacks.
    pub(crate) forced: Option<Instant>,
    /// Until when this server wants idle replicas to follow anew, and whether this one has done so.
    pub(crate) proof_wanted: Option<Instant>,
    has_proved: bool,
    /// The promotion of which a person wants a new copy here.
    pub(crate) reinit: Option<Token>,
    /// When the last checkpoint has ended that this server has ordered.
    pub(crate) checkpointed: Option<Instant>,
    /// What a holder has last said of its lag, and of which copy, unless it has not run since.
    pub(crate) lag: Option<(Lag, Ticket)>,
    /// Since when it has been trying to follow.
    unfollowed_since: Option<Instant>,
    /// What the others were told last, and when.
    pub(crate) reported: Option<(Report, Instant)>,
    /// When it is looked at next.
    pub(crate) wake: Option<Instant>,
}

impl Replica {
    /// Returns how it is, where this server has `role` for the group.
    #[must_use]
    pub const fn role(&self, role: Role) -> ReplicaRole {
        match (role, self.found) {
            (Role::Starting(token), _) => ReplicaRole::Candidate(token),
            (Role::Holding { token, .. }, _) => ReplicaRole::Promoted(token),
            (Role::Stopping(_) | Role::Stuck(_), _)
            | (_, Some(Found::Promoted | Found::FailedPromoted)) => ReplicaRole::Demoting,
            (_, None) => ReplicaRole::Unknown,
            (_, Some(Found::Unpromoted)) => ReplicaRole::Unpromoted,
            (_, Some(Found::Down | Found::Failed)) if !self.has_begun => ReplicaRole::Starting,
            (_, Some(Found::Down | Found::Failed)) => ReplicaRole::Down,
        }
    }

    /// Returns how it is if it could not be promoted.
    #[must_use]
    pub fn obstacle(&self) -> Option<ReplicaRole> {
        Some(self.role(Role::Idle)).filter(|role| *role != ReplicaRole::Unpromoted)
    }

    /// Returns whether something has failed, and that is not over.
    #[must_use]
    pub const fn is_failing(&self) -> bool {
        self.failure.is_some()
    }

    pub(crate) const fn is_busy(&self) -> bool {
        self.running.is_some()
    }

    /// Forgets its lag if it may not serve readers. A `follow` that takes long may have stopped it
    /// for a rewind or a new copy.
    pub(crate) fn review_lag(&mut self, probe: Duration, now: Instant) {
        let since = self.unfollowed_since.or(Some(now)).filter(|_| self.copy.is_unfollowed);
        let is_long = since.is_some_and(|since| now.since(since) >= probe.times(2));
        self.lag = self.lag.filter(|_| self.obstacle().is_none() && !is_long);
        self.unfollowed_since = since;
    }

    /// Takes a task of the primary for begun.
    pub(crate) const fn begin(&mut self, task: Task) {
        self.running = Some((task, None));
    }

    /// Takes it back from its group, after which nothing is known of it.
    pub(crate) fn release(&mut self) {
        if core::mem::take(&mut self.is_with_group) {
            (self.found, self.due, self.primary) = (None, None, None);
            // The answer of a task of the primary is waited for, and dropped.
            self.running = self.running.map(|_| (Task::CaughtUp, None));
            self.copy.forget();
        }
    }

    /// Returns what is to be done now, and takes it for begun.
    pub(crate) fn poll_task(&mut self, situation: &Situation<'_>) -> Option<Task> {
        if self.running.is_none() && !self.is_with_group {
            self.running = self.for_election(situation).or_else(|| self.next(situation));
            return self.running.map(|(task, _)| task);
        }
        None
    }

    fn for_election(&mut self, situation: &Situation<'_>) -> Option<(Task, Option<Token>)> {
        let token = situation.election().filter(|_| self.found == Some(Found::Unpromoted))?;
        if situation.role.is_up() && situation.config.has_copy && self.checked != Some(token) {
            return Some((Task::Copy, Some(token)));
        } else if self.score.is_some_and(|score| score.token == token) {
            return None;
        } else if !situation.config.compares_scores() {
            self.score = Some(Score { token, value: None });
            return None;
        }
        self.behind.take_if(|(score, _)| score.token != token);
        let is_time = self.behind.is_none_or(|(_, again)| situation.now.has_reached(again));
        is_time.then_some((Task::Score, Some(token)))
    }

    fn next(&mut self, situation: &Situation<'_>) -> Option<(Task, Option<Token>)> {
        if situation.role.is_up() {
            return None;
        }
        if self.due.is_some_and(|due| situation.now.has_reached(due)) {
            self.tried.clear();
            self.due = None;
        }
        if self.due.is_none() {
            return Some((Task::Monitor, None));
        }
        if self.reinit.take().is_some_and(|it| Some(it) == situation.promoted.map(|it| it.0)) {
            self.lag = None;
            return Some((Task::Discard, None));
        }
        // The successor may still be attached, and would copy a database that starts empty.
        let is_replaced = self.has_begun
            && situation.config.floor.is_some()
            && situation.wanted.is_some()
            && situation.promoted.is_none();
        let remedies: &[Task] = match self.found? {
            Found::Unpromoted if !situation.is_disabled => {
                return self.follow(situation).or_else(|| Some((self.question(situation)?, None)));
            }
            _ if situation.is_left_alone => &[],
            Found::Promoted | Found::FailedPromoted => &[Task::Demote, Task::Stop, Task::Kill],
            Found::Failed | Found::Unpromoted => &[Task::Stop, Task::Kill],
            Found::Down if situation.is_disabled || is_replaced => &[],
            Found::Down => &[Task::Start],
        };
        Some((*remedies.iter().find(|task| !self.tried.contains(task))?, None))
    }

    /// Begins to follow, once no restart can find a stamp on data that is half replaced.
    fn follow(&mut self, situation: &Situation<'_>) -> Option<(Task, Option<Token>)> {
        let (token, _) = situation.promoted.filter(|_| !situation.is_left_alone)?;
        let is_kept = self.copy.followed == Some(token) || situation.is_overruled;
        if is_kept || self.rests(token, situation.now) {
            return None;
        }
        self.copy.erase_stamp();
        if self.copy.is_dirty || !situation.is_saved {
            return None;
        }
        self.copy.begin_follow();
        // Data that is about to be replaced need not answer.
        self.failure.take_if(|it| matches!(it.0, Task::Score | Task::Copy));
        if !situation.config.has_follow {
            self.handle_followed(
                Some(token),
                true,
                situation.now + situation.config.monitor_interval,
            );
            return None;
        }
        Some((Task::Follow, Some(token)))
    }

    fn rests(&self, token: Token, now: Instant) -> bool {
        self.told.is_some_and(|(told, until)| told == token && now < until)
    }

    /// Has it follow anew after its rest, because the holder says that it is not connected.
    pub(crate) fn handle_detached(&mut self, token: Token, now: Instant) {
        if !self.rests(token, now) {
            self.copy.followed = None;
        }
    }

    /// Has an idle replica follow anew, once for each request. Nothing else shows that it is
    /// connected.
    pub(crate) const fn prove(&mut self, is_wanted: bool, is_idle: bool) {
        if is_wanted && is_idle && !self.has_proved {
            (self.copy.followed, self.told) = (None, None);
        }
        self.has_proved = is_wanted && (self.has_proved || is_idle);
    }

    /// Returns whether it follows the promotion with this token.
    pub(crate) fn follows(&self, token: Token) -> bool {
        self.copy.followed == Some(token)
    }

    /// Returns the question about its data that is due.
    fn question(&mut self, situation: &Situation<'_>) -> Option<Task> {
        let Situation { config, holder, now, .. } = *situation;
        let is_due = |last: Option<Instant>, interval: Option<Duration>| {
            last.is_none_or(|last| interval.is_some_and(|interval| now.since(last) >= interval))
        };
        let probe = config.floor.map(|_| config.probe);
        let is_unknown = self.copy.data(&config).is_none();
        let target = holder.and_then(|it| it.score).filter(|it| Some(*it) > self.copy.score);
        let interval = match target {
            Some(_) if target != self.target => Some(Duration::ZERO),
            Some(_) if holder.is_some_and(|it| it.is_ending) => Some(config.probe.scaled(1, 10)),
            _ => probe.filter(|_| is_unknown || !config.has_caught_up),
        };
        let copy = config.has_copy && is_due(self.identified, probe.filter(|_| is_unknown));
        if config.has_score
            && is_due(self.measured, interval)
            && !(copy && self.identified <= self.measured)
        {
            self.target = target;
            return Some(Task::Score);
        }
        copy.then_some(Task::Copy)
    }

    /// Returns whether what runs should be ended: it may wait for a server that is gone.
    pub(crate) fn is_in_vain(&self, situation: &Situation<'_>) -> bool {
        self.running.is_some_and(|(task, token)| task == Task::Follow && token != situation.wanted)
    }

    /// Takes in how the task has ended.
    pub(crate) fn handle_ended(
        &mut self,
        outcome: Outcome,
        said: String,
        config: &ReplicaConfig,
        now: Instant,
    ) {
        let Some((task, token)) = self.running.take() else { return };
        let score = if let Outcome::Score(score) = outcome { Some(score) } else { None };
        if let Some(primary) = &mut self.primary {
            primary.handle_ended(outcome, config, now);
            score.into_iter().for_each(|score| self.copy.set_score(Some(score), config));
        }
        let rest_end = now + config.monitor_interval;
        let mut has_failed =
            !matches!(outcome, Outcome::Good | Outcome::Score(_) | Outcome::Copy(_));
        match task {
            // Nothing is known by that.
            _ if outcome == Outcome::Refused => return,
            Task::Follow if outcome == Outcome::Cancelled => return self.due = None,
            Task::WaitFor if outcome != Outcome::Cancelled => {}
            _ if self.is_with_group => return,
            Task::WaitFor | Task::CaughtUp => return,
            Task::Follow => {
                self.handle_followed(token, !has_failed, rest_end);
                // The monitor may warn of this primary, and has to before the replica is current.
                self.due = None;
            }
            Task::Score => {
                // It may have died.
                self.due.take_if(|_| has_failed && self.copy.score.is_some());
                self.copy.set_score(score, config);
                self.score = token.map(|token| Score { token, value: score }).or(self.score);
                self.measured = Some(now);
            }
            Task::Copy => {
                let identity = if let Outcome::Copy(it) = outcome { Some(it) } else { None };
                self.copy.set_identity(identity, config);
                (self.identified, self.checked) = (Some(now), token);
            }
            Task::Monitor => has_failed = !self.handle_monitored(outcome, rest_end),
            // All others change the replica.
            _ => {
                self.tried.push(task);
                self.has_begun |= task == Task::Start && outcome == Outcome::Bad;
                (self.due, self.told) = (None, None);
                self.copy.forget();
            }
        }
        // A copy that has failed half-way has no score either, and the cause says more.
        let has_cause = matches!(task, Task::Score | Task::Copy)
            && self.failure.as_ref().is_some_and(|it| it.0 != task && it.0 != Task::Score);
        if !has_failed {
            self.failure.take_if(|(failed, _)| *failed == task);
        } else if !has_cause {
            self.failure = Some((task, said));
        }
    }

    fn handle_followed(&mut self, token: Option<Token>, is_good: bool, rest_end: Instant) {
        (self.copy.followed, self.copy.is_unfollowed) = (token.filter(|_| is_good), !is_good);
        self.told = token.map(|token| (token, rest_end));
        (self.identified, self.measured) = (None, None);
    }

    /// Returns whether the replica has not failed.
    fn handle_monitored(&mut self, outcome: Outcome, rest_end: Instant) -> bool {
        let found = if let Outcome::Found(found) = outcome { found } else { Found::Failed };
        (self.found, self.due) = (Some(found), Some(rest_end));
        (self.identified, self.measured) = (None, None);
        if found == Found::Unpromoted {
            self.has_begun = true;
            self.failure.take_if(|it| !matches!(it.0, Task::Follow | Task::Score | Task::Copy));
        } else {
            // Its start has succeeded, and it has died at once.
            self.has_begun |=
                found == Found::Down && self.tried == [Task::Start] && !self.is_failing();
            self.copy.forget();
        }
        !matches!(found, Found::Failed | Found::FailedPromoted)
    }

    /// Judges the replica as a candidate, which `is_late` when it has waited long enough.
    pub(crate) fn judge(&mut self, situation: &Situation<'_>, is_late: bool) -> Verdict {
        let Role::Starting(token) = situation.role else { return Verdict::Wait };
        if self.found != Some(Found::Unpromoted) {
            return Verdict::Unfit;
        }
        let score = self.score.filter(|score| score.token == token && self.running.is_none());
        let Some(score) = score else {
            return if is_late { Verdict::Unfit } else { Verdict::Wait };
        };
        let is_forced = self.forced.is_some();
        if self.copy.data(&situation.config).is_none() || self.copy.is_unfollowed && !is_forced {
            return Verdict::Unfit;
        }
        let advances = self.behind.is_none_or(|(before, _)| before != score);
        match election::objection(token, score.value.filter(|_| !is_forced), situation.others) {
            None => Verdict::Promote,
            Some(Objection::Unanswered(_)) if is_forced => Verdict::Promote,
            Some(objection) if is_late => Verdict::Yield(objection),
            // The last writes may still be on their way here.
            Some(Objection::Ahead(..)) if advances => {
                (self.score, self.behind) = (None, Some((score, situation.now + CATCH_UP)));
                Verdict::Wait
            }
            Some(objection @ Objection::Ahead(..)) => Verdict::Yield(objection),
            Some(Objection::Unanswered(_) | Objection::Promoted(_)) => Verdict::Wait,
        }
    }

    /// Returns what keeps it from a promotion: in its election, or else in the last one.
    pub(crate) fn present_objection(&self, situation: &Situation<'_>) -> Option<Objection> {
        match (situation.role, self.score) {
            (Role::Starting(token), Some(own)) if own.token == token && !self.is_with_group => {
                election::objection(token, own.value, situation.others)
            }
            _ => self.objection,
        }
    }

    /// Leaves it to the steps of its group.
    pub(crate) fn handle_elected(&mut self, primary: Option<Primary>) {
        (self.is_with_group, self.primary, self.forced) = (true, primary, None);
        (self.failure, self.objection) = (None, None);
        (self.copy.followed, self.copy.is_unfollowed) = (None, false);
        self.tried.clear();
    }
}

#[cfg(test)]
mod tests;
