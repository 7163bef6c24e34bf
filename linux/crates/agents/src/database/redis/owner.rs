//! Whether what listens on the port is the configured Redis. Nothing else is sent a password,
//! adopted or stopped.

use std::io;
use std::net::{Ipv4Addr, Ipv6Addr};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use lifesign_host::process::process_tracking::table::{self, Process};
use nix::unistd::{User, geteuid};

use super::accepted::{Accepted, Note};
use super::config::{REDIS, VALKEY};
use super::{Config, Error};
use crate::database::listeners::{self, Listener};

/// Returns the configured Redis with its children, even if it no longer listens on the port.
pub(super) fn running(config: &Config) -> Result<Option<Vec<Process>>, Error> {
    match accepted(config) {
        Some(server) => Ok(Some(table::families(|process| *process == server, |_, _| true))),
        None => processes(config),
    }
}

fn accepted(config: &Config) -> Option<Process> {
    config.note.as_ref().and_then(Note::read).and_then(|accepted| accepted.server())
}

/// Returns the configured Redis with its children, or `None` if the port is free. A PID file may be
/// stale or shared.
pub(super) fn processes(config: &Config) -> Result<Option<Vec<Process>>, Error> {
    let all = listeners::on_port(config.port).map_err(Error::file(Path::new("/proc/net/tcp")))?;
    // A wildcard of IPv6 may take the connections of IPv4, unless a socket for those is there.
    let reached = [Ipv4Addr::LOCALHOST.into(), Ipv6Addr::UNSPECIFIED.into()].map(|ip| {
        let is_at = |it: &&Listener| it.overlaps(ip) && (ip.is_ipv4() || it.ip == ip);
        all.iter().filter(is_at).collect::<Vec<_>>()
    });
    let mut found: Option<Vec<Process>> = None;
    for listener in reached.into_iter().find(|some| !some.is_empty()).unwrap_or_default() {
        let is_server = |process: &Process| {
            is_redis(process) && listeners::has_open(&process.path(""), listener.inode)
        };
        let family = table::families(is_server, |_, _| true);
        let is_ours = match accepted(config) {
            Some(server) => family.contains(&server),
            None => family.first().is_some_and(|server| accept(server, listener, config)),
        };
        if is_ours || family.is_empty() && is_trusted(listener.user, config) && is_one_hidden() {
            found.get_or_insert_default().extend(family);
        } else if listeners::on_port(config.port).is_ok_and(|now| now.contains(listener)) {
            return Err(Error::Foreign { port: config.port, user: listener.user });
        }
    }
    Ok(found)
}

/// Returns whether the `server` behind a `listener` fits the file, and notes it if so.
fn accept(server: &Process, listener: &Listener, config: &Config) -> bool {
    let fits = is_trusted(listener.user, config) && works_in_dir(server, config);
    if let Some(note) = config.note.as_ref().filter(|_| fits) {
        let (process, values) = (server.line.clone(), config.values.clone());
        note.write(&Accepted { process, port: config.port, values });
    }
    fits
}

fn is_redis(process: &Process) -> bool {
    [REDIS, VALKEY].iter().any(|names| process.name == names.program)
}

/// Without `CAP_SYS_PTRACE`, as in a container, the user of the socket is all that can be known.
fn is_one_hidden() -> bool {
    let is_denied = |error: io::Error| error.kind() == io::ErrorKind::PermissionDenied;
    let is_hidden = |process: &Process| process.path("cwd").read_link().is_err_and(is_denied);
    geteuid().is_root() && table::families(is_redis, |_, _| false).iter().any(is_hidden)
}

pub(super) fn is_trusted(user: u32, config: &Config) -> bool {
    let configured = User::from_name(&config.user).ok().flatten();
    user == geteuid().as_raw() || configured.is_some_and(|it| it.uid.as_raw() == user)
}

/// Redis works in its `dir`. A relative one says nothing.
fn works_in_dir(server: &Process, config: &Config) -> bool {
    let file = |path: &Path| path.metadata().ok().map(|found| (found.dev(), found.ino()));
    let folder = config.value("dir").map(Path::new).filter(|folder| folder.is_absolute());
    folder.is_none_or(|folder| file(folder).is_some() && file(folder) == file(&server.path("cwd")))
}
