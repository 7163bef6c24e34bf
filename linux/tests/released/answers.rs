//! Scripts, hooks and programs at the control socket of then find what they look for.

use std::collections::BTreeMap;
use std::process::Command;

use lifesign::control::{Request, Response};
use lifesign::notice::{Kind, Notice};
use lifesign::report::Report;
use lifesign::report::witness::WitnessReport;
use lifesign_test_runner::needs;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::kept::{
    BA488D9, D06D988, D77F294, FB7C311, PROGRAM, RELEASES, Release, WEB_PROGRAM, assert_kept,
    lifesign, measured,
};

/// Reads `then` as a program of now does and writes it again: nothing may be lost or changed.
fn assert_same<T: Serialize + DeserializeOwned>(then: &str) {
    let read: T = serde_json::from_str(then).unwrap_or_else(|error| panic!("{error}: {then}"));
    let (then, now): (Value, _) =
        (serde_json::from_str(then).unwrap(), serde_json::to_value(read).unwrap());
    assert_kept("written again", &then, &now);
    assert!(contains(&now, &then), "{now}\nis not\n{then}");
}

/// Returns whether `then` is in `now`, which may have more fields.
fn contains(now: &Value, then: &Value) -> bool {
    match (now, then) {
        (Value::Object(now), Value::Object(then)) => {
            then.iter().all(|(name, then)| now.get(name).is_some_and(|now| contains(now, then)))
        }
        (Value::Array(now), Value::Array(then)) => {
            now.len() == then.len() && now.iter().zip(then).all(|(now, then)| contains(now, then))
        }
        _ => now == then,
    }
}

#[test]
fn what_was_said_at_control_sockets_is_understood() {
    for release in RELEASES {
        for file in ["control", "control-quorum"] {
            for line in release.text(&format!("answers/{file}.txt")).lines() {
                match line.split_at(2) {
                    ("> ", request) => assert_same::<Request>(request),
                    (_, response) => assert_answered(response),
                }
            }
        }
        for event in release.text("answers/watch.json").lines() {
            assert_answered(event);
        }
    }
}

/// Reads an answer; its version is beside what is answered.
fn assert_answered(then: &str) {
    let answer = then.strip_prefix("{\"version\":1,").unwrap();
    let mut answer: Value = format!("{{{answer}").parse().unwrap();
    // The daemon adds this to a response; `servers` looks for it there.
    answer.as_object_mut().unwrap().remove("overview");
    assert_same::<Response>(&answer.to_string());
}

#[test]
fn reports_are_read_whole() {
    for release in RELEASES {
        for name in release.files("answers", "status-") {
            let mut then = release.json(&format!("answers/{name}"));
            // The command adds these to a report; `servers` looks for them there.
            then.as_object_mut().unwrap().remove("summary");
            then.as_object_mut().unwrap().remove("overview");
            let then = then.to_string();
            if name == "status-quorum.json" {
                assert_same::<WitnessReport>(&then);
            } else {
                assert_same::<Report>(&then);
            }
        }
    }
}

/// The public types lack the newer fields, so these are the types by which the commands read.
#[test]
fn the_commands_read_all_that_the_last_release_says() {
    let files = ["control.txt", "control-orders.txt", "control-quorum.txt", "watch.json"];
    let said = files.map(|name| BA488D9.text(&format!("answers/{name}"))).concat();
    for line in said.lines().filter(|line| !line.starts_with("> ")) {
        let answer = line.trim_start_matches("< ").replacen("\"version\":1,", "", 1);
        assert_same::<lifesign_control::protocol::Response>(&answer);
    }
    for name in BA488D9.files("answers", "status-") {
        let mut then = BA488D9.json(&format!("answers/{name}"));
        then.as_object_mut().unwrap().retain(|field, _| field != "summary" && field != "overview");
        if name == "status-quorum.json" {
            assert_same::<lifesign_control::report::witness::WitnessReport>(&then.to_string());
        } else {
            assert_same::<lifesign_control::report::Status>(&then.to_string());
        }
    }
}

#[test]
fn the_demonstration_answers_with_every_field() {
    needs::user_namespaces();
    let now = measured(&lifesign(&["demo", "--json", "--scene", "udp-service"]));
    assert_eq!(now[0]["two_holders_ms"], 0.0, "{now}");
    assert!(now[0]["outage_ms"].is_number(), "{now}");
    for release in RELEASES {
        let then = release.json("answers/demo.json");
        let scene = |scene: &&Value| scene["scene"] == "udp-service";
        assert_kept("demo", then.as_array().unwrap().iter().find(scene).unwrap(), &now[0]);
    }
}

/// What stands in a file of `NAME=VALUE` lines.
fn variables(release: Release, file: &str) -> BTreeMap<String, String> {
    let text = release.text(&format!("hooks/{file}"));
    let pair = |line: &str| line.split_once('=').map(|(name, value)| (name.into(), value.into()));
    text.lines().filter_map(pair).collect()
}

#[test]
fn hooks_find_every_variable() {
    for release in RELEASES {
        assert_variables(release, "alert", Kind::Alert);
        assert_variables(release, "group", Kind::Group);
        assert_variables(release, "network", Kind::Network);
        assert_variables(release, "peer", Kind::Peer);
    }
    assert_variables(BA488D9, "network", Kind::Network);
}

fn assert_variables(release: Release, event: &str, kind: Kind) {
    for file in release.files("hooks", event) {
        let then = variables(release, &file);
        let of = |name: &str| then.get(&format!("LIFESIGN_{name}")).cloned().unwrap_or_default();
        let notice = Notice {
            kind,
            subject: of(&event.to_uppercase()),
            hook: of("HOOK").leak(),
            adapter: of("ADAPTER"),
            state: of("STATE"),
            text: of("TEXT"),
            reason: of("REASON"),
            token: of("TOKEN").parse().ok(),
            node: of("NODE"),
            cluster: of("CLUSTER"),
            time: of("TIME"),
            sequence: of("SEQUENCE").parse().unwrap(),
            merged: of("MERGED").parse().unwrap(),
        };
        let now: BTreeMap<String, String> = notice.environment().into_iter().collect();
        for (name, value) in &then {
            if name == "LIFESIGN_KEY" {
                // It is a hash of something that the hook is not told.
                assert_eq!(now.get(name).map(String::len), Some(value.len()), "{file}");
            } else {
                assert_eq!(now.get(name), Some(value), "{file}: {name}");
            }
        }
    }
}

/// Help is asked for last: what stands before it must have been understood by then.
#[test]
fn every_command_takes_every_flag() {
    for (release, count) in [(D77F294, 32), (D06D988, 41), (FB7C311, 55), (BA488D9, 4)] {
        let commands = release.text("commands.txt");
        for line in commands.lines() {
            let (program, words) = match line.split_once(' ') {
                Some(("lifesign-web", words)) => (WEB_PROGRAM, words),
                Some(("lifesign-http", words)) => (env!("CARGO_BIN_EXE_lifesign-http"), words),
                _ => (PROGRAM, line),
            };
            let said = Command::new(program).args(words.split(' ')).arg("--help").output().unwrap();
            assert!(said.status.success(), "{line}:\n{}", String::from_utf8_lossy(&said.stderr));
            assert!(String::from_utf8_lossy(&said.stdout).contains("Usage: "), "{line}");
        }
        assert_eq!(commands.lines().count(), count);
    }
}
