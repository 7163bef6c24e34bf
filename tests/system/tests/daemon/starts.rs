//! Real daemons that start as people's machines start them: before an adapter is there, and before
//! the daemon before them has ended.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use lifesign::lab::observer::SILENCE_US;
use lifesign_control::report::AlertKind;
use lifesign_system_tests::trial::{self, Setup, Trial};
use nix::sys::signal::Signal;

use crate::PROGRAM;

/// Gives an adapter of alpha another name.
fn rename(trial: &mut Trial, from: &str, to: &str) {
    for words in ["down", &format!("name {to}"), "up"] {
        let name = if words == "up" { to } else { from };
        trial.run_on("alpha", &format!("ip link set {name} {words}"));
    }
}

#[test]
fn one_of_two_adapters_comes_later_than_the_daemon_which_serves_over_the_other() {
    trial::run(PROGRAM, Setup::pair().with_second_link(), |trial| {
        rename(trial, "eth1", "later1");
        trial.begin();
        let link = |trial: &Trial| trial.status("alpha")["links"][1]["state"].clone();
        assert_eq!(link(trial), "down: no such interface");
        trial.await_that("the alert", |trial| {
            trial.has_alert("alpha", AlertKind::LinkWaits, "lan1")
        });
        rename(trial, "later1", "eth1");
        trial.await_that("the link is up", |trial| link(trial) == "up");
        trial.await_that("the alert is over", |trial| {
            !trial.has_alert_of("alpha", &[AlertKind::LinkWaits])
        });
    });
}

#[test]
fn a_daemon_without_any_network_runs_and_takes_part_once_there_is_one() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        trial.run_on("alpha", "ip address del 10.77.0.1/24 dev eth0");
        rename(trial, "eth0", "later0");
        trial.start_all();
        trial.await_holder("beta");
        trial.await_that("alpha says what it waits for", |trial| {
            trial.has_alert("alpha", AlertKind::LinkWaits, "lan0")
                && trial.has_alert("alpha", AlertKind::InterfaceMissing, "www")
        });
        rename(trial, "later0", "eth0");
        trial.run_on("alpha", "ip address add 10.77.0.1/24 dev eth0");
        trial.await_ready();
        trial.await_that("no alert is left", |trial| {
            !trial.has_alert_of(
                "alpha",
                &[
                    AlertKind::LinkWaits,
                    AlertKind::InterfaceMissing,
                    AlertKind::InterfaceLost,
                    AlertKind::NoCarrier,
                ],
            )
        });
        trial.order("alpha", &["takeover", "www"]);
        trial.await_holder("alpha");
    });
}

#[test]
fn an_adapter_without_a_carrier_at_the_start_is_none_to_serve_by() {
    trial::run(PROGRAM, Setup::pair().with_second_link(), |trial| {
        trial.lab().set_carrier("alpha", 0, false).unwrap();
        trial.start_all();
        trial.await_holder("beta");
        assert!(trial.has_alert("alpha", AlertKind::NoCarrier, "eth0"));
        trial.lab().set_carrier("alpha", 0, true).unwrap();
        trial.await_ready();
        trial.await_that("it is heard there", |it| it.status("alpha")["ip_side"]["works"] == true);
        trial.order("alpha", &["takeover", "www"]);
        trial.await_holder("alpha");
    });
}

/// Does `end` to a daemon whose service takes longer to stop than a new daemon waits for one that
/// does not end, and starts the next one at once.
fn start_while_the_other_ends(end: Signal) {
    let services = "[[group.service]]\nname = \"slow\"\nstart = [\"DIRECTORY/slow\", \"start\"]\n\
                    stop = [\"DIRECTORY/slow\", \"stop\"]\nstop_limit = \"20s\"\n";
    trial::run(PROGRAM, Setup::pair().with_services(services), |trial| {
        let place = trial.cluster().directory().to_owned();
        let calls = place.join("calls");
        let script = "#!/bin/sh\n[ $1 = start ] || sleep 4\necho $LIFESIGN_NODE $1 >>";
        fs::write(place.join("slow"), format!("{script}{}\n", calls.display())).unwrap();
        fs::set_permissions(place.join("slow"), fs::Permissions::from_mode(0o755)).unwrap();
        trial.begin();
        trial.signal("alpha", end);
        if end == Signal::SIGKILL {
            trial.await_that("it is dead", |trial| !trial.cluster().is_running("alpha"));
        }
        trial.start("alpha");
        trial.await_that("the next one runs", |trial| {
            let is_other = !trial.cluster().journal("alpha").contains("another lifesign");
            assert!(is_other && trial.cluster().is_running("alpha"), "it gave up");
            trial.is_complete("alpha") && trial.holder(0).is_some()
        });
        let journal = trial.cluster().journal("alpha");
        assert!(journal.contains("waits for the previous lifesign"), "{journal}");
        let called = fs::read_to_string(calls).unwrap();
        assert!(called.contains("alpha stop\n"), "{called}");
    });
}

#[test]
fn a_daemon_that_starts_while_another_leaves_waits_for_it() {
    start_while_the_other_ends(Signal::SIGTERM);
}

#[test]
fn a_daemon_that_starts_while_the_services_of_a_dead_one_are_stopped_waits_for_that() {
    start_while_the_other_ends(Signal::SIGKILL);
}

#[test]
fn a_takeover_right_after_the_start_is_carried_out_once_the_daemon_has_settled() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        trial.begin();
        trial.stop("alpha");
        trial.await_holder("beta");
        trial.start_again("alpha");
        trial.order("alpha", &["takeover"]);
        trial.await_holder("alpha");
    });
}

/// A server sends only a few frames between two heartbeats. After several moves the other one still
/// takes it for a claimant when it holds the group.
#[test]
fn a_takeover_right_after_another_waits_until_that_one_is_known_to_be_done() {
    let spans = "heartbeat = \"500ms\"\ndead = \"3s\"\npromise = \"4s\"\nsettle = \"7s\"\n";
    trial::run(PROGRAM, Setup::patient_pair().with_spans(spans), |trial| {
        trial.begin();
        for name in ["beta", "alpha"].repeat(15) {
            trial.order(name, &["takeover", "www"]);
            // To the observer, a server that is back sooner has never let go.
            trial::pause(SILENCE_US / 1000 + 5);
        }
        trial.await_holder("alpha");
    });
}

#[test]
fn a_server_that_is_back_before_its_promises_end_has_the_vote_of_the_quorum_server() {
    let setup = Setup::pair().with_longest_promise("3s").with_services("promise = \"3s\"\n");
    trial::run(PROGRAM, setup, |trial| {
        trial.begin();
        trial.crash("alpha");
        trial.repair("alpha");
        trial.await_ready();
        trial.crash("beta");
        trial.await_holder("alpha");
        trial.expect_throughout(3_000, "it is heard", |trial| {
            trial.peer("alpha", trial::WITNESS)["state"] == "alive"
        });
    });
}
