//! No acknowledged write is lost: a replicated database with real nodes, witnesses and firmware.

mod other_files;
mod readers;
mod remote;
mod renaming;
mod upkeep;

use lifesign_core::group::{GroupId, Guard};
use lifesign_core::node::NodeSet;
use lifesign_node::Refusal;
use lifesign_node::alert::Alert;
use lifesign_node::succession::Bar;
use lifesign_tests::fault::{Fault, Helper};
use lifesign_tests::world::cluster::{Cluster, DONGLE, SECOND_WITNESS, WITNESS, accidents};
use lifesign_tests::world::cluster::{Style, files::LAG_LIMIT, ticks};
use lifesign_tests::world::{Replication, World};

use crate::changes::{
    FIRST_LEFT, GROUP_LEFT, ONE, THREE, TWO_AND_DONGLE, TWO_AND_WITNESS, WITNESS_MOVED, reload_all,
};
use lifesign_tests::world::cluster::FOR_EVER;

const DB: GroupId = GroupId::new(0).unwrap();
const MODES: [Replication; 3] =
    [Replication::Synchronous, Replication::Asynchronous, Replication::Scored];
/// Long enough for any failover, in ticks.
const LONG: u64 = 500;

#[track_caller]
fn live(world: &mut Cluster, span: u64) {
    if let Err(wrong) = world.pass(span) {
        panic!("{wrong}");
    }
}

/// Lets a cluster live on, after which this server must acknowledge writes, or none.
#[track_caller]
fn expect(world: &mut Cluster, server: Option<usize>) {
    live(world, LONG);
    let rows = world.ledger.rows();
    live(world, 10);
    let found = (world.answering(0).pop(), world.ledger.rows() > rows);
    assert_eq!(found, (server, server.is_some()), "{}", world.told());
}

/// Returns a cluster whose first server is promoted, and whose others are current.
fn running(file: usize, guard: Guard, mode: Replication) -> Cluster {
    let mut world = Cluster::replicated(7, file, guard, mode);
    live(&mut world, 250);
    let is_whole = world.node(0).unwrap().alerts().is_empty();
    assert!(world.answering(0) == [0] && is_whole, "{}", world.told());
    world
}

fn pair(mode: Replication) -> Cluster {
    running(TWO_AND_WITNESS, Guard::Stop, mode)
}

/// Returns a pair that is just being installed, and whose database returns to the first server.
fn failing_back(mode: Replication) -> Cluster {
    let style = Style { hold_off: Some(LONG + 100), ..Style::replicated(Guard::Stop, mode) };
    Cluster::with_style(7, TWO_AND_WITNESS, style)
}

/// Returns a pair that is just being installed, and whose only link is a dongle.
fn serial_pair() -> Cluster {
    let style = Style::replicated(Guard::Stop, Replication::Scored);
    let mut world = Cluster::with_style(7, TWO_AND_DONGLE, Style { is_serial_only: true, ..style });
    // Of two that are ready at once, the dongle supports whom it hears first.
    world.restart(1, 3);
    world
}

/// Has the first server go on without the second, and die.
fn leave_stale(world: &mut Cluster) {
    world.restart(1, FOR_EVER);
    expect(world, Some(0));
    world.restart(0, FOR_EVER);
    world.repair(1);
}

fn play_seeds(seeds: std::ops::Range<u64>, play: fn(u64) -> Result<u64, String>) {
    let only = std::env::var("LIFESIGN_SEED").ok().and_then(|text| text.parse().ok());
    let (seeds, mut promotions) = (only.map_or(seeds, |seed| seed..seed + 1), 0);
    for seed in seeds.clone() {
        promotions += play(seed).unwrap_or_else(|wrong| panic!("seed {seed}: {wrong}"));
    }
    assert!(promotions > 3 * (seeds.end - seeds.start - 1), "only {promotions} promotions");
}

#[test]
fn no_acknowledged_write_is_lost_in_accidents_that_overlap() {
    play_seeds(0..60, accidents::play);
}

