//! The report of a daemon: its own state, what it knows of other members, and the reasons for both.
//!
//! The commands `status` and `why` show a [`Status`] as text or print it as JSON. Within version 1
//! fields may be added, but none changes its meaning. Members, links and groups are identified by
//! name. Times are in milliseconds, short ones with decimals.

pub mod active_config;
pub mod admin_state;
pub mod alert;
pub mod apply;
pub mod client;
pub mod connections;
pub mod enforcer;
pub mod evidence;
pub mod failover;
pub mod failures;
pub mod fence;
pub mod history;
pub mod lateness;
pub mod line;
pub mod network;
pub mod news;
pub mod overview;
pub mod peer;
pub mod pending;
pub mod quorum;
pub mod readiness;
pub mod recording;
pub mod replication;
pub mod role;
#[cfg(any(test, feature = "__tests"))]
pub mod sample;
pub mod timing;
pub mod watchdog;
pub mod witness;

use std::collections::BTreeMap;

use lifesign_node::rehearsal::condition::Kind;
use serde::{Deserialize, Serialize};

use self::evidence::{ConditionReport, EvidenceReport};
use self::overview::Overview;

pub use self::active_config::{AgreementReport, ChangeReport};
pub use self::admin_state::AdminStateReport;
pub use self::alert::{Alert, AlertKind};
pub use self::apply::{ApplyReport, ApplyStage, RefusalReport};
pub use self::client::ClientReport;
pub use self::connections::ConnectionsReport;
pub use self::enforcer::EnforcerReport;
pub use self::failover::FailoverReport;
pub use self::failures::{FailuresReport, RestartsReport};
pub use self::fence::{FenceReport, FencedReport};
pub use self::history::{HistoryReport, OutagesReport};
pub use self::lateness::Lateness;
pub use self::line::FLASH_FAILS;
pub use self::line::{DongleReport, IpSideReport, LineErrorsReport, PingReport, PortReport};
pub use self::network::{AdapterReport, NetworkReport};
pub use self::news::Decision;
pub use self::peer::{PeerKind, PeerLinkReport, PeerReport, PeerState};
pub use self::pending::{PendingReport, PendingSettingReport};
pub use self::quorum::{ModuleReport, QuorumReport};
pub use self::readiness::{CheckReport, ReadinessReport, StandingReport};
pub use self::recording::RecordingReport;
pub use self::role::GroupRole;
pub use self::timing::TimingReport;
pub use self::watchdog::{WatchdogReport, WatchdogResetReport};

/// The version of this format.
pub const VERSION: u32 = 1;
/// The release of this program.
pub const RELEASE: &str = env!("CARGO_PKG_VERSION");

/// The state of the cluster at one moment, as one node sees it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Status {
    /// [`VERSION`].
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
    /// The conditions of all nodes. A daemon of 0.2.0 or earlier has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub evidence: Option<EvidenceReport>,
    /// When a node counts as silent.
    #[serde(default)]
    pub timing: TimingReport,
    /// The scheduling class that was obtained, such as `fifo 50, memory locked`.
    pub scheduling: String,
    /// What enforces the kernel lease.
    pub enforcer: EnforcerReport,
    /// The latest decisions, the latest first; at most 32.
    pub decisions: Vec<Decision>,
    /// What the node knows of the rest of the cluster. JSON has it beside the other fields.
    #[serde(skip)]
    pub overview: Overview,
}

impl Status {
    /// Returns the conditions that do not hold, without those that its alerts and members show.
    pub fn open_conditions(&self) -> impl Iterator<Item = &ConditionReport> {
        let all = self.evidence.iter().flat_map(|evidence| &evidence.conditions);
        all.filter(|it| {
            let is_alert = it.node == self.node
                && self.alerts.iter().any(|own| it.reason.ends_with(&own.text));
            it.state != evidence::State::Holds && !is_alert && !self.is_absent_for_all(it)
        })
    }

    /// Returns whether a condition only says that a member is absent, as it is for all nodes.
    pub(crate) fn is_absent_for_all(&self, condition: &ConditionReport) -> bool {
        let all = || self.evidence.iter().flat_map(|evidence| &evidence.conditions);
        let nodes = self
            .peers
            .iter()
            .filter(|it| (it.kind, it.state) == (PeerKind::Node, PeerState::Alive));
        // Of a node that sends no conditions, nothing is known to the contrary.
        let agrees = |it: &ConditionReport| {
            it.kind == Kind::Evidence || (it.kind == Kind::Quorum && it.member == condition.member)
        };
        let mut nodes = nodes.map(|it| &it.name).chain([&self.node]);
        condition.kind == Kind::Quorum
            && nodes.all(|node| all().any(|it| it.node == *node && agrees(it)))
    }
}

/// The state of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum NodeState {
    /// The node has just started. It waits for its peers, and neither promises nor claims anything.
    Booting,
    /// The node takes part.
    Online,
    /// The node votes, and takes only groups that no other node can have: the operator has put it
    /// on standby.
    Standby,
    /// The node hands its groups over, and its daemon will end.
    Leaving,
}

/// What [`NodeState`] offers to the inner crates alone.
pub trait NodeStateExt {
    /// Returns the state for people.
    fn words(self) -> &'static str;
}

impl NodeStateExt for NodeState {
    fn words(self) -> &'static str {
        match self {
            Self::Booting => "booting",
            Self::Online => "online",
            Self::Standby => "standby mode",
            Self::Leaving => "leaving",
        }
    }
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

/// The answer of a voter to a claim.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct VoterReport {
    /// The voter.
    pub name: String,
    /// Whether its promise is recent enough to count.
    pub supports: bool,
    /// The age of its promise, counted from when the echoed heartbeat was sent.
    pub age_ms: Option<f64>,
    /// Why it does not support the claim.
    pub why_not: Option<String>,
}

