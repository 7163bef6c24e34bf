//! Services that run on every node.

use lifesign_core::admin::AdminCommand;
use lifesign_core::group::Guard;
use lifesign_core::time::Duration;
use lifesign_node::alert::Alert;
use lifesign_node::everywhere::Trouble;
use lifesign_node::input::Outcome;
use lifesign_node::service::Action;
use lifesign_tests::fault::{Delivery, Edit, Fault, Key, Manner, Order};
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

fn guarded() -> Setup {
    Setup { guard: Guard::Stop, has_agreement: true, ..Setup::standard(3, 0) }
}

fn fenced_pair() -> Setup {
    Setup {
        guard: Guard::Fence,
        has_agreement: true,
        has_fence_agents: true,
        fence_delay_ms: Some(2000),
        ..Setup::standard(2, 0)
    }
}

fn edit(world: &mut World, host: u8, edit: Edit, delivery: Delivery) {
    world.apply(&Fault::Edit { host, group: 0, edit, delivery });
}

fn epoch(world: &World) -> u32 {
    world.engine(0).unwrap().settings_in_force().0.epoch
}

/// Returns a cluster whose guarded service has got `everywhere`.
fn on_every_node(setup: &Setup) -> World {
    let mut world = World::running(setup.clone(), 1);
    edit(&mut world, 0, Edit::Everywhere, Delivery::ReloadedOnAll);
    world.run_for(10_000 * MS);
    assert!((0..setup.nodes).all(|node| world.runs_service(node, 0)), "{}", world.told());
    world
}

/// Demands that the service has lost `everywhere` and runs once.
#[track_caller]
fn expect_once(world: &mut World) {
    world.run_for(30_000 * MS);
    let running = (0..3).filter(|node| world.runs_service(*node, 0));
    assert_eq!((epoch(world), running.count()), (2, 1), "{}", world.told());
    safe(world);
}

#[test]
fn one_that_becomes_guarded_has_stopped_on_all_nodes_before_the_change_ends() {
    for delivery in [Delivery::ReloadedOnAll, Delivery::Applied] {
        for is_renamed in [false, true] {
            let mut world = on_every_node(&guarded());
            world.apply(&Fault::Agent { host: 2, group: 0, manner: Manner::Late });
            if is_renamed {
                edit(&mut world, 0, Edit::RenameGroup, Delivery::Saved);
            }
            edit(&mut world, 0, Edit::Everywhere, delivery);
            world.run_for(guarded().stop_ms / 2 * MS);
            assert!(world.runs_service(2, 0) && epoch(&world) == 1, "{}", world.told());
            expect_once(&mut world);
        }
    }
}

#[test]
fn it_is_not_guarded_without_a_node_and_runs_on_until_that_is_back() {
    for setup in [guarded(), fenced_pair()] {
        for absence in [World::kill, World::crash] {
            let mut world = on_every_node(&setup);
            absence(&mut world, 1);
            world.apply(&Fault::ResetStuck { stuck: true });
            world.run_for(10_000 * MS);
            for delivery in [Delivery::Applied, Delivery::ReloadedOnAll] {
                edit(&mut world, 0, Edit::Everywhere, delivery);
                world.run_for(10_000 * MS);
                assert!(world.runs_service(0, 0) && epoch(&world) == 1, "{}", world.told());
            }
            world.kill(0);
            world.start(0);
            world.run_for(10_000 * MS);
            assert!(world.runs_service(0, 0), "{}", world.told());
            world.start(1);
            expect_once(&mut world);
        }
    }
}

#[test]
fn nor_without_a_node_that_dies_while_a_file_is_applied() {
    for after_ms in (0..60).step_by(3) {
        let mut world = on_every_node(&guarded());
        world.apply(&Fault::Agent { host: 2, group: 0, manner: Manner::FailStop });
        edit(&mut world, 0, Edit::Everywhere, Delivery::Applied);
        world.run_for(after_ms * MS);
        world.kill(2);
        world.run_for(20_000 * MS);
        assert!(world.runs_service(2, 0) && epoch(&world) == 1, "{after_ms}: {}", world.told());
    }
}

#[test]
fn one_that_was_changed_while_the_daemon_was_dead_is_stopped_as_it_was_started() {
    let mut world = on_every_node(&guarded());
    world.kill(2);
    edit(&mut world, 0, Edit::Successor, Delivery::ReloadedOnAll);
    world.start(2);
    world.run_for(10_000 * MS);
    edit(&mut world, 0, Edit::Everywhere, Delivery::ReloadedOnAll);
    expect_once(&mut world);
}

