//! Services, checks and disks that fail, and whether servers tell the truth about them.

use lifesign_core::group::{Failback, GroupId, Guard, Role};
use lifesign_core::time::Duration;
use lifesign_node::alert::Alert;
use lifesign_node::input::Input;
use lifesign_node::outlook::Outlook;
use lifesign_node::verdict::Verdict;
use lifesign_tests::fault::{Fault, Manner, Order};
use lifesign_tests::seen::Seen;
use lifesign_tests::story::{MS, expect_holder, safe};
use lifesign_tests::world::{Mishap, Setup, World};

fn order(world: &mut World, host: u8, order: Order) {
    world.apply(&Fault::Order { host, group: Some(0), order });
}

fn with_and_without_rehearsal(setup: &Setup) -> [World; 2] {
    [vec![], vec![0, 1]].map(|without_rehearsal| {
        let mut world = World::running(Setup { without_rehearsal, ..setup.clone() }, 1);
        world.run_for(200 * MS);
        world
    })
}

fn alerts(world: &World, host: u8) -> Vec<Alert> {
    world.daemon(host).unwrap().alerts().into_iter().map(|(alert, _)| alert).collect()
}

#[test]
fn a_service_that_outlives_its_daemon_is_stopped_before_another_server_starts_it() {
    let setup = Setup { guard: Guard::Stop, stop_ms: 200, ..Setup::standard(2, 1) };
    for seed in 0..5 {
        let mut world = World::running(setup.clone(), seed);
        world.kill(0);
        world.start(0);
        world.run_for(10_000 * MS);
        safe(&world);
        assert!(world.is_served(0), "{}", world.told());
    }
}

#[test]
fn nobody_says_good_while_the_only_holder_fails_its_check() {
    for mut world in with_and_without_rehearsal(&Setup::fast(2, 1)) {
        assert_eq!(world.daemon(1).unwrap().verdict(), Verdict::Good);
        order(&mut world, 0, Order::Unready);
        order(&mut world, 1, Order::Unready);
        world.run_for(100 * MS);
        assert!(world.holder(0).is_some() && !world.is_served(0));
        world.try_status();
        safe(&world);
    }
}

#[test]
fn nobody_says_good_while_a_peer_fails_a_check_with_a_weight() {
    for mut world in with_and_without_rehearsal(&Setup { weight: Some(10), ..Setup::fast(2, 1) }) {
        order(&mut world, 1, Order::Standby);
        order(&mut world, 0, Order::Unready);
        expect_holder(&mut world, 100, Some(0));
        world.try_status();
        safe(&world);
    }
}

#[test]
fn a_shared_disk_that_stalls_moves_its_group_only_if_the_holder_alone_has_lost_it() {
    let setup = Setup { checks_disk: true, ..Setup::standard(2, 1) };
    for mut world in with_and_without_rehearsal(&setup) {
        for (host, change, millis, holder) in [
            (0, Order::Unready, 3000, 0),
            (1, Order::Unready, 20_000, 0),
            (1, Order::Ready, 6000, 0),
            (0, Order::Ready, 12_000, 0),
            (0, Order::Unready, 12_000, 1),
        ] {
            order(&mut world, host, change);
            expect_holder(&mut world, millis, Some(holder));
        }
    }
}

#[test]
fn a_start_is_not_good_before_its_monitor_has_succeeded() {
    let mut world = World::running(Setup::standard(2, 1), 1);
    expect_holder(&mut world, 8000, Some(0));
    world.set_mishap(1, Mishap::Abort(0), true);
    order(&mut world, 1, Order::Takeover);
    expect_holder(&mut world, 25, Some(1));
    for _ in 0..40 {
        world.run_for(10 * MS);
        for node in [0, 1].map(|host| world.daemon(host).unwrap()) {
            assert!(node.verdict() != Verdict::Good && !node.conditions().changing.is_empty());
        }
    }
    // A service that gets ready before its regular monitor has not failed.
    world.start_by_hand(1, 0);
    expect_holder(&mut world, 3000, Some(1));
    assert_eq!(world.daemon(1).unwrap().alerts(), []);
    assert_eq!(world.daemon(0).unwrap().verdict(), Verdict::Good);
}

#[test]
fn a_node_that_claims_a_stuck_group_knows_that_it_would_take_it() {
    let mut world = World::running(Setup::standard(2, 1), 1);
    world.apply(&Fault::Agent { host: 0, group: 0, manner: Manner::FailStop });
    order(&mut world, 1, Order::Takeover);
    for _ in 0..30 {
        world.run_for(100 * MS);
        let outlook = world.daemon(1).unwrap().outlook(GroupId::new(0).unwrap());
        assert!(matches!(outlook, Some(Outlook::Successor(..))), "{outlook:?}");
    }
}

