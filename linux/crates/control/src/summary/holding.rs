//! Since when a group has its holder, and why.

use crate::explain::UNHELD;
use crate::report::{GroupReport, PeerKind, PeerState, Status};

/// Returns whether a node that the reporting one does not hear could have a quorum.
pub(crate) fn may_miss_holder(report: &Status) -> bool {
    let mut nodes = report.peers.iter().filter(|peer| peer.kind != PeerKind::Witness);
    !report.quorum.have && nodes.any(|it| !matches!(it.state, PeerState::Alive | PeerState::Left))
}

/// Returns the name of a group's holder for a table, or the word for there being none.
pub fn holder_word<'r>(report: &Status, group: &'r GroupReport) -> &'r str {
    let none = if may_miss_holder(report) { "unknown" } else { "nobody" };
    group.holder.as_deref().unwrap_or(none)
}

/// What the reporting node knows of the last change of a holder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Holding<'r> {
    /// How long it has been so, if the node knows.
    pub since_ms: Option<u64>,
    /// Why: a sentence, without a full stop.
    pub why: &'r str,
}

impl<'r> Holding<'r> {
    /// Returns what is known of the last move, or else what the report alone tells.
    pub fn new(report: &'r Status, group: &'r GroupReport) -> Option<Self> {
        let moved = report
            .overview
            .last_move(group)
            .map(|it| Self { since_ms: Some(it.ago_ms), why: &it.why });
        moved.or_else(|| Self::by_role(report, group))
    }

    /// Returns what is known, or nothing if only the holder knows.
    #[must_use]
    fn by_role(report: &'r Status, group: &'r GroupReport) -> Option<Self> {
        let GroupReport { since_ms, reason, .. } = group;
        let known = Self { since_ms: Some(*since_ms), why: reason };
        match &group.holder {
            None => Some(Self {
                since_ms: report.overview.unheld_ms.get(&group.name).copied(),
                why: group.obstacle.as_ref().unwrap_or(reason),
            }),
            Some(holder) if *holder == report.node => {
                Some(Self { why: claimed_because(report, group).unwrap_or(reason), ..known })
            }
            // Other moves of the group do not change the role of this node, nor its reason.
            Some(holder) => Some(known).filter(|_| reason.split(' ').any(|word| word == holder)),
        }
    }
}

/// Returns why this node has claimed the group that it holds, if that is among the last decisions.
fn claimed_because<'r>(report: &'r Status, group: &GroupReport) -> Option<&'r str> {
    let start = format!("claims {} (token {}): ", group.name, group.token);
    let why = report.decisions.iter().find_map(|decision| decision.text.strip_prefix(&start))?;
    Some(if why == UNHELD { NEVER_HELD } else { why })
}

/// Why a node has claimed a group that it has never seen held.
pub const NEVER_HELD: &str = "no node has held the group since this daemon started";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::Decision;
    use crate::report::sample::good;

    fn why(report: &Status) -> Option<&str> {
        Holding::new(report, &report.groups[0]).map(|holding| holding.why)
    }

    #[test]
    fn a_holder_says_why_it_has_claimed() {
        let mut report = good();
        assert_eq!(why(&report), Some("the group has started"));
        let text = "claims www (token 17): the holder beta fell silent on every link".to_owned();
        report.decisions.push(Decision { ago_ms: 7_381_000, text });
        assert_eq!(why(&report), Some("the holder beta fell silent on every link"));
        report.decisions.last_mut().unwrap().text = format!("claims www (token 17): {UNHELD}");
        assert_eq!(why(&report), Some("no node has held the group since this daemon started"));
        report.groups[0].token = 18;
        assert_eq!(why(&report), Some("the group has started"), "that was an earlier claim");
    }

    #[test]
    fn others_say_only_what_they_know() {
        let mut report = good();
        report.groups[0].holder = Some("beta".to_owned());
        assert_eq!(why(&report), None);
        report.groups[0].reason = "the group was handed to beta".to_owned();
        assert_eq!(why(&report), Some("the group was handed to beta"));
        report.groups[0].holder = None;
        report.groups[0].obstacle = Some("the claim has no quorum".to_owned());
        assert_eq!(why(&report), Some("the claim has no quorum"));
    }

    #[test]
    fn the_time_without_a_holder_is_not_that_of_this_nodes_role() {
        let since_ms = |report: &Status| Holding::new(report, &report.groups[0])?.since_ms;
        let mut report = good();
        report.groups[0].holder = None;
        assert_eq!(since_ms(&report), None);
        report.overview.unheld_ms.insert("www".to_owned(), 4100);
        assert_eq!(since_ms(&report), Some(4100));
    }
}
