//! That a guarded service never runs twice, whatever any server believes of it.

use std::collections::BTreeSet;

use lifesign_core::group::Guard;

use super::{Oracle, Rule};
use crate::world::Micros;

/// The services that run, by group and server.
#[derive(Clone, Debug, Default)]
pub(super) struct Running(BTreeSet<(u8, u8)>);

impl Running {
    pub(super) fn has(&self, host: u8, group: u8) -> bool {
        self.0.contains(&(group, host))
    }
}

impl Oracle {
    pub(super) fn judge_service(&mut self, host: u8, group: u8, runs: bool, at: Micros) {
        self.running.0.remove(&(group, host));
        self.places.unfreeze(host, group);
        if !runs || self.terms.guard == Guard::Address {
            return;
        }
        if let Some((_, other)) = self.running.0.iter().find(|(of, _)| *of == group) {
            let what = format!("the service of group {group} runs on {host} and on {other}");
            self.blame(Rule::RunsOnce, at, (Some(host), Some(group)), what);
        }
        self.running.0.insert((group, host));
    }
}
