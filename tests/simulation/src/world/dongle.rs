//! The dongle's firmware on a board of its own: a store that outlives resets, and pins.

use lifesign_core::auth::Keyring;
use lifesign_core::dongle::{
    Cause, Extension, MAX_MESSAGE_LEN, PortSettings, Provision, Reply, Request, Settings, decode,
    encode,
};
use lifesign_core::frame::MAX_FRAME_LEN;
use lifesign_core::node::NodeId;
use lifesign_core::relay::PortId;
use lifesign_core::stream::{enframe, line_len};
use lifesign_core::time::{Duration, Instant};
use lifesign_core::witness::Witness;
use lifesign_firmware::dongle::{Board, Pins, Save};
use lifesign_firmware::events::Ring;
use lifesign_firmware::store::{self, Area, Medium};
use serde::Serialize;

use super::line::Reader;
use super::setup::Setup;
use super::start::{FIRST_WITNESS, derived_keyring};
use super::{CLUSTER, MEMBERS, NUMBERS, keyring};

/// What a dongle keeps over its starts. Other hosts have none.
pub(super) type Store = Option<Box<store::Store<Flash>>>;

/// Two areas of flash.
#[derive(Clone, Debug)]
pub(super) struct Flash([[u32; AREA_LEN / 4]; 2]);

impl Flash {
    /// Returns flash that was never written.
    const fn blank() -> Self {
        Self([[u32::MAX; AREA_LEN / 4]; 2])
    }
}

const AREA_LEN: usize = 8 << 10;

impl Medium for Flash {
    fn area_len(&self) -> usize {
        AREA_LEN
    }

    fn read(&self, area: Area, offset: usize) -> u32 {
        self.0[area as usize].get(offset / 4).copied().unwrap_or(u32::MAX)
    }

    fn erase(&mut self, area: Area) {
        self.0[area as usize].fill(u32::MAX);
    }

    fn program(&mut self, area: Area, offset: usize, word: u32) {
        self.0[area as usize][offset / 4] &= word;
    }
}

/// The firmware with tables like those of the simulated servers.
type Firmware = lifesign_firmware::dongle::Dongle<
    'static,
    4,
    MEMBERS,
    MEMBERS,
    NUMBERS,
    10,
    { line_len(MAX_FRAME_LEN) },
    { line_len(MAX_FRAME_LEN) - 2 },
>;

/// A dongle that runs.
#[derive(Debug)]
pub(super) struct Dongle {
    inner: Firmware,
}

impl Clone for Dongle {
    fn clone(&self) -> Self {
        Self { inner: self.inner.clone_with(Box::leak(Box::new(Ring::new()))) }
    }
}

impl Dongle {
    /// Starts a dongle that was set up for the cluster of `setup`.
    pub(super) fn new(
        setup: &Setup,
        me: NodeId,
        store: &mut Store,
        seed: u64,
        now: Instant,
    ) -> Self {
        let is_blank = store.is_none();
        let store = reopen(store);
        // Where the servers agree on their configuration, it learns its timing from them.
        if is_blank || !setup.has_agreement {
            let wait_ms = setup.promise_for(setup.promise_ms).max(store.wait_ms().into());
            let (settings, wait) =
                (&settings(setup, me, &keyring()), Duration::from_millis(wait_ms));
            assert!(store.save(&Save::Settings { settings, wait }));
        }
        Self::load(store, seed, now)
    }

    /// Starts a dongle that has a derived key and no reset lines. A blank one is provisioned over
    /// its first port, for promises of two dead times.
    pub(super) fn spare(setup: &Setup, store: &mut Store, seed: u64, now: Instant) -> Self {
        let mut dongle = Self::load(reopen(store), seed, now);
        if dongle.inner.settings().is_none() {
            let Reply::Info(info) = dongle.ask(&Request::Info, store, now) else {
                panic!("no info")
            };
            let mut settings = settings(setup, FIRST_WITNESS, &derived_keyring());
            settings.longest_promise_ms = 2 * settings.dead_ms;
            settings.ports.iter_mut().for_each(|port| port.resets = None);
            let mut extension = Extension::default();
            extension.is_derived = true;
            let request = Request::Provision(Provision { challenge: info.challenge, settings });
            dongle.ask(&(request, extension), store, now);
        }
        dongle
    }

