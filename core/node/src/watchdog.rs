//! Until when a machine feeds its watchdog because of one group.
//!
//! The limit is set before anything of the group is started, moved whenever its authority is, and
//! lifted when it has stopped. [`lifesign_core::watchdog`] says why that is enough.

use lifesign_core::group::GroupId;
use lifesign_core::time::{Duration, Instant};
use lifesign_core::watchdog::fed_until;

/// How long arming may take before a start that waits for it has failed.
const ARMING: Duration = Duration::from_millis(3000);

/// How the watchdog is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Device {
    /// There is none, or it cannot be armed.
    #[default]
    Unusable,
    /// It is being opened.
    Opening,
    /// It could be armed.
    Open,
    /// It is armed, by the last order.
    Armed,
}

/// Until when the machine is fed, and because of what no longer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Limit {
    /// Until when.
    pub until: Instant,
    /// The group whose time it is.
    pub group: GroupId,
    /// Whether its stop has begun; else it is its authority that ends.
    pub is_stopping: bool,
}

/// When the time of a group that may be up ends.
#[derive(Clone, Copy, Debug, Default, Hash)]
pub(crate) struct End {
    /// The end of its authority, as it was last known.
    authority: Option<Instant>,
    stopping_since: Option<Instant>,
    /// Since when its start waits for the device.
    waiting_since: Option<Instant>,
}

impl End {
    /// Notes whether all of a group that may be up is being stopped, and until when its authority
    /// lasts if that is known.
    pub(crate) fn look(&mut self, is_stopping: bool, authority: Option<Instant>, now: Instant) {
        self.authority = authority.or(self.authority);
        let since = self.stopping_since.unwrap_or(now);
        self.stopping_since = is_stopping.then_some(since);
    }

    /// Returns until when the machine may be fed because of the group.
    pub(crate) fn fed_until(&self, stop_time: Duration, granularity: Duration) -> Instant {
        match self.authority {
            Some(end) => fed_until(end, self.stopping_since, stop_time, granularity),
            // In doubt, nothing is fed.
            None => Instant::ZERO,
        }
    }

    /// Returns whether a start goes on waiting for a device that is not armed.
    pub(crate) fn waits(&mut self, device: Device, now: Instant) -> bool {
        let since = *self.waiting_since.get_or_insert(now);
        device != Device::Unusable && now.since(since) < ARMING
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const fn at(millis: u64) -> Instant {
        Instant::from_micros(millis * 1000)
    }

    const S: Duration = Duration::from_millis(5000);
    const G: Duration = Duration::from_millis(100);

    #[test]
    fn feeding_follows_the_authority_and_in_doubt_there_is_none() {
        let mut end = End::default();
        end.look(false, None, at(0));
        assert_eq!(end.fed_until(S, G), Instant::ZERO, "it was never known");
        end.look(false, Some(at(1000)), at(500));
        assert_eq!(end.fed_until(S, G), at(6100));
        end.look(false, Some(at(1400)), at(900));
        assert_eq!(end.fed_until(S, G), at(6500));
        end.look(false, None, at(1300));
        assert_eq!(end.fed_until(S, G), at(6500), "as it was last known");
    }

    #[test]
    fn a_stop_is_given_its_time_once_whatever_the_authority() {
        let mut end = End::default();
        end.look(false, Some(at(1000)), at(500));
        end.look(true, Some(at(1200)), at(700));
        assert_eq!(end.fed_until(S, G), at(5800));
        end.look(true, Some(at(4000)), at(3500));
        end.look(true, Some(at(5000)), at(4500));
        assert_eq!(end.fed_until(S, G), at(5800), "from when it first began");
    }
}
