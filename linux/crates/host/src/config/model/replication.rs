//! The keys of a promotable service for which the released [`Replica`](super::Replica) has no
//! fields. They are kept in [`entries`](super::entries).

use lifesign_core::floor::GroupName;
use lifesign_core::group::Guard;
use lifesign_core::time::Duration;
use serde::{Deserialize, Serialize};

use super::agent::Kind;
use super::entries::{COMMANDS, LIMITS};
use super::{Group, Service};
use crate::config::safety::first_word;

/// Returns the name under which the floor and the stamps of a service are saved.
pub fn floor_name(group: &str, service: &str) -> GroupName {
    first_word(&format!("floor {group} {service}")).into()
}

/// The commands that tell which replicas have all data. They get the service's `secrets`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Commands {
    pub copy: Option<Vec<String>>,
    pub wait_for: Option<Vec<String>>,
    pub caught_up: Option<Vec<String>>,
}

/// `follow_limit` and `lag_limit`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Limits {
    pub(crate) follow: Option<Duration>,
    pub lag: Duration,
}

impl Default for Limits {
    fn default() -> Self {
        Self { follow: None, lag: Duration::from_millis(5000) }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Replication {
    pub commands: Commands,
    pub limits: Limits,
}

impl Group {
    /// Returns whether a stale replica must not be promoted. A firewall whose table of connections
    /// is stale is still better than none.
    pub fn has_data(&self) -> bool {
        let Some(service @ Service { replica: Some(replica), .. }) = self.promotable() else {
            return false;
        };
        let may_overwrite = match service.agent.as_ref().map(|agent| &agent.kind) {
            Some(Kind::Ocf { name, .. }) => name != "conntrackd",
            _ => replica.follow.is_some(),
        };
        self.guard != Guard::Address
            || may_overwrite
            || replica.score.is_some()
            || service.replication().commands.caught_up.is_some()
    }
}

impl Service {
    pub fn replication(&self) -> Replication {
        Replication { commands: self.entry(COMMANDS), limits: self.entry(LIMITS) }
    }

    /// Call this after any other change of the environment.
    pub(crate) fn set_replication(&mut self, Replication { commands, limits }: &Replication) {
        self.set_entry(COMMANDS, commands);
        self.set_entry(LIMITS, limits);
    }
}
