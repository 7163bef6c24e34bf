//! The only place where a clock is read.
//!
//! Every decision uses [`now`]: `CLOCK_MONOTONIC_RAW` plus the time that the machine has slept. It
//! never steps, no time daemon changes its rate, and a promise cannot outlive a suspend.
//!
//! The kernel keeps no deadline on that clock. Its timers, its ticks and the clocks of BPF programs
//! all run like `CLOCK_BOOTTIME`, the *kernel's clock* here, which a time daemon may *slew* by up
//! to a tenth (`ADJ_TICK` in adjtimex(2)). A slew can begin while nobody is there to see it. So
//! where the kernel must not be late, it is always given [a tenth less](despite_slew).

mod slew;

use std::os::fd::{AsFd, BorrowedFd};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{SystemTime, UNIX_EPOCH};

use lifesign_core::time::{Duration, Instant};
use nix::errno::Errno;
use nix::poll::PollTimeout;
use nix::sys::timerfd::{ClockId, TimerFd, TimerFlags};
use nix::time::ClockId as Clock;
use rustix::time::ClockId::{Boottime, Monotonic, MonotonicRaw};
use rustix::time::{Itimerspec, TimerfdTimerFlags, Timespec, timerfd_settime};

pub use self::slew::{Slew, SlewMeter};

/// Returns the time since the machine started, sleep included, as its oscillator counts it.
///
/// Costs about a hundred nanoseconds: the kernel answers from a page mapped into the process.
///
/// # Panics
///
/// If the kernel has no `CLOCK_BOOTTIME` (Linux older than 2.6.39): without a clock nothing here is
/// safe.
#[must_use]
#[inline]
pub fn now() -> Instant {
    /// Each reading gives a little too little, so the largest counts.
    static SLEPT_US: AtomicU64 = AtomicU64::new(0);
    let slept_us = read_us(Boottime).saturating_sub(read_us(Monotonic));
    let known_us = SLEPT_US.load(Ordering::Relaxed);
    if slept_us > known_us {
        SLEPT_US.fetch_max(slept_us, Ordering::Relaxed);
    }
    Instant::from_micros(read_us(MonotonicRaw).saturating_add(slept_us.max(known_us)))
}

#[inline]
fn read_us(clock: rustix::time::ClockId) -> u64 {
    micros(rustix::time::clock_gettime(clock).try_into().expect("the boot is in the past"))
}

/// Returns by how many microseconds the kernel's clock is ahead of [`now`], or a little less.
fn kernel_lead_us() -> i64 {
    read_us(Boottime).wrapping_sub(now().as_micros()).cast_signed()
}

/// Returns the microseconds on the kernel's clock at `moment`, unless that is slewed in between.
#[must_use]
pub fn to_kernel_us(moment: Instant) -> u64 {
    moment.as_micros().saturating_add_signed(kernel_lead_us())
}

/// Returns the moment of these microseconds on the kernel's clock, likewise.
#[must_use]
pub fn from_kernel_us(kernel_us: u64) -> Instant {
    Instant::from_micros(kernel_us.saturating_add_signed(kernel_lead_us().saturating_neg()))
}

/// Returns a span on the kernel's clock that is over within `span`, however that is slewed.
#[must_use]
pub fn despite_slew(span: Duration) -> Duration {
    span.scaled(9, 10)
}

/// Returns a timeout for `poll` that is over within `span`, likewise, and within a minute.
#[must_use]
pub fn ending_within(span: Duration) -> PollTimeout {
    let millis = despite_slew(span).as_micros().div_ceil(1000).min(60_000);
    PollTimeout::try_from(millis).unwrap_or(PollTimeout::MAX)
}

/// Returns the microseconds since 1970 by the wall clock, on which no authority rests; 0 if it is
/// set before that.
#[must_use]
pub fn wall_us() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    micros(since)
}

/// Returns when the running tick of the kernel's timers began, in microseconds of a clock of its
/// own, and how long ago that was; both zero where that is not told.
#[must_use]
pub fn tick_us() -> (u64, u64) {
    let told = |clock: Clock| clock.now().map_or(0, |time| micros(time.into()));
    let begun_us = told(Clock::CLOCK_MONOTONIC_COARSE);
    (begun_us, told(Clock::CLOCK_MONOTONIC).saturating_sub(begun_us))
}

/// Returns the time on the clock by which a service manager dates events and orders messages
/// (`sd_notify(3)`), in microseconds. It stands still while the machine sleeps, so no authority
/// rests on it.
#[must_use]
pub fn monotonic_us() -> u64 {
    Clock::CLOCK_MONOTONIC.now().map_or(0, |time| micros(time.into()))
}

fn micros(since: std::time::Duration) -> u64 {
    u64::try_from(since.as_micros()).unwrap_or(u64::MAX)
}

/// One absolute deadline on the clock of [`now`], as a descriptor for epoll.
///
/// Readable from the deadline on, until [`consume`](Self::consume) or the next [`arm`](Self::arm).
/// A deadline that has already passed makes it readable at once. While the kernel's clock is
/// slewed, that comes up to a ninth of the wait earlier or later.
#[derive(Debug)]
pub struct Timer {
    descriptor: TimerFd,
    armed: Option<Instant>,
}

impl Timer {
    /// Returns a timer without a deadline.
    ///
    /// # Errors
    ///
    /// The kernel's: out of descriptors or memory.
    pub fn new() -> Result<Self, Errno> {
        let flags = TimerFlags::TFD_NONBLOCK | TimerFlags::TFD_CLOEXEC;
        let descriptor = TimerFd::new(ClockId::CLOCK_BOOTTIME, flags)?;
        Ok(Self { descriptor, armed: None })
    }

