//! Converts the configuration of keepalived to settings.
//!
//! Each node has a file of its own. One is enough, and every further one says more: who comes
//! first, which addresses the nodes have, and what differs between them. What no file says is
//! marked in the result.
//!
//! No word is lost in silence: whatever converts a word takes it from its statement, and `unread`
//! reports every word that is left.
//!
//! | file | what it is |
//! |---|---|
//! | `node`, `instance` | what a file says to one node |
//! | `address`, `route` | virtual IPs; routes and policy rules |
//! | `command`, `script` | a script's words and user; what it does to keepalived |
//! | `balancer` | `virtual_server` |
//! | `check`, `notify` | what is tracked, as health checks; notify scripts, as actions |
//! | `servers`, `groups` | the nodes of all files as one cluster, and their instances as groups |
//! | `election` | priorities and preemption as `prefer` and `failback` |
//! | `write`, `write_group` | the text of the settings |
//! | `unread`, `keywords` | the words that nothing has taken, and what is said of each keyword |

mod address;
mod balancer;
mod check;
mod command;
mod election;
mod groups;
mod instance;
mod keywords;
mod node;
mod notify;
mod route;
mod script;
mod servers;
mod unread;
mod write;
mod write_group;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

pub use crate::import::account::ImportError;
pub use lifesign_host::config::keepalived::Fault;

use lifesign_host::config::keepalived::{FaultExt, Place, Reading};

use self::node::Node;
use self::write::Cluster;
use crate::import::account::{Account, open};
use crate::import::output::Output;
use crate::linux_ha::Choices;
use crate::linux_ha::surroundings::Surroundings;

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
    note_shared_includes(&files, &mut account);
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
    output.finish()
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

/// Remarks on a file of this host that was read for several nodes, which have files of their own.
fn note_shared_includes(files: &[File], account: &mut Account) {
    let remark = "This `include` has read the same file as for an earlier node. If this node's \
                  copy differs, put its files into a folder of their own, and import again.";
    for (at, file) in files.iter().enumerate() {
        let earlier = files[..at].iter().filter(|it| it.place != file.place);
        let read: BTreeSet<_> =
            earlier.flat_map(|it| &it.reading.included).map(|it| &it.1).collect();
        for (place, path) in file.reading.included.iter().filter(|it| read.contains(&it.1)) {
            account.note(place, &path.to_string_lossy(), open(remark));
        }
    }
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
