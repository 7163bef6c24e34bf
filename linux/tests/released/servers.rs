//! A cluster goes on with the settings, keys and state of a release, and its programs, hooks and
//! control socket are as they were.

use std::collections::BTreeSet;
use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::UdpSocket;
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::process::Command;

use lifesign::demo::cluster::Cluster;
use lifesign::namespace::{self, Users};
use serde_json::Value;

use crate::cluster::{self, await_status};
use crate::kept::{
    self, BA488D9, D06D988, D77F294, FB7C311, Folder, PROGRAM, Release, TIMEOUT, answer,
    assert_kept, measured, wait_until,
};
use crate::web;

/// Waits until alpha says that somebody holds `www` and no file is being applied.
fn await_holder(cluster: &Cluster) -> Value {
    await_status(cluster, "alpha", |status| {
        let is_applying = status["apply"]["stage"].as_str().is_some_and(|stage| stage != "done");
        !is_applying && group(status, "www").is_some_and(|group| !group["holder"].is_null())
    })
}

fn group<'s>(status: &'s Value, name: &str) -> Option<&'s Value> {
    status["groups"].as_array()?.iter().find(|group| group["name"] == name)
}

/// Returns the first answer to `request` at the control socket of `name`.
fn asked(cluster: &Cluster, name: &str, request: &str) -> Value {
    let mut socket = UnixStream::connect(cluster.control(name)).unwrap();
    writeln!(socket, "{request}").unwrap();
    let mut line = String::new();
    BufReader::new(socket).read_line(&mut line).unwrap();
    serde_json::from_str(&line).unwrap()
}

/// Calls for which something has to go wrong.
const RARE: [&str; 10] = [
    "alert-over",
    "alert-raised",
    "group-stuck",
    "network-fail_standby",
    "network-join_standby",
    "network-network_down",
    "network-network_up",
    "network-swap_adapter",
    "peer-fenced",
    "peer-node_down",
];

/// Returns what a program found in its environment, and which call that was.
fn call(text: &str) -> (BTreeSet<&str>, BTreeSet<&str>) {
    let pairs = text.lines().filter_map(|line| line.split_once('='));
    let about = ["LIFESIGN_EVENT", "LIFESIGN_HOOK", "LIFESIGN_ACTION"];
    let about = pairs.clone().filter(|(name, _)| about.contains(name)).map(|(_, value)| value);
    (pairs.clone().map(|(name, _)| name).collect(), about.collect())
}

/// Demands that programs found each variable of then, and returns which calls there were not.
fn assert_environments(release: Release, folder: &Path) -> Vec<String> {
    let files = fs::read_dir(folder.join("calls")).unwrap().map(|entry| entry.unwrap().path());
    let now: Vec<String> = files.filter_map(|path| fs::read_to_string(path).ok()).collect();
    let mut missing = Vec::new();
    for entry in fs::read_dir(release.path("hooks")).unwrap() {
        let entry = entry.unwrap();
        let then = fs::read_to_string(entry.path()).unwrap();
        let (names, about) = call(&then);
        let alike: Vec<_> = now.iter().map(|now| call(now)).filter(|now| now.1 == about).collect();
        let is_whole = alike.iter().any(|(now, _)| now.is_superset(&names));
        assert!(is_whole || alike.is_empty(), "{about:?} has no longer all of {names:?}");
        if alike.is_empty() {
            missing.push(entry.file_name().into_string().unwrap());
        }
    }
    missing
}

/// Sends the requests of a transcript to `name`, and demands the responses of then.
fn assert_transcript(cluster: &Cluster, name: &str, transcript: &str) {
    let invalid = asked(cluster, name, "{}");
    let mut lines = transcript.lines().peekable();
    while let Some(line) = lines.next() {
        let Some(request) = line.strip_prefix("> ") else { continue };
        await_holder(cluster);
        let now = asked(cluster, name, request);
        let then: Value = serde_json::from_str(&lines.peek().unwrap()[2..]).unwrap();
        assert_eq!(now["answer"], then["answer"], "{request}: {now}");
        assert_ne!(now, invalid, "{request}");
        assert_kept(request, &then, &now);
    }
}

fn order(cluster: &Cluster, words: &[&str]) {
    let output = cluster.ask("alpha", words).unwrap();
    assert!(output.status.success(), "{words:?}: {output:?}\n{}", cluster.journal("alpha"));
}

