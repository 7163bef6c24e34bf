//! What calms a cluster does not keep it down.

use std::iter::repeat;

use lifesign_core::engine::Obstacle;
use lifesign_core::group::{GroupId, Guard};
use lifesign_core::node::{LinkId, NodeId};
use lifesign_node::RestartRefusal;
use lifesign_node::advice::Remedy;
use lifesign_node::alert::Alert;
use lifesign_node::input::Input;
use lifesign_node::lifecycle::Lifecycle;
use lifesign_node::verdict::Verdict;
use lifesign_tests::fault::{Fault, Helper, Manner, Order};
use lifesign_tests::story::{MS, expect_holder, group, safe};
use lifesign_tests::world::{Mishap, Setup, Wiring, World};

use super::say;

/// Returns a cluster in which failures count for an hour.
fn running(setup: Setup, seed: u64) -> World {
    let mut world = World::running(Setup { failure_window_ms: Some(3_600_000), ..setup }, seed);
    expect_holder(&mut world, 3000, Some(0));
    world
}

fn in_maintenance(setup: Setup) -> World {
    let mut world = running(setup, 6);
    expect_holder(&mut world, 5000, Some(0));
    say(&mut world, 1, Order::Maintain(7_200_000 * MS));
    world.run_for(1000 * MS);
    world
}

fn on_serial_links() -> Setup {
    Setup { has_names: true, links: 0, ..Setup::wired(3, 0, Wiring::Ring) }
}

fn pause(world: &mut World, millis: u64) {
    world.cut_networks();
    world.run_for(millis * MS);
    world.heal();
}

fn expect_service(world: &mut World) {
    world.try_service();
    safe(world);
}

#[test]
fn a_holder_that_stays_broken_yields_although_its_moves_are_used_up() {
    let mut world = running(Setup::standard(2, 1), 1);
    for (host, holder) in [(0, 1), (1, 0), (0, 1), (1, 0), (0, 0), (0, 0), (0, 0)] {
        say(&mut world, host, Order::Unready);
        expect_holder(&mut world, 6000, Some(holder));
        say(&mut world, host, Order::Ready);
        world.run_for(3000 * MS);
    }
    say(&mut world, 0, Order::Unready);
    expect_service(&mut world);
    expect_holder(&mut world, 11_000, Some(1));
}

#[test]
fn a_failure_of_all_nodes_uses_up_no_move() {
    for setup in [Setup::standard(2, 1), on_serial_links()] {
        let mut world = running(setup.clone(), 2);
        let restart = [Order::Unready, Order::Ready].map(|it| (0..setup.nodes).zip(repeat(it)));
        for (host, order) in restart.into_iter().flatten().collect::<Vec<_>>().repeat(5) {
            say(&mut world, host, order);
            world.run_for(3000 * MS);
            let alerts = world.daemon(host).unwrap().alerts();
            assert!(alerts.iter().all(|it| it.0 != Alert::Damped(group())), "{}", world.told());
        }
    }
}

#[test]
fn a_group_that_has_failed_everywhere_is_tried_again() {
    for is_alone in [false, true] {
        let mut world = running(Setup::standard(2, 1), 3);
        if is_alone {
            world.crash(1);
        }
        say(&mut world, 0, Order::Failed);
        // Outages are excused only while faults go on.
        for host in [0, 1].repeat(1000) {
            world.apply(&Fault::Agent { host, group: 0, manner: Manner::FailStart });
            world.run_for(u64::from(host) * 1000 * MS);
        }
        assert!(!world.is_served(0));
        expect_service(&mut world);
    }
}

