//! Whether an interface works, damped so that a blink or a start does not count.

use lifesign_core::time::{Duration, Instant};

/// How an interface is, from the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum State {
    /// There are signs of life, or nobody else could serve.
    Works,
    /// There are signs again, not for long enough to take a group.
    Returning,
    /// There is no sign, not for long enough to give a group away.
    Silent,
    /// It has been silent for so long that another server should serve.
    Down,
}

/// What this node notices at one moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Observation {
    /// No other server is alive.
    Alone,
    /// A member or a ping target answers on the interface.
    Answer,
    /// Nobody answers on the interface, and another server is alive.
    Silence,
}

/// How long things must last to count.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Timeouts {
    /// The silence after which an interface is down.
    pub(super) down: Duration,
    /// For how long there must be answers after an outage. By then the offer has expired that a
    /// holder made during the same outage.
    pub(super) recovery: Duration,
}

/// The state of an interface, and what leads to the next one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Condition {
    state: State,
    /// When the state began, or will begin to count.
    since: Instant,
    /// Whether the outage was so long that a peer which noticed it earlier may have made an offer.
    needs_recovery: bool,
}

impl Condition {
    /// Begins at `start`, the moment from which silence counts.
    pub(super) const fn new(start: Instant) -> Self {
        Self { state: State::Works, since: start, needs_recovery: false }
    }

    pub(super) const fn state(&self) -> State {
        self.state
    }

    /// Takes in an observation.
    ///
    /// | | answer | silence | alone |
    /// |---|---|---|---|
    /// | works | works | silent | works |
    /// | returning | works after `recovery` | silent | works |
    /// | silent | works after a blink, else returning | down after `down` | works |
    /// | down | returning | down | works |
    pub(super) fn observe(&mut self, observation: Observation, timeouts: Timeouts, now: Instant) {
        let lasted = now.since(self.since);
        self.needs_recovery |= self.state == State::Silent && lasted.times(2) >= timeouts.down;
        let next = match (observation, self.state) {
            (Observation::Alone, _) => State::Works,
            (Observation::Answer, State::Returning) if lasted >= timeouts.recovery => State::Works,
            (Observation::Answer, _) if self.needs_recovery => State::Returning,
            (Observation::Answer, _) => State::Works,
            (Observation::Silence, State::Down) => State::Down,
            (Observation::Silence, State::Silent) if lasted >= timeouts.down => State::Down,
            (Observation::Silence, _) => State::Silent,
        };
        self.needs_recovery &= next != State::Works;
        if next != self.state {
            (self.state, self.since) = (next, self.since.max(now));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Observation::{Alone, Answer, Silence};
    use super::*;

    const TIMEOUTS: Timeouts =
        Timeouts { down: Duration::from_millis(100), recovery: Duration::from_millis(200) };

    fn at(millis: u64) -> Instant {
        Instant::ZERO + Duration::from_millis(millis)
    }

    /// Makes each observation every 10 ms until its time, and expects its state then.
    fn play(start: u64, course: &[(Observation, u64, State)]) {
        let (mut condition, mut millis) = (Condition::new(at(start)), 0);
        for (observation, until, expected) in course {
            while millis <= *until {
                condition.observe(*observation, TIMEOUTS, at(millis));
                millis += 10;
            }
            assert_eq!(condition.state(), *expected, "at {until} ms");
        }
    }

    #[test]
    fn silence_counts_after_the_start_and_only_while_another_server_is_alive() {
        play(1000, &[(Silence, 1090, State::Silent), (Silence, 1100, State::Down)]);
        play(1000, &[(Silence, 900, State::Silent), (Answer, 910, State::Works)]);
        play(0, &[(Silence, 500, State::Down), (Alone, 510, State::Works)]);
        play(0, &[(Alone, 500, State::Works), (Silence, 600, State::Silent)]);
    }

    #[test]
    fn a_blink_changes_nothing() {
        play(
            0,
            &[
                (Answer, 500, State::Works),
                (Silence, 540, State::Silent),
                (Answer, 550, State::Works),
            ],
        );
    }

    #[test]
    fn after_an_outage_answers_must_last() {
        play(
            0,
            &[
                (Silence, 80, State::Silent),
                (Answer, 280, State::Returning),
                (Silence, 290, State::Silent),
                (Answer, 490, State::Returning),
                (Answer, 500, State::Works),
                (Silence, 610, State::Down),
                (Answer, 810, State::Returning),
                (Answer, 820, State::Works),
            ],
        );
    }
}
