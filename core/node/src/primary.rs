//! The holder's part in replication, from its election to the release of the group: whom it waits
//! for, whom it stamps, and when it raises the floor (F4 to F6 of [`lifesign_core::floor`]).
//!
//! Each promotion raises the floor before clients come, and takes the others in anew: their
//! histories may differ from its own. A replica whose server lives is left behind only if the
//! primary is well, for a primary that fails also looks as if nobody followed it.
//!
//! A synchronous primary acknowledges nothing until the floor is saved. An asynchronous one cannot
//! wait, so it is demoted if that takes too long: until then, the replica that it has left behind
//! can still be promoted. So it is if the executor runs no command, since lag is then unknown.
//!
//! A remote replica is never taken in. So it has no stamp, and only a person promotes it.

mod follower;
mod scores;

use alloc::vec::Vec;

use lifesign_core::engine::GroupFloor;
use lifesign_core::floor::Mark;
use lifesign_core::group::Token;
use lifesign_core::node::{NodeId, NodeSet};
use lifesign_core::time::Instant;

use self::follower::{Follower, Stage};
use self::scores::Scores;
use crate::config::ReplicaConfig;
use crate::input::Outcome;
use crate::replica::task::{Found, Task};
use crate::replication::{Peer, PrimaryReport, Report, Ticket};

/// For how many intervals a demoted primary waits until the others have its last score.
const CLOSING_PROBES: u64 = 3;

/// What surrounds a primary.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Surroundings<'s> {
    pub(crate) config: ReplicaConfig,
    pub(crate) peers: &'s [Peer<'s>],
    pub(crate) floor: GroupFloor,
    /// The own stamp, if it is on the disk.
    pub(crate) saved: Option<Mark>,
    /// Whether this server has authority now. After a stall it may hold the group without.
    pub(crate) has_authority: bool,
    /// Whether this server has kept its authority through a recovery, which has voided that stamp.
    pub(crate) needs_stamp: bool,
    /// Whether this server's network may have failed, so that another one should serve.
    pub(crate) is_cut_off: bool,
    /// A quorum was heard for longer than any server that was lost before this moment. If it was
    /// not, this server may be the one that is cut off, and must not make its successor stale.
    pub(crate) hears_until: Option<Instant>,
    pub(crate) now: Instant,
}

impl Surroundings<'_> {
    fn peer(&self, server: NodeId) -> Option<&Peer<'_>> {
        self.peers.iter().find(|peer| peer.server == server && peer.is_alive)
    }

    fn report(&self, server: NodeId) -> Option<&Report> {
        self.peer(server)?.report
    }

    fn others(&self) -> NodeSet {
        self.peers.iter().map(|peer| peer.server).collect()
    }
}

/// How far a promotion is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Phase {
    /// The replica gets its stamp, and is made to wait for all others.
    Preparing,
    Prepared,
    /// It is promoted, and the floor is being raised.
    Promoted,
    /// Clients and the other replicas may come.
    Serving,
    Demoting,
    /// It is demoted, and its last score is being measured.
    Demoted,
    /// Asynchronous replicas have to reach that score.
    Closing,
    Over,
}

/// A command that runs, with what was so when it began.
#[derive(Clone, Copy, Debug, Hash)]
enum Question {
    WaitFor(NodeSet),
    CaughtUp(Ticket),
    /// With the largest score of the others.
    Score(Option<u64>),
    Monitor,
}

/// One promotion.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Primary {
    pub(crate) token: Token,
    pub(crate) phase: Phase,
    /// When that began.
    pub(crate) since: Instant,
    /// The latest mark, when it was made, and whether it was said as the floor.
    mark: (Mark, Instant, bool),
    /// Whether a person has had it promoted. Its stamp then comes after the floor, or an attempt
    /// that fails would leave a stale replica with a right for all time.
    is_forced: bool,
    /// For whom the replica is known to wait, and when it is told again.
    waits: (Option<NodeSet>, Instant),
    followers: Vec<Follower>,
    scores: Scores,
    score_due: Instant,
    /// When the command began that has told the last of them.
    scored: Instant,
    /// Until when that counts as recent.
    recent_until: Instant,
    /// Whether its score is useless while it is promoted, once that is known.
    is_blind: Option<bool>,
    /// When a monitor began that found it promoted, and when the next one may.
    well: (Option<Instant>, Instant),
    running: Option<(Question, Instant)>,
    /// Since when it has questions, none of which the executor has answered.
    asking_since: Option<Instant>,
    /// Whether the group's monitor should look at it now.
    pub(crate) is_doubted: bool,
    /// Since when some living voter lacks the floor.
    pub(crate) unspread: Option<Instant>,
    /// Since when it goes on without a replica that no quorum knows to be stale.
    unconfirmed: Option<Instant>,
}

