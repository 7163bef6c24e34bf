//! Why a replica is not promoted here.

use lifesign_core::node::NodeId;

/// What speaks against a promotion; the later, the graver.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum Objection {
    /// This server has not said yet what matters.
    Unanswered(NodeId),
    /// The replica of this server may be promoted.
    Promoted(NodeId),
    /// With this score, the replica of this server is more advanced.
    Ahead(u64, NodeId),
}
