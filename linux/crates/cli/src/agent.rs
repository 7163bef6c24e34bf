//! `lifesign agent`, `replica`, `reservation`, `stop-unit`, `in-turn` and `run-as`: what the
//! executor runs.

use std::env;
use std::process::ExitCode;

use lifesign_agents::database::{self, Reply, Request};
use lifesign_agents::reservation::{self, Owner};
use lifesign_core::group::Token;
use lifesign_host::process::agent::{built_in, ocf, unit};
use lifesign_host::process::executor::identity;
use lifesign_host::process::process_tracking;
use lifesign_os::error_text;

use super::grammar::agent::{
    AgentArgs, InTurnArgs, ReplicaArgs, ReservationArgs, RunAsArgs, UnitArgs,
};
use super::{fail, print_text};

fn variable(name: &str) -> Option<String> {
    env::var(name).ok().filter(|value| !value.is_empty())
}

fn token() -> Option<Token> {
    variable("LIFESIGN_TOKEN")?.parse().ok().map(Token)
}

/// Runs the agent for the node and the token that the environment names.
pub(super) fn main(args: &AgentArgs) -> ExitCode {
    let (Some(node), Some(token)) = (variable("LIFESIGN_NODE"), token()) else {
        return fail("the environment variables LIFESIGN_NODE and LIFESIGN_TOKEN are not set");
    };
    match built_in::run(args.own, args.deed, &args.parameters, &node, token) {
        Ok(remark) => {
            if !remark.is_empty() {
                print_text(&remark);
            }
            ExitCode::SUCCESS
        }
        Err(why) => fail(&why),
    }
}

/// Runs an agent for replicated data. Its last line is its answer, or why it has failed.
pub(super) fn replica(ReplicaArgs { agent, action, parameters }: ReplicaArgs) -> ExitCode {
    let request = match Request::new(parameters) {
        Ok(request) => request,
        Err(error) => return fail(&error.to_string()),
    };
    let Reply { code, text } = database::run(agent, action, &request)
        .unwrap_or_else(|error| Reply { code: 1, text: error.to_string() });
    if !text.is_empty() {
        print_text(&text);
    }
    u8::try_from(code).map_or(ExitCode::FAILURE, ExitCode::from)
}

/// Runs the agent for a shared disk.
pub(super) fn reservation(ReservationArgs { action, cluster, disk }: &ReservationArgs) -> ExitCode {
    let (Some(node), Some(group)) = (variable("LIFESIGN_NODE"), variable("LIFESIGN_GROUP")) else {
        return fail("the environment variables LIFESIGN_NODE and LIFESIGN_GROUP are not set");
    };
    let holder = (node.as_str(), token().unwrap_or_default());
    match reservation::run(*action, (disk, Owner::new(cluster, &group)), holder) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            print_text(&error.to_string());
            ExitCode::FAILURE
        }
    }
}

/// Stops a unit; returns only if that is not even tried.
pub(super) fn stop_unit(args: &UnitArgs) -> ExitCode {
    fail(&unit::stop(&args.unit))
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
