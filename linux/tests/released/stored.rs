//! Settings, keys and the `state_dir` of the first release open whole.

use std::path::Path;

use lifesign::decree::Keep;
use lifesign::reservation::Reservation;
use lifesign::settings::key::KeyFile;
use lifesign::settings::witness::WitnessSettings;
use lifesign::settings::{Settings, safety};
use lifesign::watchdog::note::{self, Note};
use lifesign_core::decree::{Decree, Maintenance, Stamp};
use lifesign_core::group::{GroupId, GroupSet, Token};
use lifesign_core::node::{ClusterId, NodeId};
use lifesign_core::time::Instant;
use serde_json::Value;

use crate::kept::{self, Folder, answer, assert_kept, lifesign};

fn settings(name: &str) -> Settings {
    Settings::load(&kept::path(&format!("settings/{name}.toml"))).unwrap()
}

/// Nodes of a cluster refuse each other unless they have the same digest, also where some of them
/// are newer.
#[test]
fn settings_mean_what_they_meant() {
    for (name, digest) in
        [("servers", 0x743f_0aa7), ("serial", 0xf3be_eb8d), ("services", 0x14e5_c994)]
    {
        assert_eq!(settings(name).digest(), digest, "{name}:\n{}", settings(name).agreement());
    }
    assert_eq!(safety::cluster_id("web"), ClusterId(0xbd8c_22cc));
    let quorum = WitnessSettings::load(&kept::path("settings/quorum.toml")).unwrap();
    assert_eq!((quorum.listen.len(), quorum.clusters.len()), (1, 1));
}

#[test]
fn checks_answer_with_every_field() {
    for name in ["servers", "serial", "services", "quorum"] {
        let file = kept::path(&format!("settings/{name}.toml"));
        let now = answer(&["check", "--json", &file.to_string_lossy()]);
        assert_kept(name, &kept::json(&format!("answers/check-{name}.json")), &now);
    }
    let file = kept::path("settings/services.toml");
    let now = answer(&["explain", "layers", "--json", &file.to_string_lossy()]);
    assert_kept("layers", &kept::json("answers/layers-services.json"), &now);
}

#[test]
fn key_files_are_read_and_rotated() {
    for (name, sign, ids) in
        [("key", 1, vec![1]), ("rotating", 2, vec![1, 2]), ("dongle", 1, vec![1])]
    {
        let text = kept::text(&format!("keys/{name}"));
        let file = KeyFile::parse(Path::new(name), &text).unwrap();
        assert_eq!((file.sign, file.ids().collect::<Vec<_>>()), (sign, ids));
        let lines = |text: &str| -> Vec<String> {
            text.lines().filter(|line| !line.starts_with('#')).map(str::to_owned).collect()
        };
        assert_eq!(lines(&file.text()), lines(&text));
    }
    let folder = Folder::new("keys");
    let file = folder.copy("keys/rotating", "key");
    let said = lifesign(&["keygen", "--remove", "1", &file.to_string_lossy()]);
    assert!(said.status.success(), "{}", String::from_utf8_lossy(&said.stderr));
    let rest = KeyFile::load(&file).unwrap();
    assert_eq!(rest.ids().collect::<Vec<_>>(), [2]);
}

#[test]
fn a_state_dir_opens_whole() {
    let folder = Folder::new("state");
    let state = folder.copy("state", "lib");
    let tokens = |name: &str| Reservation::new(&state, name).load().unwrap();
    assert_eq!((tokens("alpha"), tokens("witness-web")), (Token(3000), Token(3001)));
    let keep = Keep::new(&state, "alpha", "6f1c2a90-5b1e-4c60-9d11-0a1b2c3d4e5f");
    let known = keep.load(&settings("servers")).unwrap();
    let only = |number| GroupSet::EMPTY.with(GroupId::new(number).unwrap());
    let decree = Decree {
        stamp: Stamp { number: 10, by: NodeId::new(0).unwrap() },
        disabled: only(4),
        maintenance: Some(Maintenance {
            groups: only(3),
            until: Instant::from_micros(9_403_000_568),
        }),
        moving: None,
    };
    assert_eq!((known.decree, known.unknown), (Some(decree), Vec::new()));
    let bite = Note::load(&note::path(&state, "alpha")).unwrap();
    assert_eq!((bite.count, bite.why.as_str()), (1, "db did not stop in time"));
}

#[test]
fn a_recording_is_decided_alike() {
    expect_decided_alike("d77f294");
    expect_decided_alike("5d38804");
}

fn expect_decided_alike(release: &str) {
    let recording = kept::path_of(release, "state/alpha.record");
    let said = lifesign(&["replay", "--json", &recording.to_string_lossy()]);
    let (out, err) = (String::from_utf8(said.stdout).unwrap(), said.stderr);
    assert!(said.status.success(), "{out}{}", String::from_utf8_lossy(&err));
    let now: Vec<Value> = out.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let then = std::fs::read_to_string(kept::path_of(release, "answers/replay.json")).unwrap();
    for line in then.lines() {
        let then: Value = serde_json::from_str(line).unwrap();
        let same = |now: &&Value| {
            ["at_us", "event", "decisions", "frames"].iter().all(|name| now[name] == then[name])
        };
        let same = now.iter().find(same).unwrap_or_else(|| panic!("nothing is decided as {line}"));
        assert_kept("replay", &then, same);
    }
}
