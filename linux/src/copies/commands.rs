//! The released `check`, `explain layers`, `import` and `fence test`.

use core::fmt;
use std::path::Path;

use lifesign_agents::fence_test::{self, Attempt};
use lifesign_core::node::NodeId;
use lifesign_host::config::key::KeyFile;
use lifesign_host::config::mistake::Mistakes;
use lifesign_net::virtual_ip::lease::Enforcer;
use lifesign_tools::check::line::LineCheck;
use lifesign_tools::check::{self, GroupCheck};
use lifesign_tools::layers::{self, Caches, GroupLayers};
use lifesign_tools::linux_ha::surroundings::Surroundings;
use lifesign_tools::linux_ha::{self, Choices, ImportError};
use serde::{Serialize, Serializer};

use super::settings::Settings;

/// The result of a check of settings.
#[derive(Clone, Debug, PartialEq)]
pub struct Check {
    /// The version of this format: 1.
    pub version: u32,
    /// The cluster.
    pub cluster: String,
    /// Whether lifesign runs with these settings.
    pub accepted: bool,
    /// Whether no two nodes can answer for one address; never with `two-nodes` in `quorum`, nor
    /// where `lifesign check` finds a service that can damage data or its node.
    pub safe: bool,
    /// The enforcer of the kernel lease that the check assumes.
    pub enforcer: String,
    /// The interval between heartbeats.
    pub heartbeat_ms: f64,
    /// The silence after which a peer counts as lost.
    pub dead_ms: f64,
    /// The digest that must be the same on all nodes.
    pub digest: String,
    /// The groups.
    pub groups: Vec<GroupCheck>,
    /// The serial links.
    pub lines: Vec<LineCheck>,
    /// The largest size of a node's recording in bytes, if the nodes record.
    pub record_bytes: Option<u64>,
    /// Assumptions that cannot be checked here.
    pub assumptions: Vec<String>,
    /// Warnings about settings that are allowed but not wise.
    pub warnings: Vec<String>,
    /// Why lifesign does not run with these settings.
    pub errors: Vec<String>,
    /// All else.
    rest: check::Check,
}

impl Check {
    fn inner(&self) -> check::Check {
        let Self {
            version,
            cluster,
            accepted,
            safe,
            enforcer,
            heartbeat_ms,
            dead_ms,
            digest,
            groups,
            lines,
            record_bytes,
            assumptions,
            warnings,
            errors,
            rest: mut it,
        } = self.clone();
        it.version = version;
        it.cluster = cluster;
        it.accepted = accepted;
        it.safe = safe;
        it.enforcer = enforcer;
        it.heartbeat_ms = heartbeat_ms;
        it.dead_ms = dead_ms;
        it.digest = digest;
        it.groups = groups;
        it.lines = lines;
        it.record_bytes = record_bytes;
        it.assumptions = assumptions;
        it.warnings = warnings;
        it.errors = errors;
        it
    }

    fn from_inner(it: check::Check) -> Self {
        Self {
            rest: it.clone(),
            version: it.version,
            cluster: it.cluster,
            accepted: it.accepted,
            safe: it.safe,
            enforcer: it.enforcer,
            heartbeat_ms: it.heartbeat_ms,
            dead_ms: it.dead_ms,
            digest: it.digest,
            groups: it.groups,
            lines: it.lines,
            record_bytes: it.record_bytes,
            assumptions: it.assumptions,
            warnings: it.warnings,
            errors: it.errors,
        }
    }

    pub fn new(settings: &Settings, enforcement: Enforcer) -> Self {
        Self::from_inner(check::Check::new(&settings.inner(), enforcement))
    }

    pub fn on_this_machine(self, settings: &Settings, me: NodeId) -> Self {
        Self::from_inner(self.inner().on_this_machine(&settings.inner(), me))
    }

    pub fn with_agents(
        self,
        settings: Settings,
        me: NodeId,
        file: (&str, &str),
    ) -> Result<Self, Mistakes> {
        self.inner().with_agents(settings.inner(), me, file).map(Self::from_inner)
    }

    pub const fn verdict(&self) -> &'static str {
        check::page::verdict(self.accepted, self.safe, self.rest.has_hazards())
    }
}

impl fmt::Display for Check {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.inner().fmt(formatter)
    }
}

impl Serialize for Check {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.inner().serialize(serializer)
    }
}

pub fn missing_adapters(settings: &Settings, me: NodeId) -> Vec<&str> {
    let of_links = settings.links.iter().filter_map(|link| link.adapter(me));
    let addresses = settings.groups.iter().flat_map(|group| &group.addresses);
    let names = of_links.chain(addresses.map(|address| address.adapter.as_str()));
    let (config, names): (_, Vec<&str>) = (settings.inner(), names.collect());
    let own = |missing: &str| names.iter().find(|name| **name == missing).copied();
    check::missing_adapters(&config, me).into_iter().filter_map(own).collect()
}

/// The layers that lead clients of a cluster.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Layers {
    /// The version of this format.
    pub version: u32,
    /// The cluster's name.
    pub cluster: String,
    /// Each group.
    pub groups: Vec<GroupLayers>,
}

impl Layers {
    pub(crate) fn inner(&self) -> layers::Layers {
        let Self { version, cluster, groups } = self.clone();
        layers::Layers { version, cluster, groups }
    }

    pub(crate) fn from_inner(inner: layers::Layers) -> Self {
        let layers::Layers { version, cluster, groups } = inner;
        Self { version, cluster, groups }
    }

    pub fn new(settings: &Settings, enforcement: Enforcer, caches: Caches) -> Self {
        Self::from_inner(layers::Layers::new(&settings.inner(), enforcement, caches))
    }
}

impl fmt::Display for Layers {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.inner().fmt(formatter)
    }
}

/// Settings that were converted from the files of Linux-HA.
#[derive(Clone, Debug)]
pub struct Imported {
    /// The text of the settings.
    pub text: String,
    /// The parsed settings.
    pub settings: Settings,
    /// The keys of authkeys, if that file was read.
    pub keys: Option<KeyFile>,
    /// Which node this machine is.
    pub node: String,
    /// Warnings for the user.
    pub warnings: Vec<String>,
}

pub fn import(
    directory: &Path,
    choices: &Choices,
    surroundings: &dyn Surroundings,
) -> Result<Imported, ImportError> {
    let linux_ha::Imported { text, settings, keys, node, warnings, .. } =
        linux_ha::import(directory, choices, surroundings)?;
    Ok(Imported { text, settings: Settings::from_inner(settings), keys, node, warnings })
}

pub fn all(settings: &Settings, node: NodeId) -> Vec<Attempt> {
    fence_test::all(&settings.inner(), node)
}
