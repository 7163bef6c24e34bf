//! Servers on which what clients look for works, or does not.

use lifesign_core::engine::Obstacle;
use lifesign_core::group::{Failback, Reason};
use lifesign_core::time::Duration;
use lifesign_node::actions::State::{self, Backup, Fault as Failed, Master};
use lifesign_node::outlook::Outlook;
use lifesign_tests::fault::{Fault, Order};
use lifesign_tests::story::{MS, expect_holder, group};
use lifesign_tests::world::{Setup, World};

fn set_ready(world: &mut World, host: u8, is_ready: bool) {
    let order = if is_ready { Order::Ready } else { Order::Unready };
    world.apply(&Fault::Order { host, group: Some(0), order });
    // A check that has failed is asked again after its interval.
    world.run_for(if is_ready { 110 * MS } else { MS });
}

#[test]
fn a_group_goes_to_a_server_that_is_ready_and_stays_there() {
    let mut world = World::running(Setup::fast(2, 1), 8);
    set_ready(&mut world, 0, false);
    expect_holder(&mut world, 50, Some(1));
    assert!(world.outage[0] <= 20 * MS, "{} us{}", world.outage[0], world.told());
    assert_eq!(world.engine(0).unwrap().obstacle(group()), Some(Obstacle::Unready));
    set_ready(&mut world, 0, true);
    world.clear_outage();
    expect_holder(&mut world, 2000, Some(1));
    assert_eq!(world.outage[0], 0, "{}", world.told());
}

#[test]
fn a_group_stays_where_it_is_while_no_server_is_ready() {
    let mut world = World::running(Setup::fast(3, 0), 8);
    for host in [2, 1, 0] {
        set_ready(&mut world, host, false);
    }
    world.clear_outage();
    expect_holder(&mut world, 20_000, Some(0));
    assert_eq!(world.outage[0], 0, "{}", world.told());
    // The first that is ready gets it at once.
    set_ready(&mut world, 2, true);
    expect_holder(&mut world, 50, Some(2));
}

#[test]
fn a_holder_that_is_ready_again_offers_nothing_any_more() {
    let mut world = World::running(Setup::fast(2, 1), 8);
    set_ready(&mut world, 1, false);
    set_ready(&mut world, 0, false);
    world.run_for(100 * MS);
    set_ready(&mut world, 0, true);
    set_ready(&mut world, 1, true);
    expect_holder(&mut world, 3000, Some(0));
    let (reason, _) = world.engine(0).unwrap().group(group()).unwrap().reason();
    assert_eq!((reason, world.outage[0]), (Reason::Ready, 0), "{}", world.told());
}

#[test]
fn a_server_that_is_not_ready_has_a_group_that_nobody_else_takes() {
    for seed in 0..20 {
        let mut world = World::running(Setup::fast(3, 0), seed);
        set_ready(&mut world, 1, false);
        set_ready(&mut world, 2, false);
        world.crash(0);
        world.run_for(2000 * MS);
        assert!(world.holder(0).is_some(), "{}", world.told());
        world.start(0);
        expect_holder(&mut world, 2000, Some(0));
    }
}

#[test]
fn a_server_that_is_not_ready_lets_a_ready_one_come_first() {
    let mut world = World::running(Setup::fast(3, 0), 8);
    set_ready(&mut world, 1, false);
    world.crash(0);
    expect_holder(&mut world, 100, Some(2));
}

#[test]
fn a_server_that_is_not_ready_can_leave() {
    let mut world = World::running(Setup::fast(2, 1), 8);
    set_ready(&mut world, 1, false);
    set_ready(&mut world, 0, false);
    world.run_for(100 * MS);
    world.order(0, |engine, now| engine.handle_leave(now));
    expect_holder(&mut world, 3000, Some(1));
    assert!(world.engine(0).unwrap().has_said_farewell());
}

#[test]
fn a_takeover_by_a_server_that_is_not_ready_interrupts_nothing() {
    let mut world = World::running(Setup::fast(2, 1), 8);
    set_ready(&mut world, 1, false);
    world.clear_outage();
    world.order(1, |engine, now| engine.handle_takeover(Some(group()), now));
    expect_holder(&mut world, 3000, Some(0));
    assert_eq!(world.outage[0], 0, "{}", world.told());
}