#[test]
fn a_synchronous_primary_need_not_have_stopped_before_the_next_is_promoted() {
    play_seeds(0..20, accidents::play_without_stop_guard);
    for (file, moment) in [TWO_AND_WITNESS, THREE].into_iter().flat_map(|it| [(it, 0), (it, 7)]) {
        let world = &mut running(file, Guard::Address, Replication::Synchronous);
        world.quirks(0).stop = 2 * LONG;
        live(world, moment);
        world.mute(0);
        expect(world, Some(1));
        assert!(world.is_promoted(0), "{}", world.told());
    }
}

#[test]
fn a_primary_that_goes_deaf_does_not_make_its_successor_stale() {
    for (mode, moment) in MODES.into_iter().flat_map(|mode| (0..6).map(move |it| (mode, it))) {
        // The witness is heard for a moment longer, or for a good heartbeat.
        for gap in [1, 4] {
            let world = &mut pair(mode);
            live(world, moment);
            world.cut_one_way(1, 0);
            live(world, gap);
            world.cut_one_way(WITNESS, 0);
            expect(world, Some(1));
        }
    }
}

#[test]
fn many_more_accidents() {
    play_seeds(1000..1600, accidents::play);
    play_seeds(1000..1600, accidents::play_without_stop_guard);
    play_seeds(1000..1200, accidents::play_with_remote);
}

#[test]
fn writes_go_on_when_any_one_machine_dies() {
    for (file, third) in [(TWO_AND_WITNESS, WITNESS), (TWO_AND_DONGLE, DONGLE), (THREE, 2)] {
        for (mode, dead) in MODES.into_iter().flat_map(|mode| [0, 1, third].map(|it| (mode, it))) {
            let world = &mut running(file, Guard::Stop, mode);
            world.restart(dead, FOR_EVER);
            expect(world, Some((dead == 0).into()));
        }
    }
}

#[test]
fn a_stale_replica_waits_for_the_current_one_through_a_loss_of_power() {
    for (file, witness) in [(TWO_AND_WITNESS, WITNESS), (TWO_AND_DONGLE, DONGLE)] {
        for mode in MODES {
            let world = &mut running(file, Guard::Stop, mode);
            leave_stale(world);
            world.restart(witness, 5);
            expect(world, None);
            assert_eq!(world.node(1).unwrap().bar(DB), Some(Bar::Stale(NodeSet::first(1))));
            world.repair(0);
            expect(world, Some(0));
            assert!(world.ledger.lost == 0 && world.says_good(1), "{}", world.told());
        }
    }
}

#[test]
fn a_stale_replica_fences_nobody() {
    let world = &mut running(TWO_AND_WITNESS, Guard::Fence, Replication::Synchronous);
    leave_stale(world);
    for _ in 0..LONG {
        live(world, 1);
        let attempts = world.node(1).unwrap().fencing().attempts();
        assert!(attempts.iter().all(|attempt| attempt.group != DB), "{attempts:?}");
    }
}

#[test]
fn a_witness_that_has_lost_its_disk_vouches_for_nobody() {
    let world = &mut pair(Replication::Synchronous);
    leave_stale(world);
    world.disk(WITNESS).floors.clear();
    world.restart(WITNESS, 5);
    expect(world, None);
    world.repair(0);
    expect(world, Some(0));
    world.restart(0, FOR_EVER);
    expect(world, Some(1));
}

/// The replica is cut off, and power fails at each moment of what follows.
#[test]
fn the_primary_goes_on_alone_only_when_a_quorum_remembers_that() {
    for (slow, moment) in
        [0, WITNESS].into_iter().flat_map(|it| (8..60).step_by(3).map(move |at| (it, at)))
    {
        let world = &mut pair(Replication::Synchronous);
        world.quirks(slow).latency = 15;
        world.part(0b10);
        live(world, moment);
        world.restart(0, 200);
        world.restart(WITNESS, 0);
        world.part(0);
        live(world, LONG);
        assert!(world.is_served(), "{moment}: {}", world.told());
    }
}

