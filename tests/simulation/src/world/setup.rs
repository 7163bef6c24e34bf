//! What a world is made of.

use lifesign_core::config::Lease;
use lifesign_core::group::{Failback, Guard};
use lifesign_core::time::Duration;
use serde::{Deserialize, Serialize};

use super::Micros;

/// How serial lines run, besides the network.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Wiring {
    /// One line between the first two servers.
    NullModem,
    /// A line from each server to the next, and from the last to the first.
    Ring,
    /// A line from each server to the dongle, which is the only witness and on no network.
    Dongle,
}

/// A second cluster on the same network: two servers with the numbers of the first two.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Neighbours {
    /// It has another key, and the same cluster id.
    OtherKey,
    /// It has the same key, and another cluster id.
    OtherCluster,
}

/// Which commands a promotable service has.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Replication {
    /// All: it is `lifesign:postgres`.
    Synchronous,
    /// All that a file can name but `wait_for`.
    Asynchronous,
    /// Only those of earlier releases.
    Scored,
}

/// Where a fence at the shared disk stands among those of a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum StorageFence {
    /// It is the only one.
    Alone,
    /// It is used if the server cannot be rebooted.
    AfterPower,
}

/// What a world is made of.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Setup {
    /// How many servers.
    pub nodes: u8,
    /// How many witnesses: 0, 1 or 3.
    pub witnesses: u8,
    /// How many groups; group g prefers node g modulo the number of nodes.
    pub groups: u8,
    /// How many links between everybody.
    pub links: u8,
    /// The heartbeat, in milliseconds.
    pub heartbeat_ms: u64,
    /// The silence after which a peer is lost, in milliseconds.
    pub dead_ms: u64,
    /// The promise, in milliseconds, before a guard lengthens it.
    pub promise_ms: u64,
    /// The age at which authority ends, in milliseconds, if it is not the longest safe one.
    #[serde(default)]
    pub authority_ms: Option<u64>,
    /// What is assumed of the clocks' rates, in millionths.
    pub clock_error: u32,
    /// The guard of every group.
    pub guard: Guard,
    /// The failback of every group.
    pub failback: Failback,
    /// How long starting and stopping take, in microseconds.
    pub start_us: Micros,
    /// The `stop_timeout` where the guard is `stop`, in milliseconds.
    pub stop_ms: u64,
    /// Whether the servers have a watchdog. Unless it is said, they have with the guard `stop`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub watchdog: Option<bool>,
    /// How serial lines run, if there are any. They are one more link, the last.
    pub wiring: Option<Wiring>,
    /// The speed of serial lines, in bits a second; a byte takes ten.
    pub baud: u64,
    /// What is assumed of the witnesses' clocks' rates, in millionths.
    pub witness_error: u32,
    /// How long a reset line is active, and the least time between two pulses, in milliseconds.
    pub pulse_ms: (u64, u64),
    /// How long a server takes from the end of a reset to the start of its process, in
    /// microseconds.
    pub boot_us: Micros,
    /// The servers that do not rehearse, like those of an earlier release.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub without_rehearsal: Vec<u8>,
    /// For how long a failure counts, if not for 100 heartbeats.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failure_window_ms: Option<u64>,
    /// Whether servers and witness servers know names, and so write frames of version 2.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_names: bool,
    /// Whether they also agree on their configuration, so that the files can change.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_agreement: bool,
    /// Whether services have OCF agents, and not commands.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_agents: bool,
    /// Whether groups with the guard `fence` have `fence_if_stuck`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub fences_if_stuck: bool,
    /// Whether there is a second cluster on the same network.
    #[serde(default)]
    pub neighbours: Option<Neighbours>,
    /// Which group follows which: it runs only where that one does.
    #[serde(default)]
    pub with: Vec<(u8, u8)>,
    /// Which group never runs where which other one does; that other one comes first.
    #[serde(default)]
    pub apart: Vec<(u8, u8)>,
    /// Whether groups have addresses alone; otherwise each has one service.
    #[serde(default)]
    pub is_bare: bool,
    /// The nodes whose own file lacks the services.
    #[serde(default)]
    pub without_services: Vec<u8>,
    /// Whether that service is promotable, with a replica on each server.
    #[serde(default)]
    pub has_replicas: bool,
    /// What the failure of a health check weighs; without a weight its server is not ready.
    #[serde(default)]
    pub weight: Option<u16>,
    /// Whether that check is about a shared disk.
    #[serde(default)]
    pub checks_disk: bool,
    /// Whether an agent can reboot each server.
    #[serde(default)]
    pub has_fence_agents: bool,
    /// Whether only a server that is ready may hold a group.
    #[serde(default)]
    pub requires_ready: bool,
    /// How long the action takes that each group has for every state, if it has one.
    #[serde(default)]
    pub action_us: Option<Micros>,
    /// Whether each group has two services on every node, before its own.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_everywhere: bool,
    /// Whether a start takes effect only at its end, also if its command is killed before that.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub delegates_starts: bool,
    /// The `fence_delay` of a fenced pair, in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fence_delay_ms: Option<u64>,
    /// How long a fence agent takes, if not as long as a start.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fence_us: Option<Micros>,
    /// Whether the guarded services write to a shared disk, at which servers are fenced.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub storage_fence: Option<StorageFence>,
    /// Whether the service of the first group is a database with data and a client.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub data: Option<Replication>,
    /// Whether the last server is at its second site.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_remote: bool,
    /// Whether the second group avoids it, and checks its replica.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_readers: bool,
    /// Whether two servers have a quorum disk, and no other witness.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_quorum_disk: bool,
    /// The `moves` of each group, if it may not leave each node twice.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub moves: Option<u8>,
    /// How many more servers an edit can add.
    #[serde(default)]
    pub spare_servers: u8,
    /// How many more machines can be the first witness. They have derived keys.
    #[serde(default)]
    pub spare_witnesses: u8,
}

