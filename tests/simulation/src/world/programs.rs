//! The programs of a machine, and what its commands do to them. A program is known by the words of
//! its commands alone: it outlives lifesign, and no file says whether it runs.

use std::fmt;

use lifesign_core::node::BootId;
use lifesign_host::process::executor::message::Run;
use lifesign_node::effect::Job;
use lifesign_node::input::Outcome;
use lifesign_node::service::Action;

use super::database::About;
use super::file::server_named;
use super::host::{Files, Hosts};
use super::queue::Happening;
use super::storage::Registration;
use super::{GROUPS, Micros, Mishap, World};
use crate::fault::Manner;
use crate::seen::{End, Seen};

/// What a program is to the group with which it is installed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Slot {
    /// It runs on every node, before the second.
    First,
    Second,
    Main,
    /// A change may add it.
    Extra,
}

const SLOTS: [Slot; 4] = [Slot::First, Slot::Second, Slot::Main, Slot::Extra];
pub(super) const WORKLOADS: u8 = 16;
/// How many programs a machine has: each workload has one, and its successor.
pub(super) const PROGRAMS: usize = 2 * WORKLOADS as usize;

const _: () = assert!(WORKLOADS as usize == GROUPS * SLOTS.len());

/// One of the programs of a machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ProgramId(u8);

impl ProgramId {
    /// The one that has data, if any has.
    pub(super) const DATABASE: Self = Self::main(0);

    pub(super) const fn main(group: u8) -> Self {
        Self::new(group, Slot::Main)
    }

    pub(super) const fn new(group: u8, slot: Slot) -> Self {
        Self(group * 4 + slot as u8)
    }

    fn all() -> impl Iterator<Item = Self> {
        (0..2 * WORKLOADS).map(Self)
    }

    /// Returns the number of the work that it does. Its successor does the same, on the same data.
    pub(super) const fn workload(self) -> u8 {
        self.0 % WORKLOADS
    }

    pub(super) const fn successor(self) -> Self {
        Self(self.0 ^ WORKLOADS)
    }

    pub(super) const fn group(self) -> u8 {
        self.workload() / 4
    }

    pub(super) const fn slot(self) -> Slot {
        SLOTS[self.0 as usize % 4]
    }

    pub(super) const fn index(self) -> usize {
        self.0 as usize
    }
}

impl fmt::Display for ProgramId {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "p{}", self.0)
    }
}

