//! One replica: what is to be done with it next. It does nothing itself.
//!
//! The monitor is asked after every change, and its answer decides the next one. A change is made
//! once; if the replica is not as it should be after all that could help, it rests for an interval.

use alloc::string::String;
use alloc::vec::Vec;

use lifesign_core::group::{Role, Token};
use lifesign_core::node::NodeId;
use lifesign_core::time::{Duration, Instant};

use crate::election::{self, Objection};
use crate::input::Outcome;
use crate::service::Action;
use crate::standing::{ReplicaRole, Score, Standing};

/// How long a candidate that is behind may take to advance at all.
const CATCH_UP: Duration = Duration::from_millis(200);

/// What is done with a replica while its group is elsewhere.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Task {
    /// It is asked how it is.
    Monitor,
    /// It is started, unpromoted.
    Start,
    /// It is stopped.
    Stop,
    /// It is demoted.
    Demote,
    /// It is told where the promoted one is.
    Follow,
    /// It is asked how advanced it is.
    Score,
    /// Its processes are killed, because it could not be stopped.
    Kill,
    /// It is asked which copy of the data it has.
    Copy,
    /// It is to acknowledge only what certain other replicas have.
    WaitFor,
    /// The promoted one is asked whether another replica has all that was written until now.
    CaughtUp,
}

impl Task {
    /// Returns the word that commands find in their environment.
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Monitor => "monitor",
            Self::Start => "start",
            Self::Stop => "stop",
            Self::Demote => "demote",
            Self::Follow => "follow",
            Self::Score => "score",
            Self::Kill => "kill",
            Self::Copy => "copy",
            Self::WaitFor => "wait_for",
            Self::CaughtUp => "caught_up",
        }
    }

    /// Returns the action whose limit it has.
    #[must_use]
    pub const fn action(self) -> Action {
        match self {
            Self::Monitor | Self::Score | Self::Copy | Self::CaughtUp => Action::Monitor,
            Self::Start | Self::Follow | Self::WaitFor => Action::Start,
            Self::Stop | Self::Demote | Self::Kill => Action::Stop,
        }
    }
}

/// What the monitor of a promotable service has found.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Found {
    /// It does not run.
    Down,
    /// It runs, and could be promoted.
    Unpromoted,
    /// It is promoted.
    Promoted,
    /// It has failed.
    Failed,
    /// It has failed, and may be promoted.
    FailedPromoted,
}

/// What surrounds a replica.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Situation<'s> {
    /// This server's role for the group.
    pub(crate) role: Role,
    pub(crate) others: &'s [(NodeId, Standing)],
    pub(crate) is_disabled: bool,
    /// Whether nothing is to be changed: in maintenance, or as the daemon ends.
    pub(crate) is_left_alone: bool,
    pub(crate) has_score: bool,
    pub(crate) has_follow: bool,
    pub(crate) now: Instant,
}

impl Situation<'_> {
    /// Returns the server whose replica is promoted, and its token.
    pub(crate) fn promoted(&self) -> Option<(Token, NodeId)> {
        let of = |(node, standing): &(NodeId, Standing)| match standing.replica? {
            ReplicaRole::Promoted(token) => Some((token, *node)),
            _ => None,
        };
        self.others.iter().filter_map(of).max()
    }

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

