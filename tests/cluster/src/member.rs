//! One host: a clock, a disk, a kernel, and the process that it runs.

mod dongle;
mod engine;
mod files;
mod orders;
mod replica;
mod seen;
mod server;
mod shared;
mod witness;

use std::collections::BTreeMap;

use lifesign_core::auth::{Key, Keyring};
use lifesign_core::change::{Digest, Record, Version};
use lifesign_core::floor::{GroupName, Mark};
use lifesign_core::group::{Failback, Guard, MAX_GROUPS, Token};
use lifesign_core::node::BootId;
use lifesign_core::time::{Duration, Instant};
use lifesign_host::state::active_config::{LastRead, Text};
use lifesign_node::stamp::Stamp;
use lifesign_node::witness_keys::derived_id;

use self::dongle::Dongle;
pub use self::engine::Tight;
use self::server::Server;
use self::witness::QuorumServer;
use super::database::{Database, Mode};
use super::files::{STOP_TIME, Settings, witness_id};
use super::quorum_disk::Port;
use super::storage::Initiator;
use super::texts::installed;
use super::{DONGLE, Parcel, SERVERS};
use lifesign_tests::random::Random;
use lifesign_tests::world::dongle::Flash;
use lifesign_tests::world::keyring;

#[derive(Debug)]
enum Process {
    Server(Box<Server>),
    Witness(Box<QuorumServer>),
    Dongle(Box<Dongle>),
}

/// What survives the process.
#[derive(Clone, Debug, Default)]
pub struct Disk {
    /// The file that lies there.
    pub file: usize,
    pub(super) record: Option<Record>,
    /// Whether it was lost, or written by an earlier release.
    pub(super) is_lost: bool,
    is_upgraded: bool,
    reserved: Token,
    longest: Duration,
    read: LastRead,
    /// The settings that the server ran with, and others that it has known lately.
    texts: Vec<Text>,
    flash: Option<Box<Flash>>,
    /// The floors of a server or a quorum server.
    pub floors: Vec<(GroupName, Mark)>,
    /// The stamps of its replicas.
    pub stamps: Vec<(GroupName, Stamp)>,
}

/// One host.
#[derive(Debug)]
pub struct Member {
    /// Whose name it has. That of a copy is not its own number.
    pub(super) host: usize,
    guard: Guard,
    process: Option<Process>,
    /// What survives the process.
    pub disk: Disk,
    /// Whether it finds every file wrong that another server offers.
    pub refuses: bool,
    /// Whether it cannot install a file.
    pub is_full: bool,
    /// Whether nothing of its file can become active without a restart.
    pub file_waits: bool,
    /// Whether its fence agents fail.
    pub cannot_fence: bool,
    /// What its daemons have proposed or fetched, for the oracles.
    pub(super) offered: BTreeMap<Digest, Settings>,
    /// The longest promise that its file allows, as a quorum server.
    pub limit: Option<Duration>,
    /// Whether it runs the program of an earlier release, which speaks version 1 alone.
    pub(super) is_earlier: bool,
    /// How long writing takes, in milliseconds.
    pub latency: u64,
    /// How long a service takes to stop.
    pub stop: u64,
    /// The services that do not stop, one bit each.
    pub stuck: u8,
    /// Whether its groups have `fence_if_stuck`, from its next start on.
    pub fences_if_stuck: bool,
    /// Whether its groups have a health check that fails, likewise.
    pub is_sick: bool,
    /// Its clock in microseconds, and how many of them a millisecond has.
    clock: u64,
    pub(super) rate: u64,
    off: u64,
    paused: u64,
    /// Until when the kernel answers for each group, and for which addresses.
    leases: [(Instant, u8); MAX_GROUPS],
    /// The services that run for each group.
    running: [u8; MAX_GROUPS],
    pub(super) mode: Option<Mode>,
    /// Its replica, if the first service is promotable.
    pub database: Database,
    /// The hosts of the database's second site, one bit each, from its next start on.
    pub remote: u8,
    /// Stands for the names of the database's group and service, likewise; 0 if it has no floor.
    pub floor_name: u32,
    /// Whether the second group avoids the first and checks its replica, likewise.
    pub has_readers: bool,
    /// For how long a failure of the database counts, likewise.
    pub failure_window: Duration,
    /// Whether it keeps floors, unless it is a dongle.
    pub keeps_floors: bool,
    /// How much longer than other writes those of floors and stamps take on a server.
    pub floor_latency: u64,
    /// Whether the writes of stamps fail.
    pub cannot_stamp: bool,
    /// What it has of a shared disk, if there is one.
    pub(super) initiator: Option<Initiator>,
    /// Its request of the quorum disk.
    pub(super) port: Port,
    /// Until when the whole machine stands still, with its clock.
    suspended: u64,
    /// That of the first group, until the settings change.
    pub failback: Failback,
    /// How long it waits for a server that does not consent to a claim, likewise.
    pub dispute: Option<Duration>,
    /// Whether it has a link to other servers besides the dongle, likewise.
    pub has_network: bool,
    /// The number of its address. Without one, it gets the frames of all servers.
    pub(super) address: Option<usize>,
}

