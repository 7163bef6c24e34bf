//! The program into which `lifesign run` turns.

use std::process::ExitCode;

use lifesign_daemon::program::{self, Build};

fn main() -> ExitCode {
    program::main(Build(env!("LIFESIGN_BUILD")))
}
