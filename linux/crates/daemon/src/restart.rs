//! Starts the daemon anew where no service manager does.

use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;
use std::{env, fs, io, thread};

use lifesign_os::program;
use nix::sys::wait::{WaitPidFlag, waitpid};

const OOM_SCORE: &str = "/proc/self/oom_score_adj";

/// For how many hundredths of a second the daemon's other processes may take to end.
const PATIENCE: u32 = 1000;

/// How this process was started.
pub(super) struct Restarter {
    program: PathBuf,
    /// The daemon changes it, and its services must not inherit that.
    oom_score: Option<String>,
}

impl Restarter {
    /// Call this before the daemon runs. Returns nothing under a service manager.
    pub(super) fn new(program: Option<PathBuf>) -> Option<Self> {
        let program = program.filter(|_| env::var_os("NOTIFY_SOCKET").is_none())?;
        Some(Self { program, oom_score: fs::read_to_string(OOM_SCORE).ok() })
    }

    /// Replaces this process by the installed program, or by the running one if none is installed.
    /// Returns why it cannot.
    pub(super) fn run(self) -> io::Error {
        for _ in (0..PATIENCE).take_while(|_| waitpid(None, Some(WaitPidFlag::WNOHANG)).is_ok()) {
            thread::sleep(Duration::from_millis(10));
        }
        // Where this is not allowed, the daemon has not changed it either.
        let _denied = self.oom_score.map(|score| fs::write(OOM_SCORE, score));
        let running = program::path(program::OURSELVES);
        let program = if self.program.exists() { self.program } else { running };
        let mut words = env::args_os();
        Command::new(program).arg0(words.next().unwrap_or_default()).args(words).exec()
    }
}
