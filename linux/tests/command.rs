//! The command line program: its output, errors and exit status.
#![expect(clippy::unwrap_used, reason = "what fails here is a test's failure")]

use std::fs;
use std::net::UdpSocket;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::{Command, Output, Stdio};
use std::time::Duration;

use lifesign::lab::example::PAIR;
use lifesign::lab::namespace::{self, Users};
use lifesign::settings::key;
use lifesign::settings::safety::cluster_id;
use lifesign_core::auth::KeyId;
use lifesign_core::frame::{self, Body, Echo, Header, LinkClass, MAX_FRAME_LEN};
use lifesign_core::node::{BootId, LinkId, LinkSet, NodeId};

/// A temporary directory with the settings of an example.
struct Place {
    folder: PathBuf,
}

impl Place {
    fn new(name: &str) -> Self {
        let folder = std::env::temp_dir().join(format!("lifesign-{name}-{}", std::process::id()));
        fs::create_dir(&folder).unwrap();
        let place = Self { folder };
        place.write(PAIR);
        place
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.join(name)
    }

    fn write(&self, settings: &str) {
        let text = settings.replace("DIRECTORY", &self.folder.to_string_lossy());
        fs::write(self.path("web.toml"), text).unwrap();
    }

    fn check(&self, more: &[&str]) -> Said {
        run(Command::new(PROGRAM).arg("check").arg(self.path("web.toml")).args(more))
    }

    fn keygen(&self, more: &[&str]) -> Said {
        run(Command::new(PROGRAM).arg("keygen").args(more).arg(self.path("key")))
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.folder);
    }
}

struct Said {
    code: Option<i32>,
    out: String,
    err: String,
}

const PROGRAM: &str = env!("CARGO_BIN_EXE_lifesign");

fn run(command: &mut Command) -> Said {
    let Output { status, stdout, stderr } = command.stdin(Stdio::null()).output().unwrap();
    let [out, err] = [stdout, stderr].map(|bytes| String::from_utf8(bytes).unwrap());
    Said { code: status.code(), out, err }
}

fn lifesign(words: &[&str]) -> Said {
    run(Command::new(PROGRAM).args(words))
}

#[test]
fn good_settings_are_shown_with_their_numbers() {
    let place = Place::new("good");
    let said = place.check(&[]);
    assert_eq!((said.code, said.err.as_str()), (Some(0), ""));
    assert!(said.out.contains("D + S + g + K = 24.504 ms <="), "{}", said.out);
    assert!(said.out.contains("crash of the holder            46.3 ms"), "{}", said.out);
    let said = place.check(&["--json"]);
    let value: serde_json::Value = serde_json::from_str(&said.out).unwrap();
    assert_eq!(value["groups"][0]["bounds"]["crash_ms"], 46.252);
}

#[test]
fn wrong_settings_end_with_2_and_touch_nothing() {
    let place = Place::new("wrong");
    place
        .write(&PAIR.replace("\"fast\"", "\"fats\"").replace("name = \"beta\"", "nmae = \"beta\""));
    let said = place.check(&[]);
    assert_eq!((said.code, said.out.as_str()), (Some(2), ""));
    let expected = format!(
        "error: `profile` cannot be \"fats\"
 --> {}:4:11
  |
4 | profile = \"fats\"
  |           ^^^^^^ there is no such profile
  |
  = help: did you mean \"fast\"?

error: this `[[node]]` has no `name`",
        place.path("web.toml").display()
    );
    assert!(said.err.starts_with(&expected), "{}", said.err);
    assert!(said.err.contains("= help: did you mean \"name\"?"), "{}", said.err);
    let said = run(Command::new(PROGRAM).arg("check").arg(place.path("none.toml")));
    assert_eq!(said.code, Some(2));
    assert!(said.err.ends_with("none.toml: no such file or directory\n"), "{}", said.err);
}

