//! What comes before a move if the holder cannot measure lag.
//!
//! A replica whose score stands still is then idle or cut off. It proves the former by following
//! anew. One that is cut off becomes stale by that, and nothing is demoted.

use lifesign_core::group::GroupId;
use lifesign_core::node::NodeId;
use lifesign_core::time::Instant;

use super::Node;
use crate::engine::Driven;
use crate::replication::{FollowerReport, Peer, State};

impl<E: Driven> Node<E> {
    /// Prepares a move that is about to be ordered: replicas that may be cut off follow anew.
    pub fn order_proof(&mut self, id: GroupId, now: Instant) {
        self.begin_input(now);
        let mut servers = self.group(id).into_iter().flat_map(|group| &group.config.nodes);
        if servers.any(|server| self.is_unproved(id, *server)) {
            self.request_proof(id);
        }
    }

    fn request_proof(&mut self, id: GroupId) {
        let until = self.replica(id).map(|(_, config)| self.now + config.lag_limit.times(2));
        if let Some(replica) = self.replica_mut(id) {
            replica.proof_wanted = replica.proof_wanted.or(until);
        }
    }

    /// Makes the requests for moves that nobody orders, and answers and ends all.
    pub(super) fn tend_proof(&mut self, id: GroupId) {
        let mut willing = self.standings_of_others(id).into_iter().filter(|it| it.1.is_willing);
        if willing.any(|(it, _)| self.is_unproved(id, it) && self.engine.awaits_proof(id, it)) {
            self.request_proof(id);
        }
        let (peers, now) = (self.peers(id), self.now);
        let is_wanted = peers.iter().filter_map(Peer::fresh_report).any(|it| it.wants_proof);
        let mut servers = peers.iter().map(|peer| peer.server).chain([self.me()]);
        let is_open = servers.any(|server| self.owes_proof(id, server));
        let is_idle = self.follower(id, self.me()).is_some_and(|it| it.is_idle);
        let Some(replica) = self.replica_mut(id) else { return };
        replica.proof_wanted.take_if(|until| !is_open || now.has_reached(*until));
        replica.prove(is_wanted || replica.proof_wanted.is_some(), is_idle);
    }

    /// Returns whether the replica of `server` counts as current, and may be cut off.
    pub(super) fn is_unproved(&self, id: GroupId, server: NodeId) -> bool {
        self.follower(id, server).is_some_and(|it| it.is_idle && it.progress.is_current)
    }

    /// Returns whether this server waits for the replica of `server` to follow anew.
    pub(super) fn owes_proof(&self, id: GroupId, server: NodeId) -> bool {
        let is_open = |it: FollowerReport| {
            it.progress.state != State::Absent && (it.is_idle || !it.progress.is_current)
        };
        self.replica(id).is_some_and(|(it, _)| it.proof_wanted.is_some())
            && !self.is_remote_from_holder(id, server)
            && self.follower(id, server).is_some_and(is_open)
    }
}
