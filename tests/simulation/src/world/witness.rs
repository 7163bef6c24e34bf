//! The process of a witness server: the real [`Witness`](Arbiter), and its disk.

use lifesign_core::change::Record;
use lifesign_core::floor::Floors;
use lifesign_core::frame::{LinkClass, peek};
use lifesign_core::member::Rejected;
use lifesign_core::node::{BootId, NodeId};
use lifesign_core::peer::Stale;
use lifesign_core::time::{Duration, Instant};
use lifesign_core::witness::WitnessConfig;

use super::network::Audience;
use super::process::Ended;
use super::start::{CLUSTER, name_of};
use super::{Arbiter, Micros, NUMBERS, World};
use crate::fault::Step;
use crate::seen::Seen;

/// Something that is on the disk from a moment on.
#[derive(Clone, Debug)]
struct Writing<T> {
    due: Micros,
    content: T,
}

/// A witness server that runs.
#[derive(Clone, Debug)]
pub(super) struct WitnessServer {
    pub(super) witness: Arbiter,
    /// The machine from which it has last heard each server, by the server's number in frames.
    sources: [u8; 16],
    record: Option<Writing<Record>>,
    longest: Option<Writing<Duration>>,
    floors: Option<Writing<Floors<NUMBERS>>>,
}

impl WitnessServer {
    fn next_write(&self) -> Option<Micros> {
        let record = self.record.iter().map(|write| write.due);
        let longest = self.longest.iter().map(|write| write.due);
        record.chain(longest).chain(self.floors.iter().map(|write| write.due)).min()
    }
}

/// Begins to write what is `wanted` unless a write is under way. Returns what is written by now.
fn write<T>(
    writing: &mut Option<Writing<T>>,
    wanted: impl FnOnce() -> Option<T>,
    [now, due]: [Micros; 2],
) -> Option<T> {
    if writing.is_none() {
        *writing = wanted().map(|content| Writing { due, content });
    }
    writing.take_if(|write| write.due <= now).map(|write| write.content)
}

impl World {
    pub(super) fn make_witness(&mut self, place: usize, me: NodeId, boot: u64) -> WitnessServer {
        let (number, promise_ms) =
            (self.hosts.at(place).number, self.hosts.at(place).settings.promise_ms);
        let longest = Duration::from_millis(self.setup.promise_for(promise_ms));
        let config = WitnessConfig {
            cluster: CLUSTER,
            me,
            class: LinkClass::Udp,
            longest_promise: longest,
            heartbeat: Duration::from_millis(self.setup.heartbeat_ms),
            dead: Duration::from_millis(self.setup.dead_ms),
        };
        let (keys, setup, host) = (self.keys_of(number), &self.setup, self.hosts.at(place));
        let (now, disk, quirks) = (host.clock.read(self.now), &mut host.disk, &host.quirks);
        let mut witness = Arbiter::new(&config, keys, BootId::new(boot), disk.reserved, now);
        match disk.agreed {
            Some(record) => witness.handle_saved_settings(record, now),
            None if setup.has_agreement && !disk.is_upgraded => witness.handle_empty_disk(),
            None => {}
        }
        if setup.has_agreement && !quirks.is_earlier {
            witness.learn_from_cluster(quirks.limit, disk.promise);
        } else {
            disk.promise = disk.promise.max(longest);
            witness.handle_earlier_promises(disk.promise, now);
        }
        if !quirks.is_earlier {
            witness.allow_steady();
        }
        if (setup.has_names || setup.has_agreement) && !quirks.is_earlier {
            witness.set_name(name_of(me));
        }
        if !quirks.lacks_floors {
            witness.keep_floors(disk.floors.clone());
        }
        let sources = std::array::from_fn(|at| u8::try_from(at).unwrap_or(0));
        WitnessServer { witness, sources, record: None, longest: None, floors: None }
    }

    pub(super) fn run_witness(
        &mut self,
        place: usize,
        server: &mut WitnessServer,
        now: Instant,
    ) -> Result<Instant, Ended> {
        let number = self.hosts.at(place).number;
        self.read_inbox(place, |arrival, bytes| {
            let heard = server.witness.handle_frame(arrival.link, bytes, now);
            let peers = &server.witness.member().peers;
            // A server that was heard before has a number here, whatever it calls itself by.
            let sender = peek(bytes).ok().map(|it| peers.by_start(it.boot).unwrap_or(it.sender));
            let is_first = |sender: &NodeId| {
                heard == Err(Rejected::Stale(Stale::NotFresh)) && peers.session(*sender).is_none()
            };
            let taken = sender.filter(|sender| heard.is_ok() || is_first(sender));
            if let (Some(sender @ ..16), Some(from @ ..16)) =
                (taken.map(NodeId::index), arrival.from)
            {
                server.sources[sender] = from;
            }
            heard
        });
        self.step(place, Step::Frames)?;
        server.witness.handle_timeout(now);
        self.save_for_witness(place, server, now);
        let witness = &mut server.witness;
        if !self.setup.has_agreement {
            self.save_promise(place, &witness.member().voter, now);
        }
        self.tell_peers(place, &witness.member().peers);
        self.tell_promises(place, &witness.member().voter, now);
        self.step(place, Step::Decision)?;
        let mut told = witness.member().sequence.newest();
        while let Some(answer) = witness.poll_transmit(now, &mut self.buffer) {
            let sequence = &witness.member().sequence;
            if sequence.newest() > told {
                told = sequence.newest();
                let boot = sequence.boot().bits();
                self.see(Seen::Sent { from: number, boot, sequence: told });
            }
            self.send(
                number,
                Audience::Like(server.sources[answer.to.index() % 16]),
                0,
                answer.len,
            );
            self.step(place, Step::OneFrame)?;
        }
        if let Some(token) = witness.poll_reserve()
            && self.reserve(place, witness.member().sequence.boot().bits(), token)
        {
            witness.handle_reserved(token, now);
            self.tell_promises(place, &witness.member().voter, now);
        }
        let (timeout, clock) = (witness.poll_timeout(), self.hosts.at(place).clock);
        let written = server.next_write().filter(|due| *due < self.now + 60_000_000);
        Ok(written.map_or(timeout, |due| timeout.min(clock.read(due + 1))))
    }

    /// Saves what a witness has agreed to, how long it may promise, and its floors.
    fn save_for_witness(&mut self, place: usize, server: &mut WitnessServer, now: Instant) {
        let (tick, host) = (self.setup.tick(), self.hosts.at(place));
        let (disk, witness) = (&mut host.disk, &mut server.witness);
        let due = self.now.max(disk.fails_until) + disk.takes + host.quirks.latency * tick;
        let moments = [self.now, due];
        while let Some(record) = write(&mut server.record, || witness.poll_record(), moments) {
            disk.agreed = Some(record);
            witness.handle_saved_record(record, now);
        }
        while let Some(longest) = write(&mut server.longest, || witness.poll_longest(), moments) {
            disk.promise = longest;
            witness.handle_saved_longest(longest, now);
        }
        let unsaved = |witness: &Arbiter| {
            let floors = witness.member().floors();
            floors.unsaved().map(|_| floors.clone())
        };
        while let Some(floors) = write(&mut server.floors, || unsaved(witness), moments) {
            disk.floors = floors.all().to_vec();
            floors.unsaved().into_iter().for_each(|saved| witness.handle_saved_floors(saved, now));
        }
    }
}
