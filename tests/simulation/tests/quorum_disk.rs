//! A quorum disk as the witness of two real nodes.

mod model;

use std::collections::HashSet;

use lifesign_core::admin::AdminCommand;
use lifesign_core::auth::KeyId;
use lifesign_core::engine::{ChangeObstacle, RecoveryRefusal};
use lifesign_core::frame::{self, Body, Header, LinkClass, MAX_FRAME_LEN};
use lifesign_core::group::{GroupId, Guard, Role};
use lifesign_core::member::Rejected;
use lifesign_core::node::{BootId, ClusterId, LinkId, NodeId};
use lifesign_core::quorum_disk::{CONTENT_LEN, Fault, Label, NoLabel};
use lifesign_node::alert::Alert;
use lifesign_node::input::Input;
use lifesign_tests::world::Replication;
use lifesign_tests::world::cluster::files::{ADDED_BY_STOP, DEAD, LONGEST, WITH_DISK};
use lifesign_tests::world::cluster::{Cluster, Style, Tally, accidents, play_with};
use lifesign_tests::world::cluster::{HOSTS, ticks};
use lifesign_tests::world::quorum_disk::{Disks, Path};
use lifesign_tests::world::{CLUSTER, FIRST_WITNESS, keyring};

use crate::changes::{THREE, TWO_AND_WITNESS, reload_all};
use lifesign_tests::world::cluster::FOR_EVER;

const LONGER_PROMISES: usize = WITH_DISK + 1;
const ALL_MOVES: usize = WITH_DISK + 2;
const SECOND_REPLACED: usize = WITH_DISK + 3;
const SECOND: NodeId = NodeId::new(1).unwrap();
const GROUP: GroupId = GroupId::new(0).unwrap();
/// The block of the first group's ticket.
const TICKET: u16 = 3;

#[track_caller]
fn live(world: &mut Cluster, span: u64) {
    if let Err(wrong) = world.pass(span) {
        panic!("{wrong}");
    }
}

/// Lets a cluster live on, in which nothing may move meanwhile.
#[track_caller]
fn stays(world: &mut Cluster, span: u64) {
    let before = holders(world);
    for _ in 0..span {
        live(world, 1);
        assert_eq!(holders(world), before, "{}", world.told());
    }
}

/// Lets a cluster live on, after which these servers must have the two addresses.
#[track_caller]
fn expect(world: &mut Cluster, expected: [Option<usize>; 2]) {
    live(world, 400);
    assert_eq!(holders(world), expected, "{}", world.told());
}

fn holders(world: &Cluster) -> [Option<usize>; 2] {
    [0, 1].map(|address| world.answering(address).pop())
}

fn is_good(world: &Cluster) -> bool {
    (0..2).all(|server| world.says_good(server))
}

fn fault(world: &Cluster, server: usize) -> Option<Fault> {
    let alerts = world.node(server).unwrap().alerts();
    alerts
        .iter()
        .find_map(|it| if let Alert::QuorumDisk(fault) = it.0 { Some(fault) } else { None })
}

fn installed(file: usize, guard: Guard) -> Cluster {
    installed_with(file, Style::new(guard))
}

fn installed_with(file: usize, style: Style) -> Cluster {
    let mut world = Cluster::with_style(7, file, style);
    (2..HOSTS).for_each(|host| world.restart(host, FOR_EVER));
    world.disks.is_listing = true;
    world
}

/// Returns a calm cluster in which each server has one group.
fn running(file: usize, guard: Guard) -> Cluster {
    let mut world = installed(file, guard);
    expect(&mut world, [Some(0), Some(1)]);
    assert!(is_good(&world), "{}", world.told());
    world
}

fn pair() -> Cluster {
    running(WITH_DISK, Guard::Address)
}

fn seeds(all: std::ops::Range<u64>) -> std::ops::Range<u64> {
    let only = std::env::var("LIFESIGN_SEED").ok().and_then(|text| text.parse().ok());
    only.map_or(all, |seed| seed..seed + 1)
}

