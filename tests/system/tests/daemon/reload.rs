//! Real daemons that take up a changed file while clients ask for the address.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use lifesign::lab::client::Client;
use lifesign_control::report::AlertKind;
use lifesign_system_tests::trial::{self, Setup, Trial, pause};
use serde_json::Value;

use crate::PROGRAM;

/// What every command is: it notes its words, and stays if it is a client. A standby that asks is
/// told that nothing runs.
const SCRIPT: &str = "#!/bin/sh\n\
    [ $LIFESIGN_ACTION.$LIFESIGN_TOKEN = monitor.0 ] && exit 1\n\
    echo \"$LIFESIGN_NODE $*\" >>PLACE/calls\n\
    [ \"$1\" = client ] || exit 0\n\
    trap 'echo \"$LIFESIGN_NODE $* ends\" >>PLACE/calls; exit 0' TERM\n\
    while :; do sleep 0.05; done\n";

/// A service, two clients, someone who is told, and a second way between the servers.
const TABLES: &str = "[[group.service]]\nname = \"db\"\nstart = [\"DIRECTORY/do\", \"start\"]\n\
    stop = [\"DIRECTORY/do\", \"stop-1\"]\nmonitor = [\"DIRECTORY/do\", \"look-1\"]\n\
    monitor_interval = \"100ms\"\n\
    [[client]]\nname = \"one\"\ncommand = [\"DIRECTORY/do\", \"client\", \"one-1\"]\n\
    [[client]]\nname = \"two\"\ncommand = [\"DIRECTORY/do\", \"client\", \"two\"]\n\
    [[notify]]\ncommand = [\"DIRECTORY/do\", \"told-1\"]\n\
    [[link]]\nname = \"wire\"\nkind = \"ether\"\nadapter = \"eth1\"\n";

/// The second link between the servers.
const LINK: &str = "adapter = \"eth1\"\ndelivery = \"multicast\"\nmulticast = \"239.255.76.83\"\n\
    port = 6940";

/// Runs `body` with alpha serving, and spans that a busy machine keeps without losing an answer.
fn tried(body: impl FnOnce(&mut Trial)) {
    let spans = "heartbeat = \"100ms\"\ndead = \"2s\"\npromise = \"4s\"\nsettle = \"2500ms\"\n";
    let setup = Setup::pair().with_spans(spans).with_longest_promise("5s").with_second_link();
    trial::run(PROGRAM, setup.with_services(TABLES), |trial| {
        let place = trial.cluster().directory().to_owned();
        let path = place.join("do");
        fs::write(&path, SCRIPT.replace("PLACE", &place.display().to_string())).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
        trial.begin();
        trial.await_that("the clients run", |trial| count(trial, "alpha client two") == 1);
        body(trial);
    });
}

fn count(trial: &Trial, call: &str) -> usize {
    let calls = fs::read_to_string(trial.cluster().directory().join("calls")).unwrap_or_default();
    calls.lines().filter(|line| *line == call).count()
}

/// Changes the file of both servers, and has alpha take it up.
fn change(trial: &Trial, changes: &[(&str, &str)]) {
    let mut text = fs::read_to_string(trial.settings()).unwrap();
    for (from, to) in changes {
        assert!(text.contains(from), "the settings have no {from}");
        text = text.replace(from, to);
    }
    trial.write("lifesign.toml", &text);
    trial.reload("alpha");
}

/// Returns how many questions have no answer, those among them that are on their way.
fn unanswered(client: &Client) -> usize {
    pause(1);
    let (sent, answered) = client.log().counts();
    sent - answered
}

/// Waits until alpha has said `text` once more than `before`.
fn await_said(trial: &Trial, text: &str, before: usize) {
    trial.await_that(text, |trial| said(trial, text) > before);
}

fn said(trial: &Trial, text: &str) -> usize {
    trial.cluster().journal("alpha").matches(text).count()
}

