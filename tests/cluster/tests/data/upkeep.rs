//! Checkpoints, new copies, and a primary that ends again and again.

use lifesign_cluster_tests::World;
use lifesign_cluster_tests::database::Mode;
use lifesign_core::group::{Failback, Guard};
use lifesign_core::node::NodeId;
use lifesign_core::time::Duration;
use lifesign_node::Refusal;

use super::{DB, LONG, expect, live, pair};
use crate::changes::{FOR_EVER, TWO_AND_WITNESS};

/// Demands that a primary is demoted, and has just ended a checkpoint then.
#[track_caller]
fn expect_checkpoint(world: &mut World, host: usize) {
    let end = world.now + 2 * LONG;
    while world.hosts[host].database.is_promoted {
        assert!(world.now < end, "{}", world.told());
        live(world, 1);
    }
    let age = world.hosts[host].database.checkpointed.map(|at| world.now - at);
    assert!(age.is_some_and(|age| age < 50), "{age:?} {}", world.told());
}

#[test]
fn a_failback_a_standby_and_a_stop_begin_with_a_checkpoint() {
    let world = &mut World::replicated(7, TWO_AND_WITNESS, Guard::Stop, Mode::Synchronous);
    world.hosts[1].failback = Failback::After(Duration::from_millis(LONG + 100));
    expect(world, Some(0));
    world.restart(0, FOR_EVER);
    expect(world, Some(1));
    world.hosts[0].repair(0);
    expect_checkpoint(world, 1);
    expect(world, Some(0));

    let world = &mut pair(Mode::Synchronous);
    world.hosts[0].order(|node, _, now| node.order_standby(None, now));
    expect_checkpoint(world, 0);
    expect(world, Some(1));
    world.hosts[1].leave();
    expect_checkpoint(world, 1);
}

#[test]
fn neither_the_primary_nor_the_only_current_replica_is_copied_again() {
    let reinit = |world: &mut World, host: usize| {
        world.hosts[host].order(|node, id, now| node.order_reinit(id, now)).unwrap()
    };
    let world = &mut pair(Mode::Synchronous);
    assert!(matches!(reinit(world, 0), Err(Refusal::Held(_))));
    assert_eq!(reinit(world, 1), Ok(()));
    live(world, 5);
    assert!(world.hosts[1].database.rows() < 5);
    expect(world, Some(0));
    world.hosts[1].database.refuses = true;
    world.restart(0, FOR_EVER);
    for _ in 0..LONG {
        live(world, 1);
        if world.hosts[1].node().unwrap().progress(DB, NodeId::at(1).unwrap()).is_none() {
            assert!(reinit(world, 1).is_err(), "{}", world.told());
        }
    }
    assert!(world.hosts[1].database.rows() >= world.ledger.rows());
}

#[test]
fn a_primary_that_ends_again_and_again_is_back_within_seconds() {
    let world = &mut World::replicated(7, TWO_AND_WITNESS, Guard::Stop, Mode::Synchronous);
    world.hosts.iter_mut().for_each(|host| host.failure_window = Duration::from_millis(600_000));
    expect(world, Some(0));
    for _ in 0..6 {
        let primary = world.answering(0)[0];
        world.hosts[primary].database.crash();
        live(world, 2000 + LONG);
        let rows = world.ledger.rows();
        live(world, 10);
        assert!(world.ledger.rows() > rows, "{}", world.told());
    }
}

#[test]
fn the_only_current_replica_is_promoted_again_without_the_pause_of_a_failed_start() {
    let world = &mut pair(Mode::Synchronous);
    world.restart(1, FOR_EVER);
    expect(world, Some(0));
    let offer = world.hosts[0].node().unwrap().engine().config().timing.offer.as_millis();
    world.hosts[0].database.crash();
    live(world, 5 * offer);
    assert_eq!((world.answering(0), world.ledger.promotions), (vec![0], 2), "{}", world.told());
}
