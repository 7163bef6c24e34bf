//! Fence agents: programs that make certain that another server is silent, as the settings name
//! them. How they are called belongs to [`process::agent::fence`](crate::process::agent::fence).

use core::fmt;
use core::ops::Range;
use std::path::{Path, PathBuf};

use lifesign_core::fence::{FenceDevice, FenceMethod};
use lifesign_core::node::NodeId;
use lifesign_core::time::Duration;
use serde::{Deserialize, Serialize};

use super::Config;
use crate::config::Link;
use crate::config::model::parameter::Parameter;

/// One way to make certain that a node is silent, as the settings name it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fence {
    /// Which program it is.
    pub kind: Kind,
    /// Where the settings name it, in bytes.
    pub span: Range<usize>,
    /// Whether the node is switched off, or is back afterwards.
    #[serde(with = "Manner")]
    pub manner: FenceMethod,
    /// Its place in the order; those of the same level act together.
    pub level: u8,
    /// What it is told, in the order of the file.
    pub parameters: Vec<Parameter>,
    /// What it is told that nobody else may know: the value is a file.
    pub secrets: Vec<Parameter>,
    /// How long it may take.
    pub limit: Duration,
    /// Its program; on this machine, once that has been looked for.
    pub program: PathBuf,
    /// Whether it can say if the node has power, as far as is known.
    pub tells: bool,
}

/// [`FenceMethod`], for serde.
#[derive(Serialize, Deserialize)]
#[serde(remote = "FenceMethod")]
enum Manner {
    Off,
    Reboot,
    Line,
}

/// Which program a fence agent is.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Kind {
    /// An agent of Red Hat's cluster and of Pacemaker: its name or its absolute path.
    Rhcs(String),
    /// An external plug-in of cluster-glue: its name or its absolute path.
    External(String),
    /// The dongle with a reset line to the node.
    Dongle,
}

impl fmt::Display for Kind {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::External(name) if !name.starts_with('/') => write!(formatter, "external/{name}"),
            Self::Rhcs(name) | Self::External(name) => formatter.write_str(name),
            Self::Dongle => formatter.write_str("dongle"),
        }
    }
}

/// Where agents of Red Hat's cluster are.
const AGENTS: [&str; 2] = ["/usr/sbin", "/sbin"];
/// Where the external plug-ins of cluster-glue are.
const PLUGINS: [&str; 2] =
    ["/usr/lib/stonith/plugins/external", "/usr/lib64/stonith/plugins/external"];
impl Kind {
    /// Returns where its program may be, the best place first. An absolute path is the only place.
    #[must_use]
    pub fn programs(&self) -> Vec<PathBuf> {
        let (folders, name) = match self {
            Self::Rhcs(name) => (AGENTS, name),
            Self::External(name) => (PLUGINS, name),
            Self::Dongle => return Vec::new(),
        };
        let mut programs = folders.map(|folder| Path::new(folder).join(name)).to_vec();
        programs.dedup();
        programs
    }

    /// Returns the place of its program on this machine, or the best place if it is nowhere.
    #[must_use]
    pub fn program(&self) -> PathBuf {
        let programs = self.programs();
        let there = programs.iter().find(|program| program.is_file());
        there.or_else(|| programs.first()).cloned().unwrap_or_default()
    }
}

/// What [`Kind`] offers to the inner crates alone.
pub trait KindExt {
    /// Returns whether it takes the disks from a node, which then has to be unfenced.
    fn is_storage(&self) -> bool;
}

impl KindExt for Kind {
    fn is_storage(&self) -> bool {
        let Self::Rhcs(name) = self else { return false };
        matches!(name.rsplit('/').next(), Some("fence_scsi" | "fence_mpath"))
    }
}

/// Returns the keys by which the storage fences among `fences` know their node.
pub(crate) fn storage_keys(fences: &[Fence]) -> Vec<&str> {
    let storage = fences.iter().filter(|fence| fence.kind.is_storage());
    let keys = storage.flat_map(|fence| &fence.parameters).filter(|told| told.name == "key");
    keys.map(|key| key.value.as_str()).collect()
}

impl Fence {
    /// Returns it as the core needs it.
    #[must_use]
    pub const fn means(&self) -> FenceDevice {
        let tells = self.tells && matches!(self.kind, Kind::Rhcs(_));
        FenceDevice { manner: self.manner, level: self.level, limit: self.limit, tells }
    }
}

/// Returns every means of `settings` against `node`. A dongle with a reset line to it comes first
/// if the settings do not place it.
#[must_use]
pub fn means_against(settings: &Config, node: NodeId) -> Vec<FenceDevice> {
    let named = fences_of(settings, node);
    let is_placed = named.iter().any(|fence| fence.kind == Kind::Dongle);
    let line = (!is_placed && has_line(settings, node)).then_some(FenceDevice {
        manner: FenceMethod::Line,
        level: 0,
        limit: LINE_LIMIT,
        tells: false,
    });
    // The line comes last in the list, so that places in it are those in the settings.
    named.iter().map(Fence::means).chain(line).collect()
}

/// Returns the fences of `node` that its settings name.
#[must_use]
pub fn fences_of(settings: &Config, node: NodeId) -> &[Fence] {
    settings.nodes.get(node.index()).map(|node| node.fence.as_slice()).unwrap_or_default()
}

/// Returns whether a dongle has a reset line to `node`.
#[must_use]
pub fn has_line(settings: &Config, node: NodeId) -> bool {
    settings.links.iter().filter_map(Link::serial).any(|serial| serial.resets.contains(node))
}

/// How long a dongle is asked before the next level, where nobody says.
pub const LINE_LIMIT: Duration = Duration::from_millis(15_000);

/// The parameter that lifesign adds where an agent knows it.
pub(crate) const NO_TIMEOUT: (&str, &str) = ("disable_timeout", "1");
