//! The part of a report about timing.

use lifesign_core::config::Timing;
use serde::{Deserialize, Serialize};

/// The settings that define when a node counts as silent, in milliseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimingReport {
    /// The interval between heartbeats.
    pub heartbeat_ms: u64,
    /// The silence after which a node counts as lost.
    pub dead_ms: u64,
    /// How long a node that has just started waits for its peers.
    pub settle_ms: u64,
}

impl From<&Timing> for TimingReport {
    fn from(timing: &Timing) -> Self {
        Self {
            heartbeat_ms: timing.heartbeat.as_millis(),
            dead_ms: timing.dead.as_millis(),
            settle_ms: timing.settle.as_millis(),
        }
    }
}