#[test]
fn if_that_stop_fails_its_successor_starts_and_nothing_becomes_guarded() {
    let mut world = on_every_node(&guarded());
    world.kill(2);
    edit(&mut world, 0, Edit::Successor, Delivery::ReloadedOnAll);
    world.run_for(10_000 * MS);
    world.apply(&Fault::Agent { host: 2, group: 0, manner: Manner::FailStop });
    world.start(2);
    world.run_for(10_000 * MS);
    let alerts = world.daemon(2).unwrap().alerts();
    assert!(matches!(alerts[..], [(Alert::Everywhere(_, Trouble::Unstopped), _)]), "{alerts:?}");
    world.apply(&Fault::Agent { host: 2, group: 0, manner: Manner::Honest });
    edit(&mut world, 0, Edit::Everywhere, Delivery::ReloadedOnAll);
    world.run_for(60_000 * MS);
    assert_eq!(epoch(&world), 1, "{}", world.told());
    world.kill(2);
    world.start(2);
    expect_once(&mut world);
}

#[test]
fn one_that_the_record_lacks_is_stopped_too_before_it_is_guarded() {
    for manner in [Manner::Honest, Manner::FailStop] {
        let mut world = on_every_node(&guarded());
        world.say(0, &AdminCommand::Disable(group()));
        world.run_for(10_000 * MS);
        world.start_by_hand(2, 0);
        world.apply(&Fault::Agent { host: 2, group: 0, manner });
        edit(&mut world, 0, Edit::Everywhere, Delivery::ReloadedOnAll);
        for _ in 0..2000 {
            world.run_for(5 * MS);
            assert!(epoch(&world) == 1 || !world.runs_service(2, 0), "{}", world.told());
        }
        assert_eq!(epoch(&world) == 2, manner == Manner::Honest, "{}", world.told());
    }
}

#[test]
fn a_file_that_cannot_become_active_stops_nothing() {
    let mut world = on_every_node(&Setup { links: 2, ..guarded() });
    let holder = world.holder(0).unwrap();
    let network = Key::named("Top.network").unwrap();
    edit(&mut world, holder, Edit::Key(network), Delivery::Saved);
    edit(&mut world, holder, Edit::Everywhere, Delivery::Reloaded);
    world.run_for(10_000 * MS);
    assert!(world.told().contains("networks"), "{}", world.told());
    assert!(world.runs_service(holder, 0) && world.holder(0) == Some(holder), "{}", world.told());
}

/// Lets the last node consent, and cuts it off just before the first begins the change.
fn cut_off_after_consent(setup: &Setup, is_renamed: bool) -> World {
    let (mut world, last) = (on_every_node(setup), setup.nodes - 1);
    world.apply(&Fault::Agent { host: 0, group: 0, manner: Manner::Late });
    if is_renamed {
        edit(&mut world, 0, Edit::RenameGroup, Delivery::Saved);
    }
    edit(&mut world, 0, Edit::Everywhere, Delivery::ReloadedOnAll);
    while world.engine(0).unwrap().wanted_settings().is_none() && world.now() < 100_000 * MS {
        world.run_for(20);
    }
    for (from, to) in (0..last).flat_map(|other| [(other, last), (last, other)]) {
        world.apply(&Fault::Cut { from, to, link: None });
    }
    world
}

#[test]
fn a_node_that_has_consented_does_not_start_it_again_alone() {
    for delivery in [None, Some(Delivery::Reloaded), Some(Delivery::Saved)] {
        for is_renamed in [false, true] {
            let mut world = cut_off_after_consent(&guarded(), is_renamed);
            world.run_for(10_000 * MS);
            delivery
                .into_iter()
                .for_each(|delivery| edit(&mut world, 2, Edit::Everywhere, delivery));
            if delivery != Some(Delivery::Reloaded) {
                world.crash(2);
                world.start(2);
            }
            expect_once(&mut world);
            world.apply(&Fault::Heal);
            expect_once(&mut world);
        }
    }
}

