//! What servers tell each other of the replicas of groups that have a floor, in notes.
//!
//! A note may be late or lost. The stamp in it stays true, and nothing else gives a right that the
//! voters do not check.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::cmp::Ordering;

use lifesign_core::engine::Engine;
use lifesign_core::floor::{GroupName, Mark};
use lifesign_core::group::Token;
use lifesign_core::node::{BootId, NodeId};
use lifesign_core::time::{Duration, Instant};
use serde::{Deserialize, Deserializer, Serialize};

use crate::fingerprint::Fingerprint;
use crate::stamp::Source;

/// Names one copy of the data for as long as it follows one promotion.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Ticket {
    pub(crate) token: Token,
    pub(crate) boot: BootId,
    /// How often the replica has begun to follow in that start of its server.
    pub(crate) count: u32,
    pub(crate) copy: Fingerprint,
}

/// How the replica on one server is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Report {
    pub(crate) name: GroupName,
    /// The highest that the server has heard of.
    pub(crate) floor: Mark,
    pub(crate) stamp: Option<(Mark, Source)>,
    pub(crate) is_saved: bool,
    /// Its data, if it runs and has answered.
    pub(crate) data: Option<Data>,
    pub(crate) ticket: Option<Ticket>,
    /// Whether a command has failed, or it waits for a person.
    pub(crate) is_failing: bool,
    /// Whether a move is about to begin, so that idle replicas should follow anew.
    pub(crate) wants_proof: bool,
    pub(crate) primary: Option<PrimaryReport>,
    /// That of its data. Releases up to 0.3.0 end their notes before it, and overlook it.
    #[serde(skip_serializing_if = "Option::is_none", deserialize_with = "unless_ended")]
    pub(crate) timeline: Option<u32>,
}

fn unless_ended<'de, D: Deserializer<'de>>(rest: D) -> Result<Option<u32>, D::Error> {
    Ok(Option::deserialize(rest).unwrap_or_default())
}

impl Report {
    /// Returns whether its stamp, valid or void, reaches `floor`.
    pub(crate) fn reaches(&self, floor: Mark) -> bool {
        self.stamp.unwrap_or_default().0 >= floor
    }

    pub(crate) fn score(&self) -> Option<u64> {
        self.data.map(|data| data.score)
    }

    /// Returns whether it has no stamp that a quorum is known to have seen.
    pub(crate) fn is_founding(&self) -> bool {
        self.stamp.unwrap_or_default().1 == Source::Founding
    }

    /// Compares two replicas that no stamp tells apart. A later timeline beats any score: the old
    /// primary may have written much that nobody has acknowledged.
    pub(crate) fn compare_timelines(&self, other: &Self) -> Ordering {
        let both = self.timeline.zip(other.timeline);
        let both = both.filter(|_| self.is_founding() && other.is_founding());
        both.map_or(Ordering::Equal, |(own, theirs)| own.cmp(&theirs))
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Data {
    /// Zero without a command for it.
    pub(crate) score: u64,
    pub(crate) origin: Option<Fingerprint>,
    /// Whether it has lost nothing since it was stamped.
    pub(crate) is_intact: bool,
    pub(crate) needs_comparison: bool,
}

/// What the holder says once others may follow it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct PrimaryReport {
    pub(crate) token: Token,
    pub(crate) mark: Mark,
    pub(crate) score: Option<u64>,
    /// Whether it is being demoted, or was.
    pub(crate) is_ending: bool,
    pub(crate) followers: Vec<FollowerReport>,
}

/// What the holder says of another replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct FollowerReport {
    /// The place of its server among those of the group.
    pub(crate) rank: usize,
    pub(crate) ticket: Option<Ticket>,
    /// Whether the copy with that ticket gets the holder's mark as its stamp.
    pub(crate) is_granted: bool,
    /// Whether its score stands still, and the holder cannot tell if anything is written.
    pub(crate) is_idle: bool,
    pub(crate) progress: Progress,
}

/// How a replica keeps up with the promoted one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Progress {
    /// In a word.
    pub state: State,
    /// For how long it has lacked a write, or not replayed it, if that is known.
    pub lag: Option<Duration>,
    /// Whether it would be promoted if the holder failed.
    pub is_current: bool,
    /// Whether the holder would hand the group over to it.
    pub may_succeed: bool,
}

/// The state of replication to one replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum State {
    /// It keeps up.
    Current,
    /// It has just been told to follow.
    Joining,
    /// It follows, and does not keep up.
    Behind,
    /// Its `follow` has succeeded, and it is not connected.
    Detached,
    /// It does not run, or its `follow` has failed or not ended.
    NotFollowing,
    /// Its server is not alive.
    Absent,
    /// No command shows that replication works.
    Unverified,
    /// Its server runs a release without stamps.
    Earlier,
}

/// The last reports of the other servers.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Reports(BTreeMap<(NodeId, GroupName), (BootId, Instant, Report)>);

impl Reports {
    /// Takes in what a living server says, and returns whether it is its first word.
    pub(crate) fn handle_heard(&mut self, from: NodeId, report: Report, engine: &Engine) -> bool {
        let Some(session) = engine.member().peers.session(from) else { return false };
        self.0.retain(|(server, _), (boot, ..)| *server != from || *boot == session.boot);
        self.0.insert((from, report.name), (session.boot, engine.now(), report)).is_none()
    }

    /// Returns the last report of a living server, with its age.
    pub(crate) fn of(
        &self,
        server: NodeId,
        name: GroupName,
        engine: &Engine,
    ) -> Option<(&Report, Duration)> {
        let (boot, at, report) = self.0.get(&(server, name))?;
        let is_present = engine.member().peers.session(server)?.boot == *boot;
        is_present.then(|| (report, engine.now().since(*at)))
    }
}

/// Another server of a group.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Peer<'r> {
    pub(crate) server: NodeId,
    pub(crate) rank: usize,
    pub(crate) is_alive: bool,
    pub(crate) is_earlier: bool,
    /// Whether it is at the other site than this server.
    pub(crate) is_remote: bool,
    pub(crate) report: Option<&'r Report>,
    /// Whether that report is recent.
    pub(crate) is_fresh: bool,
}

impl<'r> Peer<'r> {
    pub(crate) fn fresh_report(&self) -> Option<&'r Report> {
        self.report.filter(|_| self.is_fresh)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timeline_follows_all_that_an_earlier_release_reads() {
        let later = Report { timeline: Some(7), ..Report::default() };
        let [old, new] = [Report::default(), later].map(|report| {
            let bytes = postcard::to_extend(&report, Vec::new()).unwrap();
            assert_eq!(postcard::from_bytes(&bytes), Ok(report));
            bytes
        });
        assert_eq!(new.strip_prefix(&*old), Some(&[1, 7][..]));
    }
}
