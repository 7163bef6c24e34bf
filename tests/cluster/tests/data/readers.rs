//! A second group that avoids the primary, and has a health check of the replica.

use lifesign_cluster_tests::World;
use lifesign_cluster_tests::database::{MAX_LAG, Mode};
use lifesign_core::group::Guard;
use lifesign_core::node::NodeId;

use super::{DB, LONG, MODES, expect, live};
use crate::changes::{FOR_EVER, THREE, TWO_AND_WITNESS};

fn with_readers(file: usize, mode: Mode) -> World {
    let mut world = World::replicated(7, file, Guard::Stop, mode);
    world.hosts.iter_mut().for_each(|host| host.has_readers = true);
    expect(&mut world, Some(0));
    world
}

/// Returns the hosts that serve the readers from now on, one after the other.
fn visited(world: &mut World) -> Vec<usize> {
    let mut all = Vec::new();
    for _ in 0..LONG + MAX_LAG {
        all.extend(world.answering(1));
        live(world, 1);
    }
    all.dedup();
    all
}

#[test]
fn readers_are_on_the_standby_while_it_keeps_up_and_else_on_the_primary() {
    for mode in MODES {
        let world = &mut with_readers(TWO_AND_WITNESS, mode);
        world.hosts[1].database.is_stalled = true;
        assert_eq!(visited(world), [1, 0], "{}", world.told());
        world.hosts[1].database.is_stalled = false;
        assert_eq!(visited(world), [0, 1], "{}", world.told());
        world.restart(1, FOR_EVER);
        assert_eq!(visited(world).last(), Some(&0));
        world.hosts[1].repair(0);
        assert_eq!(visited(world), [0, 1], "{}", world.told());
    }
}

#[test]
fn a_replay_that_stands_still_is_lag_and_leaves_the_standby_current() {
    let world = &mut with_readers(TWO_AND_WITNESS, Mode::Synchronous);
    let standby = &mut world.hosts[1].database;
    standby.replay_stop = Some(standby.rows());
    assert_eq!(visited(world), [1, 0], "{}", world.told());
    let progress = world.hosts[0].node().unwrap().progress(DB, NodeId::at(1).unwrap()).unwrap();
    assert!(progress.is_current && progress.lag.unwrap().as_millis() > LONG, "{progress:?}");
    assert!(!world.hosts[0].says_good() && !world.hosts[1].says_good());
}

#[test]
fn each_move_of_the_primary_moves_the_readers_once_however_often() {
    let world = &mut with_readers(TWO_AND_WITNESS, Mode::Synchronous);
    for to in [1, 0].repeat(4) {
        world.hosts[to].order(|node, id, now| node.order_takeover(Some(id), now));
        assert_eq!(visited(world), [to, 1 - to], "{}", world.told());
    }
    // Those moves have not used up the share for failed health checks.
    world.hosts[1].database.is_stalled = true;
    assert_eq!(visited(world), [1, 0], "{}", world.told());
}

#[test]
fn readers_stay_on_their_standby_while_another_one_is_promoted() {
    let world = &mut with_readers(THREE, Mode::Synchronous);
    let standby = world.answering(1)[0];
    world.hosts[3 - standby].order(|node, id, now| node.order_takeover(Some(id), now));
    assert_eq!(visited(world), [standby], "{}", world.told());
    world.restart(3 - standby, FOR_EVER);
    assert_eq!((visited(world), world.answering(0)), (vec![standby], vec![0]), "{}", world.told());
}

#[test]
fn a_standby_that_has_never_caught_up_gets_no_readers() {
    for mode in MODES {
        let world = &mut with_readers(TWO_AND_WITNESS, mode);
        world.restart(1, FOR_EVER);
        live(world, LONG);
        world.hosts[1].database.is_stalled = true;
        world.hosts[1].repair(0);
        assert_eq!(visited(world), [0], "{}", world.told());
    }
}

#[test]
fn readers_leave_a_standby_that_is_copied_again_long_before_max_lag() {
    let is_left = |world: &mut World, standby: usize| {
        live(world, MAX_LAG / 2);
        assert_ne!(world.answering(1), [standby], "{}", world.told());
    };
    let world = &mut with_readers(TWO_AND_WITNESS, Mode::Synchronous);
    world.hosts[1].database.cannot_follow = true;
    world.hosts[1].order(|node, id, now| node.order_reinit(id, now));
    is_left(world, 1);

    let world = &mut with_readers(THREE, Mode::Synchronous);
    let standby = world.answering(1)[0];
    world.hosts[standby].database.cannot_follow = true;
    world.hosts[3 - standby].order(|node, id, now| node.order_takeover(Some(id), now));
    is_left(world, standby);
}