#[test]
fn maintenance_keeps_no_group_without_a_holder() {
    let accidents: [fn(&mut World); 4] = [
        |world| pause(world, 3000),
        |world| world.crash(0),
        |world| say(world, 0, Order::Leave),
        |world| {
            say(world, 0, Order::Leave);
            world.crash(1);
            world.start(1);
        },
    ];
    for (accident, has_replicas) in accidents.iter().flat_map(|it| [(it, false), (it, true)]) {
        let mut world = running(Setup { has_replicas, ..Setup::standard(2, 1) }, 4);
        say(&mut world, 1, Order::Maintain(7_200_000 * MS));
        world.run_for(1000 * MS);
        accident(&mut world);
        world.run_for(3000 * MS);
        world.apply(&Fault::Boot { host: 0 });
        expect_service(&mut world);
        world.run_for(30_000 * MS);
        assert!(world.is_served(0), "{}", world.told());
    }
}

#[test]
fn maintenance_keeps_down_only_services_that_must_not_run_twice() {
    let pairs = [Setup::standard(2, 1), on_serial_links()];
    for (pair, (guard, is_bare, order, holder)) in pairs.iter().flat_map(|pair| {
        [
            (Guard::Stop, false, Order::Unready, 0),
            (Guard::Stop, false, Order::Failed, 0),
            (Guard::Stop, false, Order::Unable, 1),
            (Guard::Stop, true, Order::Unready, 1),
            (Guard::Address, false, Order::Unready, 1),
            (Guard::Address, false, Order::Failed, 1),
            (Guard::Address, false, Order::Unable, 1),
            (Guard::Address, true, Order::Unready, 1),
        ]
        .map(|case| (pair, case))
    }) {
        // That guard needs some service.
        let has_everywhere = is_bare && guard == Guard::Stop;
        let mut world = in_maintenance(Setup { guard, is_bare, has_everywhere, ..pair.clone() });
        say(&mut world, 0, order);
        expect_service(&mut world);
        world.run_for(8000 * MS);
        assert_ne!(world.holder(0), Some(1), "{}", world.told());
        world.run_for(8000 * MS);
        safe(&world);
        assert_eq!(world.daemon(holder).unwrap().groups_that(Lifecycle::is_up).len(), 1);
    }
}

/// A failure in maintenance raises no alert, but the node pauses after it as after any other.
#[test]
fn no_node_says_good_while_the_standby_pauses_after_a_failure() {
    let mut world = in_maintenance(Setup::standard(2, 1));
    say(&mut world, 0, Order::Failed);
    expect_holder(&mut world, 14_000, Some(1));
    say(&mut world, 1, Order::Resume);
    let is_good = |it: &World| (0..2).any(|at| it.daemon(at).unwrap().verdict() == Verdict::Good);
    let end = world.now() + world.convergence();
    while !is_good(&world) {
        assert!(world.now() < end, "{}", world.told());
        world.run_for(100 * MS);
    }
    world.crash(1);
    expect_holder(&mut world, 2000, Some(0));
}

#[test]
fn a_guarded_service_that_is_stopped_and_started_by_hand_runs_once() {
    let mut world = in_maintenance(Setup { guard: Guard::Stop, ..Setup::standard(2, 1) });
    say(&mut world, 0, Order::Failed);
    world.run_for(300_000 * MS);
    let is_down = |it: &World| matches!(it.daemon(1).unwrap().verdict(), Verdict::Down(_));
    assert!(is_down(&world));
    world.start_by_hand(0, 0);
    expect_holder(&mut world, 1000, Some(0));
    assert!(!is_down(&world));
}

/// Returns three nodes in maintenance, whose guarded service was moved by hand to the last one.
fn with_moved_service(phase: u64) -> World {
    let setup = Setup { stop_ms: 1600, watchdog: Some(false), ..Setup::standard(3, 0) };
    let mut world = in_maintenance(Setup { guard: Guard::Stop, ..setup });
    say(&mut world, 0, Order::Failed);
    world.run_for(2000 * MS);
    world.start_by_hand(2, 0);
    world.run_for(2000 * MS + phase * 70 * MS);
    world
}