/// Its replication stalls at each moment of its return, and the primary dies a little later.
#[test]
fn a_replica_is_stamped_only_when_it_has_all_and_is_waited_for() {
    for (moment, later) in (0..60).step_by(2).flat_map(|at| [(at, 3), (at, 12)]) {
        let world = &mut pair(Replication::Synchronous);
        world.database(1).is_stalled = true;
        live(world, 2 * LAG_LIMIT);
        (world.database(1).is_stalled, world.database(1).delay) = (false, 3);
        live(world, moment / 2);
        world.database(1).is_stalled = true;
        live(world, later);
        world.restart(0, FOR_EVER);
        live(world, 150);
    }
}

#[test]
fn a_new_primary_acknowledges_nothing_before_its_floor_is_saved() {
    for moment in (20..80).step_by(2) {
        let world = &mut pair(Replication::Synchronous);
        world.restart(0, FOR_EVER);
        live(world, moment);
        world.restart(1, FOR_EVER);
        world.repair(0);
        live(world, 200);
    }
}

#[test]
fn a_replica_that_has_lost_its_data_has_lost_its_stamp() {
    for mode in MODES {
        let world = &mut pair(mode);
        live(world, LONG);
        world.restart(0, FOR_EVER);
        live(world, 25);
        world.database(1).wipe();
        expect(world, None);
        world.repair(0);
        expect(world, Some(0));
    }
}

#[test]
fn an_empty_primary_does_not_overwrite_a_stale_replica() {
    for mode in MODES {
        let world = &mut pair(mode);
        leave_stale(world);
        world.wipe_database(0);
        world.repair(0);
        expect(world, None);
        for server in 0..2 {
            assert_eq!(world.node(server).unwrap().bar(DB), Some(Bar::Stale(NodeSet::EMPTY)));
        }
    }
}

#[test]
fn a_primary_that_dies_does_not_take_the_right_of_its_replica_along() {
    for (mode, moment) in MODES.into_iter().flat_map(|mode| [0, 3, 6, 9].map(|at| (mode, at))) {
        let world = &mut pair(mode);
        live(world, moment);
        world.crash_database(0);
        world.database(0).refuses = true;
        expect(world, Some(1));
    }
}

#[test]
fn an_orderly_stop_loses_nothing_however_short_the_lag() {
    for (mode, lag) in MODES.into_iter().flat_map(|mode| [2, 15, 200].map(|lag| (mode, lag))) {
        let world = &mut pair(mode);
        world.database(1).is_stalled = true;
        live(world, lag);
        world.leave(0);
        while world.node(0).is_some() {
            live(world, 1);
        }
        world.restart(0, 200);
        live(world, LONG);
        assert!(world.is_served() && world.ledger.lost == 0, "{lag}: {}", world.told());
    }
}

#[test]
fn broken_replication_is_not_good_and_moves_nothing() {
    for mode in MODES {
        let world = &mut pair(mode);
        world.database(1).is_stalled = true;
        expect(world, Some(0));
        assert!(!world.says_good(0) && !world.says_good(1));
        let takeover =
            |world: &mut Cluster| world.order(1, |it, id, now| it.order_takeover(Some(id), now));
        assert_eq!(takeover(world), Some(Err(Refusal::NotCaughtUp)));
        world.order(0, |node, _, now| node.order_standby(None, now));
        expect(world, Some(0));
        assert_eq!(world.ledger.promotions, 1);
        world.database(1).is_stalled = false;
        expect(world, Some(1));
        assert_eq!(world.ledger.lost, 0);
    }
}

#[test]
fn an_asynchronous_replica_that_lags_is_left_behind() {
    for mode in [Replication::Asynchronous, Replication::Scored] {
        let world = &mut pair(mode);
        world.database(1).is_stalled = true;
        live(world, LONG);
        world.restart(0, FOR_EVER);
        expect(world, None);
    }
}

#[test]
fn an_asynchronous_primary_does_not_go_on_while_nothing_measures_lag() {
    for mode in [Replication::Asynchronous, Replication::Scored] {
        let world = &mut pair(mode);
        let stall = Fault::StallHelper { host: 0, helper: Helper::Executor, span: 3_600_000_000 };
        World::apply(world, &stall);
        world.database(1).is_stalled = true;
        live(world, LONG);
        world.restart(0, FOR_EVER);
        world.database(1).is_stalled = false;
        // The oracle counts what a successor lacks.
        live(world, LONG);
        world.repair(0);
        live(world, LONG);
        assert_eq!(world.answering(0).len(), 1, "{}", world.told());
    }
}

