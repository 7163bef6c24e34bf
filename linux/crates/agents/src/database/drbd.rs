//! `lifesign:drbd`: a block device that DRBD 8.4 replicates with protocol C.
//!
//! With `fencing resource-and-stonith`, DRBD suspends I/O when it loses its peer. There is no
//! fence-peer handler, so only the peer's return or a `wait_for` without it ends that.
//!
//! DRBD goes on by itself in two cases: after `drbdadm disconnect` the peer's disk is Outdated, and
//! after an I/O error it is Diskless. Both give that copy another ID. But DRBD acknowledges a write
//! that one disk has refused before any program learns of it, and power may fail in between. So a
//! disk that was paired when its machine went down is promoted only after a comparison.

mod backing;
mod error;
mod follow;
mod options;
mod resource;
mod status;
mod users;
mod waiters;

use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use lifesign_host::process::agent::database_protocol::NEEDS_COMPARISON;
use nix::unistd::geteuid;

use self::error::Error;
use self::resource::{Note, Resource};
use self::status::{Disk, Link, Status};
use super::{Operation, Reply, Request, ocf};
use crate::validation;

const POLL: Duration = Duration::from_millis(200);

pub(crate) fn run(operation: Operation, request: &Request) -> Result<Reply, Error> {
    let name = request.parameter("resource").unwrap_or_default();
    match operation {
        Operation::Check => return Ok(Reply::text(options::advice(name, request).join("\n"))),
        Operation::Validate => return validate(name, request),
        _ if Path::new(status::FILE).exists() => {}
        Operation::Start => drop(resource::run("modprobe", &["drbd"])?),
        Operation::Stop | Operation::Demote => return Ok(Reply::DONE),
        _ => return Ok(Reply::code(ocf::NOT_RUNNING)),
    }
    status::check_module()?;
    let resource = &Resource::find(name)?;
    match (operation, resource.status_if_up()?) {
        (Operation::Start, None) => {
            options::check_to_run(name, request)?;
            resource.attach()?;
        }
        (Operation::Start | Operation::Check | Operation::Validate, _)
        | (Operation::Stop | Operation::Demote, None) => {}
        (Operation::Checkpoint | Operation::Discard | Operation::Spare | Operation::AddPath, _) => {
            return Ok(Reply::code(ocf::UNIMPLEMENTED));
        }
        (_, None) => return Ok(Reply::code(ocf::NOT_RUNNING)),
        (Operation::Monitor, Some(status)) => return monitor(resource, &status, request),
        (Operation::Score, Some(status)) => {
            return Ok(Reply::text(score(resource, &status)?.to_string()));
        }
        (Operation::Copy, Some(status)) => {
            let (id, origin) = (copy_id(resource, &status)?, backing::origin(resource)?);
            let doubt = if resource.went_down_paired()? { NEEDS_COMPARISON } else { "" };
            return Ok(Reply::text(format!("{id} {origin}{doubt}").trim_end().to_owned()));
        }
        (Operation::CaughtUp, Some(status)) => return caught_up(&status),
        (Operation::WaitFor, Some(status)) => wait_for(resource, &status, request)?,
        (Operation::Promote, Some(status)) => promote(resource, &status, request)?,
        (Operation::Follow, Some(status)) => follow::follow(resource, &status, request)?,
        (Operation::Demote, Some(status)) => demote(resource, &status, request)?,
        (Operation::Stop, Some(status)) => {
            demote(resource, &status, request)?;
            resource.admin(&["down"])?;
        }
    }
    Ok(Reply::DONE)
}

fn validate(name: &str, request: &Request) -> Result<Reply, Error> {
    match check_startable(name, request) {
        // Others may neither find the tools nor read the configuration.
        Err(Error::NoTool(..) | Error::Tool { .. }) if !geteuid().is_root() => {
            Ok(Reply::unverified(validation::NEEDS_ROOT))
        }
        Err(error @ (Error::Tool { .. } | Error::File(..))) => {
            Ok(Reply::invalid(error, "check DRBD's configuration, its disk and its module"))
        }
        checked => checked.map(|()| Reply::DONE),
    }
}

/// Fails unless the tools, the resource, its disk and the module are there.
fn check_startable(name: &str, request: &Request) -> Result<(), Error> {
    options::check_file(name, request)?;
    let resource = Resource::find(name)?;
    for (tool, argument) in [("drbdsetup", "help"), ("blkid", "--version")] {
        if let Err(error @ Error::NoTool(..)) = resource::run(tool, &[argument]) {
            return Err(error);
        }
    }
    let disk = resource.admin(&["sh-ll-dev"])?;
    Path::new(&disk).metadata().map_err(Error::file(Path::new(&disk)))?;
    if Path::new(status::FILE).exists() {
        resource.status_if_up().map(drop)
    } else {
        resource::run("modprobe", &["--dry-run", "drbd"]).map(drop)
    }
}

fn monitor(resource: &Resource<'_>, status: &Status, request: &Request) -> Result<Reply, Error> {
    notice_failed_disk(resource, status)?;
    match (status.disk, status.is_primary) {
        (Disk::Missing, true) => {
            Ok(Reply { code: ocf::FAILED_PROMOTED, text: Error::Diskless.to_string() })
        }
        (Disk::Missing, false) => Err(Error::Diskless),
        (_, true) => Ok(Reply::code(ocf::PROMOTED)),
        // The primary takes one peer, which may be another machine with this one's address.
        (_, false)
            if status.link == Link::Connecting && request.is_held() && !request.is_holder() =>
        {
            Ok(Reply { code: ocf::DEGRADED, text: Error::Unreachable.to_string() })
        }
        (_, false) => Ok(Reply::DONE),
    }
}

