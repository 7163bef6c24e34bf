//! The settings as data: what the daemon and the commands work with once a file has been read.
//!
//! | module | what it is |
//! |---|---|
//! | [`agent`] | the agent of a service, and the command lines that make it start, stop and answer |
//! | [`ocf`] | what agents of the Open Cluster Framework find in their environment |
//! | [`built_in`] | the agents that are part of lifesign, and what they are told |
//! | `database` | those for replicated data |
//! | `replication` | how a promotable service tells which replicas have all data |
//! | [`fence`] | the agents that make certain that a server is silent |

pub mod agent;
pub mod built_in;
pub mod database;
mod entries;
pub mod fence;
pub mod ocf;
pub mod replication;
pub mod reservation;

use core::net::IpAddr;
use std::path::PathBuf;

use lifesign_core::config::Timing;
use lifesign_core::group::{Failback, GroupId, GroupSet, Guard};
use lifesign_core::node::{LinkId, NodeId};
use lifesign_core::quorum::Quorum;
use lifesign_core::time::Duration;
use lifesign_net::link::LinkSpec;
use lifesign_net::virtual_ip::ServiceAddress;
use lifesign_net::virtual_ip::lease::EnforcerChoice;
use lifesign_net::virtual_ip::mac::{GroupMac, MacPlan};
use lifesign_os::text::unknown;
use serde::{Deserialize, Serialize};

use self::agent::{Agent, Convention};
use self::fence::Fence;
use super::health_check::{Check, Probe};
use super::invocation::Invocation;
use super::profile::Profile;
use super::{Callers, Client, Link, Network, Target, Watchdog, Way, safety};

/// The settings of a cluster, without a contradiction.
///
/// In settings that have changed while the cluster ran, a node, link or group without a name is
/// vacant: only its number is there ([`numbers`](super::numbers)).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    /// The cluster's name.
    pub cluster: String,
    /// The file with the keys.
    pub key_file: PathBuf,
    /// The directory for what must outlive the daemon.
    pub state_dir: PathBuf,
    /// The control socket.
    pub control: PathBuf,
    /// The most bytes that the daemon records of what it does, if it records anything.
    pub record: Option<u64>,
    /// The profile that the timing began with.
    pub profile: Profile,
    /// What is to enforce the kernel lease.
    pub enforcer: EnforcerChoice,
    /// Votes, witnesses and the chain that counts them.
    pub quorum: Quorum,
    /// The spans of the protocol.
    pub timing: Timing,
    /// The rate error that every clock is credited with, in millionths.
    pub clock_error: u32,
    /// The servers, by id: 1 to 16.
    pub nodes: Vec<Node>,
    /// The witnesses' names, by id: 0, 1 or 3.
    pub witnesses: Vec<String>,
    /// The links, by id: 1 to 8.
    pub links: Vec<Link>,
    /// The watchdogs of the servers, if there are any.
    pub watchdog: Option<Watchdog>,
    /// Machines beyond the cluster that answer to echo requests while this network works.
    pub ping: Vec<IpAddr>,
    /// The networks with their adapters.
    pub networks: Vec<Network>,
    /// The groups, by id: 0 to 32.
    pub groups: Vec<Group>,
    /// Who is told of what happens. Targets without events stand for the actions of groups.
    pub notify: Vec<Target>,
    /// The programs that run beside the daemon: 0 to 16.
    pub clients: Vec<Client>,
}

/// A server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Node {
    /// Its name.
    pub name: String,
    /// How many votes it has.
    pub votes: u8,
    /// What makes certain that it is silent, in the order of the file.
    pub fence: Vec<Fence>,
}

