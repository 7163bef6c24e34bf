//! The server that was given a file: it leads all through the steps, and knows how each has fared.

use alloc::vec::Vec;

use lifesign_core::engine::Wish;
use lifesign_core::node::{NodeId, NodeSet};
use lifesign_core::time::{Duration, Instant};

use super::{AGAIN, FileId, Here, Refusal, Step, TIMEOUT};

/// How long a change may take to begin, besides what voters wait after their start.
const BEGINNING: Duration = Duration::from_millis(12_000);

/// How far a file has come that was given to this server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Stage {
    /// This server reads it.
    Reading,
    /// The others judge it.
    Judging,
    /// All put it into its place.
    Installing,
    /// The servers agree on it.
    Agreeing,
    /// All put their old files back.
    Withdrawing,
    /// It is in force, or was found good in a trial.
    Done,
    /// It is not in force.
    Refused,
    /// A change has begun and cannot be taken back, but this file is not in force yet.
    Unfinished,
}

/// What has become of the file on one server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Outcome {
    /// It was absent, and was not asked.
    Absent,
    /// It has its old file.
    Unchanged,
    /// It was asked to write its file, and has not said that it has.
    Unknown,
    /// It has the new file, and has not said that it is in force.
    Installed,
    /// It has the new file in force.
    InForce,
    /// It has the new file, by which it is no member.
    Removed,
}

/// A file that was given to this server.
#[derive(Clone, Debug, Hash)]
#[non_exhaustive]
pub struct Application {
    /// How far it has come.
    pub stage: Stage,
    /// Who has refused it, and why.
    pub refusals: Vec<(NodeId, Refusal)>,
    /// All servers.
    pub outcomes: Vec<(NodeId, Outcome)>,
    /// When it was given.
    pub since: Instant,
    pub(crate) file: Option<FileId>,
    /// What the engine is to be told.
    pub(crate) wish: Option<Wish>,
    me: NodeId,
    is_trial: bool,
    epoch: u32,
    waiting: NodeSet,
    /// When the stage began, when all who are waited for were alive last, and when to ask again.
    entered: Instant,
    heard: Instant,
    due: Option<Instant>,
}

impl Application {
    /// Returns whether nothing follows any more.
    #[must_use]
    pub const fn is_over(&self) -> bool {
        matches!(self.stage, Stage::Done | Stage::Refused | Stage::Unfinished)
    }

    /// Returns the servers that are waited for.
    #[must_use]
    pub fn waiting(&self) -> NodeSet {
        if self.is_over() { NodeSet::EMPTY } else { self.waiting }
    }

    pub(crate) fn new(is_trial: bool, here: Here<'_>) -> Self {
        let (config, member) = (here.engine.config(), here.engine.member());
        let alive = member.peers.alive().with(config.me);
        let outcome =
            |it| (it, if alive.contains(it) { Outcome::Unchanged } else { Outcome::Absent });
        Self {
            stage: Stage::Reading,
            refusals: Vec::new(),
            outcomes: config.quorum.nodes().iter().map(outcome).collect(),
            since: here.now,
            file: None,
            wish: None,
            me: config.me,
            is_trial,
            epoch: member.change.version().epoch,
            waiting: NodeSet::EMPTY.with(config.me),
            entered: here.now,
            heard: here.now,
            due: Some(here.now + AGAIN),
        }
    }

    pub(crate) const fn poll_timeout(&self) -> Option<Instant> {
        self.due
    }

    pub(crate) fn handle_read(&mut self, result: Result<FileId, Refusal>, now: Instant) {
        match result {
            Ok(file) => {
                self.file = Some(file);
                self.enter(Stage::Judging, now);
            }
            Err(why) => self.refusals.push((self.me, why)),
        }
    }

    pub(crate) fn handle_answer(&mut self, from: NodeId, step: Step, refusal: Option<Refusal>) {
        if self.step() != Some(step) || !self.waiting().contains(from) {
            return;
        }
        self.waiting.remove(from);
        match (step, refusal.is_none()) {
            (Step::Install, true) | (Step::Withdraw, false) => self.set(from, Outcome::Installed),
            (Step::Confirm, true) => self.set(from, Outcome::InForce),
            (Step::Withdraw, true) => self.set(from, Outcome::Unchanged),
            (Step::Judge | Step::Install | Step::Confirm, _) => {}
        }
        self.refusals.extend(refusal.map(|why| (from, why)));
    }

    /// Gives the file up, and returns whether that is still possible.
    pub(crate) fn give_up(&mut self, why: Refusal, here: Here<'_>) -> bool {
        let is_possible = !self.is_over() && !self.is_committed(here);
        if is_possible && self.stage != Stage::Withdrawing {
            self.refusals.push((self.me, why));
            self.advance(here);
        }
        is_possible
    }

    /// Goes on, and returns what all servers are to be asked now.
    pub(crate) fn poll_question(&mut self, here: Here<'_>) -> Option<(FileId, Step)> {
        if !self.is_over() {
            self.answer_for_others(here);
            self.advance(here);
        }
        self.due.take_if(|due| here.now.has_reached(*due))?;
        self.due = (!self.is_over()).then_some(here.now + AGAIN);
        self.file.zip(self.step())
    }

