//! The lag of a replica: for how long its readers have not seen a write of the primary.
//!
//! It is for displays and for the placement of readers, and gives no right to a promotion.

use alloc::collections::VecDeque;

use lifesign_core::time::{Duration, Instant};

/// How many positions of the primary are remembered for one replica.
const MOST_POSITIONS: usize = 4096;

/// One measurement.
#[derive(Clone, Copy, Debug, Hash)]
pub(crate) struct Lag {
    pub(crate) measured: Duration,
    pub(crate) at: Instant,
}

impl Lag {
    /// Returns the lag now. That of a replica which was behind grows at once, and else once the
    /// next measurement, due after `probe`, is overdue.
    pub(crate) fn now(self, probe: Duration, now: Instant) -> Duration {
        let grace = if self.measured == Duration::ZERO { probe.times(2) } else { Duration::ZERO };
        self.measured + now.since(self.at + grace)
    }
}

/// The positions of the primary that one replica has yet to replay, each with when it was seen.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Backlog {
    positions: VecDeque<(u64, Instant)>,
    /// Whether the replica has reached any of them. Until then its lag may be larger than measured.
    pub(crate) has_advanced: bool,
}

impl Backlog {
    /// Takes in the positions of the primary and of the replica at a moment.
    pub(crate) fn measure(&mut self, written: u64, replayed: u64, at: Instant) -> Lag {
        let all = &mut self.positions;
        // The newest position then takes the time of the one before, which overstates a later lag.
        let merged = if all.len() >= MOST_POSITIONS { all.pop_back() } else { None };
        if all.back().is_none_or(|last| last.0 < written) {
            all.push_back((written, merged.map_or(at, |it| it.1)));
        }
        self.has_advanced |= all.drain(..all.partition_point(|it| it.0 <= replayed)).count() > 0;
        Lag { measured: all.front().map(|it| at.since(it.1)).unwrap_or_default(), at }
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    const SECOND: Duration = Duration::from_millis(1000);

    fn at(seconds: u64) -> Instant {
        Instant::ZERO + SECOND.times(seconds)
    }

    #[test]
    fn a_steady_delay_is_a_steady_lag_and_a_standstill_a_growing_one() {
        let mut backlog = Backlog::default();
        let mut lag = |now, replayed| backlog.measure(now * 10, replayed, at(now)).measured;
        let delayed: Vec<_> = (3..9).map(|now| lag(now, now * 10 - 25)).collect();
        assert_eq!(delayed, [0, 1, 2, 2, 2, 2].map(|it| SECOND.times(it)));
        assert_eq!((9..6000).map(|now| lag(now, 55)).last(), Some(SECOND.times(5993)));
        assert!(lag(6000, 59_000) >= SECOND.times(99));
        assert_eq!(lag(6001, 60_010), Duration::ZERO);
        assert!(backlog.positions.is_empty());
    }

    #[test]
    fn a_lag_grows_while_nothing_is_measured() {
        for (measured, expected) in [(0, [0, 3]), (1, [3, 6])] {
            let lag = Lag { measured: SECOND.times(measured), at: at(10) };
            let found = [12, 15].map(|now| lag.now(SECOND, at(now)));
            assert_eq!(found, expected.map(|it| SECOND.times(it)));
        }
    }
}
