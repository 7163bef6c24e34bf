//! The `lifesign-http` command.

use std::process::ExitCode;

fn main() -> ExitCode {
    lifesign_web::client::main()
}
