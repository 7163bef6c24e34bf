//! Checkpoints, new copies, and a primary that ends again and again.

use lifesign_core::group::Guard;
use lifesign_core::node::NodeId;
use lifesign_node::Refusal;
use lifesign_tests::world::Replication;
use lifesign_tests::world::cluster::Cluster;
use lifesign_tests::world::cluster::Style;
use lifesign_tests::world::cluster::ticks;

use super::{DB, LONG, expect, failing_back, live, pair};
use crate::changes::TWO_AND_WITNESS;
use lifesign_tests::world::cluster::FOR_EVER;

/// Demands that a primary is demoted, and has just ended a checkpoint then.
#[track_caller]
fn expect_checkpoint(world: &mut Cluster, host: usize) {
    let end = world.now + 2 * LONG;
    while world.is_promoted(host) {
        assert!(world.now < end, "{}", world.told());
        live(world, 1);
    }
    let age = world.checkpoint_age(host);
    assert!(age.is_some_and(|age| age < 50), "{age:?} {}", world.told());
}

#[test]
fn a_failback_a_standby_and_a_stop_begin_with_a_checkpoint() {
    let world = &mut failing_back(Replication::Synchronous);
    expect(world, Some(0));
    world.restart(0, FOR_EVER);
    expect(world, Some(1));
    world.repair(0);
    expect_checkpoint(world, 1);
    expect(world, Some(0));

    let world = &mut pair(Replication::Synchronous);
    world.order(0, |node, _, now| node.order_standby(None, now));
    expect_checkpoint(world, 0);
    expect(world, Some(1));
    world.leave(1);
    expect_checkpoint(world, 1);
}

#[test]
fn neither_the_primary_nor_the_only_current_replica_is_copied_again() {
    let reinit = |world: &mut Cluster, host: usize| {
        world.order(host, |node, id, now| node.order_reinit(id, now)).unwrap()
    };
    let world = &mut pair(Replication::Synchronous);
    assert!(matches!(reinit(world, 0), Err(Refusal::Held(_))));
    assert_eq!(reinit(world, 1), Ok(()));
    let has_lost_rows = |world: &mut Cluster| {
        live(world, 1);
        world.rows(1) < 5
    };
    assert!((0..5).any(|_| has_lost_rows(world)));
    expect(world, Some(0));
    world.database(1).refuses = true;
    world.restart(0, FOR_EVER);
    for _ in 0..LONG {
        live(world, 1);
        if world.node(1).unwrap().progress(DB, NodeId::at(1).unwrap()).is_none() {
            assert!(reinit(world, 1).is_err(), "{}", world.told());
        }
    }
    assert!(world.rows(1) >= world.ledger.rows());
}

#[test]
fn a_primary_that_ends_again_and_again_is_back_within_seconds() {
    let style = Style::replicated(Guard::Stop, Replication::Synchronous);
    let world =
        &mut Cluster::with_style(7, TWO_AND_WITNESS, Style { remembers_failures: true, ..style });
    expect(world, Some(0));
    for _ in 0..6 {
        let primary = world.answering(0)[0];
        world.crash_database(primary);
        live(world, 2000 + LONG);
        let rows = world.ledger.rows();
        live(world, 10);
        assert!(world.ledger.rows() > rows, "{}", world.told());
    }
}

#[test]
fn the_only_current_replica_is_promoted_again_without_the_pause_of_a_failed_start() {
    let world = &mut pair(Replication::Synchronous);
    world.restart(1, FOR_EVER);
    expect(world, Some(0));
    let offer =
        world.node(0).unwrap().engine().config().timing.offer.as_millis() / ticks(1).as_millis();
    world.crash_database(0);
    live(world, 5 * offer);
    assert_eq!((world.answering(0), world.ledger.promotions), (vec![0], 2), "{}", world.told());
}