impl Primary {
    /// Begins with a mark above `known`.
    pub(crate) fn new(token: Token, known: Mark, is_forced: bool, now: Instant) -> Self {
        let forced = is_forced.then(|| Mark::new(known.era.saturating_add(1), token, 0));
        Self {
            token,
            phase: Phase::Preparing,
            since: now,
            mark: (forced.unwrap_or_default().max(known.next(token)), now, false),
            is_forced,
            waits: (None, now),
            followers: Vec::new(),
            scores: Scores::default(),
            score_due: now,
            scored: now,
            recent_until: now,
            is_blind: None,
            well: (None, now),
            running: None,
            asking_since: None,
            is_doubted: false,
            unspread: None,
            unconfirmed: None,
        }
    }

    /// Goes on to a later phase.
    pub(crate) fn enter(&mut self, phase: Phase, now: Instant) {
        if phase > self.phase {
            (self.phase, self.since) = (phase, now);
        }
    }

    /// Returns the stamp that its own replica is to have.
    pub(crate) fn stamp(&self, floor: &GroupFloor) -> Option<Mark> {
        let is_early =
            self.is_forced && self.phase == Phase::Preparing && !self.is_confirmed(floor);
        (floor.is_leading() && !is_early).then_some(self.mark.0)
    }

    /// Decides what follows from the present state, and returns a floor that is to be raised.
    pub(crate) fn review(&mut self, around: &Surroundings<'_>) -> Option<Mark> {
        if !around.floor.is_leading() {
            self.enter(Phase::Over, around.now);
        }
        // A mark above the floor of a successor would make that one stale.
        if !around.has_authority && self.phase < Phase::Demoting {
            return None;
        }
        let is_overtaken = around.floor.highest() > self.mark.0 && self.phase < Phase::Demoting;
        let has_followers = matches!(self.phase, Phase::Serving | Phase::Closing);
        let is_void =
            around.needs_stamp && around.saved == Some(self.mark.0) && self.phase < Phase::Demoting;
        if has_followers && self.review_followers(around) || is_overtaken || is_void {
            let known = self.mark.0.max(around.floor.highest());
            self.mark = (known.next(self.token), around.now, false);
        }
        let is_saved = around.saved == Some(self.mark.0);
        let is_confirmed = is_saved && self.is_confirmed(&around.floor);
        let is_told = !around.config.is_synchronous || self.waits.0 == self.awaited(around);
        let is_level = self.members().all(|it| it.behind.is_none());
        match self.phase {
            Phase::Preparing if is_saved && is_told => self.enter(Phase::Prepared, around.now),
            Phase::Promoted if is_confirmed && is_told => {
                self.enter(Phase::Serving, around.now);
                self.review_followers(around);
            }
            Phase::Closing if is_confirmed && is_level => self.enter(Phase::Over, around.now),
            _ => {}
        }
        let is_alone = self.members().count() < self.followers.len();
        let has_lost = self.members().any(|it| around.peer(it.server).is_none());
        let is_exposed = self.phase == Phase::Serving && (is_alone && !is_confirmed || has_lost);
        self.unconfirmed = self.unconfirmed.or(Some(around.now)).filter(|_| is_exposed);
        let is_due = match self.phase {
            Phase::Preparing => self.is_forced,
            Phase::Promoted | Phase::Serving | Phase::Closing => {
                is_saved && self.are_members_stamped(around)
            }
            _ => false,
        };
        (is_due && !core::mem::replace(&mut self.mark.2, true)).then_some(self.mark.0)
    }

