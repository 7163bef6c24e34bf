//! The part of a report about the recording.

use serde::{Deserialize, Serialize};

/// The state of a recording.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordingReport {
    /// The directory of its segments.
    pub directory: String,
    /// The largest total size of the segments, in bytes.
    pub bound: u64,
    /// How many entries were lost since the start.
    pub lost: u64,
    /// The last error of the disk, if there was one.
    pub error: Option<String>,
}
