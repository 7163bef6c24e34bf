//! The page on coming from Pacemaker, played as it is printed.

use std::fs;

use super::{Site, with_pacemaker};
use crate::PROGRAM;
use crate::daemon::blocks;

const PAGE: &str = include_str!("../../../../linux/docs/from-pacemaker.md");
const PAIR: &str = "primitive socket stonith:fence_probe params pcmk_host_list=alpha,beta\n\
    primitive ip ADDRESS 10.77.0.100\nprimitive nginx PROBE\ngroup www ip nginx\n\
    location home www 10: alpha\nrsc_defaults resource-stickiness=100\n";

impl Site {
    /// Gives each command on the node that its comment names. These machines have no systemd.
    fn play(&mut self, heading: &str) {
        for line in blocks(PAGE, heading)[0].lines() {
            let (command, node) = line.split_once("# on ").unwrap();
            match command.trim() {
                "systemctl disable --now pacemaker corosync" => self.stop_pacemaker(node),
                "systemctl enable --now corosync pacemaker" => self.start_pacemaker(node),
                "systemctl disable --now lifesign" => self.trial.stop(node),
                "systemctl enable --now lifesign" => self.start_lifesign(node),
                other => panic!("{other} is not played"),
            }
        }
    }

    fn await_service(&self, node: &str) {
        self.trial.await_that("it is served", |trial| {
            trial.lab().holders(0) == [node] && self.running() == [format!("{node} nginx")].into()
        });
    }
}

#[test]
fn a_pair_changes_over_obeys_the_commands_and_changes_back() {
    with_pacemaker(&["alpha", "beta"], PAIR, |site| {
        site.await_service("alpha");
        let etc = "mkdir upper work; mount -t overlay etc -o \
                   lowerdir=/etc,upperdir=upper,workdir=work /etc";
        let convert = blocks(PAGE, "Convert")[0];
        let own = "sed \"s|/etc/|$PWD/upper/|\" /etc/lifesign.toml > imported.toml";
        site.order(
            "alpha",
            &format!("{etc}\nlifesign() {{ {PROGRAM} \"$@\"; }}\n{convert}\n{own}"),
        );
        site.play("Change over");
        site.await_service("alpha");
        site.trial.await_that("all is good", |it| it.is_good("alpha") && it.is_good("beta"));
        let commands = PAGE.split("## Commands").nth(1).unwrap().split("\n## ").next().unwrap();
        let commands: Vec<_> =
            commands.split('`').filter_map(|it| it.strip_prefix("lifesign ")).collect();
        assert!(commands.len() > 10, "{commands:?}");
        for command in commands {
            site.trial.order("alpha", &command.split(' ').collect::<Vec<_>>());
        }
        site.await_service("alpha");
        site.play("The way back");
        site.await_pacemaker();
        site.await_service("alpha");
        assert!(
            !fs::read_to_string(site.path("calls")).unwrap().contains("plug"),
            "nobody is fenced"
        );
    });
}
