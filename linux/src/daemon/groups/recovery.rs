//! What is done about a service that is dead, and about a group that has failed here.

use lifesign_core::frame::Flags;
use lifesign_core::group::GroupId;
use lifesign_core::node::NodeId;
use lifesign_core::time::Instant;
use lifesign_node::failures::{Failures, Remedy};
use lifesign_node::lifecycle::{Progress, Step};

use super::Groups;
use super::services::{abandon_monitors, service_name};
use crate::control::explain::Penalty;
use crate::control::report::{FailuresReport, RestartsReport};
use crate::daemon::jobs::Jobs;
use crate::daemon::journal::Alert;
use crate::daemon::node::Node;
use crate::settings::Settings;
use crate::system::text::{span, times};

/// How alerts on failures begin.
const FAILING: &str = "failing: ";

impl Groups {
    /// Begins to restart a service in place that its monitor has found dead, or gives its group up.
    pub(super) fn handle_dead(
        &mut self,
        id: GroupId,
        service: usize,
        node: &mut Node,
        jobs: &mut Jobs,
        now: Instant,
    ) -> Option<Step> {
        let group = self.all.get_mut(id.index())?;
        if group.failures.handle_dead(service, now) == Remedy::Move {
            return Some(Step::Failed);
        }
        let step = group.lifecycle.restart(service);
        if step.is_some() {
            group.forget_monitors();
        }
        let (count, most) = group.failures.restarts(service, now);
        let window = window_text(&group.failures);
        abandon_monitors(id, jobs);
        let name = service_name(id.index(), service, node);
        node.decided(format!("restarts {name} in place: {count} of {most} times within {window}"));
        step
    }

    /// Gives a held group up, because a service could not be kept up, and counts that. Its monitors
    /// end at once, although it waits until the groups that follow it have stopped.
    pub(in crate::daemon) fn give_up(
        &mut self,
        id: GroupId,
        node: &mut Node,
        jobs: &mut Jobs,
        now: Instant,
    ) {
        abandon_monitors(id, jobs);
        let Some(group) = self.all.get_mut(id.index()) else { return };
        group.forget_monitors();
        node.engine.handle_failed(id, now);
        group.failures.handle_failed(now);
    }

    /// Gives a group up that could not be started, and returns whether that counts: if a service is
    /// to blame.
    pub(in crate::daemon) fn give_up_start(
        &mut self,
        id: GroupId,
        node: &mut Node,
        now: Instant,
    ) -> bool {
        node.engine.handle_started(id, false, now);
        let Some(group) = self.all.get_mut(id.index()) else { return false };
        let counts = matches!(group.lifecycle.progress(), Progress::Starting(_));
        if counts {
            group.failures.handle_failed(now);
        }
        counts
    }

    /// Returns whether to try a group again: its penalty has ended, or no other node can take it.
    pub(in crate::daemon) fn end_penalty(
        &mut self,
        id: GroupId,
        node: &mut Node,
        now: Instant,
    ) -> bool {
        let Some(group) = self.all.get_mut(id.index()) else { return false };
        if group.failures.handle_timeout(now) {
            let name = node.group_name(id.index());
            node.decided(format!("tries {name} again: its failures here are long ago"));
            return true;
        }
        // Once within the window a group is tried although it has failed too often.
        let is_penalised = group.failures.penalised_until(now).is_some();
        if !is_penalised || !is_last(id, node) || !group.failures.reprieve(now) {
            return false;
        }
        let name = node.group_name(id.index());
        node.decided(format!(
            "tries {name} in spite of its failures here: nobody else is alive who could take it"
        ));
        true
    }

    /// Forgets what has failed of a group, because an administrator wants it here.
    pub(in crate::daemon) fn clear_failures(&mut self, id: GroupId) {
        if let Some(group) = self.all.get_mut(id.index()) {
            group.failures.clear();
        }
    }

    /// Returns whether a group has failed here so often that this node leaves it alone.
    pub(super) fn is_penalised(&self, id: GroupId, now: Instant) -> bool {
        let group = self.all.get(id.index());
        group.is_some_and(|group| group.failures.penalised_until(now).is_some())
    }

    /// Returns why a group is left alone because of its failures, if it is.
    pub(in crate::daemon) fn penalty(&self, id: GroupId, now: Instant) -> Option<Penalty> {
        let mut penalty = penalty(&self.all.get(id.index())?.failures, now)?;
        if !self.has_adapters(id) {
            penalty.what += "; an adapter it needs here is gone or has no carrier, too";
        }
        Some(penalty)
    }

