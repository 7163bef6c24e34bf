//! Flash as the store sees it.

/// The shortest area: it has room for the largest settings and some more entries.
pub const MIN_AREA_LEN: usize = 1024;
/// A word that is erased.
pub(super) const BLANK: u32 = u32::MAX;

/// One of the two areas of a store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Area {
    /// The one that is used first.
    First,
    /// The other.
    Second,
}

impl Area {
    pub(super) const BOTH: [Self; 2] = [Self::First, Self::Second];

    pub(super) const fn other(self) -> Self {
        match self {
            Self::First => Self::Second,
            Self::Second => Self::First,
        }
    }
}

/// Memory that keeps what is written without power: flash, or what stands in for it.
pub trait Medium {
    /// Returns the length of each area, in bytes: at least [`MIN_AREA_LEN`].
    fn area_len(&self) -> usize;

    /// Returns the word at `offset`, in bytes; all ones beyond the end.
    fn read(&self, area: Area, offset: usize) -> u32;

    /// Makes all words of `area` ones. Power may be cut in the middle of it.
    fn erase(&mut self, area: Area);

    /// Writes a word that was erased before. Whether it has worked is read back.
    fn program(&mut self, area: Area, offset: usize, word: u32);

    /// Writes whole words that follow each other, each with its lowest byte first. A medium that is
    /// written by pages does that in fewer steps.
    fn program_all(&mut self, area: Area, offset: usize, bytes: &[u8]) {
        let mut at = offset;
        for word in bytes.as_chunks().0 {
            self.program(area, at, u32::from_le_bytes(*word));
            at = at.saturating_add(4);
        }
    }
}

/// Returns the bytes of `area` from `offset` on, which is that of a word, and then ones.
pub(super) fn bytes(medium: &impl Medium, area: Area, offset: usize) -> impl Iterator<Item = u8> {
    let offsets = core::iter::successors(Some(offset), |at| at.checked_add(4));
    offsets.flat_map(move |at| medium.read(area, at).to_le_bytes())
}

/// Returns the CRC-32 (IEEE 802.3) of `bytes`.
pub(super) fn check(bytes: impl Iterator<Item = u8>) -> u32 {
    static CRC: crc::Crc<u32> = crc::Crc::<u32>::new(&crc::CRC_32_ISO_HDLC);
    let mut digest = CRC.digest();
    bytes.for_each(|byte| digest.update(&[byte]));
    digest.finalize()
}
