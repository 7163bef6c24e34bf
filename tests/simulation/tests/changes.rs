//! Settings that change while the cluster runs.

mod advice;
mod apply;
mod disaster;
mod fenced_pair;
mod keys;
mod limit;
mod mistakes;
mod pair;
mod tokens;
mod witness;

use std::panic::{AssertUnwindSafe, catch_unwind};

use lifesign_core::admin::AdminCommand;
use lifesign_core::group::{GroupId, Guard};
use lifesign_tests::world::cluster::files::PATIENT;
use lifesign_tests::world::cluster::ticks;
use lifesign_tests::world::cluster::{Cluster, FOR_EVER, HOSTS, Tally, WITNESS, play, play_with};
use lifesign_tests::world::{Daemon, FIRST_WITNESS};

/// The files by their places in the list.
pub(crate) const TWO_AND_WITNESS: usize = 0;
pub(crate) const THREE: usize = 1;
const FOUR: usize = 2;
pub(crate) const THREE_AND_WITNESS: usize = 3;
const FOUR_AND_WITNESS: usize = 4;
pub(crate) const FIRST_LEFT: usize = 5;
const SECOND_REPLACED: usize = 7;
const OTHER_ORDER_AND_WITNESS: usize = 8;
pub(crate) const ONE: usize = 9;
const ADDRESS_MOVES: usize = 10;
pub(crate) const GROUP_LEFT: usize = 12;
pub(crate) const LONGER_PROMISES: usize = 13;
pub(crate) const WITNESS_MOVED: usize = 15;
pub(crate) const TWO_AND_DONGLE: usize = 17;
const SERVICES_MOVE: usize = 18;
const SLOW: usize = 20;
const SLOW_AND_DONGLE: usize = 21;

fn number(variable: &str) -> Option<u64> {
    std::env::var(variable).ok().and_then(|text| text.parse().ok())
}

/// Plays seeds until so many changes have come into force, and returns what has happened.
fn play_until(changes: u64, first: u64) -> Tally {
    let mut tally = Tally::default();
    for seed in first..first + changes.div_ceil(3) {
        let played = catch_unwind(AssertUnwindSafe(|| play(seed, &mut tally)));
        let played = played.unwrap_or_else(|_| Err("a panic".to_owned()));
        played.unwrap_or_else(|wrong| panic!("seed {seed}: {wrong}"));
        if tally.changes >= changes {
            return tally;
        }
    }
    panic!("too few changes: {tally:?}");
}

#[test]
fn no_address_is_answered_twice_while_settings_change() {
    play_until(600, number("LIFESIGN_SEED").unwrap_or(0));
}

/// A single node is being joined by two. One of them has heard it, but has not got its settings.
#[test]
fn a_node_that_was_taught_supports_no_newcomer_with_its_own_file() {
    assert_eq!(play(3771, &mut Tally::default()), Ok(()));
}

/// In four parts, because the whole would take most of the time that the runner allows a test.
mod ten_thousand_changes_of_an_operator_who_makes_mistakes {
    #[test]
    fn first_quarter() {
        super::play_quarter(0);
    }

    #[test]
    fn second_quarter() {
        super::play_quarter(1);
    }

    #[test]
    fn third_quarter() {
        super::play_quarter(2);
    }

    #[test]
    fn fourth_quarter() {
        super::play_quarter(3);
    }
}

/// Plays a quarter of the changes, with seeds that no other quarter has.
fn play_quarter(quarter: u64) {
    let changes = number("LIFESIGN_CHANGES").unwrap_or(10_000).div_ceil(4);
    let tally = play_until(changes, number("LIFESIGN_SEED").unwrap_or(1000) + quarter * changes);
    let Tally { moved_witnesses, strays, lost_disks, restored_disks, .. } = tally;
    let rarest = moved_witnesses.min(strays).min(lost_disks).min(restored_disks);
    assert!(rarest * 100 >= tally.changes, "{tally:?}");
    assert!(tally.recoveries * 500 <= tally.changes, "{tally:?}");
}

/// Has the operator who makes mistakes work with these files.
fn play_files(files: &[usize], seeds: std::ops::Range<u64>) {
    let mut tally = Tally::default();
    for seed in seeds.clone() {
        let played = play_with(seed, files.to_vec(), &mut tally);
        played.unwrap_or_else(|wrong| panic!("seed {seed}: {wrong}"));
    }
    assert!(tally.changes * 2 >= seeds.end - seeds.start, "{tally:?}");
}