#[test]
fn the_survivor_keeps_its_group_and_takes_the_other_after_the_dead_time_and_a_promise() {
    for guard in [Guard::Address, Guard::Stop, Guard::Fence] {
        for dead in 0..2 {
            let world = &mut running(LONGER_PROMISES, guard);
            world.restart(dead, FOR_EVER);
            let added = if guard == Guard::Stop { ADDED_BY_STOP } else { 0 };
            for _ in 0..DEAD + LONGEST + added + 20 {
                live(world, 1);
                assert_eq!(world.answering(1 - dead), [1 - dead], "{}", world.told());
            }
            assert_eq!(holders(world), [Some(1 - dead); 2], "{guard:?} {}", world.told());
        }
    }
}

#[test]
fn a_server_that_starts_alone_serves_once_both_have_used_the_disk() {
    let world = &mut installed(WITH_DISK, Guard::Address);
    world.restart(1, FOR_EVER);
    expect(world, [None; 2]);
    assert_eq!(fault(world, 0), Some(Fault::Unmet(SECOND)));
    world.repair(1);
    live(world, 400);
    assert!(world.is_served() && is_good(world), "{}", world.told());
    world.restart(0, FOR_EVER);
    world.restart(1, 50);
    expect(world, [Some(1); 2]);
}

#[test]
fn in_a_split_each_keeps_its_group_unless_only_the_other_can_serve_it() {
    let world = &mut pair();
    world.part(0b01);
    stays(world, 300);
    world.order(0, |node, id, now| node.handle(Input::Equipped(id, false), now));
    expect(world, [Some(1); 2]);
    stays(world, 300);
}

#[test]
fn a_machine_that_was_suspended_leaves_the_ticket_to_the_new_holder() {
    for (old, is_split) in [(0, false), (0, true), (1, false), (1, true)] {
        for moment in 0..6 {
            let world = &mut running(LONGER_PROMISES, Guard::Address);
            world.part(if is_split { 0b01 } else { 0 });
            live(world, 50 + moment);
            world.suspend(old, world.now + 200);
            world.disks.sent.clear();
            for tick in 0..400 {
                // Its clock has stood still, so both hold the group for a moment.
                let verdict = world.pass(1);
                assert!(tick < 300 || verdict.is_ok(), "{verdict:?}");
                assert!(tick < 300 || world.answering(old).len() == 1, "{}", world.told());
                let is_served = world.answering(old).contains(&(1 - old));
                assert!(tick < 150 || is_served, "{}", world.told());
            }
            let is_ticket = |block| (TICKET..TICKET + 2).contains(&block);
            assert!(!world.disks.sent.iter().any(|it| it.0 == old && is_ticket(it.1)));
        }
    }
}

#[test]
fn servers_that_start_in_a_split_leave_free_groups_to_one() {
    for head_start in [0, 3, 15] {
        let world = &mut pair();
        world.part(0b01);
        world.restart(0, 20 + head_start);
        world.restart(1, 20);
        live(world, 200);
        assert!(world.is_served(), "{}", world.told());
        stays(world, 300);
    }
}

#[test]
fn a_disk_that_is_away_costs_nothing_while_both_servers_live() {
    let good = Path::default();
    let paths = [
        (Path { hangs: true, ..good }, Fault::Slow),
        (Path { failed_reads: 100, ..good }, Fault::Unreadable),
        (Path { failed_writes: 100, ..good }, Fault::Unwritable),
    ];
    for ((path, expected), both) in paths.into_iter().flat_map(|it| [(it, false), (it, true)]) {
        let world = &mut pair();
        (world.disks.paths[1], world.disks.paths[0]) = (path, if both { path } else { good });
        stays(world, 1100);
        // Writes that have failed here still land.
        let unused = Some(Fault::UnusedBy(SECOND)).filter(|_| expected != Fault::Unwritable);
        let first = if both { Some(expected) } else { unused };
        assert_eq!([fault(world, 0), fault(world, 1)], [first, Some(expected)]);
        assert!(!world.says_good(0));
        world.order(1, |node, id, now| node.order_takeover(Some(id), now));
        live(world, 15);
        assert_eq!(holders(world), [Some(1); 2], "{}", world.told());
        world.disks.paths = Default::default();
        stays(world, 1100);
        assert!(is_good(world), "{}", world.told());
    }
}

