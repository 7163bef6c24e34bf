//! The part of a report about recent decisions.

use serde::{Deserialize, Serialize};

/// A decision.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Decision {
    /// How long ago.
    pub ago_ms: u64,
    /// A sentence, without a full stop.
    pub text: String,
}
