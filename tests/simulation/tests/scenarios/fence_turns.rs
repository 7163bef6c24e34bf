//! A node that cannot fence keeps no other node from a group.

use lifesign_core::group::{Failback, Guard, Role};
use lifesign_core::node::NodeId;
use lifesign_core::time::Duration;
use lifesign_node::alert::Alert;
use lifesign_tests::fault::Order;
use lifesign_tests::story::{MS, expect_holder, group};
use lifesign_tests::world::{Mishap, Setup, Wiring, World};

use super::say;

/// With this heartbeat, a group is offered for 4 s.
fn with_agents(nodes: u8) -> Setup {
    let timing =
        Setup { heartbeat_ms: 20, dead_ms: 140, promise_ms: 400, ..Setup::standard(nodes, 0) };
    Setup { guard: Guard::Fence, has_fence_agents: true, ..timing }
}

fn without_devices() -> Setup {
    Setup { has_fence_agents: false, ..with_agents(3) }
}

/// Returns a cluster in which node 2 holds the group, node 0 has left, and node 1 has started
/// since.
fn after_unheard_farewell(setup: Setup, seed: u64) -> World {
    let mut world = World::running(setup, seed);
    expect_holder(&mut world, 5000, Some(0));
    say(&mut world, 2, Order::Takeover);
    expect_holder(&mut world, 3000, Some(2));
    say(&mut world, 0, Order::Leave);
    world.run_for(3000 * MS);
    world.crash(1);
    world.start(1);
    expect_holder(&mut world, 10_000, Some(2));
    world
}

fn role(world: &World, host: u8) -> Role {
    world.engine(host).unwrap().group(group()).unwrap().role()
}

fn has_fence_alert(world: &World, host: u8) -> bool {
    world.daemon(host).unwrap().alerts().iter().any(|(alert, _)| {
        matches!(alert, Alert::Unfenceable(..) | Alert::FenceFailed(..) | Alert::ResetFailed(..))
    })
}

#[test]
fn a_failback_waits_for_a_node_that_it_might_fence() {
    let failback = Failback::After(Duration::from_millis(1000));
    let mut world = after_unheard_farewell(Setup { failback, ..with_agents(3) }, 1);
    expect_holder(&mut world, 30_000, Some(2));
    assert_eq!(world.daemon(1).unwrap().fencing().attempts().len(), 0);
    world.start(0);
    expect_holder(&mut world, 30_000, Some(0));
}

#[test]
fn a_group_returns_to_the_node_that_needs_no_fence() {
    for (seed, setup) in (0..2).flat_map(|it| [(it, with_agents(3)), (it, without_devices())]) {
        let mut world = after_unheard_farewell(setup, seed);
        world.reset_stuck = true;
        say(&mut world, 1, Order::Takeover);
        expect_holder(&mut world, 1500, None);
        expect_holder(&mut world, 4000, Some(2));
        assert!(has_fence_alert(&world, 1));
        world.start(0);
        world.run_for(5000 * MS);
        assert!(!has_fence_alert(&world, 1));
    }
}

#[test]
fn a_node_that_could_not_fence_takes_a_served_group_only_on_command() {
    let mut world = after_unheard_farewell(with_agents(3), 1);
    world.reset_stuck = true;
    say(&mut world, 2, Order::Standby);
    expect_holder(&mut world, 1500, None);
    expect_holder(&mut world, 10_000, Some(2));
    let token = role(&world, 2).token();
    expect_holder(&mut world, 60_000, Some(2));
    assert_eq!(role(&world, 2).token(), token);
    world.reset_stuck = false;
    let mut unserved = world.clone();
    say(&mut unserved, 2, Order::Unable);
    expect_holder(&mut unserved, 30_000, Some(1));
    say(&mut world, 1, Order::Takeover);
    expect_holder(&mut world, 2000, Some(1));
}

