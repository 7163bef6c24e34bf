//! The requests that a client has not handed to the executor yet.
//!
//! Nothing is refused for lack of room. Whatever changes something goes first and at once. Health
//! checks and monitors wait for a place, so that thousands of them take neither the processors nor
//! the descriptors that a stop needs.

use std::collections::VecDeque;

use lifesign_core::time::{Duration, Instant};
use serde::{Deserialize, Serialize};

/// How many questions run that have only just begun.
const MOST_YOUNG: usize = 32;
/// After so long a question is taken to wait for something, and to need no processor.
const YOUTH: Duration = Duration::from_millis(50);

/// Which requests go first. Health checks and monitors take turns, and each kind leaves a quarter
/// of the places to the other, so that neither starves however slow the other is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Urgency {
    /// It waits for no place.
    #[default]
    Change,
    /// A health check, which fails if it is late.
    Check,
    Monitor,
}

impl Urgency {
    pub(super) const ALL: [Self; 3] = [Self::Change, Self::Check, Self::Monitor];
}

/// A request, under the number by which it is answered.
#[derive(Debug)]
pub struct Waiting {
    pub id: u32,
    pub urgency: Urgency,
    pub packet: Vec<u8>,
}

/// What waits, and the questions that have a place.
#[derive(Debug)]
pub struct Backlog {
    /// By their urgency.
    queues: [VecDeque<Waiting>; 3],
    /// The earliest first.
    placed: Vec<Placed>,
    places: usize,
    /// Whether the last place has gone to a health check.
    is_monitor_next: bool,
}

#[derive(Debug)]
struct Placed {
    id: u32,
    urgency: Urgency,
    since: Instant,
}

impl Backlog {
    /// Begins with so many `places` for questions.
    pub fn new(places: usize) -> Self {
        Self { queues: Default::default(), placed: Vec::new(), places, is_monitor_next: false }
    }

    pub fn push(&mut self, request: Waiting) {
        self.queues[request.urgency as usize].push_back(request);
    }

    /// Offers each request whose turn it is to `hand_over`, until that does not take one.
    pub fn flush(&mut self, now: Instant, mut hand_over: impl FnMut(&Waiting) -> bool) {
        while self.next_turn().is_some_and(|turn| now.has_reached(turn))
            && let Some(next) = self.next().filter(|next| hand_over(next))
        {
            let (id, urgency) = (next.id, next.urgency);
            self.queues[urgency as usize].pop_front();
            if urgency != Urgency::Change {
                self.is_monitor_next = urgency == Urgency::Check;
                self.placed.push(Placed { id, urgency, since: now });
            }
        }
    }

    /// Returns when it is the turn of the next request, unless that waits for an answer.
    pub fn next_turn(&self) -> Option<Instant> {
        let is_question = self.next()?.urgency != Urgency::Change;
        let oldest_young = self.placed.len().checked_sub(MOST_YOUNG).filter(|_| is_question);
        Some(oldest_young.map_or(Instant::ZERO, |at| self.placed[at].since + YOUTH))
    }

    /// Returns the request that is next, of those that need no place or have one.
    fn next(&self) -> Option<&Waiting> {
        let [change, check, monitor] = self.queues.each_ref().map(VecDeque::front);
        let questions = if self.is_monitor_next { [monitor, check] } else { [check, monitor] };
        change.or_else(|| questions.into_iter().flatten().find(|next| self.has_place(next.urgency)))
    }

    fn has_place(&self, urgency: Urgency) -> bool {
        let share = self.places - self.places / 4;
        let of_its_kind = self.placed.iter().filter(|placed| placed.urgency == urgency);
        self.placed.len() < share
            || (self.placed.len() < self.places && of_its_kind.count() < share)
    }

    /// Returns whether something waits that the executor had no room for.
    pub fn has_changes(&self) -> bool {
        !self.queues[Urgency::Change as usize].is_empty()
    }

    /// Frees the place of a request that was answered.
    pub fn handle_answered(&mut self, id: u32) {
        self.placed.retain(|placed| placed.id != id);
    }

    /// Drops a request, and returns whether it was still waiting.
    pub fn withdraw(&mut self, id: u32) -> bool {
        self.queues.iter_mut().any(|queue| {
            let at = queue.iter().position(|request| request.id == id);
            at.and_then(|at| queue.remove(at)).is_some()
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn push(backlog: &mut Backlog, ids: impl IntoIterator<Item = u32>, urgency: Urgency) {
        ids.into_iter().for_each(|id| backlog.push(Waiting { id, urgency, packet: Vec::new() }));
    }

    fn flush(backlog: &mut Backlog, now: Instant) -> Vec<u32> {
        let mut ids = Vec::new();
        backlog.flush(now, |request| {
            ids.push(request.id);
            true
        });
        ids
    }

    #[test]
    fn health_checks_and_monitors_take_turns_however_many_places_each_has() {
        let mut backlog = Backlog::new(8);
        push(&mut backlog, 0..5, Urgency::Check);
        assert_eq!(flush(&mut backlog, Instant::ZERO).len(), 5);
        push(&mut backlog, 10..20, Urgency::Monitor);
        assert_eq!(flush(&mut backlog, Instant::ZERO), [10, 11, 12]);
        push(&mut backlog, 5..10, Urgency::Check);
        for (answered, next) in [(10, 5), (5, 13), (11, 6), (6, 14)] {
            backlog.handle_answered(answered);
            assert_eq!(flush(&mut backlog, Instant::ZERO), [next]);
        }
    }

    #[test]
    fn questions_that_hang_leave_places_to_the_other_kind() {
        for (slow, quick) in
            [(Urgency::Check, Urgency::Monitor), (Urgency::Monitor, Urgency::Check)]
        {
            let mut backlog = Backlog::new(8);
            push(&mut backlog, 0..20, slow);
            assert_eq!(flush(&mut backlog, Instant::ZERO).len(), 6);
            push(&mut backlog, 20..30, quick);
            assert_eq!(flush(&mut backlog, Instant::ZERO), [20, 21]);
            backlog.handle_answered(20);
            assert_eq!(flush(&mut backlog, Instant::ZERO), [22]);
        }
    }

    #[test]
    fn a_stop_passes_all_questions_and_no_question_is_lost() {
        let (mut backlog, mut now) = (Backlog::new(52), Instant::ZERO);
        push(&mut backlog, 0..100, Urgency::Monitor);
        assert_eq!(flush(&mut backlog, now).len(), MOST_YOUNG);
        push(&mut backlog, [200], Urgency::Check);
        now = backlog.next_turn().unwrap();
        assert_eq!(flush(&mut backlog, now), [200, 32, 33, 34, 35, 36, 37, 38]);
        assert_eq!(backlog.next_turn(), None, "all their places are taken by what hangs");

        push(&mut backlog, [300, 301], Urgency::Change);
        backlog.flush(now, |_| false);
        assert_eq!(flush(&mut backlog, now), [300, 301]);
        assert!(backlog.withdraw(39) && !backlog.withdraw(300));
        for id in 40..100 {
            backlog.handle_answered(if id < 79 { id - 40 } else { id - 39 });
            now = now + YOUTH;
            assert_eq!(flush(&mut backlog, now), [id]);
        }
    }
}
