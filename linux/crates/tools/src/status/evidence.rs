//! The lines on the conditions of all nodes, and on the next failure.

use lifesign_control::report::Status;
use lifesign_control::report::evidence::{ConditionReport, State};
use lifesign_control::summary::Summary;
use lifesign_os::text::{Page, Paint, wrap};

pub(crate) const fn paint(condition: &ConditionReport) -> Paint {
    match condition.state {
        State::Fails => Paint::Bad,
        State::Unknown | State::Unverified => Paint::Warning,
        State::Holds => Paint::Good,
    }
}

/// Returns the line on a condition, after `indent`.
pub(crate) fn condition(indent: &str, it: &ConditionReport, page: Page) -> String {
    let word = it.word().to_uppercase();
    let line = wrap(&format!("{indent}{word} "), &it.reason);
    line.replacen(&word, &page.paint(paint(it), &word), 1)
}

/// Returns what the failure of each member would do.
pub(crate) fn forecast(report: &Status) -> String {
    let effects = Summary::new(report).next_failure.map(|it| it.effects).unwrap_or_default();
    let labels = ["forecast    "].into_iter().chain(std::iter::repeat("            "));
    labels.zip(&effects).map(|(label, effect)| wrap(label, effect)).collect()
}

/// Returns what an operator should do, as a paragraph, if anything.
pub(crate) fn advice(report: &Status, page: Page) -> String {
    let all = report.evidence.iter().flat_map(|it| &it.advice);
    let lines: String = all.map(|it| item(&it.text)).collect();
    if lines.is_empty() {
        return lines;
    }
    format!("\n{}\n{lines}", page.paint(Paint::Heading, "WHAT TO DO"))
}

/// Returns a sentence as an item of a list. No line ends within a command, which is to be copied.
fn item(text: &str) -> String {
    let parts = text.split('`').zip([" ", "\0"].into_iter().cycle());
    let parts: Vec<String> = parts.map(|(part, blank)| part.replace(' ', blank)).collect();
    wrap("  - ", &parts.join("`")).replace('\0', " ")
}

/// Returns the line on the nodes that are in standby mode for a group.
pub(super) fn standbys(report: &Status, group: &str) -> Option<String> {
    let nodes = report.evidence.as_ref()?.standbys(group).join(", ");
    let said = format!("{nodes}, until `lifesign takeover` there");
    (!nodes.is_empty()).then(|| wrap("    standby mode on ", &said))
}
