//! Two nodes without a witness: the one that stays has the deciding vote.

use lifesign_tests::world::cluster::files::NO_WITNESS;

use super::*;

const FILES: [usize; 6] = [NO_WITNESS, NO_WITNESS, NO_WITNESS, TWO_AND_WITNESS, THREE, FIRST_LEFT];

#[test]
fn each_node_serves_all_while_the_other_is_stopped_and_started() {
    for guard in [Guard::Address, Guard::Stop, Guard::Fence] {
        let mut world = running(NO_WITNESS, guard);
        for (stays, leaves) in [(0, 1), (0, 1), (1, 0), (0, 1)] {
            let has_held = world.answering(0) == [stays];
            world.leave_until(leaves, world.now + 300);
            for moment in 0..500 {
                live(&mut world, 1, "one is stopped");
                let is_due = has_held || moment > 100;
                assert!(!is_due || world.answering(0) == [stays], "{}", world.told());
            }
            assert!(world.is_served() && world.says_good(stays), "{}", world.told());
        }
        world.part(0b01);
        live(&mut world, 200, "the vote has ended");
        assert!(world.answering(0).is_empty(), "{}", world.told());
    }
}

#[test]
fn one_of_three_gets_no_deciding_vote() {
    let mut world = running(THREE, Guard::Address);
    (1..3).for_each(|server| world.leave_until(server, world.now + 200));
    live(&mut world, 150, "two are stopped");
    world.part(0b001);
    serves(&mut world, 400, 0);
}

#[test]
fn the_deciding_vote_gives_no_second_holder_among_changes_and_accidents() {
    play_files(&FILES, 0..40);
}

#[test]
fn many_more_stops() {
    play_files(&FILES, 100..1100);
}

#[test]
fn the_deciding_vote_ends_when_a_change_begins() {
    for moment in 0..30 {
        let mut world = running(NO_WITNESS, Guard::Address);
        world.leave(1);
        serves(&mut world, 200, 0);
        world.quirks(1).latency = 3;
        world.reload(0, TWO_AND_WITNESS);
        serves(&mut world, 200, 0);
        world.reload(1, TWO_AND_WITNESS);
        while world.node(0).is_some_and(|node| node.next_settings().is_none()) {
            live(&mut world, 1, "until the change begins");
            assert!(world.now < 1000, "{}", world.told());
        }
        live(&mut world, moment, "during the change");
        world.part(0b01);
        live(&mut world, 7, "the holder is cut off");
        world.pause(0, FOR_EVER);
        live(&mut world, 100, "only its kernel lease ends");
    }
}
