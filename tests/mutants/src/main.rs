//! Shows that for each safety rule there is a test that fails without it.
//!
//! ```text
//! mutants                     all mutants, and the planted breaks of public items
//! mutants --only NAME...      those of these names
//! mutants --search NAME...    finds a test that kills each, for tests/mutants/killers
//! mutants --seeds [NAME...]   has drawn seeds find these, or those in tests/mutants/found-by-seeds
//! mutants --list              the rules
//! ```
//!
//! A mutant is killed if its test passes without it and fails with it. A mutant that is said to be
//! covered by another rule must survive all tests. The exit status is 1 unless all is as expected.

#![expect(clippy::print_stdout, clippy::print_stderr, reason = "a program for the terminal")]

mod api;
mod error;
mod judge;
mod killers;
mod list;
mod mutant;
mod program;
mod seeds;
mod switch;
mod tree;

use std::num::NonZero;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Instant;

use self::error::Error;
use self::judge::{Judge, Outcome};
use self::mutant::{Fate, Mutant};
use self::seeds::Failure;

/// Which tests run on a mutant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Tests {
    ItsKiller,
    All,
    DrawnSeeds,
}

fn main() -> ExitCode {
    let words: Vec<String> = std::env::args().skip(1).collect();
    let words: Vec<&str> = words.iter().map(String::as_str).collect();
    let expected = seeds::expected();
    let (tests, names) = match words.as_slice() {
        [] => (Tests::ItsKiller, &[][..]),
        ["--only", _, ..] => (Tests::ItsKiller, &words[1..]),
        ["--search", _, ..] => (Tests::All, &words[1..]),
        ["--seeds"] => (Tests::DrawnSeeds, &expected[..]),
        ["--seeds", ..] => (Tests::DrawnSeeds, &words[1..]),
        ["--list"] => {
            list::all().for_each(|it| println!("{:<32} {}", it.name, it.rule));
            return ExitCode::SUCCESS;
        }
        _ => {
            eprintln!(
                "usage: mutants [--only NAME... | --search NAME... | --seeds [NAME...] | --list]"
            );
            return ExitCode::from(2);
        }
    };
    let known = || list::all().map(|it| it.name).chain(api::BREAKS.iter().map(|it| it.name));
    if let Some(name) = names.iter().find(|name| known().all(|it| it != **name)) {
        eprintln!("mutants: none is named '{name}'; see --list");
        return ExitCode::from(2);
    }
    let is_chosen = |name: &str| names.is_empty() || names.contains(&name);
    match if tests == Tests::DrawnSeeds { play_seeds(is_chosen) } else { play(tests, is_chosen) } {
        Ok(true) => return ExitCode::SUCCESS,
        Ok(false) => {}
        Err(error) => eprintln!("mutants: {error}"),
    }
    ExitCode::FAILURE
}

/// Returns the folder of the project's sources.
fn sources() -> PathBuf {
    concat!(env!("CARGO_MANIFEST_DIR"), "/../..").into()
}

/// Returns whether all went as expected.
fn play(tests: Tests, is_chosen: impl Fn(&str) -> bool) -> Result<bool, Error> {
    let (begun, judge) = (Instant::now(), Judge::new()?);
    let mutants: Vec<_> = list::all().filter(|it| is_chosen(it.name)).collect();
    let next = AtomicUsize::new(0);
    let work = || -> Vec<&str> {
        let own = std::iter::from_fn(|| mutants.get(next.fetch_add(1, Ordering::Relaxed)));
        own.filter(|it| !is_as_expected(&judge, it, tests)).map(|it| it.name).collect()
    };
    let mut wrong: Vec<&str> = thread::scope(|scope| {
        let processors = thread::available_parallelism().map_or(1, NonZero::get);
        let workers: Vec<_> = (0..processors).map(|_| scope.spawn(work)).collect();
        workers.into_iter().flat_map(|it| it.join().expect("no panic in a worker")).collect()
    });
    let breaks: Vec<_> = api::BREAKS.iter().filter(|it| is_chosen(it.name)).collect();
    if !breaks.is_empty() {
        api::build_unchanged(&judge.plain())?;
    }
    for planted in &breaks {
        let is_found = planted.is_found(&judge.plain())?;
        println!("{}: {}", planted.name, if is_found { "found" } else { "NOT FOUND" });
        wrong.extend((!is_found).then_some(planted.name));
    }
    wrong.iter().for_each(|name| println!("not as expected: {name}"));
    let (all, seconds) = (mutants.len() + breaks.len(), begun.elapsed().as_secs());
    println!("{all} mutants, {} not as expected, {seconds} s", wrong.len());
    Ok(wrong.is_empty())
}

/// Returns whether seeds have found all.
fn play_seeds(is_chosen: impl Fn(&str) -> bool) -> Result<bool, Error> {
    let (begun, judge) = (Instant::now(), Judge::new()?);
    let sought: Vec<_> = list::all().filter(|mutant| is_chosen(mutant.name)).collect();
    let all = sought.len();
    let left = seeds::hunt(
        sought,
        |mutants, seeds| judge.play_seeds(mutants, seeds),
        |mutant, Failure { seed, verdict }| println!("{}: seed {seed}: {verdict}", mutant.name),
    )?;
    left.iter().for_each(|mutant| println!("not found: {}", mutant.name));
    println!("{all} mutants, {} not found, {} s", left.len(), begun.elapsed().as_secs());
    Ok(left.is_empty())
}

/// Judges one mutant, and prints the outcome.
fn is_as_expected(judge: &Judge, mutant: &Mutant, tests: Tests) -> bool {
    let outcome = match killers::of(mutant.name).filter(|_| tests == Tests::ItsKiller) {
        Some(test) => judge.confirm(mutant, test),
        None => judge.search(mutant),
    };
    let (is_expected, text) = match (outcome, mutant.fate) {
        (Ok(Outcome::Survived), Fate::Covered { because, both }) => {
            (true, format!("covered. {because} Without both rules: {both}."))
        }
        (Ok(outcome @ Outcome::Killed(_)), Fate::Caught) => (true, outcome.to_string()),
        (Ok(outcome), _) => (false, outcome.to_string()),
        (Err(error), _) => (false, error.to_string()),
    };
    println!("{}: {}{text}", mutant.name, if is_expected { "" } else { "NOT AS EXPECTED: " });
    is_expected
}
