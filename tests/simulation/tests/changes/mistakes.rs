//! Files that come by a restart, to one server alone, or with a service in another group.

use lifesign_tests::world::cluster::WITNESS;
use lifesign_tests::world::cluster::files::CROWDED;

use super::*;

#[test]
fn a_file_that_comes_by_a_restart_is_a_proposal_from_the_first_meeting() {
    let mut world = Cluster::new(7, TWO_AND_WITNESS, Guard::Address);
    live(&mut world, 200, "the first meeting");
    world.write_file(1, THREE);
    world.restart(1, 2);
    world.lose_disk(2, THREE, 0);
    live(&mut world, 200, "one has the new file");
    world.part(0b0110);
    serves(&mut world, 300, 0);
    world.part(0);
    world.write_file(0, THREE);
    world.restart(0, 2);
    serves(&mut world, 300, 1);
}

#[test]
fn a_stray_file_does_not_come_into_force_by_a_failover() {
    for restarts in [false, true] {
        let mut world = running(TWO_AND_WITNESS, Guard::Address);
        world.reload(1, GROUP_LEFT);
        live(&mut world, 50, "a stray file");
        world.restart(0, FOR_EVER);
        if restarts {
            world.restart(1, 2);
        }
        serves(&mut world, 300, 0);
        world.reload(1, GROUP_LEFT);
        serves(&mut world, 300, 0);
        assert!(world.apply(1, GROUP_LEFT));
        serves(&mut world, 300, 1);
    }
}

#[test]
fn a_server_that_was_away_keeps_what_it_has_fetched() {
    let mut world = running(TWO_AND_WITNESS, Guard::Address);
    world.restart(1, 300);
    live(&mut world, 50, "one is away");
    world.reload(0, LONGER_PROMISES);
    while !world.says_good(1) {
        live(&mut world, 1, "until it is back");
        assert!(world.now < 1000, "{}", world.told());
    }
    [0, 2, 3].into_iter().for_each(|server| world.restart(server, FOR_EVER));
    world.restart(1, 2);
    serves(&mut world, 300, 1);
}

#[test]
fn a_new_server_with_another_file_gets_no_vote_from_the_witness() {
    let mut world = running(TWO_AND_WITNESS, Guard::Address);
    world.restart(0, FOR_EVER);
    world.lose_disk(1, ADDRESS_MOVES, 0);
    live(&mut world, 400, "it reaches only the witness");
    assert!(world.answering(0).is_empty(), "{}", world.told());
}

#[test]
fn a_service_is_down_everywhere_before_another_group_has_it() {
    for guard in [Guard::Stop, Guard::Fence] {
        for (moment, side) in (0..24).flat_map(|moment| [0, 1, 2].map(|side| (moment, side))) {
            let mut world = running(TWO_AND_WITNESS, guard);
            let stop = if guard == Guard::Fence { 150 } else { 5 };
            (0..2).for_each(|server| world.quirks(server).stop = stop);
            reload_all(&mut world, SERVICES_MOVE);
            live(&mut world, moment, "before the cut");
            world.part(side);
            live(&mut world, 200, "in the cut");
            world.part(0);
            serves(&mut world, 400, 1);
            assert_eq!(world.running(1), world.answering(0), "{guard:?} {moment} {side}");
        }
    }
}

/// It is in contact only with the server that leaves.
#[test]
fn a_holder_without_the_next_quorum_has_stopped_before_the_change_ends() {
    for moment in 0..16 {
        let mut world = running(CROWDED + 3, Guard::Stop);
        world.quirks(1).stop = 9;
        [0, 2].into_iter().for_each(|server| world.cut_between(1, server));
        [0, 1, 3].into_iter().for_each(|server| world.reload(server, CROWDED + 1));
        live(&mut world, 100 + 3 * moment, "the holder is absent for the others");
        assert_eq!(world.running(0), [1]);
        world.reload(2, CROWDED + 1);
        serves(&mut world, 400, 1);
    }
}

#[test]
fn a_guarded_group_does_not_end_while_its_holder_hangs_unfenced() {
    let mut world = running(TWO_AND_WITNESS, Guard::Fence);
    assert_eq!(world.running(0), [0]);
    world.quirks(1).cannot_fence = true;
    world.pause(0, world.now + 500);
    live(&mut world, 50, "the holder hangs");
    world.reload(1, ADDRESS_MOVES);
    live(&mut world, 400, "its group is to end");
    assert_eq!(world.latest.epoch, 0);
}

#[test]
fn servers_whose_services_differ_under_one_digest_do_not_agree() {
    let mut world = Cluster::new(7, TWO_AND_WITNESS, Guard::Stop);
    world.write_file(1, SERVICES_MOVE);
    live(&mut world, 300, "the first meeting");
    assert!(world.running(0).is_empty() && world.running(1).is_empty(), "{}", world.told());

    let mut world = running(TWO_AND_WITNESS, Guard::Stop);
    world.lose_disk(1, SERVICES_MOVE, 0);
    serves(&mut world, 300, 0);
    assert!(!world.says_good(0) && !world.says_good(1));
    world.restart(0, FOR_EVER);
    live(&mut world, 300, "the wrong one is left");
    assert!(world.running(0).is_empty(), "{}", world.told());
}

#[test]
fn a_new_group_starts_at_once_on_the_server_that_it_prefers() {
    for (slow, latency) in [0, 1, WITNESS].into_iter().flat_map(|it| (0..6).map(move |ms| (it, ms)))
    {
        let mut world = running(GROUP_LEFT, Guard::Address);
        world.quirks(slow).latency = latency;
        reload_all(&mut world, TWO_AND_WITNESS);
        serves(&mut world, 35, 1);
        assert_eq!(world.answering(1), [1], "{slow} takes {latency} ticks");
    }
}

/// It keeps running, with a number that is free from then on.
#[test]
fn a_removed_server_speaks_for_nobody_else_and_can_be_added_again() {
    let changes = [(THREE, 4), (SECOND_REPLACED, 4), (SECOND_REPLACED, 3), (FOUR_AND_WITNESS, 4)];
    for (file, readers) in changes {
        let mut world = running(OTHER_ORDER_AND_WITNESS, Guard::Address);
        assert!(world.apply(0, TWO_AND_WITNESS));
        serves(&mut world, 300, 1);
        (0..readers).for_each(|server| world.reload(server, file));
        serves(&mut world, 600, 2);
        assert!(world.is_at_rest() && world.says_good(0), "{}", world.told());
    }
}

/// The digest of a first configuration leaves out services without a guard.
#[test]
fn no_server_is_good_while_one_was_installed_with_other_services() {
    let mut world = running(TWO_AND_WITNESS, Guard::Address);
    assert!(world.says_good(0), "{}", world.told());
    world.lose_disk(1, SERVICES_MOVE, 0);
    live(&mut world, 3000, "they meet");
    assert!(!world.says_good(0) && !world.says_good(1), "{}", world.told());
}
