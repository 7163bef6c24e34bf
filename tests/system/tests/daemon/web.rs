//! Health checks and webhooks over https, against a server of another make.

use std::collections::BTreeMap;
use std::fs;

use lifesign_control::report::AlertKind;
use lifesign_system_tests::trial::{self, Setup, Trial, WITNESS};
use lifesign_tests::needs;
use serde_json::Value;

use crate::PROGRAM;

/// Runs `body` with a server on the witness's machine, whose certificate `ca.pem` has signed.
fn tried(tables: &str, body: impl FnOnce(&mut Trial)) {
    trial::run(PROGRAM, Setup::pair().with_services(tables), |trial| {
        let place = trial.cluster().directory().to_owned();
        let new = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes";
        for rest in [
            "-subj /CN=authority -keyout ca.key -out ca.pem",
            "-subj /CN=server -keyout server.key -out server.pem -CA ca.pem -CAkey ca.key -addext \
             basicConstraints=CA:FALSE -addext subjectAltName=DNS:www.test,IP:10.77.0.9",
        ] {
            let made = needs::command(&format!("{new} {rest}")).current_dir(&place).output();
            assert!(made.as_ref().unwrap().status.success(), "{made:?}");
        }
        trial.write("health", "all ok");
        trial.write("secret", "hush\n");
        let mut python = needs::command("python3 -c");
        python.arg(include_str!("web_server.py")).current_dir(&place);
        let machine = trial.cluster_mut().lab_mut().machine(WITNESS);
        machine.boot().unwrap();
        machine.start(python).unwrap();
        trial.await_that("it listens", |_| place.join("listens").exists());
        body(trial);
    });
}

fn webhook(path: &str, keys: &str) -> String {
    format!(
        "[[notify]]\nwebhook = 'https://10.77.0.9:8443{path}'\nca_file = 'DIRECTORY/ca.pem'\n{keys}\n"
    )
}

/// Returns the headers and the body of each request for `path`.
fn posts(trial: &Trial, path: &str) -> Vec<(Value, String)> {
    let text = fs::read_to_string(trial.cluster().directory().join("posts")).unwrap_or_default();
    let all = text.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
    let post = |it: Value| (it["headers"].clone(), it["body"].as_str().unwrap().to_owned());
    all.filter(|it| it["path"] == path).map(post).collect()
}

#[test]
fn a_test_reaches_each_kind_of_receiver() {
    let secret = "secrets = { S = 'DIRECTORY/secret' }";
    let tables = [
        webhook("/slack/${S}", &format!("format = 'slack'\n{secret}")),
        webhook("/teams", "format = 'teams'"),
        webhook(
            "/ntfy",
            &format!("format = 'ntfy'\nheaders = {{ Authorization = 'Bearer ${{S}}' }}\n{secret}"),
        ),
        webhook("/pager", &format!("format = 'pagerduty'\nrouting_key = '${{S}}'\n{secret}")),
    ];
    tried(&tables.concat(), |trial| {
        let mut test = std::process::Command::new(PROGRAM);
        test.args(["notify", "test"]).arg(trial.settings());
        let output =
            trial.cluster_mut().lab_mut().machine("alpha").within(|| test.output()).unwrap();
        assert!(output.status.success(), "{output:?}");
        let said = String::from_utf8(output.stdout).unwrap();
        assert!(said.lines().count() == 4 && !said.contains("hush"), "{said}");
        let json =
            |path, at: usize| serde_json::from_str::<Value>(&posts(trial, path)[at].1).unwrap();
        assert!(json("/slack/hush", 0)["text"].as_str().unwrap().contains("test of notifications"));
        assert_eq!(json("/teams", 0)["attachments"][0]["content"]["type"], "AdaptiveCard");
        let (headers, body) = &posts(trial, "/ntfy")[0];
        assert!(headers["authorization"] == "Bearer hush" && body.starts_with("test of"), "{body}");
        let [first, last] = [0, 1].map(|at| json("/pager", at));
        let fields = [&first["routing_key"], &first["event_action"], &last["event_action"]];
        assert_eq!(fields, ["hush", "trigger", "resolve"]);
        assert_eq!(first["dedup_key"], last["dedup_key"]);
    });
}

