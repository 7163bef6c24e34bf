//! What a server knows of the rest of the cluster besides its report: the services and checks of
//! its peers, and how each group has come to its holder.

use std::collections::BTreeMap;
use std::net::IpAddr;

use lifesign_host::state::history::History;
use lifesign_os::text::span;
use serde::{Deserialize, Serialize};

use super::replication::ReplicaReport;
use super::{CheckReport, Course, GroupReport, PeerReport, ServiceReport};
use crate::report::ServiceReportExt;

/// It goes with the answer to `status` and `why`. A daemon of an earlier release has none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Overview {
    /// The addresses of each member, in the order of the links.
    pub addresses: BTreeMap<String, Vec<IpAddr>>,
    /// The groups with services or checks on the other living servers.
    pub elsewhere: Vec<GroupElsewhere>,
    /// The last move of each group that is held.
    pub moves: Vec<Move>,
    /// For how long each group has had no holder, if this node has seen all of that time.
    pub unheld_ms: BTreeMap<String, u64>,
    /// The servers that are gone because their daemon was killed or has crashed.
    pub killed: Vec<String>,
    /// The rest of what there is to say of the last file that was given to this server.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub apply: Option<ApplyOverview>,
    /// Whether the settings in force are on this server's disk.
    pub settings_saved: bool,
    /// How long ago the configuration changed, if it has since the daemon started.
    pub config_changed_ms: Option<u64>,
    /// The witnesses that use a derived key.
    pub derived_keys: Vec<String>,
    /// The replicas of the groups with replicated data.
    pub replicas: Vec<ReplicaReport>,
    /// Who has held the groups, for a request whose `since` is not its revision.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub history: Option<History>,
}

/// A file that goes to all servers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApplyOverview {
    /// When it was given, by the daemon's clock.
    pub begun_us: u64,
    pub age_ms: u64,
    /// Whether `apply` is over, also if a vote goes on.
    pub is_over: bool,
    pub servers: Vec<ServerOutcome>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServerOutcome {
    pub node: String,
    pub outcome: Outcome,
}

/// What has become of such a file on one server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    Absent,
    Unchanged,
    Installed,
    InForce,
    Removed,
    #[serde(other)]
    Unknown,
}

impl Outcome {
    pub const fn sentence(self) -> &'static str {
        match self {
            Self::Absent => "absent, so it was not asked and keeps its old file",
            Self::Unchanged => "has its old file",
            Self::Installed => "has installed the file, and has not reported it as active",
            Self::InForce => "installed and active",
            Self::Removed => "installed; stop lifesign there",
            Self::Unknown => "has not answered, and may have either file",
        }
    }
}

/// How a group is on another server, as that one has said within the last seconds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupElsewhere {
    pub node: String,
    pub group: String,
    pub services: Vec<ServiceReport>,
    pub checks: Vec<CheckReport>,
}

/// How a group has come to its holder, as the reporting server has seen it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Move {
    pub group: String,
    pub from: String,
    pub to: String,
    pub ago_ms: u64,
    /// A sentence.
    pub why: String,
}

impl Overview {
    /// Returns when the configuration last changed, as the end of a sentence, or nothing.
    pub fn last_change(&self) -> String {
        let clause = |ago_ms| format!("; configuration changed {} ago", span(ago_ms));
        self.config_changed_ms.map(clause).unwrap_or_default()
    }

    pub fn last_move(&self, group: &GroupReport) -> Option<&Move> {
        self.moves.iter().find(|it| it.group == group.name)
    }

    /// Returns a sentence for each replica of a group.
    pub fn replication(&self, group: &GroupReport) -> impl Iterator<Item = String> {
        self.replicas.iter().filter(|it| it.group == group.name).map(ReplicaReport::sentence)
    }

    /// Returns the state of a member in one word.
    pub fn word(&self, peer: &PeerReport) -> &'static str {
        if self.killed.contains(&peer.name) { "killed" } else { peer.state.word() }
    }

    /// Returns the services and health checks of a group on each node that has any, first on the
    /// reporting node, which is `me`.
    pub fn nodes<'s>(&'s self, group: &GroupReport, me: &'s str) -> Vec<GroupOnNode<'s>> {
        let checks = group.readiness.as_ref().map_or(&[][..], |it| &it.checks);
        let own = GroupOnNode::new(group, me, &group.services, checks);
        let others = self.elsewhere.iter().filter(|it| it.group == group.name);
        let others = others.map(|it| GroupOnNode::new(group, &it.node, &it.services, &it.checks));
        [own].into_iter().chain(others).filter(|it| !it.parts.is_empty()).collect()
    }
}

/// The services and health checks of a group on one node, for people.
#[derive(Debug)]
pub struct GroupOnNode<'s> {
    pub node: &'s str,
    pub parts: Vec<(Course, String)>,
}

impl<'s> GroupOnNode<'s> {
    fn new(
        group: &GroupReport,
        node: &'s str,
        services: &[ServiceReport],
        checks: &[CheckReport],
    ) -> Self {
        let is_holder = group.holder.as_deref() == Some(node);
        let services = services.iter().filter(|it| it.as_routing().is_none());
        let services = services.map(|it| {
            let course = it.course(is_holder);
            let is_unwatched = course == Course::Resting && group.maintenance_left_ms.is_some();
            let state = if is_unwatched { "not monitored during maintenance" } else { &it.state };
            (course, format!("service {}: {state}", it.name))
        });
        let checks = checks.iter().map(|it| {
            let course = match it.ready {
                Some(true) => Course::Well,
                Some(false) => Course::Failed,
                None => Course::Unsettled,
            };
            (course, format!("check {}", it.sentence()))
        });
        Self { node, parts: services.chain(checks).collect() }
    }

    pub fn sentence(&self) -> String {
        self.parts.iter().map(|(_, text)| text.as_str()).collect::<Vec<&str>>().join("; ")
    }
}

impl Move {
    pub fn sentence(&self) -> String {
        let Self { from, to, why, .. } = self;
        let way = if from == to { format!("back to {to}") } else { format!("from {from} to {to}") };
        format!("{way}, {} ago: {why}", span(self.ago_ms))
    }
}