#[test]
fn a_replica_that_reaches_an_old_score_is_not_current() {
    let world = &mut pair(Replication::Scored);
    world.database(1).is_stalled = true;
    live(world, LONG);
    let stall = Fault::StallHelper { host: 0, helper: Helper::Executor, span: 3_600_000_000 };
    World::apply(world, &stall);
    live(world, LONG);
    world.database(1).is_stalled = false;
    live(world, 10);
    world.database(1).is_stalled = true;
    // Taken in, it would have the primary demoted as unwatched.
    expect(world, Some(0));
    world.restart(0, FOR_EVER);
    expect(world, None);
}

#[test]
fn a_score_that_a_stalled_executor_tells_late_makes_no_replica_current() {
    // At one of these moments the command runs. The crash comes before the next score, or after.
    for (moment, rest) in (0..LAG_LIMIT / 3).flat_map(|moment| [(moment, 0), (moment, 20)]) {
        let world = &mut pair(Replication::Scored);
        world.database(0).score_time = 3;
        world.database(1).is_stalled = true;
        live(world, LONG + moment);
        let span = LONG * 100_000;
        World::apply(world, &Fault::StallHelper { host: 0, helper: Helper::Executor, span });
        live(world, 30);
        world.database(1).is_stalled = false;
        live(world, 10);
        world.database(1).is_stalled = true;
        live(world, LONG - 30 + rest);
        world.restart(0, FOR_EVER);
        expect(world, None);
    }
}

#[test]
fn a_replica_that_had_caught_up_before_a_stall_of_the_executor_is_not_current() {
    // At one of these moments the command runs.
    for moment in 0..LAG_LIMIT / 3 {
        let world = &mut pair(Replication::Asynchronous);
        world.database(1).is_stalled = true;
        live(world, LONG + moment);
        let span = LONG * 100_000;
        World::apply(world, &Fault::StallHelper { host: 0, helper: Helper::Executor, span });
        world.database(1).is_stalled = false;
        live(world, 10);
        world.database(1).is_stalled = true;
        live(world, LONG + 10);
        world.restart(0, FOR_EVER);
        expect(world, None);
    }
}

#[test]
fn a_score_that_takes_longer_than_the_lag_limit_takes_a_replica_in() {
    let world = &mut pair(Replication::Scored);
    world.restart(1, FOR_EVER);
    expect(world, Some(0));
    world.quirks(0).lag_limit = Some(ticks(25));
    world.reconfigure(0);
    world.database(0).score_time = 40;
    world.repair(1);
    live(world, LONG);
    world.restart(0, FOR_EVER);
    expect(world, Some(1));
}

/// Each disk fails in turn that the primary needs to leave its replica behind.
#[test]
fn an_asynchronous_primary_does_not_go_on_alone_unless_a_quorum_remembers_that() {
    let failures: [fn(&mut Cluster); 4] = [
        |world| world.quirks(0).cannot_stamp = true,
        |world| world.quirks(0).floor_latency = FOR_EVER,
        |world| {
            world.quirks(WITNESS).latency = FOR_EVER;
            world.quirks(1).floor_latency = FOR_EVER;
        },
        |world| {
            world.quirks(WITNESS).latency = FOR_EVER;
            world.restart(1, FOR_EVER);
        },
    ];
    for mode in [Replication::Asynchronous, Replication::Scored] {
        for fail in failures {
            let world = &mut pair(mode);
            fail(world);
            world.database(1).is_stalled = true;
            live(world, LONG);
            for host in [0, 1, WITNESS] {
                let it = world.quirks(host);
                (it.cannot_stamp, it.latency, it.floor_latency) = (false, 1, 0);
                world.restart(host, if host == 0 { FOR_EVER } else { 5 });
            }
            world.repair(1);
            expect(world, Some(1));
        }
    }
}

