//! Starting and stopping one group: addresses first, then services in order; back in reverse.
//!
//! A [`Lifecycle`] is told what the engine wants and what has happened, and answers with the next
//! thing to do. It does nothing itself.
//!
//! The addresses answer until the services have stopped. Once they were silenced, they stay so.
//!
//! An init script is asked before its start, and not started if it runs already. Every agent is
//! asked after its stop, and has stopped only if it says so.
//!
//! A promotable service is the first one, and is promoted before the addresses are taken: no client
//! reaches a replica that is not promoted yet.
//!
//! *Early* services start before the addresses too, and stop after these have fallen silent. A
//! restart in place leaves the addresses as they are.
//!
//! A stop ends at a service that does not stop: those before it carry it, as a file system does.

use alloc::vec::Vec;

use crate::service::action::{Action, Probes};

/// Something to do for a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Step {
    /// Ask on the wire whether another machine has the addresses.
    Probe,
    /// Take the addresses.
    Acquire,
    /// Give the addresses up.
    Release,
    /// Run a service's command.
    Run(usize, Action),
    /// End the command that runs.
    Cancel,
    /// Tell the engine that the group has started.
    Started,
    /// A service was restarted in place, and all is up again.
    Restarted,
    /// Give the group up: a service could not be restarted in place.
    Failed,
    /// Tell the engine that the group could not be started.
    StartFailed,
    /// Tell the engine that the group has stopped.
    Stopped,
    /// Tell the engine that the group could not be stopped.
    StopFailed,
}

/// How far a group is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Progress {
    /// Nothing of it is up.
    Down,
    /// The wire is being asked whether another machine has the addresses.
    Probing,
    /// The addresses are being taken.
    Acquiring,
    /// This service is being started, or asked whether it runs; those before it are up.
    Starting(usize),
    /// All of it is up.
    Up,
    /// A start command is being ended before the services are stopped from this one on, downwards.
    Cancelling(usize),
    /// This service is being stopped, or asked whether it is; those after it are down.
    Stopping(usize),
    /// The addresses are being given up.
    Releasing,
    /// Something did not stop.
    Stuck,
}

/// How far one group is on its way up or down.
#[derive(Clone, Debug, Hash)]
pub struct Lifecycle {
    progress: Progress,
    /// By which each service is asked before its start and after its stop, or not.
    services: Vec<Conventions>,
    /// The last service that has not stopped.
    unstopped: Option<usize>,
    /// Whether a stop goes on beyond it, because another node may start the group regardless.
    pub(crate) is_forced: bool,
    /// Whether the restart pauses before its first start, so that other services can come in.
    is_exchanging: bool,
    /// Which service is restarted in place, with those after it.
    restarted: Option<usize>,
    /// Whether the first service is promotable.
    is_promotable: bool,
    /// How many services are early, and how many will be at the next start.
    early: usize,
    next_early: usize,
    /// How many this start has started or promoted before it asked for the addresses.
    started: usize,
    has_addresses: bool,
}

/// The conventions of one service.
#[derive(Clone, Copy, Debug, Default, Hash)]
struct Conventions {
    /// That of what runs, or ran last.
    present: Probes,
    /// That of the next start.
    next: Probes,
}

impl Lifecycle {
    /// Returns the lifecycle of a group that is down. Only its first service can be promotable.
    #[must_use]
    pub fn new(services: &[Probes], is_promotable: bool) -> Self {
        Self {
            progress: Progress::Down,
            services: services.iter().copied().map(Conventions::new).collect(),
            unstopped: None,
            is_forced: false,
            is_exchanging: false,
            restarted: None,
            is_promotable,
            early: 0,
            next_early: 0,
            started: 0,
            has_addresses: false,
        }
    }

