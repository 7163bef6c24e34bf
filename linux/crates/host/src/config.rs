//! The settings: one file, the same on every node, checked in full before anything is touched.
//!
//! [`Config::load`] reads the file and either returns settings without a contradiction or *all*
//! the mistakes it found, each with its line, a caret and a hint. What depends on the machine
//! (adapters, keys, enforcers of the lease) is not judged here: [`key::load`] reads keys, and
//! [`Config::engine_config`] proves the inequality of [`lifesign_core::config`] for one of these.
//!
//! | file | what it is |
//! |---|---|
//! | [`model`] | the settings as data |
//! | [`fields`] | what each field means to the digest, a reload, a recording and the list of programs |
//! | [`mistake`] | mistakes, shown where they stand |
//! | `table` | a TOML table, read key by key |
//! | [`value`] | durations, percentages, addresses, names |
//! | [`profile`] | defaults for all durations |
//! | `document`, `timing` | the top level of the file, and its timing |
//! | `node`, `members` | nodes and witnesses, and how other tables name them |
//! | `quorum_disk` | a witness that is a disk |
//! | `link` | links, and below it each kind of them |
//! | `network` | networks with several adapters |
//! | `group`, `service`, `replica` | groups, their services, and those that are promoted |
//! | `hazard` | services that are not safe as they are configured |
//! | `link_local` | one link-local address on several interfaces |
//! | `mac` | the hardware addresses of groups |
//! | [`routing`] | the routes and policy rules of groups |
//! | `placement` | groups that follow others, and groups that are kept apart |
//! | `agent`, `built_in` | the agents of services, and those that are part of lifesign |
//! | `database` | built-in agents for replicated data |
//! | `reservation` | the built-in agent for a shared disk |
//! | `fence` | fence agents |
//! | `watchdog` | watchdogs |
//! | `callers` | who is informed when the server of an address changes |
//! | `notify` | who is informed of events |
//! | `client` | programs that run beside the daemon |
//! | [`health_check`] | what has to work on a server for a group |
//! | `action` | commands that run when the state of a group changes |
//! | [`webhook`], `http` | the URL of a check or a webhook, and the keys beside it |
//! | `command` | a command with its `user`, `secrets` and `nodes` |
//! | `keepalived` | the syntax of keepalived.conf |
//! | `redact` | what may be a password, and is not shown |
//! | [`change`] | what of a changed file may be in force at once |
//! | `transition` | what a server runs with while the settings of the cluster change |
//! | `programs` | what a server runs only if its own file names it |
//! | [`numbers`] | the numbers of servers, links and groups when the settings change |
//! | `digest_extension` | the witnesses and services on which the servers agree |
//! | `witness_names` | witnesses with DNS names |
//! | [`mod@line`] | the load of serial lines |
//! | [`safety`] | the inequality, the cluster's id and the digest of the settings |
//! | [`authkeys`] | Linux-HA's key file |
//! | [`key`] | the key file |
//! | [`witness`] | the file of the quorum server |

pub mod action;
mod agent;
pub mod authkeys;
mod built_in;
pub mod callers;
pub mod change;
pub mod client;
mod command;
mod created_interface;
pub(crate) mod database;
pub mod digest_extension;
pub mod document;
mod everywhere;
mod failover;
pub mod fence;
mod fenced_pair;
pub mod fields;
mod group;
pub mod hazard;
pub mod health_check;
pub mod http;
pub mod keepalived;
pub mod key;
pub mod line;
pub mod link;
mod link_local;
mod mac;
mod members;
pub mod mistake;
pub mod model;
pub mod network;
mod node;
pub mod notify;
pub mod numbers;
mod placement;
pub mod profile;
pub mod programs;
pub mod quorum_disk;
pub mod redact;
mod replica;
pub mod reservation;
pub mod routing;
pub mod safety;
#[cfg(any(test, feature = "__tests"))]
pub mod sample;
mod service;
mod table;
mod timing;
mod transition;
pub mod value;
pub mod watchdog;
pub mod webhook;
pub mod witness;
pub mod witness_names;

use core::fmt;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use lifesign_os::error_text;

use self::mistake::Mistakes;

