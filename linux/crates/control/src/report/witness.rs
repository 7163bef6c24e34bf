//! The report of a quorum server.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The state of a quorum server at one moment. The server knows only the numbers of nodes and
/// groups, not their names.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct WitnessReport {
    /// [`VERSION`](super::VERSION).
    pub version: u32,
    /// The release of the quorum server.
    #[serde(default)]
    pub release: Option<String>,
    /// How long the daemon has been running.
    pub uptime_ms: u64,
    /// The longest promise that the server makes.
    pub longest_promise_ms: u64,
    /// Frames of clusters that the server does not serve.
    pub strangers: u64,
    /// The scheduling class that was obtained.
    pub scheduling: String,
    /// The clusters it serves, by name.
    pub clusters: Vec<ClusterReport>,
}

/// One cluster of a quorum server.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ClusterReport {
    /// Its name.
    pub name: String,
    /// Which witness of the cluster this server is, from 1.
    pub witness: u8,
    /// How much longer the server makes no promises after its start.
    pub booting_ms: u64,
    /// The nodes from which heartbeats have arrived.
    pub nodes: Vec<WitnessedNode>,
    /// The promises that are in force.
    pub promises: Vec<LivePromise>,
    /// Rejected frames by kind; kinds that never happened are left out.
    pub rejected: BTreeMap<String, u64>,
}

/// One node as a witness sees it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct WitnessedNode {
    /// Its number: its position in the settings of the cluster, from 0.
    pub number: u8,
    /// The address from which its last heartbeat came.
    pub address: String,
    /// `alive`, `lost`, `left`, or `unproven` until its heartbeats are proved to be fresh.
    pub state: String,
    /// Whether the node belongs to the half of the cluster that this witness favours.
    pub is_favoured: bool,
    /// The nodes that it hears.
    pub hears: Vec<u8>,
}

/// One promise that is in force.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LivePromise {
    /// The number of the group: its position in the settings of the cluster, from 0.
    pub group: u8,
    /// The node that has the promise.
    pub node: u8,
    /// The token of the promise.
    pub token: u32,
    /// How long the promise lasts if it is not renewed.
    pub left_ms: f64,
}
