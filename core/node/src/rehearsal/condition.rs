//! Conditions: what has to hold on a node for the verdict GOOD.
//!
//! Nodes send these to each other, so a new variant goes to the end of its enum.

use alloc::string::String;
use alloc::vec::Vec;

use lifesign_core::group::{GroupId, GroupSet};
use lifesign_core::node::{NodeId, NodeSet};
use serde::{Deserialize, Serialize};

/// One condition on one node. The worst sorts first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Condition {
    /// Whether it holds.
    pub state: State,
    /// What its failure means for its group.
    pub impact: Impact,
    /// What it demands.
    pub kind: Kind,
    /// Its group, unless it concerns the whole node.
    pub group: Option<GroupId>,
    /// The other member that it is about.
    pub member: Option<NodeId>,
    /// What else it is about, such as a service. This is for people.
    pub subject: String,
    /// Why it does not hold.
    pub cause: Cause,
}

/// Whether a condition holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum State {
    /// It does not.
    Fails,
    /// There is no fresh result.
    Unknown,
    /// A fresh result says that it cannot be tested here. That is shown, and allows GOOD.
    Unverified,
    /// It does.
    Holds,
}

impl State {
    /// Returns whether a condition in this state rules out GOOD.
    #[must_use]
    pub const fn is_finding(self) -> bool {
        matches!(self, Self::Fails | Self::Unknown)
    }
}

/// What the failure of a condition means for its group, besides that the verdict is not GOOD.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Impact {
    /// This node does not serve the group, or would not.
    Service,
    /// The group would not start here. A holder goes on serving it.
    Start,
    /// Nothing.
    Verdict,
}

/// What a condition demands.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// The node is online.
    Node,
    /// All members have the same keys.
    Keys,
    /// The node is in contact with every voter.
    Quorum,
    /// The kernel takes the virtual IPs, and answers for them.
    Address,
    /// The kernel takes the routes, and uses them.
    Route,
    /// The kernel forwards packets.
    Forwarding,
    /// Programs, users, secrets and units are there.
    Program,
    /// An agent validates its service.
    Agent,
    /// A replica could be promoted.
    Replica,
    /// A shared disk could be reserved.
    Disk,
    /// A fence device answers.
    Fence,
    /// The daemon could start again.
    Restart,
    /// The node has no alert.
    Alert,
    /// The node runs the active configuration.
    Configuration,
    /// The holder alone answers for the virtual IPs, with little loss.
    Clients,
    /// The router answers.
    Router,
    /// The router and the hosts in `refresh` have learned the virtual IPs.
    Neighbours,
    /// The group has started on its holder, and a standby is able to hold it.
    Group,
    /// The conditions of the node are known to the others.
    Evidence,
    /// A later release has a name for it.
    #[serde(other)]
    Other,
}

impl Kind {
    /// Returns whether only a test shows its failure. Of the others, events and alerts tell too.
    #[must_use]
    pub const fn is_tested(self) -> bool {
        !matches!(
            self,
            Self::Node
                | Self::Keys
                | Self::Quorum
                | Self::Alert
                | Self::Configuration
                | Self::Group
        )
    }
}

/// Why a condition does not hold.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Cause {
    /// It holds.
    None,
    /// The host says why.
    Said(String),
    /// Likewise, and it is a failure because it has held earlier, or holds on another node.
    Regressed(String),
    /// It has not been tested in the present role.
    Untested,
    /// Its test is overdue.
    Overdue,
    /// The node has just started.
    Booting,
    /// The node is on standby.
    Standby,
    /// The node leaves.
    Leaving,
    /// The member is not in contact.
    Unheard,
    /// The member has other keys.
    OtherKeys,
    /// The member has last signed with the first of these keys, and this node with the second.
    OtherSigner(u8, u8),
    /// The member does not say which keys it has.
    UntoldKeys,
    /// The node lacks the active configuration, or another node has other services.
    OtherConfiguration,
    /// The group starts, or a service restarts.
    Starting,
    /// The group stops.
    Stopping,
    /// The group could not be stopped.
    Stuck,
    /// An interface, a route or a virtual IP of the held group is missing.
    Incomplete,
    /// Health checks have failed.
    Unready,
    /// The node would not claim the group.
    Unable,
    /// The holder has not said that it serves.
    Unconfirmed,
    /// So many of so many requests for the subject were answered.
    Loss(u16, u16),
    /// So many of so many requests for other hosts on the subject's interface were answered.
    PortLoss(u16, u16),
    /// The holder answers for its own address, and not for a virtual IP.
    Filtered,
    /// This node has given the group away for that reason.
    WasFiltered,
    /// Nobody answers requests for the subject, and nothing shows that clients need that.
    NoAnswers,
    /// A machine answers every request.
    AllAnswered,
    /// The subject is on no Ethernet interface.
    NoEthernet,
    /// The node has sent no conditions lately.
    Silent,
    /// The node runs a release that does not rehearse.
    EarlierRelease,
    /// The node has so many findings whose details have not arrived.
    Omitted(u16),
    /// Its last start has failed on this node, and only a start can show that the cause has ended.
    FailedStart,
    /// The member has other services, in a group whose guard allows that. This node has so many in
    /// each group.
    OtherServices(Vec<usize>),
    /// The member has held the group with more services than this node has.
    MissingServices,
    /// A service of it could not be stopped on this node, and has not been stopped since.
    FailedStop,
    /// A service was started, and its monitor has not succeeded since. This is what it said last.
    NotYetRunning(String),
    /// The member cannot stop a service that was started there in maintenance.
    RunsElsewhere,
    /// The monitor of a service has failed, and the service is not being restarted.
    Dead,
}

impl Condition {
    /// Returns a condition that holds.
    #[must_use]
    pub const fn new(kind: Kind, group: Option<GroupId>) -> Self {
        let (state, impact, cause) = (State::Holds, Impact::Verdict, Cause::None);
        Self { state, impact, kind, group, member: None, subject: String::new(), cause }
    }

    /// Returns it in another state.
    #[must_use]
    pub fn with(self, state: State, cause: Cause) -> Self {
        Self { state, cause, ..self }
    }

    /// Returns it as failing if there is a `cause`.
    #[must_use]
    pub fn unless(self, cause: Option<Cause>) -> Self {
        match cause {
            Some(cause) => self.with(State::Fails, cause),
            None => self,
        }
    }

    pub(crate) fn about(self, member: NodeId) -> Self {
        Self { member: Some(member), ..self }
    }
}

/// The conditions of all living nodes.
#[derive(Clone, Debug, Default)]
pub struct Table {
    /// Each with its node, the worst first. Of other nodes, those that hold come only on request.
    pub conditions: Vec<(Condition, NodeId)>,
    /// The groups that have a holder and are not served.
    pub unserved: GroupSet,
    /// The groups whose holder has not said that they have started, and that the monitors agree.
    pub changing: GroupSet,
    /// The nodes that have tests of the last requested rehearsal left.
    pub rehearsing: NodeSet,
}
