//! Which process was found to be the configured Redis. It stays that one until it ends, whatever
//! its file says by then.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use lifesign_host::config::safety::first_word;
use lifesign_host::process::process_tracking::table::Process;
use lifesign_os::persist::write_beside;
use serde::{Deserialize, Serialize};

/// Ends with the boot, like the numbers of processes.
pub(super) const FOLDER: &str = "/run/lifesign/redis";

/// The note on one Redis. Only its owner can read it.
pub(super) struct Note(PathBuf);

/// The Redis that was found last.
#[derive(Serialize, Deserialize)]
pub(super) struct Accepted {
    /// Its line in `/proc`.
    pub(super) process: String,
    pub(super) port: u16,
    /// What its file has said then.
    pub(super) values: BTreeMap<String, String>,
}

impl Accepted {
    /// Returns its process, if that still runs.
    pub(super) fn server(&self) -> Option<Process> {
        Process::parse(&self.process).filter(Process::is_alive)
    }
}

impl Note {
    /// Returns the note in `folder` on the Redis of `node` with the file `config`.
    pub(super) fn new(folder: &Path, node: &str, config: &Path) -> Self {
        Self(folder.join(format!("{node}.{:08x}", first_word(&config.to_string_lossy()))))
    }

    pub(super) fn read(&self) -> Option<Accepted> {
        serde_json::from_slice(&fs::read(&self.0).ok()?).ok()
    }

    /// Each command that finds the Redis tries this, until it has worked.
    pub(super) fn write(&self, accepted: &Accepted) {
        let folder = self.0.parent().map_or(Ok(()), fs::create_dir_all);
        let _next_time =
            folder.and_then(|()| write_beside(&self.0, &serde_json::to_vec(accepted)?));
    }
}
