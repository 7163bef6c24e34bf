//! When a member sends frames: at each heartbeat, and a few times in between if it has news.

use serde::{Deserialize, Serialize};

use crate::time::{Duration, Instant};

/// When one member sends its next frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct SendSchedule {
    heartbeat: Duration,
    next: Instant,
    /// When the last frame was sent, if there was one.
    last: Option<Instant>,
    /// How many frames may still be sent before the next heartbeat.
    credit: u8,
    /// Whether there is news that was not sent yet.
    news: bool,
}

/// How many frames may be sent between two heartbeats.
const CREDIT: u8 = 4;

impl SendSchedule {
    /// Makes the schedule of a member that sends a frame `now`, and then one every `heartbeat`.
    #[must_use]
    pub const fn new(heartbeat: Duration, now: Instant) -> Self {
        Self { heartbeat, next: now, last: None, credit: CREDIT, news: false }
    }

    /// Returns the interval between two heartbeats.
    pub(crate) const fn heartbeat(&self) -> Duration {
        self.heartbeat
    }

    /// Sends a frame every `heartbeat` from the next one on.
    pub(crate) const fn set_heartbeat(&mut self, heartbeat: Duration) {
        self.heartbeat = heartbeat;
    }

    /// Records that there is news, which does not wait for the next heartbeat.
    pub const fn record_news(&mut self) {
        self.news = true;
    }

    /// Brings the next heartbeat forward, so that it soon carries the echo of a frame that has just
    /// arrived. The age of a holder's authority includes the time that an echo waits.
    ///
    /// The heartbeat waits a moment, so that it echoes frames that other nodes send at the same
    /// time as well. Two heartbeats are at least half an interval apart.
    pub fn hasten(&mut self, now: Instant) {
        self.answer_within(Duration::from_micros(self.heartbeat.as_micros() / 16), now);
    }

    /// Brings the next heartbeat forward to `gather` from now, unless the last one is too recent.
    pub(crate) fn answer_within(&mut self, gather: Duration, now: Instant) {
        let half = Duration::from_micros(self.heartbeat.as_micros() / 2);
        if self.last.is_none_or(|last| now.since(last) >= half) {
            self.next = self.next.min(now + gather);
        }
    }

    /// Puts the next heartbeat off a little, so that it can answer a frame that is a little late.
    pub(crate) fn await_question(&mut self) {
        self.next = self.next + self.patience();
    }

    const fn patience(&self) -> Duration {
        Duration::from_micros(self.heartbeat.as_micros() / 4)
    }

    /// Leaves the next heartbeat out.
    pub(crate) fn skip(&mut self) {
        self.next = self.next + self.heartbeat;
    }

    /// Sends the heartbeat that was to be left out after all.
    pub(crate) fn resume(&mut self, now: Instant) {
        if let Some(last) = self.last {
            self.next = self.next.min(now.max(last + self.heartbeat + self.patience()));
        }
    }

    /// Returns whether a frame that is sent `now` has no news, and is not late.
    pub(crate) const fn is_regular(&self, now: Instant) -> bool {
        !self.news && now.since(self.next).as_micros() <= self.heartbeat.as_micros() / 2
    }

    /// Returns whether a frame is due, and if so records that it is sent. Heartbeats stay in step
    /// with the first one; a missed heartbeat is not sent later.
    pub fn take(&mut self, now: Instant) -> bool {
        if now.has_reached(self.next) {
            let behind = now.since(self.next).as_micros() / self.heartbeat.as_micros().max(1);
            self.next = self.next + self.heartbeat.times(behind.saturating_add(1));
            self.credit = CREDIT;
            self.news = false;
            self.last = Some(now);
            return true;
        }
        if self.news && self.credit > 0 {
            self.credit -= 1;
            self.news = false;
            self.last = Some(now);
            return true;
        }
        false
    }

    /// Returns when the next frame is due.
    #[must_use]
    pub const fn next(&self, now: Instant) -> Instant {
        if self.news && self.credit > 0 { now } else { self.next }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> Instant {
        Instant::ZERO + Duration::from_millis(millis)
    }

    #[test]
    fn the_heartbeat_keeps_its_beat_and_does_not_catch_up() {
        let mut schedule = SendSchedule::new(Duration::from_millis(10), at(0));
        assert!(schedule.take(at(0)) && !schedule.take(at(9)));
        assert!(
            schedule.take(at(12)) && !schedule.take(at(19)) && schedule.take(at(20)),
            "no drift"
        );
        assert!(
            schedule.take(at(57)) && !schedule.take(at(59)) && schedule.take(at(60)),
            "no burst"
        );
    }

    #[test]
    fn news_goes_out_at_once_and_not_without_limit() {
        let mut schedule = SendSchedule::new(Duration::from_millis(10), at(0));
        assert!(schedule.take(at(0)));
        let mut sent = 0;
        for _ in 0..20 {
            schedule.record_news();
            sent += u8::from(schedule.take(at(5)));
        }
        assert_eq!(sent, CREDIT);
        assert_eq!(schedule.next(at(5)), at(10));
        assert!(schedule.take(at(10)) && !schedule.take(at(11)), "the heartbeat has told the news");
    }

    #[test]
    fn an_answer_brings_the_beat_forward_but_not_closer_than_half() {
        let mut schedule = SendSchedule::new(Duration::from_millis(16), at(0));
        assert!(schedule.take(at(0)));
        schedule.hasten(at(7));
        assert_eq!(schedule.next(at(7)), at(16), "too soon");
        schedule.hasten(at(8));
        assert_eq!(schedule.next(at(8)), at(9));
        assert!(schedule.take(at(9)));
        assert_eq!(schedule.next(at(9)), at(25), "the beat goes on from there");
    }
}
