//! Services that run on every node.

use lifesign_core::admin::AdminCommand;
use lifesign_core::group::Guard;
use lifesign_core::time::Duration;
use lifesign_node::input::Outcome;
use lifesign_node::service::Action;
use lifesign_tests::fault::{Delivery, Edit, Fault, Manner, Order};
use lifesign_tests::random::Random;
use lifesign_tests::story::{MS, expect_holder, group, safe};
use lifesign_tests::world::{Setup, World};

fn running(seed: u64) -> World {
    let setup = Setup {
        has_everywhere: true,
        start_us: 1900 * MS,
        failure_window_ms: Some(60_000),
        ..Setup::standard(3, 0)
    };
    World::running(setup, seed)
}

/// Demands for each service of a node whether it runs, and how often it was started.
#[track_caller]
fn expect(world: &mut World, node: u8, wanted: [(bool, u32); 2]) {
    assert_eq!(world.instances(node).map(|it| (it.runs, it.starts)), wanted, "{}", world.told());
    assert_eq!(world.disorder, [], "{}", world.told());
}

#[test]
fn a_dead_one_is_restarted_with_those_after_it_once_its_group_has_left() {
    let mut world = running(1);
    world.instances(2)[1].runs = false;
    expect_holder(&mut world, 10_000, Some(0));
    expect(&mut world, 2, [(true, 1), (true, 2)]);
    world.instances(0)[0].runs = false;
    expect_holder(&mut world, 15_000, Some(1));
    expect(&mut world, 0, [(true, 2); 2]);
    expect(&mut world, 1, [(true, 1); 2]);
}

#[test]
fn beyond_its_restarts_or_after_a_hard_error_it_pauses() {
    let mut world = running(2);
    world.instances(1)[1].runs = false;
    world.run_for(10_000 * MS);
    world.instances(1)[1].runs = false;
    world.instances(2)[1].failure = Some((Action::Monitor, Outcome::HardError));
    world.run_for(20_000 * MS);
    expect(&mut world, 1, [(true, 1), (false, 2)]);
    expect(&mut world, 2, [(true, 1), (false, 1)]);
    world.instances(2)[1].failure = None;
    world.run_for(20_000 * MS);
    expect(&mut world, 1, [(true, 1), (true, 3)]);
    expect(&mut world, 2, [(true, 1), (true, 2)]);
}

#[test]
fn a_group_runs_on_no_node_that_lacks_one() {
    let mut world = running(3);
    for node in 0..3 {
        let first = &mut world.instances(node)[0];
        (first.runs, first.failure) = (false, Some((Action::Start, Outcome::Bad)));
    }
    expect_holder(&mut world, 25_000, None);
    expect(&mut world, 0, [(false, 2), (false, 1)]);
    world.instances(2)[0].failure = None;
    expect_holder(&mut world, 30_000, Some(2));
    expect(&mut world, 2, [(true, 3), (true, 2)]);
}

#[test]
fn they_outlive_a_killed_daemon_and_stop_with_one_that_leaves() {
    let mut world = running(4);
    world.kill(2);
    world.start(2);
    world.apply(&Fault::Order { host: 0, group: None, order: Order::Leave });
    expect_holder(&mut world, 15_000, Some(1));
    expect(&mut world, 2, [(true, 1); 2]);
    expect(&mut world, 0, [(false, 1); 2]);
}

#[test]
fn they_obey_maintenance_disable_and_restart() {
    let mut world = running(5);
    world.say(0, &AdminCommand::Maintain(None, Duration::from_millis(20_000)));
    world.run_for(1000 * MS);
    world.instances(2)[1].runs = false;
    world.run_for(15_000 * MS);
    expect(&mut world, 2, [(true, 1), (false, 1)]);
    world.run_for(15_000 * MS);
    expect(&mut world, 2, [(true, 1), (true, 2)]);
    world.say(0, &AdminCommand::Disable(group()));
    expect_holder(&mut world, 10_000, None);
    expect(&mut world, 0, [(false, 1); 2]);
    assert_eq!(world.daemon(0).unwrap().alerts(), []);
    world.say(0, &AdminCommand::Enable(group()));
    expect_holder(&mut world, 10_000, Some(0));
    world.command(0, |node, now| node.order_restart_everywhere((group(), 1), now));
    expect_holder(&mut world, 10_000, Some(1));
    expect(&mut world, 0, [(true, 2), (true, 3)]);
}

#[test]
fn through_any_failures_the_order_holds_and_the_cluster_recovers() {
    for seed in 0..20 {
        let (mut world, mut random) = (running(seed), Random::new(seed));
        for _ in 0..25 {
            let (node, at) =
                (u8::try_from(random.below(3)).unwrap(), usize::from(random.below(2) == 0));
            let instance = &mut world.instances(node)[at];
            match random.below(9) {
                0 => instance.failure = Some((Action::Start, Outcome::Bad)),
                1 => instance.failure = Some((Action::Stop, Outcome::Bad)),
                2..5 => instance.runs = false,
                5..8 => instance.failure = None,
                _ => {
                    world.crash(node);
                    world.start(node);
                }
            }
            world.run_for(random.below(6000) * MS);
        }
        (0..3).for_each(|node| world.instances(node).iter_mut().for_each(|it| it.failure = None));
        world.run_for(100_000 * MS);
        world.try_recovery();
        assert!((0..3).all(|node| world.instances(node).iter().all(|it| it.runs)), "seed {seed}");
        assert_eq!(world.disorder, [], "seed {seed}: {}", world.told());
        safe(&world);
    }
}

#[test]
fn one_that_becomes_guarded_has_stopped_on_all_nodes_before_the_change_ends() {
    let epoch = |world: &World| world.engine(0).unwrap().settings_in_force().0.epoch;
    for delivery in [Delivery::ReloadedOnAll, Delivery::Applied] {
        let setup = Setup { guard: Guard::Stop, has_agreement: true, ..Setup::standard(3, 0) };
        let mut world = World::running(setup.clone(), 1);
        let switch = Fault::Edit { host: 0, group: 0, edit: Edit::Everywhere, delivery };
        world.apply(&switch);
        world.run_for(10_000 * MS);
        assert!((0..3).all(|node| world.runs_service(node, 0)), "{}", world.told());
        world.apply(&Fault::Agent { host: 2, group: 0, manner: Manner::Late });
        world.apply(&switch);
        world.run_for(setup.stop_ms / 2 * MS);
        assert!(world.runs_service(2, 0) && epoch(&world) == 1, "{}", world.told());
        world.run_for(10_000 * MS);
        assert!(!world.runs_service(2, 0) && epoch(&world) == 2, "{}", world.told());
        safe(&world);
    }
}
