//! Converts the configuration of keepalived to settings.
//!
//! Each node has a file of its own. One is enough, and every further one says more: who comes
//! first, and which addresses the nodes have. What no file says is marked in the result.
//!
//! | file | what it is |
//! |---|---|
//! | `source` | the lines of a file, with what it includes and defines |
//! | `block` | the blocks that they make |
//! | `node` | what they say to one node |
//! | `plan` | what several nodes say, as one cluster |
//! | `check`, `notify` | scripts as checks, and as hooks |
//! | `services` | what moves besides addresses, as services |
//! | `write` | the text of the settings, with remarks |

mod block;
mod check;
mod node;
mod notify;
mod plan;
mod services;
mod source;
mod write;

use core::fmt;
use std::path::PathBuf;

pub use self::source::Fault;

use self::node::Configuration;
use self::plan::GroupPlan;
use self::source::Reader;
use self::write::Cluster;
use crate::commands::linux_ha::Choices;
use crate::commands::linux_ha::surroundings::{Network, Surroundings};
use crate::settings::Settings;
use crate::settings::mistake::Mistakes;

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
                write!(formatter, "{mistakes}\n\nthese settings were converted from keepalived's")
            }
        }
    }
}

impl std::error::Error for ImportError {}

/// The most faults that are told.
const MOST_FAULTS: usize = 50;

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
    let (mut files, mut faults) = (Vec::new(), Vec::new());
    for path in paths {
        let mut reader = Reader::new(None);
        reader.read(path, None, 0);
        let named = std::mem::take(&mut reader.named);
        if named.is_empty() {
            files.push((None, configuration(reader, &mut faults)));
        }
        // One file may be that of several nodes.
        for name in named.into_iter().take(16) {
            let mut reader = Reader::new(Some(&name));
            reader.read(path, None, 0);
            let configuration = configuration(reader, &mut faults);
            files.push((Some(name), configuration));
        }
    }
    for (_, file) in &files {
        look_for_gaps(file, &mut faults);
    }
    if faults.is_empty() && files.iter().any(|(_, file)| file.instances.is_empty()) {
        let place = source::Place { file: paths[0].display().to_string(), line: 1 };
        let remedy = "give the file that has one";
        faults.push(Fault::new(&place, "a file has no vrrp_instance", remedy));
    }
    if !faults.is_empty() {
        let mut told: Vec<Fault> = Vec::new();
        for fault in faults {
            if told.len() < MOST_FAULTS && !told.contains(&fault) {
                told.push(fault);
            }
        }
        return Err(ImportError::Faults(told));
    }
    let cluster = Cluster {
        names: paths.iter().map(|path| path.display().to_string()).collect(),
        servers: plan::servers(&files, choices, surroundings),
        networks: networks(&files, surroundings),
        files: &files,
        choices,
    };
    let text = cluster.text();
    Settings::parse("settings.toml", &text).map_err(ImportError::Settings)?;
    Ok(text)
}

/// Notes which instances say too little.
fn look_for_gaps(file: &Configuration, faults: &mut Vec<Fault>) {
    let is_empty = |group: &GroupPlan<'_>| !(group.has_addresses() || services::has_scripts(group));
    for group in plan::groups(file).into_iter().filter(is_empty) {
        let Some(instance) = group.instances.first() else { continue };
        faults.push(Fault::new(
            &instance.place,
            format!("{} has neither an address nor a notify_master", instance.name),
            "add what is to move, or take this block out of a copy of the file",
        ));
    }
    for instance in file.instances.iter().filter(|instance| instance.adapter.is_empty()) {
        let what = format!("{} has no `interface`", instance.name);
        faults.push(Fault::new(&instance.place, what, "add it"));
    }
}

fn configuration(reader: Reader<'_>, faults: &mut Vec<Fault>) -> Configuration {
    faults.extend(reader.faults);
    let statements = block::read(&reader.lines, faults);
    Configuration::read(&statements, faults)
}

/// Returns the networks that the files name by an address with its prefix, then those of this
/// machine.
fn networks(
    files: &[(Option<String>, Configuration)],
    surroundings: &dyn Surroundings,
) -> Vec<Network> {
    let instances = files.iter().flat_map(|(_, file)| &file.instances);
    let named = instances.flat_map(|instance| &instance.addresses).filter_map(|address| {
        let prefix = address.prefix.filter(|prefix| (8..31).contains(prefix))?;
        Some(Network { adapter: String::new(), ip: address.ip, prefix })
    });
    named.chain(surroundings.networks().into_iter().filter(|it| !it.ip.is_loopback())).collect()
}

#[cfg(test)]
mod tests;