    /// Starts the group with these services from now on. While any of it is up, they are as many as
    /// before, except in the pause of a restart.
    pub fn set_services(&mut self, services: &[Probes], is_promotable: bool) {
        if !self.is_up() {
            self.services = services.iter().copied().map(Conventions::new).collect();
            self.is_promotable = is_promotable;
        } else if self.paused_at().is_some() {
            self.services.resize_with(services.len(), Conventions::default);
        }
        for (conventions, probes) in self.services.iter_mut().zip(services) {
            conventions.next = *probes;
        }
    }

    /// Has so many services be early from the next start on.
    pub(crate) const fn set_early(&mut self, count: usize) {
        self.next_early = count;
    }

    /// Returns whether a service may run.
    pub(crate) fn has_services(&self) -> bool {
        self.is_up() && (self.progress != Progress::Acquiring || self.started > 0)
    }

    /// Returns how many of the first services may run. The rest has not started, or has stopped.
    pub(crate) fn may_run(&self) -> usize {
        let last = match self.progress {
            Progress::Down | Progress::Probing => None,
            Progress::Acquiring => self.started.checked_sub(1),
            Progress::Starting(at) if self.paused_at().is_some() => at.checked_sub(1),
            Progress::Up => self.services.len().checked_sub(1),
            Progress::Starting(at) | Progress::Cancelling(at) | Progress::Stopping(at) => {
                self.unstopped.max(Some(at))
            }
            Progress::Releasing | Progress::Stuck => self.unstopped,
        };
        last.map_or(0, |at| at + 1)
    }

    /// Returns whether the addresses have to fall silent before the next step of a stop.
    pub(crate) const fn is_time_for_silence(&self) -> bool {
        let is_early = matches!(self.progress, Progress::Stopping(at) if at < self.early);
        is_early && self.has_addresses && self.is_stopping()
    }

    /// Begins to start the early services, unless it is the turn of the addresses.
    pub(crate) fn start_early(&mut self) -> Option<Step> {
        (self.started < self.early).then(|| self.start_service(self.started))?
    }

    /// Returns how far the group is.
    #[must_use]
    pub const fn progress(&self) -> Progress {
        self.progress
    }

    /// Returns whether any of it may be up.
    #[must_use]
    pub fn is_up(&self) -> bool {
        !matches!(self.progress, Progress::Down | Progress::Probing)
    }

    /// Returns whether the addresses are answered for.
    #[must_use]
    pub const fn has_addresses(&self) -> bool {
        self.has_addresses
    }

    /// The addresses have fallen silent before their turn.
    pub const fn silenced(&mut self) {
        self.has_addresses = false;
    }

    /// Returns whether all of it is being stopped, or could not be.
    #[must_use]
    pub const fn is_stopping(&self) -> bool {
        match self.progress {
            Progress::Cancelling(_) | Progress::Releasing | Progress::Stuck => true,
            // A service that is being restarted in place need not be stopped.
            Progress::Stopping(_) => self.restarted.is_none(),
            _ => false,
        }
    }

    /// Begins to start; if it `needs_probe`, the wire is asked before the addresses are taken.
    pub fn start(&mut self, needs_probe: bool) -> Option<Step> {
        if self.progress != Progress::Down {
            return None;
        }
        let (progress, step) = if needs_probe {
            (Progress::Probing, Step::Probe)
        } else {
            (Progress::Acquiring, Step::Acquire)
        };
        (self.progress, self.is_forced) = (progress, false);
        (self.early, self.started) = (self.next_early.min(self.services.len()), 0);
        Some(step)
    }

    /// Goes on after the probe, which has found the addresses free or not.
    pub fn probed(&mut self, is_free: bool) -> Option<Step> {
        if self.progress != Progress::Probing {
            return None;
        }
        self.progress = if is_free { Progress::Acquiring } else { Progress::Down };
        Some(if is_free { Step::Acquire } else { Step::StartFailed })
    }

    /// Returns whether the start waits for word that the first service is to be promoted.
    #[must_use]
    pub fn awaits_promotion(&self) -> bool {
        self.progress == Progress::Acquiring && self.is_promotable && self.started == 0
    }

