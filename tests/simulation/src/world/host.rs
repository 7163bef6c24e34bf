//! A machine: a process with its clock, its ports and its disk, and what its kernel has up.

use std::collections::BTreeMap;
use std::sync::Arc;

use lifesign_core::admin::Stamp;
use lifesign_core::change::{Digest, Record};
use lifesign_core::engine::Condition;
use lifesign_core::floor::{GroupName, Mark};
use lifesign_core::group::{GroupId, MAX_GROUPS, Reason, Role, Token};
use lifesign_core::promise::Promise;
use lifesign_core::time::{Duration, Instant};
use lifesign_host::config::Config;
use lifesign_host::state::active_config::Memory;
use lifesign_host::state::started::{Instances, Started};
use lifesign_node::stamp::Stamp as DataStamp;

use super::Micros;
use super::clock::Clock;
use super::database::Database;
use super::disk::Write;
use super::dongle::{Dongle, Store};
use super::epochs::Configuration;
use super::executor::{Executor, Reply};
use super::feeder::Feeder;
use super::file::Text;
use super::machine::Task;
use super::network::{Arrival, Reach};
use super::programs::{PROGRAMS, Program, ProgramId};
use super::quirks::Quirks;
use super::quorum_disk::Port;
use super::server::Process;
use super::setup::Setup;
use super::start::Starting;
use super::supervisor::Supervisor;
use super::witness::WitnessServer;
use super::word::Word;
use crate::fault::{Helper, Keys, Manner, Step};
use crate::random::Random;

/// What decides on a host.
#[derive(Clone, Debug)]
pub(super) enum Brain {
    /// A server that asks and stops its services, before its first frame.
    Starting(Box<Starting>),
    Server(Box<Process>),
    Witness(Box<WitnessServer>),
    Dongle(Box<Dongle>),
}

/// What a machine has of one group, and of the virtual IP with the same number.
#[derive(Clone, Copy, Debug)]
pub(super) struct Site {
    /// Until when its kernel answers for the addresses, by its own clock.
    pub(super) lease: Option<Instant>,
    pub(super) refuses_addresses: bool,
    /// Under which token it took them last.
    pub(super) token: Token,
    /// For which group it answers.
    pub(super) leased_for: Option<GroupId>,
    pub(super) manner: Manner,
    /// How advanced the replica is.
    pub(super) score: u64,
    /// Whether what the health check asks for works.
    pub(super) is_ready: bool,
    /// Whether it has the interfaces of the group.
    pub(super) is_equipped: bool,
    /// For how long in turns it works and does not, if it flaps.
    pub(super) flaps: Option<Micros>,
    /// The role that was told last.
    pub(super) role: (Role, Reason),
}

impl Default for Site {
    fn default() -> Self {
        Self {
            lease: None,
            refuses_addresses: false,
            token: Token(0),
            leased_for: None,
            manner: Manner::Honest,
            score: 0,
            is_ready: true,
            is_equipped: true,
            flaps: None,
            role: (Role::Idle, Reason::Start),
        }
    }
}

impl Site {
    /// Returns whether what the health check asks for works at a moment.
    pub(super) fn is_well(&self, now: Micros) -> bool {
        self.is_ready && self.flaps.is_none_or(|span| (now / span.max(1)).is_multiple_of(2))
    }
}

/// What one group has up on one server: addresses for which its kernel answers, or services that
/// have to be stopped.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Answering {
    /// Until when by the server's clock.
    pub(super) until: Option<Instant>,
    /// The first true moment that is no longer within it, so that looking needs no arithmetic.
    pub(super) ends: Micros,
    /// Under which token it was started.
    pub(super) token: Token,
}

/// A machine that stands still.
#[derive(Clone, Copy, Debug)]
pub(super) struct Standstill {
    pub(super) since: Micros,
    pub(super) until: Micros,
    /// Its clocks stand still too.
    pub(super) stops_clocks: bool,
}

/// The disk with the state of a member.
#[derive(Clone, Debug, Default)]
pub struct Disk {
    /// The floors of a server or a witness server.
    pub floors: Vec<(GroupName, Mark)>,
    /// The stamps of its replicas.
    pub stamps: Vec<(GroupName, DataStamp)>,
    /// Whether it has replaced one that was lost.
    pub(super) is_lost: bool,
    /// Whether an earlier release has written it.
    pub(super) is_upgraded: bool,
    pub(super) reserved: Token,
    /// The longest promise that may have been made.
    pub(super) promise: Duration,
    pub(super) decree: Option<Word>,
    /// What a witness has agreed to.
    pub(super) agreed: Option<Record>,
    /// What stands there is damaged.
    pub(super) torn: bool,
    /// Nothing can be written before this moment.
    pub(super) fails_until: Micros,
    /// How long writing takes.
    pub(super) takes: Micros,
}

