//! A voter's promises: which node it supports for each group, and until when.
//!
//! These are the rules:
//!
//! - A promise lasts until it expires on the voter's clock. The time counts from the receipt of the
//!   frame that renewed the promise last.
//! - Only the node that has the promise can end it earlier: by a newer frame of the same start that
//!   no longer wants the group, or by a later start that has proved to be alive.
//! - A voter that has just started makes no promise until the longest promise of its earlier starts
//!   would have expired, because it may have forgotten one. Its caller remembers how long that is.
//! - A voter makes promises only under tokens that are saved as used. So after a restart it can
//!   distinguish every earlier token from a new one. Its caller may exempt groups from this rule
//!   while the disk fails: their tokens can then repeat, and they still have one holder.
//!
//! The same [`Voter`] runs in a server, in a quorum server and in a dongle.

mod snapshot;

pub(crate) use snapshot::Supplement;

use serde::{Deserialize, Serialize};

use crate::change::{Counted, Digest, LOCK};
use crate::frame::{Phase, Want};
use crate::group::{GroupId, GroupSet, MAX_GROUPS, Token};
use crate::node::{BootId, NodeId};
use crate::time::{Duration, Instant};

/// The claim to which a promise is made: one claim of one start of one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Supported {
    /// The node.
    pub node: NodeId,
    /// Its start.
    pub boot: BootId,
    /// The token of its claim.
    pub token: Token,
}

/// A voter's promise that it supports no other claim of a group until a moment on its own clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Promise {
    /// The claim.
    pub to: Supported,
    /// The number of the frame that renewed the promise last. An echo of a later frame is no proof
    /// of this promise.
    pub renewed_by: u64,
    /// When the promise expires.
    pub until: Instant,
}

/// The sender of a frame that asks for a promise.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Claimant {
    /// The node.
    pub node: NodeId,
    /// Its start.
    pub boot: BootId,
    /// The frame's number.
    pub sequence: u64,
}

/// Why a voter refuses a promise. Nothing has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Refusal {
    /// The voter has just started and may have forgotten a promise. It makes promises from this
    /// moment on.
    Booting(Instant),
    /// The group is promised to another claim.
    Promised(Promise),
    /// The claim's token is not larger than this one, under which the voter has made a promise
    /// before.
    OldToken(Token),
    /// The claim asks for a longer promise than this voter makes.
    TooLong,
    /// The claim asks for a promise of no length. It would expire at once and be made again without
    /// end.
    TooShort,
    /// The claim's token is not saved as used yet.
    Unsaved,
    /// This voter has no room for promises of this group.
    NoRoom,
}

/// The promises of one voter, for groups below `GROUPS`.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Voter<const GROUPS: usize = MAX_GROUPS> {
    ready: Instant,
    longest: Duration,
    saved: Token,
    asked: Token,
    seen: Token,
    #[serde(with = "crate::array")]
    groups: [Slot; GROUPS],
    /// The change lock, if it is not among the groups.
    #[serde(skip)]
    lock: Slot,
    /// The groups that are promised under tokens that are not saved.
    #[serde(skip)]
    unsaved: GroupSet,
}

/// How many tokens are saved as used in advance, so that a claim need not wait for a disk.
pub(crate) const AHEAD: u32 = 1000;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Slot {
    /// The last promise. Once it was found to have expired, its end is the clock's start.
    promise: Option<Promise>,
    largest: Token,
    /// Whose votes were counted by the frame that renewed the promise last.
    #[serde(skip)]
    counted: Counted,
}

impl<const GROUPS: usize> Voter<GROUPS> {
    /// Makes a voter that has started `now`, and makes no promise longer than `longest`. Tokens up
    /// to `saved` may have been used before.
    #[inline]
    #[must_use]
    pub fn new(longest: Duration, saved: Token, now: Instant) -> Self {
        let slot = Slot { promise: None, largest: saved, counted: Counted::default() };
        Self {
            ready: now + longest,
            longest,
            saved,
            asked: saved,
            seen: saved,
            groups: [slot; GROUPS],
            lock: Slot::default(),
            unsaved: GroupSet::EMPTY,
        }
    }

