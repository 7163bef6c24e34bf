//! A replica at a second site: no write waits for it, and only a person promotes it.

use lifesign_core::group::Guard;
use lifesign_node::Refusal;
use lifesign_tests::world::Replication;
use lifesign_tests::world::cluster::{Cluster, accidents};
use lifesign_tests::world::cluster::{Style, files::LAG_LIMIT};

use super::{LONG, MODES, expect, live, play_seeds, running};
use crate::changes::{THREE, TWO_AND_WITNESS};
use lifesign_tests::world::cluster::FOR_EVER;

fn with_remote(file: usize, remote: u8, mode: Replication) -> Cluster {
    Cluster::with_style(7, file, Style { remote, ..Style::replicated(Guard::Stop, mode) })
}

fn set_remote(world: &mut Cluster, remote: u8) {
    world.set_remote(remote);
    live(world, LONG);
}

fn take_over(world: &mut Cluster, host: usize) -> Option<Result<bool, Refusal>> {
    world.order(host, |node, id, now| node.order_takeover(Some(id), now))
}

/// Demands that a write is acknowledged in every 5 ms.
#[track_caller]
fn expect_no_stall(world: &mut Cluster) {
    for _ in 0..LAG_LIMIT {
        let rows = world.ledger.rows();
        live(world, 5);
        assert!(world.ledger.rows() > rows, "{}", world.told());
    }
}

#[test]
fn no_write_waits_for_it_and_its_lag_decides_the_verdict() {
    for mode in MODES {
        let world = &mut with_remote(THREE, 0b100, mode);
        world.database(2).delay = LAG_LIMIT / 10;
        // Nodes review their own health once a second.
        live(world, 1000);
        expect(world, Some(0));
        assert!((0..3).all(|it| world.says_good(it)), "{}", world.told());
        world.database(2).is_stalled = true;
        expect_no_stall(world);
        assert!((0..3).all(|it| !world.says_good(it)), "{}", world.told());
    }
}

#[test]
fn a_steady_delay_below_the_limit_is_good() {
    let world = &mut with_remote(THREE, 0b100, Replication::Synchronous);
    world.database(2).delay = LAG_LIMIT / 2;
    live(world, 1000);
    expect(world, Some(0));
    assert!(world.says_good(0), "{}", world.told());
}

#[test]
fn only_a_person_promotes_it() {
    for mode in MODES {
        let world = &mut with_remote(TWO_AND_WITNESS, 0b10, mode);
        expect(world, Some(0));
        assert_eq!(take_over(world, 1), Some(Err(Refusal::NotCaughtUp)));
        world.restart(0, FOR_EVER);
        expect(world, None);
        world.ledger.is_waived = true;
        world.order(1, |node, id, now| node.order_lossy_takeover(id, now));
        expect(world, Some(1));
    }
}

#[test]
fn the_first_start_passes_it_over_although_it_is_preferred() {
    for mode in MODES {
        expect(&mut with_remote(TWO_AND_WITNESS, 0b01, mode), Some(1));
    }
}

#[test]
fn a_current_replica_becomes_remote_and_a_move_to_its_site_loses_nothing() {
    let world = &mut running(THREE, Guard::Stop, Replication::Synchronous);
    set_remote(world, 0b100);
    world.database(2).is_stalled = true;
    expect_no_stall(world);
    world.database(2).is_stalled = false;
    set_remote(world, 0);
    take_over(world, 2);
    expect(world, Some(2));
    set_remote(world, 0b100);
    (0..2).for_each(|host| world.database(host).is_stalled = true);
    expect_no_stall(world);
    world.restart(2, FOR_EVER);
    expect(world, None);
    world.repair(2);
    expect(world, Some(2));
}

#[test]
fn no_accident_promotes_it() {
    play_seeds(0..20, accidents::play_with_remote);
}
