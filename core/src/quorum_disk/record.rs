//! What the disk remembers of one server: rule R3.

use heapless::Vec;
use serde::{Deserialize, Serialize};

use super::server::Server;
use crate::change::Version;
use crate::floor::{GroupName, Mark};
use crate::group::{GroupId, MAX_GROUPS, Token};
use crate::time::{Duration, Instant};

/// The record of a server.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Record {
    pub(super) version: Version,
    /// For each group: the promise in milliseconds, and the largest token.
    groups: [(u32, Token); MAX_GROUPS],
    floors: Vec<(GroupName, Mark), MAX_GROUPS>,
}

impl Record {
    pub(super) fn promise(&self, group: GroupId) -> Duration {
        Duration::from_millis(self.groups.get(group.index()).map_or(0, |it| it.0).into())
    }

    pub(super) fn token(&self, group: GroupId) -> Token {
        self.groups.get(group.index()).map(|it| it.1).unwrap_or_default()
    }

    pub(super) fn floor(&self, name: GroupName) -> Option<Mark> {
        self.floors.iter().find(|it| it.0 == name).map(|it| it.1)
    }

    pub(super) fn raise_token(&mut self, group: GroupId, token: Token) {
        if let Some((_, largest)) = self.groups.get_mut(group.index()) {
            *largest = token.max(*largest);
        }
    }

    /// Raises a floor. For a new one it may forget that of a group which the server does not have
    /// any more: both servers have had it when they agreed on that.
    pub(super) fn raise_floor(&mut self, name: GroupName, floor: Mark, server: &Server<'_>) {
        if let Some((_, known)) = self.floors.iter_mut().find(|it| it.0 == name) {
            *known = floor.max(*known);
            return;
        }
        if self.floors.is_full() {
            self.floors.retain(|it| server.floor_names().any(|name| name == it.0));
        }
        let _room = self.floors.push((name, floor));
    }
}

/// The record that a server needs on the disk.
#[derive(Clone, Debug, Hash)]
pub(super) struct Needed {
    pub(super) record: Record,
    /// When the promise of each group has run out at the latest.
    promised: [Instant; MAX_GROUPS],
}

impl Needed {
    /// Begins with the record of an earlier start.
    pub(super) fn new(record: Record, now: Instant) -> Self {
        let promised = record.groups.map(|(millis, _)| now + Duration::from_millis(millis.into()));
        Self { record, promised }
    }

    /// Takes over the lengths of the server's promises, for a read that may be sent `now`.
    pub(super) fn follow_promises(
        &mut self,
        mut promises: impl Iterator<Item = Duration>,
        now: Instant,
    ) {
        for ((recorded, _), until) in self.record.groups.iter_mut().zip(&mut self.promised) {
            let promise = promises.next().unwrap_or_default();
            let millis = u32::try_from(promise.as_micros().div_ceil(1000)).unwrap_or(u32::MAX);
            if millis >= *recorded || now.has_reached(*until) {
                (*recorded, *until) = (millis, now + promise);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::layout::{self, CONTENT_LEN};
    use super::*;
    use crate::node::BootId;

    #[test]
    fn a_shorter_promise_is_recorded_when_the_longer_one_has_run_out_also_after_a_restart() {
        let (ms, group) = (Duration::from_millis, GroupId::at(0).unwrap());
        let recorded = |needed: &mut Needed, promise, now| {
            needed.follow_promises([ms(promise)].into_iter(), Instant::ZERO + ms(now));
            needed.record.promise(group).as_millis()
        };
        let mut needed = Needed::new(Record::default(), Instant::ZERO);
        let steps = [(20, 0), (50, 1), (50, 10), (20, 59), (20, 60), (50, 61)];
        assert_eq!(steps.map(|it| recorded(&mut needed, it.0, it.1)), [20, 50, 50, 50, 20, 50]);
        let mut needed = Needed::new(needed.record, Instant::ZERO + ms(100));
        assert_eq!([149, 150].map(|now| recorded(&mut needed, 20, now)), [50, 20]);
    }

    #[test]
    fn the_longest_record_fits_into_a_block() {
        let floor = (GroupName::from(u32::MAX), Mark::new(u16::MAX, Token(u32::MAX), u32::MAX));
        let record = Record {
            version: Version { epoch: u32::MAX, digest: [255; 4] },
            groups: [(u32::MAX, Token(u32::MAX)); MAX_GROUPS],
            floors: Vec::from_array([floor; MAX_GROUPS]),
        };
        let (id, mut blocks) = (BootId::new(u64::MAX), [[0; CONTENT_LEN]]);
        layout::write(id, &(u64::MAX, &record), &mut blocks[0]);
        assert_eq!(layout::read(id, &blocks, 0), Some((u64::MAX, record)));
    }
}
