//! A move is over when the groups that follow the moved one have started too.

use lifesign_control::report::evidence::{EvidenceReport, State};
use lifesign_control::report::{GroupReport, Status};

use super::{Outcome, chosen, has_started, is_about_service};

/// Returns the `outcome` of a move of `leader` with those followers that ran or failed `before`,
/// and have failed now. Returns nothing while one is still to start, unless it `is_late`.
pub(super) fn added(
    mut outcome: Outcome,
    (before, report): (&Status, &Status),
    leader: Option<&str>,
    is_late: bool,
) -> Option<Outcome> {
    let named = |name: &str| report.groups.iter().find(|it| it.name == name);
    let Some(leader) = leader.and_then(named).filter(|_| outcome.has_moved) else {
        return Some(outcome);
    };
    let follows = |group: &&GroupReport| {
        let leaders = std::iter::successors(Some(*group), |it| named(it.with.as_ref()?));
        leaders.skip(1).take(report.groups.len()).any(|it| it.name == leader.name)
    };
    let mut waits = false;
    for group in report.groups.iter().filter(follows) {
        let mut findings = before.evidence.iter().flat_map(EvidenceReport::findings);
        let had_failed = findings.any(|it| is_about_service(it, group));
        let earlier =
            chosen(before, Some(&group.name)).find(|it| had_failed || has_started(before, it));
        let is_there = has_started(report, group) && group.holder == leader.holder;
        let Some(earlier) = earlier.filter(|_| !is_there && !group.disabled) else { continue };
        let was_tried = group.holder.is_none() && group.token > earlier.token;
        let failure = report.evidence.iter().flat_map(EvidenceReport::findings).find(|it| {
            (it.state, Some(&it.node)) == (State::Fails, leader.holder.as_ref())
                && is_about_service(it, group)
        });
        match failure.filter(|_| was_tried).map(|it| &it.reason) {
            None if !is_late => waits = true,
            why => {
                let why = why.or(group.obstacle.as_ref()).unwrap_or(&group.reason);
                outcome.text += &format!("\nits follower {} has not started: {why}", group.name);
                outcome.has_moved = false;
            }
        }
    }
    (!waits || !outcome.has_moved).then_some(outcome)
}
