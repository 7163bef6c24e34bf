//! Decides whether a missed promise is lifesign's fault or the machine's.
//!
//! All times are microseconds of boot time.

use std::ops::Range;

use super::stalls::Stalls;
use crate::observer::SILENCE_US;
use crate::scene::Course;

/// How often a scene is played at most.
pub(super) const MOST_ATTEMPTS: usize = 3;
/// Stalls of this length in all may make a wait time out, if they are also a tenth of its time.
const STARVED_US: u64 = 1_000_000;

/// What was measured while a scene was played once.
#[derive(Clone, Debug)]
pub(super) struct Attempt {
    pub(super) time: Range<u64>,
    pub(super) course: Course,
    /// When the longest outage was, and by how much it was longer than promised.
    pub(super) outage: Range<u64>,
    pub(super) excess_us: u64,
    pub(super) two_holders_us: u64,
    /// How long a failover after a crash may take: the scale of the daemons' timeouts.
    pub(super) failover_us: u64,
}

/// What one attempt shows, from the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Finding {
    Kept,
    /// Stalls account for the miss.
    Stalled,
    /// A stall may have set the miss off, but does not account for all of it.
    Doubtful,
    Broken,
}

/// What becomes of a scene.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verdict {
    Kept,
    Again,
    /// The machine stalls too much to tell.
    NotJudged,
    Failed,
}

impl Attempt {
    pub(super) fn finding(&self, stalls: &Stalls) -> Finding {
        if self.two_holders_us > 0 {
            return Finding::Broken;
        }
        self.of_outage(stalls).max(self.of_course(stalls))
    }

    pub(super) fn longest_stall_us(&self, stalls: &Stalls) -> u64 {
        stalls.lengths_us(self.with_lead(&self.time)).max().unwrap_or(0)
    }

    /// A stall accounts for its own length. One that can make a lease run out accounts for two
    /// failovers more: the one that it interrupts, and the one that it causes.
    fn of_outage(&self, stalls: &Stalls) -> Finding {
        let is_long = |length_us| length_us >= self.long_stall_us();
        let cost_us = |length_us| length_us + u64::from(is_long(length_us)) * 2 * self.failover_us;
        let during = stalls.lengths_us(self.with_lead(&self.outage));
        let beginning = self.outage.start..self.outage.start + self.failover_us;
        if self.excess_us == 0 {
            Finding::Kept
        } else if during.map(cost_us).sum::<u64>() >= self.excess_us {
            Finding::Stalled
        } else if stalls.lengths_us(self.with_lead(&beginning)).any(is_long) {
            Finding::Doubtful
        } else {
            Finding::Broken
        }
    }

    fn of_course(&self, stalls: &Stalls) -> Finding {
        let stalled_us: u64 = stalls.lengths_us(self.time.clone()).sum();
        let is_starved = stalled_us >= STARVED_US.max((self.time.end - self.time.start) / 10);
        // After its own timeout, the laboratory loses sight of the holder.
        let is_upset = self.longest_stall_us(stalls) >= self.long_stall_us().min(SILENCE_US);
        match self.course {
            Course::AsPlanned => Finding::Kept,
            _ if is_starved => Finding::Stalled,
            Course::Unexpected if is_upset => Finding::Stalled,
            Course::Unfinished if is_upset => Finding::Doubtful,
            Course::Unexpected | Course::Unfinished => Finding::Broken,
        }
    }

    /// Returns the shortest stall by which daemons may time out: about two heartbeats.
    const fn long_stall_us(&self) -> u64 {
        self.failover_us / 5
    }

    /// Returns `time` with the time before it whose stalls may still have an effect.
    const fn with_lead(&self, time: &Range<u64>) -> Range<u64> {
        time.start.saturating_sub(self.failover_us)..time.end
    }
}

impl Verdict {
    /// Returns what follows from all attempts at a scene so far.
    pub(super) fn of(findings: &[Finding]) -> Self {
        if findings.contains(&Finding::Broken) {
            Self::Failed
        } else if findings.contains(&Finding::Kept) {
            Self::Kept
        } else if findings.len() < MOST_ATTEMPTS {
            Self::Again
        } else if findings.contains(&Finding::Stalled) {
            Self::NotJudged
        } else {
            Self::Failed
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Finding::{Broken, Doubtful, Kept, Stalled};
    use super::*;

    /// Returns an attempt of 30 s whose outage begins after 1 s, and may last for 5 ms.
    fn attempt(course: Course, excess_ms: u64) -> Attempt {
        Attempt {
            time: 0..30_000_000,
            course,
            outage: 1_000_000..1_005_000 + excess_ms * 1_000,
            excess_us: excess_ms * 1_000,
            two_holders_us: 0,
            failover_us: 50_000,
        }
    }

    /// Returns stalls by their beginnings and lengths in milliseconds.
    fn stalls(all: &[(u64, u64)]) -> Stalls {
        Stalls::new(all.iter().map(|(at, length)| at * 1_000..(at + length) * 1_000).collect())
    }

    #[test]
    fn only_stalls_at_the_time_and_of_the_size_of_a_miss_explain_it() {
        for (excess_ms, measured, expected) in [
            (0, &[(1_000, 500)][..], Kept),
            (6, &[], Broken),
            (6, &[(1_000, 3)], Broken),
            (6, &[(1_000, 3), (1_005, 3)], Stalled),
            (6, &[(100, 500), (2_000, 500)], Broken),
            (100, &[(970, 20)], Stalled),
            (900, &[(970, 20)], Doubtful),
            (900, &[(1_500, 20)], Broken),
        ] {
            let found = attempt(Course::AsPlanned, excess_ms).finding(&stalls(measured));
            assert_eq!(found, expected, "{excess_ms} ms with {measured:?}");
        }
    }

    #[test]
    fn a_scene_that_goes_wrong_on_a_calm_machine_fails() {
        for (course, stall_ms, expected) in [
            (Course::Unexpected, 3, Broken),
            (Course::Unexpected, 20, Stalled),
            (Course::Unfinished, 3, Broken),
            (Course::Unfinished, 2_000, Doubtful),
            (Course::Unfinished, 3_000, Stalled),
        ] {
            let found = attempt(course, 0).finding(&stalls(&[(5_000, stall_ms)]));
            assert_eq!(found, expected, "{course:?} with {stall_ms} ms");
        }
    }

    #[test]
    fn no_stall_excuses_two_holders() {
        for course in [Course::AsPlanned, Course::Unexpected, Course::Unfinished] {
            let attempt = Attempt { two_holders_us: 1, ..attempt(course, 6) };
            let found = attempt.finding(&stalls(&[(0, 30_000)]));
            assert_eq!(Verdict::of(&[found]), Verdict::Failed);
        }
    }

    #[test]
    fn a_scene_is_played_again_a_bounded_number_of_times() {
        for (findings, expected) in [
            (&[Kept][..], Verdict::Kept),
            (&[Stalled, Doubtful], Verdict::Again),
            (&[Stalled, Doubtful, Kept], Verdict::Kept),
            (&[Stalled, Stalled, Broken], Verdict::Failed),
            (&[Stalled; MOST_ATTEMPTS], Verdict::NotJudged),
            (&[Doubtful; MOST_ATTEMPTS], Verdict::Failed),
        ] {
            assert_eq!(Verdict::of(findings), expected, "{findings:?}");
        }
    }
}
