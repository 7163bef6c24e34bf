//! What a node would say of the cluster.

use alloc::vec::Vec;

use lifesign_core::frame::Flags;
use lifesign_core::group::{GroupId, Role};
use lifesign_core::node::NodeId;

use super::Node;
use crate::engine::Driven;
use crate::outlook::{self, Outlook, Prospects};
use crate::verdict::{Facts, GroupFacts, MemberFacts, Verdict};

impl<E: Driven> Node<E> {
    /// Returns the verdict by all that the node knows. A daemon knows of its host besides, which
    /// can only make it worse.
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
            GroupFacts {
                holder: outlook::holder(engine, id).and_then(place),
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
        let facts = Facts {
            members: members.iter().map(member).collect(),
            groups: GroupId::all().zip(&config.groups).map(group).collect(),
            has_quorum: config.quorum.is_met_by(engine.member().peers.alive().with(me)),
            has_maintenance: self.ids().any(|id| engine.maintenance_end(id).is_some()),
            is_standby: engine.is_standby(),
            is_leaving: engine.is_leaving(),
            has_alerts: lacks || !self.alerts().is_empty(),
        };
        facts.judge()
    }

    /// Returns what would follow if the holder of a group failed, if it has one.
    #[must_use]
    pub fn outlook(&self, id: GroupId) -> Option<Outlook> {
        outlook::outlook(&self.engine, id, self)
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
