//! One wake-up of a process, and what is seen of its voter.

use lifesign_core::engine::Condition;
use lifesign_core::frame;
use lifesign_core::member::{Heard, Rejected};
use lifesign_core::node::{BootId, NodeId};
use lifesign_core::peer::{Ending, Peers};
use lifesign_core::promise::{Promise as Word, Voter};
use lifesign_core::relay::PortId;
use lifesign_core::time::Instant;

use super::clock::Clock;
use super::dongle::Dongle;
use super::host::{Brain, Hosts};
use super::network::Arrival;
use super::queue::Happening;
use super::{DONGLE, World};
use crate::fault::Step;
use crate::seen::{End, Promise, Seen};

/// Why a wake-up is the last.
pub(super) enum Ended {
    /// The machine has died in the middle of it.
    Died,
    ByItself,
    /// It has exited, and is to be started again.
    Exited,
}

impl World {
    /// Lets the process on the host at `place` run once.
    pub(super) fn run_process(&mut self, place: usize) {
        let now = self.now;
        let host = self.hosts.at(place);
        let (number, local) = (host.number, host.clock.read(now));
        let Some(mut brain) = host.brain.take() else { return };
        self.counts.moves += 1;
        let wake = match &mut brain {
            Brain::Server(process) => self.run_server(place, process, local),
            Brain::Starting(_) => Ok(local),
            Brain::Witness(witness) => self.run_witness(place, witness, local),
            Brain::Dongle(dongle) => Ok(self.run_dongle(place, dongle, local)),
        };
        let host = self.hosts.at(place);
        host.brain = Some(brain);
        match wake {
            Ok(wake) => host.wake = host.clock.when(wake).max(now + 1),
            Err(Ended::Died) => self.die(number),
            Err(Ended::ByItself) => self.end_daemon(number, End::Killed),
            Err(Ended::Exited) => self.lose_daemon(number),
        }
        if self.is_edited {
            self.judge_epoch(place);
        }
        if self.hosts.at(place).process().is_some_and(|process| process.has_quorum_disk) {
            self.judge_votes_of_disk();
        }
        if self.setup.wiring.is_some() {
            self.follow_reset_line();
            self.pump_all(number);
        }
    }

    fn run_dongle(&mut self, place: usize, dongle: &mut Dongle, now: Instant) -> Instant {
        let follows = !self.reset_stuck;
        let mut heard = Vec::new();
        let is_watched = !self.has_mixed_names;
        for (port, bytes) in (0..).zip(&self.hosts.at(place).received).filter(|_| is_watched) {
            self.resets.hear(port, bytes, &mut heard);
        }
        for (from, boot, sequence) in heard {
            self.see(Seen::Arrived { from, to: DONGLE, boot, sequence });
        }
        self.read_ports(place, |port, bytes| dongle.handle_bytes(port, bytes, now));
        let sent = dongle.sequence();
        dongle.handle_timeout(follows, &mut self.hosts.at(place).store, now);
        if let Some(witness) = dongle.witness() {
            let member = witness.member();
            let record =
                Some(member.change.record()).filter(|record| *record != Default::default());
            self.hosts.at(place).disk.agreed = record;
            self.tell_peers(place, &member.peers);
            self.tell_promises(place, &member.voter, now);
            let boot = member.sequence.boot().bits();
            for sequence in sent + 1..=member.sequence.newest() {
                self.see(Seen::Sent { from: DONGLE, boot, sequence });
            }
        }
        dongle.poll_timeout()
    }

    /// Has saved how long promises are by now, once the longer ones of earlier starts have expired.
    pub(super) fn save_promise<const G: usize>(
        &mut self,
        place: usize,
        voter: &Voter<G>,
        now: Instant,
    ) {
        let saved = &mut self.hosts.at(place).disk.promise;
        *saved = if now.has_reached(voter.ready()) {
            voter.longest()
        } else {
            voter.longest().max(*saved)
        };
    }

    /// Lets the machine die here if it is its time.
    pub(super) fn step(&mut self, place: usize, step: Step) -> Result<(), Ended> {
        let host = self.hosts.at(place);
        let Some((_, boot)) = host.dies.filter(|(dies, _)| *dies == step) else { return Ok(()) };
        let number = host.number;
        if let Some(boot) = boot {
            self.queue.push(self.now + boot, Happening::Boot { node: number });
        }
        Err(Ended::Died)
    }

    fn die(&mut self, number: u8) {
        self.note(format!("{number} crashes in the middle"));
        self.end(number, End::Crashed);
    }

    pub(super) fn read_inbox(
        &mut self,
        place: usize,
        mut read: impl FnMut(Arrival, &[u8]) -> Result<Heard, Rejected>,
    ) {
        let host = self.hosts.at(place);
        let number = host.number;
        let mut inbox = std::mem::take(&mut host.inbox);
        for waiting @ Arrival { parcel, .. } in inbox.drain(..) {
            let result = read(waiting, self.parcels.bytes(parcel));
            if let Some(seen) = self.arrival(number, self.parcels.bytes(parcel), &result) {
                self.see(seen);
            }
            self.parcels.release(parcel);
        }
        self.hosts.at(place).inbox = inbox;
    }

    pub(super) fn read_ports<T>(
        &mut self,
        place: usize,
        mut read: impl FnMut(PortId, &[u8]) -> T,
    ) -> Vec<T> {
        let mut results = Vec::new();
        for (port, bytes) in PortId::all().zip(&mut self.hosts.at(place).received) {
            if !bytes.is_empty() {
                results.push(read(port, bytes));
                bytes.clear();
            }
        }
        results
    }

    pub(super) fn arrived(&mut self, to: u8, bytes: &[u8], result: &Result<Heard, Rejected>) {
        if let Some(seen) = self.arrival(to, bytes, result) {
            self.see(seen);
        }
    }

