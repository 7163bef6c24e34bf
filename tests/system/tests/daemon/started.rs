//! A node knows what it has started, and only a proved stop ends that.

use std::fs;
use std::path::PathBuf;
use std::process::{Child, Command};

use lifesign::lab::watchdog::Kind;
use lifesign_control::report::AlertKind;
use lifesign_system_tests::trial::{self, Setup, Trial};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::agreement::await_good;
use crate::PROGRAM;

/// A program that runs while there is a file `NAME.NODE`, and notes in `twice` if it is started
/// beside another. With `hangs` it neither answers nor stops. `NAME.waits` names a file that must
/// be gone before it stops. With `delegates.NODE` its start leaves the work to a detached process,
/// which goes on when that file is gone. With `slow.NODE` a child of the start does the same.
const SCRIPT: &str = r#"#!/bin/sh
cd DIRECTORY
me=$2.$LIFESIGN_NODE
case $1 in
start) [ -e slow.$LIFESIGN_NODE ] && { "$0" late $2 & : >delegated; wait; exit; }
    [ -e delegates.$LIFESIGN_NODE ] || exec "$0" up $2
    : >delegated; setsid -w "$0" late $2 & wait ;;
late) while [ -e delegates.$LIFESIGN_NODE ]; do sleep 0.05; done; "$0" up $2 ;;
up) : >$me; if [ -e $2.alpha ] && [ -e $2.beta ]; then echo $me >>twice; fi ;;
stop) [ -e $me ] || exit 0; [ -e hangs ] && exit 1; echo >>stops
    while [ -e $2.waits ] && [ -e "$(cat $2.waits)" ]; do sleep 0.05; done; rm $me ;;
monitor) [ -e $me ] && ! [ -e hangs ] ;;
esac
"#;

/// A fence device that never succeeds.
const FENCE: &str = "#!/bin/sh\ngrep -q action=metadata || exit 1\n\
    echo '<resource-agent name=\"x\"><actions><action name=\"reboot\"/></actions></resource-agent>'\n";

/// The changes by which the services `db` and `nfs` get each other's programs.
const EXCHANGE: [[&str; 2]; 3] = [["'db']", "'old']"], ["'nfs']", "'db']"], ["'old']", "'nfs']"]];

fn service(name: &str) -> String {
    let command = |verb| format!("{verb} = ['DIRECTORY/service', '{verb}', '{name}']\n");
    let commands = ["start", "stop", "monitor"].map(command).concat();
    format!("[[group.service]]\nname = '{name}'\n{commands}stop_timeout = '3s'\n")
}

fn pair(guard: &'static str, more: &str) -> Setup {
    let spans = "heartbeat = '100ms'\ndead = '2s'\npromise = '3s'\nsettle = '2500ms'\n";
    let setup = Setup::pair().with_spans(spans).with_longest_promise("10s").with_guard(guard);
    let fence =
        if guard == "fence" { "[[node.fence]]\nagent = 'DIRECTORY/fence_own'\n" } else { "" };
    setup.with_each(fence).with_services(&(service("db") + more))
}

fn with(setup: Setup, body: impl FnOnce(&mut Trial)) {
    trial::run(PROGRAM, setup, |trial| {
        trial.write_script("service", SCRIPT);
        trial.write_script("fence_own", FENCE);
        body(trial);
        assert!(!exists(trial, "twice"), "a service has run twice");
    });
}

fn served(setup: Setup, body: impl FnOnce(&mut Trial)) {
    with(setup, |trial| {
        trial.begin();
        body(trial);
    });
}

fn path(trial: &Trial, file: &str) -> PathBuf {
    trial.cluster().directory().join(file)
}

fn exists(trial: &Trial, file: &str) -> bool {
    path(trial, file).exists()
}

fn remove(trial: &Trial, file: &str) {
    fs::remove_file(path(trial, file)).unwrap();
}

/// Changes the file of all nodes.
fn change(trial: &Trial, changes: &[[&str; 2]]) {
    for [from, to] in changes {
        drop(trial.write_changed("lifesign.toml", from, to));
    }
}

fn reload_both(trial: &Trial) {
    ["alpha", "beta"].into_iter().for_each(|name| trial.reload(name));
}

fn begin_takeover(trial: &Trial) -> Child {
    let mut takeover = Command::new(PROGRAM);
    takeover.args(["takeover", "www", "--control"]).arg(trial.cluster().control("beta"));
    takeover.spawn().unwrap()
}

fn expect_refusal(trial: &mut Trial) {
    trial.start("alpha");
    trial.await_that("it refuses to start", |trial| !trial.cluster().is_running("alpha"));
    assert!(exists(trial, "db.alpha") && !exists(trial, "db.beta"));
}

#[test]
fn a_service_that_neither_answers_nor_stops_keeps_its_node_silent() {
    served(pair("fence", "monitor_interval = '1h'\n"), |trial| {
        trial.write("hangs", "");
        trial.kill_all("alpha");
        expect_refusal(trial);
        remove(trial, "hangs");
        trial.start_again("alpha");
        trial.await_ready();
    });
}

#[test]
fn what_was_started_is_stopped_whatever_the_file_says_by_then() {
    served(pair("fence", ""), |trial| {
        change(trial, &[["', 'db']", "', 'successor']"]]);
        trial.kill_all("alpha");
        trial.start_again("alpha");
        assert!(!exists(trial, "db.alpha"));
    });
}

#[test]
fn what_was_started_is_stopped_before_an_exchange_of_programs_is_refused() {
    let setup = pair("stop", "").with_group("mail", &["alpha", "beta"]);
    served(setup.with_table("www", "stop", &service("nfs")), |trial| {
        await_programs(trial, ["db.alpha", "nfs.alpha"]);
        trial.stop("beta");
        trial.kill_all("alpha");
        change(trial, &EXCHANGE);
        trial.start("alpha");
        trial.await_that("it refuses to start", |trial| !trial.cluster().is_running("alpha"));
        assert!(!exists(trial, "db.alpha") && !exists(trial, "nfs.alpha"));
    });
}

