//! What an alert is about: its kind, with its subject. Its text is no part of that.

pub(crate) mod kind;

use lifesign_core::group::GroupId;
use lifesign_core::node::{LinkId, NodeId};
use lifesign_node::rehearsal::condition::Condition;

/// Something that is wrong. Networks, ports and the like are named by their indices.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Alert {
    /// It follows from the state of the node.
    Node(lifesign_node::alert::Alert),

    /// A test of the rehearsal has failed. The condition has no cause here.
    Condition(Condition),

    /// A group was taken although a living peer withheld its consent.
    Disputed(GroupId),
    /// A group could not start, because the watchdog was not armed.
    Unguarded(GroupId),
    /// A replica was promoted that may lack acknowledged writes.
    LossAccepted(GroupId),
    /// The monitor of a built-in agent has found something that a person has to mend.
    ReplicaDegraded(GroupId),
    /// The shared disk with this name works, but not on all of its paths.
    DiskPath(String),
    /// The service with this number among the hazards, and this name, is not safe as it is
    /// configured.
    Hazard(usize, String),
    /// An action of a group has failed.
    ActionFailed(GroupId),
    /// A keepalived on this machine has one of our virtual IPs, or may have.
    Keepalived,
    /// The kernel has refused something of a group's addresses.
    Addresses(GroupId),
    /// The changed addresses of a group could not be activated.
    AddressesUnchanged(GroupId),
    /// A route or rule of a group is not as it should be.
    Routing(GroupId),
    /// A route or rule of a group could not be deleted.
    RoutesLeft(GroupId),
    /// A group has an address without an interface.
    InterfaceMissing(GroupId),
    /// The interface with this name has no carrier.
    NoCarrier(String),
    /// The interface with this name is gone, or cannot be used.
    InterfaceLost(String),
    /// The kernel lease does not cover the interface with this name.
    LeaseUncovered(String),
    /// The kernel lease does not cover the host's NAT.
    NatUncovered,
    /// The tables against proxy ARP and old IPv6 sockets are needed, and missing.
    AbsentUncovered,

    /// Clients cannot reach this server on an interface.
    Unreachable(usize, String),
    /// An interface of a network has failed.
    NetworkInterface(usize, String),
    /// Addresses could not be moved to another interface of a network.
    NetworkMove(usize),
    /// A link could not be opened.
    LinkUnopened(LinkId),
    /// A link waits for its interface.
    LinkWaits(LinkId),
    /// This server's own frames come back on a link.
    Loop(LinkId),
    /// Somebody else sends frames in this server's name on a link.
    Impostor(LinkId),
    /// Multicast is lost on a link.
    Multicast(LinkId),
    /// A port of a serial link cannot be opened, or hears what it should not.
    Port(LinkId, usize),
    /// One of the faults of the dongle on a link.
    Dongle(LinkId, usize),
    /// A link to a peer works in one direction only.
    OneWay(NodeId, LinkId),
    /// A peer is heard over one way only.
    Redundancy(NodeId),
    /// A peer comes and goes.
    Flapping(NodeId),
    /// A peer has another configuration.
    OtherSettings(NodeId),
    /// A voter promises less than a group asks for.
    ShortPromises(NodeId),
    /// Frames with a wrong tag arrive.
    WrongTags,

    /// The key file is wrong, so the old keys stay.
    OldKeys,
    /// The file of tested reset lines is wrong.
    OldLines,
    /// The configuration in force cannot be used here.
    SettingsUnusable,
    /// The client program with this name has ended.
    Client(String),
    /// The target with this number and name cannot be notified.
    Undelivered(usize, String),
    /// Not all connections of clients can be listed.
    ConnectionsUnlisted,
    /// Connections with addresses that have gone cannot be ended.
    ConnectionsLeft,
    /// The disk has refused a part of the recording.
    RecordingGaps,
    /// The disk is too slow for the recording.
    RecordingLost,
    /// The log cannot keep up.
    LogLost,
    /// The watchdog cannot be armed.
    Watchdog,
    /// What this node has started cannot be recorded.
    Unrecorded,
    /// The supervisor has not heard what is up.
    Unsupervised,
    /// The supervisor has not heard of a changed configuration.
    SupervisorUnaware,
    /// The supervisor has ended.
    SupervisorDead,
    /// The executor has ended.
    ExecutorDead,
    /// A time daemon changes the rate of the kernel's clock.
    ClockSlewed,
    /// The kernel refuses to wait for events.
    CannotWait,
}
