//! The environment and the exit codes of the Open Cluster Framework's resource agents, version 1.1.
//!
//! Without `OCF_ROOT` an agent ends with code 2. Spans are in milliseconds, as agents expect them.

use lifesign_core::time::Duration;

use super::Action;

pub(crate) use crate::config::model::ocf::{CHECK_LEVEL, PARAMETER};
pub use crate::config::model::ocf::{environment, surroundings};

/// Returns what an agent is told of one call.
#[must_use]
pub fn call(action: Action, limit: Duration, interval: Duration) -> Vec<(String, String)> {
    let interval = if action == Action::Monitor { interval.as_millis() } else { 0 };
    [
        ("__OCF_ACTION", action.word().to_owned()),
        ("OCF_RESKEY_CRM_meta_name", action.word().to_owned()),
        ("OCF_RESKEY_CRM_meta_timeout", limit.as_millis().to_string()),
        ("OCF_RESKEY_CRM_meta_interval", interval.to_string()),
    ]
    .map(|(name, value)| (name.to_owned(), value))
    .to_vec()
}

/// It did what it was asked; the service runs.
pub const SUCCESS: i32 = 0;
/// The agent has no such action.
pub const UNIMPLEMENTED: i32 = 3;
/// What the service needs is not on this machine.
pub const NOT_INSTALLED: i32 = 5;
/// The service does not run, and nothing is left of it.
pub const NOT_RUNNING: i32 = 7;
/// The service runs, and not as well as it should.
pub const DEGRADED: i32 = 190;
/// The service runs and is promoted.
pub const PROMOTED: i32 = 8;
/// The service is promoted, and does not run as well as it should.
pub const DEGRADED_PROMOTED: i32 = 191;
/// The service has failed, and may still be promoted.
pub const FAILED_PROMOTED: i32 = 9;

/// Returns whether an exit code blames the parameters or the host, which no restart mends.
pub const fn is_hard_error(code: i32) -> bool {
    matches!(code, 2..=6)
}

/// Returns what an agent is told that runs on so many `nodes`, of which this one has that `number`.
/// `Filesystem` then refuses a file system that only one node may mount.
pub fn clone_environment(number: usize, nodes: usize) -> [(String, String); 4] {
    let (number, nodes) = (number.to_string(), nodes.to_string());
    [
        ("clone", &*number),
        ("clone_max", &nodes),
        ("clone_node_max", "1"),
        ("globally_unique", "false"),
    ]
    .map(super::pacemaker::meta)
}

/// Returns the name of an exit code, with its number.
#[must_use]
pub fn name(code: i32) -> String {
    let name = match code {
        SUCCESS => "running",
        1 => "generic error",
        2 => "wrong arguments",
        3 => "not implemented",
        4 => "insufficient privileges",
        NOT_INSTALLED => "not installed",
        6 => "not configured",
        NOT_RUNNING => "not running",
        PROMOTED => "promoted unexpectedly",
        FAILED_PROMOTED => "failed as promoted",
        DEGRADED => "degraded",
        DEGRADED_PROMOTED => "degraded as promoted",
        _ => return format!("exit status {code}"),
    };
    format!("{name} ({code})")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exit_codes_have_names() {
        assert_eq!(name(5), "not installed (5)");
        assert_eq!(name(NOT_RUNNING), "not running (7)");
        assert_eq!(name(99), "exit status 99");
    }
}
