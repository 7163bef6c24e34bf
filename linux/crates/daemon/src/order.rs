//! What the decision thread has the executor do with files, and how it reads the reply.

use std::net::IpAddr;
use std::path::PathBuf;

use lifesign_core::time::{Duration, Instant};
use lifesign_host::config::witness_names::WitnessName;
use lifesign_host::process::probe::Try;
use lifesign_host::state::started::{Instance, InstanceId, Record, Started};
use lifesign_net::config_transfer::FileId;
use lifesign_net::link::LinkSpec;
use lifesign_node::config::Fingerprint;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::options::Options;
use crate::test_run::Task;

/// What is to be done.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Order {
    /// Parse a text. Nothing that it names is run, read or written.
    Parse(Box<Options>),
    /// Read a file and judge it, for which its agents are run.
    Load {
        /// What the command line has said, and the name of this node in any case.
        options: Box<Options>,
        /// By how much the kernel lease may overshoot.
        overshoot: Duration,
        intent: Intent,
        /// The links that this server runs with.
        running: Vec<LinkSpec>,
    },
    /// Put a text into the place of a file, which stays beside it.
    Install(PathBuf, String),
    /// Undo that, if the file still has this text.
    Restore(PathBuf, FileId),
    /// Look these names up again.
    LookUp(Vec<WitnessName>),
    /// Read the keys, and which reset lines work.
    Keys(KeyOrder),
    /// Try a check, which has nothing to do with a file; `read_answer` reads what comes of it.
    Try(Try),
    /// Run a test of the rehearsal, which is ordered at this moment.
    Test(Fingerprint, Instant, Task),
    /// End it.
    CancelTest(Fingerprint, Instant),
    /// Read how far a `follow` has come.
    Progress(PathBuf),
    /// Look for a keepalived that has one of these virtual IPs.
    FindKeepalived(Vec<IpAddr>),
    /// Replace a file. Unlike `Request::Persist`, this keeps no token and no floor waiting.
    Save(PathBuf, Vec<u8>),
    /// Record what may run of the group with this number.
    Record(Record, usize, Box<Started>),
    /// The same for a service with `everywhere`.
    RecordInstance(Record, InstanceId, Option<Box<Instance>>),
}

/// Why a file is loaded.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Intent {
    /// It is this server's own.
    Reload,
    /// The others have agreed on it.
    Follow,
    /// It may take the place of this file, which has these preconditions. Nothing is written.
    Judge(PathBuf, Vec<Fingerprint>),
}

impl Order {
    /// Returns the order as the executor gets it.
    pub(super) fn to_bytes(&self) -> Vec<u8> {
        written(self)
    }
}

/// Where the keys are, and the reset lines that were tested.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct KeyOrder {
    pub(super) key_file: PathBuf,
    pub(super) state_dir: PathBuf,
    pub(super) node: String,
}

/// What was read there, or in one line why it could not. Not `Debug`, since it has the secrets.
#[derive(Serialize, Deserialize)]
pub(super) struct KeyFiles {
    pub(super) keys: Result<String, String>,
    /// The names of the servers whose lines work.
    pub(super) tested_lines: Result<Vec<String>, String>,
}

/// Reads all that the executor has said, or says in one line why that cannot be done.
pub(super) fn read_reply<T: DeserializeOwned>(said: &[u8]) -> Result<T, String> {
    postcard::from_bytes(said).map_err(|error| format!("the executor reported {error}"))
}

pub(super) fn written(outcome: &impl Serialize) -> Vec<u8> {
    postcard::to_extend(outcome, Vec::new()).unwrap_or_default()
}
