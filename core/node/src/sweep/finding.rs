//! What a sweep finds of a service, and what becomes of it.

/// What a command has shown of a service. A stop that has succeeded shows that it is down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Finding {
    /// It does not run.
    Down,
    /// It runs, or is on its way.
    Runs,
    /// The command has failed, or has not ended in time.
    Unknown,
    /// There is no way to ask it.
    Mute,
    /// Nothing says that it runs, but nothing proves that it does not: its monitor fails, or the
    /// program of a command is missing.
    #[cfg_attr(not(feature = "__internal"), doc(hidden))]
    Doubtful,
}

impl Finding {
    /// Returns what it counts as for a service that is known to have run, or for another one.
    pub(crate) const fn without_doubt(self, has_run: bool) -> Self {
        match self {
            Self::Doubtful if has_run => Self::Unknown,
            Self::Doubtful => Self::Down,
            _ => self,
        }
    }
}

/// What has become of a service that was not found to be down.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Fate {
    /// It was stopped.
    Stopped,
    /// It was stopped, and its monitor succeeds all the same: that tells nothing on a standby.
    AlwaysWell,
    /// It may still run.
    Stuck,
}
