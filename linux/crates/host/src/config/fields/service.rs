//! What each field of a service means to a recording and the list of programs. A reload takes a
//! service as a whole, and the nodes agree only on its name and its disk.

use serde::Serialize;

use crate::config::model::agent::{Agent, Convention, Kind};
use crate::config::model::command::{Command, Secret};
use crate::config::model::service::{Replica, Service};

/// How a service is started. Where that differs, another program may be meant.
#[derive(Debug, PartialEq, Eq, Hash, Serialize)]
pub struct Start<'s> {
    words: Vec<&'s [String]>,
    environment: &'s [(String, String)],
    node_parameters: Vec<[&'s str; 3]>,
    convention: Convention,
}

impl Service {
    pub(super) fn agreement(&self) -> Option<String> {
        self.disk().map(|disk| format!("disk {disk}\n"))
    }

    /// Returns all of its commands.
    pub fn commands(&self) -> Vec<Command> {
        self.clone().commands_mut().into_iter().map(std::mem::take).collect()
    }

    fn commands_mut(&mut self) -> Vec<&mut Command> {
        let Self {
            start,
            stop,
            monitor,
            replica,
            // The commands were made of these, or get them.
            agent: _,
            convention: _,
            environment: _,
            node_parameters: _,
            // Nothing is run.
            name: _,
            start_limit: _,
            stop_limit: _,
            monitor_limit: _,
            left_out: _,
            monitor_interval: _,
            check_level: _,
            restarts: _,
            is_unit_or_script: _,
            verifies_stop: _,
            creates: _,
        } = self;
        let mut all: Vec<_> = [start, stop].into_iter().chain(monitor).collect();
        if let Some(Replica {
            start,
            stop,
            follow,
            score,
            copy,
            wait_for,
            caught_up,
            follow_limit: _,
            lag_limit: _,
            min_score: _,
            state_dir: _,
        }) = replica
        {
            all.extend([start, stop]);
            all.extend([follow, score, copy, wait_for, caught_up].into_iter().flatten());
        }
        all
    }

    /// Gives each of its commands these secrets.
    pub fn set_secrets(&mut self, secrets: &[Secret]) {
        self.commands_mut().into_iter().for_each(|command| command.secrets = secrets.to_vec());
    }

    pub fn program(&self) -> Start<'_> {
        let tests = self.replica.iter().flat_map(|it| [&it.copy, &it.wait_for, &it.caught_up]);
        let words = [&self.start].into_iter().chain(tests.flatten()).map(|it| &*it.words).collect();
        let each = self.node_parameters.iter();
        let node_parameters = each.map(|(node, it)| [&**node, &it.name, &it.value]).collect();
        Start {
            words,
            node_parameters,
            environment: &self.environment,
            convention: self.convention,
        }
    }

    pub(super) fn redact(&mut self) {
        self.commands_mut().into_iter().for_each(Command::redact);
        let Self {
            agent,
            environment,
            node_parameters,
            // Commands.
            start: _,
            stop: _,
            monitor: _,
            replica: _,
            // Names and numbers.
            name: _,
            convention: _,
            start_limit: _,
            stop_limit: _,
            monitor_limit: _,
            left_out: _,
            monitor_interval: _,
            check_level: _,
            restarts: _,
            is_unit_or_script: _,
            verifies_stop: _,
            creates: _,
        } = self;
        environment.clear();
        node_parameters.clear();
        // Built-in agents take only names, addresses and paths.
        if let Some(Agent { kind, parameters, arguments, span: _ }) = agent
            && !matches!(kind, Kind::BuiltIn(_))
        {
            parameters.clear();
            arguments.clear();
        }
    }
}
