//! `lifesign advise`: asks the daemon, or measures this machine where none runs.

use std::process::ExitCode;

use lifesign_core::time::Duration;
use lifesign_os::error_text;
use lifesign_os::text::span;
use lifesign_tools::advise::{Advice, Observation};

use super::grammar::advise::AdviseArgs;
use super::{fail, print_json, print_text};

pub(super) fn main(args: &AdviseArgs) -> ExitCode {
    match advise(args) {
        Ok(advice) if args.json => print_json(&advice),
        Ok(advice) => print_text(&advice.to_string()),
        Err(error) => return fail(&error),
    }
    ExitCode::SUCCESS
}

fn advise(args: &AdviseArgs) -> Result<Advice, String> {
    if let Some(observed) = Observation::of_daemon(&args.at.control, args.lasting)? {
        return observed.advise();
    }
    let lasting = args.lasting.unwrap_or(Duration::from_millis(60_000));
    let control = args.at.control.display();
    eprintln!("no daemon at {control}: measuring this host for {}", span(lasting.as_millis()));
    let observed = Observation::of_machine(lasting);
    observed.map_err(|error| format!("measure this host: {}", error_text(&error)))?.advise()
}
