//! One story with Pacemaker and then with lifesign. After each step the same things run in the same
//! places, and have started and stopped in the same order, or the import has named the difference.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use lifesign_system_tests::trial::pause;

use self::Step::{Crash, Failure, Return, Standby, Start};
use super::{Site, with_pacemaker};
use crate::PROGRAM;

const THREE: &[&str] = &["alpha", "beta", "gamma"];
/// Longer than a monitor's interval and the `hold_off` of an import, in milliseconds.
const QUIET: u64 = 8000;

/// All are about the node on which the service `a1` runs, or ran.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    Start,
    Failure,
    Crash,
    Return,
    Standby,
}

/// What a step has led to.
#[derive(Debug, PartialEq, Eq)]
struct Seen {
    /// Services and virtual IPs, with their nodes.
    places: BTreeSet<String>,
    /// By node and by the first letter of the service. Others may run side by side.
    calls: BTreeMap<String, Vec<String>>,
}

struct Case {
    nodes: &'static [&'static str],
    /// How the monitor of `a1` ends when that fails.
    exit_status: &'static str,
    /// The steps that differ, and the id that the import has to name for that.
    differences: &'static [(Step, &'static str)],
}

const USUAL: Case = Case { nodes: THREE, exit_status: "7", differences: &[] };

impl Case {
    fn play(&self, lines: &[&str]) {
        let configuration = lines.join("\n");
        let is_fenced = configuration.contains("stonith:");
        let configuration =
            format!("{configuration}\nproperty further: stonith-enabled={is_fenced}\n");
        with_pacemaker(self.nodes, &configuration, |site| {
            let text = site.import();
            let (mut story, mut node) = (Vec::new(), "alpha");
            for step in [Start, Failure, Crash, Return, Standby] {
                if step != Return {
                    let running = site.running();
                    node =
                        self.nodes.iter().find(|it| running.contains(&format!("{it} a1"))).unwrap();
                }
                site.take(step, node, self);
                pause(QUIET / 2);
                site.await_pacemaker();
                story.push((step, node, site.seen()));
                site.trial.write("calls", "");
            }
            self.nodes.iter().for_each(|node| site.crash(node));
            self.nodes.iter().for_each(|node| site.trial.lab().set_cables(node, true));
            for (step, node, wanted) in story {
                site.trial.write("calls", "");
                site.take(step, node, self);
                let named = self.differences.iter().find(|it| it.0 == step);
                let _is_alike = (0..60).any(|_| {
                    pause(1000);
                    named.is_some() || site.seen() == wanted
                });
                pause(QUIET);
                assert!(
                    matches!(step, Crash | Return) || !wanted.calls.is_empty(),
                    "{step:?} did nothing"
                );
                match named {
                    Some((_, id)) => {
                        assert_ne!(site.seen(), wanted, "{step:?} no longer differs");
                        assert!(
                            text.lines().any(|it| it.starts_with("# - ") && it.ends_with(id)),
                            "{text}"
                        );
                    }
                    None => assert_eq!(site.seen(), wanted, "{step:?} on {node}\n{text}"),
                }
            }
        });
    }
}

impl Site {
    pub(super) fn import(&self) -> String {
        let addresses =
            self.nodes.iter().zip(1..).map(|(node, at)| format!("--address {node}=10.77.0.{at}"));
        let options = addresses.collect::<Vec<_>>().join(" ");
        self.order("alpha", "cibadmin --query > cib.xml");
        self.order(
            "alpha",
            &format!("{PROGRAM} import cib.xml --key-file $PWD/key {options} > imported.toml"),
        );
        self.order("alpha", &format!("{PROGRAM} check imported.toml"));
        fs::read_to_string(self.path("imported.toml")).unwrap()
    }

    fn take(&mut self, step: Step, node: &str, case: &Case) {
        match (step, self.pacemakers.is_empty()) {
            (Start, false) => {}
            (Start, true) => {
                // The holder first, as the page on the changeover says.
                let others = case.nodes.iter().copied().filter(|it| *it != node);
                [node].into_iter().chain(others).for_each(|node| self.start_lifesign(node));
            }
            (Failure, _) => self.trial.write(&format!("up/{node} a1"), case.exit_status),
            (Standby, false) => self.order(node, "crm_standby --update on"),
            (Standby, true) => drop(self.trial.ask(node, &["standby"])),
            (Crash, _) => self.crash(node),
            (Return, is_lifesign) => {
                self.trial.lab().set_cables(node, true);
                if is_lifesign { self.start_lifesign(node) } else { self.start_pacemaker(node) }
            }
        }
    }

    /// Crashes a machine, which loses its services and virtual IPs.
    pub(super) fn crash(&mut self, node: &str) {
        self.trial.crash(node);
        self.pacemakers.remove(node);
        self.trial.run_on(node, "ip address flush dev eth0 to 10.77.0.96/28");
        for name in self.running().iter().filter(|it| it.starts_with(node)) {
            fs::remove_file(self.path("up").join(name)).unwrap();
        }
    }

    fn seen(&mut self) -> Seen {
        let mut seen = Seen { places: self.running(), calls: BTreeMap::new() };
        for node in self.nodes {
            let listed = self.trial.run_on(node, "ip -o address show to 10.77.0.96/28");
            let addresses =
                listed.lines().filter_map(|it| it.split_whitespace().nth(3)?.split('/').next());
            seen.places.extend(addresses.map(|ip| format!("{node} {ip}")));
        }
        for line in fs::read_to_string(self.path("calls")).unwrap().lines() {
            let (node, call) = line.split_once(' ').unwrap();
            seen.calls
                .entry(format!("{node} {}", &call[..1]))
                .or_default()
                .push(call.trim().to_owned());
        }
        seen
    }
}

