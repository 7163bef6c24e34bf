//! The part of a status page about maintenance and disabled groups.

use lifesign_control::report::{GroupReport, Status};
use lifesign_control::verdict::maintenance;
use lifesign_os::text::{Page, Paint, wrap};

/// Returns the mark after the addresses of a group.
pub(super) const fn mark(group: &GroupReport) -> &'static str {
    match (group.disabled, group.maintenance_left_ms) {
        (true, _) => " (disabled)",
        (false, Some(_)) => " (maintenance)",
        (false, None) => "",
    }
}

/// Returns the conspicuous line about maintenance.
pub(super) fn render(report: &Status, page: Page) -> String {
    let Some(sentence) = maintenance::sentence(report) else { return String::new() };
    let (mark, ends) = ("MAINTENANCE", "`lifesign maintenance off` ends maintenance");
    let loud = sentence.replacen("maintenance", mark, 1);
    let line = wrap("", &format!("{loud}; {ends}"));
    line.replacen(mark, &page.paint(Paint::Warning, mark), 1)
}
