//! The settings of a server that runs: those in force, those that it has read, and the change from
//! one to the other. How members agree on it stands in [`change`](crate::change).

use heapless::Vec;
use serde::{Deserialize, Serialize};

use super::change_lock::Lock;
use super::{Engine, Group};
use crate::authority::Support;
use crate::change::{Change, Digest, LOCK, Record, Version};
use crate::config::Config;
use crate::group::{GroupId, GroupSet, Guard, MAX_GROUPS, Reason, Role};
use crate::node::{NodeId, NodeSet, rearranged};
use crate::time::{Duration, Instant};

/// Settings that a server has read. A member, a group or a link that the settings in force have,
/// too, has the same number in both.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Candidate<const GROUPS: usize, const LINKS: usize> {
    /// The settings.
    pub config: Config<GROUPS, LINKS>,
    /// The numbers of groups that these settings do not have. An entry for each of them keeps the
    /// numbers of the others.
    pub absent: GroupSet,
}

/// The settings cannot be taken up. Nothing has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum NoRoom {
    /// Both settings together have more members than this server has room for.
    Members,
    /// The change lock needs the place of the last group.
    Groups,
}

/// What a server knows of settings besides those that it runs with.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Settings<const MEMBERS: usize, const GROUPS: usize, const LINKS: usize> {
    /// What it has read last, and which epoch was in force then.
    pub(super) read: Option<(Candidate<GROUPS, LINKS>, u32)>,
    /// The numbers of groups that the settings in force do not have.
    pub(super) absent: GroupSet,
    /// When they came into force here, and how long authority lasted before.
    pub(super) taken: Option<(Instant, Vec<Duration, GROUPS>)>,
    /// The settings of which the caller was told.
    reported: (Version, bool),
    pub(super) lock: Lock<MEMBERS>,
}

impl<const MEMBERS: usize, const GROUPS: usize, const LINKS: usize>
    Settings<MEMBERS, GROUPS, LINKS>
{
    /// Returns whether an engine with these voters can have written this.
    pub(super) fn is_sound(&self, voters: NodeSet) -> bool {
        let read = self.read.as_ref().map(|(read, _)| &read.config);
        let is_valid = |config: &Config<GROUPS, LINKS>| {
            Config::new(config.clone()).is_ok() && voters.covers(config.quorum.members())
        };
        read.is_none_or(is_valid) && self.lock.is_sound(voters)
    }
}

