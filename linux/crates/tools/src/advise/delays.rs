//! How often something was late, and by how much.

/// Delays of frames or timers that were due at regular intervals.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Delays {
    /// The time from one that is due to the next.
    interval_us: u64,
    /// For how long they were observed.
    observed_us: u64,
    late: Vec<Late>,
}

/// So many delays between two lengths.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Late {
    from_us: u64,
    to_us: u64,
    count: u64,
}

impl Delays {
    /// Returns the delays in the histogram of a daemon that has counted for `lasting_us` at most:
    /// pairs of upper bound and number.
    ///
    /// What was later than the last bound was away, and not late.
    #[must_use]
    pub fn of_frames(buckets: &[(Option<u64>, u64)], interval_us: u64, lasting_us: u64) -> Self {
        let mut from_us = 0;
        let mut late = Vec::new();
        for (bound, count) in buckets {
            let Some(to_us) = *bound else { break };
            late.push(Late { from_us, to_us, count: *count });
            from_us = to_us;
        }
        // Besides heartbeats there are frames that say what has changed.
        let total: u64 = late.iter().map(|it| it.count).sum();
        Self { interval_us, observed_us: lasting_us.min(total * interval_us), late }
    }

    /// Returns the delays of `total` timers; `late` has whole milliseconds, and how many were late
    /// by so much.
    #[must_use]
    pub fn of_timers(
        late: impl IntoIterator<Item = (u64, u64)>,
        total: u64,
        interval_us: u64,
    ) -> Self {
        let late = late.into_iter().map(|(ms, count)| {
            let from_us = ms * 1_000;
            Late { from_us, to_us: from_us + 1_000, count }
        });
        Self { interval_us, observed_us: total * interval_us, late: late.collect() }
    }

    /// Returns for how long they were observed.
    #[must_use]
    pub const fn observed_ms(&self) -> u64 {
        self.observed_us / 1_000
    }

    /// Returns how many delays of at least `delay_us` one would see in a day, if something were due
    /// every `interval_us`.
    ///
    /// Between two bounds the delays count as spread evenly, though the short ones are more. With a
    /// longer interval a short delay often passes unseen, so each that was seen counts for several.
    #[must_use]
    pub fn per_day(&self, interval_us: u64, delay_us: u64) -> f64 {
        if self.observed_us == 0 {
            return 0.0;
        }
        let seen: f64 = self.late.iter().map(|late| late.beyond(delay_us)).sum();
        let unseen = (real(self.interval_us) / real(interval_us.max(1))).max(1.0);
        seen * unseen * DAY_US / real(self.observed_us)
    }
}

impl Late {
    fn beyond(self, delay_us: u64) -> f64 {
        let part = self.to_us.saturating_sub(delay_us.max(self.from_us));
        real(self.count) * real(part) / real(self.to_us - self.from_us)
    }
}

const DAY_US: f64 = 86_400e6;

#[expect(clippy::cast_precision_loss, reason = "an estimate")]
const fn real(count: u64) -> f64 {
    count as f64
}
