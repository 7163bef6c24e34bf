//! The reset lines that were seen to work from this node, on disk.
//!
//! A dongle reads back its own pin, not the server behind it: a loose or swapped cable looks like a
//! reset. So a line counts only after `lifesign dongle try-reset` has seen the server restart.
//! Earlier releases leave the file alone.

use std::path::{Path, PathBuf};

use lifesign_core::node::NodeSet;
use lifesign_os::persist::persist;

use super::tokens::{StateError, checked, read};
use crate::config::Config;

const HEAD: &str = "lifesign tested reset lines, version 1\n";
const ADVICE: &str = "remove it, and test the reset lines again";

/// Where one node keeps the names of the servers whose reset lines work.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TestedLines {
    path: PathBuf,
}

impl TestedLines {
    /// Returns the file of the node `name` in the directory `state`.
    #[must_use]
    pub fn new(state: &Path, name: &str) -> Self {
        Self { path: state.join(format!("{name}.lines")) }
    }

    /// Returns the servers whose lines were seen to work.
    ///
    /// # Errors
    /// The file cannot be read, or is damaged.
    pub fn load(&self, settings: &Config) -> Result<NodeSet, StateError> {
        Ok(self.names()?.iter().filter_map(|name| settings.node(name)).collect())
    }

    /// Notes whether the line of `server` works.
    ///
    /// # Errors
    /// The file cannot be read or written, or is damaged.
    pub fn set(&self, server: &str, works: bool) -> Result<(), String> {
        let mut names = self.names().map_err(|error| error.to_string())?;
        names.retain(|name| name != server);
        if works {
            names.push(server.to_owned());
        }
        persist(&self.path, contents(&names).as_bytes())
    }

    /// Returns the file's path and contents for "the lines of `servers` work, and no others".
    #[must_use]
    pub fn file(&self, servers: &[String]) -> (String, Vec<u8>) {
        (self.path.to_string_lossy().into_owned(), contents(servers).into_bytes())
    }

    /// Returns the path of the file.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    pub fn names(&self) -> Result<Vec<String>, StateError> {
        let Some(text) = read(&self.path)? else { return Ok(Vec::new()) };
        let servers = text.lines().filter_map(|line| line.strip_prefix("tested "));
        let names: Vec<String> = servers.map(str::to_owned).collect();
        let is_whole = contents(&names) == text;
        let damaged = StateError::Damaged { path: self.path.clone(), advice: ADVICE };
        is_whole.then_some(names).ok_or(damaged)
    }
}

fn contents(names: &[String]) -> String {
    let lines: String = names.iter().map(|name| format!("tested {name}\n")).collect();
    checked(&format!("{HEAD}{lines}"))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use lifesign_test_runner::files::Folder;

    use super::*;
    use crate::config::sample::example;

    #[test]
    fn lines_are_remembered_by_the_names_of_their_servers() {
        let (folder, settings) = (Folder::new("tested-lines"), example());
        let lines = TestedLines::new(&folder.path, "alpha");
        let beta = NodeSet::EMPTY.with(settings.node("beta").unwrap());
        assert_eq!(lines.load(&settings).unwrap(), NodeSet::EMPTY);
        for name in ["beta", "gone", "beta"] {
            lines.set(name, true).unwrap();
            assert_eq!(lines.load(&settings).unwrap(), beta, "what is not configured is no server");
        }
        let whole = fs::read(lines.path()).unwrap();
        for at in 0..whole.len() {
            let mut damaged = whole.clone();
            damaged[at] ^= 1;
            fs::write(lines.path(), &damaged).unwrap();
            assert!(lines.load(&settings).is_err(), "byte {at}");
        }
        fs::write(lines.path(), whole).unwrap();
        lines.set("beta", false).unwrap();
        assert_eq!(lines.load(&settings).unwrap(), NodeSet::EMPTY);
    }
}
