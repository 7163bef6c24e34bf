//! Groups of resources that move together, and the role of this node for each.

use heapless::Vec;
use serde::{Deserialize, Serialize};

use crate::node::{MAX_NODES, NodeId};
use crate::numbered::numbered;
use crate::time::{Duration, Instant};

/// The most groups of a cluster.
pub const MAX_GROUPS: usize = 32;

numbered! {
    /// A group, by its place in the settings, 0 to 31.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    #[serde(try_from = "u8", into = "u8")]
    GroupId below MAX_GROUPS;
    /// A set of groups.
    #[derive(
        Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
    )]
    GroupSet of u32
}

/// A number that grows with every claim of a group, so that a resource can distinguish the present
/// holder from every earlier one. Zero is no token.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Token(pub u32);

impl Token {
    /// Returns the next larger token, or `None` after the last.
    #[must_use]
    pub const fn next(self) -> Option<Self> {
        match self.0.checked_add(1) {
            Some(number) => Some(Self(number)),
            None => None,
        }
    }
}

/// What must be certain before a group may start elsewhere.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Guard {
    /// The addresses are silent. The kernel lease ensures it.
    Address,
    /// The services have stopped. The promise includes the time for that.
    Stop,
    /// Every other node is alive and does not hold the group, has left in good order, or was
    /// fenced.
    Fence,
}

/// Whether a group returns to a preferred node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Failback {
    /// It stays where it is.
    Off,
    /// It returns once a better placed node has been alive for this long.
    After(Duration),
}

/// The settings of one group.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct GroupConfig {
    /// What must be certain before the group may start elsewhere.
    pub guard: Guard,
    /// L, the length of a promise on the clock of the voter. Whole milliseconds.
    pub promise: Duration,
    /// D, the age of its support at which a holder gives the group up.
    pub authority: Duration,
    /// The nodes that may hold the group, the preferred one first.
    pub order: Vec<NodeId, MAX_NODES>,
    /// Whether the group returns to a preferred node.
    pub failback: Failback,
    /// The leader that the group follows: it runs only where the leader does.
    pub with: Option<GroupId>,
    /// The groups that come before this one: it never runs on a node that runs one of them.
    pub apart: GroupSet,
}

impl GroupConfig {
    /// Returns the groups on which the place of this one depends.
    #[must_use]
    pub fn decided_by(&self) -> GroupSet {
        decided_by(self.with, self.apart)
    }

    /// Returns the position of `node` in the order, 0 for the preferred node, or `None` if the node
    /// may not hold the group.
    #[must_use]
    pub fn rank(&self, node: NodeId) -> Option<usize> {
        self.order.iter().position(|candidate| *candidate == node)
    }
}

/// Returns the groups on which the place of a group depends: its leader, and those that come before
/// it.
#[must_use]
pub fn decided_by(with: Option<GroupId>, apart: GroupSet) -> GroupSet {
    with.into_iter().fold(apart, GroupSet::with)
}

/// Returns the groups in the order in which their places are decided: each as early as possible
/// after the groups on which its place depends, which `decided_by` returns. A group is left out if
/// its place depends on itself or on a group that does not exist.
pub fn decision_order(
    decided_by: impl Fn(GroupId) -> Option<GroupSet>,
) -> impl Iterator<Item = GroupId> {
    let mut decided = GroupSet::EMPTY;
    core::iter::from_fn(move || {
        let is_next = |group: &GroupId| {
            !decided.contains(*group) && decided_by(*group).is_some_and(|by| decided.covers(by))
        };
        let next = GroupId::all().find(is_next)?;
        decided.insert(next);
        Some(next)
    })
}

/// The role of this node for one group.
///
/// | from | event | to |
/// |---|---|---|
/// | Idle | nothing keeps this node from it, or the administrator asks | Claiming |
/// | Claiming | authority, consent and fencing are complete | Starting |
/// | Claiming | a better claim, a holder, no answer, colocation, disabled | Idle |
/// | Starting | the caller has started it | Holding |
/// | Starting | the start has failed, authority has ended, colocation, disabled | Stopping |
/// | Holding | authority has ended, handed over, failed, colocation, disabled, leaving | Stopping |
/// | Stopping | the caller has stopped it | Idle |
/// | Stopping | the stop has failed | Stuck |
/// | Stuck | the caller has stopped it after all | Idle |
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Role {
    /// This node neither holds nor claims the group.
    Idle,
    /// This node claims the group and has no quorum yet.
    Claiming(Claim),
    /// A quorum supports this node, and the caller is starting the group.
    Starting(Token),
    /// The group has started here. `offered_until` is set while another node may take it in good
    /// order.
    Holding {
        /// The claim's token.
        token: Token,
        /// Until when the group is offered, if it is.
        offered_until: Option<Instant>,
    },
    /// The caller is stopping the group.
    Stopping(Token),
    /// The group could not be stopped, so no other node may have it.
    Stuck(Token),
}