#[test]
fn a_service_that_was_moved_by_hand_is_stopped_before_lifesign_starts_it() {
    let ends: [fn(&mut World); 3] = [
        |world| say(world, 0, Order::Resume),
        |world| world.crash(0),
        |world| world.command(0, |node, now| node.order_restart((group(), 0), now).unwrap()),
    ];
    for (end, phase) in ends.iter().flat_map(|it| (0..12).map(move |phase| (it, phase))) {
        let mut world = with_moved_service(phase);
        world.apply(&Fault::Agent { host: 2, group: 0, manner: Manner::Slow(1500 * MS) });
        end(&mut world);
        world.run_for(6000 * MS);
        assert_eq!(world.verdicts(), [], "{}", world.told());
        assert!(world.is_served(0), "{}", world.told());
    }
}

#[test]
fn a_moved_service_that_does_not_stop_is_named_and_not_started_again() {
    let mut world = with_moved_service(0);
    world.apply(&Fault::Agent { host: 2, group: 0, manner: Manner::FailStop });
    say(&mut world, 0, Order::Resume);
    world.run_for(30_000 * MS);
    assert_eq!(world.verdicts(), [], "{}", world.told());
    let links = Input::Links(LinkId::new(0).into_iter().collect());
    world.command(0, |node, now| node.handle(links, now));
    let advice = world.daemon(0).unwrap().advice(true)[0];
    assert_eq!((advice.remedy, advice.members.iter().next()), (Remedy::MendStop, NodeId::new(2)));
    let refusal = RestartRefusal::Stuck(NodeId::new(2).unwrap());
    world.command(0, |node, now| assert_eq!(node.order_restart((group(), 0), now), Err(refusal)));
    expect_service(&mut world);
}

#[test]
fn a_daemon_without_its_executor_exits_if_that_costs_only_a_failover() {
    let obstacles: [fn(&mut World); 5] = [
        |_| {},
        |world| world.crash(16),
        |world| say(world, 1, Order::Unready),
        |world| say(world, 1, Order::Maintain(7_200_000 * MS)),
        |world| world.command(0, |node, now| node.handle(Input::SupervisorGone, now)),
    ];
    for (at, obstacle) in obstacles.iter().enumerate() {
        let mut world = running(Setup { guard: Guard::Stop, ..Setup::standard(2, 1) }, 12);
        obstacle(&mut world);
        world.command(0, |node, now| node.handle(Input::ExecutorGone, now));
        expect_holder(&mut world, 4000, Some(0));
        // Outages are excused only while faults go on.
        world.set_mishap(0, Mishap::Lag(0), true);
        expect_holder(&mut world, 8000, Some((at == 0).into()));
    }
}

#[test]
fn a_daemon_without_its_executor_exits_if_a_group_is_stuck() {
    let mut world = running(Setup::standard(2, 0), 12);
    world.command(0, |node, now| node.handle(Input::ExecutorGone, now));
    expect_holder(&mut world, 8000, Some(0));
    world.apply(&Fault::Agent { host: 0, group: 0, manner: Manner::FailStop });
    say(&mut world, 1, Order::Takeover);
    world.run_for(1000 * MS);
    assert!(!world.is_running(0), "{}", world.told());
}

#[test]
fn a_daemon_without_its_executor_exits_if_it_has_to_fence() {
    let fenced = Setup { guard: Guard::Fence, has_fence_agents: true, ..Setup::standard(2, 1) };
    let mut world = running(fenced, 12);
    world.crash(0);
    world.kill_helper(1, Helper::Executor);
    world.run_for(30_000 * MS);
    assert_eq!(world.holder(0), Some(1), "{}", world.told());
}

#[test]
fn a_daemon_without_its_executor_keeps_what_the_next_would_have_to_fence_for() {
    let fenced = Setup { guard: Guard::Fence, has_fence_agents: true, ..Setup::standard(2, 1) };
    let mut world = running(Setup { groups: 2, ..fenced }, 12);
    world.run_for(3000 * MS);
    for (host, group) in [(0, 0), (1, 1)] {
        world.apply(&Fault::Order { host, group: Some(group), order: Order::Takeover });
    }
    world.run_for(10_000 * MS);
    assert_eq!([0, 1].map(|group| world.holder(group)), [Some(0), Some(1)], "{}", world.told());
    (0..2).for_each(|host| world.set_mishap(host, Mishap::Fence, true));
    world.crash(0);
    world.kill_helper(1, Helper::Executor);
    world.run_for(30_000 * MS);
    assert_eq!([0, 1].map(|group| world.holder(group)), [None, Some(1)], "{}", world.told());
}

