//! What is where on the disk, and the bytes of a block.
//!
//! | block | content |
//! |---|---|
//! | 0 | the [`Label`] |
//! | 1, 2 | the pulse of each server |
//! | 3 to 34 | the ticket of each group |
//! | 64 to 127 | for each server, 16 markers and then 16 records |
//!
//! A block has two bytes of length, so many bytes by postcard, and a CRC-32C of both; numbers are
//! little-endian. The label has [`MAGIC`] and the version of this format before that. Every other
//! content begins with the label's id, so nothing counts that was written for an earlier label.

use crc::{CRC_32_ISCSI, Crc};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::group::GroupId;
use crate::node::{BootId, ClusterId, MemberName};

/// How many bytes at the beginning of each block are used. A block is as long as the caller needs
/// to write it without touching another.
pub const CONTENT_LEN: usize = 1024;
/// The content of a block.
pub type Block = [u8; CONTENT_LEN];
/// How many blocks the disk must have.
pub const AREA_BLOCKS: u16 = RINGS + 2 * RING_LEN;

/// After how many records a ring begins again.
pub(super) const TURN: u16 = 16;
pub(super) const RING_LEN: u16 = 2 * TURN;
pub(super) const RINGS: u16 = 64;
pub(super) const TICKETS: u16 = 3;

const MAGIC: &[u8] = b"lifesign quorum disk\0";
const VERSION: u8 = 1;
const CHECK: Crc<u32> = Crc::<u32>::new(&CRC_32_ISCSI);

/// Whose a disk is. It is written once, when the disk is prepared.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Label {
    /// The cluster.
    pub cluster: ClusterId,
    /// Its servers, in ascending order.
    pub servers: [MemberName; 2],
    /// Distinguishes the disk from every other.
    pub id: BootId,
}

/// Why a block is no label.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum NoLabel {
    /// It is empty, damaged or something else.
    Missing,
    /// It is one of this unknown version.
    Version(u8),
}

impl Label {
    /// Returns the label for these servers. Draw `id` at random.
    #[must_use]
    pub fn new(cluster: ClusterId, [one, other]: [MemberName; 2], id: BootId) -> Self {
        Self { cluster, servers: [one.min(other), one.max(other)], id }
    }

    /// Reads the first block of a disk.
    ///
    /// # Errors
    /// It is no label.
    pub fn read(block: &Block) -> Result<Self, NoLabel> {
        match block.strip_prefix(MAGIC) {
            Some([VERSION, rest @ ..]) => decode(rest).ok_or(NoLabel::Missing),
            Some([version, ..]) => Err(NoLabel::Version(*version)),
            _ => Err(NoLabel::Missing),
        }
    }

    /// Returns the first block of a disk. All others must be zeros.
    #[must_use]
    pub fn to_block(&self) -> Block {
        let mut block = [0; CONTENT_LEN];
        let mut front = MAGIC.iter().chain([&VERSION]);
        block.iter_mut().zip(&mut front).for_each(|(to, from)| *to = *from);
        encode(self, block.get_mut(MAGIC.len() + 1..).unwrap_or_default());
        block
    }

    /// Returns the place of the first server, if the label is for these two.
    pub(super) fn place_of(&self, [own, other]: [MemberName; 2]) -> Option<Place> {
        let places = [([own, other], Place::First), ([other, own], Place::Second)];
        places.into_iter().find(|(servers, _)| *servers == self.servers).map(|(_, place)| place)
    }
}

/// Which of the two servers of a label one is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Place {
    First,
    Second,
}

impl Place {
    pub(super) const fn other(self) -> Self {
        match self {
            Self::First => Self::Second,
            Self::Second => Self::First,
        }
    }

    pub(super) const fn pulse(self) -> u16 {
        match self {
            Self::First => 1,
            Self::Second => 2,
        }
    }

    /// Returns where its ring begins, counted from [`RINGS`].
    pub(super) const fn ring(self) -> u16 {
        match self {
            Self::First => 0,
            Self::Second => RING_LEN,
        }
    }
}

pub(super) fn ticket(group: GroupId) -> u16 {
    TICKETS.saturating_add(group.number().into())
}

/// Makes `block` say `content` for the disk `id`.
pub(super) fn write(id: BootId, content: &impl Serialize, block: &mut Block) {
    block.fill(0);
    encode(&(id, content), block);
}

/// Returns what the block `at` of `blocks` says for the disk `id`.
pub(super) fn read<T: DeserializeOwned>(id: BootId, blocks: &[Block], at: u16) -> Option<T> {
    let (written_for, content): (BootId, T) = decode(blocks.get(usize::from(at))?)?;
    (written_for == id).then_some(content)
}

/// The longest content fits, as a test of the record shows.
fn encode(content: &impl Serialize, bytes: &mut [u8]) -> Option<()> {
    let (length, rest) = bytes.split_first_chunk_mut()?;
    let len = postcard::to_slice(content, rest).ok()?.len();
    *length = u16::try_from(len).ok()?.to_le_bytes();
    let (checked, rest) = bytes.split_at_mut_checked(len.checked_add(2)?)?;
    *rest.first_chunk_mut()? = CHECK.checksum(checked).to_le_bytes();
    Some(())
}

fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    let len = usize::from(u16::from_le_bytes(*bytes.first_chunk()?));
    let (checked, rest) = bytes.split_at_checked(len.checked_add(2)?)?;
    (*rest.first_chunk()? == CHECK.checksum(checked).to_le_bytes()).then_some(())?;
    postcard::from_bytes(checked.get(2..)?).ok()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn label() -> Label {
        let servers = [MemberName([9; 4]), MemberName([2; 4])];
        Label::new(ClusterId(7), servers, BootId::new(0x0102_0304_0506_0708))
    }

    #[test]
    fn the_bytes_of_a_label_stay() {
        let block = label().to_block();
        let bytes = b"lifesign quorum disk\0\x01\x11\0\x07\x02\x02\x02\x02\x09\x09\x09\x09\
                      \x08\x07\x06\x05\x04\x03\x02\x01";
        assert_eq!(block[..bytes.len()], *bytes);
        assert_eq!(Label::read(&block), Ok(label()));
    }

    #[test]
    fn a_label_with_any_wrong_bit_is_none() {
        for bit in 0..45 * 8 {
            let mut block = label().to_block();
            block[bit / 8] ^= 1 << (bit % 8);
            let is_version = bit / 8 == MAGIC.len();
            let expected =
                if is_version { NoLabel::Version(block[bit / 8]) } else { NoLabel::Missing };
            assert_eq!(Label::read(&block), Err(expected), "bit {bit}");
        }
    }

    #[test]
    fn nothing_counts_that_was_written_for_another_label() {
        let mut blocks = [[0; CONTENT_LEN]];
        write(BootId::new(1), &5_u32, &mut blocks[0]);
        assert_eq!([1, 2].map(|id| read::<u32>(BootId::new(id), &blocks, 0)), [Some(5), None]);
    }

    proptest! {
        #[test]
        fn no_bytes_under_a_right_check_cause_a_panic(bytes: [u8; 32], len in 0..99_usize) {
            let (id, mut blocks) = (BootId::new(1), [[0; CONTENT_LEN]]);
            write(id, &(bytes, [[0_u8; 32]; 3].get(..len % 4)), &mut blocks[0]);
            let _record = read::<(u64, super::super::record::Record)>(id, &blocks, 0);
            let _pulse = read::<super::super::pulse::Pulse>(id, &blocks, 0);
            prop_assert_eq!(read::<[u8; 32]>(id, &blocks, 0), Some(bytes));
        }
    }
}