#[test]
fn an_untrusted_certificate_and_a_lasting_refusal_are_alerts_and_later_events_go_out() {
    let untrusted = "[[notify]]\nwebhook = 'https://10.77.0.9:8443/untrusted'\n";
    tried(&(webhook("/refuses", "events = ['group']") + untrusted), |trial| {
        trial.begin();
        for text in ["its certificate is not trusted", "answers with status 400"] {
            trial
                .await_that(text, |trial| trial.alert_says("alpha", AlertKind::NotifyFailed, text));
        }
        let count = |trial: &Trial, state: &str| {
            let events = posts(trial, "/refuses").into_iter();
            let events = events.map(|(_, body)| serde_json::from_str::<Value>(&body).unwrap());
            events.filter(|it| it["node"] == "alpha" && it["state"] == state).count()
        };
        trial.await_that("the next event is sent", |trial| count(trial, "holding") > 0);
        assert_eq!((count(trial, "starting"), posts(trial, "/untrusted").len()), (3, 0));
    });
}

#[test]
fn a_required_check_asks_for_a_host_and_a_text() {
    let check = "require_ready = true\n[[group.ready]]\nhttp = 'https://10.77.0.9:8443/'\n\
                 host = 'www.test'\nca_file = 'DIRECTORY/ca.pem'\nstatus = 200\ntext = 'ok'\n\
                 timeout = '10s'\nrise = 1\nfall = 1\n";
    tried(check, |trial| {
        trial.start_all();
        trial.await_that("it is held", |trial| trial.holder(0).is_some());
        trial.write("health", "on fire");
        trial.await_that("it is said", |it| it.has_alert("beta", AlertKind::NotReady, "www"));
        trial.await_diagnosis("beta", AlertKind::NotReady, "expected text");
        trial.await_nobody();
        trial.write("health", "ok again");
        trial.await_that("it is held again", |trial| trial.holder(0).is_some());
    });
}

/// Returns the last action for each incident of a node, by its key.
fn incidents(trial: &Trial, node: &str) -> BTreeMap<String, Value> {
    let events = posts(trial, "/pager").into_iter().map(|it| it.1.parse::<Value>().unwrap());
    let actions = events.map(|it| (it["dedup_key"].to_string(), it["event_action"].clone()));
    actions.filter(|(key, _)| key.split('/').nth(1) == Some(node)).collect()
}

#[test]
fn an_incident_outlasts_a_restart_with_its_cause_and_is_resolved_after_one_without() {
    let check = "[[group.ready]]\ncommand = ['/bin/cat', 'DIRECTORY/health']\n".to_owned();
    let keys = "format = 'pagerduty'\nrouting_key = '${S}'\nsecrets = { S = 'DIRECTORY/secret' }";
    tried(&(check + &webhook("/pager", keys)), |trial| {
        let about_check = |trial: &Trial, action: &str| {
            let all = posts(trial, "/pager").into_iter().map(|it| it.1.parse::<Value>().unwrap());
            let is_it = |it: &Value| {
                it["payload"]["source"] == "beta" && it.to_string().contains("/bin/cat")
            };
            let key = all.clone().find(is_it).map(|it| it["dedup_key"].clone());
            all.filter(|it| Some(&it["dedup_key"]) == key.as_ref() && it["event_action"] == action)
                .count()
        };
        trial.begin();
        fs::remove_file(trial.cluster().directory().join("health")).unwrap();
        trial.await_that("it is triggered", |trial| about_check(trial, "trigger") == 1);
        trial.stop("beta");
        trial.start("beta");
        trial.await_that("it is triggered again", |trial| about_check(trial, "trigger") == 2);
        assert_eq!(about_check(trial, "resolve"), 0);
        trial.crash("beta");
        trial.write("health", "ok");
        trial.repair("beta");
        trial.await_that("all are resolved", |it| {
            incidents(it, "beta").values().all(|it| it == "resolve")
        });
        assert_eq!(about_check(trial, "resolve"), 1);
    });
}