    /// Returns whether asynchronous replicas count as current, although even the end of a command
    /// that hangs is `lag_limit` late.
    pub(crate) fn is_unwatched(&self, config: &ReplicaConfig, now: Instant) -> bool {
        let asking = self.asking_since.zip(config.answer_limit);
        !config.is_synchronous
            && self.phase == Phase::Serving
            && self.members().next().is_some()
            && asking
                .is_some_and(|(since, limit)| now.has_reached(since + limit + config.lag_limit))
    }

    /// Returns whether further writes could be lost beyond the bound of asynchronous replicas.
    pub(crate) fn is_overdue(&self, config: &ReplicaConfig, now: Instant) -> bool {
        !config.is_synchronous
            && self.unconfirmed.is_some_and(|since| now.since(since) >= config.lag_limit)
    }

    fn is_confirmed(&self, floor: &GroupFloor) -> bool {
        floor.confirmed() == Some(self.mark.0)
    }

    fn members(&self) -> impl Iterator<Item = &Follower> {
        self.followers.iter().filter(|it| it.stage == Stage::In)
    }

    /// Returns whether there are other servers, and clients may have written.
    pub(crate) const fn has_served(&self) -> bool {
        !self.followers.is_empty()
    }

    /// Returns whether those that stay have the new mark, or have had their time.
    fn are_members_stamped(&self, around: &Surroundings<'_>) -> bool {
        let saved = |it: &Follower| around.report(it.server).filter(|report| report.is_saved);
        around.now.since(self.mark.1) >= around.config.probe
            || self.members().all(|it| it.has_stamp(saved(it), self.mark.0))
    }

    /// Returns for whom the replica is to wait, unless that must not change now.
    fn awaited(&self, around: &Surroundings<'_>) -> Option<NodeSet> {
        let near = self.followers.iter().filter(|it| it.stage != Stage::Out);
        match self.phase {
            Phase::Preparing => Some(around.others()),
            Phase::Promoted | Phase::Serving if self.is_confirmed(&around.floor) => {
                Some(near.map(|it| it.server).collect())
            }
            _ => None,
        }
    }

    /// Returns whether a replica was left behind that may have a stamp.
    fn review_followers(&mut self, around: &Surroundings<'_>) -> bool {
        let mut followers = core::mem::take(&mut self.followers);
        let known = followers.iter().map(|it| it.server).collect();
        let new = around.others().difference(known);
        followers.extend(new.iter().map(|server| Follower::new(server, around.now)));
        let mut has_dropped = false;
        for follower in &mut followers {
            has_dropped |= self.review_follower(follower, around);
        }
        self.followers = followers;
        has_dropped
    }

    fn review_follower(&self, it: &mut Follower, around: &Surroundings<'_>) -> bool {
        let Surroundings { config, now, .. } = *around;
        let (report, is_closing) = (around.report(it.server), self.phase == Phase::Closing);
        let ticket = report.and_then(|it| it.ticket).filter(|ticket| ticket.token == self.token);
        let is_alive = around.peer(it.server).is_some();
        if it.stage != Stage::In && (it.ticket != ticket || !is_alive) {
            let since = if is_alive { it.since } else { now };
            *it = Follower { ticket, since, ..Follower::new(it.server, now) };
        }
        it.is_remote = around.peers.iter().any(|peer| peer.server == it.server && peer.is_remote);
        let score =
            report.filter(|_| ticket.is_some() && ticket == it.ticket).and_then(Report::score);
        if score != it.score.0 {
            it.score = (score, now);
        }
        if is_closing || !config.has_caught_up {
            self.compare_scores(it, around);
        }
        let limit = if is_closing { config.probe.times(CLOSING_PROBES) } else { config.lag_limit };
        let has_failed =
            it.ticket != ticket || it.is_detached && !is_closing || it.lag(now) >= limit;
        let is_lost = it.stage == Stage::In && (has_failed || it.is_remote);
        it.suspect = it.suspect.or(Some(now)).filter(|_| is_lost);
        let is_well = self.well.0 >= it.suspect && !around.is_cut_off;
        let is_gone = !is_alive && it.suspect <= around.hears_until;
        let is_dropped = is_lost && (is_well && is_alive || is_closing || is_gone);
        if is_dropped {
            (it.stage, it.suspect) = (Stage::Out, None);
        }
        is_dropped
    }

