//! `lifesign:postgres`: synchronous streaming replication of PostgreSQL 15 or later.
//!
//! | file | what it is |
//! |---|---|
//! | `config` | reading `postgresql.conf` |
//! | `files` | durable changes of files |
//! | `instance` | where programs, data and our own files are, and who owns them |
//! | `data` | what a data directory says of itself |
//! | `overlay` | the settings that the server gets from us |
//! | `readback` | whether the running server has them |
//! | `volumes` | whether the data is mounted |
//! | `processes` | finding and ending the server's processes |
//! | `server` | `start`, `stop`, `demote` and `monitor` |
//! | `sockets` | whether its port and its socket are its own |
//! | `senders` | which WAL sender is that of a node |
//! | `session` | SQL through `psql` |
//! | `access` | the role and the rules that admit the other servers |
//! | `replay` | the wait for the received WAL before a promotion |
//! | `primary` | `promote`, `wait_for` and `caught_up` |
//! | `source` | the primary, as a standby sees it |
//! | `history` | timelines, and where two of them part |
//! | `follow` | the choice between streaming, a rewind and a new copy |
//! | `replace` | the latter two, and setting data aside |
//! | `own_config` | keeping a configuration that lies in the data directory |
//! | `archive` | keeping the WAL archive whole |
//! | `slots` | replication slots |
//! | `health` | what the monitor warns of |
//! | `warning` | the words for that |
//! | `check` | what `lifesign check` says |
//! | `validation` | `validate-all`, and slips in the settings |

mod access;
mod archive;
mod check;
mod config;
mod data;
mod error;
mod files;
mod follow;
mod health;
mod history;
mod instance;
mod overlay;
mod own_config;
mod primary;
mod processes;
mod readback;
mod replace;
mod replay;
mod senders;
mod server;
mod session;
mod slots;
mod sockets;
mod source;
mod validation;
mod volumes;
mod warning;

use std::thread::sleep;
use std::time::{Duration, Instant};

use lifesign_host::process::agent::database_protocol::write_timeline;
use nix::unistd::geteuid;

use self::data::Control;
use self::error::{Error, Result};
use self::instance::Instance;
use self::session::Session;
use super::{Operation, Reply, Request, ocf};

pub(crate) fn run(operation: Operation, request: &Request) -> Result<Reply> {
    let is_root = geteuid().is_root();
    match answer(operation, request) {
        Err(error) if operation == Operation::Validate => validation::judge(error, is_root),
        outcome => outcome,
    }
}

fn answer(operation: Operation, request: &Request) -> Result<Reply> {
    // Only root can read the keys.
    let passwords = request.passwords("postgres").map_err(Error::from);
    let instance = match Instance::find(request) {
        Ok(instance) => instance,
        Err(error) if processes::is_any_managed()? => return Err(error),
        Err(error) => {
            return match operation {
                Operation::Monitor => Ok(Reply::code(ocf::NOT_RUNNING)),
                Operation::Stop | Operation::Demote => Ok(Reply::DONE),
                _ => Err(error),
            };
        }
    };
    let in_place = volumes::check(&instance, request).and_then(|()| match operation {
        // Each stamp comes after a `copy`.
        Operation::Start | Operation::Copy => volumes::record(&instance, request),
        // For tablespaces that come and go. A full disk is no reason for a failover.
        Operation::Monitor => volumes::record(&instance, request).or(Ok(())),
        _ => Ok(()),
    });
    if in_place.is_ok() && matches!(operation, Operation::Start | Operation::Demote) {
        instance.make_directories();
    }
    instance.become_owner()?;
    if let Err(error) = in_place {
        match operation {
            // So the daemon tries `start` again and again, whose failure is the alert.
            Operation::Monitor if processes::all(&instance)?.is_empty() => {
                return Ok(Reply::code(ocf::NOT_RUNNING));
            }
            Operation::Demote => return server::stop(&instance, request).and(Err(error)),
            // A server that runs has its data.
            Operation::Monitor | Operation::Stop | Operation::WaitFor | Operation::CaughtUp => {}
            _ => return Err(error),
        }
    }
    carry_out(operation, &instance, request, passwords)
}

