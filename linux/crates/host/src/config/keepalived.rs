//! keepalived.conf, read by the rules of keepalived 2.2.7 (`lib/parser.c`).
//!
//! | file | what it is |
//! |---|---|
//! | `source` | the lines of a file for one node, with what it includes |
//! | `include` | the files that a pattern matches |
//! | `definitions` | `$NAME=value`, `~SEQ` and `~LST` |
//! | [`words`] | comments, braces and quotes |
//! | `block` | the statements and blocks that the lines make |

mod block;
mod definitions;
mod include;
mod source;
pub mod words;

use core::fmt;
use std::path::{Path, PathBuf};
use std::rc::Rc;

pub use self::block::Statement;
use self::source::Reader;

/// A line of a file.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    pub file: Rc<str>,
    pub line: usize,
}

impl fmt::Display for Place {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}:{}", self.file, self.line)
    }
}

/// What cannot be converted, and what to do about it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Fault(String);

/// What [`Fault`] offers to the inner crates alone.
pub trait FaultExt {
    fn new(place: &Place, what: impl fmt::Display, remedy: impl fmt::Display) -> Self;
}

impl FaultExt for Fault {
    fn new(place: &Place, what: impl fmt::Display, remedy: impl fmt::Display) -> Self {
        let line = format!("{place}: {what}; {remedy}");
        Self(line.replace(lifesign_os::text::is_steering, "\u{fffd}"))
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

/// A file as keepalived reads it on one node.
#[derive(Debug)]
pub struct Reading {
    pub statements: Vec<Statement>,
    /// The nodes that lines with `@NAME` name, each with its first line.
    pub named: Vec<(Place, String)>,
    /// The `include` lines that match no file, with their patterns.
    pub unmatched: Vec<(Place, String)>,
    /// The files that were included, with the line that does so.
    pub included: Vec<(Place, PathBuf)>,
}

impl Reading {
    /// Reads `path` for the node `id`. An absolute `include` is looked for below `root`.
    pub fn of(path: &Path, id: Option<&str>, root: &Path) -> Result<Self, Fault> {
        let mut reader = Reader::new(id, root, path.parent().unwrap_or(path));
        reader.read(path, None, 0)?;
        let statements = block::read(&reader.lines)?;
        Ok(Self {
            statements,
            named: reader.named,
            unmatched: reader.unmatched,
            included: reader.included,
        })
    }
}

#[cfg(test)]
mod tests;
