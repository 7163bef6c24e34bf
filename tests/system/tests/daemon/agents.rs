//! Real daemons whose services are agents: of OCF, an init script, and a script of Linux-HA.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use lifesign_control::report::AlertKind;
use lifesign_system_tests::trial::{self, Setup, Trial};
use lifesign_tests::needs;

use crate::PROGRAM;

/// The services `one`, `two` and `three`, each another kind of agent.
const SERVICES: &str = "[[group.service]]\nname = \"one\"\nagent = \"ocf:own:thing\"\n\
    parameters = { target = \"a b\" }\nmonitor_interval = \"1h\"\nstart_limit = \"3s\"\n\
    [[group.service]]\nname = \"two\"\nagent = \"lsb:DIRECTORY/script\"\n\
    monitor_interval = \"1h\"\nrestarts = 0\n\
    [[group.service]]\nname = \"three\"\nagent = \"heartbeat:DIRECTORY/old\"\n\
    arguments = [\"10.0.0.1\", \"x\"]\nmonitor_interval = \"1h\"\n";

/// What all agents begin with: they note their call, and hang where a file says so, deaf to signals
/// and saying much. What they start stays behind with their output open. The calls of a server
/// that does not hold the group are noted apart.
const BEGIN: &str = "#!/bin/sh\nme=DIRECTORY/$LIFESIGN_NODE.$LIFESIGN_SERVICE\n\
    [ \"$LIFESIGN_TOKEN\" = 0 ] && notes=sweeps || notes=calls\n\
    [ \"$1\" = validate-all ] && exit 0\n\
    [ \"$1\" = meta-data ] || echo ${me##*/} $* >>DIRECTORY/$notes\n\
    if [ -e $me.hangs ]; then trap '' TERM; while :; do echo flood; done; fi\n\
    begin() { env >$me.environment; touch $me.up; sleep 1000 & }\n\
    end() { [ -e $me.lies ] || rm -f $me.up; }\n";

const OCF: &str = "[ -e $me.absent ] && exit 5\ncase $1 in\nstart) begin ;;\n\
    stop) while [ -e $me.slow ]; do sleep 0.1; done; end ;;\n\
    monitor) [ -e $me.up ] || exit 7 ;;\n\
    meta-data) echo '<resource-agent><parameters><parameter name=\"target\" required=\"1\">\
    <content/></parameter></parameters></resource-agent>' ;;\n*) exit 3 ;;\nesac\nexit 0\n";

const LSB: &str = "case $1 in\nstart) begin ;;\nstop) end ;;\nstatus) [ -e $me.up ] || exit 3 ;;\n\
    *) exit 2 ;;\nesac\nexit 0\n";

/// Its exit status says the contrary of its text, which alone counts.
const OLD: &str = "[ \"$1 $2\" = '10.0.0.1 x' ] || exit 2\ncase $3 in\nstart) begin ;;\n\
    stop) end; exit 1 ;;\n\
    status) if [ -e $me.up ]; then echo Running; exit 3; fi; echo not running ;;\nesac\nexit 0\n";

fn write_program(trial: &Trial, name: &str, text: &str) {
    let path = trial.cluster().directory().join(name);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    let place = trial.cluster().directory().display().to_string();
    fs::write(&path, text.replace("DIRECTORY", &place)).unwrap();
    fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
}

/// Runs `body` with daemons that are not started, and agents that wait for them.
fn prepared(body: impl FnOnce(&mut Trial)) {
    prepared_with(SERVICES, body);
}

fn prepared_with(services: &str, body: impl FnOnce(&mut Trial)) {
    prepared_on(Setup::pair().with_services(services), body);
}

fn prepared_on(setup: Setup, body: impl FnOnce(&mut Trial)) {
    trial::run(PROGRAM, setup, |trial| {
        write_program(trial, "ocf/resource.d/own/thing", &format!("{BEGIN}{OCF}"));
        write_program(trial, "script", &format!("{BEGIN}{LSB}"));
        write_program(trial, "old", &format!("{BEGIN}{OLD}"));
        let place = trial.cluster().directory().to_owned();
        trial.cluster_mut().set_environment("OCF_ROOT", &place.join("ocf"));
        trial.cluster_mut().set_environment("HA_RSCTMP", &place.join("temporary"));
        body(trial);
    });
}

