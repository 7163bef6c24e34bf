//! `recover`: the survivors of a lost quorum serve.

use lifesign_core::engine::RecoveryRefusal;
use lifesign_tests::world::cluster::ticks;
use lifesign_tests::world::cluster::{DONGLE, WITNESS, recoveries};

use super::*;

fn destroy(world: &mut Cluster, hosts: u8) {
    (0..=DONGLE).filter(|host| hosts >> host & 1 == 1).for_each(|it| world.restart(it, FOR_EVER));
    live(world, 100, "after the disaster");
    assert!(world.answering(0).is_empty(), "{}", world.told());
}

#[test]
fn survivors_serve_and_who_comes_back_cannot_undo_it() {
    let sites = [
        (TWO_AND_WITNESS, 0b10 | 1 << WITNESS),
        (TWO_AND_DONGLE, 0b10 | 1 << DONGLE),
        (THREE, 0b110),
        (FOUR_AND_WITNESS, 0b1100 | 1 << WITNESS),
    ];
    for guard in [Guard::Address, Guard::Stop, Guard::Fence] {
        for (file, gone) in sites {
            let mut world = running(file, guard);
            world.for_all(|quirks| quirks.cannot_fence = true);
            destroy(&mut world, gone);
            assert_eq!(world.recover(0, gone), Ok(()));
            serves(&mut world, 200, 1000);
            world.restart(0, 2);
            serves(&mut world, 200, 1000);
            (0..HOSTS).for_each(|host| world.repair(host));
            (0..300).for_each(|_| serves(&mut world, 1, 1000));
            assert!(!world.says_good(0), "they have no votes");
            assert!(world.apply(0, file));
            serves(&mut world, 200, 1001);
            assert!(world.is_at_rest(), "{}", world.told());
        }
    }
}

#[test]
fn changes_that_the_survivor_has_missed_do_not_come_back() {
    let (mut world, gone) = (running(TWO_AND_WITNESS, Guard::Address), 0b10 | 1 << WITNESS);
    world.part(0b01);
    for (file, epoch) in [(LONGER_PROMISES, 1), (GROUP_LEFT, 2)] {
        live(&mut world, 50, "the survivor is cut off");
        world.reload(1, file);
        serves(&mut world, 200, epoch);
    }
    destroy(&mut world, gone);
    assert_eq!(world.recover(0, gone), Ok(()));
    world.part(0);
    (0..HOSTS).for_each(|host| world.repair(host));
    serves(&mut world, 300, 1000);
    assert_eq!(world.answering(1), [0]);
}

fn play_recoveries(first: u64, seeds: u64) {
    let (first, mut count) = (number("LIFESIGN_SEED").unwrap_or(first), 0);
    for seed in first..first + seeds {
        count += recoveries::play(seed).unwrap_or_else(|wrong| panic!("seed {seed}: {wrong}"));
    }
    assert!(count >= seeds, "only {count} recoveries");
}

#[test]
fn repeated_recoveries_on_both_sides_leave_one_cluster() {
    play_recoveries(0, 25);
}

#[test]
fn many_more_recoveries() {
    play_recoveries(1000, 500);
}

/// Has one server of a pair go on alone, while the other one and the witness are off.
fn recover_alone(world: &mut Cluster, server: usize) {
    [1 - server, WITNESS].iter().for_each(|host| world.restart(*host, FOR_EVER));
    world.repair(server);
    live(world, 200, "alone");
    assert_eq!(world.recover(server, 1 << (1 - server) | 1 << WITNESS), Ok(()));
    live(world, 200, "recovered");
    assert_eq!(world.answering(0), [server], "{}", world.told());
}

fn forking(guard: Guard) -> Cluster {
    let mut world = running(TWO_AND_WITNESS, guard);
    world.has_forks = true;
    world
}

