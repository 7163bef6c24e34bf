//! Whether every group is served that some node could safely serve.

use lifesign_core::engine::{ChangeObstacle, Obstacle};
use lifesign_core::group::{GroupId, Guard};
use lifesign_core::node::NodeId;
use lifesign_core::reset::{Outcome, Refusal};
use lifesign_host::agreement;
use lifesign_node::alert::Alert;
use lifesign_node::outlook;
use lifesign_node::reset_line::Status;

use super::file::{Check, GroupFile, server_named};
use super::host::Host;
use super::{DONGLE, Daemon, Micros, Mishap, World};
use crate::oracle::Rule;

/// What damping and back-off may add to an outage, by `safety.md`.
const DAMPING: Micros = 10_000_000;
pub(super) const BACK_OFF: Micros = 30_000_000;

impl World {
    /// Gives a clone a whole network and honest agents; what is dead, unready, unable or ordered
    /// stays so. Each group that a node with a quorum could serve must be served in time.
    pub fn try_service(&mut self) {
        // Which node could serve is known only with all processes.
        if self.hosts.iter().any(|host| host.has_daemon() && host.lacks_helper()) {
            return;
        }
        let mut world = self.clone();
        world.calm_down();
        let groups = || 0..self.setup.groups;
        let unserved = |world: &Self| {
            let mut down = groups().filter(|group| !world.is_served(*group));
            let servers = &world.latest_file().file.servers;
            down.find(|group| servers.iter().any(|host| world.could_serve(*host, *group)))
        };
        world.run_until(world.lasting_pause(), |it| groups().all(|group| it.is_served(group)));
        world.run_until(self.convergence() + DAMPING + BACK_OFF, |it| unserved(it).is_none());
        if let Some(group) = unserved(&world) {
            let what = format!("group {group} could be served:{}", world.account());
            self.blame(Rule::ServedIfSafe, what);
        }
    }

    fn is_connected(&self, number: u8, group: u8) -> bool {
        self.hosts.get(number).is_some_and(|host| host.sites[usize::from(group)].is_equipped)
            && self.is_reachable(number, group)
    }

    fn is_fit(&self, number: u8, group: u8) -> bool {
        self.hosts.get(number).is_some_and(|host| host.sites[usize::from(group)].is_ready)
            && self.is_connected(number, group)
            && !self.has(number, Mishap::Program(group))
    }

    fn has_unfit_follower(&self, number: u8, leader: u8) -> bool {
        let groups = (0..).zip(&self.latest_file().file.groups);
        let mut followers =
            groups.filter_map(|(follower, group)| (group.with == Some(leader)).then_some(follower));
        followers.any(|it| !self.is_fit(number, it) || self.has_unfit_follower(number, it))
    }

    /// Returns whether `daemon` has to fence a node for the group, and cannot or may not.
    fn cannot_fence(&self, me: u8, daemon: &Daemon, id: GroupId) -> bool {
        let engine = daemon.engine();
        let hears_dongle = engine.member().peers.alive().iter().any(|it| it.number() == DONGLE);
        let has_device = (self.setup.has_fence_agents && !self.has(me, Mishap::Fence))
            || (self.setup.is_dongle(DONGLE) && hears_dongle);
        engine.config().quorum.nodes().iter().any(|node| {
            engine.condition(node).start_to_fence().is_some_and(|boot| {
                let is_unmet_in_pair = self.setup.fence_delay_ms.is_some() && boot.is_none();
                engine.needs_fence(id, (node, boot))
                    && (!has_device || is_unmet_in_pair || is_spared_by_dongle(daemon, node))
            })
        })
    }

