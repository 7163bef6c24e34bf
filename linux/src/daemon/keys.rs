//! Reading the keys again, and which reset lines have been tested. The executor reads the files,
//! since a disk may take longer than a lease lasts.

use std::path::PathBuf;

use lifesign_core::auth::Keyring;
use serde::{Deserialize, Serialize};

use super::groups::UNSUPERVISED;
use super::jobs::Job;
use super::loading::{Order, read_reply};
use super::{Daemon, startup};
use crate::process::executor::message::Request;
use crate::settings::key;
use crate::state::tested_lines::TestedLines;

const OLD_KEYS: &str = "the old keys stay in use: ";
const OLD_LINES: &str = "tested reset lines stay as they were: ";

/// What the executor is to read.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct KeyOrder {
    key_file: PathBuf,
    state_dir: PathBuf,
    node: String,
}

/// What it has read, or in one line why it could not. Not `Debug`, since it has the secrets.
#[derive(Serialize, Deserialize)]
pub(super) struct KeyFiles {
    keys: Result<String, String>,
    /// The names of the servers whose lines work.
    tested_lines: Result<Vec<String>, String>,
}

/// A reading that is under way.
#[derive(Default)]
pub(super) struct KeyReload {
    said: Vec<u8>,
    /// Whether the settings are to be read next.
    has_sequel: bool,
}

impl std::fmt::Debug for KeyReload {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("KeyReload").finish_non_exhaustive()
    }
}

impl KeyOrder {
    pub(super) fn read(&self) -> KeyFiles {
        let tested_lines = TestedLines::new(&self.state_dir, &self.node).names();
        KeyFiles {
            keys: key::read_text(&self.key_file).map_err(|error| error.to_string()),
            tested_lines: tested_lines.map_err(|error| error.to_string()),
        }
    }
}

impl Daemon {
    /// Reads everything again that can change while the daemon runs: the keys, then the settings.
    pub(super) fn reload(&mut self) {
        self.companions.manager.handle_reload();
        self.reload.keys.has_sequel = true;
        self.reload_keys();
    }

    /// Has the files read, in place of a reading that is under way.
    pub(super) fn reload_keys(&mut self) {
        self.jobs.abandon(|job| *job == Job::LoadKeys);
        self.reload.keys.said.clear();
        let order = Order::Keys(KeyOrder {
            key_file: self.node.settings.key_file.clone(),
            state_dir: self.node.settings.state_dir.clone(),
            node: self.node.name(),
        });
        let order = order.to_bytes();
        if let Err(error) = self.jobs.submit(Job::LoadKeys, |id| Request::Work { id, order }) {
            self.end_key_reload(Err(format!("{error}; reload again")));
        }
    }

    /// Takes in what the executor says of the files, part by part.
    pub(super) fn handle_keys_loaded(&mut self, part: &[u8], is_last: bool) {
        self.reload.keys.said.extend_from_slice(part);
        if is_last {
            let files = read_reply(&std::mem::take(&mut self.reload.keys.said));
            self.end_key_reload(files);
        }
    }

    /// Uses what is right of the files. For what is wrong, the old stays in use.
    fn end_key_reload(&mut self, files: Result<KeyFiles, String>) {
        let KeyFiles { keys, tested_lines } =
            files.unwrap_or_else(|why| KeyFiles { keys: Err(why.clone()), tested_lines: Err(why) });
        let settings = &self.node.settings;
        let keyring =
            keys.and_then(|text| key::parse_for(settings, &text).map_err(|it| it.to_string()));
        let lines = tested_lines.map(|names| {
            let tested = names.iter().filter_map(|name| settings.node(name));
            self.fencing.set_tested_lines(tested.collect());
        });
        let keys = keyring.map(|keyring| self.use_keys(keyring));
        for (start, outcome) in [(OLD_KEYS, keys), (OLD_LINES, lines)] {
            let alert = outcome.err().map(|why| format!("{start}{why}"));
            self.node.replace_alerts(start, alert.into_iter().collect());
        }
        if std::mem::take(&mut self.reload.keys.has_sequel) {
            self.reload_settings();
        }
    }

    fn use_keys(&mut self, keyring: Keyring) {
        let ids: Vec<String> = keyring.ids().map(|id| id.0.to_string()).collect();
        let (verb, signer) = (key::verb(&keyring), keyring.signer().0);
        self.reachability.dongles.set_keyring(&keyring);
        self.companions.connections.set_keyring(&keyring);
        self.texts.set_keyring(&keyring);
        self.node.engine.set_keyring(keyring);
        let is_told = startup::leave_farewells(&self.node.engine, &mut self.groups.supervisor);
        self.node.decided(format!("accepts the keys {} and {verb} with {signer}", ids.join(", ")));
        if !is_told {
            self.node.alert(UNSUPERVISED.to_owned());
        }
    }
}