#[test]
fn an_asynchronous_primary_serves_again_once_the_floor_can_be_saved() {
    let world = &mut pair(Replication::Asynchronous);
    world.quirks(0).cannot_stamp = true;
    world.restart(1, FOR_EVER);
    expect(world, None);
    world.quirks(0).cannot_stamp = false;
    live(world, LONG);
    expect(world, Some(0));
    assert_eq!(world.ledger.lost, 0);
}

#[test]
fn only_a_person_gives_writes_up_and_has_them_overwritten() {
    for mode in MODES {
        let world = &mut pair(mode);
        leave_stale(world);
        expect(world, None);
        let rows = world.rows(0);
        world.ledger.is_waived = true;
        assert_eq!(world.order(1, |it, id, now| it.order_lossy_takeover(id, now)), Some(Ok(false)));
        expect(world, Some(1));
        world.repair(0);
        expect(world, Some(1));
        assert!(world.node(0).unwrap().alerts().contains(&(Alert::Overruled(DB), "")));
        assert_eq!(world.rows(0), rows);
        assert_eq!(world.order(0, |it, id, now| it.order_discard(id, now)), Some(Ok(())));
        expect(world, Some(1));
        assert!(world.says_good(0), "{}", world.told());
    }
}

#[test]
fn recover_promotes_no_replica_that_may_be_stale() {
    let world = &mut pair(Replication::Synchronous);
    leave_stale(world);
    world.restart(WITNESS, FOR_EVER);
    expect(world, None);
    assert_eq!(world.recover(1, 1 | 1 << WITNESS), Ok(()));
    expect(world, None);
    world.ledger.is_waived = true;
    world.order(1, |node, id, now| node.order_lossy_takeover(id, now));
    expect(world, Some(1));
    let rows = world.rows(0);
    [0, WITNESS].iter().for_each(|host| world.repair(*host));
    expect(world, Some(1));
    world.restart(0, 5);
    expect(world, Some(1));
    take_in_again(world, (1, 0), rows);
}

/// Gives a server that was gone its vote. It must keep its `rows` until a person discards them.
#[track_caller]
fn take_in_again(world: &mut Cluster, (holder, other): (usize, usize), rows: usize) {
    assert!(world.apply(holder, TWO_AND_WITNESS));
    expect(world, Some(holder));
    let alerts = world.node(other).unwrap().alerts();
    assert!(alerts.contains(&(Alert::Overruled(DB), "")), "{}", world.told());
    assert_eq!(world.rows(other), rows);
    assert_eq!(world.order(other, |it, id, now| it.order_discard(id, now)), Some(Ok(())));
    expect(world, Some(holder));
    assert!(world.says_good(other), "{}", world.told());
}

#[test]
fn a_replica_that_returns_from_a_recovery_of_its_own_is_left_alone() {
    for (mode, (holder, other)) in MODES.into_iter().flat_map(|it| [(it, (0, 1)), (it, (1, 0))]) {
        let world = &mut pair(mode);
        world.has_forks = true;
        for server in [other, holder] {
            [0, 1, WITNESS].iter().for_each(|host| world.restart(*host, FOR_EVER));
            world.repair(server);
            expect(world, None);
            assert_eq!(world.recover(server, 1 << (1 - server) | 1 << WITNESS), Ok(()));
            expect(world, None);
            world.ledger.is_waived = true;
            world.order(server, |node, id, now| node.order_lossy_takeover(id, now));
            expect(world, Some(server));
        }
        let (rows, lost) = (world.rows(other), world.ledger.lost);
        [other, WITNESS].iter().for_each(|host| world.repair(*host));
        expect(world, Some(holder));
        // The holder's stamp counts in the new epoch.
        world.restart(holder, 5);
        expect(world, Some(holder));
        take_in_again(world, (holder, other), rows);
        assert_eq!(world.ledger.lost, lost);
    }
}

#[test]
fn the_floor_moves_with_the_witness() {
    let world = &mut pair(Replication::Synchronous);
    reload_all(world, WITNESS_MOVED);
    expect(world, Some(0));
    world.restart(WITNESS, FOR_EVER);
    leave_stale(world);
    world.restart(SECOND_WITNESS, 5);
    expect(world, None);
    world.restart(1, FOR_EVER);
    world.repair(0);
    expect(world, Some(0));
}

