//! The service manager, which is told when the daemon is ready and that it is alive.

use lifesign_core::time::{Duration, Instant};
use lifesign_os::service_manager::Notifier;

/// How often the service manager hears of the daemon if it does not say.
const IDLE: Duration = Duration::from_millis(1000);
/// How much time is asked for at once while the daemon leaves: so long after the daemon hangs, the
/// manager does what it does with a service that does not stop.
const MORE: Duration = Duration::from_millis(30_000);

/// The service manager that has started this daemon, if one has.
#[derive(Debug)]
pub(crate) struct ServiceManager {
    notifier: Option<Notifier>,
    /// When it is told next that the daemon is alive.
    next: Instant,
    is_ready: bool,
    /// Until when the daemon may take to stop what is up, once it leaves.
    leaves_until: Option<Instant>,
    /// The line that `systemctl status` shows.
    status: String,
}

impl ServiceManager {
    /// Begins with a daemon that is not ready.
    pub(crate) const fn new(notifier: Option<Notifier>, now: Instant) -> Self {
        Self { notifier, next: now, is_ready: false, leaves_until: None, status: String::new() }
    }

    /// Says that the daemon is ready, once, and that it is alive, if it is time.
    pub(crate) fn handle_timeout(&mut self, now: Instant) {
        let Some(notifier) = &mut self.notifier else { return };
        if !self.is_ready {
            self.is_ready = notifier.ready();
        }
        if now.has_reached(self.next) {
            let every = notifier.watchdog().unwrap_or(IDLE.times(10));
            notifier.alive();
            if self.leaves_until.is_some_and(|until| !now.has_reached(until)) {
                notifier.extend(MORE);
            }
            self.next = now + Duration::from_micros(every.as_micros() / 3);
        }
    }

    pub(crate) const fn is_listening(&self) -> bool {
        self.notifier.is_some()
    }

    /// Says in one line how the node is, if that has changed.
    pub(crate) fn set_status(&mut self, line: String) {
        if line != self.status && self.notifier.as_mut().is_some_and(|it| it.status(&line)) {
            self.status = line;
        }
    }

    /// Says that the daemon reads its settings again.
    pub(crate) fn handle_reload(&mut self) {
        if let Some(notifier) = &mut self.notifier {
            notifier.reloading();
        }
    }

    /// Says that the daemon goes on with what it has read, as soon as that gets through.
    pub(crate) const fn handle_reloaded(&mut self) {
        self.is_ready = false;
    }

    /// Returns when the service manager is told next that the daemon is alive.
    pub(crate) fn poll_timeout(&self) -> Option<Instant> {
        self.notifier.as_ref().map(|_| self.next)
    }

    /// Asks for more time from now on, for `longest` at most: the daemon leaves, and what it stops
    /// may take longer than the manager waits by itself.
    pub(crate) fn handle_leaving(&mut self, longest: Duration, now: Instant) {
        self.leaves_until = Some(now + longest);
        self.next = now;
    }

    /// Asks for so much time at once, because the daemon waits for other processes.
    pub(crate) fn extend(&mut self, more: Duration) {
        if let Some(notifier) = &mut self.notifier {
            notifier.extend(more);
        }
    }

    /// Says that the daemon ends.
    pub(crate) fn handle_end(&mut self) {
        if let Some(notifier) = &mut self.notifier {
            notifier.stopping();
        }
    }
}

#[cfg(test)]
mod tests {
    use lifesign_os::service_manager::NotifierExt;
    use std::os::unix::net::UnixDatagram;

    use lifesign_test_runner::files::Folder;

    use super::*;

    #[test]
    fn the_units_leave_alone_what_cleans_up_behind_a_daemon_and_what_the_other_one_needs() {
        let server = include_str!("../../../../systemd/lifesign.service");
        let witness = include_str!("../../../../systemd/lifesign-witness.service");
        for line in
            ["KillMode=process", "SendSIGKILL=no", "OOMPolicy=continue", "TasksMax=infinity"]
        {
            assert!(server.lines().any(|it| it == line), "{line}");
        }
        // systemd 252 logs an error for a type that it does not know; the packages add a drop-in.
        assert!(server.contains("\nType=notify\n") && !server.contains("\nType=notify-reload"));
        for line in ["RuntimeDirectoryPreserve=yes", "StartLimitIntervalSec=0"] {
            assert!(
                [server, witness].iter().all(|unit| unit.lines().any(|it| it == line)),
                "{line}"
            );
        }
    }

    #[test]
    fn a_daemon_that_leaves_asks_for_more_time_until_its_limits_are_over() {
        let folder = Folder::new("manager");
        let path = folder.path.join("notify");
        let socket = UnixDatagram::bind(&path).unwrap();
        socket.set_nonblocking(true).unwrap();
        let heard = || {
            let mut buffer = [0; 100];
            let next = || socket.recv(&mut buffer).ok().map(|len| buffer[..len].to_vec());
            let said: Vec<_> = core::iter::from_fn(next).collect();
            said.into_iter().map(|line| String::from_utf8(line).unwrap()).collect::<Vec<_>>()
        };
        let at = |seconds: u64| Instant::ZERO + Duration::from_millis(1000 * seconds);
        let notifier = Notifier::new(&path.to_string_lossy(), Some(Duration::from_millis(9000)));
        let mut manager = ServiceManager::new(Some(notifier.unwrap()), at(0));
        manager.handle_timeout(at(0));
        assert_eq!(heard(), ["READY=1", "WATCHDOG=1"]);
        manager.handle_reload();
        let said = heard();
        let (reloading, moment) = said[0].split_once('\n').unwrap();
        assert_eq!(reloading, "RELOADING=1");
        let moment = moment.strip_prefix("MONOTONIC_USEC=").unwrap();
        assert!(moment.parse::<u64>().unwrap() > 0, "{moment}");
        manager.handle_reloaded();
        manager.handle_timeout(at(0));
        assert_eq!(heard(), ["READY=1"]);
        manager.handle_leaving(Duration::from_millis(6000), at(1));
        for (second, is_extended) in [(1, true), (4, true), (7, false), (10, false)] {
            assert_eq!(manager.poll_timeout(), Some(at(second)));
            manager.handle_timeout(at(second));
            let more = is_extended.then_some("EXTEND_TIMEOUT_USEC=30000000");
            let expected: Vec<&str> = ["WATCHDOG=1"].into_iter().chain(more).collect();
            assert_eq!(heard(), expected, "after {second} s");
        }
    }
}
