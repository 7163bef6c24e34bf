//! The state of a dongle, as text and as JSON, and whether the dongle fits a cluster.

use std::fmt::Write;
use std::path::Path;

use lifesign_control::report::FLASH_FAILS;
use lifesign_core::dongle::{Cause, Info, Lock, MAX_NAME_LEN};
use lifesign_core::frame;
use lifesign_core::node::{ClusterId, NodeId, NodeSet};
use lifesign_host::config::safety::cluster_id;
use lifesign_host::config::witness::place_of_witness;
use lifesign_host::config::{Config, Link};
use lifesign_os::text::{self, Page, Paint, span};
use serde::Serialize;

use super::history::History;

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

/// The capacity of a dongle.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Room {
    /// The number of nodes.
    pub nodes: u8,
    /// The number of groups.
    pub groups: u8,
    /// The longest frame in bytes.
    pub frame_len: u16,
}

/// A port of a dongle.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Port {
    /// Its number, from 1.
    pub port: u8,
    /// Its name.
    pub name: Option<String>,
    /// The node that its reset line resets, if there is one.
    pub resets: Option<String>,
    /// Whether the dongle was asked over this port.
    pub is_here: bool,
    /// Complete messages received.
    pub received: u32,
    /// Messages sent.
    pub sent: u32,
    /// Runs of bytes that were not a message.
    pub garbage: u32,
    /// Frames that were refused.
    pub refused: u32,
    /// Bytes lost because the dongle was too slow.
    pub overruns: u32,
    /// Messages that could not be sent.
    pub lost: u32,
}

impl DongleState {
    /// Returns the state `info` of the dongle on `device`, compared with `settings` if they are
    /// given.
    #[must_use]
    pub fn of(info: &Info, device: &Path, settings: Option<&Config>) -> Self {
        let is_own =
            |id: ClusterId| settings.filter(|settings| cluster_id(&settings.cluster) == id);
        let own = info.member.and_then(|(id, _)| is_own(id));
        let me = info.member.map(|(_, me)| me);
        let name = |node: NodeId| match own {
            Some(settings) => server_name(node, info, settings),
            None => format!("node {}", node.number()),
        };
        let mut faults = settings.map(|settings| faults(info, settings)).unwrap_or_default();
        faults.extend((info.starts == 0).then(|| FLASH_FAILS.to_owned()));
        let [major, minor, patch] = info.firmware;
        let (nodes, groups, frame_len) = info.limits;
        Self {
            device: device.display().to_string(),
            board: info.board.to_string(),
            firmware: format!("{major}.{minor}.{patch}"),
            version: info.version,
            lock: lock(info.lock),
            cluster_id: info.member.map(|(id, _)| format!("{:08x}", id.0)),
            cluster: own.map(|settings| settings.cluster.clone()),
            witness_number: me.map(place_of_witness).filter(|place| *place > 0),
            witness: me.zip(own).map(|(me, settings)| settings.name_of(me)),
            longest_promise_ms: info.longest_promise_ms,
            promises: info.promises,
            uptime_ms: info.uptime.as_micros() / 1000,
            starts: Some(info.starts).filter(|starts| *starts > 0),
            cause: cause(info.cause),
            boot: format!("{:016x}", info.boot.bits()),
            room: Room { nodes, groups, frame_len },
            hears: info.hears.iter().map(&name).collect(),
            port: info.port.saturating_add(1),
            ports: ports(info, name),
            resets: Vec::new(),
            faults,
            is_foreign: settings.is_some() && info.member.is_some() && own.is_none(),
        }
    }

    /// Adds the events of reset lines from the log.
    #[must_use]
    pub fn with_pulses(self, history: &History) -> Self {
        let about = history.events.iter().filter(|event| event.is_reset);
        let resets = about.map(|event| format!("{} ({})", event.text, event.when())).collect();
        Self { resets, ..self }
    }

