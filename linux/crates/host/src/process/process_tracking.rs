//! Custody of a replica's processes: its changing commands run one after the other, and what they
//! leave running can be killed. Both hold across the death of all of lifesign's processes.
//!
//! The executor puts `lifesign in-turn` in front of such a command. That ends the command before
//! it if it still runs, and is the parent of this one and of every daemon that it starts. These are
//! known again in two ways: by a list that is written when the command ends, and by a descriptor
//! that they inherit. The list misses what is orphaned later, and `sudo` closes the descriptor.

mod list;
pub mod table;

use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::time::{Duration, Instant};
use std::{fs, io, thread};

use lifesign_os::persist::with_ending;
use lifesign_os::sys;
use nix::fcntl::{FcntlArg, fcntl};
use nix::sys::memfd::{MFdFlags, memfd_create};
use nix::sys::signal::{SigSet, Signal, killpg, raise};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::{AccessFlags, Pid, access};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use self::list::List;
use self::table::Process;
use crate::config::model::agent::OURSELVES;
use crate::process::executor::{GRACE, PATH, message};

/// That a command changes a replica, and so waits for its turn.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Turn {
    /// Names the replica. The paths of its lists begin so if they cannot be under `/run`.
    pub(crate) stem: String,
    /// Whether the replica's processes are killed first.
    pub(crate) kills: bool,
}

/// The inherited descriptor: above those that scripts choose, and below the usual limit.
const MARKER: i32 = 347;
/// Where the lists are. A `state_dir` can hang, and a demotion must not wait for that.
const LISTS: &str = "/run/lifesign/replicas";
const POLL: Duration = Duration::from_millis(10);

impl Turn {
    /// Returns the call of `in-turn` for a command. A program that is missing gets none, so that
    /// its start fails like that of any other.
    pub(crate) fn wrap(&self, command: &message::Command) -> Option<Vec<String>> {
        let program = command.arguments.first()?;
        let path = command.environment.iter().find(|(name, _)| name == "PATH");
        let folders = if program.contains('/') { "/" } else { path.map_or(PATH, |it| &it.1) };
        let mut places = folders.split(':').map(|folder| Path::new(folder).join(program));
        let is_there = places.any(|it| it.is_file() && access(&it, AccessFlags::X_OK).is_ok());
        let kill = self.kills.then_some("--kill");
        let head = [OURSELVES, "in-turn"].into_iter().chain(kill).chain([&*self.stem, "--"]);
        let words = head.map(str::to_owned).chain(command.arguments.iter().cloned());
        (is_there || self.kills).then(|| words.collect())
    }
}

/// Runs a command of the replica with this `stem`, and ends as it does.
///
/// Lists that cannot be written stop nothing: a server with a full disk has to demote.
///
/// # Errors
/// Why the command was not started.
pub fn run(stem: &Path, kills: bool, words: &[String]) -> io::Result<ExitCode> {
    let [program, arguments @ ..] = words else { return Err(io::ErrorKind::InvalidInput.into()) };
    let _named = nix::sys::prctl::set_name(c"lifesign-turn");
    if kills {
        kill_replica(stem);
    }
    let mut command = Command::new(program);
    command.args(arguments).process_group(0);
    sys::start_with_default_signals(&mut command);
    if let Ok(mut turn) = List::lock(&list_path(stem, ".command")) {
        turn.living().iter().for_each(end_command);
        let _unlisted = turn.replace_by(&mut command);
    }
    let _unmarked = memfd_create(&*marker(stem), MFdFlags::MFD_CLOEXEC)
        .and_then(|marker| fcntl(marker, FcntlArg::F_DUPFD(MARKER)));
    let _unadopted = nix::sys::prctl::set_child_subreaper(true);
    let signals = Signal::SIGTERM | Signal::SIGCHLD;
    signals.thread_block()?;
    let child = Pid::from_raw(command.spawn()?.id().cast_signed());
    // It holds the lock.
    drop(command);
    let status = wait(child, signals);
    let _unlisted = list_children(stem);
    Ok(match status? {
        WaitStatus::Exited(_, code) => u8::try_from(code).map_or(ExitCode::FAILURE, ExitCode::from),
        WaitStatus::Signaled(_, signal, _) => {
            signals.thread_unblock()?;
            raise(signal)?;
            ExitCode::from(128 + signal as u8)
        }
        _ => ExitCode::FAILURE,
    })
}