#[test]
fn a_service_that_is_not_safe_ends_with_1_and_names_the_line() {
    let place = Place::new("hazard");
    let group = "[[group]]\nname = 'db'\naddresses = ['10.77.0.222/24']\n";
    for (guard, agent, kind, line) in [
        ("", "Filesystem", "no-guard", "guard = \"fence\""),
        ("guard = 'stop'", "pgsql", "short-stop", "stop_timeout = \"20s\""),
        ("", "IPsrcaddr", "source-address", "routes = ["),
    ] {
        let service = format!("[[group.service]]\nname = 'a'\nagent = 'ocf:heartbeat:{agent}'");
        place.write(&format!("{PAIR}\n{group}{guard}\n{service}"));
        let said = place.check(&[]);
        assert!(said.code == Some(1) && said.out.contains(line), "{}{}", said.out, said.err);
        assert!(said.out.lines().last().unwrap().starts_with("NOT SAFE"), "{}", said.out);
        let value: serde_json::Value = serde_json::from_str(&place.check(&["--json"]).out).unwrap();
        assert_eq!((&value["accepted"], &value["safe"]), (&true.into(), &false.into()));
        assert_eq!(value["hazards"][0]["kind"], kind);
    }
}

#[test]
fn unsafe_settings_end_with_2_and_name_the_term() {
    let place = Place::new("unsafe");
    place.write(&PAIR.replace("profile =", "enforcer = \"valid_lft\"\nprofile ="));
    let expected = "error: group www: authority would be 0 ms, shorter than 2 heartbeats and a \
                    round trip (11 ms): promise 25 ms is too short for heartbeat 5 ms with an \
                    overshoot of 1000 ms: raise promise to at least 1037 ms\n";
    let said = place.check(&[]);
    assert_eq!(said.code, Some(2));
    assert!(said.out.contains(expected) && said.out.contains("REFUSED"), "{}", said.out);
    let said = place.check(&["--json"]);
    assert_eq!((said.code, said.err.as_str()), (Some(2), expected));
    let value: serde_json::Value = serde_json::from_str(&said.out).unwrap();
    assert_eq!(value["accepted"], false);
}

#[test]
fn a_machine_is_looked_at_as_the_node_that_it_is() {
    let place = Place::new("node");
    let missing =
        format!("open key file {}: no such file or directory", place.path("key").display());
    let said = place.check(&["--node", "alpha"]);
    assert_eq!(said.code, Some(0));
    assert!(said.out.contains(&missing), "{}", said.out);
    assert_eq!(place.keygen(&[]).code, Some(0));
    assert!(!place.check(&["--node", "alpha"]).out.contains("key file"));
    fs::set_permissions(place.path("key"), fs::Permissions::from_mode(0o640)).unwrap();
    let said = place.check(&["--node", "alpha"]);
    assert!(
        said.out.contains("mode 0640 gives other users access; run `chmod 600"),
        "{}",
        said.out
    );
    let said = place.check(&["--node", "gamma"]);
    assert_eq!(said.code, Some(2));
    assert_eq!(said.err, "error: there is no node \"gamma\"; known: alpha and beta\n");
}

#[test]
fn the_file_of_a_quorum_server_is_known_by_its_content() {
    let place = Place::new("witness");
    let witness = "version = 1\nlisten = [\"0.0.0.0:6940\"]\nlongest_promise = \"10s\"\n\
                   [[cluster]]\nname = \"web\"\nkey_file = \"DIRECTORY/key\"\n";
    place.write(witness);
    assert_eq!(place.keygen(&[]).code, Some(0));
    let said = place.check(&[]);
    assert_eq!((said.code, said.err.as_str()), (Some(0), ""));
    assert!(said.out.contains("cluster web: witness 1, with the cluster's timing\nwarning: "));
    place.write(&witness.replace("10s", "10"));
    let said = place.check(&[]);
    assert_eq!(said.code, Some(2));
    assert!(said.err.contains("a unit is missing"), "{}", said.err);
}

