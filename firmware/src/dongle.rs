//! One dongle, without its hardware: bytes and moments go in; bytes, lines and lights come out.
//!
//! Start it by [`idle`](Dongle::idle) and [`load`](Dongle::load), and write this loop around it:
//! what came at a port into [`handle_bytes`](Dongle::handle_bytes); time and pins into
//! [`handle_timeout`](Dongle::handle_timeout); [`save`](Dongle::save); for each port as much of
//! [`pending`](Dongle::pending) as it takes; lines and lights as [`lines`](Dongle::lines) and
//! [`leds`](Dongle::leds) say; then sleep until [`poll_timeout`](Dongle::poll_timeout).

mod random;
mod request;
mod reset_lines;
mod saving;
mod setup;

use heapless::Vec;
use lifesign_core::dongle::{self, Cause, Event, Reply, Settings, Signed, What};
use lifesign_core::frame::FrameError;
use lifesign_core::group::Token;
use lifesign_core::member::Rejected;
use lifesign_core::node::{BootId, LinkId, NodeSet};
use lifesign_core::relay::{NotForwarded, Origin, PortId, PortSet, Relay};
use lifesign_core::stream::Deframer;
use lifesign_core::time::{Duration, Instant};
use lifesign_core::witness::Witness;

use self::random::Random;
use self::reset_lines::ResetLines;
use self::saving::Memory;
use self::setup::Setup;
use crate::events::Ring;
use crate::lights::{self, Leds, Light};

/// After this long, a failed write is tried again, and an alarm is over.
const WHILE: Duration = Duration::from_millis(60_000);

/// What a dongle runs on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Board {
    /// The board's name.
    pub name: &'static str,
    /// Why it started.
    pub cause: Cause,
}

/// The settings in the store have a right check and are not understood: another version of the
/// firmware wrote them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Damaged;

/// What the store held at the start.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stored {
    /// The settings, if there are any.
    pub settings: Option<Result<Settings, Damaged>>,
    /// How often the dongle has started, this start included; `None` if that could not be stored,
    /// and then it promises nothing.
    pub starts: Option<u32>,
    /// Tokens up to this one may have been promised under.
    pub tokens: Token,
    /// How long promises of earlier starts can last.
    pub wait: Duration,
}

impl Stored {
    /// Returns what a store holds that was never written, at its first start.
    #[must_use]
    pub const fn nothing() -> Self {
        Self { settings: None, starts: Some(1), tokens: Token(0), wait: Duration::ZERO }
    }
}

/// What must outlive a reset. Only when it does, the dongle goes on by it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Save<'a> {
    /// Other settings, and how long promises can last that were made before them: both or neither.
    Settings {
        /// The settings.
        settings: &'a Settings,
        /// How long promises of earlier starts can last from here on.
        wait: Duration,
    },
    /// Tokens up to this one may have been promised under.
    Tokens(Token),
    /// How long promises of earlier starts can last.
    Wait(Duration),
}

/// What pins say.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Pins {
    /// Somebody who can touch the dongle unlocks it.
    pub unlocked: bool,
    /// The reset lines that are active, read back after they were last set.
    pub lines: PortSet,
}

/// What has come in at one port.
#[derive(Clone, Copy, Debug, Default)]
struct Arrivals {
    received: u32,
    garbage: u32,
    refused: u32,
    overruns: u32,
}

/// A dongle with `PORTS` ports and room for the nodes with the first `MEMBERS` ids, `GROUPS`
/// groups, `ECHOES` others that a node hears, `SLOTS` messages on their way out, `LINE` bytes of a
/// message on the line, zeros included, and `HELD` without them.
///
/// [`Small`](crate::Small) and [`Large`](crate::Large) are two of them.
#[derive(Debug)]
// Numbers stand between the large fields. Neighbours would be made on the stack as one piece.
#[repr(C)]
pub struct Dongle<
    'r,
    const PORTS: usize,
    const MEMBERS: usize,
    const ECHOES: usize,
    const GROUPS: usize,
    const SLOTS: usize,
    const LINE: usize,
    const HELD: usize,
> {
    deframers: [Deframer<HELD>; PORTS],
    arrivals: [Arrivals; PORTS],
    relay: Relay<PORTS, SLOTS, LINE, ECHOES>,
    now: Instant,
    /// A dongle has these two once it is provisioned.
    witness: Option<Witness<MEMBERS, ECHOES, GROUPS, PORTS>>,
    setup: Option<Setup>,
    reset_lines: ResetLines,
    memory: Memory,
    random: Random,
    ring: &'r mut Ring,
    /// Who is heard and who is favoured, as the ring has it.
    heard: NodeSet,
    favoured: NodeSet,
    board: Board,
    pins: Pins,
    boot: BootId,
    challenge: u64,
    /// The alarm is on until then.
    alarm: Instant,
}

impl<
    'r,
    const PORTS: usize,
    const MEMBERS: usize,
    const ECHOES: usize,
    const GROUPS: usize,
    const SLOTS: usize,
    const LINE: usize,
    const HELD: usize,