    /// Returns whether a group has to wait on a server, however fit that is.
    fn is_barred(&self, number: u8, node: &Daemon, id: GroupId, written: &GroupFile) -> bool {
        let engine = node.engine();
        // Only another node can tell it the active configuration.
        let is_untaught = engine.obstacle(id) == Some(Obstacle::Outdated)
            && self
                .daemons()
                .map(Daemon::engine)
                .all(|other| other.is_leaving() || other.obstacle(id) == Some(Obstacle::Outdated));
        // It has ended before it stored the first configuration, and has another file by now.
        let own = engine.member().change.version();
        let has_missed_founding = !engine.has_agreed()
            && self.hosts.iter().filter_map(Host::record).any(|record| record.version != own);
        let rows = self.hosts.get(number).map_or(0, |host| host.database.rows());
        let is_outranked = written.services.iter().any(|service| service.replication.is_some())
            && (self.has_doubted_replica()
                || self.replicas_kept_apart().any(|host| host.database.rows() > rows));
        // The change may have ended among those whom it does not hear.
        let is_given_up = engine.obstacle(id) == Some(Obstacle::NotInOrder)
            && engine.next_settings().is_some()
            && matches!(engine.change_obstacle(), Some(ChangeObstacle::NoQuorum(_)));
        // No replica keeps up with a primary that there is not.
        let lacks_primary = written.check == Some(Check::Replica)
            && engine.obstacle(id) == Some(Obstacle::Unable)
            && !self.servers().any(Host::is_primary);
        // It has stopped the group's services of every node for a change that another holds up.
        let reload = self.hosts.get(number).and_then(|host| host.process()?.reload.as_ref());
        let has_consented = written.services.iter().any(|service| service.is_everywhere)
            && reload.is_some_and(|reload| {
                reload.agreement.obstacle == Some(agreement::Obstacle::Others)
            })
            && matches!(engine.change_obstacle(), Some(ChangeObstacle::Unread(_)))
            && engine.obstacle(id) == Some(Obstacle::Unable);
        is_outranked
            || has_consented
            || is_given_up
            || lacks_primary
            || is_untaught
            || has_missed_founding
            || self.cannot_fence(number, node, id)
            // Another obstacle can hide these two.
            || engine.is_leaving()
            || engine.is_disabled(id)
            || matches!(
                engine.obstacle(id),
                Some(Obstacle::Stale | Obstacle::Apart(_) | Obstacle::Unreserved(_))
            )
    }

    fn could_serve(&self, number: u8, group: u8) -> bool {
        let Some((host, node)) = self.hosts.get(number).zip(self.daemon(number)) else {
            return false;
        };
        let Some((process, id)) = host.process().zip(host.ids[usize::from(group)]) else {
            return false;
        };
        let (engine, written) =
            (node.engine(), &self.latest_file().file.groups[usize::from(group)]);
        let holder_of = |id| {
            let holder = outlook::holder(engine, id)?;
            server_named(&process.settings.nodes.get(holder.index())?.name)
        };
        // The exceptions of `safety.md`.
        let is_agreed =
            self.daemons().all(|it| it.engine().config().digest == engine.config().digest);
        let is_better_for_leader = |leader| {
            holder_of(leader).is_some_and(|holder| self.has(holder, Mishap::Program(group)))
                && written.with.is_some_and(|leader| self.could_serve(number, leader))
        };
        let lacks_leader =
            matches!(engine.obstacle(id), Some(Obstacle::With(it)) if !is_better_for_leader(it));
        let is_barred = lacks_leader || self.is_barred(number, node, id, written);
        let is_worked_on = holder_of(id).is_some_and(|holder| {
            let is_exclusive = written.guard != Guard::Address && self.is_connected(holder, group);
            engine.maintenance_end(id).is_some()
                && written.own_services().next().is_some()
                && (is_exclusive || holder == number)
        });
        let is_last_resort =
            engine.obstacle(id) == Some(Obstacle::Standby) || engine.maintenance_end(id).is_some();
        // A holder whose failed health check has a weight is still ready.
        let is_unneeded = is_last_resort
            && process.settings.groups[id.index()].ready.iter().any(|check| check.weight.is_some())
            && self.serving_hosts(group).next().is_some();
        // A last resort has to serve the followers too.
        let lacks_follower = is_last_resort
            && outlook::holder(engine, id).is_some()
            && self.has_unfit_follower(number, group);
        // Frames of version 1 have no room for evidence.
        let is_untold = self.setup.links == 0
            && !(self.setup.has_names || self.setup.has_agreement)
            && is_last_resort
            && outlook::holder(engine, id).is_some();
        let is_excused = is_barred || is_worked_on || is_unneeded || lacks_follower || is_untold;
        self.is_fit(number, group) && has_quorum(node) && is_agreed && !is_excused
    }
}

/// Returns whether `daemon` hears a quorum. A member with an empty disk gets its vote from one.
fn has_quorum(daemon: &Daemon) -> bool {
    let (engine, alerts) = (daemon.engine(), daemon.alerts());
    let has_vote =
        |member: &NodeId| alerts.iter().all(|(alert, _)| *alert != Alert::NoVote(*member));
    let me = (!engine.member().change.is_new()).then_some(engine.config().me);
    let heard = engine.member().peers.alive().iter().chain(me);
    engine.config().quorum.is_met_by(heard.filter(has_vote).collect())
}

/// Returns whether the dongle refuses to reset `node`, because it has heard a farewell or a later
/// start that `daemon` has not.
fn is_spared_by_dongle(daemon: &Daemon, node: NodeId) -> bool {
    daemon.alerts().iter().any(|(alert, _)| match *alert {
        Alert::ResetFailed(_, target, _, Status::Answered(Outcome::Refused(why))) => {
            target == node && matches!(why, Refusal::Left | Refusal::OtherStart)
        }
        _ => false,
    })
}