/// Gives the services of two groups each other's programs while beta is stopped, by way of
/// `exchange`. Then does what the manual says about beta's refusal, and parts the groups.
fn rename_exchanged_services(exchange: impl FnOnce(&Trial)) {
    let setup = pair("stop", "").with_group("mail", &["alpha", "beta"]);
    served(setup.with_table("www", "stop", &service("nfs")), |trial| {
        await_good(trial);
        trial.stop("beta");
        exchange(trial);
        trial.start("beta");
        trial.await_that("it refuses to start", |trial| !trial.cluster().is_running("beta"));
        activate(trial, &[["name = 'db'", "name = 'one'"], ["name = 'nfs'", "name = 'other'"]]);
        trial.start_again("beta");
        await_good(trial);
        trial.order("beta", &["takeover", "www"]);
        await_programs(trial, ["db.beta", "nfs.alpha"]);
    });
}

/// Changes the file, and has alpha make it active.
fn activate(trial: &Trial, changes: &[[&str; 2]]) {
    change(trial, changes);
    trial.reload("alpha");
    trial
        .await_that("it is active", |trial| trial.ask("alpha", &["settings", "--diff"]).is_empty());
}

fn await_programs(trial: &Trial, files: [&str; 2]) {
    trial.await_that("both run", |trial| files.iter().all(|file| exists(trial, file)));
}

#[test]
fn new_names_let_a_node_start_whose_exchange_nobody_else_has_read() {
    rename_exchanged_services(|trial| change(trial, &EXCHANGE));
}

#[test]
fn new_names_let_a_node_return_that_has_missed_an_exchange_in_two_steps() {
    let restart_with = |trial: &Trial, changes: &[[&str; 2]], programs| {
        activate(trial, changes);
        ["www", "mail"].into_iter().for_each(|group| trial.order("alpha", &["restart", group]));
        await_programs(trial, programs);
    };
    rename_exchanged_services(|trial| {
        restart_with(trial, &[["'db']", "'a']"], ["'nfs']", "'b']"]], ["a.alpha", "b.alpha"]);
        restart_with(trial, &[["'a']", "'nfs']"], ["'b']", "'db']"]], ["db.alpha", "nfs.alpha"]);
    });
}

#[test]
fn the_record_is_found_after_the_control_socket_has_moved() {
    served(pair("fence", ""), |trial| {
        change(trial, &[["', 'db']", "', 'successor']"]]);
        trial.kill_all("alpha");
        let moved = "#!/bin/bash\nexec \"${@/%.control/.moved}\"\n";
        trial.write_script("moved", moved);
        let moved = path(trial, "moved");
        trial.cluster_mut().set_wrapper(&moved);
        trial.await_that("all have ended", |trial| !trial.cluster().is_running("alpha"));
        trial.start("alpha");
        trial.await_that("it has stopped", |trial| !exists(trial, "db.alpha"));
        assert!(exists(trial, "alpha.moved"));
    });
}

#[test]
fn a_damaged_record_is_not_taken_for_an_empty_one() {
    served(pair("fence", ""), |trial| {
        trial.kill_all("alpha");
        let mut files = fs::read_dir(path(trial, "alpha.control.started")).unwrap();
        let file = files.next().unwrap().unwrap().path();
        fs::write(&file, "").unwrap();
        expect_refusal(trial);
        assert!(trial.cluster().journal("alpha").contains(file.to_str().unwrap()));
        fs::remove_file(file).unwrap();
        trial.start_again("alpha");
        trial.await_ready();
    });
}

#[test]
fn a_guarded_service_that_cannot_be_recorded_is_not_started() {
    served(pair("stop", ""), |trial| {
        trial.write("beta.control.started", "");
        drop(trial.ask("beta", &["takeover", "www"]));
        trial.await_that("it has tried", |it| it.has_alert("beta", AlertKind::GroupFailed, "www"));
        trial.await_holder("alpha");
        assert!(trial.alert_says("beta", AlertKind::ServiceFailed, "beta.control.started"));
    });
}

/// An agent that keeps in `limit.NODE` how many milliseconds its start may take.
const TIMED_AGENT: &str = r#"#!/bin/sh
cd DIRECTORY
case $1 in
start) echo $OCF_RESKEY_CRM_meta_timeout >limit; mv limit limit.$LIFESIGN_NODE ;;
stop) rm -f limit.$LIFESIGN_NODE ;;
monitor) [ -e limit.$LIFESIGN_NODE ] || exit 7 ;;
esac
"#;

#[test]
fn the_wait_for_a_slow_record_counts_towards_the_timeout_of_the_start() {
    let service = "[[group.service]]\nname = 'db'\nagent = 'ocf:own:db'\n\
                   start_timeout = '60s'\nstop_timeout = '3s'\n";
    let setup = Setup::pair().with_guard("stop").with_longest_promise("10s");
    with(setup.with_services(service), |trial| {
        fs::create_dir_all(path(trial, "resource.d/own")).unwrap();
        trial.write_script("resource.d/own/db", TIMED_AGENT);
        let root = path(trial, "");
        trial.cluster_mut().set_environment("OCF_ROOT", &root);
        trial.cluster_mut().set_environment("HA_RSCTMP", &root);
        trial.begin();
        trial.signal_executor("beta", Signal::SIGSTOP);
        let mut takeover = begin_takeover(trial);
        trial.await_that("it has stopped", |trial| !exists(trial, "limit.alpha"));
        trial::pause(5000);
        trial.signal_executor("beta", Signal::SIGCONT);
        assert!(takeover.wait().unwrap().success());
        let limit = fs::read_to_string(path(trial, "limit.beta")).unwrap();
        assert!(limit.trim().parse::<u32>().unwrap() < 59_000, "{limit}");
        assert!(!trial.has_alert("beta", AlertKind::GroupFailed, "www"));
    });
}

