//! What the daemon of a server reports of itself and its groups.

use lifesign_control::report::evidence::State;
use lifesign_control::report::failover::FailoverReportExt;
use lifesign_control::report::{GroupReport, GroupRole, PeerKind, PeerReport, PeerState, Status};
use lifesign_control::verdict::{HealthExt, judge};

use super::exposition::{Family, Histogram, Labels, Number};

/// Returns the labels that every series of a server has, and `own`.
pub(super) fn labels<'r, const OWN: usize>(
    report: &'r Status,
    own: [(&'static str, &'r str); OWN],
) -> Labels<'r> {
    let common = [("cluster", report.cluster.as_str()), ("node", report.node.as_str())];
    common.into_iter().chain(own).map(|(name, value)| (name, value.into())).collect()
}

/// Returns the metrics of the server as a whole.
pub(super) fn of_itself(report: &Status) -> [Family<'_>; 7] {
    let gauge = |name, help, value: Option<Number>| {
        Family::gauge(name, help, value.into_iter().map(|value| (labels(report, []), value)))
    };
    let release = report.release.iter();
    [
        Family::info(
            "lifesign_build",
            "The release of lifesign that runs.",
            release.map(|release| labels(report, [("version", release)])),
        ),
        gauge(
            "lifesign_verdict",
            "The verdict on the cluster: 0 is GOOD, 1 DEGRADED, 2 DOWN.",
            Some(Number::Whole(judge(report).0.number().into())),
        ),
        gauge(
            "lifesign_quorum",
            "Whether this node and the members that it hears have a quorum.",
            Some(report.quorum.have.into()),
        ),
        gauge(
            "lifesign_failures_survivable",
            "How many more members, in the worst case, may fail before a group has no quorum or no \
             node left.",
            survivable(report).map(Number::Whole),
        ),
        gauge(
            "lifesign_settings_agree",
            "Whether this node and all members in contact with it have the same configuration.",
            Some(do_settings_agree(report).into()),
        ),
        gauge(
            "lifesign_alerts",
            "How many alerts the status of this node shows.",
            Some(Number::of(report.alerts.len())),
        ),
        conditions(report),
    ]
}

fn conditions(report: &Status) -> Family<'_> {
    let peers =
        report.peers.iter().filter(|it| (it.kind, it.state) == (PeerKind::Node, PeerState::Alive));
    let nodes = [&report.node].into_iter().chain(peers.map(|peer| &peer.name));
    let states =
        [(State::Fails, "fails"), (State::Unknown, "unknown"), (State::Unverified, "unverified")];
    let counts = nodes.flat_map(|node| states.map(|state| (node, state))).filter_map(
        |(node, (state, word))| {
            let all = report.evidence.as_ref()?.conditions.iter();
            let count = all.filter(|it| it.node == *node && it.state == state).count();
            Some((labels(report, [("member", node), ("state", word)]), Number::of(count)))
        },
    );
    Family::gauge(
        "lifesign_conditions",
        "How many conditions do not hold on each living node.",
        counts,
    )
}

/// Returns the metrics of the groups.
pub(super) fn of_groups<'r>(report: &'r Status) -> [Family<'r>; 7] {
    let groups = || report.groups.iter();
    let of = |group: &'r GroupReport| labels(report, [("group", &group.name)]);
    let histories = || groups().filter_map(|group| Some((group, group.history.as_ref()?)));
    let moves = histories().flat_map(|(group, history)| {
        let labels = |reason| labels(report, [("group", &group.name), ("reason", reason)]);
        history.taken.iter().map(move |(reason, count)| (labels(reason), *count))
    });
    let outages = histories().map(|(group, history)| {
        let (buckets, total) = (history.outages.buckets.clone(), history.outages.total_ms);
        (of(group), Histogram { buckets, sum: Some(total / 1e3) })
    });
    let authority = groups().filter_map(|group| Some((group, group.authority_left_ms?)));
    let maintenance = |group: &GroupReport| group.maintenance_left_ms.unwrap_or_default();
    [
        Family::gauge(
            "lifesign_group_held",
            "Whether the group is up on this node.",
            groups().map(|group| (of(group), is_held(group).into())),
        ),
        Family::gauge(
            "lifesign_group_down",
            "Whether the group is down on all nodes, as far as this node knows; 0 for a disabled \
             group.",
            groups().map(|group| (of(group), is_down(report, group).into())),
        ),
        Family::gauge(
            "lifesign_group_ready",
            "Whether the health checks of the group pass on this node, if it is allowed to hold \
             the group.",
            groups().filter_map(|group| Some((of(group), is_ready(report, group)?.into()))),
        ),
        Family::counter(
            "lifesign_group_moves",
            "How often the group was started on this node, by reason.",
            moves,
        ),
        Family::histogram(
            "lifesign_group_outage_seconds",
            "How long the group was down on all nodes after a failure, until it was started on \
             this node.",
            outages,
        ),
        Family::gauge(
            "lifesign_authority_remaining_seconds",
            "How long this node may hold the group without new promises.",
            authority.map(|(group, left)| (of(group), Number::precise_millis(left))),
        ),
        Family::gauge(
            "lifesign_maintenance_seconds",
            "How much longer the group is in maintenance.",
            groups().map(|group| (of(group), Number::millis(maintenance(group)))),
        ),
    ]
}

/// Returns how many members may fail before a group has no quorum, or no server that could hold it.
fn survivable(report: &Status) -> Option<u64> {
    let is_able = |peer: &PeerReport| peer.state == PeerState::Alive && !peer.impaired;
    let can_serve = |name: &String| {
        let mut peers = report.peers.iter().filter(|peer| is_able(peer));
        *name == report.node || peers.any(|peer| peer.name == *name)
    };
    // A group that has one server by its settings cannot lose another.
    let movable = report.groups.iter().filter(|group| group.nodes.len() > 1 && !group.disabled);
    let spare = movable.map(|group| {
        let able = group.nodes.iter().filter(|name| can_serve(name)).count();
        let spare = u64::try_from(able.saturating_sub(1)).unwrap_or(u64::MAX);
        // Of the next failure the daemon knows more than a count, and all displays follow it.
        group.failover.as_ref().map_or(spare, |it| if it.is_served() { spare.max(1) } else { 0 })
    });
    let mut groups = report.evidence.iter().flat_map(|evidence| &evidence.groups);
    let spare = spare.chain(groups.any(|group| !group.needs.is_empty()).then_some(0));
    Some(spare.fold(report.quorum.survivable?.into(), u64::min))
}

fn do_settings_agree(report: &Status) -> bool {
    let agreed = &report.settings;
    // Earlier releases do not say what was agreed on.
    let are_known = agreed.known || agreed.digest.is_empty();
    are_known && report.peers.iter().all(|peer| peer.settings_agree != Some(false))
}

/// Returns nothing for a group that this server is not to serve.
fn is_ready(report: &Status, group: &GroupReport) -> Option<bool> {
    let is_wanted = group.nodes.contains(&report.node) && !group.disabled;
    is_wanted.then(|| group.readiness.as_ref().is_none_or(|readiness| readiness.ready))
}

const fn is_held(group: &GroupReport) -> bool {
    matches!(group.role, GroupRole::Holding | GroupRole::Offering)
}

fn is_down(report: &Status, group: &GroupReport) -> bool {
    let is_elsewhere = !group.role.is_up() && group.holder.is_some();
    !(group.disabled || is_held(group) || is_elsewhere)
        || report.evidence.iter().any(|it| it.is_unserved(&group.name))
}
