//! A plan as plain data, which is kept as text and played again from that alone.

use std::fmt;
use std::str::FromStr;

use lifesign_tests::fault::Delivery;
use serde::{Deserialize, Serialize};

use super::kind::Kind;
use super::scenery::{APP, DISK, WWW};
use super::shape::Shape;
use crate::trial::WITNESS;

/// A cluster, and what happens to it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    /// What the cluster is made of.
    pub shape: Shape,
    /// In their order.
    pub steps: Vec<Step>,
}

/// One thing that the player does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "step", rename_all = "kebab-case")]
pub enum Step {
    /// A round, on a cluster that is whole and [plain](Shape::is_plain).
    Round {
        /// What it does.
        kind: Kind,
        /// What it draws from.
        pick: u64,
    },
    /// The groups with services are brought to one node of a cluster that is whole.
    Gather {
        /// To which.
        member: Member,
    },
    /// An accident, which begins a storm unless there is one.
    Cause(Accident),
    /// Its end, if it has not ended with a reboot.
    Mend(Accident),
    /// Time passes.
    Wait {
        /// How much.
        ms: u64,
    },
    /// The storm ends: all is mended, the first file is brought back, and the cluster has to become
    /// whole with all its data.
    Audit,
}

/// What happens in a storm.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "accident", rename_all = "kebab-case")]
#[expect(missing_docs, reason = "each variant says what its fields are")]
pub enum Accident {
    /// The machine has no power.
    Crash { member: Member },
    /// Its daemon is told to end, and is not started again.
    Stop { member: Member },
    /// These two, which may be the same, are cut off from all others. The client reaches all.
    Split { member: Member, other: Member },
    /// These two do not hear each other.
    Cut { member: Member, other: Member },
    /// It hears nobody, and is heard.
    Deaf { member: Member },
    /// So many of a hundred frames between the members are lost.
    Loss { percent: u32 },
    /// A part of the machine stands still.
    Freeze { member: Member, part: Part },
    /// A part of it is killed. A helper of the daemon is mended by a restart.
    Kill { member: Member, part: Part },
    /// The commands of a group's services have this manner there.
    Commands { member: Member, group: Group, manner: Manner },
    /// The device that fences it fails.
    FenceFails { member: Member },
    /// Its database does not reach the others.
    Lag { member: Member },
    /// Readers take all connections of its PostgreSQL, and keep their snapshots.
    Overload { member: Member },
    /// A reader at the readers' address keeps its snapshot.
    Report,
    /// The operator has it take a group over.
    Move { member: Member, group: Group },
    /// The operator makes an edit, or takes it back, and delivers the file there.
    Edit { member: Member, edit: Edit, delivery: Delivery },
}

impl Accident {
    /// Returns whether it lasts until it is mended.
    #[must_use]
    pub const fn lasts(self) -> bool {
        match self {
            Self::Move { .. } | Self::Edit { .. } => false,
            // To end a database that hangs is the task of lifesign.
            Self::Freeze { part, .. } => !matches!(part, Part::Database),
            Self::Kill { part, .. } => {
                matches!(part, Part::Executor | Part::Supervisor | Part::Feeder)
            }
            _ => true,
        }
    }
}

/// A server or the witness server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[expect(missing_docs, reason = "these are names")]
pub enum Member {
    Alpha,
    Beta,
    Gamma,
    Delta,
    Epsilon,
    Quorum,
}

impl Member {
    pub(super) const ALL: [Self; 6] =
        [Self::Alpha, Self::Beta, Self::Gamma, Self::Delta, Self::Epsilon, Self::Quorum];

    pub(super) const fn name(self) -> &'static str {
        ["alpha", "beta", "gamma", "delta", "epsilon", WITNESS][self as usize]
    }
}

/// A group of the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Group {
    /// Only its address is guarded.
    Www,
    /// It has `guard = "stop"`.
    App,
    /// It has `guard = "fence"`.
    Disk,
    /// That of the database.
    Db,
}

impl Group {
    pub(super) const fn name(self) -> &'static str {
        [WWW, APP, DISK, "db"][self as usize]
    }
}

/// Some processes of a machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[expect(missing_docs, reason = "the glossary has the processes of lifesign")]
pub enum Part {
    /// All of them. Its kernel goes on.
    Machine,
    /// The daemon with its helpers.
    Lifesign,
    Daemon,
    Executor,
    Supervisor,
    Feeder,
    Services,
    Database,
}

/// How commands differ from the usual.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[expect(missing_docs, reason = "the names say it")]
pub enum Manner {
    SlowStart,
    FailingStart,
    /// Within its timeout.
    SlowStop,
    FailingStop,
    /// While the service runs on.
    FailingMonitor,
}

/// A change of the file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Edit {
    /// alpha has two votes more or less.
    Votes,
    /// Promises are shorter.
    Promise,
    /// The timeouts of all stops are.
    StopTimeout,
    /// `app` has `guard = "fence"`.
    Guard,
    /// The groups with services fail back.
    Failback,
    /// `www` and `app` exchange their virtual IPs.
    SwapAddresses,
    /// `app` and `disk` have other names.
    RenameGroups,
    /// Their last services have.
    RenameServices,
    /// `app` lacks its last service.
    RemoveService,
    /// The commands of `www` and `disk` are another program, which works on the same data.
    Successor,
}

impl fmt::Display for Plan {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&toml::to_string(self).map_err(|_| fmt::Error)?)
    }
}

impl FromStr for Plan {
    type Err = toml::de::Error;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        toml::from_str(text)
    }
}