#[test]
fn a_standby_that_could_not_record_a_start_is_not_good() {
    served(pair("stop", ""), |trial| {
        trial.await_that("all is well", |trial| trial.is_good("alpha"));
        trial.write("beta.control.started", "");
        drop(trial.ask("beta", &["rehearse"]));
        trial.await_that("the holder knows it", |trial| !trial.is_good("alpha"));
    });
}

#[test]
fn a_guard_that_is_set_later_covers_what_was_started_before() {
    with(pair("address", "monitor_interval = '1h'\n"), |trial| {
        trial.begin();
        trial.write("hangs", "");
        trial.kill_all("alpha");
        trial.kill_all("beta");
        change(trial, &[["guard = \"address\"", "guard = \"stop\""]]);
        // Without saved settings, those of the file are active at once.
        fs::remove_dir_all(path(trial, "alpha")).unwrap();
        expect_refusal(trial);
    });
}

#[test]
fn a_guard_that_is_set_after_a_restart_covers_what_has_not_stopped() {
    served(pair("address", "monitor_interval = '500ms'\n"), |trial| {
        let is_stray = |trial: &Trial| trial.alert_says("alpha", AlertKind::ServiceStray, "www/db");
        trial.kill_all("alpha");
        let hangs = SCRIPT.replace("-e hangs", "-e hangs.$LIFESIGN_NODE");
        trial.write_script("service", &hangs.replace("echo $me >>twice", ":"));
        trial.write("hangs.alpha", "");
        trial.await_holder("beta");
        trial.start_again("alpha");
        trial.await_that("its monitor is believed", |it| it.is_complete("alpha") && !is_stray(it));
        change(trial, &[["guard = \"address\"", "guard = \"stop\""]]);
        reload_both(trial);
        trial.await_that("it is shown", is_stray);
        remove(trial, "hangs.alpha");
        trial.await_that("it is stopped", |trial| !exists(trial, "db.alpha"));
    });
}

#[test]
fn the_supervisor_goes_on_with_a_stop_that_has_begun() {
    served(pair("stop", ""), |trial| {
        trial.write("db.waits", "busy");
        trial.write("busy", "");
        trial.lab().set_cables("alpha", false);
        let stops = |trial: &Trial| fs::read(path(trial, "stops")).unwrap_or_default().len();
        trial.await_that("the stop has begun", |trial| stops(trial) > 0);
        trial.kill("alpha");
        trial.expect_throughout(700, "it is not begun again", |trial| stops(trial) == 1);
        remove(trial, "busy");
        let has_left = |trial: &Trial| trial.cluster().journal("alpha").contains("leave message");
        trial.await_that("the supervisor is done", has_left);
        assert!(stops(trial) == 1 && !exists(trial, "db.alpha"));
    });
}

#[test]
fn the_supervisor_replaces_an_executor_that_dies_under_it() {
    served(pair("stop", &service("web")), |trial| {
        trial.write("web.waits", "busy");
        trial.write("busy", "");
        trial.kill("alpha");
        trial.await_that("the stop has begun", |trial| exists(trial, "stops"));
        trial.signal_executor("alpha", Signal::SIGKILL);
        remove(trial, "busy");
        trial.await_that("all has stopped", |trial| !exists(trial, "db.alpha"));
    });
}

#[test]
fn a_service_that_was_seen_in_maintenance_is_stopped_although_its_monitor_fails() {
    served(pair("stop", "monitor_interval = '300ms'\n"), |trial| {
        let is_shown = |trial: &Trial| trial.has_alert("beta", AlertKind::ServiceStray, "www/db");
        let failing =
            SCRIPT.replace("monitor) ", "monitor) [ -e mute.$LIFESIGN_NODE ] && exit 1; ");
        trial.write_script("service", &failing);
        trial.order("alpha", &["maintenance", "on", "--for", "1h"]);
        trial.write("db.beta", "");
        trial.await_that("it is seen", is_shown);
        trial.write("mute.beta", "");
        trial.await_that("it seems to be gone", |trial| !is_shown(trial));
        trial.order("alpha", &["maintenance", "off"]);
        trial.await_that("it is stopped", |trial| !exists(trial, "db.beta"));
    });
}

#[test]
fn the_supervisor_stops_groups_side_by_side() {
    let setup = pair("stop", "").with_group("mail", &["alpha", "beta"]);
    served(setup.with_table("www", "stop", &service("web")), |trial| {
        // One after the other, whichever comes first, they would never end.
        trial.write_script("service", &SCRIPT.replace("stop) ", "stop) rm -f $2.unasked; "));
        for (name, other) in [("web", "db"), ("db", "web")] {
            trial.write(&format!("{name}.unasked"), "");
            trial.write(&format!("{name}.waits"), &format!("{other}.unasked"));
        }
        trial.kill("alpha");
        trial.await_that("both move", |it| exists(it, "web.beta") && exists(it, "db.beta"));
    });
}

/// Has beta take the group over, up to a start that waits for another program.
fn begin_delegated_start(trial: &Trial) -> Child {
    trial.write("delegates.beta", "");
    let takeover = begin_takeover(trial);
    trial.await_that("the start has begun", |trial| exists(trial, "delegated"));
    takeover
}

#[test]
fn a_start_that_somebody_else_has_killed_may_go_on_too() {
    served(pair("stop", "start_timeout = '8s'\n"), |trial| {
        let mut takeover = begin_delegated_start(trial);
        let all = trial.cluster_mut().lab_mut().machine("beta").process_ids().unwrap();
        let words = |id: &i32| fs::read_to_string(format!("/proc/{id}/cmdline"));
        let start = all.into_iter().find(|id| words(id).is_ok_and(|it| it.contains("\0start\0")));
        kill(Pid::from_raw(start.unwrap()), Signal::SIGKILL).unwrap();
        trial.expect_throughout(2000, "alpha waits", |trial| !exists(trial, "db.alpha"));
        remove(trial, "delegates.beta");
        trial.await_that("it is back", |trial| exists(trial, "db.alpha"));
        takeover.wait().unwrap();
    });
}