impl Member {
    pub(super) fn new(host: usize, file: usize, guard: Guard, clock: u64) -> Self {
        let mut disk = Disk { file, ..Disk::default() };
        // A single server meets nobody, so it begins as one that was given its file by `apply`.
        if Settings::of(file).members().eq([host]) {
            let known = installed(file, guard);
            let version = Version { epoch: 0, digest: known.digest() };
            disk.record = Some(Record { version, accepted: None });
            (disk.read.digest, disk.texts) = (known.plain(), vec![known.text()]);
        }
        Self {
            host,
            guard,
            process: None,
            disk,
            refuses: false,
            is_full: false,
            file_waits: false,
            cannot_fence: false,
            offered: BTreeMap::new(),
            limit: None,
            is_earlier: false,
            latency: 1,
            stop: 0,
            stuck: 0,
            fences_if_stuck: false,
            is_sick: false,
            clock,
            rate: 1000,
            off: 0,
            paused: 0,
            leases: [(Instant::ZERO, 0); MAX_GROUPS],
            running: [0; MAX_GROUPS],
            mode: None,
            database: Database::default(),
            remote: 0,
            floor_name: 7,
            has_readers: false,
            failure_window: Duration::ZERO,
            keeps_floors: true,
            floor_latency: 0,
            cannot_stamp: false,
            initiator: None,
            port: Port::Idle,
            suspended: 0,
            failback: Failback::Off,
            dispute: None,
            has_network: true,
            address: None,
        }
    }

    /// Has the process stand still until a moment.
    pub const fn pause(&mut self, until: u64) {
        self.paused = until;
    }

    /// Has the whole machine stand still until a moment, as a hypervisor does.
    pub const fn suspend(&mut self, until: u64) {
        self.suspended = until;
    }

    /// Has the host start anew at a moment, with an empty disk and this file.
    pub fn lose_disk(&mut self, file: usize, until: u64) {
        self.restore(Disk { file, is_lost: true, ..Disk::default() }, until);
    }

    /// Has the host start anew at a moment, with this disk.
    pub fn restore(&mut self, disk: Disk, until: u64) {
        self.end(until);
        (self.disk, self.off) = (disk, until);
    }

    /// Has the host run from now on, with the program of today.
    pub fn repair(&mut self, now: u64) {
        self.upgrade(now);
        (self.off, self.paused, self.latency) = (self.off.min(now), self.paused.min(now), 1);
        self.server().into_iter().for_each(|server| server.returns = 0);
    }

    pub(super) const fn begin_as_upgraded(&mut self, is_earlier: bool) {
        (self.disk.is_upgraded, self.is_earlier) = (true, is_earlier);
    }

    pub(super) fn upgrade(&mut self, until: u64) {
        if std::mem::take(&mut self.is_earlier) {
            self.end(until);
        }
    }

    fn now(&self) -> Instant {
        Instant::from_micros(self.clock)
    }

    pub(super) const fn is_paused(&self, now: u64) -> bool {
        now < self.paused || self.is_suspended(now)
    }

    pub(super) const fn is_suspended(&self, now: u64) -> bool {
        now < self.suspended
    }

    pub(super) fn end(&mut self, until: u64) {
        (self.process, self.off, self.paused) = (None, self.off.max(until), 0);
        (self.leases, self.running) = ([(Instant::ZERO, 0); MAX_GROUPS], [0; MAX_GROUPS]);
        self.database.lose_power();
        self.initiator.iter_mut().for_each(Initiator::lose_power);
    }

    /// Lets a millisecond pass: the clock goes on, a watchdog resets, a process starts.
    pub(super) fn pass(&mut self, now: u64, random: &mut Random) {
        if self.is_suspended(now) {
            return;
        }
        self.clock += self.rate;
        let limit = |at: usize| self.leases[at].0 + Duration::from_millis(STOP_TIME);
        let runs = |at: usize| self.running[at] != 0 || at == 0 && self.database.is_promoted;
        let is_overdue = |at: usize| runs(at) && self.now() >= limit(at);
        if self.guard == Guard::Stop && (0..MAX_GROUPS).any(is_overdue) {
            self.end(now + 20);
        }
        if self.process.is_none() && now >= self.off && matches!(self.port, Port::Idle) {
            let boot = BootId::new(random.bits());
            self.process = match self.host {
                ..SERVERS => self.start_server(boot).map(Process::Server),
                DONGLE => Some(Process::Dongle(self.start_dongle(boot))),
                _ => Some(Process::Witness(self.start_witness(boot))),
            };
        }
    }

    /// Wakes the process up, and returns what it sends.
    pub(super) fn run(&mut self, arrived: Vec<Parcel>, time: u64) -> Vec<Parcel> {
        let (Some(mut process), mut sent) = (self.process.take(), Vec::new()) else {
            return Vec::new();
        };
        match &mut process {
            Process::Server(server) => self.run_server(server, arrived, &mut sent, time),
            Process::Witness(witness) => self.run_witness(witness, arrived, &mut sent, time),
            Process::Dongle(dongle) => self.run_dongle(dongle, arrived, &mut sent),
        }
        self.process = (time >= self.off).then_some(process);
        self.feed_for_replica();
        sent
    }
}

/// Returns the keys that are derived for the witness.
fn derived_keys() -> Keyring {
    let id = derived_id(keyring().signer(), witness_id());
    Keyring::new(&[(id, Key::new([77; 32]))], id).expect("one key")
}
