//! What some faults leave to choose.

use lifesign_core::group::Guard;
use serde::{Deserialize, Serialize};

use super::Key;
use crate::world::Micros;

/// A step in a wake-up of a process, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Step {
    /// It has looked at its authority.
    Authority,
    /// It has read the frames that waited.
    Frames,
    /// It has decided.
    Decision,
    /// What it decided has been carried out, and no frame says so yet.
    Events,
    /// One of the frames has gone out.
    OneFrame,
}

/// A process beside the daemon.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Helper {
    /// It runs commands and writes files.
    Executor,
    /// It cleans up behind a dead daemon.
    Supervisor,
    /// It feeds the watchdog.
    Feeder,
}

/// A change of a file. Most undo themselves the second time. Those of a service concern the first
/// one that the group was given for its holder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Edit {
    /// The group has another name.
    RenameGroup,
    /// It has this guard.
    Guard(Guard),
    /// A key has another value.
    Key(Key),
    /// The table `[watchdog]` comes or goes.
    Watchdog,
    /// A spare server becomes a node.
    AddNode,
    /// The first node goes.
    RemoveNode,
    /// A spare server takes the place of the last node.
    ReplaceNode,
    /// Another machine is the witness.
    MoveWitness,
    /// The group goes.
    RemoveGroup,
    /// It prefers the next node.
    Prefer,
    /// Its `failback` is switched.
    Failback,
    /// It follows the next group.
    With,
    /// It is kept apart from that.
    Apart,
    /// It avoids that.
    Avoid,
    /// Its last node is remote.
    Remote,
    /// It and the next group exchange their virtual IPs.
    SwapAddresses,
    /// Its service goes to the next group.
    MoveService,
    /// It gets another service.
    AddService,
    /// It loses its service.
    RemoveService,
    /// The service has another name.
    RenameService,
    /// Its `everywhere` is switched.
    Everywhere,
    /// Its commands are those of another program, which works on the same data.
    Successor,
    /// Besides, that needs half the time to stop.
    QuickSuccessor,
}

impl Edit {
    /// Those that do more than to give one key another value.
    pub const STRUCTURAL: [Self; 24] = [
        Self::RenameGroup,
        Self::Guard(Guard::Address),
        Self::Guard(Guard::Stop),
        Self::Guard(Guard::Fence),
        Self::Watchdog,
        Self::AddNode,
        Self::RemoveNode,
        Self::ReplaceNode,
        Self::MoveWitness,
        Self::RemoveGroup,
        Self::Prefer,
        Self::Failback,
        Self::With,
        Self::Apart,
        Self::Avoid,
        Self::Remote,
        Self::SwapAddresses,
        Self::MoveService,
        Self::AddService,
        Self::RemoveService,
        Self::RenameService,
        Self::Everywhere,
        Self::Successor,
        Self::QuickSuccessor,
    ];

    /// Returns all edits.
    pub fn all() -> impl Iterator<Item = Self> {
        Self::STRUCTURAL.into_iter().chain(Key::all().map(Self::Key))
    }

    /// Returns whether other machines are members after it.
    #[must_use]
    pub const fn changes_members(self) -> bool {
        matches!(self, Self::AddNode | Self::RemoveNode | Self::ReplaceNode | Self::MoveWitness)
    }
}

/// What keeps the replica of a database from its work.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Trouble {
    /// Nothing any more.
    None,
    /// It gets no writes.
    Stalled,
    /// It gets them so many ticks late.
    Lagging(u8),
    /// It cannot be promoted.
    RefusesPromotion,
    /// It cannot be told whom to follow.
    CannotFollow,
}

/// What an operator does with an edited file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Delivery {
    /// Nothing: the next start or reload of this server reads it.
    Saved,
    /// This server reloads it.
    Reloaded,
    /// It is copied to all servers, and all reload it.
    ReloadedOnAll,
    /// It is given to `lifesign apply`.
    Applied,
}

/// How agents behave.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Manner {
    /// They do what they say.
    Honest,
    /// They come to no end, and are killed when their time is up.
    Hang,
    /// They cannot start.
    FailStart,
    /// They cannot stop.
    FailStop,
    /// They say they have started and have not.
    LieStarted,
    /// They say they have stopped and have not. Beyond what is assumed where stopping matters.
    LieStopped,
    /// They take this many microseconds.
    Slow(Micros),
    /// They take all the time that their timeouts allow.
    Late,
}

/// What somebody says to an engine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Order {
    /// Be free of it.
    Standby,
    /// Take it.
    Takeover,
    /// Leave in good order; of all groups alone.
    Leave,
    /// Its service dies.
    Failed,
    /// Its service works on, and its monitor fails.
    Unwell,
    /// Restart its services in place.
    Restart,
    /// Make a new copy of its replica.
    Reinit,
    /// This machine can serve it.
    Able,
    /// This machine cannot serve it.
    Unable,
    /// What clients look for behind it works on this machine.
    Ready,
    /// What clients look for behind it does not work on this machine.
    Unready,
    /// Do nothing with it for so long, anywhere.
    Maintain(Micros),
    /// Its maintenance is over.
    Resume,
    /// Stop it wherever it is, and start it nowhere.
    Disable,
    /// It may be started again.
    Enable,
    /// Bring it to this server.
    Move(u8),
    /// The servers whose fences it waits for are switched off, and that is confirmed.
    Confirm,
    /// It is in maintenance, and its guarded service is started here by hand.
    ByHand,
}

/// Which keys a process has while they are rotated, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Keys {
    /// The old one alone.
    Old,
    /// Both; the old one signs.
    BothOldSigns,
    /// Both; the new one signs.
    BothNewSigns,
    /// The new one alone.
    New,
}

/// What a flood is made of.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Rubbish {
    /// Random bytes.
    Bytes,
    /// A right header, then random bytes.
    Forged,
    /// A rightly tagged frame of the same cluster with another key.
    WrongKey,
    /// A frame with the right key of another cluster.
    OtherCluster,
}
