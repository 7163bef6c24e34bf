//! Which tests run at which level, and with which enforcers. `tests/suite.toml` explains the lists.

use std::fs;
use std::path::Path;
use std::time::Duration;

use serde::Deserialize;

use crate::error::Error;
use crate::job::{Enforcer, Job};
use crate::listing::Test;

/// How much is tested. Each level includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// Only some packages are built.
    Quick,
    /// That of a plain `tests/run`.
    Default,
    /// From here on a skip is a failure.
    Full,
    /// Every test.
    Soak,
}

/// The content of `tests/suite.toml`.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Suite {
    full_only: Selection,
    soak_only: Selection,
    bpf: Selection,
    bpf_only: Selection,
    one_enforcer: Selection,
    busy: Selection,
}

/// Tests by the prefixes of their paths.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Selection {
    tests: Vec<String>,
    except: Vec<String>,
}

impl Selection {
    fn has(&self, test: &Test) -> bool {
        let matches = |prefix: &String| test.path.starts_with(prefix);
        self.tests.iter().any(matches) && !self.except.iter().any(matches)
    }
}

impl Suite {
    /// Reads the file.
    ///
    /// # Errors
    /// It cannot be read, or has a mistake.
    pub fn load(path: &Path) -> Result<Self, Error> {
        let text = fs::read_to_string(path).map_err(Error::at(path))?;
        toml::from_str(&text).map_err(|error| Error::Suite(path.to_owned(), error))
    }

    /// Refuses a prefix that no test has: a renamed test must not change its level unnoticed.
    ///
    /// # Errors
    /// Names the first such prefix.
    pub fn check(&self, tests: &[Test]) -> Result<(), Error> {
        let Self { full_only, soak_only, bpf, bpf_only, one_enforcer, busy } = self;
        [full_only, soak_only, bpf, bpf_only, one_enforcer, busy]
            .into_iter()
            .flat_map(|selection| selection.tests.iter().chain(&selection.except))
            .find(|prefix| !tests.iter().any(|test| test.path.starts_with(*prefix)))
            .map_or(Ok(()), |prefix| Err(Error::Unmatched(prefix.clone())))
    }

    /// Returns the runs of a test at a level.
    #[must_use]
    pub fn jobs<'t>(&self, test: &'t Test, level: Level) -> Vec<Job<'t>> {
        let is_left_out = (level < Level::Full && self.full_only.has(test))
            || (level < Level::Soak && self.soak_only.has(test));
        let enforcers: &[_] = if is_left_out {
            &[]
        } else if self.bpf_only.has(test) {
            &[Some(Enforcer::Bpf)]
        } else if self.bpf.has(test) {
            match (self.one_enforcer.has(test), level) {
                (true, Level::Quick | Level::Default) => &[Some(Enforcer::Nftables)],
                (true, Level::Full) => &[Some(Enforcer::Bpf)],
                _ => &[Some(Enforcer::Nftables), Some(Enforcer::Bpf)],
            }
        } else {
            &[None]
        };
        let is_busy = self.busy.has(test);
        // In soak, simulations play many times as many seeds.
        let timeout = Duration::from_secs(if level == Level::Soak && is_busy { 3600 } else { 600 });
        enforcers.iter().map(|&enforcer| Job { test, enforcer, is_busy, timeout }).collect()
    }
}
