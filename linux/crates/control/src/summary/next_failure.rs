//! What the next failure would do.

use std::collections::BTreeMap;

use lifesign_os::text::list;
use serde::Serialize;

use crate::report::evidence::EvidenceReport;
use crate::report::failover::FailoverReportExt;
use crate::report::{FailoverReport, GroupReport, PeerState, Status};

/// What the next failure would do.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct NextFailure {
    /// Whether every group would be served afterwards, whichever member fails.
    pub survived: bool,
    /// What would happen: a sentence for each holder, and then for the other members.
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
        if let Some(evidence) = &report.evidence {
            effects.extend(side_effects(report, evidence));
            let unserved = evidence.groups.iter().filter(|it| it.unserved);
            effects.extend(unserved.map(|it| format!("{} is not served even now", it.name)));
            survived &= evidence.groups.iter().all(|it| it.needs.is_empty() && !it.unserved);
            return Some(Self { survived, effects });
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

/// Returns what the failure of each living member would do to the groups that it does not hold.
fn side_effects(report: &Status, evidence: &EvidenceReport) -> Vec<String> {
    let alive = report.peers.iter().filter(|peer| peer.state == PeerState::Alive);
    let mut members: Vec<&String> = alive.map(|peer| &peer.name).chain([&report.node]).collect();
    members.sort_unstable();
    let mut by_groups = BTreeMap::<Vec<&str>, Vec<&str>>::new();
    for member in members {
        let stopped = evidence.groups.iter().filter(|group| group.needs.contains(member));
        let stopped: Vec<&str> = stopped.map(|group| group.name.as_str()).collect();
        if !stopped.is_empty() || report.groups.iter().all(|it| it.holder.as_ref() != Some(member))
        {
            by_groups.entry(stopped).or_default().push(member);
        }
    }
    let effect = |(groups, members): (Vec<&str>, Vec<&str>)| {
        let what = match groups.as_slice() {
            [] => return format!("if {} fails, nothing moves", members.join(" or ")),
            all if all.len() == report.groups.len() => "every group stops".to_owned(),
            [one] => format!("{one} stops"),
            many => format!("{} stop", list(many)),
        };
        format!("if {} fails, {what}: there is no quorum without it", members.join(" or "))
    };
    by_groups.into_iter().rev().map(effect).collect()
}

/// Returns who holds a group, and what would become of it.
fn prospect(group: &GroupReport) -> Option<(&str, &FailoverReport)> {
    Some((group.holder.as_deref()?, group.failover.as_ref()?))
}

fn effect(holder: &str, groups: &str, failover: &FailoverReport) -> String {
    match (&failover.successor, &failover.obstacle) {
        (Some(successor), Some(why)) => {
            format!("if {holder} fails, {successor} is next in line for {groups}, but {why}")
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
