//! A second group that avoids the primary, and has a health check of the replica.

use lifesign_core::group::Guard;
use lifesign_core::node::NodeId;
use lifesign_tests::world::Replication;
use lifesign_tests::world::cluster::Cluster;
use lifesign_tests::world::cluster::{Style, files::MAX_LAG, ticks};

use super::{DB, LONG, MODES, expect, live};
use crate::changes::{THREE, TWO_AND_WITNESS};
use lifesign_tests::world::cluster::FOR_EVER;

fn with_readers(file: usize, mode: Replication) -> Cluster {
    let style = Style { has_readers: true, ..Style::replicated(Guard::Stop, mode) };
    let mut world = Cluster::with_style(7, file, style);
    expect(&mut world, Some(0));
    world
}

/// Returns the hosts that serve the readers from now on, one after the other.
fn visited(world: &mut Cluster) -> Vec<usize> {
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
        world.database(1).is_stalled = true;
        assert_eq!(visited(world), [1, 0], "{}", world.told());
        world.database(1).is_stalled = false;
        assert_eq!(visited(world), [0, 1], "{}", world.told());
        world.restart(1, FOR_EVER);
        assert_eq!(visited(world).last(), Some(&0));
        world.repair(1);
        assert_eq!(visited(world), [0, 1], "{}", world.told());
    }
}

#[test]
fn a_replay_that_stands_still_is_lag_and_leaves_the_standby_current() {
    let world = &mut with_readers(TWO_AND_WITNESS, Replication::Synchronous);
    let standby = world.database(1);
    standby.replay_stop = Some(standby.rows());
    assert_eq!(visited(world), [1, 0], "{}", world.told());
    let progress = world.node(0).unwrap().progress(DB, NodeId::at(1).unwrap()).unwrap();
    assert!(progress.is_current && progress.lag.unwrap() > ticks(LONG), "{progress:?}");
    assert!(!world.says_good(0) && !world.says_good(1));
}

#[test]
fn each_move_of_the_primary_moves_the_readers_once_however_often() {
    let world = &mut with_readers(TWO_AND_WITNESS, Replication::Synchronous);
    for to in [1, 0].repeat(4) {
        world.order(to, |node, id, now| node.order_takeover(Some(id), now));
        assert_eq!(visited(world), [to, 1 - to], "{}", world.told());
    }
    // Those moves have not used up the share for failed health checks.
    world.database(1).is_stalled = true;
    assert_eq!(visited(world), [1, 0], "{}", world.told());
}

#[test]
fn readers_stay_on_their_standby_while_another_one_is_promoted() {
    let world = &mut with_readers(THREE, Replication::Synchronous);
    let standby = world.answering(1)[0];
    world.order(3 - standby, |node, id, now| node.order_takeover(Some(id), now));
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
        world.database(1).is_stalled = true;
        world.repair(1);
        assert_eq!(visited(world), [0], "{}", world.told());
    }
}

#[test]
fn readers_leave_a_standby_that_is_copied_again_long_before_max_lag() {
    let is_left = |world: &mut Cluster, standby: usize| {
        live(world, MAX_LAG / 2);
        assert_ne!(world.answering(1), [standby], "{}", world.told());
    };
    let world = &mut with_readers(TWO_AND_WITNESS, Replication::Synchronous);
    world.database(1).cannot_follow = true;
    world.order(1, |node, id, now| node.order_reinit(id, now));
    is_left(world, 1);

    let world = &mut with_readers(THREE, Replication::Synchronous);
    let standby = world.answering(1)[0];
    world.database(standby).cannot_follow = true;
    world.order(3 - standby, |node, id, now| node.order_takeover(Some(id), now));
    is_left(world, standby);
}
