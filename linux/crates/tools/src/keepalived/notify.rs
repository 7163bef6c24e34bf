//! The notify scripts of keepalived as actions.

use lifesign_host::config::action::{PRIORITY, STATE};
use lifesign_host::config::keepalived::{Place, Statement};
use lifesign_node::actions::State;

use super::command::{Command, Users};
use super::keywords::REPEATED;
use crate::import::account::Account;
use crate::import::text::{Text, listed, quoted};

/// The keywords in the order in which keepalived calls their scripts, each with its state.
const KEYWORDS: [(&str, Option<State>); 5] = [
    ("notify_master", Some(State::Master)),
    ("notify_backup", Some(State::Backup)),
    ("notify_fault", Some(State::Fault)),
    ("notify_stop", Some(State::Stop)),
    ("notify", None),
];

/// Whose script it is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Owner {
    Instance,
    Group,
}

/// A script that is called when the state changes.
#[derive(Clone, Debug)]
pub(super) struct Action<'f> {
    pub(super) place: &'f Place,
    /// The state for which it is called; it is for all if there is none.
    pub(super) state: Option<State>,
    command: Command,
    /// The priority of its instance while all health checks pass, if the script is told.
    pub(super) priority: Option<u16>,
}

impl<'f> Action<'f> {
    /// Reads the scripts of an instance or a sync group.
    pub(super) fn read_all(
        block: &'f Statement,
        owner: Owner,
        users: &Users<'_, '_>,
        account: &mut Account,
    ) -> Vec<Self> {
        let mut actions = Vec::new();
        for (keyword, state) in KEYWORDS {
            let mut lines = block.inside().iter().filter(|it| it.keyword() == keyword);
            let first = lines.find_map(|it| Some((it, Command::of_notify(it, users, account)?)));
            lines.for_each(|it| account.set_aside(it, REPEATED));
            let Some((line, mut command)) = first else { continue };
            if state.is_none() {
                let (kind, priority) = match owner {
                    Owner::Instance => ("INSTANCE", PRIORITY),
                    Owner::Group => ("GROUP", "0"),
                };
                command.words.extend([kind, block.peek(1), STATE, priority].map(str::to_owned));
            }
            actions.push(Self { place: &line.place, state, command, priority: None });
        }
        actions
    }

    /// Returns it for an instance with this priority.
    pub(super) fn with_priority(&self, priority: u16) -> Self {
        Self { priority: self.state.is_none().then_some(priority), ..self.clone() }
    }

    /// Returns whether `other` is the same but for its line.
    pub(super) fn is_like(&self, other: &Self) -> bool {
        (self.state, &self.command, self.priority) == (other.state, &other.command, other.priority)
    }

    /// Writes its keys, for the servers `nodes` or for all.
    pub(super) fn write(&self, text: &mut Text, nodes: Option<&[&str]>) {
        self.state.into_iter().for_each(|state| text.key("on", &quoted(state.word())));
        self.command.write(text);
        self.priority.into_iter().for_each(|it| text.key("priority", &it.to_string()));
        nodes.into_iter().for_each(|nodes| text.key("nodes", &listed(nodes)));
    }
}