#[test]
fn a_group_with_stickiness() {
    USUAL.play(&[
        "primitive ip ADDRESS 10.77.0.100",
        "primitive a0 PROBE params ip=10.77.0.100",
        "primitive a1 PROBE",
        "primitive a2 PROBE",
        "group web ip a0 a1 a2",
        "location home web 50: beta",
        "rsc_defaults resource-stickiness=100",
    ]);
}

#[test]
fn constraints_with_scores_that_bring_it_back() {
    USUAL.play(&[
        "primitive a2 PROBE",
        "primitive a1 PROBE params ip=10.77.0.100",
        "primitive ip ADDRESS 10.77.0.100",
        "colocation one inf: a2 a1",
        "colocation two inf: a1 ip",
        "order first Mandatory: ip a1",
        "order second Mandatory: a1 a2",
        "location home ip 200: gamma",
        "location next ip 100: beta",
    ]);
}

#[test]
fn resource_sets_and_a_template() {
    USUAL.play(&[
        "rsc_template kind PROBE params word=common",
        "primitive a2 @kind",
        "primitive a1 @kind params word=own",
        "primitive ip ADDRESS 10.77.0.100",
        "colocation together inf: ip a1 a2",
        "order chain Mandatory: ip a1 a2",
        "location never ip -inf: alpha",
        "rsc_defaults resource-stickiness=1",
    ]);
}

#[test]
fn an_address_that_comes_last() {
    Case { differences: &[(Failure, "ip")], ..USUAL }.play(&[
        "primitive a1 PROBE params ip=10.77.0.100",
        "primitive ip ADDRESS 10.77.0.100",
        "group share a1 ip meta resource-stickiness=1",
    ]);
}

#[test]
fn a_threshold_of_one_failure() {
    USUAL.play(&[
        "primitive ip ADDRESS 10.77.0.100",
        "primitive a1 PROBE meta migration-threshold=1",
        "group web ip a1 meta resource-stickiness=1",
    ]);
}

#[test]
fn a_hard_error() {
    Case { exit_status: "2", ..USUAL }.play(&[
        "primitive ip ADDRESS 10.77.0.100",
        "primitive a1 PROBE",
        "group web ip a1 meta resource-stickiness=1",
    ]);
}

#[test]
fn two_groups_that_stay_apart() {
    USUAL.play(&[
        "primitive ip ADDRESS 10.77.0.100",
        "primitive other ADDRESS 10.77.0.101",
        "primitive a1 PROBE",
        "primitive b1 PROBE",
        "group live ip a1",
        "group trial other b1",
        "colocation never -inf: trial live",
        "location home live 1000: alpha",
        "location next live 500: beta",
        "location test-home trial 20: beta",
        "location test-next trial 10: gamma",
    ]);
}

#[test]
fn rules_on_node_attributes_and_a_value_for_each_node() {
    USUAL.play(&[
        "node 2: beta attributes room=north",
        "node 3: gamma attributes room=north",
        "primitive ip ADDRESS 10.77.0.100",
        "primitive a1 PROBE params 2: rule #uname eq beta word=special params 1: word=usual",
        "group web ip a1 meta resource-stickiness=1",
        "location north web rule -inf: room ne north",
    ]);
}

#[test]
fn a_cluster_in_which_resources_opt_in() {
    USUAL.play(&[
        "property symmetric-cluster=false",
        "primitive ip ADDRESS 10.77.0.100",
        "primitive a1 PROBE",
        "primitive a2 PROBE meta target-role=Stopped",
        "primitive b1 PROBE",
        "group web ip a1 a2",
        "location home web 100: gamma",
        "location next web 0: beta",
    ]);
}

#[test]
fn a_cloned_group() {
    Case { differences: &[(Standby, "all")], ..USUAL }.play(&[
        "primitive a0 PROBE",
        "primitive a1 PROBE",
        "primitive a2 PROBE",
        "group base a0 a1 a2",
        "clone all base meta interleave=true",
    ]);
}

#[test]
fn a_group_on_top_of_a_clone() {
    Case { differences: &[(Standby, "all")], ..USUAL }.play(&[
        "primitive a0 PROBE",
        "primitive a1 PROBE",
        "primitive ip ADDRESS 10.77.0.100",
        "clone all a0 meta interleave=true",
        "group web ip a1 meta resource-stickiness=1",
        "colocation on inf: web all",
        "order after Mandatory: all web",
    ]);
}

#[test]
fn fence_levels() {
    USUAL.play(&[
        "primitive board stonith:fence_probe params device=broken pcmk_reboot_retries=1",
        "primitive socket stonith:fence_probe params device=good \
         pcmk_host_map=alpha:1;beta:2;gamma:3",
        "fencing_topology board socket",
        "primitive a1 PROBE meta resource-stickiness=1000",
        "location home a1 100: alpha",
        "location next a1 50: beta",
    ]);
}

#[test]
fn a_fenced_pair() {
    Case { nodes: &["alpha", "beta"], ..USUAL }.play(&[
        "primitive socket stonith:fence_probe params device=good pcmk_host_map=alpha:1;beta:2",
        "property stonith-action=off",
        "primitive ip ADDRESS 10.77.0.100",
        "primitive a1 PROBE",
        "group web ip a1",
        "location home web 100: alpha",
    ]);
}
