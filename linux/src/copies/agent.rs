//! The released agents, and the commands that they make of a service.

use core::fmt;
use core::net::IpAddr;
use core::ops::Range;
use core::str::FromStr;
use std::path::{Path, PathBuf};

use lifesign_core::group::Token;
use lifesign_core::node::NodeId;
use lifesign_core::time::Duration;
use lifesign_host::config::model::agent::{self as model, Convention, Parameter};
use lifesign_host::config::model::built_in::dns::Plan;
use lifesign_host::config::model::built_in::{BuiltIn, Fault, Operation, parameter_of, route};
use lifesign_host::config::model::ocf;
use lifesign_host::process::agent::{self, Action, Call, built_in};
use lifesign_host::process::executor::message::Command;
use serde::{Deserialize, Serialize};

use super::settings::{Service, Settings};

/// An agent as the settings name it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Agent {
    /// Which program it is.
    pub kind: Kind,
    /// Where the settings name it, in bytes.
    pub span: Range<usize>,
    /// What it is told of the service, in the order of the file; OCF and our own alone.
    pub parameters: Vec<Parameter>,
    /// What stands before the action on its command line; scripts of Linux-HA alone.
    pub arguments: Vec<String>,
}

impl Agent {
    pub(crate) fn inner(&self) -> model::Agent {
        let Self { kind, span, parameters, arguments } = self.clone();
        model::Agent { kind: kind.inner(), span, parameters, arguments }
    }

    /// Returns nothing for an agent that the release knew only by its commands.
    pub(crate) fn from_inner(inner: model::Agent) -> Option<Self> {
        let kind = match inner.kind {
            model::Kind::Ocf { provider, name } => Kind::Ocf { provider, name },
            model::Kind::Systemd { unit } => Kind::Systemd { unit },
            model::Kind::Lsb { script } => Kind::Lsb { script },
            model::Kind::Heartbeat { script } => Kind::Heartbeat { script },
            model::Kind::BuiltIn(it) => {
                Kind::Lifesign(Own::ALL.into_iter().find(|own| own.inner() == it)?)
            }
        };
        Some(Self {
            kind,
            span: inner.span,
            parameters: inner.parameters,
            arguments: inner.arguments,
        })
    }

    pub fn equip(&self, service: &mut Service, group: &str, program: &Path, places: &Places) {
        let mut inner = service.inner();
        self.inner().equip(&mut inner, group, program, &places.inner());
        *service = Service::from_inner(inner, service.is_early());
    }
}

/// Which program an agent is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Kind {
    /// An agent after the Open Cluster Framework.
    Ocf {
        /// The folder that it is in, such as `heartbeat`.
        provider: String,
        /// Its name, such as `nginx`.
        name: String,
    },
    /// A unit of systemd.
    Systemd {
        /// Its name, such as `nginx.service`.
        unit: String,
    },
    /// An init script after the Linux Standard Base.
    Lsb {
        /// Its name or its absolute path.
        script: String,
    },
    /// A resource script of Linux-HA.
    Heartbeat {
        /// Its name or its absolute path.
        script: String,
    },
    /// An agent that is part of lifesign.
    Lifesign(Own),
}

impl Kind {
    fn inner(&self) -> model::Kind {
        match self.clone() {
            Self::Ocf { provider, name } => model::Kind::Ocf { provider, name },
            Self::Systemd { unit } => model::Kind::Systemd { unit },
            Self::Lsb { script } => model::Kind::Lsb { script },
            Self::Heartbeat { script } => model::Kind::Heartbeat { script },
            Self::Lifesign(own) => model::Kind::BuiltIn(own.inner()),
        }
    }

    /// Returns how its exit codes and output are read.
    #[must_use]
    pub const fn convention(&self) -> Convention {
        match self {
            Self::Ocf { .. } => Convention::Ocf,
            Self::Systemd { .. } => Convention::Systemd,
            Self::Lsb { .. } => Convention::Lsb,
            Self::Heartbeat { .. } => Convention::Heartbeat,
            // It looks itself whether it has done what it was asked.
            Self::Lifesign(_) => Convention::Command,
        }
    }

    pub fn programs(&self, places: &Places) -> Vec<PathBuf> {
        self.inner().programs(&places.inner())
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.inner().fmt(formatter)
    }
}

/// Which of our own agents.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Own {
    /// Records of a name server.
    Dns,
    /// A host route.
    Route,
}

impl Own {
    /// Every one.
    pub const ALL: [Self; 2] = [Self::Dns, Self::Route];

    /// Returns its word in the settings, after `lifesign:`.
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Dns => "dns",
            Self::Route => "route",
        }
    }

    /// Returns the names of its parameters, each with whether nodes may have different ones.
    #[must_use]
    pub const fn parameters(self) -> &'static [(&'static str, bool)] {
        match self {
            Self::Dns => Plan::PARAMETERS,
            Self::Route => RoutePlan::PARAMETERS,
        }
    }

    const fn inner(self) -> BuiltIn {
        match self {
            Self::Dns => BuiltIn::Dns,
            Self::Route => BuiltIn::Route,
        }
    }

    pub fn inspect(self, parameters: &[Parameter]) -> Result<(), String> {
        match self {
            Self::Dns => built_in::inspect_dns(parameters),
            Self::Route => Ok(()),
        }
    }
}

