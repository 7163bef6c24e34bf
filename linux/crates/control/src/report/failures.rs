//! The part of a report about the failures of a group.

use serde::{Deserialize, Serialize};

/// The failures of a group on the reporting node within a span of time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailuresReport {
    /// How long a failure counts.
    pub window_ms: u64,
    /// How often the group failed on this node: its start failed, or a service failed too often.
    pub count: u64,
    /// How many failures are allowed before this node leaves the group alone.
    pub share: u64,
    /// When this node tries again, if it leaves the group alone until then.
    pub next_attempt_ms: Option<u64>,
    /// The last failure, if there was one.
    pub last: Option<String>,
    /// The services that were restarted in place.
    pub restarts: Vec<RestartsReport>,
}

/// How often a service was restarted in place within that span.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestartsReport {
    /// The service.
    pub service: String,
    /// How often the service was restarted.
    pub count: u64,
    /// How many restarts are allowed before the group moves.
    pub most: u64,
}
