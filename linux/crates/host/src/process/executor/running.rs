//! One command, from its start to the last signal that it may need.

use std::collections::{BTreeMap, VecDeque};
use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, PipeReader, Read, Write};
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::os::unix::process::CommandExt;
use std::process::{self, Stdio};

use lifesign_core::time::{Duration, Instant};
use lifesign_os::sys::lifeline::Lifeline;
use lifesign_os::sys::spawn::{Account, Program, Spawned};
use lifesign_os::{clock, sys};
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::sys::signal::{Signal, killpg};
use nix::sys::wait::{Id, WaitPidFlag, WaitStatus, waitid, waitpid};
use nix::unistd::Pid;

use super::super::output::plain;
use super::ending::{Ending, Step};
use super::message::{Command, Outcome};
use super::secret::{self, Told, Veil};
use super::{INPUT_LEN_MAX, OUTPUT_LEN_MAX, PATH};
use crate::process::executor::identity::IdentityExt;
use crate::process::process_tracking::Turn;

/// What every program finds in its environment.
const ENVIRONMENT: [(&str, &str); 2] = [("PATH", PATH), ("LC_ALL", "C")];

/// A command that has been started and has not been reported yet.
#[derive(Debug)]
pub(super) struct Running {
    child: Spawned,
    exit: OwnedFd,
    output: PipeReader,
    is_output_open: bool,
    tail: VecDeque<u8>,
    tail_len_max: usize,
    veil: Veil,
    ends_all: bool,
    ending: Ending,
    lifeline: Option<Lifeline>,
}

/// What the start of a command needs from files.
pub(super) struct Prepared {
    told: Told,
    /// The call that waits for the command's turn, if it has one.
    wrapped: Option<Vec<String>>,
}

impl Prepared {
    /// Touches a file system only if the command has secrets or a `turn`.
    pub(super) fn read(command: &Command, turn: Option<&Turn>) -> io::Result<Self> {
        Ok(Self { told: secret::read(command)?, wrapped: turn.and_then(|turn| turn.wrap(command)) })
    }
}

/// What is left of a command that has been reported.
#[derive(Default)]
pub(super) struct Remains {
    /// Its process, if that could not be killed.
    pub(super) unreaped: Option<Pid>,
    /// Its output, if somebody may still write there.
    pub(super) output: Option<PipeReader>,
}

impl Command {
    /// Returns when its time is over, if that has begun at this moment.
    pub(super) fn deadline(&self, since: Instant) -> Instant {
        since + Duration::from_micros(if self.stays { u64::MAX } else { self.limit_us })
    }
}

/// Returns the standard input that has these bytes. A pipe takes them all before anybody reads.
///
/// # Errors
/// Out of descriptors, or more than [`INPUT_LEN_MAX`] bytes.
pub fn stdin(bytes: &[u8]) -> io::Result<Stdio> {
    input(bytes).map(Stdio::from)
}