#[test]
fn a_killed_daemon_has_not_left_while_its_start_may_go_on() {
    served(pair("fence", "start_timeout = '8s'\n"), |trial| {
        let mut takeover = begin_delegated_start(trial);
        trial.kill("beta");
        takeover.wait().unwrap();
        trial.expect_throughout(2000, "alpha waits", |trial| !exists(trial, "db.alpha"));
        remove(trial, "delegates.beta");
        let has_left = |trial: &Trial| trial.cluster().journal("beta").contains("leave message");
        trial.await_that("the supervisor is done", has_left);
        assert!(!exists(trial, "db.beta"));
    });
}

#[test]
fn a_daemon_whose_executor_dies_during_a_start_leaves_it_to_the_supervisor() {
    served(pair("stop", "start_timeout = '4s'\n"), |trial| {
        let mut takeover = begin_delegated_start(trial);
        trial.signal_executor("beta", Signal::SIGKILL);
        trial.await_that("the daemon ends", |trial| !trial.cluster().is_running("beta"));
        remove(trial, "delegates.beta");
        takeover.wait().unwrap();
        trial.await_holder("alpha");
    });
}

#[test]
fn a_start_does_not_outlive_the_processes_that_would_end_it() {
    served(pair("stop", "start_timeout = '60s'\n"), |trial| {
        trial.write("slow.beta", "");
        let mut takeover = begin_delegated_start(trial);
        trial.kill_all("beta");
        takeover.wait().unwrap();
        let all = trial.cluster_mut().lab_mut().machine("beta").process_ids().unwrap();
        let words = |id: &i32| fs::read_to_string(format!("/proc/{id}/cmdline"));
        let starts = |id: &i32| words(id).is_ok_and(|words| words.contains("/service\0"));
        trial.await_that("the start has ended with its child", |_| !all.iter().any(starts));
    });
}

#[test]
fn a_daemon_that_cannot_leave_still_takes_a_corrected_stop() {
    with(pair("stop", ""), |trial| {
        change(trial, &[["'stop', 'db']", "'monitor', 'nothing']"]]);
        trial.begin();
        trial.signal("alpha", Signal::SIGTERM);
        trial.await_that("it is stuck", |it| it.status("alpha")["groups"][0]["role"] == "stuck");
        change(trial, &[["'monitor', 'nothing']", "'stop', 'db']"]]);
        reload_both(trial);
        trial.await_that("it has left", |trial| !trial.cluster().is_running("alpha"));
        trial.await_holder("beta");
    });
}

#[test]
fn a_command_of_a_replica_waits_for_no_file_in_the_state_directory() {
    with(pair("stop", ""), |trial| {
        let script = format!(
            "#!/bin/sh -e\ncd DIRECTORY\nmount -t tmpfs run /run\nflock -o alpha.www.command \
             timeout 20 {PROGRAM} in-turn DIRECTORY/alpha.www -- touch demoted\n"
        );
        trial.write_script("demote", &script);
        let status = Command::new("unshare").arg("--mount").arg(path(trial, "demote")).status();
        assert!(status.unwrap().success() && exists(trial, "demoted"));
    });
}

#[test]
fn a_kill_knows_the_list_of_an_earlier_release_without_reading_it_again() {
    with(pair("stop", ""), |trial| {
        for first in ["true", "sh -c 'sleep 60 &'"] {
            // To open a named pipe takes as long as a file of a hung mount.
            let script = format!(
                "#!/bin/sh -e\ncd DIRECTORY\nmount -t tmpfs run /run\nsleep 60 & earlier=$!\n\
                 cat /proc/sys/kernel/random/boot_id /proc/$earlier/stat >db.processes\n\
                 {PROGRAM} in-turn DIRECTORY/db -- {first}\nrm db.processes\nmkfifo db.processes\n\
                 timeout 20 {PROGRAM} in-turn --kill DIRECTORY/db -- true\nrm db.processes\n\
                 wait $earlier\n"
            );
            trial.write_script("kill", &script);
            let status = Command::new("unshare").arg("--mount").arg(path(trial, "kill")).status();
            assert_eq!(status.unwrap().code(), Some(128 + Signal::SIGKILL as i32), "{first}");
        }
    });
}

#[test]
fn a_stop_wakes_an_executor_that_a_signal_has_stopped() {
    served(pair("stop", ""), |trial| {
        trial.signal_executor("alpha", Signal::SIGSTOP);
        trial.lab().set_cables("alpha", false);
        trial.await_that("it moves", |trial| exists(trial, "db.beta"));
    });
}

#[test]
fn the_end_of_the_daemon_wakes_a_supervisor_that_a_signal_has_stopped() {
    served(pair("stop", ""), |trial| {
        trial.signal_supervisor("alpha", Signal::SIGSTOP);
        trial.kill("alpha");
        trial.await_that("it moves", |trial| exists(trial, "db.beta"));
    });
}

#[test]
fn a_file_that_is_reloaded_during_a_change_follows_it() {
    served(pair("stop", ""), |trial| {
        await_good(trial);
        let before = epoch(trial);
        trial.write("busy", "");
        trial.write("db.waits", "busy");
        change(trial, &[["name = 'db'", "name = 'one'"]]);
        reload_both(trial);
        trial.await_that("it stops for the change", |trial| exists(trial, "stops"));
        change(trial, &[["name = 'one'", "name = 'db'"]]);
        reload_both(trial);
        remove(trial, "busy");
        trial.await_that("both are through", |trial| epoch(trial) == before + 2);
        await_good(trial);
        assert_eq!(trial.ask("beta", &["settings", "--diff"]), "");
    });
}

#[test]
fn a_stop_command_of_forty_kilobytes_is_run_by_daemon_and_supervisor() {
    let long = format!("'stop', 'db', '{}']", "x".repeat(40_000));
    with(pair("stop", ""), |trial| {
        change(trial, &[["'stop', 'db']", &long]]);
        trial.begin();
        trial.order("beta", &["takeover", "www"]);
        trial.await_holder("beta");
        trial.kill("beta");
        trial.await_holder("alpha");
    });
}

