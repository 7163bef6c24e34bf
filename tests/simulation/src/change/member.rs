//! One host: the real core, with a clock, a disk and numbers of its own.

mod seen;

use lifesign_core::auth::Keyring;
use lifesign_core::change::{Record, Version};
use lifesign_core::engine::{Engine, Event};
use lifesign_core::frame::{LinkClass, MAX_FRAME_LEN};
use lifesign_core::group::{GroupId, Role, Token};
use lifesign_core::member::Names;
use lifesign_core::node::{BootId, ClusterId, LinkId, NodeId};
use lifesign_core::time::{Duration, Instant};
use lifesign_core::witness::{Witness, WitnessConfig};

use super::files::{DEAD, FILES, HEARTBEAT, LONGEST, Numbers, digest, file_of, name};
use super::{GROUPS, LINKS, MEMBERS, WITNESS};
use crate::random::Random;
use crate::world::keyring;

type Server = Engine<MEMBERS, { MEMBERS - 1 }, GROUPS, LINKS>;
type Arbiter = Witness<MEMBERS, { MEMBERS - 1 }, GROUPS, LINKS>;

#[derive(Debug)]
enum Process {
    Server(Box<Server>, Numbers),
    Witness(Box<Arbiter>),
}

/// What survives the process.
#[derive(Clone, Copy, Debug)]
struct Disk {
    /// Nothing, if it is new in the cluster, or was lost.
    record: Option<Record>,
    is_lost: bool,
    reserved: Token,
    /// The file that was read last, and in which epoch.
    read: (usize, u32),
}

/// One host.
#[derive(Debug)]
pub(super) struct Member {
    host: usize,
    process: Option<Process>,
    disk: Disk,
    /// The file that lies there.
    file: usize,
    /// What is being written, and until when.
    saving: Option<(u64, Record)>,
    /// Whether it runs the program of an earlier release, which speaks version 1 alone.
    pub(super) is_earlier: bool,
    /// How long writing takes.
    pub(super) latency: u64,
    /// How long its services take to stop, and which groups stop until when.
    pub(super) stop: u64,
    stopping: Vec<(u64, GroupId)>,
    /// Its clock in microseconds, and how many of them a millisecond has.
    clock: u64,
    rate: u64,
    off: u64,
    paused: u64,
    /// Until when the kernel answers for each group, and for which addresses.
    leases: [(Instant, u8); GROUPS],
}

impl Member {
    pub(super) fn new(host: usize, file: usize, rate: u64, clock: u64) -> Self {
        let in_force = if host == WITNESS { [0; 4] } else { digest(file).to_le_bytes() };
        let record = Record { version: Version { epoch: 0, digest: in_force }, accepted: None };
        let record = Some(record).filter(|_| host == WITNESS || FILES[file].has(host));
        Self {
            host,
            process: None,
            disk: Disk { record, is_lost: false, reserved: Token(0), read: (file, 0) },
            file,
            saving: None,
            is_earlier: false,
            latency: 1,
            stop: 0,
            stopping: Vec::new(),
            clock,
            rate,
            off: 0,
            paused: 0,
            leases: [(Instant::ZERO, 0); GROUPS],
        }
    }

    fn now(&self) -> Instant {
        Instant::from_micros(self.clock)
    }

    pub(super) fn is_paused(&self, now: u64) -> bool {
        now < self.paused || now < self.off
    }

    pub(super) fn pause(&mut self, until: u64) {
        self.paused = until;
    }

    pub(super) fn end(&mut self, until: u64) {
        if self.process.take().is_some() {
            (self.off, self.saving) = (until, None);
            self.stopping.clear();
            self.leases = [(Instant::ZERO, 0); GROUPS];
        }
    }

    /// Ends the process, and loses what it has saved.
    pub(super) fn lose_disk(&mut self, file: usize, until: u64) {
        self.end(until);
        self.file = file;
        self.disk = Disk { record: None, is_lost: true, reserved: Token(0), read: (file, 0) };
    }

    /// Returns whether it is new, or has lost its disk, and was not taught yet.
    pub(super) const fn is_without_memory(&self) -> bool {
        self.disk.record.is_none()
    }

    pub(super) fn repair(&mut self, now: u64) {
        (self.off, self.paused) = (self.off.min(now), self.paused.min(now));
    }