#[test]
fn the_status_is_good_only_while_the_holder_would_outlast_the_other_server() {
    for moment in 0..80 {
        let world = &mut running(LONGER_PROMISES, Guard::Address);
        world.order(1, |node, id, now| node.order_takeover(Some(id), now));
        live(world, 10 + moment);
        let was_good = (0..2).any(|server| world.says_good(server));
        assert!(was_good || moment < 70, "{}", world.told());
        world.restart(0, FOR_EVER);
        stays(world, if was_good { 100 } else { 0 });
    }
}

#[test]
fn a_server_that_leaves_votes_until_the_disk_supports_the_other() {
    for guard in [Guard::Address, Guard::Fence] {
        let world = &mut running(LONGER_PROMISES, guard);
        world.leave(0);
        live(world, 15);
        assert_eq!(holders(world), [Some(1); 2], "{}", world.told());
        while world.node(0).is_some() {
            stays(world, 1);
        }
        world.restart(0, FOR_EVER);
        stays(world, 200);
    }
    let world = &mut pair();
    world.disks.paths[1].hangs = true;
    world.leave(0);
    let has_left = (0..100).any(|_| world.pass(1).is_ok() && world.node(0).is_none());
    assert!(has_left, "it does not wait for ever");
}

/// The first server reads on while the second overwrites its ticket.
#[test]
fn the_disk_never_supports_both_however_late_requests_and_answers_are() {
    let delays = [(0, 0), (12, 0), (0, 12), (0, 30), (30, 0)];
    for (first, second) in delays.into_iter().flat_map(|first| delays.map(|it| (first, it))) {
        for moment in (0..40).step_by(3) {
            let world = &mut running(LONGER_PROMISES, Guard::Address);
            let path = |(request_delay, answer_delay)| Path {
                request_delay,
                answer_delay,
                ..Path::default()
            };
            world.disks.sent.clear();
            world.part(0b01);
            world.disks.paths[0] = path(first);
            live(world, moment);
            world.order(0, |node, id, now| node.handle(Input::Equipped(id, false), now));
            // Only the second server's ticket is late, so that it is soon supported.
            world.disks.ticket_path = Some(path(second));
            live(world, 250);
            let has_ticket = world.disks.sent.iter().any(|sent| (sent.0, sent.1) == (1, TICKET));
            assert!(has_ticket, "{}", world.told());
        }
    }
}

#[test]
fn a_vote_ends_within_an_authority_after_its_ticket_was_overwritten() {
    for moment in 0..40 {
        let world = &mut running(LONGER_PROMISES, Guard::Address);
        let authority = world.node(0).unwrap().engine().config().groups[0].authority;
        world.disks.paths[0].answer_delay = 8;
        live(world, 50 + moment);
        assert!(world.has_vote_of_disk(0, GROUP), "{}", world.told());
        world.disks.blocks[0][usize::from(TICKET)].fill(0xff);
        live(world, authority.as_millis().div_ceil(ticks(1).as_millis()));
        assert!(!world.has_vote_of_disk(0, GROUP), "after {moment} ticks");
    }
}

#[test]
fn longer_promises_are_in_the_record_before_the_disk_makes_one() {
    let is_record = |block: u16| block >= 64 && block % 32 >= 16;
    for moment in 0..10 {
        let world = &mut pair();
        live(world, moment);
        world.disks.paths[0].request_delay = 1;
        world.disks.sent.clear();
        reload_all(world, LONGER_PROMISES);
        let is_promised = |world: &mut Cluster| {
            live(world, 1);
            let promise = world.node(0).unwrap().engine().config().groups[0].promise;
            promise == ticks(LONGEST) && world.has_vote_of_disk(0, GROUP)
        };
        assert!((0..400).any(|_| is_promised(world)), "{}", world.told());
        assert!(world.disks.sent.iter().any(|it| it.0 == 0 && is_record(it.1)), "{moment}");
    }
}

