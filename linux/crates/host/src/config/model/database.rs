//! The built-in agents for replicated data, and what the settings tell them.
//!
//! A service with such an agent is a promotable service of plain commands, and is recognised by
//! their words:
//!
//! ```text
//! /proc/self/exe replica AGENT ACTION NAME=VALUE NAME.NODE=VALUE..
//! ```

use core::fmt;

use clap::ValueEnum;

use super::Service;
use super::agent::OURSELVES;
use crate::config::invocation::Invocation;

const HEAD: [&str; 2] = [OURSELVES, "replica"];
/// The parameter for the addresses at which the replicas reach each other. An agent that has it
/// gets those of the first UDP link by default.
pub(crate) const ADDRESS: &str = "address";

/// Which agent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Database {
    Postgres,
    Redis,
    Drbd,
}

/// What an agent is asked to do. The words are the keys of a promotable service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
#[value(rename_all = "snake_case")]
pub enum Operation {
    Start,
    Stop,
    Monitor,
    Promote,
    Demote,
    Follow,
    Score,
    Copy,
    WaitFor,
    CaughtUp,
    /// Prints a line for each thing that would go wrong on this machine, and changes nothing.
    Check,
}

/// What the value of a parameter must be.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Form {
    Address,
    Path,
    /// Letters, digits and `_.+-`.
    Name,
}

/// What the settings need to know of an agent.
#[derive(Debug)]
pub(crate) struct Description {
    /// Each may differ by node.
    pub(crate) parameters: &'static [(&'static str, Form)],
    /// Those without a default, each with an example.
    pub(crate) required: &'static [(&'static str, &'static str)],
    /// Whether it has `wait_for`.
    pub(crate) is_synchronous: bool,
    /// The defaults of `start_limit`, `stop_limit`, `monitor_limit` and `monitor_interval`.
    pub(crate) limits_ms: [u64; 4],
}

const POSTGRES: Description = Description {
    parameters: &[
        (ADDRESS, Form::Address),
        ("cluster", Form::Name),
        ("version", Form::Name),
        ("config", Form::Path),
        ("programs", Form::Path),
        ("user", Form::Name),
    ],
    required: &[],
    is_synchronous: true,
    limits_ms: [60_000, 2000, 5000, 2000],
};

const REDIS: Description = Description {
    parameters: &[(ADDRESS, Form::Address), ("config", Form::Path), ("user", Form::Name)],
    required: &[],
    is_synchronous: false,
    limits_ms: [60_000, 3000, 5000, 2000],
};

const DRBD: Description = Description {
    parameters: &[("resource", Form::Name), ("aside", Form::Path)],
    required: &[("resource", "r0")],
    is_synchronous: true,
    limits_ms: [60_000, 5000, 20_000, 2000],
};

impl Database {
    pub(crate) const fn description(self) -> &'static Description {
        match self {
            Self::Postgres => &POSTGRES,
            Self::Redis => &REDIS,
            Self::Drbd => &DRBD,
        }
    }

    /// Returns the agent that the settings call `name`, as in `lifesign:postgres`.
    pub(crate) fn named(name: &str) -> Option<Self> {
        Self::from_str(name.strip_prefix("lifesign:")?, false).ok()
    }

    /// Returns its word after `lifesign:`.
    pub(crate) fn word(self) -> String {
        word(&self)
    }

    pub(crate) fn command(self, operation: Operation, parameters: &[String]) -> Vec<String> {
        let head = HEAD.map(str::to_owned).into_iter().chain([self.word(), word(&operation)]);
        head.chain(parameters.iter().cloned()).collect()
    }
}

impl fmt::Display for Database {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "lifesign:{}", self.word())
    }
}

fn word(value: &impl ValueEnum) -> String {
    value.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
}

/// Returns the value of the parameter `name` on `node`.
pub fn parameter<'p>(parameters: &'p [String], name: &str, node: &str) -> Option<&'p str> {
    let find = |start: String| parameters.iter().find_map(|word| word.strip_prefix(&start));
    find(format!("{name}.{node}=")).or_else(|| find(format!("{name}=")))
}

impl Service {
    /// Returns its built-in agent for replicated data with the parameters, if it has one.
    pub fn database(&self) -> Option<(Database, &[String])> {
        let (head, rest) = Invocation::split(&self.stop).1.split_first_chunk::<2>()?;
        let ([agent, _], parameters) = rest.split_first_chunk().filter(|_| *head == HEAD)?;
        Some((Database::from_str(agent, false).ok()?, parameters))
    }
}
