//! An operator who makes mistakes, among accidents. He gives files to all servers or only to some,
//! by `apply`, reload or restart, puts old ones back, loses disks and restores them.
//!
//! He keeps to the exceptions of the guarantee, and to nothing else.

use lifesign_core::group::Guard;
use lifesign_node::advice::Remedy;

use super::files::{FILES, NO_WITNESS, Settings, WITH_DISK};
use super::style::CLOCK_ERROR;
use super::{Backup, Cluster, HOSTS, SERVERS, TICK, WITNESS, machine};
use crate::random::Random;
use crate::world::quorum_disk::Path;

/// How often something has happened.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    /// Other settings came into force.
    pub changes: u64,
    /// They had the witness on another machine.
    pub moved_witnesses: u64,
    /// A file was given to one server alone.
    pub strays: u64,
    /// A disk was lost.
    pub lost_disks: u64,
    /// A disk was restored.
    pub restored_disks: u64,
    /// A cluster needed `lifesign recover` in the end, or a restart of its witness.
    pub recoveries: u64,
}

/// A file on its way to one server after the other.
#[derive(Clone, Copy, Debug)]
struct Errand {
    file: usize,
    left: u8,
    restarts: bool,
}

#[derive(Debug)]
pub(super) struct Operator {
    /// The files that he uses.
    files: Vec<usize>,
    errands: Vec<Errand>,
    /// How rare accidents are, and new files.
    calm: u64,
    idle: u64,
    /// Whether hosts lose their disks. Then no file has a single server: nobody else would remember
    /// anything.
    is_forgetful: bool,
    backups: [Option<Backup>; HOSTS],
    tally: Tally,
}

fn index(random: &mut Random, end: usize) -> usize {
    usize::try_from(random.below(end as u64)).unwrap_or(0)
}

impl Operator {
    pub(super) fn act(&mut self, world: &mut Cluster) {
        stumble(world);
        let is_changing = (0..HOSTS).any(|host| world.coming(host).is_some());
        let often = self.calm * if is_changing { 8 } else { 300 };
        befall(world, often);
        if world.in_force().text().has_disk && world.random.below(60) == 0 {
            let server = index(&mut world.random, 2);
            world.disks.paths[1 - server] = Path::default();
            world.world.disks.disturb(server, &mut world.random);
        }
        let host = index(&mut world.random, HOSTS);
        if world.in_force().file == NO_WITNESS && world.random.below(40) == 0 {
            let until = world.now + world.random.below(200);
            world.leave_until(host, until);
        }
        // Servers that have never met are an exception.
        let has_met = |host: usize| world.record(host).is_some();
        if world.latest.epoch == 0 && !world.in_force().members().all(has_met) {
            return;
        }
        match world.random.below(often.max(100)) {
            0 if self.is_forgetful => self.lose_disk(world, host),
            1..=8 if self.is_forgetful => self.restore(world, host),
            _ => {}
        }
        if self.errands.len() < 2 && world.random.below(self.idle) == 0 {
            self.begin_errand(world, host % SERVERS);
        }
        for errand in &mut self.errands {
            let server = index(&mut world.random, SERVERS);
            if errand.left >> server & 1 == 1 && world.random.below(6) == 0 {
                errand.left &= !(1 << server);
                deliver(world, server, errand);
            }
        }
        self.errands.retain(|errand| errand.left != 0);
    }

    fn any_file(&self, world: &mut Cluster) -> usize {
        self.files[index(&mut world.random, self.files.len())]
    }

    fn begin_errand(&mut self, world: &mut Cluster, server: usize) {
        let (file, restarts) = (self.any_file(world), world.random.below(3) == 0);
        let at = index(&mut world.random, world.world.epochs.all.len());
        let old = world.history().nth(at);
        let (file, left) = match world.random.below(12) {
            _ if self.is_forgetful && FILES[file].servers.len() == 1 => return,
            0..=2 if world.apply(server, file) => return,
            0..=3 if world.call_off(server) => return,
            4 => (file, 1 << server),
            5 => (old.map_or(file, |(_, old)| old.file), 1 << server),
            _ => (file, 0b1111),
        };
        self.tally.strays += u64::from(left != 0b1111);
        self.errands.push(Errand { file, left, restarts });
    }

