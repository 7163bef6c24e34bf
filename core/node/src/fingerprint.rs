//! What stands for a part of the configuration.

use serde::{Deserialize, Serialize};

/// Stands for a part of the configuration that a node only compares with an earlier one, such as a
/// command line.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Fingerprint(u64);

impl From<u64> for Fingerprint {
    fn from(bits: u64) -> Self {
        Self(bits)
    }
}