#[test]
fn after_a_pause_for_all_the_last_holder_resumes() {
    let fenced = Setup { guard: Guard::Fence, has_fence_agents: true, ..Setup::standard(2, 1) };
    for setup in [Setup::standard(2, 1), Setup::standard(3, 0), Setup::standard(4, 1), fenced] {
        for (holder, millis) in (0..setup.nodes).cycle().zip((300..8000).step_by(70)) {
            let mut world = running(Setup { has_names: true, ..setup.clone() }, millis);
            say(&mut world, holder, Order::Takeover);
            expect_holder(&mut world, 3000 + millis % 190, Some(holder));
            world.disconnections.clear();
            pause(&mut world, millis);
            expect_holder(&mut world, 1200, Some(holder));
            assert!(world.disconnections.is_empty(), "{:?}", world.disconnections);
        }
    }
}

#[test]
fn a_holder_that_has_died_in_the_pause_is_not_waited_for_long() {
    let mut world = running(Setup::standard(2, 1), 5);
    world.crash(0);
    pause(&mut world, 3000);
    expect_holder(&mut world, 2000, Some(1));
}

#[test]
fn connections_end_once_another_node_is_seen_to_hold() {
    let mut world = running(Setup::standard(2, 1), 7);
    [1, 16].into_iter().for_each(|other| world.cut(0, other));
    expect_holder(&mut world, 5000, Some(1));
    assert!(world.disconnections.is_empty(), "{:?}", world.disconnections);
    world.heal();
    expect_holder(&mut world, 5000, Some(1));
    assert_eq!(world.disconnections, [0]);
    say(&mut world, 0, Order::Takeover);
    expect_holder(&mut world, 1000, Some(0));
    assert_eq!(world.disconnections, [0, 1]);
}

#[test]
fn a_node_without_one_of_its_carriers_takes_what_no_other_node_takes() {
    let (partial, lacking) = (Input::PartlyEquipped(group()), Input::Equipped(group(), false));
    for (inputs, holder) in [
        ([partial.clone(), Input::Other], Some(2)),
        ([lacking.clone(), partial], Some(2)),
        ([lacking.clone(), lacking], None),
    ] {
        let mut world = running(Setup::standard(3, 0), 8);
        for (host, input) in (1..).zip(inputs) {
            world.command(host, |node, now| node.handle(input, now));
        }
        expect_holder(&mut world, 3000, Some(0));
        world.crash(0);
        expect_holder(&mut world, 8000, holder);
    }
}

/// Returns a pair whose second group follows the first, has died, and cannot start on these nodes.
fn with_broken_follower(hosts: &[u8]) -> World {
    let setup = Setup { groups: 2, with: vec![(1, 0)], ..Setup::standard(2, 1) };
    let mut world = World::running(Setup { failure_window_ms: Some(600_000), ..setup }, 9);
    // No test shows it in advance.
    (0..2).for_each(|host| world.set_mishap(host, Mishap::Hang, true));
    hosts.iter().for_each(|host| world.set_mishap(*host, Mishap::Program(1), true));
    world.apply(&Fault::Order { host: 0, group: Some(1), order: Order::Failed });
    // The second attempt follows after ten times `offer`.
    expect_holder(&mut world, 190_000, Some(0));
    world
}

#[test]
fn a_follower_that_cannot_start_takes_its_leader_to_another_node() {
    let mut world = with_broken_follower(&[0]);
    expect_service(&mut world);
    // The gap of the move is excused only while faults go on.
    world.set_mishap(0, Mishap::Program(1), true);
    expect_holder(&mut world, 20_000, Some(1));
    assert!(world.is_served(1));
}

