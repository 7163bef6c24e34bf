//! `lifesign restart`: orders a restart in place, and waits for its end.

use std::path::Path;

use lifesign_control::protocol::Order;
use lifesign_control::report::alert::AlertKind;
use lifesign_control::report::evidence::EvidenceReport;
use lifesign_control::report::{CheckReport, GroupReport, GroupRole, ServiceReportExt, Status};
use lifesign_node::rehearsal::condition::Kind;
use lifesign_os::clock;
use lifesign_os::text::span;

use super::{Outcome, await_outcome, chosen, has_started, order, report};

/// Has the daemon at `control` restart `what`, which is `GROUP` or `GROUP/SERVICE`.
pub fn restart(control: &Path, what: &str) -> Result<Outcome, String> {
    let (name, service) = what.split_once('/').map_or((what, None), |it| (it.0, Some(it.1)));
    let (before, start) = (report(control)?, clock::now());
    let request = Order::Restart { group: name.to_owned(), service: service.map(str::to_owned) };
    let until = start + order(control, request)?;
    await_outcome(control, until, |report, now| {
        let group = chosen(report, Some(name)).next();
        let group = group.ok_or_else(|| format!("{name} was removed meanwhile"))?;
        if let Some(checks) = everywhere(group, service) {
            let unwell = checks.iter().find(|it| it.ready != Some(true));
            let mut alerts =
                report.alerts.iter().filter(|it| it.since_ms < now.since(start).as_millis());
            let failure = alerts
                .find(|it| it.kind == AlertKind::ServiceFailed && it.subject.starts_with(what));
            let why = failure.map(|it| &it.text).or_else(|| Some(&unwell?.said));
            let text = match why {
                None => format!("{what} has restarted on {}", report.node),
                Some(_) if failure.is_none() && !now.has_reached(until) => return Ok(None),
                Some(why) => format!("{what} has not restarted: {why}"),
            };
            return Ok(Some(Outcome { has_moved: why.is_none(), text }));
        }
        let stays = matches!(group.role, GroupRole::Holding | GroupRole::Offering)
            && chosen(&before, Some(name)).all(|it| it.token == group.token);
        let failure = new_failure(&before, group);
        let (node, took) = (&report.node, span(now.since(start).as_millis()));
        let (has_moved, text) = if !stays || failure.is_some() {
            let why = failure.unwrap_or(&group.reason);
            (false, format!("{what} has not restarted, and {node} gives {name} up: {why}"))
        } else if has_started(report, group) {
            let waits = waits(report, name);
            let rest = if waits { "; a change of its services still waits" } else { "" };
            (
                service.is_some() || !waits,
                format!("{what} has restarted on {node}, after {took}{rest}"),
            )
        } else if now.has_reached(until) {
            let why = super::failure(report, group).map_or("see `lifesign status`", String::as_str);
            (false, format!("{what} has not restarted after {took}: {why}"))
        } else {
            return Ok(None);
        };
        Ok(Some(Outcome { has_moved, text }))
    })
}

/// Returns the health checks of a group's services on every node, if one of those is meant.
fn everywhere<'r>(group: &'r GroupReport, service: Option<&str>) -> Option<Vec<&'r CheckReport>> {
    let checks = super::checks_of_own_services(group);
    let is_meant = |check: &&CheckReport| match service {
        Some(_) => check.name.rsplit('/').next() == service,
        None => group.services.iter().all(|it| it.as_routing().is_some()),
    };
    checks.iter().any(is_meant).then_some(checks)
}

fn waits(report: &Status, group: &str) -> bool {
    let mut findings = report.evidence.iter().flat_map(EvidenceReport::findings);
    findings.any(|it| it.kind == Kind::Configuration && it.group.as_deref() == Some(group))
}

/// Returns what has failed of a group since `before`.
fn new_failure<'r>(before: &Status, group: &'r GroupReport) -> Option<&'r String> {
    let earlier = chosen(before, Some(&group.name)).find_map(|it| it.failures.as_ref());
    let count = earlier.map_or(0, |failures| failures.count);
    group.failures.as_ref().filter(|failures| failures.count > count)?.last.as_ref()
}
