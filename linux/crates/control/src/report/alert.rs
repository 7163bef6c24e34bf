//! The alerts of a status. `docs/alerts.md` says what each kind means, and what its subject is.

use serde::{Deserialize, Serialize};

/// A problem that needs attention.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alert {
    /// Unlike the text, this and the subject stay the same in later releases.
    #[serde(default)]
    pub kind: AlertKind,
    /// The names of what it is about, joined by `/`; empty if it is about the whole node.
    #[serde(default)]
    pub subject: String,
    /// What is wrong, in one line.
    pub text: String,
    /// How long it has lasted.
    pub since_ms: u64,
}

/// What is wrong.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AlertKind {
    ServiceFailed,
    ServiceUnanswered,
    ServiceUnmonitored,
    ServiceDegraded,
    ServiceRestarted,
    ServiceStray,
    ServiceUnsafe,
    GroupFailed,
    GroupDisputed,
    ConditionFailed,
    ActionFailed,
    ActionBlocked,
    CheckUnanswered,
    WeightLost,
    NotReady,
    MovesUsedUp,
    NoReadyNode,
    ReplicaFailed,
    ReplicaPromoted,
    ReplicaDown,
    ReplicaDegraded,
    ReplicaBehind,
    ReplicationUnknown,
    ReplicaOverruled,
    ReplicaBarred,
    PromotionWaits,
    LossAccepted,
    FloorUnsupported,
    FloorMissing,
    DiskPath,
    NoFence,
    PeerUnmet,
    FenceFailed,
    ResetFailed,
    LeftOff,
    UnfencingFailed,
    UnfencingWaits,
    ResetLineUntested,
    ResetLineBroken,
    WatchdogUnarmed,
    WatchdogUnfed,
    AddressConflict,
    AddressRefused,
    AddressUnchanged,
    Keepalived,
    RouteFailed,
    RouteLeft,
    InterfaceMissing,
    NoCarrier,
    InterfaceLost,
    InterfaceFailed,
    InterfaceUnchanged,
    Unreachable,
    LeaseIncomplete,
    AddressUnsilenced,
    ConnectionsUnlisted,
    ConnectionsLeft,
    LinkUnopened,
    LinkWaits,
    LinkLoop,
    Impostor,
    MulticastLost,
    SerialPort,
    Dongle,
    OneWay,
    RedundancyLost,
    Flapping,
    DaemonKilled,
    MemberDoubled,
    NoVote,
    ShortPromises,
    QuorumDisk,
    WrongSignatures,
    KeysWrong,
    FileWrong,
    ConfigDiffers,
    WitnessDiffers,
    ConfigUnknown,
    ConfigUnusable,
    StateUnsaved,
    StateWrong,
    ClientFailed,
    NotifyFailed,
    RecordingIncomplete,
    LogIncomplete,
    SupervisorUninformed,
    SupervisorDead,
    ExecutorDead,
    CannotWait,
    ClockSlewed,
    /// The daemon is of an earlier or a later release.
    #[default]
    #[serde(other)]
    Unknown,
}
