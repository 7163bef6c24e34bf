//! Replicas and fence agents.

use lifesign_core::group::Guard;
use lifesign_core::node::LinkId;
use lifesign_node::advice::Remedy;
use lifesign_node::alert::Alert;
use lifesign_node::input::Input;
use lifesign_tests::fault::Fault;
use lifesign_tests::story::{MS, expect_holder, safe};
use lifesign_tests::world::{Setup, World};

#[test]
fn the_most_advanced_replica_is_promoted() {
    let setup = Setup { guard: Guard::Stop, has_replicas: true, ..Setup::standard(3, 0) };
    for (seed, step) in (0..5).flat_map(|seed| [(seed, 1), (seed, 2)]) {
        let mut world = World::running(setup.clone(), seed);
        let holder = world.holder(0).unwrap();
        let best = (holder + step) % 3;
        world.set_score(best, 0, 7);
        world.crash(holder);
        expect_holder(&mut world, 5000, Some(best));
    }
}

#[test]
fn a_group_waits_until_a_fence_agent_has_succeeded() {
    let setup = Setup { guard: Guard::Fence, has_fence_agents: true, ..Setup::standard(2, 1) };
    let mut world = World::running(setup, 1);
    world.apply(&Fault::ResetStuck { stuck: true });
    world.kill(0);
    // The service has outlived its daemon.
    expect_holder(&mut world, 5000, Some(0));
    let alerts = world.daemon(1).unwrap().alerts();
    assert!(matches!(alerts[..], [(Alert::FenceFailed(..), _)]), "{alerts:?}");
    let links = Input::Links(LinkId::new(0).into_iter().collect());
    world.command(1, |node, now| node.handle(links, now));
    assert_eq!(world.daemon(1).unwrap().advice(true)[0].remedy, Remedy::MendFence);
    world.apply(&Fault::ResetStuck { stuck: false });
    world.run_for(60_000 * MS);
    assert!(world.holder(0) == Some(1) && world.is_running(0), "{}", world.told());
    world.try_recovery();
    safe(&world);
}
