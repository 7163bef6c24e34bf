//! Storage fences, which take the disks from a node and leave it running.
//!
//! With power fencing, what this node knows of a silent one stays true: before that one starts a
//! group, it has to switch this node off, with all that it knows. A storage fence leaves the memory
//! intact. So only the quorum keeps a silent node from a group, and:
//!
//! - A leave message excuses no node. A later start of it may have taken the group since.
//! - A fence counts for a claim only if it began after that claim had a quorum. The caller sees to
//!   that: it has all fences done again when it is told of the quorum.

use super::Engine;
use crate::group::{GroupId, Role};
use crate::node::NodeId;
use crate::peer::{Ending, Peer};

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Engine<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Returns whether a node that is fenced may keep running.
    #[cfg(feature = "__internal")]
    #[must_use]
    pub const fn has_storage_fences(&self) -> bool {
        self.has_storage_fences
    }

    /// Returns an engine that was restored from a snapshot with what
    /// [`handle_storage_fences`](Self::handle_storage_fences) was told before.
    #[cfg(feature = "__internal")]
    #[must_use]
    pub fn with_storage_fences(self, has_storage_fences: bool) -> Self {
        Self { has_storage_fences, ..self }
    }

    /// Handles whether a node that is fenced may keep running. What was learnt of silent nodes
    /// while it could does not become proof when that ends.
    #[cfg(feature = "__internal")]
    pub fn handle_storage_fences(&mut self, has_storage_fences: bool) {
        let had_them = core::mem::replace(&mut self.has_storage_fences, has_storage_fences);
        let is_in_doubt = |group| self.is_guarded_by_fence(group) && !self.has_last_holder(group);
        if had_them && !has_storage_fences && GroupId::all().any(is_in_doubt) {
            for node in self.config.quorum.nodes().difference(self.member.peers.alive()).iter() {
                self.member.peers.forget(node);
                self.handle_unfenced(node);
            }
        }
    }

    /// Returns whether the fences that the caller has reported count for `group`.
    pub(super) fn are_fences_current(&self, group: GroupId) -> bool {
        let is_told = |state: &super::Group<MEMBERS>| match state.role {
            Role::Claiming(claim) => {
                claim.disputed_since.is_some() && state.reported.0 == state.role
            }
            _ => true,
        };
        !self.has_storage_fences || self.group(group).is_some_and(is_told)
    }

    /// Returns whether `node` has left, and has not taken `group` since.
    pub(super) fn has_left_for_good(&self, node: NodeId, group: GroupId) -> bool {
        matches!(self.member.peers.get(node).and_then(Peer::ending), Some(Ending::Left(_)))
            && self.has_last_holder(group)
    }

    /// Returns whether a living node holds `group`, and no node can have had it after that one.
    fn has_last_holder(&self, group: GroupId) -> bool {
        let Some(state) = self.group(group) else { return false };
        let mut wants = self.member.peers.sessions().filter_map(|(_, it)| it.body.want(group));
        (state.role.is_up() && self.has_authority(group))
            || wants.any(|want| want.phase.is_held() && want.token == state.largest)
    }
}
