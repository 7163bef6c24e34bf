//! The longest outages.

use lifesign_core::config::Lease;
use lifesign_core::node::NodeId;
use lifesign_core::time::Duration;
use lifesign_host::config::{Config, Group};
use lifesign_host::process::agent::fence::means_against;
use lifesign_node::fencing::last_turn;
use serde::Serialize;

use super::millis;

/// The longest times without an answer from the addresses of a group.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Bounds {
    /// The holder crashes, and all its links go down at once.
    pub crash_ms: f64,
    /// The terms of `crash_ms`: the longest silence until the last voter is free, the back-off of
    /// the last candidate, its claim, the start of the addresses, and for a `fence` group the time
    /// limits of all fence devices of the slowest node, of which the last must work.
    pub crash_terms: Vec<(&'static str, f64)>,
    /// The daemon of the holder is killed, but its supervisor is not.
    pub daemon_killed_ms: f64,
    /// The group is moved in an orderly switchover.
    pub switchover_ms: f64,
    /// The time until an isolated holder is silent, counted from when it sent the last frame that a
    /// quorum echoed.
    pub isolated_silent_ms: f64,
    /// The addresses move to another adapter of the holder, if it has one.
    pub swap: Option<Swap>,
    /// How long the services may then take to start.
    pub services_start_ms: f64,
}

/// The longest outages when an address moves to another adapter of its holder.
#[derive(Clone, Copy, Debug, PartialEq, Serialize)]
pub struct Swap {
    /// The adapter has lost its carrier.
    pub no_carrier_ms: f64,
    /// No more frames arrive, although the adapter has a carrier.
    pub silent_ms: f64,
}

/// The time to bring addresses up: a netlink transaction and the first announcement.
const START: Duration = Duration::from_millis(10);
/// The time that the supervisor needs to clean up after a killed daemon and to send the farewell.
const CLEANUP: Duration = Duration::from_millis(20);
/// The time of a switchover besides the claim: to take addresses down on one node and up on the
/// other.
const HANDOVER: Duration = Duration::from_millis(5);

/// Returns the longest time without an answer when a group without services is moved in an orderly
/// switchover.
#[must_use]
pub fn longest_switchover(heartbeat: Duration) -> Duration {
    HANDOVER + heartbeat.times(2)
}

impl Bounds {
    pub(super) fn new(settings: &Config, group: &Group, lease: &Lease) -> Self {
        let heartbeat = settings.timing.heartbeat;
        let claim = heartbeat.times(2);
        let others = group.prefer.len().saturating_sub(2);
        let back_off = heartbeat.times(u64::try_from(others).unwrap_or(u64::MAX));
        // If the clock of a voter is slow, its promise and the time after which it gives up the
        // silent holder last longer in true time.
        let longest = |promise| Lease { promise, ..*lease }.longest();
        // With a quorum disk the promise comes after the silence, and the reads that notice the
        // last pulse, its end and the ripe ticket each wait for a heartbeat.
        let ticket = settings.quorum_disk().map(|_| longest(group.promise) + heartbeat.times(3));
        let dead = settings.timing.dead;
        let silence = longest(if ticket.is_some() { dead } else { group.promise.max(dead) });
        let mut terms = vec![
            ("silence", silence),
            ("back-off", back_off),
            ("claim", claim),
            ("round trip", settings.round_trip()),
            ("start", START),
        ];
        terms.extend(ticket.map(|ticket| ("quorum disk", ticket)));
        let turns = settings
            .fence_delay
            .map(|delay| longest(last_turn(delay, dead, !settings.ping.is_empty())));
        terms.extend(turns.map(|turns| ("fence delay", turns)));
        // A reservation fences as one of the services.
        if group.disks().next().is_none() {
            terms.push(("fence", longest_fence(settings, group).unwrap_or_default()));
        }
        let crash = terms.iter().fold(Duration::ZERO, |sum, (_, term)| sum + *term);
        let services = &group.services;
        let isolated = lease.authority().unwrap_or_default()
            + lease.granularity
            + lease.overshoot
            + lease.stop;
        Self {
            crash_ms: millis(crash),
            crash_terms: terms.iter().map(|(name, term)| (*name, millis(*term))).collect(),
            daemon_killed_ms: millis(CLEANUP + claim + ticket.unwrap_or_default()),
            switchover_ms: millis(longest_switchover(heartbeat)),
            // In a fenced pair, only fencing silences it.
            isolated_silent_ms: millis(if turns.is_some() { crash } else { isolated }),
            swap: Swap::new(settings, group),
            services_start_ms: millis(
                services.iter().fold(Duration::ZERO, |sum, service| sum + service.start_limit),
            ),
        }
    }
}

impl Swap {
    /// Returns the times if a node has several adapters for an address of `group`.
    fn new(settings: &Config, group: &Group) -> Option<Self> {
        let mut networks = group.addresses.iter().filter_map(|it| settings.network_of(it.ip));
        let is_several = |node: &NodeId, network| settings.adapters_on(network, *node).len() > 1;
        networks.find(|network| group.prefer.iter().any(|node| is_several(node, network)))?;
        let move_within = START.times(2);
        let silent = settings.timing.dead + settings.round_trip() + move_within;
        Some(Self { no_carrier_ms: millis(move_within), silent_ms: millis(silent) })
    }
}

/// Returns the longest time until a node that could be holding `group` is fenced by the last of its
/// devices. Returns `None` if no node needs to be fenced, or if there is no limit.
fn longest_fence(settings: &Config, group: &Group) -> Option<Duration> {
    if !group.fences_servers() {
        return None;
    }
    let mut longest = Duration::ZERO;
    for (node, _) in settings.members().filter(|(node, _)| group.prefer.contains(node)) {
        let means = means_against(settings, node);
        if means.is_empty() {
            return None;
        }
        longest = longest.max(means.iter().fold(Duration::ZERO, |sum, one| sum + one.limit));
    }
    Some(longest)
}