/// The configuration of a server.
#[derive(Clone, Debug)]
pub(super) struct Files {
    /// The file on its disk.
    pub(super) own: Arc<Text>,
    /// What its daemons have saved of the agreed configurations.
    pub(super) memory: Memory,
    /// The file that was active last, and its number among them.
    pub(super) active: Arc<Text>,
    pub(super) epoch: u32,
    /// Whether it has ever gone from one of them to a later one than the next.
    pub(super) has_skipped: bool,
}

impl Files {
    /// Returns those of a server that is installed with this file.
    pub(super) fn new(own: Arc<Text>) -> Self {
        Self { active: Arc::clone(&own), own, memory: Memory::Empty, epoch: 0, has_skipped: false }
    }
}

/// What a host is told at each start, where that differs from the setup.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Settings {
    pub(super) digest: u32,
    pub(super) promise_ms: u64,
    pub(super) keys: Keys,
}

impl Settings {
    pub(super) const fn new(setup: &Setup) -> Self {
        Self { digest: 1, promise_ms: setup.promise_ms, keys: Keys::Old }
    }
}

#[derive(Clone, Debug)]
pub(super) struct Host {
    pub(super) number: u8,
    /// Whose name it has. That of a copy or a spare witness is not its own number.
    pub(super) name: u8,
    pub(super) quirks: Quirks,
    /// Nothing starts its process before this moment.
    pub(super) off_until: Micros,
    /// Whether its daemon is started again once it has left.
    pub(super) returns: bool,
    /// With whom its links exchange frames, where that is not everybody.
    pub(super) reach: Option<Reach>,
    pub(super) database: Database,
    /// Its request of the quorum disk.
    pub(super) port: Port,
    /// What its executor is writing, in order.
    pub(super) writes: Vec<Write>,
    /// What its daemons have proposed or fetched.
    pub(super) offered: BTreeMap<Digest, Configuration>,
    pub(super) clock: Clock,
    /// The watchdog's.
    pub(super) watchdog: Clock,
    pub(super) brain: Option<Brain>,
    /// How often the machine has died.
    pub(super) life: u32,
    /// The ids of all starts of its process.
    pub(super) boots: Vec<u64>,
    pub(super) paused_until: Micros,
    pub(super) standstill: Option<Standstill>,
    pub(super) inbox: Vec<Arrival>,
    /// What waits at each serial port to be read.
    pub(super) received: Vec<Vec<u8>>,
    pub(super) leases: Vec<Answering>,
    /// When the watchdog ends the machine.
    pub(super) bite: Micros,
    /// When that is at the latest by the machine's own clock, if it is not fed without end.
    pub(super) fed: Option<Instant>,
    pub(super) sites: Vec<Site>,
    /// The number that its daemon has for each group, if it has the group.
    pub(super) ids: Vec<Option<GroupId>>,
    pub(super) files: Option<Files>,
    pub(super) programs: [Program; PROGRAMS],
    /// The services that its daemons have recorded as started in this boot.
    pub(super) record: Vec<Started>,
    /// Those with `everywhere`.
    pub(super) instances: Instances,
    pub(super) tasks: Vec<Task>,
    pub(super) executor: Option<Executor>,
    pub(super) supervisor: Option<Supervisor>,
    pub(super) feeder: Option<Feeder>,
    /// Until when each of these three does not run.
    pub(super) stalled: [Micros; 3],
    /// What the daemon and the supervisor have yet to read from them.
    pub(super) replies: [Vec<Reply>; 2],
    /// When anything beside the daemon next goes on.
    pub(super) due: Micros,
    /// After how many more effects the process stalls, and for how long.
    pub(super) stall: Option<(u16, Micros)>,
    /// The start and the number of the last frame that was told.
    pub(super) sent: (u64, u64),
    /// The admin state that was told last.
    pub(super) told_stamp: Option<Stamp>,
    /// How the process was seen to see the other members last, by their numbers.
    pub(super) conditions: Vec<Condition>,
    /// The promises that were seen last.
    pub(super) promised: Vec<Option<Promise>>,
    /// The same, also those that a later start has forgotten.
    pub(super) given: Vec<Option<Promise>>,
    pub(super) disk: Disk,
    pub(super) settings: Settings,
    /// What is kept if this is a dongle.
    pub(super) store: Store,
    /// After which step of its next wake-up the machine dies, and how long after that it boots.
    pub(super) dies: Option<(Step, Option<Micros>)>,
    /// When the process next wants to run, in true time.
    pub(super) wake: Micros,
}

