//! A cluster whose settings change while it runs, under every guard: members come and go, the
//! witness moves, votes, addresses and services do, and an operator makes mistakes.
//! Who answers for an address and who runs a service is judged, whatever group they belong to.
//!
//! Each host runs the real node, witness or firmware, with a clock and a disk of its own. The files
//! are TOML, and the daemon's code decides which of them is active. The time goes in steps of a
//! millisecond.

pub mod accidents;
pub mod advice;
pub mod database;
pub mod files;
mod member;
mod operator;
mod oracle;
pub mod quorum_disk;
pub mod recoveries;
pub mod reservation;
pub mod storage;
mod texts;

use std::collections::{BTreeMap, VecDeque};

use lifesign_core::change::{Digest, Version};
use lifesign_core::group::Guard;
use lifesign_core::node::BootId;
use lifesign_host::state::active_config::Text;
use lifesign_node::effect::Note;

use self::database::{Ledger, Mode};
use self::files::Settings;
pub use self::member::{Disk, Member, Tight};
use self::operator::Operator;
pub use self::operator::{Tally, play, play_with};
use self::quorum_disk::Disks;
use self::storage::SharedDisk;
use lifesign_tests::random::Random;

/// The hosts below this one are servers.
pub const SERVERS: usize = 4;
/// A quorum server.
pub const WITNESS: usize = 4;
/// Another one, which is set up as the same witness.
pub const SECOND_WITNESS: usize = 5;
/// A dongle, likewise.
pub const DONGLE: usize = 6;
const HOSTS: usize = 7;
const GROUPS: usize = 2;

/// What goes from one host to another.
#[derive(Clone, Debug)]
enum Sent {
    Frame(Vec<u8>),
    /// A note of this start of a server.
    Note(BootId, Note),
    /// The question for a text, and the answer.
    Want(Digest),
    Text(Box<Text>),
    /// A fence agent has the host start anew.
    Reset,
}

/// That, with the other host.
type Parcel = (usize, Sent);

/// The hosts, and the network between them.
#[derive(Debug)]
pub struct World {
    /// By their numbers.
    pub hosts: Vec<Member>,
    guard: Guard,
    random: Random,
    /// The time, in milliseconds.
    pub now: u64,
    /// What arrives at each host in each of the next milliseconds.
    wire: VecDeque<[Vec<Parcel>; HOSTS]>,
    cut: [[bool; HOSTS]; HOSTS],
    /// Of a hundred frames, how many are lost.
    pub loss: u64,
    delay: u64,
    /// Who brings accidents and new files, unless the caller does.
    operator: Option<Operator>,
    /// The latest settings in force.
    pub latest: Version,
    /// Which settings each epoch has.
    epochs: BTreeMap<u32, (Digest, Settings)>,
    /// Whether `recover` may run on both sides, so that an epoch can have two settings.
    pub has_forks: bool,
    /// What the client of the database knows.
    pub ledger: Ledger,
    /// The disk at which the servers are fenced, unless they are reset.
    pub shared: Option<SharedDisk>,
    /// The quorum disk of the files that have one.
    pub disks: Disks,
}

const LONGEST_DELAY: usize = 64;

impl World {
    /// Returns a cluster that is just being installed with a file, and in which nothing happens but
    /// what the caller does.
    #[must_use]
    pub fn new(seed: u64, file: usize, guard: Guard) -> Self {
        let mut random = Random::new(seed);
        let hosts =
            (0..HOSTS).map(|host| Member::new(host, file, guard, random.below(100_000) * 1000));
        let digest = texts::installed(file, guard).digest();
        Self {
            hosts: hosts.collect(),
            guard,
            random,
            now: 0,
            wire: (0..LONGEST_DELAY).map(|_| Default::default()).collect(),
            cut: Default::default(),
            loss: 0,
            delay: 1,
            operator: None,
            latest: Version { epoch: 0, digest },
            epochs: [(0, (digest, Settings::of(file)))].into(),
            has_forks: false,
            ledger: Ledger::default(),
            shared: None,
            disks: Disks::new(seed),
        }
    }

