//! The page on coming from keepalived, played as it is printed.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use lifesign::lab::machine::Process;
use lifesign_control::report::AlertKind;
use lifesign_system_tests::trial::{self, Setup, Trial, pause};
use lifesign_tests::needs;
use nix::sys::signal::Signal;

use super::{NODES, import, start_keepalived};
use crate::PROGRAM;
use crate::daemon::blocks;

const PAGE: &str = include_str!("../../../../linux/docs/from-keepalived.md");

/// A pair that runs keepalived with its usual timing, and has the imported settings.
struct Pair<'t> {
    trial: &'t mut Trial,
    keepalived: BTreeMap<String, Process>,
    settings: PathBuf,
}

impl<'t> Pair<'t> {
    fn begin(trial: &'t mut Trial) -> Self {
        for (node, state) in NODES.into_iter().zip(["MASTER\npriority 150", "BACKUP"]) {
            let text = format!(
                "vrrp_instance www {{\ninterface eth0\nvirtual_router_id 7\nstate {state}\n\
                 virtual_ipaddress {{\n10.77.0.100/24\n}}\n}}\n"
            );
            trial.write(&format!("{node}.conf"), &text);
        }
        let (settings, _) = import(trial, &["alpha.conf", "beta.conf"]);
        let keepalived = NODES.map(|node| (node.to_owned(), start_keepalived(trial, node))).into();
        trial.await_that("keepalived serves", |trial| trial.lab().holders(0) == ["alpha"]);
        Self { trial, keepalived, settings }
    }

    /// Gives each command on the node that its comment names.
    fn play(&mut self, block: &str) {
        for line in block.lines() {
            let (command, node) = line.split_once("# on ").unwrap();
            match command.trim() {
                "systemctl disable --now keepalived" => {
                    self.keepalived[node].signal(Signal::SIGTERM).unwrap();
                    self.keepalived[node].wait(Duration::from_secs(30)).unwrap().unwrap();
                }
                "systemctl enable --now keepalived" => {
                    self.keepalived.insert(node.to_owned(), start_keepalived(self.trial, node));
                }
                "systemctl disable --now lifesign" => self.trial.stop(node),
                "systemctl enable --now lifesign" => {
                    self.trial.start_with(node, &self.settings);
                    self.trial.await_running(node);
                }
                line => {
                    needs::program("ping");
                    let control = self.trial.cluster().control(node);
                    let script = format!(
                        "lifesign() {{ {PROGRAM} \"$@\" --control {} >/dev/null 2>&1; }}; {line} wait",
                        control.display()
                    );
                    let mut shell = Command::new("/bin/sh");
                    shell.args(["-c", &script]);
                    self.trial.cluster_mut().lab_mut().machine(node).start(shell).unwrap();
                    // As long as it takes to change the terminal.
                    pause(1000);
                }
            }
        }
    }

    /// Switches over, and returns for how many milliseconds a client has had no answer.
    fn switch_over(&mut self) -> u64 {
        let (client, begun_us) = (self.trial.client(), self.trial.lab().now_us());
        let steps = blocks(PAGE, "Switch over");
        self.play(steps[0]);
        self.trial.await_that("beta sees the master", |it| {
            it.alert_says("beta", AlertKind::AddressConflict, "10.77.0.100")
        });
        assert_eq!(self.trial.lab().holders(0), ["alpha"]);
        self.play(steps[1]);
        self.trial.await_that("all is good", |it| it.is_good("alpha") && it.is_good("beta"));
        self.trial.await_holder("alpha");
        assert!(self.trial.seen_since(begun_us).len() == 3, "it went to beta and came back");
        client.log().longest_outage_us(begun_us, self.trial.lab().now_us()) / 1000
    }
}

#[test]
fn a_pair_switches_over_and_back_and_never_has_two_holders() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        let mut pair = Pair::begin(trial);
        pair.switch_over();
        pair.play(blocks(PAGE, "Switch back")[0]);
        pair.trial.await_that("keepalived serves", |trial| trial.lab().holders(0) == ["alpha"]);
    });
}

/// A measurement, which a busy machine would spoil.
#[test]
fn clients_wait_less_than_half_a_second() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        let outage_ms = Pair::begin(trial).switch_over();
        println!("no answer for {outage_ms} ms");
        assert!(outage_ms < 500, "{outage_ms} ms");
    });
}

#[test]
fn a_keepalived_with_our_virtual_ip_is_noticed() {
    trial::run(PROGRAM, Setup::pair(), |trial| {
        let mut pair = Pair::begin(trial);
        let said = "alpha.conf has the virtual IP 10.77.0.100";
        pair.trial.start_with("alpha", &pair.settings);
        pair.trial.await_that("it refuses", |it| !it.cluster().is_running("alpha"));
        assert!(pair.trial.cluster().journal("alpha").contains(said));
        assert_eq!(pair.trial.lab().holders(0), ["alpha"]);
        pair.play(blocks(PAGE, "Switch over")[0]);
        // As a backup it has no address yet.
        pair.play("systemctl enable --now keepalived # on beta");
        pair.trial
            .await_that("it is an alert", |it| it.has_alert("beta", AlertKind::Keepalived, ""));
        pair.play("systemctl disable --now keepalived # on beta");
        pair.trial
            .await_that("the alert is over", |it| !it.has_alert("beta", AlertKind::Keepalived, ""));
    });
}
