//! A thread for system calls that may wait, which the decision thread must not make.

use std::os::fd::{AsFd, BorrowedFd};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};

use lifesign_core::time::Instant;
use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::eventfd::{EfdFlags, EventFd};

use super::{clock, realtime, sys};

/// A running thread. Dropping this ends it, and waits for that.
#[derive(Debug)]
pub struct Worker {
    alarm: Arc<Alarm>,
    /// In a lock only so that the worker's owner is unwind safe.
    thread: Mutex<Option<JoinHandle<()>>>,
}

/// What a worker sleeps on.
#[derive(Debug)]
pub struct Alarm {
    bell: EventFd,
    is_over: AtomicBool,
}

impl Worker {
    /// Runs `work` in the caller's network namespace. No process may be forked from here on that
    /// goes on to use the worker.
    pub fn start(name: &str, work: impl FnOnce(&Alarm) + Send + 'static) -> Result<Self, Errno> {
        let bell = EventFd::from_flags(EfdFlags::EFD_CLOEXEC | EfdFlags::EFD_NONBLOCK)?;
        let alarm = Arc::new(Alarm { bell, is_over: AtomicBool::new(false) });
        let shared = Arc::clone(&alarm);
        let builder = thread::Builder::new().name(name.to_owned()).stack_size(STACK_LEN);
        let thread = builder.spawn(move || {
            // It shares the allocator's lock with the decision thread, so ordinary programs must
            // not keep it from a processor. Where that is refused, it is refused to both.
            let _ = sys::set_fifo_priority(realtime::PRIORITY - 1);
            work(&shared);
        });
        let thread = thread.map_err(|error| Errno::from_raw(error.raw_os_error().unwrap_or(0)))?;
        Ok(Self { alarm, thread: Mutex::new(Some(thread)) })
    }

    /// Ends the thread's present or next [`Alarm::wait`].
    pub fn wake(&self) {
        // It fails only if the bell is ringing already.
        let _ = self.alarm.bell.write(1);
    }
}

impl Drop for Worker {
    fn drop(&mut self) {
        self.alarm.is_over.store(true, Ordering::SeqCst);
        self.wake();
        // A panic has been reported where it happened.
        let _ = lock(&self.thread).take().map(JoinHandle::join);
    }
}

impl Alarm {
    /// Sleeps until the worker is woken, `source` is readable, or `until`. Returns whether to go
    /// on.
    pub fn wait(&self, source: Option<BorrowedFd<'_>>, until: Option<Instant>) -> bool {
        let bell = self.bell.as_fd();
        let mut sources =
            [bell, source.unwrap_or(bell)].map(|it| PollFd::new(it, PollFlags::POLLIN));
        let millis = until.map(|until| until.since(clock::now()).as_micros().div_ceil(1000));
        let timeout = millis.and_then(|millis| PollTimeout::try_from(millis).ok());
        // An interruption is like an early wake-up, and a silent bell has nothing to read.
        if poll(&mut sources, timeout.unwrap_or(PollTimeout::NONE)) != Ok(0) {
            let _ = self.bell.read();
        }
        !self.is_over()
    }

    /// Returns whether the thread is to end.
    pub fn is_over(&self) -> bool {
        self.is_over.load(Ordering::SeqCst)
    }
}

/// Locks what a worker shares, also after the other thread has panicked.
pub fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The daemon locks its memory, so each stack is paid for in full.
const STACK_LEN: usize = 64 * 1024;
