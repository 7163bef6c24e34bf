//! A steady cluster sends fewer frames, and bears what any other does.

use lifesign_core::engine::Condition;
use lifesign_core::node::{LinkId, LinkSet, NodeId};
use lifesign_tests::seen::Seen;
use lifesign_tests::story::{MS, expect_holder, safe};
use lifesign_tests::world::{Setup, Wiring, World};

const WITNESS: u8 = 16;

fn pair(links: u8) -> Setup {
    Setup { links, ..Setup::fast(2, 1) }
}

fn is_steady(world: &World) -> bool {
    let mut servers = world.numbers().into_iter().filter_map(|host| world.engine(host));
    servers.all(|server| server.member().is_steady())
}

/// Returns a steady cluster, at a moment between two heartbeats that depends on the seed.
pub(super) fn steady(setup: Setup, seed: u64) -> World {
    let mut world = World::running(setup.clone(), seed);
    world.run_for(setup.heartbeat_ms * 80 * MS + seed * 317);
    assert!(is_steady(&world), "{setup:?}, seed {seed}");
    world.clear_outage();
    world.watch();
    world
}

/// Has the second server behave like one of an earlier release.
fn end_steadiness(world: &mut World) {
    world.order(1, |engine, _| engine.allow_steady(false));
    world.run_for(50 * MS);
}

/// Returns how many frames go each of these ways in ten heartbeats of 5 ms, on average.
fn frames<const WAYS: usize>(world: &mut World, ways: [(u8, u8); WAYS]) -> [usize; WAYS] {
    world.recorded.clear();
    world.recording = true;
    world.run_for(2000 * MS);
    let count = |way| world.recorded.iter().filter(|(from, to, ..)| (*from, *to) == way).count();
    ways.map(|way| (count(way) + 20) / 40)
}

/// Returns who has given up whom since the cluster became steady.
fn losses(world: &mut World) -> Vec<(u8, u8)> {
    let loss = |(_, seen)| match seen {
        Seen::Peer { host, peer, condition: Condition::Lost(_) } => Some((host, peer)),
        _ => None,
    };
    world.take_seen().into_iter().filter_map(loss).collect()
}

#[test]
fn two_links_cost_what_one_does() {
    for (nodes, witnesses, groups) in [(2, 1, 1), (2, 1, 2), (3, 0, 1), (4, 1, 4), (2, 3, 1)] {
        let mut world = steady(Setup { links: 2, groups, ..Setup::fast(nodes, witnesses) }, 1);
        assert_eq!(frames(&mut world, [(0, 1), (1, 0)]), [10, 10], "{nodes} with {groups}");
        end_steadiness(&mut world);
        assert_eq!(frames(&mut world, [(0, 1), (1, 0)]), [20, 20], "{nodes} with {groups}");
    }
}

#[test]
fn a_witness_gets_and_sends_every_second_heartbeat() {
    let ways = [(0, 1), (0, WITNESS), (1, WITNESS), (WITNESS, 0), (WITNESS, 1)];
    for seed in 0..10 {
        let mut world = steady(pair(1), seed);
        assert_eq!(frames(&mut world, ways), [10, 5, 5, 5, 5]);
        end_steadiness(&mut world);
        assert_eq!(frames(&mut world, ways), [10; 5]);
    }
}

#[test]
fn what_is_left_out_is_not_counted_as_late() {
    for links in 1..=4 {
        let mut world = steady(Setup { links, ..Setup::standard(2, 1) }, 3);
        let late = |world: &World| -> u32 {
            let peers = [0, 1].map(|host| &world.engine(host).unwrap().member().peers);
            let peers = peers.iter().flat_map(|all| NodeId::all().filter_map(|it| all.get(it)));
            let links = peers.flat_map(|peer| LinkId::all().filter_map(|link| peer.link(link)));
            // Clocks that differ by 2 % make up to 4 ms.
            links.flat_map(|link| &link.expectation.lateness().counts[3..]).sum()
        };
        let before = late(&world);
        world.run_for(20_000 * MS);
        assert_eq!(late(&world), before, "{links} links");
        world.pause(1, 300 * MS);
        world.run_for(1000 * MS);
        assert!(late(&world) > before, "{links} links");
    }
}

/// `lifesign advise` tells by their number for how long it has observed.
#[test]
fn each_heartbeat_of_a_server_is_counted_once_on_each_link() {
    let mut world = steady(Setup { links: 2, ..Setup::fast(3, 0) }, 3);
    let counts = |world: &World| {
        let peers = &world.engine(0).unwrap().member().peers;
        let peer = peers.get(NodeId::new(2).unwrap()).unwrap();
        let on = |link| peer.link(LinkId::new(link).unwrap()).unwrap().expectation;
        [0, 1].map(|link| on(link).lateness().counts.iter().sum::<u32>())
    };
    // The second time the sender is steady, and sends all copies for the sake of another server.
    for _ in 0..2 {
        let before = counts(&world);
        world.run_for(500 * MS);
        for (after, before) in counts(&world).into_iter().zip(before) {
            assert!((98..=102).contains(&(after - before)), "{before} to {after}");
        }
        end_steadiness(&mut world);
    }
}

