//! What people are told of services that were restarted, and of groups that have failed here.

use lifesign_control::explain::Penalty;
use lifesign_control::report::{FailuresReport, RestartsReport};
use lifesign_core::group::GroupId;
use lifesign_node::failures::Failures;
use lifesign_os::text::{span, times};

use crate::node::Node;

pub(super) fn restarting(id: GroupId, service: usize, node: &Node) -> Option<String> {
    let name = node.settings.service_name(id, service);
    Some(format!("restarts {name} in place: {}", restarts(id, service, node)?))
}

pub(super) fn restarted(id: GroupId, service: usize, node: &Node) -> Option<String> {
    let name = node.settings.service_name(id, service);
    Some(format!("failing: {name} was restarted {}", restarts(id, service, node)?))
}

pub(super) fn failed(id: GroupId, node: &Node) -> Option<String> {
    let (name, failures) = (node.group_name(id.index()), failures(id, node)?);
    let is_penalised = failures.penalised_until(node.now).is_some();
    let follows = if is_penalised { ", and this node no longer claims it" } else { "" };
    Some(format!("failing: {name} {}{follows}", count(failures, node)))
}

/// Returns why a group is left alone because of its failures, if it is.
pub(crate) fn penalty(id: GroupId, node: &Node) -> Option<Penalty> {
    let failures = failures(id, node)?;
    let until = failures.penalised_until(node.now)?;
    let last = last(id, node).map(|last| format!("; last {last}")).unwrap_or_default();
    Some(Penalty { what: format!("it {}{last}", count(failures, node)), until })
}

/// Returns what the status says of a group's failures, if there are any.
pub(crate) fn report(id: GroupId, node: &Node) -> Option<FailuresReport> {
    let (failures, now) = (failures(id, node)?, node.now);
    let services = node.settings.groups.get(id.index())?.services.iter().enumerate();
    let restarts = services.map(|(at, service)| {
        let (count, most) = failures.restarts(at, now);
        RestartsReport { service: service.name.clone(), count: count as u64, most: most as u64 }
    });
    let restarts: Vec<RestartsReport> = restarts.filter(|it| it.count > 0).collect();
    (failures.count(now) > 0 || !restarts.is_empty()).then(|| FailuresReport {
        window_ms: failures.window().as_millis(),
        count: failures.count(now) as u64,
        share: failures.share() as u64,
        next_attempt_ms: failures.penalised_until(now).map(|until| until.since(now).as_millis()),
        last: last(id, node),
        restarts,
    })
}

fn failures(id: GroupId, node: &Node) -> Option<&Failures> {
    Some(node.core.group(id)?.failures())
}

fn last(id: GroupId, node: &Node) -> Option<String> {
    Some(match failures(id, node)?.last()? {
        (Some((at, action)), said) => {
            format!("{}: {action} {said}", node.settings.service_name(id, at))
        }
        (None, said) => said.to_owned(),
    })
}

fn count(failures: &Failures, node: &Node) -> String {
    let (count, window) = (times(failures.count(node.now) as u64), failures.window());
    format!("has failed here {count} within {}", span(window.as_millis()))
}

fn restarts(id: GroupId, service: usize, node: &Node) -> Option<String> {
    let failures = failures(id, node)?;
    let (count, most) = failures.restarts(service, node.now);
    Some(format!("{count} of {most} times within {}", span(failures.window().as_millis())))
}
