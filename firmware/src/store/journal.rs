//! Format 2 of the store: entries that are appended to one of two areas.
//!
//! | bytes | field of an entry |
//! |---|---|
//! | 2 | `J2` |
//! | 2 | n, little-endian |
//! | 4 | CRC-32 of the entry's offset in four bytes and of the values, little-endian |
//! | n | [values](super::values), which replace the earlier ones of their kinds |
//! | 0 to 3 | ones, up to the next word |
//!
//! The first entry of an area has all values and the next generation; of two areas, that of the
//! later generation is in use. So power can be cut at any moment: an entry counts as a whole or not
//! at all. Each is written twice, since one that has decayed would look like one that was cut
//! short, and the dongle would forget what it has acted on.

use heapless::Vec;

use super::medium::{Area, BLANK, Medium, bytes, check};
use super::values::{Kind, MAX_LEN, Values};

const HEAD_LEN: usize = 8;
const COPIES: usize = 2;
/// In how many places an entry is tried, of which some may be worn.
const ATTEMPTS: usize = 4;

/// What could not be saved, because the medium does not take it. What was saved before holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NotSaved;

/// Whether a write may erase an area, for which the processor stands still.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Erase {
    Allowed,
    Forbidden,
}

/// The journal on a medium.
#[derive(Clone, Debug)]
pub(super) struct Journal<M> {
    medium: M,
    used: Contents,
    /// Whether there are values that no entry has.
    has_imports: bool,
    /// Whether the spare area was erased, or that has failed, since it was last written.
    is_spare_tried: bool,
}

/// What an area holds.
#[derive(Clone, Debug)]
struct Contents {
    area: Area,
    values: Values,
    /// From where on it is blank.
    end: usize,
    /// How many runs of words are no entry.
    damaged: u32,
}

impl<M: Medium> Journal<M> {
    pub(super) fn open(medium: M) -> Self {
        let [first, second] = Area::BOTH.map(|area| Contents::read(&medium, area));
        let mut used = if first.generation() > second.generation() { first } else { second };
        if used.generation() == 0 {
            (used.values, used.damaged) = (Values::default(), 0);
        }
        Self { medium, used, has_imports: false, is_spare_tried: false }
    }

    pub(super) const fn values(&self) -> &Values {
        &self.used.values
    }

    pub(super) const fn damaged(&self) -> u32 {
        self.used.damaged
    }

    pub(super) const fn medium(&self) -> &M {
        &self.medium
    }

    /// Returns the area that is begun next.
    const fn spare(&self) -> Area {
        self.used.area.other()
    }

    /// Returns whether there could be an entry for which the area in use has no room.
    pub(super) fn is_nearly_full(&self) -> bool {
        !self.has_room(self.used.end, MAX_LEN)
    }

    /// Takes `values` that `area` holds in another format. The next write saves them too.
    pub(super) fn import(&mut self, values: &Values, area: Area) {
        self.used.apply(values.clone());
        self.has_imports = true;
        if self.used.generation() == 0 {
            self.used.area = area;
        }
    }

    /// Saves all of `changes`, or none.
    pub(super) fn write(&mut self, changes: &Values, erase: Erase) -> Result<(), NotSaved> {
        let mut all = changes.clone();
        all.complete(&self.used.values).ok_or(NotSaved)?;
        let Contents { area, mut end, .. } = self.used;
        let entry = if self.has_imports { &all } else { changes };
        let is_appended = self.used.generation() > 0 && self.append(area, &mut end, entry);
        self.used.end = end;
        if is_appended {
            self.used.values = all;
        } else {
            self.begin_spare(&all, erase)?;
        }
        self.has_imports = false;
        Ok(())
    }

    /// Erases the spare area ahead of time. A failure shows when the area is needed.
    pub(super) fn erase_spare(&mut self) {
        if !core::mem::replace(&mut self.is_spare_tried, true) {
            let _blank = self.make_blank(self.spare(), Erase::Allowed);
        }
    }

    /// Erases `area` unless it is blank.
    pub(super) fn make_blank(&mut self, area: Area, erase: Erase) -> Result<(), NotSaved> {
        if erase == Erase::Allowed && !self.is_blank(area) {
            self.medium.erase(area);
        }
        if self.is_blank(area) { Ok(()) } else { Err(NotSaved) }
    }