#[test]
fn who_returns_from_a_recovery_of_his_own_takes_nothing_from_the_holder() {
    for (holder, other) in [(0, 1), (1, 0)] {
        for (is_later, order) in [(false, [other, WITNESS]), (true, [WITNESS, other])] {
            let world = &mut forking(Guard::Stop);
            if is_later {
                // The other server hears of a first recovery, and the witness of its second one.
                recover_alone(world, holder);
                world.repair(other);
                live(world, 200, "the other server is back");
            }
            recover_alone(world, other);
            world.repair(WITNESS);
            live(world, 200, "the witness is back");
            if is_later {
                [other, WITNESS].iter().for_each(|host| world.restart(*host, FOR_EVER));
                world.repair(holder);
                live(world, 200, "the holder is back alone");
            } else {
                recover_alone(world, holder);
            }
            for host in order {
                world.repair(host);
                for _ in 0..200 {
                    live(world, 1, "on the return");
                    assert_eq!(world.answering(0), [holder], "{}", world.told());
                }
            }
            assert!(world.apply(other, TWO_AND_WITNESS));
            live(world, 300, "after apply");
            assert!(world.is_at_rest() && world.says_good(other), "{}", world.told());
        }
    }
}

#[test]
fn a_fork_ends_while_no_server_holds_a_group() {
    let world = &mut forking(Guard::Address);
    recover_alone(world, 0);
    recover_alone(world, 1);
    [0, 1].iter().for_each(|host| world.restart(*host, FOR_EVER));
    live(world, 100, "both are off");
    [0, 1].iter().for_each(|host| world.repair(*host));
    let (before, end) = (world.latest.epoch, world.now + 300);
    while world.latest.epoch == before {
        assert!(world.answering(0).is_empty() && world.now < end, "{}", world.told());
        live(world, 1, "both start together");
    }
    live(world, 300, "they have met");
    assert_eq!(world.answering(0).len(), 1, "{}", world.told());
}

#[test]
fn the_witness_of_the_holder_does_not_take_the_side_of_who_returns() {
    let world = &mut forking(Guard::Stop);
    recover_alone(world, 0);
    world.repair(1);
    live(world, 200, "the second server is back");
    recover_alone(world, 1);
    world.restart(1, FOR_EVER);
    [0, WITNESS].iter().for_each(|host| world.repair(*host));
    live(world, 200, "the first server and the witness are back");
    // The witness hears the second server before the holder does.
    world.cut_between(0, 1);
    world.repair(1);
    live(world, 15, "the second server starts");
    world.part(0);
    live(world, 300, "all have met");
    assert_eq!(world.answering(0), [0], "{}", world.told());
}

#[test]
fn a_witness_that_knows_a_later_recovery_is_believed() {
    let world = &mut forking(Guard::Address);
    recover_alone(world, 0);
    [1, WITNESS].iter().for_each(|host| world.repair(*host));
    live(world, 200, "the site is back");
    world.restart(0, FOR_EVER);
    live(world, 200, "the first server has died");
    assert_eq!(world.recover(1, 0b01), Ok(()));
    world.cut_between(0, 1);
    world.repair(0);
    serves(world, 300, 2000);
    assert_eq!(world.answering(0), [1]);
    // Its own recovery is outdated, and no proof that the other server is off.
    assert!(matches!(world.recover(0, 0), Err(Some(RecoveryRefusal::Silent(_)))));
}

/// Returns a cluster in which the survivor of a recovery meets the node that it has declared gone,
/// at this moment after its own start. That node serves again, and cannot stop the `stuck`
/// services.
fn meeting(guard: Guard, stuck: u8, moment: u64) -> Cluster {
    let mut world = running(TWO_AND_WITNESS, guard);
    recover_alone(&mut world, 1);
    world.restart(1, FOR_EVER);
    world.quirks(0).stuck = stuck;
    [0, WITNESS].iter().for_each(|host| world.repair(*host));
    live(&mut world, 300, "those that were gone serve again");
    assert_eq!(world.running(0), [0]);
    (world.quirks(0).stop, world.quirks(1).dispute) = (20, Some(ticks(1)));
    world.part(0b10);
    world.repair(1);
    live(&mut world, moment, "the survivor starts");
    world.part(0);
    world
}

