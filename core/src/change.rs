//! Changing the settings of a running cluster: which settings are in force, and whose votes count.
//!
//! The settings on which all servers must agree have an *epoch*. It grows by one with each change,
//! and members with the same epoch have the same settings. A change goes like this:
//!
//! 1. *Begin.* Servers claim the *change lock* like a group. The one that has it, under token T,
//!    says that the settings D come next: `(T, D)`. If a voter that supports it has heard of a
//!    change before, it says the latest of these once more, and not its own.
//! 2. *Count both.* A member that hears of a change counts the votes of both settings from its next
//!    frame on: a server holds and claims groups only with a quorum by each. Where stopping is the
//!    guard and the next quorum is missing, it has stopped the group before that frame.
//! 3. *Accept.* A voter accepts the change once all of its promises were renewed by frames that
//!    count both. It saves that first. From then on it supports nobody who counts the votes of the
//!    present settings alone.
//! 4. *End.* A server that hears of a quorum by the present settings, and of one by the next, that
//!    they have accepted has the next epoch in force, and counts its votes alone. Everybody who
//!    hears of a later epoch takes it over.
//!
//! *Safety.* Two quorums by the same settings share a voter, and a voter promises a group to one
//! server at a time. So only a holder by the present settings and one by the next could be two. The
//! latter knows that a quorum by the present settings has accepted. None of these had a live
//! promise to anybody who counts the present settings alone, and none makes one again; and a holder
//! by the present settings needs one of them.
//!
//! Which settings come next is decided as in Paxos, by the votes in force: the token of the change
//! lock is the ballot, the promise of the lock the first phase, and the acceptance the second one.

use serde::{Deserialize, Serialize};

use crate::group::{GroupId, MAX_GROUPS, Token};
use crate::time::{Duration, Instant};

/// A digest of the settings on which all servers must agree.
pub type Digest = [u8; 4];

/// The group that is the change lock. It has no resources. In a cluster with [`MAX_GROUPS`], the
/// last of them is down while the settings change.
pub const LOCK: GroupId = match GroupId::new(31) {
    Some(group) => group,
    None => panic!("there is a last group"),
};
const _: () = assert!(LOCK.index() + 1 == MAX_GROUPS, "the lock is the last group");

/// By how much a recovery raises the epoch, so that it is later than any change that the survivors
/// have missed.
pub(crate) const LEAP: u32 = 1000;

/// Settings that are or were in force.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Version {
    /// How many changes there were before.
    pub epoch: u32,
    /// The settings. Zero at a witness that has heard of no change yet.
    pub digest: Digest,
}

/// Digests of what the [`Digest`] of earlier releases leaves out. Servers that meet compare them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Bindings {
    /// Which machine each witness is.
    pub witnesses: Digest,
    /// Which group each guarded service belongs to.
    pub services: Digest,
}

/// Settings that are to come into force.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Next {
    /// The token of the change lock under which somebody has said them.
    pub ballot: Token,
    /// The settings.
    pub digest: Digest,
}

/// What must outlive the process: the settings in force, and the change that was accepted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Record {
    /// The settings in force.
    pub version: Version,
    /// The change to the next epoch that this member has accepted.
    pub accepted: Option<Next>,
}

/// Whose votes the sender of a frame counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Counted {
    /// Those of the settings that it has in force.
    pub version: Version,
    /// And those of the next ones, if a change is under way.
    pub next: Option<Digest>,
}

/// A change, and since when it is known.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Since {
    next: Next,
    since: Instant,
}

/// The settings in force at one member, and the change that is under way.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Change {
    version: Version,
    /// The change whose votes this member counts, too.
    next: Option<Since>,
    /// The latest change of which it has heard.
    heard: Option<Since>,
    /// What is to be saved, whether the caller has yet to be told of it, and what is saved.
    record: Record,
    is_news: bool,
    saved: Record,
    memory: Memory,
}

/// What a member knows of its earlier starts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
enum Memory {
    /// All that matters.
    #[default]
    Whole,
    /// This start has found an empty disk. If others know of a change, it may have forgotten that
    /// it had accepted one, and counts as new.
    Empty(Instant),
    /// Nothing. It may be told what is in force from this moment on.
    New(Instant),
    /// What it was told. Its numbers may mean others than those of the settings in force.
    Taught,
}