    /// Handles that earlier starts may have made promises as long as `longest`: none is made until
    /// those have expired. Call this right after the start, which was `now`.
    pub fn handle_earlier(&mut self, longest: Duration, now: Instant) {
        self.ready = self.ready.max(now + longest);
    }

    /// Makes no promise before `ready`, and none until their length is raised.
    pub(crate) const fn begin_without_length(&mut self, ready: Instant) {
        (self.ready, self.longest) = (ready, Duration::ZERO);
    }

    /// Makes promises as long as `longest` from now on, if its own are shorter.
    pub(crate) fn raise_longest(&mut self, longest: Duration) {
        self.longest = self.longest.max(longest);
    }

    /// Promises the group to the claimant, or renews that promise.
    ///
    /// A new claim needs a token larger than any under which this voter has promised the group. A
    /// holder does not: its token was judged when it claimed the group, and a failed claim of
    /// another node must not take its support away.
    ///
    /// # Errors
    /// Says why the voter refuses; nothing has changed.
    pub fn consider(&mut self, want: &Want, from: Claimant, now: Instant) -> Result<(), Refusal> {
        let Claimant { node, boot, sequence } = from;
        if !now.has_reached(self.ready) {
            return Err(Refusal::Booting(self.ready));
        }
        let length = Duration::from_millis(u64::from(want.promise_ms));
        if length > self.longest {
            return Err(Refusal::TooLong);
        }
        if length == Duration::ZERO {
            return Err(Refusal::TooShort);
        }
        if !self.may_use(want.group, want.token) {
            return Err(Refusal::Unsaved);
        }
        let slot = self.slot_mut(want.group).ok_or(Refusal::NoRoom)?;
        let before = slot.live();
        let same = before.filter(|promise| promise.to.node == node && promise.to.boot == boot);
        if let Some(promise) =
            before.filter(|promise| same.is_none() && !now.has_reached(promise.until))
        {
            return Err(Refusal::Promised(promise));
        }
        let renewed = same.is_some_and(|promise| promise.to.token == want.token);
        let claimed = matches!(want.phase, Phase::Claiming | Phase::Asking);
        if claimed && !renewed && want.token <= slot.largest {
            return Err(Refusal::OldToken(slot.largest));
        }
        // A promise never becomes shorter, even if the claim now asks for less time.
        let until = same.map_or(Instant::ZERO, |promise| promise.until).max(now + length);
        let to = Supported { node, boot, token: want.token };
        slot.promise = Some(Promise { to, renewed_by: sequence, until });
        slot.largest = slot.largest.max(want.token);
        Ok(())
    }

    /// Promises as [`consider`](Self::consider) does, to somebody who counts these votes.
    ///
    /// # Errors
    /// Says why the voter refuses; nothing has changed.
    pub(crate) fn consider_counted(
        &mut self,
        want: &Want,
        from: Claimant,
        counted: Counted,
        now: Instant,
    ) -> Result<(), Refusal> {
        self.consider(want, from, now)?;
        if let Some(slot) = self.slot_mut(want.group) {
            slot.counted = counted;
        }
        Ok(())
    }

    /// Returns whether all live promises were renewed last by frames that count these votes. Nobody
    /// holds anything by the change lock.
    pub(crate) fn is_settled(&self, counted: &Counted, now: Instant) -> bool {
        GroupId::all().take(GROUPS).filter(|group| *group != LOCK).all(|group| {
            let is_it = self.slot(group).is_some_and(|slot| slot.counted == *counted);
            is_it || self.promise(group, now).is_none()
        })
    }

    /// Returns whether `group` was promised last to this claim, also if that promise has expired.
    pub(crate) fn remembers(&self, group: GroupId, to: &Supported) -> bool {
        let last = self.slot(group).and_then(|slot| slot.promise);
        last.is_some_and(|promise| promise.to == *to)
    }

