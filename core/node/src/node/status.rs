//! What a node would say of the cluster.

use alloc::vec::Vec;

use lifesign_core::frame::Flags;
use lifesign_core::group::{GroupId, Role};
use lifesign_core::node::{NodeId, NodeSet};

use super::Node;
use crate::engine::Driven;
use crate::outlook::{self, Outlook, Prospects, Rehearsed};
use crate::rehearsal::evidence::Known;
use crate::verdict::{Facts, GroupFacts, MemberFacts, Verdict};

impl<E: Driven> Node<E> {
    /// Returns the verdict by all that this node knows, and that the others have told it.
    #[must_use]
    pub fn verdict(&self) -> Verdict {
        let (engine, config, me) = (&*self.engine, self.engine.config(), self.me());
        let members: Vec<NodeId> =
            [me].into_iter().chain(config.quorum.members().without(me).iter()).collect();
        let place = |member: NodeId| members.iter().position(|other| *other == member);
        let member = |member: &NodeId| {
            let body = engine.member().peers.session(*member).map(|session| &session.body);
            let says = |flag| body.is_some_and(|body| body.flags.has(flag));
            let has_lost_weight =
                |id| Prospects::standing(self, id, *member).is_some_and(|(_, lost)| lost > 0);
            MemberFacts {
                is_alive: *member == me || body.is_some(),
                is_booting: says(Flags::BOOTING) || (*member == me && self.is_booting()),
                is_impaired: says(Flags::IMPAIRED) || self.ids().any(has_lost_weight),
                disagrees: !member.is_witness()
                    && body.is_some_and(|body| body.digest != config.digest.to_le_bytes()),
            }
        };
        let group = |(id, group): (GroupId, &lifesign_core::group::GroupConfig)| {
            let role = engine.group(id).map(|state| state.role());
            // Nothing is missing at a number that no group has.
            let vacant = self.group(id).filter(|it| it.config.nodes.is_empty()).map(|_| me);
            GroupFacts {
                holder: outlook::holder(engine, id).or(vacant).and_then(place),
                is_changing: matches!(role, Some(Role::Starting(_) | Role::Stopping(_))),
                is_stuck: matches!(role, Some(Role::Stuck(_))),
                is_disabled: engine.is_disabled(id),
                nodes: group.order.iter().copied().filter_map(place).collect(),
                with: group.with.map(GroupId::index),
                apart: group.apart.iter().map(GroupId::index).collect(),
            }
        };
        // The host raises the alert on an interface or a route that is missing.
        let lacks = self.groups.iter().any(|group| group.is_ours && !group.is_equipped);
        let table = self.table();
        let has_findings = table.conditions.iter().any(|it| it.0.state.is_finding());
        let facts = Facts {
            members: members.iter().map(member).collect(),
            groups: GroupId::all().zip(&config.groups).map(group).collect(),
            has_quorum: outlook::is_quorate(engine),
            has_maintenance: self.ids().any(|id| engine.maintenance_end(id).is_some()),
            is_standby: engine.is_standby(),
            is_leaving: engine.is_leaving(),
            has_alerts: has_findings || lacks || !self.alerts().is_empty(),
        };
        facts.judge().with_unserved(table.unserved.iter().map(GroupId::index).collect())
    }

    /// Returns what would follow if the holder of a group failed, if it has one.
    #[must_use]
    pub fn outlook(&self, id: GroupId) -> Option<Outlook> {
        self.forecast(id, NodeSet::EMPTY)
    }

    /// Returns the [`outlook`](Self::outlook), given the peers that lack a service which the group
    /// needs. Such a peer is named only if no other node is left.
    #[cfg(feature = "__internal")]
    #[must_use]
    pub fn outlook_given(&self, id: GroupId, without_service: NodeSet) -> Option<Outlook> {
        self.forecast(id, without_service)
    }

    fn forecast(&self, id: GroupId, without_service: NodeSet) -> Option<Outlook> {
        outlook::by_evidence(&self.engine, id, self, &|group, node| {
            let mut rehearsed = self.rehearsed(group, node);
            rehearsed.needs_readiness |= without_service.contains(node);
            rehearsed
        })
    }

    /// Returns the other members without each of whom the holder of a group has no quorum.
    #[cfg(feature = "__internal")]
    #[must_use]
    pub fn needed_by_holder(&self, id: GroupId) -> NodeSet {
        let Some(holder) = outlook::holder(&self.engine, id) else { return NodeSet::EMPTY };
        let voters = self.rehearsed(id, holder).voters;
        let voters = voters.unwrap_or_else(|| outlook::voting(&self.engine));
        let is_needed = |it: &NodeId| !self.engine.config().quorum.is_met_by(voters.without(*it));
        voters.without(holder).iter().filter(is_needed).collect()
    }

    fn rehearsed(&self, id: GroupId, node: NodeId) -> Rehearsed {
        let (summary, own) = (self.summary_of(node), &self.rehearsing);
        let is_silent = own.is_on
            && matches!(own.evidence.of(node, &self.engine), Some(Known::Silent | Known::Foreign));
        Rehearsed {
            voters: summary.filter(|_| node != self.me()).map(|it| it.voters),
            has_failed: self.has(node, |it| it.unfit.union(it.unfenced), id),
            is_open: is_silent || summary.is_some_and(|it| !it.proved.covers(self.family(id))),
            avoided: self.avoided(id, node).len(),
            is_unable: node == self.me() && self.group(id).is_some_and(|it| !it.is_able),
            needs_readiness: self.group(id).is_some_and(|it| it.config.requires_ready),
        }
    }
}

impl<E: Driven> Prospects for Node<E> {
    fn standing(&self, id: GroupId, server: NodeId) -> Option<(bool, u16)> {
        let own = Self::standing(self, id).map(|standing| (self.me(), standing));
        let mut all = self.standings_of_others(id).into_iter().chain(own);
        all.find(|it| it.0 == server).map(|(_, it)| (it.is_ready, it.lost_weight))
    }

    fn is_stale(&self, id: GroupId, server: NodeId) -> bool {
        let is_alive = self.engine.member().peers.alive().with(self.me()).contains(server);
        is_alive
            && self.is_stamping(id)
            && self.progress(id, server).is_none_or(|it| !it.is_current)
    }

    fn can_fence(&self, server: NodeId) -> bool {
        self.config.fences.get(server.index()).is_some_and(|it| !it.devices.is_empty())
    }
}
