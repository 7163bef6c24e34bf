//! What real daemons record comes out again, bit for bit, and explains itself in the same words.

use std::path::PathBuf;

use lifesign::commands::why;
use lifesign::control::report::Report;
use lifesign::state::recording;
use lifesign::system::text::Page;
use lifesign_control::report::AlertKind;
use lifesign_system_tests::trial::{self, Setup, Trial, WITNESS};

use crate::PROGRAM;

/// What a daemon has answered, and the moment that a replay is asked for.
struct Answer {
    node: &'static str,
    at: String,
    why: String,
}

fn ask(trial: &Trial, node: &'static str) -> Answer {
    let report: Report = serde_json::from_value(trial.status(node)).expect("a report");
    let micros = report.at_us;
    Answer {
        node,
        at: format!("{}.{:06}", micros / 1_000_000, micros % 1_000_000),
        why: why::render(&report, Some("www"), Page::PLAIN).expect("an explanation"),
    }
}

fn directory(trial: &Trial, node: &str) -> PathBuf {
    recording::directory(&trial.cluster().directory().join(node), node)
}

/// Replays what `node` has recorded, and returns what is said of it if all is as recorded.
fn replay(trial: &Trial, node: &str, more: &[&str]) -> Result<String, String> {
    let directory = directory(trial, node);
    let words = [&["replay", directory.to_str().expect("a path")], more].concat();
    let output = trial.run_program(&words);
    let said = String::from_utf8_lossy(&output.stdout).into_owned();
    let wrong = String::from_utf8_lossy(&output.stderr).into_owned();
    if output.status.success() { Ok(said) } else { Err(said + &wrong) }
}

fn expect_replayed(trial: &Trial, node: &str, decisions: &[&str]) {
    let said = replay(trial, node, &[]).unwrap_or_else(|wrong| panic!("{node}: {wrong}"));
    assert!(said.contains(": all as recorded"), "{node}: {said}");
    for decision in decisions {
        assert!(said.contains(decision), "{node}, {decision}:\n{said}");
    }
    let segments = recording::writer::segments(&directory(trial, node)).expect("segments");
    for segment in &segments {
        let output = trial.run_program(&["replay", segment.to_str().expect("a path")]);
        assert!(output.status.success(), "{}: {output:?}", segment.display());
    }
}

fn start_recording(trial: &mut Trial) {
    let from = "quorum = [";
    let to = "record = \"1MiB\"\nquorum = [";
    let settings = trial.write_changed("recorded.toml", from, to);
    trial.start_all_with(&settings);
    trial.await_ready();
}

fn stop_recording(trial: &Trial, node: &str) {
    trial.stop(node);
    trial.await_that("its end is on disk", |trial| {
        replay(trial, node, &[]).is_ok_and(|said| said.contains("the daemon has stopped"))
    });
}

#[test]
fn what_happened_comes_out_again() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        start_recording(trial);
        let mut answers = vec![ask(trial, "alpha"), ask(trial, "beta")];
        trial.order("beta", &["takeover", "www"]);
        trial.await_holder("beta");
        answers.extend([ask(trial, "alpha"), ask(trial, "beta")]);
        trial.reload("alpha");
        trial.kill("beta");
        trial.await_holder("alpha");
        answers.push(ask(trial, "alpha"));
        trial.lab().cut("alpha", WITNESS);
        trial.await_nobody();
        answers.push(ask(trial, "alpha"));
        trial.lab().heal();
        trial.await_holder("alpha");
        trial.await_that("beta's last moment is on disk", |trial| {
            replay(trial, "beta", &[]).is_ok_and(|said| said.contains("holds www"))
        });
        stop_recording(trial, "alpha");
        let lost = "beta is lost: silent on every link";
        let left = "beta has left the cluster";
        let said = replay(trial, "alpha", &[]).unwrap_or_else(|wrong| panic!("{wrong}"));
        // A killed daemon's supervisor says farewell in its place, if it comes in time.
        assert!(said.contains(lost) || said.contains(left), "{said}");
        expect_replayed(
            trial,
            "alpha",
            &[
                "holds www (token",
                "stops www (token",
                "accepts the keys 1 and signs with 1",
                "leaving gracefully on a signal",
                "the recording ends: the daemon has stopped",
            ],
        );
        expect_replayed(trial, "beta", &["operator command: takeover of www"]);
        for Answer { node, at, why } in answers {
            let again = replay(trial, node, &["--why", "www", "--at", &at]);
            assert_eq!(again.as_deref().map(str::trim_end), Ok(why.trim_end()), "{node} at {at}");
        }
    });
}

#[test]
fn a_claim_that_is_withdrawn_after_a_failed_fence_is_replayed() {
    trial::run(PROGRAM, Setup::three().with_guard("fence"), |trial| {
        start_recording(trial);
        trial.order("alpha", &["takeover", "www"]);
        trial.await_holder("alpha");
        trial.crash("alpha");
        for name in ["beta", "gamma"] {
            trial.await_that("it has had its turn", |trial| {
                trial.has_alert(name, AlertKind::NoFence, "www/alpha")
            });
        }
        trial.order("beta", &["fence", "confirm", "--yes", "alpha"]);
        trial.await_holder("beta");
        stop_recording(trial, "beta");
        expect_replayed(trial, "beta", &["holds www"]);
    });
}
