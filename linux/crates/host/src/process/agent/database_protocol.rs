//! What the daemon and the built-in agents for replicated data tell each other.
//!
//! The supervisor and the first sweep do not add [`environment`]. So `monitor`, `demote` and `stop`
//! have only the parameters, the node and the limit.

use std::path;

use crate::config::database::address;
use crate::config::model::agent::Agent;
use crate::config::{Config, Group, Service};

pub const SERVERS: &str = "LIFESIGN_SERVERS";
pub const ADDRESSES: &str = "LIFESIGN_ADDRESSES";
pub const KEY_FILE: &str = "LIFESIGN_KEY_FILE";
pub const STATE_DIR: &str = "LIFESIGN_STATE_DIR";
/// Names the living node that holds the group, if there is one.
pub const HOLDER: &str = "LIFESIGN_HOLDER";
/// Is set while the group is disabled.
pub const DISABLED: &str = "LIFESIGN_DISABLED";
/// Names the file whose first line says how far `follow` has come.
pub const PROGRESS: &str = "LIFESIGN_PROGRESS";
/// Is set if the answer to `copy` may begin with a line for the timeline.
pub const WANTS_TIMELINE: &str = "LIFESIGN_WANTS_TIMELINE";

/// Ends the answer to `copy` if the replica may have missed writes without a trace.
pub const NEEDS_COMPARISON: &str = " needs-comparison";

/// Begins the end of the answer to `caught_up`, which is two positions.
const POSITIONS: &str = "lifesign-positions ";

/// Returns the answer to `caught_up` for the primary's position, and how far the replica has
/// replayed.
pub fn write_positions(written: u64, replayed: u64) -> String {
    format!("{POSITIONS}{written} {replayed}")
}

/// Returns the positions in such an answer.
pub fn read_positions(output: &str) -> Option<(u64, u64)> {
    let (written, replayed) = output.rsplit_once(POSITIONS)?.1.trim().split_once(' ')?;
    written.parse().ok().zip(replayed.parse().ok())
}

/// Begins the line with the timeline.
const TIMELINE: &str = "lifesign-timeline ";

/// Returns that line.
pub fn write_timeline(timeline: u32) -> String {
    format!("{TIMELINE}{timeline}\n")
}

/// Returns the timeline in an answer to `copy`.
pub fn read_timeline(output: &str) -> Option<u32> {
    output.lines().find_map(|line| line.strip_prefix(TIMELINE)?.parse().ok())
}

/// Returns the variables that describe the cluster to the built-in agent of `group`.
pub fn environment(settings: &Config, group: &Group) -> Vec<(String, String)> {
    let Some((_, Agent { parameters, .. })) = group.promotable().and_then(Service::database) else {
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
        (WANTS_TIMELINE.to_owned(), "1".to_owned()),
        (KEY_FILE.to_owned(), settings.key_file.display().to_string()),
    ]
}
