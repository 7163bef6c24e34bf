//! `recover`: the survivors of a lost quorum serve.

use lifesign_core::engine::RecoveryRefusal;
use lifesign_tests::change::{DONGLE, WITNESS};

use super::*;

fn destroy(world: &mut World, hosts: u8) {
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
            world.hosts.iter_mut().for_each(|host| host.cannot_fence = true);
            destroy(&mut world, gone);
            assert_eq!(world.hosts[0].recover(gone), Ok(()));
            serves(&mut world, 200, 1000);
            world.restart(0, 2);
            serves(&mut world, 200, 1000);
            world.hosts.iter_mut().for_each(|host| host.repair(0));
            (0..300).for_each(|_| serves(&mut world, 1, 1000));
            assert!(!world.hosts[0].says_good(), "they have no votes");
            assert!(world.hosts[0].apply(file));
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
        world.hosts[1].reload(file);
        serves(&mut world, 200, epoch);
    }
    destroy(&mut world, gone);
    assert_eq!(world.hosts[0].recover(gone), Ok(()));
    world.part(0);
    world.hosts.iter_mut().for_each(|host| host.repair(0));
    serves(&mut world, 300, 1000);
    assert_eq!(world.answering(1), [0]);
}

#[test]
fn it_is_refused_while_the_others_are_heard_or_there_is_a_quorum() {
    let mut world = running(THREE, Guard::Address);
    assert!(matches!(world.hosts[0].recover(0b110), Err(Some(RecoveryRefusal::Heard(_)))));
    world.restart(2, FOR_EVER);
    serves(&mut world, 100, 0);
    assert_eq!(world.hosts[0].recover(0b100), Err(Some(RecoveryRefusal::Needless)));
    destroy(&mut world, 0b010);
    assert!(matches!(world.hosts[0].recover(0b100), Err(Some(RecoveryRefusal::Silent(_)))));
    world.restart(0, 0);
    live(&mut world, 5, "a restart");
    assert!(matches!(world.hosts[0].recover(0b110), Err(Some(RecoveryRefusal::Settling(_)))));
    assert_eq!(world.latest.epoch, 0);
}

#[test]
fn a_cluster_of_replaced_or_restored_machines_serves_again() {
    for is_restored in [false, true] {
        let mut world = running(TWO_AND_WITNESS, Guard::Fence);
        let backups = [0, 1].map(|server| world.hosts[server].disk.clone());
        (2..4).for_each(|spare| world.restart(spare, FOR_EVER));
        reload_all(&mut world, LONGER_PROMISES);
        serves(&mut world, 200, 1);
        match is_restored {
            true => (0..2).for_each(|it| world.hosts[it].restore(backups[it].clone(), 0)),
            false => [1, WITNESS].iter().for_each(|it| world.hosts[*it].lose_disk(13, 0)),
        }
        live(&mut world, 400, "nobody knows enough");
        assert!(!world.is_served());
        assert_eq!(world.hosts[0].recover(0), Ok(()));
        serves(&mut world, 300, 1001);
        assert!(world.is_at_rest(), "{}", world.told());
    }
}

#[test]
fn servers_that_are_installed_anew_take_the_witness_of_an_unchanged_cluster() {
    let mut world = running(TWO_AND_WITNESS, Guard::Address);
    (0..2).for_each(|it| world.hosts[it].lose_disk(LONGER_PROMISES, 250 + 100 * it as u64));
    serves(&mut world, 500, 0);
    world.restart(0, FOR_EVER);
    serves(&mut world, 200, 0);
}
