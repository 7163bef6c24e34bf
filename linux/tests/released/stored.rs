//! Settings, keys and the `state_dir` of releases open whole.

use std::fs;
use std::path::Path;

use lifesign::decree::Keep;
use lifesign::reservation::Reservation;
use lifesign::settings::key::KeyFile;
use lifesign::settings::safety;
use lifesign::settings::witness::WitnessSettings;
use lifesign::state::agreed::AgreedFile;
use lifesign::state::promises::LongestPromise;
use lifesign::watchdog::note::{self, Note};
use lifesign_control::incident::Incident;
use lifesign_control::notice::Kind;
use lifesign_core::decree::{Decree, Maintenance, Stamp};
use lifesign_core::group::{GroupId, GroupSet, Token};
use lifesign_core::node::{ClusterId, NodeId};
use lifesign_core::time::{Duration, Instant};
use serde_json::Value;

use crate::kept::{
    ANSWERING, BA488D9, D06D988, D77F294, FB7C311, Folder, RECORDING_2, RELEASES, Release, answer,
    assert_encoded_alike, assert_kept, lifesign,
};

/// Nodes of a cluster refuse each other unless they have the same digest, also where some of them
/// are newer.
#[test]
fn settings_mean_what_they_meant() {
    for (release, name, digest) in [
        (D77F294, "servers", 0x743f_0aa7),
        (D77F294, "serial", 0xf3be_eb8d),
        (D77F294, "services", 0x14e5_c994),
        (D06D988, "servers", 0xe9fd_b378),
        (D06D988, "serial", 0xf3be_eb8d),
        (D06D988, "services", 0x14e5_c994),
        (D06D988, "steady", 0x57c3_d646),
    ] {
        let settings = release.settings(name);
        assert_eq!(settings.digest(), digest, "{release:?} {name}:\n{}", settings.agreement());
    }
    for release in [FB7C311, BA488D9] {
        for name in release.files("settings", "").iter().filter(|name| *name != "quorum.toml") {
            let then = release.json(&format!("answers/check-{}", name.replace(".toml", ".json")));
            assert_eq!(then["digest"], release.digest(&format!("settings/{name}")), "{name}");
        }
    }
    assert_eq!(safety::cluster_id("web"), ClusterId(0xbd8c_22cc));
    for release in ANSWERING {
        let quorum = WitnessSettings::load(&release.path("settings/quorum.toml")).unwrap();
        assert_eq!((quorum.listen.len(), quorum.clusters.len()), (1, 1));
    }
}

#[test]
fn checks_answer_with_every_field() {
    for release in ANSWERING {
        for name in release.files("settings", "") {
            let file = release.path(&format!("settings/{name}"));
            let now = answer(&["check", "--json", &file.to_string_lossy()]);
            let name = name.trim_end_matches(".toml");
            assert_kept(name, &release.json(&format!("answers/check-{name}.json")), &now);
        }
        let file = release.path("settings/services.toml");
        let now = answer(&["explain", "layers", "--json", &file.to_string_lossy()]);
        assert_kept("layers", &release.json("answers/layers-services.json"), &now);
    }
}

/// Returns the lines of a key file without its comments.
fn lines(text: &str) -> Vec<&str> {
    text.lines().filter(|line| !line.starts_with('#')).collect()
}

#[test]
fn a_witness_gets_the_keys_that_it_got() {
    let folder = Folder::new("derived");
    let pairs = [("key", "witness"), ("encrypting", "witness-encrypting"), ("serial", "dongle")];
    for (name, derived) in pairs {
        let from = folder.copy(FB7C311, &format!("keys/{name}"), name);
        let to = folder.0.join(derived);
        let (input, output) = (from.to_string_lossy(), to.to_string_lossy());
        let said = lifesign(&["keygen", "--for-witness", "1", "--output", &output, &input]);
        assert!(said.status.success(), "{}", String::from_utf8_lossy(&said.stderr));
        let now = fs::read_to_string(&to).unwrap();
        assert_eq!(lines(&now), lines(&FB7C311.text(&format!("keys/{derived}"))));
    }
}

#[test]
fn key_files_are_read_and_rotated() {
    for release in RELEASES {
        let own = if release == FB7C311 { "serial" } else { "dongle" };
        let files = [("key", 1, vec![1]), ("rotating", 2, vec![1, 2]), (own, 1, vec![1])];
        let encrypting = (release != D77F294).then(|| ("encrypting", 3, vec![1, 2, 3]));
        for (name, sign, ids) in files.into_iter().chain(encrypting) {
            let text = release.text(&format!("keys/{name}"));
            let file = KeyFile::parse(Path::new(name), &text).unwrap();
            assert_eq!((file.sign, file.ids().collect::<Vec<_>>()), (sign, ids));
            assert_eq!(lines(&file.text()), lines(&text));
        }
        let folder = Folder::new("keys");
        let file = folder.copy(release, "keys/rotating", "key");
        let said = lifesign(&["keygen", "--remove", "1", &file.to_string_lossy()]);
        assert!(said.status.success(), "{}", String::from_utf8_lossy(&said.stderr));
        let rest = KeyFile::load(&file).unwrap();
        assert_eq!(rest.ids().collect::<Vec<_>>(), [2]);
    }
}