/// A server starts the group, and hangs, while another still has its last frame from before.
#[test]
fn an_old_frame_does_not_stand_in_for_a_fence() {
    let holders = |world: &Cluster| -> Vec<usize> {
        let group = GroupId::at(0).unwrap();
        let holds = |node: &Daemon| node.engine().group(group).unwrap().role().is_up();
        (0..3).filter(|server| world.node(*server).is_some_and(holds)).collect()
    };
    for moment in 0..100 {
        let mut world = Cluster::new(7, PATIENT, Guard::Fence);
        world.restart(usize::from(moment < 50), 2);
        (0..3).for_each(|server| world.quirks(server).dispute = Some(ticks(5)));
        live(&mut world, moment % 50, "all start");
        world.cut_between(0, 1);
        while holders(&world).is_empty() {
            live(&mut world, 1, "until one has the group");
            assert!(world.now < 2000, "{}", world.told());
        }
        let holder = holders(&world)[0];
        world.pause(holder, FOR_EVER);
        for _ in 0..400 {
            live(&mut world, 1, "it hangs");
            assert!(holders(&world).len() < 2, "{}", world.told());
        }
    }

    let mut world = Cluster::new(7, PATIENT, Guard::Fence);
    (0..3).for_each(|server| world.quirks(server).dispute = Some(ticks(5)));
    live(&mut world, 300, "all start");
    world.order(2, |node, id, now| node.order_cluster(&AdminCommand::Disable(id), now));
    live(&mut world, 100, "the group stops");
    world.cut_between(0, 1);
    world.order(2, |node, id, now| node.order_cluster(&AdminCommand::Enable(id), now));
    while holders(&world) != [0] {
        live(&mut world, 1, "until the first has the group");
        assert!(world.now < 2000, "{}", world.told());
    }
    world.pause(0, FOR_EVER);
    // The third forgets who holds the group.
    world.quirks(2).cannot_fence = true;
    world.restart(2, 0);
    for _ in 0..400 {
        live(&mut world, 1, "it hangs");
        assert!(holders(&world).len() < 2, "{}", world.told());
    }
    assert_eq!(holders(&world), [1], "{}", world.told());
}

/// Returns a calm cluster that has met and serves.
fn running(file: usize, guard: Guard) -> Cluster {
    let mut world = Cluster::new(7, file, guard);
    live(&mut world, 200, "a calm start");
    assert!(world.is_at_rest(), "{}", world.told());
    world
}

/// Returns a calm cluster in which all servers have just read another file.
fn changing(before: usize, after: usize) -> Cluster {
    let mut world = running(before, Guard::Address);
    reload_all(&mut world, after);
    world
}

pub(crate) fn reload_all(world: &mut Cluster, file: usize) {
    (0..4).for_each(|server| world.reload(server, file));
}

/// Lets a cluster live on, in which nobody may answer beside another.
fn live(world: &mut Cluster, span: u64, what: &str) {
    world.pass(span).unwrap_or_else(|wrong| panic!("{what}: {wrong}"));
}

/// Lets a cluster live on, after which it must serve by the settings of this epoch.
#[track_caller]
fn serves(world: &mut Cluster, span: u64, epoch: u32) {
    live(world, span, "on the way");
    assert!(world.is_served() && world.latest.epoch == epoch, "{}", world.told());
}