    /// Has a host start anew with an empty disk, and the right file or any other.
    fn lose_disk(&mut self, world: &mut Cluster, host: usize) {
        let files = [world.in_force().file, self.any_file(world)];
        let file = world.random.pick(&files);
        // A quorum of members without memory is an exception.
        let is_blank = |other: usize| other == host || world.record(other).is_none();
        let is_last = (0..HOSTS).all(|other| !world.is_amnesic(other));
        let founds = |server: usize| {
            let mut files = world.files(server);
            files.any(|it| world.would_found_a_cluster(server, it, Some(host)))
        };
        if is_last
            && world.record(host).is_some()
            && [Settings::of(file)]
                .into_iter()
                .chain(world.coming_settings())
                .all(|it| !it.is_quorum(is_blank))
            && !(0..SERVERS).filter(|it| *it != host).any(founds)
        {
            world.lose_disk(host, file, world.now + 20);
            self.tally.lost_disks += 1;
        }
    }

    /// Takes a backup of a host, or has it start anew from the one that there is.
    fn restore(&mut self, world: &mut Cluster, host: usize) {
        let Some((backup, record)) =
            self.backups[host].as_ref().and_then(|it| Some((it, it.record?)))
        else {
            self.backups[host] = Some(world.backup(host));
            return;
        };
        // It is an exception if too few others remember a change that the backup does not know.
        let is_remembered = |(epoch, settings): (u32, Settings)| {
            let later = |it: usize| world.record(it).filter(|it| it.version.epoch > epoch);
            settings.is_quorum(|other| other != host && later(other).is_some())
        };
        let missed = record.version.epoch..world.latest.epoch;
        let is_known =
            world.history().filter(|(epoch, _)| missed.contains(epoch)).all(is_remembered);
        let is_calm = world.in_force().members().all(|it| world.is_settled(it));
        if record.version.epoch < world.latest.epoch && is_calm && is_known {
            world.restore(host, backup.clone(), world.now + 100);
            self.backups[host] = None;
            self.tally.restored_disks += 1;
        }
    }
}

fn deliver(world: &mut Cluster, server: usize, errand: &Errand) {
    let is_apart = world.would_found_a_cluster(server, errand.file, None);
    if is_apart || world.quirks(server).is_earlier || world.is_amnesic(server) {
        return;
    }
    world.reload(server, errand.file);
    if errand.restarts {
        world.restart(server, 2);
    }
}

/// Lets the disks take any time, and each process miss a tick now and then.
fn stumble(world: &mut Cluster) {
    for host in 0..HOSTS {
        world.quirks(host).latency = world.random.below(9);
        if world.random.below(6) == 0 {
            let (until, host) = (world.world.now + TICK, world.host_mut(host));
            host.paused_until = host.paused_until.max(until);
        }
    }
}

/// Accidents, one in so many ticks.
fn befall(world: &mut Cluster, often: u64) {
    let (one, other) = (index(&mut world.random, HOSTS), index(&mut world.random, HOSTS));
    if world.random.below(80) == 0 {
        world.cut[one][other] = !world.cut[one][other];
    }
    if world.random.below(2 * often) == 0 {
        let side = world.random.below(1 << HOSTS);
        world.part(side);
    }
    if world.random.below(200) == 0 {
        world.part(0);
        world.remember(one);
    }
    if world.random.below(350) == 0 {
        let until = world.now + world.random.below(120);
        world.pause(one, until);
    }
    if world.random.below(2 * often) == 0 {
        let most = if world.random.below(5) == 0 { 1500 } else { 40 };
        let pause = world.random.below(most);
        world.restart(other, pause);
    }
    if world.random.below(100) == 0 {
        world.upgrade(one, 2);
    }
}

/// Plays one seed: a cluster in all weathers, and then whether it comes to rest.
///
/// # Errors
/// What an oracle has found.
pub fn play(seed: u64, tally: &mut Tally) -> Result<(), String> {
    play_with(seed, (0..WITH_DISK).collect(), tally)
}

/// Does the same with these files.
///
/// # Errors
/// What an oracle has found.
pub fn play_with(seed: u64, files: Vec<usize>, tally: &mut Tally) -> Result<(), String> {
    let mut random = Random::new(seed);
    let file = files[index(&mut random, files.len())];
    let guard = random.pick(&[Guard::Address, Guard::Stop, Guard::Fence]);
    let mut world = Cluster::new(random.bits(), file, guard);
    // An upgrade is under way, one machine after the other.
    let is_upgraded = random.below(4) == 0
        && FILES[file].witness.is_none_or(|it| it == WITNESS)
        && !FILES[file].has_disk;
    for host in 0..HOSTS {
        world.set_clock_error(machine(host), i64::from(CLOCK_ERROR) * random.pick(&[-1, 0, 1]));
        world.quirks(host).stop = random.below(4);
        if is_upgraded && Settings::of(file).members().any(|member| member == host) {
            world.begin_as_upgraded(host, random.below(2) == 0);
        }
    }
    world.network.duplicates = 5;
    (world.loss, world.delay) = (random.below(25), random.pick(&[1, 3, 20, 60]));
    world.operator = Some(Operator {
        files,
        errands: Vec::new(),
        calm: random.pick(&[1, 4, 15]),
        idle: random.pick(&[40, 100, 300]),
        is_forgetful: FILES[file].servers.len() > 1 && random.below(2) == 0,
        backups: Default::default(),
        tally: *tally,
    });
    world.pass(4000)?;
    *tally = world.operator.take().map_or(*tally, |operator| operator.tally);
    tally.changes += u64::from(world.latest.epoch);
    let witnesses: Vec<_> = world.history().map(|(_, it)| it.text().witness).collect();
    let has_moved = |pair: &&[Option<usize>]| pair[0].zip(pair[1]).is_some_and(|it| it.0 != it.1);
    tally.moved_witnesses += witnesses.windows(2).filter(has_moved).count() as u64;
    repair(&mut world, tally)
}

