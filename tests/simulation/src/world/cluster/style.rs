//! What all [files](super::files) of a cluster have in common, and each as the world has it.

use std::collections::HashMap;
use std::sync::{Arc, LazyLock, Mutex};

use lifesign_core::group::{Failback, Guard};
use lifesign_core::node::NodeId;
use lifesign_host::agreement::Known;

use super::files::{ADDED_BY_STOP, DEAD, FILES, HEARTBEAT, LONGEST, STOP_TIME, Shape};
use super::{DONGLE, SERVERS, TICK, TICK_MS, machine, ticks};
use crate::world::file::{Check, File, GroupFile, Moved, ServiceFile, Text, Timing, member_name};
use crate::world::programs::Slot;
use crate::world::{Replication, Setup, StorageFence, Wiring};

/// By how many parts in a million a clock can be wrong.
pub(super) const CLOCK_ERROR: u32 = 30_000;
/// The `stop_timeout` with other guards.
const PATIENCE: u64 = 1200;

/// What all files of a cluster have in common.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Style {
    /// The guard of the groups that have services.
    pub guard: Guard,
    /// Whether they have `fence_if_stuck`.
    pub fences_if_stuck: bool,
    /// Whether servers are fenced at a shared disk.
    pub storage_fence: Option<StorageFence>,
    /// Whether the first service is a database.
    pub data: Option<Replication>,
    /// The servers at its second site, one bit each.
    pub remote: u8,
    /// Whether the second group avoids it, and checks its replica.
    pub has_readers: bool,
    /// Whether the groups have a health check otherwise.
    pub has_checks: bool,
    /// Whether failures count for longer than any story lasts.
    pub remembers_failures: bool,
    /// After how long the first group returns to the server that it prefers, if it does.
    pub hold_off: Option<u64>,
    /// Whether a dongle is the only link of the files that have one.
    pub is_serial_only: bool,
}

/// A file, and what its first server makes of it when the cluster is installed.
#[derive(Debug)]
pub(super) struct Written {
    pub(super) text: Arc<Text>,
    pub(super) installed: Known,
}

impl Style {
    /// Returns that of plain services.
    #[must_use]
    pub const fn new(guard: Guard) -> Self {
        Self {
            guard,
            fences_if_stuck: false,
            storage_fence: None,
            data: None,
            remote: 0,
            has_readers: false,
            has_checks: false,
            remembers_failures: false,
            hold_off: None,
            is_serial_only: false,
        }
    }

    /// Returns that of a database.
    #[must_use]
    pub const fn replicated(guard: Guard, mode: Replication) -> Self {
        Self { data: Some(mode), ..Self::new(guard) }
    }

    pub(super) fn setup(self) -> Setup {
        Setup {
            groups: 2,
            heartbeat_ms: HEARTBEAT * TICK_MS,
            dead_ms: DEAD * TICK_MS,
            promise_ms: LONGEST * TICK_MS,
            stop_ms: STOP_TIME * TICK_MS,
            clock_error: CLOCK_ERROR,
            witness_error: CLOCK_ERROR,
            guard: self.guard,
            start_us: TICK,
            boot_us: 20 * TICK,
            wiring: Some(Wiring::Dongle),
            baud: 4_000_000,
            moves: Some(4),
            has_agreement: true,
            has_fence_agents: self.guard == Guard::Fence,
            fences_if_stuck: self.fences_if_stuck,
            storage_fence: self.storage_fence,
            data: self.data,
            spare_witnesses: 2,
            ..Setup::fast(machine(SERVERS - 1) + 1, 1)
        }
    }

    /// Returns one of the files. Each is parsed once for all stories.
    pub(super) fn written(self, file: usize) -> Arc<Written> {
        type Cache = HashMap<(Style, usize), Arc<Written>>;
        static CACHE: LazyLock<Mutex<Cache>> = LazyLock::new(Mutex::default);
        let parse = || {
            let (shape, setup) = (&FILES[file], self.setup());
            let text = self.file(shape, &setup).load(&setup).unwrap_or_else(|why| panic!("{why}"));
            let first = (NodeId::at(0).expect("a first node"), &*member_name(text.file.servers[0]));
            let installed = Known::first(&text.loaded, first).expect("no names to look up");
            Arc::new(Written { text: Arc::new(text), installed })
        };
        let mut cache = CACHE.lock().unwrap_or_else(std::sync::PoisonError::into_inner);
        Arc::clone(cache.entry((self, file)).or_insert_with(parse))
    }

    fn file(self, shape: &Shape, setup: &Setup) -> File {
        let wait = shape.promise + if self.guard == Guard::Stop { ADDED_BY_STOP } else { 0 };
        let (has_wire, is_pair) =
            (shape.witness == Some(DONGLE), shape.is_fenced_pair && self.guard == Guard::Fence);
        File {
            title: shape.name,
            servers: shape.servers.iter().copied().map(machine).collect(),
            witnesses: shape.witness.map(machine).into_iter().collect(),
            has_quorum_disk: shape.has_disk,
            fence_delay_ms: is_pair.then_some(10 * TICK_MS),
            timing: Timing {
                heartbeat_ms: HEARTBEAT * shape.slowness * TICK_MS,
                dead_ms: shape.dead * shape.slowness * TICK_MS,
                promise_ms: shape.promise * TICK_MS,
                settle_ms: DEAD * shape.slowness * TICK_MS,
                dispute_ms: wait * TICK_MS,
                offer_ms: wait * TICK_MS,
            },
            networks: (!(has_wire && self.is_serial_only)).into(),
            has_wire,
            moved: shape.moved.map(|(server, address)| Moved { server: machine(server), address }),
            groups: (0..2).map(|group| self.group(shape, group, setup)).collect(),
            fillers: shape.fillers,
            ..File::new(setup, 0)
        }
    }

    /// The second group prefers the last server.
    fn group(self, shape: &Shape, number: u8, setup: &Setup) -> GroupFile {
        let each = |bits: u8| (0..8).filter(move |at| bits >> at & 1 == 1);
        let service = |program: u8| {
            let service = ServiceFile::new(setup, program, Slot::Main);
            let stop = if self.guard == Guard::Stop { STOP_TIME } else { PATIENCE };
            let monitor = if service.replication.is_some() { 100 } else { 600 };
            ServiceFile { stop_ms: stop * TICK_MS, monitor_ms: monitor * TICK_MS, ..service }
        };
        let services: Vec<_> = each(shape.services[usize::from(number)]).map(service).collect();
        let mut prefer: Vec<u8> = shape.servers.iter().copied().map(machine).collect();
        let (is_first, has_readers) = (number == 0, number == 1 && self.has_readers);
        if !is_first {
            prefer.reverse();
        }
        let hold_off = self.hold_off.filter(|_| is_first).map(ticks);
        GroupFile {
            is_renamed: false,
            addresses: each(shape.addresses[usize::from(number)]).collect(),
            guard: if services.is_empty() { Guard::Address } else { self.guard },
            remote: each(self.remote)
                .filter(|server| is_first && prefer.contains(server))
                .collect(),
            prefer,
            failback: hold_off.map_or(Failback::Off, Failback::After),
            failure_window: ticks(if self.remembers_failures || has_readers { 600_000 } else { 1 }),
            with: None,
            apart: Vec::new(),
            avoid: Vec::from_iter(has_readers.then_some(0)),
            check: (has_readers.then_some(Check::Replica))
                .or_else(|| self.has_checks.then_some(Check::Process)),
            services,
        }
    }
}
