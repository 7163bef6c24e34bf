//! Converts the configuration of keepalived to settings.
//!
//! Each node has a file of its own. One is enough, and every further one says more: who comes
//! first, which addresses the nodes have, and what differs between them. What no file says is
//! marked in the result.
//!
//! No word is lost in silence: whatever converts a word takes it from its statement, and `account`
//! reports every word that is left.
//!
//! | file | what it is |
//! |---|---|
//! | `node`, `instance` | what a file says to one node |
//! | `address`, `route` | virtual IPs; routes and policy rules |
//! | `command` | a script's words and user |
//! | `check`, `notify` | what is tracked, as health checks; notify scripts, as actions |
//! | `servers`, `groups` | the nodes of all files as one cluster, and their instances as groups |
//! | `election` | priorities and preemption as `prefer` and `failback` |
//! | `write`, `write_group` | the text of the settings |
//! | `account`, `keywords` | remarks and errors by file and line, and what is said of each keyword |

mod account;
mod address;
mod check;
mod command;
mod election;
mod groups;
mod instance;
mod keywords;
mod node;
mod notify;
mod route;
mod servers;
mod write;
mod write_group;

use core::fmt;
use std::path::{Path, PathBuf};

pub(crate) use self::servers::is_stand_in;
pub use lifesign_host::config::keepalived::Fault;

use lifesign_host::config::Config;
use lifesign_host::config::keepalived::{FaultExt, Place, Reading};
use lifesign_host::config::mistake::Mistakes;

use self::account::Account;
use self::node::Node;
use self::write::{Cluster, Output};
use crate::linux_ha::Choices;
use crate::linux_ha::surroundings::Surroundings;

/// Why files cannot be converted. Nothing was changed.
#[derive(Debug)]
pub enum ImportError {
    /// The lines that cannot be, in order.
    Faults(Vec<Fault>),
    /// The settings that were made from the files are wrong.
    Settings(Mistakes),
}

impl fmt::Display for ImportError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Faults(faults) => {
                let lines: Vec<String> = faults.iter().map(|it| format!("error: {it}")).collect();
                formatter.write_str(&lines.join("\n"))
            }
            Self::Settings(mistakes) => {
                write!(
                    formatter,
                    "{mistakes}\n\nthis configuration was converted from keepalived's"
                )
            }
        }
    }
}

impl std::error::Error for ImportError {}

/// Converts the files of one or several nodes, and returns the text of settings which lifesign
/// accepts.
///
/// # Errors
/// Every line that cannot be converted.
pub fn import(
    paths: &[PathBuf],
    choices: &Choices,
    surroundings: &dyn Surroundings,
) -> Result<String, ImportError> {
    let files = read(paths).map_err(|fault| ImportError::Faults(vec![fault]))?;
    let mut account = Account::default();
    let nodes: Vec<Node<'_>> =
        files.iter().map(|file| Node::read(file, surroundings, &mut account)).collect();
    account.check()?;
    let servers = servers::of(&nodes, choices, surroundings, &mut account);
    let groups = groups::of(&nodes, &mut account);
    account.check()?;
    let cluster = Cluster { paths, nodes: &nodes, servers, groups, choices, surroundings };
    let mut output = Output::default();
    cluster.write(&mut output, &mut account);
    files.iter().for_each(|file| account.add_rest(&file.reading));
    account.check()?;
    account.write(&mut output.text);
    output.finish(|text| Config::parse("settings.toml", text).err())
}

/// A file, as one node reads it.
#[derive(Debug)]
struct File {
    /// Its first line.
    place: Place,
    /// The name by which its lines with `@NAME` mean this node.
    id: Option<String>,
    reading: Reading,
}

/// Reads each file for each node that it is meant for.
fn read(paths: &[PathBuf]) -> Result<Vec<File>, Fault> {
    let mut files: Vec<File> = Vec::new();
    for path in paths {
        let place = Place { file: path.display().to_string().into(), line: 1 };
        let of = |id: Option<&str>| {
            let reading = Reading::of(path, id, Path::new("/"))?;
            Ok::<_, Fault>(File { place: place.clone(), id: id.map(str::to_owned), reading })
        };
        let plain = of(None)?;
        let (mut named, mut at) = (plain.reading.named.clone(), 0);
        while let Some((line, name)) = named.get(at).cloned() {
            if files.iter().any(|file| file.id.as_ref() == Some(&name)) {
                let what = format!("an earlier file is that of {name} already");
                return Err(Fault::new(&line, what, "give a file with `@` lines only once"));
            }
            servers::admit(files.len(), &line)?;
            let file = of(Some(&name))?;
            // What only this node includes may name further ones.
            let is_new = |it: &&(Place, String)| named.iter().all(|known| known.1 != it.1);
            let further: Vec<_> = file.reading.named.iter().filter(is_new).cloned().collect();
            named.extend(further);
            files.push(file);
            at += 1;
        }
        // With a single name, the lines that it does not select are those of the other node.
        if named.len() < 2 {
            servers::admit(files.len(), &place)?;
            files.push(plain);
        }
    }
    Ok(files)
}

#[cfg(test)]
mod tests;
