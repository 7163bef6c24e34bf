//! What people are told of lag, stamps and floors.

use lifesign_control::report::replication::{Failover, ReplicaReport};
use lifesign_core::group::GroupId;
use lifesign_core::node::{NodeId, NodeSet};
use lifesign_node::alert::Alert;
use lifesign_node::effect::News;
use lifesign_node::replication::State;
use lifesign_node::standing::ReplicaRole;
use lifesign_node::succession::Bar;
use lifesign_node::{Readable, outlook};
use lifesign_os::text::list;

use crate::node::Node;

/// Returns why the replica of a group is not promoted here although it runs.
pub(super) fn bar(id: GroupId, node: &Node) -> Option<String> {
    let names = |servers: NodeSet| -> Vec<String> {
        servers.iter().map(|server| node.settings.name_of(server)).collect()
    };
    let is_held = outlook::holder(node.engine(), id).is_some();
    let others = node.settings.groups.get(id.index())?.prefer.iter().copied();
    let others = others.collect::<NodeSet>().without(node.id);
    let waits = |servers| match &names(servers)[..] {
        _ if is_held => String::new(),
        [] => ", and no other replica is known to have all of them".to_owned(),
        names => format!(", so the group waits for {}", names.join(" or ")),
    };
    let what = match node.core.bar(id)? {
        Bar::Unmeasured => "has not reported its replication position".to_owned(),
        Bar::Unfollowed => format!("has not completed its `follow` action{}", waits(others)),
        Bar::Stale(_) if is_remote(id, node.id, node) => {
            "is remote: it may lack acknowledged writes, so only the operator promotes it"
                .to_owned()
        }
        Bar::Stale(servers) => {
            format!("is stale: it may lack acknowledged writes{}", waits(servers))
        }
        _ if is_held => "has not caught up yet".to_owned(),
        Bar::Uncompared(servers) => format!(
            "is not known to have all data, so the group waits for {} to compare",
            list(&names(servers).iter().map(String::as_str).collect::<Vec<_>>())
        ),
        Bar::Behind(server) => {
            format!("is behind the replica on {}", node.settings.name_of(server))
        }
        Bar::Unrelated(server) => format!(
            "and the replica on {} are unrelated databases; move the unwanted data away",
            node.settings.name_of(server)
        ),
        Bar::Renamed => format!(
            "has a new name, and it is not known which replica has all writes; run `lifesign \
             takeover {} --lose-data` on the node that was the primary last",
            node.group_name(id.index())
        ),
        _ => return None,
    };
    Some(format!("the replica {} here {what}", node.settings.service_name(id, 0)))
}

pub(super) fn alert(alert: Alert, node: &Node) -> Option<String> {
    let name = |server| node.settings.name_of(server);
    let (id, what) = match alert {
        Alert::Replication(id, server, State::Behind) if only_replay_lags(id, server, node) => (
            id,
            format!(
                "the replay on {} lags, which delays a failover; look for long queries there",
                name(server)
            ),
        ),
        Alert::Replication(id, server, state) => (id, trouble(&name(server), state)),
        Alert::ReplicationUnknown(id) => {
            (id, "the holder has not reported the state of its replica".to_owned())
        }
        Alert::Overruled(id) => (
            id,
            format!(
                "`takeover --lose-data` has discarded writes that may still be here; save what you \
                 need, then run `lifesign standby {} --lose-data` here",
                node.group_name(id.index())
            ),
        ),
        Alert::NoFloor(id, voter) => {
            let effect = match is_synchronous(id, node) {
                true => "its vote does not help a failover",
                false => "a stale replica can be promoted",
            };
            (
                id,
                format!(
                    "{} runs an earlier release and does not track stale replicas, so {effect}; \
                     upgrade it",
                    name(voter)
                ),
            )
        }
        Alert::FloorMissing(id, voter) => {
            (id, format!("{} has not saved which replicas are stale; check its disk", name(voter)))
        }
        Alert::Barred(id) => return bar(id, node),
        _ => return None,
    };
    Some(format!("replication of {}: {what}", node.settings.service_name(id, 0)))
}

/// Returns whether a replica has had all commits on its disk for longer than it could lack any.
fn only_replay_lags(id: GroupId, server: NodeId, node: &Node) -> bool {
    let service = node.settings.groups.get(id.index()).and_then(|group| group.promotable());
    let limit = service.and_then(|it| it.replica.as_ref()).map(|it| it.lag_limit);
    is_synchronous(id, node)
        && node.core.progress(id, server).is_some_and(|it| it.is_current && it.lag >= limit)
}

/// Returns whether `server` is at the other site than the holder of a group, or at the second site
/// of one that has no holder.
fn is_remote(id: GroupId, server: NodeId, node: &Node) -> bool {
    let group = node.settings.groups.get(id.index());
    group.is_some_and(|group| group.is_remote(server, outlook::holder(node.engine(), id)))
}

