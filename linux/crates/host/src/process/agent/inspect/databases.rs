//! What the built-in agents for replicated data find wrong with this machine.

use lifesign_core::node::NodeId;

use super::Inspector;
use super::units::PATIENCE;
use crate::config::Config;
use crate::config::model::agent::Agent;
use crate::config::model::built_in::Operation;
use crate::process::agent::{child, database_protocol};

/// The most bytes of an answer.
const MOST_BYTES: usize = 16 * 1024;

impl Inspector {
    /// Nothing here is a mistake: a server with a broken database still has to vote.
    pub(super) fn look_at_databases(&mut self, settings: &Config, me: NodeId) {
        for group in settings.groups.iter().filter(|group| group.prefer.contains(&me)) {
            let Some(service) = group.promotable() else { continue };
            let Some((agent, Agent { parameters, .. })) = service.database() else { continue };
            let words = agent.command(Operation::Check, parameters).words;
            let words: Vec<&str> = words.iter().map(String::as_str).collect();
            let mut environment = database_protocol::environment(settings, group);
            environment.push(("LIFESIGN_NODE".to_owned(), settings.name_of(me)));
            environment.push(("LIFESIGN_GROUP".to_owned(), group.name.clone()));
            environment.push(("LIFESIGN_SERVICE".to_owned(), service.name.clone()));
            // It learns which secrets there are, and not their values.
            environment
                .extend(service.stop.secrets.iter().map(|it| (it.name.clone(), String::new())));
            let text = child::ask(&words, &environment, b"", PATIENCE, MOST_BYTES)
                .map_or_else(|why| format!("{agent} is not checked: {why}"), |it| it.text);
            let name = format!("{}/{}", group.name, service.name);
            self.advice.extend(text.lines().map(|line| format!("{name}: {line}")));
        }
    }
}
