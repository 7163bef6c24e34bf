//! Each server shows the whole cluster.

use lifesign_system_tests::trial::{self, Setup, Trial};

use crate::PROGRAM;

/// A service that is always well, and a check that fails while there is a file `bad.NODE`.
const GROUP: &str = "[[group.service]]\nname = \"db\"\nstart = [\"/bin/true\"]\n\
    stop = [\"/bin/true\"]\n[[group.ready]]\ncommand = [\"DIRECTORY/check\"]\n\
    interval = \"100ms\"\nlimit = \"5s\"\nrise = 1\nfall = 1\n";
const CHECK: &str =
    "#!/bin/sh\nif [ -e DIRECTORY/bad.$LIFESIGN_NODE ]; then echo no backend; exit 1; fi\n";

/// Waits until a command on `name` says all of `parts`, wherever its lines are broken.
fn await_said(trial: &Trial, name: &str, command: &str, parts: &[&str]) {
    trial.await_that(&format!("{command} on {name} says {parts:?}"), |trial| {
        let said = trial.ask(name, &[command]).split_whitespace().collect::<Vec<_>>().join(" ");
        parts.iter().all(|part| said.contains(part))
    });
}

#[test]
fn a_server_shows_the_services_and_checks_of_its_peer() {
    trial::run(PROGRAM, Setup::pair().with_services(GROUP), |trial| {
        trial.write_script("check", CHECK);
        trial.begin();
        await_said(trial, "beta", "status", &["GOOD", "on alpha: service db: started; check "]);
        assert!(!trial.ask("beta", &["status"]).contains("stopped"));
        trial.write("bad.beta", "");
        let parts = ["DEGRADED: health checks of www fail on beta", "on beta: ", "no backend"];
        await_said(trial, "alpha", "status", &parts);
        let json = trial.ask("alpha", &["status", "--json"]);
        let json: serde_json::Value = serde_json::from_str(&json).unwrap();
        assert_eq!(json["overview"]["elsewhere"][0]["checks"][0]["ready"], false, "{json}");
        trial.crash("beta");
        trial.await_that("what a lost server has said is not shown", |trial| {
            !trial.ask("alpha", &["status"]).contains("on beta: ")
        });
    });
}

#[test]
fn both_servers_know_the_reason_of_a_handover() {
    trial::run(PROGRAM, Setup::pair().with_services(GROUP), |trial| {
        trial.write_script("check", CHECK);
        trial.begin();
        trial.order("beta", &["takeover"]);
        for name in ["alpha", "beta"] {
            await_said(trial, name, "why", &["ago: the operator asked beta to take the group"]);
        }
        trial.write("bad.beta", "");
        for name in ["alpha", "beta"] {
            await_said(trial, name, "why", &["ago: beta is not ready", "no backend"]);
        }
    });
}

#[test]
fn a_killed_daemon_is_told_from_one_that_was_stopped_and_from_a_crash() {
    trial::run(PROGRAM, Setup::patient_pair(), |trial| {
        trial.begin();
        trial.kill("alpha");
        let why = "the daemon on alpha was killed or has crashed";
        await_said(trial, "beta", "why", &["last move: from alpha to beta", why]);
        await_said(trial, "beta", "status", &["alpha killed"]);
        trial.start_again("alpha");
        trial.await_that("the alert is over", |trial| trial.is_good("beta"));

        trial.stop("beta");
        let why = "the daemon on beta was stopped gracefully";
        await_said(trial, "alpha", "why", &["last move: from beta to alpha", why]);
        await_said(trial, "alpha", "status", &["beta left"]);
        trial.start_again("beta");
        trial.await_that("all is well", |trial| trial.is_good("alpha") && trial.is_good("beta"));

        trial.crash("alpha");
        await_said(trial, "beta", "why", &["from alpha to beta", "alpha fell silent"]);
    });
}