pub use self::callers::Callers;
pub use self::client::Client;
pub use self::link::ether::EtherLinkSettings;
pub use self::link::serial::SerialLinkSettings;
pub use self::link::udp::UdpLinkSettings;
pub use self::link::{Link, LinkKind};
pub use self::model::group::Group;
pub use self::model::service::Service;
pub use self::model::{Config, Node};
pub use self::network::Network;
pub use self::notify::{EventKind, Target, Way};
pub use self::service::MOST_SERVICES;
pub use self::value::written as written_span;
pub use self::watchdog::Watchdog;

impl Config {
    /// Reads the settings in the file at `path`.
    ///
    /// # Errors
    /// Says why the file cannot be read, or every mistake in it. Nothing is touched.
    pub fn load(path: &Path) -> Result<Self, LoadError> {
        Self::load_with_source(path).map(|(settings, _)| settings)
    }

    /// Reads the settings in the file at `path` and returns them with their text.
    ///
    /// # Errors
    /// As [`load`](Self::load).
    pub fn load_with_source(path: &Path) -> Result<(Self, String), LoadError> {
        let source = read(path)?;
        match Self::parse(&path.to_string_lossy(), &source) {
            Ok(settings) => Ok((settings, source)),
            Err(mistakes) => Err(LoadError::Wrong(mistakes)),
        }
    }

    /// Reads the settings `source`, which came from `path`.
    ///
    /// # Errors
    /// Every mistake in it, in the order of their places.
    pub fn parse(path: &str, source: &str) -> Result<Self, Mistakes> {
        document::parse(path, source)
    }
}

/// Returns the name of this machine, by which it finds itself among nodes; empty if it has none.
#[must_use]
pub fn host_name() -> String {
    nix::unistd::gethostname().unwrap_or_default().to_string_lossy().into_owned()
}

/// Why a file of settings could not be loaded. Nothing was touched.
#[derive(Debug)]
#[non_exhaustive]
pub enum LoadError {
    /// The file cannot be read.
    Read {
        /// The file.
        path: PathBuf,
        /// What the system said.
        error: io::Error,
    },
    /// The file is longer than [`LONGEST_FILE`].
    TooLong {
        /// The file.
        path: PathBuf,
    },
    /// The file is not text in UTF-8.
    NotText {
        /// The file.
        path: PathBuf,
        /// The line of the first byte that is none, from 1.
        line: usize,
    },
    /// The file has mistakes.
    Wrong(Mistakes),
}

impl LoadError {
    /// Returns the error as people read it, with the colours of a terminal if `is_coloured`.
    #[must_use]
    pub fn render(&self, is_coloured: bool) -> String {
        match self {
            Self::Wrong(mistakes) => mistakes.render(is_coloured),
            Self::Read { .. } | Self::TooLong { .. } | Self::NotText { .. } => {
                format!("error: {self}")
            }
        }
    }
}

impl fmt::Display for LoadError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Read { path, error } => {
                write!(formatter, "read {}: {}", path.display(), error_text(error))
            }
            Self::TooLong { path } => {
                write!(formatter, "read {}: longer than {LONGEST_FILE} bytes", path.display())
            }
            Self::NotText { path, line } => {
                write!(formatter, "read {}: line {line} is not text in UTF-8", path.display())
            }
            Self::Wrong(mistakes) => mistakes.fmt(formatter),
        }
    }
}

impl core::error::Error for LoadError {}

/// The longest file of settings that is read, in bytes.
pub const LONGEST_FILE: u64 = 1 << 20;

/// Returns the text of the file at `path`.
fn read(path: &Path) -> Result<String, LoadError> {
    let failed = |error| LoadError::Read { path: path.to_owned(), error };
    let file = std::fs::File::open(path).map_err(failed)?;
    let mut bytes = Vec::new();
    file.take(LONGEST_FILE + 1).read_to_end(&mut bytes).map_err(failed)?;
    if bytes.len() as u64 > LONGEST_FILE {
        return Err(LoadError::TooLong { path: path.to_owned() });
    }
    String::from_utf8(bytes).map_err(|error| {
        let good = &error.as_bytes()[..error.utf8_error().valid_up_to()];
        let line = good.iter().filter(|byte| **byte == b'\n').count() + 1;
        LoadError::NotText { path: path.to_owned(), line }
    })
}

#[cfg(test)]
mod tests;
