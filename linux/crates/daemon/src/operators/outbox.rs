//! Notices that wait for one target: one at a time, in order.
//!
//! A delivery that fails is tried again, after longer and longer pauses, unless the receiver keeps
//! refusing it. What waits is bounded: where there is no room, an earlier notice on the same
//! subject is merged into the next one, which says how many it stands for. So whatever comes in,
//! the last state of each subject is delivered, and so is the end of each incident that was begun.

use std::collections::VecDeque;

use lifesign_control::delivery::Failure;
use lifesign_control::incident::Incident;
use lifesign_control::notice::{Kind, Notice};
use lifesign_core::time::{Duration, Instant};

/// What waits for one target.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Outbox {
    /// The oldest first; it is the one that is under way.
    waiting: VecDeque<Notice>,
    is_under_way: bool,
    /// How often the first was tried in vain.
    tries: u32,
    /// How many of these tries its receiver has refused.
    refusals: u32,
    /// When it is tried again.
    due: Option<Instant>,
    /// Why it was not delivered.
    failure: Option<Failure>,
    /// The incidents whose beginning may have arrived, and whose end has not.
    pub(super) open: Vec<Incident>,
}

impl Outbox {
    /// Adds what has happened.
    pub(super) fn push(&mut self, notice: Notice) {
        self.waiting.push_back(notice);
        if self.waiting.len() > MOST {
            self.merge();
        }
    }

    /// Returns what waits, for another target, which has been told nothing yet.
    pub(super) fn begun_anew(self) -> Self {
        Self { waiting: self.waiting, open: self.open, ..Self::default() }
    }

    /// Returns the notice to deliver now, if one is due; it is under way from here on.
    pub(super) fn poll(&mut self, now: Instant) -> Option<Notice> {
        if self.is_under_way || self.due.is_some_and(|due| !now.has_reached(due)) {
            return None;
        }
        let notice = self.waiting.front()?.clone();
        self.open.extend(Incident::begun_by(&notice).filter(|it| !self.open.contains(it)));
        self.is_under_way = true;
        Some(notice)
    }

    /// Drops the notice that was under way: it has arrived.
    pub(super) fn handle_delivered(&mut self) {
        if self.is_under_way
            && let Some(notice) = self.waiting.pop_front()
        {
            self.open.retain(|it| !it.is_ended_by(&notice));
        }
        *self = core::mem::take(self).begun_anew();
    }

    /// Has the notice that was under way tried again after a pause, or drops it so that later
    /// ones get their turn.
    pub(super) fn handle_failed(&mut self, failure: Failure, now: Instant) {
        self.refusals += u32::from(failure.is_refusal);
        if self.refusals == MAX_REFUSALS {
            self.handle_delivered();
            self.failure = Some(failure);
            return;
        }
        self.is_under_way = false;
        let pause = FIRST_PAUSE.times(1 << self.tries.min(MOST_DOUBLINGS)).min(LONGEST_PAUSE);
        self.tries = self.tries.saturating_add(1);
        self.due = Some(now + pause);
        self.failure = Some(failure);
    }

    /// Returns when the next delivery is due, if one waits that is not under way.
    pub(super) fn poll_timeout(&self, now: Instant) -> Option<Instant> {
        let waits = !self.is_under_way && !self.waiting.is_empty();
        waits.then(|| self.due.unwrap_or(now))
    }

    /// Returns why nothing arrives, if that is so.
    pub(super) const fn failure(&self) -> Option<&Failure> {
        self.failure.as_ref()
    }

    /// Returns whether all has been delivered.
    pub(super) fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Returns where the first notice waits that ends an incident.
    pub(super) fn end_of(&self, incident: &Incident) -> Option<usize> {
        self.waiting.iter().position(|notice| incident.is_ended_by(notice))
    }

