//! Sees that a time daemon slews the kernel's clock. Nothing is decided by that: it is for people.

use core::fmt;

use lifesign_core::time::{Duration, Instant};

/// Over how long the two clocks are compared.
const WINDOW: Duration = Duration::from_millis(1000);
/// A reading that takes longer was interrupted, and is left out.
const LONGEST_READING: Duration = Duration::from_millis(1);
/// The slew that is worth telling, in thousandths: the default of `clock_error`.
const NOTABLE: u64 = 10;

/// By how many thousandths the kernel's clock runs fast.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Slew(i64);

impl fmt::Display for Slew {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (size, way) = (self.0.unsigned_abs(), if self.0 < 0 { "slow" } else { "fast" });
        write!(
            out,
            "the clock of this machine is slewed, and runs {}.{} % {way}; lifesign allows for that, \
             but releases before 0.4.0 do not: limit it with `maxslewrate 500` in chrony.conf",
            size / 10,
            size % 10
        )
    }
}

/// Compares the kernel's clock with [`now`](super::now).
#[derive(Debug, Default)]
pub struct SlewMeter {
    /// The last reading, and by how many microseconds the kernel's clock was ahead then.
    last: Option<(Instant, i64)>,
    slew: Option<Slew>,
}

impl SlewMeter {
    /// Reads both clocks, if that is due.
    pub fn look(&mut self, now: Instant) {
        if self.last.is_none_or(|(last, _)| now.since(last) >= WINDOW) {
            let (before, lead_us, after) = (super::now(), super::kernel_lead_us(), super::now());
            if after.since(before) <= LONGEST_READING {
                self.record(after, lead_us);
            }
        }
    }

    /// Returns the slew between the last two readings, if it is worth telling.
    #[must_use]
    pub const fn slew(&self) -> Option<Slew> {
        self.slew
    }

    fn record(&mut self, at: Instant, lead_us: i64) {
        if let Some((last, last_lead_us)) = self.last.replace((at, lead_us)) {
            let millis = at.since(last).as_millis().max(1).cast_signed();
            let slew = Slew(lead_us.saturating_sub(last_lead_us) / millis);
            self.slew = Some(slew).filter(|slew| slew.0.unsigned_abs() > NOTABLE);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slew_is_told_while_it_lasts_and_an_ordinary_correction_is_not() {
        let (mut meter, mut at, mut lead_us) = (SlewMeter::default(), Instant::ZERO, 144_000);
        let told = [0, 500, -83_333, 83_333, -500].map(|millionths| {
            (at, lead_us) = (at + WINDOW.times(2), lead_us + 2 * millionths);
            meter.record(at, lead_us);
            meter.slew()
        });
        assert_eq!(told, [None, None, Some(Slew(-83)), Some(Slew(83)), None]);
    }
}
