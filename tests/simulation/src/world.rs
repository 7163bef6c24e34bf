//! Servers and witnesses in virtual time, and an observer who sees who answers.
//!
//! Nothing here reads a clock or draws from anything but the seed, and nothing runs beside it: one
//! seed plays the same on every machine. Nor can the wall clock of a simulated machine matter: no
//! part of the core can read one, and every moment that it is given comes from the machine's own
//! steady `clock`, which runs at its own rate and never steps.
//!
//! | what | where |
//! |---|---|
//! | machines, their clocks and disks | `host`, `quirks`, `clock`, `disk` |
//! | their configuration files | `file`, `text`, `edit`, `fields` |
//! | one wake-up of a process | `process`, `server`, `jobs`, `reload`, `cable`, `witness`, `dongle` |
//! | the daemon's other processes | `machine`, `executor`, `supervisor`, `feeder` |
//! | what they work on | `programs`, `database`, `storage`, `quorum_disk`, `rehearsal`, `word` |
//! | what goes on without them: kernel lease, standstill | `kernel` |
//! | frames on their way | `queue`, `network`, `serial`, `line` |
//! | faults, an operator, and somebody who means ill | `apply`, `hands`, `attack` |
//! | what is seen of it all | `observe`, `resets`, `status`, `liveness`, `plans`, `epochs` |
//! | what is told of a broken promise | `account` |
//! | stories about members and data, and operators who play them | `cluster` |

mod account;
mod apply;
mod attack;
mod cable;
mod clock;
pub mod cluster;
pub mod database;
mod disk;
mod dongle;
mod edit;
mod epochs;
mod executor;
mod feeder;
#[cfg(test)]
mod fields;
mod file;
mod hands;
mod host;
mod jobs;
mod kernel;
mod line;
mod liveness;
mod machine;
mod network;
mod observe;
mod plans;
mod process;
mod programs;
mod queue;
mod quirks;
pub mod quorum_disk;
mod rehearsal;
mod reload;
mod resets;
mod serial;
mod server;
mod setup;
mod start;
mod status;
mod storage;
mod supervisor;
mod terms;
mod text;
mod witness;
mod word;

pub use edit::{can_edit, can_write};
pub use host::Disk;
pub use line::Line as SerialLine;
pub use network::Network;
pub use observe::{Counts, Line};
pub use programs::Program;
pub use quirks::Quirks;
pub use rehearsal::{Mishap, TEST_TIMEOUT};
pub use resets::Pulse;
pub use server::Daemon;
pub use setup::{Neighbours, Replication, Setup, StorageFence, Wiring};
pub use start::{CLUSTER, FIRST_WITNESS};
pub use storage::SharedDisk;

use std::collections::BTreeMap;
use std::sync::Arc;

use lifesign_core::auth::{KEY_LEN, Key, KeyId, Keyring};
use lifesign_core::engine::{Condition, Engine};
use lifesign_core::frame::MAX_FRAME_LEN;
use lifesign_core::node::BootId;
use lifesign_core::time::Instant;
use lifesign_core::witness::Witness;
use lifesign_node::effect::Note;
use lifesign_node::input::Input;

use crate::fault::Helper;
use crate::random::Random;
use crate::seen::{End, Seen};
use host::{Brain, Hosts};
use observe::Sight;
use queue::{Happening, Parcels, Queue};
use resets::Resets;

/// True time in microseconds; no node can read it.
pub type Micros = u64;

/// The most servers and witnesses of a simulated cluster.
pub const MEMBERS: usize = 5;
const ECHOES: usize = MEMBERS - 1;
/// The number of the dongle, if there is one.
const DONGLE: u8 = 16;
/// The most groups of a simulated cluster.
pub const GROUPS: usize = 4;
/// How many numbers groups can have. While one is renamed, it has two.
const NUMBERS: usize = 2 * GROUPS;
/// The most links of a simulated cluster.
pub const LINKS: usize = 4;

/// The engine of a simulated server.
pub type Server = Engine;
/// A simulated witness. It has room for a new start of a server beside the promise to the last one.
pub type Arbiter = Witness<{ MEMBERS + 1 }, { ECHOES + 1 }, NUMBERS, LINKS>;
/// The settings of a simulated server.
pub type ServerConfig = lifesign_core::config::Config;