#[test]
fn nor_does_a_node_of_a_fenced_pair() {
    let mut world = cut_off_after_consent(&fenced_pair(), false);
    world.crash(1);
    edit(&mut world, 1, Edit::Everywhere, Delivery::Saved);
    world.run_for(10_000 * MS);
    world.apply(&Fault::ResetStuck { stuck: true });
    world.start(1);
    world.run_for(30_000 * MS);
    assert!(!world.runs_service(1, 0), "{}", world.told());
    safe(&world);
}

#[test]
fn a_node_that_cannot_save_its_consent_gives_none() {
    let mut world = on_every_node(&guarded());
    world.apply(&Fault::SaveFails { host: 2, span: 20_000 * MS });
    edit(&mut world, 0, Edit::Everywhere, Delivery::ReloadedOnAll);
    world.run_for(15_000 * MS);
    assert_eq!(epoch(&world), 1, "{}", world.told());
    expect_once(&mut world);
}

#[test]
fn a_holder_that_has_stopped_it_for_a_change_lets_another_node_serve() {
    for guard in [Guard::Address, Guard::Stop] {
        let mut world = on_every_node(&Setup { guard, ..guarded() });
        let first = world.holder(0).unwrap();
        edit(&mut world, first, Edit::Everywhere, Delivery::Reloaded);
        world.run_for(10_000 * MS);
        let holder = world.holder(0).unwrap();
        assert!(holder != first && world.runs_service(holder, 0), "{}", world.told());
    }
}

#[test]
fn without_a_guard_it_runs_on_the_holder_once_the_change_is_active() {
    for maintenance_ms in [500, 10_000] {
        let mut world = on_every_node(&Setup { guard: Guard::Address, ..guarded() });
        world.say(0, &AdminCommand::Maintain(None, Duration::from_millis(maintenance_ms)));
        world.run_for(1000 * MS);
        edit(&mut world, 0, Edit::Everywhere, Delivery::ReloadedOnAll);
        expect_once(&mut world);
    }
}

#[test]
fn an_outdated_file_stops_nothing_until_another_node_wants_it() {
    let mut world = World::running(guarded(), 1);
    world.crash(2);
    world.run_for(10_000 * MS);
    edit(&mut world, 0, Edit::Everywhere, Delivery::Applied);
    world.run_for(10_000 * MS);
    world.start(2);
    world.run_for(10_000 * MS);
    assert!(world.runs_service(2, 0) && epoch(&world) == 1, "{}", world.told());
    (0..2).for_each(|host| edit(&mut world, host, Edit::Everywhere, Delivery::Reloaded));
    expect_once(&mut world);
}

#[test]
fn an_earlier_offer_with_the_same_digest_is_no_consent() {
    let mut world = on_every_node(&guarded());
    edit(&mut world, 2, Edit::AddService, Delivery::Reloaded);
    world.run_for(1000 * MS);
    assert!(world.engine(2).unwrap().wanted_settings().is_some(), "{}", world.told());
    world.apply(&Fault::Agent { host: 2, group: 0, manner: Manner::FailStop });
    edit(&mut world, 2, Edit::RemoveService, Delivery::ReloadedOnAll);
    world.run_for(20_000 * MS);
    assert!(world.runs_service(2, 0) && epoch(&world) == 1, "{}", world.told());
}

#[test]
fn nor_is_a_proposal_that_was_taken_back_before_the_service_was_there() {
    let mut world = World::running(Setup { groups: 2, ..guarded() }, 1);
    edit(&mut world, 0, Edit::Everywhere, Delivery::ReloadedOnAll);
    for _ in 0..2 {
        world.run_for(10_000 * MS);
        let delivery = Delivery::Reloaded;
        world.apply(&Fault::Edit { host: 2, group: 1, edit: Edit::RenameService, delivery });
    }
    world.run_for(10_000 * MS);
    edit(&mut world, 2, Edit::Successor, Delivery::Reloaded);
    world.run_for(10_000 * MS);
    [1, 2].into_iter().for_each(|node| world.crash(node));
    world.start(2);
    world.run_for(10_000 * MS);
    assert!(world.runs_service(2, 0), "{}", world.told());
}

#[test]
fn nothing_is_stopped_in_maintenance() {
    let mut world = on_every_node(&guarded());
    world.say(0, &AdminCommand::Maintain(None, Duration::from_millis(20_000)));
    world.run_for(1000 * MS);
    edit(&mut world, 0, Edit::Everywhere, Delivery::ReloadedOnAll);
    world.run_for(15_000 * MS);
    assert!((0..3).all(|node| world.runs_service(node, 0)), "{}", world.told());
    expect_once(&mut world);
}

