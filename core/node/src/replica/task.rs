//! The commands of a replica, and what comes of them.

use crate::election::objection::Objection;
use crate::service::action::Action;

/// What is done with a replica besides the steps of its group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Task {
    /// It is asked how it is.
    Monitor,
    /// It is started, unpromoted.
    Start,
    /// It is stopped.
    Stop,
    /// It is demoted.
    Demote,
    /// It is told where the promoted one is.
    Follow,
    /// It is asked how advanced it is.
    Score,
    /// Its processes are killed, because it could not be stopped.
    Kill,
    /// It is asked which copy of the data it has.
    Copy,
    /// It is to acknowledge only what certain other replicas have.
    WaitFor,
    /// The promoted one is asked whether another replica has all that was written until now.
    CaughtUp,
    /// It is stopped, and gives its data up for a new copy.
    #[cfg_attr(not(feature = "__internal"), doc(hidden))]
    Discard,
}

impl Task {
    /// Returns the word that commands find in their environment.
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Monitor => "monitor",
            Self::Start => "start",
            Self::Stop => "stop",
            Self::Demote => "demote",
            Self::Follow => "follow",
            Self::Score => "score",
            Self::Kill => "kill",
            Self::Copy => "copy",
            Self::WaitFor => "wait_for",
            Self::CaughtUp => "caught_up",
            Self::Discard => "discard",
        }
    }

    /// Returns the action whose limit it has.
    #[must_use]
    pub const fn action(self) -> Action {
        match self {
            Self::Monitor | Self::Score | Self::Copy | Self::CaughtUp => Action::Monitor,
            Self::Start | Self::Follow | Self::WaitFor => Action::Start,
            Self::Discard => Action::Start,
            Self::Stop | Self::Demote | Self::Kill => Action::Stop,
        }
    }
}

/// What the monitor of a promotable service has found.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Found {
    /// It does not run.
    Down,
    /// It runs, and could be promoted.
    Unpromoted,
    /// It is promoted.
    Promoted,
    /// It has failed.
    Failed,
    /// It has failed, and may be promoted.
    FailedPromoted,
}

/// What becomes of a candidate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Verdict {
    /// It is not known yet.
    Wait,
    /// It is promoted.
    Promote,
    /// It does not run, does not say how advanced it is, or is stale.
    Unfit,
    /// It leaves the group to another server.
    Yield(Objection),
}
