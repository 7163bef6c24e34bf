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