#[test]
fn it_starts_again_if_the_change_is_taken_back_in_time() {
    let mut world = on_every_node(&guarded());
    edit(&mut world, 2, Edit::Everywhere, Delivery::Reloaded);
    world.run_for(10_000 * MS);
    assert!(!world.runs_service(2, 0), "{}", world.told());
    edit(&mut world, 2, Edit::Everywhere, Delivery::Reloaded);
    world.run_for(10_000 * MS);
    assert!(world.runs_service(2, 0) && epoch(&world) == 1, "{}", world.told());
    [1, 2].into_iter().for_each(|node| world.crash(node));
    world.start(2);
    world.run_for(10_000 * MS);
    assert!(world.runs_service(2, 0), "its consent is forgotten: {}", world.told());
}

#[test]
fn a_node_that_was_away_does_not_start_what_its_file_may_guard() {
    for (setup, is_cut_off) in [(guarded(), false), (guarded(), true), (fenced_pair(), true)] {
        let (mut world, last) = (on_every_node(&setup), setup.nodes - 1);
        edit(&mut world, 0, Edit::AddService, Delivery::ReloadedOnAll);
        world.run_for(10_000 * MS);
        world.apply(&Fault::Order { host: last, group: None, order: Order::Leave });
        for change in [Edit::RemoveService, Edit::RenameService] {
            world.run_for(10_000 * MS);
            edit(&mut world, 0, change, Delivery::ReloadedOnAll);
        }
        world.run_for(10_000 * MS);
        assert_eq!(epoch(&world), 3, "{}", world.told());
        for other in (0..last).filter(|_| is_cut_off) {
            world.apply(&Fault::Cut { from: other, to: last, link: None });
            world.apply(&Fault::Cut { from: last, to: other, link: None });
        }
        world.start(last);
        for step in 0..4000 {
            world.run_for(5 * MS);
            assert!(!world.runs_service(last, 0), "{}", world.told());
            if step == 2000 {
                world.apply(&Fault::Heal);
            }
        }
    }
}

#[test]
fn one_whose_group_is_renamed_starts_only_after_the_stop_under_its_old_name() {
    let mut world = on_every_node(&Setup { guard: Guard::Address, ..guarded() });
    world.apply(&Fault::Agent { host: 2, group: 0, manner: Manner::Slow(50 * MS) });
    edit(&mut world, 0, Edit::RenameGroup, Delivery::ReloadedOnAll);
    for _ in 0..2000 {
        world.run_for(5 * MS);
        let alerts = world.daemon(2).unwrap().alerts();
        let has_died = alerts.iter().any(|(alert, _)| matches!(alert, Alert::Everywhere(..)));
        assert!(!has_died, "{}", world.told());
    }
    assert!(world.runs_service(2, 0) && epoch(&world) == 2, "{}", world.told());
}

#[test]
fn a_single_node_serves_again_as_soon_as_a_service_has_got_everywhere() {
    let mut world = World::running(Setup { nodes: 1, ..guarded() }, 1);
    // The claim then follows the change in the same turn.
    world.apply(&Fault::SaveSlow { host: 0, span: 3 * MS });
    edit(&mut world, 0, Edit::Everywhere, Delivery::Reloaded);
    world.run_for(10_000 * MS);
    assert!(epoch(&world) == 1 && world.holder(0) == Some(0), "{}", world.told());
    assert!(!world.told().contains("StartFailed"), "{}", world.told());
}

#[test]
fn in_a_pair_it_starts_once_the_other_node_is_confirmed_to_be_off() {
    for requires_ready in [false, true] {
        let mut world = on_every_node(&Setup { requires_ready, ..fenced_pair() });
        [0, 1].into_iter().for_each(|node| world.crash(node));
        edit(&mut world, 0, Edit::Everywhere, Delivery::Saved);
        world.start(0);
        world.run_for(20_000 * MS);
        assert!(!world.runs_service(0, 0), "{}", world.told());
        world.apply(&Fault::Order { host: 0, group: None, order: Order::Confirm });
        world.run_for(5000 * MS);
        assert!(world.runs_service(0, 0) && world.holder(0) == Some(0), "{}", world.told());
    }
}
