//! Of two nodes without a witness, the one that stays has the deciding vote once the other has left
//! gracefully. It keeps that until it restarts itself, or loses a later start of the other.
//!
//! *Safety.* The other node cannot hold a group without this one's promise, and this one needs that
//! promise itself. Nor can the other have a deciding vote too: of two running starts, only the
//! older can have heard the farewell of the other's predecessor.

use super::Engine;
use crate::group::GroupId;
use crate::node::NodeSet;
use crate::peer::Peer;

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Engine<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Returns whether this node's promise to itself gives it authority over `group`.
    pub(super) fn has_deciding_vote(&self, group: GroupId) -> bool {
        let (member, quorum) = (&self.member, &self.config.quorum);
        let others: NodeSet = quorum.members().without(self.config.me);
        others.len() == 1
            && others.iter().all(|it| member.peers.get(it).is_some_and(Peer::has_last_left))
            && !quorum.is_met_by(others)
            && member.change.next().is_none()
            && member.founding.is_established
            && self.has_settings()
            && !self.has_rules_of_0_2
            // Floors need a quorum of disks.
            && self.floor(group).is_none()
    }
}
