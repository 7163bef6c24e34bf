//! The part of a report about fencing.

use lifesign_os::text::span;
use serde::{Deserialize, Serialize};

/// A node that is being fenced.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FenceReport {
    /// The group that waits for the node to be fenced.
    pub group: String,
    /// The node that is to be fenced.
    pub node: String,
    /// The start of that node, in hexadecimal, or `none` if no start is known.
    #[serde(default)]
    pub boot: String,
    /// What fences the node: a dongle, an agent, or a person; empty between two attempts.
    pub by: String,
    /// With a dongle `asked`, `armed`, `fired`, `done`, `refused` or `silent`; with agents
    /// `waiting`, `running` or `pausing`.
    pub state: String,
    /// The state as a sentence, without a full stop.
    pub text: String,
    /// How long the state has been the same, or the time since the dongle's last answer.
    pub since_ms: u64,
}

/// The result of the last attempt to fence a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FencedReport {
    /// The node that was to be fenced.
    pub node: String,
    /// The group that waited for the node to be fenced.
    pub group: String,
    /// What fenced the node: a dongle, an agent, or a person.
    pub by: String,
    /// Whether it is certain that this start of the node is silent.
    pub fenced: bool,
    /// What was done, the result, and the last output.
    pub text: String,
    /// How long ago the attempt ended.
    pub ago_ms: u64,
    /// How long the attempt took.
    pub took_ms: u64,
}

impl FencedReport {
    /// Returns the report as a sentence, without a full stop.
    #[must_use]
    pub fn sentence(&self) -> String {
        let Self { node, group, fenced, text, ago_ms, .. } = self;
        let is = if *fenced { "was fenced" } else { "was not fenced" };
        format!("{node} {is} for {group}, {} ago: {text}", span(*ago_ms))
    }
}
