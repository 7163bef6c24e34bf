//! What a server does otherwise when its witness is a [quorum disk](crate::quorum_disk).

use super::Engine;
use crate::frame::{Progress, Want};
use crate::node::{NodeId, NodeSet};

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Engine<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Returns the living witness that is a disk, if there is one.
    fn disk(&self) -> Option<NodeId> {
        let mut told = self.member.peers.all_settings();
        told.find(|(node, it)| node.is_witness() && it.progress == Progress::OF_A_DISK)
            .map(|it| it.0)
    }

    /// Returns the living peers that can accept a change of the settings.
    pub(super) fn living_acceptors(&self) -> NodeSet {
        self.member.peers.alive().difference(self.disk().into_iter().collect())
    }

    /// Returns whether this server, which leaves and holds nothing, stays as a voter because the
    /// disk does not support the other one yet. A ticket takes a promise to become ripe.
    pub(super) fn stays_for_disk(&self) -> bool {
        let Some(disk) = self.disk().and_then(|disk| self.member.peers.session(disk)) else {
            return false;
        };
        let timing = &self.config.timing;
        let since = self.groups.iter().map(|group| group.since).fold(disk.since, Ord::max);
        let is_waiting = |node: NodeId, want: &Want| {
            disk.body.voter_status(want.group).is_none_or(|status| status.to != Some(node))
        };
        let mut peers = self.member.peers.sessions();
        self.now.since(since) < timing.longest_promise + timing.dead.times(2)
            && peers.any(|(node, it)| it.body.wants.iter().any(|want| is_waiting(node, want)))
    }
}
