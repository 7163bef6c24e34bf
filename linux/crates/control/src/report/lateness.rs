//! The part of a report about how late frames arrive.

use serde::{Deserialize, Serialize};

use super::millis;

/// How often frames were late, and by how much.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Lateness {
    /// A histogram of lateness: pairs of upper bound in microseconds and number of frames, in
    /// increasing order; the last pair has no bound.
    pub buckets: Vec<(Option<u64>, u64)>,
    /// The longest gap between two frames.
    pub longest_gap_ms: f64,
}

impl From<&lifesign_core::arrival::Lateness> for Lateness {
    fn from(lateness: &lifesign_core::arrival::Lateness) -> Self {
        use lifesign_core::arrival::LATENESS_BOUNDS_US;

        let bounds = LATENESS_BOUNDS_US.into_iter().map(Some).chain([None]);
        let counts = lateness.counts.into_iter().map(u64::from);
        Self {
            buckets: bounds.zip(counts).collect(),
            longest_gap_ms: millis(lateness.longest.as_micros()),
        }
    }
}
