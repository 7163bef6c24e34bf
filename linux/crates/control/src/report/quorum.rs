//! The part of a report about the quorum.

use serde::{Deserialize, Serialize};

/// Whether the living members have a quorum.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuorumReport {
    /// Whether they have a quorum, or the reporting node serves by the deciding vote.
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

/// The answer of one quorum module.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ModuleReport {
    /// Its name in the settings.
    pub name: String,
    /// `have`, `no`, `tie`, or `not asked`.
    pub answer: String,
}
