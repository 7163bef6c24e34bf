//! Replays what the operator has asked for.

use lifesign_host::state::recording::entry::Entry;

use super::{Player, Step};

impl Player {
    /// Replays a command of the operator; any other entry does nothing.
    pub(super) fn obey(&mut self, entry: &Entry<'_>) -> Step {
        let (engine, now) = (&mut self.engine, self.now);
        match entry {
            Entry::Standby(_, group) => {
                engine.handle_standby(*group, now);
                Step::Standby(*group)
            }
            Entry::StrictStandby(_, group) => {
                engine.handle_strict_standby(*group, now);
                Step::Standby(*group)
            }
            Entry::Takeover(_, group) => {
                engine.handle_takeover(*group, now);
                Step::Takeover(*group)
            }
            Entry::Saying(_, saying) => {
                let said = engine.handle_command(saying, now);
                if said.is_ok() { Step::Said(*saying) } else { Step::Quiet }
            }
            Entry::Leave(_) => {
                engine.handle_leave(now);
                Step::Leave
            }
            _ => Step::Quiet,
        }
    }
}
