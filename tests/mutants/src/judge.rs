//! Runs tests with and without a mutant.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::ops::Range;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::{env, fmt, fs, process};

use lifesign_test_runner::job::{Job, Verdict};
use lifesign_test_runner::listing::Test;
use lifesign_test_runner::suite::{Level, Suite};

use crate::error::Error;
use crate::list;
use crate::mutant::Mutant;
use crate::program::{ALL_TARGETS, PROGRAMS, Program};
use crate::seeds::Failure;
use crate::switch::{self, Switch, Switched};
use crate::tree::{Files, Profile, Tree};

const TEST_OF_SEEDS: &str = "simulation/all/simulation::\
    whatever_breaks_the_promises_are_kept_and_healing_brings_every_group_back";

/// What the tests have made of a mutant.
#[derive(Debug)]
pub(crate) enum Outcome {
    /// This test passes without the mutant, and fails with it.
    Killed(String),
    Survived,
    /// No test has the name that was asked for.
    NoTest,
    /// This test proves nothing: it is skipped, crashes, hangs, or fails without the mutant too.
    Inconclusive(String, Verdict),
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Killed(test) => write!(f, "killed by {test}"),
            Self::Survived => f.write_str("survived"),
            Self::NoTest => f.write_str("its test does not exist"),
            Self::Inconclusive(test, verdict) => write!(f, "{test} proves nothing: {verdict:?}"),
        }
    }
}

#[derive(Debug)]
pub(crate) struct Judge {
    suite: Suite,
    switches: BTreeMap<&'static str, Switch>,
    /// Those of the build with switches.
    tests: Vec<Test>,
    _switched: Tree,
    plain: Mutex<Tree>,
}

impl Judge {
    /// Builds the tests with all mutants that can have a switch.
    pub(crate) fn new() -> Result<Self, Error> {
        let suite = Suite::load(&crate::sources().join("tests/suite.toml"))?;
        let Switched { files, switches } = Switched::new(list::all())?;
        let switched = Tree::new("switched", Profile::Optimised, &files)?;
        let plain = Mutex::new(Tree::new("plain", Profile::Unoptimised, &Files::new())?);
        let mut tests = Vec::new();
        for targets in ALL_TARGETS {
            tests.extend(switched.build(targets, &[])?);
        }
        Ok(Self { suite, switches, tests, _switched: switched, plain })
    }

    /// Returns the copy without switches, for changes that need a build of their own.
    pub(crate) fn plain(&self) -> MutexGuard<'_, Tree> {
        self.plain.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs one test on `mutant`.
    pub(crate) fn confirm(&self, mutant: &Mutant, test: &str) -> Result<Outcome, Error> {
        let mut jobs = self.tests.iter().flat_map(|it| self.suite.jobs(it, Level::Soak));
        match (PROGRAMS.iter().find(|it| it.has(test)), jobs.find(|it| it.to_string() == test)) {
            (Some(program), Some(job)) => self.play(mutant, program, &[job]),
            _ => Ok(Outcome::NoTest),
        }
    }

    /// Runs the tests of `tests/run full` that may notice `mutant`, until one does.
    pub(crate) fn search(&self, mutant: &Mutant) -> Result<Outcome, Error> {
        for program in PROGRAMS.iter().filter(|it| it.may_notice(mutant)) {
            let tests = self.tests.iter().filter(|it| program.has(&it.path));
            let jobs: Vec<_> = tests.flat_map(|it| self.suite.jobs(it, Level::Full)).collect();
            match self.play(mutant, program, &jobs)? {
                Outcome::Survived => {}
                outcome => return Ok(outcome),
            }
        }
        Ok(Outcome::Survived)
    }

