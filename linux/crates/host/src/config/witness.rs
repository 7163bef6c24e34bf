//! The file of the quorum server.
//!
//! ```toml
//! version = 1
//! listen = ["0.0.0.0:6940"]
//! [[cluster]]
//! name = "web"
//! nodes = ["alpha", "beta"]
//! key_file = "/etc/lifesign/web.key"
//! witness = 1              # which of that cluster's witnesses this is, from 1
//! ```

use std::collections::HashMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use lifesign_core::config::MAX_PROMISE_MILLIS;
use lifesign_core::node::{MemberName, NodeId};
use lifesign_core::time::Duration;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::document::{parse_with, profile_of, read_version};
use super::members::Names;
use super::mistake::Mistakes;
use super::profile::Preset;
use super::safety::cluster_id;
use super::table::{Misfit, Table, parsed_of};
use super::{LoadError, read, value};
use crate::config::timing::check_promise;

/// The settings of a quorum server, without a contradiction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WitnessSettings {
    /// The addresses to listen on: at least one.
    pub listen: Vec<SocketAddr>,
    /// The longest promise that it makes to any cluster: by default, all that a frame can ask for.
    pub longest_promise: Duration,
    /// The control socket.
    pub control: PathBuf,
    /// The directory for what must outlive it.
    pub state_dir: PathBuf,
    /// The clusters it serves: at least one.
    pub clusters: Vec<WitnessedCluster>,
}

/// A cluster that the quorum server serves.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WitnessedCluster {
    /// Its name.
    pub name: String,
    /// The file with its keys.
    pub key_file: PathBuf,
    /// Which of its witnesses this is.
    pub witness: NodeId,
    /// How often this witness speaks to each node that it hears, until the cluster says.
    pub heartbeat: Duration,
    /// After how much silence a node is lost, likewise. At least two heartbeats.
    pub dead: Duration,
}

impl WitnessSettings {
    /// Reads the settings in the file at `path`.
    ///
    /// # Errors
    /// Says why the file cannot be read, or every mistake in it. Nothing is touched.
    pub fn load(path: &Path) -> Result<Self, LoadError> {
        NodeNames::load_with_config(path).map(|(config, _)| config)
    }

    /// Returns whether the file at `path` is meant for a quorum server, as far as one can tell: it
    /// has tables `[[cluster]]`, or says where to listen.
    #[must_use]
    pub fn is_meant(path: &Path) -> bool {
        let Ok(source) = read(path) else { return false };
        DeTable::parse(&source).is_ok_and(|document| {
            let is_array = |value: &DeValue<'_>| matches!(value, DeValue::Array(_));
            let cluster = document.get_ref().get("cluster").map(Spanned::get_ref);
            cluster.is_some_and(is_array) || document.get_ref().contains_key("listen")
        })
    }

    /// Reads the settings `source`, which came from `path`.
    ///
    /// # Errors
    /// Every mistake in it, in the order of their places.
    pub fn parse(path: &str, source: &str) -> Result<Self, Mistakes> {
        NodeNames::parse_with_config(path, source).map(|(config, _)| config)
    }

    fn read_top(mut top: Table<'_>, mistakes: &mut Mistakes) -> Option<(Self, NodeNames)> {
        read_version(&mut top, mistakes);
        let listen = read_listen(&mut top, mistakes);
        let longest = top.parsed("longest_promise", mistakes, value::span);
        if let Some(longest) = &longest {
            check_promise(longest, mistakes);
        }
        let control = top.parsed("control", mistakes, value::socket);
        let state_dir = top.parsed("state_dir", mistakes, value::path);
        let (clusters, nodes) = read_clusters(&mut top, mistakes);
        top.finish(mistakes);
        let config = Self {
            listen,
            longest_promise: longest.map_or(NO_LIMIT, Spanned::into_inner),
            control: control.map_or_else(|| PathBuf::from(CONTROL), Spanned::into_inner),
            state_dir: state_dir.map_or_else(|| PathBuf::from(STATE_DIR), Spanned::into_inner),
            clusters,
        };
        Some((config, nodes))
    }
}

/// The names of nodes in a witness server's file, for display.
///
/// A frame has only a hash of its sender's name. So the order of the names does not matter, and an
/// outdated one matches no node.
#[derive(Debug, Default)]
pub struct NodeNames(HashMap<MemberName, String>);

