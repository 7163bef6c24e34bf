//! The commands of a service.

use core::fmt;

/// When a service is asked whether it runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Probes {
    pub(crate) is_asked_first: bool,
    pub(crate) is_verified: bool,
}

impl Probes {
    /// Returns the probes of a service that `is_asked_first`, and left alone if it runs; and that
    /// `is_verified` not to run after its stop.
    #[must_use]
    pub const fn new(is_asked_first: bool, is_verified: bool) -> Self {
        Self { is_asked_first, is_verified }
    }
}

/// What a service is asked to do, or is asked about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Action {
    /// To say whether it runs, before it is started.
    Look,
    /// To start.
    Start,
    /// To stop.
    Stop,
    /// To say whether it runs, after it was stopped.
    Verify,
    /// To say whether it is well.
    Monitor,
}

impl Action {
    /// Returns the word that commands find in their environment.
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Start => "start",
            Self::Stop => "stop",
            Self::Look | Self::Verify | Self::Monitor => "monitor",
        }
    }

    /// Returns whether it changes the service, rather than to ask about it.
    #[must_use]
    pub const fn is_change(self) -> bool {
        matches!(self, Self::Start | Self::Stop)
    }
}

/// What happens is told in these words.
impl fmt::Display for Action {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Look => "before start",
            Self::Start => "start",
            Self::Stop => "stop",
            Self::Verify => "after stop",
            Self::Monitor => "monitor",
        })
    }
}