#[test]
fn a_group_does_not_return_to_a_better_server_that_is_not_ready() {
    let failback = Failback::After(Duration::from_millis(100));
    let mut world = World::running(Setup { failback, ..Setup::fast(2, 1) }, 9);
    set_ready(&mut world, 0, false);
    expect_holder(&mut world, 50, Some(1));
    world.clear_outage();
    expect_holder(&mut world, 10_000, Some(1));
    assert_eq!(world.outage[0], 0, "{}", world.told());
    set_ready(&mut world, 0, true);
    expect_holder(&mut world, 10_000, Some(0));
}

#[test]
fn nobody_holds_a_group_that_requires_it_while_no_server_is_ready() {
    for seed in 0..10 {
        let mut world = World::running(Setup { requires_ready: true, ..Setup::fast(3, 0) }, seed);
        set_ready(&mut world, 0, false);
        expect_holder(&mut world, 50, Some(1));
        assert!(world.outage[0] <= 20 * MS, "{} us{}", world.outage[0], world.told());
        set_ready(&mut world, 2, false);
        set_ready(&mut world, 1, false);
        expect_holder(&mut world, 2000, None);
        let tokens =
            |world: &World| world.engine(2).unwrap().group(group()).unwrap().largest_token();
        let before = tokens(&world);
        expect_holder(&mut world, 20_000, None);
        assert_eq!(tokens(&world), before, "nobody claims it{}", world.told());
        set_ready(&mut world, 1, true);
        expect_holder(&mut world, 200, Some(1));
        world.crash(1);
        expect_holder(&mut world, 5000, None);
    }
}

fn actions_of(world: &World, host: u8) -> Vec<State> {
    world.actions.iter().filter(|it| it.0 == host).map(|it| it.1).collect()
}

#[test]
fn each_change_runs_its_action_once_although_it_fails() {
    let setup = Setup { requires_ready: true, action_us: Some(MS), ..Setup::fast(2, 1) };
    let mut world = World::running(setup, 8);
    set_ready(&mut world, 0, false);
    expect_holder(&mut world, 1000, Some(1));
    set_ready(&mut world, 0, true);
    world.run_for(5000 * MS);
    assert_eq!(actions_of(&world, 0), [Backup, Master, Failed, Backup]);
    assert_eq!(actions_of(&world, 1), [Backup, Master]);
}

#[test]
fn no_action_for_master_begins_on_a_server_that_has_lost_the_group() {
    let mut begun = 0;
    for seed in 0..40 {
        let action_us = Some((20 + 7 * seed) * MS);
        let mut world = World::running(Setup { action_us, ..Setup::fast(2, 1) }, seed);
        for round in 1..12 {
            world.order((round % 2) as u8, |engine, now| engine.handle_takeover(None, now));
            world.run_for((30 + round * seed % 90) * MS);
        }
        let mut masters = world.actions.iter().filter(|it| it.1 == Master);
        begun += masters.clone().count();
        assert!(masters.all(|it| it.2), "{:?}{}", world.actions, world.told());
    }
    assert!(begun > 80, "{begun}");
}

#[test]
fn the_forecast_passes_over_a_node_that_would_refuse_the_group() {
    for requires_ready in [true, false] {
        let mut world = World::running(Setup { requires_ready, ..Setup::fast(3, 0) }, 8);
        set_ready(&mut world, 1, false);
        world.apply(&Fault::Order { host: 2, group: None, order: Order::Standby });
        expect_holder(&mut world, 2000, Some(0));
        let unready = world.engine(1).unwrap().config().me;
        let without_service = (!requires_ready).then_some(unready).into_iter().collect();
        let outlook = world.daemon(0).unwrap().outlook_given(group(), without_service);
        assert!(matches!(outlook, Some(Outlook::Successor(it, _)) if it != unready), "{outlook:?}");
        if requires_ready {
            world.crash(0);
            expect_holder(&mut world, 5000, Some(2));
        }
    }
}
