//! The agents that lead clients to the holder. Each returns what there is to say, or in one line
//! why it has failed.

use lifesign_core::group::Token;
use lifesign_host::config::model::agent::Parameter;
use lifesign_host::config::model::built_in::Operation;
use lifesign_host::config::model::built_in::dns::Plan;
use lifesign_host::config::model::built_in::route::RoutePlan;
use lifesign_host::process::agent::built_in::primary::Primary;
use lifesign_host::process::agent::built_in::record::{self, Holder};

use crate::unknown;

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
