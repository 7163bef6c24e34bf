//! Keeps health checks that fail and recover in turns from moving a group without end.
//!
//! - `moves`: a node gives a group away for its checks only as often as its [`Budget`] allows.
//!   After that it keeps the group until the first of these moves is as old as the window,
//!   unless it stays unfit beside a ready node. A failure that all nodes share uses up no move.
//! - `hold_off`: a node whose checks have recovered lets that much time pass before the group
//!   returns to it from a holder that is as well.
//!
//! Neither keeps a group from being taken that has no holder.

use alloc::vec::Vec;

use lifesign_core::time::{Duration, Instant};

use crate::failures::Budget;

/// For how long at most a group that is not served is kept from a node that could serve it.
pub(crate) const LONGEST_DAMPING: Duration = Duration::from_millis(10_000);

/// How the checks of a group are on one node; the later, the worse.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Health {
    /// It can serve, and its failed checks have this weight.
    Serves(u16),
    /// It cannot serve, or does not want to.
    Unfit,
}

/// What the checks of one group have lately done on this node.
#[derive(Clone, Debug, Default, Hash)]
pub struct Damper {
    health: Option<Health>,
    /// When the checks last got better.
    recovered: Option<Instant>,
    /// When the group left for them, the earliest first.
    moved: Vec<Instant>,
    failure: Option<Failure>,
}

/// The present failure of the checks.
#[derive(Clone, Copy, Debug, Hash)]
struct Failure {
    since: Instant,
    /// When the checks last failed on all other nodes too.
    shared: Option<Instant>,
}

impl Damper {
    /// Takes in how the checks are.
    pub fn handle_health(&mut self, health: Health, now: Instant) {
        if self.health.replace(health).is_some_and(|before| health < before) {
            self.recovered = Some(now);
        }
        let failure = self.failure.unwrap_or(Failure { since: now, shared: None });
        self.failure = (health == Health::Unfit).then_some(failure);
    }

    /// Takes in that the checks fail on all other nodes.
    pub(crate) fn handle_others_failed(&mut self, now: Instant) {
        if let Some(failure) = &mut self.failure {
            failure.shared = Some(now);
            self.moved.retain(|at| *at < failure.since);
        }
    }

    /// Returns whether the checks have failed here for too long while another node was ready.
    pub(crate) fn stays_unfit(&self, now: Instant) -> bool {
        self.failure.is_some_and(|it| now.since(it.shared.unwrap_or(it.since)) >= LONGEST_DAMPING)
    }

    /// Counts that this node hands the group over because of its checks.
    pub fn handle_moved(&mut self, budget: Budget, now: Instant) {
        self.moved.retain(|at| !now.has_reached(*at + budget.window));
        self.moved.extend(self.failure.is_none_or(|it| it.shared.is_none()).then_some(now));
    }

    /// Forgets moves and recoveries, because the operator wants the group here.
    pub fn clear(&mut self) {
        *self = Self { health: self.health, failure: self.failure, ..Self::default() };
    }

    /// Returns until when this node keeps the group whatever its checks say, if it does.
    #[must_use]
    pub fn keeps_until(&self, budget: Budget, now: Instant) -> Option<Instant> {
        let first = self.moved.get(self.moved.len().checked_sub(budget.share)?)?;
        Some(*first + budget.window).filter(|until| !now.has_reached(*until))
    }

    /// Returns until when this node leaves the group with a `holder` from which it would return.
    #[must_use]
    pub fn waits_until(&self, holder: Health, hold_off: Duration, now: Instant) -> Option<Instant> {
        let until = self.recovered? + hold_off;
        (holder <= self.health? && !now.has_reached(until)).then_some(until)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WELL: Health = Health::Serves(0);
    const SPAN: Duration = Duration::from_millis(1000);

    fn at(millis: u64) -> Instant {
        Instant::ZERO + Duration::from_millis(millis)
    }

    #[test]
    fn a_node_keeps_the_group_once_its_share_of_moves_is_used() {
        let (mut damper, budget) = (Damper::default(), Budget::new(SPAN, 4, 2));
        damper.handle_moved(budget, at(10));
        assert_eq!(damper.keeps_until(budget, at(10)), None);
        damper.handle_moved(budget, at(500));
        assert_eq!(damper.keeps_until(budget, at(1009)), Some(at(1010)));
        assert_eq!(damper.keeps_until(budget, at(1010)), None);
        damper.handle_moved(budget, at(1200));
        assert_eq!(damper.keeps_until(budget, at(1200)), Some(at(1500)));
        damper.clear();
        assert_eq!(damper.keeps_until(budget, at(1200)), None);
    }

    #[test]
    fn hold_off_counts_from_the_last_recovery() {
        for bad in [Health::Unfit, Health::Serves(50)] {
            let mut damper = Damper::default();
            damper.handle_health(WELL, at(0));
            assert_eq!(damper.waits_until(WELL, SPAN, at(0)), None, "nothing has failed");
            for (health, millis) in [(bad, 1), (WELL, 2), (bad, 3), (WELL, 400), (WELL, 900)] {
                damper.handle_health(health, at(millis));
            }
            assert_eq!(damper.waits_until(WELL, SPAN, at(1399)), Some(at(1400)));
            assert_eq!(damper.waits_until(WELL, SPAN, at(1400)), None);
            assert_eq!(damper.waits_until(bad, SPAN, at(401)), None, "the holder is worse");
            damper.clear();
            assert_eq!(damper.waits_until(WELL, SPAN, at(401)), None);
        }
    }
}
