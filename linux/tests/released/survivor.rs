//! A node whose peer stays away serves only by what a release has stored: a recovery, or the
//! records and floors of a quorum disk or a dongle.

use std::fs::File;
use std::os::unix::fs::{FileExt, symlink};
use std::path::Path;
use std::process::Command;

use lifesign::demo::cluster::Cluster;
use lifesign::namespace::{self, Users};
use serde_json::Value;

use crate::cluster::{self, await_status};
use crate::kept::{self, BA488D9, FB7C311, Folder, PROGRAM, wait_until};

/// Starts alpha with the settings `file`. It has to take `group` under a new token, with the
/// configuration that was active in the status `then`.
fn assert_serves(cluster: &mut Cluster, file: &str, group: &str, then: &str) {
    let then = FB7C311.json(&format!("answers/status-{then}.json"));
    let settings = cluster::settings(FB7C311, file, cluster.directory());
    let settings = cluster.write(file, &settings).unwrap();
    cluster.start_node("alpha", &settings).unwrap();
    let token = |status: &Value| {
        let found = status["groups"].as_array()?.iter().find(|it| it["name"] == group)?;
        found["token"].as_u64().filter(|_| found["holder"] == "alpha")
    };
    let now = await_status(cluster, "alpha", |status| token(status).is_some());
    assert!(token(&now) > token(&then), "{now}");
    assert_eq!(now["digest"], then["digest"]);
    assert_eq!(now["settings"]["epoch"], then["settings"]["epoch"]);
}

fn await_promotion(cluster: &Cluster) {
    let call = cluster.directory().join("calls/replica-promote");
    wait_until(|| call.exists(), || cluster.journal("alpha"));
}

#[test]
fn a_recovered_node_serves_alone() {
    let test = "survivor::a_recovered_node_serves_alone";
    if namespace::enter(test, Users::New).unwrap().is_none() {
        return;
    }
    let folder = Folder::new("recovered");
    folder.copy(FB7C311, "recovered", "alpha");
    folder.copy(FB7C311, "keys/key", "key");
    let mut cluster = cluster::machines(&folder);
    assert_serves(&mut cluster, "steady.toml", "www", "recovered");
}

#[test]
fn a_quorum_disk_keeps_its_vote_and_its_floors() {
    const BLOCK_LEN: u64 = 4096;
    let test = "survivor::a_quorum_disk_keeps_its_vote_and_its_floors";
    if namespace::enter(test, Users::New).unwrap().is_none() {
        return;
    }
    let folder = Folder::new("disk");
    folder.copy(FB7C311, "disk/state", "alpha");
    folder.copy(FB7C311, "keys/key", "key");
    // The usual place for temporary files may have no direct I/O.
    let storage = Folder::within(Path::new(env!("CARGO_TARGET_TMPDIR")), "image");
    let image = storage.0.join("disk");
    let disk = File::create(&image).unwrap();
    disk.set_len(1 << 20).unwrap();
    for line in FB7C311.text("disk/blocks.txt").lines() {
        let (block, digits) = line.split_once(' ').unwrap();
        let offset = block.parse::<u64>().unwrap() * BLOCK_LEN;
        disk.write_all_at(&kept::bytes(digits), offset).unwrap();
    }
    symlink(&image, folder.0.join("disk")).unwrap();
    let mut cluster = cluster::machines(&folder);
    assert_serves(&mut cluster, "disk.toml", "cache", "disk");
    await_promotion(&cluster);
}

#[test]
fn a_dongle_keeps_its_vote_and_its_floors() {
    let test = "survivor::a_dongle_keeps_its_vote_and_its_floors";
    if namespace::enter(test, Users::New).unwrap().is_none() {
        return;
    }
    let folder = Folder::new("floors");
    folder.copy(FB7C311, "dongle/state", "alpha");
    folder.copy(FB7C311, "keys/serial", "key");
    let (flash, ports) = (folder.copy(FB7C311, "dongle/flash", "flash"), folder.0.join("dongle"));
    let mut cluster = cluster::machines(&folder);
    let mut emulation = Command::new(PROGRAM);
    emulation.args(["dongle", "emulate", "--state"]).arg(flash).arg("--dir").arg(&ports);
    cluster.start("quorum", emulation).unwrap();
    wait_until(|| ports.join("port1").exists(), || cluster.journal("quorum"));
    assert_serves(&mut cluster, "serial.toml", "cache", "dongle");
    await_promotion(&cluster);
}

#[test]
fn a_node_of_a_fenced_pair_serves_alone_once_the_operator_confirms() {
    let test = "survivor::a_node_of_a_fenced_pair_serves_alone_once_the_operator_confirms";
    if namespace::enter(test, Users::New).unwrap().is_none() {
        return;
    }
    let folder = Folder::new("pair");
    folder.copy(BA488D9, "pair", "alpha");
    folder.copy(BA488D9, "keys/key", "key");
    let mut cluster = cluster::machines(&folder);
    let settings = cluster.write("pair.toml", &BA488D9.text("settings/pair.toml")).unwrap();
    cluster.start_node("alpha", &settings).unwrap();
    await_status(&cluster, "alpha", |status| status["fencing"][0].is_object());
    let confirmed = cluster.ask("alpha", &["fence", "confirm", "--yes", "beta"]).unwrap();
    assert!(confirmed.status.success(), "{confirmed:?}");
    let now = await_status(&cluster, "alpha", |status| status["groups"][0]["holder"] == "alpha");
    let then = BA488D9.json("answers/status-pair.json");
    assert!(now["groups"][0]["token"].as_u64() > then["groups"][0]["token"].as_u64(), "{now}");
    assert_eq!(now["digest"], then["digest"]);
}
