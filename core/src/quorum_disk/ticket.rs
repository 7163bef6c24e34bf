//! The ticket of one group: rules V2 and V4.

use crate::time::{Duration, Instant};

/// A ticket whose write was answered.
#[derive(Clone, Copy, Debug, Hash)]
pub(super) struct Ticket {
    /// What distinguishes it from all others of this start.
    pub(super) number: u64,
    /// When the write was answered.
    written: Instant,
    /// When the last good read was sent, or the write.
    seen: Instant,
    /// The shortest authority since a read that the record has covered.
    longest_gap: Duration,
    is_ripe: bool,
}

impl Ticket {
    pub(super) const fn new(number: u64, authority: Duration, write: (Instant, Instant)) -> Self {
        let (sent, answered) = write;
        Self { number, written: answered, seen: sent, longest_gap: authority, is_ripe: false }
    }

    pub(super) const fn is_ripe(&self) -> bool {
        self.is_ripe
    }

    /// Returns whether a read of the records that is `sent` then would make it ripe.
    pub(super) fn is_due(&self, promise: Duration, sent: Instant) -> bool {
        !self.is_ripe && sent.since(self.written) >= promise
    }

    /// Handles a read of the records, by which `promise` is the longest.
    pub(super) fn handle_records(&mut self, promise: Duration, sent: Instant) {
        self.is_ripe |= self.is_due(promise, sent);
    }

    pub(super) fn limit_gap(&mut self, authority: Duration) {
        self.longest_gap = self.longest_gap.min(authority);
    }

    /// Returns the ticket after a read that has found it, unless it has ended. The `authority` is
    /// known if the record has covered that read.
    pub(super) fn found(
        self,
        authority: Option<Duration>,
        (sent, answered): (Instant, Instant),
    ) -> Option<Self> {
        let longest_gap = authority.unwrap_or(self.longest_gap);
        let is_in_time = answered.since(self.seen) < self.longest_gap;
        is_in_time.then_some(Self { seen: sent, longest_gap, ..self })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Until the write has landed, the other node may still find its own ticket.
    #[test]
    fn the_wait_counts_from_the_answer_to_the_write() {
        let (ms, at) = (Duration::from_millis, |millis: u64| Instant::from_micros(millis * 1000));
        let mut ticket = Ticket::new(1, ms(20), (at(0), at(15)));
        ticket.handle_records(ms(25), at(39));
        assert!(!ticket.is_ripe());
        ticket.handle_records(ms(25), at(40));
        assert!(ticket.is_ripe());
    }

    #[test]
    fn a_longer_gap_is_allowed_only_after_a_read_that_the_record_has_covered() {
        let (ms, at) = (Duration::from_millis, |millis: u64| Instant::from_micros(millis * 1000));
        let ticket = Ticket::new(1, ms(20), (at(0), at(1)));
        assert!(ticket.found(Some(ms(50)), (at(2), at(20))).is_none());
        let uncovered = ticket.found(None, (at(10), at(19))).unwrap();
        assert!(uncovered.found(Some(ms(50)), (at(29), at(30))).is_none());
        let mut covered = ticket.found(Some(ms(50)), (at(10), at(19))).unwrap();
        assert!(covered.found(None, (at(50), at(59))).is_some());
        [20, 50].into_iter().for_each(|authority| covered.limit_gap(ms(authority)));
        assert!(covered.found(None, (at(29), at(30))).is_none());
    }
}