/// The stale server becomes the only voter, and cannot save the floor before it restarts.
#[test]
fn a_change_ends_only_when_the_next_voters_have_the_floor() {
    let world = &mut pair(Replication::Synchronous);
    world.restart(0, FOR_EVER);
    expect(world, Some(1));
    world.restart(1, FOR_EVER);
    world.repair(0);
    world.quirks(0).floor_latency = FOR_EVER;
    expect(world, None);
    world.reload(0, ONE);
    expect(world, None);
    world.quirks(0).floor_latency = 0;
    world.restart(0, 2);
    expect(world, None);
    assert_eq!(world.latest.epoch, 1, "{}", world.told());
}

#[test]
fn the_first_start_waits_for_all_servers() {
    let world = &mut Cluster::replicated(7, THREE, Guard::Stop, Replication::Synchronous);
    world.restart(2, FOR_EVER);
    expect(world, None);
    world.repair(2);
    live(world, LONG);
    assert!(world.says_good(0), "{}", world.told());
}

#[test]
fn a_witness_without_floors_is_named_and_serves_only_asynchronous_replicas() {
    for mode in MODES {
        let world = &mut pair(mode);
        world.quirks(WITNESS).lacks_floors = true;
        world.restart(WITNESS, 2);
        expect(world, Some(0));
        let alerts = world.node(1).unwrap().alerts();
        assert!(matches!(alerts[..], [(Alert::NoFloor(..), _)]), "{alerts:?}");
        world.restart(0, FOR_EVER);
        expect(world, (mode != Replication::Synchronous).then_some(1));
    }
}

#[test]
fn a_pair_is_upgraded_one_server_after_the_other_and_fails_over_meanwhile() {
    upgrade(&mut Cluster::replicated(7, TWO_AND_WITNESS, Guard::Stop, Replication::Scored));
    // There the earlier release has told nobody to follow.
    let world = &mut serial_pair();
    world.ledger.is_waived = true;
    upgrade(world);
}

fn upgrade(world: &mut Cluster) {
    (0..2).for_each(|server| world.quirks(server).lacks_floors = true);
    expect(world, Some(0));
    for (server, away) in [(1, 2), (0, FOR_EVER)] {
        world.quirks(server).lacks_floors = false;
        world.restart(server, away);
        expect(world, Some(1 - server));
    }
    world.repair(0);
    expect(world, Some(1));
    assert_eq!(world.node(0).unwrap().alerts(), []);
}

#[test]
fn a_primary_that_cannot_be_killed_is_fenced() {
    let world = &mut running(TWO_AND_WITNESS, Guard::Fence, Replication::Synchronous);
    world.database(0).is_hung = true;
    world.database(0).refuses = true;
    expect(world, Some(1));
}

#[test]
fn a_witness_leaves_a_stale_server_for_one_that_claims() {
    let world = &mut running(GROUP_LEFT, Guard::Stop, Replication::Synchronous);
    leave_stale(world);
    expect(world, None);
    world.cut_between(0, 1);
    world.repair(0);
    expect(world, Some(0));
}

/// Its demotion takes so long that the other server holds the group and dies meanwhile.
#[test]
fn a_holder_that_has_lost_its_authority_makes_no_more_marks() {
    let world = &mut running(GROUP_LEFT, Guard::Address, Replication::Scored);
    world.quirks(0).stop = 700;
    world.mute(0);
    expect(world, Some(1));
    world.restart(1, FOR_EVER);
    world.part(0);
    expect(world, None);
}

/// It wakes to the floor of its successor, and does not know yet that it has one.
#[test]
fn a_holder_that_wakes_from_a_stall_makes_no_mark_before_it_has_authority_again() {
    for (mode, stall) in
        MODES.into_iter().flat_map(|it| (24..60).step_by(2).map(move |at| (it, at)))
    {
        let world = &mut running(THREE, Guard::Address, mode);
        world.quirks(0).stop = 300;
        world.cut_between(0, 1);
        world.pause(0, world.now + stall);
        live(world, 300);
        (1..3).for_each(|server| world.restart(server, 50));
        live(world, LONG);
    }
}

