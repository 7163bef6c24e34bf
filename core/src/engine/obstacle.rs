//! Why this node does not claim a group, or may not start one that it claims. The same answers
//! decide and explain.

use super::Engine;
use super::local_admin::Standby;
use crate::frame::{Flags, Phase};
use crate::group::{Claim, GroupId, Guard, Reason, Role, Token};
use crate::node::{BootId, NodeId, NodeSet};
use crate::peer::{Ending, Session};
use crate::promise::Promise;
use crate::time::{Duration, Instant};

/// What keeps this node from a group. If several obstacles apply, the first one is given.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Obstacle {
    /// This node does not run with the settings in force, and has to learn them first.
    Outdated,
    /// The group's order does not name this node, or the next settings take the group from it.
    NotInOrder,
    /// This node is leaving the cluster.
    Leaving,
    /// The administrator has disabled the group.
    Disabled,
    /// The group is in maintenance until this moment.
    Maintenance(Instant),
    /// The administrator wants this node free of the group as long as another node can have it, and
    /// one has it or is about to.
    Standby,
    /// This machine cannot serve the group: an adapter is gone or has no carrier.
    Unable,
    /// This node has just started, and waits until this moment to hear its peers.
    Settling(Instant),
    /// The group follows this one, which does not stay here.
    With(GroupId),
    /// The group must run apart from this one, which comes first and is here or comes here.
    Apart(GroupId),
    /// This group must yield and is still up here.
    Occupied(GroupId),
    /// An attempt has failed; the next one is not before this moment.
    Waiting(Instant),
    /// The next token is not saved as used yet.
    Unreserved(Token),
    /// A living peer holds the group.
    HeldBy(NodeId),
    /// A living peer claims the group and comes first.
    ClaimedBy(NodeId),
    /// This node, as a voter, has promised the group to another node.
    Promised(Promise),
    /// A better placed node has until this moment to claim the group first.
    Rank(Instant),
    /// This node's claim has no quorum: these voters do not support it.
    NoQuorum(NodeSet),
    /// This node's claim has a quorum, but this living peer withholds its consent until this
    /// moment.
    Consent(NodeId, Instant),
    /// This server could still hold the group and must be fenced.
    Unfenced(NodeId),
    /// What clients look for behind the group does not work on this machine, and another node has
    /// the group or is about to.
    Unready,
    /// This server has other witnesses or services under the same digest.
    OtherBindings(NodeId),
    /// The replica on this node may lack acknowledged writes.
    Stale,
    /// This node's claim has a quorum, but these voters have not told it a floor.
    FloorUnknown(NodeSet),
}

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Engine<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Returns what keeps this node from `group`, or `None` if this node has the group or is about
    /// to claim it.
    #[must_use]
    pub fn obstacle(&self, group: GroupId) -> Option<Obstacle> {
        match self.group(group)?.role {
            Role::Idle => self.idle_obstacle(group),
            Role::Claiming(claim) => self.claim_obstacle(group, &claim),
            Role::Starting(_) | Role::Holding { .. } | Role::Stopping(_) | Role::Stuck(_) => None,
        }
    }

    /// Returns whether this node's claim of `group` under `token` lacks only proof that servers are
    /// silent, `target` among them. Fence the target only while this is true. So no server is
    /// fenced for a claim that lacks a quorum or that a living node objects to, and none that has
    /// come back and does not hold the group.
    #[must_use]
    pub fn waits_for_fence(&self, group: GroupId, token: Token, target: NodeId) -> bool {
        let claimed = self.group(group).and_then(|state| state.role().token());
        claimed == Some(token)
            && self.now.has_reached(self.fence_from())
            && matches!(self.obstacle(group), Some(Obstacle::Unfenced(_)))
            && self.unfenced(group).any(|(node, _)| node == target)
    }

    /// Returns the moment from which a silent server may be fenced. When this node has just begun
    /// to hear one peer again, it may be about to hear others: links return one after the other,
    /// and a peer on the last of them is not dead.
    pub(super) fn fence_from(&self) -> Instant {
        let newest = self.member.peers.sessions().map(|(_, session)| session.since).max();
        newest.map_or(Instant::ZERO, |since| since + self.config.timing.dead)
    }

    fn idle_obstacle(&self, group: GroupId) -> Option<Obstacle> {
        if let Some(obstacle) = self.own_obstacle(group) {
            return Some(obstacle);
        }
        let yields = self.yields(group);
        if let Some(obstacle) = self.foreign_obstacle(group) {
            return Some(match yields {
                true if self.is_set_aside(group) => Obstacle::Standby,
                true => Obstacle::Unready,
                false => obstacle,
            });
        }
        if let Some(until) = self.rest_end(group) {
            return Some(Obstacle::Waiting(until));
        }
        let since = self.group(group)?.waits_since.unwrap_or(self.now);
        let timing = &self.config.timing;
        let before = if self.resumes(group) { 0 } else { self.better_candidates(group) };
        let since = self.head_start_end(group, None).map_or(since, |end| end.max(since));
        let mut claim_at = since + timing.heartbeat.times(before);
        if yields && self.has_company(group) {
            claim_at = claim_at + self.yield_span(group) + self.collision_delay(group);
        }
        (!self.now.has_reached(claim_at)).then_some(Obstacle::Rank(claim_at))
    }

    /// Returns how long a node that yields leaves a free `group` to others. A holder may have given
    /// it up for a ready node in standby mode, so that node comes before those that are not ready.
    fn yield_span(&self, group: GroupId) -> Duration {
        let last = self.group(group).and_then(|state| state.last_holder);
        let is_given_up = last.is_some_and(|(node, _)| self.member.peers.session(node).is_some());
        let offer = self.config.timing.offer;
        if is_given_up && !self.is_unready(group) && !self.has_rules_of_0_2 {
            Duration::from_micros(offer.as_micros() / 2)
        } else {
            offer
        }
    }

    /// Two nodes that yield both withdraw if they claim `group` at once, and would collide again.
    /// So the less preferred one then waits longer, by more than their clocks drift meanwhile.
    fn collision_delay(&self, group: GroupId) -> Duration {
        let rank = |node| self.settings(group).and_then(|it| it.rank(node));
        match self.group(group).map(|state| state.reason) {
            Some(Reason::BetterClaim(other))
                if rank(other) < rank(self.config.me) && !self.has_rules_of_0_2 =>
            {
                Duration::from_micros(self.config.timing.offer.as_micros() / 8)
            }
            _ => Duration::ZERO,
        }
    }

    /// Returns what keeps this node from `group` on its own side.
    pub(super) fn own_obstacle(&self, group: GroupId) -> Option<Obstacle> {
        let state = self.group(group)?;
        let settled = (self.started + self.config.timing.settle).max(self.member.voter.ready());
        if !self.has_settings() {
            Some(Obstacle::Outdated)
        } else if let Some(server) = self.with_other_bindings().iter().next() {
            Some(Obstacle::OtherBindings(server))
        } else if !self.may_have(group) {
            Some(Obstacle::NotInOrder)
        } else if self.leaving {
            Some(Obstacle::Leaving)
        } else if self.is_disabled(group) {
            Some(Obstacle::Disabled)
        } else if let Some(until) = self.pinned_until(group) {
            Some(Obstacle::Maintenance(until))
        } else if [self.standby, state.standby].contains(&Standby::Strict) {
            Some(Obstacle::Standby)
        } else if !state.able {
            Some(Obstacle::Unable)
        } else if !self.now.has_reached(settled) {
            Some(Obstacle::Settling(settled))
        } else if self.is_stale(group) {
            Some(Obstacle::Stale)
        } else if let Some(obstacle) = self.colocation_obstacle(group) {
            Some(obstacle)
        } else if !self.now.has_reached(state.retry) {
            Some(Obstacle::Waiting(state.retry))
        } else {
            let token = self.next_token(group)?;
            (!self.member.voter.may_use(group, token)).then_some(Obstacle::Unreserved(token))
        }
    }

    /// Returns what keeps this node from `group` on the side of other nodes.
    pub(super) fn foreign_obstacle(&self, group: GroupId) -> Option<Obstacle> {
        // Who yields does not take what is only offered: the holder keeps it if nobody does.
        let holder = self.holder(group);
        if let Some((holder, _)) =
            holder.filter(|(_, phase)| *phase == Phase::Holding || self.yields(group))
        {
            return Some(Obstacle::HeldBy(holder));
        }
        if let Some(claimant) = self.better_claim(group, false) {
            return Some(Obstacle::ClaimedBy(claimant));
        }
        let promise = self.member.voter.promise(group, self.now)?;
        let offered = holder.map(|(holder, _)| holder) == Some(promise.to.node);
        (promise.to.node != self.config.me && !offered).then_some(Obstacle::Promised(promise))
    }

    fn claim_obstacle(&self, group: GroupId, claim: &Claim) -> Option<Obstacle> {
        let before =
            self.colocation_obstacle(group).or_else(|| self.foreign_claim_obstacle(group, claim));
        before.or_else(|| self.occupant(group).map(Obstacle::Occupied))
    }

    /// Returns what other nodes have against this node's claim of `group`.
    pub(super) fn foreign_claim_obstacle(&self, group: GroupId, claim: &Claim) -> Option<Obstacle> {
        if !self.has_authority(group) {
            let voters = self.config.quorum.members();
            return Some(Obstacle::NoQuorum(voters.difference(self.supporters(group))));
        }
        let stale = self.is_stale(group).then_some(Obstacle::Stale);
        if let Some(obstacle) = stale.or_else(|| self.floor_obstacle(group)) {
            return Some(obstacle);
        }
        if let Some(node) = self.dissenters(group).iter().next() {
            let until = claim.disputed_since.unwrap_or(self.now) + self.config.timing.dispute;
            if !self.now.has_reached(until) {
                return Some(Obstacle::Consent(node, until));
            }
        }
        if let Some((node, session)) = self.unheard_since_quorum(group, claim) {
            return Some(Obstacle::Consent(node, session.heard + self.config.timing.dead));
        }
        let unfenced = self.unfenced(group).next().map(|(node, _)| Obstacle::Unfenced(node));
        unfenced.or_else(|| self.holder_of_other_side().map(Obstacle::HeldBy))
    }

    /// Returns the living peer that holds `group`, and whether it offers the group. A holder that
    /// does not offer comes before one that does.
    pub(super) fn holder(&self, group: GroupId) -> Option<(NodeId, Phase)> {
        let held = self.member.peers.sessions().filter_map(|(node, session)| {
            let want = session.body.want(group).filter(|want| want.phase.is_held())?;
            Some((node, want.phase))
        });
        held.min_by_key(|(_, phase)| *phase)
    }

    /// Returns a living peer whose claim comes before one of this node. A claim for which the
    /// administrator has `asked` comes first; then the group's order decides, with a node on
    /// standby behind all others, and so is one that is not ready.
    pub(super) fn better_claim(&self, group: GroupId, asked: bool) -> Option<NodeId> {
        let settings = self.settings(group)?;
        let rank = settings.rank(self.config.me)?;
        let mine = (!asked, if !asked && self.yields(group) { usize::MAX } else { rank });
        let digest = self.unchanged_digest();
        let claims = self.member.peers.sessions().filter_map(|(node, session)| {
            let want = session
                .body
                .want(group)
                .filter(|want| super::admissible(&session.body, want, digest))?;
            match want.phase {
                Phase::Claiming | Phase::Asking => {
                    Some(((want.phase != Phase::Asking, settings.rank(node)?), node))
                }
                Phase::Holding | Phase::Offering => None,
            }
        });
        claims.filter(|(merit, _)| *merit < mine).min().map(|(_, node)| node)
    }

    /// Returns the living servers that could take `group` in good order.
    pub(super) fn takers(&self, group: GroupId) -> impl Iterator<Item = NodeId> {
        let digest = self.member.change.version().digest;
        self.member.peers.sessions().filter_map(move |(node, session)| {
            let flags = session.body.flags;
            let able = !flags.has(Flags::STANDBY)
                && !flags.has(Flags::BOOTING)
                && session.body.digest == digest;
            let listed = self.settings(group)?.rank(node).is_some();
            let has_place = self.has_place(group, &session.body) && self.may_succeed(group, node);
            (able && listed && has_place && !node.is_witness()).then_some(node)
        })
    }

    /// Returns whether another living node may have `group` by the settings and the administrator,
    /// whatever else keeps it from the group now.
    fn has_company(&self, group: GroupId) -> bool {
        self.member.peers.sessions().any(|(node, session)| {
            let is_listed = self.settings(group).and_then(|settings| settings.rank(node)).is_some();
            is_listed && !session.body.flags.has(Flags::STANDBY)
        })
    }

    /// Returns how many living nodes could take `group` and come before this one, the present
    /// holder apart.
    pub(super) fn better_candidates(&self, group: GroupId) -> u64 {
        let Some(settings) = self.settings(group) else {
            return 0;
        };
        let mine = settings.rank(self.config.me);
        let holder = self.holder(group).map(|(holder, _)| holder);
        let better = |node: &NodeId| settings.rank(*node) < mine && holder != Some(*node);
        // A server that has yet to learn that a change is over will have the same groups at once.
        let digest =
            Some(self.member.change.version().digest).filter(|_| self.member.founding.is_on);
        let is_coming = |node: &NodeId| {
            let next = self.member.counted_by(*node).and_then(|counted| counted.next);
            next.is_some() && next == digest && settings.rank(*node).is_some()
        };
        let coming = self.member.peers.alive().iter().filter(is_coming);
        self.takers(group).chain(coming).filter(better).fold(0, |count, _| count + 1)
    }

    /// Returns the living servers that have not promised `group` to this node's claim.
    fn without_promise(
        &self,
        group: GroupId,
    ) -> impl Iterator<Item = (NodeId, &Session<ECHOES, GROUPS>)> {
        let token = self.group(group).and_then(|state| state.role.token());
        self.member.peers.sessions().filter(move |(node, session)| {
            let status = session.body.voter_status(group);
            let agrees = status.is_some_and(|status| {
                status.to == Some(self.config.me) && Some(status.token) == token
            });
            self.config.quorum.nodes().contains(*node) && !agrees
        })
    }

    /// Returns those of them that withhold their consent. A server that has just started cannot
    /// promise, and is asked only in a [pair](super::pair).
    pub(super) fn dissenters(&self, group: GroupId) -> NodeSet {
        let asked = self.without_promise(group).filter(|(_, session)| {
            !session.body.flags.has(Flags::BOOTING) || self.asks_starting_peer(group)
        });
        asked.map(|(node, _)| node).collect()
    }

    /// Returns a living server that has neither promised `group` nor answered a frame that was sent
    /// since `claim` had a quorum, if the guard is `fence`. It may have started the group after its
    /// last frame, and a session can outlast a promise.
    pub(super) fn unheard_since_quorum(
        &self,
        group: GroupId,
        claim: &Claim,
    ) -> Option<(NodeId, &Session<ECHOES, GROUPS>)> {
        if !self.is_guarded_by_fence(group) || self.has_rules_of_0_3 {
            return None;
        }
        self.without_promise(group).find(|(_, session)| {
            let echo = session.body.echo_of(self.config.me);
            let sent = echo.and_then(|echo| self.member.sequence.sent(&echo));
            sent.zip(claim.disputed_since).is_none_or(|(sent, since)| sent < since)
        })
    }

    pub(super) fn is_guarded_by_fence(&self, group: GroupId) -> bool {
        self.settings(group).is_some_and(|settings| settings.guard == Guard::Fence)
    }

    /// Returns the voters whose support of this node's claim of `group` is recent enough.
    pub(super) fn supporters(&self, group: GroupId) -> NodeSet {
        let (Some(state), Some(settings)) = (self.group(group), self.settings(group)) else {
            return NodeSet::EMPTY;
        };
        let mut supporters = state.support.newer_than(self.now - settings.authority);
        if state.role.token().is_some_and(|token| self.supports_itself(group, token)) {
            supporters.insert(self.config.me);
        }
        supporters
    }

    /// Returns the servers that could still hold a group with the guard `fence`, each with the
    /// start to fence if one is known.
    pub(super) fn unfenced(
        &self,
        group: GroupId,
    ) -> impl Iterator<Item = (NodeId, Option<BootId>)> {
        let guarded = self.is_guarded_by_fence(group);
        let others = self.config.quorum.nodes().difference(NodeSet::EMPTY.with(self.config.me));
        let (member, fenced) = (&self.member, &self.fenced);
        others.iter().filter(move |_| guarded).filter_map(move |node| {
            let peer = member.peers.get(node)?;
            match (peer.session(), peer.ending()) {
                (Some(session), _) => {
                    let holds = session.body.want(group).is_some_and(|want| want.phase.is_held());
                    holds.then_some((node, Some(session.boot)))
                }
                (None, Some(Ending::Left(_))) if !self.has_storage_fences => None,
                // A person has said that it is off, and it has not been heard since.
                (None, None) if member.founding.gone.contains(node) => None,
                (None, ending) => {
                    let boot = ending.map(Ending::boot);
                    let place = member.others().place(node)?;
                    let acknowledged = fenced.get(place).copied().flatten();
                    let is_fenced = acknowledged == Some(super::Fenced { boot });
                    (!is_fenced || !self.are_fences_current(group)).then_some((node, boot))
                }
            }
        })
    }
}
