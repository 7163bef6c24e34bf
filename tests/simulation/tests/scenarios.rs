//! Named stories in virtual time, one test each.

mod agents;
mod everywhere;
mod fence_turns;
mod fenced_pair;
mod liveness;
mod rehearsal;
mod started;
mod status;
mod steady;
mod turns;

use lifesign_core::engine::Obstacle;
use lifesign_core::group::{Failback, Guard, Reason, Role};
use lifesign_core::node::NodeId;
use lifesign_core::time::Duration;
use lifesign_tests::fault::{Fault, Order};
use lifesign_tests::random::Random;
use lifesign_tests::story::{MS, expect_holder, group, safe};
use lifesign_tests::world::{Setup, Wiring, World};

#[test]
fn a_crash_moves_the_group_within_the_promise() {
    for seed in 0..50 {
        let mut world = World::running(Setup::fast(2, 1), seed);
        assert_eq!(world.holder(0), Some(0), "the preferred node: {}", world.told());
        world.run_for(seed * 317);
        world.crash(0);
        expect_holder(&mut world, 100, Some(1));
        assert!(world.outage[0] <= 30 * MS, "{} us{}", world.outage[0], world.told());
    }
}

#[test]
fn everything_up_nothing_moves() {
    let mut world = World::running(Setup::fast(2, 1), 1);
    world.network.loss = 5;
    expect_holder(&mut world, 20_000, Some(0));
    assert_eq!(world.engine(0).unwrap().group(group()).unwrap().reason().0, Reason::Started);
}

#[test]
fn a_killed_daemon_is_silent_in_time() {
    for seed in 0..50 {
        let mut world = World::running(Setup::fast(2, 1), seed);
        world.run_for(seed * 171);
        world.kill(0);
        expect_holder(&mut world, 100, Some(1));
    }
}

#[test]
fn a_frozen_holder_loses_the_group_and_stops_when_it_wakes() {
    for seed in 0..50 {
        let mut world = World::running(Setup::fast(2, 1), seed);
        world.run_for(seed * 171);
        world.pause(0, 500 * MS);
        expect_holder(&mut world, 100, Some(1));
        expect_holder(&mut world, 1000, Some(1));
        assert_eq!(world.engine(0).unwrap().group(group()).unwrap().role(), Role::Idle);
    }
}

#[test]
fn a_claim_that_came_to_nothing_keeps_no_consent_back() {
    for seed in 0..50 {
        let mut world = World::running(Setup::fast(3, 0), seed);
        // Alone it claims, over and over, under larger and larger tokens.
        world.cut(2, 0);
        world.cut(2, 1);
        expect_holder(&mut world, 300, Some(0));
        world.heal();
        expect_holder(&mut world, 50 + seed, Some(0));
        world.clear_outage();
        world.order(1, |engine, now| engine.handle_takeover(Some(group()), now));
        world.run_for(10 * MS);
        // Whoever asks asks again where a first claim has failed.
        world.order(1, |engine, now| engine.handle_takeover(Some(group()), now));
        expect_holder(&mut world, 150, Some(1));
        assert!(world.outage[0] <= 20 * MS, "{} us{}", world.outage[0], world.told());
    }
}

#[test]
fn a_pause_shorter_than_the_authority_moves_nothing() {
    let mut world = World::running(Setup::fast(2, 1), 4);
    for _ in 0..100 {
        world.pause(0, 8 * MS);
        world.pause(1, 8 * MS);
        expect_holder(&mut world, 37, Some(0));
    }
    world.clear_outage();
    world.run_for(100 * MS);
    assert_eq!(world.outage[0], 0);
}

/// As where one hypervisor runs them all.
#[test]
fn machines_that_stand_still_together_go_on_as_before() {
    for seed in 0..50 {
        let mut world = World::running(Setup::fast(2, 1), seed);
        world.run_for(seed * 171);
        for pause in [20, 28, 60, 400] {
            world.clear_outage();
            world.numbers().into_iter().for_each(|host| world.pause(host, pause * MS));
            expect_holder(&mut world, pause + 60, Some(0));
            let state = world.engine(0).unwrap().group(group()).unwrap();
            assert_eq!(state.reason().0, Reason::Started, "{pause} ms{}", world.told());
            assert!(world.outage[0] <= (pause + 2) * MS, "{} us{}", world.outage[0], world.told());
        }
    }
}

#[test]
fn services_that_may_not_run_twice_are_stopped_after_a_standstill() {
    let mut world = World::running(Setup { guard: Guard::Fence, ..Setup::fast(2, 1) }, 5);
    let since = |world: &World| world.engine(0)?.group(group()).map(|it| it.reason().1);
    let started = since(&world);
    world.numbers().into_iter().for_each(|host| world.pause(host, 60 * MS));
    world.run_for(300 * MS);
    safe(&world);
    assert!(since(&world) > started, "{}", world.told());
}