impl Change {
    /// Returns the state of a member that starts with what is saved.
    #[must_use]
    pub const fn new(saved: Record, now: Instant) -> Self {
        let next = match saved.accepted {
            Some(next) => Some(Since { next, since: now }),
            None => None,
        };
        Self {
            version: saved.version,
            next,
            heard: None,
            record: saved,
            is_news: false,
            saved,
            memory: Memory::Whole,
        }
    }

    /// Returns the state of a new member. It promises and claims nothing, and nobody counts it,
    /// until somebody who is informed has told it what is in force, which must not be before
    /// `from`: until then, an earlier start that was forgotten could have said something.
    #[must_use]
    pub fn of_new_member(from: Instant) -> Self {
        Self { memory: Memory::New(from), ..Self::default() }
    }

    /// Notes that this start has found an empty disk: there never was another one, or its memory is
    /// lost. An earlier start could have said something until `from`.
    pub const fn handle_empty_disk(&mut self, from: Instant) {
        self.memory = Memory::Empty(from);
    }

    /// Learns with an empty disk from a peer whether the cluster runs with other settings, or has
    /// ever changed them. If so, this member takes no part until it is taught. An `informed` peer
    /// that knows of no change proves that nothing was forgotten.
    pub fn hear_with_empty_disk(&mut self, version: Version, next: Option<Next>, informed: bool) {
        let Memory::Empty(from) = self.memory else { return };
        let has_begun = next.is_some_and(|next| next.ballot > Token(0));
        let is_changed = version.epoch > self.version.epoch || has_begun;
        if is_changed || (informed && !self.has(version)) {
            *self = Self::of_new_member(from);
        } else if informed {
            self.memory = Memory::Whole;
        }
    }

    /// Takes no part until it is taught, if this start has found an empty disk.
    pub(crate) fn distrust_empty_disk(&mut self) {
        if let Memory::Empty(from) = self.memory {
            self.forget(from);
        }
    }

    /// Takes no part until it is taught, which may be from this moment on.
    pub(crate) fn forget(&mut self, from: Instant) {
        *self = Self::of_new_member(from);
    }

    /// Moves the moment from which a member without memory may be taught.
    pub(crate) const fn teach_from(&mut self, moment: Instant) {
        if let Memory::Empty(from) | Memory::New(from) = &mut self.memory {
            *from = moment;
        }
    }

    /// Notes that this start has promised the change lock, so the change that follows is not one
    /// that it has forgotten.
    pub(crate) const fn handle_lock_promised(&mut self) {
        if matches!(self.memory, Memory::Empty(_)) {
            self.memory = Memory::Whole;
        }
    }

    /// Has `version` in force without a change, and saves that.
    pub(crate) fn found(&mut self, version: Version) {
        self.memory = Memory::Whole;
        self.put_in_force(version);
    }

    /// Returns whether it has forgotten nothing, or was taught since.
    pub(crate) const fn remembers(&self) -> bool {
        matches!(self.memory, Memory::Whole | Memory::Taught)
    }

    /// Returns whether there may have been a recovery.
    pub(crate) const fn follows_recovery(&self) -> bool {
        self.version.epoch >= LEAP
    }

    /// Returns whether there is a record of which the caller has yet to be told.
    pub(crate) const fn has_news(&self) -> bool {
        self.is_news
    }

    /// Returns what is saved, or is about to be.
    #[must_use]
    pub const fn record(&self) -> Record {
        self.record
    }

    /// Returns whether this member is known to have forgotten nothing.
    #[must_use]
    pub const fn has_memory(&self) -> bool {
        matches!(self.memory, Memory::Whole)
    }

    /// Returns whether this member has no memory.
    #[must_use]
    pub const fn is_new(&self) -> bool {
        matches!(self.memory, Memory::New(_))
    }

    /// Takes over what an informed member says, if it is time, and returns whether it was.
    pub fn teach(&mut self, version: Version, next: Option<Next>, now: Instant) -> bool {
        let Memory::New(from) = self.memory else { return false };
        if !now.has_reached(from) {
            return false;
        }
        self.memory = Memory::Taught;
        self.put_in_force(version);
        let begun = next.filter(|next| next.ballot > Token(0));
        self.next = begun.map(|next| Since { next, since: now });
        true
    }

