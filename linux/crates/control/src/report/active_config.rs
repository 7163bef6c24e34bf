//! The part of a report about the settings on which the servers agree.

use serde::{Deserialize, Serialize};

/// The settings on which the servers have agreed, as this one sees them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AgreementReport {
    /// How often the servers have changed them while the cluster ran.
    pub epoch: u32,
    /// Their digest.
    pub digest: String,
    /// Whether this server has them; if not, it votes and holds nothing.
    pub known: bool,
    /// The change that is under way, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub change: Option<ChangeReport>,
    /// Servers that are alive and have not read the file that this one has read, if it says
    /// something else than what is in force.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unread: Vec<String>,
}

/// A change of the settings that is under way.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeReport {
    /// The digest of the settings that come.
    pub digest: String,
    /// Who has accepted them.
    pub accepted: Vec<String>,
    /// Who is alive and has not.
    pub waiting: Vec<String>,
}
