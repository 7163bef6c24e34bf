//! How late this machine is by itself: a timer each millisecond, in the daemon's scheduling class.

use std::collections::BTreeMap;
use std::{io, thread};

use lifesign_core::time::Duration;
use lifesign_os::clock;
use lifesign_os::realtime::{self, PRIORITY};

use super::Delays;

/// Measures for `lasting`.
///
/// # Errors
/// What the kernel refused for the thread.
pub(super) fn measure(lasting: Duration) -> io::Result<Delays> {
    // The priority ends with the thread.
    let measuring = thread::Builder::new().name("timer".into()).spawn(move || {
        // Without it the machine looks as restless as it would be for a daemon without it.
        let _class = realtime::hurry(PRIORITY);
        let end = clock::now() + lasting;
        let (mut late, mut total) = (BTreeMap::new(), 0);
        let mut before = clock::now();
        while before < end {
            thread::sleep(std::time::Duration::from_micros(INTERVAL_US));
            let now = clock::now();
            let gap_us = now.since(before).as_micros();
            // Timers that were due meanwhile count as well, for the time that was observed.
            total += (gap_us / INTERVAL_US).max(1);
            *late.entry(gap_us.saturating_sub(INTERVAL_US) / 1_000).or_default() += 1;
            before = now;
        }
        Delays::of_timers(late, total, INTERVAL_US)
    })?;
    measuring.join().map_err(|_| io::Error::other("the thread with the timer panicked"))
}

const INTERVAL_US: u64 = 1_000;
