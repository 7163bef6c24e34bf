//! Claiming a group: from the first attempt to the permission to start it.

use super::Engine;
use crate::authority::Support;
use crate::frame::Phase;
use crate::group::{Claim, GroupId, Reason, Role, Token};
use crate::node::{NodeId, NodeSet};
use crate::time::Instant;

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Engine<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Decides on each group in the present moment, after the groups on which its place depends.
    pub(super) fn decide(&mut self) {
        for at in 0..self.order.len() {
            if let Some(group) = self.order.get(at) {
                self.decide_on(*group);
            }
        }
        self.consider_settings();
    }

    fn decide_on(&mut self, group: GroupId) {
        self.reconsider(group);
        self.consider_floor(group);
        match self.group(group).map(|state| state.role) {
            Some(Role::Idle) => self.consider_claim(group),
            Some(Role::Claiming(_)) => {}
            Some(Role::Starting(token)) => {
                if let Some(reason) = self.stop_reason(group) {
                    self.set_role(group, Role::Stopping(token), reason);
                }
            }
            Some(Role::Holding { token, offered_until }) => {
                self.consider_giving(group, token, offered_until);
            }
            Some(Role::Stopping(_) | Role::Stuck(_)) | None => {}
        }
        if let Some(Role::Claiming(claim)) = self.group(group).map(|state| state.role) {
            self.consider_claimed(group, claim);
        }
    }

    /// Claims `group` because the administrator asks, unless something on this node forbids it.
    pub(super) fn ask_for(&mut self, group: GroupId) {
        self.with(group, |state| state.retry = Instant::ZERO);
        let idle = self.group(group).is_some_and(|state| state.role == Role::Idle);
        // Whoever is ready would take it back at once.
        let is_passed_over = self.is_unready(group) && self.holder(group).is_some();
        let is_free =
            !self.standby.is_on() && !is_passed_over && self.maintenance_end(group).is_none();
        if idle && is_free && self.own_obstacle(group).is_none() {
            self.claim(group, true, Reason::Asked);
        }
    }

    /// Returns when this node next has work for `group` unless a frame arrives.
    pub(super) fn next_change(&self, group: GroupId) -> Option<Instant> {
        let state = self.group(group)?;
        match state.role {
            Role::Idle => match self.obstacle(group)? {
                super::Obstacle::Rank(at)
                | super::Obstacle::Settling(at)
                | super::Obstacle::Maintenance(at) => Some(at),
                _ => None,
            },
            Role::Holding { .. } if state.woken_at().is_some() => self.lapse_end(group),
            Role::Starting(_) | Role::Holding { .. } => self.authority_end(group),
            Role::Claiming(_) => {
                let from = Some(self.fence_from()).filter(|from| !self.now.has_reached(*from));
                from.filter(|_| matches!(self.obstacle(group), Some(super::Obstacle::Unfenced(_))))
            }
            Role::Stopping(_) | Role::Stuck(_) => None,
        }
    }

    /// Returns the token for the next claim of `group`, or `None` after the last.
    pub(super) fn next_token(&self, group: GroupId) -> Option<Token> {
        let known = self.group(group)?.largest.max(self.member.voter.largest_token(group));
        known.max(self.last_earlier_token()).next()
    }

    /// As a voter, promises a free `group` to the best of the nodes that want it, this one
    /// included.
    fn reconsider(&mut self, group: GroupId) {
        let Some(settings) = self.config.groups.get(group.index()) else {
            return;
        };
        let digest = self.unchanged_digest();
        let merit = |phase: Phase, node: NodeId| {
            let order = match phase {
                Phase::Holding | Phase::Offering => 0,
                Phase::Asking => 1,
                Phase::Claiming => 2,
            };
            Some(order * crate::node::MAX_NODES + settings.rank(node)?)
        };
        let own = self.want(group).and_then(|want| merit(want.phase, self.config.me));
        let rank =
            |body: &crate::frame::Body<ECHOES, GROUPS>, node: NodeId, want: &crate::frame::Want| {
                let theirs =
                    merit(want.phase, node).filter(|_| super::admissible(body, want, digest))?;
                own.is_none_or(|own| theirs < own).then_some(theirs)
            };
        if self.member.reconsider(group, rank, self.now) {
            self.schedule.record_news();
        }
        self.renew_own_promises();
    }

    fn consider_claim(&mut self, group: GroupId) {
        self.end_fence_pause(group);
        let clear = self.own_obstacle(group).or_else(|| self.foreign_obstacle(group)).is_none();
        let now = self.now;
        self.with(group, |state| {
            state.waits_since = if clear { state.waits_since.or(Some(now)) } else { None };
        });
        if !clear || self.obstacle(group).is_some() {
            return;
        }
        let reason = match self.group(group).and_then(|state| state.last_holder) {
            None => Reason::Unheld,
            Some((holder, _)) if holder == self.config.me => Reason::Free,
            Some((holder, true)) => Reason::Released(holder),
            Some((holder, false)) => match self.holder(group) {
                Some((holder, _)) => Reason::Released(holder),
                None => Reason::HolderLost(holder),
            },
        };
        self.claim(group, false, reason);
    }

    pub(super) fn claim(&mut self, group: GroupId, asked: bool, reason: Reason) {
        let Some(token) =
            self.next_token(group).filter(|token| self.member.voter.may_use(group, *token))
        else {
            return;
        };
        let voters = self.member.others().with(self.config.me);
        let first = self.member.sequence.newest().saturating_add(1);
        let claim = Claim { token, first, since: self.now, asked, disputed_since: None };
        self.with(group, |state| {
            state.largest = token;
            state.support = Support::new(voters);
        });
        self.set_role(group, Role::Claiming(claim), reason);
        self.renew_own_promises();
    }

    fn consider_claimed(&mut self, group: GroupId, claim: Claim) {
        let Claim { token, asked, .. } = claim;
        if self.leaving {
            return self.withdraw(group, Reason::Leaving);
        }
        if let Some(reason) = self.forbidden(group, &claim) {
            return self.withdraw(group, reason);
        }
        let occupied = || self.stuck_occupant(group).map(Reason::Occupied);
        let taken = (!self.may_have(group)).then_some(Reason::Settings);
        if let Some(reason) = taken.or_else(|| self.misplaced(group)).or_else(occupied) {
            return self.withdraw(group, reason);
        }
        if let Some((holder, Phase::Holding)) = self.holder(group).filter(|_| !asked) {
            return self.withdraw(group, Reason::HeldBy(holder));
        }
        if self.is_outbid_in_pair(group, token) {
            return self.withdraw(group, Reason::Unanswered);
        }
        if self.is_stale(group) {
            return self.withdraw(group, Reason::Stale);
        }
        if self.head_start_end(group, Some(&claim)).is_some_and(|end| self.now < end) {
            return self.withdraw(group, Reason::Unanswered);
        }
        if let Some(better) = self.better_claim(group, asked) {
            return self.withdraw(group, Reason::BetterClaim(better));
        }
        if !self.has_authority(group) {
            self.consider_waiting(group, &claim);
            return;
        }
        let dissenters = self.dissenters(group);
        if self.outbid(dissenters, group, token, true) {
            // The dissenter knows of a claim under this token or a larger one, so it cannot
            // consent.
            return self.withdraw(group, Reason::Unanswered);
        }
        let dissenter = dissenters.iter().next();
        let lacks_consent = dissenter.is_some()
            || self.unheard_since_quorum(group, &claim).is_some()
            || (self.has_storage_fences && self.unfenced(group).next().is_some());
        if lacks_consent && claim.disputed_since.is_none() {
            let disputed = Claim { disputed_since: Some(self.now), ..claim };
            self.with(group, |state| state.role = Role::Claiming(disputed));
        }
        if self.obstacle(group).is_none() {
            if self.knows_larger_token_in_pair(group, token) {
                return self.withdraw(group, Reason::Unanswered);
            }
            let reason = dissenter.map_or(Reason::Granted, Reason::Disputed);
            self.set_role(group, Role::Starting(token), reason);
            let placed = asked.then_some(self.now);
            self.with(group, |state| state.placed = placed);
        }
    }

    /// Withdraws a claim that was not answered in time, if another node could claim the group.
    fn consider_waiting(&mut self, group: GroupId, claim: &Claim) {
        let Some(settings) = self.settings(group) else {
            return;
        };
        if let Some((_, Phase::Offering)) = self.holder(group) {
            return;
        }
        let timing = &self.config.timing;
        let limit = super::claim_limit(settings, timing.heartbeat);
        let waited = self.now.since(claim.since);
        let others = self.takers(group).next().is_some() && !self.resumes(group);
        if claim.asked && waited >= timing.offer.max(limit) {
            self.withdraw(group, Reason::Unanswered);
        } else if !claim.asked && others && waited >= limit {
            let retry = self.now + limit;
            self.withdraw(group, Reason::Unanswered);
            self.with(group, |state| state.retry = retry);
        } else if self.outbid(self.member.peers.alive(), group, claim.token, waited >= limit)
            || self.outbid(self.answerers(group, claim), group, claim.token, true)
        {
            // A voter has promised the group under a larger token since, so this claim can never
            // win its support.
            self.withdraw(group, Reason::Unanswered);
        }
    }

    /// Returns the voters whose newest frames answer `claim`, and so need no more time.
    fn answerers(&self, group: GroupId, claim: &Claim) -> NodeSet {
        let counts = self.member.founding.is_on || self.resumes(group);
        let sessions = self.member.peers.sessions().filter(|_| counts);
        let echoes =
            sessions.filter_map(|(node, it)| Some((node, it.body.echo_of(self.config.me)?)));
        echoes.filter(|(_, echo)| echo.sequence >= claim.first).map(|(node, _)| node).collect()
    }

    /// Returns whether one of these voters knows a larger token for the group than `token`, and
    /// promises the group to nobody. Once the claim has `waited`, an equal token counts as well:
    /// either another node uses the same token, or the promise under it has expired, and a voter
    /// does not promise under it again.
    fn outbid(&self, voters: NodeSet, group: GroupId, token: Token, waited: bool) -> bool {
        self.member.peers.sessions().filter(|(node, _)| voters.contains(*node)).any(
            |(_, session)| {
                let status = session.body.voter_status(group).filter(|status| status.to.is_none());
                status.is_some_and(|it| it.token > token || (waited && it.token == token))
            },
        )
    }

    pub(super) fn withdraw(&mut self, group: GroupId, reason: Reason) {
        let (me, boot) = (self.config.me, self.member.sequence.boot());
        self.set_role(group, Role::Idle, reason);
        self.member.voter.release(group, me, boot);
        self.reconsider(group);
    }
}