/// The state of a service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceReport {
    /// Its name.
    pub name: String,
    /// Such as `started`, `stopped`, `failed: exit status 1`.
    pub state: String,
}

/// What [`ServiceReport`] offers to the inner crates alone.
pub trait ServiceReportExt {
    /// Returns `route` or `rule` and its words, if this is one; the name of a service is one word.
    fn as_routing(&self) -> Option<(&str, &str)>;

    /// Returns what its state amounts to, on the holder of its group or on another node.
    fn course(&self, is_on_holder: bool) -> Course;
}

impl ServiceReportExt for ServiceReport {
    fn as_routing(&self) -> Option<(&str, &str)> {
        self.name.split_once(' ').filter(|(noun, _)| ["route", "rule"].contains(noun))
    }

    fn course(&self, is_on_holder: bool) -> Course {
        // Nodes of all releases send the state as text. An agent's own words follow a mark.
        let head = self.state.split([':', ',', '(']).next().unwrap_or_default().trim_end();
        match (self.state.as_str(), is_on_holder) {
            ("started" | "started, not monitored" | "promoted", true) | ("unpromoted", false) => {
                Course::Well
            }
            ("stopped", false) => Course::Resting,
            _ if head.ends_with("failed") || head == "down" => Course::Failed,
            _ => Course::Unsettled,
        }
    }
}

/// What the state of a service or a health check amounts to. The worst sorts first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Course {
    Failed,
    /// It is changing, has no result yet, or comes with a warning.
    Unsettled,
    Well,
    /// It is stopped on a node that does not hold its group.
    Resting,
}

impl Course {
    pub const fn needs_attention(self) -> bool {
        matches!(self, Self::Failed | Self::Unsettled)
    }
}

/// The state of a link.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LinkReport {
    /// Its name.
    pub name: String,
    /// `udp`, `ether` or `serial`.
    #[serde(default = "udp")]
    pub kind: String,
    /// `up`, or `down: ` and the reason; a serial link is up if one of its ports is up.
    pub state: String,
    /// The adapter on the reporting node, or its devices.
    pub adapter: String,
    /// The speed of a serial link, in bits per second.
    #[serde(default)]
    pub speed: Option<u32>,
    /// The ports of a serial link, in the order of the settings.
    #[serde(default)]
    pub ports: Vec<PortReport>,
    /// The dongle on a serial link, if it is a witness.
    #[serde(default)]
    pub dongle: Option<DongleReport>,
    /// Frames sent, one for each destination.
    pub sent: u64,
    /// Frames received.
    pub received: u64,
    /// Bytes, both ways.
    pub bytes: u64,
    /// What the kernel dropped or could not send.
    pub drops: u64,
    /// Rejected frames by kind; kinds that never happened are left out.
    pub rejected: BTreeMap<String, u64>,
}

impl LinkReport {
    /// Returns whether the link works, as far as this node can tell.
    #[must_use]
    pub fn is_up(&self) -> bool {
        self.state == "up"
    }
}

fn udp() -> String {
    "udp".to_owned()
}

/// Returns microseconds as milliseconds.
#[must_use]
#[expect(clippy::cast_precision_loss, reason = "285 years of microseconds are exact")]
pub fn millis(micros: u64) -> f64 {
    micros as f64 / 1000.0
}

#[cfg(test)]
mod tests {
    use super::sample::good;
    use super::*;
    use lifesign_core::arrival::ArrivalStats;
    use lifesign_core::time::{Duration, Instant};

    #[test]
    fn a_report_survives_json() {
        let report = good();
        let text = serde_json::to_string(&report).unwrap();
        assert_eq!(serde_json::from_str::<Status>(&text).unwrap(), report);
        assert!(text.contains(r#""role":"holding""#), "{text}");
        assert!(text.contains(r#""state":"online""#), "{text}");
    }

    #[test]
    fn later_fields_are_ignored_and_missing_ones_are_not() {
        let mut value = serde_json::to_value(good()).unwrap();
        value["invented_later"] = 7.into();
        assert_eq!(serde_json::from_value::<Status>(value.clone()).unwrap(), good());
        value.as_object_mut().unwrap().remove("groups");
        assert!(serde_json::from_value::<Status>(value).is_err());
    }

    #[test]
    fn lateness_keeps_its_bounds() {
        let mut expectation = ArrivalStats::default();
        for at in [0, 10_000, 20_500, 60_000] {
            expectation.note(Duration::from_millis(10), Instant::from_micros(at));
        }
        let lateness = Lateness::from(expectation.lateness());
        assert_eq!(lateness.buckets.len(), 12);
        assert_eq!(lateness.buckets[0], (Some(1000), 2));
        assert_eq!(lateness.buckets[5], (Some(50_000), 1));
        assert_eq!(lateness.buckets[11], (None, 0));
        assert!((lateness.longest_gap_ms - 39.5).abs() < 1e-9);
    }

    #[test]
    fn the_words_of_an_agent_do_not_decide_whether_a_service_has_failed() {
        for (state, is_on_holder, course) in [
            ("started", true, Course::Well),
            ("stopped", false, Course::Resting),
            ("stopped", true, Course::Unsettled),
            ("started, a backup failed", true, Course::Unsettled),
            ("starting (copying from alpha, 3 %)", false, Course::Unsettled),
            ("monitor failed: started", true, Course::Failed),
            ("down", false, Course::Failed),
        ] {
            let service = ServiceReport { name: "db".to_owned(), state: state.to_owned() };
            assert_eq!(service.course(is_on_holder), course, "{state}");
        }
    }
}
