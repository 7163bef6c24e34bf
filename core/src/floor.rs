//! The floor: which replicas of a group have all acknowledged writes.
//!
//! Each replica has a *stamp* and each voter a *floor*; both are [marks](Mark). A replica is
//! *current* if its stamp is not below the floor, and else *stale*.
//!
//! - **F1** Only a holder with authority makes marks, from its token and a count.
//! - **F2** A voter keeps the largest floor that it hears, and tells only what it has saved. That
//!   counts only in a frame with its promise, and while the authority lasts.
//! - **F3** A claimant whose stamp is below a floor of its quorum withdraws, before it fences.
//! - **F4** A replica is promoted waiting for all others, and follows only a holder, and none
//!   from before its own stamp or floor.
//! - **F5** To go on without a replica, the holder saves a new stamp, has a quorum save it as the
//!   floor, and only then stops waiting.
//! - **F6** To take one in, it waits for it, sees it catch up, and only then sends it the stamp.
//! - **F7** A stamp is for one copy of the data, and void for any other.
//! - **F8** A voter without a floor counts in no claim until a holder has told it one, or, in a
//!   change of the settings, a server that has just heard it from a quorum.
//!
//! *Safety.* A replica had all writes when it was stamped (F3, F6), and has lost none since (F7). A
//! write that it lacks was acknowledged by a primary that did not wait for it. That one began by
//! waiting (F4), so it has raised the floor above all earlier stamps (F1, F5). A quorum had saved
//! that before it promised the group to anybody else (F2). Each later quorum shares a voter with
//! it, which remembers (F8). So F3 refuses the replica.
//!
//! This module is the voter's part. The engine has that of claimant and holder, and its caller the
//! stamps.

use heapless::Vec;
use serde::{Deserialize, Serialize};

use crate::group::{MAX_GROUPS, Token};

/// About how many groups a frame asks, and of how many it tells besides. More take turns.
pub(crate) const PER_FRAME: usize = 3;
/// In how many frames a question is answered.
const REPEATS: u8 = 6;

/// A stamp or a floor. The default is below all that a holder makes.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[non_exhaustive]
pub struct Mark {
    /// How often a person has had a stale replica promoted.
    pub era: u16,
    /// That of the holder.
    pub token: Token,
    /// How many marks the holder had made before.
    pub count: u32,
}

impl Mark {
    /// Returns the mark with these parts.
    #[must_use]
    pub const fn new(era: u16, token: Token, count: u32) -> Self {
        Self { era, token, count }
    }

    /// Returns the mark that the holder with `token` makes after this one.
    #[must_use]
    pub fn next(self, token: Token) -> Self {
        let counted = Self { count: self.count.saturating_add(1), ..self };
        counted.max(Self { token, count: 0, ..self })
    }
}

/// A hash of the name of a group. Its number may come to mean another group.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct GroupName([u8; 4]);

impl From<u32> for GroupName {
    fn from(hash: u32) -> Self {
        Self(hash.to_le_bytes())
    }
}

impl From<GroupName> for u32 {
    fn from(name: GroupName) -> Self {
        Self::from_le_bytes(name.0)
    }
}

/// Why a frame names a floor.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Purpose {
    Answer,
    Question,
    /// A question of a server which knows that there is no higher floor.
    Announcement,
}

/// The floor that the sender of a frame has saved for a group, if any.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub(crate) name: GroupName,
    pub(crate) floor: Option<Mark>,
    pub(crate) purpose: Purpose,
}

pub(crate) type Entries = Vec<Entry, { 2 * PER_FRAME }>;

/// Counts the changes of a voter's floors since its start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Revision(u32);

/// The floors of one voter. By default it keeps none, like one of an earlier release.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Floors<const GROUPS: usize = MAX_GROUPS> {
    is_kept: bool,
    /// The one that was raised last is the last.
    all: Vec<(GroupName, Mark), GROUPS>,
    revision: Revision,
    saved: Revision,
    /// What it was asked, and in how many more frames it answers.
    asked: Vec<(GroupName, u8), PER_FRAME>,
}

impl<const GROUPS: usize> Floors<GROUPS> {
    /// Returns all floors, saved or not.
    #[must_use]
    pub fn all(&self) -> &[(GroupName, Mark)] {
        &self.all
    }

    /// Returns the revision of [`all`](Self::all) while the caller has yet to save it.
    #[must_use]
    pub fn unsaved(&self) -> Option<Revision> {
        Some(self.revision).filter(|revision| *revision != self.saved)
    }

    pub(crate) const fn is_kept(&self) -> bool {
        self.is_kept
    }

    pub(crate) fn keep(&mut self, saved: impl IntoIterator<Item = (GroupName, Mark)>) {
        self.is_kept = true;
        saved.into_iter().for_each(|(name, floor)| self.raise(name, floor));
        self.saved = self.revision;
    }