    const fn step(&self) -> Option<Step> {
        match self.stage {
            Stage::Judging => Some(Step::Judge),
            Stage::Installing => Some(Step::Install),
            Stage::Agreeing => Some(Step::Confirm),
            // After the end it is said once, so that the servers are free for the next file.
            Stage::Withdrawing | Stage::Refused => Some(Step::Withdraw),
            Stage::Done if self.is_trial => Some(Step::Withdraw),
            Stage::Reading | Stage::Done | Stage::Unfinished => None,
        }
    }

    fn with(&self, is_meant: impl Fn(Outcome) -> bool) -> NodeSet {
        self.outcomes.iter().filter(|(_, it)| is_meant(*it)).map(|(server, _)| *server).collect()
    }

    fn set(&mut self, server: NodeId, outcome: Outcome) {
        self.outcomes.iter_mut().filter(|it| it.0 == server).for_each(|it| it.1 = outcome);
    }

    fn enter(&mut self, stage: Stage, now: Instant) {
        (self.stage, self.waiting) = (stage, self.with(|it| it != Outcome::Absent));
        (self.entered, self.heard, self.due) = (now, now, Some(now));
        match stage {
            Stage::Agreeing => {
                self.wish = Some(Wish::Without(self.with(|it| it == Outcome::Absent)));
            }
            Stage::Installing | Stage::Withdrawing => {
                self.wish = Some(Wish::Consent);
                self.waiting.iter().for_each(|server| self.set(server, Outcome::Unknown));
            }
            _ => {}
        }
    }

    /// Returns whether it is too late to put the old files back.
    fn is_committed(&self, here: Here<'_>) -> bool {
        let is_in_force = self.file.is_some_and(|file| here.has_in_force(file));
        match self.stage {
            Stage::Agreeing => is_in_force || here.has_changed_since(self.epoch),
            Stage::Installing | Stage::Withdrawing => here.has_changed_since(self.epoch),
            _ => false,
        }
    }

    /// Servers that the file has removed are not heard any more, and those of an earlier release
    /// know only two steps.
    fn answer_for_others(&mut self, here: Here<'_>) {
        let (member, config) = (here.engine.member(), here.engine.config());
        let is_in_force = self.file.is_some_and(|file| here.has_in_force(file));
        for server in self.waiting.without(self.me).iter() {
            let digest = member.peers.session(server).map(|session| session.body.digest);
            let has_it = is_in_force && digest == Some(config.digest.to_le_bytes());
            let outcome = match self.stage {
                Stage::Agreeing if !config.quorum.nodes().contains(server) => Outcome::Removed,
                Stage::Agreeing if has_it && member.is_earlier(server) => Outcome::InForce,
                Stage::Withdrawing if member.is_earlier(server) => Outcome::Unknown,
                _ => continue,
            };
            self.waiting.remove(server);
            self.set(server, outcome);
        }
    }

    fn advance(&mut self, here: Here<'_>) {
        let (member, now) = (here.engine.member(), here.now);
        let silent = self.waiting.difference(member.peers.alive().with(self.me));
        if silent.is_empty() {
            self.heard = now;
        }
        let is_late = now.since(self.entered) >= TIMEOUT;
        let lost = if now.since(self.heard) >= here.grace() { silent } else { NodeSet::EMPTY };
        let lost = if is_late { self.waiting } else { lost };
        let (is_answered, is_committed) = (lost == self.waiting, self.is_committed(here));
        if !is_committed && self.refusals.is_empty() {
            self.note_failures(lost, here);
        }
        let is_in_force = self.file.is_some_and(|file| here.has_in_force(file));
        let is_overtaken = here.file.is_some() && !is_in_force && member.change.latest().is_none();
        let has_failed = !is_committed && !self.refusals.is_empty();
        let next = match self.stage {
            Stage::Reading | Stage::Judging if has_failed => Stage::Refused,
            Stage::Installing | Stage::Agreeing if has_failed => Stage::Withdrawing,
            Stage::Agreeing if is_committed && is_overtaken => Stage::Unfinished,
            _ if !is_answered => return,
            Stage::Judging if self.is_trial => Stage::Done,
            Stage::Judging => Stage::Installing,
            Stage::Installing => Stage::Agreeing,
            Stage::Agreeing if is_in_force => Stage::Done,
            _ if is_committed => Stage::Unfinished,
            _ => Stage::Refused,
        };
        self.enter(next, now);
    }

    /// Notes who is not waited for any more, or why the change does not begin.
    fn note_failures(&mut self, lost: NodeSet, here: Here<'_>) {
        let dead = here.engine.config().timing.dead;
        let limit = BEGINNING + here.engine.member().voter.longest() + dead.times(2);
        if self.stage == Stage::Agreeing && here.now.since(self.entered) >= limit.min(TIMEOUT) {
            let why = here.engine.change_obstacle().map_or(Refusal::Unanswered, Refusal::Cluster);
            self.refusals.push((self.me, why));
        } else {
            self.refusals.extend(lost.iter().map(|server| (server, Refusal::Silent)));
        }
    }
}