    /// Merges the oldest notice that another one follows on the same subject. Groups and members
    /// are fewer than there is room for, so if there is none, alerts are: then two of them.
    fn merge(&mut self) {
        let first = usize::from(self.is_under_way);
        let later = |at: usize, is_alike: &dyn Fn(&Notice, &Notice) -> bool| {
            let this = self.waiting.get(at)?;
            let next = self.waiting.iter().skip(at + 1).position(|other| is_alike(this, other))?;
            Some((at, at + 1 + next))
        };
        let same =
            |one: &Notice, other: &Notice| one.kind == other.kind && one.subject == other.subject;
        let alerts =
            |one: &Notice, other: &Notice| one.kind == Kind::Alert && other.kind == Kind::Alert;
        let ends: Vec<usize> = self.open.iter().filter_map(|it| self.end_of(it)).collect();
        let all = (first..self.waiting.len()).filter(|at| !ends.contains(at));
        let found = all.clone().find_map(|at| later(at, &same));
        let found = found.or_else(|| all.clone().find_map(|at| later(at, &alerts)));
        let Some((at, next)) = found else { return };
        let merged = self.waiting.get(at).map_or(0, |notice| notice.merged).saturating_add(1);
        if let Some(next) = self.waiting.get_mut(next) {
            next.merged = next.merged.saturating_add(merged);
        }
        self.waiting.remove(at);
    }
}

/// The most notices that wait: more than there can be groups and members.
const MOST: usize = 64;
/// How long after its first failure a delivery is tried again; each time it is twice as long.
const FIRST_PAUSE: Duration = Duration::from_millis(500);
/// The longest such pause.
const LONGEST_PAUSE: Duration = Duration::from_millis(60_000);
const MOST_DOUBLINGS: u32 = 16;
/// After how many refusals a notice is dropped. A proxy may refuse while its backend restarts.
const MAX_REFUSALS: u32 = 3;

#[cfg(test)]
mod tests {
    use super::*;

    fn at(millis: u64) -> Instant {
        Instant::ZERO + Duration::from_millis(millis)
    }

    fn notice(kind: Kind, subject: &str, sequence: u64) -> Notice {
        Notice { kind, subject: subject.to_owned(), sequence, ..Notice::default() }
    }

    fn failure(is_refusal: bool) -> Failure {
        Failure { why: "no".to_owned(), is_refusal }
    }

    #[test]
    fn what_is_refused_makes_way_for_later_notices() {
        let mut outbox = Outbox::default();
        (1..=2).for_each(|sequence| outbox.push(notice(Kind::Group, "www", sequence)));
        for minute in 0..u64::from(MAX_REFUSALS) {
            assert_eq!(outbox.poll(at(minute * 60_000)).map(|notice| notice.sequence), Some(1));
            outbox.handle_failed(failure(true), at(minute * 60_000));
        }
        assert_eq!(outbox.failure(), Some(&failure(true)));
        assert_eq!(drained(&mut outbox), [(2, 0)]);
        assert_eq!(outbox.failure(), None);
    }

    /// Delivers everything, and returns each notice's sequence and how many it stands for.
    fn drained(outbox: &mut Outbox) -> Vec<(u64, u32)> {
        let mut all = Vec::new();
        while let Some(notice) = outbox.poll(at(u32::MAX.into())) {
            all.push((notice.sequence, notice.merged));
            outbox.handle_delivered();
        }
        all
    }

    #[test]
    fn one_is_under_way_at_a_time_and_in_order() {
        let mut outbox = Outbox::default();
        assert!(outbox.poll(at(0)).is_none() && outbox.poll_timeout(at(0)).is_none());
        (1..=3).for_each(|sequence| outbox.push(notice(Kind::Group, "www", sequence)));
        assert_eq!(outbox.poll_timeout(at(5)), Some(at(5)));
        assert_eq!(outbox.poll(at(5)).map(|notice| notice.sequence), Some(1));
        assert_eq!((outbox.poll(at(6)), outbox.poll_timeout(at(6))), (None, None));
        outbox.handle_delivered();
        assert_eq!(drained(&mut outbox), [(2, 0), (3, 0)]);
        assert!(outbox.is_empty());
    }

