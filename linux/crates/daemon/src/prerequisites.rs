//! Whether this machine has what each group needs, and the words for why it cannot serve one.

use lifesign_control::explain::Penalty;
use lifesign_control::report::StandingReport;
use lifesign_control::view::{Surroundings, View};
use lifesign_core::engine::Obstacle;
use lifesign_core::group::GroupId;
use lifesign_core::network::Origin;
use lifesign_core::node::NodeId;
use lifesign_core::time::Instant;
use lifesign_host::state::recording::entry::Note;
use lifesign_node::input::Input;
use lifesign_node::outlook::Prospects;

use super::{Daemon, wording};

impl Daemon {
    /// Tells the node whether this machine has the interfaces and routes that a group needs.
    pub(super) fn tell_equipped(&mut self, group: GroupId) {
        let has_networks = self.reachability.networks.can_serve(group, &self.node.settings);
        let is_equipped = has_networks && self.groups.can_serve(group, &self.node);
        let is_partly = has_networks && !is_equipped && self.groups.can_serve_in_part(group);
        self.node.handle(match is_partly {
            true => Input::PartlyEquipped(group),
            false => Input::Equipped(group, is_equipped),
        });
    }

    /// Looks again at an interface that a group needs only while all of it is up.
    pub(super) fn look_at_created_interface(&mut self, group: GroupId) {
        if super::groups::creates_interface(group, &self.node) {
            self.groups.update_alerts(&mut self.node);
            self.tell_equipped(group);
        }
    }

    /// Tells people and the node what has become of routes and rules.
    pub(super) fn look_at_routing(&mut self) {
        for group in self.groups.look_at_routing(&mut self.node).iter() {
            self.tell_equipped(group);
        }
    }

    /// Looks how the adapters of every network are, and moves addresses where that helps.
    pub(super) fn look_at_networks(&mut self, now: Instant) {
        let answering = self.node.answering();
        for at in 0..self.reachability.networks.count() {
            let networks = &mut self.reachability.networks;
            let addresses = &mut self.groups.addresses;
            if let Some(before) = networks.look(at, answering, addresses, &self.node, now) {
                for origin in Origin::ALL {
                    let networks = &self.reachability.networks;
                    let Some(from) = networks.left(at, origin, &before) else { continue };
                    self.place_addresses(at, origin);
                    let (networks, addresses) =
                        (&self.reachability.networks, &self.groups.addresses);
                    networks.tell_move((at, origin, from), answering, addresses, &mut self.node);
                }
                self.reachability.networks.tell_change(at, &before, &mut self.node);
            }
            for origin in Origin::ALL {
                let networks = &self.reachability.networks;
                if !networks.are_placed(at, origin, &self.groups.addresses) {
                    self.place_addresses(at, origin);
                }
            }
            let networks = &mut self.reachability.networks;
            for group in networks.look_whether_able(at, &self.node, now).iter() {
                self.tell_equipped(group);
            }
        }
    }

    /// Lets the addresses of an origin on a network sit on the chosen adapter, and takes those
    /// again that are held.
    fn place_addresses(&mut self, at: usize, origin: Origin) {
        let (networks, addresses) = (&self.reachability.networks, &mut self.groups.addresses);
        for group in networks.place(at, origin, addresses, &mut self.node).iter() {
            self.groups.handle_moved(group, &mut self.node);
            self.tell_equipped(group);
        }
    }

