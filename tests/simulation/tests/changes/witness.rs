//! A witness that moves, and one that learns its timing.

use lifesign_tests::world::cluster::{DONGLE, SECOND_WITNESS, WITNESS};

use super::*;

#[test]
fn a_witness_moves_only_by_a_quorum_that_does_not_need_it() {
    let mut world = running(TWO_AND_WITNESS, Guard::Address);
    world.restart(1, 300);
    live(&mut world, 50, "one is away");
    world.reload(0, WITNESS_MOVED);
    serves(&mut world, 400, 0);
    world.reload(1, WITNESS_MOVED);
    serves(&mut world, 200, 1);
    world.restart(WITNESS, FOR_EVER);
    world.restart(0, FOR_EVER);
    serves(&mut world, 100, 1);
}

#[test]
fn no_cut_leaves_each_server_with_a_witness_of_its_own() {
    for (file, new) in [(WITNESS_MOVED, SECOND_WITNESS), (TWO_AND_DONGLE, DONGLE)] {
        for (moment, server) in (0..30).flat_map(|moment| [(moment, 0), (moment, 1)]) {
            // The new machine has been the witness before, so it votes at once.
            let mut world = changing(file, TWO_AND_WITNESS);
            serves(&mut world, 200, 1);
            reload_all(&mut world, file);
            live(&mut world, moment, "before the cut");
            world.part(1 << server | 1 << new);
            live(&mut world, 200, "in the cut");
            world.part(0);
            serves(&mut world, 200, 2);
        }
    }
}

/// Returns four nodes. The first has read a file that adds a witness, and is cut off with that
/// machine. The others have just read a file that adds another machine as witness.
fn with_two_proposed_witnesses() -> Cluster {
    let mut world = running(FOUR, Guard::Address);
    world.part(1 | 1 << WITNESS);
    world.reload(0, FOUR_AND_WITNESS);
    live(&mut world, 200, "in the cut");
    (1..4).for_each(|server| world.reload(server, WITNESS_MOVED));
    world
}

/// Lets the first node hear the nodes that the change removes, but not the holder or its witness.
fn meets_removed_nodes(world: &mut Cluster) {
    world.part(0);
    world.cut_between(0, 1);
    world.cut_between(0, SECOND_WITNESS);
    live(world, 200, "beside the removed nodes");
}

#[test]
fn the_promise_of_a_proposed_witness_does_not_count_for_another_file() {
    for (phase, pause) in (0..3).flat_map(|phase| (0..4).map(move |pause| (phase, pause))) {
        let mut world = with_two_proposed_witnesses();
        serves(&mut world, 400 + phase, 1);
        world.reload(0, WITNESS_MOVED);
        live(&mut world, pause, "with the new file");
        meets_removed_nodes(&mut world);
        assert!(world.is_settled(0), "{}", world.told());
        assert_eq!(world.answering(0), [1], "{}", world.told());
    }
}

#[test]
fn a_node_that_fetches_a_change_stops_asking_the_witness_of_its_own_file() {
    for latency in [5, 10, 20] {
        let mut world = with_two_proposed_witnesses();
        // The change lasts until the first node has its text, and has asked its witness again.
        (2..4).for_each(|server| world.quirks(server).latency = latency);
        let has_begun = |world: &Cluster| {
            world.node(2).is_some_and(|it| it.engine().member().change.next().is_some())
        };
        while !has_begun(&world) {
            assert!(world.now < 2000, "{}", world.told());
            live(&mut world, 1, "before the change");
        }
        meets_removed_nodes(&mut world);
        assert!(world.is_settled(0), "{}", world.told());
        assert_eq!(world.answering(0), [1], "{}", world.told());
    }
}

#[test]
fn a_witness_learns_a_slower_timing_and_carries_the_holder_alone() {
    for (before, after) in [(TWO_AND_WITNESS, SLOW), (TWO_AND_DONGLE, SLOW_AND_DONGLE)] {
        let mut world = changing(before, after);
        serves(&mut world, 200, 1);
        world.restart(1, FOR_EVER);
        for _ in 0..500 {
            live(&mut world, 1, "without the other server");
            assert_eq!(world.answering(0), [0], "{}", world.told());
        }
        assert!(world.is_served(), "{}", world.told());
    }
}

/// The authority is the short one until a frame with the longer promise has been answered.
#[test]
fn the_holder_outlasts_the_loss_of_its_peer_right_after_a_change_to_a_slower_timing() {
    for (before, after) in [(TWO_AND_WITNESS, SLOW), (TWO_AND_DONGLE, SLOW_AND_DONGLE)] {
        for (phase, lost_frames) in (0..12).flat_map(|phase| [(phase, 0), (phase, 6)]) {
            let mut world = running(before, Guard::Address);
            live(&mut world, phase, "before the change");
            reload_all(&mut world, after);
            while world.latest.epoch == 0 {
                live(&mut world, 1, "a calm change");
            }
            live(&mut world, 1, "the other server hears of it");
            world.restart(1, FOR_EVER);
            for moment in 0..100 {
                world.loss = if moment < lost_frames { 100 } else { 0 };
                live(&mut world, 1, "without the other server");
                assert_eq!(world.answering(0), [0], "{phase} {lost_frames}: {}", world.told());
            }
        }
    }
}

#[test]
fn a_learned_promise_outlasts_a_restart_and_an_old_or_empty_disk() {
    let clusters = [
        (TWO_AND_WITNESS, LONGER_PROMISES, WITNESS),
        (TWO_AND_WITNESS, SLOW, WITNESS),
        (TWO_AND_DONGLE, SLOW_AND_DONGLE, DONGLE),
    ];
    for (before, after, witness) in clusters {
        for accident in 0..3 {
            let mut world = changing(before, after);
            let backup = world.backup(witness);
            serves(&mut world, 200, 1);
            world.part(0b10);
            serves(&mut world, 200, 1);
            match accident {
                0 => world.restart(witness, 0),
                1 => world.restore(witness, backup, 0),
                _ => world.lose_disk(witness, after, 0),
            }
            world.part(0b01);
            live(&mut world, 300, "the witness changes sides");
            world.part(0);
            serves(&mut world, 400, 1);
        }
    }
}

#[test]
fn a_witness_that_cannot_save_a_longer_promise_makes_none() {
    let mut world = Cluster::new(7, TWO_AND_WITNESS, Guard::Address);
    world.restart(1, FOR_EVER);
    world.quirks(WITNESS).latency = 300;
    live(&mut world, 290, "while it writes");
    assert!(world.answering(0).is_empty());
    serves(&mut world, 100, 0);
}

#[test]
fn a_witness_that_has_lost_a_change_does_not_vote_for_a_server_that_has_missed_it() {
    let mut world = running(TWO_AND_WITNESS, Guard::Address);
    world.part(0b01);
    live(&mut world, 50, "the first is cut off");
    (1..3).for_each(|server| world.reload(server, FIRST_LEFT));
    live(&mut world, 300, "it is replaced");
    assert_eq!(world.latest.epoch, 1);
    world.lose_disk(WITNESS, FIRST_LEFT, 0);
    world.part(0b01 | 1 << WITNESS);
    serves(&mut world, 300, 1);
}
