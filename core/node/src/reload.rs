//! The steps by which a changed configuration becomes active.
//!
//! A reload reads the keys and then the file. What concerns this server alone is active at once.
//! The rest is proposed to the engine, which has the servers agree on it. While a change is under
//! way, groups lose what it takes from them before a frame says that this server counts its votes.
//! What they gain comes when it is in force.
//!
//! A server that is absent has not consented. Only a person goes on without it, by `apply` or by
//! the reload of a changed file while it is absent.

use alloc::string::String;
use alloc::vec::Vec;

use lifesign_core::change::Digest;
use lifesign_core::engine::{Terms, Wish};
use lifesign_core::group::GroupSet;
use lifesign_core::node::NodeSet;
use lifesign_core::time::Instant;

use crate::apply::FileId;

/// How a configuration differs from the one in force.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct File {
    /// By which digest the servers agree on it.
    pub digest: u32,
    /// The digest of the file alone, whatever numbers its members get.
    pub plain: u32,
    /// Whether it changes something that no running process can.
    pub needs_stop: bool,
    /// Whether it gives the cluster another name.
    pub is_renamed: bool,
    /// Whether servers of earlier releases would give it another digest.
    pub is_marked: bool,
    /// Its text.
    pub id: FileId,
    /// What the engine has to know besides.
    pub terms: Terms,
    /// Whether it guards a service that an absent node may run as one with `everywhere`.
    pub(crate) needs_all_nodes: bool,
}

impl File {
    /// Says whether no node may be left out of the change.
    #[cfg(feature = "__internal")]
    pub const fn set_needs_all_nodes(&mut self, needs_all_nodes: bool) {
        self.needs_all_nodes = needs_all_nodes;
    }

    /// Returns that.
    #[cfg(feature = "__internal")]
    #[must_use]
    pub const fn needs_all_nodes(&self) -> bool {
        self.needs_all_nodes
    }

    /// Returns a `wish` for this file that excuses nobody whom it needs.
    pub(crate) fn limit(&self, wish: Wish) -> Wish {
        if self.needs_all_nodes && wish != Wish::Consent {
            Wish::Without(NodeSet::EMPTY)
        } else {
            wish
        }
    }
}

/// What becomes of a file that was read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Proposal {
    /// The servers have nothing to agree on, or cannot do so while they run.
    None,
    /// It is to be [offered](crate::Node::offer) with the epoch in which it was read first.
    Offer {
        /// That epoch.
        epoch: u32,
        /// Whether the servers have agreed on something else since.
        is_outdated: bool,
        /// Whether it differs from what is in force.
        is_other: bool,
    },
}

/// Why a process leaves to be started again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Restart {
    /// The servers name each other by other numbers than it does.
    Numbers,
    /// The configuration in force has something that no running process can change.
    Devices,
}

/// What a node's consent to a file that needs all nodes depends on. While the host
/// [waits](crate::Node::set_waits_for_consent), the file is taken up again whenever this changes.
#[cfg_attr(not(feature = "__internal"), doc(hidden))]
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct ConsentFacts {
    /// What other nodes offer.
    pub proposed: Vec<Digest>,
    /// Whether all members could take part in a change.
    pub(crate) can_change: bool,
    /// The nodes that are absent.
    pub absent: NodeSet,
    /// The groups that are in maintenance.
    pub in_maintenance: GroupSet,
    /// Whether the disk has the texts that this node knows.
    pub is_saved: bool,
    /// Whether no change can go on that rests on an earlier consent of this node. For as long as a
    /// silence takes to be noticed, it has offered no such file, and all nodes have been present
    /// without a change under way.
    pub is_calm: bool,
}

/// How far a reload is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) enum Reading {
    #[default]
    Nothing,
    File,
    /// Another reload was asked for while the file was being read.
    FileAndAgain,
}

/// What is known of the configuration file.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Reload {
    /// Whether the file is read once the keys are.
    pub(crate) awaits_keys: bool,
    pub(crate) reading: Reading,
    /// What is wrong with the file.
    pub(crate) error: Option<String>,
    /// The plain digest of the file that was read last, and the epoch in which it was read first.
    pub(crate) last_read: (u32, u32),
    /// The digest of the configuration that the engine has last told of.
    pub(crate) running: u32,
    /// What the engine has beside the configuration in force.
    pub(crate) offered: Option<File>,
    /// The change whose votes are counted: what it takes away is gone.
    pub(crate) next: Option<Digest>,
    pub(crate) waits_for_group: bool,
    /// Whether a change of the services on every node waits for the consent of any node.
    pub(crate) waits_for_consent: bool,
    pub(crate) restart: Option<Restart>,
    /// The file of this server.
    pub(crate) own: File,
    /// Whether `apply` has written the file that is being read.
    pub(crate) is_applied: bool,
    /// The wish that goes to the engine with that file.
    pub(crate) wish: Option<Wish>,
    /// Whether the disk may lack the text of the configuration in force.
    pub(crate) lacks_text: bool,
    /// What the host had to go by at the last look, while it waits for consent.
    pub(crate) facts: Option<ConsentFacts>,
    /// When it was last not [calm](ConsentFacts::is_calm).
    pub(crate) stirred: Instant,
}

impl Reload {
    pub(crate) fn is_reading(&self) -> bool {
        self.awaits_keys || self.reading != Reading::Nothing
    }
}

#[cfg(test)]
mod tests {
    use lifesign_core::node::NodeId;

    use super::*;

    #[test]
    fn no_wish_leaves_out_a_node_that_a_file_needs() {
        let without = Wish::Without(NodeId::new(1).into_iter().collect());
        let file = File { needs_all_nodes: true, ..File::default() };
        let all = Wish::Without(NodeSet::EMPTY);
        let limited = [without, Wish::Living, Wish::Consent].map(|wish| file.limit(wish));
        assert_eq!(limited, [all, all, Wish::Consent]);
        assert_eq!(File::default().limit(without), without);
    }
}
