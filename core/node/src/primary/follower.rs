//! What the holder knows of one other replica.

use lifesign_core::floor::Mark;
use lifesign_core::node::NodeId;
use lifesign_core::time::{Duration, Instant};

use super::Surroundings;
use crate::lag::{Backlog, Lag};
use crate::replication::{FollowerReport, Peer, Progress, Report, State, Ticket};

/// How far a replica is taken in.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Stage {
    Out,
    /// It is so close that the primary can wait for it.
    Near,
    /// It gets the holder's stamp, and only a higher floor takes that back.
    In,
}

#[derive(Clone, Debug, Hash)]
pub(super) struct Follower {
    pub(super) server: NodeId,
    /// The copy that all this is about.
    pub(super) ticket: Option<Ticket>,
    pub(super) stage: Stage,
    /// Since when it lacks a write.
    pub(super) behind: Option<Instant>,
    pub(super) is_detached: bool,
    /// When `caught_up` is run next.
    pub(super) due: Instant,
    /// Since when it should be left behind.
    pub(super) suspect: Option<Instant>,
    /// Its score, and since when it has that.
    pub(super) score: (Option<u64>, Instant),
    /// Since when its server is alive during this promotion.
    pub(super) since: Instant,
    /// Whether it is at the other site. Then it is never waited for, and gets no stamp.
    pub(super) is_remote: bool,
    /// Whether this copy was ever close to the primary.
    pub(super) has_joined: bool,
    pub(super) backlog: Backlog,
    /// Its lag with the replay, if `caught_up` tells positions.
    pub(super) replay: Option<Lag>,
}

impl Follower {
    pub(super) fn new(server: NodeId, now: Instant) -> Self {
        Self {
            server,
            ticket: None,
            stage: Stage::Out,
            behind: Some(now),
            is_detached: false,
            due: now,
            suspect: None,
            score: (None, now),
            since: now,
            is_remote: false,
            has_joined: false,
            backlog: Backlog::default(),
            replay: None,
        }
    }

    pub(super) fn lag(&self, now: Instant) -> Duration {
        self.behind.map(|since| now.since(since)).unwrap_or_default()
    }

    /// Returns whether it is taken in, and has saved a stamp that reaches `floor`.
    pub(super) fn has_stamp(&self, report: Option<&Report>, floor: Mark) -> bool {
        let is_it = |it: &Report| it.ticket == self.ticket && it.reaches(floor);
        self.stage == Stage::In && report.is_some_and(is_it)
    }

    /// Returns what the others are told. The holder `is_blind` if it cannot measure lag.
    pub(super) fn report(
        &self,
        peer: &Peer<'_>,
        is_blind: bool,
        around: &Surroundings<'_>,
    ) -> FollowerReport {
        let Surroundings { config, now, .. } = *around;
        let is_current = self.has_stamp(peer.report, around.floor.highest());
        let lag = self.replay.map_or_else(|| self.lag(now), |it| it.now(config.probe, now));
        let is_late =
            lag >= config.lag_limit || !self.is_remote && self.lag(now) >= config.probe.times(2);
        let long = config.lag_limit.times(2);
        let is_silent = !config.has_score || now.since(self.score.1) >= long;
        let is_new = now.since(self.since) < long && peer.report.is_none_or(|it| !it.is_failing);
        let state = match is_current || self.is_remote && self.has_joined && !self.is_detached {
            _ if !peer.is_alive => State::Absent,
            _ if peer.is_earlier => State::Earlier,
            true if self.is_detached || is_late => State::Behind,
            true if is_blind && is_silent => State::Unverified,
            true => State::Current,
            false if self.is_detached && self.stage == Stage::Out => State::Detached,
            false if is_new => State::Joining,
            false if self.ticket.is_none() => State::NotFollowing,
            false => State::Behind,
        };
        // In whole intervals, so that a note does not change at each turn.
        let steps = lag.as_micros().checked_div(config.probe.as_micros()).unwrap_or_default();
        let is_measured = !is_blind && peer.is_alive && self.ticket.is_some();
        let progress = Progress {
            state,
            lag: is_measured.then(|| config.probe.times(steps)),
            is_current: is_current || peer.is_earlier,
            may_succeed: peer.is_earlier
                || is_current && (config.is_synchronous || state != State::Behind),
        };
        let is_granted = self.stage == Stage::In;
        let is_idle = is_blind
            && config.has_score
            && !peer.is_earlier
            && now.since(self.score.1) >= config.probe.times(2);
        FollowerReport { rank: peer.rank, ticket: self.ticket, is_granted, is_idle, progress }
    }
}
