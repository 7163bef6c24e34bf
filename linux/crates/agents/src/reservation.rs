//! `lifesign:reservation`: one writer on a shared disk, by SCSI-3 persistent reservations.
//!
//! - **R1** A server registers only while nothing has the disk mounted there, so that no mount from
//!   an earlier turn can write again.
//! - **R2** It removes all other keys, with the commands that they have under way, and reads back
//!   that it is alone. Only then do the next services start.
//! - **R3** The reservation is never released. A disk without one takes the writes of anybody,
//!   also those of a server that was paused through a takeover.
//! - **R4** A disk with a key of anybody else than this group is not touched.

mod disk;
mod error;
mod key;
mod sysfs;

use core::fmt;
use std::path::Path;

use lifesign_core::group::Token;

use self::disk::{Disk, Keys, ScsiDisk};
pub(crate) use self::error::Error;
use self::key::Key;
pub(crate) use self::key::Owner;
use self::sysfs::BlockDevice;
use crate::{Reply, Request, unknown, validation};
use lifesign_host::config::model::built_in::{CLUSTER, DISK, Operation};
use lifesign_os::sys::scsi::Change;

/// Runs one command.
pub(crate) fn answer(
    operation: Operation,
    request: &Request,
) -> Result<Reply, Box<dyn core::error::Error>> {
    let told = |name| request.parameter(name).unwrap_or_default();
    let disk = (Path::new(told(DISK)), Owner::new(told(CLUSTER), &request.group()?));
    let is_known = match run(operation, disk, (&request.node, request.token().unwrap_or_default()))
    {
        Err(Error::System(error))
            if operation == Operation::Validate && validation::needs_root(&error) =>
        {
            return Ok(Reply::unverified(validation::NEEDS_ROOT));
        }
        outcome => outcome?,
    };
    if is_known { Ok(Reply::DONE) } else { Err(unknown(operation).into()) }
}

/// Does that for the holder `node` with this `token`. Returns whether there is such an operation.
fn run(
    operation: Operation,
    (path, owner): (&Path, Owner),
    (node, token): (&str, Token),
) -> Result<bool, Error> {
    let own = Key::new(owner, node, token);
    let done = match operation {
        Operation::Start => take(&mut ScsiDisk::open_unused(path)?, own),
        Operation::Stop => Ok(()),
        // A sweep has no token, and need not wait for a disk to learn that it holds none.
        Operation::Monitor if token == Token(0) => Err(Error::Lost),
        Operation::Monitor => {
            let keys = ScsiDisk::open(path)?.keys()?;
            if keys.holder == Some(own) { Ok(()) } else { Err(Error::Lost) }
        }
        Operation::Check => ours(&mut ScsiDisk::open(path)?, owner).map(drop),
        Operation::Validate => validate(path, owner, token == Token(0)),
        _ => return Ok(false),
    };
    done.map(|()| true)
}

/// Fails if a start would. It never claims the disk: a start or a mount at that moment would fail.
fn validate(path: &Path, owner: Owner, is_standby: bool) -> Result<(), Error> {
    if let Some(device) = BlockDevice::find(path) {
        if let Some(name) = device.dead_path() {
            return Err(Error::DeadPath(name));
        } else if is_standby && device.is_in_use() {
            return Err(Error::InUse);
        }
    }
    ours(&mut ScsiDisk::open(path)?, owner).map(drop)
}

/// Returns the keys of a disk, unless one is foreign.
fn ours(disk: &mut impl Disk, owner: Owner) -> Result<Keys, Error> {
    let keys = disk.keys()?;
    let foreign = keys.registered.iter().copied().find(|key| key.owner() != owner);
    foreign.map_or(Ok(keys), |key| Err(Error::Foreign(key)))
}

fn take(disk: &mut impl Disk, own: Key) -> Result<(), Error> {
    ours(disk, own.owner())?;
    displace(disk, own).inspect_err(|_| {
        // The key could write beside the winner's. But the holder's takes the reservation along.
        if disk.keys().is_ok_and(|keys| keys.holder != Some(own)) {
            let _left_to_the_next_winner = disk.change(Change::Register(0));
        }
    })
}

fn displace(disk: &mut impl Disk, own: Key) -> Result<(), Error> {
    // This replaces the key of an earlier turn, so the others are read afterwards.
    disk.change(Change::Register(own.into()))?;
    let before = ours(disk, own.owner())?;
    for other in before.registered.iter().filter(|key| **key != own) {
        disk.change(Change::Preempt { own: own.into(), other: (*other).into() })?;
    }
    if before.holder.is_none() {
        try_preemption(disk, own)?;
        disk.change(Change::Reserve(own.into()))?;
    }
    let after = disk.keys()?;
    let is_alone = after.holder == Some(own) && after.registered.iter().all(|key| *key == own);
    if is_alone { Ok(()) } else { Err(Error::Conflict) }
}

/// Finds out now whether a failover could preempt. A disk that can objects only to the key.
fn try_preemption(disk: &mut impl Disk, own: Key) -> Result<(), Error> {
    let other = own.owner().unused_key().into();
    match disk.change(Change::Preempt { own: own.into(), other }) {
        Ok(()) | Err(Error::Conflict) => Ok(()),
        Err(Error::Rejected) => Err(Error::NoPreemption),
        Err(error) => Err(error),
    }
}

/// What `lifesign fence test` has found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Proof {
    /// The disk has taken a key, and can preempt.
    Unreserved,
    /// This server is registered, and can preempt.
    Writable,
    /// The disk refuses the writes of this server, for that of this name if it is known.
    Fenced(Option<String>),
}

impl fmt::Display for Proof {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unreserved => out.write_str("it can fence, and is not reserved yet"),
            Self::Writable => out.write_str("it can fence, and is reserved by this node"),
            Self::Fenced(holder) => {
                let holder = holder.as_deref().unwrap_or("another node");
                write!(out, "it is reserved by {holder}, and refuses writes from here")
            }
        }
    }
}

/// Tries a disk on the server `me` without disturbing its holder, which is one of `nodes`.
pub(crate) fn prove(
    (path, owner): (&Path, Owner),
    me: Option<&str>,
    nodes: &[String],
) -> Result<Proof, Error> {
    let disk = &mut ScsiDisk::open(path)?;
    let keys = ours(disk, owner)?;
    let Some(holder) = keys.holder else {
        // Without a reservation, a key gives no right that everybody does not have.
        let own = owner.trial_key();
        let tried = disk.change(Change::Register(own.into()));
        let tried = tried.and_then(|()| try_preemption(disk, own));
        let unregistered = disk.change(Change::Register(0));
        return tried.and(unregistered).map(|()| Proof::Unreserved);
    };
    if disk.is_closed()? {
        return Ok(Proof::Fenced(nodes.iter().find(|node| holder.is_of(node)).cloned()));
    } else if me.is_some_and(|me| !holder.is_of(me)) {
        return Err(Error::Unfenced);
    }
    try_preemption(disk, holder).map(|()| Proof::Writable)
}

#[cfg(test)]
mod tests;