/// Resources that move together: the addresses first, then the services, in order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Group {
    /// Its name.
    pub name: String,
    /// What must be certain before it may start elsewhere.
    pub guard: Guard,
    /// Whether a watchdog resets a server that does not stop it in time, where there is one.
    pub watchdog: bool,
    /// Its addresses.
    pub addresses: Vec<ServiceAddress>,
    /// The hardware address that moves with them, if it has one.
    pub mac: Option<GroupMac>,
    /// Which nodes may hold it, the preferred first.
    pub prefer: Vec<NodeId>,
    /// The node at which it is at home: the first that `prefer` names, if the key is there.
    pub home: Option<NodeId>,
    /// Whether it returns to a preferred node.
    pub failback: Failback,
    /// L: how long a promise for it lasts. Whole milliseconds.
    pub promise: Duration,
    /// How long a node asks whether somebody else has the addresses before it takes them.
    pub conflict_probe: Duration,
    /// How long it counts that something of it has failed.
    pub failure_window: Duration,
    /// How often it may move within that span because of failures: at least once for each node.
    pub moves: u32,
    /// Its services, in the order of their start.
    pub services: Vec<Service>,
    /// What has to work on a server so that it has the group rather than another one.
    pub ready: Vec<Check>,
    /// What is done for those who reach its addresses.
    pub callers: Callers,
    /// The group that it follows: it runs only where that one does, which decides `prefer`.
    pub with: Option<GroupId>,
    /// The groups that come before it: it never runs on the node that runs one of them.
    pub apart: GroupSet,
}

/// A program that is started, watched and stopped by commands.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Service {
    /// Its name.
    pub name: String,
    /// The agent whose commands these are, if they do not stand in the settings themselves.
    pub agent: Option<Agent>,
    /// How exit codes and output of its commands are read.
    pub convention: Convention,
    /// What its commands find in their environment, besides what every command does.
    pub environment: Vec<(String, String)>,
    /// The command that starts it: a program and arguments.
    pub start: Vec<String>,
    /// The command that stops it.
    pub stop: Vec<String>,
    /// The command that says whether it is well, if there is one.
    pub monitor: Option<Vec<String>>,
    /// How long starting may take, with the question whether it runs already.
    pub start_limit: Duration,
    /// How long stopping may take, with the question whether it has stopped.
    pub stop_limit: Duration,
    /// How long an answer of the monitor may take.
    pub monitor_limit: Duration,
    /// Which of these limits the settings leave out.
    pub left_out: LeftOut,
    /// How often the monitor is asked.
    pub monitor_interval: Duration,
    /// How deeply an OCF agent looks then (`OCF_CHECK_LEVEL`).
    pub check_level: u32,
    /// How often it is restarted in place within the group's window when its monitor finds it dead.
    pub restarts: u32,
    /// What of it runs on every server, if it is promotable. Then `start` promotes that, and `stop`
    /// demotes it.
    pub replica: Option<Replica>,
}

/// The commands for a promotable service on a server that does not have its group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replica {
    /// Starts it, not promoted.
    pub start: Vec<String>,
    /// Stops it.
    pub stop: Vec<String>,
    /// Tells it which server has the promoted one.
    pub follow: Option<Vec<String>>,
    /// Prints how advanced it is.
    pub score: Option<Vec<String>>,
}

impl Service {
    /// Returns all of its commands.
    pub(crate) fn commands_mut(&mut self) -> Vec<&mut Vec<String>> {
        let mut all = vec![&mut self.start, &mut self.stop];
        all.extend(&mut self.monitor);
        if let Some(Replica { start, stop, follow, score }) = &mut self.replica {
            all.extend([start, stop].into_iter().chain(follow).chain(score));
        }
        all
    }
}

impl Group {
    /// Returns its promotable service, which is the first, if it has one.
    #[must_use]
    pub fn promotable(&self) -> Option<&Service> {
        self.services.first().filter(|service| service.replica.is_some())
    }
}

/// The limits of a service that the settings leave out: an agent that advises others has them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LeftOut {
    /// `start_limit`.
    pub start: bool,
    /// `stop_limit`.
    pub stop: bool,
    /// `monitor_limit`.
    pub monitor: bool,
}

impl Settings {
    /// Returns the id of the node called `name`, or `None` if none is.
    #[must_use]
    pub fn node(&self, name: &str) -> Option<NodeId> {
        let at = self.nodes.iter().position(|node| node.name == name)?;
        NodeId::at(at)
    }