/// The quorum server alone hears both, and the second holder is gone when the first one wakes.
#[test]
fn who_wakes_after_another_has_held_the_group_begins_anew() {
    for seed in 0..50 {
        let mut world = World::running(Setup::fast(2, 1), seed);
        world.cut(0, 1);
        world.run_for(20 * MS + seed * 171);
        let token = |world: &World| world.engine(0)?.group(group())?.role().token();
        let first = token(&world);
        world.pause(0, 200 * MS);
        expect_holder(&mut world, 100, Some(1));
        world.crash(1);
        expect_holder(&mut world, 300, Some(0));
        assert!(token(&world) > first, "{}", world.told());
    }
}

#[test]
fn link_lost_with_both_up_the_holder_stays_and_nobody_else_answers() {
    let mut world = World::running(Setup::fast(2, 1), 2);
    world.cut(0, 1);
    expect_holder(&mut world, 2000, Some(0));
    assert_eq!(world.outage[0], 0);
    world.heal();
    expect_holder(&mut world, 500, Some(0));
    assert_eq!(world.outage[0], 0);
    assert_eq!(world.engine(1).unwrap().group(group()).unwrap().role(), Role::Idle);
}

#[test]
fn quorum_server_down_with_both_up_the_service_goes_on() {
    let mut world = World::running(Setup::fast(2, 1), 2);
    world.crash(16);
    expect_holder(&mut world, 2000, Some(0));
    assert_eq!(world.outage[0], 0);
}

#[test]
fn one_site_and_the_quorum_server_down_nobody_serves_and_why_says_so() {
    let mut world = World::running(Setup::fast(2, 1), 3);
    world.crash(16);
    world.crash(0);
    expect_holder(&mut world, 2000, None);
    let missing = match world.engine(1).unwrap().obstacle(group()) {
        Some(Obstacle::NoQuorum(missing)) => missing,
        other => panic!("{other:?}{}", world.told()),
    };
    assert!(
        missing.contains(NodeId::new(0).unwrap()) && missing.contains(NodeId::new(16).unwrap())
    );
    world.start(16);
    expect_holder(&mut world, 200, Some(1));
}

#[test]
fn a_witness_restart_during_a_split_never_makes_two_holders() {
    for seed in 0..50 {
        let mut world = World::running(Setup::fast(2, 1), seed);
        world.cut(0, 1);
        for _ in 0..20 {
            world.run_for((13 + seed) * MS);
            world.crash(16);
            world.start(16);
            safe(&world);
        }
        world.run_for(300 * MS);
        safe(&world);
        assert!(world.holder(0).is_some(), "{}", world.told());
    }
}

#[test]
fn a_minority_is_silent_and_the_majority_takes_over() {
    let mut world = World::running(Setup::fast(3, 0), 5);
    world.cut(0, 1);
    world.cut(0, 2);
    expect_holder(&mut world, 300, Some(1));
    world.heal();
    expect_holder(&mut world, 500, Some(1));
}

#[test]
fn a_survivor_that_hears_the_holder_withholds_consent() {
    let mut world = World::running(Setup::fast(3, 0), 6);
    world.cut(0, 1);
    expect_holder(&mut world, 1000, Some(0));
    assert_eq!(world.outage[0], 0, "{}", world.told());
}

#[test]
fn a_one_way_loss_ends_authority_or_is_harmless_but_never_doubles() {
    for (from, to) in [(0, 1), (1, 0), (0, 16), (16, 0), (1, 16), (16, 1)] {
        let mut world = World::running(Setup::fast(2, 1), 7);
        world.network.cuts.insert((from, to, 0));
        expect_holder(&mut world, 2000, Some(0));
        world.heal();
        expect_holder(&mut world, 500, Some(0));
    }
}

#[test]
fn a_takeover_by_the_operator_is_almost_without_a_gap() {
    for seed in 0..30 {
        let mut world = World::running(Setup::fast(2, 1), seed);
        world.run_for(seed * 333);
        world.order(1, |engine, now| engine.handle_takeover(None, now));
        expect_holder(&mut world, 100, Some(1));
        assert!(world.outage[0] <= 1200, "{} us{}", world.outage[0], world.told());
        expect_holder(&mut world, 2000, Some(1));
        world.order(1, |engine, now| engine.handle_standby(None, now));
        expect_holder(&mut world, 100, Some(0));
        assert!(world.outage[0] <= 1200, "{} us{}", world.outage[0], world.told());
        expect_holder(&mut world, 2000, Some(0));
    }
}

