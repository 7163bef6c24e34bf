//! What would follow if one more member failed now.
//!
//! Nothing is decided here. A node knows the others by their last heartbeats, so it can be wrong
//! about what keeps another one from a group.

use lifesign_core::engine::{Condition, Obstacle};
use lifesign_core::frame::Flags;
use lifesign_core::group::GroupId;
use lifesign_core::node::{NodeId, NodeSet};
use lifesign_core::time::Instant;

use super::View;
use crate::control::report::{FailoverReport, StandingReport};
use crate::settings::Group;
use crate::system::text::list;

/// Whether a node could take a group from a holder that has failed.
enum Readiness {
    /// It could, and its failed checks have this weight.
    Ready(u16),
    /// It would if no other could.
    Standby,
    /// It would if no other could, and may not serve: a sentence.
    Doubtful(String),
    /// It could not: a sentence.
    Unable(String),
}

impl Readiness {
    /// Returns in which order nodes come to a group that has no holder.
    const fn rank(&self) -> (u8, u16) {
        match self {
            Self::Ready(lost_weight) => (0, *lost_weight),
            Self::Standby | Self::Doubtful(_) => (1, 0),
            Self::Unable(_) => (2, 0),
        }
    }
}

impl View<'_> {
    /// Returns the living members of whom each one is needed for a quorum.
    pub(super) fn needed(&self) -> Vec<String> {
        let voters = self.voting();
        let is_needed = |node: &NodeId| !self.settings.quorum.is_met_by(voters.without(*node));
        let needed = voters.iter().filter(is_needed);
        needed.map(|node| self.settings.name_of(node)).collect()
    }

    /// Returns the living members that make promises.
    fn voting(&self) -> NodeSet {
        let alive = self.engine.member().peers.alive().with(self.me());
        alive.iter().filter(|node| !self.says(*node, Flags::BOOTING)).collect()
    }

    /// Returns whether the last heartbeat of a peer has `flag`.
    fn says(&self, node: NodeId, flag: Flags) -> bool {
        let session = self.engine.member().peers.session(node);
        session.is_some_and(|session| session.body.flags.has(flag))
    }

    /// Returns who would take a group if its holder failed, or why nobody would.
    pub(super) fn failover(
        &self,
        id: GroupId,
        group: &Group,
        standings: &[StandingReport],
        now: Instant,
    ) -> Option<FailoverReport> {
        let holder = self.holder(id)?;
        let refused = |why: String| FailoverReport { successor: None, obstacle: Some(why) };
        if self.engine.maintenance_end(id).is_some_and(|until| !now.has_reached(until)) {
            return Some(refused("the group is in maintenance, so it is not moved".to_owned()));
        }
        let voters = self.voting().without(holder);
        if !self.settings.quorum.is_met_by(voters) {
            let left: Vec<String> = voters.iter().map(|node| self.settings.name_of(node)).collect();
            let left: Vec<&str> = left.iter().map(String::as_str).collect();
            let have = if left.len() == 1 { "alone has" } else { "have" };
            return Some(refused(format!("{} {have} no quorum", list(&left))));
        }
        let others = group.prefer.iter().copied().filter(|node| *node != holder);
        let mut candidates: Vec<(Readiness, String)> = others
            .map(|node| (self.readiness(id, node, standings, now), self.settings.name_of(node)))
            .collect();
        // Among equals the order of the settings stays.
        candidates.sort_by_key(|(readiness, _)| readiness.rank());
        let mut why = Vec::new();
        for (readiness, name) in candidates {
            let obstacle = match readiness {
                Readiness::Ready(_) | Readiness::Standby => None,
                Readiness::Doubtful(doubt) => Some(doubt),
                Readiness::Unable(reason) => {
                    why.push(reason);
                    continue;
                }
            };
            return Some(FailoverReport { successor: Some(name), obstacle });
        }
        if why.is_empty() {
            why.push("the settings allow the group on no other node".to_owned());
        }
        Some(refused(why.join(", ")))
    }

    fn readiness(
        &self,
        group: GroupId,
        node: NodeId,
        standings: &[StandingReport],
        now: Instant,
    ) -> Readiness {
        let name = self.settings.name_of(node);
        let standing = standings.iter().find(|standing| standing.node == name);
        let is_standby = match self.standby_or_obstacle(group, node, now) {
            Ok(is_standby) => is_standby,
            Err(why) => return Readiness::Unable(why),
        };
        let is_unready_here = node == self.me() && self.engine.is_unready(group);
        if standing.map_or(is_unready_here, |standing| !standing.ready) {
            Readiness::Doubtful(format!("{name} is not ready"))
        } else if self.says(node, Flags::IMPAIRED) {
            Readiness::Doubtful(format!("{name} cannot serve or stop a group"))
        } else if is_standby {
            Readiness::Standby
        } else {
            Readiness::Ready(standing.map_or(0, |standing| standing.lost_weight))
        }
    }

    /// Returns whether a node that does not hold the group is on standby, or why it could not take
    /// the group.
    fn standby_or_obstacle(
        &self,
        group: GroupId,
        node: NodeId,
        now: Instant,
    ) -> Result<bool, String> {
        let name = self.settings.name_of(node);
        if node != self.me() {
            return match self.engine.condition(node) {
                Condition::Alive(_) if self.says(node, Flags::BOOTING) => {
                    Err(format!("{name} has just started"))
                }
                Condition::Alive(_) => Ok(self.says(node, Flags::STANDBY)),
                _ => Err(format!("{name} is {}", self.peer_report(node, now).state.word())),
            };
        }
        match self.engine.obstacle(group) {
            // What stands in the way only as long as the holder lives.
            None
            | Some(
                Obstacle::HeldBy(_)
                | Obstacle::ClaimedBy(_)
                | Obstacle::Promised(_)
                | Obstacle::Rank(_)
                | Obstacle::Unready,
            ) => Ok(false),
            Some(Obstacle::Standby) => Ok(true),
            Some(obstacle) => Err(format!("{name}: {}", self.explained(group, &obstacle).what)),
        }
    }
}