    /// Returns whether the first service is being stopped, or was.
    pub(crate) const fn is_first_stopping(&self) -> bool {
        match self.progress {
            Progress::Cancelling(0) | Progress::Stopping(0) | Progress::Down => true,
            Progress::Releasing | Progress::Stuck => !self.has_spared_services(),
            _ => false,
        }
    }

    /// Returns the service at which the stop has failed.
    pub(crate) const fn unstopped(&self) -> Option<usize> {
        self.unstopped
    }

    /// Returns whether services run on because they carry that one.
    pub(crate) const fn has_spared_services(&self) -> bool {
        matches!(self.unstopped, Some(1..)) && !self.is_forced
    }

    /// The first service is to be promoted, or not.
    pub fn elected(&mut self, is_elected: bool) -> Option<Step> {
        if is_elected { self.start_service(0) } else { self.acquired(false) }
    }

    /// The addresses were taken, or not.
    pub fn acquired(&mut self, is_taken: bool) -> Option<Step> {
        if self.progress != Progress::Acquiring {
            return None;
        }
        self.has_addresses = is_taken;
        if !is_taken {
            if self.started == 0 {
                self.progress = Progress::Down;
            }
            return Some(Step::StartFailed);
        }
        self.start_service(self.started)
    }

    /// A command of a service has ended, and all is as it should be, or not.
    pub fn done(&mut self, service: usize, action: Action, is_good: bool) -> Option<Step> {
        match (self.progress, action) {
            (Progress::Starting(at), Action::Look) if at == service && !is_good => {
                Some(Step::Run(at, Action::Start))
            }
            (Progress::Starting(0), Action::Start) if self.is_promotable && is_good => {
                (self.progress, self.started) = (Progress::Acquiring, 1);
                Some(Step::Acquire)
            }
            (Progress::Starting(at), Action::Look | Action::Start) if at == service => {
                if is_good && at + 1 == self.early && self.restarted.is_none() {
                    (self.progress, self.started) = (Progress::Acquiring, at + 1);
                    return Some(Step::Acquire);
                } else if is_good {
                    return self.start_service(at + 1);
                }
                // What failed half-way is stopped like what is up.
                let was_up = self.restarted.take().is_some();
                Some(if was_up { Step::Failed } else { Step::StartFailed })
            }
            (Progress::Cancelling(at), Action::Look | Action::Start) if at == service => {
                self.stop_service(Some(at))
            }
            (Progress::Stopping(at), Action::Stop)
                if at == service && is_good && self.convention(at).is_verified =>
            {
                Some(Step::Run(at, Action::Verify))
            }
            (Progress::Stopping(at), Action::Stop | Action::Verify)
                if at == service && self.restarted.is_some() =>
            {
                self.stopped_in_place(at, is_good)
            }
            (Progress::Stopping(at), Action::Stop | Action::Verify) if at == service => {
                self.unstopped = self.unstopped.max((!is_good).then_some(at));
                self.stop_service(at.checked_sub(1).filter(|_| is_good || self.is_forced))
            }
            _ => None,
        }
    }

    /// Begins to stop `service` and those after it, and to start them again; the addresses and the
    /// services before it stay as they are.
    pub fn restart(&mut self, service: usize) -> Option<Step> {
        if self.progress != Progress::Up || service >= self.services.len() {
            return None;
        }
        (self.restarted, self.is_exchanging) = (Some(service), false);
        self.stop_service(self.services.len().checked_sub(1))
    }

    /// Does the same with a pause between the stops and the starts. All services may be `kept`.
    pub(crate) fn exchange(&mut self, kept: usize) -> Option<Step> {
        let step = self.restart(kept);
        (self.restarted, self.is_exchanging) = (Some(kept), true);
        if step.is_none() {
            self.progress = Progress::Starting(kept);
        }
        step
    }

