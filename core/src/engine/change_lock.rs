//! The change lock: a group without resources that a server claims to begin a change of the
//! settings.
//!
//! A 32nd group has the number of the lock, and is down during each change. Voters accept a change
//! without regard to their promises of that number. That is safe: while a quorum has promised the
//! lock, nobody has authority over the group; a later holder needs a larger token than the ballot,
//! and no voter that has promised such a token accepts.

use serde::{Deserialize, Serialize};

use super::Engine;
use crate::authority::Support;
use crate::change::{Digest, LOCK, Next};
use crate::frame::{Phase, Want};
use crate::group::{GroupConfig, Token};
use crate::node::{NodeId, NodeSet};
use crate::time::{Duration, Instant};

/// What a server does about the change lock.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Lock<const MEMBERS: usize> {
    claim: Option<LockClaim<MEMBERS>>,
    /// Since when this server could claim it.
    clear_since: Option<Instant>,
    /// It does not before this moment.
    retry: Instant,
    /// The largest token of which it has heard.
    largest: Token,
}

/// This server's claim of the change lock.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct LockClaim<const MEMBERS: usize> {
    token: Token,
    /// The number of the first frame that carries it.
    first: u64,
    since: Instant,
    support: Support<MEMBERS>,
}

impl<const MEMBERS: usize> Lock<MEMBERS> {
    /// Returns the largest token of which this server has heard.
    pub(super) const fn largest(&self) -> Token {
        self.largest
    }

    /// Returns whether the claim, if there is one, has slots for these voters.
    pub(super) fn is_sound(&self, voters: NodeSet) -> bool {
        self.claim.as_ref().is_none_or(|claim| claim.support.voters() == voters)
    }

    /// Has slots for these voters from now on.
    pub(super) fn set_voters(&mut self, voters: NodeSet) {
        if let Some(claim) = &mut self.claim {
            claim.support.set_voters(voters);
        }
    }

    /// Forgets what `voters` have promised to the claim, if there is one.
    pub(super) fn forget(&mut self, voters: NodeSet) {
        if let Some(claim) = &mut self.claim {
            claim.support.forget(voters);
        }
    }
}

/// How many heartbeats a change may take before another server brings it to its end.
const PATIENCE: u64 = 10;

