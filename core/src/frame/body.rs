//! The body of a frame: the state of its sender, whom it hears, what it wants and what it has
//! promised.

use heapless::Vec;
use serde::{Deserialize, Serialize};

use super::MAX_ECHOES;
use crate::group::{GroupId, GroupSet, MAX_GROUPS, Token};
use crate::node::{BootId, LinkSet, MAX_MEMBERS, NodeId, NodeSet};

/// States of the sender that concern all groups.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Flags(u8);

impl Flags {
    /// The sender has just started and makes no promises yet.
    pub const BOOTING: Self = Self(1);
    /// The administrator wants the sender free of groups.
    pub const STANDBY: Self = Self(2);
    /// The sender leaves in good order and holds nothing any more in this start: its farewell.
    pub const FAREWELL: Self = Self(4);
    /// The sender cannot serve a group that it may have, or could not stop one. Peers only tell
    /// people. Earlier releases ignore this.
    pub const IMPAIRED: Self = Self(8);
    /// The sender has stood still while it held a group. It wants a promise only if the group was
    /// promised to nobody else since. Earlier releases ignore this.
    pub const WOKEN: Self = Self(16);
    /// The sender, as a voter, remembers to whom it has promised a group last, and heeds
    /// [`WOKEN`](Self::WOKEN).
    pub const REMEMBERS: Self = Self(32);
    /// The sender is [steady](crate::steady). A witness leaves out its next heartbeat. Earlier
    /// releases ignore this and never say it, so they get every frame.
    pub const STEADY: Self = Self(64);
    /// The sender understands frames of version 2. Earlier releases ignore this.
    pub const SPEAKS_2: Self = Self(128);

    /// Returns these flags and `others`.
    #[must_use]
    pub const fn with(self, others: Self) -> Self {
        Self(self.0 | others.0)
    }

    /// Returns whether all of `flags` are set.
    #[must_use]
    pub const fn has(self, flags: Self) -> bool {
        self.0 & flags.0 == flags.0
    }
}

/// Proof that the sender hears a peer: it names the newest frame of the peer that the sender has
/// accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Echo {
    /// The peer.
    pub node: NodeId,
    /// The start of the peer in which it sent the frame.
    pub boot: BootId,
    /// The frame's sequence number.
    pub sequence: u64,
    /// The links on which the sender hears the peer.
    pub links: LinkSet,
}

/// How far a node has come with a group that it wants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Phase {
    /// It claims the group and has no quorum yet.
    Claiming,
    /// It claims the group because the administrator asks, so a holder gives way.
    Asking,
    /// It holds the group: the resources may be up.
    Holding,
    /// It holds the group and offers it to any node that may take it.
    Offering,
}

impl Phase {
    /// Returns whether the group's resources may be up on the sender.
    #[must_use]
    pub const fn is_held(self) -> bool {
        matches!(self, Self::Holding | Self::Offering)
    }
}

/// A group that the sender holds or claims.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Want {
    /// The group.
    pub group: GroupId,
    /// How far the sender has come with it.
    pub phase: Phase,
    /// The token of the sender's claim.
    pub token: Token,
    /// The length of the promise that the sender asks for, in milliseconds.
    pub promise_ms: u32,
}

/// What the sender, as a voter, has promised for a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct VoterStatus {
    /// The group.
    pub group: GroupId,
    /// The node to which the group is promised, if it is promised.
    pub to: Option<NodeId>,
    /// The token of that promise; without a promise, the largest token of any promise before.
    pub token: Token,
}

