//! What the next failure would do.

use lifesign_os::text::list;
use serde::Serialize;

use crate::report::failover::FailoverReportExt;
use crate::report::{FailoverReport, GroupReport, Status};

/// What the next failure would do.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct NextFailure {
    /// Whether every group would be served afterwards, whichever member fails.
    pub survived: bool,
    /// What would happen: one sentence for each holder, and one for members who hold nothing and
    /// are needed all the same.
    pub effects: Vec<String>,
}

impl NextFailure {
    /// Returns what the next failure would do to the groups that are held.
    pub(super) fn new(report: &Status) -> Option<Self> {
        let mut effects = Vec::new();
        let mut survived = true;
        let mut told: Vec<(&str, &FailoverReport)> = Vec::new();
        for (holder, failover) in report.groups.iter().filter_map(prospect) {
            survived &= failover.is_served();
            if told.contains(&(holder, failover)) {
                continue;
            }
            told.push((holder, failover));
            let same = report.groups.iter().filter(|it| prospect(it) == Some((holder, failover)));
            let groups: Vec<&str> = same.map(|group| group.name.as_str()).collect();
            effects.push(effect(holder, &list(&groups), failover));
        }
        if told.is_empty() {
            return None;
        }
        let needed = report.quorum.needed.as_deref().unwrap_or_default();
        let others: Vec<&str> = needed
            .iter()
            .map(String::as_str)
            .filter(|name| !told.iter().any(|(holder, _)| holder == name))
            .collect();
        if !others.is_empty() {
            let who = others.join(" or ");
            effects
                .push(format!("if {who} fails, every group stops: there is no quorum without it"));
        }
        survived &= needed.is_empty();
        Some(Self { survived, effects })
    }
}

/// Returns who holds a group, and what would become of it.
fn prospect(group: &GroupReport) -> Option<(&str, &FailoverReport)> {
    Some((group.holder.as_deref()?, group.failover.as_ref()?))
}

fn effect(holder: &str, groups: &str, failover: &FailoverReport) -> String {
    match (&failover.successor, &failover.obstacle) {
        (Some(successor), Some(why)) => {
            format!("if {holder} fails, {successor} takes {groups}, but {why}")
        }
        (Some(successor), None) => format!("if {holder} fails, {successor} takes {groups}"),
        (None, Some(why)) => format!("if {holder} fails, no node takes {groups}: {why}"),
        (None, None) => format!("if {holder} fails, no node takes {groups}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::GroupRole;
    use crate::report::sample::{good, held};

    fn by(successor: &str) -> Option<FailoverReport> {
        Some(FailoverReport { successor: Some(successor.to_owned()), obstacle: None })
    }

    #[test]
    fn groups_that_go_the_same_way_are_told_together() {
        let mut report = good();
        assert_eq!(NextFailure::new(&report), None, "an earlier daemon does not say");
        report.groups.push(held("mail", "alpha", GroupRole::Holding));
        report.groups.push(held("db", "beta", GroupRole::Idle));
        report.groups[0].failover = by("beta");
        report.groups[1].failover = by("beta");
        report.groups[2].failover = by("alpha");
        let next = NextFailure::new(&report).unwrap();
        assert!(next.survived);
        let expected = ["if alpha fails, beta takes www and mail", "if beta fails, alpha takes db"];
        assert_eq!(next.effects, expected);
    }

    #[test]
    fn whoever_is_needed_is_named() {
        let mut report = good();
        let obstacle = Some("too few votes for a quorum (members left: beta)".to_owned());
        report.groups[0].failover = Some(FailoverReport { successor: None, obstacle });
        report.quorum.needed = Some(vec!["alpha".to_owned(), "beta".to_owned()]);
        let next = NextFailure::new(&report).unwrap();
        assert!(!next.survived);
        let expected = [
            "if alpha fails, no node takes www: too few votes for a quorum (members left: beta)",
            "if beta fails, every group stops: there is no quorum without it",
        ];
        assert_eq!(next.effects, expected);
    }
}
