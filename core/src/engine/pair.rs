//! A fenced pair. Each node is a quorum, so no proof holds that needs two quorums to share a voter.
//!
//! What a quorum decides elsewhere needs the other node here, unless that has left or is fenced:
//!
//! - A claim needs its consent, also while it is starting.
//! - A change of the settings needs its acceptance. It keeps its groups for as long as it runs, and
//!   gives up what the change takes from them before it accepts.
//!
//! Two things remain that a node can do alone, while the other is off:
//!
//! - It changes the settings. So settings can [fork](super::fork) as after a recovery.
//! - It uses tokens. The other node then has only the time of day to tell how many, so a start must
//!   not use up more of them than the time that it takes is worth.

use super::Engine;
use crate::group::{GroupId, Guard, Token};
use crate::node::NodeSet;
use crate::quorum::Module;

/// How many tokens a node of a pair saves as used in advance. Each start skips them.
pub(super) const TOKENS_AHEAD: u32 = 8;

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Engine<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Returns whether each half of the nodes is a quorum, and fencing guards a group.
    pub(super) fn is_fenced_pair(&self) -> bool {
        self.config.quorum.modules().contains(&Module::TwoNodes)
            && self.config.groups.iter().any(|group| group.guard == Guard::Fence)
            && !self.has_rules_of_0_3
    }

    /// Returns whether a node that has just started is asked for its consent to a claim of `group`.
    pub(super) fn asks_starting_peer(&self, group: GroupId) -> bool {
        self.is_fenced_pair() && self.is_guarded_by_fence(group)
    }

    /// Returns whether the other node has `group` up under `token` or a larger one. No voter would
    /// refuse a claim under `token` once that node has left or is fenced.
    pub(super) fn is_outbid_in_pair(&self, group: GroupId, token: Token) -> bool {
        let sessions = self.member.peers.sessions();
        let mut wants = sessions.filter_map(|(_, session)| session.body.want(group));
        self.is_fenced_pair() && wants.any(|want| want.phase.is_held() && want.token >= token)
    }

    /// Returns whether the other node has shown a larger token for `group` than `token`. It may
    /// have held the group under any token up to that, and cannot object once it is fenced.
    pub(super) fn knows_larger_token_in_pair(&self, group: GroupId, token: Token) -> bool {
        self.is_fenced_pair() && self.group(group).is_some_and(|state| state.largest > token)
    }

    /// Returns the nodes that have to accept a change, whatever quorums have.
    pub(super) fn needed_acceptors(&self) -> NodeSet {
        let living = self.member.peers.alive().with(self.config.me);
        let living = living.intersection(self.config.quorum.nodes());
        if self.is_fenced_pair() { living } else { NodeSet::EMPTY }
    }

    /// Returns whether another node may have put settings in force without knowing of these.
    pub(super) fn may_have_forked(&self) -> bool {
        let change = &self.member.change;
        change.follows_recovery() || (self.is_fenced_pair() && change.version().epoch > 0)
    }
}
