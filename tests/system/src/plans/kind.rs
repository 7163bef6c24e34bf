//! What a round does to the cluster.

use lifesign_tests::random::Random;
use serde::{Deserialize, Serialize};

/// What a round does; each ends with everything up and whole.
///
/// | round | in Linux-HA's suite |
/// |---|---|
/// | `flip` | Flip, Stop, Start |
/// | `restart` | Restart |
/// | `one-by-one` | `StopOnebyOne`, `StartOnebyOne`, with `SpecialTest1`'s gain of a quorum |
/// | `together` | `SimulStop`, `SimulStart` |
/// | `rolling` | `RestartOnebyOne` |
/// | `partial-start` | `PartialStart` |
/// | `standby` | Standby, and back |
/// | `split` | `Split_brain`, `Split_brain2`: any set of ways between the members |
/// | `redundant-path` | `RedundantpathTest` |
/// | `near-quorum` | `NearQuorumPoint` |
/// | `crash` | none: any machine dies, and is fenced if it held what that is for |
/// | `stonith` | Stonith: a server is reset through its device, and returns |
/// | `detection` | `DetectionTime` |
/// | `bandwidth` | Bandwidth |
/// | `service-fails` | `ResourceRecover` |
/// | `component-fails` | `ComponentFail` |
/// | `frozen` | none: a daemon stands still, and goes on |
/// | `cable-pulled` | `IPaddrtest`: the holder's cable of the address |
/// | `firewall-flushed`, `network-restarted`, `adapter-comes` | none: what people do to a server |
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Kind {
    /// One node is stopped, and started again.
    Flip,
    /// One node is stopped and started at once.
    Restart,
    /// All are stopped in turn, and started in turn.
    OneByOne,
    /// All are stopped at once, and started at once.
    Together,
    /// Each in turn is stopped and started.
    Rolling,
    /// A node is stopped while it starts.
    PartialStart,
    /// A node gives everything away, and takes it back.
    Standby,
    /// Some members do not hear each other for a while.
    Split,
    /// One of two networks fails, and nothing happens.
    RedundantPath,
    /// Any set of the members is down for a while.
    NearQuorum,
    /// A machine loses its power, and comes back.
    Crash,
    /// The holder of what is fenced for loses its power, stands still or is cut off.
    Stonith,
    /// A machine loses its power, and a client counts.
    Detection,
    /// What the heartbeats take of the wire.
    Bandwidth,
    /// A service dies.
    ServiceFails,
    /// One of a daemon's processes is killed.
    ComponentFails,
    /// A daemon stands still, and goes on.
    Frozen,
    /// The cable that clients use is pulled from a holder.
    CablePulled,
    /// Somebody flushes the firewall of a server.
    FirewallFlushed,
    /// The network of a server is restarted, so it has no address for a while.
    NetworkRestarted,
    /// A holder gets another adapter on the same switch, stands still, and loses the adapter.
    AdapterComes,
}

impl Kind {
    /// Every kind, in the order of Linux-HA's list.
    pub const ALL: [Self; 21] = [
        Self::Flip,
        Self::Restart,
        Self::OneByOne,
        Self::Together,
        Self::Rolling,
        Self::PartialStart,
        Self::Standby,
        Self::Split,
        Self::RedundantPath,
        Self::NearQuorum,
        Self::Crash,
        Self::Stonith,
        Self::Detection,
        Self::Bandwidth,
        Self::ServiceFails,
        Self::ComponentFails,
        Self::Frozen,
        Self::CablePulled,
        Self::FirewallFlushed,
        Self::NetworkRestarted,
        Self::AdapterComes,
    ];

    /// Returns whether it may be played while the networks lose frames.
    #[must_use]
    pub const fn bears_loss(self) -> bool {
        !matches!(self, Self::RedundantPath | Self::Detection | Self::Bandwidth | Self::CablePulled)
    }
}

/// One round.
#[derive(Clone, Debug)]
pub(super) struct Round {
    pub(super) kind: Kind,
    /// How many of a million frames between the members are lost while it lasts.
    pub(super) loss_ppm: u32,
    /// What is drawn while it is played.
    pub(super) random: Random,
}

impl Round {
    pub(super) fn new(kind: Kind, pick: u64) -> Self {
        let mut random = Random::new(pick);
        let drawn = random.pick(&[0, 0, 0, 20_000, 50_000]);
        Self { kind, loss_ppm: if kind.bears_loss() { drawn } else { 0 }, random }
    }
}