/// The numbers of groups may mean other things on the two sides.
#[test]
fn the_survivor_starts_no_group_while_the_other_side_has_any_up() {
    let world = &mut meeting(Guard::Address, 0b01, 5);
    live(world, 100, "one of two groups stops");
    assert_eq!([world.running(0), world.running(1)], [vec![0], vec![]], "{}", world.told());
}

#[test]
fn the_survivor_starts_nothing_while_a_server_that_was_gone_still_stops_it() {
    // They meet shortly before the survivor may claim.
    for moment in 10..24 {
        let world = &mut meeting(Guard::Stop, 0, moment);
        serves(world, 300, 1000);
        assert_eq!(world.running(0), [1]);
    }
}

#[test]
fn it_is_refused_while_the_others_are_heard_or_there_is_a_quorum() {
    let mut world = running(THREE, Guard::Address);
    assert!(matches!(world.recover(0, 0b110), Err(Some(RecoveryRefusal::Heard(_)))));
    world.restart(2, FOR_EVER);
    serves(&mut world, 100, 0);
    assert_eq!(world.recover(0, 0b100), Err(Some(RecoveryRefusal::Needless)));
    destroy(&mut world, 0b010);
    assert!(matches!(world.recover(0, 0b100), Err(Some(RecoveryRefusal::Silent(_)))));
    world.restart(0, 0);
    live(&mut world, 5, "a restart");
    assert!(matches!(world.recover(0, 0b110), Err(Some(RecoveryRefusal::Settling(_)))));
    assert_eq!(world.latest.epoch, 0);
}

/// The first node has missed the change that added the holder, so its file does not list that one.
#[test]
fn no_recovery_begins_beside_a_holder_that_only_the_witness_hears() {
    let mut world = running(TWO_AND_WITNESS, Guard::Address);
    world.restart(0, FOR_EVER);
    serves(&mut world, 100, 0);
    for (file, epoch) in [(THREE_AND_WITNESS, 1), (SECOND_REPLACED, 2)] {
        (1..3).for_each(|server| world.reload(server, file));
        serves(&mut world, 400, epoch);
    }
    world.restart(1, FOR_EVER);
    world.cut_between(0, 2);
    world.repair(0);
    serves(&mut world, 200, 2);
    assert_eq!(world.recover(0, 0b10), Err(Some(RecoveryRefusal::UnknownHolder)));
    world.part(0);
    world.reload(0, SECOND_REPLACED);
    world.restart(0, 2);
    serves(&mut world, 300, 2);
    assert!(world.is_at_rest(), "{}", world.told());
}

#[test]
fn a_cluster_of_replaced_or_restored_machines_serves_again() {
    for is_restored in [false, true] {
        let mut world = running(TWO_AND_WITNESS, Guard::Fence);
        let backups = [0, 1].map(|server| world.backup(server));
        (2..4).for_each(|spare| world.restart(spare, FOR_EVER));
        reload_all(&mut world, LONGER_PROMISES);
        serves(&mut world, 200, 1);
        match is_restored {
            true => (0..2).for_each(|it| world.restore(it, backups[it].clone(), 0)),
            false => [1, WITNESS].iter().for_each(|it| world.lose_disk(*it, 13, 0)),
        }
        live(&mut world, 400, "nobody knows enough");
        assert!(!world.is_served());
        assert_eq!(world.recover(0, 0), Ok(()));
        serves(&mut world, 300, 1001);
        assert!(world.is_at_rest(), "{}", world.told());
    }
}

#[test]
fn servers_that_are_installed_anew_take_the_witness_of_an_unchanged_cluster() {
    let mut world = running(TWO_AND_WITNESS, Guard::Address);
    (0..2).for_each(|it| world.lose_disk(it, LONGER_PROMISES, 250 + 100 * it as u64));
    serves(&mut world, 500, 0);
    world.restart(0, FOR_EVER);
    serves(&mut world, 200, 0);
}
