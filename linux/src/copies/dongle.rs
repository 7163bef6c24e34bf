//! The released types of `lifesign dongle` that take a configuration.

use std::path::{Path, PathBuf};

use lifesign_core::dongle::Event;
use lifesign_core::dongle::Info;
use lifesign_core::group::GroupId;
use lifesign_core::node::BootId;
use lifesign_core::time::Duration;
use lifesign_os::text::Page;
use lifesign_tools::dongle::client::Client;
use lifesign_tools::dongle::history::{self, Entry};
use lifesign_tools::dongle::line::Line;
use lifesign_tools::dongle::provision::{self, ProvisionOptions};
use lifesign_tools::dongle::state::{self, Port, Room};
use lifesign_tools::dongle::{DongleError, try_reset};
use serde::Serialize;

use super::settings::Settings;

/// The log of a dongle, the oldest event first.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct History {
    /// The events.
    pub events: Vec<Entry>,
}

impl History {
    pub(crate) fn inner(&self) -> history::History {
        let Self { events } = self.clone();
        history::History { events }
    }

    pub(crate) fn from_inner(inner: history::History) -> Self {
        let history::History { events } = inner;
        Self { events }
    }

    pub fn new(
        events: &[(u32, Event)],
        info: &Info,
        wall_us: u64,
        settings: Option<&Settings>,
    ) -> Self {
        Self::from_inner(history::History::new(
            events,
            info,
            wall_us,
            settings.map(Settings::inner).as_ref(),
        ))
    }

    pub fn render(&self) -> String {
        self.inner().render()
    }
}

/// The state of a dongle.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct DongleState {
    /// The device over which the dongle was asked.
    pub device: String,
    /// The board.
    pub board: String,
    /// The version of its firmware.
    pub firmware: String,
    /// The version of its protocol.
    pub version: u8,
    /// `unprovisioned`, `locked` or `unlocked`.
    pub lock: &'static str,
    /// The id of its cluster, in hexadecimal.
    pub cluster_id: Option<String>,
    /// The name of its cluster, if the given settings are those of the cluster.
    pub cluster: Option<String>,
    /// Which witness it is, from 1.
    pub witness_number: Option<u8>,
    /// The name of that witness.
    pub witness: Option<String>,
    /// Its longest promise; after a start the dongle makes no promises for this long.
    pub longest_promise_ms: u32,
    /// Whether the dongle makes promises already.
    pub promises: bool,
    /// How long the dongle has been running.
    pub uptime_ms: u64,
    /// How often the dongle has started; `None` if it cannot count its starts.
    pub starts: Option<u32>,
    /// The reason for its last start.
    pub cause: &'static str,
    /// Its boot id, in hexadecimal.
    pub boot: String,
    /// Its capacity.
    pub room: Room,
    /// The nodes whose heartbeats arrive.
    pub hears: Vec<String>,
    /// The port over which the dongle was asked, from 1.
    pub port: u8,
    /// All ports.
    pub ports: Vec<Port>,
    /// Events of its reset lines, the latest last.
    pub resets: Vec<String>,
    /// Why the dongle does not fit the cluster of the settings.
    pub faults: Vec<String>,
    /// Whether the dongle belongs to another cluster than the settings.
    pub is_foreign: bool,
}

impl DongleState {
    pub(crate) fn inner(&self) -> state::DongleState {
        let Self {
            device,
            board,
            firmware,
            version,
            lock,
            cluster_id,
            cluster,
            witness_number,
            witness,
            longest_promise_ms,
            promises,
            uptime_ms,
            starts,
            cause,
            boot,
            room,
            hears,
            port,
            ports,
            resets,
            faults,
            is_foreign,
        } = self.clone();
        state::DongleState {
            device,
            board,
            firmware,
            version,
            lock,
            cluster_id,
            cluster,
            witness_number,
            witness,
            longest_promise_ms,
            promises,
            uptime_ms,
            starts,
            cause,
            boot,
            room,
            hears,
            port,
            ports,
            resets,
            faults,
            is_foreign,
        }
    }

    pub(crate) fn from_inner(inner: state::DongleState) -> Self {
        let state::DongleState {
            device,
            board,
            firmware,
            version,
            lock,
            cluster_id,
            cluster,
            witness_number,
            witness,
            longest_promise_ms,
            promises,
            uptime_ms,
            starts,
            cause,
            boot,
            room,
            hears,
            port,
            ports,
            resets,
            faults,
            is_foreign,
        } = inner;
        Self {
            device,
            board,
            firmware,
            version,
            lock,
            cluster_id,
            cluster,
            witness_number,
            witness,
            longest_promise_ms,
            promises,
            uptime_ms,
            starts,
            cause,
            boot,
            room,
            hears,
            port,
            ports,
            resets,
            faults,
            is_foreign,
        }
    }

    pub fn of(info: &Info, device: &Path, settings: Option<&Settings>) -> Self {
        Self::from_inner(state::DongleState::of(
            info,
            device,
            settings.map(Settings::inner).as_ref(),
        ))
    }

    pub fn with_pulses(self, history: &History) -> Self {
        Self::from_inner(self.inner().with_pulses(&history.inner()))
    }

    pub fn render(&self, page: Page) -> String {
        self.inner().render(page)
    }
}

/// What a dongle is to store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Provisioning(provision::Provisioning);

impl Provisioning {
    pub fn new(settings: &Settings, options: &ProvisionOptions) -> Result<Self, DongleError> {
        provision::Provisioning::new(&settings.inner(), options).map(Self)
    }

    pub fn explain(&self, info: &Info, device: &Path, speed: Option<u32>) -> String {
        self.0.explain(info, device, speed)
    }

    pub fn carry_out(&self, client: &mut Client, info: Info) -> Result<String, DongleError> {
        self.0.carry_out(client, info)
    }

    pub fn faults(info: &Info, settings: &Settings) -> Vec<String> {
        provision::Provisioning::faults(info, &settings.inner())
    }
}

/// The test of a reset line.
#[derive(Debug)]
pub struct ResetTest(try_reset::ResetTest);

impl ResetTest {
    pub fn new(
        line: Line,
        settings: &Settings,
        pair: (&str, &str),
        state_dir: Option<PathBuf>,
    ) -> Result<Self, DongleError> {
        try_reset::ResetTest::new(line, &settings.inner(), pair, state_dir).map(Self)
    }

    pub fn find(&mut self, name_of: impl Fn(GroupId) -> String) -> Result<BootId, DongleError> {
        self.0.find(name_of)
    }

    pub fn run(&mut self, boot: BootId, limit: Duration) -> Result<PathBuf, DongleError> {
        self.0.run(boot, limit)
    }
}
