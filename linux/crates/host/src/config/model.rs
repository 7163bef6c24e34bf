//! The configuration as data: what the daemon and the commands work with once a file has been read.
//! [`fields`](super::fields) says what each field means to a reload, the digest and a recording.
//!
//! | module | what it is |
//! |---|---|
//! | [`group`], [`service`] | a group, and a service with its replica |
//! | [`command`], [`parameter`] | a command, and a parameter of an agent |
//! | [`agent`] | the agent of a service, and the command lines that make it start, stop and answer |
//! | [`ocf`] | what agents of the Open Cluster Framework find in their environment |
//! | [`built_in`] | the agents that are part of lifesign, and what they are told |
//! | [`fence`] | the agents that make certain that a server is silent |

pub mod agent;
pub mod built_in;
pub mod command;
pub mod fence;
pub mod group;
pub mod ocf;
pub mod parameter;
pub mod service;

use core::net::IpAddr;
use std::path::PathBuf;

use lifesign_core::config::Timing;
use lifesign_core::group::GroupId;
use lifesign_core::node::{LinkId, NodeId};
use lifesign_core::quorum::Quorum;
use lifesign_core::time::Duration;
use lifesign_net::link::LinkSpec;
use lifesign_net::virtual_ip::lease::EnforcerChoice;
use lifesign_net::virtual_ip::mac::MacPlan;
use lifesign_os::text::unknown;
use serde::{Deserialize, Serialize};

use self::fence::Fence;
use self::group::Group;
use super::profile::Profile;
use super::{Client, Link, Network, Target, Watchdog, safety};

/// The settings of a cluster, without a contradiction.
///
/// In settings that have changed while the cluster ran, a node, link or group without a name is
/// vacant: only its number is there ([`numbers`](super::numbers)).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Config {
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
    /// How long a fencing may take, if the cluster is a fenced pair.
    pub fence_delay: Option<Duration>,
    /// The spans of the protocol.
    pub timing: Timing,
    /// The rate error that every clock is credited with, in millionths.
    pub clock_error: u32,
    /// The servers, by id: 1 to 16.
    pub nodes: Vec<Node>,
    /// The witnesses, by id: 0, 1 or 3.
    pub witnesses: Vec<Witness>,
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
    /// Who is told of what happens.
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

/// A member that only breaks ties.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Witness {
    pub name: String,
    pub kind: WitnessKind,
}

/// What a witness is. The links say where a server or a dongle is reached.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WitnessKind {
    /// A witness server, with its DNS name on each link that gives one in place of an address.
    Server {
        dns_names: Vec<DnsName>,
    },
    Dongle,
    /// A quorum disk. Its path is each node's own matter: they find out on the disk whether they
    /// have the same one.
    Disk {
        path: PathBuf,
    },
}

/// The name of a witness server on one link.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DnsName {
    pub link: String,
    pub name: String,
}

impl Witness {
    /// Returns the witness with this number as far as the `links` tell: without names and path.
    pub fn on_links(name: String, id: NodeId, links: &[Link]) -> Self {
        let kind = match links.iter().find(|link| link.reaches(id)).map(Link::serial) {
            Some(Some(_)) => WitnessKind::Dongle,
            Some(None) => WitnessKind::Server { dns_names: Vec::new() },
            None => WitnessKind::Disk { path: PathBuf::new() },
        };
        Self { name, kind }
    }
}

impl Config {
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
        servers.chain(self.witnesses().map(|(id, witness)| (id, witness.name.as_str())))
    }

    /// Returns the name of a service with that of its group.
    pub fn service_name(&self, group: GroupId, service: usize) -> String {
        let Some(group) = self.groups.get(group.index()) else { return group.number().to_string() };
        let service = group.services.get(service);
        service.map_or_else(
            || group.name.clone(),
            |service| format!("{}/{}", group.name, service.name),
        )
    }

    /// Returns every link with its id.
    pub fn links(&self) -> impl Iterator<Item = (LinkId, &Link)> {
        LinkId::all().zip(&self.links).filter(|(_, link)| !link.name.is_empty())
    }

    /// Returns every group with its id.
    pub fn groups(&self) -> impl Iterator<Item = (GroupId, &Group)> {
        GroupId::all().zip(&self.groups).filter(|(_, group)| !group.name.is_empty())
    }

    /// Returns every witness with its id.
    pub fn witnesses(&self) -> impl Iterator<Item = (NodeId, &Witness)> {
        (0..).map_while(NodeId::witness).zip(&self.witnesses)
    }
}
