//! The parts of a report about recent decisions and alerts.

use serde::{Deserialize, Serialize};

/// A problem that needs attention.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alert {
    /// A sentence, without a full stop.
    pub text: String,
    /// How long the role has been the same.
    pub since_ms: u64,
}

/// A decision.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Decision {
    /// How long ago.
    pub ago_ms: u64,
    /// A sentence, without a full stop.
    pub text: String,
}
