//! The part of a report about the kernel lease.

use serde::{Deserialize, Serialize};

/// What enforces the kernel lease.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EnforcerReport {
    /// `bpf`, `nftables` or `valid_lft`.
    pub name: String,
    /// How late it can be, in microseconds.
    pub overshoot_us: u64,
    /// Why better enforcers are not available.
    pub refused: Vec<String>,
}
