//! The part of a report about another member.

use serde::{Deserialize, Serialize};

use super::Lateness;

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

/// The kind of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum PeerKind {
    /// A server.
    Node,
    /// A voter that holds no groups.
    Witness,
}

/// The state of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum PeerState {
    /// Heartbeats arrive in both directions.
    Alive,
    /// The member has fallen silent on every link.
    Lost,
    /// The member has left the cluster.
    Left,
    /// There was no contact since the reporting node started.
    Unmet,
    /// Heartbeats arrive from the member, but it does not receive those of the reporting node.
    OneWay,
}

impl PeerState {
    /// Returns the word for reports.
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Alive => "alive",
            Self::Lost => "lost",
            Self::Left => "left",
            Self::Unmet => "unmet",
            Self::OneWay => "one-way",
        }
    }
}

/// The state of a peer on one link.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PeerLinkReport {
    /// The link.
    pub link: String,
    /// How long ago the peer was heard on it.
    pub heard_ms: Option<f64>,
    /// Whether it was heard within the dead time.
    pub heard: bool,
    /// Whether the peer reports that it hears the reporting node on the link.
    pub hears_us: bool,
    /// How late its frames were.
    pub lateness: Lateness,
}

impl PeerReport {
    /// Returns whether it is a quorum disk, which is the only member on no link.
    pub fn is_disk(&self) -> bool {
        self.kind == PeerKind::Witness && self.links.is_empty()
    }
}