impl NodeNames {
    /// Reads a witness server's file, and returns these names beside its configuration.
    ///
    /// # Errors
    /// Says why the file cannot be read, or every mistake in it.
    pub fn load_with_config(path: &Path) -> Result<(WitnessSettings, Self), LoadError> {
        Self::parse_with_config(&path.to_string_lossy(), &read(path)?).map_err(LoadError::Wrong)
    }

    /// Does the same with the text `source`, which came from `path`.
    ///
    /// # Errors
    /// Every mistake in it.
    pub fn parse_with_config(
        path: &str,
        source: &str,
    ) -> Result<(WitnessSettings, Self), Mistakes> {
        parse_with(path, source, WitnessSettings::read_top)
    }

    fn read(&mut self, cluster: &mut Table<'_>, mistakes: &mut Mistakes) {
        let texts = cluster.texts("nodes", mistakes).map(Spanned::into_inner).unwrap_or_default();
        self.0.extend(texts.iter().filter_map(|text| {
            let name = parsed_of(text, "nodes", mistakes, value::name)?.into_inner();
            // The hash of a node's name does not depend on its number.
            Some((MemberName::of(NodeId::new(0)?, &name), name))
        }));
    }

    pub fn get(&self, hash: MemberName) -> Option<&str> {
        self.0.get(&hash).map(String::as_str)
    }
}

/// The `longest_promise` of a file that has none.
pub const NO_LIMIT: Duration = Duration::from_millis(MAX_PROMISE_MILLIS);

const CONTROL: &str = "/run/lifesign/witness";
const STATE_DIR: &str = "/var/lib/lifesign";
/// The most addresses that one quorum server listens on.
const MOST_ADDRESSES: usize = 64;
/// The most clusters that one quorum server serves.
const MOST_CLUSTERS: usize = 2000;

/// Returns which witness `member` is, as settings and people count them: from 1, and 0 if it is
/// none.
#[must_use]
pub fn place_of_witness(member: NodeId) -> u8 {
    member.witness_number().map_or(0, |number| number + 1)
}

fn read_listen(top: &mut Table<'_>, mistakes: &mut Mistakes) -> Vec<SocketAddr> {
    let Some(texts) = top.texts("listen", mistakes) else {
        if top.value("listen").is_none() {
            top.missing("listen", "[\"0.0.0.0:6940\"]", mistakes);
        }
        return Vec::new();
    };
    if texts.get_ref().is_empty() {
        mistakes.add(texts.span(), "`listen` is empty").hint("write [\"0.0.0.0:6940\"]");
    }
    let mut addresses: Vec<Spanned<SocketAddr>> = Vec::new();
    if let Some(text) = texts.get_ref().get(MOST_ADDRESSES) {
        mistakes
            .add(text.span(), "too many addresses to listen on")
            .label(format!("the maximum is {MOST_ADDRESSES}"));
    }
    for text in texts.get_ref().iter().take(MOST_ADDRESSES) {
        let Some(address) = parsed_of(text, "listen", mistakes, socket_address) else { continue };
        match addresses.iter().find(|other| other.get_ref() == address.get_ref()) {
            Some(first) => {
                mistakes
                    .add(address.span(), format!("{} appears twice", address.get_ref()))
                    .label("the second")
                    .other(first.span(), "the first");
            }
            None => addresses.push(address),
        }
    }
    addresses.into_iter().map(Spanned::into_inner).collect()
}

fn socket_address(text: &str) -> Result<SocketAddr, Misfit> {
    let hint = "write \"0.0.0.0:6940\" or \"[::]:6940\"";
    let address: SocketAddr =
        text.parse().map_err(|_| Misfit::new("not an IP address with a port", hint))?;
    if address.port() == 0 || address.ip().is_multicast() {
        return Err(Misfit::new("nothing can listen there", hint));
    }
    Ok(address)
}