    /// Plays drawn `seeds` with all these `mutants` at once, up to the first that fails.
    pub(crate) fn play_seeds(
        &self,
        mutants: &[&Mutant],
        seeds: Range<u64>,
    ) -> Result<Option<Failure>, Error> {
        let switch_of = |mutant: &&Mutant| {
            self.switches.get(mutant.name).copied().ok_or(Error::NoSwitch(mutant.name))
        };
        let switches = mutants.iter().map(switch_of).collect::<Result<Vec<_>, _>>()?;
        let test = self.tests.iter().find(|test| test.path == TEST_OF_SEEDS);
        let job = test.and_then(|test| self.suite.jobs(test, Level::Soak).pop());
        let (first, count) = (seeds.start.to_string(), seeds.count().to_string());
        let chosen =
            [("LIFESIGN_SEED", OsStr::new(&first)), ("LIFESIGN_SEEDS", OsStr::new(&count))];
        match run(&job.ok_or(Error::NoSeed(None))?, &switches, &chosen)? {
            Verdict::Passed => Ok(None),
            Verdict::Failed { output } => match Failure::read(&output) {
                None => Err(Error::NoSeed(Some(Verdict::Failed { output }))),
                failure => Ok(failure),
            },
            skipped @ Verdict::Skipped { .. } => Err(Error::NoSeed(Some(skipped))),
        }
    }

    fn play(&self, mutant: &Mutant, program: &Program, jobs: &[Job<'_>]) -> Result<Outcome, Error> {
        let switch = self.switches.get(mutant.name).copied();
        let plain = switch.is_none().then(|| self.plain());
        let own = plain.as_ref().map(|it| it.build(program.target, mutant.changes)).transpose()?;
        for job in jobs {
            let mut tests = own.as_ref().unwrap_or(&self.tests).iter();
            let Some(test) = tests.find(|it| it.path == job.test.path) else {
                return Ok(Outcome::NoTest);
            };
            return Ok(match run(&Job { test, ..*job }, switch.as_slice(), &[])? {
                Verdict::Passed => continue,
                Verdict::Failed { output } if has_ended(&output) => match run(job, &[], &[])? {
                    Verdict::Passed => Outcome::Killed(job.to_string()),
                    unchanged => Outcome::Inconclusive(job.to_string(), unchanged),
                },
                other => Outcome::Inconclusive(job.to_string(), other),
            });
        }
        Ok(Outcome::Survived)
    }
}

/// Returns whether a test that has failed came to its end. Only the last line counts: a test that
/// has run itself again in namespaces quotes that result too.
fn has_ended(output: &str) -> bool {
    output.trim_end().lines().last().is_some_and(|it| it.starts_with("test result: FAILED."))
}

fn run(job: &Job<'_>, switches: &[Switch], more: &[(&str, &OsStr)]) -> Result<Verdict, Error> {
    static RUNS: AtomicUsize = AtomicUsize::new(0);
    // A test that fails may leave files. The paths of its sockets must be short.
    let name = format!("mutant-{}-{}", process::id(), RUNS.fetch_add(1, Ordering::Relaxed));
    let folder = env::temp_dir().join(name);
    fs::create_dir(&folder).map_err(Error::at(&folder))?;
    let numbers: Vec<_> = switches.iter().map(|switch| switch.0.to_string()).collect();
    let numbers = numbers.join(" ");
    let environment = [
        (switch::VARIABLE, OsStr::new(&numbers)),
        ("TMPDIR", folder.as_os_str()),
        ("PROPTEST_DISABLE_FAILURE_PERSISTENCE", OsStr::new("1")),
        // Without optimisation, the copies of engines take more than the default of 2 MiB.
        ("RUST_MIN_STACK", OsStr::new("16777216")),
    ];
    let environment = [&environment, more].concat();
    let verdict = job.run(&folder.join("log"), &environment).map_err(Error::at(&folder));
    let _left = fs::remove_dir_all(&folder);
    verdict
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_test_that_crashes_or_hangs_kills_no_mutant() {
        let failed = "test result: FAILED. 0 passed; 1 failed; 0 ignored\n\n";
        assert!(has_ended(failed));
        assert!(!has_ended("running 1 test\n"));
        assert!(!has_ended(&format!("{failed}killed after 600 s\n")));
    }
}
