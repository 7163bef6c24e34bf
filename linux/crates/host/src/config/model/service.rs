//! A service of a group, and the replica of one that is promotable.

use std::path::PathBuf;

use lifesign_core::floor::GroupName;
use lifesign_core::time::Duration;
use serde::{Deserialize, Serialize};

use super::agent::{Agent, Convention, Kind, Parameter};
use super::built_in::{BuiltIn, DISK, Role, parameter};
use crate::config::model::command::Command;
use crate::config::safety::first_word;

/// A program that is started, watched and stopped by commands.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Service {
    /// Its name.
    pub name: String,
    /// The agent whose commands these are, if they do not stand in the settings themselves.
    pub agent: Option<Agent>,
    /// How exit codes and output of its commands are read.
    pub convention: Convention,
    /// What its commands find in their environment, besides what every command does.
    pub environment: Vec<(String, String)>,
    /// The parameters of its OCF agent that differ between nodes, each with the name of its node.
    pub node_parameters: Vec<(String, Parameter)>,
    /// Whether its agent is `service:NAME`: a unit or an init script, whichever the host has.
    pub is_unit_or_script: bool,
    /// Whether its agent is asked after a stop.
    pub verifies_stop: bool,
    /// The interfaces that its start creates.
    pub creates: Vec<String>,
    /// The command that starts it.
    pub start: Command,
    /// The command that stops it.
    pub stop: Command,
    /// The command that says whether it is well, if there is one.
    pub monitor: Option<Command>,
    /// How long starting may take, with the question whether it runs already.
    pub start_limit: Duration,
    /// How long stopping may take, with the question whether it has stopped.
    pub stop_limit: Duration,
    /// How long an answer of the monitor may take.
    pub monitor_limit: Duration,
    /// Which of these limits the settings leave out.
    pub left_out: LeftOut,
    /// How often the monitor is asked.
    pub monitor_interval: Duration,
    /// How deeply an OCF agent looks then (`OCF_CHECK_LEVEL`).
    pub check_level: u32,
    /// How often it is restarted in place within the group's window when its monitor finds it dead.
    pub restarts: u32,
    /// What of it runs on every server, if it is promotable. Then `start` promotes that, and `stop`
    /// demotes it.
    pub replica: Option<Replica>,
}

/// The limits of a service that the settings leave out: an agent that advises others has them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeftOut {
    /// `start_limit`.
    pub start: bool,
    /// `stop_limit`.
    pub stop: bool,
    /// `monitor_limit`.
    pub monitor: bool,
}

/// A promotable service on a node that does not hold its group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replica {
    /// Starts it, not promoted.
    pub start: Command,
    pub stop: Command,
    /// Tells it which node has the promoted one.
    pub follow: Option<Command>,
    /// Prints how advanced it is.
    pub score: Option<Command>,
    /// This and the next two tell which replicas have all data.
    pub copy: Option<Command>,
    pub wait_for: Option<Command>,
    pub caught_up: Option<Command>,
    pub follow_limit: Option<Duration>,
    pub lag_limit: Duration,
    /// A smaller score does not show that it is attached.
    pub min_score: u64,
    /// Where this machine lists its processes, once that is [settled](super::agent::Places).
    pub state_dir: Option<PathBuf>,
}

impl Default for Replica {
    fn default() -> Self {
        Self {
            start: Command::default(),
            stop: Command::default(),
            follow: None,
            score: None,
            copy: None,
            wait_for: None,
            caught_up: None,
            follow_limit: None,
            lag_limit: Duration::from_millis(5000),
            min_score: 0,
            state_dir: None,
        }
    }
}

impl Service {
    /// Returns a service without commands, with these `start_limit`, `stop_limit`, `monitor_limit`
    /// and `monitor_interval`.
    pub fn new(name: String, [start, stop, monitor, interval]: [Duration; 4]) -> Self {
        Self {
            name,
            agent: None,
            convention: Convention::Command,
            environment: Vec::new(),
            node_parameters: Vec::new(),
            is_unit_or_script: false,
            verifies_stop: true,
            creates: Vec::new(),
            start: Command::default(),
            stop: Command::default(),
            monitor: None,
            start_limit: start,
            stop_limit: stop,
            monitor_limit: monitor,
            left_out: LeftOut::default(),
            monitor_interval: interval,
            check_level: 0,
            restarts: 2,
            replica: None,
        }
    }

    /// Returns the parameters that only this node's agent gets.
    pub fn parameters_on(&self, node: &str) -> impl Iterator<Item = &Parameter> {
        self.node_parameters.iter().filter(move |it| it.0 == node).map(|it| &it.1)
    }

    /// Returns whether its stop counts only if its agent then says that nothing runs.
    pub const fn is_verified(&self) -> bool {
        self.verifies_stop && self.convention.is_verified()
    }

    /// Returns its agent, if that is a built-in one.
    pub fn built_in(&self) -> Option<(BuiltIn, &Agent)> {
        let agent = self.agent.as_ref()?;
        let Kind::BuiltIn(built_in) = agent.kind else { return None };
        Some((built_in, agent))
    }

    /// Returns its built-in agent for replicated data, if it has one.
    pub fn database(&self) -> Option<(BuiltIn, &Agent)> {
        self.built_in().filter(|(it, _)| matches!(it.description().role, Role::Replica { .. }))
    }

    /// Returns whether it leads clients to the addresses of its group.
    pub fn leads_clients(&self) -> bool {
        self.built_in().is_some_and(|(it, _)| it.description().role == Role::Pointer)
    }

    /// Returns the disk that it reserves, if it does.
    pub fn disk(&self) -> Option<&str> {
        let (_, agent) = self.built_in().filter(|(it, _)| it.description().role == Role::Fence)?;
        Some(parameter(&agent.parameters, DISK, "").unwrap_or_default())
    }
}

/// Returns the name under which the floor and the stamps of a service are saved.
pub fn floor_name(group: &str, service: &str) -> GroupName {
    first_word(&format!("floor {group} {service}")).into()
}
