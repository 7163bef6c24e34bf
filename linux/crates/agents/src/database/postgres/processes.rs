//! Finding and ending the processes of a server.
//!
//! They are known by their working directory. After a power cut `postmaster.pid` may name any
//! process, and backends can outlive their postmaster.

use std::fs;
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Instant;

use lifesign_os::persist::with_ending;
use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, Uid};

use super::error::{At, Error, Result};
use super::instance::Instance;
use super::{files, overlay, poll};
use crate::database::postgres::error::OWN_ENDING;

/// What `postmaster.pid` says.
#[derive(Debug)]
pub(super) struct Postmaster {
    pub(super) pid: Pid,
    pub(super) port: String,
    /// The directory of its socket.
    pub(super) host: String,
    /// Whether it takes queries.
    pub(super) is_ready: bool,
    pub(super) is_stopping: bool,
}

impl Postmaster {
    fn noted(instance: &Instance) -> Option<Self> {
        let text = files::text(&instance.data.join("postmaster.pid")).ok()?;
        let line = |at| text.lines().nth(at).unwrap_or_default().trim();
        Some(Self {
            pid: Pid::from_raw(line(0).parse().ok().filter(|pid| *pid > 0)?),
            port: line(3).to_owned(),
            host: if line(4).is_empty() { "localhost" } else { line(4) }.to_owned(),
            is_ready: line(7) == "ready",
            is_stopping: line(7) == "stopping",
        })
    }

    /// Returns the one that runs.
    pub(super) fn find(instance: &Instance) -> Option<Self> {
        Self::noted(instance).filter(|it| is_postgres(it.pid) && works_in(it.pid, instance))
    }

    /// Returns whether its program has been replaced, as by an update.
    pub(super) fn is_replaced(&self) -> bool {
        fs::read_link(proc(self.pid, "exe"))
            .is_ok_and(|it| files::name(&it).ends_with(" (deleted)"))
    }

    /// Returns whether it was started with our settings.
    pub(super) fn is_managed(&self, instance: &Instance) -> bool {
        title(self.pid).contains(&*overlay::path(instance).to_string_lossy())
    }
}

fn proc(pid: Pid, name: &str) -> PathBuf {
    format!("/proc/{pid}/{name}").into()
}

pub(super) fn title(pid: Pid) -> String {
    files::text(&proc(pid, "cmdline")).unwrap_or_default()
}

fn is_postgres(pid: Pid) -> bool {
    files::text(&proc(pid, "comm")).is_ok_and(|it| matches!(it.trim(), "postgres" | "postmaster"))
}

fn works_in(pid: Pid, Instance { data, own, .. }: &Instance) -> bool {
    let file = |path: &Path| path.metadata().map(|it| (it.dev(), it.ino()));
    let names = |path: &Path| title(pid).contains(&*path.to_string_lossy());
    match file(&proc(pid, "cwd")) {
        Ok(directory) if file(data).ok() == Some(directory) => true,
        // Its data may have been moved away. One in a container may have the same paths.
        Ok(_) => {
            let seen = file(&proc(pid, &format!("root{}", own.display())));
            names(own) && seen.is_ok_and(|seen| file(own).ok() == Some(seen))
        }
        // One that somebody has started with another group does not show its directory.
        Err(error) => {
            error.kind() == ErrorKind::PermissionDenied
                && kill(pid, None).is_ok()
                && names(&with_ending(data, "\0"))
        }
    }
}

fn of_any_server() -> Result<impl Iterator<Item = Pid>> {
    if !fs::read_link("/proc/self").at("/proc")?.ends_with(Pid::this().to_string()) {
        return Err(Error::ForeignProc);
    }
    let paths = files::entries(Path::new("/proc"))?.into_iter();
    let pids = paths.filter_map(|path| files::name(&path).parse().ok()).map(Pid::from_raw);
    Ok(pids.filter(|pid| is_postgres(*pid)))
}

pub(super) fn all(instance: &Instance) -> Result<Vec<Pid>> {
    Ok(of_any_server()?.filter(|pid| works_in(*pid, instance)).collect())
}

/// Returns the data of the server that this agent has started as `owner` for `config_file`.
pub(super) fn data_of_running(config_file: &Path, owner: Uid) -> Option<PathBuf> {
    let is_owned = |pid: &Pid| proc(*pid, "").metadata().is_ok_and(|it| it.uid() == owner.as_raw());
    of_any_server().ok()?.filter(is_owned).find_map(|pid| {
        let title = title(pid);
        let file = title.split('\0').find_map(|word| word.strip_prefix("--config_file="))?;
        let data = Path::new(file).parent()?.to_str()?.strip_suffix(OWN_ENDING)?;
        // One in a container may have the same paths.
        let identity = |path: &Path| path.metadata().ok().map(|it| (it.dev(), it.ino()));
        let is_here = identity(&proc(pid, "cwd"))? == identity(Path::new(data))?;
        (is_here && overlay::includes(Path::new(file), config_file)).then(|| data.into())
    })
}

/// Returns the title of the process that replays. It has the name of the segment.
pub(super) fn replay_title(instance: &Instance) -> Result<Option<String>> {
    let mut titles = all(instance)?.into_iter().map(title);
    Ok(titles.find(|it| it.contains("startup recovering") || it.contains("startup waiting for")))
}

/// Returns whether a login waits for a lock, as it does while its database is being dropped.
pub(super) fn has_waiting_login(instance: &Instance) -> bool {
    all(instance).into_iter().flatten().any(|pid| title(pid).contains("[local] startup waiting"))
}

/// Returns whether any server runs that this agent has started.
pub(super) fn is_any_managed() -> Result<bool> {
    Ok(of_any_server()?.any(|pid| title(pid).contains(OWN_ENDING)))
}

/// Has the server read its files again.
pub(super) fn reload(instance: &Instance) -> Result<()> {
    let postmaster = Postmaster::find(instance).ok_or(Error::Down)?;
    kill(postmaster.pid, Signal::SIGHUP).map_err(|_| Error::Down)
}

/// Ends the server by a fast shutdown, an immediate one and SIGKILL, each until its deadline.
///
/// The first sends all WAL to the standbys. None acknowledges a commit that still waits for one.
pub(super) fn end(instance: &Instance, [fast, immediate, killed]: [Instant; 3]) -> Result<()> {
    for (signal, deadline) in [(Signal::SIGINT, fast), (Signal::SIGQUIT, immediate)] {
        if let Some(Postmaster { pid, .. }) = Postmaster::find(instance) {
            let _gone = kill(pid, signal);
            poll(deadline, || Ok(!works_in(pid, instance)))?;
        }
    }
    let has_ended = poll(killed, || {
        let left = all(instance)?;
        left.iter().for_each(|pid| _ = kill(*pid, Signal::SIGKILL));
        Ok(left.is_empty())
    })?;
    if has_ended { Ok(()) } else { Err(Error::Unkillable) }
}

/// Removes the lock files of a dead server, which keep the next from starting if their process
/// number is in use again.
pub(super) fn remove_stale_locks(instance: &Instance) -> Result<()> {
    if !all(instance)?.is_empty() {
        return Ok(());
    }
    if let Some(Postmaster { pid, port, host, .. }) = Postmaster::noted(instance) {
        let lock = Path::new(&host).join(format!(".s.PGSQL.{port}.lock"));
        let own = format!("{pid}\n{}\n", instance.data.display());
        if files::text(&lock).is_ok_and(|text| text.starts_with(&own)) {
            files::remove(&lock)?;
        }
    }
    files::remove(&instance.data.join("postmaster.pid"))
}