impl<const MEMBERS: usize, const GROUPS: usize, const LINKS: usize> Default
    for Settings<MEMBERS, GROUPS, LINKS>
{
    fn default() -> Self {
        Self {
            read: None,
            absent: GroupSet::EMPTY,
            taken: None,
            reported: (Version::default(), true),
            lock: Lock::default(),
        }
    }
}

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Engine<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Handles what an earlier start of this server has saved of its settings. Call this before any
    /// other method.
    pub fn handle_saved_settings(&mut self, saved: Record, now: Instant) {
        self.member.change = Change::new(saved, now);
        if self.is_outside() {
            self.member.change.handle_no_place();
        }
        self.settings.reported = self.settings_in_force();
    }

    /// Handles that the settings with which this server starts have no groups with these numbers.
    /// Call this right after the start.
    pub const fn handle_absent_groups(&mut self, absent: GroupSet) {
        self.settings.absent = absent;
    }

    /// Returns this server as one that was never told of a change.
    pub(super) fn with_unchanged_settings(mut self) -> Self {
        let version = Version { epoch: 0, digest: self.config.digest.to_le_bytes() };
        self.member.change = Change::new(Record { version, accepted: None }, self.now);
        self.settings.reported = self.settings_in_force();
        self
    }

    /// Handles that this server is new in a running cluster: it takes no part until it was told
    /// which settings are in force. Call this before any other method.
    pub fn handle_new_member(&mut self) {
        let forgotten = self.config.timing.dead.times(2);
        self.member.change = Change::of_new_member(self.member.voter.ready() + forgotten);
    }

    /// Handles that this start has found an empty disk, not even the tokens of earlier starts. If
    /// the cluster has changed its settings before, this server counts as a
    /// [new member](Self::handle_new_member). Call this before any other method.
    pub fn handle_empty_disk(&mut self) {
        let forgotten = self.config.timing.dead.times(2);
        self.member.change.handle_empty_disk(self.member.voter.ready() + forgotten);
    }

    /// Handles that this server has read other settings. They come into force once all living
    /// servers have read them. The caller has saved how long their promises are.
    ///
    /// An earlier start may have read them in the epoch `before`. If others came into force since,
    /// they are no wish any more, but this server goes on listening to the members that they name.
    /// Settings that are to follow the change under way count as read in the next epoch.
    ///
    /// # Errors
    /// There is no room for them.
    pub fn handle_settings(
        &mut self,
        read: Candidate<GROUPS, LINKS>,
        before: Option<u32>,
        now: Instant,
    ) -> Result<(), NoRoom> {
        self.check_authority(now);
        let members = self.config.quorum.members().union(read.config.quorum.members());
        if usize::try_from(members.len()).is_ok_and(|count| count > MEMBERS) {
            return Err(NoRoom::Members);
        }
        let groups = self.config.groups.len().max(read.config.groups.len());
        if groups >= MAX_GROUPS && !self.may_share_lock() {
            return Err(NoRoom::Groups);
        }
        self.member.voter.raise_longest(read.config.timing.longest_promise);
        if self.known(read.config.digest.to_le_bytes()).is_none() {
            self.forget_new_members(members);
        }
        let epoch = before.unwrap_or_else(|| self.member.change.version().epoch);
        self.settings.read = Some((read, epoch));
        self.set_members(members);
        self.schedule.record_news();
        self.take_up();
        self.decide();
        Ok(())
    }

    /// Handles that `record` is saved.
    pub fn handle_saved_record(&mut self, record: Record, now: Instant) {
        self.check_authority(now);
        self.member.change.handle_saved(record);
        self.schedule.record_news();
        self.decide();
    }

    /// Returns the settings in force, and whether this server runs with them. If not, it has to get
    /// them from another one.
    #[must_use]
    pub fn settings_in_force(&self) -> (Version, bool) {
        (self.member.change.version(), self.has_settings())
    }

    /// Returns the digest of settings that this server needs and does not know: those in force, or
    /// those that are about to come. The caller gets them from another server, and passes them to
    /// [`handle_settings`](Self::handle_settings).
    #[must_use]
    pub fn missing_settings(&self) -> Option<Digest> {
        let change = &self.member.change;
        let next = change.latest().map(|next| next.digest);
        let needed = [Some(change.version().digest).filter(|_| !change.is_new()), next];
        needed.into_iter().flatten().find(|digest| self.known(*digest).is_none())
    }

    /// Returns the next settings if a change is under way and this server knows them.
    #[must_use]
    pub fn next_settings(&self) -> Option<&Config<GROUPS, LINKS>> {
        self.known(self.member.change.next()?.digest).map(|(config, _)| config)
    }

    /// Returns whether this server may have `group`: the settings in force allow it, and so do
    /// those that are about to come.
    #[must_use]
    pub fn may_have(&self, group: GroupId) -> bool {
        let me = self.config.me;
        let allow = |(config, absent): (&Config<GROUPS, LINKS>, GroupSet)| {
            let settings = config.groups.get(group.index());
            !absent.contains(group) && settings.is_some_and(|it| it.rank(me).is_some())
        };
        let change = &self.member.change;
        let coming = change.latest().and_then(|next| self.known(next.digest));
        self.has_settings()
            && !(group == LOCK && self.needs_lock())
            && allow((&self.config, self.settings.absent))
            && (coming.is_none_or(allow) || self.must_fence_for_change(group))
    }

    /// Returns whether this server runs with the settings in force.
    pub(super) fn has_settings(&self) -> bool {
        let change = &self.member.change;
        !change.is_new() && change.version().digest == self.config.digest.to_le_bytes()
    }

    /// Returns the settings with this digest, and which groups are down on the way to them.
    pub(super) fn known(&self, digest: Digest) -> Option<(&Config<GROUPS, LINKS>, GroupSet)> {
        let restarted = self.terms.read.restarted;
        let read =
            self.settings.read.as_ref().map(|(it, _)| (&it.config, it.absent.union(restarted)));
        let mut all = read.into_iter().chain([(&self.config, self.settings.absent)]);
        all.find(|(config, _)| config.digest.to_le_bytes() == digest)
    }

    /// Returns when the oldest support was sent of the freshest voters who are a quorum: by the
    /// settings in force and, while a change is under way, by the next ones as well.
    pub(super) fn quorum_since(
        &self,
        support: &Support<MEMBERS>,
        own: Option<(NodeId, Instant)>,
    ) -> Option<Instant> {
        if !self.has_settings() {
            return None;
        }
        let present = support.since_with(&self.config.quorum, own);
        let Some(next) = self.member.change.next() else { return present };
        present.min(self.next_quorum_since(self.known(next.digest)?.0, support, own))
    }

    /// Returns the same by the `next` settings alone.
    #[cold]
    fn next_quorum_since(
        &self,
        next: &Config<GROUPS, LINKS>,
        support: &Support<MEMBERS>,
        own: Option<(NodeId, Instant)>,
    ) -> Option<Instant> {
        let mut support = support.clone();
        support.forget(self.terms.read.replaced);
        support.since_with(&next.quorum, own)
    }

    /// Returns how long the authority over `group` lasts that began at `since`. If promises have
    /// become longer, the longer ones count from the first frame that asks for them.
    pub(super) fn authority_span(&self, group: GroupId, since: Instant) -> Option<Duration> {
        let span = self.config.groups.get(group.index())?.authority;
        let taken = self.settings.taken.as_ref().filter(|(taken, _)| since <= *taken);
        let before = taken.and_then(|(_, before)| before.get(group.index()).copied());
        Some(before.map_or(span, |before| span.min(before)))
    }

    /// Does what is due for a change of the settings.
    pub(super) fn consider_settings(&mut self) {
        self.consider_founding();
        self.take_up();
        self.adopt_heartbeat();
        self.review_terms();
        let coming = self.member.change.coming();
        if coming.is_some() {
            self.stop_unsupported();
        }
        let patience = coming.and_then(|next| self.patience(next.digest));
        if self.member.follow_change(patience, self.now) {
            self.schedule.record_news();
        }
        if let Some(next) = self.member.change.next().filter(|_| self.is_change_over()) {
            let epoch = self.member.change.version().epoch.saturating_add(1);
            self.member.change.put_in_force(Version { epoch, digest: next.digest });
            self.schedule.record_news();
            self.take_up();
            self.pass_earlier_tokens();
        }
        self.consider_lock();
    }

    /// Runs with the settings in force from now on, if it knows them.
    pub(super) fn take_up(&mut self) {
        let digest = self.member.change.version().digest;
        if self.member.change.is_new() {
            return;
        }
        if self.config.digest.to_le_bytes() == digest {
            return self.find_place();
        }
        if !self.has_group_of_other_side() {
            self.take_up_read(digest);
        }
    }

    // Inlined, its 80 KiB of stack would be probed page by page for every frame.
    #[cold]
    #[inline(never)]
    fn take_up_read(&mut self, digest: Digest) {
        let is_it = |read: &mut (Candidate<GROUPS, LINKS>, u32)| {
            read.0.config.digest.to_le_bytes() == digest
        };
        let Some((Candidate { config, absent }, _)) = self.settings.read.take_if(is_it) else {
            return;
        };
        let before = self.config.groups.iter().map(|group| group.authority).collect();
        self.settings.taken = Some((self.now, before));
        // What was said of a group does not hold for a later one with its number.
        let (old, new) = (self.config.groups.len(), config.groups.len());
        let gone = GroupSet::first(old.max(new)).difference(GroupSet::first(old.min(new)));
        self.admin.forget(gone.union(absent).union(self.settings.absent));
        self.settings.absent = absent;
        self.config = config;
        // Nothing decides on a group beyond the last one, so its claim would stay for ever.
        for group in GroupId::all().take(old).skip(new) {
            let role = self.group(group).map(Group::role);
            if matches!(role, Some(Role::Claiming(_))) && !self.has_rules_of_0_3 {
                self.withdraw(group, Reason::Settings);
            }
        }
        self.find_place();
        self.order = self.config.decision_order();
        let members = self.config.quorum.members();
        self.set_members(members);
        for group in GroupId::all().take(self.config.groups.len()).skip(self.groups.len()) {
            let largest = self.member.voter.largest_token(group);
            let _room = self.groups.push(Group::new(members, largest, self.now));
        }
        let terms = core::mem::take(&mut self.terms.read);
        self.adopt_terms(terms);
        self.adopt_heartbeat();
        self.member.peers.set_spans(self.config.timing.heartbeat, self.config.timing.dead);
    }

    /// Sends at the interval of the settings in force. A longer interval waits: a holder has the
    /// earlier, short authority until voters have answered a frame that asks for the new promise.
    fn adopt_heartbeat(&mut self) {
        let heartbeat = self.config.timing.heartbeat;
        let is_early = |(taken, before): &(Instant, Vec<Duration, GROUPS>)| {
            before.iter().any(|authority| self.now.since(*taken) < authority.times(2))
        };
        let waits = heartbeat > self.schedule.heartbeat()
            && self.member.founding.is_on
            && self.settings.taken.as_ref().is_some_and(is_early);
        if !waits {
            self.schedule.set_heartbeat(heartbeat);
        }
    }

    /// Speaks by numbers again if the settings in force have one for this server.
    fn find_place(&mut self) {
        if !self.member.change.has_numbers() && !self.is_outside() {
            self.member.change.handle_taken_up();
        }
    }

    /// Returns a change of the settings in force that the caller was not told of yet.
    pub(super) fn poll_settings(&mut self) -> Option<Version> {
        let present = self.settings_in_force();
        let before = core::mem::replace(&mut self.settings.reported, present);
        (before != present).then_some(present.0)
    }

    /// Forgets those of `members` that the active configuration lacks. An earlier proposal may have
    /// given their numbers to other machines, whose promises must not count for this proposal.
    fn forget_new_members(&mut self, members: NodeSet) {
        if self.member.founding.is_on && !self.has_rules_of_0_2 {
            let active = self.config.quorum.members();
            self.set_members(active);
            self.outdate_echoes(members.difference(active));
        }
    }

    /// Has other members than before, with what is known of those that stay.
    fn set_members(&mut self, members: NodeSet) {
        let before = self.member.others();
        let others = members.without(self.config.me);
        if before == others {
            return;
        }
        self.member.set_others(others);
        rearranged(&mut self.fenced, (before, others), || None);
        rearranged(&mut self.conditions, (before, others), || super::Condition::Unmet);
        self.admin.set_others((before, others));
        for group in &mut self.groups {
            group.support.set_voters(members);
        }
        self.settings.lock.set_voters(members);
    }

    /// Returns for how long this server waits before it counts the votes of these settings as well:
    /// not at all if it keeps all that it holds then, and for ever as long as something is up that
    /// they take away. In between it waits for their quorum, but not longer than a promise lasts:
    /// others may support it no more until it counts both.
    pub(super) fn patience(&self, digest: Digest) -> Option<Duration> {
        let mut up = GroupId::all().zip(&self.groups).filter(|(_, state)| state.role.is_up());
        let Some((next, absent)) = self.known(digest) else {
            return up.next().is_none().then_some(Duration::ZERO);
        };
        let mut patience = Duration::ZERO;
        for (id, _) in up {
            let settings = next.groups.get(id.index()).filter(|_| !absent.contains(id));
            settings?.rank(self.config.me)?;
            if self.stops_before_counting(id, next) {
                return None;
            } else if !self.has_next_quorum(id, next) {
                patience = self.config.timing.longest_promise;
            }
        }
        Some(patience)
    }

    fn has_next_quorum(&self, id: GroupId, next: &Config<GROUPS, LINKS>) -> bool {
        let support = self.group(id).map(|state| &state.support);
        let since = support.and_then(|it| self.next_quorum_since(next, it, self.own_support(id)));
        let end = since.and_then(|since| Some(since + self.authority_span(id, since)?));
        end.is_some_and(|end| self.now < end)
    }

    /// Returns whether no promise by the `next` settings would cover the stop of a group's
    /// services. The change could end, and the group start elsewhere, while they still run.
    fn stops_before_counting(&self, id: GroupId, next: &Config<GROUPS, LINKS>) -> bool {
        self.settings(id).is_some_and(|group| group.guard == Guard::Stop)
            && !self.has_rules_of_0_2
            && !self.has_next_quorum(id, next)
    }

    /// Stops those groups once this server has waited for the next quorum in vain.
    #[cold]
    fn stop_unsupported(&mut self) {
        let due = self.member.change.overdue(self.config.timing.longest_promise, self.now);
        for id in GroupId::all().take(self.groups.len()) {
            if let Some((next, _)) = due.and_then(|next| self.known(next.digest))
                && self.stops_before_counting(id, next)
                && let Some(Role::Starting(token) | Role::Holding { token, .. }) =
                    self.group(id).map(|state| state.role)
            {
                self.set_role(id, Role::Stopping(token), Reason::AuthorityLost);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::change::Next;
    use crate::engine::frames::tests::server;
    use crate::group::{GroupSet, Token};
    use crate::peer::FRESH_FRAMES;
    use crate::quorum::{Module, Quorum};

    #[test]
    fn while_settings_change_only_a_quorum_by_both_counts() {
        let now = Instant::from_micros(1_000_000);
        let mut engine = server(0, 1, now);
        let quorum = Quorum::new(&[1, 1, 1], 0, &[Module::Majority], false).unwrap();
        let config = Config { quorum, digest: 10, ..engine.config.clone() };
        let next = Next { ballot: Token(1), digest: config.digest.to_le_bytes() };
        let candidate = Candidate { config, absent: GroupSet::EMPTY };
        engine.handle_settings(candidate, None, now).unwrap();
        engine.member.change.begin(next, now);
        let since = |voter: Option<NodeId>| {
            let mut support = Support::new(NodeId::all().collect());
            support.record(voter.unwrap(), now);
            engine.quorum_since(&support, Some((engine.config.me, now)))
        };
        assert_eq!(since(NodeId::witness(0)), None, "a quorum by the present votes alone");
        assert_eq!(since(NodeId::new(2)), None, "a quorum by the next ones alone");
        assert_eq!(since(NodeId::new(1)), Some(now));
    }

    #[test]
    fn new_members_of_another_proposal_begin_without_support() {
        let now = Instant::from_micros(1_000_000);
        let mut engine = server(0, 1, now);
        engine.member.begin_founding(true);
        let (old, new) = (NodeId::new(1).unwrap(), NodeId::new(2).unwrap());
        let quorum = Quorum::new(&[1, 1, 1], 0, &[Module::Majority], false).unwrap();
        let mut keeps_support = |digest, voter| {
            engine.groups[0].support.record(voter, now);
            let config = Config { quorum: quorum.clone(), digest, ..engine.config.clone() };
            let candidate = Candidate { config, absent: GroupSet::EMPTY };
            engine.handle_settings(candidate, None, now).unwrap();
            let support = &mut engine.groups[0].support;
            let since = support.since_with(&quorum, Some((NodeId::new(0).unwrap(), now)));
            support.forget(NodeSet::EMPTY.with(voter));
            since.is_some()
        };
        assert!(keeps_support(10, old), "an active member");
        assert!(keeps_support(10, new), "the same proposal");
        assert!(!keeps_support(11, new));
    }

    #[test]
    fn a_replaced_witness_does_not_revive_the_echoes_of_new_members() {
        let now = Instant::from_micros(1_000_000);
        let mut engine = server(0, 1, now);
        let [node, witness] =
            [NodeId::new(2), NodeId::witness(0)].map(|it| NodeSet::EMPTY.with(it.unwrap()));
        engine.outdate_echoes(node);
        for _ in 1..FRESH_FRAMES {
            engine.member.sequence.advance(now);
        }
        engine.outdate_echoes(witness);
        assert_eq!(engine.member.founding.replaced.0, node.union(witness));
        for _ in 0..FRESH_FRAMES {
            engine.member.sequence.advance(now);
        }
        engine.outdate_echoes(node);
        assert_eq!(engine.member.founding.replaced.0, node, "those frames prove nothing any more");
    }

    #[test]
    fn support_from_before_a_change_does_not_grow_with_the_promises() {
        let (now, group) = (Instant::from_micros(1_000_000), GroupId::new(0).unwrap());
        let mut engine = server(0, 1, now);
        let mut config = Config { digest: 10, ..engine.config.clone() };
        let (short, long) = (config.groups[0].authority, Duration::from_millis(300));
        config.timing.longest_promise = long + short;
        (config.groups[0].promise, config.groups[0].authority) = (long + short, long);
        engine.handle_settings(Candidate { config, absent: GroupSet::EMPTY }, None, now).unwrap();
        engine.take_up_read(10_u32.to_le_bytes());
        assert_eq!(engine.authority_span(group, now), Some(short));
        assert_eq!(engine.authority_span(group, now + Duration::from_micros(1)), Some(long));
    }
}