#[test]
fn a_promise_stays_as_long_as_the_running_program_needs_it() {
    served(pair("stop", ""), |trial| {
        let before = epoch(trial);
        let successor = ["'start', 'db']", "'start', 'db', '--v2']"];
        change(trial, &[successor, ["stop_timeout = '3s'", "stop_timeout = '2s'"]]);
        for _ in 0..2 {
            reload_both(trial);
            trial.expect_throughout(1500, "the promise stays", |trial| epoch(trial) == before);
            assert_eq!(trial.status("alpha")["pending"]["settings"][0]["needs"], "group-start");
        }
        trial.order("alpha", &["restart", "www"]);
        trial.await_that("it is shortened", |trial| epoch(trial) > before);
    });
}

fn epoch(trial: &Trial) -> u64 {
    trial.status("beta")["settings"]["epoch"].as_u64().unwrap()
}

/// Gives the group a guard, which must not become active before the group has restarted.
fn expect_guard_to_wait(trial: &Trial) {
    let before = epoch(trial);
    change(trial, &[["guard = \"address\"", "guard = \"stop\""]]);
    reload_both(trial);
    trial.expect_throughout(1500, "the guard waits", |trial| epoch(trial) == before);
    assert_eq!(trial.status("alpha")["pending"]["settings"][0]["needs"], "group-start");
    trial.order("alpha", &["restart", "www"]);
    trial.await_that("it is active", |trial| epoch(trial) > before);
}

#[test]
fn a_new_guard_waits_while_a_removed_service_runs() {
    served(pair("address", &service("web")), |trial| {
        let before = epoch(trial);
        let web = service("web").replace("DIRECTORY/", &path(trial, "").to_string_lossy());
        change(trial, &[[&web, ""]]);
        reload_both(trial);
        trial.await_that("it is removed", |trial| epoch(trial) > before);
        expect_guard_to_wait(trial);
    });
}

#[test]
fn a_new_guard_waits_while_a_changed_service_runs() {
    served(pair("address", ""), |trial| {
        change(trial, &[["'start', 'db']", "'start', 'db', '--v2']"]]);
        expect_guard_to_wait(trial);
    });
}

#[test]
fn one_file_does_not_start_a_guarded_service_on_every_node() {
    with(pair("stop", ""), |trial| {
        let own = trial.write_changed("beta.toml", "stop_timeout", "stop_timeout");
        [trial::WITNESS, "alpha"].into_iter().for_each(|name| trial.start(name));
        trial.await_holder("alpha");
        trial.start_with("beta", &own);
        await_good(trial);
        drop(trial.write_changed("beta.toml", "stop_timeout", "everywhere = true\nstop_timeout"));
        trial.reload("beta");
        trial.await_that("it is read", |trial| !trial.status("beta")["pending"].is_null());
        trial.expect_throughout(1000, "it waits", |trial| !exists(trial, "db.beta"));
        trial.stop("beta");
        trial.start_with("beta", &own);
        trial.await_running("beta");
        trial.expect_throughout(1000, "it still waits", |trial| !exists(trial, "db.beta"));
        trial.stop("beta");
        fs::remove_dir_all(path(trial, "beta")).unwrap();
        trial.start_with("beta", &own);
        trial.expect_throughout(5000, "it waits without its state", |it| !exists(it, "db.beta"));
    });
}

#[test]
fn a_service_of_every_node_is_guarded_only_once_it_has_stopped_on_all() {
    let everywhere = "everywhere = true\nstop_timeout";
    served(pair("fence", ""), |trial| {
        let epoch = |trial: &Trial| trial.status("alpha")["settings"]["epoch"].as_u64().unwrap();
        change(trial, &[["stop_timeout", everywhere]]);
        reload_both(trial);
        trial.await_that("both run it", |trial| exists(trial, "twice"));
        remove(trial, "twice");
        let before = epoch(trial);
        trial.write("db.waits", &path(trial, "held").to_string_lossy());
        trial.write("held", "");
        change(trial, &[[everywhere, "stop_timeout"]]);
        reload_both(trial);
        trial.expect_throughout(1000, "the change waits", |trial| epoch(trial) == before);
        remove(trial, "held");
        trial.await_that("the change is active", |trial| epoch(trial) > before);
        assert!(!exists(trial, "db.alpha") || !exists(trial, "db.beta"));
    });
}

#[test]
fn a_service_of_every_node_is_not_guarded_while_a_dead_daemon_has_left_it_running() {
    let everywhere = "everywhere = true\nstop_timeout";
    served(pair("stop", ""), |trial| {
        let epoch = |trial: &Trial| trial.status("alpha")["settings"]["epoch"].as_u64().unwrap();
        change(trial, &[["stop_timeout", everywhere]]);
        reload_both(trial);
        trial.await_that("both run it", |trial| exists(trial, "twice"));
        remove(trial, "twice");
        let before = epoch(trial);
        trial.kill_all("beta");
        trial.await_that("beta is missed", |trial| trial.peer("alpha", "beta")["state"] != "alive");
        change(trial, &[[everywhere, "stop_timeout"], ["name = 'db'", "name = 'store'"]]);
        trial.reload("alpha");
        let is_unchanged = |trial: &Trial| epoch(trial) == before && exists(trial, "db.alpha");
        trial.expect_throughout(1000, "the change waits", is_unchanged);
        let pending = &trial.status("alpha")["pending"];
        assert!(pending["remedy"].as_str().unwrap().contains("beta"), "{pending}");
        trial.write("hangs", "");
        trial.start_again("beta");
        let is_told = |trial: &Trial| trial.alert_says("beta", AlertKind::ServiceFailed, "www/db");
        trial.await_that("the failed stop is told", is_told);
        trial.expect_throughout(1000, "the change waits", |trial| epoch(trial) == before);
        remove(trial, "hangs");
        for name in ["beta", "alpha"] {
            trial.kill_all(name);
            trial.start_again(name);
        }
        trial.await_that("the change is active", |trial| epoch(trial) > before);
        trial.await_that("one runs it", |trial| {
            exists(trial, "db.alpha") != exists(trial, "db.beta")
        });
    });
}

