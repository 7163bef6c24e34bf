//! The role of a node for a group, as it stands in reports.

use serde::{Deserialize, Serialize};

/// The role of a node for a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum GroupRole {
    /// The node does not hold the group, and does not ask for it.
    Idle,
    /// The node claims the group, and has no quorum yet.
    Claiming,
    /// The node has a quorum, and starts the group.
    Starting,
    /// The group is started.
    Holding,
    /// The group is started, and offered to other nodes.
    Offering,
    /// The node stops the group.
    Stopping,
    /// The node could not stop the group.
    Stuck,
}

impl GroupRole {
    /// Returns the word for reports.
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Idle => "idle",
            Self::Claiming => "claiming",
            Self::Starting => "starting",
            Self::Holding => "holding",
            Self::Offering => "offering",
            Self::Stopping => "stopping",
            Self::Stuck => "stuck",
        }
    }

    /// Returns whether the group's resources may be up on the reporting node.
    #[must_use]
    pub const fn is_up(self) -> bool {
        !matches!(self, Self::Idle | Self::Claiming)
    }
}
