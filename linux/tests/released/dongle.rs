//! A dongle that a release has set up goes on, and is asked as it was.

use std::fs::{self, File};
use std::process::Command;

use lifesign::settings::safety::cluster_id;
use lifesign::state::tested_lines::TestedLines;
use lifesign_core::auth::{Keyring, TAG_LEN};
use lifesign_core::dongle::{self, Extension, MAX_MESSAGE_LEN, PURPOSE, Reply, Request, Signed};
use lifesign_core::frame::{self, Body, Frame, LinkClass, attachment};
use lifesign_core::node::MemberName;
use lifesign_core::stream::{Deframer, MAX_LINE_LEN};
use lifesign_node::replication::Report;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::kept::{
    self, D06D988, D77F294, FB7C311, Folder, PROGRAM, RELEASES, Running, answer, assert_kept,
    lifesign, measured, wait_until,
};

#[test]
fn its_flash_opens_and_it_answers_with_every_field() {
    for release in RELEASES {
        let folder = Folder::new("dongle");
        let flash = folder.copy(release, "dongle/flash", "flash");
        let mut command = Command::new(PROGRAM);
        command
            .args(["dongle", "emulate", "--json", "--state"])
            .arg(flash)
            .arg("--dir")
            .arg(&folder.0);
        let said = folder.0.join("said");
        let _emulation = Running(command.stdout(File::create(&said).unwrap()).spawn().unwrap());
        let port = folder.0.join("port1");
        wait_until(|| port.exists(), || "the emulation has no port".to_owned());
        let (port, settings) = (port.to_string_lossy(), release.path("settings/serial.toml"));
        let settings = settings.to_string_lossy();
        let asked = |what: &str, more: &[&str]| {
            let words =
                [&["dongle", what, "--json", "--settings", &settings, &port], more].concat();
            let now = if what == "test" { measured(&lifesign(&words)) } else { answer(&words) };
            assert_kept(what, &release.json(&format!("answers/dongle-{what}.json")), &now);
            now
        };
        let info = asked("info", &[]);
        let expected = [("cluster", "wire"), ("witness", "dongle"), ("lock", "locked")];
        assert!(expected.iter().all(|(name, value)| info[name] == *value), "{info}");
        assert_eq!((&info["starts"], &info["ports"][1]["resets"]), (&2.into(), &"beta".into()));
        asked("log", &[]);
        asked("test", &["--seconds", "1"]);
        let said = fs::read_to_string(said).unwrap();
        let now: Value = serde_json::from_str(said.lines().next().unwrap()).unwrap();
        for then in release.text("answers/dongle-emulate.json").lines() {
            assert_kept("emulate", &serde_json::from_str(then).unwrap(), &now);
        }
    }
}

/// Returns the message in the bytes of a line.
fn unframed(digits: &str) -> Vec<u8> {
    let mut deframer = Deframer::<MAX_LINE_LEN>::new();
    let whole = kept::bytes(digits)
        .into_iter()
        .find_map(|byte| deframer.push(byte).map(|message| message.unwrap().to_vec()));
    whole.unwrap()
}

#[test]
fn messages_on_its_lines_say_what_they_said() {
    for release in [D77F294, D06D988] {
        let keys = release.keyring("dongle", "wire");
        let control = keys.derive(PURPOSE);
        let open = Some(&control);
        for line in release.text("dongle/messages.txt").lines() {
            let [kind, digits, then] = line.splitn(3, ' ').collect::<Vec<_>>()[..] else {
                panic!("{line}");
            };
            let message = unframed(digits);
            let now = match kind {
                "request" => {
                    serde_json::to_value(dongle::decode::<Request>(&message, open).unwrap().0)
                }
                "reply" => serde_json::to_value(dongle::decode::<Reply>(&message, open).unwrap().0),
                _ => {
                    let (header, body): (_, Body) =
                        frame::decode(&message, cluster_id("wire"), &keys).unwrap();
                    assert_eq!(header.class, LinkClass::Serial);
                    serde_json::to_value(body)
                }
            };
            assert_eq!(now.unwrap(), serde_json::from_str::<Value>(then).unwrap(), "{line}");
        }
    }
}

/// Demands that `message` is a `T`, which is written as it was.
fn assert_written_alike<T: Serialize + DeserializeOwned>(message: &[u8], control: &Keyring) {
    let (read, signed) = dongle::decode::<T>(message, Some(control)).unwrap();
    let mut buffer = [0; MAX_MESSAGE_LEN];
    let len = match signed {
        Signed::Yes => dongle::encode_signed(&read, control, &mut buffer),
        Signed::No => dongle::encode(&read, &mut buffer),
    };
    assert_eq!(&buffer[..len.unwrap()], message);
}

#[test]
fn messages_under_a_derived_key_are_read_and_written_alike() {
    let keys = FB7C311.keyring("dongle", "wire");
    let control = keys.derive(PURPOSE);
    let mut replicas = 0;
    for line in FB7C311.text("dongle/messages.txt").lines() {
        let (kind, digits) = line.split_once(' ').unwrap();
        let message = unframed(digits);
        match kind {
            "request" => assert_written_alike::<Request>(&message, &control),
            "provision" => assert_written_alike::<(Request, Extension)>(&message, &control),
            "arm" => assert_written_alike::<(Request, MemberName)>(&message, &control),
            "reply" => assert_written_alike::<Reply>(&message, &control),
            _ => {
                // The frame of a node is followed by a tag for the other nodes.
                let tag = if kind == "frame" { TAG_LEN } else { 0 };
                let (bytes, mut room) = (&message[..message.len() - tag], heapless::Vec::new());
                let read: Frame = frame::read(bytes, cluster_id("wire"), &keys).unwrap();
                assert_eq!(read.header.sender.is_witness(), kind == "vote", "{line}");
                if let Some([1, report @ ..]) = attachment::read(bytes, &keys, &mut room) {
                    kept::assert_encoded_alike::<Report>(report);
                    replicas += 1;
                }
            }
        }
    }
    assert_eq!(replicas, 13);
}

#[test]
fn a_tested_reset_line_stays_tested() {
    for release in [D06D988, FB7C311] {
        let file = TestedLines::new(&release.path("dongle"), "alpha");
        let tested = file.load(&release.settings("serial")).unwrap();
        assert_eq!(tested.iter().map(|node| node.number()).collect::<Vec<_>>(), [1]);
    }
}
