//! Two nodes with fence agents and no witness.
//!
//! A real device goes on when the node that has called it dies. So these tests demand that only one
//! node *begins* an agent, and the agent takes nearly all of `fence_delay`.

use lifesign_core::group::Guard;
use lifesign_core::node::NodeId;
use lifesign_core::time::Duration;
use lifesign_node::alert::Alert;
use lifesign_node::input::Input;
use lifesign_node::interface::InterfaceConfig;
use lifesign_tests::fault::{Fault, Order};
use lifesign_tests::random::Random;
use lifesign_tests::story::{MS, expect_holder, safe};
use lifesign_tests::world::{Setup, World};

fn setup(groups: u8) -> Setup {
    Setup {
        groups,
        guard: Guard::Fence,
        has_fence_agents: true,
        fence_delay_ms: Some(2000),
        fence_us: Some(1900 * MS),
        start_us: 20 * MS,
        ..Setup::standard(2, 0)
    }
}

/// Cuts one direction, the other, or both.
fn split(world: &mut World, ways: u64) {
    for (from, to) in [(0, 1), (1, 0)].into_iter().filter(|it| u64::from(it.0) != ways % 3) {
        world.apply(&Fault::Cut { from, to, link: None });
    }
}

fn take_over(world: &mut World, host: u8, group: Option<u8>) {
    world.apply(&Fault::Order { host, group, order: Order::Takeover });
}

/// Returns the one node that has fenced, after the other has had the time to boot and fence back.
fn survivor(world: &mut World, groups: u8) -> u8 {
    world.run_for(30_000 * MS);
    safe(world);
    let [(node, _)] = world.fencings[..] else { panic!("{:?}: {}", world.fencings, world.told()) };
    assert!((0..groups).all(|group| world.holder(group) == Some(node)), "{}", world.told());
    let alerts = world.daemon(1 - node).expect("it has booted").alerts();
    assert!(alerts.iter().any(|it| matches!(it.0, Alert::Unmet(..))), "{alerts:?}");
    node
}

#[test]
fn the_holder_survives_a_split_and_the_fenced_node_does_not_fence_back() {
    for (seed, holder) in (0..6).flat_map(|seed| [(seed, 0), (seed, 1)]) {
        let mut world = World::running(setup(1), seed);
        take_over(&mut world, holder, None);
        expect_holder(&mut world, 1000 + seed * 17, Some(holder));
        world.clear_outage();
        split(&mut world, seed);
        assert_eq!((survivor(&mut world, 1), world.outage[0]), (holder, 0));
        world.apply(&Fault::Heal);
        world.try_recovery();
        safe(&world);
    }
}

#[test]
fn one_node_survives_a_split_at_any_moment_of_a_move() {
    for seed in 0..180 {
        let (mut random, groups) = (Random::new(seed), u8::try_from(1 + seed / 3 % 3).unwrap());
        let mut world = World::running(setup(groups), seed);
        for pause in [1000 * MS, random.below(60 * MS)] {
            let [host, group] =
                [2, groups].map(|it| u8::try_from(random.below(it.into())).unwrap());
            take_over(&mut world, host, Some(group));
            world.run_for(pause);
        }
        split(&mut world, seed);
        survivor(&mut world, groups);
    }
}

#[test]
fn a_node_that_reaches_no_ping_target_lets_the_other_fence_first() {
    let mut interface = InterfaceConfig::default();
    interface.ping_timeout = Duration::from_millis(1000);
    for holder in 0..2 {
        for (cut_off, wanted) in [(&[0][..], 1), (&[1], 0), (&[0, 1], 0)] {
            let mut world = World::running(setup(1), 1);
            take_over(&mut world, holder, None);
            expect_holder(&mut world, 2000, Some(holder));
            split(&mut world, 2);
            world.run_for(1000 * MS);
            for host in cut_off {
                world.command(*host, |node, now| {
                    node.handle(Input::Interfaces(vec![interface]), now);
                    node.handle(Input::Answered(0, false), now);
                });
            }
            assert_eq!(survivor(&mut world, 1), wanted, "{holder} {cut_off:?}");
        }
    }
}

#[test]
fn a_short_split_and_a_graceful_stop_fence_nobody() {
    let mut world = World::running(setup(2), 1);
    split(&mut world, 2);
    world.run_for(1000 * MS);
    world.apply(&Fault::Heal);
    expect_holder(&mut world, 10_000, Some(0));
    world.apply(&Fault::Order { host: 0, group: None, order: Order::Leave });
    expect_holder(&mut world, 10_000, Some(1));
    assert_eq!(world.fencings, []);
}

#[test]
fn without_a_working_device_each_keeps_what_it_has() {
    let mut world = World::running(setup(2), 1);
    world.apply(&Fault::ResetStuck { stuck: true });
    split(&mut world, 2);
    expect_holder(&mut world, 30_000, Some(0));
    assert_eq!(world.holder(1), Some(1));
}

#[test]
fn a_node_that_starts_alone_serves_once_the_operator_confirms() {
    let mut world = World::new(setup(1), 1);
    world.start(1);
    expect_holder(&mut world, 30_000, None);
    world.command(1, |node, now| node.confirm_fenced(NodeId::new(0).unwrap(), now));
    world.run_for(1000 * MS);
    assert_eq!((world.holder(0), &world.fencings[..]), (Some(1), &[][..]));
}

#[test]
fn nodes_with_different_configurations_do_not_overrule_each_other() {
    let mut world = World::new(setup(1), 1);
    world.apply(&Fault::Reconfigure { host: 1, digest: 2, promise_ms: 1000 });
    (0..2).for_each(|host| world.apply(&Fault::Boot { host }));
    expect_holder(&mut world, 30_000, None);
}

#[test]
fn no_group_has_two_holders_through_any_faults() {
    for seed in 0..60 {
        let (mut world, mut random) = (World::running(setup(2), seed), Random::new(seed));
        for _ in 0..30 {
            let host = u8::from(random.below(2) == 0);
            world.apply(&match random.below(10) {
                0 => Fault::Cut { from: host, to: 1 - host, link: None },
                1 => Fault::Crash { host },
                2 => Fault::Kill { host },
                3 => Fault::Pause { host, span: random.below(8000) * MS },
                4 => Fault::Order { host, group: None, order: Order::Takeover },
                5 => Fault::ResetStuck { stuck: host == 0 },
                6 | 7 => Fault::Boot { host },
                _ => Fault::Heal,
            });
            world.run_for(random.below(5000) * MS);
        }
        assert_eq!(world.wrong(), None, "seed {seed}: {}", world.told());
    }
}