impl Setup {
    /// The timeout of a watchdog in milliseconds, and how long its reset takes.
    pub(super) const WATCHDOG_MS: u64 = 1000;
    pub(super) const RESET_MS: u64 = 10;

    /// Returns the fast profile: a heartbeat of 5 ms and a promise of 25 ms.
    #[must_use]
    pub fn fast(nodes: u8, witnesses: u8) -> Self {
        Self {
            nodes,
            witnesses,
            groups: 1,
            links: 1,
            heartbeat_ms: 5,
            dead_ms: 22,
            promise_ms: 25,
            authority_ms: None,
            clock_error: 10_000,
            guard: Guard::Address,
            failback: Failback::Off,
            start_us: 100,
            stop_ms: 6,
            watchdog: None,
            has_agreement: false,
            has_agents: false,
            fences_if_stuck: false,
            without_rehearsal: Vec::new(),
            failure_window_ms: None,
            has_names: false,
            wiring: None,
            baud: 115_200,
            witness_error: 10_000,
            pulse_ms: (50, 500),
            boot_us: 300_000,
            neighbours: None,
            with: Vec::new(),
            apart: Vec::new(),
            is_bare: false,
            without_services: Vec::new(),
            has_replicas: false,
            weight: None,
            checks_disk: false,
            has_fence_agents: false,
            requires_ready: false,
            action_us: None,
            has_everywhere: false,
            delegates_starts: false,
            fence_delay_ms: None,
            fence_us: None,
            storage_fence: None,
            data: None,
            has_remote: false,
            has_readers: false,
            has_quorum_disk: false,
            moves: None,
            spare_servers: 0,
            spare_witnesses: 0,
        }
    }

    /// Returns the standard profile: a heartbeat of 100 ms and a promise of 1 s.
    #[must_use]
    pub fn standard(nodes: u8, witnesses: u8) -> Self {
        Self {
            heartbeat_ms: 100,
            dead_ms: 700,
            promise_ms: 1000,
            stop_ms: 200,
            ..Self::fast(nodes, witnesses)
        }
    }

    /// Returns a profile that a serial line can carry in half of its time: a heartbeat of 25 ms and
    /// a promise of 125 ms.
    #[must_use]
    pub fn wired(nodes: u8, witnesses: u8, wiring: Wiring) -> Self {
        Self {
            heartbeat_ms: 25,
            dead_ms: 110,
            promise_ms: 125,
            stop_ms: 30,
            wiring: Some(wiring),
            baud: 460_800,
            ..Self::fast(nodes, witnesses)
        }
    }

    /// Returns whether serial lines carry what everybody says at a heartbeat in half of its time.
    #[must_use]
    pub fn has_room_on_lines(&self) -> bool {
        const FRAME_BITS: u64 = 130 * 10;
        let bits = (u64::from(self.nodes) + 1) * FRAME_BITS;
        self.wiring.is_none() || bits * 1000 * 2 <= self.baud * self.heartbeat_ms
    }

    /// Returns whether the servers have a watchdog.
    #[must_use]
    pub fn has_watchdog(&self) -> bool {
        self.watchdog.unwrap_or(self.guard == Guard::Stop)
    }

    /// Returns the group that a group follows.
    pub(crate) fn leader_of(&self, group: u8) -> Option<u8> {
        self.with.iter().find(|(follower, _)| *follower == group).map(|(_, leader)| *leader)
    }

