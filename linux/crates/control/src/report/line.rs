//! The parts of a report about serial lines, dongles, and whether the IP network works.

use serde::{Deserialize, Serialize};

/// The state of one port of a serial link. Counters begin when the link is first opened.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PortReport {
    /// Its device.
    pub device: String,
    /// `up`, or `down: ` and the reason.
    pub state: String,
    /// While the port is up: `good`, or what is probably wrong with the line.
    pub diagnosis: Option<String>,
    /// Messages sent.
    pub sent: u64,
    /// Complete frames received.
    pub received: u64,
    /// How many of these were forwarded to the other ports.
    pub relayed: u64,
    /// How many of these had already arrived at another port.
    pub copies: u64,
    /// Messages replaced by newer ones, or lost because the device accepted no data.
    pub lost: u64,
    /// Received data that was not a message.
    pub garbage: u64,
    /// Own frames that came back: around a ring, which is normal, or from a loopback plug.
    #[serde(default)]
    pub returned: u64,
    /// Whether the driver delivers each byte at once, if it has such a mode and the port is open.
    #[serde(default)]
    pub low_latency: Option<bool>,
    /// How long a USB adapter waits for more bytes, if its driver reports that.
    #[serde(default)]
    pub latency_timer_ms: Option<u32>,
    /// Errors that the driver has counted, if it does so.
    pub line_errors: Option<LineErrorsReport>,
    /// How often the device hung up.
    pub hang_ups: u64,
    /// How often it was opened again.
    pub reopened: u64,
}

/// Errors that a driver has counted on a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LineErrorsReport {
    /// Bytes without a stop bit: a wrong speed, or noise.
    pub framing: u64,
    /// Bytes with a wrong parity.
    pub parity: u64,
    /// Bytes lost because this machine was too slow.
    pub overruns: u64,
    /// Breaks: the line was pulled low for longer than a byte.
    pub breaks: u64,
}

/// The fault of a dongle that cannot store.
pub const FLASH_FAILS: &str = "its journal in flash is full or worn out: power-cycle it, \
     and replace the board if this persists";

/// What a dongle has reported about itself.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DongleReport {
    /// The name of the witness that the dongle is.
    pub witness: String,
    /// How long ago it answered; `None` if it never did.
    pub said_ms: Option<u64>,
    /// The version of its firmware.
    pub firmware: Option<String>,
    /// The board it runs on.
    pub board: Option<String>,
    /// How long the dongle has been running, if it has not restarted since its last answer.
    pub uptime_ms: Option<u64>,
    /// How often it has started.
    pub starts: Option<u32>,
    /// Whether the dongle makes promises.
    pub promises: Option<bool>,
    /// By how much its clock is certainly fast, or slow if negative.
    pub clock_off_percent: Option<f64>,
    /// What is wrong with it: sentences, without full stops.
    pub faults: Vec<String>,
}

/// Whether clients can reach a node, judged by what the node receives over IP.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct IpSideReport {
    /// Whether the IP network of the node works.
    pub works: bool,
    /// What is wrong: a sentence, without a full stop.
    pub why: Option<String>,
    /// The machines that are pinged.
    pub pings: Vec<PingReport>,
}

/// A machine that is pinged.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PingReport {
    /// Its address.
    pub address: String,
    /// How long ago it last answered.
    pub answered_ms: Option<f64>,
    /// Why no ping could be sent.
    pub failure: Option<String>,
}
