//! The settings in force.

use std::fmt::Write;

use lifesign_control::report::Status;
use lifesign_os::text::list;

/// Returns whether a change is under way, or a file or a member differs from what is active.
pub(super) fn is_unsettled(report: &Status) -> bool {
    report.settings.change.is_some()
        || !report.settings.unread.is_empty()
        || report.pending.is_some()
        || report.peers.iter().any(|peer| peer.settings_agree == Some(false))
}

/// Returns which settings are in force, how far a change has come, and what of the file is not in
/// force.
pub(super) fn settings_text(report: &Status) -> String {
    let agreed = &report.settings;
    let mut said = match agreed.epoch {
        0 => report.digest.clone(),
        epoch => format!("#{epoch} ({})", agreed.digest),
    };
    let names = |names: &[String]| list(&names.iter().map(String::as_str).collect::<Vec<_>>());
    if let Some(change) = &agreed.change {
        let _ = write!(said, "; #{} ({}) is under way", agreed.epoch + 1, change.digest);
        if !change.waiting.is_empty() {
            let _ = write!(said, ", {} has yet to accept it", names(&change.waiting));
        }
    }
    if !agreed.unread.is_empty() {
        let _ = write!(said, "; {} has not read the new file", names(&agreed.unread));
    }
    if let Some(pending) = &report.pending {
        let _ = write!(said, "; {}", pending.sentence());
    }
    said
}
