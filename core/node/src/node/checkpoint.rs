//! The checkpoint before a planned move. A demotion has only the time that the guard allows, in
//! which a primary with many dirty buffers could not shut down cleanly.
//!
//! It runs beside the tasks of the replica, and its failure stops nothing.

use lifesign_core::group::GroupId;
use lifesign_core::time::{Duration, Instant};

use super::Node;
use crate::effect::Job;
use crate::engine::Driven;
use crate::outlook;

/// How long a move waits for it.
pub const LONGEST_CHECKPOINT: Duration = Duration::from_millis(30_000);
/// For how long after it a group is offered without another one.
const CHECKPOINT_LIFE: Duration = Duration::from_millis(10_000);

impl<E: Driven> Node<E> {
    /// Returns whether this server would need a checkpoint before it offers a group.
    pub(super) fn lacks_checkpoint(&self, id: GroupId) -> bool {
        self.replica(id).is_some_and(|(it, config)| {
            config.has_upkeep
                && it.checkpointed.is_none_or(|at| self.now.since(at) >= CHECKPOINT_LIFE)
        })
    }

    /// Prepares a move that the holder begins by itself, such as a failback.
    pub(super) fn checkpoint_before_offer(&mut self, id: GroupId) {
        let is_awaited = |node| self.engine.awaits_proof(id, node);
        if self.lacks_checkpoint(id) && self.successors(id).iter().any(is_awaited) {
            self.order_checkpoint(id, self.now);
        }
    }

    pub(super) fn handle_checkpointed(&mut self, id: GroupId) {
        let now = self.now;
        self.replica_mut(id).into_iter().for_each(|replica| replica.checkpointed = Some(now));
    }

    /// Prepares a move or a stop of a group that is about to be ordered.
    #[cfg_attr(not(feature = "__internal"), doc(hidden))]
    pub fn order_checkpoint(&mut self, id: GroupId, now: Instant) {
        self.begin_input(now);
        let has_checkpoint = self.replica(id).is_some_and(|(_, config)| config.has_upkeep);
        let is_held = outlook::holder(&self.engine, id).is_some();
        if has_checkpoint && is_held && !self.is_checkpointing(id) {
            self.out.run(Job::Checkpoint(id));
        }
    }

    /// Returns whether that has not ended.
    #[cfg_attr(not(feature = "__internal"), doc(hidden))]
    #[must_use]
    pub fn is_checkpointing(&self, id: GroupId) -> bool {
        self.out.is_running(Job::Checkpoint(id))
    }

    /// Leaves the cluster after the checkpoints of the groups that another node could take.
    pub(super) fn leave_after_checkpoints(&mut self) {
        for id in self.ids() {
            if !self.engine.is_leaving() && !self.successors(id).is_empty() {
                self.order_checkpoint(id, self.now);
            }
        }
        self.leave_by.get_or_insert(self.now + LONGEST_CHECKPOINT);
        self.resume_leave();
    }

    pub(super) fn resume_leave(&mut self) {
        let Some(latest) = self.leave_by else { return };
        if self.now.has_reached(latest) || !self.ids().any(|id| self.is_checkpointing(id)) {
            self.leave_by = None;
            self.leave();
        }
    }
}
