//! What is changing at this moment.

use lifesign_os::text::list;

use crate::report::{GroupRole, NodeState, Status};

/// Returns a sentence for each change that is under way, as far as the reporting node knows.
pub(super) fn sentences(report: &Status) -> Vec<String> {
    let node = &report.node;
    let mut changes = Vec::new();
    match report.state {
        NodeState::Booting => {
            changes.push(format!("{node} has just started and waits for its peers"));
        }
        NodeState::Leaving => changes.push(format!("{node} is leaving the cluster")),
        NodeState::Online | NodeState::Standby => {}
    }
    for group in &report.groups {
        let does = match group.role {
            GroupRole::Claiming => "asks for",
            GroupRole::Starting => "starts",
            GroupRole::Offering => "offers",
            GroupRole::Stopping => "stops",
            GroupRole::Idle | GroupRole::Holding | GroupRole::Stuck => continue,
        };
        changes.push(format!("{node} {does} {}: {}", group.name, group.reason));
    }
    changes.extend(report.fencing.iter().map(|fence| format!("{}: {}", fence.group, fence.text)));
    if !report.settings.unread.is_empty() {
        changes
            .push(format!("{node} has read a new configuration{}", named(&report.settings.unread)));
    }
    if let Some(change) = &report.settings.change {
        let waiting = named(&change.waiting);
        changes.push(format!("the nodes agree on a new configuration{waiting}"));
    }
    if let Some(apply) = report.apply.as_ref().filter(|apply| !apply.stage.is_over()) {
        changes.push(format!("{} becomes active{}", apply.file, named(&apply.waiting)));
    }
    changes
}

/// Returns who is waited for, if anybody is.
fn named(waiting: &[String]) -> String {
    let names: Vec<&str> = waiting.iter().map(String::as_str).collect();
    if names.is_empty() { String::new() } else { format!(", waiting for {}", list(&names)) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::sample::good;
    use crate::report::{ApplyReport, ApplyStage, ChangeReport};

    #[test]
    fn a_calm_cluster_has_none() {
        assert_eq!(sentences(&good()), [""; 0]);
    }

    #[test]
    fn a_file_that_one_server_has_read_waits_for_the_others() {
        let mut report = good();
        report.settings.unread.push("beta".to_owned());
        assert_eq!(sentences(&report), ["alpha has read a new configuration, waiting for beta"]);
    }

    #[test]
    fn every_change_says_who_does_what_and_why() {
        let mut report = good();
        report.groups[0].role = GroupRole::Stopping;
        report.groups[0].reason = "the group was handed to beta".to_owned();
        report.settings.change = Some(ChangeReport {
            digest: String::new(),
            accepted: Vec::new(),
            waiting: vec!["beta".to_owned()],
        });
        report.apply = Some(ApplyReport {
            file: "new.toml".to_owned(),
            stage: ApplyStage::Agreeing,
            waiting: Vec::new(),
            refusals: Vec::new(),
            effects: Vec::new(),
        });
        let expected = [
            "alpha stops www: the group was handed to beta",
            "the nodes agree on a new configuration, waiting for beta",
            "new.toml becomes active",
        ];
        assert_eq!(sentences(&report), expected);
        report.apply.as_mut().unwrap().stage = ApplyStage::Done;
        assert_eq!(sentences(&report).len(), 2);
    }
}
