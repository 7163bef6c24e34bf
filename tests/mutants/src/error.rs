//! Why a mutant could not be judged.

use std::path::Path;
use std::{fmt, io};

use lifesign_test_runner::error::Error as RunnerError;

use crate::mutant::Change;

#[derive(Debug)]
pub(crate) enum Error {
    Runner(RunnerError),
    /// The text to change stands this often in the file, and not once.
    Text(&'static Change, usize),
    /// The compiler's errors.
    Build(String),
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
        }
    }
}
