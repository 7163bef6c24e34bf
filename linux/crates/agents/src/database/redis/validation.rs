//! `validate-all`: what a start needs.

use std::io::ErrorKind;
use std::path::Path;
use std::process::{Command, Output};
use std::thread;
use std::time::Instant;

use lifesign_host::process::executor::identity::IdentityExt;
use lifesign_host::process::executor::stdin;
use lifesign_os::sys;
use nix::sys::stat::{Mode, umask};
use nix::unistd::{User, geteuid};

use super::server::{self, OLDEST};
use super::{CONFIRMATION, Client, Config, Error, Reply, Request, ocf, owner};
use crate::validation::{self, Unbound};

/// Redis has no dry run, but ends at the first wrong line. If that is this one, it took all others.
const LAST_LINE: &str = "port lifesign-validates";

pub(super) fn judge(checked: Result<Reply, Error>) -> Result<Reply, Error> {
    checked.or_else(|error| match &error {
        Error::File(_, cause) if validation::needs_root(cause) => {
            Ok(Reply::unverified(validation::NEEDS_ROOT))
        }
        Error::Unbound(Unbound { is_certain: false, .. }) => Ok(Reply::unverified(error)),
        Error::CannotSave | Error::NeedsReplicas => {
            Ok(Reply { code: ocf::FAILED_PROMOTED, text: error.to_string() })
        }
        Error::Rejected(..) | Error::File(..) => Ok(Reply::invalid(error, "correct that file")),
        _ => Err(error),
    })
}

/// Tests the Redis that runs, if one does, and then what the next start needs.
pub(super) fn validate(config: &Config, request: &Request) -> Result<Reply, Error> {
    let mut running = Client::local(config, request.deadline(10)).ok();
    loop {
        match running.as_mut().and_then(|it| it.disk_error().or_else(|| it.write_error())) {
            // After a move, replicas need a moment to connect.
            Some(Error::NeedsReplicas) if Instant::now() < request.deadline(40) => {
                thread::sleep(CONFIRMATION);
            }
            Some(error) => return Err(error),
            None => return check(config, request),
        }
    }
}

fn check(config: &Config, request: &Request) -> Result<Reply, Error> {
    config.check_access()?;
    let owner = User::from_name(&config.user).ok().flatten();
    if !geteuid().is_root() && owner.is_some_and(|owner| owner.uid != geteuid()) {
        return Ok(Reply::unverified(validation::NEEDS_ROOT));
    }
    owner::processes(config)?;
    let version = run(Command::new(config.names.program).arg("--version"), config)?.stdout;
    let major =
        || str::from_utf8(&version).ok()?.split_once("v=")?.1.split('.').next()?.parse().ok();
    if let Some(major) = major().filter(|major| *major < OLDEST) {
        return Err(Error::Old(major));
    }
    check_file(config)?;
    let [folder, log] = ["dir", "logfile"]
        .map(|name| config.value(name).map(Path::new).filter(|it| it.is_absolute()));
    // The start may create a directory in /run, and devices differ from process to process.
    let log = log
        .filter(|it| !["/run", "/var/run", "/dev", "/proc"].iter().any(|top| it.starts_with(top)));
    let log = log.and_then(|it| if it.exists() { Some(it) } else { it.parent() });
    for place in folder.into_iter().chain(log) {
        if !run(Command::new("test").arg("-w").arg(place), config)?.status.success() {
            return Err(Error::Unwritable(place.to_owned()));
        }
    }
    if let Some(folder) = folder.filter(|it| validation::is_full(it)) {
        return Err(Error::Full(folder.to_owned()));
    }
    validation::check_bound(&config.listening(), request).map_err(Error::Unbound)?;
    Ok(Reply::DONE)
}

fn check_file(config: &Config) -> Result<(), Error> {
    let more = stdin(format!("\n{LAST_LINE}\n").as_bytes()).map_err(Error::file(&config.path))?;
    // After an `include` it creates its log if that is missing.
    umask(Mode::S_IRWXO);
    let output =
        run(Command::new(config.names.program).arg(&config.path).arg("-").stdin(more), config)?;
    match &*String::from_utf8_lossy(&output.stderr) {
        said if said.contains(LAST_LINE) => Ok(()),
        // It tells of that only in its log.
        "" => Err(Error::Unreadable(config.path.clone())),
        said => Err(server::rejection(config, said)),
    }
}

/// Runs a program as the user of Redis.
fn run(command: &mut Command, config: &Config) -> Result<Output, Error> {
    if let Some(user) = server::user(config)? {
        sys::start_as(command, user.ids(), user.all_groups());
    }
    command.output().map_err(|error| match error.kind() {
        ErrorKind::NotFound => Error::NotInstalled(command.get_program().into()),
        _ => Error::File(command.get_program().into(), error),
    })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use lifesign_test_runner::files::Folder;
    use lifesign_test_runner::needs;

    use super::*;

    #[test]
    fn redis_judges_its_file_without_a_start() {
        needs::program("redis-server");
        let folder = Folder::new("validation");
        let (path, user) = (folder.path.join("conf"), User::from_uid(geteuid()).unwrap().unwrap());
        let request =
            Request::of(&[format!("config={}", path.display()), format!("user={}", user.name)]);
        let with = |line: &str| {
            fs::write(&path, format!("port 1\nrequirepass sesame\ndir {:?}\n{line}", folder.path))
                .unwrap();
            check(&Config::read(&request).unwrap(), &request)
        };
        assert_eq!(with("appendonly yes").unwrap(), Reply::DONE);
        let rejected = with("masterauth open sesame");
        assert!(matches!(rejected, Err(Error::Rejected(_, said)) if !said.contains("sesame")));
        assert!(matches!(
            with(&format!("logfile {:?}", folder.path.join("no/log"))),
            Err(Error::Unwritable(_))
        ));
        assert_eq!(fs::read_dir(&folder.path).unwrap().count(), 1);
    }
}
