//! The layout in which recordings have a configuration, with what a replay needs of it.
//!
//! It is frozen: postcard knows a field by its position. Fields of [`Config`] that it lacks have
//! their defaults in a replay.

use core::net::{IpAddr, SocketAddr};
use core::ops::Range;
use std::path::PathBuf;

use lifesign_core::config::Timing;
use lifesign_core::group::{Failback, GroupId, GroupSet, Guard};
use lifesign_core::node::NodeId;
use lifesign_core::quorum::Quorum;
use lifesign_core::time::Duration;
use lifesign_net::virtual_ip::ServiceAddress;
use lifesign_net::virtual_ip::lease::EnforcerChoice;
use lifesign_net::virtual_ip::mac::GroupMac;
use serde::{Deserialize, Serialize};

use crate::config::model::agent::{self, Convention, OURSELVES, Parameter};
use crate::config::model::built_in::{BuiltIn, DISK};
use crate::config::model::service::LeftOut;
use crate::config::model::{Witness, service};
use crate::config::profile::Profile;
use crate::config::{self, Callers, Config, EventKind, Link, Network, Node, Watchdog};

/// A configuration in a recording.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Layout {
    cluster: String,
    key_file: PathBuf,
    state_dir: PathBuf,
    control: PathBuf,
    record: Option<u64>,
    profile: Profile,
    enforcer: EnforcerChoice,
    quorum: Quorum,
    timing: Timing,
    clock_error: u32,
    nodes: Vec<Node>,
    witnesses: Vec<String>,
    links: Vec<Link>,
    watchdog: Option<Watchdog>,
    ping: Vec<IpAddr>,
    networks: Vec<Network>,
    groups: Vec<Group>,
    notify: Vec<(Way, Vec<EventKind>, Duration)>,
    clients: Vec<Client>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Group {
    name: String,
    guard: Guard,
    watchdog: bool,
    addresses: Vec<ServiceAddress>,
    mac: Option<GroupMac>,
    prefer: Vec<NodeId>,
    home: Option<NodeId>,
    failback: Failback,
    promise: Duration,
    conflict_probe: Duration,
    failure_window: Duration,
    moves: u32,
    services: Vec<Service>,
    /// `require_ready` is a check with the weight 0.
    ready: Vec<Check>,
    callers: Callers,
    with: Option<GroupId>,
    apart: GroupSet,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
struct Service {
    name: String,
    agent: Option<Agent>,
    convention: Convention,
    environment: Vec<(String, String)>,
    /// That of a reservation begins with [`RESERVATION`], and ends with the disk.
    start: Words,
    stop: Words,
    monitor: Option<Words>,
    limits: [Duration; 3],
    left_out: LeftOut,
    monitor_interval: Duration,
    check_level: u32,
    restarts: u32,
    replica: Option<(Words, Words, Option<Words>, Option<Words>)>,
}

const RESERVATION: [&str; 2] = [OURSELVES, "reservation"];

type Words = Vec<String>;
type Agent = (AgentKind, Range<usize>, Vec<Parameter>, Words);
type Check = (Probe, [Duration; 2], [u32; 2], Option<u16>);
type Client = (String, Words, Option<String>, Vec<NodeId>, Duration);
type Url = (String, String, u16, String);

#[derive(Clone, Debug, Serialize, Deserialize)]
enum AgentKind {
    Ocf(String, String),
    Systemd(String),
    Lsb(String),
    Heartbeat(String),
    BuiltIn(u32),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Probe {
    Command(Words),
    Process(String),
    Unit(String),
    Tcp(SocketAddr),
    Http(Url),
    File(PathBuf),
    Adapter(Words),
}

#[derive(Clone, Debug, Serialize, Deserialize)]
enum Way {
    Command(Words),
    Mail(String),
    Webhook(Url),
}

impl Layout {
    /// Returns what a recording gets of a configuration. That has no secret.
    pub fn of(config: &Config) -> Self {
        let it = config.redacted();
        Self {
            cluster: it.cluster,
            key_file: it.key_file,
            state_dir: it.state_dir,
            control: it.control,
            record: it.record,
            profile: it.profile,
            enforcer: it.enforcer,
            quorum: it.quorum,
            timing: it.timing,
            clock_error: it.clock_error,
            nodes: it.nodes,
            witnesses: it.witnesses.into_iter().map(|witness| witness.name).collect(),
            links: it.links,
            watchdog: it.watchdog,
            ping: it.ping,
            networks: it.networks,
            groups: it.groups.into_iter().map(Group::of).collect(),
            notify: Vec::new(),
            clients: Vec::new(),
        }
    }

    /// Returns the configuration for a replay.
    pub fn config(self) -> Config {
        let witnesses = (0..).map_while(NodeId::witness).zip(self.witnesses);
        Config {
            witnesses: witnesses.map(|(id, it)| Witness::on_links(it, id, &self.links)).collect(),
            cluster: self.cluster,
            key_file: self.key_file,
            state_dir: self.state_dir,
            control: self.control,
            record: self.record,
            profile: self.profile,
            enforcer: self.enforcer,
            quorum: self.quorum,
            fence_delay: None,
            timing: self.timing,
            clock_error: self.clock_error,
            nodes: self.nodes,
            links: self.links,
            watchdog: self.watchdog,
            ping: self.ping,
            networks: self.networks,
            groups: self.groups.into_iter().map(Group::config).collect(),
            notify: Vec::new(),
            clients: Vec::new(),
        }
    }
}

impl Group {
    fn of(it: config::Group) -> Self {
        let required = (Probe::Command(Vec::new()), [Duration::ZERO; 2], [1; 2], Some(0));
        Self {
            name: it.name,
            guard: it.guard,
            watchdog: it.watchdog,
            addresses: it.addresses,
            mac: it.mac,
            prefer: it.prefer,
            home: it.home,
            failback: it.failback,
            promise: it.promise,
            conflict_probe: it.conflict_probe,
            failure_window: it.failure_window,
            moves: it.moves,
            services: it.services.into_iter().map(Service::of).collect(),
            ready: it.require_ready.then_some(required).into_iter().collect(),
            callers: it.callers,
            with: it.with,
            apart: it.apart,
        }
    }

    fn config(self) -> config::Group {
        config::Group {
            name: self.name,
            guard: self.guard,
            watchdog: self.watchdog,
            addresses: self.addresses,
            mac: self.mac,
            prefer: self.prefer,
            home: self.home,
            failback: self.failback,
            conflict_probe: self.conflict_probe,
            failure_window: self.failure_window,
            moves: self.moves,
            services: self.services.into_iter().map(Service::config).collect(),
            require_ready: self.ready.iter().any(|(.., weight)| *weight == Some(0)),
            callers: self.callers,
            with: self.with,
            apart: self.apart,
            ..config::Group::vacant(self.promise)
        }
    }
}

impl Service {
    fn of(it: config::Service) -> Self {
        let disk = it.disk().map(|disk| RESERVATION.into_iter().chain([disk]).map(str::to_owned));
        Self {
            start: disk.map_or_else(|| it.start.words.clone(), Iterator::collect),
            name: it.name,
            agent: None,
            convention: it.convention,
            environment: Vec::new(),
            stop: it.stop.words,
            monitor: it.monitor.map(|command| command.words),
            limits: [it.start_limit, it.stop_limit, it.monitor_limit],
            left_out: it.left_out,
            monitor_interval: it.monitor_interval,
            check_level: it.check_level,
            restarts: it.restarts,
            replica: it
                .replica
                .map(|replica| (replica.start.words, replica.stop.words, None, None)),
        }
    }

    fn config(self) -> config::Service {
        let disk = self.start.split_first_chunk().filter(|(head, _)| **head == RESERVATION);
        let agent = disk.and_then(|(_, rest)| rest.last().cloned()).map(|value| agent::Agent {
            kind: agent::Kind::BuiltIn(BuiltIn::Reservation),
            span: 0..0,
            parameters: vec![Parameter { name: DISK.to_owned(), value, span: 0..0 }],
            arguments: Vec::new(),
        });
        let [start, stop, monitor] = self.limits;
        config::Service {
            agent,
            replica: self.replica.map(|_| service::Replica::default()),
            ..config::Service::new(self.name, [start, stop, monitor, self.monitor_interval])
        }
    }
}
