//! Prints cargo's options for each target that has a test with a `PART` in its name, one target a
//! line. `tests/run only` calls it:
//!
//! ```text
//! cargo metadata --no-deps --format-version 1 | test-targets PART...
//! ```

#![expect(clippy::print_stdout, clippy::print_stderr, reason = "a program for the terminal")]

use std::io;
use std::path::Path;
use std::process::ExitCode;

use lifesign_test_runner::error::Error;
use lifesign_test_runner::sources::Workspace;

fn main() -> ExitCode {
    match targets(&std::env::args().skip(1).collect::<Vec<_>>()) {
        Ok(targets) => {
            targets.iter().for_each(|options| println!("{options}"));
            ExitCode::SUCCESS
        }
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::from(2)
        }
    }
}

fn targets(parts: &[String]) -> Result<Vec<String>, Error> {
    let workspace = serde_json::from_reader(io::stdin().lock()).map_err(io::Error::from);
    let workspace: Workspace = workspace.map_err(Error::at(Path::new("cargo metadata")))?;
    let targets = workspace.targets_with(parts)?;
    if targets.is_empty() { Err(Error::NoTests) } else { Ok(targets) }
}