    /// Returns the same with a replicated [`database`].
    #[must_use]
    pub fn replicated(seed: u64, file: usize, guard: Guard, mode: Mode) -> Self {
        let mut world = Self::new(seed, file, guard);
        world.hosts.iter_mut().for_each(|host| host.mode = Some(mode));
        world
    }

    /// Ends a host's process, and starts it again after `pause`.
    pub fn restart(&mut self, host: usize, pause: u64) {
        self.hosts[host].end(self.now.saturating_add(pause));
    }

    /// Runs `lifesign fence confirm` for `host` on `server`, and returns whether a group has waited
    /// for that. A server starts about as fast here as a real one does in 5 s.
    pub fn confirm_fenced(&mut self, server: usize, host: usize) -> bool {
        const TIME_OF_DAY: u64 = 1_800_000_000;
        self.hosts[server].confirm_fenced(host, TIME_OF_DAY + self.now / 10)
    }

    /// Cuts the network between the hosts of `side`, one bit each, and the others.
    pub fn part(&mut self, side: u64) {
        let is_in = |host: usize| side >> host & 1 == 1;
        self.cut = std::array::from_fn(|a| std::array::from_fn(|b| is_in(a) != is_in(b)));
    }

    /// Cuts the network between two hosts.
    pub const fn cut_between(&mut self, one: usize, other: usize) {
        (self.cut[one][other], self.cut[other][one]) = (true, true);
    }

    /// Loses all that a host sends. It still hears the others.
    pub const fn mute(&mut self, host: usize) {
        self.cut[host] = [true; HOSTS];
    }

    /// Has nothing get from one host to another.
    pub const fn cut_one_way(&mut self, from: usize, to: usize) {
        self.cut[from][to] = true;
    }

    /// Lets so many milliseconds pass.
    ///
    /// # Errors
    /// What an oracle has found.
    pub fn pass(&mut self, millis: u64) -> Result<(), String> {
        (0..millis).try_for_each(|_| self.step())
    }

    fn step(&mut self) -> Result<(), String> {
        self.now += 1;
        if let Some(mut operator) = self.operator.take() {
            operator.act(self);
            self.operator = Some(operator);
        }
        let (arrived, is_stormy) =
            (self.wire.pop_front().unwrap_or_default(), self.operator.is_some());
        self.wire.push_back(Default::default());
        for (host, parcels) in arrived.into_iter().enumerate() {
            let member = &mut self.hosts[host];
            if is_stormy {
                member.latency = self.random.below(9);
            }
            member.pass(self.now, &mut self.random);
            if member.is_paused(self.now) || (is_stormy && self.random.below(6) == 0) {
                self.wire[0][host].extend(parcels);
                continue;
            }
            for (to, sent) in member.run(parcels, self.now) {
                self.send((host, to), sent);
            }
        }
        self.run_quorum_disk()?;
        self.hosts[0].mode.map_or(Ok(()), |mode| self.run_databases(mode))?;
        // A server that has only lost the disk runs on, and one that was suspended answers.
        if self.shared.is_some() { self.run_disk() } else { self.judge() }
    }

    fn send(&mut self, (from, to): (usize, usize), sent: Sent) {
        let knows = |one: usize, other: usize| self.hosts[one].knows_address_of(&self.hosts[other]);
        if matches!(sent, Sent::Reset) {
            return self.restart(to, 20);
        } else if self.cut[from][to]
            || !knows(from, to)
            || !knows(to, from)
            || self.random.below(100) < self.loss
        {
            return;
        }
        let is_doubled = self.operator.is_some() && self.random.below(20) == 0;
        for sent in is_doubled.then(|| sent.clone()).into_iter().chain([sent]) {
            let at = usize::try_from(self.random.below(self.delay)).unwrap_or(0);
            self.wire[at][to].push((from, sent));
        }
    }
}
