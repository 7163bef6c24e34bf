//! Starts the daemon anew where no service manager does.

use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;
use std::{env, fs, io, thread};

use nix::sys::wait::{WaitPidFlag, waitpid};

const OOM_SCORE: &str = "/proc/self/oom_score_adj";

/// For how many hundredths of a second the daemon's other processes may take to end.
const PATIENCE: u32 = 1000;

/// How this process was started.
pub(super) struct Restarter {
    command: Command,
    /// The daemon changes it, and its services must not inherit that.
    oom_score: Option<String>,
}

impl Restarter {
    /// Call this before the daemon runs. Returns nothing under a service manager.
    pub(super) fn new(program: Option<PathBuf>) -> Option<Self> {
        let program = program.filter(|_| env::var_os("NOTIFY_SOCKET").is_none())?;
        let (mut command, mut words) = (Command::new(program), env::args_os());
        command.arg0(words.next()?).args(words);
        Some(Self { command, oom_score: fs::read_to_string(OOM_SCORE).ok() })
    }

    /// Replaces this process, or returns why it cannot.
    pub(super) fn run(mut self) -> io::Error {
        for _ in (0..PATIENCE).take_while(|_| waitpid(None, Some(WaitPidFlag::WNOHANG)).is_ok()) {
            thread::sleep(Duration::from_millis(10));
        }
        // Where this is not allowed, the daemon has not changed it either.
        let _denied = self.oom_score.map(|score| fs::write(OOM_SCORE, score));
        self.command.exec()
    }
}
