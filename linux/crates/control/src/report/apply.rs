//! The part of a report about a file that goes to all servers.

use serde::{Deserialize, Serialize};

/// A file of settings that an administrator has given to this server for all.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApplyReport {
    /// The file.
    pub file: String,
    /// How far it has come.
    pub stage: ApplyStage,
    /// Who is waited for.
    pub waiting: Vec<String>,
    /// Who refuses it, and why.
    pub refusals: Vec<RefusalReport>,
    /// What it does: a sentence for each matter, without a full stop.
    pub effects: Vec<String>,
}

/// How far a file has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ApplyStage {
    /// This server reads it.
    Reading,
    /// The others judge it.
    Judging,
    /// All put it into its place.
    Installing,
    /// The servers agree on it.
    Agreeing,
    /// It is in force; or, if it was only to be judged, all find it good.
    Done,
    /// Somebody refuses it.
    Refused,
}

impl ApplyStage {
    /// Returns whether nothing follows any more.
    #[must_use]
    pub const fn is_over(self) -> bool {
        matches!(self, Self::Done | Self::Refused)
    }
}

/// Why a server refuses a file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RefusalReport {
    /// The server.
    pub node: String,
    /// Why, and what to do: a sentence, without a full stop.
    pub why: String,
}