    /// Sets the deadline to `at`, replacing the former; no system call if it is the same.
    ///
    /// # Errors
    ///
    /// The kernel's, which it has no reason to give: deadlines past what it can count (`i64`
    /// seconds) are clamped.
    #[inline]
    pub fn arm(&mut self, at: Instant) -> Result<(), Errno> {
        if self.armed == Some(at) {
            return Ok(());
        }
        // Zero would disarm, so the earliest deadline is one microsecond after the start of the
        // machine.
        let since = std::time::Duration::from_micros(to_kernel_us(at).clamp(1, FURTHEST_US));
        let it_value = since.try_into().map_err(|_| Errno::EINVAL)?;
        let time = Itimerspec { it_interval: Timespec::default(), it_value };
        timerfd_settime(&self.descriptor, TimerfdTimerFlags::ABSTIME, &time)
            .map_err(|error| Errno::from_raw(error.raw_os_error()))?;
        self.armed = Some(at);
        Ok(())
    }

    /// Notes that the deadline has passed. The next one makes the descriptor unreadable again, so
    /// that it need not be read.
    pub const fn expire(&mut self) {
        self.armed = None;
    }

    /// Clears the deadline.
    ///
    /// # Errors
    ///
    /// The kernel's, which it has no reason to give.
    pub fn disarm(&mut self) -> Result<(), Errno> {
        self.armed = None;
        self.descriptor.unset()
    }

    /// Makes the descriptor unreadable again and returns whether the deadline had passed; never
    /// blocks.
    ///
    /// # Errors
    ///
    /// The kernel's, other than "not yet" and an interruption, which are both `false`.
    pub fn consume(&mut self) -> Result<bool, Errno> {
        match self.descriptor.wait() {
            Ok(()) => match self.armed.take().filter(|at| now() < *at) {
                Some(at) => self.arm(at).map(|()| false),
                None => Ok(true),
            },
            Err(Errno::EAGAIN | Errno::EINTR) => Ok(false),
            Err(errno) => Err(errno),
        }
    }

    /// Returns the deadline, if one is set and has not been consumed.
    #[must_use]
    pub fn deadline(&self) -> Option<Instant> {
        self.armed
    }
}

/// A century: beyond any deadline, within what the kernel counts in nanoseconds.
const FURTHEST_US: u64 = 100 * 366 * 24 * 3600 * 1_000_000;

impl AsFd for Timer {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.descriptor.as_fd()
    }
}

#[cfg(test)]
mod tests {
    use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

    use super::*;

    #[test]
    fn the_clock_does_not_run_backwards() {
        let mut before = now();
        for _ in 0..10_000 {
            let now = now();
            assert!(now >= before);
            before = now;
        }
        assert!(before > Instant::ZERO);
    }

    /// The two differ on most machines: the raw clock begins to count later in the boot.
    #[test]
    fn the_clock_is_the_one_that_no_time_daemon_slews() {
        let unslewed =
            || read_us(MonotonicRaw) + read_us(Boottime).saturating_sub(read_us(Monotonic));
        let (before, read) = (unslewed(), now().as_micros());
        let slept_at_most = read_us(Monotonic);
        let slept_at_most = read_us(Boottime) - slept_at_most + 1;
        assert!(before <= read + 1000 && read <= read_us(MonotonicRaw) + slept_at_most);
    }

    #[test]
    fn a_timeout_ends_in_time_on_a_clock_that_is_a_tenth_slow() {
        assert_eq!(ending_within(Duration::from_millis(10_000)), PollTimeout::from(9000_u16));
    }

    #[test]
    fn a_moment_is_found_on_the_clock_of_the_kernel() {
        let (earlier, moment) = (now(), from_kernel_us(read_us(Boottime)));
        let at_most = to_kernel_us(now());
        assert!(at_most <= read_us(Boottime) + 1 && earlier <= moment + Duration::from_micros(2));
    }

    #[test]
    fn a_passed_deadline_is_readable_at_once_and_a_future_one_is_not() {
        let mut timer = Timer::new().unwrap();
        assert!(!is_readable(&timer, PollTimeout::ZERO), "nothing armed");
        timer.arm(now() + Duration::from_millis(3_600_000)).unwrap();
        assert!(!is_readable(&timer, PollTimeout::ZERO), "an hour away");
        assert!(!timer.consume().unwrap());
        timer.arm(Instant::ZERO).unwrap();
        assert!(is_readable(&timer, PollTimeout::NONE), "long passed");
        assert!(timer.consume().unwrap());
        assert!(!is_readable(&timer, PollTimeout::ZERO), "consumed");
        assert_eq!(timer.deadline(), None);
    }

    #[test]
    fn the_deadline_is_on_the_clock_that_is_read() {
        let mut timer = Timer::new().unwrap();
        let deadline = now() + Duration::from_millis(20);
        timer.arm(deadline).unwrap();
        while !timer.consume().unwrap() {
            assert!(is_readable(&timer, PollTimeout::NONE));
        }
        assert!(now() >= deadline, "never early");
    }

    #[test]
    fn arming_again_after_consuming_works_with_the_same_deadline() {
        let mut timer = Timer::new().unwrap();
        timer.arm(Instant::from_micros(1)).unwrap();
        assert!(timer.consume().unwrap());
        timer.arm(Instant::from_micros(1)).unwrap();
        assert!(timer.consume().unwrap(), "a second expiry of the same deadline");
        timer.arm(Instant::from_micros(u64::MAX)).unwrap();
        timer.disarm().unwrap();
        assert!(!is_readable(&timer, PollTimeout::ZERO));
    }

    fn is_readable(timer: &Timer, timeout: PollTimeout) -> bool {
        let mut descriptors = [PollFd::new(timer.as_fd(), PollFlags::POLLIN)];
        poll(&mut descriptors, timeout).unwrap() == 1
    }
}
