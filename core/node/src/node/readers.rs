//! Whether this node's replica of a group can serve readers, and the health checks that ask that.
//!
//! A standby keeps the lag that the holder has last told it, which grows while no holder does. So
//! its readers stay through a failover or a move that is shorter than their `max_lag`.

use alloc::vec::Vec;

use lifesign_core::group::{GroupId, Role};
use lifesign_core::time::Duration;

use super::Node;
use crate::engine::Driven;
use crate::lag::Lag;
use crate::replication::{Report, State};

/// What the replica on this node is to readers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Readable {
    /// It is the primary.
    Primary,
    /// It is a standby with this lag.
    Standby(Duration),
    /// It runs, and has not been shown to keep up with a primary.
    Unmeasured,
    /// It does not run, or is being demoted.
    Down,
}

impl Readable {
    fn is_within(self, max_lag: Duration) -> bool {
        match self {
            Self::Primary => true,
            Self::Standby(lag) => lag < max_lag,
            Self::Unmeasured | Self::Down => false,
        }
    }
}

impl<E: Driven> Node<E> {
    /// Returns what this node's replica of a group is to readers.
    #[cfg(feature = "__internal")]
    #[must_use]
    pub fn readable(&self, id: GroupId) -> Readable {
        self.judge_replica(id)
    }

    fn judge_replica(&self, id: GroupId) -> Readable {
        let Some((replica, config)) = self.replica(id) else { return Readable::Down };
        match (self.engine.group(id).map(|state| state.role()), replica.lag) {
            (Some(Role::Holding { .. }), _) => Readable::Primary,
            (Some(Role::Stopping(_) | Role::Stuck(_)), _) => Readable::Down,
            _ if replica.obstacle().is_some() => Readable::Down,
            (_, Some((lag, _))) => Readable::Standby(lag.now(config.probe, self.now)),
            (_, None) => Readable::Unmeasured,
        }
    }

    /// Takes this node's lag from the report of a holder.
    pub(super) fn note_own_lag(&mut self, report: &Report) {
        let (boot, at) = (self.engine.member().sequence.boot(), self.now);
        let own =
            self.groups.iter_mut().filter_map(|it| it.replica.as_mut().zip(it.config.replica));
        for (replica, config) in own.filter(|it| it.1.floor == Some(report.name)) {
            let Some(ticket) = replica.copy.ticket(&config, boot) else { continue };
            let mut followers = report.primary.iter().flat_map(|it| &it.followers);
            let Some(told) = followers.find(|it| it.ticket == Some(ticket)) else { continue };
            // The lag of a copy that has never kept up counts only from its `follow`.
            let counts = match told.progress.state {
                State::Current => true,
                State::Behind => replica.lag.is_some_and(|it| it.1 == ticket),
                _ => false,
            };
            let lag = told.progress.lag.filter(|_| counts);
            replica.lag = lag.map(|measured| (Lag { measured, at }, ticket)).or(replica.lag);
        }
    }

    /// Judges those health checks of a group that are about a replica.
    pub(super) fn check_replicas(&mut self, id: GroupId) {
        let checks = self.group(id).into_iter().flat_map(|group| group.checks.all()).enumerate();
        let results = checks.filter_map(|(at, check)| {
            let (group, max_lag) = check.config.replica?;
            Some((at, group.is_some_and(|it| self.judge_replica(it).is_within(max_lag))))
        });
        let results: Vec<_> = results.collect();
        let Some(group) = self.groups.get_mut(id.index()) else { return };
        for (at, is_good) in results {
            group.checks.handle_result(at, is_good, self.now);
        }
    }
}