    /// Tells how a witness sees the servers, where that has changed.
    pub(super) fn tell_peers<const M: usize, const E: usize, const G: usize, const L: usize>(
        &mut self,
        place: usize,
        peers: &Peers<M, E, G, L>,
    ) {
        let condition_of = |peer: NodeId| {
            let of = peers.get(peer)?;
            let condition = match (of.session(), of.ending()) {
                (Some(session), _) => Condition::Alive(session.boot),
                (None, Some(Ending::Lost(boot))) => Condition::Lost(boot),
                (None, Some(Ending::Left(boot))) => Condition::Left(boot),
                (None, None) => Condition::Unmet,
            };
            Some((peer, condition))
        };
        // It may give a new start of a server a number of its own.
        let servers = (0..).take(M).filter_map(NodeId::new);
        self.tell_conditions(place, servers.filter_map(condition_of));
    }

    /// Tells how a process sees the other machines, given how it sees each number in frames.
    pub(super) fn tell_conditions(
        &mut self,
        place: usize,
        peers: impl Iterator<Item = (NodeId, Condition)>,
    ) {
        let is_server = self.hosts.at(place).number < DONGLE;
        if (is_server && !self.has_other_members) || self.has_mixed_names {
            return peers.for_each(|(id, seen)| self.tell_condition(place, id.number(), seen));
        }
        let mut machines = [Condition::Unmet; 32];
        for (_, condition) in peers {
            let (Condition::Alive(boot) | Condition::Lost(boot) | Condition::Left(boot)) =
                condition
            else {
                continue;
            };
            let known = self.machine_with(boot).map(|machine| &mut machines[usize::from(machine)]);
            if let Some(known) = known.filter(|known| !matches!(known, Condition::Alive(_))) {
                *known = condition;
            }
        }
        for machine in (0..self.setup.servers()).chain(16..=self.setup.last_witness()) {
            self.tell_condition(place, machine, machines[usize::from(machine)]);
        }
    }

    /// Returns the machine of this cluster on which a start has run.
    fn machine_with(&self, boot: BootId) -> Option<u8> {
        let mut own = self.hosts.iter().filter(|host| Hosts::is_own(host.number));
        own.find(|host| host.boots.contains(&boot.bits())).map(|host| host.number)
    }

    /// Returns what is seen of a frame that a process has read: nothing unless it was rightly
    /// tagged.
    fn arrival(&self, to: u8, bytes: &[u8], result: &Result<Heard, Rejected>) -> Option<Seen> {
        if !matches!(result, Ok(_) | Err(Rejected::Stale(_))) || !Hosts::is_own(to) {
            return None;
        }
        let header = frame::peek(bytes).ok()?;
        let machine = self.has_other_members.then(|| self.machine_with(header.boot)).flatten();
        let from = machine.unwrap_or_else(|| header.sender.number());
        Some(Seen::Arrived { from, to, boot: header.boot.bits(), sequence: header.sequence })
    }

    /// Tells how a process sees a member, if that has changed.
    fn tell_condition(&mut self, place: usize, peer: u8, condition: Condition) {
        let host = self.hosts.at(place);
        let number = host.number;
        if std::mem::replace(&mut host.conditions[usize::from(peer)], condition) != condition {
            self.note(format!("{number} sees {peer} {condition:?}"));
            self.see(Seen::Peer { host: number, peer, condition });
        }
    }

    /// Tells which promises are others than when they were last told.
    pub(super) fn tell_promises<const G: usize>(
        &mut self,
        place: usize,
        voter: &Voter<G>,
        now: Instant,
    ) {
        for at in 0..usize::from(if self.has_mixed_names { 0 } else { self.setup.groups }) {
            let group = u8::try_from(at).unwrap_or(u8::MAX);
            let Some(id) = lifesign_core::group::GroupId::new(group) else { return };
            let host = self.hosts.at(place);
            let (number, clock) = (host.number, host.clock);
            let promise = voter.promise(id, now);
            let before = std::mem::replace(&mut host.promised[at], promise);
            if !Hosts::is_own(number) || is_same(before, promise) {
                continue;
            }
            // What has come to its end by itself is not told.
            if promise.is_none() && before.is_some_and(|before| now.has_reached(before.until)) {
                continue;
            }
            host.given[at] = promise;
            let promise = promise.map(|promise| self.seen(promise, clock));
            self.see(Seen::Promised { voter: number, group, promise });
        }
    }

    /// Tells anew when promises end, now that a clock has changed.
    pub(super) fn tell_promises_anew(&mut self, place: usize) {
        let host = self.hosts.at(place);
        let (number, clock, now) = (host.number, host.clock, host.clock.read(self.now));
        for (group, given) in (0..).zip(host.given.clone()) {
            let live = given.filter(|given| !now.has_reached(given.until));
            if let Some(promise) = live.filter(|_| Hosts::is_own(number)) {
                let promise = Some(self.seen(promise, clock));
                self.see(Seen::Promised { voter: number, group, promise });
            }
        }
    }

    /// Returns a promise as it is seen by who knows the true time. A witness may know a new start
    /// of a server by another number.
    fn seen(&self, promise: Word, clock: Clock) -> Promise {
        let boot = promise.to.boot.bits();
        let server = self.servers().find(|host| host.boots.contains(&boot));
        Promise {
            to: server.map_or_else(|| promise.to.node.number(), |host| host.name),
            boot,
            token: promise.to.token.0,
            until: clock.when(promise.until),
        }
    }
}

/// Returns whether two promises look alike from outside.
fn is_same(one: Option<Word>, other: Option<Word>) -> bool {
    one.map(|one| (one.to, one.until)) == other.map(|other| (other.to, other.until))
}
