//! The released names below `lifesign::cli`.

pub use lifesign_cli::command;

/// Runs the command of the command line, and returns the exit status.
#[must_use]
pub fn main() -> std::process::ExitCode {
    lifesign_cli::main(None)
}