    /// A file is copied here, and the process reads it. One that it has read before says nothing
    /// new. Nobody copies another one to a host that has just lost its disk: a server that finds
    /// only that may believe it.
    pub(super) fn read(&mut self, file: usize) {
        if self.is_earlier || (self.disk.is_lost && self.is_without_memory()) {
            return;
        }
        self.file = file;
        let now = self.now();
        if file == self.disk.read.0 {
            return;
        }
        if let Some(Process::Server(engine, numbers)) = &mut self.process {
            self.disk.read = (file, engine.settings_in_force().0.epoch);
            give(engine, numbers, (self.host, file), None, now);
        }
    }

    /// Lets a millisecond pass: the clock goes on, the disk writes, a process starts.
    pub(super) fn pass(&mut self, now: u64, random: &mut Random) {
        self.clock += self.rate;
        if self.process.is_none() && now >= self.off {
            self.start(random.bits());
        }
    }

    fn start(&mut self, boot: u64) {
        let (now, boot, reserved) = (self.now(), BootId::new(boot), self.disk.reserved);
        if self.host == WITNESS {
            let millis = Duration::from_millis;
            let config = WitnessConfig {
                cluster: ClusterId(7),
                me: NodeId::witness(0).expect("a first witness"),
                class: LinkClass::Udp,
                longest_promise: millis(LONGEST),
                heartbeat: millis(HEARTBEAT),
                dead: millis(DEAD),
            };
            let mut witness = Arbiter::new(&config, keys(), boot, reserved, now);
            witness.handle_saved_settings(self.disk.record.unwrap_or_default(), now);
            // What an earlier start may have promised was at most that long.
            witness.handle_earlier_promises(millis(LONGEST), now);
            if self.disk.record.is_none() {
                witness.handle_empty_disk();
            }
            if !self.is_earlier {
                witness.set_name(name(self.host));
                witness.allow_steady();
            }
            self.process = Some(Process::Witness(Box::new(witness)));
            return;
        }
        let mut numbers = Numbers::default();
        let record = self.disk.record;
        let in_force = record.and_then(|record| file_of(record.version.digest));
        let file = in_force.unwrap_or(self.file);
        let settings = FILES[file].candidate(file, self.host, &mut numbers);
        let mut engine = Server::new(settings.config, keys(), boot, reserved, now);
        // What an earlier start may have promised was at most that long.
        engine.handle_earlier_promises(Duration::from_millis(LONGEST), now);
        match record {
            Some(record) => engine.handle_saved_settings(record, now),
            None if self.disk.is_lost => engine.handle_empty_disk(),
            None => engine.handle_new_member(),
        }
        if self.is_earlier {
            self.process = Some(Process::Server(Box::new(engine), numbers));
            return;
        }
        engine.set_names(Names::new(name(self.host), numbers.names(self.host)));
        engine.allow_steady(true);
        let accepted = record.and_then(|record| file_of(record.accepted?.digest));
        if self.file != self.disk.read.0 {
            self.disk.read = (self.file, record.map_or(0, |record| record.version.epoch));
        }
        let (read, epoch) = self.disk.read;
        let file = accepted.unwrap_or(read);
        give(&mut engine, &mut numbers, (self.host, file), Some(epoch), now);
        self.process = Some(Process::Server(Box::new(engine), numbers));
    }