/// A disk that has failed misses writes, and its metadata does not say so when it is back.
fn notice_failed_disk(resource: &Resource<'_>, status: &Status) -> Result<(), Error> {
    // Only a demotion detaches one, and disconnects first.
    if status.disk == Disk::Missing && status.link != Link::StandAlone {
        resource.forget(Note::Id)?;
    }
    Ok(())
}

/// DRBD has no position. This is a rank, which is the same on both sides of a sound pair.
fn score(resource: &Resource<'_>, status: &Status) -> Result<u8, Error> {
    Ok(match status.disk {
        Disk::Missing => return Err(Error::Diskless),
        Disk::Inconsistent => u8::from(!backing::origin(resource)?.is_empty()),
        Disk::Outdated => 2,
        Disk::Sound if status.out_of_sync_kib > 0 && resource.generation()?.was_alone() => 4,
        Disk::Sound => 3,
    })
}

fn copy_id(resource: &Resource<'_>, status: &Status) -> Result<String, Error> {
    let ending = match status.disk {
        Disk::Missing => return Err(Error::Diskless),
        Disk::Inconsistent if resource.is_new()? => "-new",
        Disk::Inconsistent => return Err(Error::Inconsistent),
        Disk::Outdated => "-outdated",
        Disk::Sound => "",
    };
    Ok(resource.id()? + ending)
}

fn promote(resource: &Resource<'_>, status: &Status, request: &Request) -> Result<(), Error> {
    if status.is_primary {
        return Ok(());
    }
    options::check_to_run(resource.name, request)?;
    resource.disconnect()?;
    let status = resource.status()?;
    resource.keep(Note::Id, &copy_id(resource, &status)?)?;
    resource.keep(Note::Origin, &backing::origin(resource)?)?;
    if status.disk != Disk::Sound {
        return resource.admin(&["primary", "--force"]).map(drop);
    }
    // lifesign knows that the peer has nothing newer. With `--force`, a disk that was alone before
    // would forget which generation the peer has, and later see a split brain.
    resource.set_fencing("dont-care")?;
    let promoted = resource.admin(&["primary"]);
    let restored = resource.set_fencing(options::FENCING);
    promoted.and(restored)
}

fn wait_for(resource: &Resource<'_>, status: &Status, request: &Request) -> Result<(), Error> {
    if !request.replicas()?.is_empty() {
        match options::check_kernel(resource.name) {
            // A promotion was interrupted.
            Err(Error::NoFencing) => resource.set_fencing(options::FENCING)?,
            checked => checked?,
        }
        return resource.pair();
    }
    notice_failed_disk(resource, status)?;
    // A peer that is dropped may still count as connected. One that is on its way back stays.
    if resource.recall(Note::Paired)?.is_some() || status.is_frozen() {
        resource.disconnect()?;
        resource.unpair()?;
        if resource.status()?.is_frozen() {
            resource.admin(&["resume-io"])?;
        }
    }
    // The writers are released even if the replication network is down: `follow` reports that.
    if status.is_primary && resource.status()?.link == Link::StandAlone {
        let _tried_again = resource.admin(&["connect"]);
    }
    Ok(())
}

fn caught_up(status: &Status) -> Result<Reply, Error> {
    let absent = |text: &str| Ok(Reply { code: ocf::NOT_RUNNING, text: text.to_owned() });
    match status.link {
        Link::StandAlone | Link::Connecting => absent("it is not connected"),
        _ if status.peer_disk == Disk::Missing => absent("it has no disk"),
        _ if status.is_in_sync() => Ok(Reply::DONE),
        _ => Err(Error::Behind(status.out_of_sync_kib)),
    }
}

fn demote(resource: &Resource<'_>, status: &Status, request: &Request) -> Result<(), Error> {
    notice_failed_disk(resource, status)?;
    // udev opens the device for a moment after each change.
    while let Err(error) = resource.admin(&["secondary"]) {
        if resource.status()?.is_frozen() {
            fail_frozen_writes(resource)?;
        } else if Instant::now() >= request.deadline(70) {
            return Err(error);
        }
        thread::sleep(POLL);
    }
    resource.disconnect()?;
    let _compared_later = resource.unpair();
    if resource.status_if_up()?.is_none_or(|status| status.is_frozen()) {
        resource.admin(&["down"])?;
    }
    Ok(())
}

/// Nothing can be unmounted while I/O is suspended, and none of it may be acknowledged.
///
/// Writes that are on the local disk already end with success, so nobody may be left to see that.
/// All others fail, once the device has neither a disk nor a peer.
fn fail_frozen_writes(resource: &Resource<'_>) -> Result<(), Error> {
    resource.disconnect()?;
    users::kill(resource.minor);
    let status = resource.status()?;
    if status.requests > 0 {
        let find = || waiters::find(Path::new("/"), resource.minor);
        let mut waiters = find()?;
        if users::kill_behind_overlays(&waiters) {
            waiters = find()?;
        }
        if let Some(waiter) = waiters.pop_first() {
            return Err(Error::Suspended(resource.minor, waiter));
        }
    }
    if status.disk != Disk::Missing {
        resource.admin(&["detach", "--force"])?;
    }
    if !resource.status()?.fails_new_io() {
        return Err(Error::Attached(resource.minor));
    }
    resource.admin(&["resume-io"]).map(drop)
}
