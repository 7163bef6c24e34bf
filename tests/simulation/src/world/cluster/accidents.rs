//! A replicated database or a shared disk among accidents that overlap.

use lifesign_core::group::Guard;

use super::files;
use super::{Cluster, DONGLE, HOSTS, SERVERS, Style, WITNESS};
use crate::random::Random;
use crate::world::{Replication, StorageFence};

/// The files that differ in nothing but their members.
const FILES: [usize; 12] = [0, 0, 1, 3, 4, 5, 6, 7, 9, 15, 17, 17];

/// Plays one seed, and returns how many promotions there were.
///
/// # Errors
/// What an oracle has found.
pub fn play(seed: u64) -> Result<u64, String> {
    play_with(seed, &FILES)
}

/// Does the same with these files.
///
/// # Errors
/// What an oracle has found.
pub fn play_with(seed: u64, files: &[usize]) -> Result<u64, String> {
    let mut random = Random::new(seed);
    let mode = random.pick(&[
        Replication::Synchronous,
        Replication::Synchronous,
        Replication::Asynchronous,
        Replication::Scored,
    ]);
    let (file, guard) = (random.pick(files), random.pick(&[Guard::Stop, Guard::Fence]));
    // Synchronous replicas need a network.
    let is_serial_only = files::FILES[file].witness == Some(DONGLE)
        && mode != Replication::Synchronous
        && seed % 2 == 1;
    let style = Style { is_serial_only, ..Style::replicated(guard, mode) };
    play_in(Cluster::with_style(random.bits(), file, style), random, files)
}

/// Does the same with synchronous replicas whose old primary is not waited for.
///
/// # Errors
/// What an oracle has found.
pub fn play_without_stop_guard(seed: u64) -> Result<u64, String> {
    let mut random = Random::new(seed);
    let mut world = Cluster::replicated(
        random.bits(),
        random.pick(&FILES),
        Guard::Address,
        Replication::Synchronous,
    );
    // Its demotion ends long after the next promotion.
    world.for_all(|quirks| quirks.stop = random.pick(&[0, 60, 200]));
    play_in(world, random, &FILES)
}

/// Does the same on three nodes, of which the third is remote, with readers.
///
/// # Errors
/// What an oracle has found.
pub fn play_with_remote(seed: u64) -> Result<u64, String> {
    let mut random = Random::new(seed);
    let mode =
        random.pick(&[Replication::Synchronous, Replication::Asynchronous, Replication::Scored]);
    let style = Style { remote: 0b100, has_readers: true, ..Style::replicated(Guard::Stop, mode) };
    let world = Cluster::with_style(random.bits(), random.pick(&[1, 3]), style);
    play_in(world, random, &[1, 3, 6])
}

fn play_in(mut world: Cluster, mut random: Random, files: &[usize]) -> Result<u64, String> {
    let has_network = !world.style.is_serial_only;
    world.pass(300)?;
    (world.loss, world.delay) = (random.pick(&[0, 0, 10]), random.pick(&[1, 1, 4]));
    // Servers that have never met the only one would form a cluster of their own.
    let has_changes = random.chance(30) && has_network && world.in_force().text().servers.len() > 1;
    let loss = random.below(90);
    for round in 0..30 {
        let server = random.pick(world.in_force().text().servers);
        match random.below(8) {
            0 if has_changes => {
                let file = random.pick(files);
                for server in 0..SERVERS {
                    if !world.would_found_a_cluster(server, file, None) {
                        world.reload(server, file);
                    }
                }
            }
            _ if round == loss && !has_changes => lose(&mut world, server, &mut random),
            _ => befall(&mut world, server, &mut random),
        }
        if world.in_force().text().has_disk && random.chance(20) {
            world.disks.disturb(server, &mut random);
        }
        let longest = random.pick(&[10, 60, 400]);
        world.pass(random.below(longest))?;
    }
    // Only the loss or the removal of a server may leave nobody with all data.
    repair(&mut world, has_changes || loss < 30).map(|()| world.ledger.promotions)
}