    /// Returns the groups that were promised last to `node`, also if that has expired.
    pub(crate) fn last_promised_to(&self, node: NodeId) -> GroupSet {
        let is_it = |slot: &Slot| slot.promise.as_ref().is_some_and(|it| it.to.node == node);
        GroupId::all().zip(&self.groups).filter(|(_, slot)| is_it(slot)).map(|(id, _)| id).collect()
    }

    /// Returns whether another start of `node` than `boot` was promised something.
    pub(crate) fn has_promised(&self, node: NodeId, boot: BootId) -> bool {
        let promises = self.slots().filter_map(Slot::live);
        promises.map(|promise| promise.to).any(|to| to.node == node && to.boot != boot)
    }

    /// Learns that `group` was promised under `token`.
    pub(crate) fn learn_token(&mut self, group: GroupId, token: Token) {
        if let Some(slot) = self.slot_mut(group) {
            slot.largest = slot.largest.max(token);
        }
    }

    /// Returns the token up to which the caller must save that all tokens may have been used, if it
    /// must do so now. `seen` is the largest token that was heard of. At least half of the saved
    /// tokens are always left.
    #[must_use]
    pub fn poll_reserve(&mut self, seen: Token) -> Option<Token> {
        self.poll_reserve_of(AHEAD, seen)
    }

    /// Does the same, and saves `count` tokens in advance.
    pub(crate) fn poll_reserve_of(&mut self, count: u32, seen: Token) -> Option<Token> {
        self.seen = self.seen.max(seen);
        if self.asked.0.saturating_sub(self.seen.0) >= count / 2 {
            return None;
        }
        let ahead = Token(self.seen.0.saturating_add(count));
        // After the last token there is nothing left to save.
        if ahead <= self.asked {
            return None;
        }
        self.asked = ahead;
        Some(ahead)
    }

    /// Handles that all tokens up to `saved` are saved as used.
    pub fn handle_reserved(&mut self, saved: Token) {
        self.saved = self.saved.max(saved);
    }

    /// Promises `groups` under any token from now on, and no others.
    pub(crate) const fn allow_unsaved(&mut self, groups: GroupSet) {
        self.unsaved = groups;
    }

    /// Returns whether `group` may be claimed or promised under `token`.
    pub(crate) fn may_use(&self, group: GroupId, token: Token) -> bool {
        token <= self.saved || self.unsaved.contains(group)
    }

    /// Returns whether a restart would keep the largest token of the change lock.
    pub(crate) const fn is_lock_saved(&self) -> bool {
        let slot = match self.groups.split_at_checked(LOCK.index()) {
            Some((_, [slot, ..])) => slot,
            _ => &self.lock,
        };
        slot.largest.0 <= self.saved.0
    }

    /// Returns the largest token that is saved as used.
    #[must_use]
    pub const fn saved(&self) -> Token {
        self.saved
    }

    /// Ends the promise of `group` to the start `boot` of `node`, because a newer frame no longer
    /// wants the group. Returns whether there was one.
    pub fn release(&mut self, group: GroupId, node: NodeId, boot: BootId) -> bool {
        let slot = self.slot_mut(group);
        slot.is_some_and(|slot| slot.free(|to| to.node == node && to.boot == boot))
    }

    /// Ends all promises to earlier starts of `node`, because its start `boot` has proved to be
    /// alive. Returns whether there were any.
    pub fn handle_restart(&mut self, node: NodeId, boot: BootId) -> bool {
        self.free(|to| to.node == node && to.boot != boot)
    }

    /// Ends the promises to earlier starts of `node`, as [`handle_restart`](Self::handle_restart)
    /// does, for a start that has said its number alone. It may be another machine, in whose
    /// settings the numbers are others: it ends only promises to starts with the same `digest`.
    pub(crate) fn handle_numbered_start(
        &mut self,
        node: NodeId,
        boot: BootId,
        digest: Digest,
    ) -> bool {
        let is_other = |slot: &Slot| {
            let known = slot.counted.version.digest;
            known != Digest::default() && known != digest
        };
        let earlier = |to: &Supported| to.node == node && to.boot != boot;
        let mut has_freed = false;
        for slot in self.slots_mut().filter(|slot| !is_other(slot)) {
            has_freed |= slot.free(earlier);
        }
        has_freed
    }

