//! The part of a report about the next failure.

use serde::{Deserialize, Serialize};

/// What would become of a group if its holder failed now, as far as the reporting node knows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailoverReport {
    /// The node that would take the group.
    pub successor: Option<String>,
    /// Why no node would take it, or why the successor may not serve it: a sentence, without a
    /// full stop.
    pub obstacle: Option<String>,
}

/// What [`FailoverReport`] offers to the inner crates alone.
pub trait FailoverReportExt {
    /// Returns whether clients would be served afterwards.
    fn is_served(&self) -> bool;
}

impl FailoverReportExt for FailoverReport {
    fn is_served(&self) -> bool {
        self.successor.is_some() && self.obstacle.is_none()
    }
}