    /// Handles what was saved, and the frames that have arrived.
    fn hear<'a>(
        &mut self,
        saved: Option<Record>,
        frames: impl Iterator<Item = &'a Vec<u8>>,
        now: Instant,
    ) {
        let link = LinkId::new(0).expect("a first link");
        match &mut self.process {
            None => {}
            Some(Process::Witness(witness)) => {
                saved.into_iter().for_each(|record| witness.handle_saved_record(record, now));
                frames.for_each(|bytes| _ = witness.handle_frame(link, bytes, now));
            }
            Some(Process::Server(engine, _)) => {
                engine.check_authority(now);
                saved.into_iter().for_each(|record| engine.handle_saved_record(record, now));
                frames.for_each(|bytes| _ = engine.handle_frame(link, bytes, now));
            }
        }
    }

    /// Ends a server whose numbers mean others than those of the settings in force, as the daemon
    /// does, to be started with the right ones.
    fn renumber(&mut self, time: u64) {
        let Some(Process::Server(engine, numbers)) = &self.process else { return };
        let (version, _) = engine.settings_in_force();
        if !engine.member().change.is_new() && numbers.contradict(version) {
            self.disk.record = Some(Record { version, accepted: None });
            self.end(time + 2);
        }
    }

    /// Wakes the process up, and returns the frames that it sends.
    pub(super) fn run<'a>(
        &mut self,
        frames: impl Iterator<Item = &'a Vec<u8>>,
        time: u64,
    ) -> Vec<Vec<u8>> {
        let now = self.now();
        let saved = self.saving.take_if(|(at, _)| time >= *at).map(|(_, record)| record);
        self.disk.record = saved.or(self.disk.record);
        let (mut buffer, mut sent) = ([0; MAX_FRAME_LEN], Vec::new());
        self.hear(saved, frames, now);
        self.renumber(time);
        match &mut self.process {
            None => {}
            Some(Process::Witness(witness)) => {
                witness.handle_timeout(now);
                self.disk.reserved = reserve(witness, now).unwrap_or(self.disk.reserved);
                if let Some(record) = witness.poll_record() {
                    self.saving = Some((time + self.latency, record));
                }
                while let Some(answer) = witness.poll_transmit(now, &mut buffer) {
                    sent = vec![buffer[..answer.len].to_vec()];
                }
            }
            Some(Process::Server(engine, numbers)) => {
                engine.handle_timeout(now);
                while let Some(event) = engine.poll_event() {
                    match event {
                        Event::Group { group, role: Role::Starting(_), .. } => {
                            engine.handle_started(group, true, now);
                        }
                        Event::Group { group, role: Role::Stopping(_), .. } => {
                            self.stopping.push((time + self.stop, group));
                        }
                        Event::Reserve(token) => {
                            self.disk.reserved = token;
                            engine.handle_reserved(token, now);
                        }
                        Event::Save(record) => self.saving = Some((time + self.latency, record)),
                        _ => {}
                    }
                }
                for (_, group) in self.stopping.extract_if(.., |(at, _)| time >= *at) {
                    engine.handle_stopped(group, true, now);
                }
                if !self.is_earlier {
                    learn(engine, numbers, self.host, now);
                }
                self.leases = std::array::from_fn(|group| lease(engine, group));
                while let Some(frame) = engine.poll_transmit(now, &mut buffer) {
                    sent.push(buffer[..frame.len].to_vec());
                }
            }
        }
        sent
    }

    /// Writes the state of a server as a recording does, and goes on with what is read of it.
    ///
    /// # Panics
    /// If anything is lost.
    pub(super) fn remember(&mut self) {
        let Some(Process::Server(engine, _)) = &mut self.process else { return };
        let parts = (&**engine, engine.supplement());
        let bytes = postcard::to_extend(&parts, Vec::new()).expect("a state can be written");
        let (read, supplement): (Server, _) =
            postcard::from_bytes(&bytes).expect("a state can be read");
        let read = read.with_keyring(keys()).and_then(|read| read.with_supplement(supplement));
        let read = read.expect("the parts of a state fit together").with_lapses(true);
        let read = read.with_steadiness(engine.member().steadiness());
        assert!(read == **engine, "{read:#?} instead of {engine:#?}");
        **engine = read;
    }
}

/// Has a witness reserve tokens, if it must, and returns up to which.
fn reserve(witness: &mut Arbiter, now: Instant) -> Option<Token> {
    let token = witness.poll_reserve()?;
    witness.handle_reserved(token, now);
    Some(token)
}

fn keys() -> Keyring {
    keyring()
}

/// Gives a server the text of a file.
fn give(
    engine: &mut Server,
    numbers: &mut Numbers,
    (host, file): (usize, usize),
    epoch: Option<u32>,
    now: Instant,
) {
    let settings = FILES[file].candidate(file, host, numbers);
    engine.set_names(Names::new(name(host), numbers.names(host)));
    engine.handle_settings(settings, epoch, now).expect("room for a few members");
}

/// Gets the text of settings from others that a server has heard of and does not know.
fn learn(engine: &mut Server, numbers: &mut Numbers, host: usize, now: Instant) {
    if let Some(file) = engine.missing_settings().and_then(file_of) {
        give(engine, numbers, (host, file), None, now);
    }
}

/// Returns until when a server answers for a group, and for which addresses: while settings change,
/// only for those that the group has by both.
fn lease(engine: &Server, group: usize) -> (Instant, u8) {
    let id = GroupId::at(group).expect("a few groups");
    let is_up = engine.group(id).is_some_and(|state| state.role().needs_authority());
    let until = engine.authority_end(id).filter(|_| is_up);
    let addresses =
        |digest: [u8; 4]| file_of(digest).map_or(0, |file| FILES[file].addresses[group]);
    let change = &engine.member().change;
    let next = change.next().map_or(u8::MAX, |next| addresses(next.digest));
    (until.unwrap_or(Instant::ZERO), addresses(change.version().digest) & next)
}
