//! The names of routing tables, from the files in which `ip` looks for them.

use std::fs;
use std::path::{Path, PathBuf};

use super::syntax::number;
use crate::config::table::{Misfit, printable};

/// Where iproute2 has its files, the administrator's first.
const FOLDERS: [&str; 3] = ["/etc/iproute2", "/usr/share/iproute2", "/usr/lib/iproute2"];

/// The folders with the names.
#[derive(Debug)]
pub(super) struct TableNames(pub(super) Vec<PathBuf>);

impl TableNames {
    /// Returns those of this machine.
    pub(super) fn here() -> Self {
        Self(FOLDERS.map(PathBuf::from).into())
    }

    /// Returns the number of the table called `name`.
    pub(super) fn number(&self, name: &str) -> Result<u32, Misfit> {
        let mut files = self.0.iter().flat_map(|folder| files(folder));
        files.find_map(|file| find(&fs::read_to_string(file).ok()?, name)).ok_or_else(|| {
            let why = format!("this host has no table {}", printable(name));
            Misfit::new(why, "add it to /etc/iproute2/rt_tables, or write its number")
        })
    }
}

fn files(folder: &Path) -> Vec<PathBuf> {
    let more = fs::read_dir(folder.join("rt_tables.d")).into_iter().flatten().flatten();
    let mut files: Vec<PathBuf> = more.map(|entry| entry.path()).collect();
    files.retain(|file| file.extension().is_some_and(|extension| extension == "conf"));
    files.sort();
    files.insert(0, folder.join("rt_tables"));
    files
}

/// Returns the number of `name` in lines of a number and a name.
fn find(text: &str, name: &str) -> Option<u32> {
    text.lines().find_map(|line| {
        let mut words = line.split_whitespace();
        let number = number(words.next()?).ok().filter(|number| *number != 0)?;
        (words.next()? == name).then_some(number)
    })
}
