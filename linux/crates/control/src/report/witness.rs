//! The report of a quorum server.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

use lifesign_core::node::NodeId;
use lifesign_host::config::witness::place_of_witness;
use serde::{Deserialize, Serialize};

/// The state of a witness server at one moment. It knows groups only by their numbers.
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
    /// What is wrong with the server itself.
    #[serde(default)]
    pub alerts: Vec<super::alert::Alert>,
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
    /// Its name, if the file of the witness server lists it.
    #[serde(default)]
    pub name: Option<String>,
    /// The address from which its last heartbeat came.
    pub address: String,
    /// `alive`, `lost`, `left`, or `unproven` until its heartbeats are proved to be fresh.
    pub state: String,
    /// Whether the node belongs to the half of the cluster that this witness favours.
    pub is_favoured: bool,
    /// The nodes that it hears.
    pub hears: Vec<u8>,
}

impl WitnessedNode {
    pub fn is_alive(&self) -> bool {
        self.state == "alive"
    }

    fn ip(&self) -> Option<IpAddr> {
        self.address.parse().ok().map(|it: SocketAddr| it.ip().to_canonical())
    }
}

impl ClusterReport {
    /// Returns what people call the member with this number: its name, or else its address.
    pub fn label(&self, number: u8) -> String {
        let Some(node) = self.nodes.iter().find(|it| it.number == number) else {
            return match NodeId::new(number).map_or(0, place_of_witness) {
                0 => format!("node {number}"),
                place if place == self.witness => "this witness".to_owned(),
                place => format!("witness {place}"),
            };
        };
        // Behind NAT, only the port tells nodes apart.
        let is_shared = self.nodes.iter().any(|it| it.number != number && it.ip() == node.ip());
        match (&node.name, node.ip()) {
            (Some(name), _) => name.clone(),
            (None, Some(ip)) if !is_shared => ip.to_string(),
            (None, _) => node.address.clone(),
        }
    }

    /// Returns the members that `node` hears, as a list.
    pub fn heard_by(&self, node: &WitnessedNode) -> String {
        let all: Vec<String> = node.hears.iter().map(|it| self.label(*it)).collect();
        match (node.is_alive(), all.is_empty()) {
            (false, _) => "not known".to_owned(),
            (true, true) => "nobody".to_owned(),
            (true, false) => all.join(", "),
        }
    }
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