/// Waits for the command, and ends it at SIGTERM. Orphans that end meanwhile are reaped.
fn wait(child: Pid, signals: SigSet) -> nix::Result<WaitStatus> {
    loop {
        match waitpid(None, Some(WaitPidFlag::WNOHANG))? {
            status if status.pid() == Some(child) => return Ok(status),
            WaitStatus::StillAlive if signals.wait()? == Signal::SIGTERM => {
                Process::of(child).iter().for_each(end_command);
                let _gone = killpg(child, Signal::SIGKILL);
            }
            _ => {}
        }
    }
}

/// Ends a command with all that works for it. A daemon that it has started runs on.
fn end_command(leader: &Process) {
    let is_worker = |parent: &Process, child: &Process| {
        // These give a session of its own to what is no daemon.
        child.session == parent.session || ["su", "runuser", "sudo"].contains(&&*parent.name)
    };
    let is_member = |process: &Process| process.group == leader.id;
    let asked = table::families(is_member, is_worker);
    for signal in [Signal::SIGTERM, Signal::SIGCONT] {
        asked.iter().for_each(|process| process.signal(signal));
    }
    let until = Instant::now() + Duration::from_micros(GRACE.as_micros());
    while leader.is_alive() && Instant::now() < until {
        thread::sleep(POLL);
    }
    table::kill(|process| is_member(process) || asked.contains(process), is_worker);
}

fn kill_replica(stem: &Path) {
    let marker = format!("/memfd:{} (deleted)", marker(stem));
    let link = format!("fd/{MARKER}");
    let is_marked = |it: &Process| fs::read_link(it.path(&link)).is_ok_and(|it| it == marker);
    let kill = |listed: Vec<Process>| {
        table::kill(|process| listed.contains(process) || is_marked(process), |_, _| true);
    };
    kill(List::read(&list_path(stem, ".processes")));
    former_list(stem).into_iter().for_each(kill);
}

/// Returns the processes that a release up to 0.3.0 has listed in `state_dir`, until the list under
/// `/run` has taken them over.
fn former_list(stem: &Path) -> Option<Vec<Process>> {
    let is_taken_over = list_path(stem, ".processes").exists();
    (!is_taken_over).then(|| List::read(&with_ending(stem, ".processes")))
}

/// Adds what the command has left running to the replica's processes.
fn list_children(stem: &Path) -> io::Result<()> {
    let former = former_list(stem);
    if former.is_none() {
        // This fails where there are no children.
        waitpid(None, Some(WaitPidFlag::WNOHANG))?;
    }
    let me = Process::myself().ok_or(io::ErrorKind::NotFound)?;
    let mut list = List::lock(&list_path(stem, ".processes"))?;
    let children = table::families(|process| process.parent == me.id, |_, _| true);
    let all = [former.unwrap_or_default(), list.living(), children];
    list.replace(&all.concat())
}

fn list_path(stem: &Path, ending: &str) -> PathBuf {
    let has_folder = fs::create_dir_all(LISTS).is_ok() && access(LISTS, AccessFlags::W_OK).is_ok();
    if has_folder {
        with_ending(&Path::new(LISTS).join(marker(stem)), ending)
    } else {
        with_ending(stem, ending)
    }
}

/// Returns the name of the inherited descriptor. A container may use the same paths as its host.
fn marker(stem: &Path) -> String {
    let network = fs::read_link("/proc/self/ns/net").unwrap_or_default();
    let hash = Sha256::digest(stem.join(network).as_os_str().as_encoded_bytes());
    let number = hash.iter().take(16).fold(0, |number, byte| number << 8 | u128::from(*byte));
    format!("lifesign-replica-{number:x}")
}