/// Runs `body` with daemons of which alpha serves.
fn served(body: impl FnOnce(&mut Trial)) {
    prepared(|trial| {
        trial.begin();
        body(trial);
    });
}

fn has(trial: &Trial, name: &str) -> bool {
    trial.cluster().directory().join(name).exists()
}

fn remove(trial: &Trial, name: &str) {
    fs::remove_file(trial.cluster().directory().join(name)).unwrap();
}

/// Returns the calls of the agents so far: node and service, and what they were told.
fn calls(trial: &Trial) -> Vec<String> {
    let text = fs::read_to_string(trial.cluster().directory().join("calls")).unwrap_or_default();
    text.lines().map(str::to_owned).collect()
}

/// Demands that the calls are those `before`, the starts on `node`, and one monitor of each service
/// there in any order.
fn expect_start(trial: &Trial, before: &[String], node: &str) {
    let three = "three 10.0.0.1 x status";
    let starts = ["one start", "two status", "two start", three, "three 10.0.0.1 x start"];
    let own = starts.into_iter().chain(["one monitor", three, "two status"]);
    let expected = [before, &own.map(|call| format!("{node}.{call}")).collect::<Vec<_>>()].concat();
    trial.await_that("all are called", |trial| calls(trial).len() >= expected.len());
    let mut calls = calls(trial);
    calls[before.len() + starts.len()..].sort();
    assert_eq!(calls, expected);
}

/// What is called to stop all on `node`.
fn stop_of(node: &str) -> Vec<String> {
    [
        "three 10.0.0.1 x stop",
        "three 10.0.0.1 x status",
        "two stop",
        "two status",
        "one stop",
        "one monitor",
    ]
    .map(|call| format!("{node}.{call}"))
    .into()
}

#[test]
fn agents_are_called_in_order_and_asked_after_each_stop() {
    // Any lapse of authority would add calls.
    prepared_on(Setup::patient_pair().with_services(SERVICES), |trial| {
        trial.begin();
        expect_start(trial, &[], "alpha");
        let services = trial.status("alpha")["groups"][0]["services"].clone();
        for at in 0..3 {
            assert_eq!(services[at]["state"], "started", "{services}");
        }
        remove(trial, "calls");
        trial.order("beta", &["takeover", "www"]);
        trial.await_holder("beta");
        expect_start(trial, &stop_of("alpha"), "beta");
        assert!(!has(trial, "alpha.one.up") && has(trial, "beta.one.up"));
    });
}

#[test]
fn agents_find_what_they_need_in_their_environment() {
    served(|trial| {
        let place = trial.cluster().directory().display().to_string();
        let environment = |service: &str| {
            let path = trial.cluster().directory().join(format!("alpha.{service}.environment"));
            let text = fs::read_to_string(path).unwrap();
            text.lines().map(str::to_owned).collect::<Vec<String>>()
        };
        let (one, two, three) = (environment("one"), environment("two"), environment("three"));
        for expected in [
            "OCF_RA_VERSION_MAJOR=1",
            "OCF_RESOURCE_INSTANCE=www_one",
            "OCF_RESOURCE_TYPE=thing",
            "OCF_RESOURCE_PROVIDER=own",
            "OCF_RESKEY_target=a b",
            "OCF_RESKEY_CRM_meta_timeout=3000",
            "OCF_RESKEY_CRM_meta_name=start",
            "LIFESIGN_GROUP=www",
            "LIFESIGN_ACTION=start",
            "LC_ALL=C",
        ] {
            assert!(one.iter().any(|line| line == expected), "{expected} is not in {one:?}");
        }
        let shared = [format!("OCF_ROOT={place}/ocf"), format!("HA_RSCTMP={place}/temporary")];
        for expected in shared {
            assert!(one.contains(&expected) && three.contains(&expected), "{expected}");
            assert!(!two.contains(&expected), "an init script is told nothing of this");
        }
        assert!(has(trial, "temporary"), "agents expect the folder to be there");
    });
}