#[test]
fn a_ticket_that_lands_a_second_time_gives_no_vote_again() {
    let world = &mut running(LONGER_PROMISES, Guard::Address);
    let ticket = world.disks.blocks[0][usize::from(TICKET)];
    world.part(0b01);
    world.disks.paths[0].hangs = true;
    expect(world, [Some(1); 2]);
    world.disks.blocks[0][usize::from(TICKET)] = ticket;
    (world.disks.paths[0].hangs, world.disks.paths[1].hangs) = (false, true);
    expect(world, [Some(0); 2]);
}

#[test]
fn no_ticket_is_sent_twice() {
    let world = &mut pair();
    for round in 0..20 {
        world.disks.paths[..2].fill(Path { failed_writes: 50, ..Path::default() });
        world.restart(round % 2, 60);
        live(world, 150);
    }
    let tickets: Vec<_> = world.disks.sent.iter().filter(|it| it.1 == TICKET).collect();
    let different: HashSet<_> = tickets.iter().map(|it| &it.2).collect();
    assert!(tickets.len() > 20 && different.len() == tickets.len(), "{}", tickets.len());
}

#[test]
fn tokens_grow_between_servers_that_never_run_together() {
    let is_started = |world: &mut Cluster| {
        live(world, 1);
        let role = world.node(0).unwrap().engine().group(GROUP).unwrap().role();
        matches!(role, Role::Starting(_) | Role::Holding { .. })
    };
    let say = |world: &mut Cluster, command| {
        world.order(0, |node, _, now| node.order_cluster(&command, now)).unwrap().unwrap();
    };
    for dies_idle in [false, true] {
        let world = &mut running(LONGER_PROMISES, Guard::Address);
        world.restart(1, FOR_EVER);
        for _ in 0..3 {
            world.restart(0, 5);
            expect(world, [Some(0); 2]);
        }
        world.disks.paths[0].request_delay = 1;
        say(world, AdminCommand::Disable(GROUP));
        live(world, 60);
        assert!(!is_started(world), "{}", world.told());
        say(world, AdminCommand::Enable(GROUP));
        // It claims anew on a ticket that is ripe already, and dies as soon as it has started.
        assert!(dies_idle || (0..2000).any(|_| is_started(world)), "{}", world.told());
        live(world, 1);
        world.restart(0, FOR_EVER);
        world.repair(1);
        expect(world, [Some(1); 2]);
        assert!(world.token(0) > 3002 - u32::from(dies_idle));
    }
}

fn replicated() -> Cluster {
    let mut world = Cluster::replicated(7, LONGER_PROMISES, Guard::Stop, Replication::Synchronous);
    live(&mut world, 1300);
    assert!(world.answering(0) == [0] && is_good(&world), "{}", world.told());
    world
}

#[test]
fn a_stale_replica_waits_whenever_the_primary_has_died() {
    let mut outcomes = HashSet::new();
    for moment in 0..90 {
        let world = &mut replicated();
        world.restart(1, FOR_EVER);
        world.disks.paths[0].request_delay = 4;
        live(world, moment);
        world.restart(0, FOR_EVER);
        world.repair(1);
        live(world, 400);
        outcomes.insert(world.answering(0));
        assert_eq!(world.ledger.lost, 0);
    }
    assert_eq!(outcomes, [vec![], vec![1]].into(), "it serves unless the floor was raised");
}

