//! The part of a report about how a group has come to the reporting node.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// How often the reporting node has taken a group since its daemon started, and how long the group
/// was up nowhere before.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct HistoryReport {
    /// How often the group was started on this node, by the reason for which the node took it:
    /// `holder lost`, `released` by its holder in good order, `asked` for by the operator, `free`
    /// since this node gave it up, or `unheld` since this node started.
    pub taken: BTreeMap<String, u64>,
    /// How long it was up nowhere, where a failure was the reason.
    pub outages: OutagesReport,
}

/// How long a group was up nowhere each time.
///
/// An outage is known where the holder fell silent, and then begins with the last sign of it; and
/// where the group has failed on the reporting node or lost its quorum there, and comes back there.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct OutagesReport {
    /// A histogram: pairs of upper bound in microseconds and number of outages, in increasing
    /// order; the last pair has no bound.
    pub buckets: Vec<(Option<u64>, u64)>,
    /// The sum of all outages.
    pub total_ms: f64,
}