/// How long a ballot may take at most after earlier ones have not been enough.
const LONGEST_PATIENCE: Duration = Duration::from_millis(10_000);

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Engine<MEMBERS, ECHOES, GROUPS, LINKS>
{
    pub(super) fn lock_want(&self) -> Option<Want> {
        let token = self.settings.lock.claim.as_ref()?.token;
        let promise_ms = u32::try_from(self.lock_promise().as_millis()).unwrap_or(u32::MAX);
        Some(Want { group: LOCK, phase: Phase::Claiming, token, promise_ms })
    }

    /// Returns the group that has the number of the change lock, if there is one.
    pub(super) fn group_of_lock(&self) -> Option<&GroupConfig> {
        self.settings(LOCK).filter(|_| self.may_share_lock())
    }

    pub(super) const fn may_share_lock(&self) -> bool {
        self.member.founding.is_on && !self.has_rules_of_0_2
    }

    /// Returns whether that group has to be down.
    pub(super) fn needs_lock(&self) -> bool {
        self.group_of_lock().is_some()
            && (self.settings.lock.claim.is_some()
                || (self.member.change.latest().is_some() && !self.must_fence_for_change(LOCK))
                || self.wish().is_some()
                || self.member.peers.all_settings().any(|(_, told)| told.lock.is_some()))
    }

    /// Returns how long the change lock is promised: as long as the groups, which all voters
    /// promise.
    fn lock_promise(&self) -> Duration {
        let longest = self.config.groups.iter().map(|group| group.promise).max();
        longest.unwrap_or(self.config.timing.longest_promise)
    }

    /// Records what the newest frame of `node` says of the change lock. It echoes the frame
    /// `number`, which was sent at `sent`.
    pub(super) fn record_lock(&mut self, node: NodeId, (number, sent): (u64, Instant)) {
        let Some((to, token)) = self.member.peers.settings(node).and_then(|(_, told)| told.locked)
        else {
            return;
        };
        self.settings.lock.largest = self.settings.lock.largest.max(token);
        let me = self.config.me;
        let is_mine = |claim: &&mut LockClaim<MEMBERS>| {
            (to, token) == (Some(me), claim.token) && number >= claim.first
        };
        if let Some(claim) = self.settings.lock.claim.as_mut().filter(is_mine) {
            claim.support.record(node, sent);
        }
    }

    /// Claims the change lock for settings that all have read, or for a change that does not come
    /// to its end, and begins the change once it has it.
    pub(super) fn consider_lock(&mut self) {
        if self.settings.lock.claim.is_some() {
            return self.consider_beginning();
        }
        let heartbeat = self.config.timing.heartbeat;
        let is_stuck = match self.member.change.since() {
            Some(since) => self.has_settings() && self.now.since(since) > self.time_for_ballot(),
            None if self.member.founding.is_on && self.member.change.coming().is_some() => false,
            None => self.wish().is_some(),
        };
        // A claim tells the holder of the lock's group to stop.
        let is_free = self.want(LOCK).is_none()
            && (self.member.voter.promise(LOCK, self.now).is_none() || self.is_lock_held_up());
        if !is_stuck || !is_free || self.leaving {
            self.settings.lock.clear_since = None;
            return;
        }
        let clear = *self.settings.lock.clear_since.get_or_insert(self.now);
        // Claims that have split the votes end together. Without turns they would do so for ever.
        let clear = if self.has_rules_of_0_2 { clear } else { clear.max(self.settings.lock.retry) };
        let before = self.member.peers.alive().iter().filter(|node| *node < self.config.me);
        let turn = clear + heartbeat.times(before.fold(0, |count, _| count + 1));
        let largest = self.settings.lock.largest.max(self.member.voter.largest_token(LOCK));
        let token = largest.next().filter(|token| *token <= self.member.voter.saved());
        if let Some(token) =
            token.filter(|_| self.now.has_reached(turn.max(self.settings.lock.retry)))
        {
            let support = Support::new(self.member.others().with(self.config.me));
            let first = self.member.sequence.newest().saturating_add(1);
            self.settings.lock.claim = Some(LockClaim { token, first, since: self.now, support });
            self.settings.lock.largest = token;
            self.schedule.record_news();
            self.consider_beginning();
        }
    }

    /// Returns how long the present ballot may take. Voters have to save each ballot anew, so a
    /// fixed time would let no change end on disks that are slower than that. It doubles instead.
    fn time_for_ballot(&self) -> Duration {
        let change = &self.member.change;
        let for_disks = match change.is_saving() {
            _ if self.has_rules_of_0_2 => Duration::ZERO,
            true => LONGEST_PATIENCE,
            false => change.time_of_earlier_ballots().min(LONGEST_PATIENCE),
        };
        self.config.timing.heartbeat.times(PATIENCE).max(for_disks)
    }

    /// Begins a change once a quorum has promised the change lock, and gives the lock up.
    fn consider_beginning(&mut self) {
        if let Some(want) = self.lock_want() {
            self.member.consider_own_lock(&want, self.now);
        }
        let Some(claim) = &self.settings.lock.claim else { return };
        let (token, promise, heartbeat) =
            (claim.token, self.lock_promise(), self.config.timing.heartbeat);
        // Those who are heard have said whether they know of a change.
        let life = self.group_of_lock().map_or(promise, |group| group.authority);
        let fresh = claim.support.newer_than(self.now - life);
        let mut voters = fresh.intersection(self.member.peers.alive());
        let (me, boot) = (self.config.me, self.member.sequence.boot());
        let own = self.member.voter.promise(LOCK, self.now).map(|promise| promise.to);
        if own.is_some_and(|to| (to.node, to.boot, to.token) == (me, boot, token)) {
            voters.insert(me);
        }
        if self.has_settings() && self.config.quorum.is_met_by(voters) {
            // The claim may have outlived a change, of which a late voter still tells.
            let (epoch, is_on) = (self.member.change.version().epoch, self.member.founding.is_on);
            let told = voters.iter().filter_map(|node| self.member.peers.settings(node));
            let told = told.filter_map(|(_, it)| it.next.filter(|_| it.epoch == epoch || !is_on));
            let begun = told.chain(self.member.change.next()).filter(|next| next.ballot > Token(0));
            let latest = begun.max_by_key(|next| next.ballot).map(|next| next.digest);
            let digest = latest.or_else(|| self.wish());
            let begins = |digest: &Digest| self.patience(*digest) == Some(Duration::ZERO);
            if let Some(digest) = digest.filter(begins) {
                self.member.change.begin(Next { ballot: token, digest }, self.now);
            } else if self.member.founding.is_on {
                // It gives up what the change takes from it, and tells of the change then.
                let (change, next) =
                    (&mut self.member.change, digest.map(|digest| Next { ballot: token, digest }));
                change.hear(change.version(), next, self.now);
            }
            self.give_up_lock(heartbeat.times(PATIENCE));
        } else if self.now.since(claim.since) > promise.times(2) {
            if self.is_lock_held_up() {
                return self.settings.lock.claim.iter_mut().for_each(|it| it.since = self.now);
            }
            self.give_up_lock(heartbeat.times(4));
        }
    }

    fn is_lock_held_up(&self) -> bool {
        self.group_of_lock().is_some() && self.holder(LOCK).is_some()
    }

    fn give_up_lock(&mut self, pause: Duration) {
        let (me, boot) = (self.config.me, self.member.sequence.boot());
        self.member.voter.release(LOCK, me, boot);
        (self.settings.lock.claim, self.settings.lock.clear_since) = (None, None);
        self.settings.lock.retry = self.now + pause;
        self.schedule.record_news();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::Terms;
    use crate::engine::frames::tests::server;

    #[test]
    fn a_replaced_witness_has_promised_neither_the_lock_nor_a_group() {
        let now = Instant::from_micros(1_000_000);
        let mut engine = server(0, 1, now);
        engine.member.begin_founding(true);
        let (node, witness) = (NodeId::new(1).unwrap(), NodeId::witness(0).unwrap());
        let mut support = Support::new(engine.config.quorum.members());
        support.record(node, now);
        support.record(witness, now);
        engine.groups[0].support = support.clone();
        let claim = LockClaim { token: Token(1), first: 1, since: now, support };
        engine.settings.lock.claim = Some(claim);

        engine.adopt_terms(Terms { replaced: NodeSet::EMPTY.with(witness), ..Terms::default() });
        let of_lock = &engine.settings.lock.claim.as_ref().unwrap().support;
        assert_eq!(of_lock.newer_than(Instant::ZERO), NodeSet::EMPTY.with(node));
        assert_eq!(engine.groups[0].support.newer_than(Instant::ZERO), NodeSet::EMPTY.with(node));
    }
}