/// Ends all accidents, and does what the manual says until the cluster is at rest.
fn repair(world: &mut Cluster, tally: &mut Tally) -> Result<(), String> {
    (world.loss, world.delay, world.network.duplicates) = (0, 1, 0);
    world.disks.paths = Default::default();
    world.part(0);
    (0..HOSTS).for_each(|host| world.repair(host));
    for remedy in 0..4 {
        world.pass(300)?;
        for _ in 0..1500 {
            if world.is_at_rest() {
                return Ok(());
            }
            world.pass(1)?;
        }
        let in_force = world.in_force();
        let servers = || in_force.members().filter(|host| *host < SERVERS);
        if !world.is_served() && servers().any(|it| world.says_good(it)) {
            return Err(format!("GOOD, and not served {}", world.told()));
        }
        reinstall(world);
        if remedy == 3 {
            break;
        } else if remedy == 1 {
            // A server whose file does not list it cannot start, and is declared gone.
            let is_gone = |it: &usize| !FILES[world.file(*it)].servers.contains(it);
            let off = (0..SERVERS).filter(is_gone).filter(|it| world.node(*it).is_none());
            let gone = off.fold(0, |all, host| all | 1 << host);
            let is_recovered = servers().any(|it| world.recover(it, gone).is_ok());
            tally.recoveries += u64::from(is_recovered);
            continue;
        }
        // Nodes refuse a start of the witness that another machine has displaced meanwhile.
        let witness = in_force.text().witness.filter(|_| remedy == 2);
        if let Some(witness) = witness.filter(|it| !world.is_settled(*it)) {
            world.restart(witness, 2);
            tally.recoveries += 1;
        }
        start_new_members(world);
        // Whoever has a file of former days may know none of the members.
        for server in servers() {
            if !world.is_settled(server) {
                let copied = file_of_survivor(world, server).filter(|_| remedy == 2);
                world.reload(server, copied.unwrap_or(in_force.file));
                world.restart(server, 2);
            }
        }
    }
    Err(format!("not at rest {}", world.told()))
}

/// Installs a server once more that was installed with other services, with the right file.
fn reinstall(world: &mut Cluster) {
    let in_force = world.in_force();
    let is_wrong = |server: &usize| {
        world.advice(*server).iter().any(|it| it.0 == Remedy::Reinstall)
            && world.host(*server).disk.is_lost
            && world.files(*server).all(|file| file != in_force.file)
    };
    if let Some(server) = (0..SERVERS).find(is_wrong) {
        world.lose_disk(server, in_force.file, world.now + 2);
    }
}

/// Returns what `lifesign settings --write` on another server gives to one that has lost its disk.
/// That is an earlier file if only the lost disk knew of the end of a change.
fn file_of_survivor(world: &Cluster, server: usize) -> Option<usize> {
    let servers = world.in_force().members().filter(|host| *host < SERVERS);
    let epoch = servers.filter_map(|it| Some(world.record(it)?.version.epoch)).max()?;
    let (_, active) = world.history().find(|(other, _)| *other == epoch)?;
    world.is_amnesic(server).then_some(active.file)
}

/// Adds the servers that a change under way makes members as the manual says: with its file, and
/// without memory of another cluster.
fn start_new_members(world: &mut Cluster) {
    let Some(next) = world.coming_settings() else { return };
    let coming = world.in_force().members().find_map(|it| world.coming(it));
    for server in next.members().filter(|it| *it < SERVERS) {
        let is_blank = |it: usize| it == server || world.record(it).is_none();
        if world.is_foreign(server) && !next.is_quorum(is_blank) {
            world.lose_disk(server, next.file, world.now + 2);
        } else if world.coming(server) != coming
            && !world.would_found_a_cluster(server, next.file, None)
        {
            world.reload(server, next.file);
            world.restart(server, 2);
        }
    }
}