#[test]
fn a_service_of_every_node_that_the_record_lacks_stops_before_it_is_guarded() {
    let everywhere = "everywhere = true\nstop_timeout";
    with(pair("stop", ""), |trial| {
        let epoch = |trial: &Trial| trial.status("alpha")["settings"]["epoch"].as_u64().unwrap();
        change(trial, &[["stop_timeout", everywhere]]);
        trial.begin();
        trial.await_that("all is well", |trial| trial.is_good("alpha"));
        drop(trial.ask("alpha", &["disable", "www"]));
        trial.await_that("none runs it", |it| !exists(it, "db.alpha") && !exists(it, "db.beta"));
        trial.await_that("the record is empty", |trial| {
            fs::read_dir(path(trial, "beta.control.started")).unwrap().count() == 0
        });
        let _if_one_has_seen_the_other = fs::remove_file(path(trial, "twice"));
        let before = epoch(trial);
        // No monitor finds it, and no stop ends it.
        trial.write("db.beta", "");
        trial.write("hangs", "");
        change(trial, &[[everywhere, "stop_timeout"]]);
        reload_both(trial);
        let is_told = |trial: &Trial| trial.alert_says("beta", AlertKind::ServiceFailed, "www/db");
        trial.await_that("the failed stop is told", is_told);
        trial.expect_throughout(1000, "the change waits", |trial| epoch(trial) == before);
        remove(trial, "hangs");
        trial.kill_all("beta");
        trial.start_again("beta");
        trial.await_that("the change is active", |trial| epoch(trial) > before);
        assert!(!exists(trial, "db.beta"));
    });
}

#[test]
fn a_service_of_every_node_runs_on_while_a_group_that_needs_it_is_in_maintenance() {
    let everywhere = "everywhere = true\nstop_timeout";
    let setup = pair("stop", "").with_group("mail", &["alpha", "beta"]);
    let check = "[[group.ready]]\nservice = 'mail/db'\n";
    with(setup.with_table("www", "address", check), |trial| {
        change(trial, &[["stop_timeout", everywhere]]);
        trial.begin();
        trial.await_that("all is well", |trial| trial.is_good("alpha"));
        let _if_one_has_seen_the_other = fs::remove_file(path(trial, "twice"));
        trial.order("alpha", &["maintenance", "on", "--for", "1h", "www"]);
        change(trial, &[[everywhere, "stop_timeout"], [check, ""]]);
        reload_both(trial);
        trial.await_that("it is read", |trial| !trial.status("beta")["pending"].is_null());
        trial.expect_throughout(1000, "both run it", |trial| {
            exists(trial, "db.alpha") && exists(trial, "db.beta")
        });
    });
}

#[test]
fn a_service_of_every_node_that_has_left_the_file_is_stopped_by_the_next_daemon() {
    with(pair("address", ""), |trial| {
        change(trial, &[["stop_timeout", "everywhere = true\nstop_timeout"]]);
        trial.begin();
        trial.await_that("all is well", |trial| trial.is_good("alpha"));
        trial.kill_all("beta");
        change(trial, &[["'db']", "'new']"]]);
        trial.write_script("service", &SCRIPT.replace("stop) ", "stop) [ -e stuck ] && exit 1; "));
        trial.write("stuck", "");
        trial.start_again("beta");
        let file = "beta.control.started/*.everywhere.0";
        trial.await_that("it is told", |trial| {
            trial.alert_says("beta", AlertKind::ServiceFailed, file)
        });
        trial.await_that("its successor runs", |trial| exists(trial, "new.beta"));
        remove(trial, "stuck");
        trial.kill_all("beta");
        trial.start_again("beta");
        trial.await_that("it has stopped", |trial| !exists(trial, "db.beta"));
        assert!(exists(trial, "new.beta"));
        trial.stop("beta");
        assert_eq!(fs::read_dir(path(trial, "beta.control.started")).unwrap().count(), 0);
        let _if_one_has_seen_the_other = fs::remove_file(path(trial, "twice"));
    });
}

#[test]
fn a_service_of_every_node_starts_again_if_the_stop_of_a_removed_one_has_ended_it() {
    let keys = "everywhere = true\nmonitor_interval = '1h'\n";
    // The script ignores a further word.
    let twin = service("twin").replace("'twin']", "'db', 'twin']");
    served(pair("address", &format!("{keys}{twin}{keys}")), |trial| {
        trial.await_that("all is well", |trial| trial.is_good("alpha"));
        change(trial, &[["'db', 'twin']", "'new']"]]);
        trial.reload("beta");
        trial.await_that("both run", |trial| exists(trial, "new.beta") && exists(trial, "db.beta"));
        let _if_one_has_seen_the_other = fs::remove_file(path(trial, "twice"));
    });
}

#[test]
fn a_holder_is_not_good_while_a_new_service_of_every_node_starts() {
    let on_every_node = |name| service(name) + "everywhere = true\n";
    with(Setup::of(&["alpha"]).with_services(&on_every_node("db")), |trial| {
        trial.start_all();
        trial.await_that("all is well", |trial| trial.is_good("alpha"));
        ["slow.alpha", "delegates.alpha"].into_iter().for_each(|file| trial.write(file, ""));
        let file = fs::read_to_string(trial.settings()).unwrap();
        let folder = trial.cluster().directory().to_str().unwrap();
        trial.write("lifesign.toml", &(file + &on_every_node("new").replace("DIRECTORY", folder)));
        trial.reload("alpha");
        trial.await_that("it starts", |trial| exists(trial, "delegated"));
        trial.expect_throughout(4000, "it is not good", |trial| !trial.is_good("alpha"));
        remove(trial, "delegates.alpha");
        trial.await_that("all is well again", |trial| trial.is_good("alpha"));
    });
}

