//! Whether this machine can serve each group, in which every part has a word.

use lifesign_core::engine::Obstacle;
use lifesign_core::group::GroupId;
use lifesign_core::network::Origin;
use lifesign_core::node::NodeId;
use lifesign_core::time::Instant;

use super::Daemon;
use crate::control::explain::Penalty;
use crate::control::report::StandingReport;
use crate::control::view::{Surroundings, View};
use crate::state::recording::entry::Note;

impl Daemon {
    /// Tells the engine whether this machine can serve a group.
    pub(super) fn tell_able(&mut self, group: GroupId, now: Instant) {
        let is_able = self.is_able(group, now);
        self.node.engine.handle_able(group, is_able, now);
    }

    /// Returns whether this machine can serve a group.
    pub(super) fn is_able(&self, group: GroupId, now: Instant) -> bool {
        self.groups.can_serve(group, now)
            && self.replicas.refusal(group).is_none()
            && self.reachability.can_serve(group, &self.node)
            && self.companions.watchdog.refusal(group.index(), &self.node).is_none()
    }

    /// Lets the peers know whether something keeps this node from a group that it may have, or from
    /// stopping one, so that their status says so before the group needs this node.
    pub(super) fn tell_peers(&mut self) {
        let (engine, groups) = (&self.node.engine, &self.node.settings.groups);
        let is_lacking = |id: GroupId| {
            let is_ours =
                groups.get(id.index()).is_some_and(|it| it.prefer.contains(&self.node.id));
            let is_well = self.is_able(id, engine.now()) && !self.readiness.has_failed(id);
            is_ours && !engine.is_disabled(id) && !is_well
        };
        let is_impaired = self.tokens.is_failing
            || self.groups.is_any_stuck()
            || self.strays.is_any_stuck()
            || self.groups.has_routing_alerts()
            || self.groups.ids().iter().any(is_lacking);
        self.node.engine.set_impaired(is_impaired);
    }

    /// Tries groups again whose penalty has ended, or that no other node can take.
    pub(super) fn end_penalties(&mut self, now: Instant) {
        for group in self.groups.ids().iter() {
            if self.groups.end_penalty(group, &mut self.node, now) {
                self.tell_able(group, now);
            }
        }
    }

    /// Looks whether clients can reach the addresses of each group on this node.
    pub(super) fn look_at_ip_side(&mut self, now: Instant) {
        let interfaces = (&self.reachability.links[..], &self.groups.addresses);
        let changed = self.reachability.ip_side.look(interfaces, &mut self.node, now);
        if !changed.is_empty() {
            self.note_surroundings();
        }
        for group in changed.iter() {
            self.tell_able(group, now);
        }
    }

    /// Looks how the adapters of every network are, and moves addresses where that helps.
    pub(super) fn look_at_networks(&mut self, now: Instant) {
        let answering = self.groups.here().answering;
        for at in 0..self.reachability.networks.count() {
            let networks = &mut self.reachability.networks;
            let addresses = &mut self.groups.addresses;
            if let Some(before) = networks.look(at, answering, addresses, &self.node, now) {
                for origin in Origin::ALL {
                    let networks = &self.reachability.networks;
                    let Some(from) = networks.left(at, origin, &before) else { continue };
                    self.place_addresses(at, origin, now);
                    let (networks, addresses) =
                        (&self.reachability.networks, &self.groups.addresses);
                    networks.tell_move((at, origin, from), answering, addresses, &mut self.node);
                }
                self.reachability.networks.tell_change(at, &before, &mut self.node);
            }
            for origin in Origin::ALL {
                let networks = &self.reachability.networks;
                if !networks.are_placed(at, origin, &self.groups.addresses) {
                    self.place_addresses(at, origin, now);
                }
            }
            let networks = &mut self.reachability.networks;
            for group in networks.look_whether_able(at, &self.node, now).iter() {
                self.tell_able(group, now);
            }
        }
    }