    /// Ends all promises to the start `boot` of `node`, because it has left in good order. Returns
    /// whether there were any.
    pub fn handle_farewell(&mut self, node: NodeId, boot: BootId) -> bool {
        self.free(|to| to.node == node && to.boot == boot)
    }

    /// Ends the promises that have expired, and returns whether there were any.
    pub fn expire(&mut self, now: Instant) -> bool {
        let mut changed = false;
        for slot in self.slots_mut() {
            if let Some(promise) = slot.live().filter(|promise| now.has_reached(promise.until)) {
                let over = Promise { renewed_by: 0, until: Instant::ZERO, ..promise };
                slot.promise = Some(over);
                changed = true;
            }
        }
        changed
    }

    /// Returns the live promise for `group`, if there is one.
    #[must_use]
    pub fn promise(&self, group: GroupId, now: Instant) -> Option<Promise> {
        let promise = self.slot(group).and_then(Slot::live)?;
        (!now.has_reached(promise.until)).then_some(promise)
    }

    /// Returns the largest token under which this voter may have promised `group`.
    #[must_use]
    pub fn largest_token(&self, group: GroupId) -> Token {
        self.slot(group).map_or(Token(0), |slot| slot.largest)
    }

    /// Returns the moment from which this voter makes promises.
    #[must_use]
    pub const fn ready(&self) -> Instant {
        self.ready
    }

    /// Returns the longest promise that this voter makes.
    #[must_use]
    pub const fn longest(&self) -> Duration {
        self.longest
    }

    /// Returns when the next promise expires, or when the voter may make its first one.
    #[must_use]
    pub fn next_change(&self, now: Instant) -> Option<Instant> {
        let ready = (!now.has_reached(self.ready)).then_some(self.ready);
        let expiries = self.slots().filter_map(|slot| slot.live().map(|promise| promise.until));
        expiries.chain(ready).min()
    }

    fn slots(&self) -> impl Iterator<Item = &Slot> {
        self.groups.iter().chain([&self.lock])
    }

    fn slots_mut(&mut self) -> impl Iterator<Item = &mut Slot> {
        self.groups.iter_mut().chain([&mut self.lock])
    }

    fn slot(&self, group: GroupId) -> Option<&Slot> {
        let lock = (group == LOCK).then_some(&self.lock);
        self.groups.get(group.index()).or(lock)
    }

    fn slot_mut(&mut self, group: GroupId) -> Option<&mut Slot> {
        let lock = (group == LOCK).then_some(&mut self.lock);
        self.groups.get_mut(group.index()).or(lock)
    }

    fn free(&mut self, matches: impl Fn(&Supported) -> bool) -> bool {
        let mut has_freed = false;
        for slot in self.slots_mut() {
            has_freed |= slot.free(&matches);
        }
        has_freed
    }
}

impl Slot {
    /// Returns the promise if it was not found to have expired.
    fn live(&self) -> Option<Promise> {
        self.promise.filter(|promise| promise.until > Instant::ZERO)
    }

