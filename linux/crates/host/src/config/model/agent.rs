//! Agents: programs by which others have taught a manager to start, stop and watch a service.
//!
//! Here is what the settings say of one, and the command lines that follow from it. Which of its
//! possible programs is on this machine, and what its answers mean, belongs to
//! [`process::agent`](crate::process::agent).

use core::fmt;
use core::ops::Range;
use std::path::{Path, PathBuf};

pub use lifesign_os::program::OURSELVES;
use serde::{Deserialize, Serialize};

use super::built_in::{BuiltIn, Operation, Role};
use super::ocf;
use super::service::Service;
use crate::config::model::command::Command;

pub use crate::config::model::parameter::Parameter;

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
    BuiltIn(BuiltIn),
}

impl fmt::Display for Kind {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Ocf { provider, name } => write!(formatter, "ocf:{provider}:{name}"),
            Self::Systemd { unit } => write!(formatter, "systemd:{unit}"),
            Self::Lsb { script } => write!(formatter, "lsb:{script}"),
            Self::Heartbeat { script } => write!(formatter, "heartbeat:{script}"),
            Self::BuiltIn(built_in) => built_in.fmt(formatter),
        }
    }
}

impl Kind {
    /// Returns how its exit codes and output are read.
    #[must_use]
    pub const fn convention(&self) -> Convention {
        match self {
            Self::Ocf { .. } => Convention::Ocf,
            Self::Systemd { .. } => Convention::Systemd,
            Self::Lsb { .. } => Convention::Lsb,
            Self::Heartbeat { .. } => Convention::Heartbeat,
            Self::BuiltIn(built_in) => match built_in.description().role {
                Role::Replica { .. } => Convention::Ocf,
                // It looks itself whether it has done what it was asked.
                Role::Pointer | Role::Fence => Convention::Command,
            },
        }
    }

    /// Returns where its program may be, the best place first.
    #[must_use]
    pub fn programs(&self, places: &Places) -> Vec<PathBuf> {
        match self {
            Self::Ocf { provider, name } => {
                vec![places.ocf_root.join("resource.d").join(provider).join(name)]
            }
            Self::Systemd { .. } => vec![PathBuf::from(SYSTEMCTL)],
            // An absolute path takes the place of the folder.
            Self::Lsb { script } => vec![Path::new(INIT_SCRIPTS).join(script)],
            Self::Heartbeat { script } if script.starts_with('/') => vec![PathBuf::from(script)],
            Self::Heartbeat { script } => [HEARTBEAT_SCRIPTS, INIT_SCRIPTS]
                .map(|folder| Path::new(folder).join(script))
                .into(),
            Self::BuiltIn(_) => vec![PathBuf::from(OURSELVES)],
        }
    }
}

/// What is looked up in the search path of commands.
pub const SYSTEMCTL: &str = "systemctl";
/// Where init scripts are.
const INIT_SCRIPTS: &str = "/etc/init.d";
/// Where the resource scripts of Linux-HA are.
const HEARTBEAT_SCRIPTS: &str = "/etc/ha.d/resource.d";

impl Agent {
    /// Writes into `service` of the group called `group` what it takes to run this agent, whose
    /// program is `program`.
    pub fn equip(&self, service: &mut Service, group: &str, program: &Path, places: &Places) {
        let secrets = std::mem::take(&mut service.stop.secrets);
        let program = program.to_string_lossy();
        let command = |words: &[&str]| Command::new([&*program].iter().chain(words).copied());
        let with_action = |action: &str| {
            command(&self.arguments.iter().map(String::as_str).chain([action]).collect::<Vec<_>>())
        };
        let operation = |operation: Operation| match self.kind {
            Kind::BuiltIn(built_in) => built_in.command(operation, &self.parameters),
            _ if operation == Operation::Follow => command(&["notify"]),
            _ => command(&[operation.word()]),
        };
        let [start, stop, monitor] = match &self.kind {
            Kind::Ocf { .. } | Kind::BuiltIn(_) => {
                [Operation::Start, Operation::Stop, Operation::Monitor].map(operation)
            }
            Kind::Systemd { unit } => {
                let own = Command::new([OURSELVES, "stop-unit", "--", unit]);
                [command(&["start", "--", unit]), own, command(&["is-active", "--", unit])]
            }
            Kind::Lsb { .. } | Kind::Heartbeat { .. } => {
                ["start", "stop", "status"].map(with_action)
            }
        };
        if let Some(replica) = &mut service.replica {
            (replica.start, replica.stop) = (start, stop);
            replica.follow = Some(operation(Operation::Follow));
            (service.start, service.stop) =
                (operation(Operation::Promote), operation(Operation::Demote));
            if let Kind::BuiltIn(built_in) = self.kind {
                let waits = built_in.description().role == Role::Replica { is_synchronous: true };
                [replica.score, replica.copy, replica.caught_up] =
                    [Operation::Score, Operation::Copy, Operation::CaughtUp]
                        .map(operation)
                        .map(Some);
                replica.wait_for = waits.then(|| operation(Operation::WaitFor));
            }
        } else {
            (service.start, service.stop) = (start, stop);
        }
        service.monitor = Some(monitor);
        service.set_secrets(&secrets);
        service.convention = self.kind.convention();
        service.environment = match &self.kind {
            Kind::Ocf { provider, name } => {
                let instance = instance(group, &service.name);
                ocf::environment(provider, name, &instance, &self.parameters, places)
            }
            Kind::Heartbeat { .. } => ocf::surroundings(places),
            Kind::Systemd { .. } | Kind::Lsb { .. } | Kind::BuiltIn(_) => Vec::new(),
        };
    }
}

/// Returns the name under which OCF agents keep what they remember of a service.
#[must_use]
pub fn instance(group: &str, service: &str) -> String {
    format!("{group}_{service}")
}

/// How the exit codes and the output of a service's commands are read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Convention {
    /// Exit status 0 is good and any other is bad.
    #[default]
    Command,
    /// As the Open Cluster Framework says.
    Ocf,
    /// As `systemctl` answers.
    Systemd,
    /// As the Linux Standard Base says of init scripts.
    Lsb,
    /// As Linux-HA reads its resource scripts.
    Heartbeat,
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
        Self { ocf_root: OCF_ROOTS[0].into(), temporary: TEMPORARY.into() }
    }
}

/// Where the folder of OCF may be.
pub(crate) const OCF_ROOTS: [&str; 3] = ["/usr/lib/ocf", "/usr/libexec/ocf", "/usr/lib64/ocf"];
/// Where agents keep what must not outlive the machine's next start, where nobody says otherwise.
const TEMPORARY: &str = "/run/resource-agents";
