//! What a node has started counts as running until its stop is proved.

use lifesign_core::group::Guard;
use lifesign_node::alert::Alert;
use lifesign_node::input::Input;
use lifesign_node::verdict::Verdict;
use lifesign_tests::fault::{Fault, Manner, Order};
use lifesign_tests::story::{MS, expect_holder, group, safe};
use lifesign_tests::world::{Setup, World};

use super::say;

fn running(guard: Guard, seed: u64) -> World {
    let has_fence_agents = guard == Guard::Fence;
    let setup = Setup { guard, has_fence_agents, delegates_starts: true, ..Setup::standard(2, 1) };
    let mut world = World::running(setup, seed);
    world.apply(&Fault::ResetStuck { stuck: true });
    expect_holder(&mut world, 5000, Some(0));
    world
}

#[test]
fn a_service_whose_monitor_fails_is_stopped_by_the_record() {
    for guard in [Guard::Stop, Guard::Fence] {
        let mut world = running(guard, 1);
        world.kill(0);
        world.fail_monitor(0, 0);
        world.start(0);
        say(&mut world, 0, Order::Standby);
        world.run_for(10_000 * MS);
        safe(&world);
        assert!(world.is_served(0), "{}", world.told());
    }
}

#[test]
fn no_daemon_starts_beside_a_guarded_service_that_neither_answers_nor_stops() {
    let mut world = running(Guard::Fence, 1);
    world.apply(&Fault::Agent { host: 0, group: 0, manner: Manner::FailStop });
    world.kill(0);
    world.fail_monitor(0, 0);
    world.start(0);
    world.run_for(500 * MS);
    say(&mut world, 0, Order::Standby);
    world.run_for(10_000 * MS);
    safe(&world);
    assert!(world.daemon(0).is_none() && !world.runs_service(1, 0), "{}", world.told());
}

#[test]
fn a_service_that_the_record_lacks_is_stopped_before_the_first_frame_too() {
    let mut world = running(Guard::Stop, 5);
    world.crash(1);
    world.start_by_hand(1, 0);
    world.start(1);
    while world.daemon(1).is_none() {
        world.run_for(MS);
    }
    assert!(!world.runs_service(1, 0), "{}", world.told());
}

#[test]
fn a_start_that_goes_on_after_its_cancellation_has_no_successor_beside_it() {
    let accidents: [fn(&mut World); 2] = [
        |world| {
            [0, 16].into_iter().for_each(|other| world.cut(1, other));
            world.run_for(Setup::standard(2, 1).authority().as_micros() + 20 * MS);
            world.heal();
        },
        |world| {
            world.kill(1);
            world.start(1);
        },
    ];
    for (guard, accident) in [Guard::Stop, Guard::Fence]
        .iter()
        .flat_map(|guard| accidents.iter().map(move |accident| (*guard, accident)))
    {
        let mut world = running(guard, 2);
        let slowest = Setup::standard(2, 1).heartbeat_ms * 19 * MS;
        world.apply(&Fault::Agent { host: 1, group: 0, manner: Manner::Slow(slowest) });
        say(&mut world, 1, Order::Takeover);
        while world.daemon(1).unwrap().group(group()).unwrap().running_services().is_empty() {
            world.run_for(MS);
        }
        world.apply(&Fault::Agent { host: 1, group: 0, manner: Manner::Honest });
        accident(&mut world);
        world.run_for(20_000 * MS);
        safe(&world);
        assert!(world.is_served(0), "{guard:?}{}", world.told());
    }
}

#[test]
fn a_daemon_without_its_executor_gives_no_notice_when_a_service_has_to_stop() {
    for has_supervisor in [true, false] {
        let mut world = running(Guard::Stop, 3);
        world.apply(&Fault::Agent { host: 0, group: 0, manner: Manner::Hang });
        world.command(0, |node, now| node.handle(Input::ExecutorGone, now));
        if !has_supervisor {
            world.command(0, |node, now| node.handle(Input::SupervisorGone, now));
        }
        [1, 16].into_iter().for_each(|other| world.cut(0, other));
        // Later the watchdog would end the daemon anyway.
        let setup = Setup { guard: Guard::Stop, ..Setup::standard(2, 1) };
        world.run_for(setup.authority().as_micros() + MS);
        assert!(!world.is_running(0), "{}", world.told());
    }
}

#[test]
fn a_start_is_no_reason_to_exit_while_nobody_would_stop_a_guarded_service() {
    let mut world = running(Guard::Stop, 6);
    world.apply(&Fault::Agent { host: 1, group: 0, manner: Manner::Hang });
    say(&mut world, 1, Order::Takeover);
    while world.daemon(1).unwrap().group(group()).unwrap().running_services().is_empty() {
        world.run_for(MS);
    }
    world.command(1, |node, now| node.handle(Input::SupervisorGone, now));
    world.command(1, |node, now| node.handle(Input::ExecutorGone, now));
    world.run_for(10 * MS);
    assert!(world.is_running(1), "{}", world.told());
}

#[test]
fn a_second_instance_in_maintenance_is_shown_and_left_alone() {
    let mut world = running(Guard::Stop, 4);
    say(&mut world, 1, Order::Maintain(7_200_000 * MS));
    world.run_for(2000 * MS);
    world.start_by_hand(1, 0);
    world.run_for(10_000 * MS);
    let is_shown = |world: &World| {
        let alerts = world.daemon(1).unwrap().alerts();
        alerts.iter().any(|(alert, _)| *alert == Alert::RunsTwice(group(), 0))
    };
    assert!(is_shown(&world) && world.daemon(0).unwrap().verdict() != Verdict::Good);
    say(&mut world, 1, Order::Resume);
    world.run_for(5000 * MS);
    assert!(!is_shown(&world));
}
