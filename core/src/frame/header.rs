//! The header of a frame: who sent it, in which start, and over which link.

use serde::{Deserialize, Serialize};

use super::{FrameError, HEADER_LEN, VERSION, VERSION_2};
use crate::auth::KeyId;
use crate::node::{BootId, ClusterId, LinkId, NodeId};

/// The kind of a link. The tag covers it, so a frame that was sent on one kind of link is refused
/// on another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum LinkClass {
    /// UDP over IPv4 or IPv6.
    Udp,
    /// Raw Ethernet.
    Ether,
    /// A serial line.
    Serial,
}

impl LinkClass {
    const fn number(self) -> u8 {
        match self {
            Self::Udp => 1,
            Self::Ether => 2,
            Self::Serial => 3,
        }
    }

    const fn from_number(number: u8) -> Option<Self> {
        match number {
            1 => Some(Self::Udp),
            2 => Some(Self::Ether),
            3 => Some(Self::Serial),
            _ => None,
        }
    }
}

/// The part of a frame that is the same in every version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Header {
    /// The kind of the link that it was sent on.
    pub class: LinkClass,
    /// The link that it was sent on.
    pub link: LinkId,
    /// The member that sent it.
    pub sender: NodeId,
    /// The key that made the tag.
    pub key: KeyId,
    /// The cluster that it belongs to.
    pub cluster: ClusterId,
    /// The start of the sender that it belongs to.
    pub boot: BootId,
    /// Its number among the frames of that start.
    pub sequence: u64,
}

/// The bytes of a header are three words of eight: version, link, sender, key and cluster; boot id;
/// sequence number. The link's byte has its class in the high four bits and its number in the low
/// four.
type Words = [[u8; 8]; 3];
const _: () = assert!(size_of::<Words>() == HEADER_LEN, "the words are the whole header");

impl Header {
    /// Writes this header to the beginning of `buffer`.
    pub(super) fn write(self, version: u8, buffer: &mut [u8]) {
        let link = self.class.number() << 4 | self.link.number();
        let [c0, c1, c2, c3] = self.cluster.0.to_le_bytes();
        let first = [version, link, self.sender.number(), self.key.0, c0, c1, c2, c3];
        let words: Words = [first, self.boot.bits().to_le_bytes(), self.sequence.to_le_bytes()];
        for (to, word) in buffer.as_chunks_mut().0.iter_mut().zip(words) {
            *to = word;
        }
    }

    /// Reads the header at the beginning of `bytes`, and which version the frame has.
    pub(super) fn read(bytes: &[u8]) -> Result<(u8, Self), FrameError> {
        let [first, boot, sequence, ..] = bytes.as_chunks::<8>().0 else {
            return Err(FrameError::Length);
        };
        let [version, link, sender, key, cluster @ ..] = *first;
        if version != VERSION && version != VERSION_2 {
            return Err(FrameError::Version);
        }
        let header = Self {
            class: LinkClass::from_number(link >> 4).ok_or(FrameError::Header)?,
            link: LinkId::new(link & 0x0f).ok_or(FrameError::Header)?,
            sender: NodeId::new(sender).ok_or(FrameError::Header)?,
            key: KeyId(key),
            cluster: ClusterId(u32::from_le_bytes(cluster)),
            boot: BootId::new(u64::from_le_bytes(*boot)),
            sequence: u64::from_le_bytes(*sequence),
        };
        Ok((version, header))
    }
}
