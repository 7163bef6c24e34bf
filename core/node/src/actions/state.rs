//! The states of a group that actions are told.

/// The state of a group on one node, in the terms of VRRP.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum State {
    /// The node holds the group.
    Master,
    /// It does not, and could.
    Backup,
    /// It does not, and a health check, an interface or a service has failed.
    Fault,
    /// Its daemon stops.
    Stop,
}

impl State {
    /// Every state.
    pub const ALL: [Self; 4] = [Self::Master, Self::Backup, Self::Fault, Self::Stop];

    /// Returns its name.
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Master => "MASTER",
            Self::Backup => "BACKUP",
            Self::Fault => "FAULT",
            Self::Stop => "STOP",
        }
    }
}
