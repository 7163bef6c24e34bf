//! Signals: to leave, to read files again, and that a process has ended.

use lifesign_core::time::Instant;
use nix::sys::signal::Signal;
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};

use super::Daemon;

impl Daemon {
    pub(super) fn handle_signals(&mut self, now: Instant) {
        while let Some(signal) = self.wake_ups.poll_signal() {
            match signal {
                Signal::SIGTERM | Signal::SIGINT => self.begin_to_leave(now),
                Signal::SIGHUP => self.reload(),
                Signal::SIGCHLD => self.reap(),
                _ => {}
            }
        }
    }

    /// Tells which of the daemon's processes have ended.
    fn reap(&mut self) {
        while let Ok(status) = waitpid(None, Some(WaitPidFlag::WNOHANG)) {
            let text = match status.pid() {
                _ if status == WaitStatus::StillAlive => return,
                pid if pid == Some(self.groups.supervisor.process()) => {
                    "the supervisor is dead: if the daemon is killed too, only the kernel lease \
                     silences its addresses"
                }
                // The feeder's socket tells it as well.
                pid if pid == self.companions.watchdog.process() => continue,
                _ => {
                    "the executor is dead: no service can be started or stopped, no token saved; \
                     restart this daemon, and its supervisor stops what is up"
                }
            };
            self.node.alert(text.to_owned());
        }
    }
}
