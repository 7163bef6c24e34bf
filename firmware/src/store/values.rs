//! A list of values as bytes: for each its kind in one byte, its length in two, and the value.
//!
//! Numbers are little-endian, and other values in postcard's format. An empty value means that
//! there is none. Values of kinds that this firmware does not know are kept.

/// The longest list, in bytes. The kinds below take 930 at most.
pub(super) const MAX_LEN: usize = 1280;

/// What a value means.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Kind(pub(super) u8);

impl Kind {
    /// How often an area was begun.
    pub(super) const GENERATION: Self = Self(0);
    pub(super) const SETTINGS: Self = Self(1);
    pub(super) const EXTENSION: Self = Self(2);
    pub(super) const STARTS: Self = Self(3);
    pub(super) const TOKENS: Self = Self(4);
    /// In milliseconds.
    pub(super) const WAIT: Self = Self(5);
    pub(super) const RECORD: Self = Self(6);
    /// The name of a group and its floor, one after the other.
    pub(super) const FLOORS: Self = Self(7);
}

/// Values of different kinds. It is no `Vec`, which constant functions cannot read.
#[derive(Clone, Debug)]
pub(super) struct Values {
    bytes: [u8; MAX_LEN],
    len: usize,
}

impl Default for Values {
    fn default() -> Self {
        Self { bytes: [0; MAX_LEN], len: 0 }
    }
}

impl Values {
    pub(super) const fn as_bytes(&self) -> &[u8] {
        match self.bytes.split_at_checked(self.len) {
            Some((used, _)) => used,
            None => &[],
        }
    }

    pub(super) const fn get(&self, kind: Kind) -> &[u8] {
        match find(self.as_bytes(), kind) {
            Some(value) => value,
            None => &[],
        }
    }

    /// Returns a value that is a number, or 0.
    pub(super) const fn number(&self, kind: Kind) -> u32 {
        match self.get(kind).first_chunk() {
            Some(bytes) => u32::from_le_bytes(*bytes),
            None => 0,
        }
    }

    /// Adds a value of a kind that is not there yet, unless there is no room.
    pub(super) fn push(&mut self, kind: Kind, value: &[u8]) -> Option<()> {
        let [low, high] = u16::try_from(value.len()).ok()?.to_le_bytes();
        self.extend([kind.0, low, high].into_iter().chain(value.iter().copied()))
    }

    /// Adds the bytes of a list, unless there is no room.
    pub(super) fn extend(&mut self, bytes: impl Iterator<Item = u8>) -> Option<()> {
        for byte in bytes {
            *self.bytes.get_mut(self.len)? = byte;
            self.len = self.len.saturating_add(1);
        }
        Some(())
    }

    /// Adds those of the `older` values whose kinds are missing, unless there is no room.
    pub(super) fn complete(&mut self, older: &Self) -> Option<()> {
        let mut rest = older.as_bytes();
        while let Some((kind, value, behind)) = first(rest) {
            if find(self.as_bytes(), kind).is_none() {
                self.push(kind, value)?;
            }
            rest = behind;
        }
        Some(())
    }
}

/// Returns the first value of a list with its kind, and the rest of the list.
const fn first(list: &[u8]) -> Option<(Kind, &[u8], &[u8])> {
    let [kind, low, high, rest @ ..] = list else { return None };
    match rest.split_at_checked(u16::from_le_bytes([*low, *high]) as usize) {
        Some((value, rest)) => Some((Kind(*kind), value, rest)),
        None => None,
    }
}

const fn find(mut list: &[u8], wanted: Kind) -> Option<&[u8]> {
    while let Some((kind, value, rest)) = first(list) {
        if kind.0 == wanted.0 {
            return Some(value);
        }
        list = rest;
    }
    None
}
