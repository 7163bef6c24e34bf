//! Shows that for each safety rule there is a test that fails without it.
//!
//! `mutants [--jobs N] [--passed] [--only NAME...] [--list]`: builds lifesign without one
//! rule after the other, and runs the core's tests, the scenarios, a bounded swarm and the small
//! clusters that are tried in full on each, or the daemon's own tests where its sources are
//! changed, up to the first that fails. N are tested at a time. Says which test that was, and after
//! how many seconds of testing. Exits with 1 if a mutant survives that should not, if one is caught
//! that is said to be covered, or if the unchanged sources fail, unless these have `passed` before.
//!
//! `mutants --fixed` plays the fixed set, and runs for each mutant only the test that it names.
//! Exits with 1 unless each of those passes without its mutant and fails with it, and each planted
//! break of a public item is found.
#![allow(clippy::print_stdout, clippy::print_stderr, reason = "a program for the terminal")]

use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::Instant;

use lifesign_tests::mutant::judge::{Build, Copied, JudgeError, Layer, Outcome};
use lifesign_tests::mutant::{Fate, Mutant, api, fixed, list};

/// How many seeds the swarm runs on each mutant.
const SEEDS: u64 = 60;

fn main() -> ExitCode {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let mut words: Vec<&str> = words.iter().map(String::as_str).collect();
    if words == ["--fixed"] {
        return exit_code(try_fixed());
    }
    let jobs = match words.as_slice() {
        ["--jobs", number, ..] => number.parse().ok().filter(|jobs| (1..=16).contains(jobs)),
        _ => Some(1),
    };
    if words.first() == Some(&"--jobs") {
        words.drain(..words.len().min(2));
    }
    let has_passed = words.first() == Some(&"--passed");
    if has_passed {
        words.remove(0);
    }
    let chosen: Vec<&Mutant> = match words.as_slice() {
        [] | ["--list"] => list::all().collect(),
        ["--only", names @ ..] => list::all().filter(|it| names.contains(&it.name)).collect(),
        _ => Vec::new(),
    };
    let Some(jobs) = jobs.filter(|_| !chosen.is_empty()) else {
        eprintln!("usage: mutants --fixed | [--jobs N] [--passed] [--only NAME...] [--list]");
        return ExitCode::from(2);
    };
    if words.contains(&"--list") {
        for mutant in &chosen {
            println!("{:<32} {}", mutant.name, mutant.rule);
        }
        return ExitCode::SUCCESS;
    }
    exit_code(try_all(&chosen, jobs, has_passed))
}

fn exit_code(verdict: Result<bool, JudgeError>) -> ExitCode {
    match verdict {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            eprintln!("mutants: {error}");
            ExitCode::FAILURE
        }
    }
}

/// Copies the sources to `folder` in cargo's target directory.
fn copy(folder: &str, build: Build) -> Result<Copied, JudgeError> {
    let sources = lifesign_tests::sources();
    let target =
        std::env::var_os("CARGO_TARGET_DIR").map_or_else(|| sources.join("target"), PathBuf::from);
    Copied::new(&sources, &target.join(folder), SEEDS, build)
}

/// Plays the fixed set, and returns whether each mutant was killed by its test.
fn try_fixed() -> Result<bool, JudgeError> {
    let (begun, mut killed) = (Instant::now(), 0);
    let copied = copy("mutants-fixed", Build::Unoptimised)?;
    for kill in fixed::SET {
        let since = Instant::now();
        let result = kill.play(&copied);
        print!("{:<36} {:>6.1} s ", kill.mutant.name, seconds(since));
        match &result {
            Ok(()) => println!("killed by {}", kill.test),
            Err(error) => println!("NOT KILLED by {}: {error}", kill.test),
        }
        killed += usize::from(result.is_ok());
    }
    api::build_unchanged(&copied)?;
    for planted in api::BREAKS {
        let since = Instant::now();
        let is_found = planted.is_found(&copied)?;
        let verdict = if is_found { "killed" } else { "NOT KILLED" };
        println!("{:<36} {:>6.1} s {verdict} by core/tests/api.rs", planted.name, seconds(since));
        killed += usize::from(is_found);
    }
    let all = fixed::SET.len() + api::BREAKS.len();
    println!("{killed} of {all} mutants killed, {:.0} s", seconds(begun));
    Ok(killed == all)
}

