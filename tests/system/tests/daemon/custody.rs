//! Replicas that hang, commands that are orphaned, and agents that forbid a promotion.

use std::fs::{self, File};
use std::path::PathBuf;

use lifesign_control::report::AlertKind;
use lifesign_system_tests::trial::{self, Setup, Trial};
use lifesign_tests::needs;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::PROGRAM;

fn path(trial: &Trial, name: &str) -> PathBuf {
    trial.cluster().directory().join(name)
}

fn is_locked(trial: &Trial, name: &str) -> bool {
    File::open(path(trial, name)).unwrap().try_lock().is_err()
}

/// Runs `body` with the holder of a pair and the other server.
fn pair(has_agent: bool, body: impl FnOnce(&mut Trial, [&str; 2])) {
    for program in ["flock", "setsid", "timeout"] {
        needs::program(program);
    }
    let own = ["start", "stop", "monitor", "promote", "demote", "follow"];
    let own = own.map(|key| format!("{key} = ['DIRECTORY/resource.d/own/db']\n")).concat();
    let service = format!(
        "[[group.service]]\nname = 'db'\npromotable = true\nmonitor_interval = '300ms'\n\
         caught_up = ['/bin/true']\n{}",
        if has_agent { "agent = 'ocf:own:db'\n" } else { &own }
    );
    let setup = Setup::pair().with_guard("stop").with_longest_promise("10s");
    trial::run(PROGRAM, setup.with_services(&service), |trial| {
        fs::create_dir_all(path(trial, "resource.d/own")).unwrap();
        trial.write_script("resource.d/own/db", include_str!("custody/agent.sh"));
        let root = path(trial, "");
        trial.cluster_mut().set_environment("OCF_ROOT", &root);
        trial.cluster_mut().set_environment("HA_RSCTMP", &root);
        trial.start_all();
        await_good(trial);
        let is_alpha = path(trial, "alpha.promoted").exists();
        body(trial, if is_alpha { ["alpha", "beta"] } else { ["beta", "alpha"] });
        assert_eq!(fs::read_to_string(path(trial, "wrong")).unwrap_or_default(), "");
    });
}

fn await_good(trial: &Trial) {
    trial.await_ready();
    trial.await_that("both are good", |trial| trial.is_good("alpha") && trial.is_good("beta"));
}

#[test]
fn a_hung_primary_is_killed_by_a_later_daemon_and_by_the_supervisor() {
    pair(false, |trial, [first, second]| {
        trial.stop(second);
        trial.start_again(second);
        await_good(trial);
        trial.order(second, &["takeover", "www"]);
        await_good(trial);
        trial.write(&format!("{second}.hangs"), "");
        trial.await_holder(first);
        assert!(!path(trial, &format!("{second}.hangs")).exists());

        trial.signal(first, Signal::SIGSTOP);
        trial.write(&format!("{first}.hangs"), "");
        trial.kill(first);
        trial.await_that("it is stopped", |it| !path(it, &format!("{first}.promoted")).exists());
        assert!(!path(trial, &format!("{first}.hangs")).exists());
    });
}

#[test]
fn an_endless_follow_ends_before_the_next_command_and_with_the_daemon() {
    pair(false, |trial, [_, second]| {
        let await_copy = |trial: &mut Trial, count| {
            trial.start_again(second);
            trial.await_that("it copies", |trial| {
                fs::read(path(trial, "copies")).is_ok_and(|lines| lines.len() >= count)
            });
        };
        trial.stop(second);
        trial.write("slow", "");
        await_copy(trial, 1);
        let mut own = trial.cluster_mut().lab_mut().machine(second).process_ids().unwrap();
        own.retain(|id| {
            let words = fs::read_to_string(format!("/proc/{id}/cmdline")).unwrap_or_default();
            matches!(words.split('\0').nth(1), Some("run" | "in-turn"))
        });
        for signal in [Signal::SIGSTOP, Signal::SIGKILL] {
            own.iter().for_each(|id| _ = kill(Pid::from_raw(*id), signal));
        }
        assert!(is_locked(trial, &format!("{second}.follow")), "it is an orphan");
        await_copy(trial, 2);
        trial.stop(second);
        trial.await_that("it ends", |trial| !is_locked(trial, &format!("{second}.follow")));
        assert!(is_locked(trial, &format!("{second}.restarted")), "what it has started runs on");
    });
}

#[test]
fn an_agent_that_vetoes_is_not_promoted() {
    pair(true, |trial, [first, second]| {
        trial.write(&format!("{second}.promotion"), "-INFINITY");
        trial.await_that("an alert", |trial| {
            trial.alert_says(second, AlertKind::ReplicaFailed, "forbids a promotion")
        });
        assert!(!trial.cluster().ask(second, &["takeover", "www"]).unwrap().status.success());
        trial.expect_to_stay(first, 1000);
        trial.write(&format!("{second}.promotion"), "5");
        await_good(trial);
        trial.order(second, &["takeover", "www"]);
        trial.await_holder(second);
    });
}
