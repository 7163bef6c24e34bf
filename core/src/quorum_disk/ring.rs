//! The ring of a server's records: rule R4.
//!
//! A marker has nothing but its number, so it is the same whichever start writes it, and when.

use super::layout::{self, Block, Place, RINGS, TURN};
use super::record::Record;
use crate::node::BootId;

/// Returns the newest record of a server with its number, from the `blocks` of both rings.
pub(super) fn newest(id: BootId, place: Place, blocks: &[Block]) -> Option<(u64, Record)> {
    let records = (0..TURN).map(|slot| record_block(place, slot.into()));
    let records = records.filter_map(|at| layout::read::<(u64, Record)>(id, blocks, at));
    records.max_by_key(|(number, _)| *number)
}

fn marker_block(place: Place, number: u64) -> u16 {
    let slot = number.checked_rem(TURN.into()).and_then(|slot| u16::try_from(slot).ok());
    place.ring().saturating_add(slot.unwrap_or_default())
}

fn record_block(place: Place, number: u64) -> u16 {
    marker_block(place, number).saturating_add(TURN)
}

/// The own ring.
#[derive(Clone, Debug, Hash)]
pub(super) struct Ring {
    id: BootId,
    place: Place,
    /// The largest number that was reserved, and whether this start did so and has not used it.
    reserved: u64,
    is_unused: bool,
    /// The number of the newest record that is known to be on the disk.
    newest: u64,
    /// That record, unless a later one may be there or may still land.
    saved: Option<Record>,
}

/// A write to the own ring.
#[derive(Clone, Copy, Debug, Hash)]
pub(super) enum Append {
    Marker(u64),
    Record,
}

impl Ring {
    /// Goes on after what earlier starts have left in `blocks`, and returns their record.
    pub(super) fn load(id: BootId, place: Place, blocks: &[Block]) -> (Self, Record) {
        let (newest, record) = newest(id, place, blocks).unwrap_or_default();
        let markers = (0..TURN).map(|slot| marker_block(place, slot.into()));
        let reserved = markers.filter_map(|at| layout::read(id, blocks, at)).fold(newest, u64::max);
        (Self { id, place, reserved, is_unused: false, newest, saved: None }, record)
    }

    pub(super) const fn newest(&self) -> u64 {
        self.newest
    }

    pub(super) const fn saved(&self) -> Option<&Record> {
        self.saved.as_ref()
    }

    /// Puts the next write on the way to `record` into `block`, and returns where it goes.
    pub(super) fn append(&mut self, record: &Record, block: &mut Block) -> (u16, Append) {
        if core::mem::take(&mut self.is_unused) {
            self.saved = None;
            layout::write(self.id, &(self.reserved, record), block);
            return (RINGS.saturating_add(record_block(self.place, self.reserved)), Append::Record);
        }
        let mut number = self.reserved.saturating_add(1);
        if record_block(self.place, number) == record_block(self.place, self.newest) {
            number = number.saturating_add(1);
        }
        layout::write(self.id, &number, block);
        (RINGS.saturating_add(marker_block(self.place, number)), Append::Marker(number))
    }

    /// Handles that a write on the way to `record` was answered.
    pub(super) fn handle_written(&mut self, append: Append, record: &Record) {
        match append {
            Append::Marker(number) => (self.reserved, self.is_unused) = (number, true),
            Append::Record => (self.newest, self.saved) = (self.reserved, Some(record.clone())),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::vec::Vec;

    use super::super::layout::{AREA_BLOCKS, CONTENT_LEN};
    use super::*;
    use crate::group::{GroupId, Token};

    const ID: BootId = BootId::new(1);
    const PLACE: Place = Place::Second;

    struct Disk(Vec<Block>);

    impl Disk {
        fn new() -> Self {
            Self(std::vec![[0; CONTENT_LEN]; AREA_BLOCKS.into()])
        }

        fn load(&self) -> (Ring, Token) {
            let (ring, record) = Ring::load(ID, PLACE, &self.0[RINGS.into()..]);
            (ring, record.token(GroupId::at(0).unwrap()))
        }

        /// Writes all that a record with `token` needs, and returns its own write unanswered.
        fn begin(&mut self, ring: &mut Ring, token: u32) -> (usize, Block, Record) {
            let (mut record, mut block) = (Record::default(), [0; CONTENT_LEN]);
            record.raise_token(GroupId::at(0).unwrap(), Token(token));
            loop {
                let (at, append) = ring.append(&record, &mut block);
                if matches!(append, Append::Record) {
                    return (at.into(), block, record);
                }
                self.0[usize::from(at)] = block;
                ring.handle_written(append, &record);
            }
        }

        fn save(&mut self, ring: &mut Ring, token: u32) {
            let (at, block, record) = self.begin(ring, token);
            self.0[at] = block;
            ring.handle_written(Append::Record, &record);
        }
    }

    #[test]
    fn a_late_write_of_an_earlier_start_lowers_nothing_within_a_turn() {
        for later in 2..=TURN.into() {
            let mut disk = Disk::new();
            let (at, late, _) = disk.begin(&mut disk.load().0, 1);
            (2..=later).for_each(|token| disk.save(&mut disk.load().0, token));
            disk.0[at] = late;
            assert_eq!(disk.load().1, Token(later));
        }
    }

    #[test]
    fn torn_writes_without_end_spare_the_newest_record() {
        let mut disk = Disk::new();
        let mut ring = disk.load().0;
        disk.save(&mut ring, 1);
        for _ in 0..3 * TURN {
            let (at, ..) = disk.begin(&mut ring, 2);
            disk.0[at] = [0xff; CONTENT_LEN];
            assert_eq!((disk.load().1, ring.saved()), (Token(1), None));
        }
    }
}
