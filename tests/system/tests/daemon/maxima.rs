//! A cluster with as many groups, virtual IPs, services and health checks as a file may have.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::fs;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use lifesign_system_tests::trial::{self, Setup, Trial};
use lifesign_tests::needs;

use crate::PROGRAM;

const GROUPS: usize = 32;
const ADDRESSES: usize = 16;
const SERVICES: usize = 64;
const CHECKS: usize = 16;
const PATIENCE: Duration = Duration::from_secs(240);

/// A service that runs while it has a file. With `hangs.NODE` monitors and health checks never end,
/// and with `fails` they fail with all the output that is kept.
const SCRIPT: &str = r#"#!/bin/sh
cd DIRECTORY
me=runs/$LIFESIGN_GROUP.$LIFESIGN_SERVICE
case $LIFESIGN_ACTION in
start) : >$me.$LIFESIGN_NODE; echo $me >>starts
    if [ $LIFESIGN_GROUP = www ] && [ -e $me.alpha ] && [ -e $me.beta ]; then : >twice; fi
    exit 0 ;;
stop) exec rm -f $me.$LIFESIGN_NODE ;;
monitor) [ -e $me.$LIFESIGN_NODE ] || exit 1 ;;
esac
[ -e hangs.$LIFESIGN_NODE ] && echo >>hanging && exec sleep 1000
[ -e fails ] && printf '%4000s' "$1" | tr ' ' x && exit 1
exit 0
"#;

/// Returns all groups, each with all that it may have.
fn tables() -> String {
    let mut text = String::new();
    for group in 0..GROUPS {
        if group > 0 {
            // The laboratory's group has one address.
            let count = if group == 1 { 2 * ADDRESSES - 1 } else { ADDRESSES };
            let all: Vec<_> = (1..=count).map(|at| format!("10.80.{group}.{at}/16@eth0")).collect();
            let _ = writeln!(text, "[[group]]\nname = 'g{group}'\naddresses = {all:?}");
        }
        for check in 0..CHECKS {
            let _ = writeln!(
                text,
                "[[group.ready]]\ncommand = ['DIRECTORY/s', '{check}']\ninterval = '20s'\n\
                 timeout = '60s'\nweight = 1\nfall = 1"
            );
        }
        for service in 0..SERVICES {
            let _ = writeln!(
                text,
                "[[group.service]]\nname = 's{service}'\nstart = ['DIRECTORY/s']\n\
                 stop = ['DIRECTORY/s']\nmonitor = ['DIRECTORY/s']\nmonitor_interval = '30s'\n\
                 monitor_timeout = '90s'\nstop_timeout = '400ms'"
            );
        }
    }
    text
}

fn wait(what: &str, mut condition: impl FnMut() -> bool) {
    let begun = Instant::now();
    while !condition() {
        assert!(begun.elapsed() < PATIENCE, "waited for: {what}");
        trial::pause(500);
    }
}

fn lines(trial: &Trial, file: &str) -> usize {
    fs::read_to_string(trial.cluster().directory().join(file)).unwrap_or_default().lines().count()
}

/// Runs `body` with a cluster that is GOOD.
fn with(nodes: &[&'static str], body: impl FnOnce(&mut Trial)) {
    let is_pair = nodes.len() == 2;
    let (mut program, mut tables) = (PathBuf::from(PROGRAM), tables());
    let mut setup = Setup::pair()
        .with_spans("heartbeat = '500ms'\ndead = '8s'\npromise = '10s'\nsettle = '20s'\n");
    // Sixteen nodes share two processors, so they need optimised code and a slower pace.
    if !is_pair {
        program = program.with_file_name("../release/subject");
        if !program.exists() {
            needs::skip("there is no release build; run `tests/run soak maxima`");
        }
        tables = tables.replace("'20s'", "'10m'").replace("'30s'", "'10m'\nstart_timeout = '2m'");
        setup = Setup::of(nodes)
            .with_spans("heartbeat = '3s'\ndead = '20s'\npromise = '25s'\nsettle = '40s'\n");
    }
    let setup = setup.with_longest_promise("60s").with_guard("stop").with_services(&tables);
    trial::run(program.to_str().unwrap(), setup, |trial| {
        // To ask sixteen nodes in each millisecond would take one of the processors.
        trial.lab().switch().set_asking(is_pair);
        trial.write_script("s", SCRIPT);
        fs::create_dir(trial.cluster().directory().join("runs")).unwrap();
        trial.start_all();
        wait("all is well", || nodes.iter().all(|name| trial.is_good(name)));
        assert_eq!(lines(trial, "starts"), GROUPS * SERVICES, "none was restarted");
        body(trial);
        assert!(!trial.cluster().directory().join("twice").exists());
    });
}

#[test]
fn thousands_of_hanging_questions_delay_no_stop() {
    with(&["alpha", "beta"], |trial| {
        trial.write("hangs.alpha", "");
        wait("all of them hang", || lines(trial, "hanging") >= GROUPS * (SERVICES + CHECKS));
        trial.lab().set_cables("alpha", false);
        wait("beta has started all", || lines(trial, "starts") == 2 * GROUPS * SERVICES);
    });
}

#[test]
fn the_status_answers_while_everything_fails() {
    with(&["alpha", "beta"], |trial| {
        trial.write("fails", "");
        let mut failed = BTreeSet::new();
        wait("every group has failed", || {
            for status in ["alpha", "beta"].map(|name| trial.status(name)) {
                let alerts = status["alerts"].as_array().expect("an answer").iter();
                let alerts = alerts.filter(|alert| alert["kind"] == "service-failed");
                let subjects =
                    alerts.filter_map(|alert| alert["subject"].as_str()?.split_once('/'));
                failed.extend(subjects.map(|(group, _)| group.to_owned()));
            }
            failed.len() == GROUPS
        });
    });
}

#[test]
fn sixteen_nodes_serve_all_groups_after_the_holder_has_crashed() {
    let nodes = [
        "alpha", "beta", "n3", "n4", "n5", "n6", "n7", "n8", "n9", "n10", "n11", "n12", "n13",
        "n14", "n15", "n16",
    ];
    with(&nodes, |trial| {
        let starts = lines(trial, "starts");
        trial.lab().set_cables("alpha", false);
        wait("others have started all", || lines(trial, "starts") == 2 * starts);
    });
}
