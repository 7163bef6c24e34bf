//! The decision thread waits for no disk, and for no program of the lease.

use std::fs;

use lifesign_control::report::AlertKind;
use lifesign_system_tests::trial::{self, Setup, Trial, WITNESS};
use lifesign_tests::needs;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::PROGRAM;

const PARTS: &str = "[[group.service]]\nname = \"db\"\nstart = [\"/bin/true\"]\n\
    stop = [\"/bin/true\"]\n[[group.ready]]\ncommand = [\"/bin/true\"]\nlimit = \"5s\"\n\
    [[notify]]\ncommand = [\"/bin/true\"]\n";

/// Returns the process whose first thread is the decision thread: the parent of the executor.
fn daemon(trial: &mut Trial, name: &str) -> String {
    let ids = trial.cluster_mut().lab_mut().machine(name).process_ids().unwrap();
    let states = ids.iter().filter_map(|id| fs::read_to_string(format!("/proc/{id}/status")).ok());
    let executor = states.into_iter().find(|it| it.starts_with("Name:\tlifesign-exec\n")).unwrap();
    executor.lines().find_map(|line| line.strip_prefix("PPid:\t")).unwrap().to_owned()
}

#[test]
fn it_sleeps_when_the_executor_is_dead() {
    trial::run(PROGRAM, Setup::patient_pair(), |trial| {
        trial.begin();
        // That keeps the daemon from exiting.
        trial.order("alpha", &["maintenance", "on", "--for", "1h"]);
        let path = format!("/proc/{}/status", daemon(trial, "alpha"));
        trial.signal_executor("alpha", Signal::SIGKILL);
        trial.await_that("it is told", |it| it.has_alert("alpha", AlertKind::ExecutorDead, ""));
        let sleeps = || fs::read_to_string(&path).unwrap().contains("State:\tS");
        trial.await_that("it sleeps", |_| (0..10).all(|_| sleeps()));
    });
}

#[test]
fn it_names_no_file_through_reload_apply_and_moves() {
    trial::run(PROGRAM, Setup::patient_pair().with_services(PARTS), |trial| {
        // Each server installs a file of its own.
        let copy = trial.write_changed("beta.toml", "version", "version");
        trial.start(WITNESS);
        trial.start("alpha");
        trial.start_with("beta", &copy);
        trial.await_ready();
        let (log, id) = (trial.cluster().directory().join("calls"), daemon(trial, "alpha"));
        let words = format!("strace -qq -e trace=%file,accept4,bpf -o {} -p {id}", log.display());
        let mut strace = needs::command(&words).spawn().unwrap();
        let calls = || fs::read_to_string(&log).unwrap_or_default();
        trial.await_that("it is traced", |trial| {
            trial.is_good("alpha") && calls().contains("accept4(")
        });

        trial.reload("alpha");
        trial.await_that("it has reloaded", |trial| {
            trial.cluster().journal("alpha").contains("lifesign.toml is active")
        });
        let file = trial.write_changed("new.toml", "100/24\"", "100/24\", \"10.77.0.110/24\"");
        trial.order("alpha", &["apply", &file.to_string_lossy()]);
        for words in [&["disable", "www"][..], &["enable", "www"], &["standby"], &["takeover"]] {
            trial.order("alpha", words);
        }
        trial.await_holder("alpha");

        kill(Pid::from_raw(strace.id().try_into().unwrap()), Signal::SIGINT).unwrap();
        strace.wait().unwrap();
        // What is below these is the kernel's own state, and on no disk.
        let is_file = |line: &&str| !line.contains("\"/proc/") && !line.contains("\"/sys/");
        let calls = calls();
        let named: Vec<&str> =
            calls.lines().filter(|it| it.contains('"')).filter(is_file).collect();
        assert_eq!(named, [""; 0]);
        assert!(!calls.contains("bpf("), "{calls}");
    });
}
