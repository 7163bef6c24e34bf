//! The released numbers of a configuration, its routes, and the file that has the active one.

use std::path::Path;

use lifesign_core::change::{Digest, Record};
use lifesign_core::config::Config as EngineConfig;
use lifesign_core::group::GroupSet;
use lifesign_core::node::NodeId;
use lifesign_core::time::Duration;
use lifesign_host::config::mistake::Mistakes;
use lifesign_host::config::routing::{self, GroupRoute};
use lifesign_host::config::safety::UnsafeError;
use lifesign_host::config::{document, numbers};
use lifesign_host::state::active_config::{self, LastRead};
use lifesign_host::state::tokens::StateError;
use lifesign_net::gateway::entry::Entry;
use serde::{Deserialize, Serialize};

use super::settings::Settings;

/// Which name has which number; an empty name where none has it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Numbers(numbers::Numbers);

impl Numbers {
    fn inner(&self) -> numbers::Numbers {
        self.0.clone()
    }

    pub fn of(file: &Settings) -> Self {
        Self(numbers::Numbers::of(&file.inner()))
    }

    pub fn after(&self, file: &Self) -> Result<Self, String> {
        self.0.after(&file.inner()).map(Self)
    }

    pub fn fit(&self, others: &Self) -> bool {
        self.0.fit(&others.inner())
    }

    pub fn node(&self, name: &str) -> Option<NodeId> {
        self.0.node(name)
    }
}

/// Settings with their numbers, as one server runs with them.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Numbered {
    /// The settings. What stands at a number without a name is vacant.
    pub settings: Settings,
    /// The numbers of the names.
    pub numbers: Numbers,
    /// The digest of everything on which servers must agree, the numbers included.
    pub digest: u32,
    /// The digest of the file, whatever the numbers are.
    pub plain: u32,
}

impl Numbered {
    pub(crate) fn inner(&self) -> numbers::Numbered {
        let Self { settings, numbers, digest, plain } = self.clone();
        numbers::Numbered { settings: settings.inner(), numbers: numbers.0, digest, plain }
    }

    pub(crate) fn from_inner(inner: numbers::Numbered) -> Self {
        let numbers::Numbered { settings, numbers, digest, plain } = inner;
        Self { settings: Settings::from_inner(settings), numbers: Numbers(numbers), digest, plain }
    }

    pub fn first(file: Settings) -> Self {
        Self::from_inner(numbers::Numbered::first(file.inner()))
    }

    pub fn new(file: &Settings, numbers: Numbers, me: (NodeId, &str)) -> Self {
        Self::from_inner(numbers::Numbered::new(&file.inner(), numbers.inner(), me))
    }

    pub fn config(&self, me: NodeId, overshoot: Duration) -> Result<EngineConfig, UnsafeError> {
        self.inner().config(me, overshoot)
    }

    pub fn vacant_groups(&self) -> GroupSet {
        self.inner().vacant_groups()
    }
}

/// The routes and policy rules of all groups of a file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Routing {
    /// The groups that have any, by name, each with its routes and then its rules.
    groups: Vec<(String, Vec<Entry>)>,
}

impl Routing {
    pub fn parse(path: &str, source: &str) -> Result<Self, Mistakes> {
        let groups =
            document::parse_routes(path, source)?.into_iter().filter(|it| !it.1.is_empty());
        let entries = |routes: Vec<GroupRoute>| routes.into_iter().map(|it| it.entry).collect();
        Ok(Self { groups: groups.map(|(name, routes)| (name, entries(routes))).collect() })
    }

    pub fn digest(&self, rest: u32) -> u32 {
        let route = |entry: &Entry| GroupRoute { entry: entry.clone(), span: 0..0 };
        let groups: Vec<(_, Vec<_>)> =
            self.groups.iter().map(|(name, it)| (name, it.iter().map(route).collect())).collect();
        routing::digest(
            groups.iter().map(|(name, routes)| (name.as_str(), routes.as_slice())),
            rest,
        )
    }
}

/// The text of settings with the numbers of its names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Text {
    /// The digest by which frames name the settings.
    pub digest: Digest,
    /// The numbers.
    pub numbers: Numbers,
    /// The file.
    pub source: String,
}

impl Text {
    pub(crate) fn inner(&self) -> active_config::Text {
        let Self { digest, numbers, source } = self.clone();
        active_config::Text { digest, numbers: numbers.0, source }
    }

    pub(crate) fn from_inner(inner: active_config::Text) -> Self {
        let active_config::Text { digest, numbers, source } = inner;
        Self { digest, numbers: Numbers(numbers), source }
    }
}

/// What stands in the file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Agreed {
    /// Which settings are in force, and which were accepted.
    pub record: Record,
    /// The file of settings that was read last.
    #[serde(default)]
    pub read: LastRead,
    /// The settings that the record names.
    #[serde(default)]
    pub texts: Vec<Text>,
}

impl Agreed {
    pub(crate) fn inner(&self) -> active_config::Agreed {
        let Self { record, read, texts } = self.clone();
        active_config::Agreed { record, read, texts: texts.iter().map(Text::inner).collect() }
    }

    pub(crate) fn from_inner(inner: active_config::Agreed) -> Self {
        let active_config::Agreed { record, read, texts } = inner;
        Self { record, read, texts: texts.into_iter().map(Text::from_inner).collect() }
    }
}

/// The file with the active configuration of one member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AgreedFile(active_config::AgreedFile);

impl AgreedFile {
    pub fn new(state: &Path, name: &str) -> Self {
        Self(active_config::AgreedFile::new(state, name))
    }

    pub fn load(&self) -> Result<Option<Agreed>, StateError> {
        Ok(self.0.load()?.map(Agreed::from_inner))
    }

    pub fn file(&self, agreed: &Agreed) -> (String, Vec<u8>) {
        self.0.file(&agreed.inner())
    }
}
