//! What follows when the executor has ended.
//!
//! Without it no monitor or health check runs, so a group could stay down here unnoticed. Only a
//! new daemon has a new executor. This one exits once that costs no more than a failover, and
//! at once if a service has to stop, or was starting, or a claim needs a fence agent.

use lifesign_core::group::{GroupId, Guard};
use lifesign_core::time::{Duration, Instant};

use super::{Group, Node};
use crate::engine::Driven;
use crate::lifecycle::Progress;

/// For how long the alert is shown first. The death of the supervisor is known by then.
const NOTICE: Duration = Duration::from_millis(5000);

/// Which of the daemon's other processes have ended.
#[derive(Clone, Copy, Debug, Default, Hash)]
pub(super) struct Losses {
    pub(super) executor: Option<Instant>,
    pub(super) supervisor: bool,
}

impl<E: Driven> Node<E> {
    /// Returns whether the daemon should exit, so that its supervisor stops the services, other
    /// nodes serve them, and the service manager starts a new daemon.
    pub(super) fn needs_new_executor(&self) -> bool {
        let Some(since) = self.losses.executor else { return false };
        let has_successor = |id: GroupId| {
            let leader = self.group(id).is_some_and(|it| it.config.with.is_none());
            let is_ready = |node| self.is_proved(id, node) && self.may_move(id, node);
            !leader || (self.standbys(id).iter().any(is_ready) && !self.is_in_maintenance(id))
        };
        let mut held = self.groups().filter(|(_, group)| group.lifecycle.is_up());
        let is_cheap = self.has_quorum_without_me() && held.all(|(id, _)| has_successor(id));
        let stopping = self.groups().filter(|(_, group)| group.lifecycle.is_stopping());
        let mut stopping = stopping.filter(|(_, group)| group.lifecycle.may_run() > 0);
        // Nobody will tell how such a start has ended.
        let is_starting =
            |group: &Group| matches!(group.lifecycle.progress(), Progress::Starting(_));
        let needs_stop =
            |group: &Group| group.config.guard == Guard::Stop && group.lifecycle.may_run() > 0;
        let must_stay = self.losses.supervisor && self.groups.iter().any(needs_stop);
        if (self.groups.iter().any(is_starting) || self.needs_to_fence()) && !must_stay {
            return true;
        } else if self.losses.supervisor {
            // The next daemon stops all services by the record, which is better than never.
            let is_lost = |id| self.engine.authority_end(id).is_none_or(|end| end <= self.now);
            return stopping.any(|(id, group)| group.config.guard == Guard::Stop && is_lost(id));
        }
        stopping.next().is_some() || (is_cheap && self.now.since(since) >= NOTICE)
    }

    /// What is served stays if the next daemon would need the fence for it too, which may fail.
    fn needs_to_fence(&self) -> bool {
        let is_pair = self.config.fence_delay.is_some();
        let mut served = self.groups.iter().filter(|group| group.lifecycle.is_up());
        self.fencing.holds_up_a_claim(&self.engine)
            && !served.any(|group| is_pair || group.config.guard == Guard::Fence)
    }

    fn has_quorum_without_me(&self) -> bool {
        let mut summaries = self.rehearsing.evidence.summaries(&self.engine);
        summaries.any(|(_, it)| self.engine.config().quorum.is_met_by(it.voters.without(self.me())))
    }
}