#[test]
fn a_state_dir_opens_whole() {
    let boot = "6f1c2a90-5b1e-4c60-9d11-0a1b2c3d4e5f";
    for (release, number, boot, until) in [
        (D77F294, 10, boot, 9_403_000_568),
        (D06D988, 19, boot, 7_623_724_609),
        (FB7C311, 17, "77939ed3-a6f1-4614-9630-d4bb05e6a6d7", 8_570_801_108),
    ] {
        let folder = Folder::new("state");
        let state = folder.copy(release, "state", "lib");
        let tokens = |name: &str| Reservation::new(&state, name).load().unwrap();
        assert_eq!((tokens("alpha"), tokens("witness-web")), (Token(3000), Token(3001)));
        let keep = Keep::new(&state, "alpha", boot);
        let known = keep.load(&release.settings("servers")).unwrap();
        let only = |number| GroupSet::EMPTY.with(GroupId::new(number).unwrap());
        let decree = Decree {
            stamp: Stamp { number, by: NodeId::new(0).unwrap() },
            disabled: only(4),
            maintenance: Some(Maintenance { groups: only(3), until: Instant::from_micros(until) }),
            moving: None,
        };
        assert_eq!((known.decree, known.unknown), (Some(decree), Vec::new()));
        let bite = Note::load(&note::path(&state, "alpha")).unwrap();
        assert_eq!((bite.count, bite.why.as_str()), (1, "db did not stop in time"));
    }
}

#[test]
fn agreed_settings_and_promises_are_read_whole() {
    expect_agreed(D06D988, 0xe9fd_b378);
    expect_agreed(FB7C311, 0xec03_0237);
}

fn expect_agreed(release: Release, digest: u32) {
    let folder = Folder::new("agreed");
    let state = folder.copy(release, "state", "lib");
    let source = release.text("settings/servers.toml");
    for (name, source) in [("alpha", Some(&source)), ("witness-web", None)] {
        let file = AgreedFile::new(&state, name);
        let agreed = file.load().unwrap().unwrap();
        let version = agreed.record.version;
        assert_eq!((version.epoch, u32::from_le_bytes(version.digest)), (1, digest));
        assert_eq!(agreed.texts.first().map(|text| &text.source), source);
        let written = String::from_utf8(file.file(&agreed).1).unwrap();
        assert_eq!(written, release.text(&format!("state/{name}.settings")));
        let promise = LongestPromise::open(&state, name, Token(0), Duration::ZERO).unwrap();
        assert_eq!(promise.earlier(), Duration::from_millis(10_000));
    }
}

#[test]
fn open_incidents_are_read_whole() {
    let file = fs::read(BA488D9.path("state/alpha.incidents")).unwrap();
    let bytes = file.strip_prefix(b"lifesign incidents, version 1\n").unwrap();
    assert_encoded_alike::<Vec<Incident>>(bytes);
    let incidents: Vec<Incident> = postcard::from_bytes(bytes).unwrap();
    let kinds: Vec<_> = incidents.iter().map(|incident| incident.kind).collect();
    assert_eq!(kinds, [Kind::Alert, Kind::Alert, Kind::Peer, Kind::Alert]);
    assert_eq!(incidents[2].subject, "beta");
}

#[test]
fn a_recording_is_decided_alike() {
    for release in ANSWERING.into_iter().chain([RECORDING_2]) {
        expect_decided_alike(release, "state", "replay");
    }
    expect_decided_alike(BA488D9, "pair", "replay-pair");
}

fn expect_decided_alike(release: Release, state: &str, answer: &str) {
    let recording = release.path(&format!("{state}/alpha.record"));
    let said = lifesign(&["replay", "--json", &recording.to_string_lossy()]);
    let (out, err) = (String::from_utf8(said.stdout).unwrap(), said.stderr);
    assert!(said.status.success(), "{out}{}", String::from_utf8_lossy(&err));
    let now: Vec<Value> = out.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let then = release.text(&format!("answers/{answer}.json"));
    for line in then.lines() {
        let then: Value = serde_json::from_str(line).unwrap();
        let same = |now: &&Value| {
            ["at_us", "event", "decisions", "frames"].iter().all(|name| now[name] == then[name])
        };
        let same = now.iter().find(same).unwrap_or_else(|| panic!("nothing is decided as {line}"));
        assert_kept("replay", &then, same);
    }
}