/// The witness is still answering the claim, with the old floor, when the new one is raised.
#[test]
fn an_answer_with_an_earlier_floor_confirms_nothing() {
    for latency in 0..6 {
        let world = &mut pair(Replication::Synchronous);
        (world.quirks(1).floor_latency, world.quirks(WITNESS).latency) = (latency, FOR_EVER);
        world.restart(0, FOR_EVER);
        expect(world, None);
        assert!(world.ledger.promotions > 1, "{}", world.told());
    }
}

#[test]
fn a_primary_that_cannot_save_its_stamp_does_not_make_itself_stale() {
    let world = &mut pair(Replication::Synchronous);
    world.quirks(0).cannot_stamp = true;
    world.restart(1, FOR_EVER);
    live(world, LONG);
    world.restart(0, 5);
    world.quirks(0).cannot_stamp = false;
    expect(world, Some(0));
}

#[test]
fn nothing_is_demoted_for_a_replica_that_lags_and_is_not_stale_yet() {
    for mode in [Replication::Asynchronous, Replication::Scored] {
        let world = &mut pair(mode);
        world.database(1).is_stalled = true;
        live(world, LAG_LIMIT - 10);
        world.order(0, |node, _, now| node.order_standby(None, now));
        expect(world, Some(0));
        assert_eq!(world.ledger.promotions, 1);
    }
}

#[test]
fn servers_that_replace_the_only_one_do_not_begin_with_no_data() {
    let world = &mut running(ONE, Guard::Stop, Replication::Synchronous);
    (1..3).for_each(|server| world.database(server).is_stalled = true);
    for file in [THREE, FIRST_LEFT] {
        reload_all(world, file);
        live(world, LONG);
    }
    (0..3).for_each(|server| world.restart(server, 5));
    expect(world, None);
    assert_eq!(world.latest.epoch, 2);
    reload_all(world, ONE);
    live(world, LONG);
    // It had no watchdog while it was no node.
    world.restart(0, 5);
    live(world, LONG);
    world.order(0, |node, id, now| node.order_lossy_takeover(id, now));
    expect(world, Some(0));
}

#[test]
fn with_unknown_lag_a_failback_depends_on_another_follow() {
    for is_cut_off in [true, false] {
        let world = &mut failing_back(Replication::Scored);
        world.database(1).has_frozen_score = true;
        expect(world, Some(0));
        world.restart(0, FOR_EVER);
        expect(world, Some(1));
        world.repair(0);
        expect(world, Some(1));
        let database = world.database(0);
        (database.is_stalled, database.cannot_follow) = (is_cut_off, is_cut_off);
        world.ledger.is_idle = !is_cut_off;
        live(world, LONG);
        let expected = if is_cut_off { (vec![1], 2) } else { (vec![0], 3) };
        assert_eq!((world.answering(0), world.ledger.promotions), expected, "{}", world.told());
    }
}

#[test]
fn the_floor_holds_with_serial_links_alone() {
    let world = &mut serial_pair();
    expect(world, Some(0));
    leave_stale(world);
    expect(world, None);
    world.repair(0);
    // Servers review their own health once a second.
    live(world, 1000);
    expect(world, Some(0));
    assert!(world.says_good(1), "{}", world.told());
    world.order(1, |node, id, now| node.order_takeover(Some(id), now));
    expect(world, Some(1));
    assert!(world.ledger.lost == 0 && !world.node(1).unwrap().engine().has_network());
    world.restart(1, FOR_EVER);
    expect(world, Some(0));
}

/// As with DRBD, a disk has refused the last writes, and power has failed before anybody knew.
#[test]
fn replicas_that_need_a_comparison_wait_for_each_other() {
    for (short, first) in [(0, 0), (0, 1), (1, 0), (1, 1)] {
        let world = &mut pair(Replication::Synchronous);
        for server in 0..2 {
            world.restart(server, FOR_EVER);
            world.database(server).needs_comparison = true;
        }
        world.database(short).lose_rows(5);
        world.repair(first);
        expect(world, None);
        world.repair(1 - first);
        expect(world, Some(1 - short));
        world.restart(1 - short, FOR_EVER);
        expect(world, Some(short));
    }
}
