//! The methods of the released [`Settings`], and the functions of `settings` that take them.

use core::net::IpAddr;
use std::path::Path;

use lifesign_core::auth::Keyring;
use lifesign_core::config::{Config as EngineConfig, Lease};
use lifesign_core::fence::FenceDevice;
use lifesign_core::group::{GroupId, Guard};
use lifesign_core::node::{LinkId, NodeId};
use lifesign_core::time::Duration;
use lifesign_host::config::change::{self, Circumstances, Waiting};
use lifesign_host::config::key::{self, KeyError};
use lifesign_host::config::line::{LineLoad, Overload};
use lifesign_host::config::mistake::Mistakes;
use lifesign_host::config::model::fence::{self, Fence};
use lifesign_host::config::safety::{Shortfall, UnsafeError};
use lifesign_host::config::{Config, Link, LoadError, Network, Watchdog};
use lifesign_host::process::agent::inspect::{self, Lack};
use lifesign_net::link::LinkSpec;
use lifesign_net::virtual_ip::NetworkAdapters;
use lifesign_net::virtual_ip::mac::MacPlan;

use super::settings::{Group, Service, Settings};

impl Settings {
    pub fn load(path: &Path) -> Result<Self, LoadError> {
        Config::load(path).map(Self::from_inner)
    }

    pub fn load_with_source(path: &Path) -> Result<(Self, String), LoadError> {
        Config::load_with_source(path).map(|(config, source)| (Self::from_inner(config), source))
    }

    pub fn parse(path: &str, source: &str) -> Result<Self, Mistakes> {
        Config::parse(path, source).map(Self::from_inner)
    }

    pub fn node(&self, name: &str) -> Option<NodeId> {
        self.inner().node(name)
    }

    pub fn node_of_host(&self, host: &str) -> Option<NodeId> {
        self.inner().node_of_host(host)
    }

    pub fn known_node(&self, name: &str) -> Result<NodeId, String> {
        self.inner().known_node(name)
    }

    pub fn known_group(&self, name: &str) -> Result<GroupId, String> {
        self.inner().known_group(name)
    }

    pub fn group(&self, name: &str) -> Option<GroupId> {
        self.inner().group(name)
    }

    pub fn spec_of(&self, link: &Link, me: NodeId) -> Option<LinkSpec> {
        self.inner().spec_of(link, me)
    }

    pub fn mac_plan(&self) -> MacPlan {
        self.inner().mac_plan()
    }

    pub fn with_members_of(&self, next: &Self) -> Self {
        Self::from_inner(self.inner().with_members_of(&next.inner()))
    }

    pub fn without_addresses_lost_to(&self, next: &Self) -> Self {
        Self::from_inner(self.inner().without_addresses_lost_to(&next.inner()))
    }

    pub fn with_room(self) -> Self {
        Self::from_inner(self.inner().with_room())
    }

    pub fn line_load(&self, link: &Link) -> Option<LineLoad> {
        self.inner().line_load(link)
    }

    pub fn check_lines(&self) -> Result<(), Overload> {
        self.inner().check_lines()
    }

    pub fn round_trip(&self) -> Duration {
        self.inner().round_trip()
    }

    pub fn longest_frame(&self) -> usize {
        self.inner().longest_frame()
    }

    pub fn longest_witness_frame(&self) -> usize {
        self.inner().longest_witness_frame()
    }

    pub fn adapters_on(&self, network: &Network, node: NodeId) -> Vec<String> {
        self.inner().adapters_on(network, node)
    }

    pub fn seats(&self, node: NodeId) -> Vec<NetworkAdapters> {
        self.inner().seats(node)
    }

    pub fn lease(&self, group: &Group, overshoot: Duration) -> Lease {
        self.inner().lease(&group.inner(), overshoot)
    }

    pub fn lease_without_watchdog(&self, group: &Group, overshoot: Duration) -> Lease {
        self.inner().lease_without_watchdog(&group.inner(), overshoot)
    }

    pub fn authority(&self, group: &Group, overshoot: Duration) -> Result<Duration, Shortfall> {
        self.inner().authority(&group.inner(), overshoot)
    }

