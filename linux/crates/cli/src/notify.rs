//! `lifesign notify`.

use std::process::ExitCode;

use lifesign_control::delivery;
use lifesign_host::config::{Config, host_name};
use lifesign_tools::notify;

use super::grammar::notify::NotifyCommand;
use super::{fail, fail_to_load, fail_usage, print_text};

/// Runs `command`, and returns the exit status.
pub(super) fn main(NotifyCommand::Test { file }: &NotifyCommand) -> ExitCode {
    let settings = match Config::load(file) {
        Ok(settings) => settings,
        Err(error) => return fail_to_load(&error),
    };
    if settings.notify.is_empty() {
        return fail_usage(&format!("{} has no [[notify]]; add one", file.display()));
    }
    let host = host_name();
    let node = settings.node_of_host(&host).map_or(host, |node| settings.name_of(node));
    let mut status = ExitCode::SUCCESS;
    for target in &settings.notify {
        let name = delivery::name(target);
        match notify::test(target, &settings, &node) {
            Ok(()) => print_text(&format!("{name}: delivered")),
            Err(failure) => status = fail(&format!("{name}: {}", failure.why)),
        }
    }
    status
}
