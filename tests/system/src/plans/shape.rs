//! What the cluster of a plan is made of.

use serde::{Deserialize, Serialize};

use crate::trial::WITNESS;

/// The modes of a cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shape {
    /// Which members there are.
    pub voters: Voters,
    /// Whether each server has a watchdog.
    pub has_watchdog: bool,
    /// What runs besides the groups with services, on three servers or a pair.
    pub database: Option<Database>,
}

/// Which members there are.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Voters {
    /// Three servers.
    Three,
    /// Two servers and a witness server.
    Pair,
    /// Two servers alone, whose groups all have `guard = "fence"`.
    FencedPair,
    /// Five servers with unequal votes, and a witness server.
    Weighted,
}

/// A database as its page prints it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Database {
    /// With `guard = "stop"`, readers and an archive.
    Postgres,
    /// The same with `guard = "address"`.
    UnguardedPostgres,
    /// With its append-only file.
    Redis,
}

impl Shape {
    /// Returns the shape with these members and nothing else.
    #[must_use]
    pub const fn of(voters: Voters) -> Self {
        Self { voters, has_watchdog: false, database: None }
    }

    /// Returns whether rounds know what to expect of it.
    #[must_use]
    pub fn is_plain(self) -> bool {
        [Voters::Three, Voters::Pair].map(Self::of).contains(&self)
    }

    pub(super) const fn nodes(self) -> &'static [&'static str] {
        match self.voters {
            Voters::Three => &["alpha", "beta", "gamma"],
            Voters::Pair | Voters::FencedPair => &["alpha", "beta"],
            Voters::Weighted => &["alpha", "beta", "gamma", "delta", "epsilon"],
        }
    }

    pub(super) const fn has_witness(self) -> bool {
        matches!(self.voters, Voters::Pair | Voters::Weighted)
    }

    /// Returns the servers and the witness server.
    pub(super) fn members(self) -> Vec<&'static str> {
        self.nodes().iter().copied().chain(self.has_witness().then_some(WITNESS)).collect()
    }

    pub(super) const fn has_postgres(self) -> bool {
        matches!(self.database, Some(Database::Postgres | Database::UnguardedPostgres))
    }
}