fn befall(world: &mut Cluster, server: usize, random: &mut Random) {
    let (any, span) = (random.pick(&[server, server, WITNESS, DONGLE]), random.below(400));
    match random.below(19) {
        0 | 1 => world.restart(any, span),
        2 => (0..HOSTS).for_each(|host| world.restart(host, random.below(300))),
        3 | 4 => world.part(random.below(1 << HOSTS)),
        5 => world.pause(any, world.now + span / 4),
        6 => world.database(server).is_stalled = true,
        7 => world.crash_database(server),
        8 => _ = world.order(server, |node, id, now| node.order_takeover(Some(id), now)),
        9 => world.leave(server),
        10 => {
            (world.quirks(server).latency, world.database(server).delay) =
                (random.below(12), random.below(7));
        }
        11 => world.database(server).refuses = true,
        12 => world.quirks(server).cannot_stamp = true,
        13 => _ = world.order(server, |node, id, now| node.order_reinit(id, now)),
        _ => heal(world),
    }
}

/// Loses the state of a member, the data of a server, or both.
fn lose(world: &mut Cluster, server: usize, random: &mut Random) {
    let (settings, what) = (world.in_force(), random.below(4));
    if settings.text().servers.len() == 1 {
        return;
    }
    let host = settings.text().witness.filter(|_| what == 0).unwrap_or(server);
    if what < 3 {
        world.lose_disk(host, settings.file, world.now + 20);
    }
    if what > 1 {
        world.wipe_database(host);
    }
}

fn heal(world: &mut Cluster) {
    world.part(0);
    world.disks.paths = Default::default();
    for server in 0..SERVERS {
        world.quirks(server).cannot_stamp = false;
        world.database(server).heal();
    }
}

/// Ends all accidents, after which all must be GOOD, and that must be true.
fn repair(world: &mut Cluster, may_need_person: bool) -> Result<(), String> {
    (world.loss, world.delay) = (0, 1);
    heal(world);
    (0..HOSTS).for_each(|host| world.repair(host));
    for round in 0..60 {
        world.pass(100)?;
        let servers = world.in_force().text().servers;
        if servers.iter().all(|server| world.says_good(*server)) {
            let rows = world.ledger.rows();
            world.pass(10)?;
            let has_all = |server: &usize| world.rows(*server) >= rows;
            if world.ledger.rows() > rows && servers.iter().all(has_all) {
                return Ok(());
            }
        } else if may_need_person && round >= 20 && round % 10 == 0 {
            world.ledger.is_waived = true;
            for server in servers {
                if !world.is_settled(*server) {
                    let file = world.in_force().file;
                    world.reload(*server, file);
                }
                if world.waits_for_restart(*server) {
                    world.restart(*server, 2);
                }
                world.order(*server, |node, id, now| node.order_discard(id, now));
            }
            world.order(servers[0], |node, id, now| node.order_lossy_takeover(id, now));
        }
    }
    Err(format!("not GOOD {}", world.told()))
}

/// Plays accidents that overlap on the servers of a file that are fenced at a shared disk,
/// and returns how many mounts there were.
///
/// # Errors
/// What the oracle has found.
pub fn play_with_shared_disk(seed: u64, file: usize) -> Result<u64, String> {
    let mut random = Random::new(seed);
    let mut world = Cluster::with_shared_disk(random.bits(), file, StorageFence::Alone);
    for _ in 0..40 {
        let (server, span) = (random.pick(world.in_force().text().servers), random.below(300));
        match random.below(14) {
            0 => world.restart(server, span),
            1 | 2 => world.part(random.below(1 << HOSTS)),
            3 => world.cut_between(server, random.pick(&[0, 1, 2])),
            4 => world.pause(server, world.now + span),
            5 | 6 => world.suspend(server, world.now + span),
            7 => _ = world.order(server, |it, id, now| it.order_takeover(Some(id), now)),
            8 => world.quirks(server).storage_delay = random.below(20),
            9 => world.quirks(server).stuck = random.pick(&[0, 1, 2, 3]),
            10 | 11 => world.leave_until(server, world.now + span),
            _ => world.part(0),
        }
        let longest = random.pick(&[10, 60, 200]);
        world.pass(random.below(longest))?;
    }
    Ok(world.shared.mounts(0) + world.shared.mounts(1))
}
