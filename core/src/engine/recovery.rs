//! The way out of a lost quorum: a person declares members gone, and puts settings into force
//! without a vote.

use super::Engine;
use crate::change::{Digest, LEAP, Version};
use crate::frame::LinkClass;
use crate::node::{NodeId, NodeSet};
use crate::time::Instant;

/// Why a recovery is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum RecoveryRefusal {
    /// This server has just started, and listens for the others until this moment.
    Settling(Instant),
    /// This member is not gone: a survivor hears it.
    Heard(NodeId),
    /// This server is silent, and was not declared gone.
    Silent(NodeId),
    /// This living server has the settings in force, and the own one does not.
    KnowsMore(NodeId),
    /// The cluster has a quorum.
    Needless,
    /// This node lacks the active configuration, and a witness supports another node. The own file
    /// may not list that holder, so nobody could have declared it gone.
    #[cfg_attr(not(feature = "__internal"), doc(hidden), non_exhaustive)]
    UnknownHolder,
}

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Engine<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Returns the members of the settings in force that are silent, and not known to be gone.
    #[must_use]
    pub fn silent_members(&self) -> NodeSet {
        let heard = self.member.peers.alive().with(self.config.me);
        // Later settings may have taken them in again.
        let gone = if self.has_settings() { self.gone() } else { NodeSet::EMPTY };
        self.config.quorum.members().difference(heard).difference(gone)
    }

    /// Returns why the members in `gone` cannot be declared so, if they cannot.
    #[must_use]
    pub fn recovery_refusal(&self, gone: NodeSet) -> Option<RecoveryRefusal> {
        let timing = &self.config.timing;
        let settled = self.started + timing.settle.max(timing.dead.times(2));
        let knows = |node: &NodeId| {
            let told = self.member.peers.settings(*node).filter(|_| !node.is_witness());
            told.is_some_and(|(_, told)| !told.progress.is_outside())
                && (self.member.change.is_new() || self.has_network())
        };
        let silent = self.silent_members().intersection(self.config.quorum.nodes());
        if let Some(member) = gone.iter().find(|member| self.is_heard(*member)) {
            Some(RecoveryRefusal::Heard(member))
        } else if !self.now.has_reached(settled) {
            Some(RecoveryRefusal::Settling(settled))
        } else if self.has_living_quorum() {
            Some(RecoveryRefusal::Needless)
        } else if let Some(server) = silent.difference(gone).iter().next() {
            Some(RecoveryRefusal::Silent(server))
        } else {
            let knower = self.member.peers.alive().iter().find(knows);
            knower.filter(|_| !self.has_settings()).map(RecoveryRefusal::KnowsMore)
        }
    }

    /// Puts the settings with this digest into force, which this server runs with or has read. If
    /// a member that is silent still runs, there can be two holders.
    pub fn handle_recovery(&mut self, digest: Digest, now: Instant) {
        self.check_authority(now);
        if self.known(digest).is_none() {
            return;
        }
        let heard = self.member.peers.all_settings().map(|(_, told)| told.epoch);
        let epoch = heard.fold(self.member.change.version().epoch, u32::max).saturating_add(LEAP);
        self.member.change.found(Version { epoch, digest });
        self.take_up();
        self.terms.is_recovered = true;
        self.schedule.record_news();
        self.decide();
    }

    /// Returns whether a person has put settings into force since those of this `epoch`.
    #[must_use]
    pub const fn is_recovered_since(&self, epoch: u32) -> bool {
        self.member.change.version().epoch.saturating_sub(epoch) >= LEAP
    }

    /// Returns whether there is a link that is not serial.
    #[must_use]
    pub fn has_network(&self) -> bool {
        self.config.links.iter().any(|class| *class != LinkClass::Serial)
    }

    /// Returns whether frames of `member` arrive, or a survivor supports it.
    fn is_heard(&self, member: NodeId) -> bool {
        let peers = &self.member.peers;
        let is_coming = peers.get(member).and_then(|it| it.newcomer(peers.dead(), self.now));
        let mut promises = peers.sessions().flat_map(|(_, session)| &session.body.words);
        member == self.config.me
            || peers.session(member).is_some()
            || is_coming.is_some()
            || promises.any(|status| status.to == Some(member))
    }

    /// Returns whether the living members can decide without a person.
    fn has_living_quorum(&self) -> bool {
        let version = self.member.change.version();
        let is_able = |node: &NodeId| {
            let theirs = self.member.counted_by(*node).map(|counted| counted.version);
            let can_learn = |it: Version| it.epoch < version.epoch || it.digest == [0; 4];
            theirs.map_or_else(|| self.is_informed(), |it| it == version || can_learn(it))
        };
        let voters: NodeSet = self.living_acceptors().iter().filter(is_able).collect();
        let voters = voters.with(self.config.me);
        let has_next_quorum = self.member.change.latest().is_none_or(|next| {
            let voters = voters.difference(self.terms.read.replaced);
            self.known(next.digest).is_some_and(|(next, _)| next.quorum.is_met_by(voters))
        });
        self.has_settings()
            && self.with_other_bindings().is_empty()
            && self.config.quorum.is_met_by(voters)
            && has_next_quorum
    }
}
