//! What wakes the decision thread: descriptors in one epoll set, and one timer.

use std::mem::MaybeUninit;
use std::os::fd::AsFd;

use lifesign_core::time::Instant;
use lifesign_net::link::Link;
use lifesign_os::clock::Timer;
use nix::errno::Errno;
use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags};
use nix::sys::signal::{SigSet, Signal};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use rustix::event::{Timespec, epoll};

/// What a descriptor in the epoll set belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Source {
    Timer,
    Signals,
    Addresses,
    Executor,
    Control,
    Pings,
    Watchdog,
    Routing,
    Tunnels,
    QuorumDisk,
    Link(u64),
}

impl Source {
    const fn number(self) -> u64 {
        match self {
            Self::Timer => 0,
            Self::Signals => 1,
            Self::Addresses => 2,
            Self::Executor => 3,
            Self::Control => 4,
            Self::Pings => 5,
            Self::Watchdog => 6,
            Self::Routing => 7,
            Self::Tunnels => 8,
            Self::QuorumDisk => 9,
            Self::Link(at) => 16 + at,
        }
    }

    const fn event(self) -> EpollEvent {
        EpollEvent::new(EpollFlags::EPOLLIN, self.number())
    }
}

/// Which sources have something to read, one bit each.
#[derive(Clone, Copy, Debug)]
pub(super) struct Ready(u64);

impl Ready {
    /// Every source may have something to read.
    pub(super) const ANYTHING: Self = Self(u64::MAX);
    /// No source has anything to read.
    pub(super) const NOTHING: Self = Self(0);

    fn of(events: &[epoll::Event]) -> Self {
        Self(events.iter().fold(0, |bits, event| bits | 1 << event.data.u64().min(63)))
    }

    /// Returns whether nothing but links or the timer has ended the wait.
    pub(super) const fn is_from_links_or_timer(self) -> bool {
        let others = self.0 & !(1 << Source::Timer.number());
        self.0 != 0 && others.trailing_zeros() as u64 >= Source::Link(0).number()
    }

    /// Returns whether `source` has something to read.
    pub(super) const fn has(self, source: Source) -> bool {
        self.0 >> source.number() & 1 == 1
    }
}

/// The epoll set, the timer and the signals.
#[derive(Debug)]
pub(super) struct WakeUps {
    epoll: Epoll,
    timer: Timer,
    signals: SignalFd,
}

impl WakeUps {
    /// Waits for `signals` and a timer, and for nothing else yet.
    ///
    /// # Errors
    /// Out of descriptors.
    pub(super) fn new(signals: SignalFd) -> Result<Self, Errno> {
        let epoll = Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?;
        let timer = Timer::new()?;
        epoll.add(&timer, Source::Timer.event())?;
        epoll.add(&signals, Source::Signals.event())?;
        Ok(Self { epoll, timer, signals })
    }

    /// Waits for `descriptor` from now on.
    ///
    /// # Errors
    /// Out of memory, or the descriptor cannot be waited for.
    pub(super) fn watch(&self, source: Source, descriptor: impl AsFd) -> Result<(), Errno> {
        self.epoll.add(descriptor, source.event())
    }

    /// Waits for `descriptor` no more. One whose other end has closed would always be ready.
    pub(super) fn forget(&self, descriptor: impl AsFd) {
        let _already = self.epoll.delete(descriptor);
    }

    /// Waits for the link with the index `at` from now on, if it is open.
    pub(super) fn watch_link(&self, at: usize, link: &Link) {
        let Some(descriptor) = link.descriptor() else { return };
        let mut event = Source::Link(at as u64).event();
        // It may be a number that was in the set before; then it is already being watched.
        if self.epoll.add(descriptor, event) == Err(Errno::EEXIST) {
            let _same = self.epoll.modify(descriptor, &mut event);
        }
    }

    /// Returns the next signal that has come.
    pub(super) fn poll_signal(&self) -> Option<Signal> {
        let signal = self.signals.read_signal().ok()??;
        Signal::try_from(i32::try_from(signal.ssi_signo).ok()?).ok()
    }

    /// Sleeps until `due`, or until a source has something to read.
    ///
    /// # Errors
    /// The kernel refuses to wait.
    pub(super) fn wait(&mut self, due: Instant) -> Result<Ready, Errno> {
        let mut events = [MaybeUninit::uninit(); 32];
        // Without a timer the loop would sleep through its deadlines: then it polls instead.
        let timeout = self.timer.arm(due).err().map(|_| Timespec { tv_sec: 0, tv_nsec: 1_000_000 });
        let ready = match epoll::wait(&self.epoll.0, &mut events, timeout.as_ref()) {
            Ok((events, _)) => Ready::of(events),
            Err(rustix::io::Errno::INTR) => Ready::NOTHING,
            Err(error) => return Err(Errno::from_raw(error.raw_os_error())),
        };
        if ready.has(Source::Timer) {
            self.timer.expire();
        }
        Ok(ready)
    }
}

/// Has the signals that the daemon handles come as something to read.
///
/// # Errors
/// Out of descriptors.
pub(super) fn catch_signals() -> Result<SignalFd, Errno> {
    let mut caught = SigSet::empty();
    caught.extend([Signal::SIGTERM, Signal::SIGINT, Signal::SIGHUP, Signal::SIGCHLD]);
    caught.thread_block()?;
    SignalFd::with_flags(&caught, SfdFlags::SFD_NONBLOCK | SfdFlags::SFD_CLOEXEC)
}
