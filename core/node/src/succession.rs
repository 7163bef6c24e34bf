//! By what right a replica may be promoted, or for whom its group waits.

use lifesign_core::engine::Right;
use lifesign_core::floor::Mark;
use lifesign_core::node::{NodeId, NodeSet};

use crate::config::ReplicaConfig;
use crate::replication::{Data, Peer, Report};

/// The score of a database that has only been initialised, at most.
const BLANK: u64 = 1;

/// Why a replica that runs is not promoted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Bar {
    /// Its `score` or `copy` has not answered.
    Unmeasured,
    /// Its `follow` has failed or not ended.
    Unfollowed,
    /// It may lack writes that one of these servers has. If there is none, no replica has all.
    Stale(NodeSet),
    /// No stamp settles it, and it has yet to be compared with the replicas of these servers.
    Uncompared(NodeSet),
    /// No stamp settles it, and the replica of this server is more advanced.
    Behind(NodeId),
    /// The replica of this server is of another database.
    Unrelated(NodeId),
    /// Its service has a new name, and the former stamps do not show which replica has all writes.
    #[cfg_attr(not(feature = "__internal"), doc(hidden), non_exhaustive)]
    Renamed,
}

/// What a report leaves out, since it may be about a former name of the service.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Past {
    /// The floor under the present name.
    pub(crate) floor: Mark,
    /// Whether the stamp may be that of another service.
    pub(crate) is_doubtful: bool,
}

/// Returns the right of the replica of which this server says `own`.
pub(crate) fn right(
    own: &Report,
    peers: &[Peer<'_>],
    config: &ReplicaConfig,
    past: Past,
) -> Result<Right, Bar> {
    let data = own.data.ok_or(Bar::Unmeasured)?;
    let reports = || peers.iter().filter_map(|peer| Some((peer.server, peer.report?)));
    let (mark, source) = own.stamp.unwrap_or_default();
    let is_founded = !own.is_founding() || reports().any(|(_, it)| !it.is_founding());
    // The operator has put other data here, and emptied the rest. The past says nothing of that.
    let is_emptied = |peer: &Peer<'_>| peer.report.is_some_and(|report| is_blank(report, config));
    let is_replaced = !data.is_intact && peers.iter().all(is_emptied);
    let is_outdated = |report: &Report| {
        report.stamp.is_some() && report.is_founding() && (is_founded || is_replaced)
    };
    let all = || reports().map(|(_, it)| it).chain([own]);
    let floors = all().filter(|report| !is_outdated(report)).map(|report| report.floor);
    let floor = floors.fold(past.floor, Ord::max);
    let best_stale = all().filter(|it| !it.reaches(floor)).filter_map(Report::score).max();
    // Of asynchronous replicas that have all lost something, the best is as good as promised.
    let is_eligible = |it: &Report| {
        let is_void = it.data.is_some_and(|data| !data.is_intact)
            && (config.is_synchronous || it.score() < best_stale);
        it.reaches(floor) && !(is_founded && (it.is_founding() || is_void))
    };
    if !is_eligible(own) {
        return Err(Bar::Stale(servers(peers, |peer| peer.report.is_none_or(is_eligible))));
    } else if is_founded && data.is_intact {
        let mut rivals =
            peers.iter().filter(|it| data.needs_comparison && it.report.is_none_or(is_eligible));
        return rivals.find_map(|it| objection(it, own)).map_or(Ok(Right::Stamp(mark)), Err);
    }
    // Servers of earlier releases say their scores in the election.
    let silent =
        servers(peers, |it| !it.is_earlier && it.fresh_report().and_then(Report::score).is_none());
    if !silent.is_empty() {
        return Err(Bar::Uncompared(silent));
    }
    let is_renamed = own.floor > past.floor && !is_founded && !is_replaced;
    for (server, other) in reports() {
        let theirs = other.data.unwrap_or_default();
        let merit = (theirs.is_intact, other.stamp.unwrap_or_default().1);
        let wins_tie = is_founded && is_eligible(other) && merit > (false, source);
        let by_score = (theirs.score, wins_tie).cmp(&(data.score, false));
        if data.origin.zip(theirs.origin).is_some_and(|(one, other)| one != other) {
            return Err(Bar::Unrelated(server));
        } else if other.compare_timelines(own).then(by_score).is_gt() {
            let is_settled = !is_renamed || is_eligible(other);
            return Err(if is_settled { Bar::Behind(server) } else { Bar::Renamed });
        }
    }
    if is_renamed && peers.iter().any(|peer| is_unknown(peer, config, past)) {
        return Err(Bar::Renamed);
    }
    Ok(if is_founded { Right::Stamp(mark) } else { Right::Founding(mark) })
}

fn servers(peers: &[Peer<'_>], is_meant: impl Fn(&Peer<'_>) -> bool) -> NodeSet {
    peers.iter().filter(|peer| is_meant(peer)).map(|peer| peer.server).collect()
}

fn is_blank(report: &Report, config: &ReplicaConfig) -> bool {
    let is_empty = |data: Data| !data.is_intact && data.origin.is_none() && data.score <= BLANK;
    config.has_score && report.data.is_some_and(is_empty)
}

/// Returns whether a peer has data that no former stamp accounts for. Data without a stamp may be
/// that of a primary which has lost its `state_dir`.
fn is_unknown(peer: &Peer<'_>, config: &ReplicaConfig, past: Past) -> bool {
    let is_unstamped = |report: &Report| report.stamp.is_none() && !peer.is_remote;
    let is_unaccounted = |report: &Report| past.is_doubtful || is_unstamped(report);
    peer.report.is_some_and(|report| is_unaccounted(report) && !is_blank(report, config))
}

/// Compares two replicas that may both be current.
fn objection(rival: &Peer<'_>, own: &Report) -> Option<Bar> {
    let merit = |it: &Report| Some((it.score()?, it.stamp?.1));
    let Some((theirs, own)) = rival.fresh_report().and_then(merit).zip(merit(own)) else {
        return Some(Bar::Uncompared(NodeSet::EMPTY.with(rival.server)));
    };
    (theirs > own).then_some(Bar::Behind(rival.server))
}