    /// Returns the page as text.
    #[must_use]
    pub fn render(&self, page: Page) -> String {
        let mut text = format!(
            "{} on {}, firmware {}\n",
            page.paint(Paint::Heading, &format!("dongle {}", self.board)),
            self.device,
            self.firmware
        );
        let mut row = |name: &str, value: &str| text.push_str(&text::wrap(&label(name), value));
        row("cluster", &self.whose());
        row("lock", self.meaning());
        if self.cluster_id.is_some() {
            let wait = span(u64::from(self.longest_promise_ms));
            row(
                "promises",
                &match (self.promises, self.starts) {
                    (true, _) => format!("yes, up to {wait}"),
                    (false, Some(_)) => format!("not yet: the dongle waits {wait} after booting"),
                    (false, None) => "never: the dongle cannot count its boots".to_owned(),
                },
            );
        }
        let starts = self.starts.map_or_else(
            || "cannot count its boots".to_owned(),
            |starts| format!("boot number {starts}"),
        );
        row("running", &format!("{}, {starts}, {}", span(self.uptime_ms), self.cause));
        let Room { nodes, groups, frame_len } = self.room;
        row("room", &format!("{nodes} nodes, {groups} groups, frames of {frame_len} bytes"));
        let heard: Vec<&str> = self.hears.iter().map(String::as_str).collect();
        row("hears", &text::list(&heard));
        // Only the last events are shown; `lifesign dongle log` shows all.
        for reset in self.resets.iter().rev().take(3).rev() {
            row("resets", reset);
        }
        text.push_str(&self.table(page));
        for fault in &self.faults {
            let mark = page.paint(Paint::Bad, "error:");
            let _ = writeln!(text, "{mark} {fault}");
        }
        text
    }

    fn whose(&self) -> String {
        let Some(id) = &self.cluster_id else {
            return "none yet; the dongle forwards nothing: see `lifesign dongle provision --help`"
                .to_owned();
        };
        let number = self.witness_number.unwrap_or_default();
        match (&self.cluster, &self.witness) {
            (Some(cluster), Some(witness)) => {
                format!("{cluster} (id {id}), as witness {witness}, number {number}")
            }
            _ if self.is_foreign => {
                format!("not the configured cluster (id {id}), as witness {number}")
            }
            _ => format!("id {id}, as witness {number}; use --settings to see its name"),
        }
    }

    fn meaning(&self) -> &'static str {
        match self.lock {
            "unprovisioned" => "open: accepts the first configuration that it receives",
            "unlocked" => "unlocked by hand: accepts any configuration; release the unlock pin",
            _ => "locked: accepts only a configuration signed with a key of its cluster",
        }
    }

    fn table(&self, page: Page) -> String {
        let head = "  port name             received     sent  garbage  refused  overrun     lost";
        let mut text = format!("{}\n", page.paint(Paint::Heading, head));
        for port in &self.ports {
            let name = page.fit(port.name.as_deref().unwrap_or("-"), 15);
            let _ = write!(text, "  {:>4} {name}", port.port);
            let counts = [
                (port.received, false),
                (port.sent, false),
                (port.garbage, true),
                (port.refused, true),
                (port.overruns, true),
                (port.lost, true),
            ];
            for (count, is_bad) in counts {
                let shown = format!("{count:>9}");
                let is_bad = is_bad && count > 0;
                text.push_str(&if is_bad { page.paint(Paint::Warning, &shown) } else { shown });
            }
            if let Some(node) = &port.resets {
                let _ = write!(text, "  resets {node}");
            }
            text.push_str(if port.is_here { "  < this port\n" } else { "\n" });
        }
        text
    }
}

/// Returns the beginning of `name` that a dongle can store.
pub(super) fn short(name: &str) -> heapless::String<MAX_NAME_LEN> {
    let mut short = heapless::String::new();
    for letter in name.chars() {
        // The rest of the name does not fit.
        if short.push(letter).is_err() {
            break;
        }
    }
    short
}

/// Returns the name of the server that the dongle has under the number `node`. The order in
/// `settings` may have changed since the dongle was provisioned.
pub(super) fn server_name(node: NodeId, info: &Info, settings: &Config) -> String {
    let by_place = settings.name_of(node);
    let port = info.ports.iter().find(|port| port.resets == Some(node));
    let moved = port.filter(|port| !port.name.is_empty() && port.name != short(&by_place));
    moved.map_or(by_place, |port| {
        let known = settings.members().find(|(_, name)| short(name) == port.name);
        known.map_or(port.name.as_str(), |(_, name)| name).to_owned()
    })
}

/// Returns the beginning of a line of the page.
fn label(name: &str) -> String {
    format!("  {name:<10}")
}