    /// Lets the addresses of an origin on a network sit on the chosen adapter, and takes those
    /// again that are held.
    fn place_addresses(&mut self, at: usize, origin: Origin, now: Instant) {
        let (networks, addresses) = (&self.reachability.networks, &mut self.groups.addresses);
        for group in networks.place(at, origin, addresses, &mut self.node).iter() {
            self.groups.handle_moved(group, &mut self.node, now);
            self.tell_able(group, now);
        }
    }

    /// Handles news of the watchdog, for which starts may have waited.
    pub(super) fn handle_watchdog(&mut self, now: Instant) {
        let is_news = self.companions.watchdog.handle_readable(&mut self.node);
        self.groups.retry_acquiring(now);
        if is_news {
            for group in self.groups.ids().iter() {
                if self.node.settings.groups.get(group.index()).is_some_and(|it| it.watchdog) {
                    self.tell_able(group, now);
                }
            }
        }
    }

    /// Records what explanations refer to besides the engine.
    pub(super) fn note_surroundings(&mut self) {
        if !self.node.engine.is_recorded() {
            return;
        }
        let side = self.ip_side(self.node.engine.now());
        self.node.engine.note(|| Note::IpSide(side));
        let members = self.node.settings.members().map(|(member, _)| member);
        let witnesses: Vec<NodeId> = members.filter(|member| member.is_witness()).collect();
        for witness in witnesses {
            let why = self.unheard(witness);
            self.node.engine.note(|| Note::Unheard(witness, why));
        }
        for group in self.groups.ids().iter() {
            let penalty = self.penalty(group);
            self.node.engine.note(|| Note::Penalty(group, penalty));
            let unguarded = self.companions.watchdog.refusal(group.index(), &self.node);
            self.node.engine.note(|| Note::Unguarded(group, unguarded));
            let unplaced = self.unplaced(group);
            self.node.engine.note(|| Note::Unplaced(group, unplaced));
            let unready = self.unready(group);
            self.node.engine.note(|| Note::Unready(group, unready));
            let unpromotable = self.unpromotable(group);
            self.node.engine.note(|| Note::Unpromotable(group, unpromotable));
            if let Some(Obstacle::Unfenced(server)) = self.node.engine.obstacle(group) {
                let state = self.reset(group, server);
                self.node.engine.note(|| Note::Reset(group, server, state));
            }
        }
    }

    /// Returns the engine with everything that its explanations refer to.
    pub(super) fn view(&self) -> View<'_> {
        View { settings: &self.node.settings, engine: &self.node.engine, around: self }
    }
}

impl Surroundings for Daemon {
    fn ip_side(&self, _: Instant) -> Option<String> {
        self.reachability.ip_side.text_of_node()
    }

    fn penalty(&self, group: GroupId) -> Option<Penalty> {
        self.groups.penalty(group, self.node.engine.now())
    }

    fn unguarded(&self, group: GroupId) -> Option<String> {
        let watchdog = self.companions.watchdog.refusal(group.index(), &self.node);
        let (networks, addresses) = (&self.reachability.networks, &self.groups.addresses);
        watchdog.or_else(|| networks.refusal(group, addresses, &self.node.settings))
    }

    fn unplaced(&self, group: GroupId) -> Option<String> {
        let lacking = self.groups.lacking(group, &self.node.settings);
        lacking.or_else(|| self.reachability.ip_side.text_of_group(group))
    }

    fn unready(&self, group: GroupId) -> Option<String> {
        // A replay learns from this what the engine was told.
        self.node.engine.is_unready(group).then(|| self.why_unready(group).unwrap_or_default())
    }

    fn unpromotable(&self, group: GroupId) -> Option<String> {
        self.replicas.refusal(group)
    }

    fn standings(&self, group: GroupId) -> Vec<StandingReport> {
        self.standings.report(group, &self.node)
    }

    fn unheard(&self, member: NodeId) -> Option<String> {
        self.reachability.why_unheard(member, &self.node)
    }

    fn reset(&self, group: GroupId, server: NodeId) -> String {
        self.fencing.text(group, server, &self.node)
    }
}