    /// Measures the lag of an asynchronous replica, and takes it in when that is small.
    fn compare_scores(&self, it: &mut Follower, around: &Surroundings<'_>) {
        let Surroundings { config, now, .. } = *around;
        let (score, is_closing) = (it.score.0, self.phase == Phase::Closing);
        let (since, is_far) = (self.scores.ahead_since(score), self.scores.is_far_ahead_of(score));
        let earlier = it.behind.filter(|_| is_far && !is_closing);
        it.behind = since.map(|since| earlier.map_or(since, |earlier| earlier.min(since)));
        // To reach an old score shows nothing of what was written since.
        let is_fresh = is_closing || now < self.recent_until;
        let is_measured = self.is_blind.is_some() && is_fresh || !config.has_score;
        let has_data = score >= Some(config.least_score);
        if is_measured && has_data && !is_far && it.lag(now) < config.probe.times(2) {
            it.has_joined = true;
            it.stage = if it.is_remote { it.stage } else { Stage::In };
        }
    }

    /// Returns what is to be run now, with the servers that it is about, and takes it for begun.
    pub(crate) fn poll_task(&mut self, around: &Surroundings<'_>) -> Option<(Task, NodeSet)> {
        let (question, servers) = self.next(around)?;
        self.running = Some((question, around.now));
        self.asking_since.get_or_insert(around.now);
        let task = match question {
            Question::WaitFor(_) => Task::WaitFor,
            Question::CaughtUp(_) => Task::CaughtUp,
            Question::Score(_) => Task::Score,
            Question::Monitor => Task::Monitor,
        };
        Some((task, servers))
    }

    fn next(&self, around: &Surroundings<'_>) -> Option<(Question, NodeSet)> {
        let Surroundings { config, now, .. } = *around;
        let best = self.followers.iter().filter_map(|it| it.score.0).max();
        let score = (Question::Score(best), NodeSet::EMPTY);
        if let Some(servers) = self.awaited(around).filter(|_| config.is_synchronous)
            && (self.waits.0.is_some_and(|it| it != servers) || now.has_reached(self.waits.1))
        {
            return Some((Question::WaitFor(servers), servers));
        } else if self.phase != Phase::Serving {
            return (self.phase == Phase::Demoted).then_some(score);
        } else if self.members().any(|it| it.suspect.is_some()) && now.has_reached(self.well.1) {
            return Some((Question::Monitor, NodeSet::EMPTY));
        } else if !config.has_caught_up {
            return (config.has_score && now.has_reached(self.score_due)).then_some(score);
        }
        let following = self.followers.iter().filter(|it| it.ticket.is_some());
        let next = following.filter(|it| now.has_reached(it.due)).min_by_key(|it| it.due)?;
        Some((Question::CaughtUp(next.ticket?), NodeSet::EMPTY.with(next.server)))
    }

    /// Returns whether what runs should be ended: it is of no use, or holds up writers.
    pub(crate) fn is_in_vain(&self, around: &Surroundings<'_>) -> bool {
        let is_urgent = self.awaited(around).zip(self.waits.0).is_some_and(|it| it.0 != it.1);
        self.running.is_some_and(|(question, began)| {
            (self.phase >= Phase::Demoting && began < self.since)
                || (is_urgent && matches!(question, Question::CaughtUp(_)))
        })
    }