#[test]
fn a_wrong_file_changes_nothing_and_is_told_until_it_is_right() {
    tried(|trial| {
        let line = fs::read_to_string(trial.settings()).unwrap();
        let line = line.lines().position(|line| line.contains("look-1")).unwrap() + 1;
        change(trial, &[("monitor = [", "montior = ["), ("stop-1", "stop-2")]);
        let alert = format!("{}:{line}: ", trial.settings().display());
        trial.await_that("the mistake is told", |trial| {
            trial.alert_says("alpha", AlertKind::FileWrong, &alert)
        });
        assert!(
            trial.alert_says("alpha", AlertKind::FileWrong, "montior"),
            "{}",
            trial.status("alpha")
        );
        let looks = count(trial, "alpha look-1");
        trial.await_that("the old monitor runs on", |trial| count(trial, "alpha look-1") > looks);
        change(trial, &[("montior = [", "monitor = [")]);
        trial.await_that("the alert is over", |trial| {
            !trial.has_alert_of("alpha", &[AlertKind::FileWrong])
        });
        trial.order("alpha", &["standby"]);
        trial.await_holder("beta");
        assert_eq!([count(trial, "alpha stop-1"), count(trial, "alpha stop-2")], [0, 1]);
    });
}

#[test]
fn the_alert_on_a_key_file_ends_with_its_cause() {
    tried(|trial| {
        let key = trial.cluster().directory().join("key");
        for (mode, is_told) in [(0o644, true), (0o600, false)] {
            fs::set_permissions(&key, fs::Permissions::from_mode(mode)).unwrap();
            trial.reload("alpha");
            trial.await_that("the alert follows", |trial| {
                trial.has_alert("alpha", AlertKind::KeysWrong, "") == is_told
            });
        }
        trial.await_that("all is well", |trial| trial.is_good("alpha"));
    });
}

#[test]
fn a_servers_own_settings_change_without_an_interruption_of_anything_else() {
    tried(|trial| {
        let client = trial.client();
        trial.await_that("it is answered", |_| client.last_arrival_us().is_some());
        let unanswered_before = (0..100).map(|_| unanswered(&client)).min().unwrap();
        let begun_us = trial.lab().now_us();
        let sent_before = trial.status("alpha")["links"][0]["sent"].as_u64().unwrap();
        change(
            trial,
            &[
                ("look-1", "look-2"),
                ("stop-1", "stop-2"),
                ("one-1", "one-2"),
                ("told-1", "told-2"),
                ("version = 1", "version = 1\nrecord = \"16MiB\"\nping = [\"10.77.0.50\"]"),
                (LINK, &LINK.replace("eth1", "eth0").replace("6940", "6941")),
            ],
        );
        await_said(trial, "lifesign.toml is active", 0);
        trial.await_that("the new monitor runs", |trial| count(trial, "alpha look-2") > 0);
        trial.await_that("the new client runs", |trial| count(trial, "alpha client one-2") == 1);
        assert_eq!(count(trial, "alpha client one-1 ends"), 1);
        trial.await_that("the router answers", |trial| {
            trial.status("alpha")["ip_side"]["pings"][0]["answered_ms"].is_number()
        });
        let link = |trial: &Trial, at: usize| trial.status("alpha")["links"][at].clone();
        trial.await_that("the link is on its new adapter", |trial| {
            link(trial, 1)["adapter"] == "eth0" && link(trial, 1)["state"] == "up"
        });
        // All of that may take less than a heartbeat.
        let sent = |trial: &Trial| link(trial, 0)["sent"].as_u64().unwrap();
        let sent_after = sent(trial);
        assert!(sent_after >= sent_before, "the first link was opened anew");
        trial.await_that("the first link goes on", |trial| sent(trial) > sent_after);
        let records = trial.cluster().directory().join("alpha/alpha.record");
        trial.await_that("it records", |_| fs::read_dir(&records).is_ok_and(|all| all.count() > 0));
        pause(500);
        let (sent, _) = client.log().counts_between(begun_us, trial.lab().now_us());
        assert!(sent > 100, "it asked {sent} times meanwhile");
        trial
            .await_that("every question is answered", |_| unanswered(&client) <= unanswered_before);
        assert_eq!(count(trial, "alpha start"), 1, "the service is not restarted");
        assert_eq!(count(trial, "alpha client two"), 1, "nor is the other client");
        assert_eq!(trial.status("alpha")["pending"], Value::Null);
        trial.order("beta", &["takeover", "www"]);
        trial.await_holder("beta");
        assert_eq!([count(trial, "alpha stop-1"), count(trial, "alpha stop-2")], [0, 1]);
        trial.await_that("it is told elsewhere", |trial| count(trial, "alpha told-2") > 0);
    });
}

