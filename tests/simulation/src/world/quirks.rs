//! In what one machine differs from the others.

use lifesign_core::time::Duration;

/// In what a machine differs from the others. Spans are in [ticks](super::Setup::tick).
#[derive(Clone, Copy, Debug, Default)]
pub struct Quirks {
    /// Whether it runs the program of an earlier release, which speaks version 1 alone.
    pub is_earlier: bool,
    /// Whether its program knows nothing of floors, from its next start on.
    pub lacks_floors: bool,
    /// Whether it finds every file wrong that another server offers.
    pub refuses: bool,
    /// Whether it cannot install a file.
    pub is_full: bool,
    /// Whether nothing of its file can become active without a restart.
    pub file_waits: bool,
    /// Whether its agents fail to reboot others, which no test shows.
    pub cannot_fence: bool,
    /// Whether the shared disk refuses to register it.
    pub cannot_register: bool,
    /// Whether the writes of stamps fail.
    pub cannot_stamp: bool,
    /// The services that do not stop, one bit for each group with which they were installed.
    pub stuck: u8,
    /// How long a service takes to stop at least.
    pub stop: u64,
    /// How long the agent of a storage fence takes before its effect, and again after it.
    pub storage_delay: u64,
    /// How long writes of agreed configurations, floors and stamps take.
    pub latency: u64,
    /// How much longer the last two take on a server.
    pub floor_latency: u64,
    /// The longest promise that its file allows, as a witness server.
    pub limit: Option<Duration>,
    /// The number of its address. Without one, it gets the frames of all servers.
    pub address: Option<u8>,
    /// Its own `dispute`, from its next start until the configuration changes.
    pub dispute: Option<Duration>,
    /// What stands for the names of the database's group and service; with 0 it has no floor.
    pub floor_name: Option<u32>,
    /// Its own `lag_limit`.
    pub lag_limit: Option<Duration>,
    /// Whether its node is not told of the storage fences.
    pub lacks_storage_fences: bool,
}
