//! Measures when the machine stalls, without looking at the daemons.
//!
//! On each processor a thread sleeps for a millisecond at a time, and notes when it wakes late. It
//! has ordinary priority, like the executors and the emulated dongle. So it needs no privilege, and
//! whatever keeps a real-time thread from that processor keeps it away too.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{self, Receiver, Sender};
use std::time::Duration;
use std::{io, thread};

use lifesign_os::clock;
use nix::sched::{CpuSet, sched_getaffinity, sched_setaffinity};
use nix::unistd::Pid;

/// How long a thread sleeps, in microseconds.
const PERIOD_US: u64 = 1_000;
/// A sleep that takes longer is a stall, in microseconds.
const LONGEST_SLEEP_US: u64 = 2 * PERIOD_US;
/// The calling thread.
const THIS_THREAD: Pid = Pid::from_raw(0);

/// The times in which some processor was not available, in microseconds of boot time.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Stalls(Vec<Range<u64>>);

impl Stalls {
    /// Joins the stalls that overlap, so that no time counts twice.
    pub(super) fn new(mut all: Vec<Range<u64>>) -> Self {
        all.sort_unstable_by_key(|stall| stall.start);
        all.dedup_by(|later, earlier| {
            let overlaps = later.start < earlier.end;
            if overlaps {
                earlier.end = earlier.end.max(later.end);
            }
            overlaps
        });
        Self(all)
    }

    /// Returns the whole length of each stall that reaches into `time`.
    pub(super) fn lengths_us(&self, time: Range<u64>) -> impl Iterator<Item = u64> + Clone {
        let within = self.0.iter().filter(move |it| it.start < time.end && time.start < it.end);
        within.map(|stall| stall.end - stall.start)
    }
}

/// The measuring threads; dropping it ends them.
#[derive(Debug)]
pub(super) struct StallMeter {
    /// When each thread woke last.
    woken_us: Vec<Arc<AtomicU64>>,
    news: Receiver<Range<u64>>,
    ended: Vec<Range<u64>>,
}

impl StallMeter {
    /// Starts to measure on every processor that this process may use.
    pub(super) fn start() -> io::Result<Self> {
        let allowed = sched_getaffinity(THIS_THREAD)?;
        let (sender, news) = mpsc::channel();
        let mut woken_us = Vec::new();
        for processor in (0..CpuSet::count()).filter(|it| allowed.is_set(*it) == Ok(true)) {
            let mut only = CpuSet::new();
            only.set(processor)?;
            let woken = Arc::new(AtomicU64::new(now_us()));
            woken_us.push(Arc::clone(&woken));
            let sender = sender.clone();
            thread::Builder::new().name("stalls".into()).spawn(move || {
                // A thread that cannot be pinned still sees what stops the whole machine.
                let _pinned = sched_setaffinity(THIS_THREAD, &only);
                measure(&woken, &sender);
            })?;
        }
        Ok(Self { woken_us, news, ended: Vec::new() })
    }

    /// Returns all stalls so far, including those that have not ended.
    pub(super) fn stalls(&mut self) -> Stalls {
        let now_us = now_us();
        let sleeps = self.woken_us.iter().map(|woken| woken.load(Ordering::Acquire)..now_us);
        let lasting: Vec<_> = sleeps.filter(is_stall).collect();
        self.ended.extend(self.news.try_iter());
        Stalls::new([&self.ended[..], &lasting].concat())
    }
}

fn measure(woken_us: &Arc<AtomicU64>, stalls: &Sender<Range<u64>>) {
    while Arc::strong_count(woken_us) > 1 {
        thread::sleep(Duration::from_micros(PERIOD_US));
        let sleep = woken_us.load(Ordering::Acquire)..now_us();
        if is_stall(&sleep) && stalls.send(sleep.clone()).is_err() {
            return;
        }
        woken_us.store(sleep.end, Ordering::Release);
    }
}

const fn is_stall(sleep: &Range<u64>) -> bool {
    sleep.end > sleep.start + LONGEST_SLEEP_US
}

/// Returns the time on the laboratory's clock, in microseconds.
pub(super) fn now_us() -> u64 {
    clock::now().as_micros()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stall_of_several_processors_counts_once() {
        let stalls = Stalls::new(vec![50..60, 12..30, 10..20, 14..16]);
        let lengths = |time| stalls.lengths_us(time).collect::<Vec<_>>();
        assert_eq!(lengths(0..100), [20, 10]);
        assert_eq!(lengths(29..50), [20]);
    }
}