    /// Takes in how the task has ended.
    pub(crate) fn handle_ended(&mut self, outcome: Outcome, config: &ReplicaConfig, now: Instant) {
        let Some((question, began)) = self.running.take() else { return };
        self.asking_since.take_if(|_| outcome != Outcome::Refused);
        let score = if let Outcome::Score(score) = outcome { Some(score) } else { None };
        // An executor that has stalled may tell an old answer.
        let is_late = config.answer_limit.is_some_and(|limit| now.since(began) > limit);
        match question {
            Question::WaitFor(servers) if outcome == Outcome::Good => {
                self.waits = (Some(servers), now + config.monitor_interval);
            }
            Question::WaitFor(_) => self.waits = (None, now + config.probe),
            _ if matches!(outcome, Outcome::Cancelled | Outcome::Refused) => {}
            Question::Score(_) if self.phase == Phase::Demoted && began >= self.since => {
                self.close(score, now);
            }
            _ if self.phase != Phase::Serving => {}
            Question::Score(best) => {
                self.is_doubted |= score.is_none() && self.scores.last().is_some();
                if began > self.recent_until {
                    // What is new in this score may have been written right after the last one.
                    self.scores.add(None, self.scored, config.lag_limit);
                }
                self.scores.add(score, began, config.lag_limit);
                let is_frozen = score.is_some() && score < best;
                self.is_blind = Some(self.scores.is_empty() || is_frozen);
                (self.scored, self.score_due) = (began, now + config.probe);
                self.recent_until = if is_late { now } else { self.score_due + config.probe };
            }
            Question::Monitor => {
                let is_well = outcome == Outcome::Found(Found::Promoted);
                self.well = (is_well.then_some(began), now + config.probe);
                self.is_doubted |= !is_well;
            }
            Question::CaughtUp(ticket) => {
                let is_void = is_late && !config.is_synchronous;
                let outcome = if is_void { Outcome::Bad } else { outcome };
                self.handle_caught_up((ticket, began), outcome, config, now);
            }
        }
    }

    fn handle_caught_up(
        &mut self,
        (ticket, began): (Ticket, Instant),
        outcome: Outcome,
        config: &ReplicaConfig,
        now: Instant,
    ) {
        let follower = self.followers.iter_mut().find(|it| it.ticket == Some(ticket));
        let Some(it) = follower else { return };
        let has_all = match outcome {
            Outcome::Positions { has_all, written, replayed } => {
                it.replay = Some(it.backlog.measure(written, replayed, began));
                has_all
            }
            _ => outcome == Outcome::Good,
        };
        it.has_joined |= has_all || it.backlog.has_advanced;
        // One command runs at a time, so this was in force when the question began.
        let is_awaited = self.waits.0.is_some_and(|servers| servers.contains(it.server));
        self.is_doubted |= !has_all && it.behind.is_none();
        it.behind = it.behind.or(Some(began)).filter(|_| !has_all);
        it.is_detached = outcome == Outcome::Found(Found::Down);
        let was_out = it.stage == Stage::Out;
        it.stage = match it.stage {
            Stage::In => Stage::In,
            _ if !has_all || it.is_remote => Stage::Out,
            _ if is_awaited || !config.is_synchronous => Stage::In,
            _ => Stage::Near,
        };
        it.due = match it.stage {
            Stage::Near if was_out => now,
            Stage::Out if !it.is_remote && it.lag(now) < config.lag_limit => {
                now + config.probe.scaled(1, 5)
            }
            _ => now + config.probe,
        };
    }

    /// Has the others reach the last score. If that is unknown, none of them can.
    fn close(&mut self, score: Option<u64>, now: Instant) {
        self.scores = Scores::default();
        self.scores.add(score.or(Some(u64::MAX)), now, Default::default());
        self.enter(Phase::Closing, now);
    }

    /// Returns whether it was demoted, and has not said its last score.
    pub(crate) fn lacks_last_score(&self) -> bool {
        self.phase == Phase::Closing && self.scores.last().is_none()
    }

    /// Returns what the others are told, once they may follow.
    pub(crate) fn report(&self, around: &Surroundings<'_>) -> Option<PrimaryReport> {
        let config = around.config;
        let is_blind = !config.has_caught_up && (!config.has_score || self.is_blind == Some(true));
        let followers = around.peers.iter().filter_map(|peer| {
            let follower = self.followers.iter().find(|it| it.server == peer.server)?;
            Some(follower.report(peer, is_blind, around))
        });
        (self.phase >= Phase::Serving).then(|| PrimaryReport {
            token: self.token,
            mark: self.mark.0,
            score: self.scores.last(),
            is_ending: self.phase > Phase::Serving,
            followers: followers.collect(),
        })
    }
}