#[test]
fn a_stop_that_lies_is_never_called_stopped() {
    served(|trial| {
        trial.write("alpha.two.lies", "");
        drop(trial.ask("beta", &["takeover", "www"]));
        trial.await_that("alpha is stuck", |trial| {
            trial.status("alpha")["groups"][0]["role"] == "stuck"
        });
        assert!(trial.has_alert("alpha", AlertKind::ServiceFailed, "www/two"));
        trial.await_diagnosis("alpha", AlertKind::ServiceFailed, "still running");
        trial.expect_throughout(1_500, "beta starts nothing", |trial| {
            !calls(trial).iter().any(|call| call.starts_with("beta"))
        });
        remove(trial, "alpha.two.lies");
        trial.await_that("one serves", |trial| trial.holder(0).is_some());
    });
}

#[test]
fn what_is_not_installed_on_a_server_has_never_run_there_and_its_group_goes_back() {
    served(|trial| {
        trial.write("beta.one.absent", "");
        drop(trial.ask("beta", &["takeover", "www"]));
        trial.await_that("beta has tried", |trial| {
            calls(trial).contains(&"beta.one monitor".to_owned())
        });
        assert!(trial.alert_says("beta", AlertKind::ServiceFailed, "(5)"));
        trial.await_that("alpha serves again", |trial| {
            let role = trial.status("beta")["groups"][0]["role"].clone();
            assert_ne!(role, "stuck", "nothing can run there");
            trial.holder(0).as_deref() == Some("alpha")
        });
    });
}

#[test]
fn a_script_that_knows_no_status_is_told_once_and_not_monitored() {
    let service = "[[group.service]]\nname = \"plain\"\nagent = \"heartbeat:DIRECTORY/plain\"\n\
                   monitor_interval = \"200ms\"\n";
    trial::run(PROGRAM, Setup::pair().with_services(service), |trial| {
        // Not its path, whose random letters may spell OK, which means that it runs.
        let script = "case $1 in\nstart) begin ;;\nstop) end ;;\n\
                      *) echo \"Usage: plain {start|stop}\"; exit 1 ;;\nesac\nexit 0\n";
        write_program(trial, "plain", &format!("{BEGIN}{script}"));
        trial.begin();
        trial.await_that("the alert", |trial| {
            trial.has_alert("alpha", AlertKind::ServiceUnmonitored, "www/plain")
        });
        trial.expect_to_stay("alpha", 1_000);
        let expected = ["plain status", "plain start", "plain status", "plain status"];
        assert_eq!(calls(trial), expected.map(|call| format!("alpha.{call}")));
        trial.order("beta", &["takeover", "www"]);
        trial.await_holder("beta");
    });
}

#[test]
fn a_script_that_runs_already_is_not_started() {
    served(|trial| {
        for name in ["beta.one.up", "beta.two.up", "beta.three.up"] {
            trial.write(name, "");
        }
        trial.order("beta", &["takeover", "www"]);
        trial.await_holder("beta");
        let expected = ["beta.one start", "beta.two status", "beta.three 10.0.0.1 x status"];
        let own = calls(trial).into_iter().filter(|call| call.starts_with("beta"));
        assert_eq!(own.take(3).collect::<Vec<String>>(), expected);
        assert_eq!(trial.status("beta")["groups"][0]["services"][1]["state"], "started");
    });
}

#[test]
fn a_starting_daemon_asks_every_agent_and_stops_what_runs() {
    prepared(|trial| {
        trial.write("beta.two.up", "");
        trial.begin();
        let sweeps = fs::read_to_string(trial.cluster().directory().join("sweeps")).unwrap();
        let own: Vec<&str> = sweeps.lines().filter_map(|it| it.strip_prefix("beta.")).collect();
        let three = "three 10.0.0.1 x status";
        assert_eq!(own, [three, "two status", "two stop", "two status", "one monitor"]);
        assert!(!has(trial, "beta.two.up"));
    });
}

