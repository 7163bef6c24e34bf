//! A dongle that a release has set up goes on, and is asked as it was.

use std::fs::{self, File};
use std::process::Command;

use lifesign::settings::safety::cluster_id;
use lifesign::state::tested_lines::TestedLines;
use lifesign_core::dongle::{self, PURPOSE, Reply, Request};
use lifesign_core::frame::{self, Body, LinkClass};
use lifesign_core::stream::{Deframer, MAX_LINE_LEN};
use serde_json::Value;

use crate::kept::{
    self, D06D988, Folder, PROGRAM, RELEASES, Running, answer, assert_kept, lifesign, measured,
    wait_until,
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

#[test]
fn messages_on_its_lines_say_what_they_said() {
    for release in RELEASES {
        let keys = release.keyring("dongle", "wire");
        let control = keys.derive(PURPOSE);
        let open = Some(&control);
        for line in release.text("dongle/messages.txt").lines() {
            let [kind, digits, then] = line.splitn(3, ' ').collect::<Vec<_>>()[..] else {
                panic!("{line}");
            };
            let mut deframer = Deframer::<MAX_LINE_LEN>::new();
            let whole = kept::bytes(digits)
                .into_iter()
                .find_map(|byte| deframer.push(byte).map(|message| message.unwrap().to_vec()));
            let message = whole.unwrap();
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

#[test]
fn a_tested_reset_line_stays_tested() {
    let file = TestedLines::new(&D06D988.path("dongle"), "alpha");
    let tested = file.load(&D06D988.settings("serial")).unwrap();
    assert_eq!(tested.iter().map(|node| node.number()).collect::<Vec<_>>(), [1]);
}
