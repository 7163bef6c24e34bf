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