#[test]
fn what_all_must_agree_upon_waits_and_the_rest_of_the_file_does_not() {
    tried(|trial| {
        change(trial, &[("10.77.0.100/24", "10.77.0.120/24"), ("stop-1", "stop-2")]);
        let text = "is not fully active (group www: addresses); active once all live nodes";
        await_said(trial, text, 0);
        let pending = trial.status("alpha")["pending"].clone();
        assert_eq!(pending["settings"][0]["what"], "group www: addresses");
        assert_eq!(pending["settings"][0]["needs"], "agreement");
        let page = trial.ask("alpha", &["status"]);
        let words: Vec<&str> = page.split_whitespace().collect();
        assert!(words.join(" ").contains("is not fully active (group www: addresses)"), "{page}");
        trial.expect_to_stay("alpha", 300);
        // Who cleans up behind a killed daemon knows the new command, too.
        trial.kill("alpha");
        trial.await_that("it has stopped", |trial| count(trial, "alpha stop-2") == 1);
        assert_eq!(count(trial, "alpha stop-1"), 0);
    });
}

#[test]
fn another_program_is_meant_from_the_next_start_on() {
    tried(|trial| {
        let more = "[[group.service]]\nname = \"web\"\nstart = [\"DO\", \"web\"]\n\
            stop = [\"DO\", \"web-stop\"]\n[[client]]\nname = \"one\"";
        let script = trial.cluster().directory().join("do").display().to_string();
        let more = more.replace("DO", &script);
        change(
            trial,
            &[
                ("\"start\"", "\"start-2\""),
                ("stop-1", "stop-2"),
                ("[[client]]\nname = \"one\"", &more),
            ],
        );
        await_said(trial, "(group www: services)", 0);
        trial.reload("beta");
        trial.await_that("the servers agree on it", |trial| {
            trial.status("alpha")["pending"]["settings"]
                .as_array()
                .is_some_and(|all| all.iter().all(|it| it["needs"] == "group-start"))
        });
        trial.order("alpha", &["standby"]);
        trial.await_holder("beta");
        assert_eq!([count(trial, "alpha stop-1"), count(trial, "alpha stop-2")], [1, 0]);
        trial.await_that("nothing waits", |trial| trial.status("alpha")["pending"].is_null());
        trial.order("alpha", &["takeover"]);
        trial.order("alpha", &["takeover", "www"]);
        trial.await_holder("alpha");
        assert_eq!([count(trial, "alpha start-2"), count(trial, "alpha web")], [1, 1]);
        trial.order("alpha", &["standby"]);
        trial.await_holder("beta");
        assert_eq!([count(trial, "alpha stop-2"), count(trial, "alpha web-stop")], [1, 1]);
    });
}

#[test]
fn an_address_moves_to_the_adapter_that_a_reload_names() {
    tried(|trial| {
        let is_on = |trial: &mut Trial, adapter: &str| {
            let there = trial.run_on("alpha", &format!("ip -o address show dev {adapter}"));
            there.contains("10.77.0.100")
        };
        // The log line can be read before the address is taken again.
        let places = |trial: &mut Trial| {
            let mut looks = (0..1000).map(|_| [is_on(trial, "eth0"), is_on(trial, "eth1")]);
            looks.find(|places| places.contains(&true))
        };
        change(trial, &[("10.77.0.100/24", "10.77.0.100/24@eth1")]);
        await_said(trial, "lifesign.toml is active", 0);
        assert_eq!(places(trial), Some([false, true]));
        change(trial, &[("10.77.0.100/24@eth1", "10.77.0.100/24")]);
        await_said(trial, "lifesign.toml is active", 1);
        assert_eq!(places(trial), Some([true, false]));
        trial.await_holder("alpha");
        assert_eq!(count(trial, "alpha start"), 1, "the service is not restarted");
        trial.kill("alpha");
        trial.await_holder("beta");
        assert!(!is_on(trial, "eth0"), "who cleans up knows it");
    });
}