> Dongle<'r, PORTS, MEMBERS, ECHOES, GROUPS, SLOTS, LINE, HELD>
{
    const LENGTHS: () = assert!(HELD + 2 == LINE, "what comes in can go out");

    /// Returns a dongle in the same state that keeps its events in `ring`.
    #[must_use]
    pub fn clone_with(&self, ring: &'r mut Ring) -> Self {
        ring.clone_from(self.ring);
        Self {
            deframers: self.deframers.clone(),
            relay: self.relay.clone(),
            witness: self.witness.clone(),
            setup: self.setup.clone(),
            reset_lines: self.reset_lines.clone(),
            memory: self.memory.clone(),
            ring,
            ..*self
        }
    }

    /// Starts a dongle by [`idle`](Self::idle) and [`begin`](Self::begin).
    #[must_use]
    pub fn new(board: Board, stored: Stored, ring: &'r mut Ring, seed: u64, now: Instant) -> Self {
        let mut dongle = Self::idle(board, ring, seed, now);
        dongle.begin(stored);
        dongle
    }

    /// Returns a dongle that has yet to [`load`](Self::load) its store. `seed` is as random as the
    /// board can make it, and `ring` holds what earlier starts have written, if memory has kept it.
    #[must_use]
    pub fn idle(board: Board, ring: &'r mut Ring, seed: u64, now: Instant) -> Self {
        let () = Self::LENGTHS;
        Self {
            deframers: [const { Deframer::new() }; PORTS],
            arrivals: [Arrivals::default(); PORTS],
            relay: Relay::new(),
            witness: None,
            setup: None,
            reset_lines: ResetLines::new(Duration::ZERO, Duration::ZERO, now),
            memory: Memory::default(),
            random: Random::new(seed),
            ring,
            heard: NodeSet::EMPTY,
            favoured: NodeSet::EMPTY,
            board,
            pins: Pins::default(),
            boot: BootId::new(seed),
            challenge: 0,
            now,
            alarm: now,
        }
    }

    /// Takes in what came at `port`.
    pub fn handle_bytes(&mut self, port: PortId, bytes: &[u8], now: Instant) {
        for byte in bytes {
            match self.deframers.get_mut(port.index()).and_then(|it| it.push(*byte)) {
                Some(Ok(message)) => {
                    let mut copy = Vec::<u8, HELD>::new();
                    let _room = copy.extend_from_slice(message);
                    self.handle_message(port, &copy, now);
                }
                Some(Err(_)) => self.count(port, |arrivals| &mut arrivals.garbage),
                None => {}
            }
        }
    }

    /// Takes note that `count` bytes in all were lost at `port` because nobody took them in time.
    pub fn set_overruns(&mut self, port: PortId, count: u32) {
        if let Some(arrivals) = self.arrivals.get_mut(port.index()) {
            arrivals.overruns = count;
        }
    }

    /// Does what is due by `now`. Calling it early or often changes nothing.
    pub fn handle_timeout(&mut self, pins: Pins, now: Instant) {
        self.now = self.now.max(now);
        self.pins = pins;
        let Some(witness) = &mut self.witness else { return };
        witness.handle_timeout(self.now);
        if let Some((answer, port, what)) = self.reset_lines.handle_timeout(pins.lines, self.now) {
            self.note(what);
            self.reply(port, &Reply::Reset(answer), Signed::Yes);
        }
        self.note_changes();
        self.speak();
    }

    /// Returns what is left of the bytes that `port` is sending; empty if there is nothing. Say
    /// with [`sent`](Self::sent) how many have gone.
    pub fn pending(&mut self, port: PortId) -> &[u8] {
        self.relay.pending(port)
    }

    /// Takes note that `count` of the pending bytes of `port` have gone.
    pub fn sent(&mut self, port: PortId, count: usize) {
        self.relay.sent(port, count);
    }

    /// Returns the reset lines that are to be active: at most one.
    #[must_use]
    pub fn lines(&self) -> PortSet {
        self.reset_lines.active()
    }

    /// Returns the lights that are to be lit.
    #[must_use]
    pub fn leds(&self, now: Instant) -> Leds {
        let [life, witness, alarm] = self.lights().map(|light| light.is_lit(now));
        Leds { life, witness, alarm }
    }

    /// Returns whether the light of a board that has only one is to be lit.
    #[must_use]
    pub fn single_led(&self, now: Instant) -> bool {
        lights::is_single_lit(self.lights(), now)
    }

    /// Returns when [`handle_timeout`](Self::handle_timeout) next has work, or a light changes; ask
    /// again after every call.
    #[must_use]
    pub fn poll_timeout(&self) -> Instant {
        let dues = [self.witness().map(Witness::poll_timeout), self.reset_lines.poll_timeout()];
        dues.into_iter().flatten().fold(lights::next_change(self.now), Instant::min)
    }

    /// Returns the witness, if the dongle is provisioned.
    #[must_use]
    pub fn witness(&self) -> Option<&Witness<MEMBERS, ECHOES, GROUPS, PORTS>> {
        self.witness.as_ref()
    }

    /// Returns the settings, if the dongle is provisioned.
    #[must_use]
    pub fn settings(&self) -> Option<&Settings> {
        self.setup.as_ref().map(|setup| &setup.settings)
    }

    /// Returns the events.
    #[must_use]
    pub const fn ring(&self) -> &Ring {
        self.ring
    }

    fn handle_message(&mut self, port: PortId, message: &[u8], now: Instant) {
        self.now = self.now.max(now);
        self.count(port, |arrivals| &mut arrivals.received);
        if dongle::is_dongle_message(message) {
            return self.handle_request(port, message);
        }
        let Some((witness, link)) = self.witness.as_mut().zip(LinkId::new(port.number())) else {
            return;
        };
        let frame = self.setup.as_ref().map_or(message, |setup| setup.frame_of(message));
        match witness.handle_frame(link, frame, self.now) {
            Err(Rejected::Loop) => self.alarm(port, What::Loop(port.number())),
            Err(Rejected::Frame(FrameError::Tag)) => self.alarm(port, What::Forged(port.number())),
            Err(Rejected::Frame(FrameError::Body)) => {
                self.forward(port, message);
                self.note(What::TooLarge(port.number()));
            }
            Err(rejected) if !rejected.is_authentic() => {
                self.count(port, |arrivals| &mut arrivals.refused);
            }
            Ok(_) | Err(_) => self.forward(port, message),
        }
        self.note_changes();
        self.speak();
    }

    fn forward(&mut self, port: PortId, frame: &[u8]) {
        self.memory.has_relayed = true;
        if self.relay.forward(frame, port) == Err(NotForwarded::TooLong) {
            self.note(What::TooLarge(port.number()));
        }
    }

    /// Sends the witness's frames that are due out of every port.
    fn speak(&mut self) {
        let Some(witness) = &mut self.witness else { return };
        let (origin, keys) = (Origin::Node(witness.member().me()), witness.member().keyring());
        // A start that was not counted may repeat a boot id, and with it the cipher's nonces.
        let may_send = self.memory.starts.is_some() || !keys.encrypts(keys.signer());
        let mut buffer = [0; LINE];
        while let Some(len) = witness.poll_broadcast(self.now, &mut buffer) {
            if let Some(frame) = buffer.get(..len).filter(|_| may_send) {
                // It has room: it says no more than there is room for here.
                let _room = self.relay.send(origin, frame, PortSet::first(PORTS));
            }
        }
    }

    /// Returns whether it may promise by now.
    fn promises(&self) -> bool {
        let member = self.witness().map(Witness::member).filter(|_| self.memory.starts.is_some());
        member.is_some_and(|it| self.now.has_reached(it.voter.ready()) && !it.change.is_new())
    }

    /// Returns how the lights of life, witness and alarm are.
    fn lights(&self) -> [Light; 3] {
        let life = if self.setup.is_some() { Light::Slow } else { Light::Fast };
        let witness = match self.promises() {
            true if self.heard.is_empty() => Light::Slow,
            true => Light::Lit,
            false => Light::Dark,
        };
        let is_alarmed = !self.now.has_reached(self.alarm) || self.memory.has_failed;
        let alarm = match self.lines().is_empty() {
            false => Light::Lit,
            true if is_alarmed => Light::Slow,
            true => Light::Dark,
        };
        [life, witness, alarm]
    }

    /// Writes down who is heard and favoured, by the numbers in the dongle's own settings.
    fn note_changes(&mut self) {
        let Some((witness, setup)) = self.witness().zip(self.setup.as_ref()) else { return };
        let number = |node| setup.number(witness.member().names().name_of(node)).unwrap_or(node);
        let [heard, favoured]: [NodeSet; 2] = [witness.member().peers.alive(), witness.favoured()]
            .map(|nodes| nodes.iter().map(number).collect());
        let before = core::mem::replace(&mut self.heard, heard);
        heard.difference(before).iter().for_each(|node| self.note(What::Heard(node)));
        before.difference(heard).iter().for_each(|node| self.note(What::Lost(node)));
        if core::mem::replace(&mut self.favoured, favoured) != favoured {
            let [low, high, ..] = favoured.bits().to_le_bytes();
            self.note(What::Favours(u16::from_le_bytes([low, high])));
        }
    }

    /// Writes down what has happened.
    #[inline(never)]
    fn note(&mut self, what: What) {
        // Seven weeks fit.
        let at_ms = u32::try_from(self.now.as_micros() / 1000).unwrap_or(u32::MAX);
        self.ring.push(Event { at_ms, what });
    }

    /// Takes note of something at `port` that somebody should look at.
    fn alarm(&mut self, port: PortId, what: What) {
        self.count(port, |arrivals| &mut arrivals.refused);
        self.alarm = self.now + WHILE;
        self.note(what);
    }

    /// Counts one more of what came in at `port`.
    fn count(&mut self, port: PortId, counter: impl Fn(&mut Arrivals) -> &mut u32) {
        if let Some(counter) = self.arrivals.get_mut(port.index()).map(counter) {
            *counter = counter.saturating_add(1);
        }
    }

    fn draw(&mut self) -> u64 {
        self.random.draw(self.memory.starts.unwrap_or(0), self.setup.as_ref())
    }
}
