//! How often a group has come to this node and why, and how long it was up nowhere before.
//!
//! Only outages whose beginning this node knows are counted. Where a holder fell silent, that is
//! the last sign of it: its last heartbeat, or the word of a voter that the group is promised to
//! it. Where the group was up on this node, it is the moment at which it failed. How long another
//! node takes to stop a group in good order is not told to this one.

use lifesign_control::report::{HistoryReport, OutagesReport, millis};
use lifesign_core::group::{GroupId, Reason, Role};
use lifesign_core::node::{LinkId, NodeId};
use lifesign_core::peer::Session;
use lifesign_core::time::{Duration, Instant};

use super::Groups;
use crate::node::Node;

/// Why this node takes a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Cause {
    /// No node has held it since this one started.
    Unheld,
    /// No node has held it since this one gave it up.
    Free,
    /// Its holder fell silent.
    HolderLost(NodeId),
    /// Its holder gave it up in good order.
    Released,
    /// The operator asked for it.
    Asked,
}

/// The causes in reports, in the order of [`Cause::place`].
const CAUSES: [&str; 5] = ["unheld", "free", "holder lost", "released", "asked"];

impl Cause {
    const fn place(self) -> usize {
        match self {
            Self::Unheld => 0,
            Self::Free => 1,
            Self::HolderLost(_) => 2,
            Self::Released => 3,
            Self::Asked => 4,
        }
    }

    /// Returns why a group is claimed for `reason`.
    const fn of_claim(reason: Reason) -> Option<Self> {
        match reason {
            Reason::Unheld => Some(Self::Unheld),
            Reason::Free => Some(Self::Free),
            Reason::HolderLost(holder) => Some(Self::HolderLost(holder)),
            Reason::Released(_) => Some(Self::Released),
            Reason::Asked => Some(Self::Asked),
            _ => None,
        }
    }

    /// Returns why `me` starts a group without a claim that was told: its own vote is a quorum.
    fn of_last_holder(holder: Option<(NodeId, bool)>, me: NodeId) -> Self {
        match holder {
            None => Self::Unheld,
            Some((holder, _)) if holder == me => Self::Free,
            Some((_, true)) => Self::Released,
            Some((holder, false)) => Self::HolderLost(holder),
        }
    }
}

/// The upper bounds of outages, in microseconds. One more count has no bound.
const BOUNDS_US: [u64; 13] = [
    10_000,
    20_000,
    50_000,
    100_000,
    200_000,
    500_000,
    1_000_000,
    2_000_000,
    5_000_000,
    10_000_000,
    30_000_000,
    60_000_000,
    300_000_000,
];

/// What this node has seen of one group since it started.
#[derive(Clone, Debug, Default)]
pub(super) struct History {
    /// Why this node takes the group, until it is up here.
    cause: Option<Cause>,
    /// Since when the group is up nowhere, if it is and that is known.
    down_since: Option<Instant>,
    /// Until when a silent holder certainly was alive, as voters say.
    vouched: Option<Instant>,
    taken: [u32; CAUSES.len()],
    outages: [u32; BOUNDS_US.len() + 1],
    outage_us: u64,
}

impl History {
    /// Records that this node takes the group; `heard` says when a lost holder was last heard.
    fn take(&mut self, cause: Cause, heard: impl FnOnce(NodeId) -> Option<Instant>) {
        self.cause = Some(cause);
        self.down_since = match cause {
            Cause::HolderLost(holder) => heard(holder).max(self.vouched),
            Cause::Free => self.down_since,
            Cause::Unheld | Cause::Released | Cause::Asked => None,
        };
    }

    /// Records that a voter vouches for a silent holder until `until`.
    fn vouch(&mut self, until: Instant) {
        self.vouched = self.vouched.max(Some(until));
        if let Some(Cause::HolderLost(_)) = self.cause {
            self.down_since = self.down_since.max(self.vouched);
        }
    }

    /// Records that the group is up here.
    fn started(&mut self, now: Instant) {
        let Some(cause) = self.cause.take() else { return };
        if let Some(count) = self.taken.get_mut(cause.place()) {
            *count = count.saturating_add(1);
        }
        if let Some(since) = self.down_since.take() {
            self.count_outage(now.since(since));
        }
        self.vouched = None;
    }

    /// Records that this node stops the group.
    fn stopping(&mut self, reason: Reason, now: Instant) {
        self.down_since = match reason {
            Reason::Failed | Reason::AuthorityLost => self.down_since.or(Some(now)),
            // It was down before.
            Reason::StartFailed => self.down_since,
            _ => None,
        };
    }

    fn count_outage(&mut self, span: Duration) {
        let span = span.as_micros();
        let bucket = BOUNDS_US.iter().position(|bound| span <= *bound).unwrap_or(BOUNDS_US.len());
        if let Some(count) = self.outages.get_mut(bucket) {
            *count = count.saturating_add(1);
        }
        self.outage_us = self.outage_us.saturating_add(span);
    }

    fn report(&self) -> HistoryReport {
        let taken = CAUSES.into_iter().zip(self.taken);
        let bounds = BOUNDS_US.into_iter().map(Some).chain([None]);
        HistoryReport {
            taken: taken.map(|(cause, count)| (cause.to_owned(), count.into())).collect(),
            outages: OutagesReport {
                buckets: bounds.zip(self.outages.map(u64::from)).collect(),
                total_ms: millis(self.outage_us),
            },
        }
    }
}