#[test]
fn each_node_has_its_turn_until_one_can_fence() {
    let mut world = World::running(with_agents(5), 1);
    expect_holder(&mut world, 5000, Some(0));
    (1..5).for_each(|host| world.set_mishap(host, Mishap::Fence, true));
    world.crash(0);
    expect_holder(&mut world, 30_000, None);
    for able in 1..5 {
        let mut world = world.clone();
        world.set_mishap(able, Mishap::Fence, false);
        expect_holder(&mut world, 30_000, Some(able));
    }
}

#[test]
fn slow_agents_leave_the_last_node_its_turn() {
    let mut world = World::running(Setup { fence_us: Some(20_000 * MS), ..with_agents(4) }, 1);
    expect_holder(&mut world, 5000, Some(0));
    (1..4).for_each(|host| world.set_mishap(host, Mishap::Fence, true));
    world.crash(0);
    expect_holder(&mut world, 200_000, None);
    // In the first round a node that has not failed yet has precedence anyway.
    let turns: Vec<u8> = world.fencings.iter().map(|(host, _)| *host).collect();
    assert!(turns.starts_with(&[1, 2, 3, 1, 2, 3]), "{:?}", world.fencings);
    world.set_mishap(3, Mishap::Fence, false);
    expect_holder(&mut world, 100_000, Some(3));
}

/// Node 1 keeps the confirmation, since it hears no new start. Node 0 must not serve meanwhile.
#[test]
fn a_node_that_returns_unheard_cannot_outdate_a_confirmation() {
    let mut world = after_unheard_farewell(with_agents(3), 1);
    world.reset_stuck = true;
    say(&mut world, 1, Order::Takeover);
    expect_holder(&mut world, 6000, Some(2));
    world.confirm_fenced(1, NodeId::new(0).unwrap());
    world.cut(0, 1);
    world.start(0);
    world.run_for(10_000 * MS);
    say(&mut world, 0, Order::Takeover);
    let mut has_claimed = false;
    for _ in 0..200 {
        world.run_for(100 * MS);
        has_claimed |= matches!(role(&world, 0), Role::Claiming(_));
        assert!(!role(&world, 0).is_up());
    }
    assert!(has_claimed);
}

#[test]
fn a_node_without_its_line_to_the_dongle_lets_another_reset() {
    let setup = Setup { guard: Guard::Fence, links: 1, ..Setup::wired(4, 1, Wiring::Dongle) };
    let mut world = World::running(Setup { boot_us: 100_000 * MS, ..setup }, 1);
    expect_holder(&mut world, 5000, Some(0));
    world.cut_line(1);
    world.crash(0);
    expect_holder(&mut world, 15_000, Some(2));
    assert!(has_fence_alert(&world, 1));
}

#[test]
fn alerts_stay_and_a_confirmation_counts_whichever_node_has_its_turn() {
    for setup in [with_agents(3), without_devices()] {
        let mut world = World::running(setup, 1);
        expect_holder(&mut world, 5000, Some(0));
        world.reset_stuck = true;
        world.crash(0);
        expect_holder(&mut world, 10_000, None);
        for host in (0..10).flat_map(|_| [1, 2]) {
            expect_holder(&mut world, 800, None);
            assert!(has_fence_alert(&world, host));
            let mut confirmed = world.clone();
            confirmed.confirm_fenced(host, NodeId::new(0).unwrap());
            expect_holder(&mut confirmed, 5000, Some(host));
            assert!(!has_fence_alert(&confirmed, host));
        }
    }
}

#[test]
fn the_last_node_keeps_its_claim() {
    let mut world = World::running(Setup { witnesses: 1, ..with_agents(2) }, 1);
    expect_holder(&mut world, 5000, Some(0));
    world.reset_stuck = true;
    world.crash(0);
    expect_holder(&mut world, 3000, None);
    let claim = role(&world, 1);
    expect_holder(&mut world, 30_000, None);
    assert!(matches!(claim, Role::Claiming(_)) && role(&world, 1) == claim);
}