/// Servers, witnesses and the network between them.
#[derive(Clone, Debug)]
pub struct World {
    setup: Setup,
    hosts: Hosts,
    /// Every file that was written.
    texts: Vec<Arc<file::Text>>,
    /// Whether one of them differs from those with which the cluster was installed.
    is_edited: bool,
    /// Whether one gives a group another guard, other services or other virtual IPs.
    has_other_groups: bool,
    /// Whether a member's number in frames may be another than that of its machine.
    has_other_members: bool,
    /// Whether a machine may have any name, or be a copy of another.
    has_mixed_names: bool,
    epochs: epochs::Epochs,
    /// Whether nodes may change the configuration on both sides of a split.
    pub has_forks: bool,
    /// What the client of the database knows.
    pub ledger: database::Ledger,
    /// The disk at which the servers are fenced, if they have storage fences.
    pub shared: SharedDisk,
    /// The quorum disk of the files that have one.
    pub disks: quorum_disk::Disks,
    /// How many numbers were given to commands and requests.
    processes: u32,
    queue: Queue,
    parcels: Parcels,
    /// Each with the number of its machine.
    mishaps: Vec<(u8, Mishap)>,
    /// The notes that are on their way, by their numbers.
    notes: BTreeMap<u64, (u64, Note)>,
    /// Where frames are written.
    buffer: Box<[u8; MAX_FRAME_LEN]>,
    now: Micros,
    random: Random,
    /// What the network does to frames.
    pub network: Network,
    /// The serial lines, each direction of its own; a line's two stand side by side.
    pub lines: Vec<SerialLine>,
    /// The reset lines do not follow the dongle, and fence agents fail.
    pub reset_stuck: bool,
    resets: Resets,
    /// Every frame that was ever sent, for an attacker to replay.
    pub recorded: Vec<(u8, u8, u8, Vec<u8>)>,
    /// Whether frames are recorded.
    pub recording: bool,
    overwritten: usize,
    sight: Sight,
    /// How much was done.
    pub counts: Counts,
    /// The longest span in which nobody answered, for each group, since it was last cleared.
    pub outage: Vec<Micros>,
    /// Each action that has begun: its server, its state, and whether the group was held there.
    pub actions: Vec<(u8, lifesign_node::actions::State, bool)>,
    /// The server of each order to end the connections of clients.
    pub disconnections: Vec<u8>,
    /// The starts and stops that broke the order of services on every node.
    pub disorder: Vec<(Micros, lifesign_node::service::Action)>,
    /// Which server has begun a fence agent, and when.
    pub fencings: Vec<(u8, Micros)>,
}

impl World {
    /// Makes a world in which nobody runs yet. Clocks differ at random within the assumed error.
    ///
    /// # Panics
    /// If there is no room for the members, groups or links of the setup, or no file can say it.
    #[must_use]
    pub fn new(setup: Setup, seed: u64) -> Self {
        let mut world = Self::without_files(setup, seed);
        world.install_files();
        world
    }

    fn without_files(setup: Setup, seed: u64) -> Self {
        assert!(
            usize::from(setup.servers() + setup.witnesses) <= MEMBERS,
            "at most {MEMBERS} members"
        );
        assert!(usize::from(setup.groups) <= GROUPS, "at most {GROUPS} groups");
        let links = usize::from(setup.links) + usize::from(setup.wiring.is_some());
        assert!(links <= LINKS, "at most {LINKS} links");
        let mut random = Random::new(seed);
        let groups = usize::from(setup.groups);
        let begun = 1_000_000;
        let mut world = Self {
            hosts: Hosts::new(&setup, &mut random),
            texts: Vec::new(),
            is_edited: false,
            has_other_groups: false,
            has_other_members: false,
            has_mixed_names: false,
            epochs: epochs::Epochs::default(),
            has_forks: setup.fence_delay_ms.is_some(),
            ledger: database::Ledger::new(),
            shared: SharedDisk::default(),
            disks: quorum_disk::Disks::new(seed, setup.tick()),
            processes: 0,
            queue: Queue::default(),
            mishaps: Vec::new(),
            parcels: Parcels::default(),
            notes: BTreeMap::new(),
            buffer: Box::new([0; MAX_FRAME_LEN]),
            now: begun,
            network: Network::whole(),
            recorded: Vec::new(),
            recording: false,
            overwritten: 0,
            lines: SerialLine::all(&setup),
            reset_stuck: false,
            resets: Resets::default(),
            sight: Sight::new(&setup, begun),
            counts: Counts::default(),
            outage: vec![0; groups],
            actions: Vec::new(),
            disconnections: Vec::new(),
            disorder: Vec::new(),
            fencings: Vec::new(),
            random,
            setup,
        };
        if world.setup.data.is_some() {
            world.queue.push(begun, Happening::Tick);
        }
        world.tell_clocks();
        world
    }

