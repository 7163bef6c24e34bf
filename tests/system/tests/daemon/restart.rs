//! Commands end when the services have started, and say so truly.

use std::fs;
use std::process::Output;

use lifesign_system_tests::trial::{self, Setup, Trial};

use crate::PROGRAM;

/// Notes its call. Files make it fail or wait.
const AGENT: &str = "#!/bin/sh\ncd DIRECTORY\necho $LIFESIGN_NODE $1 $2 >>calls\n\
    [ -e slow ] && sleep 3\n! [ -e $LIFESIGN_NODE.$1.$2 ] || { echo no licence; exit 1; }\n";

fn service(name: &str) -> String {
    format!(
        "[[group.service]]\nname = '{name}'\nstart = ['DIRECTORY/agent', 'start', '{name}']\n\
         stop = ['DIRECTORY/agent', 'stop', '{name}']\nstart_timeout = '20s'\nstop_timeout = '20s'\n"
    )
}

fn served(setup: Setup, keys: &str, body: impl FnOnce(&mut Trial)) {
    let services = format!("{keys}{}{}", service("disk"), service("app"));
    trial::run(PROGRAM, setup.with_services(&services), |trial| {
        trial.write_script("agent", AGENT);
        trial.write_script("fence_own", FENCE);
        trial.begin();
        await_verdict(trial, true);
        calls(trial);
        body(trial);
    });
}

fn await_verdict(trial: &Trial, is_good: bool) {
    trial
        .await_that("the verdict", |it| ["alpha", "beta"].map(|on| it.is_good(on)) == [is_good; 2]);
}

/// Returns the calls since the last look.
fn calls(trial: &Trial) -> String {
    let text = fs::read_to_string(trial.cluster().directory().join("calls")).unwrap();
    trial.write("calls", "");
    text.lines().collect::<Vec<_>>().join(", ").replace("alpha ", "")
}

fn run(trial: &Trial, on: &str, words: &[&str]) -> Output {
    let control = trial.cluster().control(on);
    trial.run_program(&[words, &["--control", control.to_str().unwrap()]].concat())
}

#[test]
fn a_restart_touches_what_it_names_and_activates_changed_services() {
    served(Setup::patient_pair(), "", |trial| {
        let token = trial.status("alpha")["groups"][0]["token"].clone();
        for (on, what) in [("beta", "www"), ("alpha", "www/none"), ("alpha", "none")] {
            assert_eq!(run(trial, on, &["restart", what]).status.code(), Some(1), "{what}");
        }
        trial.order("alpha", &["restart", "www/app"]);
        assert_eq!(calls(trial), "stop app, start app");
        let first = fs::read_to_string(trial.settings()).unwrap();
        let place = trial.cluster().directory().display().to_string();
        let [app, cache] = ["app", "cache"].map(|it| service(it).replace("DIRECTORY", &place));
        let other = app.replace("'app']", "'new']");
        for (last, what, expected) in [
            (app.clone() + &cache, "www/cache", "start cache"),
            (other, "www/app", "stop cache, stop app, start new"),
            (String::new(), "www", "stop new, stop disk, start disk"),
        ] {
            fs::write(trial.settings(), first.replace(&app, &last)).unwrap();
            let epoch = trial.status("alpha")["settings"]["epoch"].clone();
            ["beta", "alpha"].into_iter().for_each(|name| trial.reload(name));
            trial.await_that("it is agreed", |it| it.status("alpha")["settings"]["epoch"] != epoch);
            await_verdict(trial, false);
            trial.order("alpha", &["restart", what]);
            assert_eq!(calls(trial), expected);
            await_verdict(trial, true);
        }
        assert_eq!(trial.status("alpha")["groups"][0]["token"], token);
    });
}

#[test]
fn a_restart_that_fails_says_why_and_the_group_moves() {
    served(Setup::patient_pair(), "", |trial| {
        trial.write("alpha.start.app", "");
        let ended = run(trial, "alpha", &["restart", "www"]);
        assert_eq!(ended.status.code(), Some(1));
        assert!(String::from_utf8_lossy(&ended.stdout).contains("no licence"), "{ended:?}");
        trial.await_holder("beta");
    });
}

#[test]
fn a_move_shows_progress_and_ends_with_the_start() {
    served(Setup::patient_pair(), "", |trial| {
        trial.write("slow", "");
        let ended = run(trial, "alpha", &["move", "www", "beta"]);
        assert!(ended.status.success() && !ended.stderr.is_empty(), "{ended:?}");
        assert_eq!(trial.status("beta")["groups"][0]["role"], "holding");
    });
}

fn monitored() -> String {
    let keys = "monitor_interval = '3s'\nrestarts = 0\n";
    format!("{}monitor = ['DIRECTORY/agent', 'monitor', 'web']\n{keys}", service("web"))
}

