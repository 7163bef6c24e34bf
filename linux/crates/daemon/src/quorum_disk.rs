//! The daemon's way to the quorum disk: it passes the node's requests to the process that makes
//! them, and the answers back.

use std::path::{Path, PathBuf};

use lifesign_core::quorum_disk::{Block, Fault, Request};
use lifesign_host::agreement::Loaded;
use lifesign_host::config::Config;
use lifesign_host::process::quorum_disk::device::DiskError;
use lifesign_host::process::quorum_disk::{DiskProcess, Unusable};
use lifesign_node::input::Input;
use lifesign_os::clock;

use super::node::Node;
use super::options::{StartError, failed};

/// The disk of this server. The decision thread starts no process, so a daemon that has started
/// without a disk gets none.
#[derive(Debug, Default)]
pub(super) struct QuorumDisk {
    /// The last path that a file of this server has named.
    path: Option<PathBuf>,
    process: Option<DiskProcess>,
    /// Why the last request that has failed did so.
    error: Option<DiskError>,
}

impl QuorumDisk {
    /// Starts the process if one of the `files` names a disk; the first one counts.
    pub(super) fn start(files: [&Loaded; 2]) -> Result<Self, StartError> {
        let path =
            files.into_iter().find_map(|file| file.settings.quorum_disk_path()).map(Path::to_owned);
        let process = path.as_ref().map(|_| DiskProcess::start()).transpose();
        let process = process.map_err(failed("start the process for the quorum disk"))?;
        Ok(Self { path, process, error: None })
    }

    pub(super) const fn process(&self) -> Option<&DiskProcess> {
        self.process.as_ref()
    }

    pub(super) fn path(&self) -> Option<&Path> {
        self.path.as_deref()
    }

    /// Goes on with the path in this server's `file`, and returns whether that is new. If the file
    /// has none, the settings in force may still need the old one.
    pub(super) fn follow(&mut self, file: &Loaded) -> bool {
        let is_new = self.is_unknown(file);
        if is_new {
            self.path = file.settings.quorum_disk_path().map(Path::to_owned);
        }
        is_new
    }

    /// Returns whether a file names another disk than this server's own has.
    pub(super) fn is_unknown(&self, file: &Loaded) -> bool {
        file.settings.quorum_disk_path().is_some_and(|path| Some(path) != self.path())
    }

    pub(super) fn needs_restart_for(&self, file: &Loaded) -> bool {
        file.settings.quorum_disk().is_some() && self.process.is_none()
    }

    /// Returns the text of an alert.
    pub(super) fn sentence(&self, fault: Fault, settings: &Config) -> String {
        let error = self.error.filter(|_| matches!(fault, Fault::Unreadable | Fault::Unwritable));
        let unusable = error.map_or(Unusable::Fault(fault), Unusable::Device);
        match self.path() {
            Some(path) => unusable.sentence(path, settings),
            None => {
                "the witness is a quorum disk, which this node's file does not name: copy the file \
                     from the other node, and restart lifesign"
                    .to_owned()
            }
        }
    }
}

impl Node {
    /// Passes a request on.
    pub(super) fn ask_quorum_disk(&mut self, request: Request, content: &Block) {
        let way = self.quorum_disk.process().zip(self.quorum_disk.path());
        let sent = way.map(|(process, path)| process.send(path, request, content));
        if let Err(error) = sent.unwrap_or(Err(DiskError::Ended)) {
            self.handle_disk_answer(Err(error));
        }
    }

    /// Gives the node the answer, if it has come.
    pub(super) fn read_quorum_disk(&mut self) {
        if let Some(answer) = self.quorum_disk.process.as_mut().and_then(DiskProcess::poll_answer) {
            self.handle_disk_answer(answer);
        }
    }

    fn handle_disk_answer(&mut self, answer: Result<Vec<Block>, DiskError>) {
        if let Err(error) = answer {
            self.quorum_disk.error = Some(error);
            self.quorum_disk.process.take_if(|_| error == DiskError::Ended);
        }
        // The wait for a ticket counts from this moment, which must not be before the answer.
        self.now = clock::now();
        self.handle(Input::QuorumDisk(answer.ok()));
    }
}
