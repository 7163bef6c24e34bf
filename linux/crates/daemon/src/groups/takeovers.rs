//! Since when a group is up nowhere, and the counts of this node's takeovers and their outages.
//!
//! An outage begins with the last sign of the holder: its last heartbeat, the word of a voter that
//! the group is promised to it, or the moment at which the group failed here. Only outages after a
//! failure are counted: how long another node takes to stop a group in good order is not told.

use lifesign_control::report::{HistoryReport, OutagesReport, millis};
use lifesign_core::group::Reason;
use lifesign_core::node::NodeId;
use lifesign_core::time::{Duration, Instant};

/// Why this node takes a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cause {
    /// No node has held it since this one started.
    Unheld,
    /// No node has held it since this one gave it up.
    Free,
    /// Its holder fell silent.
    HolderLost,
    /// Its holder gave it up in good order.
    Released,
    /// The operator asked for it.
    Asked,
}

/// The causes in reports, in the order of [`Cause::place`].
const CAUSES: [&str; 5] = ["unheld", "free", "holder lost", "released", "asked"];

impl Cause {
    const fn place(self) -> usize {
        match self {
            Self::Unheld => 0,
            Self::Free => 1,
            Self::HolderLost => 2,
            Self::Released => 3,
            Self::Asked => 4,
        }
    }

    /// Returns why a group is claimed for `reason`.
    pub(super) const fn of_claim(reason: Reason) -> Option<Self> {
        match reason {
            Reason::Unheld => Some(Self::Unheld),
            Reason::Free => Some(Self::Free),
            Reason::HolderLost(_) => Some(Self::HolderLost),
            Reason::Released(_) => Some(Self::Released),
            Reason::Asked => Some(Self::Asked),
            _ => None,
        }
    }

    /// Returns why `me` starts a group without a claim that was told: its own vote is a quorum.
    pub(super) fn of_last_holder(holder: Option<(NodeId, bool)>, me: NodeId) -> Self {
        match holder {
            None => Self::Unheld,
            Some((holder, _)) if holder == me => Self::Free,
            Some((_, true)) => Self::Released,
            Some((_, false)) => Self::HolderLost,
        }
    }
}

/// The upper bounds of outages, in microseconds. One more count has no bound.
const BOUNDS_US: [u64; 13] = [
    10_000,
    20_000,
    50_000,
    100_000,
    200_000,
    500_000,
    1_000_000,
    2_000_000,
    5_000_000,
    10_000_000,
    30_000_000,
    60_000_000,
    300_000_000,
];

/// What this node has seen of one group since it started.
#[derive(Clone, Debug, Default)]
pub(super) struct Takeovers {
    /// Why this node takes the group, until it is up here.
    pub(super) cause: Option<Cause>,
    /// Since when the group is up nowhere, if it is and that is known.
    pub(super) down_since: Option<Instant>,
    /// Whether a failure is the reason.
    has_failed: bool,
    taken: [u32; CAUSES.len()],
    outages: [u32; BOUNDS_US.len() + 1],
    outage_us: u64,
}

impl Takeovers {
    /// Records that the holder has ended, and its `last_sign`.
    pub(super) fn end(&mut self, last_sign: Instant) {
        self.down_since.get_or_insert(last_sign);
    }

    /// Records that a voter vouches for a silent holder until `until`.
    pub(super) fn vouch(&mut self, until: Instant) {
        self.down_since = self.down_since.map(|since| since.max(until));
    }

    /// Records that this node takes the group.
    pub(super) fn take(&mut self, cause: Cause) {
        self.cause = Some(cause);
        self.has_failed = cause == Cause::HolderLost || (cause == Cause::Free && self.has_failed);
    }

    /// Records that the group is up here.
    pub(super) fn started(&mut self, now: Instant) {
        let since = self.down_since.take().filter(|_| self.has_failed);
        let Some(cause) = self.cause.take() else { return };
        if let Some(count) = self.taken.get_mut(cause.place()) {
            *count = count.saturating_add(1);
        }
        if let Some(since) = since {
            self.count_outage(now.since(since));
        }
    }

    /// Records that this node stops the group.
    pub(super) fn stopping(&mut self, reason: Reason, now: Instant) {
        match reason {
            Reason::Failed | Reason::AuthorityLost => {
                self.has_failed = true;
                self.end(now);
            }
            // It was down before.
            Reason::StartFailed => {}
            _ => self.has_failed = false,
        }
    }