/// What becomes of a candidate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Verdict {
    /// It is not known yet.
    Wait,
    /// It is promoted.
    Promote,
    /// It is promoted although this server has not answered.
    PromoteWithout(NodeId),
    /// It does not run, or does not say how advanced it is.
    Unfit,
    /// It leaves the group to another server.
    Yield(Objection),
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
    /// Whether it has run, or failed to start, since the daemon started.
    has_begun: bool,
    /// Whether the steps of its group have it, from the promotion to the end of the demotion.
    is_with_group: bool,
    /// The promotion of which it was told last.
    followed: Option<Token>,
    pub(crate) score: Option<Score>,
    /// The score with which it was behind as a candidate, and when it is asked again.
    behind: Option<(Score, Instant)>,
    /// What has failed last, until that is over.
    pub(crate) failure: Option<(Task, String)>,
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
            (_, Some(Found::Down)) if !self.has_begun => ReplicaRole::Starting,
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

    /// Returns what is to be done now, and takes it for begun.
    pub(crate) fn poll_task(&mut self, situation: &Situation<'_>) -> Option<Task> {
        if self.is_with_group && !situation.role.is_up() {
            (self.is_with_group, self.due, self.followed) = (false, None, None);
        }
        if self.running.is_none() && !self.is_with_group {
            self.running = self.next(situation);
            return self.running.map(|(task, _)| task);
        }
        None
    }

    fn next(&mut self, situation: &Situation<'_>) -> Option<(Task, Option<Token>)> {
        let runs = self.found == Some(Found::Unpromoted);
        let is_unanswered = |token: &Token| self.score.is_none_or(|score| score.token != *token);
        if let Some(token) = situation.election().filter(|token| runs && is_unanswered(token)) {
            if !situation.has_score {
                self.score = Some(Score { token, value: None });
            } else if self.behind.is_none_or(|(_, again)| situation.now.has_reached(again)) {
                return Some((Task::Score, Some(token)));
            }
        }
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
        let promoted = situation.promoted().map(|(token, _)| token);
        let is_new = situation.has_follow && promoted.is_some() && promoted != self.followed;
        let remedies: &[Task] = match self.found? {
            _ if situation.is_left_alone => &[],
            Found::Promoted | Found::FailedPromoted => &[Task::Demote, Task::Stop],
            Found::Failed => &[Task::Stop],
            Found::Unpromoted if situation.is_disabled => &[Task::Stop],
            Found::Unpromoted if is_new => &[Task::Follow],
            // A score that fails is to be known before an election needs it.
            Found::Unpromoted if situation.has_score => &[Task::Score],
            Found::Down if !situation.is_disabled => &[Task::Start],
            Found::Unpromoted | Found::Down => &[],
        };
        let task = remedies.iter().find(|task| !self.tried.contains(task))?;
        Some((*task, promoted.filter(|_| *task == Task::Follow)))
    }

    /// Returns whether what runs should be ended: it may wait for a server that is gone.
    pub(crate) fn is_in_vain(&self, situation: &Situation<'_>) -> bool {
        let promoted = situation.promoted().map(|(token, _)| token);
        self.running.is_some_and(|(task, token)| task == Task::Follow && token != promoted)
    }

    /// Takes in how the task has ended. A rest that begins now lasts until `rest_end`.
    pub(crate) fn handle_ended(&mut self, outcome: Outcome, said: String, rest_end: Instant) {
        let Some((task, token)) = self.running.take() else { return };
        let mut has_failed = !matches!(outcome, Outcome::Good | Outcome::Score(_));
        match task {
            // Nothing is known by that.
            _ if outcome == Outcome::Refused => return,
            Task::Follow if outcome == Outcome::Cancelled => return,
            Task::Follow if !has_failed => self.followed = token,
            Task::Follow => self.tried.push(task),
            Task::Score => {
                let value = if let Outcome::Score(value) = outcome { Some(value) } else { None };
                match token {
                    Some(token) => self.score = Some(Score { token, value }),
                    None => self.tried.push(task),
                }
            }
            Task::Copy | Task::WaitFor | Task::CaughtUp => {}
            Task::Start | Task::Stop | Task::Demote | Task::Kill => {
                self.tried.push(task);
                (self.due, self.followed) = (None, None);
            }
            Task::Monitor => {
                let found = if let Outcome::Found(found) = outcome { found } else { Found::Failed };
                (self.found, self.due) = (Some(found), Some(rest_end));
                self.has_begun |= found != Found::Down || !self.tried.is_empty();
                has_failed = matches!(found, Found::Failed | Found::FailedPromoted);
                let is_about_running = |task| !matches!(task, Task::Follow | Task::Score);
                self.failure.take_if(|it| found == Found::Unpromoted && is_about_running(it.0));
            }
        }
        if has_failed {
            self.failure = Some((task, said));
        } else {
            self.failure.take_if(|(failed, _)| *failed == task);
        }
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
        if situation.has_score && score.value.is_none() {
            return Verdict::Unfit;
        }
        let advances = self.behind.is_none_or(|(before, _)| before != score);
        let verdict = match election::objection(token, score.value, situation.others) {
            None => Verdict::Promote,
            Some(Objection::Unanswered(node)) if is_late => Verdict::PromoteWithout(node),
            Some(objection) if is_late => return Verdict::Yield(objection),
            // The last writes may still be on their way here.
            Some(Objection::Ahead(..)) if advances => {
                (self.score, self.behind) = (None, Some((score, situation.now + CATCH_UP)));
                return Verdict::Wait;
            }
            Some(objection @ Objection::Ahead(..)) => return Verdict::Yield(objection),
            Some(Objection::Unanswered(_) | Objection::Promoted(_)) => return Verdict::Wait,
        };
        (self.is_with_group, self.failure) = (true, None);
        self.tried.clear();
        verdict
    }
}

#[cfg(test)]
mod tests;
