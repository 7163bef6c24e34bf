//! The stop of one service outside of its group's life cycle, and the question that follows it.

use super::finding::{Fate, Finding};
use crate::service::action::{Action, Probes};

/// How far such a stop is.
#[derive(Clone, Copy, Debug, Hash)]
pub(crate) struct Stop {
    probes: Probes,
    /// Whether the service is known to have run, so that a doubt counts against it.
    has_run: bool,
    stage: Stage,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Stage {
    Stopping,
    Succeeded,
    /// The command has not told whether it has succeeded, so the question has to.
    Untold,
}

impl Stop {
    pub(crate) const fn new(probes: Probes, has_run: bool) -> Self {
        Self { probes, has_run, stage: Stage::Stopping }
    }

    /// Returns which command is to run.
    pub(crate) fn action(self) -> Action {
        if self.stage == Stage::Stopping { Action::Stop } else { Action::Verify }
    }

    /// Takes in what that has shown, and returns what has become of the service if that is known.
    pub(crate) fn handle(&mut self, finding: Finding) -> Option<Fate> {
        let (probes, finding) = (self.probes, finding.without_doubt(self.has_run));
        self.stage = match (self.stage, finding) {
            (Stage::Stopping, Finding::Down) => Stage::Succeeded,
            (Stage::Stopping, Finding::Mute) if self.probes.is_verified => Stage::Untold,
            (Stage::Stopping, _) | (Stage::Untold, Finding::Mute) => return Some(Fate::Stuck),
            (_, Finding::Runs | Finding::Unknown) if probes.is_verified => {
                return Some(Fate::Stuck);
            }
            (_, Finding::Runs) => return Some(Fate::AlwaysWell),
            _ => return Some(Fate::Stopped),
        };
        None
    }
}