#[test]
fn a_new_disk_learns_a_floor_from_the_holder_alone() {
    let world = &mut replicated();
    world.restart(1, FOR_EVER);
    live(world, 300);
    world.disk(0).floors.clear();
    world.restart(0, 5);
    world.disks.blocks[0] = Disks::prepared(2, [0, 1]);
    world.part(0b01);
    world.repair(1);
    live(world, 300);
    world.restart(0, FOR_EVER);
    live(world, 400);
    assert_eq!(holders(world), [None, Some(1)], "{}", world.told());
}

#[test]
fn a_disk_is_replaced_while_both_servers_live() {
    let world = &mut replicated();
    world.disks.blocks[0] = Disks::prepared(2, [0, 1]);
    stays(world, 1300);
    assert!(is_good(world), "{}", world.told());
    world.restart(0, FOR_EVER);
    expect(world, [Some(1); 2]);
}

#[test]
fn nothing_is_written_to_a_disk_that_is_not_for_these_servers() {
    let label = |cluster, other| {
        Label::new(cluster, [0, other].map(Disks::name), BootId::new(5)).to_block()
    };
    let wrong = [
        ([0; CONTENT_LEN], Fault::Unlabelled(NoLabel::Missing)),
        (label(ClusterId(8), 1), Fault::OtherCluster),
        (label(CLUSTER, 2), Fault::OtherServers),
    ];
    for (block, expected) in wrong {
        let world = &mut pair();
        world.disks.blocks[0][0] = block;
        stays(world, 5);
        world.disks.sent.clear();
        stays(world, 200);
        assert_eq!([fault(world, 0), fault(world, 1)], [Some(expected); 2]);
        assert_eq!(world.disks.sent, []);
    }
}

#[test]
fn two_disks_are_not_two_witnesses() {
    let world = &mut installed(WITH_DISK, Guard::Address);
    world.disks.blocks.push(Disks::prepared(2, [0, 1]));
    world.disks.paths[1].disk = 1;
    expect(world, [Some(0), Some(1)]);
    assert_eq!(fault(world, 0), Some(Fault::Unmet(SECOND)));
    world.part(0b01);
    expect(world, [None; 2]);
}

#[test]
fn a_copy_of_the_disk_is_noticed_while_the_servers_hear_each_other() {
    let world = &mut pair();
    world.disks.blocks.extend_from_within(..);
    world.disks.paths[1].disk = 1;
    stays(world, 200);
    assert!(matches!(fault(world, 0), Some(Fault::OtherDisk(SECOND))), "{}", world.told());
    world.part(0b01);
    expect(world, [None; 2]);
    world.disks.paths[1].disk = 0;
    live(world, 400);
    assert!(world.is_served(), "{}", world.told());
}

#[test]
fn no_frame_from_the_network_speaks_for_the_disk() {
    let (world, link, mut buffer) = (&mut pair(), LinkId::new(0).unwrap(), [0; MAX_FRAME_LEN]);
    let (class, sender, key, boot) = (LinkClass::Udp, FIRST_WITNESS, KeyId(0), BootId::new(9));
    let header = Header { class, link, sender, key, cluster: CLUSTER, boot, sequence: 1 };
    let len = frame::encode(&header, &<Body>::default(), &keyring(), &mut buffer);
    let heard = world.order(0, |node, _, now| node.handle_frame(link, &buffer[..len], now));
    assert_eq!(heard, Some(Err(Rejected::Stranger)));
}

#[test]
fn settings_change_to_and_from_a_disk_and_no_address_moves() {
    let world = &mut Cluster::new(7, TWO_AND_WITNESS, Guard::Address);
    live(world, 200);
    let files = [WITH_DISK, LONGER_PROMISES, WITH_DISK, TWO_AND_WITNESS, LONGER_PROMISES];
    for (file, epoch) in files.into_iter().zip(1..) {
        reload_all(world, file);
        stays(world, 400);
        assert!(world.latest.epoch == epoch && is_good(world), "{}", world.told());
    }
}

