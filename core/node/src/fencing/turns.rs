//! When a claim is withdrawn because its fencing fails, so that another node can try.
//!
//! The [`Target`] outlives such a claim. So its alerts stay, the operator can still confirm that
//! the node is off, and this node does not take the group from the next holder.

use alloc::string::String;

use lifesign_core::engine::Engine;
use lifesign_core::fence::Stage;
use lifesign_core::group::{GroupId, GroupSet};
use lifesign_core::reset::{Outcome, Refusal};
use lifesign_core::time::Duration;

use super::{Fencing, Means, Target, new_operation};
use crate::config::Config;
use crate::reset_line::{Reset, Status};

/// How long a failure lasts before the claims are withdrawn. A dongle may refuse for a moment. It
/// is shorter than the [pause](lifesign_core::fence::PAUSE) between two rounds of agents.
const PATIENCE: Duration = Duration::from_millis(2000);

impl Fencing {
    /// Returns the groups whose claims must be withdrawn now.
    pub(crate) fn poll_withdrawals(
        &mut self,
        engine: &Engine,
        config: &Config,
        has_executor: bool,
    ) -> GroupSet {
        let (mut all, now) = (GroupSet::EMPTY, engine.now());
        for target in &mut self.targets {
            let start = target.start();
            let is_needed = |group: &GroupId| engine.needs_fence(*group, start);
            target.withdrawn = target.withdrawn.iter().filter(is_needed).collect();
            if target.is_withdrawn() && !target.is_running {
                // The next claim must not build on what was switched off long before.
                target.operation = new_operation(start, config);
            }
            let reset = self.lines.resets.iter().find_map(|it| target.failure_of(it));
            let is_failing = match target.operation.stage() {
                Stage::Resting(_) => true,
                Stage::Ready | Stage::Running(..) if !has_executor => true,
                Stage::Line(None) => reset.is_some(),
                _ => !target.operation.has_devices(),
            };
            let groups = target.withdrawable(engine, config);
            let since = &mut target.failing_since;
            *since = since.or(Some(now)).filter(|_| is_failing && !groups.is_empty());
            if since.take_if(|since| now.since(*since) >= PATIENCE).is_none() {
                continue;
            }
            if let Some(by) = reset {
                target.fail(&target.attempt(by, false, String::new(), now));
            }
            target.withdrawn = target.withdrawn.union(groups);
            all = all.union(groups);
        }
        all
    }

    /// Returns how long the agents took to fail for a withdrawn claim of `group`. Different nodes
    /// are fenced at the same time, and the agents of one node in sequence.
    pub(crate) fn time_to_fail(&self, group: GroupId) -> Duration {
        let of_target = |target: &Target| {
            let agents = target.failures.iter().filter(|it| matches!(it.by, Means::Agent(_)));
            agents.fold(Duration::ZERO, |sum, it| sum + it.took)
        };
        let targets = self.targets.iter().filter(|it| it.withdrawn.contains(group));
        targets.map(of_target).max().unwrap_or_default()
    }
}

impl Target {
    /// Returns whether no claim waits for this fencing, because it has failed.
    #[cfg_attr(not(feature = "__internal"), doc(hidden))]
    #[must_use]
    pub const fn is_withdrawn(&self) -> bool {
        self.claims.is_empty() && self.request.is_none() && !self.withdrawn.is_empty()
    }

    /// An untested line does not count: each new claim would pull it again. Nor does a dongle that
    /// rests after a pulse, unless that pulse was a failure.
    fn failure_of(&self, reset: &Reset) -> Option<Means> {
        let arm = reset.asker.arm();
        let status = reset.told.filter(|status| match status {
            Status::Untested => false,
            Status::Answered(Outcome::Refused(Refusal::TooSoon)) => {
                self.failures.iter().any(|it| !matches!(it.by, Means::Dongle(_, Status::Untested)))
            }
            _ => status.is_failure(),
        })?;
        ((arm.target, arm.target_boot) == self.start()).then_some(Means::Dongle(reset.link, status))
    }

    /// Returns the groups that wait for this fencing, and that another node may claim.
    ///
    /// A node with a storage fence counts as fenced only for earlier claims. The claims against it
    /// therefore stay, or the operator's confirmation would have no effect.
    fn withdrawable(&self, engine: &Engine, config: &Config) -> GroupSet {
        let node = self.operation.target();
        if config.fences.get(node.index()).is_some_and(|it| !it.storage.is_empty()) {
            return GroupSet::EMPTY;
        }
        let waiting = self.claims.iter().filter(|(group, token)| {
            engine.waits_for_fence(*group, *token, node)
                && engine.needs_fence(*group, self.start())
                && !engine.other_candidates(*group).is_empty()
        });
        waiting.map(|(group, _)| *group).collect()
    }
}