impl Host {
    pub(super) fn new(setup: &Setup, number: u8, random: &mut Random) -> Self {
        let is_witness = (16..32).contains(&number);
        let error = i64::from(if is_witness { setup.witness_error } else { setup.clock_error });
        let errors = [-error, 0, error];
        let own = random.pick(&errors);
        let groups = usize::from(setup.groups);
        Self {
            number,
            name: if (16 + setup.witnesses..32).contains(&number) { 16 } else { number },
            quirks: Quirks::default(),
            off_until: 0,
            returns: false,
            reach: None,
            database: Database::default(),
            port: Port::Idle,
            writes: Vec::new(),
            offered: BTreeMap::new(),
            clock: Clock::new(1_000_000_000 + random.below(1 << 40), own),
            watchdog: Clock::new(0, random.pick(&errors)),
            brain: None,
            life: 0,
            boots: Vec::new(),
            paused_until: 0,
            standstill: None,
            inbox: Vec::new(),
            received: vec![Vec::new(); setup.ports(number)],
            leases: vec![Answering::default(); groups],
            bite: Micros::MAX,
            fed: None,
            sites: vec![Site::default(); groups],
            ids: GroupId::all().take(groups).map(Some).collect(),
            files: None,
            programs: Default::default(),
            record: vec![Started::default(); MAX_GROUPS],
            instances: Instances::new(),
            tasks: Vec::new(),
            executor: None,
            supervisor: None,
            feeder: None,
            stalled: [0; 3],
            replies: Default::default(),
            due: Micros::MAX,
            stall: None,
            sent: (0, 0),
            told_stamp: None,
            conditions: vec![Condition::Unmet; 32],
            promised: vec![None; groups],
            given: vec![None; groups],
            disk: Disk::default(),
            settings: Settings::new(setup),
            store: None,
            dies: None,
            wake: 0,
        }
    }

    /// Returns when something happens here by itself: its process runs, it goes on after a
    /// standstill, its watchdog bites.
    pub(super) fn next(&self) -> Micros {
        if let Some(standstill) = self.standstill {
            return standstill.until.min(self.bite);
        }
        let process =
            if self.is_listening() { self.wake.max(self.paused_until) } else { Micros::MAX };
        process.min(self.bite).min(self.due)
    }

    pub(super) fn wake_machine(&mut self, at: Micros) {
        self.due = self.due.min(at);
    }

    /// Returns whether a helper does not run at `now`, and has it woken when it does again.
    pub(super) fn is_stalled(&mut self, helper: Helper, now: Micros) -> bool {
        let until = self.stalled[helper as usize];
        if now < until {
            self.wake_machine(until);
        }
        now < until
    }

    pub(super) const fn process(&self) -> Option<&Process> {
        if let Some(Brain::Server(process)) = &self.brain { Some(process) } else { None }
    }

    /// Returns whether the process that decides has begun and not ended.
    pub(super) fn has_daemon(&self) -> bool {
        self.brain.is_some() && self.process().is_none_or(|process| !process.has_ended)
    }

    /// Returns whether a daemon has lost one of its other processes.
    pub(super) fn lacks_helper(&self) -> bool {
        let lacks_feeder =
            self.process().is_some_and(|process| process.had_feeder) && self.feeder.is_none();
        self.files.is_some()
            && (self.executor.is_none() || self.supervisor.is_none() || lacks_feeder)
    }

    pub(super) fn is_stopping_something(&self) -> bool {
        self.executor.as_ref().is_some_and(Executor::is_stopping_something)
    }

    /// Returns whether a program or its successor runs.
    pub(super) const fn works(&self, id: ProgramId) -> bool {
        self.programs[id.index()].runs || self.programs[id.successor().index()].runs
    }

    /// Returns what the machine has of the group that its daemon knows by this number.
    pub(super) fn site_of(&mut self, id: GroupId) -> Option<&mut Site> {
        self.sites.get_mut(self.ids.iter().position(|other| *other == Some(id))?)
    }

