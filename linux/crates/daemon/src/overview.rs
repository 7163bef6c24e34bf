//! What servers tell each other of their services and checks, for people. Nothing is decided by it.

use std::collections::BTreeMap;

use lifesign_control::report::ServiceReport;
use lifesign_control::report::overview::GroupElsewhere;
use lifesign_core::group::{GroupId, MAX_GROUPS};
use lifesign_core::node::{BootId, NodeId};
use lifesign_core::time::{Duration, Instant};

use super::node::Node;
use super::wording;

const REPEAT: Duration = Duration::from_millis(1000);
/// How many unchanged reports are repeated at a time. Each goes to all nodes on two links, and
/// shares their receive buffers with the heartbeats. With 32 groups, each is repeated within the
/// 5 s after which releases up to 0.3.0 forget it.
const AT_A_TIME: usize = 8;
/// A report is not shown any more when so many of its repetitions are missing.
const MISSED: u64 = 5;

/// Returns how many rounds it takes to repeat the reports of so many groups.
fn rounds(groups: usize) -> usize {
    groups.div_ceil(AT_A_TIME).max(1)
}

fn lifetime(groups: usize) -> Duration {
    REPEAT.times(MISSED * rounds(groups) as u64)
}

/// A peer's report on one group.
#[derive(Debug)]
struct Heard {
    boot: BootId,
    at: Instant,
    group: GroupElsewhere,
}

impl Heard {
    /// Returns the report if it is recent, and comes from the running daemon of `peer`.
    fn if_current(&self, peer: NodeId, node: &Node) -> Option<&GroupElsewhere> {
        let session = node.engine().member().peers.session(peer);
        let is_running = session.is_some_and(|it| it.boot == self.boot);
        let is_recent = node.now.since(self.at) < lifetime(node.settings.groups.len());
        (is_running && is_recent).then_some(&self.group)
    }
}

/// The groups on the other servers.
#[derive(Debug, Default)]
pub(super) struct Elsewhere {
    heard: BTreeMap<(NodeId, String), Heard>,
    /// When the others are told of this server again, if there is anything to tell.
    due: Option<Instant>,
    /// This node's reports of the last round, without the ages of their checks.
    told: Vec<GroupElsewhere>,
    round: usize,
}

impl Elsewhere {
    /// Takes in a peer's report. Returns whether a service or a check is not as it was told last.
    pub(super) fn handle_heard(
        &mut self,
        (from, boot): (NodeId, BootId),
        report: GroupElsewhere,
        now: Instant,
    ) -> bool {
        let key = (from, report.group.clone());
        let is_repeated = self.heard.get(&key).is_some_and(|Heard { group: before, .. }| {
            let results = before.checks.iter().map(|check| check.ready);
            before.services == report.services
                && results.eq(report.checks.iter().map(|check| check.ready))
        });
        self.heard.insert(key, Heard { boot, at: now, group: report });
        !is_repeated
    }

    /// Has the others told at once: a group has come or gone, or its checks have changed.
    pub(super) fn hasten(&mut self, now: Instant) {
        self.due = Some(now);
    }

    /// Returns what the others are to be told now.
    pub(super) fn poll_own(&mut self, node: &Node) -> Vec<GroupElsewhere> {
        if self.due.is_some_and(|due| !node.now.has_reached(due)) {
            return Vec::new();
        }
        self.heard.retain(|_, heard| node.now.since(heard.at) < lifetime(MAX_GROUPS));
        let groups = node.settings.groups().filter(|(_, group)| group.prefer.contains(&node.id));
        let own = groups.filter_map(|(id, group)| {
            let states = group.services.iter().zip(wording::service_states(id, node));
            let services = states.map(|(it, state)| ServiceReport { name: it.name.clone(), state });
            let services: Vec<ServiceReport> = services.collect();
            let checks = wording::checks::report(id, node).map(|it| it.checks).unwrap_or_default();
            (!services.is_empty() || !checks.is_empty()).then(|| GroupElsewhere {
                node: node.name(),
                group: group.name.clone(),
                services,
                checks,
            })
        });
        let own: Vec<GroupElsewhere> = own.collect();
        self.due = (!own.is_empty()).then_some(node.now + REPEAT);
        self.select(own)
    }

    /// Returns those of this node's reports that have changed, or whose turn it is.
    fn select(&mut self, own: Vec<GroupElsewhere>) -> Vec<GroupElsewhere> {
        let before = std::mem::replace(&mut self.told, own.clone());
        let checks = self.told.iter_mut().flat_map(|report| &mut report.checks);
        checks.for_each(|check| check.since_ms = 0);
        let rounds = rounds(own.len());
        self.round = (self.round + 1) % rounds;
        let is_due = |at: usize| at % rounds == self.round || before.get(at) != self.told.get(at);
        own.into_iter()
            .enumerate()
            .filter(|(at, _)| is_due(*at))
            .map(|(_, report)| report)
            .collect()
    }

    pub(super) const fn poll_timeout(&self) -> Option<Instant> {
        self.due
    }

    /// Returns whether a group or its leader needs a service on every node that `peer` has not
    /// reported as healthy.
    pub(super) fn lacks_service(&self, id: GroupId, peer: NodeId, node: &Node) -> bool {
        let Some(group) = node.settings.groups.get(id.index()) else { return false };
        let heard = self.heard.get(&(peer, group.name.clone()));
        let told = heard.and_then(|it| it.if_current(peer, node));
        let is_healthy = |at: usize| told.and_then(|it| it.checks.get(at)?.ready) == Some(true);
        let mut checks = group.checks_on(&node.settings.name_of(peer)).into_iter().enumerate();
        checks.any(|(at, check)| check.is_of_needed_service() && !is_healthy(at))
            || group.with.is_some_and(|leader| self.lacks_service(leader, peer, node))
    }

    /// Returns what living servers have said lately.
    pub(super) fn report(&self, node: &Node) -> Vec<GroupElsewhere> {
        self.heard
            .iter()
            .filter_map(|((from, _), it)| it.if_current(*from, node))
            .cloned()
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_reports_are_repeated_in_turn_and_a_change_is_told_at_once() {
        let report = |group: usize| GroupElsewhere {
            node: "alpha".to_owned(),
            group: group.to_string(),
            services: Vec::new(),
            checks: Vec::new(),
        };
        let (mut all, mut elsewhere) = (Vec::from_iter((0..32).map(report)), Elsewhere::default());
        assert_eq!(elsewhere.select(all.clone()), all);
        let repeated: Vec<_> = (0..4).flat_map(|_| elsewhere.select(all.clone())).collect();
        assert!(repeated.len() == 32 && all.iter().all(|report| repeated.contains(report)));
        all[0].services.push(ServiceReport { name: "db".to_owned(), state: "started".to_owned() });
        assert!(elsewhere.select(all.clone()).contains(&all[0]));
        assert!(!elsewhere.select(all.clone()).contains(&all[0]));
    }

    #[test]
    fn a_repeated_report_is_no_news() {
        let (from, mut elsewhere) =
            ((NodeId::new(1).unwrap(), BootId::new(1)), Elsewhere::default());
        let is_news = ["stopped", "stopped", "started", "started"].map(|state| {
            let services = vec![ServiceReport { name: "db".to_owned(), state: state.to_owned() }];
            let (node, group) = ("beta".to_owned(), "www".to_owned());
            let report = GroupElsewhere { node, group, services, checks: Vec::new() };
            elsewhere.handle_heard(from, report, Instant::ZERO)
        });
        assert_eq!(is_news, [true, false, true, false]);
    }
}
