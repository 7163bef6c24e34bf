//! How long a daemon may take to end.

use lifesign_core::group::Guard;
use lifesign_core::time::Duration;
use lifesign_host::config::{Config, Service};
use lifesign_host::process::executor::GRACE;

use super::companions::clients::PATIENCE;

/// How long a node that has left waits for its last notices.
pub(super) const LAST_DELIVERIES: Duration = Duration::from_millis(2000);
/// How long it waits for the actions of its groups.
pub(super) const LAST_ACTIONS: Duration = Duration::from_millis(60_000);
/// How long addresses, frames and files take at most when a daemon ends.
const ALL_ELSE: Duration = Duration::from_millis(10_000);

/// Returns how long a daemon may take to end: each service and each client as long as its limit
/// lets it, one after the other, as groups stop that follow each other.
pub(super) fn longest_end(settings: &Config) -> Duration {
    let services = settings.groups.iter().flat_map(|group| &group.services);
    // After a demotion, the other replicas have to reach the last score.
    let closing = |it: &Service| {
        it.replica.as_ref().map(|replica| it.monitor_limit + replica.lag_limit + it.start_limit)
    };
    let limits =
        services.map(|it| it.stop_limit + GRACE.times(4) + closing(it).unwrap_or_default());
    // A guarded service has not stopped before its start has ended.
    let guarded = settings.groups.iter().filter(|group| group.guard != Guard::Address);
    let start = guarded.flat_map(|group| &group.services).map(|service| service.start_limit).max();
    // It votes on until the quorum disk supports the other server.
    let timing = &settings.timing;
    let ticket = settings.quorum_disk().map(|_| timing.longest_promise + timing.dead.times(2));
    let rest = timing.offer + longest_end_of_clients(settings) + ALL_ELSE;
    let actions = settings.groups.iter().any(|it| !it.actions.is_empty()).then_some(LAST_ACTIONS);
    limits
        .chain(start)
        .chain(ticket)
        .chain(actions)
        .fold(rest + longest_end_everywhere(settings), |sum, limit| sum + limit)
}

/// Returns the same of the services that run on every node. A start is waited for.
pub(super) fn longest_end_everywhere(settings: &Config) -> Duration {
    let services = settings.groups.iter().flat_map(|group| &group.everywhere);
    services.fold(Duration::ZERO, |sum, it| sum + it.start_limit + it.stop_limit + GRACE.times(4))
}

pub(super) fn longest_end_of_clients(settings: &Config) -> Duration {
    let limits = settings.clients.iter().map(|client| client.stop_limit + PATIENCE);
    limits.fold(LAST_DELIVERIES, |sum, limit| sum + limit)
}
