//! A steady cluster sends fewer frames.
//!
//! Copies on all links, and a witness that is asked at each heartbeat, help only when something is
//! lost. Every frame is answered, so a member learns of that within a heartbeat or two. A member is
//! *steady* when nothing was lost, late or new for a while, and it says so in its frames. While all
//! members say so:
//!
//! - links take turns, so that each server gets each heartbeat over half of them;
//! - witnesses get every second heartbeat on each of their links, and answer only those.
//!
//! If one server holds all groups, members that may become steady answer it at once. That keeps
//! them in step with it, and spares them a wake-up by their own timer.
//!
//! Safety rests on none of this: a frame that is left out is like one that is lost.

use serde::{Deserialize, Serialize};

use crate::node::LinkSet;

/// After so many heartbeats without a disturbance a member is steady.
pub const HEARTBEATS: u8 = 32;

/// Whether one member is steady. By default it never becomes so, like one of an earlier release.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Steadiness {
    is_allowed: bool,
    /// The heartbeats since the last disturbance, up to [`HEARTBEATS`].
    undisturbed: u8,
    /// The links on which the newest frame is not for witnesses.
    pub(crate) resting: LinkSet,
}

impl Steadiness {
    /// Returns the state of a member that is not steady, and may become so or not.
    pub(crate) fn new(is_allowed: bool) -> Self {
        Self { is_allowed, ..Self::default() }
    }

    /// Returns whether the member may become steady.
    #[must_use]
    pub const fn is_allowed(self) -> bool {
        self.is_allowed
    }

    pub(crate) const fn is_reached(self) -> bool {
        self.is_allowed && self.undisturbed >= HEARTBEATS
    }

    /// Records that something was lost, late or new.
    pub(crate) const fn disturb(&mut self) {
        self.undisturbed = 0;
    }

    /// Records a heartbeat, and whether everything was as expected at it.
    pub(crate) fn record(&mut self, is_undisturbed: bool) {
        let more = self.undisturbed.saturating_add(1).min(HEARTBEATS);
        self.undisturbed = if is_undisturbed { more } else { 0 };
    }
}

/// Returns those of `links` whose turn it is at the frame with this number: every second one.
pub(crate) fn on_turn(links: LinkSet, sequence: u64) -> LinkSet {
    links.iter().skip(usize::from(!sequence.is_multiple_of(2))).step_by(2).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_link_has_its_turn_at_one_of_two_frames() {
        for links in (0..=u8::MAX).map(LinkSet::from_bits) {
            let (even, odd) = (on_turn(links, 6), on_turn(links, 7));
            assert_eq!((even.union(odd), even.intersection(odd)), (links, LinkSet::EMPTY));
            assert_eq!(odd.len(), links.len() / 2);
        }
    }
}
