//! One daemon for a node, and one on a machine.
//!
//! A daemon locks a file that belongs to its node: two with the same name would use the same
//! tokens.
//!
//! A daemon also takes a name in the abstract namespace of Unix sockets (unix(7)), which belongs to
//! a network namespace. The tables of the kernel lease have one name there, and whoever starts
//! replaces them by its own. So a second daemon, of whatever cluster, would leave the addresses of
//! the first without a lease.
//!
//! The lock and the name are free when the last process that has them is gone. A new daemon waits
//! for one that ends, and for the children of one that was killed, until they have stopped what is
//! up. Whether the other one ends can be told from its name: a daemon that leaves takes no
//! connection there any more, and one that was killed is no process.

use std::fs::{self, File};
use std::io;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::Path;

use lifesign_core::time::{Duration, Instant};
use lifesign_os::clock;
use lifesign_os::error_text;
use nix::errno::Errno;
use nix::fcntl::{Flock, FlockArg};
use nix::sys::signal::kill;
use nix::sys::socket::sockopt::PeerCredentials;
use nix::sys::socket::{
    AddressFamily, Backlog, Shutdown, SockFlag, SockType, UnixAddr, bind, connect, getsockopt,
    listen, shutdown, socket,
};
use nix::unistd::{Pid, geteuid};

/// Takes the lock that keeps a second daemon of the same node away.
///
/// # Errors
/// In one line, that another daemon has it, or that its directory cannot be used.
pub(super) fn lock(
    state_dir: &Path,
    name: &str,
    wait: &mut Wait<'_>,
) -> Result<Flock<File>, String> {
    let fails = |error: io::Error, path: &Path| {
        let (path, error) = (path.display(), error_text(&error));
        format!("open {path}: {error}; create the directory, writable for the daemon")
    };
    fs::create_dir_all(state_dir).map_err(|error| fails(error, state_dir))?;
    let path = state_dir.join(format!("{name}.lock"));
    let file = File::options().create(true).write(true).truncate(false).mode(0o600).open(&path);
    // Whoever can read it can take the lock, and earlier versions let everybody.
    let file = file.inspect(|file| _ = file.set_permissions(fs::Permissions::from_mode(0o600)));
    // A disk that cannot be written is no reason not to vote, nor to keep quiet about it.
    let file = file.or_else(|error| match error.kind() {
        io::ErrorKind::ReadOnlyFilesystem | io::ErrorKind::StorageFull => {
            File::open(&path).or_else(|_| File::open(state_dir))
        }
        _ => Err(error),
    });
    let mut file = Some(file.map_err(|error| fails(error, &path))?);
    let attempt = || {
        let taken = file.take().ok_or(Errno::EBADF)?;
        Flock::lock(taken, FlockArg::LockExclusiveNonblock).map_err(|(again, errno)| {
            file = Some(again);
            errno
        })
    };
    wait.until_free(attempt)
        .map_err(|_| format!("lock {}: another lifesign is running as {name}", path.display()))
}

/// How to wait for what another daemon has.
pub(super) struct Wait<'a> {
    /// How long a daemon that ends may take to stop what is up.
    pub(super) longest: Duration,
    /// Called now and then while one ends.
    pub(super) tell: &'a mut dyn FnMut(),
}

impl Wait<'_> {
    /// Tries until it succeeds: for a moment, or as long as it takes the other daemon to end.
    fn until_free<T>(&mut self, mut attempt: impl FnMut() -> Result<T, Errno>) -> Result<T, Errno> {
        let began = clock::now();
        let (mut is_ending, mut next_look) = (false, Instant::ZERO);
        loop {
            let outcome = attempt();
            let now = clock::now();
            if outcome.is_ok() {
                return outcome;
            }
            if now.has_reached(next_look) {
                is_ending = is_other_ending();
                next_look = now + LOOK;
                if is_ending {
                    (self.tell)();
                }
            }
            let patience = if is_ending { self.longest.max(PATIENCE) } else { PATIENCE };
            if now.since(began) >= patience {
                return outcome;
            }
            std::thread::sleep(std::time::Duration::from_millis(20));
        }
    }
}

/// Whether this is the only daemon here.
#[derive(Debug)]
pub(super) enum SingleInstance {
    /// This is the only one, for as long as the descriptor is open in any process.
    Yes(OwnedFd),
    /// A process of another user has the name, and it may be no daemon: a warning about it.
    Unknown(String),
}

impl SingleInstance {
    /// Takes the name.
    ///
    /// # Errors
    /// In one line, that another daemon has it, or what the kernel refused.
    pub(super) fn claim(wait: &mut Wait<'_>) -> Result<Self, String> {
        match wait.until_free(take) {
            Ok(name) => Ok(Self::Yes(name)),
            Err(Errno::EADDRINUSE) => judge(owner().ok()),
            Err(errno) => Err(format!("bind the socket @{NAME}: {}", errno.desc().to_lowercase())),
        }
    }

    /// Lets the next daemon know that this one ends, so that it waits.
    pub(super) fn tell_end(&self) {
        if let Self::Yes(name) = self {
            // Where that fails, the next one gives up sooner.
            let _untold = shutdown(name.as_raw_fd(), Shutdown::Both);
        }
    }

    /// Returns the warning that is due where this is not certain.
    pub(super) fn warning(&self) -> Option<&str> {
        match self {
            Self::Yes(_) => None,
            Self::Unknown(warning) => Some(warning),
        }
    }
}

/// Who has the name: the user and the process, both as they are seen from here.
type Owner = (u32, i32);

