//! The replicas of groups, and what a failover to each would lose.

use lifesign_os::text::span;
use serde::{Deserialize, Serialize};

/// The replica of one group on one server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaReport {
    pub group: String,
    pub node: String,
    /// As in the standings, or `absent`.
    pub role: String,
    pub promoted: bool,
    /// Whether it has just been told to follow.
    pub joining: bool,
    /// For how long it has lacked a write or not replayed it, in whole intervals of measurement.
    pub lag_ms: Option<u64>,
    /// What would follow if it had to take over now. The holder's own has nothing here.
    pub failover: Option<Failover>,
    /// Whether it is at the other site than the primary.
    #[serde(default)]
    pub remote: bool,
    /// The lag of the reporting node's own standby, if that serves readers. It grows while no
    /// holder measures it.
    #[serde(default)]
    pub read_lag_ms: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Failover {
    Lossless,
    /// It is asynchronous.
    LosesRecent,
    /// It is stale, and would not be promoted.
    Refused,
    #[serde(other)]
    Unknown,
}

impl ReplicaReport {
    pub fn sentence(&self) -> String {
        let lag = self.lag_ms.map(|lag| match lag {
            0 => ", lag under 1 s".to_owned(),
            lag => format!(", lag {}", span(lag)),
        });
        let failover = match self.failover {
            None => "",
            Some(Failover::Refused | Failover::Unknown) if self.remote => {
                ": remote, so only the operator promotes it"
            }
            Some(Failover::Lossless) => ": a failover would lose nothing",
            Some(Failover::LosesRecent) => ": a failover could lose the last writes",
            Some(Failover::Refused) => ": stale, so there is no failover to it",
            Some(Failover::Unknown) => ": what a failover would lose is unknown",
        };
        format!("{} {}{}{failover}", self.node, self.role, lag.unwrap_or_default())
    }
}
