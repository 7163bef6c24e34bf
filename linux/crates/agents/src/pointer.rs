//! The agents that lead clients to the holder. Each returns what there is to say, or in one line
//! why it has failed.

use std::fs::File;

use lifesign_core::group::Token;
use lifesign_host::config::model::agent::Parameter;
use lifesign_host::config::model::built_in::Operation;
use lifesign_host::config::model::built_in::dns::Plan;
use lifesign_host::config::model::built_in::route::RoutePlan;
use lifesign_host::process::agent::built_in::primary::{self, Primary};
use lifesign_host::process::agent::built_in::record::{self, Failure, Holder};
use lifesign_host::process::agent::built_in::route::Obstacle;

use crate::{Reply, unknown, validation};

/// Runs `lifesign:dns` for the `node` that holds its group under `token`.
pub fn dns(
    operation: Operation,
    parameters: &[Parameter],
    node: &str,
    token: Token,
) -> Result<String, String> {
    let plan = Plan::read(parameters).map_err(|fault| fault.to_string())?;
    let mut primary = Primary::open(&plan)?;
    let (holder, addresses) = (Holder { token, node: node.to_owned() }, plan.addresses_of(node));
    match operation {
        Operation::Start => record::take(&mut primary, &holder, &addresses),
        Operation::Stop => record::give_up(&mut primary, &holder),
        Operation::Monitor => record::look(&mut primary, &holder, &addresses),
        other => Err(unknown(other)),
    }
}

/// Runs `lifesign:route`.
pub fn route(operation: Operation, parameters: &[Parameter]) -> Result<String, String> {
    let plan = RoutePlan::read(parameters).map_err(|fault| fault.to_string())?;
    match operation {
        Operation::Start => plan.start(),
        Operation::Stop => plan.stop(),
        Operation::Monitor => plan.monitor(),
        other => Err(unknown(other)),
    }
}

/// Answers `validate-all` for `lifesign:dns`.
pub(crate) fn validate_dns(parameters: &[Parameter]) -> Reply {
    let plan = match Plan::read(parameters) {
        Ok(plan) => plan,
        Err(fault) => return Reply::invalid(fault.why, &fault.hint),
    };
    if File::open(&plan.key_file).is_err_and(|error| validation::needs_root(&error)) {
        return Reply::unverified(validation::NEEDS_ROOT);
    }
    match Primary::open(&plan).map(|mut primary| primary::validate(&mut primary)) {
        Ok(Ok(())) => Reply::DONE,
        Ok(Err(Failure::Said(why))) => Reply::invalid(why, "check the zone and its key there"),
        Ok(Err(Failure::Silent(why))) => {
            Reply::invalid(why, "start it, or open its port for UDP and TCP")
        }
        Err(why) => Reply::invalid(why, "check `key_file` and `server`"),
    }
}

/// Answers `validate-all` for `lifesign:route`.
pub(crate) fn validate_route(parameters: &[Parameter]) -> Reply {
    match RoutePlan::read(parameters).map(|plan| plan.validate()) {
        Ok(Ok(())) => Reply::DONE,
        Ok(Err(Obstacle::Kernel(error))) => Reply::unverified(error),
        Ok(Err(obstacle)) => Reply::invalid(obstacle, "set it up, or name another `interface`"),
        Err(fault) => Reply::invalid(fault.why, &fault.hint),
    }
}
