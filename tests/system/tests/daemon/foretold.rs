//! What a daemon says of the next failure, and what that failure does.

use lifesign_system_tests::trial::{self, Setup, Trial, WITNESS};
use serde_json::{Value, json};

use crate::PROGRAM;

/// Waits until `name` foretells this for the group.
fn await_foretold(trial: &Trial, name: &str, successor: Value, obstacle: Value, needed: Value) {
    let expected = json!({ "successor": successor, "obstacle": obstacle });
    trial.await_that(&format!("{name} foretells {expected}"), |trial| {
        let status = trial.status(name);
        status["groups"][0]["failover"] == expected && status["quorum"]["needed"] == needed
    });
}

#[test]
fn the_next_failure_does_what_was_foretold() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        trial.begin();
        for name in ["alpha", "beta"] {
            await_foretold(trial, name, "beta".into(), Value::Null, json!([]));
        }
        trial.stop(WITNESS);
        let alone = "too few votes for a quorum (members left: beta)";
        for name in ["alpha", "beta"] {
            await_foretold(trial, name, Value::Null, alone.into(), json!(["alpha", "beta"]));
        }
        trial.start(WITNESS);
        await_foretold(trial, "beta", "beta".into(), Value::Null, json!([]));
        trial.crash("alpha");
        trial.await_holder("beta");
        let lost = format!("too few votes for a quorum (members left: {WITNESS})");
        let needed = json!(["beta", WITNESS]);
        await_foretold(trial, "beta", Value::Null, lost.into(), needed);
    });
}

#[test]
fn a_failover_in_maintenance_is_foretold() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        trial.begin();
        trial.order("beta", &["maintenance", "on", "--for", "1h"]);
        await_foretold(trial, "beta", "beta".into(), Value::Null, json!([]));
        trial.crash("alpha");
        trial.await_holder("beta");
    });
}

#[test]
fn the_deciding_vote_is_a_quorum_for_as_long_as_it_lasts() {
    trial::run(PROGRAM, Setup::of(&["alpha", "beta"]), |trial| {
        trial.begin();
        trial.await_that("all is good", |it| it.is_good("alpha") && it.is_good("beta"));
        trial.stop("beta");
        trial.await_that("alpha names its vote", |it| {
            let said = it.ask("alpha", &["status"]);
            said.contains("yes, 1 of 2 votes (deciding vote)") && !said.contains("has no quorum")
        });
        trial.start("beta");
        trial.await_ready();
        trial.crash("beta");
        trial.await_that("the quorum is lost", |it| it.status("alpha")["quorum"]["have"] == false);
    });
}
