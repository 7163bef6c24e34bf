//! A *fork*: `recover` has run on both sides, or each node of a [pair](super::pair) has changed the
//! settings alone, and members with different settings meet.
//!
//! Everybody takes over a later epoch, whoever was declared gone, so members in contact end with
//! one epoch. These rules make it one configuration, and keep groups and data where they are:
//!
//! - A server that has proof of a fork puts one of the two settings in force, a [`LEAP`] after
//!   both. So no stamp of either side counts, and no replica is overwritten unasked. The same epoch
//!   with other settings is such proof. So is a later one while this server has authority: no
//!   [change](crate::change) could have ended without its knowledge.
//! - The settings of a holder win against those of a member that has just started. Until then,
//!   voters that have promised a group take nothing over from that member. Otherwise the later
//!   epoch wins, and then the larger digest.
//! - A server starts no group while a server of the other side has any group up. The voters of one
//!   side do not protect the other, and the numbers of groups may differ. A server changes sides
//!   only once it has stopped the groups whose services the other side may have in another group.

use super::Engine;
use crate::change::{LEAP, Version};
use crate::frame::Progress;
use crate::group::{GroupId, Guard};
use crate::node::NodeId;

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Engine<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Returns the settings in force if they may have forked, no change is under way, and this
    /// server has authority over a group that is up.
    pub(super) fn served_version(&self) -> Option<Version> {
        let change = &self.member.change;
        let serves = |(id, state): (GroupId, &super::Group<MEMBERS>)| {
            state.role.needs_authority() && self.has_authority(id)
        };
        let is_served = self.may_have_forked()
            && change.latest().is_none()
            && GroupId::all().zip(&self.groups).any(serves);
        is_served.then(|| change.version())
    }

    /// Ends a fork that the newest frame of `node` proves. This server `served` these settings
    /// before that frame.
    pub(super) fn end_fork(&mut self, node: NodeId, served: Option<Version>) {
        let told = self.member.peers.settings(node).filter(|it| !it.1.progress.has(Progress::NEW));
        let Some((digest, told)) = told.filter(|_| self.may_have_forked()) else {
            return;
        };
        let own = served.unwrap_or_else(|| self.member.change.version());
        let is_starting = self.member.protects_holder(node, self.now);
        let is_proved = match served {
            Some(_) => told.epoch >= own.epoch,
            None => told.epoch == own.epoch && !is_starting,
        };
        if !is_proved || digest == own.digest {
            return;
        }
        let epoch = told.epoch.saturating_add(LEAP);
        let version = match is_starting {
            // The other member may have ended the same fork, with its own settings.
            true => Version { epoch: epoch.saturating_add(1), ..own },
            false if told.epoch > own.epoch => Version { epoch, digest },
            false => Version { epoch, digest: digest.max(own.digest) },
        };
        self.member.change.put_in_force(version);
        self.schedule.record_news();
    }

    /// Returns whether a guarded group is up here that the settings in force would have had stopped
    /// before they came, if this server had been asked.
    pub(super) fn has_group_of_other_side(&self) -> bool {
        let Some((_, stopped)) = self.known(self.member.change.version().digest) else {
            return false;
        };
        let is_up = |id| {
            self.group(id).is_some_and(|state| state.role.is_up())
                && self.settings(id).is_some_and(|group| group.guard != Guard::Address)
        };
        self.may_have_forked() && !self.has_rules_of_0_3 && stopped.iter().any(is_up)
    }

    /// Returns a living server that has a group up by the settings of another side of a recovery.
    pub(super) fn holder_of_other_side(&self) -> Option<NodeId> {
        let (member, change) = (&self.member, &self.member.change);
        let is_other = |node: &NodeId| {
            member.peers.settings(*node).is_some_and(|(_, told)| told.progress.is_outside())
                || member.counted_by(*node).is_none_or(|counted| !change.admits(true, &counted))
        };
        let sessions = member.peers.sessions().filter(|_| self.may_have_forked());
        let holders = sessions.filter(|(_, it)| it.body.wants.iter().any(|it| it.phase.is_held()));
        holders.map(|(node, _)| node).find(is_other)
    }
}