    pub(crate) fn get(&self, name: GroupName) -> Option<Mark> {
        self.all.iter().find(|it| it.0 == name).map(|it| it.1)
    }

    pub(crate) fn raise(&mut self, name: GroupName, floor: Mark) {
        if self.get(name) >= Some(floor) {
            return;
        }
        // There are more names than groups only after changes. To forget a floor is safe (F8).
        let is_full = self.all.is_full() && self.get(name).is_none();
        let replaced = self.all.first().filter(|_| is_full).map_or(name, |oldest| oldest.0);
        self.all.retain(|it| it.0 != replaced);
        let _room = self.all.push((name, floor));
        self.revision.0 = self.revision.0.wrapping_add(1);
    }

    pub(crate) const fn handle_saved(&mut self, revision: Revision) {
        self.saved = revision;
    }

    /// Takes in the newest frame of a peer, and returns whether it has a new question.
    pub(crate) fn hear(&mut self, entries: &[Entry]) -> bool {
        let mut is_news = false;
        for &Entry { name, floor, purpose } in if self.is_kept { entries } else { &[] } {
            let may_learn = purpose == Purpose::Announcement || self.get(name).is_some();
            if let Some(floor) = floor.filter(|_| may_learn) {
                self.raise(name, floor);
            }
            if purpose != Purpose::Answer {
                is_news |= self.note_question(name);
            }
        }
        is_news
    }

    fn note_question(&mut self, name: GroupName) -> bool {
        let is_new = self.asked.iter().all(|it| it.0 != name);
        let is_full = is_new && self.asked.is_full();
        let replaced = self.asked.first().filter(|_| is_full).map_or(name, |oldest| oldest.0);
        self.asked.retain(|it| it.0 != replaced);
        let _room = self.asked.push((name, REPEATS));
        is_new
    }

    /// Notes that another frame begins.
    pub(crate) fn count_frame(&mut self) {
        self.asked.retain_mut(|(_, left)| left.checked_sub(1).map(|less| *left = less).is_some());
    }

    /// Returns the entries of a frame: these questions, and the answers that are due.
    pub(crate) fn entries(&self, questions: impl Iterator<Item = (GroupName, Purpose)>) -> Entries {
        let mut entries = Entries::new();
        let answers = self.asked.iter().map(|it| (it.0, Purpose::Answer));
        for (name, purpose) in questions.take(PER_FRAME).chain(answers) {
            if self.unsaved().is_none() && entries.iter().all(|it| it.name != name) {
                let _room = entries.push(Entry { name, floor: self.get(name), purpose });
            }
        }
        entries
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DB: GroupName = GroupName([1; 4]);

    const fn mark(token: u32) -> Mark {
        Mark::new(0, Token(token), 0)
    }

    fn voter(saved: &[(GroupName, Mark)]) -> Floors<2> {
        let mut floors = Floors::default();
        floors.keep(saved.iter().copied());
        floors
    }

    /// Returns the answers after a frame with a floor.
    fn ask(voter: &mut Floors<2>, token: u32, purpose: Purpose) -> std::vec::Vec<Option<Mark>> {
        voter.hear(&[Entry { name: DB, floor: Some(mark(token)), purpose }]);
        voter.entries(core::iter::empty()).iter().map(|entry| entry.floor).collect()
    }

    #[test]
    fn a_voter_tells_the_largest_floor_once_it_is_saved() {
        let voter = &mut voter(&[(DB, mark(5))]);
        assert_eq!(ask(voter, 4, Purpose::Announcement), [Some(mark(5))]);
        assert_eq!(ask(voter, 6, Purpose::Question), []);
        let earlier = voter.unsaved().unwrap();
        ask(voter, 7, Purpose::Question);
        voter.handle_saved(earlier);
        assert_eq!(ask(voter, 7, Purpose::Question), []);
        voter.handle_saved(voter.unsaved().unwrap());
        assert_eq!(ask(voter, 7, Purpose::Question), [Some(mark(7))]);
    }

    #[test]
    fn only_a_holder_gives_a_voter_its_first_floor() {
        let voter = &mut voter(&[]);
        assert_eq!(ask(voter, 4, Purpose::Question), [None]);
        ask(voter, 5, Purpose::Announcement);
        assert_eq!(voter.all(), [(DB, mark(5))]);
    }

    #[test]
    fn the_floor_that_has_rested_longest_makes_room() {
        let mut voter = voter(&[(DB, mark(1)), (2.into(), mark(1))]);
        voter.raise(DB, mark(2));
        voter.raise(3.into(), mark(1));
        assert_eq!(voter.all(), [(DB, mark(2)), (3.into(), mark(1))]);
    }

    #[test]
    fn a_mark_is_above_all_that_earlier_holders_can_have_made() {
        assert!(mark(4).next(Token(5)) > Mark::new(0, Token(4), u32::MAX));
        assert!(mark(5).next(Token(5)) > mark(5) && mark(9).next(Token(5)) > mark(9));
    }
}
