//! `lifesign apply`: a file goes to all servers, or to none.
//!
//! The server that was given the file leads all living ones through the [steps](Step). They only
//! consent to the file; the leader begins the change once all have installed it. So until then it
//! can be called off, and each server puts its old file back.

mod leader;
mod part;

use alloc::string::String;

use lifesign_core::engine::{ChangeObstacle, Engine};
use lifesign_core::time::{Duration, Instant};

pub use self::leader::{Application, Outcome, Stage};
pub(crate) use self::part::Part;

/// How often servers that have not answered are asked again.
const AGAIN: Duration = Duration::from_millis(300);

/// How long one stage may take. Agents are asked in most of them.
pub const TIMEOUT: Duration = Duration::from_millis(60_000);

/// Names a file by a hash of its text.
pub type FileId = [u8; 8];

/// What a server is asked to do with a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Step {
    /// Find out whether it could run with it. Nothing is written.
    Judge,
    /// Put it into the place of its own file, and read it.
    Install,
    /// Say when it is in force and saved.
    Confirm,
    /// Forget it, and put the old file back if it was installed.
    Withdraw,
}

/// What has become of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Input {
    /// The file that this server was given is good here, or why it is not.
    Read(Result<FileId, Refusal>),
    /// The same of a file that another server offers.
    Judged(FileId, Result<(), Refusal>),
    /// A file is in its place, or what the disk has said.
    Written(Result<(), String>),
}

/// Why a server does not take a file.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Refusal {
    /// It does not answer.
    Silent,
    /// Another file is being applied.
    Rival,
    /// Its configuration has no file.
    NoFile,
    /// It has started again, and knows nothing of the file.
    Forgotten,
    /// A person has called the file off.
    CalledOff,
    /// The voters have not answered in time.
    Unanswered,
    /// The cluster cannot go over to it.
    Cluster(ChangeObstacle),
    /// It has said this.
    Said(String),
}

/// How this server is.
#[derive(Clone, Copy)]
pub(crate) struct Here<'a> {
    pub(crate) engine: &'a Engine,
    /// Its own file or what is wrong with that, unless it is just being read.
    pub(crate) file: Option<Result<FileId, &'a str>>,
    /// Whether that file is in force.
    pub(crate) is_in_force: bool,
    /// Whether the disk knows what is in force.
    pub(crate) is_saved: bool,
    pub(crate) now: Instant,
}

impl Here<'_> {
    fn has_in_force(&self, file: FileId) -> bool {
        self.is_in_force && self.file == Some(Ok(file))
    }

    /// Returns whether a change has begun since `epoch` was in force.
    fn has_changed_since(&self, epoch: u32) -> bool {
        let change = &self.engine.member().change;
        change.latest().is_some() || change.version().epoch > epoch
    }

    /// Returns for how long a lost server is waited for: links are opened anew by a reload.
    fn grace(&self) -> Duration {
        self.engine.config().timing.dead.max(AGAIN.times(4))
    }
}
