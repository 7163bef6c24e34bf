//! A command in the executor, from its request to its end. Nothing here waits for a file system,
//! so a mount that hangs delays only the commands that need it.
//!
//! A command is [not started](Outcome::NotStarted) only if it cannot be as things are, as when its
//! program is missing. One that finds no memory, no process or a mount that fails is tried again
//! until its time is over.

use std::io;
use std::os::fd::BorrowedFd;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, TryRecvError, channel};
use std::thread;

use lifesign_core::time::{Duration, Instant};
use lifesign_os::error_text;
use lifesign_os::sys::lifeline::Lifeline;
use nix::errno::Errno;
use nix::sys::eventfd::EventFd;

use super::backlog::Urgency;
use super::message::{Outcome, Run, Secret};
use super::running::{Prepared, Remains, Running};
use super::table;

/// How soon a command is tried again.
const AGAIN: Duration = Duration::from_millis(50);

/// A command that has not been reported yet.
pub(super) struct Attempt {
    run: Run,
    asked: Instant,
    stage: Stage,
    is_cancelled: bool,
    /// Why the last try has failed.
    obstacle: Option<io::Error>,
}

enum Stage {
    /// It is tried at this moment.
    Due(Instant),
    /// A thread reads the files that it needs.
    Reading(Receiver<io::Result<Prepared>>),
    Running(Box<Running>),
}

/// The end of a command.
pub(super) struct Ended {
    pub(super) outcome: Outcome,
    pub(super) output: String,
    pub(super) took: Duration,
    pub(super) remains: Remains,
}

/// The threads that read files for commands.
pub(super) struct Readers {
    /// Wakes the executor.
    ready: Arc<EventFd>,
    /// Those that have outlasted their commands. No second one is sent after the same files.
    hanging: Vec<Hanging>,
}

struct Hanging {
    program: Option<String>,
    secrets: Vec<Secret>,
    result: Receiver<io::Result<Prepared>>,
}

impl Readers {
    pub(super) const fn new(ready: Arc<EventFd>) -> Self {
        Self { ready, hanging: Vec::new() }
    }

    fn read(&mut self, run: &Run) -> io::Result<Receiver<io::Result<Prepared>>> {
        self.hanging.retain(|reader| matches!(reader.result.try_recv(), Err(TryRecvError::Empty)));
        let is_same = |reader: &Hanging| {
            reader.program.as_ref() == run.command.arguments.first()
                && reader.secrets == run.command.secrets
        };
        if self.hanging.iter().any(is_same) {
            return Err(Errno::EBUSY.into());
        }
        let (run, ready, (sender, result)) = (run.clone(), Arc::clone(&self.ready), channel());
        thread::Builder::new().name("read".into()).spawn(move || {
            let _heard = sender.send(Prepared::read(&run.command, run.ties.turn.as_ref()));
            let _woken = ready.write(1);
        })?;
        Ok(result)
    }
}

impl table::Attempt for Attempt {
    fn run(&self) -> &Run {
        &self.run
    }

    fn cancel(&mut self, now: Instant) {
        self.is_cancelled = true;
        if let Stage::Running(running) = &mut self.stage {
            running.cancel(now);
        }
    }
}

impl Attempt {
    pub(super) const fn new(run: Run, now: Instant) -> Self {
        Self { run, asked: now, stage: Stage::Due(now), is_cancelled: false, obstacle: None }
    }