fn input(bytes: &[u8]) -> io::Result<OwnedFd> {
    if bytes.is_empty() {
        return Ok(File::open("/dev/null")?.into());
    }
    if bytes.len() > INPUT_LEN_MAX {
        let why = format!("more than {INPUT_LEN_MAX} bytes of input");
        return Err(io::Error::new(io::ErrorKind::InvalidInput, why));
    }
    let (reader, mut writer) = io::pipe()?;
    fcntl(&writer, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
    writer.write_all(bytes)?;
    Ok(reader.into())
}

impl Running {
    /// Starts a command in a process group of its own. Its time counts from `since`.
    ///
    /// # Errors
    ///
    /// Why it was not started, as far as that is known without waiting.
    pub(super) fn start(command: &Command, prepared: Prepared, since: Instant) -> io::Result<Self> {
        let Prepared { told, wrapped } = prepared;
        // The wrapper kills its command after one grace.
        let grace = Duration::from_micros(command.grace_us).times(1 + u64::from(wrapped.is_some()));
        let (input, (output, writer)) = (input(&told.input)?, io::pipe()?);
        fcntl(&output, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
        let own = command.environment.iter().chain(&told.environment);
        let own = own.map(|(name, value)| (name.as_str(), value.as_str()));
        let variables: BTreeMap<&str, &str> = ENVIRONMENT.into_iter().chain(own).collect();
        let program = Program {
            words: wrapped.as_ref().unwrap_or(&command.arguments),
            environment: variables.iter().map(|(name, value)| format!("{name}={value}")).collect(),
            account: command.identity.as_ref().map(|identity| {
                let (user, group) = identity.ids();
                Account { user, group, groups: identity.all_groups() }
            }),
            input: input.as_fd(),
            output: writer.as_fd(),
        };
        let child = program.spawn()?;
        // Our copy of the writing end would keep the pipe open.
        drop((input, writer));
        let exit = sys::open_process(child.process).inspect_err(|_| {
            let _gone = killpg(child.process, Signal::SIGKILL);
            let _reaped = waitpid(child.process, None);
        })?;
        let tail_len_max = usize::try_from(command.output_len_max).unwrap_or(usize::MAX);
        Ok(Self {
            child,
            exit,
            output,
            is_output_open: true,
            tail: VecDeque::new(),
            tail_len_max: tail_len_max.min(OUTPUT_LEN_MAX),
            veil: told.veil,
            ends_all: command.stays || command.ends_all,
            ending: Ending::new(command.deadline(since), grace),
            lifeline: None,
        })
    }

    /// Has the command's process group killed if this process ends before the command.
    pub(super) fn tie(&mut self, lifeline: Lifeline) {
        self.lifeline = lifeline.tie(self.child.process).ok().map(|()| lifeline);
    }

    /// Asks the command's process group to end, unless that has been done already.
    pub(super) fn cancel(&mut self, now: Instant) {
        if self.ending.cancel(now).is_some() {
            self.ask();
        }
    }

    /// Does what is due, and returns how the command has ended, or why it has not begun.
    pub(super) fn step(&mut self, now: Instant) -> Option<io::Result<Outcome>> {
        self.read_output();
        if has_exited(self.child.process) {
            return Some(self.reap());
        }
        match self.ending.poll(now)? {
            Step::Ask => self.ask(),
            Step::Kill => self.signal(Signal::SIGKILL),
            Step::GiveUp => return Some(Ok(Outcome::Unkillable)),
        }
        None
    }

    /// Returns the end of what the command has written, and forgets it.
    pub(super) fn take_output(&mut self) -> String {
        let bytes: Vec<u8> = std::mem::take(&mut self.tail).into();
        let text = String::from_utf8_lossy(&bytes);
        // A character cut in two at the front says nothing.
        let text = text.trim_start_matches(char::REPLACEMENT_CHARACTER).to_owned();
        plain(&self.veil.over(text, self.tail_len_max))
    }

    /// Returns when [`step`](Self::step) next has work, if neither output nor exit comes first.
    pub(super) const fn poll_timeout(&self) -> Instant {
        self.ending.poll_timeout()
    }

    /// Returns the descriptors whose readability [`step`](Self::step) wants to hear of.
    pub(super) fn descriptors(&self) -> impl Iterator<Item = BorrowedFd<'_>> {
        let output = self.is_output_open.then(|| self.output.as_fd());
        [Some(self.exit.as_fd()), output].into_iter().flatten()
    }

    /// Returns what is left of a command that has ended with `outcome`.
    pub(super) fn into_remains(self, outcome: &Outcome) -> Remains {
        let unreaped = (*outcome == Outcome::Unkillable).then_some(self.child.process);
        Remains { unreaped, output: self.is_output_open.then_some(self.output) }
    }

    fn ask(&self) {
        self.signal(Signal::SIGTERM);
        // A process that was stopped does not see the signal before it goes on.
        self.signal(Signal::SIGCONT);
    }

    /// Signals the group. Its number stays ours until the first process of it is reaped.
    fn signal(&self, signal: Signal) {
        let _gone = killpg(self.child.process, signal);
    }

    fn read_output(&mut self) {
        let mut buffer = [0; 4096];
        // Bounded, for a command may write faster than this reads.
        for _ in 0..READS_MAX {
            if !self.is_output_open {
                return;
            }
            match self.output.read(&mut buffer) {
                Ok(0) => self.is_output_open = false,
                Ok(len) => {
                    self.tail.extend(&buffer[..len]);
                    let surplus =
                        self.tail.len().saturating_sub(self.tail_len_max + self.veil.margin());
                    self.tail.drain(..surplus);
                }
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return,
                Err(_) => self.is_output_open = false,
            }
        }
    }

    fn reap(&mut self) -> io::Result<Outcome> {
        if self.ends_all || self.ending.verdict().is_some() {
            // What is left of the group goes with its first process, while the number is ours.
            self.signal(Signal::SIGKILL);
        }
        let status = waitpid(self.child.process, None);
        self.read_output();
        if let Some(error) = self.child.refusal() {
            return Err(error);
        }
        if let Some(verdict) = self.ending.verdict() {
            return Ok(verdict.clone());
        }
        Ok(match status {
            Ok(WaitStatus::Exited(_, code)) => Outcome::Exited(code),
            Ok(WaitStatus::Signaled(_, signal, _)) => Outcome::Signalled(signal as i32),
            // A real-time signal, or somebody else has reaped it.
            _ => Outcome::Signalled(0),
        })
    }
}

/// Runs a command without an executor, and returns how it has ended with its output.
pub fn run_to_end(command: &Command) -> (Outcome, String) {
    run_until(command, &|| false, 1)
        .unwrap_or_else(|error| (Outcome::NotStarted(error.to_string()), String::new()))
}

/// Does the same until it `is_cancelled`, and looks at it after each `pause_ms`.
pub(super) fn run_until(
    command: &Command,
    is_cancelled: &dyn Fn() -> bool,
    pause_ms: u64,
) -> io::Result<(Outcome, String)> {
    let mut running = Running::start(command, Prepared::read(command, None)?, clock::now())?;
    loop {
        if is_cancelled() {
            running.cancel(clock::now());
        }
        if let Some(outcome) = running.step(clock::now()) {
            return Ok((outcome?, running.take_output()));
        }
        std::thread::sleep(std::time::Duration::from_millis(pause_ms));
    }
}

/// Returns a program with `environment` and nothing else of ours: in a process group of its own,
/// and with default signals.
pub(crate) fn bare<S: AsRef<OsStr>>(
    program: &str,
    arguments: &[S],
    environment: &[(String, String)],
) -> process::Command {
    let mut command = process::Command::new(lifesign_os::program::path(program));
    command.arg0(program).args(arguments).env_clear().envs(ENVIRONMENT);
    command.envs(environment.iter().map(|(name, value)| (name, value)));
    command.current_dir("/").process_group(0);
    sys::start_with_default_signals(&mut command);
    command
}

/// Returns whether a child has ended, and leaves it to be reaped.
pub(crate) fn has_exited(child: Pid) -> bool {
    let flags = WaitPidFlag::WEXITED | WaitPidFlag::WNOHANG | WaitPidFlag::WNOWAIT;
    // Whoever else has reaped it, it is gone.
    !matches!(waitid(Id::Pid(child), flags), Ok(WaitStatus::StillAlive))
}

/// The most reads of a command's output at one wake-up.
const READS_MAX: usize = 64;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::process::executor::identity::Identity;

    fn shell(script: &str) -> Command {
        Command {
            arguments: ["/bin/sh", "-c", script].map(str::to_owned).into(),
            limit_us: 60_000_000,
            output_len_max: 100,
            ..Command::default()
        }
    }

    fn is_gone(process: &str) -> bool {
        let stat = std::fs::read_to_string(format!("/proc/{}/stat", process.trim()));
        stat.is_err() || stat.is_ok_and(|stat| stat.contains(") Z "))
    }

    #[test]
    fn what_stays_takes_along_what_it_has_started_and_a_service_does_not() {
        let script = "sleep 600 >&- 2>&- & echo $!";
        let (outcome, child) = run_to_end(&Command { stays: true, ..shell(script) });
        assert_eq!(outcome, Outcome::Exited(0));
        let is_gone_in_time = (0..10_000).any(|_| {
            std::thread::sleep(std::time::Duration::from_millis(1));
            is_gone(&child)
        });
        assert!(is_gone_in_time, "its child has ended with it");
        let (_, child) = run_to_end(&shell(script));
        assert!(!is_gone(&child), "a service outlives the command that starts it");
        let child = Pid::from_raw(child.trim().parse().unwrap());
        nix::sys::signal::kill(child, Signal::SIGKILL).unwrap();
    }

    #[test]
    fn a_check_leaves_nothing_behind() {
        let script = "sleep 600 >&- 2>&- & echo $!";
        let (outcome, child) = run_to_end(&Command { ends_all: true, ..shell(script) });
        assert_eq!(outcome, Outcome::Exited(0));
        let is_gone_in_time = (0..10_000).any(|_| {
            std::thread::sleep(std::time::Duration::from_millis(1));
            is_gone(&child)
        });
        assert!(is_gone_in_time, "its child has ended with it");
    }

    #[test]
    fn what_stays_has_no_limit() {
        let command = Command { stays: true, limit_us: 1, ..shell("sleep 0.1; echo well") };
        assert_eq!(run_to_end(&command), (Outcome::Exited(0), "well\n".to_owned()));
    }

    #[test]
    fn a_command_runs_as_another_where_that_is_allowed() {
        let identity = Identity { user: 65_533, group: 65_532, groups: vec![65_532, 65_531] };
        let command = Command { identity: Some(identity), ..shell("id -u; id -g; id -G") };
        if nix::unistd::geteuid().is_root() {
            let (_, said) = run_to_end(&command);
            assert_eq!(said, "65533\n65532\n65532 65531\n");
        } else {
            let error = run_until(&command, &|| false, 1).unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::PermissionDenied);
        }
    }
}
