//! Plans on real daemons: every kind of round once, and a drawn storm in each mode.

use std::path::Path;
use std::process::Command;

use lifesign_system_tests::plans::{self, Database, Kind, Plan, Shape, Stage, Step, Voters};
use lifesign_system_tests::sandbox;
use lifesign_tests::needs;

use crate::PROGRAM;

/// Plays a plan in fresh namespaces.
fn play_plan(plan: &Plan) {
    if plan.shape.database.is_some() && !needs::is_bpf_under_test() {
        needs::skip("a database needs the machine's users; set LIFESIGN_TEST_ENFORCER=bpf as root");
    }
    let Some(_) = sandbox::enter() else { return };
    let name = std::thread::current().name().unwrap().replace("::", "/");
    let logs = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    plans::play(PROGRAM, plan, &logs, |_, _| {}).unwrap_or_else(|why| panic!("{why}"));
}

fn play(voters: Voters, kinds: &[Kind]) {
    let rounds = kinds.iter().zip(1 << 32..).map(|(&kind, pick)| Step::Round { kind, pick });
    play_plan(&Plan { shape: Shape::of(voters), steps: rounds.collect() });
}

#[test]
fn the_audit_finds_a_second_server_that_does_not_answer_on_the_lan() {
    let Some(_) = sandbox::enter() else { return };
    let mut stage = Stage::build(PROGRAM, Shape::of(Voters::Three));
    stage.begin().unwrap();
    let trial = stage.trial_mut();
    trial.stop("gamma");
    trial.await_that("another one holds", |it| it.holder(0).is_some_and(|name| name != "gamma"));
    for line in [
        "sysctl -qw net.ipv4.conf.eth0.arp_ignore=1 net.ipv4.conf.eth0.arp_announce=2",
        "nft insert rule inet host input iifname eth0 drop",
        "ip address add 10.77.0.100/32 dev lo",
    ] {
        trial.run_on("gamma", line);
    }
    // One look is short, and a busy machine may answer late.
    let why = (0..1000).find_map(|_| stage.demand_safety().err()).expect("it is found");
    assert!(why.contains("Program(\"gamma\")"), "{why}");
}

#[test]
fn daemons_come_and_go() {
    let kinds = [Kind::Flip, Kind::Standby, Kind::PartialStart, Kind::Restart];
    play(Voters::Three, &kinds);
}

#[test]
fn parts_of_a_node_die() {
    let kinds = [Kind::ComponentFails, Kind::ServiceFails, Kind::Frozen];
    play(Voters::Three, &kinds);
}

#[test]
fn networks_fail() {
    let kinds = [Kind::Split, Kind::RedundantPath, Kind::CablePulled];
    play(Voters::Three, &kinds);
}

#[test]
fn people_change_the_network_of_a_server() {
    let kinds = [Kind::FirewallFlushed, Kind::NetworkRestarted, Kind::AdapterComes];
    play(Voters::Three, &kinds);
}

#[test]
fn machines_die_and_the_wire_is_measured() {
    let kinds = [Kind::Bandwidth, Kind::Detection, Kind::Stonith];
    play(Voters::Three, &kinds);
}

#[test]
fn all_start_and_stop_in_every_order() {
    let kinds = [Kind::Together, Kind::OneByOne, Kind::NearQuorum];
    play(Voters::Three, &kinds);
}

#[test]
fn all_restart_in_turn() {
    play(Voters::Three, &[Kind::Rolling]);
}

#[test]
fn a_pair_and_its_quorum_server_bear_it_too() {
    let kinds = [Kind::Split, Kind::NearQuorum, Kind::Crash];
    play(Voters::Pair, &kinds);
}

mod storms {
    use super::*;

    fn play_storm(shape: Shape, seed: u64) {
        play_plan(&Plan::with_storms(shape, 1, seed));
    }

    #[test]
    fn a_fenced_pair_with_watchdogs() {
        play_storm(Shape { has_watchdog: true, ..Shape::of(Voters::FencedPair) }, 1);
    }

    #[test]
    fn five_nodes_with_unequal_votes() {
        play_storm(Shape::of(Voters::Weighted), 2);
    }

    mod databases {
        use super::*;

        #[test]
        fn postgres_loses_no_row() {
            play_storm(Shape { database: Some(Database::Postgres), ..Shape::of(Voters::Pair) }, 3);
        }

        #[test]
        fn redis_loses_only_recent_writes() {
            play_storm(Shape { database: Some(Database::Redis), ..Shape::of(Voters::Pair) }, 4);
        }
    }
}

#[test]
fn the_audit_finds_a_guarded_service_that_runs_twice() {
    let Some(_) = sandbox::enter() else { return };
    let mut stage = Stage::build(PROGRAM, Shape::of(Voters::FencedPair));
    stage.begin().unwrap();
    let trial = stage.trial_mut();
    let standby = if trial.holder(2).unwrap() == "alpha" { "beta" } else { "alpha" };
    let service = trial.cluster().directory().join("service");
    let mut start = Command::new(service);
    start.args(["start", "disk.data"]).env("LIFESIGN_NODE", standby).env("LIFESIGN_TOKEN", "999");
    let start = trial.cluster_mut().lab_mut().machine(standby).start(start).unwrap();
    trial.await_that("it has started", |_| !start.is_running());
    let why = stage.demand_safety().unwrap_err();
    assert!(why.contains(&format!("{standby} disk data beside")), "{why}");
}