    /// Does what is due, and returns how the command has ended if it has.
    pub(super) fn step(&mut self, readers: &mut Readers, now: Instant) -> Option<Ended> {
        // The time of a question does not run while it lets others pass.
        if self.waiting_since(now).is_some() && self.obstacle.is_none() {
            self.asked = now;
        }
        let is_late = self.obstacle.is_some() || matches!(self.stage, Stage::Reading(_));
        let tried = match &mut self.stage {
            Stage::Running(running) => match running.step(now)? {
                Ok(outcome) => return Some(self.end(outcome, readers, now)),
                Err(error) => Err(error),
            },
            _ if self.is_cancelled => return Some(self.end(Outcome::Cancelled, readers, now)),
            _ if is_late && now.has_reached(self.run.command.deadline(self.asked)) => {
                return Some(self.end(Outcome::TimedOut, readers, now));
            }
            Stage::Due(due) if now < *due => return None,
            Stage::Due(_) => self.begin(readers),
            Stage::Reading(result) => result.try_recv().ok()?.and_then(|it| self.start(it)),
        };
        match tried {
            Ok(stage) => (self.stage, self.obstacle) = (stage, None),
            Err(error) if is_lasting(&error) => {
                return Some(self.end(Outcome::NotStarted(error.to_string()), readers, now));
            }
            Err(error) => (self.stage, self.obstacle) = (Stage::Due(now + AGAIN), Some(error)),
        }
        None
    }

    /// Returns since when it waits, if it is a question and [`step`](Self::step) would begin it.
    pub(super) fn waiting_since(&self, now: Instant) -> Option<Instant> {
        let Stage::Due(due) = self.stage else { return None };
        let is_question = self.run.ties.urgency != Urgency::Change;
        let is_over =
            self.obstacle.is_some() && now.has_reached(self.run.command.deadline(self.asked));
        (is_question && !self.is_cancelled && !is_over && now.has_reached(due)).then_some(due)
    }

    /// Returns whether [`step`](Self::step) may have work although no descriptor is readable.
    pub(super) fn is_due(&self, now: Instant) -> bool {
        !matches!(self.stage, Stage::Running(_)) || now.has_reached(self.poll_timeout())
    }

    pub(super) fn poll_timeout(&self) -> Instant {
        match &self.stage {
            Stage::Running(running) => running.poll_timeout(),
            _ if self.is_cancelled => Instant::ZERO,
            Stage::Due(due) => *due,
            Stage::Reading(_) => self.run.command.deadline(self.asked),
        }
    }

    pub(super) fn descriptors(&self) -> impl Iterator<Item = BorrowedFd<'_>> {
        let running = if let Stage::Running(running) = &self.stage { Some(running) } else { None };
        running.into_iter().flat_map(|running| running.descriptors())
    }

    fn begin(&self, readers: &mut Readers) -> io::Result<Stage> {
        if self.run.ties.turn.is_none() && self.run.command.secrets.is_empty() {
            return self.start(Prepared::read(&self.run.command, None)?);
        }
        readers.read(&self.run).map(Stage::Reading)
    }

    fn start(&self, prepared: Prepared) -> io::Result<Stage> {
        let lifeline = self.run.ties.is_start.then(Lifeline::new).transpose()?;
        let mut running = Running::start(&self.run.command, prepared, self.asked)?;
        lifeline.into_iter().for_each(|lifeline| running.tie(lifeline));
        Ok(Stage::Running(Box::new(running)))
    }

    fn end(&mut self, outcome: Outcome, readers: &mut Readers, now: Instant) -> Ended {
        let mut output = self.obstacle.as_ref().map(error_text).unwrap_or_default();
        let mut remains = Remains::default();
        match std::mem::replace(&mut self.stage, Stage::Due(now)) {
            Stage::Running(mut running) => {
                output = running.take_output();
                remains = running.into_remains(&outcome);
            }
            Stage::Reading(result) => readers.hanging.push(Hanging {
                program: self.run.command.arguments.first().cloned(),
                secrets: self.run.command.secrets.clone(),
                result,
            }),
            Stage::Due(_) => {}
        }
        Ended { outcome, output, took: now.since(self.asked), remains }
    }
}

/// Returns whether an error is about the command, and not about the moment.
fn is_lasting(error: &io::Error) -> bool {
    error.raw_os_error().map(Errno::from_raw).is_none_or(|errno| {
        matches!(
            errno,
            Errno::ENOENT
                | Errno::ENOTDIR
                | Errno::EISDIR
                | Errno::ELOOP
                | Errno::ENAMETOOLONG
                | Errno::EACCES
                | Errno::EPERM
                | Errno::ENOEXEC
                | Errno::ELIBBAD
                | Errno::E2BIG
                | Errno::EINVAL
        )
    })
}
