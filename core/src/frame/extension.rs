//! What a member adds to some of its frames of version 2. Earlier releases ignore it.

use serde::{Deserialize, Serialize};

use super::{append, take};
use crate::change::Bindings;
use crate::floor::Entries;

/// Stands for a missing [`Extension`] before floors: no heartbeat interval is zero.
const NO_EXTENSION: u8 = 0;

/// The last part of a frame.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tail {
    pub(crate) extension: Option<Extension>,
    pub(crate) floors: Entries,
}

impl Tail {
    /// Writes as much as fits into `buffer` behind its first `at` bytes, and returns where it ends.
    pub(super) fn append(&self, buffer: &mut [u8], at: usize) -> usize {
        let end = match self.extension {
            Some(extension) => append(&extension, buffer, at),
            None if self.floors.is_empty() => at,
            None => append(&NO_EXTENSION, buffer, at),
        };
        let lists = (1..=self.floors.len()).rev().filter_map(|count| self.floors.get(..count));
        let mut ends = lists.filter(|_| end > at).map(|list| append(&list, buffer, end));
        ends.find(|longer| *longer > end).unwrap_or(end)
    }

    /// Returns what follows it.
    pub(super) fn read<'b>(&mut self, bytes: &'b [u8]) -> &'b [u8] {
        let mut rest = match (bytes, take(bytes)) {
            ([NO_EXTENSION, rest @ ..], _) => rest,
            (_, Ok((extension, rest))) => {
                self.extension = Some(extension);
                rest
            }
            (_, Err(_)) => return &[],
        };
        (self.floors, rest) = take(rest).unwrap_or_default();
        rest
    }
}

/// What a server says of its settings now and then.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Extension {
    /// The heartbeat interval, for witnesses.
    pub(crate) heartbeat_us: u32,
    /// The dead time, for witnesses.
    pub(crate) dead_us: u32,
    /// Those of the settings in force, for servers.
    pub(crate) bindings: Bindings,
}

/// The length of the longest extension, in bytes.
pub(super) const MAX_EXTENSION_LEN: usize = 5 + 5 + 4 + 4;
