//! `lifesign drill` against real daemons, beside a client of its own.

use std::process::Command;

use lifesign::lab::namespace::raise_loopback;
use lifesign_system_tests::figures;
use lifesign_system_tests::trial::{self, Setup, Trial};
use serde_json::Value;

use crate::PROGRAM;

/// Runs a drill on a server, in its network, and returns its exit status and what it has printed.
fn drill(trial: &mut Trial, server: &str, words: &[&str]) -> (Option<i32>, String) {
    let control = trial.cluster().control(server);
    let machine = trial.cluster_mut().lab_mut().machine(server);
    let mut command = Command::new(PROGRAM);
    command.args(["drill", "www"]).args(words).arg("--control").arg(control);
    let output = machine.within(|| raise_loopback().and_then(|()| command.output())).unwrap();
    let said = if output.stdout.is_empty() { &output.stderr } else { &output.stdout };
    (output.status.code(), String::from_utf8_lossy(said).into_owned())
}

/// A drill measures each move, whether the group comes to the server that asks or leaves it.
#[test]
fn a_drill_moves_a_group_there_and_back_and_reports_what_a_client_notices() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        trial.begin();
        trial.await_that("all is well", |trial| trial.is_good("alpha"));
        let client = trial.client();
        trial.await_that("the client is answered", |_| client.last_arrival_us().is_some());
        for server in ["alpha", "beta"] {
            let begun_us = trial.lab().now_us();
            let (status, text) = drill(trial, server, &["--json"]);
            let report: Value = serde_json::from_str(&text).expect(&text);
            let moves = report["moves"].as_array().unwrap();
            let targets: Vec<&str> = moves.iter().map(|it| it["to"].as_str().unwrap()).collect();
            assert_eq!(targets, ["beta", "alpha"], "{text}");
            assert_eq!(report["asked_by"], server);
            assert!(
                report["state"].as_str().unwrap().starts_with("GOOD: alpha holds www"),
                "{text}"
            );
            assert_eq!(status, Some(i32::from(report["good"] == false)), "{text}");
            let outages = moves.iter().map(|it| it["outage_ms"].as_f64().expect(&text));
            let reported_ms = outages.fold(0.0, f64::max);
            let ended_us = trial.lab().now_us();
            assert!(
                reported_ms > 0.0 && reported_ms < (ended_us - begun_us) as f64 / 1e3,
                "{text}"
            );
            trial.await_that("the client is answered", |_| {
                client.last_arrival_us() > Some(ended_us)
            });
            assert_eq!(trial.seen_since(begun_us), [0, 1, 0], "there and back");
            let noticed_ms = client.log().longest_outage_us(begun_us, ended_us) as f64 / 1e3;
            figures::note(&format!(
                "drill on {server}: {reported_ms} ms, a client: {noticed_ms} ms"
            ));
            trial.await_holder("alpha");
        }
        trial.expect_one_holder_at_most();
    });
}

#[test]
fn there_is_no_drill_unless_all_is_well() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        trial.begin();
        trial.order("alpha", &["maintenance", "on", "--for", "5m"]);
        let (status, why) = drill(trial, "alpha", &[]);
        assert_eq!(status, Some(1));
        assert!(
            why.starts_with("error: no drill unless the cluster is healthy; DEGRADED: "),
            "{why}"
        );
        trial.await_holder("alpha");
    });
}
