//! What the daemon and the built-in agents for replicated data tell each other.
//!
//! The supervisor and the first sweep do not add [`environment`]. So `monitor`, `demote` and `stop`
//! have only the parameters, the node and the limit.

use std::path;

use crate::settings::database::address;
use crate::settings::{Group, Service, Settings};

pub(crate) const SERVERS: &str = "LIFESIGN_SERVERS";
pub(crate) const ADDRESSES: &str = "LIFESIGN_ADDRESSES";
pub(crate) const KEY_FILE: &str = "LIFESIGN_KEY_FILE";
pub(crate) const STATE_DIR: &str = "LIFESIGN_STATE_DIR";
/// Names the file whose first line says how far `follow` has come.
pub(crate) const PROGRESS: &str = "LIFESIGN_PROGRESS";

/// Ends the answer to `copy` if the replica may have missed writes without a trace.
pub(crate) const NEEDS_COMPARISON: &str = " needs-comparison";

/// Returns the variables that describe the cluster to the built-in agent of `group`.
pub(crate) fn environment(settings: &Settings, group: &Group) -> Vec<(String, String)> {
    let Some((_, parameters)) = group.promotable().and_then(Service::database) else {
        return Vec::new();
    };
    let servers = settings.members().filter(|(id, _)| group.prefer.contains(id)).map(|node| {
        let address = address(parameters, &settings.links, node);
        format!("{}={}", node.1, address.map(|it| it.to_string()).unwrap_or_default())
    });
    let addresses = group.addresses.iter().map(|address| address.ip.to_string());
    let state_dir = path::absolute(&settings.state_dir).unwrap_or_default();
    vec![
        (STATE_DIR.to_owned(), state_dir.display().to_string()),
        (SERVERS.to_owned(), servers.collect::<Vec<_>>().join(" ")),
        (ADDRESSES.to_owned(), addresses.collect::<Vec<_>>().join(" ")),
        (KEY_FILE.to_owned(), settings.key_file.display().to_string()),
    ]
}