/// A program on one machine.
#[derive(Clone, Copy, Debug, Default)]
pub struct Program {
    /// Whether it does its work. A replica does while it is promoted.
    pub runs: bool,
    /// Whether it has started and was not stopped. It may have died since.
    pub is_started: bool,
    /// How often it was told to start.
    pub starts: u32,
    /// The command that fails, and how.
    pub failure: Option<(Action, Outcome)>,
    /// What its monitor says, if not the truth.
    pub(super) appearance: Option<Appearance>,
    pub(super) has_replica: bool,
    /// The number of its mount of the shared disk.
    pub(super) mount: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Appearance {
    Runs,
    Down,
    /// It works on, and does not answer.
    Unwell,
    /// An operator has started it on other data.
    ByHand,
}

/// What a command does when it ends by itself.
#[derive(Clone, Copy, Debug)]
pub(super) enum Deed {
    /// Nothing but to exit with this status.
    Exit(i32),
    Service(ProgramId, Verb),
    Database(Verb, About),
    /// It reboots a server or switches it off. A start of that is meant.
    Fence {
        target: u8,
        start: Option<BootId>,
        reboots: bool,
    },
    /// It asks whether a server is on.
    Ask(u8),
    SwitchOn(u8),
    /// It has its effect at the shared disk, and ends later.
    Register(Registration),
}

const FAIL: Deed = Deed::Exit(FAILED);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Verb {
    /// Also a promotion.
    Start,
    Stop,
    Monitor,
    Demote,
    /// The monitor of a replica.
    Role,
    /// The start of a replica.
    Launch,
    Follow,
    Score,
    Copy,
    WaitFor,
    CaughtUp,
    Checkpoint,
    Discard,
}

/// How a command has ended by itself.
#[derive(Clone, Debug)]
pub(super) struct Exit {
    pub(super) status: i32,
    pub(super) output: String,
}

impl Exit {
    pub(super) const fn of(is_good: bool) -> Self {
        Self { status: if is_good { 0 } else { FAILED }, output: String::new() }
    }
}

/// The exit statuses of OCF, which plain commands have too.
pub(super) const FAILED: i32 = 1;
const NOT_CONFIGURED: i32 = 6;
pub(super) const NOT_RUNNING: i32 = 7;
const PROMOTED: i32 = 8;
/// That by which a fence agent says that a node is off.
pub(super) const OFF: i32 = 2;

/// What a command that uses its whole timeout leaves for the question after it.
const SPARE: Micros = 500;

impl Verb {
    const fn action(self) -> Action {
        match self {
            Self::Start | Self::Launch | Self::Follow => Action::Start,
            Self::Stop | Self::Demote => Action::Stop,
            _ => Action::Monitor,
        }
    }
}

/// Returns which program the words of a command are about, and what they tell it.
pub(super) fn read(words: &[String]) -> Option<(ProgramId, Verb)> {
    let (path, verb) = match words {
        [path, verb] => (path, verb.as_str()),
        // The built-in agent has the words of the keys of a promotable service.
        [_, _, _, verb, config, ..] => match verb.as_str() {
            "start" => (config, "launch"),
            "monitor" => (config, "role"),
            verb => (config, verb),
        },
        _ => return None,
    };
    let verb = match verb {
        "start" | "promote" => Verb::Start,
        "stop" | "end" => Verb::Stop,
        "monitor" => Verb::Monitor,
        "demote" => Verb::Demote,
        "role" => Verb::Role,
        "launch" => Verb::Launch,
        "follow" => Verb::Follow,
        "score" => Verb::Score,
        "copy" => Verb::Copy,
        "wait_for" => Verb::WaitFor,
        "caught_up" => Verb::CaughtUp,
        "checkpoint" => Verb::Checkpoint,
        "discard" => Verb::Discard,
        _ => return None,
    };
    Some((ProgramId(path.rsplit_once("/p")?.1.parse().ok()?), verb))
}

impl World {
    /// Begins a command, and returns how long it takes and what it does then. Only the start that a
    /// fence means is taken from its `job`.
    pub(super) fn begin_command(
        &mut self,
        place: usize,
        run: &Run,
        job: Option<Job>,
    ) -> (Micros, Deed) {
        let words = &run.command.arguments;
        match read(words) {
            Some((program, verb)) if self.is_database(program) => {
                self.begin_for_database(place, verb, run)
            }
            Some((program, verb)) => self.begin_agent(place, program, verb, run.command.limit_us),
            None if words[0].contains("/fence_") => {
                let start = if let Some(Job::Fence(_, _, start, _)) = job { start } else { None };
                self.begin_fence(place, run, start)
            }
            // An action fails: that must change nothing.
            None if words[0] == "/action" => (self.setup.action_us.unwrap_or(0), FAIL),
            None => panic!("no program on the machine for {run:?}"),
        }
    }

    fn begin_for_database(&mut self, place: usize, verb: Verb, run: &Run) -> (Micros, Deed) {
        if self.hosts.at(place).database.is_hung {
            return (self.setup.start_us, FAIL);
        }
        // The agent ends a promotion by itself that does not advance.
        let own_limit = if verb == Verb::Start { self.setup.command_limit() } else { Micros::MAX };
        let limit = run.command.limit_us.min(own_limit);
        let (span, deed) = self.begin_agent(place, ProgramId::DATABASE, verb, limit);
        let span = match verb {
            Verb::Checkpoint => 30 * self.setup.tick(),
            Verb::CaughtUp => 5 * self.setup.tick(),
            Verb::Score => span + self.hosts.at(place).database.score_time * self.setup.tick(),
            _ => span,
        };
        match deed {
            Deed::Service(..) if span <= own_limit => {
                (span, Deed::Database(verb, self.about(place, run)))
            }
            _ => (span.min(own_limit), FAIL),
        }
    }

