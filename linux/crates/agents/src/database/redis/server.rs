//! The process of Redis: its start, its settings and its end.

use std::os::unix::fs::chown;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};
use std::{fs, thread};

use lifesign_host::process::executor::identity::{Identity, IdentityExt};
use lifesign_host::process::executor::stdin;
use lifesign_host::process::process_tracking::table::{self, Process};
use lifesign_os::sys;
use nix::sys::signal::Signal;
use nix::sys::stat::{Mode, umask};

use super::client::{Client, NOBODY};
use super::config::quoted;
use super::owner;
use super::settings::configure;
use super::{Config, Error, POLL, Request};

/// The first with functions, and with replicas that stay through a demotion.
pub(super) const OLDEST: u32 = 7;
/// How long it may take to open its port, which it does before it loads data.
const OPENING: Duration = Duration::from_secs(10);

pub(super) fn start(config: &Config, request: &Request) -> Result<(), Error> {
    config.check_access()?;
    if owner::running(config)?.is_none() {
        launch(config)?;
    }
    let (deadline, opened) = (request.deadline(90), Instant::now() + OPENING);
    let ended = || Error::Ended(config.value("logfile").unwrap_or("its log").into());
    let mut client = loop {
        match Client::local(config, deadline) {
            Err(error) if error.is_nobody_there() && Instant::now() < opened => thread::sleep(POLL),
            Err(Error::Unreachable(..)) => return Err(ended()),
            connected => break connected?,
        }
    };
    configure(config, &mut client)?;
    while client.info().map_err(|_| ended())?.is("loading") && Instant::now() < deadline {
        thread::sleep(POLL);
    }
    Ok(())
}

fn launch(config: &Config) -> Result<(), Error> {
    let mut more = format!("\ndaemonize yes\nsupervised no\nreplicaof {}\n", NOBODY.join(" "));
    if let Some(password) = config.password() {
        more += &format!("requirepass {}\n", quoted(password));
    }
    let failed = Error::file(Path::new(config.names.program));
    let mut command = Command::new(config.names.program);
    command.arg(&config.path).arg("-").stdin(stdin(more.as_bytes()).map_err(&failed)?);
    let user = user(config)?;
    if let Some(user) = &user {
        sys::start_as(&mut command, user.ids(), user.all_groups());
    }
    // What its unit would have done.
    let files = ["pidfile", "unixsocket"].into_iter().filter_map(|name| config.value(name));
    for folder in files.filter_map(|file| Path::new(file).parent()) {
        let is_in_run = folder.parent().is_some_and(|it| it == "/run" || it == "/var/run");
        if is_in_run && fs::create_dir(folder).is_ok() {
            let (owner, group) = user.as_ref().map(|it| (it.user, it.group)).unzip();
            chown(folder, owner, group).map_err(Error::file(folder))?;
        }
    }
    umask(Mode::S_IRWXO);
    let output = command.output().map_err(failed)?;
    if output.status.success() {
        return Ok(());
    }
    Err(rejection(config, &String::from_utf8_lossy(&output.stderr)))
}

pub(super) fn user(config: &Config) -> Result<Option<Identity>, Error> {
    Identity::find(&config.user).map_err(Error::User)
}

/// Returns the error for what Redis has `said` of its configuration.
pub(super) fn rejection(config: &Config, said: &str) -> Error {
    // The line that it quotes may have a password.
    let lines = said.lines().filter(|line| !line.is_empty() && !line.starts_with(['>', '*']));
    Error::Rejected(config.path.clone(), lines.collect::<Vec<_>>().join(": "))
}

/// Lets Redis save and end, and kills it at the `deadline`.
pub(super) fn stop(config: &Config, deadline: Instant) -> Result<(), Error> {
    let running = match owner::running(config) {
        Ok(Some(running)) => running,
        Ok(None) | Err(Error::Foreign { .. }) => return Ok(()),
        Err(error) => return Err(error),
    };
    // A signal makes it wait for replicas that lag, and a command needs the right password.
    let _no_answer =
        Client::local(config, deadline).and_then(|mut it| it.call(&["SHUTDOWN", "NOW"]));
    running.iter().for_each(|process| process.signal(Signal::SIGTERM));
    while running.iter().any(Process::is_alive) && Instant::now() < deadline {
        thread::sleep(POLL);
    }
    table::kill(|process| running.contains(process), |_, _| true);
    Ok(())
}