    /// Notes which file is `active`, and which numbers its groups have in the daemon's `settings`.
    pub(super) fn activate(&mut self, active: Arc<Text>, epoch: u32, settings: &Config) {
        for (group, id) in (0..).zip(&mut self.ids) {
            *id = settings.group(&active.file.group_name(group));
        }
        if let Some(files) = &mut self.files {
            files.has_skipped |= epoch > files.epoch + 1;
            (files.active, files.epoch) = (active, epoch);
        }
    }

    /// Returns what it has saved of the agreed configurations.
    pub(super) fn record(&self) -> Option<Record> {
        match self.files.as_ref().map(|files| &files.memory) {
            Some(Memory::Agreed(agreed)) => Some(agreed.record),
            Some(Memory::Empty | Memory::Unagreed) => None,
            None => self.disk.agreed,
        }
    }

    /// Returns whether its kernel answers for a virtual IP.
    pub(super) fn answers(&self, address: u8, now: Micros) -> bool {
        let lease = self.sites[usize::from(address)].lease;
        self.standstill.is_none() && lease.is_some_and(|end| self.local(now) < end)
    }

    /// Returns whether a process reads frames here.
    pub(super) const fn is_listening(&self) -> bool {
        !matches!(self.brain, None | Some(Brain::Starting(_)))
    }

    /// Returns whether something waits on a link.
    pub(super) fn has_unread(&self) -> bool {
        !self.inbox.is_empty() || self.received.iter().any(|bytes| !bytes.is_empty())
    }

    /// Counts an effect, and returns whether the process stalls after it.
    pub(super) fn stalls(&mut self, now: Micros) -> bool {
        let Some((effects, span)) = self.stall else { return false };
        self.stall = effects.checked_sub(1).map(|left| (left, span));
        if effects == 0 {
            self.paused_until = self.paused_until.max(now + span);
        }
        effects == 0
    }

    /// Returns whether its process runs at `now`.
    pub(super) fn is_due(&self, now: Micros) -> bool {
        self.is_listening()
            && self.standstill.is_none()
            && self.paused_until <= now
            && self.wake <= now
    }

    /// Returns until when its process does not run, if it does not.
    pub(super) fn held_until(&self, now: Micros) -> Option<Micros> {
        // Its clock is set right only when it goes on.
        let still = self.standstill.map_or(0, |standstill| standstill.until.max(now + 1));
        Some(still.max(self.paused_until)).filter(|until| *until > now)
    }

    /// Returns what its clock shows at `now`, also while it stands still.
    pub(super) fn local(&self, now: Micros) -> Instant {
        let stopped = self.standstill.filter(|standstill| standstill.stops_clocks);
        self.clock.read(stopped.map_or(now, |standstill| standstill.since))
    }
}

/// All machines, in the order of their numbers: servers from 0, witnesses from 16, and the servers
/// of the other cluster on the wire from 32.
#[derive(Clone, Debug)]
pub(super) struct Hosts {
    list: Vec<Host>,
    servers: usize,
    witnesses: usize,
}

impl Hosts {
    pub(super) fn new(setup: &Setup, random: &mut Random) -> Self {
        let neighbours = if setup.neighbours.is_some() { 32..34 } else { 32..32 };
        let numbers = (0..setup.servers()).chain(16..setup.last_witness() + 1).chain(neighbours);
        Self {
            list: numbers.map(|number| Host::new(setup, number, random)).collect(),
            servers: setup.servers().into(),
            witnesses: (setup.witnesses + setup.spare_witnesses).into(),
        }
    }

    fn place(&self, number: u8) -> Option<usize> {
        let (kind, at) = (number / 16, usize::from(number % 16));
        match kind {
            0 => (at < self.servers).then_some(at),
            1 => (at < self.witnesses).then_some(self.servers + at),
            _ => Some(self.servers + self.witnesses + usize::from(number) - 32),
        }
    }

    pub(super) fn find(&self, number: u8) -> Option<usize> {
        self.place(number).filter(|place| *place < self.list.len())
    }

    pub(super) fn get(&self, number: u8) -> Option<&Host> {
        self.list.get(self.place(number)?)
    }

    pub(super) fn get_mut(&mut self, number: u8) -> Option<&mut Host> {
        let place = self.place(number)?;
        self.list.get_mut(place)
    }

    pub(super) fn at(&mut self, place: usize) -> &mut Host {
        &mut self.list[place]
    }

    pub(super) fn len(&self) -> usize {
        self.list.len()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Host> {
        self.list.iter()
    }

    /// Returns whether `number` is a server or a witness of the cluster that is watched.
    pub(super) const fn is_own(number: u8) -> bool {
        number < 32
    }
}
