//! What the administrator asks of this node: standby, takeover, and leaving the cluster.

use serde::{Deserialize, Serialize};

use super::Engine;
use crate::group::{GroupId, Role};
use crate::time::Instant;

/// How many farewells are sent, in case some are lost.
const FAREWELLS: u8 = 3;

/// Whether the administrator wants this node free of a group, or of all.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) enum Standby {
    /// No.
    #[default]
    Off,
    /// Yes, whatever becomes of the other nodes. Recordings of earlier releases mean this.
    Strict,
    /// Yes, as long as another node can have the group.
    On,
}

impl Standby {
    pub(super) const fn is_on(self) -> bool {
        !matches!(self, Self::Off)
    }
}

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Engine<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Offers `group`, or all groups, to any node that may take them, and leaves them to others
    /// from now on: this node takes one only if no other node does. A single group that follows
    /// another one stays with its leader.
    pub fn handle_standby(&mut self, group: Option<GroupId>, now: Instant) {
        self.set_standby(group, Standby::On, now);
    }

    /// Does what [`handle_standby`](Self::handle_standby) did in earlier releases: this node takes
    /// nothing until a takeover, even if no other node can. For replays of their recordings.
    #[doc(hidden)]
    pub fn handle_strict_standby(&mut self, group: Option<GroupId>, now: Instant) {
        self.set_standby(group, Standby::Strict, now);
    }

    fn set_standby(&mut self, group: Option<GroupId>, standby: Standby, now: Instant) {
        self.check_authority(now);
        match group {
            None => self.standby = standby,
            Some(group) if self.leader(group).is_some() => {}
            Some(group) => self.with(group, |state| state.standby = standby),
        }
        self.schedule.record_news();
        self.decide();
    }

    /// Claims `group`, or all groups, also from a node that holds them, and ends standby.
    pub fn handle_takeover(&mut self, group: Option<GroupId>, now: Instant) {
        self.check_authority(now);
        if group.is_none() {
            self.standby = Standby::Off;
        }
        for at in GroupId::all()
            .take(self.groups.len())
            .filter(|at| group.is_none_or(|group| group == *at))
        {
            self.with(at, |state| state.standby = Standby::Off);
            self.ask_for(at);
        }
        self.schedule.record_news();
        self.decide();
    }

    /// Begins to leave in good order: this node offers its groups, stops them, and then sends a
    /// farewell.
    pub fn handle_leave(&mut self, now: Instant) {
        self.check_authority(now);
        self.leaving = true;
        self.schedule.record_news();
        self.decide();
    }

    /// Returns whether this node has left: it holds nothing, and has written its farewells.
    #[must_use]
    pub fn has_said_farewell(&self) -> bool {
        self.has_left() && self.farewells >= FAREWELLS
    }

    /// Returns whether the administrator wants this node free of all groups that others can have.
    #[must_use]
    pub const fn is_standby(&self) -> bool {
        self.standby.is_on()
    }

    /// Returns whether this node is leaving.
    #[must_use]
    pub const fn is_leaving(&self) -> bool {
        self.leaving
    }

    /// Returns whether this node is to have `group` only as long as no other node can.
    pub(super) fn yields(&self, group: GroupId) -> bool {
        self.is_set_aside(group) || self.is_unready(group)
    }

    /// Returns whether the administrator wants this node to have `group` only as long as no other
    /// node can.
    pub(super) fn is_set_aside(&self, group: GroupId) -> bool {
        let of_group = self.group(group).map(|state| state.standby);
        self.standby == Standby::On || of_group == Some(Standby::On)
    }

    pub(super) fn has_left(&self) -> bool {
        self.leaving
            && self.groups.iter().all(|group| group.role == Role::Idle)
            && (self.farewells > 0 || !self.stays_for_disk())
    }
}
