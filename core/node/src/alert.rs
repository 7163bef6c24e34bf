//! What is wrong on a server. An alert follows from the node's state, so it ends with its cause.

use lifesign_core::group::GroupId;
use lifesign_core::node::{LinkId, NodeId};
use lifesign_core::quorum_disk::Fault;

use crate::election::objection::Objection;
use crate::replica::task::Task;
use crate::replication::State;
use crate::reset_line::Status;
use crate::service::action::Action;

/// The kind of a problem, with its subject. Services and health checks are named by their indices.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Alert {
    /// A command of a service has failed, and the service has not been well since.
    ServiceFailed(GroupId, usize, Action),
    /// The service manager does not say how a service is.
    ServiceUnanswered(GroupId, usize),
    /// The script of a service does not say that it runs, so it is not monitored.
    ServiceUnmonitored(GroupId, usize),
    /// A service was lately restarted in place.
    ServiceRestarted(GroupId, usize),
    /// A service may run without its group, and cannot be stopped.
    Stray(GroupId, usize),
    /// A group has lately failed here.
    GroupFailed(GroupId),
    /// Another machine has a virtual IP of a group.
    Conflict(GroupId),
    /// The watchdog is not fed any more, because a group has not stopped.
    Unfed(GroupId),

    /// The service manager does not answer a health check.
    CheckUnanswered(GroupId, usize),
    /// Health checks with a weight have failed.
    WeightLost(GroupId),
    /// Health checks without a weight have failed.
    Unready(GroupId),
    /// A group stays although its checks fail, because they have moved it too often.
    Damped(GroupId),
    /// A group stays although its checks fail, because no other server takes it.
    Untaken(GroupId),
    /// An action of a group has long been keeping the next one waiting.
    ActionBlocked(GroupId),

    /// A task of a replica has failed.
    ReplicaFailed(GroupId, Task),
    /// A replica is promoted without its group.
    ReplicaPromoted(GroupId),
    /// A replica does not run.
    ReplicaDown(GroupId),
    /// The replica of a server does not keep up with the promoted one.
    Replication(GroupId, NodeId, State),
    /// The holder does not say how replication is.
    ReplicationUnknown(GroupId),
    /// A replica has writes that were given up, and does not follow until a person says so.
    Overruled(GroupId),
    /// Nobody holds a group, and its replica here is [barred](crate::Node::bar).
    Barred(GroupId),
    /// A group waits because of this objection to the replica here.
    Objection(GroupId, Objection),
    /// This voter runs a release that keeps no floors.
    NoFloor(GroupId, NodeId),
    /// This voter does not save the floor.
    FloorMissing(GroupId, NodeId),
    /// Floors cannot be saved.
    FloorsUnsaved,
    /// Stamps cannot be saved.
    StampsUnsaved,

    /// A group waits for a server that nothing can fence.
    Unfenceable(GroupId, NodeId),
    /// A group waits for a server against which this device has failed.
    FenceFailed(GroupId, NodeId, u8),
    /// A group waits for a server that the dongle on a link does not reset.
    ResetFailed(GroupId, NodeId, LinkId, Status),
    /// A server was not switched on again by this device.
    LeftOff(NodeId, u8),
    /// This server is not known to be registered by this storage fence.
    UnfencingFailed(u8),
    /// This server is not unfenced, because this group may still be using the disks.
    UnfencingWaits(GroupId),
    /// A group needs the reset line of a server, which is not known to work.
    LineUntested(NodeId),
    /// A server went on after its reset line was pulled.
    LineBroken(NodeId),
    /// The daemon of a server was killed, and has not started again.
    Killed(NodeId),

    /// Tokens cannot be saved.
    TokensUnsaved,
    /// A change of the configuration cannot be saved.
    RecordUnsaved,
    /// The admin state cannot be saved.
    AdminStateUnsaved,
    /// It cannot be saved that a reset line does not work.
    LinesUnsaved,
    /// The configuration file is wrong, so the old configuration stays.
    FileWrong,
    /// The servers have agreed on a configuration that this one does not have.
    SettingsUnknown,
    /// A server has other witnesses or services, although the rest of its configuration is the
    /// same.
    OtherBindings(NodeId),
    /// A server hears another machine as a witness.
    OtherWitness(NodeId),
    /// Something is wrong with the quorum disk.
    QuorumDisk(Fault),
    /// A living member does not vote, because it has lost its disk or was declared gone.
    NoVote(NodeId),
    /// Frames of two machines arrive in the name of a member.
    #[cfg_attr(not(feature = "__internal"), doc(hidden), non_exhaustive)]
    Doubled(NodeId),
    /// A service runs here in maintenance, and another node holds its group.
    #[cfg_attr(not(feature = "__internal"), doc(hidden), non_exhaustive)]
    RunsTwice(GroupId, usize),
    /// The monitor of a service says that it is degraded.
    #[cfg_attr(not(feature = "__internal"), doc(hidden), non_exhaustive)]
    ServiceDegraded(GroupId, usize),
    /// Something is wrong with this program of a service that runs on every node.
    #[cfg_attr(not(feature = "__internal"), doc(hidden), non_exhaustive)]
    Everywhere(crate::config::Fingerprint, crate::everywhere::Trouble),
    /// A group waits for the other node of a fenced pair, which this start has not heard.
    #[cfg_attr(not(feature = "__internal"), doc(hidden), non_exhaustive)]
    Unmet(GroupId, NodeId),
}