    /// Notes that the settings in force have no number for this member, which has made one up.
    pub(crate) const fn handle_no_place(&mut self) {
        self.memory = Memory::Taught;
    }

    /// Notes that this member runs with the settings in force, and has its number in them.
    pub const fn handle_taken_up(&mut self) {
        if matches!(self.memory, Memory::Taught) {
            self.memory = Memory::Whole;
        }
    }

    /// Returns the settings in force.
    #[must_use]
    pub const fn version(&self) -> Version {
        self.version
    }

    /// Returns the change that is under way.
    #[must_use]
    pub fn next(&self) -> Option<Next> {
        self.next.map(|change| change.next)
    }

    /// Returns since when this member counts the votes of both settings, if it does.
    #[must_use]
    pub fn since(&self) -> Option<Instant> {
        self.next.map(|change| change.since)
    }

    /// Returns how long this member had known of the change when its present ballot began.
    pub(crate) fn time_of_earlier_ballots(&self) -> Duration {
        self.next
            .zip(self.heard)
            .map_or(Duration::ZERO, |(next, heard)| next.since.since(heard.since))
    }

    /// Returns whether a record is on its way to the disk.
    pub(crate) fn is_saving(&self) -> bool {
        self.record != self.saved
    }

    /// Returns the change of which this member has heard, but whose votes it does not count yet.
    #[must_use]
    pub fn coming(&self) -> Option<Next> {
        let known = self.next().map(|next| next.ballot);
        self.heard.map(|change| change.next).filter(|next| Some(next.ballot) > known)
    }

    /// Returns the latest change of which this member has heard in this epoch.
    #[must_use]
    pub fn latest(&self) -> Option<Next> {
        self.coming().or_else(|| self.next())
    }

    /// Returns whose votes this member counts.
    #[must_use]
    pub fn counted(&self) -> Counted {
        Counted { version: self.version, next: self.next().map(|next| next.digest) }
    }

    /// Returns whether this member has heard of no change, ever.
    #[must_use]
    pub const fn is_unchanged(&self) -> bool {
        self.version.epoch == 0 && self.next.is_none() && self.heard.is_none()
    }

    /// Returns whether it has accepted the change that is under way, and saved that.
    #[must_use]
    pub fn has_accepted(&self) -> bool {
        self.next.is_some() && self.accepted_in(&self.saved) == self.next()
    }

    /// Returns whether this voter may promise the change lock to somebody who counts these votes.
    #[must_use]
    pub fn admits_lock(&self, counted: &Counted) -> bool {
        !self.is_new() && self.has(counted.version)
    }

    /// Returns whether this voter may support somebody who counts these votes, for a group that he
    /// `holds`, or for one that he claims.
    #[must_use]
    pub fn admits(&self, holds: bool, counted: &Counted) -> bool {
        let is_same = self.has(counted.version);
        let is_behind = counted.version.epoch.checked_add(1) == Some(self.version.epoch)
            && counted.next == Some(self.version.digest);
        let Some(next) = self.next() else { return is_same || is_behind };
        if is_same && counted.next == Some(next.digest) {
            return true;
        }
        let is_bound = self.bound().is_some_and(|accepted| accepted.digest == next.digest);
        (is_same || is_behind) && holds && !is_bound
    }

    /// Learns what a living member says, and returns whether other settings are in force now.
    pub fn hear(&mut self, version: Version, next: Option<Next>, now: Instant) -> bool {
        if version.epoch > self.version.epoch {
            self.put_in_force(version);
            return true;
        }
        let is_later = |next: &Next| self.heard.is_none_or(|known| next.ballot > known.next.ballot);
        let begun = next.filter(|next| self.has(version) && next.ballot > Token(0));
        if let Some(next) = begun.filter(is_later) {
            // The first change tells a witness which settings are in force.
            self.version = version;
            let known = self.heard.filter(|known| known.next.digest == next.digest);
            self.heard = Some(Since { next, since: known.map_or(now, |known| known.since) });
        }
        false
    }

    /// Begins to count the votes of the change of which this member has heard, once it has known
    /// the change for as long as `patience`. Returns whether it has begun.
    pub fn follow(&mut self, patience: Duration, now: Instant) -> bool {
        let due = self.overdue(patience, now);
        if let Some(next) = due {
            self.next = Some(Since { next, since: now });
        }
        due.is_some()
    }

