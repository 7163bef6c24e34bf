//! Holding a group: authority over it, and giving it up in good order.

use super::Engine;
use crate::frame::Phase;
use crate::group::{Failback, GroupId, Guard, Reason, Role, Token};
use crate::node::{NodeId, NodeSet};
use crate::promise::Supported;
use crate::time::Instant;

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Engine<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Returns when this node's authority over `group` ends unless newer support arrives, or `None`
    /// without the support of a quorum. The kernel lease of the group's addresses ends at the same
    /// moment.
    #[must_use]
    pub fn authority_end(&self, group: GroupId) -> Option<Instant> {
        let state = self.group(group)?;
        let _claimed = state.role.token()?;
        let own = self.own_support(group);
        let alone = own.filter(|_| self.has_deciding_vote(group)).map(|(_, since)| since);
        let since = alone.or_else(|| self.quorum_since(&state.support, own))?;
        let end = since + self.authority_span(group, since)?;
        // After a lapse a follower does not answer before its leader.
        let woken = self.leader(group).filter(|leader| self.lapse_end(*leader).is_some());
        woken.map_or(Some(end), |leader| Some(end.min(self.authority_end(leader)?)))
    }

    /// Returns this node's support of its own claim. While its promise to itself is live, that is
    /// never older than now.
    pub(super) fn own_support(&self, group: GroupId) -> Option<(NodeId, Instant)> {
        let token = self.group(group)?.role.token()?;
        self.supports_itself(group, token).then_some((self.config.me, self.now))
    }

    /// Returns whether this node, as a voter, has promised `group` to its own claim under `token`.
    pub(super) fn supports_itself(&self, group: GroupId, token: Token) -> bool {
        let boot = self.member.sequence.boot();
        let own = Supported { node: self.config.me, boot, token };
        self.member.voter.promise(group, self.now).is_some_and(|promise| promise.to == own)
    }

    pub(super) fn has_authority(&self, group: GroupId) -> bool {
        self.authority_end(group).is_some_and(|end| self.now < end)
    }

    /// Decides whether this node hands over, offers or keeps a group that it holds.
    pub(super) fn consider_giving(
        &mut self,
        group: GroupId,
        token: Token,
        offered_until: Option<Instant>,
    ) {
        if let Some(other) = self.second_holder(group, token) {
            return self.set_role(group, Role::Stopping(token), Reason::HeldBy(other));
        }
        if let Some(reason) = self.stop_reason(group) {
            return self.stop_in_order(group, token, reason);
        }
        if self.lapse_end(group).is_some() {
            return;
        }
        if self.maintenance_end(group).is_some() {
            // The group stays, so it is not offered any more.
            if offered_until.is_some() {
                let kept = Role::Holding { token, offered_until: None };
                self.set_role(group, kept, Reason::Maintenance);
            }
            return;
        }
        match offered_until {
            Some(_) if self.is_offered_as_unready(group) => self.review_offer(group, token),
            Some(until) if self.now.has_reached(until) => self.end_offer(group, token),
            Some(_) => {}
            None => self.consider_offer(group, token),
        }
    }

    /// Frees the group after a confirmed stop, and as a voter promises it to a node that waits for
    /// it.
    pub(super) fn let_go(&mut self, group: GroupId) {
        let Some((reason, _)) = self.group(group).map(super::Group::reason) else {
            return;
        };
        let timing = self.config.timing;
        let is_held_back = self.group(group).is_some_and(|state| state.unready && !state.able);
        let (me, boot) = (self.config.me, self.member.sequence.boot());
        self.with(group, |state| state.last_holder = Some((me, true)));
        let pause = match reason {
            Reason::AuthorityLost if self.resumes(group) => timing.heartbeat,
            // Its health checks say when this node may try again.
            Reason::StartFailed | Reason::Failed if is_held_back => crate::time::Duration::ZERO,
            // The next holder, or a better placed node, has time to come first.
            Reason::HandedTo(_) | Reason::HeldBy(_) | Reason::AuthorityLost => timing.dead.times(2),
            Reason::StartFailed | Reason::Failed => timing.offer.times(START_PAUSE),
            _ => crate::time::Duration::ZERO,
        };
        let after = if let Reason::HandedTo(_) = reason { reason } else { Reason::Stopped };
        self.set_role(group, Role::Idle, after);
        let retry = self.now + pause;
        self.with(group, |state| state.retry = retry);
        self.member.voter.release(group, me, boot);
    }

    /// Returns a living peer that holds the same group with a better right: with a larger token, or
    /// with the same token and a better place. This happens only if split brain was accepted, or if
    /// an assumption of the protocol was broken.
    fn second_holder(&self, group: GroupId, token: Token) -> Option<NodeId> {
        let rank = |node| self.settings(group).and_then(|settings| settings.rank(node));
        let mine = rank(self.config.me);
        self.member.peers.sessions().find_map(|(node, session)| {
            let want = session.body.want(group).filter(|want| want.phase.is_held())?;
            let better = want.token > token || (want.token == token && rank(node) < mine);
            better.then_some(node)
        })
    }

    /// Returns the node to which this one hands `group` over: one whose administrator asks for it,
    /// or, if the group is `offered`, one that claims it.
    ///
    /// A group that is offered because a better placed node is back goes only to a better placed
    /// node. Otherwise nodes that are placed no better would hand it to each other without end
    /// while the better placed one does not take it.
    pub(super) fn taker(&self, group: GroupId, offered: bool) -> Option<NodeId> {
        let wants = |node: &NodeId, phase: Phase| {
            let session = self.member.peers.session(*node);
            session
                .and_then(|session| session.body.want(group))
                .is_some_and(|want| want.phase == phase)
        };
        let asking = self.takers(group).find(|node| wants(node, Phase::Asking));
        let returns = self.group(group).is_some_and(|state| {
            let is_standby = self.is_standby() || state.is_standby();
            let goes = self.leaving || is_standby || !state.able || self.is_unready(group);
            !goes && matches!(state.reason, Reason::Failback(_))
        });
        let rank = |node| self.settings(group).and_then(|settings| settings.rank(node));
        let suits = |node: &NodeId| {
            wants(node, Phase::Claiming) && (!returns || rank(*node) < rank(self.config.me))
        };
        asking.or_else(|| offered.then(|| self.proved_takers(group))?.iter().find(suits))
    }

    fn proved_takers(&self, group: GroupId) -> NodeSet {
        self.takers(group).collect::<NodeSet>().difference(self.unproved(group))
    }

    /// Returns whether this node would offer `group` to `server` now, if that were not unproved.
    #[must_use]
    pub fn awaits_proof(&self, group: GroupId, server: NodeId) -> bool {
        self.unproved(group).contains(server)
            && self.maintenance_end(group).is_none()
            && self.takers(group).any(|taker| taker == server)
            && self.reason_to_offer(group, NodeSet::EMPTY.with(server)).is_some()
    }

    pub(super) fn consider_offer(&mut self, group: GroupId, token: Token) {
        match self.reason_to_offer(group, self.proved_takers(group)) {
            Some(Reason::Unready) => self.offer_as_unready(group, token),
            Some(reason) => {
                let until = self.now + self.config.timing.offer;
                self.set_role(group, Role::Holding { token, offered_until: Some(until) }, reason);
            }
            None => {}
        }
    }

    fn reason_to_offer(&self, group: GroupId, takers: NodeSet) -> Option<Reason> {
        let (state, anybody) = (self.group(group)?, !takers.is_empty());
        match self.failback(group, takers) {
            // A follower cannot leave while its leader stays.
            _ if self.leader(group).is_some() => None,
            _ if self.leaving => Some(Reason::Leaving),
            _ if anybody && self.is_unready(group) => Some(Reason::Unready),
            _ if !self.now.has_reached(state.retry) => None,
            _ if (self.is_standby() || state.is_standby()) && anybody => Some(Reason::Standby),
            _ if !state.able && anybody => Some(Reason::Unable),
            better => better.map(Reason::Failback),
        }
    }

    fn end_offer(&mut self, group: GroupId, token: Token) {
        let pause = self.config.timing.offer.times(OFFER_PAUSE);
        let hold_off = match self.settings(group).map(|settings| settings.failback) {
            Some(Failback::After(hold_off)) => hold_off,
            Some(Failback::Off) | None => crate::time::Duration::ZERO,
        };
        let retry = self.now + pause.max(hold_off);
        self.set_role(group, Role::Holding { token, offered_until: None }, Reason::NoTaker);
        self.with(group, |state| state.retry = retry);
    }

    /// Returns the better placed node to which the group should return now.
    fn failback(&self, group: GroupId, takers: NodeSet) -> Option<NodeId> {
        let settings = self.settings(group)?;
        let Failback::After(hold_off) = settings.failback else {
            return None;
        };
        let mine = settings.rank(self.config.me);
        let placed = self.group(group)?.placed;
        let steady = |node: &NodeId| {
            let session = self.member.peers.session(*node);
            session.is_some_and(|session| {
                let is_back = placed.is_none_or(|placed| session.since >= placed);
                is_back && self.now.since(session.since) >= hold_off
            })
        };
        let better = takers.iter().filter(|node| settings.rank(*node) < mine && steady(node));
        better.min_by_key(|node| settings.rank(*node)).filter(|_| !self.move_may_need_fence(group))
    }

    /// Returns whether the next holder of `group` and its followers may have to fence a node first.
    /// That includes a node that has left: a peer that started later has not heard its farewell.
    fn move_may_need_fence(&self, group: GroupId) -> bool {
        !self.silent_members().intersection(self.config.quorum.nodes()).is_empty()
            && self.moves_with_fence(group)
    }

    /// Returns whether `group`, or a follower that is not disabled, is guarded by fencing.
    pub(super) fn moves_with_fence(&self, group: GroupId) -> bool {
        let moves_along = |other| {
            let leaders = core::iter::successors(Some(other), |it| self.leader(*it));
            !self.is_disabled(other) && leaders.take(GROUPS).any(|leader| leader == group)
        };
        let mut groups = GroupId::all().zip(&self.config.groups);
        !self.has_rules_of_0_2
            && groups.any(|(other, settings)| settings.guard == Guard::Fence && moves_along(other))
    }
}

/// The pause before a group that no node took is offered again, in offer times.
const OFFER_PAUSE: u64 = 5;
/// The pause before this node tries a failed start again, in offer times.
const START_PAUSE: u64 = 10;
