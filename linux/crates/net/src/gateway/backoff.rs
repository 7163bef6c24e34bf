//! When to try again: soon at first, and more rarely while it is needed again and again.

use lifesign_core::time::{Duration, Instant};

/// A timer whose delay doubles with each use, until it has been unused for a while.
#[derive(Clone, Copy, Debug)]
pub(super) struct Backoff {
    shortest: Duration,
    longest: Duration,
    due: Option<Instant>,
    /// When it last expired, and after which delay.
    last: Option<(Instant, Duration)>,
}

impl Backoff {
    pub(super) const fn new(shortest_ms: u64, longest_ms: u64) -> Self {
        let (shortest, longest) =
            (Duration::from_millis(shortest_ms), Duration::from_millis(longest_ms));
        Self { shortest, longest, due: None, last: None }
    }

    pub(super) const fn due(&self) -> Option<Instant> {
        self.due
    }

    /// Starts the timer unless it runs, or stops it.
    pub(super) fn set(&mut self, is_needed: bool, now: Instant) {
        let next = now + self.delay(now);
        self.due = is_needed.then(|| self.due.unwrap_or(next));
    }

    /// Returns whether the timer has expired, and stops it then.
    pub(super) fn expire(&mut self, now: Instant) -> bool {
        let is_due = self.due.take_if(|due| now.has_reached(*due)).is_some();
        if is_due {
            self.last = Some((now, self.delay(now)));
        }
        is_due
    }

    fn delay(&self, now: Instant) -> Duration {
        match self.last {
            Some((at, delay)) if now.since(at) < self.longest.times(5) => {
                delay.times(2).min(self.longest)
            }
            _ => self.shortest,
        }
    }
}
