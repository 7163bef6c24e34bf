//! What a daemon is started with, and why it may refuse that.

use std::path::PathBuf;
use std::{fmt, io};

use lifesign_core::node::NodeId;
use lifesign_host::config::mistake::Mistakes;
use lifesign_host::config::{Config, LoadError, host_name};
use lifesign_os::error_text;
use nix::errno::Errno;
use serde::{Deserialize, Serialize};

/// What the command line says to a daemon.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Options {
    /// The file of settings, or where `text` comes from.
    pub file: PathBuf,
    /// The settings themselves, if they are not what stands in the file.
    pub text: Option<String>,
    /// Which node this is; by default the one with this machine's host name.
    pub node: Option<String>,
    /// In place of the settings' directory for what must outlive the daemon.
    pub state_dir: Option<PathBuf>,
    /// In place of the settings' control socket.
    pub control: Option<PathBuf>,
    /// In place of the settings' bound of what is recorded.
    pub record: Option<u64>,
}

/// Why a daemon does not start. Nothing was touched.
#[derive(Debug)]
pub enum StartError {
    /// The settings are wrong or cannot be read.
    Settings(LoadError),
    /// Anything else, in one line: what is wrong, where, and what to do.
    Refused(String),
}

impl fmt::Display for StartError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Settings(error) => error.fmt(formatter),
            Self::Refused(text) => formatter.write_str(text),
        }
    }
}

impl std::error::Error for StartError {}

pub(super) fn wrong(mistakes: Mistakes) -> StartError {
    StartError::Settings(LoadError::Wrong(mistakes))
}

pub(super) fn refused(what: impl fmt::Display) -> StartError {
    StartError::Refused(what.to_string())
}

/// Returns how an operation has failed, in one line.
pub(super) fn failed(what: &'static str) -> impl FnOnce(io::Error) -> StartError {
    move |error| refused(format!("{what}: {}", error_text(&error)))
}

/// Returns how a system call has failed, in one line.
pub(super) fn failed_call(what: &'static str) -> impl FnOnce(Errno) -> StartError {
    move |error| refused(format!("{what}: {}", error.desc().to_lowercase()))
}

/// Reads the settings, above which the command line stands, and their text.
pub(super) fn load(options: &Options) -> Result<(Config, String), StartError> {
    let loaded = match &options.text {
        Some(text) => Config::parse(&options.file.to_string_lossy(), text)
            .map(|settings| (settings, text.clone()))
            .map_err(LoadError::Wrong),
        None => Config::load_with_source(&options.file),
    };
    let (mut settings, source) = loaded.map_err(StartError::Settings)?;
    if let Some(state_dir) = &options.state_dir {
        settings.state_dir.clone_from(state_dir);
    }
    if let Some(control) = &options.control {
        settings.control.clone_from(control);
    }
    settings.record = options.record.or(settings.record);
    Ok((settings, source))
}

/// Returns what is wrong in one line.
pub(super) fn line(error: &StartError) -> String {
    match error {
        StartError::Settings(LoadError::Wrong(mistakes)) => mistakes.summary(),
        error => error.to_string(),
    }
}

/// Returns which node this machine is.
pub(super) fn choose_node(settings: &Config, named: Option<&str>) -> Result<NodeId, StartError> {
    if let Some(name) = named {
        return settings.known_node(name).map_err(refused);
    }
    let name = host_name();
    settings.node_of_host(&name).ok_or_else(|| {
        let names: Vec<&str> = settings.nodes.iter().map(|node| node.name.as_str()).collect();
        refused(format!(
            "no node has this host's name \"{name}\"; use --node with one of {}",
            names.join(", ")
        ))
    })
}
