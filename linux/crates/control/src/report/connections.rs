//! The part of a report about TCP connections of clients to service addresses.

use serde::{Deserialize, Serialize};

/// The connections that the reporting node knows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConnectionsReport {
    /// Connections to addresses that are up on the reporting node.
    pub own: u64,
    /// Whether there are more connections than the node can store.
    pub has_more: bool,
    /// Connections to other nodes, as these have reported.
    pub known: u64,
    /// Connections to other nodes that could not be stored.
    pub dropped: u64,
    /// Messages of other nodes that were not authentic.
    pub rejected: u64,
    /// Segments sent to clients after takeovers.
    pub tickled: u64,
    /// Segments that could not be sent.
    pub unsent: u64,
    /// Connections that were closed here because their address has moved away.
    #[serde(default)]
    pub destroyed: u64,
}