    /// Returns the coming change if this member has known it for as long as `patience`.
    pub(crate) fn overdue(&self, patience: Duration, now: Instant) -> Option<Next> {
        self.coming().filter(|_| self.heard.is_some_and(|it| now.since(it.since) >= patience))
    }

    /// Begins the change to `next`, because this member has the change lock.
    pub const fn begin(&mut self, next: Next, now: Instant) {
        self.next = Some(Since { next, since: now });
    }

    /// Accepts the change that is under way, if all live promises are `settled`: renewed by frames
    /// that count both votes. `lock` is the largest token under which this voter has promised the
    /// change lock. It takes effect once the caller has saved it.
    pub fn accept(&mut self, settled: bool, lock: Token) {
        let is_saving = self.is_saving();
        let next = self.next().filter(|next| self.bound() != Some(*next) && next.ballot >= lock);
        if next.is_some() && settled && !is_saving {
            self.save(next);
        }
    }

    /// Has other settings in force. What was said of a change before concerns them no more.
    pub fn put_in_force(&mut self, version: Version) {
        *self = Self { version, next: None, heard: None, ..*self };
        self.save(None);
    }

    /// Returns what the caller must save, unless it was told before. Call
    /// [`handle_saved`](Self::handle_saved) once that is done.
    #[must_use]
    pub const fn poll_record(&mut self) -> Option<Record> {
        if !self.is_news {
            return None;
        }
        self.is_news = false;
        Some(self.record)
    }

    /// Handles that `record` is saved.
    pub const fn handle_saved(&mut self, record: Record) {
        self.saved = record;
    }

    /// Returns whether the numbers that this member uses are those of the settings in force.
    pub(crate) const fn has_numbers(&self) -> bool {
        !matches!(self.memory, Memory::New(_) | Memory::Taught)
    }

    /// Returns whether a member with these settings in force means the same by numbers. As long as
    /// nothing was changed, all have their places in one file. One that can say its `name` instead
    /// will do so once it hears of a change, or of another file.
    pub(crate) fn has_numbers_of(&self, digest: Digest, name: bool) -> bool {
        if !self.has_numbers() {
            return false;
        }
        let (is_unchanged, is_same) = (self.version.epoch == 0, self.version.digest == digest);
        let is_known = if name { is_unchanged && is_same } else { is_unchanged || is_same };
        is_known || self.version == Version::default()
    }

    /// Returns whether `version` is what this member has in force.
    fn has(&self, version: Version) -> bool {
        // A witness knows no settings until they change.
        let is_unknown = self.version == Version::default() && version.epoch == 0;
        is_unknown || version == self.version
    }

    const fn save(&mut self, accepted: Option<Next>) {
        self.record = Record { version: self.version, accepted };
        self.is_news = true;
    }

    /// Returns the change by which this voter is bound: it is saved, or may be at any moment.
    fn bound(&self) -> Option<Next> {
        self.accepted_in(&self.record).or_else(|| self.accepted_in(&self.saved))
    }