#[test]
fn a_lost_link_costs_nothing_and_is_noticed() {
    let cuts: [&[(u8, u8)]; 3] = [&[(0, 1)], &[(1, 0)], &[(0, 1), (1, 0)]];
    for (seed, link) in (0..40).flat_map(|seed| [(seed, 0), (seed, 1)]) {
        for ways in cuts {
            // Without a witness the other link has to carry everything.
            let mut world = steady(Setup { witnesses: 0, ..pair(2) }, seed);
            world.network.cuts.extend(ways.iter().map(|(from, to)| (*from, *to, link)));
            world.run_for(35 * MS);
            let (from, to) = ways[0];
            let (engine, from) = (world.engine(to).unwrap(), NodeId::new(from).unwrap());
            let peers = &engine.member().peers;
            let heard = peers.get(from).unwrap().heard_on(peers.dead(), engine.now());
            assert_eq!(heard, LinkSet::from_bits(2 >> link));
            assert!(frames(&mut world, [(0, 1)]) == [20], "the lost link is tried at each beat");
            assert_eq!((world.outage[0], losses(&mut world)), (0, vec![]), "{}", world.told());
        }
    }
}

#[test]
fn the_holder_has_the_witness_in_time_when_it_needs_it() {
    let harms: [fn(&mut World); 3] =
        [|world| world.crash(1), |world| world.cut(0, 1), |world| world.crash(WITNESS)];
    for (seed, links) in (0..40).flat_map(|seed| [(seed, 1), (seed, 2)]) {
        for harm in harms {
            let mut world = steady(pair(links), seed);
            harm(&mut world);
            world.run_for(25 * MS);
            assert!(!world.engine(0).unwrap().member().is_steady());
            expect_holder(&mut world, 300, Some(0));
            assert_eq!(world.outage[0], 0, "{}", world.told());
        }
    }
}

#[test]
fn a_crash_takes_no_longer_than_the_promise() {
    for (seed, links) in (0..40).flat_map(|seed| [(seed, 1), (seed, 2)]) {
        let mut world = steady(pair(links), seed);
        world.crash(0);
        expect_holder(&mut world, 100, Some(1));
        assert!(world.outage[0] <= 26 * MS, "{} us{}", world.outage[0], world.told());
    }
}

/// That is the dead time less one heartbeat, and what the clocks may be wrong by.
#[test]
fn any_member_may_stand_still_for_16_ms() {
    for (seed, links) in (0..40).flat_map(|seed| [(seed, 1), (seed, 2)]) {
        for host in [0, 1, WITNESS] {
            let mut world = steady(pair(links), seed);
            world.pause(host, 16 * MS);
            expect_holder(&mut world, 300, Some(0));
            assert_eq!(world.outage[0], 0, "{host}{}", world.told());
            let lost = losses(&mut world);
            assert!(lost.iter().all(|(by, _)| *by == WITNESS), "{host}, seed {seed}: {lost:?}");
        }
    }
}

#[test]
fn machines_that_stand_still_together_stay_as_they_are() {
    for (seed, links) in (0..40).flat_map(|seed| [(seed, 1), (seed, 2)]) {
        let mut world = steady(pair(links), seed);
        world.numbers().into_iter().for_each(|host| world.pause(host, 30 * MS));
        expect_holder(&mut world, 300, Some(0));
        assert!(world.outage[0] <= 32 * MS, "{} us{}", world.outage[0], world.told());
    }
}

#[test]
fn a_network_that_loses_frames_gets_the_copies_back() {
    let mut world = steady(pair(2), 7);
    world.network.loss = 10;
    let [sent] = frames(&mut world, [(0, 1)]);
    assert!(sent >= 18, "{sent}");
    world.run_for(60_000 * MS);
    safe(&world);
    assert_eq!(world.outage[0], 0, "{}", world.told());
}

#[test]
fn nothing_is_left_out_where_nothing_can_be_spared() {
    let short_authority = Setup { authority_ms: Some(17), ..pair(2) };
    let serial = Setup::wired(2, 1, Wiring::NullModem);
    for setup in [Setup { dead_ms: 19, ..pair(2) }, short_authority, serial] {
        let mut world = World::running(setup.clone(), 1);
        for _ in 0..100 {
            world.run_for(30 * MS);
            assert!(!is_steady(&world), "{setup:?}");
        }
    }
}
