//! `lifesign:reservation`: one writer on a shared disk. [`lifesign_node::reservation`] has the
//! rules, and decides on the commands.

mod disk;
mod error;
mod key;
mod notes;
mod scsi;
mod suspension;
mod sysfs;

use core::fmt;
use core::pin::pin;
use core::task::{Context, Poll, Waker};
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use lifesign_core::group::Token;
use lifesign_host::config::model::built_in::{CLUSTER, DISK, Operation};
use lifesign_node::reservation::{self, Change, Disk, Fault, Key, PathId};

use self::disk::ScsiDisk;
pub(crate) use self::error::Error;
pub(crate) use self::key::Owner;
use self::notes::Notes;
use self::sysfs::BlockDevice;
use crate::{Reply, Request, ocf, unknown, validation};

/// The parameter of `add-path` for the worldwide identifier by which multipathd knows the disk.
const WWID: &str = "wwid";
/// How often a monitor looks for a path while there is none.
const RETRY: Duration = Duration::from_millis(200);

/// Runs one command.
pub(crate) fn answer(
    operation: Operation,
    request: &Request,
) -> Result<Reply, Box<dyn core::error::Error>> {
    let told = |name| request.parameter(name).unwrap_or_default();
    if operation == Operation::AddPath {
        return Ok(add_path(Path::new(told(DISK)), told(WWID)).map(|()| Reply::DONE)?);
    }
    let disk = (Path::new(told(DISK)), Owner::new(told(CLUSTER), &request.group()?));
    match run(operation, disk, (&request.node, request.token().unwrap_or_default())) {
        Err(Error::System(error))
            if operation == Operation::Validate && validation::needs_root(&error) =>
        {
            Ok(Reply::unverified(validation::NEEDS_ROOT))
        }
        outcome => Ok(outcome?.ok_or_else(|| unknown(operation))?),
    }
}

/// Does that for the holder `node` with this `token`, if there is such an operation.
fn run(
    operation: Operation,
    (path, owner): (&Path, Owner),
    (node, token): (&str, Token),
) -> Result<Option<Reply>, Error> {
    let own = owner.key(node, token);
    match operation {
        Operation::Start => complete(reservation::take(&mut ScsiDisk::open_unused(path)?, own))?,
        Operation::Stop => BlockDevice::find(path).iter().for_each(|it| Notes::of(it).clear(it)),
        // A sweep has no token, and need not wait for a disk to learn that it holds none.
        Operation::Monitor if token == Token(0) => return Err(Fault::Lost.into()),
        Operation::Monitor => monitor(path, own)?,
        Operation::Check => return check(path, own).map(Some),
        Operation::Validate => return validate(path, own, token == Token(0)).map(Some),
        _ => return Ok(None),
    }
    Ok(Some(Reply::DONE))
}

/// The commands of a real disk block, so one poll takes a sequence to its end.
fn complete<T>(sequence: impl Future<Output = Result<T, Fault>>) -> Result<T, Error> {
    match pin!(sequence).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(outcome) => Ok(outcome?),
        Poll::Pending => unreachable!("no command of a real disk yields"),
    }
}

/// A multipath device queues its writes while all paths are down, so the monitor waits too.
fn monitor(path: &Path, own: Key) -> Result<(), Error> {
    let until = Instant::now() + scsi::TIMEOUT;
    loop {
        let disk = &mut ScsiDisk::open(path)?;
        match complete(reservation::keep(disk, own)) {
            Err(Error::Disk(fault))
                if fault.is_of_path() && disk.is_multipath && Instant::now() < until =>
            {
                thread::sleep(RETRY);
            }
            outcome => return outcome,
        }
    }
}

/// Registers a new path for udev, which tells multipathd of it only afterwards.
fn add_path(path: &Path, wwid: &str) -> Result<(), Error> {
    // `udevadm trigger` repeats the event for paths that carry I/O.
    let is_new = BlockDevice::find(path).is_some_and(|it| !it.is_in_use());
    let Some(own) = Notes::of_wwid(wwid).key().filter(|_| is_new) else { return Ok(()) };
    complete(reservation::join(&mut ScsiDisk::open(path)?, PathId(0), own))
}

fn check(path: &Path, own: Key) -> Result<Reply, Error> {
    let disk = &mut ScsiDisk::open(path)?;
    let paths = complete(reservation::inspect(disk, Some(own)))?;
    let degraded = |it: Error| Reply { code: ocf::DEGRADED, text: it.to_string() };
    Ok(disk.lack_of_paths(&paths).map_or(Reply::DONE, degraded))
}

/// Fails if a start would. It never claims the disk: a start or a mount at that moment would fail.
fn validate(path: &Path, own: Key, is_standby: bool) -> Result<Reply, Error> {
    if is_standby && BlockDevice::find(path).is_some_and(|it| it.is_in_use()) {
        return Err(Error::InUse);
    }
    let disk = &mut ScsiDisk::open(path)?;
    let paths = complete(reservation::inspect(disk, Some(own)))?;
    let has_one = disk.is_multipath && paths.up.len() + paths.down.len() == 1;
    Ok(if has_one { Reply::unverified(Error::OnePath) } else { Reply::DONE })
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
    let (disk, own) = (&mut ScsiDisk::open(path)?, owner.trial_key());
    let paths = complete(reservation::inspect(disk, Some(own)))?.up;
    let Some(holder) = complete(disk.holder(paths[0]))? else {
        // Without a reservation, a key gives no right that everybody does not have.
        complete(disk.change(paths[0], Change::Register(own)))?;
        let tried = complete(reservation::try_preemption(disk, paths[0], own));
        let unregistered = complete(disk.change(paths[0], Change::Unregister(own)));
        return tried.and(unregistered).map(|()| Proof::Unreserved);
    };
    // An ALUA port in standby answers about reservations, and takes nothing like a write.
    let mut answers = Vec::from_iter(paths.into_iter().map(|it| (it, disk.is_closed(it))));
    let works = |(_, it): &(PathId, Result<bool, Fault>)| !it.is_err_and(Fault::is_of_path);
    if answers.iter().any(works) {
        answers.retain(works);
    }
    for (path, is_closed) in answers {
        if is_closed? {
            continue;
        } else if me.is_some_and(|me| !key::is_of(holder, me)) {
            return Err(Error::Unfenced);
        }
        return complete(reservation::try_preemption(disk, path, holder)).map(|()| Proof::Writable);
    }
    Ok(Proof::Fenced(nodes.iter().find(|node| key::is_of(holder, node)).cloned()))
}

#[cfg(test)]
mod tests;
