//! `start`, `stop`, `demote` and `monitor`. A server always starts as a standby.

use std::fs::{self, File};
use std::io::{Read, Seek, SeekFrom};
use std::os::unix::fs::OpenOptionsExt;
use std::time::{Duration, Instant, SystemTime};

use lifesign_os::sys;

use super::data::{self, Control, DISABLED};
use super::error::{At, Error, Result, complaint};
use super::instance::Instance;
use super::overlay::{self, Mode, PROMOTED};
use super::processes::{self, Postmaster};
use super::session::Session;
use super::warning::Warning;
use super::{
    Reply, Request, files, health, history, in_seconds, ocf, poll, readback, senders, slots,
    sockets, validation,
};

/// A file of ours: a replica without data counts as running.
const STARTED: &str = "started";
/// A file of ours with the nodes for which this run of the server is known to wait.
pub(super) const WAITING: &str = "waiting";

pub(super) fn start(instance: &Instance, request: &Request) -> Result<()> {
    data::check_usable(instance)?;
    fs::create_dir_all(&instance.own).at(&instance.own)?;
    demote(instance, request)?;
    // A recovery goes on for as long as it takes. `score` fails meanwhile.
    if !data::is_vacant(instance) {
        await_ready(instance, request.deadline(25))?;
    }
    Ok(())
}

pub(super) fn stop(instance: &Instance, request: &Request) -> Result<()> {
    processes::end(instance, [50, 60, 95].map(|percent| request.deadline(percent)))?;
    if request.is_disabled() && instance.own.exists() {
        files::write(&instance.own.join(DISABLED), "")?;
    }
    files::remove(&instance.own.join(STARTED))
}

pub(super) fn demote(instance: &Instance, request: &Request) -> Result<()> {
    processes::end(instance, [45, 55, 95].map(|percent| request.deadline(percent)))?;
    data::check_usable(instance)?;
    if request.is_disabled() && instance.own.join(PROMOTED).exists() {
        // Tools such as pg_upgrade refuse data that a standby has shut down.
        files::remove(&instance.data.join("standby.signal"))?;
        let _a_full_disk_stops_too = data::note_left(instance);
        return files::remove(&instance.own.join(STARTED));
    }
    data::check_left(instance)?;
    files::write(&instance.own.join(STARTED), "")?;
    if data::is_vacant(instance) {
        return Ok(());
    }
    if instance.data.join("backup_label").exists() {
        data::renew_identity(instance)?;
    }
    launch(instance, Mode::Closed)
}

/// Ends a standby, with time for a clean shutdown.
pub(super) fn shut_down(instance: &Instance) -> Result<()> {
    processes::end(instance, [120, 125, 135].map(in_seconds))
}

/// Starts the server, and waits only until it can be found.
pub(super) fn launch(instance: &Instance, mode: Mode<'_>) -> Result<()> {
    sockets::check_port(instance)?;
    processes::remove_stale_locks(instance)?;
    history::remove_last_placeholders(instance)?;
    keep_standby(instance)?;
    if instance.own.join(PROMOTED).exists() {
        files::rename(&instance.own.join(PROMOTED), &instance.own.join(slots::OF_PRIMARY))?;
    }
    files::remove(&instance.own.join(WAITING))?;
    files::remove(&instance.own.join(senders::DETOURS))?;
    overlay::write(instance, mode)?;
    spawn(instance, &overlay::raised_capacities(instance)?)
}

/// Restarts a primary that has no clients yet, without the capacities that it needed as a standby.
pub(super) fn restart_as_primary(instance: &Instance, patience: Duration) -> Result<()> {
    shut_down(instance)?;
    files::remove(&instance.data.join("standby.signal"))?;
    let started =
        spawn(instance, &[]).and_then(|()| await_ready(instance, Instant::now() + patience));
    keep_standby(instance)?;
    if started? { Ok(()) } else { Err(Error::Recovering) }
}

fn spawn(instance: &Instance, capacities: &[String]) -> Result<()> {
    let log = open_log(instance)?;
    let mut command = instance.tool("postgres");
    // The WAL receiver would prefer a password for `psql` to its own.
    command.env_remove("PGPASSWORD").env_remove("LC_ALL").envs(instance.variables());
    command.arg("-D").arg(instance.config_file.with_file_name(""));
    command.args(overlay::arguments(instance)).args(capacities);
    // After a demotion the file may name other data than the one that was made a standby.
    command.arg(format!("--data_directory={}", instance.data.display()));
    sys::start_in_session(&mut command);
    command.stdout(log.try_clone().at(&instance.log)?).stderr(log);
    let mut child = command.spawn().at(command.get_program())?;
    let is_there = poll(in_seconds(60), || match child.try_wait() {
        Ok(None) => Ok(Postmaster::find(instance).is_some()),
        _ => Err(Error::Ended { said: last_complaint(instance) }),
    })?;
    if is_there { Ok(()) } else { Err(Error::Silent) }
}

/// Makes the next start that of a standby, whoever does it. A running server does not notice.
pub(super) fn keep_standby(instance: &Instance) -> Result<()> {
    files::write(&instance.data.join("standby.signal"), "").map(drop)
}

