//! The 32nd group has the number of the change lock.

use lifesign_tests::world::cluster::files::CROWDED;

use super::*;

const FILES: [usize; 4] = [CROWDED, CROWDED + 1, CROWDED + 2, CROWDED + 3];

#[test]
fn a_change_waits_for_the_last_group_and_leaves_the_first_alone() {
    for (leader, stop) in [(0, 0), (0, 60), (2, 60)] {
        let mut world = running(CROWDED, Guard::Fence);
        world.for_all(|quirks| quirks.stop = stop);
        assert!(world.apply(leader, CROWDED + 4));
        for _ in 0..400 {
            live(&mut world, 1, "during the change");
            assert_eq!(world.answering(0), [0], "{}", world.told());
        }
        serves(&mut world, 1, 1);
    }
}

#[test]
fn a_stray_file_does_not_stop_the_last_group() {
    let mut world = running(CROWDED, Guard::Address);
    world.reload(2, CROWDED + 4);
    (0..200).for_each(|_| serves(&mut world, 1, 0));
}

#[test]
fn the_last_group_has_one_holder_among_changes_and_accidents() {
    play_files(&FILES, 0..8);
}

#[test]
fn many_more_changes_at_the_limit() {
    play_files(&FILES, 100..250);
}
