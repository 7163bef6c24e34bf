//! Connecting a replica to the primary, and waiting for its resync.

use std::thread;
use std::time::{Duration, Instant};

use super::{Disk, Error, Link, Note, POLL, Request, Resource, Status, backing, options};

/// Three times DRBD's default of `connect-int`.
const PATIENCE: Duration = Duration::from_secs(30);

pub(super) fn follow(
    resource: &Resource<'_>,
    status: &Status,
    request: &Request,
) -> Result<(), Error> {
    options::check_to_run(resource.name, request)?;
    resource.pair()?;
    if !status.is_connected() {
        resource.disconnect()?;
        let discard = must_discard(resource, request)?.then_some("--discard-my-data");
        resource.forget(Note::Id)?;
        resource.admin(&[&["connect"], discard.as_slice()].concat())?;
    }
    await_resync(resource, request).inspect_err(|_| _ = resource.disconnect())
}

/// Returns whether this side loses a split brain, once its data is safe.
fn must_discard(resource: &Resource<'_>, request: &Request) -> Result<bool, Error> {
    let (status, generation) = (resource.status()?, resource.generation()?);
    let origin = backing::origin(resource)?;
    if status.disk == Disk::Inconsistent {
        let is_foreign = resource.is_new()? && !origin.is_empty();
        return if is_foreign { Err(Error::Unrelated) } else { Ok(false) };
    }
    if generation.was_never_copied() {
        return Err(Error::Unrelated);
    }
    // Of a disk that was never part of this group, DRBD overwrites only an ancestor.
    if !generation.was_alone() || resource.recall(Note::Origin)? != Some(origin) {
        return Ok(false);
    }
    if status.out_of_sync_kib > 0 {
        backing::set_aside(resource, &generation, request)?;
    }
    Ok(true)
}

fn await_resync(resource: &Resource<'_>, request: &Request) -> Result<(), Error> {
    let (mut seen, mut most) = (Instant::now(), 1);
    loop {
        let status = resource.status()?;
        match status.link {
            _ if status.disk == Disk::Missing => return Err(Error::Diskless),
            _ if status.is_in_sync() && status.is_peer_primary => {
                return resource.keep(Note::Origin, &backing::origin(resource)?);
            }
            Link::StandAlone => return Err(Error::Refused),
            Link::Resyncing => {
                (seen, most) = (Instant::now(), status.out_of_sync_kib.max(most));
                let percent = (most - status.out_of_sync_kib) * 100 / most;
                request.progress(&format!("copying, {percent} %"));
            }
            _ if seen.elapsed() > PATIENCE => return Err(Error::Unreachable),
            Link::Connecting | Link::Established => {}
        }
        thread::sleep(POLL);
    }
}