    fn begin_fence(&mut self, place: usize, run: &Run, start: Option<BootId>) -> (Micros, Deed) {
        let told = String::from_utf8_lossy(&run.command.input);
        let value = |key: &str| told.lines().find_map(|line| line.strip_prefix(key));
        let target = value("nodename=").and_then(server_named).expect("a fence for a known node");
        let (action, host) = (value("action=").unwrap_or_default(), self.hosts.at(place));
        if run.command.arguments[0].ends_with("fence_scsi") {
            let registration = match action {
                "on" => Registration::Add,
                "off" => Registration::Remove(target),
                _ => Registration::Ask(target),
            };
            return (host.quirks.storage_delay * self.setup.tick(), Deed::Register(registration));
        }
        let deed = match action {
            "on" => Deed::SwitchOn(target),
            // It shares the timeout with the switching, which is what takes long.
            "status" => return (self.setup.start_us, Deed::Ask(target)),
            _ => {
                self.fencings.push((host.number, self.now));
                Deed::Fence { target, start, reboots: action == "reboot" }
            }
        };
        (self.setup.fence_us.unwrap_or(self.setup.start_us), deed)
    }

    fn begin_agent(
        &mut self,
        place: usize,
        id: ProgramId,
        verb: Verb,
        limit_us: u64,
    ) -> (Micros, Deed) {
        let (action, usual) = (verb.action(), self.setup.start_us);
        if !action.is_change() {
            return (0, Deed::Service(id, verb));
        }
        self.check_order(place, id, verb);
        let host = self.hosts.at(place);
        let (number, limit) = (host.number, host.clock.lasts(limit_us));
        let program = &mut host.programs[id.index()];
        program.starts += u32::from(verb == Verb::Start);
        let is_stuck = host.quirks.stuck >> id.group() & 1 == 1 && program.runs;
        let is_told_to_fail = program.failure.is_some_and(|(failing, _)| failing == action)
            || (is_stuck && action == Action::Stop);
        let least_stop = host.quirks.stop * self.setup.tick();
        let is_everywhere = matches!(id.slot(), Slot::First | Slot::Second);
        let manner =
            if is_everywhere { Manner::Honest } else { host.sites[usize::from(id.group())].manner };
        let lacks_program = !is_everywhere && self.has(number, Mishap::Program(id.group()));
        let span = match (manner, action) {
            (Manner::FailStart, Action::Start) | (Manner::FailStop, Action::Stop) => {
                return (usual, FAIL);
            }
            (_, Action::Start) if lacks_program => return (usual, FAIL),
            _ if is_told_to_fail => return (usual, FAIL),
            (Manner::Hang, _) => Micros::MAX,
            (Manner::Slow(span), _) => span,
            (Manner::Late, _) if verb != Verb::Follow => limit.saturating_sub(SPARE),
            (_, Action::Stop) => usual.max(least_stop),
            _ => usual,
        };
        if verb == Verb::Start
            && self.setup.delegates_starts
            && !is_everywhere
            && !self.is_database(id)
        {
            self.delegate(place, id, span.min(limit.saturating_sub(SPARE)));
        } else if verb == Verb::Start && !is_everywhere && !self.come_up(place, id) {
            return (usual, FAIL);
        }
        (span, Deed::Service(id, verb))
    }

    /// Notes in `disorder` if a command comes too early for the services on every node.
    fn check_order(&mut self, place: usize, id: ProgramId, verb: Verb) {
        let programs = &self.hosts.at(place).programs;
        let [first, second, main, _] =
            SLOTS.map(|slot| programs[ProgramId::new(id.group(), slot).index()]);
        let is_early = match (verb, id.slot()) {
            (Verb::Start, Slot::Second) => !first.is_started,
            (Verb::Start, Slot::Main) => !(first.is_started && second.is_started),
            (Verb::Stop, Slot::First) => main.runs || second.runs,
            (Verb::Stop, Slot::Second) => main.runs,
            _ => false,
        };
        if is_early && self.setup.has_everywhere {
            self.disorder.push((self.now, verb.action()));
        }
    }

