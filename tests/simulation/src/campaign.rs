//! Many seeds one after the other, and what they came to.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use nix::time::{ClockId, clock_gettime};

use crate::coverage::Coverage;
use crate::oracle::Assumption;
use crate::pairs::Pairs;
use crate::plan::{Plan, Profile, Report, Verdict};

/// One seed in this many is run twice, and the two runs must not differ.
const TWICE: u64 = 20;

/// A pair that none of so many later seeds plays is missing.
const MOST_LATER_SEEDS: u64 = 200_000;

/// Which seeds to run.
#[derive(Clone, Debug)]
pub struct Campaign {
    /// The seeds, the first to come first.
    pub seeds: Range<u64>,
    /// When to begin no other seed.
    pub until: Option<Instant>,
    /// How many seeds run side by side.
    pub jobs: usize,
    /// The only profile, if not any.
    pub profile: Option<Profile>,
    /// Whether later seeds follow, chosen for the pairs that they add, until all pairs are played.
    pub completes_pairs: bool,
}

/// What many seeds came to.
#[derive(Clone, Debug, Default)]
pub struct Tally {
    /// How many seeds were run.
    pub runs: u64,
    /// How many of them were run twice.
    pub twice: u64,
    /// How much virtual time has passed, in microseconds, summed over all worlds.
    pub cluster_us: u128,
    /// The same, summed over all servers of all worlds.
    pub node_us: u128,
    /// How many faults were applied.
    pub faults: u64,
    /// How often a group came to be held by another start of a server than before.
    pub moves: u64,
    /// How many frames were put on links.
    pub frames: u64,
    /// How many runs went beyond an assumption.
    pub beyond: u64,
    /// What the oracle reported in those, and in how many of them.
    pub reported: BTreeMap<String, u64>,
    /// The longest time from healing until every group was held, in heartbeats.
    pub slowest_convergence: u64,
    /// Which faults met which states.
    pub coverage: Coverage,
    /// Which features met each other, and which faults.
    pub pairs: Pairs,
    /// How much of the processors' time it took.
    pub spent: Duration,
}

/// A seed that went wrong.
#[derive(Clone, Debug)]
pub struct Failure {
    /// What was played.
    pub plan: Plan,
    /// The broken promise.
    pub verdict: Verdict,
}

impl Tally {
    fn add(&mut self, plan: &Plan, report: &Report) {
        self.runs += 1;
        self.cluster_us += u128::from(report.span);
        self.node_us += u128::from(report.span) * u128::from(plan.setup.nodes);
        self.faults += plan.steps.len() as u64;
        self.moves += report.moves;
        self.frames += report.frames;
        self.beyond += u64::from(report.is_beyond);
        let excused = report.verdicts.iter().filter_map(|verdict| match verdict {
            Verdict::Broken(wrong) => Some((wrong.rule, wrong.beyond?)),
            Verdict::Wrong(_) | Verdict::Panic(_) | Verdict::Differs(..) => None,
        });
        let excused = excused.map(|(rule, beyond)| format!("{rule:?} beyond {}", word(beyond)));
        for what in excused.collect::<BTreeSet<_>>() {
            *self.reported.entry(what).or_default() += 1;
        }
        self.slowest_convergence = self.slowest_convergence.max(report.convergence);
        self.coverage.add(&report.coverage);
        self.pairs.add(Pairs::played(plan, report));
    }

    /// Returns how much of `whole` is done per hour of a processor.
    #[must_use]
    pub fn per_hour(&self, whole: f64) -> f64 {
        whole * 3600.0 / self.spent.as_secs_f64().max(1e-6)
    }
}

/// Returns microseconds as years.
#[must_use]
pub fn years(micros: u128) -> f64 {
    const YEAR: f64 = 365.25 * 86_400.0 * 1e6;
    micros as f64 / YEAR
}

