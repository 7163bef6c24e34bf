//! What the feeder does with an open device, what becomes of it in the end, and when the daemon
//! stops counting on it. Nothing here does I/O.

use lifesign_core::node::NodeId;
use lifesign_core::time::{Duration, Instant};

use super::Plan;
use crate::config::{Config, Group};
use crate::process::watchdog::{Limit, note};

/// Returns what the feeder of the node `me` works with, if that has a watchdog. A group may need it
/// at any time.
pub fn plan(settings: &Config, me: NodeId) -> Option<Plan> {
    let watchdog = settings.watchdog.as_ref()?;
    let device = watchdog.device(me)?.to_owned();
    Some(Plan {
        device,
        timeout: watchdog.timeout,
        overshoot: watchdog.overshoot(),
        groups: settings.groups.iter().map(|group| group.name.clone()).collect(),
        note: note::path(&settings.state_dir, &settings.name_of(me)),
    })
}

/// Returns whether the node `me` has to open its device. Until then, other programs may.
pub fn is_needed(settings: &Config, me: NodeId) -> bool {
    settings.groups.iter().any(|group: &Group| group.watchdog && group.prefer.contains(&me))
}

/// Returns how often a device with this `timeout` is fed.
pub fn period(timeout: Duration) -> Duration {
    timeout.scaled(1, 8)
}

/// What is to become of the device in the end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Everything has stopped.
    Disarm,
    /// Something has not, because of this.
    Leave(String),
}

/// What the driver is asked for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Switch {
    Arm,
    Rest,
}

/// What the feeder knows of its orders and its device.
#[derive(Clone, Copy, Debug, Default)]
pub struct Decisions {
    /// How many orders of the daemon it has had.
    orders: u32,
    is_wanted: bool,
    can_rest: bool,
    is_counting: bool,
}

impl Decisions {
    /// The daemon says whether the device is to count.
    pub const fn handle_order(&mut self, is_wanted: bool) {
        (self.is_wanted, self.orders) = (is_wanted, self.orders.wrapping_add(1));
    }

    /// The device is open, and rests if it can.
    pub const fn handle_opened(&mut self, can_rest: bool) {
        (self.can_rest, self.is_counting) = (can_rest, !can_rest);
    }

    pub const fn poll_switch(&self) -> Option<Switch> {
        match (self.is_wanted, self.is_counting) {
            (true, false) => Some(Switch::Arm),
            (false, true) if self.can_rest => Some(Switch::Rest),
            _ => None,
        }
    }

    pub fn handle_switched(&mut self, switch: Switch) {
        self.is_counting = switch == Switch::Arm;
    }

    pub const fn is_counting(&self) -> bool {
        self.is_counting
    }

    pub const fn orders(&self) -> u32 {
        self.orders
    }
}

/// How often the daemon has looked, once a second, since the feeder's last word. Looks are counted,
/// and not time, because the daemon may have stood still itself.
#[derive(Clone, Copy, Debug, Default)]
pub struct Silence {
    looks: u8,
}

impl Silence {
    /// After so many, the feeder hangs. It speaks at least every two seconds.
    const LOOKS: u8 = 5;

    /// Returns whether the feeder counts as hanging from this look on.
    pub const fn handle_look(&mut self) -> bool {
        self.looks = self.looks.saturating_add(1);
        self.looks == Self::LOOKS
    }

    /// Returns whether the feeder has counted as hanging until this word.
    pub fn handle_word(&mut self) -> bool {
        std::mem::take(&mut self.looks) >= Self::LOOKS
    }
}

/// Returns the `limit` if it forbids a feed by `now`.
pub fn overdue(limit: Option<Limit>, now: Instant) -> Option<Limit> {
    limit.filter(|limit| now.has_reached(limit.until))
}

/// Returns what becomes of the device once the daemon and the supervisor have ended without a
/// verdict. Nobody is left who could stop anything.
pub fn unsupervised(limit: Option<Limit>, plan: &Plan) -> Verdict {
    limit.map_or(Verdict::Disarm, |limit| {
        let group = group_name(limit, plan);
        Verdict::Leave(format!(
            "the daemon and its supervisor had ended, and nothing stopped {group}"
        ))
    })
}

pub(super) fn group_name(limit: Limit, plan: &Plan) -> &str {
    plan.groups.get(limit.group).map_or("a group", String::as_str)
}
