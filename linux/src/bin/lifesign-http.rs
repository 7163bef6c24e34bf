//! The `lifesign-http` command.

use std::process::ExitCode;

fn main() -> ExitCode {
    lifesign::web::client::main()
}
