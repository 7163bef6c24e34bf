//! A replicated database among accidents that overlap, and changes of its members.

use lifesign_core::group::Guard;

use super::database::Mode;
use super::{DONGLE, HOSTS, SERVERS, WITNESS, World};
use lifesign_tests::random::Random;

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
    let mode =
        random.pick(&[Mode::Synchronous, Mode::Synchronous, Mode::Asynchronous, Mode::Scored]);
    let (file, guard) = (random.pick(files), random.pick(&[Guard::Stop, Guard::Fence]));
    let world = World::replicated(random.bits(), file, guard, mode);
    play_in(world, (seed, random), files)
}

/// Does the same with synchronous replicas whose old primary is not waited for.
///
/// # Errors
/// What an oracle has found.
pub fn play_without_stop_guard(seed: u64) -> Result<u64, String> {
    let mut random = Random::new(seed);
    let mut world =
        World::replicated(random.bits(), random.pick(&FILES), Guard::Address, Mode::Synchronous);
    // Its demotion ends long after the next promotion.
    world.hosts.iter_mut().for_each(|host| host.stop = random.pick(&[0, 60, 200]));
    play_in(world, (seed, random), &FILES)
}

/// Does the same on three nodes, of which the third is remote, with readers.
///
/// # Errors
/// What an oracle has found.
pub fn play_with_remote(seed: u64) -> Result<u64, String> {
    let mut random = Random::new(seed);
    let mode = random.pick(&[Mode::Synchronous, Mode::Asynchronous, Mode::Scored]);
    let mut world = World::replicated(random.bits(), random.pick(&[1, 3]), Guard::Stop, mode);
    world.hosts.iter_mut().for_each(|host| (host.remote, host.has_readers) = (0b100, true));
    play_in(world, (seed, random), &[1, 3, 6])
}

fn play_in(
    mut world: World,
    (seed, mut random): (u64, Random),
    files: &[usize],
) -> Result<u64, String> {
    let has_network = world.in_force().text().witness != Some(DONGLE) || seed.is_multiple_of(2);
    world.hosts.iter_mut().for_each(|host| host.has_network = has_network);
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
                        world.hosts[server].reload(file);
                    }
                }
            }
            _ if round == loss && !has_changes => lose(&mut world, server, &mut random),
            _ => befall(&mut world, server, &mut random),
        }
        if world.in_force().text().has_disk && random.chance(20) {
            world.disks.disturb(server);
        }
        let longest = random.pick(&[10, 60, 400]);
        world.pass(random.below(longest))?;
    }
    // Only the loss or the removal of a server may leave nobody with all data.
    repair(&mut world, has_changes || loss < 30).map(|()| world.ledger.promotions)
}

fn befall(world: &mut World, server: usize, random: &mut Random) {
    let (any, span) = (random.pick(&[server, server, WITNESS, DONGLE]), random.below(400));
    let host = &mut world.hosts[server];
    match random.below(19) {
        0 | 1 => world.restart(any, span),
        2 => (0..HOSTS).for_each(|host| world.restart(host, random.below(300))),
        3 | 4 => world.part(random.below(1 << HOSTS)),
        5 => world.hosts[any].pause(world.now + span / 4),
        6 => host.database.is_stalled = true,
        7 => host.database.crash(),
        8 => _ = host.order(|node, id, now| node.order_takeover(Some(id), now)),
        9 => host.leave(),
        10 => (host.latency, host.database.delay) = (random.below(12), random.below(7)),
        11 => host.database.refuses = true,
        12 => host.cannot_stamp = true,
        13 => _ = host.order(|node, id, now| node.order_reinit(id, now)),
        _ => heal(world),
    }
}

/// Loses the state of a member, the data of a server, or both.
fn lose(world: &mut World, server: usize, random: &mut Random) {
    let (settings, what) = (world.in_force(), random.below(4));
    if settings.text().servers.len() == 1 {
        return;
    }
    let host = settings.text().witness.filter(|_| what == 0).unwrap_or(server);
    if what < 3 {
        world.hosts[host].lose_disk(settings.file, world.now + 20);
    }
    if what > 1 {
        world.hosts[host].database.wipe();
    }
}

fn heal(world: &mut World) {
    world.part(0);
    world.disks.paths = Default::default();
    for host in &mut world.hosts {
        host.cannot_stamp = false;
        let database = &mut host.database;
        (database.is_stalled, database.refuses, database.delay) = (false, false, 0);
    }
}

/// Ends all accidents, after which all must be GOOD, and that must be true.
fn repair(world: &mut World, may_need_person: bool) -> Result<(), String> {
    (world.loss, world.delay) = (0, 1);
    heal(world);
    world.hosts.iter_mut().for_each(|host| host.repair(world.now));
    for round in 0..60 {
        world.pass(100)?;
        let servers = world.in_force().text().servers;
        if servers.iter().all(|server| world.hosts[*server].says_good()) {
            let rows = world.ledger.rows();
            world.pass(10)?;
            let has_all = |server: &usize| world.hosts[*server].database.rows() >= rows;
            if world.ledger.rows() > rows && servers.iter().all(has_all) {
                return Ok(());
            }
        } else if may_need_person && round >= 20 && round % 10 == 0 {
            world.ledger.is_waived = true;
            for server in servers {
                if !world.hosts[*server].is_settled(world.latest) {
                    let file = world.in_force().file;
                    world.hosts[*server].reload(file);
                }
                world.hosts[*server].order(|node, id, now| node.order_discard(id, now));
            }
            world.hosts[servers[0]].order(|node, id, now| node.order_lossy_takeover(id, now));
        }
    }
    Err(format!("not GOOD {}", world.told()))
}