/// Tries the unchanged sources, unless they have passed, and then each mutant, as many at a time as
/// `jobs` says. Returns whether all went as expected.
fn try_all(chosen: &[&Mutant], jobs: usize, has_passed: bool) -> Result<bool, JudgeError> {
    let begun = Instant::now();
    let copied = copy("mutants", Build::Optimised)?;
    if !has_passed {
        let unchanged = copied.judge_unchanged(chosen)?;
        println!("{:<36} {:<60} {:>6.1} s", "unchanged", told(&unchanged), seconds(begun));
        if unchanged != Outcome::Survived {
            return Ok(false);
        }
    }
    let (next, verdicts) = (AtomicUsize::new(0), Mutex::new(Vec::new()));
    let work = || -> Result<(), JudgeError> {
        while let Some(mutant) = chosen.get(next.fetch_add(1, Ordering::Relaxed)) {
            let verdict = try_one(&copied, mutant)?;
            verdicts.lock().unwrap_or_else(PoisonError::into_inner).push((*mutant, verdict));
        }
        Ok(())
    };
    thread::scope(|scope| {
        let workers: Vec<_> = (0..jobs).map(|_| scope.spawn(work)).collect();
        workers.into_iter().try_for_each(|worker| match worker.join() {
            Ok(done) => done,
            Err(panic) => std::panic::resume_unwind(panic),
        })
    })?;
    let verdicts = verdicts.into_inner().unwrap_or_else(PoisonError::into_inner);
    Ok(conclude(&verdicts, begun))
}

/// What came of a mutant.
enum Verdict {
    /// It was caught by this layer.
    Caught(Layer),
    /// It survived, as it was expected to.
    Covered,
    /// Not what was expected.
    Unexpected,
}

/// Tries one mutant and tells how that went.
fn try_one(copied: &Copied, mutant: &Mutant) -> Result<Verdict, JudgeError> {
    let since = Instant::now();
    let (words, verdict) = match copied.judge(mutant) {
        Ok(Outcome::Caught(layer, test, _)) if !copied.passes_unchanged(layer, &test)? => {
            (format!("fails without a change, too: {test}"), Verdict::Unexpected)
        }
        Ok(outcome) => (told(&outcome), judged(&outcome, mutant.fate)),
        Err(error @ JudgeError::Io(..)) => return Err(error),
        Err(error) => (error.to_string(), Verdict::Unexpected),
    };
    let mut line = format!("{:<36} {words:<60} {:>6.1} s", mutant.name, seconds(since));
    if matches!(verdict, Verdict::Unexpected) {
        line.push_str(" <- not as expected");
    }
    if let (Verdict::Covered, Fate::Covered { because, both }) = (&verdict, mutant.fate) {
        line.push_str(&format!("\n    covered: {because} Without both: {both}."));
    }
    println!("{line}");
    Ok(verdict)
}

const fn judged(outcome: &Outcome, fate: Fate) -> Verdict {
    match (outcome, fate) {
        (Outcome::Caught(layer, ..), Fate::Caught) => Verdict::Caught(*layer),
        (Outcome::Survived, Fate::Covered { .. }) => Verdict::Covered,
        _ => Verdict::Unexpected,
    }
}

/// Tells how many mutants each layer caught, and returns whether all went as expected.
fn conclude(verdicts: &[(&Mutant, Verdict)], begun: Instant) -> bool {
    let count = |is: &dyn Fn(&Verdict) -> bool| verdicts.iter().filter(|(_, it)| is(it)).count();
    for layer in Layer::ALL {
        let caught = count(&|it| matches!(it, Verdict::Caught(by) if *by == layer));
        println!("{caught:>4} caught by {layer}");
    }
    println!("{:>4} covered by another rule", count(&|it| matches!(it, Verdict::Covered)));
    let wrong = count(&|it| matches!(it, Verdict::Unexpected));
    println!("{} mutants, {wrong} not as expected, {:.0} s", verdicts.len(), seconds(begun));
    for (mutant, _) in verdicts.iter().filter(|(_, it)| matches!(it, Verdict::Unexpected)) {
        println!("{}: {}", mutant.name, mutant.rule);
    }
    wrong == 0
}

fn told(outcome: &Outcome) -> String {
    match outcome {
        Outcome::Survived => "survived".into(),
        Outcome::Caught(layer, test, after) => {
            format!("caught by {layer} after {:.2} s: {test}", after.as_secs_f64())
        }
    }
}

fn seconds(since: Instant) -> f64 {
    since.elapsed().as_secs_f64()
}
