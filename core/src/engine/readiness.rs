//! Readiness: whether what clients look for behind a group works on this machine, such as a proxy
//! that runs on every server all the time.
//!
//! Readiness says which of several servers should have a group, and never whether one may. Claims,
//! promises and authority do not know it.
//!
//! 1. A holder that is not ready goes on serving, and offers the group for as long as that lasts.
//!    So a server that is ready, or becomes ready, takes the group at once.
//! 2. Another server that is not ready does not take what is offered. If none is ready, the group
//!    stays where it is.
//! 3. If nobody holds the group, a server that is not ready lets the others claim it first. If none
//!    of them does, it has the group: the check may be what is broken.
//!
//! A group that follows another one stays with its leader, whose readiness counts for both.

use super::Engine;
use crate::group::{GroupId, GroupSet, Reason, Role, Token};
use crate::time::Instant;

/// The end of an offer that lasts until something changes.
const OPEN: Instant = Instant::from_micros(u64::MAX);

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Engine<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Handles whether what clients look for behind `group` works on this machine. While it does
    /// not, any other node that is ready has the group.
    pub fn handle_ready(&mut self, group: GroupId, ready: bool, now: Instant) {
        self.check_authority(now);
        self.with(group, |state| state.unready = !ready);
        self.decide();
    }

    /// Returns an engine that was restored from a snapshot with the groups for which this node was
    /// not ready.
    #[must_use]
    pub fn with_unready(mut self, groups: GroupSet) -> Self {
        for (group, state) in GroupId::all().zip(&mut self.groups) {
            state.unready = groups.contains(group);
        }
        self
    }

    /// Returns whether this machine can serve `group`, and is ready for it.
    pub(crate) fn is_fit(&self, group: GroupId) -> bool {
        self.group(group).is_some_and(|state| state.able && !state.unready)
    }

    /// Returns whether this node leaves `group` to others because it is not ready.
    #[must_use]
    pub fn is_unready(&self, group: GroupId) -> bool {
        self.group(group).is_some_and(|state| state.unready) && self.leader(group).is_none()
    }

    /// Returns whether `group` is offered for as long as this node is not ready.
    pub(super) fn is_offered_as_unready(&self, group: GroupId) -> bool {
        self.group(group).is_some_and(|state| state.reason == Reason::Unready)
    }

    /// Offers `group`, which this node holds and goes on serving, until it is ready again.
    pub(super) fn offer_as_unready(&mut self, group: GroupId, token: Token) {
        let offered = Role::Holding { token, offered_until: Some(OPEN) };
        self.set_role(group, offered, Reason::Unready);
    }

    /// Ends such an offer once this node is ready, or lets it have an end if this node leaves.
    pub(super) fn review_offer(&mut self, group: GroupId, token: Token) {
        if self.leaving {
            self.consider_offer(group, token);
        } else if !self.is_unready(group) {
            self.set_role(group, Role::Holding { token, offered_until: None }, Reason::Ready);
        }
    }
}
