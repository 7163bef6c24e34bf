//! What a server does for its [database](crate::database): commands, stamps and floors.

use lifesign_core::floor::{GroupName, Mark};
use lifesign_core::group::GroupId;
use lifesign_core::node::NodeId;
use lifesign_core::time::Duration;
use lifesign_host::config::Config;
use lifesign_node::config::{CheckConfig, Config as NodeConfig, GroupConfig};
use lifesign_node::effect::{Effect, Job, JobId, Save};
use lifesign_node::failures::Budget;
use lifesign_node::input::{Input, Outcome, Said};
use lifesign_node::replica::Task;
use lifesign_node::service::Action;
use lifesign_node::stamp::Stamp;

use super::Member;
use super::server::Server;
use crate::database::{Command, MAX_LAG, Mode};
use crate::texts::host_of;

/// Floors or stamps on their way to the disk.
#[derive(Debug)]
pub(super) struct MarkWrite {
    due: u64,
    save: Save,
    floors: Vec<(GroupName, Mark)>,
    stamps: Vec<(GroupName, Stamp)>,
}

/// Makes the service of a group promotable.
pub(super) fn replicate(group: &mut GroupConfig, mode: Mode, has_floor: bool) {
    let (service, mut config) = (&mut group.services[0], mode.config());
    config.floor.take_if(|_| !has_floor);
    (service.has_monitor, service.monitor_interval) = (true, config.monitor_interval);
    (service.start_limit, group.replica) = (Duration::from_millis(80), Some(config));
}

impl Member {
    /// Gives the running node another second site.
    pub fn set_remote(&mut self, remote: u8) {
        self.remote = remote;
        self.reconfigure();
    }

    /// Gives the database other names, at once if the node runs.
    pub fn rename_database(&mut self, floor_name: u32) {
        self.floor_name = floor_name;
        self.reconfigure();
    }

    /// Has the running node take up what was changed of this member.
    pub fn reconfigure(&mut self) {
        let Some(config) = self.server().map(|it| it.config.clone()) else { return };
        let input = Input::Config(self.node_config(&config));
        self.server().into_iter().for_each(|server| server.later(0, input.clone()));
    }

    /// Tells a node of the second site, the readers, and how failures count.
    pub(super) fn place(&self, node: &mut NodeConfig, config: &Config) {
        let is_remote =
            |it: &NodeId| host_of(config, *it).is_some_and(|it| self.remote >> it & 1 == 1);
        node.groups[0].set_remote(NodeId::all().filter(is_remote).collect());
        if let Some(replica) = &mut node.groups[0].replica {
            replica.floor =
                replica.floor.filter(|_| self.floor_name > 0).map(|_| self.floor_name.into());
        }
        node.groups[0].budget = Budget::new(self.failure_window, 1, 1);
        if let Some(readers) = node.groups.get_mut(1).filter(|_| self.has_readers) {
            let (mut check, database) = (CheckConfig::default(), GroupId::new(0));
            check.set_replica(database, Duration::from_millis(MAX_LAG));
            readers.checks.push(check);
            readers.set_avoid(database.into_iter().collect());
            readers.budget = Budget::new(Duration::from_millis(600_000), 4, 2);
        }
    }

    /// Returns whether an effect was one for the replica.
    pub(super) fn carry_out_for_replica(
        &mut self,
        server: &mut Server,
        effect: &Effect,
        time: u64,
    ) -> bool {
        match *effect {
            _ if self.mode.is_none() => return false,
            Effect::Run(id, Job::Replica(_, task, servers)) => {
                // A node that was removed has no name, so a command finds no replica by it.
                let hosts = servers.iter().filter_map(|it| host_of(&server.config, it));
                let hosts = hosts.fold(0, |all, host| all | 1 << host);
                self.database.begin(id, Command::Task(task, hosts), time);
            }
            Effect::Run(id, Job::Service(it, _)) if it.group.index() == 0 => {
                let command = match it.action {
                    Action::Start => Command::Promote,
                    Action::Stop => Command::Task(it.force.unwrap_or(Task::Demote), 0),
                    _ => Command::Watch,
                };
                self.database.begin(
                    id,
                    command,
                    time + if it.action == Action::Stop { self.stop } else { 0 },
                );
            }
            Effect::Run(id, Job::Checkpoint(_)) => {
                self.database.begin(id, Command::Checkpoint, time);
            }
            Effect::Cancel(id) if self.database.cancel(id) => {
                server.later(0, Input::Ended(id, Outcome::Cancelled, Said::default()));
            }
            Effect::Save(Save::Stamps) if self.cannot_stamp => {
                server.later(0, Input::Saved(Save::Stamps, Err("the disk is full".to_owned())));
            }
            Effect::Save(save @ (Save::Floors(_) | Save::Stamps)) => {
                let floors = server.node.engine().member().floors().all().to_vec();
                let due = time + self.latency + self.floor_latency;
                server.marks.push_back(MarkWrite {
                    due,
                    save,
                    floors,
                    stamps: server.node.stamps(),
                });
            }
            _ => return false,
        }
        true
    }

    pub(super) fn finish_marks(&mut self, server: &mut Server, time: u64) {
        while server.marks.front().is_some_and(|write| write.due <= time)
            && let Some(MarkWrite { save, floors, stamps, .. }) = server.marks.pop_front()
        {
            match save {
                Save::Stamps => self.disk.stamps = stamps,
                _ => self.disk.floors = floors,
            }
            server.later(0, Input::Saved(save, Ok(())));
        }
    }

    /// A replica is promoted before there is a lease, by whose end the watchdog goes.
    pub(super) fn feed_for_replica(&mut self) {
        let node = self.node().filter(|_| self.mode.is_some() && self.leases[0].1 == 0);
        let end = node.and_then(|node| node.engine().authority_end(GroupId::new(0)?));
        self.leases[0].0 = end.unwrap_or(self.leases[0].0);
    }

    pub(crate) fn end_job(&mut self, id: JobId, outcome: Outcome) {
        let ended = Input::Ended(id, outcome, Said::default());
        self.server().into_iter().for_each(|server| server.later(0, ended.clone()));
    }
}