    pub fn engine_config(
        &self,
        me: NodeId,
        overshoot: Duration,
    ) -> Result<EngineConfig, UnsafeError> {
        self.inner().engine_config(me, overshoot)
    }

    pub fn digest(&self) -> u32 {
        self.inner().digest()
    }

    pub fn agreement(&self) -> String {
        self.inner().agreement()
    }

    pub fn name_of(&self, member: NodeId) -> String {
        let name = self.members().find_map(|(other, name)| (other == member).then_some(name));
        name.map_or_else(|| member.number().to_string(), str::to_owned)
    }

    pub fn members(&self) -> impl Iterator<Item = (NodeId, &str)> {
        let servers = NodeId::all().zip(self.nodes.iter().map(|node| node.name.as_str()));
        let servers = servers.filter(|(_, name)| !name.is_empty());
        let witnesses = NodeId::all().filter(|member| member.is_witness());
        servers.chain(witnesses.zip(self.witnesses.iter().map(String::as_str)))
    }

    pub fn links(&self) -> impl Iterator<Item = (LinkId, &Link)> {
        LinkId::all().zip(&self.links).filter(|(_, link)| !link.name.is_empty())
    }

    pub fn groups(&self) -> impl Iterator<Item = (GroupId, &Group)> {
        GroupId::all().zip(&self.groups).filter(|(_, group)| !group.name.is_empty())
    }

    pub fn network_of(&self, ip: IpAddr) -> Option<&Network> {
        let config = self.inner();
        let found = config.network_of(ip)?;
        self.networks.iter().find(|network| *network == found)
    }

    pub fn enforcing_watchdog(&self, group: &Group) -> Option<&Watchdog> {
        self.watchdog.as_ref().filter(|_| group.watchdog && group.guard == Guard::Stop)
    }

    pub fn unknown_program<'a>(&self, known: impl Iterator<Item = &'a Self>) -> Option<String> {
        self.inner().unknown_program(known.map(Self::inner).collect::<Vec<_>>().iter())
    }
}

impl Group {
    pub fn promotable(&self) -> Option<&Service> {
        self.services.first().filter(|service| service.replica.is_some())
    }

    pub fn stop_budget(&self) -> Duration {
        self.inner().stop_budget()
    }

    pub fn stop_time(&self) -> Duration {
        self.inner().stop_time()
    }
}

/// What comes of a changed file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The settings that are in force from now on.
    pub settings: Settings,
    /// What is not, in the order of the file.
    pub waiting: Vec<Waiting>,
}

impl Change {
    fn from_inner(inner: change::Change) -> Self {
        Self { settings: Settings::from_inner(inner.settings), waiting: inner.waiting }
    }

    pub fn new(in_force: &Settings, file: &Settings, here: &Circumstances<'_>) -> Self {
        Self::from_inner(change::Change::new(&in_force.inner(), &file.inner(), here))
    }

    pub fn agreed(in_force: &Settings, next: &Settings, here: &Circumstances<'_>) -> Self {
        Self::from_inner(change::Change::agreed(&in_force.inner(), &next.inner(), here))
    }
}

pub fn needs_stop(in_force: &Settings, next: &Settings) -> Option<String> {
    change::needs_stop(&in_force.inner(), &next.inner())
}

pub fn effects(in_force: &Settings, next: &Settings) -> Vec<String> {
    change::effects(&in_force.inner(), &next.inner())
}

pub fn load_for(settings: &Settings) -> Result<Keyring, KeyError> {
    key::load_for(&settings.inner())
}

pub fn has_line(settings: &Settings, node: NodeId) -> bool {
    fence::has_line(&settings.inner(), node)
}

pub fn means_against(settings: &Settings, node: NodeId) -> Vec<FenceDevice> {
    fence::means_against(&settings.inner(), node)
}

pub fn fences_of(settings: &Settings, node: NodeId) -> &[Fence] {
    settings.nodes.get(node.index()).map(|node| node.fence.as_slice()).unwrap_or_default()
}

pub fn inspect(
    settings: &mut Settings,
    me: NodeId,
    file: (&str, &str),
    lack: Lack,
) -> Result<Vec<String>, Mistakes> {
    settings.change(|config| inspect::inspect(config, me, file, lack))
}
