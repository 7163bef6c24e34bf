//! A new name of the group or the service lets no stale data win.

use lifesign_node::succession::Bar;
use lifesign_tests::world::Replication;
use lifesign_tests::world::cluster::Cluster;

use super::{DB, LONG, MODES, expect, live, pair};
use crate::changes::{LONGER_PROMISES, TWO_AND_WITNESS, reload_all};
use lifesign_tests::world::cluster::FOR_EVER;

/// Returns a pair that is switched off. The first node is stale, and does not know that; it has
/// `surplus` more writes than the second, or is behind it.
fn diverged(mode: Replication, surplus: Option<u64>) -> Cluster {
    let mut world = pair(mode);
    world.restart(0, FOR_EVER);
    expect(&mut world, Some(1));
    world.restart(1, FOR_EVER);
    let [stale, current] = [0, 1].map(|host| world.rows(host) as u64);
    world.database(0).gain_rows(surplus.map_or(0, |surplus| current - stale + surplus));
    world
}

/// Starts both nodes with other names.
fn start_as(world: &mut Cluster, name: u32) {
    for server in 0..2 {
        world.rename_database(server, name);
        world.repair(server);
    }
}

fn bar(world: &Cluster, host: usize) -> Option<Bar> {
    world.node(host).unwrap().bar(DB)
}

#[test]
fn the_current_replica_is_promoted_under_a_new_name_unless_a_stale_one_is_ahead() {
    for mode in MODES {
        for surplus in [None, Some(0)] {
            let world = &mut diverged(mode, surplus);
            start_as(world, 8);
            expect(world, Some(1));
            assert_eq!(world.node(0).unwrap().stamps().len(), 1, "the former one is gone");
            world.restart(1, FOR_EVER);
            expect(world, Some(0));
        }
        let world = &mut diverged(mode, Some(9));
        start_as(world, 8);
        expect(world, None);
        assert_eq!(bar(world, 1), Some(Bar::Renamed));
        world.order(1, |node, id, now| node.order_lossy_takeover(id, now)).unwrap().unwrap();
        expect(world, Some(1));
    }
}

#[test]
fn a_stamp_outlasts_reloads_restarts_and_a_time_without_its_service() {
    for names in [&[8, 9][..], &[0, 8], &[8, 7], &[0, 7]] {
        let world = &mut diverged(Replication::Synchronous, Some(0));
        world.database(1).refuses = true;
        world.repair(1);
        for name in names {
            live(world, 100);
            world.rename_database(1, *name);
        }
        live(world, 100);
        world.restart(1, FOR_EVER);
        world.database(1).refuses = false;
        start_as(world, names[1]);
        expect(world, Some(1));
    }
}

#[test]
fn a_replica_that_has_lost_its_stamp_or_its_identifier_is_not_overwritten() {
    for mode in MODES {
        let world = &mut diverged(mode, Some(9));
        world.disk(1).stamps.clear();
        start_as(world, 8);
        expect(world, None);

        let world = &mut diverged(mode, Some(9));
        (0..2).for_each(|server| world.database(server).restore(usize::MAX));
        start_as(world, 8);
        expect(world, None);
    }
}

#[test]
fn a_stamp_that_may_be_of_another_service_settles_nothing() {
    let world = &mut diverged(Replication::Scored, Some(9));
    let [stale, current] = [0, 1].map(|host| world.disk(host).stamps[0].1);
    world.disk(0).stamps = vec![(7.into(), stale), (6.into(), current)];
    start_as(world, 8);
    expect(world, None);
}

#[test]
fn a_restore_is_served_under_a_new_name_even_on_the_stale_node() {
    let world = &mut diverged(Replication::Synchronous, None);
    for rounds in 0..3 {
        world.database(0).restore(5);
        world.wipe_database(1);
        world.ledger.is_waived = true;
        start_as(world, 8 + rounds);
        expect(world, Some(0));
        live(world, LONG);
        (0..2).for_each(|host| world.restart(host, FOR_EVER));
    }
}

/// Switches both nodes off at once, and starts them with other names.
fn restart_as(world: &mut Cluster, name: u32) {
    (0..2).for_each(|host| world.restart(host, FOR_EVER));
    start_as(world, name);
}

#[test]
fn a_former_name_can_return() {
    for mode in MODES {
        let world = &mut diverged(mode, None);
        for name in [8, 7, 8, 7] {
            restart_as(world, name);
            live(world, LONG);
            let holder = world.answering(0).pop().expect("a primary");
            world.restart(holder, FOR_EVER);
            expect(world, Some(1 - holder));
        }
    }
}

#[test]
fn a_node_that_has_missed_the_name_in_between_is_stale() {
    for mode in MODES {
        let world = &mut pair(mode);
        (0..2).for_each(|host| world.restart(host, FOR_EVER));
        world.rename_database(1, 8);
        world.repair(1);
        live(world, LONG);
        reload_all(world, LONGER_PROMISES);
        live(world, LONG);
        world.order(1, |node, id, now| node.order_lossy_takeover(id, now)).unwrap().unwrap();
        expect(world, Some(1));
        reload_all(world, TWO_AND_WITNESS);
        expect(world, Some(1));
        assert_eq!(world.latest.epoch, 2);
        world.restart(1, FOR_EVER);
        world.repair(0);
        live(world, LONG);
        expect(world, None);
        start_as(world, 7);
        expect(world, Some(1));
    }
}

#[test]
fn a_later_timeline_wins_however_much_the_old_primary_has_written() {
    for are_stamps_lost in [false, true] {
        let world = &mut diverged(Replication::Synchronous, Some(9));
        for (server, timeline) in [(0, 1), (1, 2)] {
            world.database(server).timeline = Some(timeline);
            world.disk(server).stamps.retain(|_| !are_stamps_lost);
        }
        start_as(world, 8);
        expect(world, Some(1));
    }
}
