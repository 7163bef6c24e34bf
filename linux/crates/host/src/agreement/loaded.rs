//! A configuration with its text, and with what was looked up for it on this host.

use serde::{Deserialize, Serialize};

use crate::config::Config;
use crate::config::witness_names::WitnessName;
use crate::process::executor::identity::Identity;

/// As whom the users of clients run here, or why they cannot.
pub type Users = Vec<(String, Result<Option<Identity>, String>)>;

/// A file without a mistake, for this machine.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Loaded {
    pub settings: Config,
    /// The text of the file.
    pub source: String,
    /// As whom its clients run.
    pub users: Users,
    /// What is not wise.
    pub advice: Vec<String>,
    /// Its witnesses that have DNS names.
    pub names: Vec<WitnessName>,
}

impl Loaded {
    /// Returns the settings of a text, of which nothing has been looked up.
    pub fn new(settings: Config, source: String) -> Self {
        let names = WitnessName::all(&settings);
        Self { settings, source, users: Users::default(), advice: Vec::new(), names }
    }
}