#[test]
fn a_node_remembers_that_it_has_consented_to_guarding_a_service_of_every_node() {
    let (plain, everywhere) = ("'db']\nstop_timeout", "'db']\neverywhere = true\nstop_timeout");
    let setup = pair("stop", "").with_group("mail", &["alpha", "beta"]);
    with(setup.with_table("www", "stop", &service("web")), |trial| {
        let agreed = |trial: &Trial| trial.status("alpha")["settings"].clone();
        change(trial, &[[plain, everywhere]]);
        trial.begin();
        trial.await_that("all is well", |trial| trial.is_good("alpha"));
        let _if_one_has_seen_the_other = fs::remove_file(path(trial, "twice"));
        let before = agreed(trial)["epoch"].clone();
        // The slow stop of the other group keeps the change open.
        trial.write("web.waits", "busy");
        trial.write("busy", "");
        change(trial, &[[everywhere, plain], ["\"www\"", "\"site\""], ["\"mail\"", "\"post\""]]);
        reload_both(trial);
        trial.await_that("the change is under way", |trial| !agreed(trial)["change"].is_null());
        trial.kill_all("beta");
        remove(trial, "busy");
        trial.await_that("the change is active", |trial| agreed(trial)["epoch"] != before);
        trial.await_that("alpha runs it", |trial| exists(trial, "db.alpha"));
        trial.lab().set_cables("beta", false);
        trial.start_again("beta");
        trial.expect_throughout(3000, "beta starts nothing", |trial| !exists(trial, "db.beta"));
    });
}

#[test]
fn a_group_that_comes_to_need_the_watchdog_gets_it() {
    let table = "[watchdog]\ndevice = { alpha = 'DIRECTORY/alpha.watchdog', \
                 beta = 'DIRECTORY/beta.watchdog' }\ntimeout = '2s'\n";
    with(pair("address", table).with_longest_promise("40s"), |trial| {
        ["alpha", "beta"].into_iter().for_each(|name| trial.add_watchdog(name, Kind::obedient()));
        trial.begin();
        assert!(trial.status("alpha")["watchdog"].is_null(), "it is left to other programs");
        change(trial, &[["guard = \"address\"", "guard = \"stop\""]]);
        reload_both(trial);
        trial.await_that("it is armed", |it| it.status("alpha")["watchdog"]["state"] == "armed");
        trial.await_holder("alpha");
        trial.signal("alpha", Signal::SIGSTOP);
        trial.await_bite("alpha");
        remove(trial, "db.alpha");
        trial.await_holder("beta");
    });
}

/// Stands in for systemd, which gives up a stop while there is `hangs`.
const SYSTEMCTL: &str = r#"#!/bin/sh
cd DIRECTORY
export LIFESIGN_NODE=$(ip -o address | grep -q ' 10.77.0.1/' && echo alpha || echo beta)
state() { cat state.$LIFESIGN_NODE 2>/dev/null || echo inactive; }
case $1 in
show) echo LoadState=loaded; echo ActiveState=$(state)
    [ -e db.$LIFESIGN_NODE ] && cat remains ;;
start) ./service up db; echo active >state.$LIFESIGN_NODE ;;
stop) if ./service stop db; then echo inactive; else echo failed; fi >state.$LIFESIGN_NODE ;;
is-active) state; state | grep -qx active || exit 3 ;;
esac
exit 0
"#;

#[test]
fn a_failed_unit_with_processes_has_not_stopped() {
    expect_stuck_unit("TasksCurrent=1\n", |_| {});
}

#[test]
fn a_guarded_unit_whose_stop_command_has_failed_has_not_stopped() {
    expect_stuck_unit(FAILED_COMMAND, |_| {});
}

#[test]
fn a_unit_stays_guarded_while_one_file_alone_has_no_guard() {
    expect_stuck_unit(FAILED_COMMAND, |trial| {
        change(trial, &[["guard = \"stop\"", "guard = \"address\""]]);
        trial.reload("alpha");
        trial.await_that("it is read", |trial| !trial.status("alpha")["pending"].is_null());
    });
}

/// What systemd says of a unit that waits for the restart of a client that was killed.
const KILLED_CLIENT: &str =
    "echo 'SubState=auto-restart\nExecMainCode=2\nExecStart=/bin/docker ; argv[]=x'";

/// Runs `script` with `$stop`, the guarded stop of `db.service`. These `cases` are how `systemctl`
/// answers. Where they say nothing, a unit is inactive.
fn play_stop(cases: &str, script: &str) {
    with(Setup::pair(), |trial| {
        let systemctl = format!(
            "#!/bin/sh\ncd DIRECTORY\ncase $* in *ActiveState*) echo ActiveState=inactive ;; esac\n\
             case $* in\n{cases}\nesac\n"
        );
        fs::create_dir(path(trial, "sbin")).unwrap();
        trial.write_script("sbin/systemctl", &systemctl);
        let script = format!(
            "#!/bin/sh -e\ncd DIRECTORY\nmount --bind sbin /usr/local/sbin\n\
             mount -t tmpfs -o size=64k run /run\nmkdir -p /run/systemd/system\n\
             PATH=/usr/local/sbin:$PATH\n\
             stop='timeout 30 {PROGRAM} stop-unit db.service --guarded'\n\
             {script}\n"
        );
        trial.write_script("stop", &script);
        let status = Command::new("unshare").arg("--mount").arg(path(trial, "stop")).status();
        assert!(status.unwrap().success());
    });
}

#[test]
fn a_part_whose_client_was_killed_is_stopped_after_its_restart() {
    // The part waits until it has been asked three times. Then the unit's own client is killed.
    let cases = format!(
        "*ConsistsOf*db.service) echo side.service ;;\n\
         *ActiveState*side.service) echo >>side; [ $(wc -l <side) -ge 3 ] || {KILLED_CLIENT} ;;\n\
         *ActiveState*db.service) [ $(wc -l <side) -lt 2 ] || [ $(wc -l <side) -ge 5 ] ||\n\
         {KILLED_CLIENT} ;;\n\
         stop*) [ $(wc -l <side) -ge 5 ] ;;"
    );
    play_stop(&cases, ": >side; $stop");
    let cases = cases.replace("-lt 2", "-lt 9").replace("-ge 5", "-ge 3");
    play_stop(&cases, ": >side; $stop");
    // A target has no process that the wait could hold up, so no patience ends it.
    let cases = cases.replace("db.service", "db.target");
    play_stop(&cases, ": >side; ${stop%db.service*} db.target --guarded --wait-ms=1");
}

