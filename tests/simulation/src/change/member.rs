//! One host: the real core, with a clock, a disk and numbers of its own.

mod seen;
mod server;

use lifesign_core::auth::Keyring;
use lifesign_core::change::{Record, Version};
use lifesign_core::engine::Engine;
use lifesign_core::frame::{LinkClass, MAX_FRAME_LEN};
use lifesign_core::group::Token;
use lifesign_core::node::{BootId, ClusterId, LinkId, NodeId};
use lifesign_core::time::{Duration, Instant};
use lifesign_core::witness::{Witness, WitnessConfig};
use lifesign_node::input::Input;

use self::server::Server;
use super::files::{DEAD, FILES, HEARTBEAT, LONGEST, digest, name};
use super::{GROUPS, LINKS, MEMBERS, Sent, WITNESS};
use crate::random::Random;
use crate::world::keyring;

type Arbiter = Witness<MEMBERS, { MEMBERS - 1 }, GROUPS, LINKS>;

#[derive(Debug)]
enum Process {
    Server(Box<Server>),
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
    pub(super) file: usize,
    /// Whether it finds every file wrong that another server offers.
    pub(super) refuses: bool,
    /// What is being written, and until when.
    saving: Option<(u64, Record)>,
    /// Whether it runs the program of an earlier release, which speaks version 1 alone.
    pub(super) is_earlier: bool,
    /// How long writing takes.
    pub(super) latency: u64,
    /// How long its services take to stop.
    pub(super) stop: u64,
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
            refuses: false,
            saving: None,
            is_earlier: false,
            latency: 1,
            stop: 0,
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
        if let Some(Process::Server(server)) = &mut self.process {
            server.later(0, Input::Reload);
        }
    }

    /// Gives a server a file for all servers.
    pub(super) fn apply(&mut self, file: usize) {
        if let Some(Process::Server(server)) = &mut self.process {
            server.apply(file);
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
        self.process = Some(Process::Server(Box::new(self.start_server(boot))));
    }

    /// Wakes the process up, and returns what it sends.
    pub(super) fn run<'a>(
        &mut self,
        arrived: impl Iterator<Item = &'a Sent>,
        time: u64,
    ) -> Vec<Sent> {
        let saved = self.saving.take_if(|(at, _)| time >= *at).map(|(_, record)| record);
        self.disk.record = saved.or(self.disk.record);
        match self.process.take() {
            None => Vec::new(),
            Some(Process::Server(server)) => self.run_server(server, arrived, saved, time),
            Some(Process::Witness(mut witness)) => {
                let (now, link) = (self.now(), LinkId::new(0).expect("a first link"));
                saved.into_iter().for_each(|record| witness.handle_saved_record(record, now));
                for sent in arrived {
                    if let Sent::Frame(bytes) = sent {
                        _ = witness.handle_frame(link, bytes, now);
                    }
                }
                witness.handle_timeout(now);
                self.disk.reserved = reserve(&mut witness, now).unwrap_or(self.disk.reserved);
                if let Some(record) = witness.poll_record() {
                    self.saving = Some((time + self.latency, record));
                }
                let (mut buffer, mut sent) = ([0; MAX_FRAME_LEN], Vec::new());
                while let Some(answer) = witness.poll_transmit(now, &mut buffer) {
                    sent = vec![Sent::Frame(buffer[..answer.len].to_vec())];
                }
                self.process = Some(Process::Witness(witness));
                sent
            }
        }
    }

    /// Writes the state of a server as a recording does, and goes on with what is read of it.
    ///
    /// # Panics
    /// If anything is lost.
    pub(super) fn remember(&mut self) {
        let Some(Process::Server(server)) = &mut self.process else { return };
        let engine = server.node.engine_mut().get_mut();
        let parts = (&*engine, engine.supplement());
        let bytes = postcard::to_extend(&parts, Vec::new()).expect("a state can be written");
        let (read, supplement): (Engine, _) =
            postcard::from_bytes(&bytes).expect("a state can be read");
        let read = read.with_keyring(keys()).and_then(|read| read.with_supplement(supplement));
        let read = read.expect("the parts of a state fit together").with_lapses(true);
        let read = read.with_steadiness(engine.member().steadiness());
        assert!(read == *engine, "{read:#?} instead of {engine:#?}");
        *engine = read;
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
