//! When frames of one peer arrive on one link, and how late.
//!
//! [`ArrivalStats`] keep the moment of the last arrival and a histogram of the gaps between
//! arrivals. The histogram shows an administrator how close a link comes to its dead time.

use core::hash::{Hash, Hasher};

use serde::{Deserialize, Serialize};

use crate::time::{Duration, Instant};

/// The upper bounds of the buckets of a [`Lateness`] histogram, in microseconds beyond the
/// heartbeat interval. One more bucket has no upper bound.
pub const LATENESS_BOUNDS_US: [u64; 11] =
    [1_000, 2_000, 5_000, 10_000, 20_000, 50_000, 100_000, 200_000, 500_000, 1_000_000, 10_000_000];

/// A histogram of how late frames arrived.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lateness {
    /// One counter for each of [`LATENESS_BOUNDS_US`], and one for the rest. A counter stops at its
    /// largest value.
    pub counts: [u32; LATENESS_BOUNDS_US.len() + 1],
    /// The longest gap between two frames.
    pub longest: Duration,
}

/// No decision depends on how late frames arrived, so states that differ only in that have the same
/// hash.
impl Hash for Lateness {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl Lateness {
    fn record(&mut self, gap: Duration, heartbeat: Duration) {
        let late = gap.checked_sub(heartbeat).unwrap_or_default().as_micros();
        let bucket = LATENESS_BOUNDS_US
            .iter()
            .position(|bound| late < *bound)
            .unwrap_or(LATENESS_BOUNDS_US.len());
        if let Some(count) = self.counts.get_mut(bucket) {
            *count = count.saturating_add(1);
        }
        self.longest = self.longest.max(gap);
    }
}

/// When frames of one peer arrived on one link.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ArrivalStats {
    heard: Option<Instant>,
    lateness: Lateness,
}

impl ArrivalStats {
    /// Records that a live frame has arrived `now`, where one is expected every `heartbeat`.
    pub fn record(&mut self, heartbeat: Duration, now: Instant) {
        if let Some(before) = self.heard {
            self.lateness.record(now.since(before), heartbeat);
        }
        self.heard = Some(now);
    }

    /// Counts silence from `moment` on, because no frame is owed before it.
    pub(crate) fn excuse_until(&mut self, moment: Instant) {
        self.heard = Some(moment);
    }

    /// Returns when the peer was last heard on this link.
    #[must_use]
    pub const fn heard(&self) -> Option<Instant> {
        self.heard
    }

    /// Returns whether the peer was heard on this link within the last `dead`.
    #[must_use]
    pub fn is_fresh(&self, dead: Duration, now: Instant) -> bool {
        self.heard.is_some_and(|heard| now.since(heard) < dead)
    }

    /// Returns how late frames arrived.
    #[must_use]
    pub const fn lateness(&self) -> &Lateness {
        &self.lateness
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gaps_are_sorted_by_their_lateness() {
        let heartbeat = Duration::from_millis(10);
        let mut stats = ArrivalStats::default();
        let mut now = Instant::ZERO;
        for gap_us in [10_000, 10_999, 11_000, 60_000, 20_000_000] {
            stats.record(heartbeat, now);
            now = now + Duration::from_micros(gap_us);
        }
        stats.record(heartbeat, now);
        let mut expected = [0; 12];
        (expected[0], expected[1], expected[6], expected[11]) = (2, 1, 1, 1);
        assert_eq!(stats.lateness().counts, expected);
        assert_eq!(stats.lateness().longest, Duration::from_micros(20_000_000));
    }

    #[test]
    fn silence_of_exactly_the_dead_time_is_no_longer_fresh() {
        let mut stats = ArrivalStats::default();
        let dead = Duration::from_millis(25);
        assert!(!stats.is_fresh(dead, Instant::ZERO));
        stats.record(Duration::from_millis(10), Instant::ZERO);
        assert!(stats.is_fresh(dead, Instant::from_micros(24_999)));
        assert!(!stats.is_fresh(dead, Instant::from_micros(25_000)));
    }
}