    fn accepted_in(&self, record: &Record) -> Option<Next> {
        record.accepted.filter(|_| record.version.epoch == self.version.epoch)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OLD: Digest = [1; 4];
    const NEW: Digest = [2; 4];
    const AT: Instant = Instant::ZERO;

    fn version(epoch: u32, digest: Digest) -> Version {
        Version { epoch, digest }
    }

    /// What is in force before anything was changed.
    fn version_0() -> Version {
        version(0, OLD)
    }

    fn next(ballot: u32) -> Next {
        Next { ballot: Token(ballot), digest: NEW }
    }

    fn counts(epoch: u32, digest: Digest, next: Option<Digest>) -> Counted {
        Counted { version: version(epoch, digest), next }
    }

    /// A voter in epoch 3 that follows a change.
    fn changing() -> Change {
        let mut change = Change::new(Record { version: version(3, OLD), accepted: None }, AT);
        assert!(!change.hear(version(3, OLD), Some(next(5)), AT));
        assert!(change.follow(Duration::ZERO, AT));
        change
    }

    #[test]
    fn who_was_taught_means_the_same_by_numbers_once_it_has_its_place() {
        let mut change = Change::of_new_member(AT);
        assert!(!change.has_numbers_of([0; 4], false), "nobody's numbers are known");
        assert!(change.teach(version(0, OLD), None, AT));
        assert!(!change.has_numbers() && !change.has_numbers_of(OLD, true));
        change.handle_taken_up();
        assert!(change.has_numbers() && change.has_numbers_of(OLD, true));
        change.handle_no_place();
        assert!(!change.has_numbers());
    }

    #[test]
    fn numbers_of_other_settings_count_only_before_the_first_change() {
        let mut change = Change::new(Record { version: version_0(), accepted: None }, AT);
        assert!(change.has_numbers_of(OLD, true) && change.has_numbers_of(NEW, false));
        assert!(!change.has_numbers_of(NEW, true), "who can say its name will do so");
        change.put_in_force(version(1, NEW));
        assert!(!change.has_numbers_of(OLD, false) && change.has_numbers_of(NEW, false));
        assert!(!change.has_numbers_of(NEW, true));
    }

    #[test]
    fn an_empty_disk_takes_part_only_where_no_change_was_ever_begun() {
        let heard = |version, next, informed| {
            let mut change = Change::new(Record { version: version_0(), accepted: None }, AT);
            change.handle_empty_disk(AT);
            change.hear_with_empty_disk(version, next, informed);
            change.is_new()
        };
        assert!(!heard(version_0(), None, true) && !heard(version_0(), Some(next(0)), true));
        assert!(heard(version_0(), Some(next(5)), true), "it may have accepted this change");
        assert!(heard(version(1, NEW), None, false), "another that was just taught says so");
        assert!(heard(version(0, NEW), None, true), "the file is not the cluster's");
    }

    #[test]
    fn a_later_epoch_is_taken_over_and_an_earlier_one_is_not() {
        let mut change = changing();
        assert!(!change.hear(version(2, NEW), None, AT));
        assert!(change.hear(version(4, NEW), None, AT));
        assert_eq!((change.version(), change.next()), (version(4, NEW), None));
        assert_eq!(change.poll_record(), Some(Record { version: version(4, NEW), accepted: None }));
        assert_eq!(change.poll_record(), None);
    }

    #[test]
    fn who_has_accepted_supports_only_those_who_count_both() {
        let mut change = changing();
        let (alone, both) = (counts(3, OLD, None), counts(3, OLD, Some(NEW)));
        assert!(change.admits(true, &alone), "a holder may go on for a while");
        assert!(!change.admits(false, &alone) && change.admits(false, &both));
        change.accept(false, Token(0));
        change.accept(true, Token(6));
        assert_eq!(change.poll_record(), None, "an old promise, or an older change");
        change.accept(true, Token(5));
        assert!(!change.admits(true, &alone), "it may be saved already");
        assert!(!change.has_accepted());
        let record = change.poll_record().unwrap();
        change.handle_saved(record);
        assert!(change.has_accepted() && change.admits(true, &both));
        let mut again = Change::new(record, AT);
        assert!(again.has_accepted() && !again.admits(true, &alone), "also after a restart");
        assert!(again.admits_lock(&alone));
        // Who is one epoch behind counts these votes as the next ones, and not those after them.
        assert!(!again.admits(true, &counts(2, NEW, Some(OLD))));
        again.put_in_force(version(4, NEW));
        assert!(again.admits(true, &both) && !again.admits(true, &alone));
    }

    #[test]
    fn a_holder_waits_for_both_quorums_but_not_for_ever() {
        let mut change = Change::new(Record { version: version(0, OLD), accepted: None }, AT);
        assert!(change.is_unchanged());
        change.hear(version(0, OLD), Some(next(0)), AT);
        assert!(change.is_unchanged(), "somebody has read other settings, and nothing was begun");
        change.hear(version(0, OLD), Some(next(5)), AT);
        let patience = Duration::from_millis(30);
        let later = AT + Duration::from_millis(29);
        assert!(!change.follow(patience, later));
        assert_eq!((change.coming(), change.next()), (Some(next(5)), None));
        // The same settings under a later token do not begin to wait anew.
        change.hear(version(0, OLD), Some(next(7)), later);
        assert!(change.follow(patience, AT + patience));
        assert_eq!((change.coming(), change.next()), (None, Some(next(7))));
    }
}
