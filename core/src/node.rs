//! The ids of nodes, of their starts, of clusters and of links.

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::numbered::numbered;

/// The most servers of a cluster.
pub const MAX_NODES: usize = 16;
/// The most witnesses of a cluster. An odd number of them is used.
pub const MAX_WITNESSES: usize = 3;
/// The most members of a cluster, servers and witnesses together.
pub const MAX_MEMBERS: usize = MAX_NODES + MAX_WITNESSES;
/// The most links of a cluster.
pub const MAX_LINKS: usize = 8;

/// [`MAX_NODES`] in the type of ids.
const NODES: u8 = 16;
const _: () = assert!(NODES as usize == MAX_NODES, "ids count the same nodes as tables");

numbered! {
    /// A member of a cluster: a server (0 to 15, in the order of the settings) or a witness (16 to
    /// 18).
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
    #[serde(try_from = "u8", into = "u8")]
    NodeId below MAX_MEMBERS;
    /// A set of members.
    #[derive(
        Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
    )]
    NodeSet of u32
}

impl NodeId {
    /// Returns the id of a witness, counted from 0, or `None` if there can be no such witness.
    #[must_use]
    pub const fn witness(number: u8) -> Option<Self> {
        Self::new(NODES.saturating_add(number))
    }

    /// Returns the number of this witness, counted from 0, or `None` if this is a server.
    #[must_use]
    pub const fn witness_number(self) -> Option<u8> {
        self.0.checked_sub(NODES)
    }

    /// Returns whether this is a witness, and not a server.
    #[must_use]
    pub const fn is_witness(self) -> bool {
        self.0 >= NODES
    }
}

/// One start of one member: 64 random bits, drawn at that start. They distinguish its frames,
/// promises and echoes from those of every earlier start.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BootId(u64);

impl BootId {
    /// Returns the boot id with these random bits.
    #[must_use]
    pub const fn new(random: u64) -> Self {
        Self(random)
    }

    /// Returns the bits.
    #[must_use]
    pub const fn bits(self) -> u64 {
        self.0
    }
}

// Serialized as eight bytes and not as a varint, which would need ten for random bits.
impl Serialize for BootId {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.to_le_bytes().serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for BootId {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Self(u64::from_le_bytes(<[u8; 8]>::deserialize(deserializer)?)))
    }
}

/// The name of a member in frames of version 2: the first 4 bytes of SHA-256("lifesign member " +
/// name).
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct MemberName(pub [u8; 4]);

impl MemberName {
    /// Returns the name in frames of the server called `name`. That of a witness is made of its
    /// number, as its own settings do not name it.
    #[must_use]
    pub fn of(member: NodeId, name: &str) -> Self {
        const { assert!(MAX_WITNESSES < 10, "the number of a witness is one digit") };
        let hash = match member.witness_number() {
            Some(number) => {
                let digit = (b'1'..=b'9').nth(number.into()).unwrap_or_default();
                Sha256::new_with_prefix("lifesign witness ").chain_update([digit])
            }
            None => Sha256::new_with_prefix("lifesign member ").chain_update(name),
        };
        Self(hash.finalize().first_chunk().copied().unwrap_or_default())
    }
}

/// A cluster. The id distinguishes clusters that share a network or a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ClusterId(pub u32);

numbered! {
    /// A link: one way to reach peers, by its place in the settings, 0 to 7. A number means the
    /// same link on every node.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
    LinkId below MAX_LINKS;
    /// A set of links.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
    LinkSet of u8
}

/// Moves the entries of a table to other places: it had one for each of the first members, in their
/// order, and has one for each of the second from now on. New members get an `empty` one.
pub(crate) fn rearranged<T, const LEN: usize>(
    table: &mut [T; LEN],
    (before, after): (NodeSet, NodeSet),
    empty: impl Fn() -> T,
) {
    let old = core::mem::replace(table, core::array::from_fn(|_| empty()));
    for (node, entry) in before.iter().zip(old) {
        let place = after.place(node);
        if let Some(slot) = place.and_then(|place| table.get_mut(place)) {
            *slot = entry;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_beyond_the_last_participant_are_refused() {
        assert_eq!(NodeId::new(18).map(NodeId::number), Some(18));
        assert_eq!(NodeId::new(19), None);
        assert_eq!(NodeId::witness(0).map(NodeId::number), Some(16));
        assert_eq!(NodeId::witness(3), None);
        for number in 0..u8::try_from(MAX_WITNESSES).unwrap() {
            let witness = NodeId::witness(number).unwrap();
            assert_eq!(witness.witness_number(), Some(number));
        }
        assert_eq!(NodeId::new(15).unwrap().witness_number(), None);
        assert_eq!(NodeId::witness(255), None);
    }
}
