//! What a server reports of the replicas of its groups.

use lifesign_control::report::Status;
use lifesign_control::report::replication::{Failover, ReplicaReport};

use super::exposition::{Family, Number};
use super::node::labels;

pub(super) fn families<'r>(report: &'r Status, replicas: &'r [ReplicaReport]) -> [Family<'r>; 4] {
    let gauge = |name, help, value: fn(&ReplicaReport) -> Option<Number>| {
        let of =
            |it: &'r ReplicaReport| labels(report, [("group", &it.group), ("replica", &it.node)]);
        Family::gauge(name, help, replicas.iter().filter_map(|it| Some((of(it), value(it)?))))
    };
    [
        gauge("lifesign_replica_promoted", "Whether the replica is the primary.", |it| {
            Some(it.promoted.into())
        }),
        gauge(
            "lifesign_replica_lag_seconds",
            "For how long the replica has lacked a write of the primary, where that is known.",
            |it| it.lag_ms.map(Number::millis),
        ),
        gauge(
            "lifesign_replica_current",
            "Whether the replica follows the primary, and is known to be fit for a failover.",
            |it| {
                Some(matches!(it.failover, Some(Failover::Lossless | Failover::LosesRecent)).into())
            },
        ),
        gauge(
            "lifesign_replica_lossless",
            "Whether a failover to the replica would keep every acknowledged write.",
            |it| Some((it.failover == Some(Failover::Lossless)).into()),
        ),
    ]
}
