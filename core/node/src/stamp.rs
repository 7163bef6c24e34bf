//! What a server remembers of its replica. [`lifesign_core::floor`] has the rules.

use lifesign_core::floor::Mark;
use serde::{Deserialize, Serialize};

use crate::fingerprint::Fingerprint;

/// What the command `copy` says of a replica's data. Without one it is the default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Identity {
    /// Changes whenever data may be gone.
    pub copy: Fingerprint,
    /// The database that it is a copy of, unless it has no data.
    pub origin: Option<Fingerprint>,
    /// Whether only the scores of the other current replicas can show that it has all writes.
    pub needs_comparison: bool,
    /// How often its history has forked, if the database counts that.
    pub(crate) timeline: Option<u32>,
}

impl Identity {
    /// Returns one that needs no comparison.
    #[must_use]
    pub const fn new(copy: Fingerprint, origin: Option<Fingerprint>) -> Self {
        Self { copy, origin, needs_comparison: false, timeline: None }
    }

    /// Returns it with a timeline.
    #[cfg(feature = "__internal")]
    #[must_use]
    pub const fn on_timeline(self, timeline: Option<u32>) -> Self {
        Self { timeline, ..self }
    }
}

/// The stamp of a replica, with what it is valid for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Stamp {
    pub(crate) mark: Mark,
    pub(crate) copy: Fingerprint,
    /// A score that an asynchronous replica has had. With less, it has lost data.
    pub(crate) score: u64,
    /// The epoch of the settings. `recover` may leave out the voters that know a higher floor.
    pub(crate) epoch: u32,
    pub(crate) source: Source,
}

impl Stamp {
    /// Returns it for later settings. In settings that its server has missed, the data may have
    /// been served under another name, which has raised no floor under this one. Then the stamp
    /// gives no right without a comparison.
    pub(crate) fn carried_to(self, epoch: u32) -> Self {
        let has_missed = epoch.saturating_sub(self.epoch) > 1;
        let source = if has_missed { Source::Founding } else { self.source };
        Self { epoch: epoch.max(self.epoch), source, ..self }
    }
}

/// How a replica has come by its stamp; the later, the better among equal scores.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub(crate) enum Source {
    /// From the group's first promotion, whose floor no quorum is known to have.
    #[default]
    Founding,
    /// From the holder.
    Granted,
    /// It was the primary.
    Promoted,
}
