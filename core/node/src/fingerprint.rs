//! What stands for a part of the configuration.

use serde::{Deserialize, Serialize};

/// Stands for a part of the configuration that a node only compares with an earlier one, such as a
/// command line.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Fingerprint(u64);

impl Fingerprint {
    /// Returns a few bytes that stand for `all`, in any order.
    pub(crate) fn sum(all: impl Iterator<Item = Self>) -> [u8; 2] {
        let [low, high, ..] = all.fold(0, |sum, it| it.0.wrapping_add(sum)).to_le_bytes();
        [low, high]
    }
}

impl From<u64> for Fingerprint {
    fn from(bits: u64) -> Self {
        Self(bits)
    }
}
