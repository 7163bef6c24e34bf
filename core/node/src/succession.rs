//! By what right a replica may be promoted, or for whom its group waits.

use lifesign_core::engine::Right;
use lifesign_core::node::{NodeId, NodeSet};

use crate::replication::{Peer, Report};
use crate::stamp::Source;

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
}

/// Returns the right of the replica of which this server says `own`.
pub(crate) fn right(own: &Report, peers: &[Peer<'_>], is_synchronous: bool) -> Result<Right, Bar> {
    let data = own.data.ok_or(Bar::Unmeasured)?;
    let reports = || peers.iter().filter_map(|peer| Some((peer.server, peer.report?)));
    let floor = reports().map(|(_, it)| it.floor).fold(own.floor, Ord::max);
    let (mark, source) = own.stamp.unwrap_or_default();
    let is_founding = |it: &Report| it.stamp.unwrap_or_default().1 == Source::Founding;
    let is_founded = !is_founding(own) || reports().any(|(_, it)| !is_founding(it));
    let all = reports().map(|(_, it)| it).chain([own]);
    let best_stale = all.filter(|it| !it.reaches(floor)).filter_map(Report::score).max();
    // Of asynchronous replicas that have all lost something, the best is as good as promised.
    let is_eligible = |it: &Report| {
        let is_void = it.data.is_some_and(|data| !data.is_intact)
            && (is_synchronous || it.score() < best_stale);
        it.reaches(floor) && !(is_founded && (is_founding(it) || is_void))
    };
    let servers = |is_meant: &dyn Fn(&Peer<'_>) -> bool| -> NodeSet {
        peers.iter().filter(|peer| is_meant(peer)).map(|peer| peer.server).collect()
    };
    if !is_eligible(own) {
        return Err(Bar::Stale(servers(&|peer| peer.report.is_none_or(is_eligible))));
    } else if is_founded && data.is_intact {
        let mut rivals =
            peers.iter().filter(|it| data.needs_comparison && it.report.is_none_or(is_eligible));
        return rivals.find_map(|it| objection(it, own)).map_or(Ok(Right::Stamp(mark)), Err);
    }
    // Servers of earlier releases say their scores in the election.
    let silent =
        servers(&|it| !it.is_earlier && it.fresh_report().and_then(Report::score).is_none());
    if !silent.is_empty() {
        return Err(Bar::Uncompared(silent));
    }
    for (server, other) in reports() {
        let theirs = other.data.unwrap_or_default();
        let merit = (theirs.is_intact, other.stamp.unwrap_or_default().1);
        let wins_tie = is_founded && is_eligible(other) && merit > (false, source);
        if data.origin.zip(theirs.origin).is_some_and(|(one, other)| one != other) {
            return Err(Bar::Unrelated(server));
        } else if (theirs.score, wins_tie) > (data.score, false) {
            return Err(Bar::Behind(server));
        }
    }
    Ok(if is_founded { Right::Stamp(mark) } else { Right::Founding(mark) })
}

/// Compares two replicas that may both be current.
fn objection(rival: &Peer<'_>, own: &Report) -> Option<Bar> {
    let merit = |it: &Report| Some((it.score()?, it.stamp?.1));
    match rival.fresh_report().and_then(merit) {
        None => Some(Bar::Uncompared(NodeSet::EMPTY.with(rival.server))),
        theirs => (theirs > merit(own)).then_some(Bar::Behind(rival.server)),
    }
}
