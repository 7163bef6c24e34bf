//! Messages between the executor and its clients, one in each packet.

use std::net::IpAddr;

use lifesign_core::time::Duration;
use lifesign_net::connections::Connection;
use lifesign_net::connections::destroy::Destroyed;
use serde::{Deserialize, Serialize};

use super::backlog::Urgency;
use super::identity::Identity;
use crate::config;
use crate::config::model::agent::OURSELVES;
use crate::process::process_tracking::Turn;

/// What a client asks of the executor.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Request {
    /// Run a command; answered by [`Reply::Done`].
    Run {
        /// Chosen by the client, which should not use it again before the answer.
        id: u32,
        /// What to run.
        command: Command,
    },
    /// Write a file; answered by [`Reply::Persisted`], and then on the disk, old or new, never in
    /// part. Files are written in the order they were asked for.
    Persist {
        /// Chosen by the client.
        id: u32,
        /// The file; its directory must exist.
        path: String,
        /// All of its contents.
        contents: Vec<u8>,
    },
    /// List the TCP connections of addresses of this machine; answered by [`Reply::Listed`].
    List {
        /// Chosen by the client.
        id: u32,
        /// The addresses.
        services: Vec<IpAddr>,
    },
    /// End the TCP connections of addresses that have gone from this machine; answered by
    /// [`Reply::Destroyed`].
    Destroy {
        /// Chosen by the client.
        id: u32,
        /// The addresses.
        services: Vec<IpAddr>,
    },
    /// End a command of this client before its time; it is answered by [`Outcome::Cancelled`],
    /// unless it has ended by itself. An unknown id is ignored.
    Cancel {
        /// The command's id.
        id: u32,
    },
    /// End every command but the stops of services, whoever asked for it: what the supervisor says
    /// before it stops services that a dead daemon may be starting.
    CancelAll,
    /// Do what this program does by itself and what may take long, in a thread of its own; answered
    /// by [`Reply::Worked`], in parts.
    Work {
        /// Chosen by the client.
        id: u32,
        /// What to do, as the executor's [`Work`](super::work::Work) reads it.
        order: Vec<u8>,
    },
}

/// One program run to its end, bounded in time and output.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Command {
    /// The program (looked up in [`PATH`](super::PATH) if it has no slash) and its arguments.
    pub arguments: Vec<String>,
    /// Its environment, besides `PATH` and `LC_ALL`; nothing is inherited.
    pub environment: Vec<(String, String)>,
    /// How long it may run, in microseconds; then its process group is asked to end.
    pub limit_us: u64,
    /// How long it may take to end once asked, in microseconds; then its process group is killed.
    pub grace_us: u64,
    /// How many bytes of the end of its output to give back; at most
    /// [`OUTPUT_LEN_MAX`](super::OUTPUT_LEN_MAX).
    pub output_len_max: u32,
    /// What it finds on its standard input, at most [`INPUT_LEN_MAX`](super::INPUT_LEN_MAX) bytes.
    pub input: Vec<u8>,
    /// What it is told besides, out of files.
    pub secrets: Vec<Secret>,
    /// As whom it runs, if not as the executor's user.
    pub identity: Option<Identity>,
    /// Whether it runs until it is cancelled, without a limit. Whatever else
    /// is in its process group when it ends is killed.
    pub stays: bool,
    /// Whether that is killed as well where there is a limit.
    pub ends_all: bool,
}

/// A command, and how it stands to other commands.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Run {
    pub command: Command,
    pub ties: Ties,
}

/// How a command stands to other commands. This follows the [`Request`] in its packet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ties {
    /// The turn that it waits for.
    pub turn: Option<Turn>,
    /// The service that it stops. Such a command outlasts its client, and another client that asks
    /// for the same gets its result: the time for a stop does not allow for two attempts.
    pub stops: Option<Box<ServiceName>>,
    /// Whether it starts a service. Such a command is killed if the executor dies, since nobody
    /// would end it at its timeout.
    pub is_start: bool,
    /// Which commands it lets pass while it has not begun.
    pub urgency: Urgency,
}

/// A service, as the commands of one daemon and its supervisor name it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceName {
    pub group: String,
    pub service: String,
}

impl From<Command> for Run {
    fn from(command: Command) -> Self {
        Self { command, ties: Ties::default() }
    }
}

