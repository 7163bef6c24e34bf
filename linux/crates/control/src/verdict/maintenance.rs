//! Maintenance, as far as the verdict mentions it.

use lifesign_os::text::{list, span};

use crate::report::Status;

/// Returns the groups in maintenance and the remaining time as a sentence.
pub fn sentence(report: &Status) -> Option<String> {
    let word = report.word.as_ref()?;
    let left = span(word.maintenance_left_ms?);
    let names: Vec<&str> = word.maintenance.iter().map(String::as_str).collect();
    Some(format!("maintenance of {}: served groups do not move for another {left}", list(&names)))
}