    /// Raises an alert for each recent failure, and ends those for failures that count no longer.
    pub(in crate::daemon) fn look_at_failures(&self, node: &mut Node, now: Instant) {
        let mut all = Vec::new();
        for id in self.ids().iter() {
            let texts = self.failing(id, node, now);
            let is_up = node.engine.group(id).is_some_and(|state| state.role().is_up());
            if texts.is_empty() && !is_up {
                // What its services did here is long ago, too.
                node.end_alerts(&format!("{}/", node.group_name(id.index())));
            }
            all.extend(texts);
        }
        node.replace_alerts(FAILING, all);
    }

    fn failing(&self, id: GroupId, node: &Node, now: Instant) -> Vec<Alert> {
        let Some(failures) = self.all.get(id.index()).map(|group| &group.failures) else {
            return Vec::new();
        };
        let (name, window) = (node.group_name(id.index()), window_text(failures));
        let (mut texts, subject) = (Vec::new(), format!("{FAILING}{name}"));
        match (failures.count(now), failures.penalised_until(now)) {
            (0, _) => {}
            (count, None) => {
                let count = times(count as u64);
                let text = format!(" has failed here {count} within {window}");
                texts.push(Alert::about(&subject, &text));
            }
            (count, Some(_)) => {
                let count = times(count as u64);
                let text = format!(
                    " has failed here {count} within {window}, and this node leaves it alone"
                );
                texts.push(Alert::about(&subject, &text));
            }
        }
        for restarts in self.restarts(id, &node.settings, now) {
            let RestartsReport { service, count, most } = restarts;
            let text = format!(" was restarted {count} of {most} times within {window}");
            texts.push(Alert::about(&format!("{subject}/{service}"), &text));
        }
        texts
    }

    fn restarts(&self, id: GroupId, settings: &Settings, now: Instant) -> Vec<RestartsReport> {
        let known = self.all.get(id.index()).zip(settings.groups.get(id.index()));
        let Some((group, known)) = known else { return Vec::new() };
        let services = known.services.iter().enumerate().map(|(service, settings)| {
            let (count, most) = group.failures.restarts(service, now);
            let (count, most) = (count as u64, most as u64);
            RestartsReport { service: settings.name.clone(), count, most }
        });
        services.filter(|restarts| restarts.count > 0).collect()
    }

    /// Returns what the status says of a group's failures, if there are any.
    pub(in crate::daemon) fn failures_report(
        &self,
        id: GroupId,
        settings: &Settings,
        now: Instant,
    ) -> Option<FailuresReport> {
        let failures = &self.all.get(id.index())?.failures;
        let (count, restarts) = (failures.count(now), self.restarts(id, settings, now));
        (count > 0 || !restarts.is_empty()).then(|| FailuresReport {
            window_ms: failures.window().as_millis(),
            count: count as u64,
            share: failures.share() as u64,
            next_attempt_ms: failures
                .penalised_until(now)
                .map(|until| until.since(now).as_millis()),
            last: failures.last().map(|(_, last)| last.to_owned()),
            restarts,
        })
    }
}

/// Returns the penalty that is in force, in words.
fn penalty(failures: &Failures, now: Instant) -> Option<Penalty> {
    let until = failures.penalised_until(now)?;
    let (count, window) = (times(failures.count(now) as u64), window_text(failures));
    let last = failures.last().map(|(_, last)| format!("; last {last}")).unwrap_or_default();
    Some(Penalty { what: format!("it has failed here {count} within {window}{last}"), until })
}

fn window_text(failures: &Failures) -> String {
    span(failures.window().as_millis())
}

/// Returns whether no other node is alive that could take a group.
fn is_last(id: GroupId, node: &Node) -> bool {
    let nodes = node.settings.groups.get(id.index()).map_or(&[][..], |group| &group.prefer);
    let peers = &node.engine.member().peers;
    let is_free = |peer: NodeId| {
        peers.session(peer).is_some_and(|session| !session.body.flags.has(Flags::STANDBY))
    };
    !nodes.iter().any(|peer| *peer != node.id && is_free(*peer))
}

#[cfg(test)]
mod tests {
    use lifesign_core::time::Duration;
    use lifesign_node::failures::Budget;

    use super::*;

    #[test]
    fn a_penalty_says_what_has_failed_how_often() {
        let (now, window) = (Instant::ZERO, Duration::from_millis(600_000));
        let mut failures = Failures::new(Budget::new(window, 4, 4), []);
        failures.handle_failed(now);
        let what = "it has failed here once within 10 min 00 s";
        assert_eq!(penalty(&failures, now).unwrap().what, what);
        failures.note(None, "db: start exit status 3");
        let penalty = penalty(&failures, now).unwrap();
        assert_eq!(penalty.what, format!("{what}; last db: start exit status 3"));
        assert_eq!(penalty.until, now + window);
    }
}
