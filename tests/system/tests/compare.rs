//! The comparison with keepalived as a user starts it: every scene has a figure, and nothing is
//! left.

use std::process::Stdio;

use lifesign_tests::needs;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::Value;

use crate::demo::{Place, await_that};

const CONTENDERS: [&str; 3] = ["keepalived", "lifesign-fast", "lifesign-standard"];

const SCENES: [&str; 6] = ["crash", "switchover", "split", "frozen", "restless", "paused"];

#[test]
fn each_scene_has_a_figure_and_lifesign_never_has_two_holders() {
    let version = needs::command("/usr/sbin/keepalived --version").output();
    assert!(version.unwrap().status.success());
    let place = Place::new("compare");
    let arguments = ["compare", "--rounds", "1", "--seconds", "2", "--json"];
    let output = place.command(&arguments).output().unwrap();
    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    let report: Value = serde_json::from_slice(&output.stdout).expect(&said);
    for contender in CONTENDERS {
        let is_one = |it: &&Value| it["contender"] == contender;
        let entries = report["scenes"].as_array().unwrap().iter().filter(is_one);
        let entries: Vec<&Value> = entries.collect();
        let scenes: Vec<&str> = entries.iter().filter_map(|it| it["scene"].as_str()).collect();
        assert_eq!(scenes, SCENES, "{contender}");
        for entry in entries {
            assert!(entry["median_outage_ms"].as_f64().unwrap() > 0.0, "{entry}");
            assert!(entry["moves"].is_u64(), "{entry}");
            let two_holders_ms = entry["two_holders_ms"].as_f64().unwrap();
            assert!(contender == "keepalived" || two_holders_ms == 0.0, "{entry}");
        }
        let costs = report["costs"].as_array().unwrap().iter().filter(is_one);
        let costs: Vec<&Value> = costs.collect();
        assert_eq!(costs.len(), 2, "{contender}: a holder and a standby");
        for cost in costs {
            assert!(cost["processor_percent"].as_f64().unwrap() > 0.0, "{cost}");
            assert!(cost["memory_mib"].as_f64().unwrap() > 0.0, "{cost}");
        }
    }
    let costs = report["costs"].as_array().unwrap().iter();
    let bare = costs.filter(|it| it["contender"] == "bare-exchange");
    assert_eq!(bare.filter(|it| it["frames_per_second"].as_f64() > Some(10.0)).count(), 2);
    await_that("no process is left", || place.processes() == 0);
    assert_eq!(place.entries(), 0);
}

#[test]
fn a_signal_ends_the_comparison_and_leaves_nothing() {
    for signal in [Signal::SIGINT, Signal::SIGKILL] {
        let place = Place::new("compare-signal");
        let mut command = place.command(&["compare", "--rounds", "1", "lifesign-fast"]);
        let mut child = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
        // The outer and the inner process, four first processes and three daemons.
        await_that("everything runs", || place.processes() >= 9);
        kill(Pid::from_raw(child.id().cast_signed()), signal).unwrap();
        child.wait().unwrap();
        await_that("no process is left", || place.processes() == 0);
        assert_eq!(place.entries(), 0);
    }
}
