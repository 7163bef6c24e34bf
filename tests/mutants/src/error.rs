//! Why a mutant could not be judged.

use std::path::Path;
use std::{fmt, io};

use lifesign_test_runner::error::Error as RunnerError;
use lifesign_test_runner::job::Verdict;

use crate::mutant::Change;
use crate::seeds::Failure;

#[derive(Debug)]
pub(crate) enum Error {
    Runner(RunnerError),
    /// The text to change stands this often in the file, and not once.
    Text(&'static Change, usize),
    /// The compiler's errors.
    Build(String),
    /// This mutant needs a build of its own, which would be too slow for seeds.
    NoSwitch(&'static str),
    /// The test of the seeds does not exist, or has ended in this way without naming one.
    NoSeed(Option<Verdict>),
    /// It fails without any mutant.
    Seed(Failure),
}

impl Error {
    pub(crate) fn at(path: &Path) -> impl FnOnce(io::Error) -> Self {
        move |error| RunnerError::at(path)(error).into()
    }
}

impl From<RunnerError> for Error {
    fn from(error: RunnerError) -> Self {
        Self::Runner(error)
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Runner(error) => error.fmt(f),
            Self::Text(change, count) => {
                write!(f, "{}: found {count} times: {}", change.file, change.find)
            }
            Self::Build(errors) => write!(f, "does not build:\n{errors}"),
            Self::NoSwitch(name) => write!(f, "{name} has no switch, so seeds cannot play it"),
            Self::NoSeed(None) => f.write_str("the test of the seeds does not exist"),
            Self::NoSeed(Some(verdict)) => write!(f, "the seeds prove nothing: {verdict:?}"),
            Self::Seed(Failure { seed, verdict }) => {
                write!(f, "seed {seed} fails without a mutant: {verdict}")
            }
        }
    }
}
