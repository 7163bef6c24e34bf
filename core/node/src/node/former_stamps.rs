//! Stamps that were saved under a name which the configuration no longer has.
//!
//! Floors and stamps are kept by the names of group and service. Under a new name the voters know
//! no floor, so the first promotion waits for every node. A stamp belongs to the data, though. So
//! until that promotion each replica reports its former stamp, as one of a founding, with the
//! former floor. That never gives a right: it only bars those whose data was stale.
//!
//! The first mark under a new name lies above all former ones. So if a name returns, its old floor
//! is below the stamps of the time between, and they count in the same way.

use alloc::vec::Vec;

use lifesign_core::floor::{GroupName, Mark};
use lifesign_core::group::GroupId;

use super::Node;
use crate::effect::Save;
use crate::engine::Driven;
use crate::stamp::{Source, Stamp};

/// What a replica was under its former name.
#[derive(Clone, Copy, Debug)]
pub(super) struct Former {
    pub(super) stamp: Stamp,
    pub(super) floor: Mark,
    /// Whether it may have been one of several services.
    pub(super) is_doubtful: bool,
}

impl<E: Driven> Node<E> {
    /// Returns the stamps that belong on the disk.
    #[must_use]
    pub fn stamps(&self) -> Vec<(GroupName, Stamp)> {
        let present =
            self.groups.iter().filter_map(|group| group.config.replica?.floor.zip(group.stamp()));
        present.chain(self.former_stamps.iter().copied()).collect()
    }

    /// Gives each group the stamp with its name, and keeps the others.
    pub(super) fn take_in_stamps(&mut self, stamps: &[(GroupName, Stamp)]) {
        let mut left = stamps.to_vec();
        for group in &mut self.groups {
            let name = group.config.replica.and_then(|config| config.floor);
            let own = left.extract_if(.., |(other, _)| Some(*other) == name).last();
            group.set_stamp(own.map(|(_, stamp)| stamp));
        }
        // Nobody watches that data now, so it has to be compared even if its name returns.
        left.iter_mut().for_each(|(_, stamp)| stamp.source = Source::Founding);
        self.former_stamps = left;
    }

    /// Notes which former stamps may be those of a replica, and drops them once it has been
    /// promoted or has followed.
    pub(super) fn review_former_stamps(&mut self, id: GroupId) {
        let Some((replica, _)) = self.replica(id) else { return };
        if replica.copy.is_settled {
            return;
        }
        let (has_begun, found) = (replica.copy.has_taken_part(), self.fitting_names(id));
        let Some(replica) = self.replica_mut(id) else { return };
        if !has_begun {
            found.into_iter().for_each(|names| replica.copy.former_names = names);
            return;
        }
        replica.copy.is_settled = true;
        let mut done = core::mem::take(&mut replica.copy.former_names);
        for other in self.ids().filter_map(|other| self.replica(other)) {
            done.retain(|name| !other.0.copy.former_names.contains(name));
        }
        if self.former_stamps.extract_if(.., |(name, _)| done.contains(name)).count() > 0 {
            self.save(Save::Stamps);
        }
    }

    /// Returns the names of the former stamps of this copy. If there is none, the copy may have got
    /// another identifier, so any stamp fits that is not for another replica's copy.
    fn fitting_names(&self, id: GroupId) -> Option<Vec<GroupName>> {
        let copy_of = |id| {
            let (replica, config) = self.replica(id)?;
            Some(replica.copy.identity(&config)?.copy)
        };
        let own = copy_of(id)?;
        let is_known = self.former_stamps.iter().any(|(_, stamp)| stamp.copy == own);
        let fits = |stamp: &Stamp| match is_known {
            true => stamp.copy == own,
            false => self.ids().all(|other| copy_of(other) != Some(stamp.copy)),
        };
        let fitting = self.former_stamps.iter().filter(|(_, stamp)| fits(stamp));
        Some(fitting.map(|(name, _)| *name).collect())
    }

    /// Returns what a replica was before, until there is a later floor under its present name.
    pub(super) fn former(&self, id: GroupId) -> Option<Former> {
        let (replica, config) = self.replica(id)?;
        let present = self.engine.floor(id)?.highest();
        if replica.copy.is_settled {
            return None;
        }
        let names = self.fitting_names(id)?;
        let fitting = self.former_stamps.iter().filter(|(name, _)| names.contains(name));
        let (name, stamp) = *fitting.max_by_key(|(_, stamp)| stamp.mark)?;
        let floors = self.engine.member().floors().all();
        let saved = floors.iter().find(|(other, _)| *other == name).map(|(_, floor)| *floor);
        let is_same_copy = config.has_copy && replica.copy.identity(&config)?.copy == stamp.copy;
        let is_doubtful = names.len() > 1 && !is_same_copy;
        let is_own = if config.has_copy { is_same_copy } else { !is_doubtful };
        let has_returned = is_own && replica.copy.stamp.is_none() && stamp.mark > present;
        let floor = saved.unwrap_or_default().max(stamp.mark);
        (present == Mark::default() || has_returned).then_some(Former { stamp, floor, is_doubtful })
    }
}
