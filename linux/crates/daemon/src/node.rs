//! This node, as every part of the daemon knows it.

use lifesign_core::group::GroupSet;
use lifesign_core::node::{LinkId, NodeId};
use lifesign_core::time::Instant;
use lifesign_host::config::Config;
use lifesign_host::node_config::{everywhere_fingerprint, fingerprint};
use lifesign_host::process::everywhere::Everywhere;
use lifesign_host::state::recording::Recorded;
use lifesign_node::config::Fingerprint;
use lifesign_node::input::Input;
use lifesign_node::lifecycle::Lifecycle;
use lifesign_node::service::State;
use lifesign_node::witness_keys::WitnessKeys;
use lifesign_os::realtime::Obtained;

use super::alert::Alert;
use super::journal::Journal;
use super::namesakes::Namesakes;
use super::quorum_disk::QuorumDisk;

/// What every part works with: what decides, the settings that have the names for its numbers, and
/// the journal for people.
#[derive(Debug)]
pub(super) struct Node {
    pub(super) settings: Config,
    pub(super) id: NodeId,
    // Not on the stack, where each copy would stay locked in memory.
    pub(super) core: Box<lifesign_node::Node<Recorded>>,
    pub(super) witness_keys: WitnessKeys,
    pub(super) namesakes: Namesakes,
    pub(super) quorum_disk: QuorumDisk,
    pub(super) everywhere: Everywhere,
    pub(super) journal: Journal,
    /// When the daemon has started.
    pub(super) started: Instant,
    /// When this turn has begun.
    pub(super) now: Instant,
    /// How the decision thread is scheduled.
    pub(super) scheduling: Obtained,
}

impl Node {
    /// Returns the state of a service that runs on every node, if it may be running here.
    pub(super) fn everywhere_state(&self, group: &str, name: &str) -> Option<&State> {
        let owner = self.core.group(self.settings.group(group)?)?;
        owner.everywhere().state(fingerprint(&(group, name)))
    }

    pub(super) fn engine(&self) -> &Recorded {
        self.core.engine()
    }

    /// Gives the node an input.
    pub(super) fn handle(&mut self, input: Input) {
        self.core.handle(input, self.now);
    }

    /// Returns the groups of which anything may be up.
    pub(super) fn up(&self) -> GroupSet {
        self.core.groups_that(Lifecycle::is_up)
    }

    /// Returns the groups whose addresses are answered for.
    pub(super) fn answering(&self) -> GroupSet {
        self.core.groups_that(Lifecycle::has_addresses)
    }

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
        self.journal.decided(text, self.now);
    }

    /// Lets an alert be raised with this text, or be over if there is none.
    pub(super) fn set_alert(&mut self, alert: Alert, text: Option<String>) {
        match text {
            Some(text) => self.journal.raise(alert, text, self.now),
            None => self.journal.end(|other| *other == alert),
        }
    }

    /// Raises an alert on something that has happened. It ends once that is a minute ago.
    pub(super) fn alert_event(&mut self, alert: Alert, text: String) {
        self.journal.raise_event(alert, text, self.now);
    }

    /// Lets the alerts of a kind be those that are `present`.
    pub(super) fn replace_alerts(
        &mut self,
        is_of_kind: impl Fn(&Alert) -> bool,
        present: Vec<(Alert, String)>,
    ) {
        self.journal.end(|alert| is_of_kind(alert) && present.iter().all(|it| it.0 != *alert));
        for (alert, text) in present {
            self.journal.raise(alert, text, self.now);
        }
    }
}

/// Returns `GROUP/NAME` of the service on every node that has this `program`.
pub(super) fn everywhere_subject(program: Fingerprint, settings: &Config) -> Option<String> {
    settings.groups().find_map(|(_, group)| {
        let is_it = |it: &&_| everywhere_fingerprint(it, &group.name) == program;
        Some(format!("{}/{}", group.name, group.everywhere.iter().find(is_it)?.name))
    })
}