#[test]
fn an_agent_that_hangs_and_floods_is_ended_at_its_limit() {
    served(|trial| {
        trial.write("beta.one.hangs", "");
        drop(trial.ask("beta", &["takeover", "www"]));
        trial.await_that("beta has tried", |trial| {
            calls(trial).contains(&"beta.one start".to_owned())
        });
        trial.await_that("its stop has failed too", |trial| {
            trial.alert_says("beta", AlertKind::ServiceFailed, "www/one: stop")
        });
        assert!(trial.alert_says("beta", AlertKind::ServiceFailed, "www/one: start"));
        trial.await_diagnosis("beta", AlertKind::ServiceFailed, "start killed at its timeout");
        trial.await_diagnosis("beta", AlertKind::ServiceFailed, "stop killed at its timeout");
        assert!(!calls(trial).contains(&"beta.one monitor".to_owned()), "it has not ended well");
        remove(trial, "beta.one.hangs");
        trial.await_that("one serves", |trial| trial.holder(0).is_some());
    });
}

#[test]
fn a_killed_daemon_is_cleaned_up_behind_by_the_same_calls() {
    served(|trial| {
        expect_start(trial, &[], "alpha");
        remove(trial, "calls");
        trial.kill("alpha");
        trial.await_holder("beta");
        expect_start(trial, &stop_of("alpha"), "beta");
        trial.start_again("alpha");
        trial.await_ready();
        trial.write("beta.one.lies", "");
        trial.kill("beta");
        let told = "a service did not stop, so its group is not released";
        trial.await_that("the supervisor says so", |trial| {
            trial.cluster().journal("beta").contains(told)
        });
    });
}

#[test]
fn what_is_not_installed_does_not_keep_a_killed_daemon_from_its_farewell() {
    let service = |name: &str| {
        format!(
            "[[group.service]]\nname = \"{name}\"\nagent = \"ocf:own:thing\"\n\
             parameters = {{ target = \"x\" }}\n"
        )
    };
    prepared_with(&[service("one"), service("two")].concat(), |trial| {
        trial.begin();
        trial.write("beta.two.absent", "");
        trial.write("beta.one.slow", "");
        drop(trial.ask("beta", &["takeover", "www"]));
        trial.await_that("it has tried", |trial| calls(trial).contains(&"beta.one stop".into()));
        remove(trial, "beta.one.slow");
        trial.kill("beta");
        trial.await_that("the supervisor says farewell", |trial| {
            let said = trial.cluster().journal("beta");
            assert!(!said.contains("did not stop, so"), "{said}");
            said.contains("sent its leave message")
        });
    });
}

/// An agent of Debian, from its meta-data to its death.
#[test]
fn the_dummy_of_resource_agents_is_served() {
    needs::program("/usr/lib/ocf/resource.d/heartbeat/Dummy");
    let setup = Setup::pair().with_services(
        "[[group.service]]\nname = \"dummy\"\nagent = \"ocf:heartbeat:Dummy\"\n\
         parameters = { fake = \"x\" }\nmonitor_interval = \"200ms\"\n",
    );
    trial::run(PROGRAM, setup, |trial| {
        // Each server has a folder of its own, as it would on a machine of its own.
        let script = "#!/bin/sh\ncase \"$*\" in *alpha*) node=alpha ;; *) node=beta ;; esac\n\
                      HA_RSCTMP=DIRECTORY/temporary-$node exec \"$@\"\n";
        write_program(trial, "wrapper", script);
        let wrapper = trial.cluster().directory().join("wrapper");
        trial.cluster_mut().set_wrapper(&wrapper);
        let (first, state) =
            ("temporary-alpha/Dummy-www_dummy.state", "temporary-beta/Dummy-www_dummy.state");
        trial.begin();
        assert!(has(trial, first) && !has(trial, state), "{}", trial.status("alpha"));
        trial.order("beta", &["takeover", "www"]);
        trial.await_holder("beta");
        assert!(has(trial, state) && !has(trial, first));
        remove(trial, state);
        trial.await_that("beta notices", |trial| {
            trial.cluster().journal("beta").contains("www/dummy: monitor not running (7)")
        });
        trial.await_that("it is started again", |trial| has(trial, state) || has(trial, first));
        trial.await_that("one serves", |trial| trial.holder(0).is_some());
        trial.stop("alpha");
        trial.stop("beta");
        assert!(!has(trial, state) && !has(trial, first), "what is left is stopped");
    });
}
