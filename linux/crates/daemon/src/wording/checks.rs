//! What people are told of health checks, here and on the other servers.

use lifesign_control::report::{CheckReport, ReadinessReport, StandingReport};
use lifesign_core::group::GroupId;
use lifesign_core::node::NodeId;
use lifesign_host::config::health_check::Probe;
use lifesign_node::Readable;
use lifesign_node::alert::Alert;
use lifesign_node::checks::Check;
use lifesign_node::service::State;
use lifesign_node::standing::{Standing, Unready};
use lifesign_os::text::span;

use crate::node::Node;

pub(super) fn alert(alert: Alert, node: &Node) -> Option<String> {
    let (group, what) = match alert {
        Alert::CheckUnanswered(id, at) => {
            (id, format!("systemd does not answer for {}", name(id, at, node)))
        }
        Alert::WeightLost(id) => {
            (id, format!("has lost weight here: {}", complaints(id, true, node)?))
        }
        Alert::Unready(id) => (id, format!("not ready here: {}", complaints(id, false, node)?)),
        Alert::Damped(id) => {
            let why = "failed health checks have moved it as often as `moves` allows";
            (id, format!("stays for now: {why}; `lifesign takeover` on another node moves it"))
        }
        Alert::Untaken(id) => {
            (id, "stays on this node, which is not ready: no other node takes it".to_owned())
        }
        _ => return None,
    };
    Some(format!("{}: {what}", node.group_name(group.index())))
}

/// Returns why this server leaves a group to another one that would take it, if it does.
pub(crate) fn why_unready(id: GroupId, node: &Node) -> Option<String> {
    Some(match node.core.why_unready(id)? {
        Unready::Outweighed(server, theirs) => format!(
            "health checks of weight {} have failed here, and of weight {theirs} on {}",
            node.core.group(id)?.checks().lost_weight(),
            node.settings.name_of(server)
        ),
        Unready::Avoids(other) => {
            format!("it avoids {}, which runs here", node.group_name(other.index()))
        }
        Unready::HoldOff => "its health checks have recovered less than `hold_off` ago".to_owned(),
        _ => complaints(id, false, node)
            .unwrap_or_else(|| "its health checks have not all answered yet".to_owned()),
    })
}

/// Returns the report on the checks of a group, if it has any here.
pub(crate) fn report(id: GroupId, node: &Node) -> Option<ReadinessReport> {
    let checks = Some(node.core.group(id)?.checks()).filter(|checks| !checks.all().is_empty())?;
    let report = |(at, check): (usize, &Check)| CheckReport {
        name: name(id, at, node),
        ready: check.verdict,
        said: said((id, at), check, node),
        since_ms: node.now.since(check.since).as_millis(),
    };
    let reports = checks.all().iter().enumerate().map(report).collect();
    Some(ReadinessReport { ready: checks.is_ready(), checks: reports })
}

/// Returns the report on all servers whose standing for a group is known.
pub(crate) fn standings(id: GroupId, node: &Node) -> Vec<StandingReport> {
    let mut all = node.core.standings_of_others(id);
    all.extend(node.core.standing(id).map(|own| (node.id, own)));
    all.sort_by_key(|(server, _)| *server);
    let report = |(server, standing): (NodeId, Standing)| StandingReport {
        node: node.settings.name_of(server),
        ready: standing.is_ready,
        lost_weight: standing.lost_weight,
        replica: standing.replica.map(|role| role.word().to_owned()),
    };
    all.into_iter().map(report).collect()
}

/// Returns what the failed checks with or without a weight have said, if there are any.
fn complaints(id: GroupId, has_weight: bool, node: &Node) -> Option<String> {
    let failed = node.core.group(id)?.checks().failed(has_weight);
    let texts = failed
        .map(|(at, check)| format!("{}: {}", name(id, at, node), said((id, at), check, node)));
    texts.reduce(|all, next| format!("{all}; {next}"))
}

/// Returns the name of a check, with its place in the group if another one has the same.
fn name(id: GroupId, at: usize, node: &Node) -> String {
    let checks = node.settings.groups.get(id.index()).map(|group| group.checks_on(&node.name()));
    let names = checks.iter().flatten().map(|check| check.probe.name(node.id));
    let own = names.clone().nth(at).unwrap_or_default();
    if names.filter(|name| *name == own).count() > 1 { format!("{own} #{}", at + 1) } else { own }
}

fn said((id, at): (GroupId, usize), check: &Check, node: &Node) -> String {
    let checks = node.settings.groups.get(id.index()).map(|group| group.checks_on(&node.name()));
    let (group, max_lag) = match checks.iter().flatten().nth(at).map(|it| &it.probe) {
        Some(Probe::Replica { group, max_lag }) => (group, max_lag),
        Some(Probe::Service { group, name }) => {
            return match node.everywhere_state(group, name) {
                Some(State::Started(_)) if check.verdict == Some(false) => "restarting".to_owned(),
                state => super::service_state(state.unwrap_or(&State::Stopped)),
            };
        }
        _ => return check.said.as_deref().unwrap_or("does not end").to_owned(),
    };
    let max_lag = span(max_lag.as_millis());
    match node.settings.group(group).map_or(Readable::Down, |it| node.core.readable(it)) {
        Readable::Primary => "it is the primary".to_owned(),
        Readable::Standby(_) if check.verdict == Some(true) => format!("it lags under {max_lag}"),
        Readable::Standby(_) => format!("it lags by {max_lag} or more"),
        Readable::Unmeasured => "it is not known to keep up with a primary".to_owned(),
        Readable::Down => "it does not run".to_owned(),
    }
}
