//! What the kernel and the supervisor have of each group on this node: addresses and their leases,
//! routes and rules, and the record of its services.

mod interfaces;
mod leases;
mod moves;
mod reconfiguration;
mod routing;
mod takeovers;
mod timeline;

use lifesign_core::frame::MAX_FRAME_LEN;
use lifesign_core::group::{GroupId, GroupSet};
use lifesign_core::node::LinkId;
use lifesign_core::time::Instant;
use lifesign_host::process::started_services::StartedServices;
use lifesign_host::process::supervisor::Supervisor;
use lifesign_host::state::started::Record;
use lifesign_net::gateway::Gateway;
use lifesign_net::virtual_ip::{Addresses, GroupInterfaces};
use lifesign_node::effect::Supervision;
use lifesign_node::witness_keys::Room;

pub(crate) use self::interfaces::creates_interface;
use self::moves::Moves;
use self::routing::RoutingState;
use self::timeline::Timeline;
use super::alert::Alert;
use super::jobs::Jobs;
use super::node::Node;

/// The groups, with what holds them up and what outlives the daemon.
#[derive(Debug)]
pub(super) struct Groups {
    pub(super) addresses: Addresses,
    pub(super) gateway: Gateway,
    pub(super) supervisor: Supervisor,
    pub(super) timeline: Timeline,
    pub(super) record: Record,
    pub(super) started: StartedServices,
    /// By their numbers, up to the last that was ever in use.
    all: Vec<Group>,
    /// The interfaces that are gone or cannot be used, each with what is said of it.
    lost: Vec<(String, String)>,
    /// The groups whose changed addresses wait for the kernel lease.
    changing: GroupSet,
    /// Whether the supervisor has missed something of what is up, or a farewell.
    is_unsupervised: bool,
}

/// One group on this node.
#[derive(Debug, Default)]
struct Group {
    /// How it has come to this node.
    moves: Moves,
    /// The adapters of its addresses that have no carrier.
    without_carrier: Vec<String>,
    /// Since when its start waits for an interface that it has created.
    awaiting_since: Option<Instant>,
    routing: RoutingState,
}

impl Groups {
    /// Returns the groups of `node`, of which nothing is up.
    pub(super) fn new(
        node: &Node,
        addresses: Addresses,
        gateway: Gateway,
        supervisor: Supervisor,
        record: Record,
    ) -> Self {
        let all = node.settings.groups_in_use().iter().map(|_| Group::default()).collect();
        let (timeline, lost) = (Timeline::load(node), Vec::new());
        let (changing, is_unsupervised) = (GroupSet::EMPTY, false);
        Self {
            addresses,
            gateway,
            supervisor,
            timeline,
            record,
            started: StartedServices::default(),
            all,
            lost,
            changing,
            is_unsupervised,
        }
    }

    /// Returns all groups.
    pub(super) fn ids(&self) -> GroupSet {
        GroupSet::first(self.all.len())
    }

    /// Tells the supervisor and the record what is up of a group.
    pub(super) fn supervise(&mut self, id: GroupId, supervision: Supervision, node: &mut Node) {
        let Some(group) = self.all.get_mut(id.index()) else { return };
        if supervision.token.is_none() {
            group.awaiting_since = None;
            self.supervisor.set_end(id, None);
        }
        self.started.supervise(id, supervision, &node.settings);
        self.tell_started();
        let is_told = self.supervisor.set_missing(id, supervision.missing)
            && self.supervisor.set_up(id, supervision.token);
        self.note_told(is_told, node);
    }

    /// Tells the supervisor what has changed of the started services.
    pub(super) fn tell_started(&mut self) {
        while let Some(change) = self.started.poll_change() {
            self.supervisor.change(change);
        }
    }

    /// Has the executor write what has changed of them.
    pub(super) fn save_records(&mut self, jobs: &mut Jobs, now: Instant) {
        self.started.save(now, |id, started| jobs.submit_record(&self.record, id, started).is_ok());
    }

    /// Leaves with the supervisor what it says when this process is dead.
    pub(super) fn leave_farewells(&mut self, node: &mut Node) {
        let (mut buffer, mut room, mut copies) = ([0; MAX_FRAME_LEN], Room::new(), Vec::new());
        for link in LinkId::all().take(node.engine().config().links.len()) {
            let len = node.engine().farewell(link, &mut buffer);
            let is_told = self.supervisor.leave_farewell(link.number(), &buffer[..len]);
            self.note_told(is_told, node);
            let (keys, settings) = (&node.witness_keys, node.settings.links.get(link.index()));
            for witness in
                keys.users().iter().filter(|it| settings.is_some_and(|link| link.reaches(*it)))
            {
                let copy = keys.seal(&buffer[..len], witness, node.engine(), &mut room);
                copies.extend(copy.map(|copy| (link.number(), copy.to_vec())));
            }
        }
        let is_told = self.supervisor.leave_witness_farewells(copies);
        self.note_told(is_told, node);
    }

    /// Has the supervisor told what it had no room for before.
    pub(super) fn look_at_supervisor(&mut self, node: &mut Node) {
        if std::mem::take(&mut self.is_unsupervised) {
            self.leave_farewells(node);
            for id in self.ids().iter() {
                self.supervise(id, self.started.supervision(id), node);
            }
        }
        if !self.is_unsupervised {
            node.set_alert(Alert::Unsupervised, None);
        }
        let text = "the supervisor does not respond: it does not know what has changed";
        node.set_alert(
            Alert::SupervisorUnaware,
            (!self.supervisor.tell_rest()).then(|| text.into()),
        );
    }

    /// Returns whether this machine has the interfaces and routes that a group needs.
    pub(super) fn can_serve(&self, id: GroupId, node: &Node) -> bool {
        self.has_adapters(id, node) && self.routing_obstacle(id).is_none()
    }

    /// Returns whether a group could be started, and reached at one of its addresses at least.
    pub(super) fn can_serve_in_part(&self, id: GroupId) -> bool {
        let interfaces = || self.addresses.interfaces_of(id.index()).map(|(_, it)| it);
        self.addresses.is_placed(id.index())
            && interfaces().any(|it| it.carrier && !it.loopback)
            && interfaces().all(|it| it.up)
            && self.gateway.are_interfaces_up(id)
    }

    fn note_told(&mut self, is_told: bool, node: &mut Node) {
        if !is_told {
            self.is_unsupervised = true;
            let text =
                "the supervisor does not respond: nothing would clean up after a killed daemon";
            node.set_alert(Alert::Unsupervised, Some(text.to_owned()));
        }
    }
}