fn trouble(server: &str, state: State) -> String {
    match state {
        State::Joining => format!("{server} is catching up"),
        State::Detached => format!("{server} is not connected to the primary"),
        State::NotFollowing => format!("{server} does not follow yet; see `lifesign status` there"),
        State::Absent => format!("{server} is absent, so its replica is stale"),
        State::Unverified => format!(
            "nothing shows that the replica on {server} keeps up; add `caught_up`, or a `score` \
             that grows on the promoted replica too"
        ),
        _ => format!("{server} lags behind"),
    }
}

/// Returns why a group is not moved to `server`, or to any other one.
pub(crate) fn refusal(id: GroupId, server: Option<NodeId>, node: &Node) -> String {
    let group = node.group_name(id.index());
    let holder = outlook::holder(node.engine(), id);
    let nodes = node.settings.groups.get(id.index()).into_iter().flat_map(|it| &it.prefer);
    let mut targets = nodes.filter(|it| Some(**it) != holder && server.is_none_or(|to| to == **it));
    if targets.clone().count() > 0 && targets.all(|it| is_remote(id, *it, node)) {
        return format!(
            "{group} stays where it is: a remote replica may lack acknowledged writes; to move \
             there, first apply the configuration without `remote`"
        );
    }
    let whose = server.map_or_else(
        || "no other replica has".to_owned(),
        |server| format!("the replica on {} has not", node.settings.name_of(server)),
    );
    format!("{group} stays where it is: {whose} caught up; `lifesign status` says why")
}

pub(super) fn news(news: &News, node: &Node) -> Option<String> {
    let service = |id| node.settings.service_name(id, 0);
    let name = |server| node.settings.name_of(server);
    Some(match *news {
        News::Current(id, server, true) => {
            format!("the replica {} on {} is current", service(id), name(server))
        }
        News::Current(id, server, false) => {
            format!("the replica {} on {} is not current any more", service(id), name(server))
        }
        News::LossAccepted(id) => {
            format!("{} is promoted although it may lack acknowledged writes", service(id))
        }
        News::PromotionStalled(id) => format!(
            "gives {} up: within start_timeout, wait_for has not succeeded or no quorum has saved \
             which replicas are current",
            service(id)
        ),
        News::FloorOverdue(id) => format!(
            "demotes {}: within lag_limit, no quorum has saved that a replica is stale; check the \
             disks of nodes and witness",
            service(id)
        ),
        News::Unwatched(id) => format!(
            "demotes {}: the lag of its replicas is unknown, because the executor runs no command",
            service(id)
        ),
        _ => return None,
    })
}

/// Returns the replicas of all groups.
pub(crate) fn reports(node: &Node) -> Vec<ReplicaReport> {
    let groups = node.settings.groups().filter(|(_, group)| group.promotable().is_some());
    groups
        .flat_map(|(id, group)| group.prefer.iter().map(move |it| report(id, *it, node)))
        .collect()
}

fn report(id: GroupId, server: NodeId, node: &Node) -> ReplicaReport {
    let own = node.core.standing(id).map(|standing| (node.id, standing));
    let mut standings = node.core.standings_of_others(id).into_iter().chain(own);
    let role = standings.find(|it| it.0 == server).and_then(|it| it.1.replica);
    let role =
        role.or_else(|| node.engine().member().peers.session(server).map(|_| ReplicaRole::Unknown));
    let (progress, holder) = (node.core.progress(id, server), outlook::holder(node.engine(), id));
    let failover = progress.map_or(Failover::Unknown, |progress| match progress.state {
        State::Unverified | State::Earlier => Failover::Unknown,
        _ if !progress.is_current => Failover::Refused,
        _ if is_synchronous(id, node) => Failover::Lossless,
        _ if progress.lag.is_none() => Failover::Unknown,
        _ => Failover::LosesRecent,
    });
    ReplicaReport {
        group: node.group_name(id.index()),
        node: node.settings.name_of(server),
        role: role.map_or("absent", ReplicaRole::word).to_owned(),
        promoted: matches!(role, Some(ReplicaRole::Promoted(_))),
        joining: node.core.is_joining(id, server),
        lag_ms: progress.and_then(|progress| progress.lag).map(|lag| lag.as_millis()),
        failover: holder.filter(|holder| *holder != server).map(|_| failover),
        remote: is_remote(id, server, node),
        read_lag_ms: match node.core.readable(id) {
            Readable::Standby(lag) if server == node.id => Some(lag.as_millis()),
            _ => None,
        },
    }
}

fn is_synchronous(id: GroupId, node: &Node) -> bool {
    node.engine().floor(id).is_some_and(|floor| floor.replicated().is_strict)
}
