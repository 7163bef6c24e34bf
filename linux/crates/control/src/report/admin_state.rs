//! The part of a report about the operator's last command for the whole cluster.

use serde::{Deserialize, Serialize};

/// The operator's last command for the whole cluster, as far as the reporting node knows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdminStateReport {
    /// The name of the command; every command has another one.
    pub name: String,
    /// The node on which the command was given.
    pub by: String,
    /// Whether the reporting node has saved the command on disk.
    pub saved: bool,
    /// The living nodes with the same settings that have not confirmed the command yet.
    pub unheard_by: Vec<String>,
    /// The disabled groups.
    pub disabled: Vec<String>,
    /// The groups in maintenance.
    pub maintenance: Vec<String>,
    /// The remaining time of maintenance, if a group is in maintenance.
    pub maintenance_left_ms: Option<u64>,
}
