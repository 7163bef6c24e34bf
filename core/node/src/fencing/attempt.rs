//! One attempt to fence a node.

use alloc::string::String;

use lifesign_core::group::GroupId;
use lifesign_core::node::{LinkId, NodeId};
use lifesign_core::time::{Duration, Instant};

use crate::reset_line::Status;

/// An attempt to fence a server that is over.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Attempt {
    /// The server.
    pub server: NodeId,
    /// For which group.
    pub group: GroupId,
    /// What has tried it.
    pub by: Means,
    /// Whether it has worked.
    pub is_fenced: bool,
    /// What an agent has said.
    pub said: String,
    /// When it ended.
    pub at: Instant,
    /// How long it took.
    pub took: Duration,
}

/// What tries to fence a server.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Means {
    /// The agent of this device.
    Agent(u8),
    /// The dongle on this link, with what it has made of it.
    Dongle(LinkId, Status),
    /// A person who has made certain that it is off.
    Operator,
}
