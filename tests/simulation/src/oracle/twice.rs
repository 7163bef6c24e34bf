//! That a guarded service never runs twice, whatever any server believes of it.

use std::collections::BTreeSet;

use super::{Oracle, Rule};
use crate::world::Micros;

/// A program on a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Instance {
    pub(super) host: u8,
    pub(super) group: u8,
    pub(super) program: u8,
}

/// The programs that run.
#[derive(Clone, Debug, Default)]
pub(super) struct Running(BTreeSet<Instance>);

impl Running {
    pub(super) fn has(&self, host: u8, group: u8) -> bool {
        self.0.iter().any(|instance| (instance.host, instance.group) == (host, group))
    }
}

impl Oracle {
    pub(super) fn judge_service(
        &mut self,
        instance: Instance,
        runs: bool,
        is_guarded: bool,
        at: Micros,
    ) {
        let Instance { host, group, program } = instance;
        self.running.0.remove(&instance);
        self.places.unfreeze(host, group);
        if !runs || (!is_guarded && !self.terms.has_other_groups) {
            return;
        }
        let other = self.running.0.iter().find(|other| other.program % 16 == program % 16);
        if let Some(other) = other.filter(|_| is_guarded) {
            let what = format!(
                "p{program} starts on {host} while p{} runs on {}",
                other.program, other.host
            );
            self.blame(Rule::RunsOnce, at, (Some(host), Some(group)), what);
        }
        self.running.0.insert(instance);
    }
}