fn ports(info: &Info, name_of: impl Fn(NodeId) -> String) -> Vec<Port> {
    let numbered = (1..).zip(&info.ports);
    numbered
        .map(|(port, about)| Port {
            port,
            name: Some(about.name.to_string()).filter(|name| !name.is_empty()),
            resets: about.resets.map(&name_of),
            is_here: port == info.port.saturating_add(1),
            received: about.received,
            sent: about.sent,
            garbage: about.garbage,
            refused: about.refused,
            overruns: about.overruns,
            lost: about.lost,
        })
        .collect()
}

/// Returns why the dongle with the state `info` does not fit the cluster of `settings`.
fn faults(info: &Info, settings: &Config) -> Vec<String> {
    let mut faults = room_faults(info, settings);
    let cluster = &settings.cluster;
    let Some((id, me)) = info.member else {
        faults.push(format!(
            "the dongle is not provisioned, and does nothing for cluster {cluster}: run `lifesign \
             dongle provision`"
        ));
        return faults;
    };
    if id != cluster_id(cluster) {
        faults.push(format!(
            "the dongle belongs to another cluster: its id is {:08x}, and that of {cluster} is \
             {:08x}",
            id.0,
            cluster_id(cluster).0
        ));
        return faults;
    }
    if !settings.members().any(|(member, _)| member == me) {
        faults.push(format!("the configuration has no witness number {}", place_of_witness(me)));
    }
    let needed = settings.timing.longest_promise;
    if !is_current(info) && u64::from(info.longest_promise_ms) * 1000 < needed.as_micros() {
        faults.push(format!(
            "its longest promise is {}, but the configuration needs {needed}: provision the dongle \
             again",
            span(u64::from(info.longest_promise_ms))
        ));
    }
    faults.extend(missing_lines(info, me, settings));
    faults
}

/// Returns whether its firmware takes derived keys, and learns its timing from the cluster.
pub(super) fn is_current(info: &Info) -> bool {
    info.firmware >= [0, 2, 0]
}

/// Returns a fault for each node that the dongle, as witness `me`, should be able to reset
/// according to the settings, but for which it has no reset line.
fn missing_lines(info: &Info, me: NodeId, settings: &Config) -> Vec<String> {
    let serial = settings.links.iter().filter_map(Link::serial);
    let wanted = serial.filter(|serial| serial.witness == Some(me)).map(|serial| serial.resets);
    let wanted = wanted.fold(NodeSet::EMPTY, NodeSet::union);
    let wired = info
        .ports
        .iter()
        .filter_map(|port| settings.node(&server_name(port.resets?, info, settings)))
        .collect();
    let missing = wanted.difference(wired);
    let said = missing.iter().map(|node| {
        let node = settings.name_of(node);
        format!(
            "the dongle has no reset line to {node}, but the configuration names one: provision \
             the dongle with `--resets`"
        )
    });
    said.collect()
}

/// Returns in which way the cluster of `settings` is too large for the dongle.
pub(super) fn room_faults(info: &Info, settings: &Config) -> Vec<String> {
    let (nodes, groups, frame_len) = info.limits;
    let mut faults = Vec::new();
    let mut weigh = |what: &str, room: usize, needed: usize| {
        if needed > room {
            faults
                .push(format!("it has room for {room} {what}, but the configuration has {needed}"));
        }
    };
    weigh("nodes", usize::from(nodes), settings.nodes.len());
    weigh("groups", usize::from(groups), settings.groups.len());
    let members = settings.nodes.len() + settings.witnesses.len();
    let longest = frame::longest(members, settings.groups.len()).min(frame::MAX_FRAME_LEN);
    weigh("bytes of a frame", usize::from(frame_len), longest);
    faults
}

pub(super) const fn lock(lock: Lock) -> &'static str {
    match lock {
        Lock::Unprovisioned => "unprovisioned",
        Lock::Locked => "locked",
        Lock::Unlocked => "unlocked",
    }
}

/// Returns the reason for a dongle's start, as the end of a sentence.
#[must_use]
pub const fn cause(cause: Cause) -> &'static str {
    match cause {
        Cause::Power => "after power-on",
        Cause::BrownOut => "after a brown-out of its power supply",
        Cause::Pin => "after a reset by its button or pin",
        Cause::Watchdog => "after a reset by its watchdog: the firmware had hung",
        Cause::Fault => "after an internal fault",
        Cause::Software => {
            "after a restart by the firmware itself, such as for a new configuration"
        }
        _ => "for an unknown reason",
    }
}
