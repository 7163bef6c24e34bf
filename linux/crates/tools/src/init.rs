//! `lifesign init`: the first settings of two servers, from three answers.
//!
//! The first server asks, writes its settings and a key, and offers both to the others for a while.
//! On the others, `lifesign init --join` fetches them with a short code.
//!
//! | module | what it is |
//! |---|---|
//! | [`facts`] | what this server finds out by itself |
//! | `surroundings` | what it asks the network |
//! | `answers` | the questions, and what is sensible as an answer |
//! | [`plan`], `text` | what the answers make, and its settings |
//! | [`first`] | the first server |
//! | `dongle` | a dongle: flashed, provisioned, and its reset line tested |
//! | [`join`] | the others |
//! | `offer`, `session` | the settings and the key on their way, encrypted under the code |
//! | `files` | several files, of which all are written or none |
//! | `steps` | the commands that come next |

pub mod answers;
mod dongle;
pub mod facts;
mod files;
pub mod first;
pub mod join;
mod offer;
pub mod plan;
mod session;
mod steps;
pub mod surroundings;
mod takers;
mod text;

use core::fmt;
use std::path::{Path, PathBuf};

use lifesign_core::time::Duration;

pub use self::answers::Question;
use lifesign_host::config::witness::WitnessSettings;
use lifesign_host::config::{Config, LoadError, host_name};

use crate::check::witness::WitnessCheck;
use crate::check::{Check, expected};
use crate::operate;

/// Where the settings of a server are.
pub const SETTINGS: &str = "/etc/lifesign.toml";
/// Where the settings of a quorum server are.
pub const WITNESS_SETTINGS: &str = "/etc/lifesign-witness.toml";
/// The usual control sockets of a daemon and of a witness server.
pub const CONTROL: &str = "/run/lifesign/control";
pub const WITNESS_CONTROL: &str = "/run/lifesign/witness";
/// Where the key is.
pub const KEY_FILE: &str = "/etc/lifesign/key";

/// Where files go, on each machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Places {
    /// The settings, if not in their usual place.
    pub file: Option<PathBuf>,
    /// The key file.
    pub key_file: PathBuf,
    /// Whether files that are there may be replaced.
    pub may_replace: bool,
}

/// What was answered on the command line.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Given {
    /// The other server.
    pub peer: Option<String>,
    /// The service address.
    pub address: Option<String>,
    /// Who decides a tie.
    pub witness: Option<String>,
    /// Whether settings and key are offered to the others, if that is decided.
    pub offer: Option<bool>,
}

/// The administrator.
pub trait Administrator {
    /// Returns whether somebody can answer.
    fn is_there(&self) -> bool;

    /// Returns the answer to a question, or nothing if there will be none.
    fn ask(&mut self, question: &Question) -> Option<String>;

    /// Returns whether the answer is yes, which Enter means as well.
    fn agrees(&mut self, question: &str) -> bool;

    /// Shows text.
    fn say(&mut self, text: &str);
}

/// Why there are no settings, or nobody has fetched them.
#[derive(Debug)]
pub enum InitError {
    /// An answer is missing or wrong. Nothing was written.
    Answer(String),
    /// Something failed; the text says what.
    Failed(String),
    /// The settings that were written are refused.
    Settings(LoadError),
}

impl fmt::Display for InitError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Answer(why) | Self::Failed(why) => formatter.write_str(why),
            Self::Settings(error) => formatter.write_str(&error.render(false)),
        }
    }
}

impl core::error::Error for InitError {}

impl From<String> for InitError {
    fn from(why: String) -> Self {
        Self::Failed(why)
    }
}

/// Returns whether `file` is what the unit of systemd runs.
fn is_usual(file: &Path) -> bool {
    file == Path::new(SETTINGS) || file == Path::new(WITNESS_SETTINGS)
}

/// Refuses to begin anew where a daemon runs with the usual settings.
///
/// # Errors
/// Says how to change its settings.
fn expect_no_daemon(file: &Path) -> Result<(), InitError> {
    let is_witness = file == Path::new(WITNESS_SETTINGS);
    let control = if is_witness { WITNESS_CONTROL } else { CONTROL };
    if !is_usual(file) || operate::status(Path::new(control)).is_err() {
        return Ok(());
    }
    Err(InitError::Failed(if is_witness {
        "a witness server runs here already: stop it first, to replace its configuration".to_owned()
    } else {
        "lifesign runs here already: `lifesign apply` changes its configuration while it runs; to \
         start over, stop it first"
            .to_owned()
    }))
}

/// Returns what `lifesign check` says about the settings that were written: its warnings, with
/// `more` before them, and its last line.
fn checked(file: &Path, is_witness: bool, more: Vec<String>) -> Result<String, InitError> {
    let shown = file.display();
    let (warnings, verdict) = if is_witness {
        let settings = WitnessSettings::load(file).map_err(InitError::Settings)?;
        (WitnessCheck::new(&settings).warnings, "the configuration is valid")
    } else {
        let settings = Config::load(file).map_err(InitError::Settings)?;
        let mut check = Check::new(&settings, expected(settings.enforcer));
        if let Some(me) = settings.node_of_host(&host_name()) {
            check = check.on_this_machine(&settings, me);
        }
        let verdict = check.verdict();
        (check.warnings, verdict)
    };
    let warnings = more.into_iter().chain(warnings);
    let warnings: String = warnings.map(|warning| format!("  warning: {warning}\n")).collect();
    Ok(format!("lifesign check {shown}\n{warnings}  {verdict}"))
}

/// How long an offer stands, unless the administrator says otherwise.
pub const OFFER_SPAN: Duration = Duration::from_millis(600_000);
