//! The words that programs and the daemon share.

use std::sync::atomic::{AtomicU64, Ordering};

use super::super::mac::Mac;

/// A word in the record that the map has for each subject. Times are nanoseconds of
/// `CLOCK_BOOTTIME`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::virtual_ip) enum Field {
    /// Until when the subject may answer.
    Deadline,
    /// Until when the address may be installed by lifesign; zero if it is known to be gone.
    Installed,
    /// Not zero while the administrator has the address on loopback.
    DirectRouting,
    /// The interface on which the address is installed, or would be.
    Base,
    /// The macvlan on that interface if the address has one, else the interface again.
    Seat,
    /// The first of the [`ARRIVALS`] interfaces on which packets from the subject last arrived.
    Arrivals,
}

impl Field {
    /// Returns which word of the map this is for the subject in `place`.
    pub(in crate::virtual_ip) const fn of(self, place: usize) -> usize {
        OWN_MACS + place * RECORD_WORDS + self as usize
    }

    /// Returns how many bytes of the record come before it.
    pub(super) const fn offset(self) -> i16 {
        self as i16 * 8
    }
}

/// How many hardware addresses of this machine the map begins with. In place of the first stands
/// the [trailer](super::super::wire::Wires::trailer).
pub(in crate::virtual_ip) const OWN_MACS: usize = 33;
/// Enough for a packet that passes a port, a bond, a VLAN and a bridge.
pub(super) const ARRIVALS: u8 = 5;
const RECORD_WORDS: usize = Field::Arrivals as usize + ARRIVALS as usize;

/// Moves the deadline in `word`, which stands at `written_us` since this process last set it, to
/// `deadline_us`; returns where it stands since then.
///
/// Where another machine has announced the address, the programs closed it and noted when. Then it
/// is opened by support alone that answers something sent after that: support that reaches to
/// `deadline_us` was asked for at most `span_us` before. A machine that was paused has older
/// answers in its queues, which its clocks take for fresh ones.
pub(in crate::virtual_ip) fn extend(
    word: &AtomicU64,
    written_us: u64,
    (deadline_us, span_us): (u64, u64),
) -> u64 {
    let (written, deadline) = (written_us.saturating_mul(1000), deadline_us.saturating_mul(1000));
    let asked = deadline.saturating_sub(span_us.saturating_mul(1000));
    let mut there = word.load(Ordering::SeqCst);
    loop {
        if there != written && asked <= there {
            return written_us;
        }
        match word.compare_exchange(there, deadline, Ordering::SeqCst, Ordering::SeqCst) {
            Ok(_) => return deadline_us,
            Err(other) => there = other,
        }
    }
}

/// Returns a hardware address as programs compare it.
pub(in crate::virtual_ip) fn of_mac(mac: Mac) -> u64 {
    let [a, b, c, d, e, f] = mac;
    u64::from(u16::from_ne_bytes([e, f])) << 32 | u64::from(u32::from_ne_bytes([a, b, c, d]))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_closed_is_opened_by_support_that_was_asked_for_later() {
        let word = AtomicU64::new(1_000_000);
        let value = || word.load(Ordering::SeqCst);
        assert_eq!(extend(&word, 1000, (1100, 500)), 1100);
        assert_eq!(value(), 1_100_000);
        // Another machine announced the address at 700.
        word.store(700_000, Ordering::SeqCst);
        assert_eq!(extend(&word, 1100, (1200, 500)), 1100, "asked for at 700");
        assert_eq!(value(), 700_000);
        assert_eq!(extend(&word, 1100, (1201, 500)), 1201);
        assert_eq!(value(), 1_201_000);
    }
}
