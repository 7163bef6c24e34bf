//! Real daemons that keep secrets, and run checks and hooks as other users.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use lifesign::state::recording;
use lifesign_control::report::AlertKind;
use lifesign_system_tests::trial::{self, Setup, Trial};
use lifesign_tests::needs;

use super::agreement::{apply, file_of, path, start_apart};
use crate::PROGRAM;

/// Whatever is secret is called `hush`. The programs repeat what they are told, and fail.
const TALKERS: &str = r#"[[group.service]]
name = "db"
start = ["/bin/sh", "-c", "test $WORD = hush-of-a-file"]
stop = ["/bin/sh", "-c", ":", "hush"]
secrets = { WORD = "DIRECTORY/word" }
[[group.ready]]
weight = 1
command = ["DIRECTORY/talk", "--password=hush"]
secrets = { WORD = "DIRECTORY/word" }
[[group.ready]]
weight = 1
command = ["DIRECTORY/talk", "https://chat/hush"]
[[group.ready]]
weight = 1
http = "http://127.0.0.1:1/up?key=hush"
[[notify]]
webhook = "http://127.0.0.1:2/hush"
[[notify]]
command = ["DIRECTORY/talk", "--token", "hush"]
[[client]]
name = "mon"
command = ["DIRECTORY/talk", "-phush"]
"#;

fn expect_applied(trial: &Trial, text: &str) {
    let group = "[[group]]\nname = \"more\"\naddresses = [\"10.77.0.177/24\"]\n";
    let said = apply(trial, "alpha", &format!("{text}{group}"), &[]);
    assert!(said.contains("active as configuration"), "{said}");
}

#[test]
fn no_secret_is_shown_logged_or_recorded() {
    trial::run(PROGRAM, Setup::pair().with_services(TALKERS), |trial| {
        trial.write_script("talk", "#!/bin/sh\necho refused $* $WORD\nexit 1\n");
        trial.write("word", "hush-of-a-file\n");
        let text = format!("record = \"1MiB\"\n{}", fs::read_to_string(trial.settings()).unwrap());
        start_apart(trial, &text);
        expect_applied(trial, &text);
        trial.write("beta.toml", &text.replace("http://127.0.0.1:2", "ftp://chat"));
        trial.reload("beta");
        for shown in [
            "refused --password=*** ***",
            "talk #2",
            "refused --token ***",
            "refused -p***",
            "notify: http://127.0.0.1:2:",
            "ftp://chat/****",
        ] {
            trial.await_that(shown, |trial| trial.status("beta").to_string().contains(shown));
        }
        trial.await_that("the service has got its secret", |trial| {
            let state = |name| trial.status(name)["groups"][0]["services"][0]["state"].clone();
            ["alpha", "beta"].into_iter().any(|name| state(name) == "started")
        });
        for name in ["alpha", "beta"] {
            let status = trial.status(name).to_string();
            assert!(!status.contains("hush"), "{status}");
            trial.stop(name);
            let state = trial.cluster().directory().join(name);
            let recording = recording::directory(&state, name);
            let segments = fs::read_dir(&recording).unwrap().map(|entry| entry.unwrap().path());
            for file in segments.chain([trial.cluster().journal_path(name)]) {
                let bytes = fs::read(&file).unwrap();
                assert!(!String::from_utf8_lossy(&bytes).contains("hush"), "{}", file.display());
            }
            let replay = trial.run_program(&["replay", recording.to_str().unwrap()]);
            assert!(replay.status.success(), "{replay:?}");
            for ending in ["lock", "settings"] {
                let file = fs::metadata(state.join(name).with_extension(ending)).unwrap();
                assert_eq!(file.permissions().mode() & 0o777, 0o600, "{ending}");
            }
        }
    });
}

/// Returns a check and a hook of `user`, which fail and say who they are.
fn run_by(user: &str) -> String {
    needs::program("id");
    let table = |name| {
        format!(
            "[[{name}]]\ncommand = [\"/bin/sh\", \"-c\", \"echo {name} of $(id -un); exit 1\"]\n\
             user = \"{user}\"\nlimit = \"20s\"\n"
        )
    };
    table("group.ready") + "weight = 1\n" + &table("notify")
}

fn await_user(trial: &Trial, user: &str) {
    for said in ["group.ready", "notify"].map(|table| format!("{table} of {user}")) {
        trial.await_that(&said, |trial| trial.status("beta").to_string().contains(&said));
    }
}

/// A user namespace has only one user, so this runs where `bpf` does.
#[test]
fn a_user_outlives_reload_apply_and_restart() {
    if !needs::is_bpf_under_test() {
        needs::skip("other users need root; run this as root with LIFESIGN_TEST_ENFORCER=bpf");
    }
    trial::run(PROGRAM, Setup::pair().with_services(&run_by("daemon")), |trial| {
        let text = fs::read_to_string(trial.settings()).unwrap();
        start_apart(trial, &text);
        await_user(trial, "daemon");
        let text = text.replace("\"daemon\"", "\"nobody\"");
        trial.write("beta.toml", &text);
        trial.reload("beta");
        await_user(trial, "nobody");
        expect_applied(trial, &text);
        trial.stop("beta");
        trial.start_with("beta", &path(trial, "beta"));
        await_user(trial, "nobody");
        let log = fs::read_to_string(trial.cluster().journal_path("beta")).unwrap();
        assert!(!log.contains("of root"), "{log}");
    });
}

#[test]
fn neither_an_unknown_user_nor_another_server_makes_it_root() {
    trial::run(PROGRAM, Setup::pair().with_services(&run_by("no-such")), |trial| {
        let text = fs::read_to_string(trial.settings()).unwrap();
        start_apart(trial, &text);
        for kind in [AlertKind::WeightLost, AlertKind::NotifyFailed] {
            trial.await_that("it is told", |trial| trial.alert_says("beta", kind, "no-such"));
        }
        let status = trial.status("beta").to_string();
        assert!(status.contains("has no user") && !status.contains("of root"), "{status}");
        trial.write("port", "");
        let port = trial.cluster().directory().join("port");
        let link = format!("[[link]]\nname = \"wire\"\nkind = \"serial\"\ndevice = {port:?}\n");
        for (other, what) in [
            (text.replacen("user = \"no-such\"\n", "", 1), "a health check of group www"),
            (format!("{text}{link}"), "a serial device"),
        ] {
            let said = apply(trial, "alpha", &other, &[]);
            assert!(said.contains(&format!("beta: {what} is not in")), "{said}");
            assert_eq!(file_of(trial, "beta"), text);
        }
    });
}
