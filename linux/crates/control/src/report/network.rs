//! The part of a report about networks and the node's adapters on them.

use serde::{Deserialize, Serialize};

/// A network with its adapters.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NetworkReport {
    /// Its name.
    pub name: String,
    /// Whether the reporting node can serve on it.
    pub is_able: bool,
    /// The service addresses on it.
    pub addresses: Vec<String>,
    /// The reporting node's adapters, in the order of the settings.
    pub adapters: Vec<AdapterReport>,
}

/// An adapter of a network.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdapterReport {
    /// Its name in the settings.
    pub adapter: String,
    /// The link over it.
    pub link: Option<String>,
    /// The service addresses that are on this adapter while they are held.
    pub serves: Vec<String>,
    /// The verdict: `well`; `no-carrier`, `mute` or `port` if the adapter has failed on this node's
    /// side; `peer`, `network`, `alone` or `unknown`.
    pub verdict: String,
    /// The verdict as the end of a sentence.
    pub why: String,
    /// Whether a third station answers on the adapter; `None` if none is asked.
    #[serde(default)]
    pub answered: Option<bool>,
}
