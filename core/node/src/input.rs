//! What a node is told.

use alloc::string::String;
use alloc::vec::Vec;

use lifesign_core::fence::AgentAnswer;
use lifesign_core::group::GroupId;
use lifesign_core::node::{LinkSet, NodeId, NodeSet};
use lifesign_core::quorum_disk::Block;
use lifesign_core::reset::ResetAnswer;

use crate::apply;
use crate::config::Config;
use crate::effect::{JobId, Lease, Note, Save};
use crate::interface::InterfaceConfig;
use crate::replica::task::Found;
use crate::stamp::Identity;
use crate::sweep::finding::Finding;
use crate::watchdog::Device;

/// Something that has happened, or the answer to an [`Effect`](crate::effect::Effect).
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Input {
    /// Something has come over a link that is no frame, so the turn has to be a full one.
    Other,
    /// A living server has sent a note.
    Note(NodeId, Note),
    /// A dongle has answered, under a right tag.
    Reset(ResetAnswer),
    /// These links are up.
    Links(LinkSet),

    /// A job has ended, or could not be begun.
    Ended(JobId, Outcome, Said),
    /// Something is on the disk, or why it is not.
    Saved(Save, Result<(), String>),
    /// The quorum disk has read these blocks, or has written one; `None` if that has failed. Read
    /// the clock for this input after the answer has come.
    QuorumDisk(Option<Vec<Block>>),
    /// No job will be run any more.
    ExecutorGone,
    /// Nothing would stop the services if the daemon ended now.
    #[cfg_attr(not(feature = "__internal"), doc(hidden), non_exhaustive)]
    SupervisorGone,

    /// What the kernel has made of a lease.
    Leased(Lease, Leased),
    /// The virtual IPs of a group are gone, or could not be removed.
    Released(GroupId, bool),
    /// No other machine has the virtual IPs of a group.
    Free(GroupId),
    /// Another machine has a virtual IP of a group, as the text says.
    Conflict(GroupId, String),
    /// It could not be asked whether another machine has them.
    ProbeFailed(GroupId),
    /// The virtual IPs of a group may have gone or moved, and are to be taken again if it is held.
    Displaced(GroupId),
    /// Whether this machine has the interfaces and routes that a group needs.
    Equipped(GroupId, bool),
    /// All that it lacks of those is the carrier of some of the interfaces.
    #[cfg_attr(not(feature = "__internal"), doc(hidden), non_exhaustive)]
    PartlyEquipped(GroupId),
    /// A route of a group has failed, as the text says. That counts like the failure of a service.
    RouteFailed(GroupId, String),
    /// Whether something is wrong with this machine that peers should tell people of.
    Ailing(bool),
    /// What has failed of a group was changed, and deserves another try.
    Mended(GroupId),
    /// These interfaces are judged from now on.
    Interfaces(Vec<InterfaceConfig>),
    /// Whether a member or a ping target answers on the interface with this index.
    Answered(usize, bool),
    /// How the watchdog is.
    Watchdog(Device),

    /// Leave the cluster gracefully.
    Leave,
    /// Read the keys and the configuration again.
    Reload,
    /// The keys were read, or could not be.
    KeysRead,
    /// The reset lines of these servers were seen to work.
    TestedLines(NodeSet),
    /// The configuration file was read, or what is wrong with it.
    FileRead(Result<(), String>),
    /// This configuration is active from now on.
    Config(Config),
    /// Whether a part of the file waits until a group is down.
    WaitsForGroup(bool),
    /// Whether all addresses are gone that the next configuration takes from this server.
    Narrowed(bool),
    /// What has become of a file that goes to all servers.
    Apply(apply::Input),
}

/// How a job has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Outcome {
    /// All is as it should be after this command.
    Good,
    /// The service is on its way from one state to the other, which is good for a while.
    Changing,
    /// The command has failed, or has found that something has.
    Bad,
    /// Nothing was done, because the program is not installed.
    Missing,
    /// A script was asked how its service is and did not say: it may know no `status`.
    Mute,
    /// The service manager or the start of a replica has not answered, which says nothing.
    Unanswered,
    /// It was cancelled.
    Cancelled,
    /// It was not begun, because the executor is busy or dead.
    Refused,
    /// What a command of a sweep has shown.
    Shown(Finding),
    /// What the monitor of a replica has found; of `caught_up`, that the other is not connected.
    Found(Found),
    /// How advanced a replica is.
    Score(u64),
    /// Which copy of the data it has.
    Copy(Identity),
    /// What a fence agent has answered.
    Fence(AgentAnswer),
    /// What `caught_up` has found, if it tells positions.
    #[cfg_attr(not(feature = "__internal"), doc(hidden), non_exhaustive)]
    Positions {
        /// Whether it has succeeded.
        has_all: bool,
        /// The primary's position when it began.
        written: u64,
        /// How far the replica has replayed.
        replayed: u64,
    },
    /// A monitor has found its service running, but not as well as it should.
    #[cfg_attr(not(feature = "__internal"), doc(hidden), non_exhaustive)]
    Degraded,
    /// A monitor has found an error that a restart on this node would not mend.
    #[cfg_attr(not(feature = "__internal"), doc(hidden), non_exhaustive)]
    HardError,
    /// A start was ended by somebody else's signal, so it has not said what became of its work.
    #[cfg_attr(not(feature = "__internal"), doc(hidden), non_exhaustive)]
    Killed,
}

impl Outcome {
    pub(crate) const fn is_good(self) -> bool {
        match self {
            Self::Degraded => true,
            _ => matches!(self, Self::Good),
        }
    }

    /// Returns whether the command has not come to its own end.
    pub(crate) const fn is_interrupted(self) -> bool {
        match self {
            Self::Killed => true,
            _ => matches!(self, Self::Cancelled),
        }
    }

    pub(crate) const fn is_hard(self) -> bool {
        matches!(self, Self::HardError)
    }
}

/// What people are told of the end of a job.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Said {
    /// In a few words, such as `exit status 1`.
    pub brief: String,
    /// What follows those in an alert: the last words of the output.
    pub rest: String,
}

impl Said {
    /// Returns both parts.
    #[must_use]
    pub const fn new(brief: String, rest: String) -> Self {
        Self { brief, rest }
    }

    pub(crate) fn whole(self) -> String {
        self.brief + &self.rest
    }
}

/// What the kernel has made of a lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Leased {
    /// The addresses answer until its end.
    Held,
    /// Too little of it was left to be worth it.
    TooShort,
    /// The lease before it had ended, or this machine stood still for as long as it lasts.
    Lapsed,
    /// The kernel has refused.
    Failed,
}
