//! The order of the commands that keep one writer on a shared disk, by SCSI-3 persistent
//! reservations. Only a path with a registered key can write.
//!
//! - **R1** A node calls [`take`] only while nothing has the disk mounted there, so that no mount
//!   from an earlier turn can write again.
//! - **R2** It removes all other keys, with the commands that they have under way, and reads back
//!   that it is alone. Only then do the next services start.
//! - **R3** The reservation is never released. A disk without one takes the writes of anybody,
//!   also those of a node that was paused through a takeover.
//! - **R4** A disk with a key of anybody else than this group is not touched, nor is one whose
//!   paths lead to different disks.
//! - **R5** A path that is registered beside a mount is suspended until the node has read back that
//!   it still has the reservation. A disk takes the key of a node that has just lost it too.
//!
//! The functions are `async`, so that the simulator can stop a node between any two commands.

use alloc::vec::Vec;
use core::fmt;

/// How often the keys are removed that have appeared meanwhile.
const ROUNDS: usize = 3;

/// A key. Its highest 24 bits stand for the group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Key(pub u64);

impl Key {
    /// Returns the key of its group that is never registered.
    #[must_use]
    pub const fn of_group(self) -> Self {
        Self(self.0 >> 40 << 40)
    }
}

impl fmt::Display for Key {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{:#x}", self.0)
    }
}

/// One of a node's paths to a disk, by its index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PathId(pub usize);

/// A change of the reservations, for the path on which it is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// Registers this key, whichever was there.
    Register(Key),
    /// Changes nothing, and conflicts unless the path has this key.
    Confirm(Key),
    /// Removes the path's key if it is this one. The holder's takes the reservation along.
    Unregister(Key),
    /// Reserves the disk under the path's key.
    Reserve(Key),
    /// Under the first key, removes the second from all paths and aborts their commands. A
    /// reservation of the second passes to this path.
    Preempt(Key, Key),
}

/// Why a command, or a sequence of them, has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// The path is down, or all are. The command may have arrived, or may still arrive.
    Down,
    /// The reservations do not allow the command.
    Conflict,
    /// The disk has no reservations.
    Unsupported,
    /// It does not have this change.
    Rejected,
    /// It does not have [`Change::Preempt`].
    NoPreemption,
    /// It has failed the command, with this status and sense key.
    Failed(u8, u8),
    /// Its answer is malformed.
    Garbled,
    /// The kernel has refused, with this error number.
    System(i32),
    /// This key is of another group.
    Foreign(Key),
    /// The paths lead to different disks.
    DifferentDisks,
    /// This node does not have the reservation.
    Lost,
    /// Nothing on this node can suspend a path.
    NoSuspension,
}

impl Fault {
    /// Returns whether another path may still work. One controller of an array can fail alone.
    #[must_use]
    pub const fn is_of_path(self) -> bool {
        matches!(self, Self::Down | Self::Failed(..))
    }
}

/// What a node has noted of a path.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PathState {
    /// It carries I/O whenever it works, and may lack the key.
    #[default]
    Unknown,
    /// It is to carry no I/O.
    Suspended,
    /// It had this key, and has worked ever since.
    Registered(Key),
}

/// A disk, as one node sees it.
#[expect(async_fn_in_trait, reason = "no future leaves its thread")]
pub trait Disk {
    /// Returns for each path which disk answers there.
    async fn identities(&mut self) -> Vec<Result<Vec<u8>, Fault>>;
    /// Returns the keys, each once.
    async fn keys(&mut self, path: PathId) -> Result<Vec<Key>, Fault>;
    /// Returns the key of the reservation.
    async fn holder(&mut self, path: PathId) -> Result<Option<Key>, Fault>;
    /// Makes a change.
    async fn change(&mut self, path: PathId, change: Change) -> Result<(), Fault>;
    /// Returns the note on a path.
    fn state(&self, path: PathId) -> PathState;
    /// Replaces that note, and suspends or resumes the path accordingly.
    async fn set_state(&mut self, path: PathId, state: PathState) -> Result<(), Fault>;
}

/// Which paths answer.
#[derive(Clone, Debug, Default)]
pub struct Paths {
    /// At least one.
    pub up: Vec<PathId>,
    /// The others.
    pub down: Vec<PathId>,
}

/// Tries all paths, and changes nothing. Those that work must show no key of another group than
/// that of `own`, if it is given.
///
/// # Errors
/// No path works, or R4 forbids the disk.
pub async fn inspect(disk: &mut impl Disk, own: Option<Key>) -> Result<Paths, Fault> {
    let identities = disk.identities().await;
    let first = identities.iter().flatten().next();
    if identities.iter().flatten().any(|it| Some(it) != first) {
        return Err(Fault::DifferentDisks);
    }
    let (mut paths, mut last) = (Paths::default(), Fault::Down);
    for (path, identity) in (0..).map(PathId).zip(identities) {
        let tried = match (identity, own) {
            (Ok(_), Some(own)) => other_keys(disk, path, own).await.map(drop),
            (identity, _) => identity.map(drop),
        };
        match tried {
            Ok(()) => paths.up.push(path),
            Err(fault) if fault.is_of_path() => {
                paths.down.push(path);
                last = fault;
            }
            Err(fault) => return Err(fault),
        }
    }
    if paths.up.is_empty() { Err(last) } else { Ok(paths) }
}

