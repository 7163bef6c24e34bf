//! The part of a report about companion programs.

use lifesign_os::text::span;
use serde::{Deserialize, Serialize};

/// A program that is kept running while the daemon runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientReport {
    /// Its name.
    pub name: String,
    /// `running`; `waiting` for its next start; `ended`, because the program asked not to be
    /// restarted; `given up`, because it has ended too quickly too often, or cannot be started on
    /// this node.
    pub state: String,
    /// How long the state has been the same.
    pub since_ms: u64,
    /// How often it was started.
    pub starts: u32,
    /// How the program ended last, with its last output, or why it cannot be started.
    #[serde(default)]
    pub last: Option<String>,
}

impl ClientReport {
    /// Returns the report as a sentence, without a full stop.
    #[must_use]
    pub fn sentence(&self) -> String {
        let Self { name, state, since_ms, starts, last } = self;
        let last = last.as_ref().map(|last| format!("; last: {last}")).unwrap_or_default();
        format!("{name} {state} for {}, {starts} starts{last}", span(*since_ms))
    }
}
