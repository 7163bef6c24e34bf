//! A voter's answers to what peers want.

use super::Member;
use crate::change::LOCK;
use crate::frame::{Body, Want};
use crate::group::{GroupId, GroupSet};
use crate::node::NodeId;
use crate::peer::Accepted;
use crate::promise::{Claimant, Supported};
use crate::time::Instant;

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Member<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Judges as a voter what the newest frame of `node` wants, and returns whether a promise has
    /// changed hands.
    pub(super) fn judge(
        &mut self,
        node: NodeId,
        accepted: Accepted,
        admits: impl Fn(&Body<ECHOES, GROUPS>, NodeId, &Want) -> bool,
        now: Instant,
    ) -> bool {
        let Some(session) = self.peers.session(node) else {
            let left = self.peers.get(node).and_then(crate::peer::Peer::ending);
            return left.is_some_and(|ending| self.voter.handle_farewell(node, ending.boot()));
        };
        if accepted == Accepted::Copy {
            return false;
        }
        let mut changed = accepted == Accepted::Opened
            && if self.peers.settings(node).is_none() {
                self.voter.handle_numbered_start(node, session.boot, session.body.digest)
            } else {
                self.voter.handle_restart(node, session.boot)
            };
        let from = Claimant { node, boot: session.boot, sequence: session.newest };
        let counted = self.counted_by(node);
        let has_lock = self.lock_claim(node).is_some();
        let wanted = session.body.wanted();
        let groups =
            wanted.union(self.voter.last_promised_to(node)).intersection(GroupSet::first(GROUPS));
        for group in groups.iter().filter(|group| *group != LOCK || !has_lock) {
            let asked = self.peers.session(node).and_then(|session| {
                let want = session.body.want(group)?;
                Some((want, admits(&session.body, node, &want)))
            });
            let Some((want, may)) = asked else {
                changed |= self.voter.release(group, node, from.boot);
                continue;
            };
            if let Some(counted) = counted.filter(|counted| may && self.admits(&want, counted)) {
                let before = self.voter.promise(group, now).map(|promise| promise.to);
                let to = Supported { node, boot: from.boot, token: want.token };
                let promised = self.promise(&want, from, counted, now);
                changed |= promised && before != Some(to);
            }
        }
        changed | self.judge_lock(from, now)
    }

    /// Promises `group`, unless it is promised already, to the living peer with the lowest rank
    /// among those that want it. Returns whether it has made a promise.
    pub fn reconsider(
        &mut self,
        group: GroupId,
        rank: impl Fn(&Body<ECHOES, GROUPS>, NodeId, &Want) -> Option<usize>,
        now: Instant,
    ) -> bool {
        if self.voter.promise(group, now).is_some() {
            return false;
        }
        let pending = self.peers.sessions().filter_map(|(node, session)| {
            let want = session.body.want(group)?;
            let from = Claimant { node, boot: session.boot, sequence: session.newest };
            let counted = self.counted_by(node).filter(|counted| self.admits(&want, counted))?;
            Some((rank(&session.body, node, &want)?, from, (want, counted)))
        });
        let best = pending.min_by_key(|(rank, from, _)| (*rank, from.node));
        best.is_some_and(|(_, from, (want, counted))| self.promise(&want, from, counted, now))
    }

    /// Judges as a voter whether the sender of a frame may have the change lock, and returns
    /// whether the promise has changed hands.
    fn judge_lock(&mut self, from: Claimant, now: Instant) -> bool {
        let Some(want) = self.lock_claim(from.node) else {
            // A voter with room for all groups has released it among them.
            return GROUPS <= LOCK.index() && self.voter.release(LOCK, from.node, from.boot);
        };
        let counted = self.counted_by(from.node);
        let Some(counted) = counted.filter(|counted| self.change.admits_lock(counted)) else {
            return false;
        };
        let before = self.voter.promise(LOCK, now).map(|promise| promise.to);
        let to = Supported { node: from.node, boot: from.boot, token: want.token };
        self.promise_lock(&want, from, counted, now) && before != Some(to)
    }
}