fn read_clusters(
    top: &mut Table<'_>,
    mistakes: &mut Mistakes,
) -> (Vec<WitnessedCluster>, NodeNames) {
    let mut names = Names::new("cluster");
    let mut ids = HashMap::new();
    let (mut clusters, mut nodes) = (Vec::new(), NodeNames::default());
    let tables = top.tables("cluster", MOST_CLUSTERS, mistakes);
    if tables.is_empty() {
        mistakes.add(top.span(), "the file has no `[[cluster]]`").hint("add one for each cluster");
    }
    for mut table in tables {
        let name = names.read(&mut table, mistakes);
        if let Some(other) = ids.insert(cluster_id(&name), name.clone()).filter(|it| *it != name) {
            mistakes
                .add(table.span(), format!("frames of {other} and of {name} cannot be told apart"))
                .label("both names give the same cluster id")
                .hint("rename one of the clusters, or serve it at another port");
        }
        let key_file = table.required("key_file", "\"/etc/lifesign/key\"", mistakes, value::path);
        let number = table.integer("witness", 1..=3, mistakes).map_or(1, Spanned::into_inner);
        let profile = table.parsed("profile", mistakes, profile_of);
        let profile = profile.map_or(Preset::STANDARD, Spanned::into_inner);
        let heartbeat = table.parsed("heartbeat", mistakes, value::span);
        let dead = table.parsed("dead", mistakes, value::span);
        let place =
            dead.as_ref().or(heartbeat.as_ref()).map_or_else(|| table.span(), Spanned::span);
        let heartbeat = heartbeat.map_or(profile.heartbeat, Spanned::into_inner);
        let dead = dead.map_or(profile.dead, Spanned::into_inner);
        if dead < heartbeat.times(2) {
            mistakes
                .add(place, "the dead time must be at least two heartbeats")
                .label(format!("dead is {dead}, heartbeat is {heartbeat}"));
        }
        nodes.read(&mut table, mistakes);
        table.finish(mistakes);
        let witness = u8::try_from(number - 1).ok().and_then(NodeId::witness);
        if let (Some(key_file), Some(witness)) = (key_file, witness) {
            let key_file = key_file.into_inner();
            clusters.push(WitnessedCluster { name, key_file, witness, heartbeat, dead });
        }
    }
    (clusters, nodes)
}

#[cfg(test)]
mod tests {
    use super::*;

    const EXAMPLE: &str = "\
version = 1
listen = [\"0.0.0.0:6940\", \"[::]:6941\"]
longest_promise = \"10s\"
[[cluster]]
name = \"web\"
key_file = \"/etc/lifesign/web.key\"
witness = 1
[[cluster]]
name = \"mail\"
key_file = \"/etc/lifesign/mail.key\"
witness = 3
profile = \"fast\"
dead = \"30ms\"
";

    #[test]
    fn clusters_with_one_id_are_refused() {
        let mut seen = HashMap::new();
        let twins = (0..1_000_000).map(|number| format!("c{number}")).find_map(|name| {
            seen.insert(cluster_id(&name), name.clone()).map(|other| [other, name])
        });
        let table = |name| format!("[[cluster]]\nname = \"{name}\"\nkey_file = \"/key\"\n");
        let top = "version = 1\nlisten = [\"0.0.0.0:6940\"]\nlongest_promise = \"1s\"\n";
        let text = top.to_owned() + &twins.unwrap().map(table).concat();
        let said = WitnessSettings::parse("test.toml", &text).unwrap_err().summary();
        assert!(said.contains("cannot be told apart"), "{said}");
    }

    #[test]
    fn the_example_is_read() {
        let settings = WitnessSettings::parse("witness.toml", EXAMPLE).unwrap();
        assert_eq!(settings.listen.len(), 2);
        assert_eq!(settings.longest_promise, Duration::from_millis(10_000));
        assert_eq!(settings.control, Path::new("/run/lifesign/witness"));
        let witnesses: Vec<u8> =
            settings.clusters.iter().map(|cluster| cluster.witness.number()).collect();
        assert_eq!(witnesses, [16, 18]);
        let spans: Vec<_> = settings
            .clusters
            .iter()
            .map(|cluster| (cluster.heartbeat.as_millis(), cluster.dead.as_millis()))
            .collect();
        assert_eq!(spans, [(100, 700), (5, 30)]);
    }

    #[test]
    fn every_mistake_is_shown_at_once() {
        let source = EXAMPLE
            .replace("\"mail\"", "\"web\"")
            .replace("10s", "10d")
            .replace("witness = 3", "witnes = 3")
            .replace("30ms", "9ms")
            .replace("[::]:6941", "0.0.0.0:6940");
        let mistakes = WitnessSettings::parse("witness.toml", &source).unwrap_err();
        let titles: Vec<&str> = mistakes.list().iter().map(|mistake| mistake.title()).collect();
        assert_eq!(
            titles,
            [
                "0.0.0.0:6940 appears twice",
                "`longest_promise` cannot be \"10d\"",
                "cluster \"web\" appears twice",
                "unknown key `witnes`",
                "the dead time must be at least two heartbeats"
            ]
        );
    }

    #[test]
    fn an_empty_file_lacks_everything() {
        let mistakes = WitnessSettings::parse("witness.toml", "").unwrap_err();
        assert_eq!(mistakes.list().len(), 3);
        assert!(mistakes.to_string().contains("listen"));
    }
}
