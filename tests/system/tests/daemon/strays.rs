//! Services that run where their group is not.

use lifesign_control::report::AlertKind;
use lifesign_system_tests::trial::{self, Setup, Trial};

use crate::PROGRAM;

/// A service that runs while there is a file `runs.NODE`, so it outlives every process. Its stop
/// fails while there is `stuck`. Each stop is noted in `stops`.
const SCRIPT: &str = "#!/bin/sh\ncd DIRECTORY\ncase $1 in\n\
    start) : >runs.$LIFESIGN_NODE;;\n\
    stop) echo $LIFESIGN_NODE >>stops; ! [ -e stuck ] && rm -f runs.$LIFESIGN_NODE;;\n\
    status) [ -e runs.$LIFESIGN_NODE ] || exit 3;;\nesac\n";

const AGENT: &str = "agent = \"lsb:DIRECTORY/db\"\nmonitor_interval = \"200ms\"\n";
const COMMANDS: &str =
    "start = [\"DIRECTORY/db\", \"start\"]\nstop = [\"DIRECTORY/db\", \"stop\"]\n";

fn guarded(guard: &'static str, keys: &str, body: impl FnOnce(&mut Trial)) {
    let spans = "heartbeat = \"100ms\"\ndead = \"2s\"\npromise = \"4s\"\nsettle = \"2500ms\"\n";
    let service = format!("[[group.service]]\nname = \"db\"\nstop_limit = \"3s\"\n{keys}");
    let setup = Setup::pair().with_guard(guard).with_spans(spans).with_longest_promise("10s");
    trial::run(PROGRAM, setup.with_services(&service), |trial| {
        trial.write_script("db", SCRIPT);
        body(trial);
    });
}

fn exists(trial: &Trial, file: &str) -> bool {
    trial.cluster().directory().join(file).exists()
}

/// Kills all processes of the holder and starts its daemon again, as systemd does.
fn restart_beside_a_stray(trial: &mut Trial) {
    trial.begin();
    trial.await_that("it runs", |trial| exists(trial, "runs.alpha"));
    assert!(!exists(trial, "stops"), "nothing ran at the first start");
    trial.crash("alpha");
    trial.repair("alpha");
    trial.await_running("alpha");
    assert!(!exists(trial, "runs.alpha"), "{}", trial.cluster().journal("alpha"));
}

#[test]
fn a_starting_daemon_stops_a_service_that_says_that_it_runs() {
    guarded("stop", AGENT, restart_beside_a_stray);
}

#[test]
fn a_starting_daemon_stops_a_service_that_cannot_be_asked() {
    guarded("stop", COMMANDS, restart_beside_a_stray);
}

#[test]
fn a_standby_stops_a_service_that_somebody_starts_or_says_that_it_cannot() {
    guarded("stop", AGENT, |trial| {
        trial.begin();
        trial.write("stuck", "");
        trial.write("runs.beta", "");
        trial.await_that("people know", |trial| {
            trial.has_alert("beta", AlertKind::ServiceStray, "www/db")
        });
        trial.await_that("so does the holder", |trial| !trial.is_good("alpha"));
        std::fs::remove_file(trial.cluster().directory().join("stuck")).unwrap();
        trial.await_that("all is well", |trial| trial.is_good("alpha") && trial.is_good("beta"));
        assert!(!exists(trial, "runs.beta") && exists(trial, "runs.alpha"));
    });
}

#[test]
fn an_unguarded_service_of_two_groups_runs_wherever_one_of_them_is() {
    let keys = format!(
        "{AGENT}[[group]]\nname = \"mail\"\naddresses = [\"10.77.0.101/24\"]\n\
         apart = [\"www\"]\n[[group.service]]\nname = \"db\"\n{AGENT}"
    );
    guarded("address", &keys, |trial| {
        trial.write_script(
            "db",
            &SCRIPT.replace("status)", "status) echo $LIFESIGN_GROUP >>asked.$LIFESIGN_NODE;"),
        );
        trial.start_all();
        trial.await_that("it runs on both", |trial| {
            exists(trial, "runs.alpha") && exists(trial, "runs.beta")
        });
        trial.write("asked.alpha", "");
        trial.await_that("alpha has swept mail twice", |trial| {
            let asked = std::fs::read_to_string(trial.cluster().directory().join("asked.alpha"));
            asked.unwrap().matches("mail").count() > 2
        });
        assert!(!exists(trial, "stops"), "{}", trial.cluster().journal("alpha"));
    });
}

#[test]
fn no_heartbeat_vouches_for_a_fenced_service_that_does_not_stop() {
    guarded("fence", AGENT, |trial| {
        trial.write("stuck", "");
        trial.write("runs.alpha", "");
        trial.start("beta");
        trial.await_running("beta");
        trial.start("alpha");
        trial.await_that("it says why it does not start", |trial| {
            trial
                .cluster()
                .journal("alpha")
                .contains("www/db may be running here and cannot be stopped")
        });
        trial.expect_throughout(1_000, "beta hears nothing", |trial| {
            trial.peer("beta", "alpha")["state"] == "unmet"
        });
    });
}
