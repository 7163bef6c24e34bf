//! `lifesign agent`, `replica`, `reservation`, `stop-unit`, `in-turn` and `run-as`: what the
//! executor runs.

use std::process::ExitCode;

use lifesign_agents::{Reply, Request};
use lifesign_host::config::model::built_in::{BuiltIn, CLUSTER, DISK, Operation};
use lifesign_host::process::agent::{ocf, unit};
use lifesign_host::process::executor::identity;
use lifesign_host::process::process_tracking;
use lifesign_os::error_text;

use super::grammar::agent::{AgentArgs, InTurnArgs, ReservationArgs, RunAsArgs, UnitArgs};
use super::{fail, print_text};

/// Runs a built-in agent. Its last line is its answer, or why it has failed.
pub(super) fn main(args: &AgentArgs) -> ExitCode {
    // What keeps a check from going on is its finding.
    let is_check = matches!(args.action, Operation::Check | Operation::Validate);
    run(args, if is_check { print_text } else { |why| eprintln!("{why}") })
}

pub(super) fn replica(args: &AgentArgs) -> ExitCode {
    run(args, print_text)
}

pub(super) fn reservation(ReservationArgs { action, cluster, disk }: &ReservationArgs) -> ExitCode {
    let parameters = vec![format!("{CLUSTER}={cluster}"), format!("{DISK}={disk}")];
    replica(&AgentArgs { agent: BuiltIn::Reservation, action: *action, parameters })
}

fn run(AgentArgs { agent, action, parameters }: &AgentArgs, complain: fn(&str)) -> ExitCode {
    let request = match Request::new(parameters) {
        Ok(request) => request,
        Err(error) => return fail(&error.to_string()),
    };
    match lifesign_agents::run(*agent, *action, &request) {
        Ok(Reply { code, text }) => {
            if !text.is_empty() {
                print_text(&text);
            }
            u8::try_from(code).map_or(ExitCode::FAILURE, ExitCode::from)
        }
        Err(error) => {
            complain(&error.to_string());
            ExitCode::FAILURE
        }
    }
}

/// Stops a unit.
pub(super) fn stop_unit(args: &UnitArgs) -> ExitCode {
    let patience = args.wait_ms.map(lifesign_core::time::Duration::from_millis);
    match unit::stop(&args.unit, args.guarded, patience) {
        Ok(()) => ExitCode::SUCCESS,
        // The last words are those of systemctl.
        Err(unit::Unstopped::Refused(status)) => {
            let code = status.code().and_then(|code| u8::try_from(code).ok());
            code.map_or(ExitCode::FAILURE, ExitCode::from)
        }
        Err(error) => fail(&error.to_string()),
    }
}

/// Runs a program as a user; returns only if it does not run.
pub(super) fn run_as(RunAsArgs { user, command }: &RunAsArgs) -> ExitCode {
    fail(&format!("run as {user}: {}", error_text(&identity::run_as(user, command))))
}

/// Runs a command of a replica in its turn.
pub(super) fn in_turn(InTurnArgs { kill, stem, command }: &InTurnArgs) -> ExitCode {
    process_tracking::run(stem, *kill, command).unwrap_or_else(|error| {
        let failure = fail(&format!("not started: {}", error_text(&error)));
        u8::try_from(ocf::NOT_INSTALLED).map_or(failure, ExitCode::from)
    })
}
