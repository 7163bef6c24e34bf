//! The table of the built-in agents. Each runs as `lifesign agent NAME OPERATION NAME=VALUE..`,
//! and the crate `lifesign-agents` has what it does.

pub mod dns;
pub mod route;

use core::fmt;
use core::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::config::model::command::Command;
use crate::config::model::parameter::Parameter;
use lifesign_os::program::OURSELVES;

/// Which built-in agent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BuiltIn {
    Dns,
    Route,
    Postgres,
    Redis,
    Drbd,
    Reservation,
}

/// What the configuration needs to know of an agent.
#[derive(Debug)]
pub struct Description {
    /// Its word after `lifesign:`.
    pub word: &'static str,
    pub role: Role,
    pub parameters: &'static [Rule],
    /// The defaults of `start_limit`, `stop_limit`, `monitor_limit` and `monitor_interval`.
    pub limits_ms: [u64; 4],
}

/// What an agent is for. That decides its operations, and its place in a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// It leads clients to the holder, and so starts last.
    Pointer,
    /// It runs a promotable service, which has `wait_for` if it `is_synchronous`.
    Replica { is_synchronous: bool },
    /// It takes its [`DISK`] from the other nodes, and so starts first.
    Fence,
}

/// A parameter that an agent has.
#[derive(Clone, Copy, Debug)]
pub struct Rule {
    pub name: &'static str,
    pub form: Form,
    /// Whether nodes may have different values.
    pub is_per_node: bool,
    /// An example, if it has no default.
    pub required: Option<&'static str>,
}

/// What the value of a parameter must be.
#[derive(Clone, Copy, Debug)]
pub enum Form {
    /// The agent's plan reads it together with the others.
    Planned,
    Address,
    Path,
    /// Letters, digits and `_.+-`.
    Name,
    /// A name of a disk that means the same one on each node.
    Disk,
}

/// The parameter for the addresses at which the replicas reach each other. An agent that has it
/// gets those of the first UDP link by default.
pub const ADDRESS: &str = "address";
/// The parameter for the disk that is reserved.
pub const DISK: &str = "disk";
/// What an agent for a disk is told besides: the name of the cluster.
pub const CLUSTER: &str = "cluster";

/// The limits of a service whose agent has no others.
pub const LIMITS_MS: [u64; 4] = [10_000, 5000, 5000, 10_000];

const fn shared(name: &'static str, form: Form) -> Rule {
    Rule { name, form, is_per_node: false, required: None }
}

const fn per_node(name: &'static str, form: Form) -> Rule {
    Rule { is_per_node: true, ..shared(name, form) }
}

const DNS: Description = Description {
    word: "dns",
    role: Role::Pointer,
    parameters: &[
        shared("server", Form::Planned),
        shared("zone", Form::Planned),
        shared("name", Form::Planned),
        per_node("a", Form::Planned),
        per_node("aaaa", Form::Planned),
        shared("ttl", Form::Planned),
        shared("key_file", Form::Planned),
        shared("patience", Form::Planned),
    ],
    limits_ms: LIMITS_MS,
};

const ROUTE: Description = Description {
    word: "route",
    role: Role::Pointer,
    parameters: &[
        shared("prefix", Form::Planned),
        shared("adapter", Form::Planned),
        shared("interface", Form::Planned),
        shared("metric", Form::Planned),
        shared("hold", Form::Planned),
        shared("convergence", Form::Planned),
    ],
    limits_ms: LIMITS_MS,
};

const POSTGRES: Description = Description {
    word: "postgres",
    role: Role::Replica { is_synchronous: true },
    parameters: &[
        per_node(ADDRESS, Form::Address),
        per_node("cluster", Form::Name),
        per_node("version", Form::Name),
        per_node("config", Form::Path),
        per_node("programs", Form::Path),
        per_node("user", Form::Name),
    ],
    limits_ms: [60_000, 2000, 5000, 2000],
};

const REDIS: Description = Description {
    word: "redis",
    role: Role::Replica { is_synchronous: false },
    parameters: &[
        per_node(ADDRESS, Form::Address),
        per_node("config", Form::Path),
        per_node("user", Form::Name),
    ],
    limits_ms: [60_000, 3000, 5000, 2000],
};

const DRBD: Description = Description {
    word: "drbd",
    role: Role::Replica { is_synchronous: true },
    parameters: &[
        Rule { required: Some("r0"), ..per_node("resource", Form::Name) },
        per_node("aside", Form::Path),
    ],
    limits_ms: [60_000, 5000, 20_000, 2000],
};

const RESERVATION: Description = Description {
    word: "reservation",
    role: Role::Fence,
    parameters: &[Rule { required: Some("/dev/disk/by-id/wwn-0x.."), ..shared(DISK, Form::Disk) }],
    // A disk that is slow for a while is no reason to unmount it.
    limits_ms: [60_000, 1000, 60_000, 2000],
};

impl BuiltIn {
    pub const ALL: [Self; 6] =
        [Self::Dns, Self::Route, Self::Postgres, Self::Redis, Self::Drbd, Self::Reservation];

