//! Every input that was ever kept for the daemon's readers, and some mutations of each.
//!
//! `LIFESIGN_MUTATIONS=100000 cargo test -p lifesign-system-tests corpus::` tries more of them.

#![expect(clippy::unwrap_used, reason = "what fails here is a test's failure")]

use std::fs;
use std::path::Path;

use lifesign_system_tests::fuzz::{TARGETS, all};
use lifesign_tests::fuzz::mutation::LONGEST;

fn try_target(name: &str) {
    let target = TARGETS.iter().find(|target| target.name == name).unwrap();
    target.expect_good(Path::new(env!("CARGO_TARGET_TMPDIR")));
}

#[test]
fn settings() {
    try_target("settings");
}

#[test]
fn keyfile() {
    try_target("keyfile");
}

#[test]
fn control() {
    try_target("control");
}

#[test]
fn note() {
    try_target("note");
}

#[test]
fn import() {
    try_target("import");
}

#[test]
fn cib() {
    try_target("cib");
}

#[test]
fn every_target_has_a_corpus_a_test_and_a_shell() {
    let tests = lifesign_tests::sources().join("tests");
    let read = |path: &str| fs::read_to_string(tests.join(path)).unwrap();
    let manifest = read("fuzz/Cargo.toml");
    let tried = read("simulation/tests/corpus.rs") + &read("system/tests/corpus.rs");
    for target in all() {
        let name = target.name;
        let shell = read(&format!("fuzz/fuzz_targets/{name}.rs"));
        assert!(shell.contains(&format!("tests::fuzz::{name}(input)")), "{name}");
        assert!(manifest.contains(&format!("name = \"{name}\"")), "{name}");
        assert!(tried.contains(&format!("try_target(\"{name}\")")), "{name}");
        let kept = target.kept().unwrap();
        assert!((10..=100).contains(&kept.len()), "{name}: {} inputs are kept", kept.len());
        let longest = kept.iter().map(|(_, input)| input.len()).max();
        assert!(longest <= Some(LONGEST), "{name}: {longest:?} bytes");
    }
    let folders = fs::read_dir(tests.join("corpus")).unwrap().count();
    assert_eq!(folders, all().count(), "each folder belongs to a target");
}
