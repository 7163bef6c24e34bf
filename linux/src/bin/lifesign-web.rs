//! The `lifesign-web` command.

use std::process::ExitCode;

fn main() -> ExitCode {
    lifesign_web::command_line::main()
}
