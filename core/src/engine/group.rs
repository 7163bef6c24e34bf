//! The state of one group on this node.

use serde::{Deserialize, Serialize};

use super::local_admin::Standby;
use crate::authority::Support;
use crate::group::{Reason, Role, Token};
use crate::node::{MAX_MEMBERS, NodeId, NodeSet};
use crate::time::Instant;

/// The state of one group on this node.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Group<const MEMBERS: usize = MAX_MEMBERS> {
    pub(super) role: Role,
    pub(super) reason: Reason,
    pub(super) since: Instant,
    /// The role and the reason that the caller was told last.
    pub(super) reported: (Role, Reason),
    pub(super) support: Support<MEMBERS>,
    pub(super) largest: Token,
    /// Since when the group waits here: while this node could claim it, for better placed nodes to
    /// come first; while this node holds it, for a quorum to answer again.
    pub(super) waits_since: Option<Instant>,
    /// This node neither claims nor offers the group before this moment.
    pub(super) retry: Instant,
    pub(super) standby: Standby,
    /// Whether this machine can serve the group.
    pub(super) able: bool,
    /// Whether what clients look for behind the group does not work on this machine. Left out of
    /// snapshots, whose layout is that of earlier releases: who restores one sets it again.
    #[serde(skip)]
    pub(super) unready: bool,
    /// The last holder that this start knows of, and whether it gave the group up in good order.
    pub(super) last_holder: Option<(NodeId, bool)>,
    /// When the administrator placed the group here. Only a node that has come back since may have
    /// it back.
    pub(super) placed: Option<Instant>,
    /// The nodes for which the caller was asked to fence them.
    pub(super) fence_asked: NodeSet,
}

impl<const MEMBERS: usize> Group<MEMBERS> {
    pub(super) fn new(voters: NodeSet, reserved: Token, now: Instant) -> Self {
        Self {
            role: Role::Idle,
            reason: Reason::Start,
            since: now,
            reported: (Role::Idle, Reason::Start),
            support: Support::new(voters),
            largest: reserved,
            waits_since: None,
            retry: now,
            standby: Standby::Off,
            able: true,
            unready: false,
            last_holder: None,
            placed: None,
            fence_asked: NodeSet::EMPTY,
        }
    }

    /// Returns this node's role for the group.
    #[must_use]
    pub const fn role(&self) -> Role {
        self.role
    }

    /// Returns why and when the role last changed.
    #[must_use]
    pub const fn reason(&self) -> (Reason, Instant) {
        (self.reason, self.since)
    }

    /// Returns the moment before which this node does not claim the group again.
    #[cfg(feature = "__internal")]
    #[must_use]
    pub const fn pause_end(&self) -> Instant {
        self.retry
    }

    /// Returns when this node has stood still while it held the group, if it waits for a quorum to
    /// answer again.
    #[must_use]
    pub fn woken_at(&self) -> Option<Instant> {
        self.waits_since.filter(|_| matches!(self.role, Role::Holding { .. }))
    }

    /// Returns whether support for a frame that was sent at `sent` counts after a lapse: only one
    /// that has said so, to a voter that `remembers`, tells that nobody else had the group.
    pub(super) fn ends_lapse(&self, sent: Instant, remembers: bool) -> bool {
        remembers && self.woken_at().is_some_and(|woken| sent > woken)
    }

    /// Returns whether the administrator wants this node free of the group as long as another node
    /// can have it.
    #[must_use]
    pub const fn is_standby(&self) -> bool {
        self.standby.is_on()
    }

    /// Returns the largest token that this start knows of, 0 before the first.
    #[must_use]
    pub const fn largest_token(&self) -> Token {
        self.largest
    }

    /// Returns when each voter's newest supporting echo was sent.
    #[must_use]
    pub const fn support(&self) -> &Support<MEMBERS> {
        &self.support
    }

    /// Returns the last holder that this start knows of, and whether it gave the group up in good
    /// order.
    #[must_use]
    pub const fn last_holder(&self) -> Option<(NodeId, bool)> {
        self.last_holder
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lapse_is_ended_by_answers_to_what_was_sent_since() {
        let at = Instant::from_micros;
        let mut group = <Group>::new(NodeSet::EMPTY, Token(0), at(0));
        group.role = Role::Holding { token: Token(1), offered_until: None };
        assert!(!group.ends_lapse(at(6), true), "it has not stood still");
        group.waits_since = Some(at(5));
        assert!(group.ends_lapse(at(6), true));
        assert!(!group.ends_lapse(at(5), true) && !group.ends_lapse(at(6), false));
    }
}
