//! `lifesign explain`: the effects of the settings.

use std::process::ExitCode;

use lifesign_host::config::Config;
use lifesign_tools::check::expected;
use lifesign_tools::layers::{Caches, Layers};

use super::grammar::explain::ExplainCommand;
use super::{fail_to_load, print_json, print_text};

/// Runs `command`, and returns the exit status.
pub(super) fn main(command: &ExplainCommand) -> ExitCode {
    let ExplainCommand::Layers(args) = command;
    let settings = match Config::load(&args.file) {
        Ok(settings) => settings,
        Err(error) => return fail_to_load(&error),
    };
    let usual = Caches::default();
    let caches = Caches {
        neighbours: args.neighbours.unwrap_or(usual.neighbours),
        switches: args.switches.unwrap_or(usual.switches),
    };
    let layers = Layers::new(&settings, expected(settings.enforcer), caches);
    if args.json {
        print_json(&layers);
    } else {
        print_text(&layers.to_string());
    }
    ExitCode::SUCCESS
}