#[test]
fn a_change_takes_a_few_heartbeats_and_costs_nobody_an_answer() {
    for (before, after) in [(TWO_AND_WITNESS, THREE), (THREE, TWO_AND_WITNESS), (ONE, THREE)] {
        // A single server needs the votes of those that come, so they run already.
        let mut world = running(if before == ONE { THREE } else { before }, Guard::Address);
        reload_all(&mut world, before);
        // The third server leaves in one of the changes, so it must hold nothing.
        if before == THREE {
            world.restart(2, 50);
        }
        live(&mut world, 200, "before");
        let epoch = world.latest.epoch;
        reload_all(&mut world, after);
        let holders = |world: &Cluster| [world.answering(0), world.answering(1)];
        let held = holders(&world);
        assert!(held.iter().all(|holders| holders.len() == 1), "{before}: {held:?}");
        while world.latest.epoch == epoch {
            live(&mut world, 1, "a calm change");
            assert_eq!(holders(&world), held, "{before} to {after} at {} ticks", world.now);
            assert!(world.now < 500, "{before} to {after}: {}", world.told());
        }
        live(&mut world, 100, "after it");
        assert!(world.is_at_rest(), "{}", world.told());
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
                    world.quirks(slow).latency = 500;
                    let what = format!("{before} to {after}, cut {side:05b} after {moment} ticks");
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
    let mut world = Cluster::new(7, TWO_AND_WITNESS, Guard::Address);
    live(&mut world, 200, "a calm start");
    (0..2).for_each(|server| world.quirks(server).stop = 60);
    reload_all(&mut world, GROUP_LEFT);
    live(&mut world, 60, "while services stop");
    assert_eq!(world.latest.epoch, 0, "{}", world.told());
    live(&mut world, 60, "after that");
    assert_eq!(world.latest.epoch, 1, "{}", world.told());
}

#[test]
fn a_holder_that_sleeps_through_the_removal_of_its_group_stops_it_and_forgets_it() {
    for file_waits in [false, true] {
        let mut world = running(TWO_AND_WITNESS, Guard::Address);
        assert_eq!(world.running(1), [1]);
        world.reload(1, GROUP_LEFT);
        live(&mut world, 20, "the holder has read the file");
        world.quirks(1).file_waits = file_waits;
        world.pause(1, world.now + 300);
        live(&mut world, 100, "the holder is lost");
        world.reload(0, GROUP_LEFT);
        live(&mut world, 150, "a change without it");
        assert_eq!((world.latest.epoch, world.running(1)), (1, vec![1]), "{}", world.told());
        serves(&mut world, 300, 1);
        assert_eq!(world.groups(1), 1);
        assert!(world.says_good(1), "{}", world.told());
    }
}

#[test]
fn a_node_that_has_claimed_a_group_during_its_removal_can_leave() {
    let mut world = running(TWO_AND_WITNESS, Guard::Address);
    world.leave_until(1, world.now + 300);
    live(&mut world, 50, "it is away");
    world.part(0b10);
    reload_all(&mut world, GROUP_LEFT);
    live(&mut world, 500, "it returns, and hears nobody");
    assert_eq!(world.latest.epoch, 1, "{}", world.told());
    world.part(0);
    serves(&mut world, 200, 1);
    world.leave_until(1, FOR_EVER);
    live(&mut world, 100, "it leaves");
    assert!(world.node(1).is_none(), "{}", world.told());
}

/// New servers that have heard the cluster take no part by themselves, however many they are.
#[test]
fn new_servers_do_not_outvote_a_running_one() {
    let mut world = running(ONE, Guard::Address);
    world.quirks(0).latency = 1000;
    reload_all(&mut world, THREE);
    live(&mut world, 15, "they meet");
    world.part(0b00001);
    live(&mut world, 400, "two new servers are alone");
    assert!((0..2).all(|address| world.answering(address).iter().all(|host| *host == 0)));
}

/// Two administrators change the settings at once, and a server dies at any moment of it.
#[test]
fn of_two_changes_at_once_one_comes_first_everywhere() {
    for moment in 0..40 {
        for dies in 0..5 {
            let mut world = Cluster::new(moment, TWO_AND_WITNESS, Guard::Address);
            live(&mut world, 200, "a calm start");
            world.quirks(dies).latency = 5;
            for (server, file) in [(0, THREE), (1, THREE), (2, THREE), (3, THREE)] {
                world.reload(server, file);
            }
            live(&mut world, moment, "the first file");
            reload_all(&mut world, SECOND_REPLACED);
            world.restart(dies, 30);
            if dies == 1 {
                // It starts only with a file that lists it.
                world.reload(dies, THREE);
                live(&mut world, 100, "it starts again");
                world.reload(dies, SECOND_REPLACED);
            }
            live(&mut world, 400, &format!("{dies} dies after {moment} ticks"));
            assert!(world.is_at_rest(), "{dies} after {moment} ticks: {}", world.told());
        }
    }
}

/// In the second change, the two voters with fast disks are a quorum by the new file.
#[test]
fn a_change_waits_until_a_quorum_of_the_old_voters_has_saved_it() {
    for after in [ADDRESS_MOVES, THREE] {
        let mut world = changing(TWO_AND_WITNESS, after);
        [1, WITNESS].iter().for_each(|slow| world.quirks(*slow).latency = 500);
        live(&mut world, 450, "while the disks write");
        assert_eq!(world.latest.epoch, 0, "{after}: {}", world.told());
        world.for_all(|quirks| quirks.latency = 1);
        serves(&mut world, 600, 1);
    }
}

#[test]
fn a_change_ends_although_a_write_takes_many_heartbeats() {
    for (before, after) in
        [(TWO_AND_WITNESS, ADDRESS_MOVES), (THREE, TWO_AND_WITNESS), (THREE, ONE)]
    {
        for (first_slow, latency) in [(0, 40), (1, 40), (0, 80), (1, 80)] {
            let mut world = changing(before, after);
            (first_slow..HOSTS).for_each(|host| world.quirks(host).latency = latency);
            serves(&mut world, 200 + 8 * latency, 1);
        }
    }
}

/// The voters' writes end at about the moment at which the first ballot has run out of time.
#[test]
fn a_change_that_ends_during_a_new_claim_of_the_lock_is_not_begun_again() {
    for before in [TWO_AND_WITNESS, THREE] {
        for (fast, latency) in (20..50).flat_map(|latency| [(0, latency), (1, latency)]) {
            let mut world = changing(before, LONGER_PROMISES + usize::from(before == THREE));
            world.for_all(|quirks| quirks.latency = latency);
            world.quirks(fast).latency = 1;
            serves(&mut world, 400, 1);
        }
    }
}

#[test]
fn a_file_that_is_read_as_a_change_ends_does_not_displace_that_change() {
    for (moment, server) in (0..60).flat_map(|moment| [(moment, 0), (moment, 1)]) {
        let mut world = changing(TWO_AND_WITNESS, ADDRESS_MOVES);
        live(&mut world, moment, "the first change");
        world.reload(server, LONGER_PROMISES);
        live(&mut world, 200, "one node has another file");
        assert!(world.is_served(), "{server} at {moment} ticks: {}", world.told());
        reload_all(&mut world, LONGER_PROMISES);
        live(&mut world, 400, "the second change");
        assert!(world.is_at_rest(), "{server} at {moment} ticks: {}", world.told());
    }
}