    #[test]
    fn what_fails_is_tried_again_after_longer_and_longer_pauses_and_holds_up_the_rest() {
        let mut outbox = Outbox::default();
        outbox.push(notice(Kind::Group, "www", 1));
        outbox.push(notice(Kind::Group, "www", 2));
        let mut now = at(0);
        let mut pauses = Vec::new();
        for _ in 0..10 {
            assert_eq!(outbox.poll(now).map(|notice| notice.sequence), Some(1));
            outbox.handle_failed(failure(false), now);
            let due = outbox.poll_timeout(now).unwrap();
            assert!(outbox.poll(due - Duration::from_micros(1)).is_none());
            pauses.push(due.since(now).as_millis());
            now = due;
        }
        let expected = [500, 1000, 2000, 4000, 8000, 16_000, 32_000, 60_000, 60_000, 60_000];
        assert_eq!(pauses, expected);
        assert_eq!(outbox.failure(), Some(&failure(false)));
        outbox.poll(now).unwrap();
        outbox.handle_delivered();
        assert_eq!(outbox.failure(), None);
        assert_eq!(outbox.poll(now).map(|notice| notice.sequence), Some(2), "without a pause");
    }

    #[test]
    fn the_last_state_of_each_subject_arrives_however_many_there_were() {
        let mut outbox = Outbox::default();
        outbox.push(notice(Kind::Peer, "beta", 0));
        outbox.poll(at(0)).unwrap();
        for sequence in 1..=1000 {
            let subject = if sequence == 10 { "mail" } else { "www" };
            outbox.push(notice(Kind::Group, subject, sequence));
        }
        outbox.handle_failed(failure(false), at(0));
        let all = drained(&mut outbox);
        assert_eq!(all.len(), MOST);
        assert_eq!(all[0], (0, 0), "what is under way is not touched");
        assert!(all.contains(&(10, 0)) && all.last() == Some(&(1000, 0)), "{all:?}");
        assert!(all.is_sorted(), "the order is kept: {all:?}");
        let stood_for: u64 = all.iter().map(|(_, merged)| u64::from(*merged) + 1).sum();
        assert_eq!(stood_for, 1001, "each is counted");
    }

    #[test]
    fn alerts_that_are_all_different_make_room_for_groups() {
        let mut outbox = Outbox::default();
        for sequence in 0..32 {
            outbox.push(notice(Kind::Group, &format!("group {sequence}"), sequence));
        }
        for sequence in 32..500 {
            outbox.push(notice(Kind::Alert, &format!("alert {sequence}"), sequence));
        }
        let all = drained(&mut outbox);
        assert_eq!(all.len(), MOST);
        let expected: Vec<(u64, u32)> = (0..32).map(|sequence| (sequence, 0)).collect();
        assert_eq!(all[..32], expected);
        assert_eq!(all.last(), Some(&(499, 0)));
    }

    #[test]
    fn the_end_of_an_open_incident_is_never_merged_away() {
        let alert = |number: u64, state: &str| Notice {
            state: state.to_owned(),
            ..notice(Kind::Alert, &number.to_string(), number)
        };
        let mut outbox = Outbox::default();
        outbox.push(alert(0, "raised"));
        assert_eq!((drained(&mut outbox).len(), outbox.open.len()), (1, 1));
        outbox.push(alert(0, "over"));
        for number in 1..500 {
            outbox.push(alert(number, "raised"));
            outbox.push(alert(number, "over"));
        }
        assert_eq!((drained(&mut outbox).len(), outbox.open.len()), (MOST, 0));
    }

    #[test]
    fn what_was_not_under_way_cannot_arrive() {
        let mut outbox = Outbox::default();
        outbox.push(notice(Kind::Group, "www", 1));
        outbox.handle_delivered();
        assert_eq!(drained(&mut outbox), [(1, 0)]);
    }
}
