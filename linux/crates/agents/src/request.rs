//! What the daemon has told an agent, as the agent reads it.

use core::fmt;
use core::net::IpAddr;
use std::env;
use std::fs::File;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use lifesign_core::group::Token;
use lifesign_host::config::key::{KeyError, KeyFile, KeyFileExt};
use lifesign_host::config::model::agent::Parameter;
use lifesign_host::config::model::built_in::{parameter, parameter_of};
use lifesign_host::config::model::service::floor_name;
use lifesign_host::process::agent::database_protocol::{
    ADDRESSES, DISABLED, HOLDER, KEY_FILE, PROGRESS, SERVERS, STATE_DIR, WANTS_TIMELINE,
};
use lifesign_host::state::floors::FloorFiles;
use lifesign_node::stamp::Stamp;

/// The circumstances of one command.
#[derive(Debug)]
pub struct Request {
    pub(crate) parameters: Vec<Parameter>,
    /// The name of this server.
    pub(crate) node: String,
    began: Instant,
    /// Opened before an agent gives up root.
    progress: Option<File>,
}

impl Request {
    pub fn new(words: &[String]) -> Result<Self, RequestError> {
        let read = |word: &String| {
            parameter_of(word).ok_or_else(|| RequestError::NoParameter(word.clone()))
        };
        let parameters = words.iter().map(read).collect::<Result<_, _>>()?;
        const NODE: &str = "LIFESIGN_NODE";
        let node =
            variable(NODE).ok().filter(|it| !it.is_empty()).ok_or(RequestError::Unset(NODE))?;
        let mut options = File::options();
        options.write(true).create(true).truncate(true).custom_flags(libc::O_NOFOLLOW);
        let progress = env::var_os(PROGRESS).and_then(|path| options.open(path).ok());
        Ok(Self { parameters, node, began: Instant::now(), progress })
    }

    /// Returns one with these parameters, whatever the environment says.
    #[cfg(test)]
    pub(crate) fn of(words: &[String]) -> Self {
        let parameters = words.iter().filter_map(|word| parameter_of(word)).collect();
        Self { parameters, node: "alpha".to_owned(), began: Instant::now(), progress: None }
    }

    /// Returns the value of a parameter on this server.
    pub(crate) fn parameter(&self, name: &str) -> Option<&str> {
        parameter(&self.parameters, name, &self.node)
    }

    /// Returns the token under which the group is held.
    pub(crate) fn token(&self) -> Result<Token, RequestError> {
        const NAME: &str = "LIFESIGN_TOKEN";
        variable(NAME)?.parse().map(Token).map_err(|_| RequestError::Unset(NAME))
    }

    pub(crate) fn group(&self) -> Result<String, RequestError> {
        variable("LIFESIGN_GROUP")
    }

    /// Returns when `percent` of the command's limit have passed. Not for `follow`.
    pub(crate) fn deadline(&self, percent: u32) -> Instant {
        let limit = env::var("OCF_RESKEY_CRM_meta_timeout").ok().and_then(|it| it.parse().ok());
        self.began + Duration::from_millis(limit.unwrap_or(10_000)) * percent / 100
    }

    /// Returns whether the daemon says that the group is disabled.
    pub(crate) fn is_disabled(&self) -> bool {
        variable(DISABLED).is_ok()
    }

    pub(crate) fn wants_timeline(&self) -> bool {
        variable(WANTS_TIMELINE).is_ok()
    }

    /// Returns whether it knows of a living holder.
    pub(crate) fn is_held(&self) -> bool {
        variable(HOLDER).is_ok()
    }

    /// Returns whether that is this node.
    pub(crate) fn is_holder(&self) -> bool {
        variable(HOLDER).is_ok_and(|holder| holder == self.node)
    }

    /// Returns the address of the holder, if that is another node.
    pub(crate) fn holder_address(&self) -> Option<IpAddr> {
        self.address_of(&variable(HOLDER).ok().filter(|holder| *holder != self.node)?).ok()
    }

    /// Returns the server to `follow`.
    pub(crate) fn promoted(&self) -> Result<String, RequestError> {
        variable("LIFESIGN_PROMOTED")
    }

    /// Returns the servers that `wait_for` or `caught_up` is about.
    pub(crate) fn replicas(&self) -> Result<Vec<String>, RequestError> {
        Ok(variable("LIFESIGN_REPLICAS")?.split_whitespace().map(str::to_owned).collect())
    }

    /// Returns the servers of the group that have an address, this one included.
    pub(crate) fn servers(&self) -> Result<Vec<(String, IpAddr)>, RequestError> {
        let read = |word: &str| {
            let (name, address) = word.split_once('=')?;
            Some((name.to_owned(), address.parse().ok()?))
        };
        Ok(variable(SERVERS)?.split_whitespace().filter_map(read).collect())
    }

    pub(crate) fn address_of(&self, node: &str) -> Result<IpAddr, RequestError> {
        let found = self.servers()?.into_iter().find(|(name, _)| name == node);
        found.map(|(_, address)| address).ok_or_else(|| RequestError::NoAddress(node.to_owned()))
    }

    /// Returns the service addresses of the group.
    pub(crate) fn service_addresses(&self) -> Result<Vec<IpAddr>, RequestError> {
        Ok(variable(ADDRESSES)?.split_whitespace().filter_map(|it| it.parse().ok()).collect())
    }

    /// Returns a password for each key of the cluster, first that of the key in use. During a
    /// rotation, another server's first one may be any of them.
    pub(crate) fn passwords(&self, purpose: &str) -> Result<Vec<String>, RequestError> {
        let file = KeyFile::load(Path::new(&variable(KEY_FILE)?)).map_err(RequestError::Key)?;
        Ok(file.passwords(purpose))
    }

    /// Returns the path of a file for this replica in the daemon's state directory.
    pub(crate) fn state_file(&self, ending: &str) -> Option<PathBuf> {
        let (state_dir, group) = (env::var_os(STATE_DIR)?, self.group().ok()?);
        Some(Path::new(&state_dir).join(format!("{}.{group}.{ending}", self.node)))
    }

    /// Returns false only if the daemon is known to have no stamp for this replica.
    pub(crate) fn may_be_stamped(&self) -> bool {
        let is_stamped = || {
            let files = FloorFiles::new(Path::new(&env::var_os(STATE_DIR)?), &self.node);
            let [group, service] = ["LIFESIGN_GROUP", "LIFESIGN_SERVICE"].map(variable);
            let name = floor_name(&group.ok()?, &service.ok()?);
            Some(files.load::<Stamp>().ok()?.iter().any(|(other, _)| *other == name))
        };
        is_stamped().unwrap_or(true)
    }

    /// Shows in `lifesign status` how far `follow` has come.
    pub(crate) fn progress(&self, line: &str) {
        if let Some(file) = &self.progress {
            let _only_for_people = file.write_all_at(format!("{line}\n").as_bytes(), 0);
        }
    }
}

fn variable(name: &'static str) -> Result<String, RequestError> {
    env::var(name).map_err(|_| RequestError::Unset(name))
}

/// What an agent has not been told.
#[derive(Debug)]
pub enum RequestError {
    Unset(&'static str),
    NoParameter(String),
    NoAddress(String),
    Key(KeyError),
}

impl fmt::Display for RequestError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unset(name) => write!(formatter, "the environment variable {name} is not set"),
            Self::NoParameter(word) => write!(formatter, "{word:?}: write NAME=VALUE"),
            Self::NoAddress(node) => write!(formatter, "{node} has no `address` in `parameters`"),
            Self::Key(error) => error.fmt(formatter),
        }
    }
}

impl core::error::Error for RequestError {}