    /// Records what explanations refer to besides the engine.
    pub(super) fn note_surroundings(&mut self) {
        if !self.node.engine().is_recorded() {
            return;
        }
        let side = self.ip_side(self.node.engine().now());
        self.node.core.engine_mut().note(|| Note::IpSide(side));
        let members = self.node.settings.members().map(|(member, _)| member);
        for member in members.collect::<Vec<NodeId>>() {
            let why = self.unheard(member);
            self.node.core.engine_mut().note(|| Note::Unheard(member, why));
        }
        for group in self.groups.ids().iter() {
            let penalty = self.penalty(group);
            self.node.core.engine_mut().note(|| Note::Penalty(group, penalty));
            let unguarded = self.companions.watchdog.refusal(group.index(), &self.node);
            self.node.core.engine_mut().note(|| Note::Unguarded(group, unguarded));
            let unplaced = self.unplaced(group);
            self.node.core.engine_mut().note(|| Note::Unplaced(group, unplaced));
            let unready = self.unready(group);
            self.node.core.engine_mut().note(|| Note::Unready(group, unready));
            let unpromotable = self.unpromotable(group);
            self.node.core.engine_mut().note(|| Note::Unpromotable(group, unpromotable));
            if let Some(Obstacle::Unfenced(server)) = self.node.engine().obstacle(group) {
                let state = self.reset(group, server);
                self.node.core.engine_mut().note(|| Note::Reset(group, server, state));
            }
        }
    }

    /// Returns the engine with everything that its explanations refer to.
    pub(super) fn view(&self) -> View<'_> {
        View { settings: &self.node.settings, engine: self.node.engine(), around: self }
    }
}

impl Surroundings for Daemon {
    fn ip_side(&self, _: Instant) -> Option<String> {
        self.reachability.ip_side.text_of_node(&self.node)
    }

    fn penalty(&self, group: GroupId) -> Option<Penalty> {
        let mut penalty = wording::failures::penalty(group, &self.node)?;
        if !self.groups.has_adapters(group, &self.node) {
            penalty.what +=
                "; an interface that the group needs here is also missing or has no carrier";
        }
        Some(penalty)
    }

    fn unguarded(&self, group: GroupId) -> Option<String> {
        let watchdog = self.companions.watchdog.refusal(group.index(), &self.node);
        let (networks, addresses) = (&self.reachability.networks, &self.groups.addresses);
        watchdog.or_else(|| networks.refusal(group, addresses, &self.node.settings))
    }

    fn unplaced(&self, group: GroupId) -> Option<String> {
        let lacking = self.groups.lacking(group, &self.node);
        lacking.or_else(|| self.reachability.ip_side.text_of_group(group, &self.node))
    }

    fn unready(&self, group: GroupId) -> Option<String> {
        // A replay learns from this what the engine was told.
        self.node.engine().is_unready(group).then(|| {
            let rehearsed = || {
                let worst = self.node.core.worst_condition(group, self.node.id)?;
                Some(wording::conditions::text(&worst, &self.node.settings))
            };
            let stranded = || {
                let name = self.node.group_name(self.node.core.follower_in_the_way(group)?.index());
                Some(format!(
                    "its follower {name} cannot be served here: see `lifesign why {name}`"
                ))
            };
            let unfenced = || {
                let name = self.node.settings.name_of(self.node.core.unfenced_in_the_way(group)?);
                let group = self.node.group_name(group.index());
                Some(format!("it could not fence {name}; `lifesign takeover {group}` tries again"))
            };
            let checked = wording::checks::why_unready(group, &self.node);
            checked.or_else(stranded).or_else(unfenced).or_else(rehearsed).unwrap_or_default()
        })
    }

    fn unpromotable(&self, group: GroupId) -> Option<String> {
        wording::replicas::obstacle(group, &self.node)
    }

    fn standings(&self, group: GroupId) -> Vec<StandingReport> {
        wording::checks::standings(group, &self.node)
    }

    fn is_stale(&self, group: GroupId, server: NodeId) -> bool {
        self.node.core.is_stale(group, server)
    }

    fn can_fence(&self, server: NodeId) -> bool {
        self.node.core.can_fence(server)
    }

    fn unheard(&self, member: NodeId) -> Option<String> {
        let killed = self.node.core.is_killed(member).then(|| wording::KILLED.to_owned());
        killed.or_else(|| self.reachability.why_unheard(member, &self.node))
    }

    fn reset(&self, group: GroupId, server: NodeId) -> String {
        wording::fencing::progress(group, server, &self.node)
    }
}