#[test]
fn a_follower_that_starts_nowhere_moves_its_leader_once() {
    let mut world = with_broken_follower(&[0, 1]);
    for _ in 0..30 {
        // Outages are excused only while faults go on.
        world.set_mishap(0, Mishap::Hang, true);
        expect_holder(&mut world, 60_000, Some(1));
    }
    world.set_mishap(0, Mishap::Program(1), false);
    world.apply(&Fault::Order { host: 0, group: Some(0), order: Order::Takeover });
    expect_holder(&mut world, 3000, Some(0));
    assert!(world.is_served(1));
}

#[test]
fn a_move_tries_a_node_that_has_used_up_its_moves() {
    let mut world = running(Setup::standard(2, 1), 13);
    say(&mut world, 0, Order::Standby);
    for _ in 0..900 {
        // Outages are excused only while faults go on.
        world.set_mishap(1, Mishap::Abort(0), true);
        world.run_for(1000 * MS);
    }
    say(&mut world, 0, Order::Takeover);
    expect_holder(&mut world, 5000, Some(0));
    assert_eq!(world.engine(1).unwrap().obstacle(group()), Some(Obstacle::Unable));
    world.set_mishap(1, Mishap::Abort(0), false);
    say(&mut world, 0, Order::Move(1));
    expect_holder(&mut world, 3000, Some(1));
}

#[test]
fn a_takeover_tries_a_follower_at_once() {
    let mut world = with_broken_follower(&[0]);
    world.set_mishap(0, Mishap::Program(1), false);
    world.apply(&Fault::Order { host: 0, group: Some(0), order: Order::Takeover });
    expect_holder(&mut world, 1000, Some(0));
    assert!(world.is_served(1));
}

#[test]
fn a_node_on_standby_serves_what_the_holder_does_not() {
    for (group, is_follower) in [(None, false), (Some(0), false), (None, true)] {
        let mut world =
            running(Setup { groups: 2, with: vec![(1, 0)], ..Setup::standard(2, 1) }, 10);
        world.apply(&Fault::Order { host: 1, group, order: Order::Standby });
        world.set_mishap(0, Mishap::Program(1), is_follower);
        let order = if is_follower { Order::Failed } else { Order::Unready };
        world.apply(&Fault::Order { host: 0, group: Some(is_follower.into()), order });
        expect_holder(&mut world, 8000, Some(0));
        expect_service(&mut world);
    }
}

#[test]
fn a_node_on_standby_does_so_with_serial_links_alone() {
    for group in [None, Some(0)] {
        let mut world = running(on_serial_links(), 11);
        (1..3).for_each(|host| world.apply(&Fault::Order { host, group, order: Order::Standby }));
        say(&mut world, 0, Order::Unready);
        expect_holder(&mut world, 8000, Some(0));
        expect_service(&mut world);
        expect_holder(&mut world, 20_000, Some(1));
    }
}

#[test]
fn a_restart_of_a_follower_that_has_recovered_moves_nothing() {
    let mut world = with_broken_follower(&[0]);
    world.crash(1);
    expect_holder(&mut world, 20_000, Some(0));
    world.set_mishap(0, Mishap::Program(1), false);
    expect_holder(&mut world, 220_000, Some(0));
    world.start(1);
    expect_holder(&mut world, 10_000, Some(0));
    world.apply(&Fault::Agent { host: 0, group: 1, manner: Manner::Slow(1000 * MS) });
    world.command(0, |node, now| node.order_restart((GroupId::new(1).unwrap(), 0), now).unwrap());
    expect_holder(&mut world, 5000, Some(0));
}

#[test]
fn a_ready_node_in_standby_mode_comes_before_nodes_that_are_not_ready() {
    let mut world = running(Setup::fast(3, 0), 1);
    say(&mut world, 2, Order::Standby);
    say(&mut world, 1, Order::Unready);
    say(&mut world, 0, Order::Unready);
    expect_holder(&mut world, 5000, Some(0));
    expect_holder(&mut world, 10_000, Some(2));
}
