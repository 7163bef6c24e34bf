//! The order within one turn of a node, and stalls between any two of its effects.

use lifesign_core::engine::Condition;
use lifesign_tests::fault::{Fault, Order};
use lifesign_tests::seen::Seen;
use lifesign_tests::story::{MS, expect_holder, safe};
use lifesign_tests::world::{Setup, World};

use super::steady::steady;

/// More effects than any turn of these stories has.
const EFFECTS: u16 = 16;

#[test]
fn what_follows_from_a_frame_does_not_wait_for_a_heartbeat() {
    for seed in 0..10 {
        let mut world = steady(Setup::standard(3, 0), seed);
        world.apply(&Fault::Order { host: 1, group: None, order: Order::Takeover });
        // A heartbeat comes every 100 ms.
        expect_holder(&mut world, 3, Some(1));
    }
}

#[test]
fn servers_that_stall_together_in_the_middle_of_a_turn_lose_nobody() {
    for (seed, effects) in (0..5).flat_map(|seed| (0..EFFECTS).map(move |it| (seed, it))) {
        let mut world = steady(Setup::fast(3, 0), seed);
        (0..3).for_each(|host| world.apply(&Fault::Stall { host, effects, span: 60 * MS }));
        expect_holder(&mut world, 300, Some(0));
        let is_loss = |(_, it): &_| matches!(it, Seen::Peer { condition: Condition::Lost(_), .. });
        assert!(!world.take_seen().iter().any(is_loss), "after {effects}:{}", world.told());
    }
}

/// The voter takes in the holder's last frames when it goes on. Its promise counts from then.
#[test]
fn a_voter_that_stalls_keeps_its_promise_to_the_end() {
    for (seed, effects) in (0..5).flat_map(|seed| (0..EFFECTS).map(move |it| (seed, it))) {
        for cut_ms in (10..24).step_by(2) {
            let mut world = steady(Setup::fast(3, 0), seed);
            world.cut(0, 1);
            world.run_for(100 * MS);
            world.apply(&Fault::Stall { host: 2, effects, span: 12 * MS });
            world.run_for(cut_ms * MS);
            world.cut(0, 2);
            world.run_for(300 * MS);
            safe(&world);
        }
    }
}

#[test]
fn a_stall_between_any_two_effects_of_a_handover_gives_nobody_two_holders() {
    for (host, effects) in (0..2).flat_map(|host| (0..4 * EFFECTS).map(move |it| (host, it))) {
        let mut world = World::running(Setup::fast(2, 1), 3);
        world.apply(&Fault::Stall { host, effects, span: 40 * MS });
        world.apply(&Fault::Order { host: 1, group: None, order: Order::Takeover });
        world.run_for(1500 * MS);
        safe(&world);
        assert!(world.is_served(0), "{host} after {effects}:{}", world.told());
    }
}
