//! This node, as every part of the daemon knows it.

use lifesign_core::group::GroupSet;
use lifesign_core::node::{LinkId, NodeId};
use lifesign_core::time::Instant;

use super::journal::{Alert, Journal};
use crate::settings::Settings;
use crate::state::recording::Recorded;
use crate::system::realtime::Obtained;

/// What every part works with: what this node was told to do, what its engine has decided, and the
/// journal for people.
#[derive(Debug)]
pub(super) struct Node {
    pub(super) settings: Settings,
    pub(super) id: NodeId,
    // Not on the stack, where each copy would stay locked in memory.
    pub(super) engine: Box<Recorded>,
    pub(super) journal: Journal,
    /// When the daemon has started.
    pub(super) started: Instant,
    /// How the decision thread is scheduled.
    pub(super) scheduling: Obtained,
}

/// Which groups are up on this node, as far as that concerns other parts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct GroupsHere {
    /// Anything of these may be up.
    pub(super) up: GroupSet,
    /// Of those, all is being stopped, or could not be.
    pub(super) stopping: GroupSet,
    /// The addresses of these are answered for.
    pub(super) answering: GroupSet,
}

impl Node {
    /// Returns the name of this node.
    pub(super) fn name(&self) -> String {
        self.settings.name_of(self.id)
    }

    /// Returns the name of the group with the index `at`.
    pub(super) fn group_name(&self, at: usize) -> String {
        self.settings.groups.get(at).map_or_else(|| at.to_string(), |group| group.name.clone())
    }

    /// Returns the name of the dongle on `link`.
    pub(super) fn dongle_name(&self, link: LinkId) -> String {
        let serial = self.settings.links.get(link.index()).and_then(|link| link.serial());
        let witness = serial.and_then(|serial| serial.witness);
        witness.map_or_else(|| "the dongle".to_owned(), |witness| self.settings.name_of(witness))
    }

    /// Remembers a decision and logs it.
    pub(super) fn decided(&mut self, text: String) {
        self.journal.decided(text, self.engine.now());
    }

    /// Raises an alert, or changes the text of the one that is raised on the same condition.
    pub(super) fn alert(&mut self, alert: impl Into<Alert>) {
        self.journal.alert(alert, self.engine.now());
    }

    /// Lets the alerts that begin with `start` be those of `present`: raises what is new, and logs
    /// what is over.
    pub(super) fn replace_alerts(&mut self, start: &str, present: Vec<impl Into<Alert>>) {
        let present = present.into_iter().map(Into::into).collect();
        self.journal.replace_alerts(start, present, self.engine.now());
    }

    /// Ends the alerts that begin with `start`.
    pub(super) fn end_alerts(&mut self, start: &str) {
        self.journal.end_alerts(start);
    }
}
