//! Which process was found to be the configured Redis. It stays that one until it ends, whatever
//! its file says by then of `port` or `dir`.

use std::fs;
use std::path::{Path, PathBuf};

use lifesign_host::config::safety::first_word;
use lifesign_host::process::process_tracking::table::Process;

/// Ends with the boot, like the numbers of processes.
pub(super) const FOLDER: &str = "/run/lifesign/redis";

/// The note on one Redis.
pub(super) struct Note(PathBuf);

/// A Redis that runs.
pub(super) struct Accepted {
    pub(super) server: Process,
    pub(super) port: u16,
}

impl Note {
    /// Returns the note in `folder` on the Redis of `node` with the file `config`.
    pub(super) fn new(folder: &Path, node: &str, config: &Path) -> Self {
        Self(folder.join(format!("{node}.{:08x}", first_word(&config.to_string_lossy()))))
    }

    pub(super) fn read(&self) -> Option<Accepted> {
        let text = fs::read_to_string(&self.0).ok()?;
        let (port, server) = text.split_once(' ')?;
        let server = Process::parse(server).filter(Process::is_alive)?;
        Some(Accepted { server, port: port.parse().ok()? })
    }

    /// Each command that finds the Redis tries this, until it has worked.
    pub(super) fn write(&self, Accepted { server, port }: &Accepted) {
        let folder = self.0.parent().map_or(Ok(()), fs::create_dir_all);
        let _next_time =
            folder.and_then(|()| fs::write(&self.0, format!("{port} {}", server.line)));
    }
}