    /// Returns the id of the node that is the machine with this host name: the case of letters does
    /// not matter, and one of both names may have its domain behind it.
    #[must_use]
    pub fn node_of_host(&self, host: &str) -> Option<NodeId> {
        let is_with_domain = |short: &str, full: &str| {
            full.get(..short.len()).is_some_and(|start| start.eq_ignore_ascii_case(short))
                && full.get(short.len()..).is_some_and(|rest| rest.starts_with('.'))
        };
        let names = || self.nodes.iter().map(|node| node.name.as_str());
        let mut like = names().enumerate().filter(|(_, name)| {
            !host.is_empty() && (is_with_domain(name, host) || is_with_domain(host, name))
        });
        let same = names().position(|name| name == host);
        let same = same.or_else(|| names().position(|name| name.eq_ignore_ascii_case(host)));
        // Of two that are alike, neither is meant for certain.
        let only = like.next().filter(|_| like.next().is_none()).map(|(at, _)| at);
        NodeId::at(same.or(only)?)
    }

    /// Returns the id of the node called `name`.
    ///
    /// # Errors
    /// There is none; the sentence names those there are.
    pub fn known_node(&self, name: &str) -> Result<NodeId, String> {
        let names = self.nodes.iter().map(|node| node.name.as_str());
        self.node(name).ok_or_else(|| unknown("node", name, names))
    }

    /// Returns the id of the group called `name`.
    ///
    /// # Errors
    /// There is none; the sentence names those there are.
    pub fn known_group(&self, name: &str) -> Result<GroupId, String> {
        let names = self.groups().map(|(_, group)| group.name.as_str());
        self.group(name).ok_or_else(|| unknown("group", name, names))
    }

    /// Returns the id of the group called `name`, or `None` if none is.
    #[must_use]
    pub fn group(&self, name: &str) -> Option<GroupId> {
        let at = self.groups.iter().position(|group| group.name == name)?;
        GroupId::at(at)
    }

    /// Returns what to open on node `me` for `link`, or `None` if it is not on this link.
    #[must_use]
    pub fn spec_of(&self, link: &Link, me: NodeId) -> Option<LinkSpec> {
        link.spec(me, safety::cluster_id(&self.cluster))
    }

    /// Returns the hardware addresses of all groups.
    #[must_use]
    pub fn mac_plan(&self) -> MacPlan {
        let cluster = safety::cluster_id(&self.cluster);
        MacPlan { cluster, groups: self.groups.iter().map(|group| group.mac).collect() }
    }

    /// Returns the name of a node or witness; a stranger's is its number.
    #[must_use]
    pub fn name_of(&self, member: NodeId) -> String {
        let name = self.members().find_map(|(other, name)| (other == member).then_some(name));
        name.map_or_else(|| member.number().to_string(), str::to_owned)
    }

    /// Returns every node and witness with its name, servers first.
    pub fn members(&self) -> impl Iterator<Item = (NodeId, &str)> {
        let servers = NodeId::all().zip(self.nodes.iter().map(|node| node.name.as_str()));
        let servers = servers.filter(|(_, name)| !name.is_empty());
        let witnesses = NodeId::all().filter(|member| member.is_witness());
        servers.chain(witnesses.zip(self.witnesses.iter().map(String::as_str)))
    }

    /// Returns every link with its id.
    pub fn links(&self) -> impl Iterator<Item = (LinkId, &Link)> {
        LinkId::all().zip(&self.links).filter(|(_, link)| !link.name.is_empty())
    }

    /// Returns every group with its id.
    pub fn groups(&self) -> impl Iterator<Item = (GroupId, &Group)> {
        GroupId::all().zip(&self.groups).filter(|(_, group)| !group.name.is_empty())
    }

    /// Returns the commands of services, checks, hooks and clients: all, or those of one `node`.
    pub(crate) fn commands_mut(&mut self, node: Option<NodeId>) -> Vec<&mut Vec<String>> {
        let (mut all, name) = (Vec::new(), node.map(|node| self.name_of(node)));
        let groups = self.groups.iter_mut();
        for group in groups.filter(|it| node.is_none_or(|node| it.prefer.contains(&node))) {
            all.extend(group.services.iter_mut().flat_map(Service::commands_mut));
            for check in &mut group.ready {
                if let Probe::Command(words) = &mut check.probe {
                    all.push(words);
                }
            }
        }
        for target in &mut self.notify {
            if let Way::Command(words) = &mut target.way {
                all.push(words);
            }
        }
        let clients = self.clients.iter_mut().filter(|it| node.is_none_or(|node| it.runs_on(node)));
        all.extend(clients.map(|client| &mut client.command));
        all.retain(|words| name.as_ref().is_none_or(|it| Invocation::split(words).0.runs_on(it)));
        all
    }
}