fn carry_out(
    operation: Operation,
    instance: &Instance,
    request: &Request,
    passwords: Result<Vec<String>>,
) -> Result<Reply> {
    match operation {
        Operation::Start => server::start(instance, request)?,
        Operation::Stop => server::stop(instance, request)?,
        Operation::Demote => server::demote(instance, request)?,
        Operation::Promote => primary::promote(instance, request)?,
        Operation::Follow => follow::follow(instance, request, &passwords?)?,
        Operation::Checkpoint => primary::checkpoint(instance, request)?,
        Operation::Discard => replace::discard(instance)?,
        Operation::Spare | Operation::AddPath => return Ok(Reply::code(ocf::UNIMPLEMENTED)),
        Operation::WaitFor => return primary::wait_for(instance, request, passwords),
        Operation::CaughtUp => return primary::caught_up(instance, request),
        Operation::Monitor => {
            // A standby asks its primary, whose password follows a rotation of the key.
            if let Some(password) = passwords.iter().flatten().next().filter(|_| request.is_held())
            {
                let _next_time = access::save_password(instance, access::PASSWORD, password);
            }
            let _next_time = files::remove(&instance.own.join(access::PASSWORD_FOR_ONE_LOGIN));
            return server::monitor(instance, request);
        }
        Operation::Score => return Ok(Reply::text(score(instance, request)?.to_string())),
        Operation::Copy => return copy(instance, request).map(Reply::text),
        Operation::Validate => return validation::validate(instance, request),
        Operation::Check => return check::check(instance, request).map(Reply::text),
    }
    Ok(Reply::DONE)
}

fn copy(instance: &Instance, request: &Request) -> Result<String> {
    let identity = data::identity(instance)?;
    if !request.wants_timeline() || data::is_vacant(instance) || data::is_pristine(instance)? {
        return Ok(identity);
    }
    Ok(write_timeline(history::written_timeline(&instance.data)?) + &identity)
}

/// Returns the end of the WAL that is on disk. A pristine database beats only none at all.
fn score(instance: &Instance, request: &Request) -> Result<u64> {
    const POSITION: &str = "SELECT CASE WHEN pg_is_in_recovery() \
        THEN greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn()) \
        ELSE pg_current_wal_flush_lsn() END - '0/0'";
    if data::is_vacant(instance) {
        return Ok(0);
    } else if data::is_pristine(instance)? {
        return Ok(1);
    }
    if server::await_ready(instance, request.deadline(60))? {
        return Session::local(instance)?.value(POSITION);
    }
    // A standby that lacks a full list of running transactions takes no queries, however long it
    // waits. It can be promoted all the same.
    let control = Control::read(instance)?;
    if control.is_standby() { control.position() } else { Err(Error::Recovering) }
}

/// Returns whether `is_so` has said yes by the deadline.
fn poll(deadline: Instant, mut is_so: impl FnMut() -> Result<bool>) -> Result<bool> {
    let began = Instant::now();
    while !is_so()? {
        if Instant::now() >= deadline {
            return Ok(false);
        }
        sleep((began.elapsed() / 8).clamp(Duration::from_millis(4), Duration::from_millis(100)));
    }
    Ok(true)
}

/// Does the same for as long as the position that `look` returns changes within each `patience`.
/// It returns none at the goal.
fn poll_while_advancing<P: PartialEq>(
    patience: Duration,
    mut look: impl FnMut() -> Result<Option<P>>,
) -> Result<bool> {
    let mut position = look()?;
    while position.is_some() {
        let before = position.take();
        let is_there = poll(Instant::now() + patience, || {
            position = look()?;
            Ok(position.is_none())
        })?;
        if !is_there && position == before {
            return Ok(false);
        }
    }
    Ok(true)
}

fn in_seconds(seconds: u64) -> Instant {
    Instant::now() + Duration::from_secs(seconds)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wait_outlasts_its_patience_only_while_the_position_changes() {
        for (positions, is_there) in [([1, 2, 3], true), ([1, 2, 2], false)] {
            let mut positions = positions.into_iter();
            let waited = poll_while_advancing(Duration::ZERO, || Ok(positions.next()));
            assert_eq!(waited.unwrap(), is_there);
        }
    }
}