    fn count_outage(&mut self, span: Duration) {
        let span = span.as_micros();
        let bucket = BOUNDS_US.iter().position(|bound| span <= *bound).unwrap_or(BOUNDS_US.len());
        if let Some(count) = self.outages.get_mut(bucket) {
            *count = count.saturating_add(1);
        }
        self.outage_us = self.outage_us.saturating_add(span);
    }

    pub(super) fn report(&self) -> HistoryReport {
        let taken = CAUSES.into_iter().zip(self.taken);
        let bounds = BOUNDS_US.into_iter().map(Some).chain([None]);
        HistoryReport {
            taken: taken.map(|(cause, count)| (cause.to_owned(), count.into())).collect(),
            outages: OutagesReport {
                buckets: bounds.zip(self.outages.map(u64::from)).collect(),
                total_ms: millis(self.outage_us),
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PEER: NodeId = NodeId::witness(0).unwrap();

    fn at(millis: u64) -> Instant {
        Instant::from_micros(millis * 1000)
    }

    /// Returns how often a group was taken for each cause, how many outages there were, and how
    /// long they were in all.
    fn counted(takeovers: &Takeovers) -> (Vec<(String, u64)>, u64, f64) {
        let HistoryReport { taken, outages } = takeovers.report();
        let taken = taken.into_iter().filter(|(_, count)| *count > 0).collect();
        let count = outages.buckets.iter().map(|(_, count)| count).sum();
        (taken, count, outages.total_ms)
    }

    fn once(cause: &str) -> Vec<(String, u64)> {
        vec![(cause.to_owned(), 1)]
    }

    #[test]
    fn an_outage_begins_with_the_last_sign_of_the_holder() {
        let mut takeovers = Takeovers::default();
        takeovers.end(at(1000));
        takeovers.take(Cause::HolderLost);
        takeovers.started(at(1260));
        takeovers.started(at(9000));
        assert_eq!(counted(&takeovers), (once("holder lost"), 1, 260.0));
        let buckets = takeovers.report().outages.buckets;
        assert_eq!(buckets[5], (Some(500_000), 1), "{buckets:?}");
        assert_eq!(buckets.last(), Some(&(None, 0)));
    }

    /// A server that is cut off from the holder alone claims in vain for as long as that one lives.
    #[test]
    fn a_holder_lives_for_as_long_as_a_voter_promises_to_it() {
        let mut takeovers = Takeovers::default();
        takeovers.end(at(1000));
        takeovers.vouch(at(1500));
        takeovers.take(Cause::HolderLost);
        takeovers.vouch(at(7000));
        takeovers.vouch(at(6000));
        takeovers.started(at(7400));
        assert_eq!(counted(&takeovers), (once("holder lost"), 1, 400.0));
    }

    #[test]
    fn what_fails_here_and_comes_back_here_was_down_all_the_time() {
        let mut takeovers = Takeovers::default();
        takeovers.take(Cause::Unheld);
        takeovers.started(at(0));
        takeovers.stopping(Reason::Failed, at(100));
        takeovers.take(Cause::Free);
        takeovers.stopping(Reason::StartFailed, at(400));
        takeovers.take(Cause::Free);
        takeovers.started(at(900));
        let taken = [("free".to_owned(), 1), ("unheld".to_owned(), 1)];
        assert_eq!(counted(&takeovers), (taken.into(), 1, 800.0));
    }

    #[test]
    fn what_is_stopped_on_purpose_or_goes_elsewhere_is_no_outage_of_this_server() {
        let mut takeovers = Takeovers::default();
        takeovers.stopping(Reason::Disabled, at(100));
        takeovers.end(at(200));
        takeovers.take(Cause::Free);
        takeovers.started(at(900));
        takeovers.stopping(Reason::AuthorityLost, at(1000));
        takeovers.take(Cause::Released);
        takeovers.started(at(2000));
        let taken = [("free".to_owned(), 1), ("released".to_owned(), 1)];
        assert_eq!(counted(&takeovers), (taken.into(), 0, 0.0));
    }

    #[test]
    fn a_start_without_a_claim_that_was_told_has_a_cause_too() {
        let me = NodeId::new(0).unwrap();
        let cause = |holder| Cause::of_last_holder(holder, me);
        assert_eq!(cause(None), Cause::Unheld);
        assert_eq!(cause(Some((me, true))), Cause::Free);
        assert_eq!(cause(Some((PEER, true))), Cause::Released);
        assert_eq!(cause(Some((PEER, false))), Cause::HolderLost);
    }
}