fn judge(owner: Option<Owner>) -> Result<SingleInstance, String> {
    match owner {
        Some((user, process)) if user != geteuid().as_raw() => {
            Ok(SingleInstance::Unknown(format!(
                "cannot tell whether another lifesign is running on this host: process {process} \
             of user {user} has bound the socket @{NAME}"
            )))
        }
        owner => {
            let process = owner.map(|(_, process)| format!(", process {process}"));
            Err(format!(
                "another lifesign is running on this host{}: it would lose its kernel lease; merge \
                 the two clusters, or give this daemon a network namespace of its own",
                process.unwrap_or_default()
            ))
        }
    }
}

/// Binds the name.
fn take() -> Result<OwnedFd, Errno> {
    let (socket, address) = unbound()?;
    bind(socket.as_raw_fd(), &address)?;
    // The kernel tells a process that connects which one listens. Nobody accepts, so there must be
    // room for all who ever ask.
    listen(&socket, Backlog::MAXCONN)?;
    Ok(socket)
}

/// Returns who has the name.
///
/// # Errors
/// `ECONNREFUSED` where nobody has it, or a daemon that ends; else why that cannot be found out.
fn owner() -> Result<Owner, Errno> {
    let (socket, address) = unbound()?;
    connect(socket.as_raw_fd(), &address)?;
    let owner = getsockopt(&socket, PeerCredentials)?;
    Ok((owner.uid(), owner.pid()))
}

/// Returns whether the daemon that has the name is leaving, or dead while its children clean up.
fn is_other_ending() -> bool {
    match owner() {
        // A process of another PID namespace has the number 0.
        Ok((_, process)) => process > 0 && kill(Pid::from_raw(process), None) == Err(Errno::ESRCH),
        Err(Errno::ECONNREFUSED) => take().is_err(),
        Err(_) => false,
    }
}

fn unbound() -> Result<(OwnedFd, UnixAddr), Errno> {
    let flags = SockFlag::SOCK_CLOEXEC | SockFlag::SOCK_NONBLOCK;
    let socket = socket(AddressFamily::Unix, SockType::Stream, flags, None)?;
    Ok((socket, UnixAddr::new_abstract(NAME.as_bytes())?))
}

/// How long to wait for what a daemon has that does not end: it may be told to at this moment.
const PATIENCE: Duration = Duration::from_millis(2000);
/// How often to look whether it ends.
const LOOK: Duration = Duration::from_millis(400);
/// The name in the abstract namespace.
const NAME: &str = "lifesign";

#[cfg(test)]
mod tests {
    use std::process::Stdio;

    use lifesign_net::namespace::{Users, enter};
    use nix::sched::{CloneFlags, unshare};

    use super::*;

    /// Takes the name, and returns with it how often somebody was told of a wait.
    fn claim(longest_ms: u64) -> (Result<SingleInstance, String>, usize) {
        let mut told = 0;
        let longest = Duration::from_millis(longest_ms);
        let claimed = SingleInstance::claim(&mut Wait { longest, tell: &mut || told += 1 });
        (claimed, told)
    }

    #[test]
    fn a_name_is_had_once_in_a_network_namespace_and_is_free_when_it_is_let_go() {
        let test = "single_instance::tests::\
                    a_name_is_had_once_in_a_network_namespace_and_is_free_when_it_is_let_go";
        if enter(test, Users::New).unwrap().is_none() {
            return;
        }
        let is_free = || matches!(claim(0).0, Ok(SingleInstance::Yes(_)));
        let first = claim(0).0.unwrap();
        let (refused, told) = claim(60_000);
        let said = refused.unwrap_err();
        assert_eq!(told, 0, "it does not end");
        let me = format!("running on this host, process {}: ", std::process::id());
        assert!(said.contains(&me), "{said}");
        let elsewhere = std::thread::spawn(move || {
            unshare(CloneFlags::CLONE_NEWNET).unwrap();
            is_free()
        });
        assert!(elsewhere.join().unwrap(), "another network namespace");
        drop(first);
        assert!(is_free());
    }

    #[test]
    fn a_daemon_that_leaves_and_the_children_of_a_dead_one_are_waited_for() {
        let test = "single_instance::tests::\
                    a_daemon_that_leaves_and_the_children_of_a_dead_one_are_waited_for";
        if enter(test, Users::New).unwrap().is_none() {
            return;
        }
        let longer = PATIENCE.times(2);
        let first = claim(0).0.unwrap();
        first.tell_end();
        let leaving = std::thread::spawn(move || {
            std::thread::sleep(std::time::Duration::from_millis(longer.as_millis()));
            drop(first);
        });
        let (claimed, told) = claim(60_000);
        assert!(matches!(claimed, Ok(SingleInstance::Yes(_))) && told > 0, "{claimed:?} {told}");
        leaving.join().unwrap();
        drop(claimed);

        // A process that has taken the name, is dead, and has left a child with it.
        let script = "import os, socket, time\n\
            name = socket.socket(socket.AF_UNIX); name.bind('\\0lifesign'); name.listen()\n\
            if os.fork() == 0: time.sleep(4)\n\
            else: print(flush=True)";
        let mut dead = lifesign_test_runner::needs::command("python3");
        let mut dead = dead.args(["-c", script]).stdout(Stdio::piped()).spawn().unwrap();
        assert!(dead.wait().unwrap().success());
        let (claimed, told) = claim(60_000);
        assert!(matches!(claimed, Ok(SingleInstance::Yes(_))) && told > 0, "{claimed:?} {told}");
    }

    #[test]
    fn a_stranger_with_the_name_keeps_nobody_from_starting() {
        let other = geteuid().as_raw() + 1;
        let Ok(SingleInstance::Unknown(said)) = judge(Some((other, 77))) else { panic!("refused") };
        assert!(
            said.contains(&format!("process 77 of user {other} has bound the socket @lifesign"))
        );
        assert!(judge(None).is_err() && judge(Some((other - 1, 77))).is_err());
    }
}
