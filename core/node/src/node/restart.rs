//! A restart in place that an operator orders. In its pause the host activates changed services.

use lifesign_core::group::{GroupId, Role};
use lifesign_core::node::NodeId;
use lifesign_core::time::Instant;

use super::Node;
use crate::engine::Driven;

/// Why a restart is refused.
#[cfg(feature = "__internal")]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RestartRefusal {
    /// Another node holds the group, or none.
    NotHeld(Option<NodeId>),
    /// The group is starting, stopping, restarting or about to move.
    Changing,
    /// This node has failed to stop a service of the group.
    Stuck(NodeId),
    /// A replica is promoted only by an election.
    Promotable,
}

#[cfg(feature = "__internal")]
impl<E: Driven> Node<E> {
    /// Restarts the services of a group after the first `kept` ones. That counts as no failure.
    ///
    /// # Errors
    /// Why nothing is done.
    pub fn order_restart(
        &mut self,
        (id, kept): (GroupId, usize),
        now: Instant,
    ) -> Result<(), RestartRefusal> {
        self.begin_input(now);
        let role = self.engine.group(id).map(|state| state.role()).filter(|role| role.is_up());
        let Some((role, group)) = role.zip(self.group(id)) else {
            return Err(RestartRefusal::NotHeld(crate::outlook::holder(&self.engine, id)));
        };
        // An unready holder offers its group for as long as nobody takes it.
        let stays = matches!(role, Role::Holding { offered_until, .. }
            if offered_until.is_none() || self.engine.is_unready(id));
        if let Some(node) = group.is_stuck().then(|| self.me()).or_else(|| self.stuck_elsewhere(id))
        {
            return Err(RestartRefusal::Stuck(node));
        } else if !stays || !self.has_started(id, self.me()) || group.deferred.is_some() {
            return Err(RestartRefusal::Changing);
        } else if kept == 0 && group.replica.is_some() {
            return Err(RestartRefusal::Promotable);
        }
        self.end_monitors(id);
        self.advance(id, |group| group.lifecycle.exchange(kept.min(group.services.len())));
        Ok(())
    }

    /// Returns how many services of a group run, if those after them may be exchanged now.
    #[must_use]
    pub fn kept_services(&self, id: GroupId) -> Option<usize> {
        self.group(id)?.lifecycle.paused_at()
    }
}

impl<E: Driven> Node<E> {
    pub(super) fn resume_restart(&mut self, id: GroupId) {
        if self.group(id).is_some_and(|group| group.lifecycle.paused_at().is_some()) {
            let retry = self.sweep_wait(id);
            self.advance(id, |group| {
                group.retry = retry;
                retry.is_none().then(|| group.lifecycle.resume())?
            });
        }
    }
}
