//! Runs each test that cargo has built once, in a process of its own. `tests/run` calls it:
//!
//! ```text
//! run-tests SUITE FOLDER quick|default|full|soak [PART]...
//! ```
//!
//! Cargo's messages are read from `FOLDER/build.json`. For each test a line is appended to
//! `FOLDER/results.tsv`: verdict, seconds, name, and the reason of a skip or the log of a failure.
//! With `PART`s, only tests run that have one of them in their names.
//! A test that has passed by that file is left out.
//!
//! Exit status: 0 if no test has failed, 1 if one has, 2 if the tests could not be run.

#![expect(clippy::print_stdout, clippy::print_stderr, reason = "a program for the terminal")]

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::Write;
use std::num::NonZero;
use std::path::Path;
use std::process::ExitCode;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Instant;

use lifesign_test_runner::error::Error;
use lifesign_test_runner::job::{Job, Verdict};
use lifesign_test_runner::suite::{Level, Suite};
use lifesign_test_runner::{listing, sources};
use rustix::thread::{CapabilitySet, remove_capability_from_bounding_set};

/// How many tests that mostly wait share a processor.
const WAITING_PER_PROCESSOR: usize = 3;

/// More would exceed limits that all network namespaces share, such as the neighbour table's.
const MAX_WORKERS: usize = 12;

/// How many lines of a failed test are shown. Its log has all.
const SHOWN_LINES: usize = 60;

fn main() -> ExitCode {
    match run(&std::env::args().skip(1).collect::<Vec<_>>()) {
        Ok(0) => ExitCode::SUCCESS,
        Ok(_) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::from(2)
        }
    }
}

/// Returns how many tests have failed.
fn run(arguments: &[String]) -> Result<usize, Error> {
    let [suite, folder, level, parts @ ..] = arguments else { return Err(Error::Usage) };
    let level = match level.as_str() {
        "quick" => Level::Quick,
        "default" => Level::Default,
        "full" => Level::Full,
        "soak" => Level::Soak,
        _ => return Err(Error::Usage),
    };
    let suite = Suite::load(Path::new(suite))?;
    let folder = Path::new(folder);
    let build = folder.join("build.json");
    let tests = listing::tests(&fs::read_to_string(&build).map_err(Error::at(&build))?)?;
    // Otherwise only some targets are built.
    if level != Level::Quick && parts.is_empty() {
        suite.check(&tests)?;
    }
    sources::check(&tests)?;
    let mut jobs: Vec<_> = tests.iter().flat_map(|test| suite.jobs(test, level)).collect();
    jobs.retain(|job| parts.is_empty() || parts.iter().any(|part| job.to_string().contains(part)));
    if jobs.is_empty() {
        return Err(Error::NoTests);
    }
    let results = fs::read_to_string(folder.join("results.tsv")).unwrap_or_default();
    let passed: BTreeSet<&str> = results
        .lines()
        .filter_map(|line| line.strip_prefix("passed\t")?.split('\t').nth(1))
        .collect();
    jobs.retain(|job| !passed.contains(job.to_string().as_str()));
    // Two runs of one test side by side would want the processors at the same moments.
    jobs.sort_by_key(|job| job.enforcer);
    let (busy, waiting): (Vec<_>, Vec<_>) = jobs.into_iter().partition(|job| job.is_busy);
    let processors = thread::available_parallelism().map_or(1, NonZero::get);
    let run_one = |job: &Job<'_>| run_and_record(job, folder, level);
    let failed = run_all(&busy, processors, run_one)?;
    // Several clusters with real-time priority would starve their own services and commands. This
    // is refused to an ordinary user, who has no such priority anyway.
    let _refused = remove_capability_from_bounding_set(CapabilitySet::SYS_NICE);
    Ok(failed + run_all(&waiting, WAITING_PER_PROCESSOR * processors, run_one)?)
}

/// Runs jobs in their order, `workers` at a time, and returns how many have failed.
fn run_all(
    jobs: &[Job<'_>],
    workers: usize,
    has_failed: impl Fn(&Job<'_>) -> Result<bool, Error> + Sync,
) -> Result<usize, Error> {
    let next = AtomicUsize::new(0);
    let work = || -> Result<usize, Error> {
        let own = std::iter::from_fn(|| jobs.get(next.fetch_add(1, Ordering::Relaxed)));
        own.map(|job| has_failed(job).map(usize::from)).sum()
    };
    thread::scope(|scope| {
        let threads: Vec<_> = (0..workers.min(MAX_WORKERS)).map(|_| scope.spawn(work)).collect();
        threads.into_iter().map(|thread| thread.join().expect("no panic in a worker")).sum()
    })
}

/// Returns whether the test has failed. Only then its log is kept.
fn run_and_record(job: &Job<'_>, folder: &Path, level: Level) -> Result<bool, Error> {
    let file = job.to_string().replace("::", ".").replace(['/', ' '], ".").replace(['[', ']'], "");
    let log = folder.join(file + ".log");
    let begun = Instant::now();
    let (has_failed, word, detail) = match job.run(&log, &[]).map_err(Error::at(&log))? {
        Verdict::Passed => (false, "passed", String::new()),
        Verdict::Skipped { reason } if level >= Level::Full => (true, "failed", reason),
        Verdict::Skipped { reason } => (false, "skipped", reason),
        Verdict::Failed { output } => {
            let lines = output.lines().filter(|line| !line.is_empty()).take(SHOWN_LINES);
            let shown: String = lines.map(|line| format!("    {line:.300}\n")).collect();
            print!("FAILED: {job}\n{shown}");
            (true, "failed", format!("see {}", log.display()))
        }
    };
    if !has_failed {
        fs::remove_file(&log).map_err(Error::at(&log))?;
    }
    let line = format!("{word}\t{:.1}\t{job}\t{detail}\n", begun.elapsed().as_secs_f64());
    let results = folder.join("results.tsv");
    let file = File::options().create(true).append(true).open(&results);
    file.and_then(|mut file| file.write_all(line.as_bytes())).map_err(Error::at(&results))?;
    Ok(has_failed)
}
