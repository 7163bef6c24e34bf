//! The released forms of a status and of the answers that carry one.
//!
//! They are converted by way of their JSON, to which later releases only add fields.

use std::collections::BTreeMap;

use lifesign_control::protocol::{self, Gap};
use lifesign_control::report::witness::LivePromise;
use lifesign_control::report::{
    self, AdminStateReport, AgreementReport, ApplyReport, ClientReport, ConnectionsReport,
    Decision, EnforcerReport, FailoverReport, FailuresReport, FenceReport, FencedReport, GroupRole,
    HistoryReport, IpSideReport, LinkReport, ModuleReport, NetworkReport, NodeState, PeerKind,
    PeerLinkReport, PeerState, PendingReport, ReadinessReport, RecordingReport, ServiceReport,
    StandingReport, TimingReport, VoterReport, WatchdogReport,
};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

/// Returns the other form of a value.
pub(crate) fn convert<T: DeserializeOwned>(value: &impl Serialize) -> T {
    serde_json::to_value(value).and_then(serde_json::from_value).expect("JSON that both forms read")
}

/// The state of the cluster at one moment, as one node sees it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Report {
    /// `VERSION`.
    pub version: u32,
    /// The node that reports.
    pub node: String,
    /// Its cluster.
    pub cluster: String,
    /// The release of the daemon.
    #[serde(default)]
    pub release: Option<String>,
    /// The state of the node.
    pub state: NodeState,
    /// How long the daemon has been running.
    pub uptime_ms: u64,
    /// The digest of the settings that must be the same on all nodes, in hexadecimal.
    pub digest: String,
    /// Whether the members that this node sees alive have a quorum.
    pub quorum: QuorumReport,
    /// The groups, in the order of the settings.
    pub groups: Vec<GroupReport>,
    /// The other nodes, then the witnesses, in the order of the settings.
    pub peers: Vec<PeerReport>,
    /// The links, in the order of the settings.
    pub links: Vec<LinkReport>,
    /// The nodes that the reporting node is fencing.
    #[serde(default)]
    pub fencing: Vec<FenceReport>,
    /// The result of its last attempt to fence each node, the latest last.
    #[serde(default)]
    pub fenced: Vec<FencedReport>,
    /// Whether clients can reach the reporting node, if the node can tell.
    #[serde(default)]
    pub ip_side: Option<IpSideReport>,
    /// The networks with their adapters, in the order of the settings.
    #[serde(default)]
    pub networks: Vec<NetworkReport>,
    /// The time of this report, in microseconds since boot; a replay accepts it as `--at`.
    #[serde(default)]
    pub at_us: u64,
    /// The last command of the operator for the whole cluster, if there ever was one.
    #[serde(default)]
    pub word: Option<AdminStateReport>,
    /// The recording for `lifesign replay`, if there is one.
    #[serde(default)]
    pub recording: Option<RecordingReport>,
    /// The settings on which the servers have agreed.
    #[serde(default)]
    pub settings: AgreementReport,
    /// The last file that `lifesign apply` has given to this server, if there was one.
    #[serde(default)]
    pub apply: Option<ApplyReport>,
    /// The settings of the file that are not in force, if there are any since the last reload.
    #[serde(default)]
    pub pending: Option<PendingReport>,
    /// The programs that run beside the daemon, in the order of the settings.
    #[serde(default)]
    pub clients: Vec<ClientReport>,
    /// The watchdog of the reporting node, if it has one that a group needs.
    #[serde(default)]
    pub watchdog: Option<WatchdogReport>,
    /// TCP connections of clients to service addresses, if the daemon keeps track of them.
    #[serde(default)]
    pub connections: Option<ConnectionsReport>,
    /// Problems that need attention, the latest first.
    pub alerts: Vec<Alert>,
    /// When a node counts as silent.
    #[serde(default)]
    pub timing: TimingReport,
    /// The scheduling class that was obtained, such as `fifo 50, memory locked`.
    pub scheduling: String,
    /// What enforces the kernel lease.
    pub enforcer: EnforcerReport,
    /// The latest decisions, the latest first; at most 32.
    pub decisions: Vec<Decision>,
}