    /// Makes a world in which everybody runs and every group is held.
    ///
    /// # Panics
    /// If a group is not held after 200 heartbeats and the time that its guard adds to a promise.
    #[must_use]
    pub fn running(setup: Setup, seed: u64) -> Self {
        let mut world = Self::new(setup, seed);
        for number in world.numbers() {
            world.start(number);
        }
        let Setup { heartbeat_ms, promise_ms, guard, .. } = world.setup;
        let added_ms = if guard == lifesign_core::group::Guard::Stop {
            world.setup.promise_for(promise_ms)
        } else {
            0
        };
        world.run_for((200 * heartbeat_ms + added_ms) * 1000);
        for group in 0..world.setup.groups {
            assert!(world.holder(group).is_some(), "group {group} is not held: {}", world.told());
        }
        world.clear_outage();
        world
    }

    /// Returns the numbers of all hosts, servers first; not those of the other cluster on the wire.
    #[must_use]
    pub fn numbers(&self) -> Vec<u8> {
        self.hosts.iter().map(|host| host.number).filter(|number| Hosts::is_own(*number)).collect()
    }

    /// Returns the servers of the cluster that is watched, with the spare ones.
    fn servers(&self) -> impl Iterator<Item = &host::Host> {
        self.hosts.iter().take(self.setup.servers().into())
    }

    /// Returns those that are in the configuration which was active on them last.
    fn members(&self) -> impl Iterator<Item = &host::Host> {
        let is_listed = |host: &&host::Host| {
            host.files.iter().any(|files| files.active.file.servers.contains(&host.name))
        };
        self.servers().filter(is_listed)
    }

    /// Kills all processes of lifesign on `number`. Its kernel answers on until the lease ends, and
    /// its services run on.
    pub fn kill(&mut self, number: u8) {
        self.note(format!("{number} is killed"));
        self.end(number, End::Killed);
        self.follow_reset_line();
    }

    /// Kills the whole machine: nothing answers any more.
    pub fn crash(&mut self, number: u8) {
        self.note(format!("{number} crashes"));
        self.end(number, End::Crashed);
        self.follow_reset_line();
    }

    /// Ends all processes of lifesign on `number` with their commands, and unless they are killed,
    /// the machine too.
    fn end(&mut self, number: u8, how: End) {
        let Some(place) = self.hosts.find(number) else { return };
        for helper in [Helper::Executor, Helper::Supervisor, Helper::Feeder] {
            self.end_helper(place, helper);
        }
        let host = self.hosts.at(place);
        host.tasks
            .retain(|task| how == End::Killed && matches!(task.what, machine::What::Delegated(_)));
        if how != End::Killed {
            host.life += 1;
            host.standstill = None;
            host.paused_until = 0;
            self.take_down(place);
        }
        self.end_daemon(number, how);
    }

    /// Ends the process on `number` that decides.
    fn end_daemon(&mut self, number: u8, how: End) {
        let Some(place) = self.hosts.find(number) else { return };
        self.give_up_request(place);
        let host = self.hosts.at(place);
        let ran = host.brain.take().is_some_and(|brain| !matches!(brain, Brain::Starting(_)));
        for arrival in std::mem::take(&mut host.inbox) {
            self.parcels.release(arrival.parcel);
        }
        (host.dies, host.stall, host.told_stamp) = (None, None, None);
        host.sites.iter_mut().for_each(|site| site.role = host::Site::default().role);
        host.promised.fill(None);
        host.conditions.fill(Condition::Unmet);
        host.wake_machine(self.now);
        if ran && Hosts::is_own(number) {
            self.see(Seen::Ended { host: number, how });
        }
    }

    /// Stops the process on `number` from running for `span` microseconds; its kernel goes on.
    pub fn pause(&mut self, number: u8, span: Micros) {
        self.by_hand();
        self.note(format!("{number} is paused for {span} us"));
        let until = self.now + span;
        if let Some(host) = self.hosts.get_mut(number) {
            host.paused_until = host.paused_until.max(until);
        }
    }