/// Something that a command is told and that stands in a file which only root may read. It is read
/// when the command is started, and taken out of its output.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Secret {
    /// Under which name it is told.
    pub name: String,
    /// The file; its first line is the value.
    pub path: String,
    /// Where it is told.
    pub place: Place,
}

/// Where a command is told something.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Place {
    /// In a line `name=value` at the end of its standard input.
    Input,
    /// In its environment.
    Environment,
}

/// What the executor answers.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// A command has ended, or never began.
    Done {
        /// The command's id.
        id: u32,
        /// How it ended.
        outcome: Outcome,
        /// The end of what it wrote to standard output and standard error.
        output: String,
        /// How long it took, in microseconds.
        took_us: u64,
    },
    /// A file is on the disk, or is not.
    Persisted {
        /// The id of the request.
        id: u32,
        /// Nothing, or what failed ("write /var/lib/lifesign/tokens: no space left").
        failure: Option<String>,
    },
    /// The connections that there are.
    Listed {
        /// The id of the request.
        id: u32,
        /// They, and whether there are more; or what failed.
        list: Result<(Vec<Connection>, bool), String>,
    },
    /// Connections have been ended.
    Destroyed {
        /// The id of the request.
        id: u32,
        /// They, or what failed.
        result: Result<Destroyed, String>,
    },
    /// A part of what came of [`Request::Work`]; they come in order.
    Worked {
        /// The id of the request.
        id: u32,
        /// The part.
        part: Vec<u8>,
        /// Whether no other follows.
        is_last: bool,
    },
}

impl Reply {
    /// Returns how long the command took.
    #[must_use]
    pub fn took(&self) -> Option<Duration> {
        match self {
            Self::Done { took_us, .. } => Some(Duration::from_micros(*took_us)),
            Self::Persisted { .. }
            | Self::Listed { .. }
            | Self::Destroyed { .. }
            | Self::Worked { .. } => None,
        }
    }
}

/// How a command ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    /// By itself, with this exit status.
    Exited(i32),
    /// By a signal which the executor did not send.
    Signalled(i32),
    /// It reached its limit and was ended.
    TimedOut,
    /// It was cancelled and has ended.
    Cancelled,
    /// It was not started, for this reason.
    NotStarted(String),
    /// It reached its limit or was cancelled, and does not end even when killed: it waits inside
    /// the kernel.
    Unkillable,
}

impl Outcome {
    /// Returns whether it ended by itself with status 0.
    #[must_use]
    pub fn is_success(&self) -> bool {
        *self == Self::Exited(0)
    }
}

impl std::fmt::Display for Outcome {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Exited(status) => write!(formatter, "exit status {status}"),
            Self::Signalled(signal) => write!(formatter, "ended by signal {signal}"),
            Self::TimedOut => formatter.write_str("killed at its timeout"),
            Self::Cancelled => formatter.write_str("cancelled"),
            Self::NotStarted(reason) => write!(formatter, "not started: {reason}"),
            Self::Unkillable => formatter.write_str("cannot be ended even by SIGKILL"),
        }
    }
}

/// Returns the last exit reason that a command has written, or else its last line, in quotes and
/// brackets after a space; nothing if there is none.
#[must_use]
pub fn last_words(output: &str) -> String {
    let reason =
        output.lines().rev().find_map(|it| it.strip_prefix(config::model::ocf::EXIT_REASON));
    match reason.or_else(|| output.lines().last()).unwrap_or("").trim() {
        "" => String::new(),
        said => format!(" (\"{said}\")"),
    }
}

/// Returns the arguments and secrets with which a command of the configuration is run. `lifesign
/// run-as` looks its user up, which may take long.
pub fn invocation(command: &config::model::command::Command) -> Command {
    let config::model::command::Command { words, user, secrets, nodes: _ } = command;
    let prefix = user.iter().flat_map(|user| [OURSELVES, "run-as", "--user", user, "--"]);
    let secret = |it: &config::model::command::Secret| Secret {
        name: it.name.clone(),
        path: it.path.clone(),
        place: Place::Environment,
    };
    Command {
        arguments: prefix.map(str::to_owned).chain(words.iter().cloned()).collect(),
        secrets: secrets.iter().map(secret).collect(),
        ..Command::default()
    }
}