#[test]
fn a_quorum_server_that_was_set_back_to_a_snapshot_ends() {
    let test = "a_quorum_server_that_was_set_back_to_a_snapshot_ends";
    if namespace::enter(test, Users::New).unwrap().is_none() {
        return;
    }
    let place = Place::new("snapshot");
    assert_eq!(place.keygen(&["--encrypt"]).code, Some(0));
    place.write(
        "version = 1\nlisten = [\"127.0.0.1:6940\"]\nlongest_promise = \"1s\"\n\
         state_dir = \"DIRECTORY\"\ncontrol = \"DIRECTORY/control\"\n\
         [[cluster]]\nname = \"web\"\nkey_file = \"DIRECTORY/key\"\n",
    );
    let mut server = Command::new(PROGRAM);
    server.arg("witness").arg(place.path("web.toml")).stderr(Stdio::piped());
    let server = server.spawn().unwrap();
    let (keyring, cluster) = (key::load(&place.path("key"), "web").unwrap(), cluster_id("web"));
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    socket.set_read_timeout(Some(Duration::from_millis(20))).unwrap();
    let (mut sequence, mut buffer) = (0, [0; MAX_FRAME_LEN]);
    let mut say = |echoes: &[Echo]| {
        sequence += 1;
        let (sender, link) = (NodeId::new(0).unwrap(), LinkId::new(0).unwrap());
        let (class, key, boot) = (LinkClass::Udp, KeyId(1), BootId::new(5));
        let header = Header { class, link, sender, key, cluster, boot, sequence };
        let echoes = heapless::Vec::from_slice(echoes).unwrap();
        let body: Body = Body { echoes, ..Body::default() };
        let mut buffer = [0; MAX_FRAME_LEN];
        let len = frame::encode(&header, &body, &keyring, &mut buffer);
        let _not_up_yet = socket.send_to(&buffer[..len], "127.0.0.1:6940");
    };
    let heard = loop {
        say(&[]);
        if let Ok(len) = socket.recv(&mut buffer) {
            break frame::decode::<18, 32>(&buffer[..len], cluster, &keyring).unwrap().0;
        }
    };
    // What it sent before it was set back.
    let (node, links) = (heard.sender, LinkSet::first(1));
    say(&[Echo { node, boot: heard.boot, sequence: heard.sequence + 1000, links }]);
    let ended = server.wait_with_output().unwrap();
    assert_eq!(ended.status.code(), Some(1));
    let said = String::from_utf8(ended.stderr).unwrap();
    assert!(said.contains("this host was rolled back to an earlier state"), "{said}");
}

/// A quorum server, and how long it says that it will not promise anything, in milliseconds.
fn waits_ms(place: &Place, longest: &str) -> u64 {
    place.write(&format!(
        "version = 1\nlisten = [\"0.0.0.0:6940\"]\nlongest_promise = \"{longest}\"\n\
         state_dir = \"DIRECTORY\"\ncontrol = \"DIRECTORY/control\"\n\
         [[cluster]]\nname = \"web\"\nkey_file = \"DIRECTORY/key\"\n"
    ));
    let mut server =
        Command::new(PROGRAM).arg("witness").arg(place.path("web.toml")).spawn().unwrap();
    let waits = loop {
        let control = place.path("control");
        let said = run(Command::new(PROGRAM).args(["status", "--json", "--control"]).arg(control));
        if let Ok(value) = serde_json::from_str::<serde_json::Value>(&said.out) {
            break value["clusters"][0]["booting_ms"].as_u64().unwrap();
        }
        assert_eq!(server.try_wait().unwrap(), None, "it has ended: {}", said.err);
        std::thread::sleep(Duration::from_millis(20));
    };
    server.kill().unwrap();
    server.wait().unwrap();
    waits
}

#[test]
fn a_quorum_server_with_shorter_promises_waits_for_its_longer_ones() {
    let test = "a_quorum_server_with_shorter_promises_waits_for_its_longer_ones";
    if namespace::enter(test, Users::New).unwrap().is_none() {
        return;
    }
    let place = Place::new("shorter");
    assert_eq!(place.keygen(&[]).code, Some(0));
    assert!(waits_ms(&place, "300ms") <= 300);
    // With an empty disk, its limit is all that it knows of earlier promises.
    let _unwritten = fs::remove_file(place.path("witness-web.tokens"));
    assert!(waits_ms(&place, "1000s") > 500_000);
    for _ in 0..2 {
        assert!(waits_ms(&place, "300ms") > 500_000, "killed before the longer ones had expired");
    }
    assert!(place.path("witness-web.promises").exists());
}