    pub const fn description(self) -> &'static Description {
        match self {
            Self::Dns => &DNS,
            Self::Route => &ROUTE,
            Self::Postgres => &POSTGRES,
            Self::Redis => &REDIS,
            Self::Drbd => &DRBD,
            Self::Reservation => &RESERVATION,
        }
    }

    /// Returns whether it has `checkpoint` and `discard`.
    pub const fn has_upkeep(self) -> bool {
        matches!(self, Self::Postgres)
    }

    /// Returns whether its `promote` counts the timeout from its last progress.
    pub const fn times_own_promotion(self) -> bool {
        matches!(self, Self::Postgres)
    }

    /// Returns the command for one operation.
    pub fn command(self, operation: Operation, parameters: &[Parameter]) -> Command {
        let head = [OURSELVES, "agent", self.description().word, operation.word()];
        let told = parameters.iter().map(|it| format!("{}={}", it.name, it.value));
        Command::new(head.map(str::to_owned).into_iter().chain(told))
    }
}

impl fmt::Display for BuiltIn {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "lifesign:{}", self.description().word)
    }
}

impl FromStr for BuiltIn {
    type Err = UnknownWord;

    fn from_str(text: &str) -> Result<Self, UnknownWord> {
        UnknownWord::find(text, &Self::ALL, |it| it.description().word)
    }
}

/// What an agent is asked to do. The words are the keys of a service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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
    /// Has the primary write its buffers, before a planned move.
    Checkpoint,
    /// Stops a replica, whose next `follow` then makes a new copy.
    Discard,
    /// Keeps a connection to a replica for as long as that runs, and lends it to other commands.
    Spare,
    /// Registers a new path of a disk that this node has reserved.
    AddPath,
    /// Tells what would go wrong on this machine, and changes nothing.
    Check,
    /// Proves what a start or a promotion on this machine needs, and changes nothing. Ends with 0
    /// if that holds, with 3 if it cannot be verified, and else with the reason as its last line.
    Validate,
}

impl Operation {
    const WORDS: [(Self, &str); 16] = [
        (Self::Start, "start"),
        (Self::Stop, "stop"),
        (Self::Monitor, "monitor"),
        (Self::Promote, "promote"),
        (Self::Demote, "demote"),
        (Self::Follow, "follow"),
        (Self::Score, "score"),
        (Self::Copy, "copy"),
        (Self::WaitFor, "wait_for"),
        (Self::CaughtUp, "caught_up"),
        (Self::Checkpoint, "checkpoint"),
        (Self::Discard, "discard"),
        (Self::Spare, "spare"),
        (Self::AddPath, "add-path"),
        (Self::Check, "check"),
        (Self::Validate, "validate-all"),
    ];

    pub fn word(self) -> &'static str {
        Self::WORDS.iter().find(|it| it.0 == self).map_or("", |it| it.1)
    }
}

impl FromStr for Operation {
    type Err = UnknownWord;

    fn from_str(text: &str) -> Result<Self, UnknownWord> {
        UnknownWord::find(text, &Self::WORDS, |it| it.1).map(|it| it.0)
    }
}

/// A word that is none of these.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnknownWord(pub Vec<&'static str>);

impl UnknownWord {
    fn find<T: Copy>(text: &str, all: &[T], word: fn(&T) -> &'static str) -> Result<T, Self> {
        let found = all.iter().find(|it| word(it) == text);
        found.copied().ok_or_else(|| Self(all.iter().map(word).collect()))
    }
}

impl fmt::Display for UnknownWord {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "write one of {}", self.0.join(", "))
    }
}

impl core::error::Error for UnknownWord {}

/// Returns the value of the parameter `name` on `node`.
pub fn parameter<'p>(parameters: &'p [Parameter], name: &str, node: &str) -> Option<&'p str> {
    let find = |name: &str| parameters.iter().find(|it| it.name == name).map(|it| &*it.value);
    find(&format!("{name}.{node}")).or_else(|| find(name))
}

/// Returns the parameter that a word `NAME=VALUE` of a command line stands for.
pub fn parameter_of(word: &str) -> Option<Parameter> {
    let (name, value) = word.split_once('=')?;
    Some(Parameter { name: name.to_owned(), value: value.to_owned(), span: 0..0 })
}

/// What is wrong with parameters: which of them, if it is one, why, and what to do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault {
    /// The parameter's name; none where one is missing.
    pub name: Option<String>,
    /// What is wrong.
    pub why: String,
    /// What to do.
    pub hint: String,
}

impl Fault {
    pub(crate) fn of(name: &str, why: impl Into<String>, hint: impl Into<String>) -> Self {
        Self { name: Some(name.to_owned()), why: why.into(), hint: hint.into() }
    }

    /// The parameter `name` is not there; it could be `example`.
    pub(crate) fn missing(name: &str, example: &str) -> Self {
        let why = format!("the parameter `{name}` is missing");
        Self { name: None, why, hint: format!("add `parameters = {{ {name} = {example} }}`") }
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.name {
            Some(name) => write!(formatter, "{name}: {}; {}", self.why, self.hint),
            None => write!(formatter, "{}; {}", self.why, self.hint),
        }
    }
}