#[test]
fn a_node_that_leaves_hands_over_and_says_farewell() {
    let mut world = World::running(Setup::fast(2, 1), 8);
    world.order(0, |engine, now| engine.handle_leave(now));
    expect_holder(&mut world, 100, Some(1));
    assert!(world.engine(0).unwrap().has_said_farewell());
    assert!(world.outage[0] <= 1200, "{} us", world.outage[0]);
}

#[test]
fn standby_without_a_taker_keeps_the_group() {
    let mut world = World::running(Setup::fast(2, 1), 8);
    world.crash(1);
    world.run_for(100 * MS);
    world.order(0, |engine, now| engine.handle_standby(None, now));
    expect_holder(&mut world, 3000, Some(0));
    assert_eq!(world.outage[0], 0);
    world.start(1);
    expect_holder(&mut world, 8000, Some(1));
}

#[test]
fn a_node_on_standby_serves_while_no_other_node_can() {
    for which in [None, Some(group())] {
        let mut world = World::running(Setup::fast(2, 1), 8);
        world.order(0, |engine, now| engine.handle_standby(which, now));
        expect_holder(&mut world, 100, Some(1));
        assert_eq!(world.engine(0).unwrap().obstacle(group()), Some(Obstacle::Standby));
        world.crash(1);
        expect_holder(&mut world, 100, Some(0));
        world.start(1);
        expect_holder(&mut world, 8000, Some(1));
    }
}

#[test]
fn a_node_on_standby_waits_for_all_others() {
    for (is_able, span, expected) in [(true, 100, 2), (true, 8000, 2), (false, 3000, 0)] {
        let mut world = World::running(Setup::fast(3, 0), 8);
        world.order(0, |engine, now| engine.handle_standby(Some(group()), now));
        expect_holder(&mut world, 100, Some(1));
        world.order(2, |engine, now| engine.handle_able(group(), is_able, now));
        world.crash(1);
        expect_holder(&mut world, span, Some(expected));
    }
}

/// Nobody takes what another one gives up for the same reason.
#[test]
fn nodes_that_are_all_on_standby_do_not_pass_a_group_around() {
    let mut world = World::running(Setup::fast(2, 1), 8);
    world.order(0, |engine, now| engine.handle_standby(Some(group()), now));
    expect_holder(&mut world, 100, Some(1));
    world.order(1, |engine, now| engine.handle_standby(Some(group()), now));
    world.clear_outage();
    expect_holder(&mut world, 20_000, Some(1));
    assert_eq!(world.outage[0], 0, "{}", world.told());
    world.crash(1);
    expect_holder(&mut world, 100, Some(0));
}

#[test]
fn a_returning_node_takes_nothing_back_unless_failback_is_on() {
    for (failback, expected) in
        [(Failback::Off, 1), (Failback::After(Duration::from_millis(700)), 0)]
    {
        let mut world = World::running(Setup { failback, ..Setup::fast(2, 1) }, 9);
        world.crash(0);
        expect_holder(&mut world, 500, Some(1));
        world.start(0);
        expect_holder(&mut world, 600, Some(1));
        world.clear_outage();
        expect_holder(&mut world, 2000, Some(expected));
        assert!(world.outage[0] <= 1200);
    }
}

#[test]
fn a_group_whose_best_node_does_not_take_it_back_stays_where_it_is() {
    let failback = Failback::After(Duration::from_millis(100));
    let mut world = World::running(Setup { failback, ..Setup::fast(3, 0) }, 9);
    world.order(0, |engine, now| engine.handle_standby(Some(group()), now));
    expect_holder(&mut world, 500, Some(1));
    world.clear_outage();
    expect_holder(&mut world, 20_000, Some(1));
    assert_eq!(world.outage[0], 0, "{}", world.told());
    // A node that has to let it go gives it to any other.
    world.order(1, |engine, now| engine.handle_leave(now));
    expect_holder(&mut world, 500, Some(2));
}

#[test]
fn active_active_one_node_dies_and_the_other_holds_both() {
    let mut world = World::running(Setup { groups: 2, ..Setup::fast(2, 1) }, 10);
    assert_eq!((world.holder(0), world.holder(1)), (Some(0), Some(1)), "{}", world.told());
    world.crash(1);
    world.run_for(200 * MS);
    safe(&world);
    assert_eq!((world.holder(0), world.holder(1)), (Some(0), Some(0)), "{}", world.told());
}