/// Returns whether the server takes queries by the deadline.
pub(super) fn await_ready(instance: &Instance, deadline: Instant) -> Result<bool> {
    let ended = || Error::Ended { said: last_complaint(instance) };
    poll(deadline, || Ok(Postmaster::find(instance).ok_or_else(ended)?.is_ready))
}

fn open_log(instance: &Instance) -> Result<File> {
    let open = |path| File::options().read(true).append(true).create(true).mode(0o640).open(path);
    let own = instance.own.join("log");
    open(&instance.log).or_else(|_| open(&own)).at(&instance.log)
}

pub(super) fn last_complaint(instance: &Instance) -> String {
    let mut tail = Vec::new();
    if let Ok(mut log) = open_log(instance) {
        let _shorter = log.seek(SeekFrom::End(-2048));
        let _nothing = log.read_to_end(&mut tail);
    }
    complaint(&String::from_utf8_lossy(&tail))
}

/// Whether other sessions have all connections that ordinary users may have.
const IS_FULL: &str = "(SELECT count(*) FROM pg_stat_activity \
    WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()) \
    >= current_setting('max_connections')::int \
    - (SELECT sum(setting::int) FROM pg_settings WHERE name LIKE '%reserved_connections')";

pub(super) fn monitor(instance: &Instance, request: &Request) -> Result<Reply> {
    let was_promoted = instance.own.join(PROMOTED).exists();
    let failed = |error: Error, may_be_primary| match may_be_primary {
        true => Ok(Reply { code: ocf::FAILED_PROMOTED, text: error.to_string() }),
        false => Err(error),
    };
    let postmaster = Postmaster::find(instance);
    let is_ours = postmaster.as_ref().is_some_and(|it| it.is_managed(instance));
    // What runs on the data of a disabled group is the operator's.
    if request.is_disabled() && !is_ours && !instance.own.join(STARTED).exists() {
        return Ok(Reply::code(ocf::NOT_RUNNING));
    }
    let Some(postmaster) = postmaster else {
        if !processes::all(instance)?.is_empty() {
            return failed(Error::Silent, true);
        }
        let waits = data::is_vacant(instance) && instance.own.join(STARTED).exists();
        return Ok(Reply::code(if waits { ocf::SUCCESS } else { ocf::NOT_RUNNING }));
    };
    if !is_ours {
        return failed(Error::Foreign, !Control::read(instance).is_ok_and(|it| it.is_standby()));
    }
    if postmaster.is_stopping || was_promoted && !postmaster.is_ready {
        return failed(Error::Silent, was_promoted);
    }
    if let Err(error) = readback::check_arguments(instance, &postmaster) {
        return failed(error, was_promoted);
    }
    if !postmaster.is_ready {
        return Ok(Reply::DONE);
    }
    let (is_primary, warning) = match examine(instance, request, &postmaster) {
        Ok(answer) => answer,
        Err(error) => return failed(error, was_promoted),
    };
    let reply = |well, degraded| match warning {
        Some(warning) => Ok(Reply { code: degraded, text: warning.to_string() }),
        None => Ok(Reply::code(well)),
    };
    match (is_primary, was_promoted) {
        (true, _) => reply(ocf::PROMOTED, ocf::DEGRADED_PROMOTED),
        // A promotion cannot be called off.
        (false, true) => failed(Error::Recovering, true),
        (false, false) => reply(ocf::SUCCESS, ocf::DEGRADED),
    }
}

/// Returns whether a server that takes queries is the primary, and what is wrong with it.
fn examine(
    instance: &Instance,
    request: &Request,
    postmaster: &Postmaster,
) -> Result<(bool, Option<Error>)> {
    let (mut session, began) = (Session::reading(instance)?, SystemTime::now());
    session.deadline = Some(request.deadline(80));
    // A refusal is an answer too, and no dump locks this database.
    let target = ["-h", &postmaster.host, "-p", &postmaster.port, "-d", "template0"];
    let is_alive = || instance.run("pg_isready", &target);
    let role = session.is("NOT pg_is_in_recovery()");
    let is_primary =
        match role.and_then(|it| readback::check_settings(instance, &mut session).map(|()| it)) {
            Ok(is_primary) => is_primary,
            // Refused clients, a lock and a slow disk are no reason for a failover.
            Err(error @ Error::Tool { .. }) if is_alive().is_ok() => {
                return Ok((Control::read(instance)?.is_primary(), Some(error)));
            }
            Err(Error::Silent)
                if (processes::has_waiting_login(instance)
                    || health::has_written(instance, began + Duration::from_secs(1)))
                    && is_alive().is_ok() =>
            {
                return Ok((
                    Control::read(instance)?.is_primary(),
                    Some(Error::Warning(Warning::Slow)),
                ));
            }
            Err(error) => return Err(error),
        };
    let mut warning = || {
        let grave = sockets::check_port(instance).err().or(readback::warning(&mut session)?);
        let grave = grave.or(session.is(IS_FULL)?.then_some(Error::NoConnections));
        let other = health::warning(instance, request, (postmaster, &mut session), is_primary);
        let other = other.map_or_else(Some, |it| it.map(Error::Warning));
        Ok(grave.or_else(|| validation::slip(instance, &mut session)).or(other))
    };
    Ok((is_primary, warning().unwrap_or_else(Some)))
}