/// Makes this node the only writer, under the key of a new turn.
///
/// # Errors
/// It is not known to be that.
pub async fn take(disk: &mut impl Disk, own: Key) -> Result<(), Fault> {
    let Paths { up, mut down } = inspect(disk, Some(own)).await?;
    let (mut is_won, mut last) = (false, Fault::Down);
    for path in up {
        let tried =
            if is_won { join(disk, path, own).await } else { displace(disk, path, own).await };
        match tried {
            Ok(()) => {
                is_won = true;
                let _by_the_monitor = disk.set_state(path, PathState::Registered(own)).await;
            }
            Err(Fault::Down) => down.push(path),
            Err(fault) => {
                let _or_by_the_next_winner = withdraw(disk, path, own).await;
                if !fault.is_of_path() {
                    return Err(fault);
                }
                down.push(path);
                last = fault;
            }
        }
    }
    // Else such a path would return without the key and fail writes, or with a key that came late.
    for path in down.into_iter().filter(|_| is_won) {
        let _by_the_monitor = disk.set_state(path, PathState::Suspended).await;
    }
    if is_won { Ok(()) } else { Err(last) }
}

/// Verifies that this node has the reservation, and registers the paths that lack its key.
///
/// # Errors
/// It is not known to have it, or a path needs a new start.
pub async fn keep(disk: &mut impl Disk, own: Key) -> Result<(), Fault> {
    let Paths { up, mut down } = inspect(disk, None).await?;
    let mut outcome = Err(Fault::Down);
    for path in up {
        match tend(disk, path, own).await {
            Err(fault) if fault.is_of_path() => {
                down.push(path);
                outcome = outcome.or(Err(fault));
            }
            tended => outcome = Ok(tended?),
        }
    }
    for path in down {
        // A suspension is repeated, since a restart of multipathd ends it.
        let state = Some(disk.state(path)).filter(|it| *it == PathState::Suspended);
        let _next_time = disk.set_state(path, state.unwrap_or_default()).await;
    }
    outcome
}

/// Registers a path that carries no I/O, if this node has the reservation.
///
/// # Errors
/// The path must not carry I/O.
pub async fn join(disk: &mut impl Disk, path: PathId, own: Key) -> Result<(), Fault> {
    verify(disk, path, own).await?;
    disk.change(path, Change::Register(own)).await?;
    if withdraw(disk, path, own).await? { Err(Fault::Lost) } else { Ok(()) }
}

/// Finds out now whether a failover could preempt. A disk that can objects only to the key.
///
/// # Errors
/// It is not known to.
pub async fn try_preemption(disk: &mut impl Disk, path: PathId, own: Key) -> Result<(), Fault> {
    preempt(disk, path, own, own.of_group()).await
}

async fn tend(disk: &mut impl Disk, path: PathId, own: Key) -> Result<(), Fault> {
    verify(disk, path, own).await?;
    if disk.state(path) == PathState::Registered(own) {
        return Ok(());
    }
    match disk.change(path, Change::Confirm(own)).await {
        Err(Fault::Conflict) => {
            disk.set_state(path, PathState::Suspended).await?;
            join(disk, path, own).await?;
        }
        // The key may be one that has arrived late.
        Ok(()) => verify(disk, path, own).await?,
        Err(fault) => return Err(fault),
    }
    let _next_time = disk.set_state(path, PathState::Registered(own)).await;
    Ok(())
}

async fn verify(disk: &mut impl Disk, path: PathId, own: Key) -> Result<(), Fault> {
    if disk.holder(path).await? == Some(own) { Ok(()) } else { Err(Fault::Lost) }
}

/// Unregisters a path unless this node has the reservation, and returns whether it lacks that.
async fn withdraw(disk: &mut impl Disk, path: PathId, own: Key) -> Result<bool, Fault> {
    let is_lost = disk.holder(path).await? != Some(own);
    if is_lost {
        let _or_by_the_next_winner = disk.change(path, Change::Unregister(own)).await;
    }
    Ok(is_lost)
}

/// Returns the keys besides `own`, unless one is foreign.
async fn other_keys(disk: &mut impl Disk, path: PathId, own: Key) -> Result<Vec<Key>, Fault> {
    let mut keys = disk.keys(path).await?;
    keys.retain(|key| *key != own);
    let foreign = keys.iter().copied().find(|key| key.of_group() != own.of_group());
    foreign.map_or(Ok(keys), |key| Err(Fault::Foreign(key)))
}

async fn displace(disk: &mut impl Disk, path: PathId, own: Key) -> Result<(), Fault> {
    // This replaces the key of an earlier turn, so the others are read afterwards.
    disk.change(path, Change::Register(own)).await?;
    for _ in 0..ROUNDS {
        for other in other_keys(disk, path, own).await? {
            preempt(disk, path, own, other).await?;
        }
        if disk.holder(path).await?.is_none() {
            try_preemption(disk, path, own).await?;
            disk.change(path, Change::Reserve(own)).await?;
        }
        if disk.keys(path).await? == [own] && disk.holder(path).await? == Some(own) {
            return Ok(());
        }
    }
    Err(Fault::Conflict)
}

/// A conflict may mean that either key is gone, which only a later read tells.
async fn preempt(disk: &mut impl Disk, path: PathId, own: Key, other: Key) -> Result<(), Fault> {
    match disk.change(path, Change::Preempt(own, other)).await {
        Err(Fault::Conflict) => Ok(()),
        Err(Fault::Rejected) => Err(Fault::NoPreemption),
        outcome => outcome,
    }
}