/// Demands that a command fails with the words of the monitor, which denies each start on `dead`.
fn expect_denial(on: &str, words: &[&str], dead: &str) {
    served(Setup::patient_pair(), &monitored(), |trial| {
        trial.write(&format!("{dead}.monitor.web"), "");
        let ended = run(trial, on, words);
        assert_eq!(ended.status.code(), Some(1), "{ended:?}");
        assert!(String::from_utf8_lossy(&ended.stdout).contains("no licence"), "{ended:?}");
    });
}

#[test]
fn a_restart_believes_no_start_that_the_monitor_denies() {
    expect_denial("alpha", &["restart", "www"], "alpha");
}

#[test]
fn a_move_believes_no_start_that_the_monitor_denies() {
    expect_denial("alpha", &["move", "www", "beta"], "beta");
}

#[test]
fn a_standby_believes_no_start_that_the_monitor_denies() {
    expect_denial("alpha", &["standby"], "beta");
}

#[test]
fn a_takeover_believes_no_start_that_the_monitor_denies() {
    expect_denial("beta", &["takeover"], "beta");
}

#[test]
fn enable_ends_with_the_start() {
    served(Setup::patient_pair(), "", |trial| {
        trial.order("beta", &["disable", "www"]);
        trial.write("slow", "");
        trial.order("beta", &["enable", "www"]);
        assert!(calls(trial).ends_with("start app"));
    });
}

#[test]
fn a_renamed_cluster_does_not_blame_its_key() {
    served(Setup::patient_pair(), "", |trial| {
        let first = fs::read_to_string(trial.settings()).unwrap();
        let line = first.lines().find(|line| line.starts_with("cluster")).unwrap();
        fs::write(trial.settings(), first.replace(line, "cluster = 'renamed'")).unwrap();
        let ended = run(trial, "alpha", &["rehearse"]);
        assert!(ended.status.success(), "{ended:?}");
    });
}

#[test]
fn a_takeover_waits_for_a_follower_that_was_down() {
    let follower = "[[group]]\nname = 'more'\nwith = 'www'\naddresses = ['10.77.0.150/24']\n";
    served(Setup::patient_pair(), follower, |trial| {
        trial.write("alpha.start.disk", "");
        assert_eq!(run(trial, "alpha", &["restart", "more"]).status.code(), Some(1));
        await_verdict(trial, false);
        trial.write("slow", "");
        trial.order("beta", &["takeover", "www"]);
        assert!(calls(trial).ends_with("beta start app"));
    });
}

#[test]
fn a_move_fails_with_a_follower_or_a_stop() {
    let follower = service("cache")
        + "[[group]]\nname = 'more'\nwith = 'www'\naddresses = ['10.77.0.150/24']\n";
    served(Setup::patient_pair(), &follower, |trial| {
        for (failing, to, named) in
            [("beta.start.disk", "beta", "more/"), ("beta.stop.cache", "alpha", "stop")]
        {
            trial.write(failing, "");
            let ended = run(trial, "alpha", &["move", "www", to]);
            assert_eq!(ended.status.code(), Some(1), "{ended:?}");
            assert!(String::from_utf8_lossy(&ended.stdout).contains(named), "{ended:?}");
        }
        assert_eq!(trial.status("alpha")["evidence"]["advice"][0]["remedy"], "mend-stop");
        fs::remove_file(trial.cluster().directory().join("beta.stop.cache")).unwrap();
    });
}

/// A fence agent that only notes what it is told.
const FENCE: &str = "#!/bin/sh\ncase $(cat) in *=metadata*) echo '<resource-agent name=\"own\">\
    <actions><action name=\"reboot\"/><action name=\"monitor\"/></actions></resource-agent>' ;;\n\
    *=reboot*) echo fenced >>DIRECTORY/calls ;; esac\n";

#[test]
fn a_stuck_node_is_fenced_with_its_disk_still_up() {
    let fence = "[[node.fence]]\nagent = 'DIRECTORY/fence_own'\n";
    let setup =
        Setup::patient_pair().with_longest_promise("5s").with_guard("fence").with_each(fence);
    served(setup, "fence_if_stuck = true\n", |trial| {
        trial.write("alpha.stop.app", "");
        run(trial, "beta", &["takeover"]);
        trial.await_that("beta holds", |it| it.status("beta")["groups"][0]["role"] == "holding");
        let has_tried = |it: &Trial| it.cluster().journal("alpha").contains("is dead");
        trial.await_that("the supervisor has tried too", has_tried);
        trial.crash("alpha");
        trial.repair("alpha");
        trial.await_that("alpha does not start", |it| !it.cluster().is_running("alpha"));
        let calls = calls(trial).replace("stop app, ", "");
        assert_eq!(calls, "fenced, beta start disk, beta start app, stop app");
    });
}