    /// Ends the promise if it `matches`, and returns whether it was live.
    fn free(&mut self, matches: impl Fn(&Supported) -> bool) -> bool {
        let is_live = self.live().is_some();
        self.promise.take_if(|promise| matches(&promise.to)).is_some() && is_live
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::change::Version;

    const L: u32 = 100;

    fn at(millis: u64) -> Instant {
        Instant::ZERO + Duration::from_millis(millis)
    }

    fn group() -> GroupId {
        GroupId::new(3).unwrap()
    }

    fn want(phase: Phase, token: u32) -> Want {
        Want { group: group(), phase, token: Token(token), promise_ms: L }
    }

    fn who(number: u8) -> (NodeId, BootId) {
        (NodeId::new(number).unwrap(), BootId::new(u64::from(number)))
    }

    fn voter(millis: u64) -> Voter {
        let mut voter = <Voter>::new(Duration::from_millis(L.into()), Token(0), at(millis));
        voter.handle_reserved(Token(50));
        voter
    }

    /// A voter that is past its boot wait at 100 ms and has promised the group to node 0 under
    /// token 5 at 200 ms.
    fn promised() -> Voter {
        let mut voter = voter(0);
        ask(&mut voter, 0, want(Phase::Claiming, 5), 200).unwrap();
        voter
    }

    fn ask(voter: &mut Voter, number: u8, want: Want, millis: u64) -> Result<(), Refusal> {
        let (node, boot) = who(number);
        voter.consider(&want, Claimant { node, boot, sequence: millis }, at(millis))
    }

    #[test]
    fn a_start_with_other_settings_frees_nothing_by_its_number_alone() {
        let mut voter = voter(0);
        let (node, boot) = who(0);
        let version = Version { epoch: 0, digest: [1; 4] };
        let from = Claimant { node, boot, sequence: 200 };
        let counted = Counted { version, next: None };
        voter.consider_counted(&want(Phase::Claiming, 5), from, counted, at(200)).unwrap();
        let next = BootId::new(77);
        assert!(!voter.clone().handle_numbered_start(node, next, [2; 4]), "another one may live");
        assert!(voter.clone().handle_numbered_start(node, next, [1; 4]), "it has restarted");
        assert!(voter.handle_restart(node, next), "it has said its name");
    }

    #[test]
    fn a_voter_that_has_just_started_promises_nothing() {
        let mut voter = voter(1000);
        assert_eq!(
            ask(&mut voter, 0, want(Phase::Claiming, 1), 1099),
            Err(Refusal::Booting(at(1100)))
        );
        assert_eq!(
            ask(&mut voter, 0, want(Phase::Holding, 1), 1099),
            Err(Refusal::Booting(at(1100)))
        );
        assert_eq!(ask(&mut voter, 0, want(Phase::Claiming, 1), 1100), Ok(()));
    }

    #[test]
    fn a_voter_outwaits_promises_of_earlier_starts_that_were_longer() {
        let mut voter = voter(1000);
        voter.handle_earlier(Duration::from_millis(20), at(1000));
        assert_eq!(voter.ready(), at(1100), "its own are longer");
        voter.handle_earlier(Duration::from_millis(900), at(1000));
        assert_eq!(
            ask(&mut voter, 0, want(Phase::Claiming, 1), 1899),
            Err(Refusal::Booting(at(1900)))
        );
        assert_eq!(ask(&mut voter, 0, want(Phase::Claiming, 1), 1900), Ok(()));
    }

    #[test]
    fn a_promise_is_kept_to_its_last_microsecond() {
        let mut voter = promised();
        for millis in [200, 250, 299] {
            assert!(matches!(
                ask(&mut voter, 1, want(Phase::Asking, 6), millis),
                Err(Refusal::Promised(_))
            ));
        }
        assert_eq!(ask(&mut voter, 1, want(Phase::Claiming, 6), 300), Ok(()));
        assert!(matches!(
            ask(&mut voter, 0, want(Phase::Holding, 5), 301),
            Err(Refusal::Promised(_))
        ));
    }

    #[test]
    fn a_renewal_counts_from_its_receipt_and_never_shortens() {
        let mut voter = promised();
        ask(&mut voter, 0, want(Phase::Holding, 5), 250).unwrap();
        ask(&mut voter, 0, Want { promise_ms: 1, ..want(Phase::Holding, 5) }, 251).unwrap();
        let promise = voter.promise(group(), at(349)).unwrap();
        assert_eq!((promise.until, promise.renewed_by), (at(350), 251));
        assert_eq!(voter.promise(group(), at(350)), None);
    }

    #[test]
    fn only_the_supported_start_can_free_a_promise() {
        let mut voter = promised();
        assert!(!voter.release(group(), who(1).0, who(0).1));
        assert!(!voter.release(group(), who(0).0, who(1).1));
        assert!(!voter.release(GroupId::new(4).unwrap(), who(0).0, who(0).1));
        assert!(!voter.handle_restart(who(0).0, who(0).1), "the same start has not restarted");
        assert!(voter.promise(group(), at(201)).is_some());
        assert!(voter.clone().handle_restart(who(0).0, BootId::new(77)));
        assert!(voter.clone().handle_farewell(who(0).0, who(0).1));
        assert!(voter.release(group(), who(0).0, who(0).1));
        assert_eq!(ask(&mut voter, 1, want(Phase::Claiming, 6), 201), Ok(()));
    }

    #[test]
    fn tokens_of_claims_grow_and_a_failed_claim_does_not_shut_the_holder_out() {
        let mut voter = promised();
        assert_eq!(
            ask(&mut voter, 1, want(Phase::Claiming, 5), 300),
            Err(Refusal::OldToken(Token(5)))
        );
        assert_eq!(ask(&mut voter, 1, want(Phase::Claiming, 6), 300), Ok(()));
        assert!(voter.release(group(), who(1).0, who(1).1));
        assert_eq!(voter.largest_token(group()), Token(6));
        assert_eq!(ask(&mut voter, 0, want(Phase::Holding, 5), 301), Ok(()), "the holder goes on");
        assert_eq!(voter.largest_token(group()), Token(6));
        assert_eq!(
            ask(&mut voter, 0, want(Phase::Claiming, 6), 302),
            Err(Refusal::OldToken(Token(6)))
        );
    }

    #[test]
    fn promises_longer_than_this_voter_makes_and_of_no_length_are_refused() {
        let mut voter = voter(0);
        let long = Want { promise_ms: L + 1, ..want(Phase::Claiming, 1) };
        assert_eq!(ask(&mut voter, 0, long, 500), Err(Refusal::TooLong));
        let empty = Want { promise_ms: 0, ..want(Phase::Claiming, 1) };
        assert_eq!(ask(&mut voter, 0, empty, 500), Err(Refusal::TooShort));
    }

    #[test]
    fn tokens_of_an_earlier_start_are_not_promised_under_again() {
        let (node, boot) = who(0);
        let from = Claimant { node, boot, sequence: 1 };
        let mut voter = <Voter>::new(Duration::from_millis(L.into()), Token(7), at(0));
        assert_eq!(
            voter.consider(&want(Phase::Claiming, 7), from, at(500)),
            Err(Refusal::OldToken(Token(7)))
        );
        assert_eq!(voter.consider(&want(Phase::Claiming, 8), from, at(500)), Err(Refusal::Unsaved));
        assert_eq!(voter.poll_reserve(Token(0)), Some(Token(1007)), "at the start");
        assert_eq!(voter.poll_reserve(Token(507)), None, "asked already, and enough is left");
        assert_eq!(voter.poll_reserve(Token(508)), Some(Token(1508)));
        assert_eq!(voter.poll_reserve(Token(0)), None, "what was seen stays seen");
        let mut spent = voter.clone();
        assert_eq!(spent.poll_reserve(Token(u32::MAX)), Some(Token(u32::MAX)));
        assert_eq!(spent.poll_reserve(Token(u32::MAX)), None, "there are no more");
        voter.handle_reserved(Token(1008));
        assert_eq!(voter.consider(&want(Phase::Claiming, 8), from, at(500)), Ok(()));
    }

    #[test]
    fn the_next_change_is_the_boot_wait_or_the_first_expiry() {
        let voter = voter(0);
        assert_eq!(voter.next_change(at(0)), Some(at(100)));
        assert_eq!(voter.next_change(at(100)), None);
        let mut voter = promised();
        assert_eq!(voter.next_change(at(201)), Some(at(300)));
        assert!(!voter.expire(at(299)) && voter.expire(at(300)));
        assert_eq!(voter.next_change(at(301)), None);
    }
}