/// The body of a frame of version 1.
///
/// A reader has room for `ECHOES` and `GROUPS`, and refuses a body with more. Both numbers change
/// nothing in the bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Body<const ECHOES: usize = MAX_ECHOES, const GROUPS: usize = MAX_GROUPS> {
    /// The states of the sender that concern all groups.
    pub flags: Flags,
    /// A digest of the settings on which all servers must agree; zero from a witness.
    pub digest: [u8; 4],
    /// The longest promise that the sender makes, in milliseconds.
    pub longest_promise_ms: u32,
    /// How many frames with a wrong tag the sender has received, modulo 2^16.
    pub suspicious: u16,
    /// The nodes to which a witness makes promises; empty from a server.
    pub favours: NodeSet,
    /// The peers that the sender hears.
    pub echoes: Vec<Echo, ECHOES>,
    /// The groups that the sender holds or claims.
    pub wants: Vec<Want, GROUPS>,
    /// What the sender has promised, group by group.
    pub words: Vec<VoterStatus, GROUPS>,
}

/// The receiver's numbers of members, by those of the sender.
pub(crate) struct Numbers([Option<NodeId>; MAX_MEMBERS]);

impl Numbers {
    fn set(&mut self, theirs: NodeId, ours: Option<NodeId>) {
        if let Some(slot) = self.0.get_mut(theirs.index()) {
            *slot = ours;
        }
    }

    /// Returns the receiver's number of the member that the sender calls `theirs`.
    pub(crate) fn get(&self, theirs: NodeId) -> Option<NodeId> {
        self.0.get(theirs.index()).copied().flatten()
    }
}

impl<const ECHOES: usize, const GROUPS: usize> Body<ECHOES, GROUPS> {
    /// Returns the proof that the sender hears `node`.
    #[must_use]
    pub fn echo_of(&self, node: NodeId) -> Option<Echo> {
        self.echoes.iter().find(|echo| echo.node == node).copied()
    }

    /// Returns how far the sender has come with `group`, if it wants the group.
    #[must_use]
    pub fn want(&self, group: GroupId) -> Option<Want> {
        self.wants.iter().find(|want| want.group == group).copied()
    }

    /// Returns what the sender has promised for `group`.
    #[must_use]
    pub fn voter_status(&self, group: GroupId) -> Option<VoterStatus> {
        self.words.iter().find(|status| status.group == group).copied()
    }

    /// Returns the peers that the sender hears.
    #[must_use]
    pub fn hears(&self) -> NodeSet {
        self.echoes.iter().map(|echo| echo.node).collect()
    }

    /// Returns which numbers of this body mean whom to its receiver. The sender, to whom the
    /// receiver gives the first number of `sender`, calls itself by the second. Others are known by
    /// their starts, which `by_start` finds.
    pub(crate) fn numbers(
        &self,
        (sender, calls_itself): (NodeId, NodeId),
        by_start: impl Fn(BootId) -> Option<NodeId>,
    ) -> Numbers {
        let mut numbers = Numbers([None; MAX_MEMBERS]);
        numbers.set(calls_itself, Some(sender));
        for echo in self.echoes.iter().filter(|echo| echo.node != calls_itself) {
            numbers.set(echo.node, by_start(echo.boot).filter(|node| *node != sender));
        }
        numbers
    }

    /// Gives the members in this body the numbers of its receiver. An entry about a start that the
    /// receiver does not know is left out.
    pub(crate) fn renumber(&mut self, numbers: &Numbers) {
        self.echoes.retain_mut(|echo| {
            let node = numbers.get(echo.node);
            echo.node = node.unwrap_or(echo.node);
            node.is_some()
        });
        for status in &mut self.words {
            status.to = status.to.and_then(|node| numbers.get(node));
        }
        self.favours = self.favours.iter().filter_map(|node| numbers.get(node)).collect();
    }

    /// Returns the groups for which the sender asks.
    pub(crate) fn wanted(&self) -> GroupSet {
        self.wants.iter().map(|want| want.group).collect()
    }

    /// Returns whether the body has two entries for one node or one group. No member sends such a
    /// body.
    pub(super) fn repeats(&self) -> bool {
        let promised: GroupSet = self.words.iter().map(|status| status.group).collect();
        let is_fewer = |different: u32, all: usize| usize::try_from(different) != Ok(all);
        is_fewer(self.hears().len(), self.echoes.len())
            || is_fewer(self.wanted().len(), self.wants.len())
            || is_fewer(promised.len(), self.words.len())
    }
}
