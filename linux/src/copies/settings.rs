//! The released form of the configuration. [`conversion`](super::conversion) says where it has the
//! settings for which it has no field.

use core::fmt;
use core::net::{IpAddr, SocketAddr};
use std::path::PathBuf;

use lifesign_core::config::Timing;
use lifesign_core::group::{Failback, GroupId, GroupSet, Guard};
use lifesign_core::node::NodeId;
use lifesign_core::quorum::Quorum;
use lifesign_core::time::Duration;
use lifesign_host::config::model::agent::Convention;
use lifesign_host::config::model::service::LeftOut;
use lifesign_host::config::profile::Profile;
use lifesign_host::config::{Callers, EventKind, Link, Network, Node, Watchdog};
use lifesign_net::virtual_ip::ServiceAddress;
use lifesign_net::virtual_ip::lease::EnforcerChoice;
use lifesign_net::virtual_ip::mac::GroupMac;
use serde::{Deserialize, Serialize};

use super::agent::Agent;
use super::url::Address;

/// The settings of a cluster, without a contradiction.
///
/// In settings that have changed while the cluster ran, a node, link or group without a name is
/// vacant: only its number is there (`numbers`).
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

/// A check that is tried on every server which may have the group, all the time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Check {
    /// What is looked at.
    pub probe: Probe,
    /// How often.
    pub interval: Duration,
    /// How long one try may take.
    pub limit: Duration,
    /// After how many good tries in a row it is well again.
    pub rise: u32,
    /// After how many bad tries in a row it has failed.
    pub fall: u32,
    /// How much its failure counts against a server. Without one, the server is not ready then.
    /// With 0 it is not ready either, and the group has `require_ready`.
    pub weight: Option<u16>,
}

/// What a check looks at.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Probe {
    /// A command ends with status 0.
    Command(Vec<String>),
    /// A program of this name runs.
    Process(String),
    /// A unit of systemd is active.
    Unit(String),
    /// Somebody accepts connections there.
    Tcp(SocketAddr),
    /// A web server answers as expected.
    Http(Address),
    /// There is such a file.
    File(PathBuf),
    /// The adapter of each node has a carrier, by the node's number.
    Adapter(Vec<String>),
}

impl Probe {
    pub fn name(&self, me: NodeId) -> String {
        self.inner().name(me)
    }
}

impl fmt::Display for Check {
    /// Writes what a server runs or asks, whatever the times are.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:?}", self.probe)
    }
}

/// Somebody who is told of what happens.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Target {
    /// How.
    pub way: Way,
    /// Of what.
    pub events: Vec<EventKind>,
    /// How long telling may take.
    pub limit: Duration,
}

/// How somebody is told.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Way {
    /// A program is run: an absolute path and arguments.
    Command(Vec<String>),
    /// A mail is given to the local mailer.
    Mail(String),
    /// The event is posted to a web server.
    Webhook(Address),
}

/// A program that is kept running while the daemon runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Client {
    /// Its name.
    pub name: String,
    /// Its program, as an absolute path, and arguments.
    pub command: Vec<String>,
    /// As whom it runs, if not as the daemon's user.
    pub user: Option<String>,
    /// The nodes on which it runs; all of them if there are none.
    pub nodes: Vec<NodeId>,
    /// How long it may take to end when it is asked to.
    pub stop_limit: Duration,
}

impl Client {
    /// Returns whether it runs on `node`.
    #[must_use]
    pub fn runs_on(&self, node: NodeId) -> bool {
        self.nodes.is_empty() || self.nodes.contains(&node)
    }
}