/// The state of a group.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct GroupReport {
    /// Its name.
    pub name: String,
    /// Its guard: `address`, `stop` or `fence`.
    pub guard: String,
    /// The role of the reporting node.
    pub role: GroupRole,
    /// The holder, if the reporting node knows it: itself, or a peer that it sees alive.
    pub holder: Option<String>,
    /// The token under which the group is held, else the largest known one; 0 means none.
    pub token: u32,
    /// Its addresses with their prefixes.
    pub addresses: Vec<String>,
    /// The MAC address that moves with the group, and the device that has it, if there is one.
    #[serde(default)]
    pub mac: Option<String>,
    /// The nodes that may hold the group, the preferred first.
    pub nodes: Vec<String>,
    /// The group with which it runs (`with`), if there is one.
    #[serde(default)]
    pub with: Option<String>,
    /// The groups apart from which it runs, and which have precedence.
    #[serde(default)]
    pub apart: Vec<String>,
    /// The reason for the role: a sentence, without a full stop.
    pub reason: String,
    /// How long the role has been the same.
    pub since_ms: u64,
    /// How long the authority lasts without new promises, while the role needs authority.
    pub authority_left_ms: Option<f64>,
    /// The answer of each voter to the reporting node's claim, if it has one.
    pub voters: Vec<VoterReport>,
    /// Why the reporting node does not take the group: a sentence, without a full stop.
    pub obstacle: Option<String>,
    /// What would change that: sentences, without full stops.
    pub would_change: Vec<String>,
    /// What would follow if the holder failed now; unknown while there is none.
    #[serde(default)]
    pub failover: Option<FailoverReport>,
    /// Whether the operator has disabled the group.
    #[serde(default)]
    pub disabled: bool,
    /// The remaining time of maintenance, if the group is in maintenance.
    #[serde(default)]
    pub maintenance_left_ms: Option<u64>,
    /// Whether a watchdog resets a node that does not stop the group in time.
    #[serde(default)]
    pub watched: bool,
    /// The recent failures of the group on the reporting node, if there are any.
    #[serde(default)]
    pub failures: Option<FailuresReport>,
    /// The checks of the group on the reporting node, if it has any there.
    #[serde(default)]
    pub readiness: Option<ReadinessReport>,
    /// The checks and replicas of the group on all living nodes that have any.
    #[serde(default)]
    pub standings: Vec<StandingReport>,
    /// How the group has come to the reporting node since its daemon started.
    #[serde(default)]
    pub history: Option<HistoryReport>,
    /// Its services, in the order in which they start; then its routes and rules, with names such
    /// as `route default via 192.0.2.1`.
    #[serde(default)]
    pub services: Vec<ServiceReport>,
}

/// The state of another member.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PeerReport {
    /// Its name.
    pub name: String,
    /// What it is.
    pub kind: PeerKind,
    /// The state of the member.
    pub state: PeerState,
    /// The last known start of the member, in hexadecimal.
    pub boot: Option<String>,
    /// How long the member has been silent on all links.
    pub silent_ms: Option<f64>,
    /// The links to it.
    pub links: Vec<PeerLinkReport>,
    /// How many suspicious frames the member reports as rejected.
    pub rejected_reported: u64,
    /// Whether the member has the same settings; unknown until the first contact.
    pub settings_agree: Option<bool>,
    /// Whether the member has just started and makes no promises yet.
    #[serde(default)]
    pub waits: bool,
    /// Whether the member says that it cannot serve a group that it may have, or could not stop
    /// one.
    #[serde(default)]
    pub impaired: bool,
}

/// Whether the living members have a quorum.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuorumReport {
    /// Whether they have a quorum.
    pub have: bool,
    /// Their votes.
    pub votes: u32,
    /// All votes.
    pub total: u32,
    /// How many more members may fail, whichever they are, and the rest still has a quorum; 0 also
    /// if there is none now.
    #[serde(default)]
    pub survivable: Option<u32>,
    /// The answer of each quorum module, in the order of the settings.
    pub modules: Vec<ModuleReport>,
    /// The living members of whom each one is needed: if it failed, the others would have no
    /// quorum, and every group would stop.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub needed: Option<Vec<String>>,
}

/// A problem that needs attention.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alert {
    /// A sentence, without a full stop.
    pub text: String,
    /// How long the role has been the same.
    pub since_ms: u64,
}

/// The state of a witness server at one moment.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct WitnessReport {
    /// `VERSION`.
    pub version: u32,
    /// The release of the witness server.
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

/// One cluster of a witness server.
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

/// An answer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "answer", rename_all = "lowercase")]
pub enum Response {
    /// To `status` and `why`.
    Report {
        /// The report.
        report: Box<Report>,
    },
    /// To `status`, from a quorum server.
    Witness {
        /// The report.
        report: Box<WitnessReport>,
    },
    /// To `settings`: what is in force.
    Settings {
        /// How often the servers have changed it while the cluster ran.
        epoch: u32,
        /// The file of this server.
        file: String,
        /// The text.
        text: String,
    },
    /// The command is being carried out; `status` shows the result.
    Accepted {
        /// How long that can take.
        wait_ms: u64,
    },
    /// To `watch`, at first and after a gap: the state after the event `sequence`, or later.
    Snapshot {
        /// Identifies this start of the daemon.
        start: String,
        /// The number of the last event since that start.
        sequence: u64,
        /// The report.
        #[serde(flatten)]
        picture: Picture,
    },
    /// To `watch`: an event.
    Event {
        /// The fields of a `Notice`.
        #[serde(flatten)]
        fields: Map<String, Value>,
    },
    /// To `watch`: events were left out; a snapshot follows.
    Gap(Gap),
    /// To `watch`: the last message, because the daemon ends.
    End {
        /// The event as a sentence.
        text: String,
    },
    /// The command was passed to the whole cluster; `status` shows which nodes know it, and the
    /// result.
    Said {
        /// The name of the command in reports.
        word: String,
        /// How long the command can take.
        wait_ms: u64,
    },
    /// The command is refused, and nothing changes.
    Refused {
        /// The reason: a sentence, without a full stop.
        reason: String,
    },
}

impl Response {
    /// Returns a refusal with `reason`.
    #[must_use]
    pub fn refused(reason: impl Into<String>) -> Self {
        Self::Refused { reason: reason.into() }
    }
}

/// The report of a daemon or of a quorum server.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Picture {
    /// The daemon of a node.
    Report(Box<Report>),
    /// A quorum server.
    Witness(Box<WitnessReport>),
}

impl Report {
    pub(crate) fn inner(&self) -> report::Status {
        convert(self)
    }
}

impl Picture {
    pub(crate) fn inner(&self) -> protocol::Picture {
        convert(self)
    }
}