#[test]
fn a_standby_that_can_run_no_program_is_no_certain_successor() {
    let mut world = World::running(Setup::fast(2, 1), 1);
    world.command(1, |node, now| node.handle(Input::ExecutorGone, now));
    expect_holder(&mut world, 2000, Some(0));
    let node = world.daemon(0).unwrap();
    assert_ne!(node.verdict(), Verdict::Good);
    assert!(matches!(node.outlook(GroupId::new(0).unwrap()), Some(Outlook::Successor(_, Some(_)))));
}

#[test]
fn a_standby_does_not_say_good_while_the_kernel_of_the_holder_refuses_the_addresses() {
    let mut world = World::running(Setup::fast(2, 1), 1);
    for refuses in [true, false] {
        world.refuse_addresses(0, refuses);
        world.run_for(2000 * MS);
        assert_eq!(world.is_served(0), !refuses, "{}", world.told());
        assert_eq!(world.daemon(1).unwrap().verdict() == Verdict::Good, !refuses);
    }
}

#[test]
fn a_failure_is_called_survivable_only_if_it_is() {
    for mut world in with_and_without_rehearsal(&Setup::fast(2, 0)) {
        assert_eq!(world.daemon(1).unwrap().verdict(), Verdict::Good);
        world.try_status();
        safe(&world);
    }
}

#[test]
fn a_standby_that_cannot_serve_a_follower_does_not_call_itself_its_successor() {
    let setup = Setup { groups: 2, with: vec![(0, 1)], ..Setup::fast(2, 1) };
    let mut world = World::running(setup, 1);
    let standby = 1 - world.holder(0).unwrap();
    order(&mut world, standby, Order::Unable);
    world.run_for(100 * MS);
    let node = world.daemon(standby).unwrap();
    assert_ne!(node.verdict(), Verdict::Good);
    let outlook = node.outlook(GroupId::new(0).unwrap());
    assert!(matches!(outlook, Some(Outlook::Nobody(_))), "{outlook:?}");
}

#[test]
fn maintenance_does_not_change_the_forecast() {
    for (before, successor) in [(Order::Able, 1), (Order::Standby, 2), (Order::Unable, 2)] {
        let mut world = World::running(Setup::fast(3, 0), 1);
        let forecast = |world: &World| world.daemon(1).unwrap().outlook(GroupId::new(0).unwrap());
        order(&mut world, 1, before);
        expect_holder(&mut world, 2000, Some(0));
        let usual = forecast(&world);
        assert!(matches!(usual, Some(Outlook::Successor(it, _)) if it.number() == successor));
        order(&mut world, 0, Order::Maintain(60_000 * MS));
        world.run_for(500 * MS);
        assert_eq!(forecast(&world), usual, "{before:?}");
    }
}

#[test]
fn alerts_end_with_their_causes() {
    let mut world = World::running(Setup::fast(2, 1), 2);
    world.apply(&Fault::SaveFails { host: 1, span: 300 * MS });
    world.start(1);
    for _ in 0..2 {
        order(&mut world, 0, Order::Failed);
        world.run_for(100 * MS);
    }
    assert!(!alerts(&world, 0).is_empty() && alerts(&world, 1).contains(&Alert::TokensUnsaved));
    world.try_recovery();
    safe(&world);
}

#[test]
fn the_last_server_serves_addresses_alone_from_a_full_disk() {
    for (is_bare, holder) in [(true, Some(1)), (false, None)] {
        let mut world = World::running(Setup { is_bare, ..Setup::fast(2, 1) }, 4);
        world.apply(&Fault::SaveFails { host: 1, span: 60_000 * MS });
        world.start(1);
        world.run_for(300 * MS);
        world.crash(0);
        expect_holder(&mut world, 1000, holder);
    }
}

#[test]
fn a_flapping_check_moves_its_group_once_within_hold_off() {
    let failback = Failback::After(Duration::from_millis(1000));
    let mut world = World::running(Setup { failback, ..Setup::fast(2, 1) }, 5);
    world.watch();
    world.apply(&Fault::Flap { host: 0, group: 0, span: 200 * MS });
    expect_holder(&mut world, 10_000, Some(1));
    let is_start = |(_, it): &&_| matches!(it, Seen::Role { role: Role::Starting(_), .. });
    assert_eq!(world.take_seen().iter().filter(is_start).count(), 1, "{}", world.told());
}