    /// Lets a program do its work, as it may from the first moment of its start. Returns whether it
    /// can.
    pub(super) fn come_up(&mut self, place: usize, id: ProgramId) -> bool {
        let is_up = self.hosts.at(place).programs[id.index()].runs;
        if !(is_up || self.mount(place, id)) || (self.is_database(id) && !self.promote(place)) {
            return false;
        }
        let host = self.hosts.at(place);
        let pretends = host.sites[usize::from(id.group())].manner == Manner::LieStarted;
        let program = &mut host.programs[id.index()];
        (program.is_started, program.appearance) = (true, pretends.then_some(Appearance::Runs));
        self.set_running(place, id, !pretends);
        self.judge_mounts();
        true
    }

    /// Carries out what a command does at its end.
    pub(super) fn end_command(&mut self, place: usize, deed: Deed) -> Exit {
        let status = match deed {
            Deed::Exit(status) => status,
            Deed::Register(registration) => self.register(place, registration),
            Deed::Database(verb, about) => match self.end_query(place, verb, about) {
                Some(exit) => return exit,
                None => self.end_agent(place, ProgramId::DATABASE, verb),
            },
            Deed::Service(id, Verb::Score) => {
                let score = self.hosts.at(place).sites[usize::from(id.group())].score;
                return Exit { status: 0, output: score.to_string() };
            }
            Deed::Service(id, verb) => self.end_agent(place, id, verb),
            Deed::Fence { .. } | Deed::Ask(_) | Deed::SwitchOn(_) => self.end_fence(place, deed),
        };
        Exit { status, output: String::new() }
    }

    fn end_agent(&mut self, place: usize, id: ProgramId, verb: Verb) -> i32 {
        let number = self.hosts.at(place).number;
        let aborts = id.slot() == Slot::Main && self.has(number, Mishap::Abort(id.group()));
        let host = self.hosts.at(place);
        let lies = host.sites[usize::from(id.group())].manner == Manner::LieStopped;
        let program = &mut host.programs[id.index()];
        let truth = if program.runs { Appearance::Runs } else { Appearance::Down };
        match (verb, program.appearance.unwrap_or(truth)) {
            (Verb::Monitor, _)
                if program.failure == Some((Action::Monitor, Outcome::HardError))
                    && program.runs =>
            {
                return NOT_CONFIGURED;
            }
            (Verb::Monitor | Verb::Role, Appearance::Unwell) => return FAILED,
            (Verb::Role, Appearance::Runs) => return PROMOTED,
            (Verb::Role, Appearance::Down) if program.has_replica => {}
            (Verb::Monitor | Verb::Role, Appearance::Down) => return NOT_RUNNING,
            (Verb::Start, _) if aborts => self.set_running(place, id, false),
            (Verb::Start, _) if matches!(id.slot(), Slot::First | Slot::Second) => {
                self.come_up(place, id);
            }
            (Verb::Launch, _) => program.has_replica = true,
            (Verb::Stop | Verb::Demote, _) => {
                let stays = lies && program.runs;
                program.has_replica &= verb == Verb::Demote;
                (program.is_started, program.appearance) =
                    (false, stays.then_some(Appearance::Down));
                self.set_running(place, id, stays);
                if verb == Verb::Stop && self.is_database(id) {
                    self.hosts.at(place).database.forget();
                }
            }
            _ => {}
        }
        0
    }

    fn end_fence(&mut self, place: usize, deed: Deed) -> i32 {
        let (to, is_broken) =
            (self.hosts.at(place).number, self.hosts.at(place).quirks.cannot_fence);
        match deed {
            _ if is_broken || self.reset_stuck || self.has(to, Mishap::Fence) => return FAILED,
            Deed::Fence { target, start, reboots } => {
                self.note(format!("{to} has {target} fenced"));
                self.end(target, End::Reset);
                self.see(Seen::Vouched { to, target, boot: start.map(BootId::bits) });
                if reboots {
                    self.queue
                        .push(self.now + self.setup.boot_us, Happening::Boot { node: target });
                }
            }
            Deed::Ask(target) if !self.is_running(target) => return OFF,
            Deed::SwitchOn(node) => {
                self.queue.push(self.now + self.setup.boot_us, Happening::Boot { node });
            }
            _ => {}
        }
        0
    }

