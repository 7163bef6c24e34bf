//! Settings that change while the cluster runs.

use lifesign_tests::change::{World, play};

/// The files by their places in the list.
const TWO_AND_WITNESS: usize = 0;
const THREE: usize = 1;
const FIRST_LEFT: usize = 5;
const SECOND_REPLACED: usize = 7;
const ONE: usize = 9;
const ADDRESS_MOVES: usize = 10;
const GROUP_LEFT: usize = 12;
const LONGER_PROMISES: usize = 13;

#[test]
fn no_address_is_answered_twice_while_settings_change() {
    let number = |name: &str| std::env::var(name).ok().and_then(|text| text.parse::<u64>().ok());
    let (from, count) =
        (number("LIFESIGN_SEED").unwrap_or(0), number("LIFESIGN_SEEDS").unwrap_or(100));
    let mut epochs = 0;
    for seed in from..from + count {
        let (epoch, _) = play(seed).unwrap_or_else(|wrong| panic!("seed {seed}: {wrong}"));
        epochs += u64::from(epoch);
    }
    assert!(epochs > 5 * count, "only {epochs} changes");
}

/// Returns a calm cluster in which all servers have just read another file.
fn changing(before: usize, after: usize) -> World {
    let mut world = World::new(7, before, true);
    for _ in 0..200 {
        world.pass().unwrap();
    }
    (0..4).for_each(|server| world.push(server, after));
    world
}

/// Lets a cluster live on, in which nobody may answer beside another.
fn live(world: &mut World, millis: u32, what: &str) {
    for _ in 0..millis {
        world.pass().unwrap_or_else(|wrong| panic!("{what}: {wrong}"));
    }
}

#[test]
fn a_change_takes_a_few_heartbeats_and_costs_nobody_an_answer() {
    for (before, after) in [(TWO_AND_WITNESS, THREE), (THREE, TWO_AND_WITNESS), (ONE, THREE)] {
        let mut world = changing(before, after);
        let holders = |world: &World| [world.answering(0), world.answering(1)];
        let held = holders(&world);
        assert!(held.iter().all(|holders| holders.len() == 1), "{before}: {held:?}");
        while world.latest.epoch == 0 {
            live(&mut world, 1, "a calm change");
            assert_eq!(holders(&world), held, "{before} to {after} at {} ms", world.now);
            assert!(world.now < 300, "{before} to {after}: {:#?}", world.late());
        }
        live(&mut world, 100, "after it");
        assert!(world.late().is_empty(), "{:#?}", world.late());
    }
}

/// The network is cut at each moment of a change, between any two parts, and one disk is slow.
#[test]
fn a_cut_at_any_moment_of_a_change_gives_nobody_two_holders() {
    let changes = [
        (TWO_AND_WITNESS, THREE),
        (THREE, TWO_AND_WITNESS),
        (TWO_AND_WITNESS, SECOND_REPLACED),
        (TWO_AND_WITNESS, FIRST_LEFT),
        (TWO_AND_WITNESS, ADDRESS_MOVES),
        (TWO_AND_WITNESS, LONGER_PROMISES),
    ];
    for (before, after) in changes {
        for side in 1..16 {
            let step = if after == LONGER_PROMISES { 1 } else { 2 };
            for moment in (0..30).step_by(step) {
                for slow in [0, 4] {
                    let mut world = changing(before, after);
                    world.disks[slow] = 500;
                    let what = format!("{before} to {after}, cut {side:05b} after {moment} ms");
                    live(&mut world, moment, &what);
                    world.part(side);
                    live(&mut world, 120, &what);
                }
            }
        }
    }
}

#[test]
fn what_the_next_settings_take_away_is_stopped_before_they_count() {
    let mut world = World::new(7, TWO_AND_WITNESS, true);
    live(&mut world, 200, "a calm start");
    (0..2).for_each(|server| world.slow_stops(server, 60));
    (0..4).for_each(|server| world.push(server, GROUP_LEFT));
    live(&mut world, 60, "while services stop");
    assert_eq!(world.latest.epoch, 0, "{:#?}", world.late());
    live(&mut world, 60, "after that");
    assert_eq!(world.latest.epoch, 1, "{:#?}", world.late());
}

/// Servers that are new take no part by themselves, however many they are.
#[test]
fn new_servers_do_not_outvote_a_running_one() {
    let mut world = World::new(7, ONE, true);
    world.part(0b00001);
    (1..3).for_each(|server| world.push(server, THREE));
    for server in 1..3 {
        world.restart(server, 1);
    }
    live(&mut world, 400, "two new servers are alone");
    assert_eq!([world.answering(0), world.answering(1)], [[0], [0]]);
}

/// Two administrators change the settings at once, and a server dies at any moment of it.
#[test]
fn of_two_changes_at_once_one_comes_first_everywhere() {
    for moment in 0..40 {
        for dies in 0..5 {
            let mut world = World::new(u64::from(moment), TWO_AND_WITNESS, true);
            live(&mut world, 200, "a calm start");
            world.disks[dies] = 5;
            for (server, file) in [(0, THREE), (1, THREE), (2, THREE), (3, THREE)] {
                world.push(server, file);
            }
            live(&mut world, moment, "the first file");
            (0..4).for_each(|server| world.push(server, SECOND_REPLACED));
            world.restart(dies, 30);
            live(&mut world, 400, &format!("{dies} dies after {moment} ms"));
            assert!(world.late().is_empty(), "{dies} after {moment} ms: {:#?}", world.late());
        }
    }
}

/// Returns a calm cluster of three servers, of which the first is given a file for all.
fn applying(prepare: impl FnOnce(&mut World)) -> World {
    let mut world = World::new(7, THREE, true);
    live(&mut world, 200, "before");
    prepare(&mut world);
    world.apply(0, TWO_AND_WITNESS);
    live(&mut world, 8000, "apply");
    world
}

#[test]
fn an_applied_file_reaches_every_server_also_over_a_network_that_loses() {
    for percent in [0, 5] {
        let world = applying(|world| world.lose(percent));
        assert_eq!([0, 1, 2].map(|server| world.file(server)), [TWO_AND_WITNESS; 3]);
        assert_eq!(world.latest.epoch, 1, "{percent} %: {:#?}", world.late());
    }
}

#[test]
fn a_file_that_one_server_refuses_is_installed_nowhere() {
    let world = applying(|world| world.make_refuse(2));
    assert_eq!(([0, 1, 2].map(|server| world.file(server)), world.latest.epoch), ([THREE; 3], 0));
}
