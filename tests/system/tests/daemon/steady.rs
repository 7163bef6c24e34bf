//! Real daemons send fewer frames while nothing happens, and act at once when something does.

use lifesign::state::recording;
use lifesign_system_tests::trial::{self, Setup, Trial, WITNESS};

use crate::PROGRAM;

/// Returns how many datagrams alpha sends and receives in a heartbeat of 100 ms.
fn datagrams(trial: &Trial) -> u64 {
    let look = || {
        let status = trial.status("alpha");
        let links = status["links"].as_array().unwrap().iter();
        let counts = links.flat_map(|link| [&link["sent"], &link["received"]]);
        (
            counts.map(|count| count.as_u64().unwrap()).sum::<u64>(),
            status["at_us"].as_u64().unwrap(),
        )
    };
    let before = look();
    trial::pause(2000);
    let after = look();
    let micros = after.1 - before.1;
    ((after.0 - before.0) * 100_000 + micros / 2) / micros
}

#[test]
fn a_steady_cluster_sends_fewer_frames_and_replays_as_recorded() {
    trial::run(PROGRAM, Setup::pair().with_second_link(), |trial| {
        let settings =
            trial.write_changed("recorded.toml", "quorum = [", "record = \"1MiB\"\nquorum = [");
        trial.start_all_with(&settings);
        trial.await_ready();
        // To beta and to the witness on two links, and their answers, would be eight.
        // The witness still answers over both.
        trial.await_that("links take turns", |trial| datagrams(trial) == 5);
        let page = trial.ask("alpha", &["status"]);
        assert!(page.starts_with("GOOD"), "{page}");
        trial.crash(WITNESS);
        trial.await_that("every link has every heartbeat", |trial| datagrams(trial) == 6);
        trial.expect_to_stay("alpha", 500);
        for node in ["alpha", "beta"] {
            let directory = recording::directory(&trial.cluster().directory().join(node), node);
            let output = trial.run_program(&["replay", directory.to_str().unwrap()]);
            let said = String::from_utf8_lossy(&output.stdout);
            assert!(said.contains(": all as recorded"), "{output:?}");
        }
    });
}

/// Returns when `node` last logged `words`, in seconds on the clock of the machine.
fn logged(trial: &Trial, node: &str, words: &str) -> Option<f64> {
    let journal = trial.cluster().journal(node);
    let line = journal.lines().rfind(|line| line.contains(words))?;
    line.split(['[', ']']).nth(1)?.parse().ok()
}

#[test]
fn what_follows_from_a_frame_does_not_wait_for_a_heartbeat() {
    // So slow that no delay of a busy machine looks like the wait for a heartbeat.
    let spans = "heartbeat = \"5s\"\ndead = \"15s\"\npromise = \"18s\"\nsettle = \"33s\"\n";
    trial::run(PROGRAM, Setup::three().with_spans(spans), |trial| {
        trial.start_all();
        // The daemons settle for longer than a trial waits.
        trial::pause(30_000);
        trial.await_ready();
        let waits = ["beta", "alpha", "beta"].map(|node| {
            // A member may send only a few frames out of turn in each heartbeat.
            trial::pause(5_100);
            trial.order(node, &["takeover", "www"]);
            let at = |words| logged(trial, node, words);
            trial.await_that("it is logged", |_| at("holds www") > at("claims www"));
            at("holds www").unwrap() - at("claims www").unwrap()
        });
        assert!(waits.iter().sum::<f64>() < 2.5, "half a heartbeat in all: {waits:?}");
    });
}
