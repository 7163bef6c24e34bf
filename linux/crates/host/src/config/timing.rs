//! The table `[timing]`.

use core::ops::Range;

use lifesign_core::config::{MAX_PROMISE_MILLIS, Timing};
use lifesign_core::time::Duration;
use toml::Spanned;
use toml::de::DeTable;

use super::value::written;
use crate::config::mistake::Mistakes;
use crate::config::profile::{Preset, Profile};
use crate::config::table::Table;
use crate::config::value;

/// The timing as written, completed by the profile, with the places to point at.
#[derive(Debug)]
pub(super) struct RawTiming {
    /// How often a heartbeat is sent.
    pub(super) heartbeat: Duration,
    /// L of groups that do not say otherwise.
    pub(super) promise: Duration,
    /// In millionths.
    pub(super) clock_error: u32,
    pub(super) dead: Duration,
    settle: Duration,
    dispute: Option<Duration>,
    offer: Option<Duration>,
    longest_promise: Option<Spanned<Duration>>,
}

impl RawTiming {
    pub(super) fn read(table: Option<Table<'_>>, profile: Preset, mistakes: &mut Mistakes) -> Self {
        let empty = DeTable::new();
        let mut table = table.unwrap_or_else(|| Table::new(&empty, 0..0, "`timing`"));
        let mut span = |key| table.parsed(key, mistakes, value::span);
        let heartbeat = span("heartbeat");
        let dead = span("dead");
        let promise = span("promise");
        let settle = span("settle");
        let dispute = span("dispute");
        let offer = span("offer");
        let longest_promise = span("longest_promise");
        let clock_error = table.parsed("clock_error", mistakes, value::percentage);
        let table_span = table.span();
        table.finish(mistakes);
        let or = |value: &Option<Spanned<Duration>>, default| {
            value.as_ref().map_or(default, |value| *value.get_ref())
        };
        let beat = or(&heartbeat, profile.heartbeat);
        let raw = Self {
            heartbeat: beat,
            promise: or(&promise, profile.promise),
            clock_error: clock_error.map_or(Profile::CLOCK_ERROR, Spanned::into_inner),
            dead: or(&dead, profile.dead),
            // Long enough to meet everybody, also where only the heartbeat was made longer.
            settle: or(&settle, profile.base.settle().max(beat.times(6))),
            dispute: dispute.map(Spanned::into_inner),
            offer: offer.map(Spanned::into_inner),
            longest_promise,
        };
        let place = |written: &Option<Spanned<Duration>>| {
            written
                .as_ref()
                .or(heartbeat.as_ref())
                .map_or_else(|| table_span.clone(), Spanned::span)
        };
        raw.check(place(&heartbeat), place(&dead), mistakes);
        if let Some(promise) = &promise {
            check_promise(promise, mistakes);
        }
        raw
    }

    fn check(&self, heartbeat: Range<usize>, dead: Range<usize>, mistakes: &mut Mistakes) {
        if self.heartbeat < SHORTEST_HEARTBEAT {
            mistakes
                .add(heartbeat, format!("a heartbeat every {} is too frequent", self.heartbeat))
                .label(format!("must be at least {SHORTEST_HEARTBEAT}"));
        }
        if self.dead < self.heartbeat.times(2) {
            mistakes
                .add(dead, "the dead time must be at least two heartbeats")
                .label(format!("dead is {}, heartbeat is {}", self.dead, self.heartbeat))
                .hint(format!("write dead = \"{}\" or more", written(self.heartbeat.times(2))));
        }
    }

    /// Returns the timing with `longest` as the longest promise that a group asks for.
    pub(super) fn complete(&self, longest: Duration, mistakes: &mut Mistakes) -> Timing {
        let longest_promise = match &self.longest_promise {
            None => longest,
            Some(span) => {
                check_promise(span, mistakes);
                if *span.get_ref() < longest {
                    mistakes
                        .add(span.span(), "the longest promise is shorter than a group's")
                        .label(format!("a group asks for {longest}"));
                }
                *span.get_ref()
            }
        };
        Timing {
            heartbeat: self.heartbeat,
            dead: self.dead,
            longest_promise,
            settle: self.settle,
            dispute: self.dispute.unwrap_or_else(|| self.dead.times(3)),
            offer: self.offer.unwrap_or_else(|| self.heartbeat.times(20).max(SHORTEST_OFFER)),
        }
    }
}

const SHORTEST_HEARTBEAT: Duration = Duration::from_millis(1);

const SHORTEST_OFFER: Duration = Duration::from_millis(1000);

/// Notes if `promise` does not fit a frame.
pub(super) fn check_promise(promise: &Spanned<Duration>, mistakes: &mut Mistakes) {
    let span = *promise.get_ref();
    if !span.as_micros().is_multiple_of(1000) || span.as_millis() > MAX_PROMISE_MILLIS {
        mistakes
            .add(promise.span(), "a promise of this length does not fit in a frame")
            .label(format!("must be whole milliseconds, at most {MAX_PROMISE_MILLIS} ms"));
    }
}