#[test]
fn keys_are_made_rotated_and_never_lost() {
    let place = Place::new("keys");
    assert_eq!(place.keygen(&[]).code, Some(0));
    let first = fs::read(place.path("key")).unwrap();
    let said = place.keygen(&[]);
    assert_eq!(said.code, Some(1));
    assert!(said.err.contains("file exists"), "{}", said.err);
    assert_eq!(fs::read(place.path("key")).unwrap(), first);
    for (words, expected) in [
        (&["--add"][..], "key 2 was added"),
        (&["--sign", "2"], "key 2 signs now"),
        (&["--remove", "1"], "key 1 was removed"),
    ] {
        let said = place.keygen(words);
        assert_eq!(said.code, Some(0), "{}", said.err);
        assert!(said.out.contains(expected), "{}", said.out);
        let file = fs::read_to_string(place.path("key")).unwrap();
        let secrets: Vec<&str> = file.split('"').filter(|text| text.len() == 64).collect();
        assert!(!secrets.is_empty() && !secrets.iter().any(|secret| said.out.contains(secret)));
    }
    assert_eq!(place.keygen(&["--add", "--sign", "1"]).code, Some(2), "one thing at a time");
}

#[test]
fn without_a_daemon_that_is_said_in_one_line() {
    let place = Place::new("nobody");
    let socket = place.path("control");
    for words in [
        &["status"][..],
        &["status", "--json"],
        &["why", "www"],
        &["watch"],
        &["watch", "--json", "--since", "1"],
        &["standby"],
        &["takeover"],
    ] {
        let said = run(Command::new(PROGRAM).args(words).arg("--control").arg(&socket));
        assert_eq!((said.code, said.out.as_str()), (Some(1), ""), "{words:?}");
        let expected = format!(
            "error: no lifesign daemon is running at {}; start it, or use --control with its \
             socket\n",
            socket.display()
        );
        assert_eq!(said.err, expected);
    }
}

#[test]
fn wrong_usage_ends_with_2() {
    for words in [
        &[][..],
        &["reboot"],
        &["check"],
        &["status", "--json", "--watch"],
        &["watch", "--start", "1"],
    ] {
        assert_eq!(lifesign(words).code, Some(2), "{words:?}");
    }
    assert_eq!(lifesign(&["--help"]).code, Some(0));
}

#[test]
fn completions_and_manual_pages_know_every_command() {
    let place = Place::new("pages");
    let commands = ["check", "keygen", "status", "why", "watch", "standby", "takeover"];
    for shell in ["bash", "zsh", "fish", "elvish", "powershell"] {
        let said = lifesign(&["completions", shell]);
        assert_eq!(said.code, Some(0));
        assert!(commands.iter().all(|command| said.out.contains(command)), "{shell}");
    }
    let said = run(Command::new(PROGRAM).arg("manual").arg(&place.folder));
    assert_eq!(said.code, Some(0), "{}", said.err);
    for command in commands {
        let page = fs::read_to_string(place.path(&format!("lifesign-{command}.1"))).unwrap();
        assert!(page.contains("Example"), "{command}");
    }
    let said = lifesign(&["manual", "/nonexistent"]);
    assert_eq!(said.code, Some(1));
    assert_eq!(said.err, "error: write to /nonexistent: no such file or directory\n");
}

#[test]
fn a_reader_who_has_heard_enough_is_no_failure() {
    let place = Place::new("pipe");
    let file = place.path("web.toml");
    for words in [&["check", file.to_str().unwrap()][..], &["completions", "bash"], &["--help"]] {
        let said = closed(words);
        assert!(!said.contains("panicked"), "{words:?}: {said}");
    }
}

/// Runs the program with a closed standard output, and returns its error output.
fn closed(words: &[&str]) -> String {
    let mut child = Command::new(PROGRAM)
        .args(words)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    drop(child.stdout.take());
    let output = child.wait_with_output().unwrap();
    String::from_utf8_lossy(&output.stderr).into_owned()
}
