//! A command, with its user, secrets and nodes.

use serde::{Deserialize, Serialize};

/// A program that a service, a health check, an action, a hook or a client runs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Command {
    /// The program and its arguments.
    pub words: Vec<String>,
    /// As whom it runs, if not as the daemon's user.
    pub user: Option<String>,
    pub secrets: Vec<Secret>,
    /// The nodes that run it; all if there is none.
    pub nodes: Vec<String>,
}

/// A variable of a command's environment, and the file that has its value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "(String, String)", into = "(String, String)")]
pub struct Secret {
    pub name: String,
    pub path: String,
}

impl From<(String, String)> for Secret {
    fn from((name, path): (String, String)) -> Self {
        Self { name, path }
    }
}

impl From<Secret> for (String, String) {
    fn from(Secret { name, path }: Secret) -> Self {
        (name, path)
    }
}

impl Command {
    pub fn new(words: impl IntoIterator<Item = impl Into<String>>) -> Self {
        Self { words: words.into_iter().map(Into::into).collect(), ..Self::default() }
    }

    /// Returns its program: all of it that may be shown.
    pub fn program(&self) -> &str {
        // A whole command line may have been written as one word.
        self.words.first().and_then(|first| first.split(' ').next()).unwrap_or_default()
    }

    pub fn runs_on(&self, node: &str) -> bool {
        self.nodes.is_empty() || self.nodes.iter().any(|own| own == node)
    }
}

/// The keys of all commands of a service.
pub(crate) const COMMAND_KEYS: [&str; 10] = [
    "start",
    "stop",
    "monitor",
    "promote",
    "demote",
    "follow",
    "score",
    "copy",
    "wait_for",
    "caught_up",
];