/// Starts a cluster on the state of `release`, and moves `www` there and back, so that each of its
/// programs has been called.
fn resume(release: Release, folder: &Folder) -> Cluster {
    for state_dir in ["alpha", "beta", "."] {
        folder.copy(release, "state", state_dir);
    }
    let cluster = cluster::start(release, "servers.toml", folder);
    let status = await_holder(&cluster);
    assert!(group(&status, "www").unwrap()["token"].as_u64() > Some(3000), "{status}");
    assert_eq!(group(&status, "test").unwrap()["disabled"], true);
    for node in ["beta", "alpha"] {
        order(&cluster, &["move", "www", node]);
    }
    cluster
}

fn assert_sockets_and_programs(release: Release, cluster: &Cluster) {
    assert_transcript(cluster, "quorum", &release.text("answers/control-quorum.txt"));
    assert_transcript(cluster, "alpha", &release.text("answers/control.txt"));
    let missing = || assert_environments(release, cluster.directory());
    let is_complete = || missing().iter().all(|call| RARE.contains(&call.as_str()));
    wait_until(is_complete, || format!("never {:?}", missing()));
}

#[test]
fn servers_go_on_from_what_was_left() {
    let test = "servers::servers_go_on_from_what_was_left";
    if namespace::enter(test, Users::New).unwrap().is_none() {
        return;
    }
    let folder = Folder::new("servers");
    assert_sockets_and_programs(D77F294, &resume(D77F294, &folder));
}

#[test]
fn servers_go_on_from_agreed_settings() {
    let test = "servers::servers_go_on_from_agreed_settings";
    if namespace::enter(test, Users::New).unwrap().is_none() {
        return;
    }
    let folder = Folder::new("servers");
    assert_agreed(D06D988, &resume(D06D988, &folder), &folder);
}

#[test]
fn servers_go_on_from_marked_settings_and_floors() {
    let test = "servers::servers_go_on_from_marked_settings_and_floors";
    if namespace::enter(test, Users::New).unwrap().is_none() {
        return;
    }
    let folder = Folder::new("servers");
    let mut cluster = resume(FB7C311, &folder);
    assert_history(&cluster);
    assert_transcript(&cluster, "alpha", &FB7C311.text("answers/control-orders.txt"));
    assert_agreed(FB7C311, &cluster, &folder);
    assert_bindings(&mut cluster);
}

#[test]
fn servers_go_on_from_standby_mode_and_open_incidents() {
    let test = "servers::servers_go_on_from_standby_mode_and_open_incidents";
    if namespace::enter(test, Users::New).unwrap().is_none() {
        return;
    }
    let folder = Folder::new("servers");
    for state_dir in ["alpha", "beta", "."] {
        folder.copy(BA488D9, "state", state_dir);
    }
    let cluster = cluster::start(BA488D9, "servers.toml", &folder);
    let (then, now) = (BA488D9.json("answers/status-fenced.json"), await_holder(&cluster));
    assert_eq!((&now["settings"]["epoch"], &now["digest"]), (&1.into(), &then["digest"]));
    let standby = |status: &Value| Some(group(&status["evidence"], "read")?["standby"].clone());
    await_status(&cluster, "alpha", |status| standby(status) == standby(&then));
    assert!(!cluster.journal("alpha").contains("alpha.incidents"), "{}", cluster.journal("alpha"));

    wait_until(|| folder.0.join("calls/replica-follow").exists(), || cluster.journal("beta"));
    order(&cluster, &["apply", &folder.0.join("servers.toml").to_string_lossy()]);
    order(&cluster, &["restart", "www/proxy"]);
    let is_ready =
        |status: &Value| group(status, "www").is_some_and(|www| www["readiness"]["ready"] == true);
    await_status(&cluster, "alpha", is_ready);
    order(&cluster, &["move", "www", "alpha"]);
    let rehearsal = cluster.ask("alpha", &["rehearse", "--json"]).unwrap().stdout;
    let rehearsal = serde_json::from_slice(&rehearsal).unwrap();
    assert_kept("rehearse", &BA488D9.json("answers/rehearse.json"), &rehearsal);
    assert_kept("summary", &then["summary"], &cluster.status("alpha").unwrap()["summary"]);
    web::assert_served(BA488D9, &cluster, &folder);
    assert_transcript(&cluster, "alpha", &BA488D9.text("answers/control-orders.txt"));
    assert_sockets_and_programs(BA488D9, &cluster);
}