#[test]
fn a_server_outlasts_the_other_at_any_moment_of_a_change() {
    for (before, after) in [(WITH_DISK, LONGER_PROMISES), (LONGER_PROMISES, WITH_DISK)] {
        for (moment, dead) in (0..30).flat_map(|moment| [(moment, 0), (moment, 1)]) {
            let world = &mut running(before, Guard::Address);
            reload_all(world, after);
            live(world, moment);
            world.pause(dead, FOR_EVER);
            expect(world, [Some(1 - dead); 2]);
        }
    }
}

#[test]
fn a_change_needs_both_servers_and_a_lost_one_is_replaced_by_recovery() {
    let world = &mut pair();
    world.part(0b01);
    live(world, 50);
    assert_eq!(world.recover(0, 0b10), Err(Some(RecoveryRefusal::Heard(SECOND))));
    world.restart(1, FOR_EVER);
    world.part(0);
    world.reload(0, LONGER_PROMISES);
    expect(world, [Some(0); 2]);
    let obstacle = world.node(0).unwrap().engine().change_obstacle();
    assert!(matches!(obstacle, Some(ChangeObstacle::NoQuorum(_))), "{obstacle:?}");
    assert_eq!(world.recover(0, 0b10), Ok(()));
    world.repair(2);
    [0, 2].into_iter().for_each(|server| world.reload(server, SECOND_REPLACED));
    // The new server starts again for its number, and the holder does not wait for that.
    live(world, 300);
    assert!(world.is_served(), "{}", world.told());
    stays(world, 400);
    assert_eq!(fault(world, 0), Some(Fault::OtherServers), "{}", world.told());
    world.disks.blocks[0] = Disks::prepared(2, [0, 2]);
    live(world, 400);
    world.restart(0, FOR_EVER);
    expect(world, [Some(2); 2]);
}

#[test]
fn a_server_from_a_backup_gets_no_vote_by_settings_that_have_ended() {
    for (restored, is_other_sick) in [(0, false), (1, false), (0, true), (1, true)] {
        let style = Style { has_checks: true, ..Style::new(Guard::Address) };
        let (world, other) = (&mut installed_with(WITH_DISK, style), 1 - restored);
        expect(world, [Some(0), Some(1)]);
        let backup = world.backup(restored);
        reload_all(world, ALL_MOVES);
        live(world, 400);
        world.part(0b01);
        world.restore(restored, backup, 0);
        if is_other_sick {
            world.restart(other, 50);
            world.sicken(other);
        }
        expect(world, [Some(other); 2]);
        assert_eq!(world.node(other).unwrap().engine().is_unready(GROUP), is_other_sick);
        assert_eq!(fault(world, restored), Some(Fault::OtherSettings(world.latest)));
        world.restart(other, FOR_EVER);
        expect(world, [None; 2]);
    }
}

#[test]
fn no_address_is_answered_twice_among_late_and_torn_writes_and_changes() {
    let files =
        [WITH_DISK, WITH_DISK, LONGER_PROMISES, LONGER_PROMISES, ALL_MOVES, THREE, TWO_AND_WITNESS];
    let (mut tally, seeds) = (Tally::default(), seeds(0..60));
    for seed in seeds.clone() {
        let played = play_with(seed, files.into(), &mut tally);
        played.unwrap_or_else(|wrong| panic!("seed {seed}: {wrong}"));
    }
    assert!(tally.changes >= seeds.end - seeds.start - 1, "{tally:?}");
}

#[test]
fn no_acknowledged_write_is_lost_among_late_and_torn_writes() {
    let files = [WITH_DISK, LONGER_PROMISES, LONGER_PROMISES, LONGER_PROMISES, TWO_AND_WITNESS];
    let (seeds, mut promotions) = (seeds(0..60), 0);
    for seed in seeds.clone() {
        let played = accidents::play_with(seed, &files);
        promotions += played.unwrap_or_else(|wrong| panic!("seed {seed}: {wrong}"));
    }
    assert!(promotions > 3 * (seeds.end - seeds.start - 1), "only {promotions} promotions");
}
