//! The recent scores of a promoted replica, by which the lag of the others is measured.

use alloc::collections::VecDeque;

use lifesign_core::time::{Duration, Instant};

/// Stands for the score of a primary that does not say it any more.
const UNKNOWN: u64 = u64::MAX;

/// Each score with the moment at which it was first seen, the oldest first.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Scores(VecDeque<(u64, Instant)>);

impl Scores {
    /// Adds an answer, and forgets the scores that were overtaken more than `span` ago.
    pub(super) fn add(&mut self, score: Option<u64>, at: Instant, span: Duration) {
        let Some(score) = score.or_else(|| self.0.back().map(|_| UNKNOWN)) else { return };
        let since = self.0.iter().find(|it| it.0 >= score).map_or(at, |it| it.1);
        self.0.retain(|it| it.0 < score);
        self.0.push_back((score, since));
        while self.0.get(1).is_some_and(|next| at.since(next.1) > span) {
            self.0.pop_front();
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn last(&self) -> Option<u64> {
        self.0.back().map(|it| it.0).filter(|score| *score != UNKNOWN)
    }

    /// Returns since when a replica with `score` has lacked a write, if it does.
    pub(super) fn ahead_since(&self, score: Option<u64>) -> Option<Instant> {
        self.0.iter().find(|it| Some(it.0) > score).map(|it| it.1)
    }

    /// Returns whether `score` is below all that are remembered.
    pub(super) fn is_far_ahead_of(&self, score: Option<u64>) -> bool {
        self.0.front().is_some_and(|it| Some(it.0) > score)
    }
}