/// Demands that alpha still knows who has held the groups.
fn assert_history(cluster: &Cluster) {
    let then = FB7C311.json("state/alpha.history");
    let now = asked(cluster, "alpha", r#"{"version":1,"command":"status","since":0}"#);
    let now = now["overview"]["history"]["entries"].as_array().unwrap();
    // Of what is older than 30 days, only the last entry of each group stays.
    for entry in then["entries"].as_array().unwrap() {
        let is_kept = |now: &Value| {
            now["group"] == entry["group"] && now["at_ms"].as_u64() <= then["until_ms"].as_u64()
        };
        assert!(now.iter().any(is_kept), "{entry} is not in {now:?}");
    }
}

/// Demands that frames name witnesses and services by the digests of then. Nodes that differ in
/// these refuse each other.
fn assert_bindings(cluster: &mut Cluster) {
    /// A heartbeat of 100 ms and a dead time of 2 s, behind which the bindings stand.
    const TIMING: [u8; 6] = [0xa0, 0x8d, 0x06, 0x80, 0x89, 0x7a];
    let bindings = |frame: &[u8]| {
        frame.windows(TIMING.len() + 8).find(|it| it.starts_with(&TIMING)).map(<[u8]>::to_vec)
    };
    let frames = FB7C311.text("frames/heartbeats.txt");
    let then = frames.lines().find_map(|line| bindings(&kept::bytes(line))).unwrap();
    cluster.stop("quorum", TIMEOUT).unwrap();
    let quorum = cluster.lab_mut().machine("quorum");
    let socket = quorum.within(|| UdpSocket::bind("10.77.0.9:6940")).unwrap();
    socket.set_read_timeout(Some(TIMEOUT)).unwrap();
    let mut frame = [0; 1024];
    let now = (0..200).find_map(|_| {
        let len = socket.recv(&mut frame).unwrap();
        bindings(&frame[..len])
    });
    assert_eq!(now, Some(then));
}

fn assert_agreed(release: Release, cluster: &Cluster, folder: &Folder) {
    let then = release.json("answers/status-reset.json");
    for name in ["alpha", "beta"] {
        let now = cluster.status(name).unwrap();
        assert_eq!((&now["settings"]["epoch"], &now["digest"]), (&1.into(), &then["digest"]));
        assert_kept("summary", &then["summary"], &now["summary"]);
        assert!(now["summary"].is_object(), "{now}");
    }
    // Each command of the replica is called.
    wait_until(|| folder.0.join("calls/replica-follow").exists(), || cluster.journal("beta"));
    order(cluster, &["disable", "cache"]);
    wait_until(|| folder.0.join("calls/replica-stop").exists(), || cluster.journal("alpha"));
    order(cluster, &["enable", "cache"]);
    order(cluster, &["apply", &folder.0.join("servers.toml").to_string_lossy()]);
    web::assert_served(release, cluster, folder);
    assert_sockets_and_programs(release, cluster);
}

#[test]
fn drill_and_advice_answer_with_every_field() {
    let test = "servers::drill_and_advice_answer_with_every_field";
    if namespace::enter(test, Users::New).unwrap().is_none() {
        return;
    }
    let folder = Folder::new("drill");
    let mut cluster = cluster::start(D06D988, "steady.toml", &folder);
    await_status(&cluster, "alpha", |status| status["summary"]["verdict"] == "GOOD");
    let control = cluster.control("alpha");
    let mut drill = Command::new(PROGRAM);
    drill.args(["drill", "www", "--json", "--control"]).arg(&control);
    let now = measured(&cluster.lab_mut().machine("alpha").within(|| drill.output()).unwrap());
    assert!(now["moves"][0].is_object(), "{now}");
    let advice = answer(&["advise", "--json", "--control", &control.to_string_lossy()]);
    for release in [D06D988, FB7C311] {
        assert_kept("drill", &release.json("answers/drill.json"), &now);
        assert_kept("advise", &release.json("answers/advise.json"), &advice);
    }
}