impl Campaign {
    /// Runs the seeds up to the first that goes wrong. `progress` is told now and then.
    ///
    /// # Errors
    /// Returns what went wrong first, besides what was done until then.
    pub fn run(&self, progress: impl Fn(&Tally) + Sync) -> (Tally, Option<Failure>) {
        let mut tally = Tally::default();
        let mut failure = self.play(self.seeds.clone(), &mut tally, &progress);
        let mut later = self.seeds.end..self.seeds.end.saturating_add(MOST_LATER_SEEDS);
        // An edit may come to nothing, so that another round is needed.
        while self.completes_pairs && failure.is_none() && !tally.pairs.are_complete() {
            let chosen = tally.pairs.choose(&mut later);
            if chosen.is_empty() {
                break;
            }
            failure = self.play(chosen.into_iter(), &mut tally, &progress);
        }
        (tally, failure)
    }

    fn play(
        &self,
        seeds: impl Iterator<Item = u64> + Send,
        tally: &mut Tally,
        progress: &(impl Fn(&Tally) + Sync),
    ) -> Option<Failure> {
        let (seeds, begun) = (Mutex::new(seeds), spent().saturating_sub(tally.spent));
        let total = Mutex::new((tally, None, Instant::now()));
        let next = || {
            let is_late = self.until.is_some_and(|until| Instant::now() >= until);
            (!is_late && total.lock().ok()?.1.is_none()).then(|| seeds.lock().ok()?.next())?
        };
        let work = || {
            while let Some(seed) = next() {
                let (plan, report) = Plan::draw(seed, self.profile);
                let wrong = report.fatal().cloned().or_else(|| differs(&plan, &report, seed));
                let Ok(mut total) = total.lock() else { return };
                let (tally, failure, told) = &mut *total;
                tally.add(&plan, &report);
                tally.twice += u64::from(seed.is_multiple_of(TWICE));
                tally.spent = spent().saturating_sub(begun);
                // Which of two seeds ends first must not decide which is named.
                if let Some(verdict) = wrong
                    && failure.as_ref().is_none_or(|other: &Failure| seed < other.plan.seed)
                {
                    *failure = Some(Failure { plan, verdict });
                }
                if told.elapsed() > Duration::from_secs(10) {
                    *told = Instant::now();
                    progress(tally);
                }
            }
        };
        std::thread::scope(|scope| {
            for _ in 0..self.jobs.max(1) {
                scope.spawn(work);
            }
        });
        total.into_inner().unwrap_or_else(std::sync::PoisonError::into_inner).1
    }
}

/// Plays one seed in some a second time, from what was drawn, and says whether it went otherwise.
fn differs(plan: &Plan, report: &Report, seed: u64) -> Option<Verdict> {
    if !seed.is_multiple_of(TWICE) {
        return None;
    }
    let again = plan.run();
    let same = again.hash == report.hash;
    (!same).then_some(Verdict::Differs(report.hash, again.hash))
}

/// Returns the word for an assumption, whoever broke it.
const fn word(assumption: Assumption) -> &'static str {
    match assumption {
        Assumption::ClockRate { .. } => "ClockRate",
        Assumption::ClocksGoOn { .. } => "ClocksGoOn",
        Assumption::HonestAgent { .. } => "HonestAgent",
        Assumption::StopsInTime { .. } => "StopsInTime",
        Assumption::StateKept { .. } => "StateKept",
        Assumption::MeetingSaved { .. } => "MeetingSaved",
        Assumption::TrueWord { .. } => "TrueWord",
        Assumption::SameSettings { .. } => "SameSettings",
    }
}

/// Returns how much of the processors' time this process has used.
fn spent() -> Duration {
    clock_gettime(ClockId::CLOCK_PROCESS_CPUTIME_ID).map_or(Duration::ZERO, Duration::from)
}

/// Reads how long seeds are to be played: `90s`, `10m` or `2h`.
#[must_use]
pub fn parse_span(word: &str) -> Option<Duration> {
    let at = word.len().checked_sub(1)?;
    let (digits, unit) = word.split_at_checked(at)?;
    let unit = match unit {
        "s" => 1,
        "m" => 60,
        "h" => 3600,
        _ => return None,
    };
    Some(Duration::from_secs(digits.parse::<u64>().ok()?.checked_mul(unit)?))
}
