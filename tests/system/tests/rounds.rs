//! Rounds on real daemons: every kind once, on three servers, and some on two with a quorum server.

use lifesign_system_tests::rounds::{self, Kind, Round, Shape, Stage};
use lifesign_system_tests::sandbox;

use crate::PROGRAM;

/// Plays these kinds in fresh namespaces.
fn play(shape: Shape, kinds: &[Kind]) {
    let Some(_) = sandbox::enter() else { return };
    let drawn = (0..).zip(kinds).map(|(number, kind)| Round::of_kind(*kind, SEED, number));
    rounds::play(PROGRAM, shape, drawn, |_, _| {}).unwrap_or_else(|why| panic!("{why}"));
}

const SEED: u64 = 1;

#[test]
fn the_audit_finds_a_second_server_that_does_not_answer_on_the_lan() {
    let Some(_) = sandbox::enter() else { return };
    let mut stage = Stage::build(PROGRAM, Shape::Three).unwrap();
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
    play(Shape::Three, &kinds);
}

#[test]
fn parts_of_a_node_die() {
    let kinds = [Kind::ComponentFails, Kind::ServiceFails, Kind::Frozen];
    play(Shape::Three, &kinds);
}

#[test]
fn networks_fail() {
    let kinds = [Kind::Split, Kind::RedundantPath, Kind::CablePulled];
    play(Shape::Three, &kinds);
}

#[test]
fn people_change_the_network_of_a_server() {
    let kinds = [Kind::FirewallFlushed, Kind::NetworkRestarted, Kind::AdapterComes];
    play(Shape::Three, &kinds);
}

#[test]
fn machines_die_and_the_wire_is_measured() {
    let kinds = [Kind::Bandwidth, Kind::Detection, Kind::Stonith];
    play(Shape::Three, &kinds);
}

#[test]
fn all_start_and_stop_in_every_order() {
    let kinds = [Kind::Together, Kind::OneByOne, Kind::NearQuorum];
    play(Shape::Three, &kinds);
}

#[test]
fn all_restart_in_turn() {
    play(Shape::Three, &[Kind::Rolling]);
}

#[test]
fn a_pair_and_its_quorum_server_bear_it_too() {
    let kinds = [Kind::Split, Kind::NearQuorum, Kind::Crash];
    play(Shape::Pair, &kinds);
}