#[test]
fn in_a_split_the_witness_favours_one_side_with_all_groups() {
    for seed in 0..30 {
        let mut world = World::running(Setup { groups: 2, ..Setup::fast(2, 1) }, seed);
        world.cut(0, 1);
        world.run_for(500 * MS);
        safe(&world);
        assert_eq!((world.holder(0), world.holder(1)), (Some(0), Some(0)), "{}", world.told());
    }
}

#[test]
fn a_survivor_keeps_its_group_if_it_notices_a_crash_before_the_witness() {
    let wired = Setup::wired(2, 1, Wiring::Dongle);
    for setup in [Setup::fast(2, 1), Setup::fast(2, 3), Setup::standard(2, 1), wired] {
        let (heartbeat, stop_ms) = (setup.heartbeat_ms * MS, 2 * setup.promise_ms);
        let setup =
            Setup { groups: 3, guard: Guard::Stop, stop_ms, watchdog: Some(false), ..setup };
        for seed in 0..20 {
            let mut world = World::running(setup.clone(), seed);
            world.run_for(seed * heartbeat / 7);
            assert_eq!([0, 1, 2].map(|it| world.holder(it)), [0, 1, 0].map(Some));
            // With odd seeds, the last heartbeat reaches only the witness.
            world.cut(0, 1);
            world.run_for(seed % 2 * heartbeat);
            world.crash(0);
            expect_holder(&mut world, 10 * setup.promise_for(setup.promise_ms), Some(1));
            assert_eq!(world.outage[1], 0, "seed {seed}: {}", world.told());
        }
    }
}

#[test]
fn a_fence_group_waits_for_the_acknowledgment_of_the_right_start() {
    let mut world = World::running(Setup { guard: Guard::Fence, ..Setup::fast(2, 1) }, 11);
    let boot = world.engine(0).unwrap().member().sequence.boot();
    let dead = NodeId::new(0).unwrap();
    world.crash(0);
    expect_holder(&mut world, 1000, None);
    assert_eq!(world.engine(1).unwrap().obstacle(group()), Some(Obstacle::Unfenced(dead)));
    let wrong = lifesign_core::node::BootId::new(boot.bits() ^ 1);
    world.order(1, |engine, now| engine.handle_fenced(dead, Some(wrong), now));
    world.order(1, |engine, now| engine.handle_fenced(dead, None, now));
    expect_holder(&mut world, 500, None);
    world.fence_by_hand(1, dead, Some(boot.bits()));
    expect_holder(&mut world, 50, Some(1));
}

/// Returns whether node 1 may fence node 0 for its claim, if it has one.
fn may_fence(world: &World) -> Option<bool> {
    let engine = world.engine(1)?;
    let token = engine.group(group())?.role().token()?;
    Some(engine.waits_for_fence(group(), token, NodeId::new(0)?))
}

#[test]
fn a_claim_that_has_lost_its_quorum_fences_nobody() {
    let mut world = World::running(Setup { guard: Guard::Fence, ..Setup::fast(2, 1) }, 1);
    world.crash(0);
    world.run_for(500 * MS);
    assert_eq!(may_fence(&world), Some(true), "{}", world.told());
    world.cut(1, 16);
    world.run_for(500 * MS);
    assert_eq!(may_fence(&world), Some(false), "{}", world.told());
}

/// Links return one after the other.
#[test]
fn who_is_heard_last_when_links_return_is_not_fenced() {
    let mut with_quorum = 0;
    for seed in 0..60 {
        let mut world = World::running(Setup { guard: Guard::Fence, ..Setup::fast(2, 1) }, seed);
        // Only the last holder claims as soon as it has a quorum.
        say(&mut world, 1, Order::Takeover);
        expect_holder(&mut world, 200, Some(1));
        let cuts = [(0, 1), (0, 16), (1, 16)];
        cuts.into_iter().for_each(|(one, other)| world.cut(one, other));
        world.run_for(500 * MS);
        world.heal();
        cuts.into_iter().take(2).for_each(|(one, other)| world.cut(one, other));
        world.run_for(18 * MS);
        let obstacle = world.engine(1).unwrap().obstacle(group());
        with_quorum += u32::from(matches!(obstacle, Some(Obstacle::Unfenced(_))));
        assert_ne!(may_fence(&world), Some(true), "{seed}: {}", world.told());
        world.heal();
        world.run_for(100 * MS);
        safe(&world);
        assert!(world.holder(0).is_some(), "{}", world.told());
    }
    assert!(with_quorum > 0, "no claim came far enough to show anything");
}