    /// Returns how many services run, if a restart is in that pause.
    pub(crate) fn paused_at(&self) -> Option<usize> {
        self.restarted.filter(|at| self.is_exchanging && self.progress == Progress::Starting(*at))
    }

    /// Ends that pause.
    pub(crate) fn resume(&mut self) -> Option<Step> {
        let first = self.paused_at()?;
        self.is_exchanging = false;
        self.early = self.next_early.min(self.services.len());
        self.start_service(first)
    }

    /// Begins to stop, from wherever it is.
    pub fn stop(&mut self) -> Option<Step> {
        let is_paused = self.paused_at().is_some();
        self.restarted = None;
        match self.progress {
            Progress::Down => Some(Step::Stopped),
            Progress::Probing => {
                self.progress = Progress::Down;
                Some(Step::Stopped)
            }
            Progress::Acquiring => self.stop_service(self.started.checked_sub(1)),
            Progress::Starting(at) if is_paused => self.stop_service(at.checked_sub(1)),
            Progress::Starting(at) => {
                self.progress = Progress::Cancelling(at);
                Some(Step::Cancel)
            }
            Progress::Up => self.stop_service(self.services.len().checked_sub(1)),
            Progress::Stuck => {
                let again = self.unstopped.take();
                self.stop_service(again)
            }
            Progress::Cancelling(_) | Progress::Stopping(_) | Progress::Releasing => None,
        }
    }

    /// No command was running when one was to be cancelled.
    pub fn nothing_to_cancel(&mut self) -> Option<Step> {
        match self.progress {
            Progress::Cancelling(at) => self.stop_service(Some(at)),
            _ => None,
        }
    }

    /// The addresses were given up, or not.
    pub fn released(&mut self, is_gone: bool) -> Option<Step> {
        if self.progress != Progress::Releasing {
            return None;
        }
        let is_stopped = is_gone && self.unstopped.is_none();
        self.progress = if is_stopped { Progress::Down } else { Progress::Stuck };
        Some(if is_stopped { Step::Stopped } else { Step::StopFailed })
    }

    /// A service has stopped that is to be started again, or has not.
    fn stopped_in_place(&mut self, at: usize, is_good: bool) -> Option<Step> {
        let first = self.restarted?;
        if !is_good {
            // It may still run, so it is not started again; the whole group is stopped from here.
            self.restarted = None;
            self.progress = Progress::Up;
            return Some(Step::Failed);
        }
        if at == first && self.is_exchanging {
            self.progress = Progress::Starting(first);
            return None;
        }
        if at > first { self.stop_service(at.checked_sub(1)) } else { self.start_service(first) }
    }

    fn start_service(&mut self, at: usize) -> Option<Step> {
        if at < self.services.len() {
            self.progress = Progress::Starting(at);
            if at == 0 && self.is_promotable {
                self.has_addresses = false;
            }
            if let Some(conventions) = self.services.get_mut(at) {
                conventions.present = conventions.next;
            }
            let is_asked_first = self.convention(at).is_asked_first;
            return Some(Step::Run(at, if is_asked_first { Action::Look } else { Action::Start }));
        }
        self.progress = Progress::Up;
        Some(if self.restarted.take().is_some() { Step::Restarted } else { Step::Started })
    }

    fn stop_service(&mut self, at: Option<usize>) -> Option<Step> {
        match at.filter(|at| *at < self.services.len()) {
            Some(at) => {
                self.progress = Progress::Stopping(at);
                Some(Step::Run(at, Action::Stop))
            }
            None => {
                (self.progress, self.has_addresses) = (Progress::Releasing, false);
                Some(Step::Release)
            }
        }
    }

    fn convention(&self, at: usize) -> Probes {
        self.services.get(at).copied().unwrap_or_default().present
    }
}

impl Conventions {
    const fn new(probes: Probes) -> Self {
        Self { present: probes, next: probes }
    }
}

#[cfg(test)]
mod tests;