#[test]
fn a_part_that_restarts_without_end_lets_the_others_stop_and_stays_in_doubt() {
    let cases = format!(
        "*ConsistsOf*db.service) echo side.service ;;\n\
         *ActiveState*side.service) [ -e stopped ] || {KILLED_CLIENT} ;;\n\
         stop*) : >stopped ;;"
    );
    let script = "for attempt in 1 2; do\n\
                  if $stop --wait-ms=200 2>said; then exit 1; fi; [ -e stopped ]\ndone\n\
                  grep -q side.service said\nrm $(grep -o '/run/.*' said)\n$stop";
    play_stop(&cases, script);
    let is_full = "cat /dev/zero >/run/all 2>said || :";
    play_stop(&cases, &format!("{is_full}\n{}", script.replace("side.service", "parts")));
}

#[test]
fn a_long_silence_of_systemd_leaves_only_clients_in_doubt() {
    let cases = "*ConsistsOf*) [ -e stopped ] ;;\nstop*) : >stopped ;;";
    play_stop(cases, "$stop --wait-ms=200; [ -z \"$(find /run -type f)\" ]");
    let client = format!("*ActiveState*) echo 'ExecStart=/bin/docker ; argv[]=x' ;;\n{cases}");
    play_stop(&client, "if $stop --wait-ms=200 2>said; then exit 1; fi; grep -q db.service said");
}

#[test]
fn a_later_doubt_replaces_no_earlier_one() {
    let cases = format!(
        "*ConsistsOf*db.service) echo side.service; [ ! -e silent ] ;;\n\
         *ActiveState*side.service) [ -e stopped ] || {KILLED_CLIENT} ;;\n\
         stop*) : >stopped; rm -f silent ;;"
    );
    let attempt = "if $stop --wait-ms=200 2>said; then exit 1; fi; grep -q side.service said";
    play_stop(&cases, &format!("{attempt}\n: >silent\n{attempt}"));
}

#[test]
fn a_part_with_an_escaped_name_is_waited_for() {
    let cases = r#"*ConsistsOf*db.service) printf '%s\n' '"app@a\\x2db.service"' ;;
        *ActiveState*' app@a\x2db.service') [ ! -e asked ] || { echo >>asked
        [ $(wc -l <asked) -ge 3 ] || echo ActiveState=deactivating; } ;;
        stop*) : >asked ;;"#;
    play_stop(cases, "$stop; [ $(wc -l <asked) -ge 3 ]");
}

#[test]
fn a_question_that_systemd_does_not_answer_is_asked_again() {
    for question in ["*ConsistsOf*db.service", "*ActiveState*side.service"] {
        let cases = format!(
            "{question}) [ -e failed ] || {{ : >failed; exit 1; }} ;; esac; case $* in\n\
             *ConsistsOf*db.service) echo side.service ;;\n\
             *ActiveState*side.service) : >answered ;;\n\
             stop*) [ -e answered ] ;;"
        );
        play_stop(&cases, "$stop");
    }
    // After the stop, the part gives no answer, is still active, and has stopped.
    let cases = "*ConsistsOf*db.service) echo side.service ;;\n\
                 *ActiveState*side.service) [ ! -e asked ] || { echo >>asked\n\
                 case $(wc -l <asked) in 1) exit 1 ;; 2) echo ActiveState=active ;; esac; } ;;\n\
                 stop*) : >asked ;;";
    play_stop(cases, "$stop; [ $(wc -l <asked) -ge 3 ]");
    let cases = "*ConsistsOf*) [ ! -e stopped ] ;;\nstop*) : >stopped ;;";
    play_stop(cases, "if $stop 2>said; then exit 1; fi");
}

#[test]
fn a_part_that_systemd_loads_during_the_stop_is_judged_too() {
    let cases = "*ConsistsOf*db.service) [ ! -e stopped ] || echo side.service ;;\n\
                 *ActiveState*side.service) echo TasksCurrent=1 ;;\n\
                 stop*) : >stopped ;;";
    play_stop(cases, "if $stop 2>said; then exit 1; fi; grep -q side.service said");
}

const FAILED_COMMAND: &str = "ExecStop={ path=/bin/docker ; ignore_errors=no ; status=1 }\n";

/// Fails the stop of a unit after a `prelude`. Of the unit, systemd then says that this `remains`.
fn expect_stuck_unit(remains: &str, prelude: impl FnOnce(&Trial)) {
    let unit =
        "[[group.service]]\nname = 'db'\nagent = 'systemd:db.service'\nstop_timeout = '2s'\n";
    let setup = Setup::patient_pair().with_guard("stop").with_longest_promise("10s");
    with(setup.with_services(unit), |trial| {
        trial.write("remains", remains);
        fs::create_dir(path(trial, "sbin")).unwrap();
        trial.write_script("sbin/systemctl", SYSTEMCTL);
        let machine = "#!/bin/sh\nexec unshare --mount sh -c \
            'mount --bind DIRECTORY/sbin /usr/local/sbin && exec \"$@\"' sh \"$@\"\n";
        trial.write_script("machine", machine);
        let machine = path(trial, "machine");
        trial.cluster_mut().set_wrapper(&machine);
        trial.begin();
        prelude(trial);
        trial.write("hangs", "");
        drop(trial.ask("beta", &["takeover", "www"]));
        trial.await_that("it is stuck", |it| it.status("alpha")["groups"][0]["role"] == "stuck");
        remove(trial, "hangs");
        trial.await_that("it has stopped", |trial| trial.holder(0).is_some());
    });
}