#[test]
fn replayed_frames_change_nothing() {
    let mut world = World::new(Setup::fast(2, 1), 12);
    world.recording = true;
    for number in world.numbers() {
        world.start(number);
    }
    world.run_for(1000 * MS);
    world.crash(0);
    world.run_for(200 * MS);
    world.start(0);
    world.run_for(1000 * MS);
    expect_holder(&mut world, 1, Some(1));
    world.recording = false;
    world.clear_outage();
    let recorded = std::mem::take(&mut world.recorded);
    let mut random = Random::new(3);
    let places: Vec<usize> = (0..recorded.len()).collect();
    for _ in 0..20_000 {
        let (_, to, link, bytes) = recorded[random.pick(&places)].clone();
        world.inject(to, link, bytes.clone());
        world.inject(16, link, bytes);
        world.run_for(300);
        safe(&world);
    }
    expect_holder(&mut world, 100, Some(1));
    assert_eq!(world.outage[0], 0, "{}", world.told());
}

#[test]
fn an_idle_cluster_starts_with_any_quorum_and_without_one_never() {
    let cases =
        [(vec![0, 1, 16], Some(0)), (vec![1, 16], Some(1)), (vec![0, 1], Some(0)), (vec![0], None)];
    for (starting, holder) in cases {
        let mut world = World::new(Setup::fast(2, 1), 13);
        for number in starting {
            world.start(number);
        }
        expect_holder(&mut world, 2000, holder);
    }
}

fn say(world: &mut World, host: u8, order: Order) {
    world.apply(&Fault::Order { host, group: Some(0), order });
}

/// The one on which it was said is dead, and nobody moves anything until the time is over.
#[test]
fn maintenance_outlives_the_server_on_which_it_was_said_and_ends_by_itself() {
    let mut world = World::running(Setup::fast(3, 0), 71);
    say(&mut world, 2, Order::Maintain(3000 * MS));
    world.run_for(50 * MS);
    world.crash(2);
    expect_holder(&mut world, 300, Some(0));
    say(&mut world, 1, Order::Takeover);
    say(&mut world, 0, Order::Failed);
    expect_holder(&mut world, 300, Some(0));
    say(&mut world, 0, Order::Unready);
    world.start(2);
    expect_holder(&mut world, 1000, Some(0));
    expect_holder(&mut world, 2500, Some(1));
}

#[test]
fn maintenance_is_ended_on_any_server() {
    let mut world = World::running(Setup::fast(2, 1), 72);
    say(&mut world, 0, Order::Maintain(60_000 * MS));
    world.run_for(50 * MS);
    say(&mut world, 0, Order::Unready);
    expect_holder(&mut world, 1000, Some(0));
    say(&mut world, 1, Order::Resume);
    expect_holder(&mut world, 200, Some(1));
}

#[test]
fn a_disabled_group_stays_down_through_the_end_of_the_whole_cluster() {
    let mut world = World::running(Setup { groups: 2, ..Setup::fast(2, 1) }, 73);
    say(&mut world, 1, Order::Disable);
    expect_holder(&mut world, 100, None);
    assert!(world.holder(1).is_some(), "the other group stays: {}", world.told());
    for host in [0, 1, 16] {
        world.crash(host);
    }
    for host in [0, 1, 16] {
        world.start(host);
    }
    expect_holder(&mut world, 2000, None);
    assert!(world.holder(1).is_some(), "{}", world.told());
    say(&mut world, 0, Order::Enable);
    expect_holder(&mut world, 500, Some(0));
}

/// Who was away when a group was enabled still remembers that it was disabled.
#[test]
fn an_old_word_does_not_come_back() {
    let mut world = World::running(Setup::fast(3, 0), 74);
    say(&mut world, 0, Order::Disable);
    expect_holder(&mut world, 100, None);
    world.crash(2);
    say(&mut world, 1, Order::Enable);
    expect_holder(&mut world, 500, Some(0));
    world.start(2);
    expect_holder(&mut world, 1500, Some(0));
    world.crash(0);
    expect_holder(&mut world, 1000, Some(1));
}

#[test]
fn a_group_moves_to_the_server_that_was_named_and_stays_there_until_another_is_back() {
    let setup =
        Setup { failback: Failback::After(Duration::from_millis(100)), ..Setup::fast(3, 0) };
    let mut world = World::running(setup, 75);
    expect_holder(&mut world, 1000, Some(0));
    say(&mut world, 0, Order::Move(2));
    expect_holder(&mut world, 3000, Some(2));
    world.crash(1);
    world.start(1);
    // A better placed one is back, and so the order counts again.
    expect_holder(&mut world, 3000, Some(0));
    say(&mut world, 2, Order::Move(1));
    expect_holder(&mut world, 1000, Some(1));
}