    /// Returns whether the process on `number` runs.
    #[must_use]
    pub fn is_running(&self, number: u8) -> bool {
        self.hosts.get(number).is_some_and(|host| host.brain.is_some())
    }

    /// Returns the server's engine, if it runs.
    #[must_use]
    pub fn engine(&self, number: u8) -> Option<&Server> {
        self.daemon(number).map(|node| &**node.engine())
    }

    /// Returns what decides on the server, if it runs.
    #[must_use]
    pub fn daemon(&self, number: u8) -> Option<&Daemon> {
        match self.hosts.get(number)?.brain.as_ref()? {
            Brain::Server(process) => Some(&process.node),
            Brain::Starting(_) | Brain::Witness(_) | Brain::Dongle(_) => None,
        }
    }

    /// Returns the witness, if it runs and is a server; a dongle shows nothing but its lines.
    #[must_use]
    pub fn witness(&self, number: u8) -> Option<&Arbiter> {
        match self.hosts.get(number)?.brain.as_ref()? {
            Brain::Witness(server) => Some(&server.witness),
            Brain::Server(_) | Brain::Starting(_) | Brain::Dongle(_) => None,
        }
    }

    /// Returns the present start of the process on `number`.
    fn boot_of(&self, number: u8) -> Option<BootId> {
        let engine = self.engine(number).map(|engine| engine.member().sequence.boot());
        engine.or_else(|| self.witness(number).map(|it| it.member().sequence.boot()))
    }

    /// Calls the engine on `number` past its node, at its own present moment.
    pub fn order(&mut self, number: u8, order: impl FnOnce(&mut Server, Instant)) {
        self.command(number, |node, now| order(node.engine_mut().get_mut(), now));
    }

    /// Gives the node on `number` a command, at its own present moment.
    pub fn command(&mut self, number: u8, command: impl FnOnce(&mut Daemon, Instant)) {
        let now = self.now;
        self.by_hand();
        if let Some(host) = self.hosts.get_mut(number) {
            let local = host.local(now);
            if let Some(Brain::Server(process)) = &mut host.brain {
                command(&mut process.node, local);
                process.replies.push(Input::Other);
                host.wake = now;
            }
        }
    }

    /// Gives the daemon on `number` something to read.
    fn tell_daemon(&mut self, number: u8, input: Input) {
        if let Some(host) = self.hosts.get_mut(number)
            && let Some(Brain::Server(process)) = &mut host.brain
        {
            process.replies.push(input);
            host.wake = self.now;
        }
    }

    /// Returns the true time, in microseconds.
    #[must_use]
    pub const fn now(&self) -> Micros {
        self.now
    }

    /// Lets `span` microseconds pass.
    pub fn run_for(&mut self, span: Micros) {
        let end = self.now + span;
        self.look_at_network();
        loop {
            let own = self.hosts.iter().map(host::Host::next);
            let next = own.chain(self.queue.next()).min().unwrap_or(Micros::MAX);
            if next > end {
                break;
            }
            self.now = self.now.max(next);
            self.sight.moment = self.now;
            if !self.sight.whole {
                self.look_at_network();
            }
            while let Some(happening) = self.queue.pop(self.now) {
                self.happen(happening);
            }
            self.run_kernels();
            for place in 0..self.hosts.len() {
                if self.hosts.at(place).due <= self.now {
                    self.run_machine(place);
                }
                if self.hosts.at(place).is_due(self.now) {
                    self.run_process(place);
                }
            }
        }
        self.now = end;
        self.count_outages();
        self.look_at_network();
    }

    fn happen(&mut self, happening: Happening) {
        match happening {
            Happening::Frame { to, from, link, parcel } => self.take_in(to, from, link, parcel),
            Happening::Tick => self.run_databases(),
            Happening::QuorumDisk { node } => self.serve_quorum_disk(node.into()),
            Happening::Note { to, number } => self.take_in_note(to, number),
            Happening::Saved { node, life, token } => self.saved(node, life, token),
            Happening::Save { node, boot, token } => self.save_again(node, boot, token),
            Happening::Bytes { line, parcel } => self.arrive(line, parcel),
            Happening::Boot { node } => self.boot(node),
        }
    }
}

/// Returns the keys that everybody has.
///
/// # Panics
/// Never: there is one key, and it signs.
#[must_use]
pub fn keyring() -> Keyring {
    Keyring::new(&[(KeyId(0), Key::new([9; KEY_LEN]))], KeyId(0)).expect("one key that signs")
}
