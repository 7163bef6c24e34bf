//! `run-tests` with a script in place of a test program.

#![expect(clippy::unwrap_used, reason = "what fails here is a test's failure")]

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::json;

struct Outcome {
    status: Option<i32>,
    error: String,
    results: String,
    /// The tests that were started, each with its enforcer, sorted.
    runs: Vec<String>,
}

const TESTS: [&str; 6] = ["good", "kernel", "lacking", "late", "once", "silent"];

fn run(suite: &str, arguments: &[&str]) -> Outcome {
    run_with_sources(&TESTS, suite, arguments)
}

/// The sources of the test program have the tests that are `written`.
fn run_with_sources(written: &[&str], suite: &str, arguments: &[&str]) -> Outcome {
    let own = format!("{}-{:?}", std::process::id(), std::thread::current().id());
    let top = Path::new(env!("CARGO_TARGET_TMPDIR")).join(own);
    let folder = top.join("fake");
    fs::create_dir_all(&folder).unwrap();
    let build = json!({
        "executable": concat!(env!("CARGO_MANIFEST_DIR"), "/tests/harness.sh"),
        "manifest_path": folder.join("Cargo.toml"),
        "profile": { "test": true },
        "target": { "kind": ["lib"], "src_path": folder.join("lib.rs") },
    });
    let source: String =
        written.iter().map(|test| format!("#[test]\nfn {test}() {{}}\n")).collect();
    fs::write(folder.join("lib.rs"), source).unwrap();
    fs::write(folder.join("build.json"), build.to_string()).unwrap();
    fs::write(folder.join("suite"), suite).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_run-tests"));
    command.current_dir(&folder).args(["suite", "."]).args(arguments);
    let output = command.output().unwrap();
    let read = |name| fs::read_to_string(folder.join(name)).unwrap_or_default();
    let mut runs: Vec<String> = read("runs").lines().map(str::to_owned).collect();
    runs.sort();
    let results = read("results.tsv");
    fs::remove_dir_all(top).unwrap();
    let error = String::from_utf8(output.stderr).unwrap();
    Outcome { status: output.status.code(), error, results, runs }
}

#[test]
fn a_test_that_would_pass_the_second_time_fails_the_run() {
    let outcome = run("", &["default", "once", "good"]);
    assert_eq!(outcome.status, Some(1));
    assert_eq!(outcome.runs, ["good nftables", "once nftables"]);
}

#[test]
fn a_skip_has_its_reason_and_fails_the_full_level() {
    for (level, status, word) in [("default", 0, "skipped"), ("full", 1, "failed")] {
        let outcome = run("", &[level, "lacking"]);
        assert_eq!(outcome.status, Some(status));
        assert!(outcome.results.starts_with(word), "{}", outcome.results);
        assert!(outcome.results.ends_with("\tfake/lib/lacking\tno nft; install it\n"));
    }
}

#[test]
fn two_holders_are_no_skip_and_silence_is_no_pass() {
    for test in ["late", "silent"] {
        assert_eq!(run("", &["default", test]).status, Some(1), "{test}");
    }
}

#[test]
fn the_suite_chooses_tests_and_enforcers() {
    let suite = "full_only = { tests = ['fake/'], except = ['fake/lib/kernel'] }\n\
                 bpf.tests = ['fake/lib/kernel']\nbpf_only.tests = ['fake/lib/good']\n";
    let outcome = run(suite, &["default"]);
    assert_eq!(outcome.status, Some(0));
    assert_eq!(outcome.runs, ["kernel bpf", "kernel nftables"]);
    let runs = run(suite, &["full"]).runs;
    assert_eq!(runs[..2], ["good bpf", "kernel bpf"]);
    assert_eq!(runs.len(), 7, "{runs:?}");
}

#[test]
fn a_name_that_no_test_has_is_refused() {
    let outcome = run("full_only.except = ['fake/lib/renamed']", &["default"]);
    assert_eq!((outcome.status, outcome.runs.len()), (Some(2), 0));
    assert!(outcome.error.contains("'fake/lib/renamed'"), "{}", outcome.error);
    assert_eq!(run("", &["default", "renamed"]).status, Some(2));
}

#[test]
fn a_test_that_is_not_found_in_the_sources_is_refused() {
    let outcome = run_with_sources(&TESTS[1..], "", &["default"]);
    assert_eq!((outcome.status, outcome.runs.len()), (Some(2), 0));
    assert!(outcome.error.contains("fake/lib/good"), "{}", outcome.error);
}

#[test]
fn only_soak_plays_both_enforcers_where_one_is_enough() {
    let suite = "bpf.tests = ['fake/lib/kernel']\none_enforcer.tests = ['fake/']\n";
    let runs = |level| run(suite, &[level, "kernel"]).runs;
    assert_eq!(runs("default"), ["kernel nftables"]);
    assert_eq!(runs("full"), ["kernel bpf"]);
    assert_eq!(runs("soak"), ["kernel bpf", "kernel nftables"]);
}
