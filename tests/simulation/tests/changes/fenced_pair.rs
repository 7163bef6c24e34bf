//! Two nodes with fence agents and no witness, each of which is a quorum.

use lifesign_core::group::Token;
use lifesign_tests::random::Random;
use lifesign_tests::world::cluster::files::FENCED_PAIR;

use super::*;

const ADDRESSES_SWAPPED: usize = FENCED_PAIR + 1;
const SERVICES_SWAPPED: usize = FENCED_PAIR + 2;
const ONE_GROUP: usize = FENCED_PAIR + 3;
/// Longer than a promise, and too short for a node to count as lost, in ticks.
const PAUSE: u64 = 50;

fn pair() -> Cluster {
    let mut world = running(FENCED_PAIR, Guard::Fence);
    world.has_forks = true;
    world
}

/// Starts a node while the other is off, and has the operator confirm that.
fn start_alone(world: &mut Cluster, server: usize) {
    (0..2).for_each(|host| world.restart(host, FOR_EVER));
    world.repair(server);
    live(world, 40, "it starts alone");
    assert!(world.confirm_fenced(server, 1 - server), "{}", world.told());
    live(world, 20, "it serves alone");
    assert_eq!(world.running(0), [server], "{}", world.told());
}

/// Returns the token under which a node claims or holds the first group.
fn token(world: &Cluster, server: usize) -> Token {
    let engine = world.node(server).unwrap().engine();
    engine.group(GroupId::at(0).unwrap()).unwrap().role().token().unwrap()
}

#[test]
fn a_pause_of_the_network_while_both_start_gives_one_holder() {
    for moment in 0..40 {
        let mut world = pair();
        (0..2).for_each(|server| world.restart(server, 2));
        live(&mut world, moment, "both start");
        world.cut_between(0, 1);
        live(&mut world, PAUSE, "the network pauses");
        world.part(0);
        serves(&mut world, 300, 0);
    }
}

#[test]
fn a_change_in_a_split_waits_for_the_fence() {
    let mut world = pair();
    (0..2).for_each(|server| world.quirks(server).cannot_fence = true);
    world.cut_between(0, 1);
    live(&mut world, 300, "no fence works");
    world.apply(0, ADDRESSES_SWAPPED);
    world.reload(0, ADDRESSES_SWAPPED);
    serves(&mut world, 600, 0);
    world.quirks(0).cannot_fence = false;
    serves(&mut world, 6000, 1);
}

#[test]
fn a_pause_of_the_network_at_any_moment_of_a_change_gives_one_holder() {
    for (moment, file) in (0..15).flat_map(|it| [(it, ADDRESSES_SWAPPED), (it, SERVICES_SWAPPED)]) {
        let mut world = pair();
        // The other node only consents, and begins no change of its own.
        assert!(world.apply(0, file));
        live(&mut world, moment, "the change begins");
        world.cut_between(0, 1);
        live(&mut world, PAUSE, "the network pauses");
        world.part(0);
        live(&mut world, 500, "the network is back");
        assert!(world.is_at_rest(), "{}", world.told());
    }
}

#[test]
fn a_change_waits_until_the_other_node_has_saved_it() {
    let mut world = pair();
    world.quirks(1).latency = 300;
    reload_all(&mut world, ADDRESSES_SWAPPED);
    live(&mut world, 200, "its disk is slow");
    assert_eq!(world.latest.epoch, 0, "{}", world.told());
    world.quirks(1).latency = 1;
    serves(&mut world, 2000, 1);
}

#[test]
fn nodes_that_have_each_changed_the_settings_alone_agree_again() {
    let files = [ADDRESSES_SWAPPED, SERVICES_SWAPPED, ONE_GROUP];
    for (one, other) in [(0, 1), (1, 0), (1, 2), (2, 1)] {
        let mut world = pair();
        for (server, file) in [(0, files[one]), (1, files[other])] {
            start_alone(&mut world, server);
            assert!(world.apply(server, file));
            serves(&mut world, 300, 1);
        }
        world.quirks(1).stop = 40;
        world.repair(0);
        live(&mut world, 1000, "they meet");
        assert!(world.is_at_rest(), "{}", world.told());
    }
}

#[test]
fn tokens_grow_while_the_nodes_take_turns_without_meeting() {
    let (mut world, mut last) = (pair(), Token(0));
    for server in [0, 0, 0, 1, 0, 1, 1, 0] {
        start_alone(&mut world, server);
        let token = token(&world, server);
        assert!(token > std::mem::replace(&mut last, token), "{}", world.told());
    }
}

#[test]
fn a_claim_from_a_split_gets_a_token_above_that_of_a_holder_that_leaves() {
    let mut world = pair();
    start_alone(&mut world, 0);
    world.cut_between(0, 1);
    world.repair(1);
    live(&mut world, 100, "the other node starts into a split");
    let held = token(&world, 0);
    assert!(token(&world, 1) < held, "{}", world.told());
    world.quirks(0).stop = 100;
    world.leave_until(0, FOR_EVER);
    live(&mut world, 5, "the holder begins to stop");
    world.part(0);
    live(&mut world, 400, "they meet, and the holder leaves");
    assert_eq!(world.running(0), [1], "{}", world.told());
    assert!(token(&world, 1) > held, "{}", world.told());
}

/// Plays accidents, changes and an operator who confirms only what is true.
fn play(seed: u64) -> Result<u32, String> {
    let (mut world, mut random) = (pair(), Random::new(seed));
    for _ in 0..50 {
        let (server, span) = (random.pick(&[0, 1]), random.below(300));
        let file = FENCED_PAIR + random.pick(&[0, 1, 2, 3]);
        match random.below(16) {
            0 => world.restart(server, span),
            1 => (0..2).for_each(|host| world.restart(host, random.below(10))),
            2 => world.leave_until(server, world.now + span),
            3 | 4 => world.cut_between(0, 1),
            5 => world.mute(server),
            6 => world.pause(server, world.now + span),
            7 => world.quirks(server).cannot_fence = random.chance(30),
            8 => _ = world.order(server, |node, id, now| node.order_takeover(Some(id), now)),
            9 => _ = world.apply(server, file),
            10 => reload_all(&mut world, file),
            11 => world.quirks(server).stop = random.below(30),
            _ => world.part(0),
        }
        let longest = random.pick(&[10, 60, 200]);
        for _ in 0..random.below(longest) {
            world.pass(1)?;
            if world.node(1 - server).is_none() && random.chance(10) {
                world.confirm_fenced(server, 1 - server);
            }
        }
    }
    Ok(world.latest.epoch)
}

fn play_seeds(seeds: std::ops::Range<u64>) {
    let epochs =
        seeds.clone().map(|seed| play(seed).unwrap_or_else(|wrong| panic!("{seed}: {wrong}")));
    assert!(epochs.filter(|epoch| *epoch > 0).count() * 2 > seeds.count());
}

#[test]
fn nothing_runs_twice_among_changes_and_accidents() {
    play_seeds(0..60);
}

/// In this seed, the losing side of a fork is slow to stop a service that has changed groups.
#[test]
fn a_node_changes_sides_only_when_its_services_have_stopped() {
    play_seeds(365..366);
}

/// In this seed, a node sees a claim under a larger token than its own, and then fences the other.
#[test]
fn a_node_starts_under_no_smaller_token_than_the_other_has_shown() {
    play_seeds(199..200);
}

#[test]
fn many_more_accidents() {
    play_seeds(100..1600);
}