    /// Returns what the files assume of all clocks, in millionths.
    pub(super) fn written_clock_error(&self) -> u32 {
        self.clock_error.max(if self.witnesses > 0 { self.witness_error } else { 0 })
    }

    /// Returns how long a group's promises last in milliseconds, if the file has `promise_ms`. This
    /// is written from the manual, so that the oracles judge the daemon's own formula.
    #[must_use]
    pub fn promise_for(&self, promise_ms: u64) -> u64 {
        let (spent, error) = (self.spent().as_micros(), u64::from(self.written_clock_error()));
        let added = spent * (1_000_000 + error) / (1_000_000 - error);
        promise_ms + if spent == 0 { 0 } else { (added + 2).div_ceil(1000) }
    }

    /// Returns what a guard takes of a promise: the daemon's lateness, the stop and the watchdog.
    pub(crate) fn spent(&self) -> Duration {
        const MARGIN_MS: u64 = 100;
        match self.guard {
            Guard::Address => Duration::ZERO,
            Guard::Fence => Duration::from_millis(self.heartbeat_ms),
            Guard::Stop if self.is_bare => {
                Duration::from_millis(self.heartbeat_ms) + self.watchdog_overshoot()
            }
            Guard::Stop => {
                Duration::from_millis(self.heartbeat_ms + self.stop_ms + MARGIN_MS)
                    + self.watchdog_overshoot()
            }
        }
    }

    /// Returns the age at which authority ends.
    #[must_use]
    pub fn authority(&self) -> Duration {
        let lease = Lease {
            promise: Duration::from_millis(self.promise_for(self.promise_ms)),
            stop: self.spent(),
            granularity: Duration::ZERO,
            overshoot: Duration::ZERO,
            holder_error: self.written_clock_error(),
            voter_error: self.written_clock_error(),
        };
        let safe = lease.authority().unwrap_or_default();
        self.authority_ms.map_or(safe, Duration::from_millis)
    }

    /// Returns K: by how much a reset may come after the limit of feeding.
    pub(super) fn watchdog_overshoot(&self) -> Duration {
        Duration::from_millis(if self.has_watchdog() {
            2 * Self::WATCHDOG_MS + Self::RESET_MS
        } else {
            0
        })
    }

    /// Returns how long an agent may take before it is killed.
    pub(super) const fn command_limit(&self) -> Micros {
        self.heartbeat_ms * 20 * 1000
    }

    /// Returns for how long a failure counts, and a move because of a health check.
    #[must_use]
    pub fn failure_window(&self) -> Duration {
        Duration::from_millis(self.failure_window_ms.unwrap_or(self.heartbeat_ms * 100))
    }

    /// Returns a third of a heartbeat: the pace of clients and disks.
    #[must_use]
    pub const fn tick(&self) -> Micros {
        self.heartbeat_ms * 1000 / 3
    }

    /// Returns the `lag_limit` of replicas in milliseconds: 50 ticks, unless that is too short.
    pub(super) fn lag_limit_ms(&self) -> u64 {
        (50 * self.heartbeat_ms / 3).max(500)
    }

    /// Returns how many servers there are, with the spare ones.
    #[must_use]
    pub const fn servers(&self) -> u8 {
        self.nodes + self.spare_servers
    }

    /// Returns the members of the first file.
    pub(super) fn first_members(&self) -> impl Iterator<Item = u8> + use<> {
        (0..self.nodes).chain(16..16 + self.witnesses)
    }

    /// Returns the number of the last witness, which is the dongle if there is one.
    pub(super) const fn last_witness(&self) -> u8 {
        15 + self.witnesses + self.spare_witnesses
    }

    /// Returns what the second cluster on the network is made of.
    pub(super) fn of_neighbours(&self) -> Self {
        Self { nodes: 2, witnesses: 0, wiring: None, has_agreement: false, ..self.clone() }
    }

    /// Returns whether the host `number` is a dongle.
    pub(super) fn is_dongle(&self, number: u8) -> bool {
        number == self.last_witness() && self.wiring == Some(Wiring::Dongle)
    }

    /// Returns how many serial ports the host `number` has.
    pub(super) fn ports(&self, number: u8) -> usize {
        let is_server = number < self.nodes;
        match self.wiring {
            Some(Wiring::NullModem) => usize::from(number < 2),
            Some(Wiring::Ring) if is_server => 2,
            Some(Wiring::Dongle) if is_server => 1,
            Some(Wiring::Dongle) if self.is_dongle(number) => self.nodes.into(),
            Some(Wiring::Ring | Wiring::Dongle) | None => 0,
        }
    }
}