    fn is_blank(&self, area: Area) -> bool {
        let mut words = 0..self.medium.area_len() / 4;
        words.all(|at| self.medium.read(area, at.saturating_mul(4)) == BLANK)
    }

    fn begin_spare(&mut self, all: &Values, erase: Erase) -> Result<(), NotSaved> {
        let (area, mut values, mut end) = (self.spare(), Values::default(), 0);
        let generation = self.used.generation().checked_add(1).ok_or(NotSaved)?;
        values.push(Kind::GENERATION, &generation.to_le_bytes()).ok_or(NotSaved)?;
        values.complete(all).ok_or(NotSaved)?;
        self.make_blank(area, erase)?;
        if !self.append(area, &mut end, &values) {
            return Err(NotSaved);
        }
        self.used = Contents { area, values, end, damaged: 0 };
        self.is_spare_tried = false;
        Ok(())
    }

    fn has_room(&self, end: usize, len: usize) -> bool {
        entry_len(len).saturating_mul(COPIES) <= self.medium.area_len().saturating_sub(end)
    }

    /// Writes an entry at `end`, which moves on, and returns whether a start would find it.
    fn append(&mut self, area: Area, end: &mut usize, values: &Values) -> bool {
        let (values, mut copies) = (values.as_bytes(), 0);
        if !self.has_room(*end, values.len()) {
            return false;
        }
        for _ in 0..ATTEMPTS {
            let (at, next) = (*end, end.saturating_add(entry_len(values.len())));
            if copies == COPIES || next > self.medium.area_len() {
                break;
            }
            *end = next;
            self.medium.program_all(area, at, &entry(at, values));
            copies = copies.saturating_add(whole_len(&self.medium, area, at).is_some().into());
        }
        copies > 0
    }
}

impl Contents {
    fn read(medium: &impl Medium, area: Area) -> Self {
        let mut found = Self { area, values: Values::default(), end: 0, damaged: 0 };
        let (mut at, mut is_damaged) = (0, false);
        while at < medium.area_len() {
            let is_blank = medium.read(area, at) == BLANK;
            if let Some(len) = whole_len(medium, area, at) {
                let mut values = Values::default();
                values.extend(bytes(medium, area, at.saturating_add(HEAD_LEN)).take(len));
                found.apply(values);
                (at, is_damaged) = (at.saturating_add(entry_len(len)), false);
            } else {
                found.damaged = found.damaged.saturating_add((!is_blank && !is_damaged).into());
                (at, is_damaged) = (at.saturating_add(4), is_damaged || !is_blank);
            }
            if !is_blank {
                found.end = at;
            }
        }
        found
    }

    fn apply(&mut self, mut changes: Values) {
        // No entry is written with which there would be no room.
        if changes.complete(&self.values).is_some() {
            self.values = changes;
        }
    }

    /// Returns 0 for an area that was not begun.
    const fn generation(&self) -> u32 {
        self.values.number(Kind::GENERATION)
    }
}

/// Returns the length of an entry with `len` bytes of values.
const fn entry_len(len: usize) -> usize {
    len.saturating_add(HEAD_LEN + 3) & !3
}

fn entry(at: usize, values: &[u8]) -> Vec<u8, { entry_len(MAX_LEN) }> {
    let [low, high, ..] = values.len().to_le_bytes();
    let sum = entry_check(at, values.iter().copied()).to_le_bytes();
    let mut entry = Vec::new();
    for part in [&[b'J', b'2', low, high], &sum, values] {
        let _room = entry.extend_from_slice(part);
    }
    let _room = entry.resize(entry_len(values.len()), 0xff);
    entry
}

/// Returns how many bytes of values the entry at `at` has, if there is a whole one.
fn whole_len(medium: &impl Medium, area: Area, at: usize) -> Option<usize> {
    let [b'J', b'2', low, high] = medium.read(area, at).to_le_bytes() else { return None };
    let len = Some(u16::from_le_bytes([low, high]).into()).filter(|len| *len <= MAX_LEN)?;
    let values = bytes(medium, area, at.saturating_add(HEAD_LEN)).take(len);
    (entry_check(at, values) == medium.read(area, at.saturating_add(4))).then_some(len)
}

fn entry_check(at: usize, values: impl Iterator<Item = u8>) -> u32 {
    check(at.to_le_bytes().into_iter().take(4).chain(values))
}
