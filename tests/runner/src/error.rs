//! Why the tests could not be run.

use std::path::{Path, PathBuf};
use std::{fmt, io};

/// An error of the machine or of the suite, as opposed to a test that fails.
#[derive(Debug)]
pub enum Error {
    /// Wrong arguments.
    Usage,
    /// A file or a program that cannot be used.
    Io(PathBuf, io::Error),
    /// A mistake in the file of the suite.
    Suite(PathBuf, toml::de::Error),
    /// A test program that does not list its tests.
    Listing(PathBuf),
    /// A prefix in the suite that no test has.
    Unmatched(String),
    /// A test that is not found in the sources.
    Unfound(String),
    /// Filters that no test matches.
    NoTests,
}

impl Error {
    /// Returns a function that adds `path` to an error.
    pub fn at(path: &Path) -> impl FnOnce(io::Error) -> Self {
        move |error| Self::Io(path.to_owned(), error)
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Usage => {
                f.write_str("usage: run-tests SUITE FOLDER quick|default|full|soak [PART]...")
            }
            Self::Io(path, error) => write!(f, "{}: {error}", path.display()),
            Self::Suite(path, error) => write!(f, "{}: {}", path.display(), error.message()),
            Self::Listing(path) => write!(f, "{} does not answer --list", path.display()),
            Self::Unmatched(prefix) => {
                write!(f, "no test begins with '{prefix}'; correct it in tests/suite.toml")
            }
            Self::Unfound(test) => {
                write!(
                    f,
                    "`tests/run only` would not find {test}; write it as a plain `#[test] fn`"
                )
            }
            Self::NoTests => f.write_str("no test is selected"),
        }
    }
}
