//! What is in the kernel after a daemon has ended, in whatever way.

use std::fs;
use std::process::Command;

use lifesign_system_tests::trial::{self, Setup, Trial};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::PROGRAM;

/// Returns whether anything on alpha keeps the service address from working when it is set by hand.
fn is_blocked(trial: &mut Trial) -> bool {
    trial.run_on("alpha", "ip address replace 10.77.0.100/32 dev eth0");
    let said = trial.said_on("alpha", "ping -c 1 -W 1 10.77.0.100");
    trial.run_on("alpha", "ip address delete 10.77.0.100/32 dev eth0");
    !said.contains(" 1 received") || !trial.run_on("alpha", "nft list tables").is_empty()
}

fn clean(trial: &mut Trial) -> (Option<i32>, String) {
    let mut command = Command::new(PROGRAM);
    command.arg("clean").arg(trial.settings());
    let alpha = trial.cluster_mut().lab_mut().machine("alpha");
    let output = alpha.within(|| command.output()).unwrap();
    (output.status.code(), String::from_utf8_lossy(&output.stderr).into_owned())
}

/// Returns the processes of lifesign on alpha.
fn processes(trial: &mut Trial) -> Vec<Pid> {
    let alpha = trial.cluster_mut().lab_mut().machine("alpha");
    let (all, first) = (alpha.process_ids().unwrap(), alpha.first_process());
    let is_alive = |id: &i32| fs::read_link(format!("/proc/{id}/exe")).is_ok();
    all.into_iter().filter(|id| Some(*id) != first && is_alive(id)).map(Pid::from_raw).collect()
}

#[test]
fn the_supervisor_of_a_killed_daemon_leaves_nothing() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        trial.begin();
        trial.stop("beta");
        trial.kill("alpha");
        while !processes(trial).is_empty() {
            trial::pause(20);
        }
        assert!(!is_blocked(trial));
    });
}

#[test]
fn clean_removes_what_a_stop_has_left_against_proxy_arp() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        trial.run_on("alpha", "sysctl -qw net.ipv4.conf.eth0.proxy_arp=1");
        let left =
            |trial: &mut Trial| ["ip rule", "nft list tables"].map(|it| trial.run_on("alpha", it));
        let before = left(trial);
        trial.begin();
        trial.stop("alpha");
        assert_ne!(left(trial), before);
        assert_eq!(clean(trial), (Some(0), String::new()));
        assert_eq!(left(trial), before);
    });
}

#[test]
fn clean_removes_what_killed_processes_have_left_and_nothing_of_a_running_daemon() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        trial.begin();
        let (status, said) = clean(trial);
        assert!(status == Some(1) && said.contains("stop it first"), "{status:?}: {said}");
        trial.await_holder("alpha");
        trial.stop("beta");
        let all = processes(trial);
        for signal in [Signal::SIGSTOP, Signal::SIGKILL] {
            // The children of the daemon may end with it.
            all.iter().for_each(|process| _ = kill(*process, signal));
        }
        trial.await_nobody();
        assert!(is_blocked(trial));
        assert_eq!(clean(trial), (Some(0), String::new()));
        assert!(!is_blocked(trial));
    });
}
