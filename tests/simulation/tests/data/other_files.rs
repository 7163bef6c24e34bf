//! Nodes whose first files have differed in `wait_for` come to one configuration.

use lifesign_core::group::Guard;
use lifesign_tests::world::Replication;
use lifesign_tests::world::cluster::{Cluster, FOR_EVER};

use super::{LONG, live};
use crate::changes::{THREE, THREE_AND_WITNESS, reload_all};

/// Returns three servers that have met. Only the file of the third has no `wait_for`.
fn mixed() -> Cluster {
    let mut world = Cluster::replicated(7, THREE, Guard::Stop, Replication::Synchronous);
    world.write_with(Replication::Scored);
    world.write_file(2, THREE);
    world.write_with(Replication::Synchronous);
    live(&mut world, LONG);
    expect_epoch(&world, 0);
    world
}

#[track_caller]
fn expect_epoch(world: &Cluster, epoch: u32) {
    assert_eq!(world.latest.epoch, epoch, "{}", world.told());
    for server in 0..3 {
        let engine = world.node(server).unwrap().engine();
        let found = (engine.member().change.version(), engine.settings_in_force().1);
        assert_eq!(found, (world.latest, true), "{server}: {}", world.told());
    }
}

#[test]
fn one_file_becomes_active_although_only_one_node_sees_a_change() {
    let world = &mut mixed();
    reload_all(world, THREE);
    live(world, LONG);
    expect_epoch(world, 1);
}

#[test]
fn a_node_that_has_missed_a_change_makes_the_others_agree_on_nothing() {
    let world = &mut mixed();
    world.restart(2, FOR_EVER);
    live(world, LONG);
    reload_all(world, THREE_AND_WITNESS);
    live(world, LONG);
    assert_eq!(world.latest.epoch, 1, "{}", world.told());
    world.repair(2);
    live(world, LONG);
    expect_epoch(world, 1);
}
