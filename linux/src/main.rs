//! The `lifesign` command.

#[cfg(lifesign_stub_tag)]
compile_error!("with tags without cryptography there are simulations alone");

use std::process::ExitCode;

use lifesign_daemon::program::Build;

fn main() -> ExitCode {
    lifesign_cli::main(Some(Build(env!("LIFESIGN_BUILD"))))
}