impl Groups {
    /// Notes what becomes of a group, now that the engine has another role for this node.
    pub(crate) fn note_role(&mut self, id: GroupId, (role, reason): (Role, Reason), node: &Node) {
        let Some(history) = self.all.get_mut(id.index()).map(|group| &mut group.history) else {
            return;
        };
        let heard = |holder| last_heard(node, holder);
        match role {
            Role::Claiming(_) => {
                if let Some(cause) = Cause::of_claim(reason) {
                    history.take(cause, heard);
                }
            }
            Role::Starting(_) if history.cause.is_none() => {
                let holder = node.engine().group(id).and_then(|state| state.last_holder());
                history.take(Cause::of_last_holder(holder, node.id), heard);
            }
            Role::Holding { .. } => history.started(node.engine().now()),
            Role::Stopping(_) => history.stopping(reason, node.engine().now()),
            Role::Idle => history.cause = None,
            Role::Starting(_) | Role::Stuck(_) => {}
        }
    }

    /// Looks whether voters still promise a group to a holder that this node does not hear: what
    /// the newest frame of a voter says was so a dead time ago, and the promise was asked for
    /// before.
    pub(crate) fn look_at_silent_holders(&mut self, node: &Node, now: Instant) {
        for (id, group) in GroupId::all().zip(&mut self.all) {
            let state = node.engine().group(id).filter(|state| !state.role().is_up());
            let Some((holder, false)) = state.and_then(|state| state.last_holder()) else {
                continue;
            };
            let peers = &node.engine().member().peers;
            let is_promised = |session: &Session| {
                session.body.voter_status(id).is_some_and(|status| status.to == Some(holder))
            };
            let Some(settings) = node.settings.groups.get(id.index()) else { continue };
            if peers.session(holder).is_none() && peers.sessions().any(|(_, it)| is_promised(it)) {
                group.history.vouch(now - settings.promise - peers.dead());
            }
        }
    }

    /// Returns what the status says of how a group has come to this node.
    pub(crate) fn history_report(&self, id: GroupId) -> Option<HistoryReport> {
        self.all.get(id.index()).map(|group| group.history.report())
    }
}

/// Returns when `peer` was last heard on any link.
pub(super) fn last_heard(node: &Node, peer: NodeId) -> Option<Instant> {
    let peer = node.engine().member().peers.get(peer)?;
    LinkId::all().filter_map(|link| peer.link(link)?.expectation.heard()).max()
}

#[cfg(test)]
mod tests {
    use super::*;

    const PEER: NodeId = NodeId::witness(0).unwrap();

    fn at(millis: u64) -> Instant {
        Instant::from_micros(millis * 1000)
    }

    /// Returns how often a group was taken for each cause, how many outages there were, and how
    /// long they were in all.
    fn counted(history: &History) -> (Vec<(String, u64)>, u64, f64) {
        let HistoryReport { taken, outages } = history.report();
        let taken = taken.into_iter().filter(|(_, count)| *count > 0).collect();
        let count = outages.buckets.iter().map(|(_, count)| count).sum();
        (taken, count, outages.total_ms)
    }

    fn once(cause: &str) -> Vec<(String, u64)> {
        vec![(cause.to_owned(), 1)]
    }

    #[test]
    fn an_outage_begins_with_the_last_sign_of_the_holder() {
        let mut history = History::default();
        history.take(Cause::HolderLost(PEER), |_| Some(at(1000)));
        history.started(at(1260));
        history.started(at(9000));
        assert_eq!(counted(&history), (once("holder lost"), 1, 260.0));
        let buckets = history.report().outages.buckets;
        assert_eq!(buckets[5], (Some(500_000), 1), "{buckets:?}");
        assert_eq!(buckets.last(), Some(&(None, 0)));
    }

    /// A server that is cut off from the holder alone claims in vain for as long as that one lives.
    #[test]
    fn a_holder_lives_for_as_long_as_a_voter_promises_to_it() {
        let mut history = History::default();
        history.vouch(at(1500));
        history.take(Cause::HolderLost(PEER), |_| Some(at(1000)));
        history.vouch(at(7000));
        history.vouch(at(6000));
        history.started(at(7400));
        assert_eq!(counted(&history), (once("holder lost"), 1, 400.0));
    }

    #[test]
    fn what_fails_here_and_comes_back_here_was_down_all_the_time() {
        let mut history = History::default();
        history.take(Cause::Unheld, |_| None);
        history.started(at(0));
        history.stopping(Reason::Failed, at(100));
        history.take(Cause::Free, |_| None);
        history.stopping(Reason::StartFailed, at(400));
        history.take(Cause::Free, |_| None);
        history.started(at(900));
        let taken = [("free".to_owned(), 1), ("unheld".to_owned(), 1)];
        assert_eq!(counted(&history), (taken.into(), 1, 800.0));
    }

    #[test]
    fn what_is_stopped_on_purpose_or_goes_elsewhere_is_no_outage_of_this_server() {
        let mut history = History::default();
        history.stopping(Reason::Disabled, at(100));
        history.take(Cause::Free, |_| None);
        history.started(at(900));
        history.stopping(Reason::AuthorityLost, at(1000));
        history.take(Cause::Released, |_| None);
        history.started(at(2000));
        let taken = [("free".to_owned(), 1), ("released".to_owned(), 1)];
        assert_eq!(counted(&history), (taken.into(), 0, 0.0));
    }

    #[test]
    fn a_start_without_a_claim_that_was_told_has_a_cause_too() {
        let me = NodeId::new(0).unwrap();
        let cause = |holder| Cause::of_last_holder(holder, me);
        assert_eq!(cause(None), Cause::Unheld);
        assert_eq!(cause(Some((me, true))), Cause::Free);
        assert_eq!(cause(Some((PEER, true))), Cause::Released);
        assert_eq!(cause(Some((PEER, false))), Cause::HolderLost(PEER));
    }
}