impl fmt::Display for Own {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(self.word())
    }
}

impl FromStr for Own {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let found = Self::ALL.into_iter().find(|own| own.word() == text);
        found.ok_or_else(|| {
            let known = Self::ALL.map(Self::word);
            format!("there is no such agent; known: {}", known.join(", "))
        })
    }
}

/// What an agent is asked to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Deed {
    /// To show the way to this node.
    Start,
    /// To show it no longer.
    Stop,
    /// To say whether it is shown.
    Monitor,
}

impl FromStr for Deed {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, &'static str> {
        match text {
            "start" => Ok(Self::Start),
            "stop" => Ok(Self::Stop),
            "monitor" => Ok(Self::Monitor),
            _ => Err("write start, stop or monitor"),
        }
    }
}

/// Does `deed` with the parameters `words`, each `NAME=VALUE`, for node `node` under `token`.
pub fn run(
    own: Own,
    deed: Deed,
    words: &[String],
    node: &str,
    token: Token,
) -> Result<String, String> {
    let read =
        |word: &String| parameter_of(word).ok_or_else(|| format!("{word:?}: write NAME=VALUE"));
    let parameters = words.iter().map(read).collect::<Result<Vec<_>, _>>()?;
    let operation = match deed {
        Deed::Start => Operation::Start,
        Deed::Stop => Operation::Stop,
        Deed::Monitor => Operation::Monitor,
    };
    match own {
        Own::Dns => lifesign_agents::dns(operation, &parameters, node, token),
        Own::Route => lifesign_agents::route(operation, &parameters),
    }
}

/// What the settings say of a route.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RoutePlan {
    /// The service address to which it leads.
    pub ip: IpAddr,
    /// The name of the adapter on which it stands.
    pub adapter: String,
    /// Its metric.
    pub metric: u32,
    /// For how long routers follow a server that is dead, as the routing daemon is set; it changes
    /// nothing here, and `lifesign explain layers` counts with it.
    pub hold: Option<Duration>,
    /// How long routers take to follow what they have been told or have found out; likewise.
    pub convergence: Option<Duration>,
}

impl RoutePlan {
    /// The names of its parameters, and whether nodes may have different ones.
    pub const PARAMETERS: &'static [(&'static str, bool)] = &[
        ("prefix", false),
        ("adapter", false),
        ("interface", false),
        ("metric", false),
        ("hold", false),
        ("convergence", false),
    ];

    pub(crate) fn inner(&self) -> route::RoutePlan {
        let Self { ip, adapter, metric, hold, convergence } = self.clone();
        route::RoutePlan { ip, adapter, metric, hold, convergence }
    }

    pub(crate) fn from_inner(inner: route::RoutePlan) -> Self {
        let route::RoutePlan { ip, adapter, metric, hold, convergence } = inner;
        Self { ip, adapter, metric, hold, convergence }
    }

    pub fn read(parameters: &[Parameter]) -> Result<Self, Fault> {
        route::RoutePlan::read(parameters).map(Self::from_inner)
    }

    pub fn of(service: &Service) -> Option<Self> {
        route::RoutePlan::of(&service.inner()).map(Self::from_inner)
    }

    pub fn start(&self) -> Result<String, String> {
        self.inner().start()
    }

    pub fn stop(&self) -> Result<String, String> {
        self.inner().stop()
    }

    pub fn monitor(&self) -> Result<String, String> {
        self.inner().monitor()
    }
}

/// Where this machine keeps what agents need.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Places {
    /// The folder of OCF.
    pub ocf_root: PathBuf,
    /// Where agents keep what must not outlive the machine's next start.
    pub temporary: PathBuf,
}

impl Default for Places {
    fn default() -> Self {
        Self::from_inner(model::Places::default())
    }
}

impl Places {
    pub(crate) fn inner(&self) -> model::Places {
        let Self { ocf_root, temporary } = self.clone();
        model::Places { ocf_root, temporary }
    }

    pub(crate) fn from_inner(inner: model::Places) -> Self {
        let model::Places { ocf_root, temporary } = inner;
        Self { ocf_root, temporary }
    }

    pub fn here() -> Self {
        Self::from_inner(model::Places::here())
    }

    pub fn settle(&self, settings: &mut Settings) {
        settings.change(|config| self.inner().settle(config));
    }

    pub fn prepare(&self, settings: &Settings, me: NodeId) -> Result<(), String> {
        self.inner().prepare(&settings.inner(), me)
    }
}

pub fn environment(
    provider: &str,
    name: &str,
    instance: &str,
    parameters: &[Parameter],
    places: &Places,
) -> Vec<(String, String)> {
    ocf::environment(provider, name, instance, parameters, &places.inner())
}

pub fn surroundings(places: &Places) -> Vec<(String, String)> {
    ocf::surroundings(&places.inner())
}

pub fn command(service: &Service, action: Action, call: &Call<'_>) -> Option<Command> {
    agent::command(&service.inner(), action, call)
}

pub fn limit(service: &Service, action: Action, elapsed: Duration) -> Duration {
    agent::limit(&service.inner(), action, elapsed)
}