    fn load(store: &mut store::Store<Flash>, seed: u64, now: Instant) -> Self {
        let board = Board { name: "simulated", cause: Cause::Unknown };
        // It borrows its ring for good, as on a board; a start costs the test half a kilobyte.
        let mut inner = Firmware::idle(board, Box::leak(Box::new(Ring::new())), seed, now);
        inner.load(store);
        Self { inner }
    }

    fn ask(&mut self, request: &impl Serialize, store: &mut Store, now: Instant) -> Reply {
        let (port, mut message) = (PortId::at(0).expect("a first port"), [0; MAX_MESSAGE_LEN]);
        let len = encode(request, &mut message).expect("a request that fits");
        let mut line = vec![0; line_len(len)];
        let len = enframe(&message[..len], &mut line).expect("room for any message");
        self.handle_bytes(port, &line[..len], now);
        self.handle_timeout(true, store, now);
        let (mut reader, said) = (Reader::new(), self.pending(port).to_vec());
        self.sent(port, said.len());
        let reply = said.iter().find_map(|byte| decode(reader.push(*byte)?.ok()?, None).ok());
        reply.expect("a reply").0
    }

    pub(super) fn handle_bytes(&mut self, port: PortId, bytes: &[u8], now: Instant) {
        self.inner.handle_bytes(port, bytes, now);
    }

    /// Does what is due by `now`; the line that is driven reads as active if it `follows`.
    pub(super) fn handle_timeout(&mut self, follows: bool, store: &mut Store, now: Instant) {
        let lines = if follows { self.inner.lines() } else { Default::default() };
        self.inner.handle_timeout(Pins { unlocked: false, lines }, now);
        self.inner.save(store.as_mut().expect("the store of its start"), now);
    }

    /// Returns the witness that it is.
    pub(super) fn witness(&self) -> Option<&Witness<MEMBERS, MEMBERS, NUMBERS, 4>> {
        self.inner.witness()
    }

    /// Returns the number of its newest frame, 0 before the first.
    pub(super) fn sequence(&self) -> u64 {
        self.witness().map_or(0, |witness| witness.member().sequence.newest())
    }

    /// Returns whose reset line is active. The server at each port has the port's number.
    pub(super) fn line(&self) -> Option<u8> {
        self.inner.lines().iter().next().map(PortId::number)
    }

    pub(super) fn poll_timeout(&self) -> Instant {
        self.inner.poll_timeout()
    }

    pub(super) fn pending(&mut self, port: PortId) -> &[u8] {
        self.inner.pending(port)
    }

    pub(super) fn sent(&mut self, port: PortId, count: usize) {
        self.inner.sent(port, count);
    }
}

/// Opens the flash again, as a start does.
fn reopen(store: &mut Store) -> &mut store::Store<Flash> {
    let flash = store.take().map_or_else(Flash::blank, |old| old.medium().clone());
    store.insert(Box::new(store::Store::open(flash)))
}

fn settings(setup: &Setup, me: NodeId, keys: &Keyring) -> Settings {
    let millis = |span: u64| u32::try_from(span).expect("a span of a test");
    let (pulse, distance) = setup.pulse_ms;
    let short = |span: u64| u16::try_from(span).expect("a span of a test");
    let port = |number| PortSettings { resets: NodeId::new(number), ..PortSettings::default() };
    Settings {
        cluster: CLUSTER,
        me,
        heartbeat_ms: millis(setup.heartbeat_ms),
        dead_ms: millis(setup.dead_ms),
        longest_promise_ms: millis(setup.promise_for(setup.promise_ms)),
        keys: keys.secrets().map(|(id, bytes)| (id, *bytes)).collect(),
        signer: keys.signer(),
        pulse_ms: short(pulse),
        distance_ms: short(distance),
        ports: (0..setup.nodes).map(port).collect(),
    }
}
