//! `lifesign check` for the settings of a quorum server.

use core::fmt;

use lifesign_control::report::millis;
use lifesign_host::config::key::{KeyFile, KeyFileExt};
use lifesign_host::config::witness::{
    NO_LIMIT, WitnessSettings, WitnessedCluster, place_of_witness,
};
use serde::Serialize;

/// The result of a check of a quorum server's settings.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct WitnessCheck {
    /// The version of this format: 1.
    pub version: u32,
    /// The addresses on which the server listens.
    pub listen: Vec<String>,
    /// The longest promise that it makes to any cluster.
    pub longest_promise_ms: f64,
    /// The clusters it serves.
    pub clusters: Vec<WitnessedCheck>,
    /// Warnings, for example about missing keys.
    pub warnings: Vec<String>,
}

/// One cluster of a quorum server.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct WitnessedCheck {
    /// Its name.
    pub name: String,
    /// Which witness of the cluster this server is, from 1.
    pub witness: u8,
    /// The interval between heartbeats of the witness.
    pub heartbeat_ms: f64,
    /// The silence after which a node counts as lost.
    pub dead_ms: f64,
}

impl WitnessCheck {
    /// Checks `settings`, and whether this machine has the keys.
    #[must_use]
    pub fn new(settings: &WitnessSettings) -> Self {
        let clusters = settings.clusters.iter().map(|cluster| WitnessedCheck {
            name: cluster.name.clone(),
            witness: place_of_witness(cluster.witness),
            heartbeat_ms: millis(cluster.heartbeat.as_micros()),
            dead_ms: millis(cluster.dead.as_micros()),
        });
        Self {
            version: 1,
            listen: settings.listen.iter().map(ToString::to_string).collect(),
            longest_promise_ms: millis(settings.longest_promise.as_micros()),
            clusters: clusters.collect(),
            warnings: settings.clusters.iter().filter_map(key_warning).collect(),
        }
    }
}

fn key_warning(cluster: &WitnessedCluster) -> Option<String> {
    let (path, number) = (&cluster.key_file, place_of_witness(cluster.witness));
    match KeyFile::load(path).and_then(|file| file.usable_by(Some(cluster.witness), path)) {
        Err(error) => Some(error.to_string()),
        Ok(file) => file.witness().is_none().then(|| {
            format!(
                "{} can command the nodes: replace it with the key that `lifesign keygen \
                 --for-witness {number}` makes, then rotate the keys",
                path.display()
            )
        }),
    }
}

impl fmt::Display for WitnessCheck {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(formatter, "witness server at {}", self.listen.join(", "))?;
        let longest = self.longest_promise_ms;
        if longest < millis(NO_LIMIT.as_micros()) {
            writeln!(formatter, "promises last up to {longest} ms, for every cluster")?;
        }
        for WitnessedCheck { name, witness, .. } in &self.clusters {
            writeln!(formatter, "cluster {name}: witness {witness}, with the cluster's timing")?;
        }
        self.warnings.iter().try_for_each(|warning| writeln!(formatter, "warning: {warning}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_page_names_every_cluster() {
        let source = "version = 1\nlisten = [\"0.0.0.0:6940\"]\nlongest_promise = \"10s\"\n\
                      [[cluster]]\nname = \"web\"\nkey_file = \"/nonexistent/key\"\nwitness = 3\n\
                      profile = \"fast\"\n";
        let settings = WitnessSettings::parse("witness.toml", source).unwrap();
        assert_eq!(
            WitnessCheck::new(&settings).to_string(),
            "witness server at 0.0.0.0:6940\n\
             promises last up to 10000 ms, for every cluster\n\
             cluster web: witness 3, with the cluster's timing\n\
             warning: open key file /nonexistent/key: no such file or directory\n"
        );
    }
}
