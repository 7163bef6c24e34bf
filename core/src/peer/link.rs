//! What one peer's frames on one link tell: when they arrive, and which of them came before.

use core::hash::{Hash, Hasher};

use serde::{Deserialize, Serialize};

use crate::arrival::ArrivalStats;

/// One link as it is seen from one peer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct PeerLink {
    /// When the peer's frames arrived on this link, and how late.
    pub expectation: ArrivalStats,
    pub(super) window: ReplayWindow,
}

/// Which of the last 64 sequence numbers of one start have arrived on one link.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct ReplayWindow {
    newest: u64,
    /// One bit for each number, the newest lowest.
    seen: u64,
}

/// Two states that differ only in which older numbers have arrived have the same hash: the
/// difference decides something only when a frame with one of these numbers still arrives. A search
/// that treats states with the same hash as one must itself distinguish whether a frame on its way
/// has arrived before.
impl Hash for ReplayWindow {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.newest.hash(state);
    }
}

impl ReplayWindow {
    /// Returns whether `number` is the one after the newest that has arrived.
    pub(super) const fn is_next(&self, number: u64) -> bool {
        self.newest.wrapping_add(1) == number
    }

    /// Records `number`, and returns whether it arrives for the first time. A number too old for
    /// the window counts as one that has arrived before.
    pub(super) fn first_time(&mut self, number: u64) -> bool {
        if number > self.newest {
            let ahead = number - self.newest;
            self.seen = if ahead < 64 { self.seen << ahead } else { 0 } | 1;
            self.newest = number;
            return true;
        }
        let behind = self.newest - number;
        if behind >= 64 || self.seen >> behind & 1 == 1 {
            return false;
        }
        self.seen |= 1 << behind;
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_replay_window_is_sixty_four_frames_wide() {
        let mut window = ReplayWindow::default();
        assert!(window.first_time(100));
        assert!(window.first_time(37) && !window.first_time(37));
        assert!(!window.first_time(36), "too old to tell");
        assert!(window.first_time(164) && !window.first_time(100));
        assert!(window.first_time(101) && !window.first_time(164));
    }
}