impl Role {
    /// Returns the token of this node's claim, if it holds or claims the group.
    #[must_use]
    pub const fn token(&self) -> Option<Token> {
        match self {
            Self::Idle => None,
            Self::Claiming(claim) => Some(claim.token),
            Self::Starting(token)
            | Self::Holding { token, .. }
            | Self::Stopping(token)
            | Self::Stuck(token) => Some(*token),
        }
    }

    /// Returns whether the group's resources may be up here.
    #[must_use]
    pub const fn is_up(&self) -> bool {
        matches!(
            self,
            Self::Starting(_) | Self::Holding { .. } | Self::Stopping(_) | Self::Stuck(_)
        )
    }

    /// Returns whether the group needs authority here.
    #[must_use]
    pub const fn needs_authority(&self) -> bool {
        matches!(self, Self::Starting(_) | Self::Holding { .. })
    }
}

/// A claim that has no quorum yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Claim {
    /// The token, which no earlier claim has used.
    pub token: Token,
    /// The number of the first frame that carries the claim. Echoes of earlier frames do not count.
    pub first: u64,
    /// When the claim began.
    pub since: Instant,
    /// Whether the administrator has asked for the claim, so that a holder gives way.
    pub asked: bool,
    /// Since when the claim has a quorum but lacks the consent of a living peer. With storage
    /// fences, a silent node counts too.
    pub disputed_since: Option<Instant>,
}

/// Why the role for a group last changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Reason {
    /// Nothing has happened since this node started.
    Start,
    /// No node has held the group since this node started.
    Unheld,
    /// No node has held the group since this node gave it up.
    Free,
    /// The holder fell silent on every link.
    HolderLost(NodeId),
    /// The holder gave the group up in good order.
    Released(NodeId),
    /// The administrator asked this node to take the group.
    Asked,
    /// A quorum supports the claim, and every living peer consents.
    Granted,
    /// A quorum supports the claim; this living peer has withheld its consent for the whole dispute
    /// time.
    Disputed(NodeId),
    /// The caller has started the group.
    Started,
    /// The caller could not start the group.
    StartFailed,
    /// A resource of the group has failed after the start.
    Failed,
    /// This machine cannot serve the group: an adapter is gone or has no carrier.
    Unable,
    /// The support of a quorum has become too old.
    AuthorityLost,
    /// The group was handed over to this node.
    HandedTo(NodeId),
    /// This node is leaving the cluster.
    Leaving,
    /// The caller has stopped the group.
    Stopped,
    /// The caller could not stop the group.
    StopFailed,
    /// This node has a better claim.
    BetterClaim(NodeId),
    /// This node holds the group.
    HeldBy(NodeId),
    /// No quorum answered in time.
    Unanswered,
    /// The group is offered because the administrator wants this node free.
    Standby,
    /// The group is offered to this node, which is better placed.
    Failback(NodeId),
    /// No node took the group when it was offered.
    NoTaker,
    /// The group follows this one, which does not stay here.
    With(GroupId),
    /// The group must run apart from this one, which comes first and is here or comes here.
    Apart(GroupId),
    /// This group had to yield and could not be stopped here.
    Occupied(GroupId),
    /// The administrator has disabled the group.
    Disabled,
    /// The group is in maintenance.
    Maintenance,
    /// The settings, or those that are about to come, take the group from this node.
    Settings,
    /// The group is offered because what clients look for behind it does not work on this machine.
    Unready,
    /// That works again before another node has taken the group.
    Ready,
    /// The replica on this node may lack acknowledged writes.
    Stale,
    /// The fencing of this peer has failed, so another node may try.
    #[cfg_attr(not(feature = "__internal"), doc(hidden), non_exhaustive)]
    Unfenced(NodeId),
}