    /// Lets a program run on a machine, or not.
    pub(super) fn set_running(&mut self, place: usize, id: ProgramId, runs: bool) {
        let host = self.hosts.at(place);
        let (number, before) =
            (host.number, std::mem::replace(&mut host.programs[id.index()].runs, runs));
        host.programs[id.index()].mount.take_if(|_| !runs);
        if before == runs || matches!(id.slot(), Slot::First | Slot::Second) {
            return;
        }
        self.tell_service(number, id, runs);
        self.show(place, id.group());
    }

    /// Returns whether a server must not start a program that runs elsewhere. A node that has
    /// missed the change is no excuse if it ran the program with `everywhere`.
    fn is_guarded(&self, number: u8, id: ProgramId) -> bool {
        let Some(own) = self.hosts.get(number).and_then(|host| host.files.as_ref()) else {
            return false;
        };
        let excuses = |other: &Files| {
            let file = &other.active.file;
            file.exposes(id) && (other.epoch >= own.epoch || file.group_with(id).is_some())
        };
        own.active.file.guards(id) && !self.members().flat_map(|host| &host.files).any(excuses)
    }

    fn tell_service(&mut self, host: u8, id: ProgramId, runs: bool) {
        if Hosts::is_own(host) {
            // A storage fence leaves it running, without the disk.
            let is_guarded = self.setup.storage_fence.is_none() && self.is_guarded(host, id);
            self.note(format!("{id} on {host} runs: {runs}"));
            self.see(Seen::Service { host, group: id.group(), program: id.0, runs, is_guarded });
        }
    }

    /// Ends the programs of a machine: those of one group, or all.
    pub(super) fn end_programs(&mut self, place: usize, group: Option<u8>) {
        let is_of = |id: &ProgramId, group| id.group() == group && id.slot() == Slot::Main;
        for id in ProgramId::all().filter(|id| group.is_none_or(|group| is_of(id, group))) {
            let program = &mut self.hosts.at(place).programs[id.index()];
            (program.is_started, program.appearance, program.has_replica) = (false, None, false);
            self.set_running(place, id, false);
        }
        if group.is_none_or(|group| group == 0) {
            self.hosts.at(place).database.forget();
        }
    }

    /// Starts the service of a group on a server as an operator does, whoever holds the group.
    pub fn start_by_hand(&mut self, number: u8, group: u8) {
        self.note(format!("the service of group {group} is started by hand on {number}"));
        self.by_hand();
        let Some(host) = self.hosts.get_mut(number) else { return };
        let id = ProgramId::new(group, Slot::Main);
        (host.programs[id.index()].runs, host.programs[id.index()].appearance) = (true, None);
        self.tell_service(number, id, true);
    }

    /// Returns whether the service of a group runs on a server.
    #[must_use]
    pub fn runs_service(&self, number: u8, group: u8) -> bool {
        self.hosts.get(number).is_some_and(|host| host.works(ProgramId::new(group, Slot::Main)))
    }

    /// Has the monitor of a service fail while that works on.
    pub fn fail_monitor(&mut self, number: u8, group: u8) {
        let Some(host) = self.hosts.get_mut(number) else { return };
        let id = ProgramId::new(group, Slot::Main);
        for id in [id, id.successor()] {
            let program = &mut host.programs[id.index()];
            program.appearance = program.runs.then_some(Appearance::Unwell).or(program.appearance);
        }
    }

    /// Lets the replica of a group on a server be so advanced.
    pub fn set_score(&mut self, number: u8, group: u8, score: u64) {
        if let Some(host) = self.hosts.get_mut(number) {
            host.sites[usize::from(group)].score = score;
        }
    }

    /// Returns the services of the first group that run on every node, as a server has them.
    ///
    /// # Panics
    /// If there is no such server.
    pub fn instances(&mut self, number: u8) -> &mut [Program; 2] {
        self.by_hand();
        let programs = self.hosts.get_mut(number).map(|host| &mut host.programs);
        programs.and_then(|programs| programs.first_chunk_mut()).expect("a server")
    }
}
