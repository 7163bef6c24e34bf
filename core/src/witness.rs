//! A witness: a voter that holds nothing, and is asked only in a tie. The quorum server and the
//! dongle run one.
//!
//! Its caller runs the same loop as around an [`Engine`](crate::engine::Engine): pass frames to
//! [`handle_frame`](Witness::handle_frame), call [`handle_timeout`](Witness::handle_timeout), send
//! what [`poll_transmit`](Witness::poll_transmit) writes until it returns `None`, and sleep until
//! [`poll_timeout`](Witness::poll_timeout).

mod steady;
mod timing;

use crate::auth::Keyring;
use crate::change::{Change, LOCK, Record};
use crate::floor::{GroupName, Mark, Revision};
use crate::frame::{self, Body, Flags, LinkClass, MAX_ECHOES, Tail, Want};
use crate::group::{GroupId, MAX_GROUPS, Token};
use crate::member::{AcceptedFrame, Identity, Member, Names, Rejected, Spans};
use crate::node::{BootId, ClusterId, LinkId, MAX_LINKS, MAX_MEMBERS, MemberName, NodeId, NodeSet};
use crate::partition::PartitionChoice;
use crate::peer::{Accepted, Ending};
use crate::promise::Supported;
use crate::reset::{Arm, Refusal, RequestId, TEST};
use crate::send_schedule::SendSchedule;
use crate::time::{Duration, Instant};

#[doc(hidden)]
pub use crate::released::witness::*;

/// The settings of a witness for one cluster. It needs no settings of groups or votes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct WitnessConfig {
    /// The cluster.
    pub cluster: ClusterId,
    /// The id of this witness.
    pub me: NodeId,
    /// The kind of its links.
    pub class: LinkClass,
    /// The longest promise that it makes, and how long it waits after its start before it makes
    /// any.
    pub longest_promise: Duration,
    /// The interval between two heartbeats to the nodes that it hears.
    pub heartbeat: Duration,
    /// A node that is silent for this long is lost.
    pub dead: Duration,
}

/// The link in each frame of a witness: the first one, because a witness numbers its links by
/// itself, and its numbers mean nothing to servers.
const FIRST_LINK: LinkId = match LinkId::new(0) {
    Some(link) => link,
    None => panic!("there is a first link"),
};

/// A witness of one cluster. There is room for the first `MEMBERS` servers and `GROUPS` groups;
/// frames of other servers are refused.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Witness<
    const MEMBERS: usize = MAX_MEMBERS,
    const ECHOES: usize = MAX_ECHOES,
    const GROUPS: usize = MAX_GROUPS,
    const LINKS: usize = MAX_LINKS,
> {
    member: Member<MEMBERS, ECHOES, GROUPS, LINKS>,
    partition: PartitionChoice,
    schedule: SendSchedule,
    /// How long the witness sleeps while it hears nobody.
    patience: Duration,
    class: LinkClass,
    now: Instant,
    /// The nodes that have yet to get a copy of the frame `sequence`.
    owed: NodeSet,
    sequence: u64,
    /// When the first copy of that frame was written. All say what was true then.
    written: Instant,
    learned: Option<timing::Learned>,
}

/// A frame to send: the first `len` bytes of the buffer, to one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Transmit {
    /// The node.
    pub to: NodeId,
    /// How many bytes of the buffer.
    pub len: usize,
}

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Witness<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Starts a witness. Draw `boot` at random at each start. Earlier starts may have made promises
    /// under tokens up to `reserved`.
    #[inline]
    #[must_use]
    pub fn new(
        config: &WitnessConfig,
        keyring: Keyring,
        boot: BootId,
        reserved: Token,
        now: Instant,
    ) -> Self {
        let identity = Identity {
            cluster: config.cluster,
            me: config.me,
            others: NodeId::all().filter(|node| !node.is_witness()).collect(),
            boot,
            reserved,
            started: now,
        };
        let spans = Spans {
            heartbeat: config.heartbeat,
            dead: config.dead,
            longest_promise: config.longest_promise,
        };
        Self {
            member: Member::new(&identity, keyring, &spans),
            partition: PartitionChoice::default(),
            schedule: SendSchedule::new(config.heartbeat, now),
            patience: config.dead,
            now,
            owed: NodeSet::EMPTY,
            sequence: 0,
            written: now,
            class: config.class,
            learned: None,
        }
    }

    /// Handles that earlier starts may have made promises as long as `longest`: this one makes none
    /// until those have expired. Call this right after the start, which was `now`.
    pub fn handle_earlier_promises(&mut self, longest: Duration, now: Instant) {
        self.advance(now);
        self.member.voter.handle_earlier(longest, now);
    }

    /// Handles the bytes that arrived over `link`. Afterwards call
    /// [`poll_transmit`](Self::poll_transmit) until it returns `None`.
    ///
    /// # Errors
    /// Says why the frame is refused; only counters have changed.
    pub fn handle_frame(
        &mut self,
        link: LinkId,
        bytes: &[u8],
        now: Instant,
    ) -> Result<AcceptedFrame, Rejected> {
        self.advance(now);
        let favoured = self.partition.favoured();
        let admits = |_: &Body<ECHOES, GROUPS>, node, _: &Want| favoured.contains(node);
        let (way, mut tail) = ((link, self.class), Tail::default());
        let epoch = self.member.change.version().epoch;
        let result = self.member.handle_extended(way, bytes, admits, &mut tail, self.now);
        if let Some(heard) = result.ok().filter(|heard| heard.accepted != Accepted::Copy) {
            if self.member.change.version().epoch > epoch {
                self.member.learn_earlier_token(heard.from);
            }
            if favoured.contains(heard.from) && heard.accepted != Accepted::Farewell {
                self.partition.make_final();
            }
            self.note_promise(heard.promised);
            self.learn_timing(heard.from, tail.extension);
            if self.member.floors.hear(&tail.floors) {
                self.schedule.record_news();
            }
        }
        let favoured_anew = self.choose();
        let news = result.is_ok_and(|heard| heard.promised || heard.accepted == Accepted::Opened);
        if favoured_anew || news {
            self.schedule.record_news();
        }
        self.plan_answer(result.is_ok_and(|heard| self.member.wants_answer(&heard)));
        result
    }

    /// Does what is due by `now`. An early or repeated call changes nothing.
    pub fn handle_timeout(&mut self, now: Instant) {
        self.advance(now);
        let lost = self.member.peers.lapse(self.now);
        if self.learned.is_some() {
            self.member.peers.forget_newcomers(self.now);
        }
        let expired = self.member.voter.expire(self.now);
        if self.choose() || (expired && self.reconsider()) {
            self.schedule.record_news();
        }
        // It holds nothing, so it need not wait before it counts the votes of other settings.
        let follows =
            self.promises_enough() && self.member.follow_change(Some(Duration::ZERO), self.now);
        if !lost.is_empty() || follows {
            self.schedule.record_news();
        }
    }

    /// Writes the next frame into `buffer`, or returns `None` if there is none left to write. The
    /// frame says what is true now; copies of it for several nodes are the same.
    #[must_use]
    pub fn poll_transmit<const LEN: usize>(
        &mut self,
        now: Instant,
        buffer: &mut [u8; LEN],
    ) -> Option<Transmit> {
        self.now = self.now.max(now);
        if self.owed.is_empty() {
            let audience: NodeSet =
                self.member.peers.echoes(self.now).map(|echo| echo.node).collect();
            if audience.is_empty() || !self.take_heartbeat() {
                return None;
            }
            self.sequence = self.member.sequence.advance(self.now);
            self.member.floors.count_frame();
            self.owed = audience;
            self.written = self.now;
        }
        let to = self.owed.iter().next()?;
        self.owed.remove(to);
        let mut body = self.member.body_for(self.groups_to_tell(), self.written);
        body.favours = self.partition.favoured();
        body.longest_promise_ms =
            u32::try_from(self.offered_length().as_millis()).unwrap_or(u32::MAX);
        if self.member.is_steady() {
            body.flags = body.flags.with(Flags::STEADY);
        }
        let (link, class, number) = (FIRST_LINK, self.class, self.sequence);
        let written = self.member.settings_message(self.written).and_then(|settings| {
            let settings = settings.with_earlier_token(self.member.voter.largest_token(LOCK));
            let mut body = body.clone();
            body.digest = self.member.change.version().digest;
            let (header, keys) = (self.member.header(link, class, number), self.member.keyring());
            let floors = self.member.floors.entries(core::iter::empty());
            let messages = (&settings, None, &Tail { extension: None, floors });
            frame::encode_extended::<false, _, _, _>(&header, body, messages, keys, buffer)
        });
        let len = written.unwrap_or_else(|| self.member.write(link, class, number, &body, buffer));
        Some(Transmit { to, len })
    }

    /// Writes one frame for all nodes into `buffer` and returns its length, or `None` if none is
    /// due. A dongle uses this, because its lines carry every frame to every node.
    #[must_use]
    pub fn poll_broadcast<const LEN: usize>(
        &mut self,
        now: Instant,
        buffer: &mut [u8; LEN],
    ) -> Option<usize> {
        let answer = self.poll_transmit(now, buffer)?;
        self.owed = NodeSet::EMPTY;
        Some(answer.len)
    }

    /// Judges a request for a reset by what this witness knows itself. Call
    /// [`handle_timeout`](Self::handle_timeout) first, so that it knows which nodes are silent.
    ///
    /// # Errors
    /// Says why the target must not be reset.
    pub fn allows(&self, arm: &Arm) -> Result<(), Refusal> {
        if arm.token == TEST {
            return self.allows_test(arm);
        }
        let to = Supported { node: arm.id.asker, boot: arm.id.boot, token: arm.token };
        let promised = self.member.voter.promise(arm.group, self.now);
        let is_favoured = self.partition.favoured().contains(arm.id.asker);
        if !is_favoured || promised.is_none_or(|promise| promise.to != to) {
            return Err(Refusal::NotPromised);
        }
        let Some(peer) = self.member.peers.get(arm.target) else { return Ok(()) };
        if peer.session().is_some() || arm.target == arm.id.asker {
            return Err(Refusal::Alive);
        }
        let ending = peer.ending();
        if let Some(Ending::Left(_)) = ending {
            return Err(Refusal::Left);
        }
        // A start that has yet to prove itself counts as well: the target may be coming back.
        let newcomer = peer.newcomer(self.member.peers.dead(), self.now);
        let is_other = match (newcomer, ending) {
            (Some(boot), _) => Some(boot) != arm.target_boot,
            // An asker that has heard no start of the target cannot name the one that has ended
            // here.
            (None, Some(ended)) => arm.target_boot.is_some_and(|boot| boot != ended.boot()),
            (None, None) => false,
        };
        if is_other {
            return Err(Refusal::OtherStart);
        }
        Ok(())
    }

    /// Judges a request as [`allows`](Self::allows) does, whose numbers are the asker's. This
    /// witness may have others for the same servers. The target is called `name`, if that is known.
    ///
    /// # Errors
    /// Says why the target must not be reset.
    pub fn allows_named(&self, arm: &Arm, name: Option<MemberName>) -> Result<(), Refusal> {
        let (peers, names) = (&self.member.peers, self.member.names());
        let by_name = name.and_then(|name| names.find(name));
        let by_start = arm.target_boot.and_then(|boot| peers.by_start(boot));
        let is_another = name.is_some() && names.name_of(arm.target).is_some();
        let by_number = (!is_another).then_some(arm.target);
        // No peer has the own number: it stands for a server that was never heard.
        let target = by_name.or(by_start).or(by_number).unwrap_or_else(|| self.member.me());
        let asker = peers.by_start(arm.id.boot).unwrap_or(arm.id.asker);
        self.allows(&Arm { id: RequestId { asker, ..arm.id }, target, ..*arm })?;
        // Another start of the target may have said its number, and not yet its name.
        let mut others = [by_start, by_number].into_iter().flatten().filter(|it| *it != target);
        let is_heard = arm.token != TEST && others.any(|node| peers.session(node).is_some());
        if is_heard { Err(Refusal::Alive) } else { Ok(()) }
    }

    /// Judges a test of a reset line: the target must be alive in the named start, or else nobody
    /// could tell whether the line works.
    fn allows_test(&self, arm: &Arm) -> Result<(), Refusal> {
        let session = self.member.peers.session(arm.target);
        let is_it = session.is_some_and(|session| Some(session.boot) == arm.target_boot);
        if is_it { Ok(()) } else { Err(Refusal::OtherStart) }
    }

    /// Returns when [`handle_timeout`](Self::handle_timeout) next has work. Every other call may
    /// change the answer.
    #[must_use]
    pub fn poll_timeout(&self) -> Instant {
        // A frame that is due waits until there is a node to hear it.
        let is_alone = self.member.peers.echoes(self.now).next().is_none();
        let spoken = if is_alone { self.now + self.patience } else { self.schedule.next(self.now) };
        let changes = [self.member.peers.next_change(), self.member.voter.next_change(self.now)];
        changes.into_iter().flatten().fold(spoken, Instant::min)
    }

    /// Returns the token up to which the caller must save that all tokens may have been used, if it
    /// must. Call [`handle_reserved`](Self::handle_reserved) once that is saved.
    #[must_use]
    pub fn poll_reserve(&mut self) -> Option<Token> {
        let wants = self.member.peers.sessions().flat_map(|(_, session)| &session.body.wants);
        let locks = self.member.peers.all_settings().filter_map(|(_, told)| told.lock);
        let tokens = wants.map(|want| want.token).chain(locks.map(|(token, _)| token));
        let seen = tokens.fold(self.member.voter.largest_token(LOCK), Token::max);
        self.member.voter.poll_reserve(seen)
    }

    /// Handles that tokens up to `reserved` are saved as used. Promises may be made under tokens up
    /// to that one.
    pub fn handle_reserved(&mut self, reserved: Token, now: Instant) {
        self.advance(now);
        self.member.voter.handle_reserved(reserved);
        if self.reconsider() {
            self.schedule.record_news();
        }
    }

    /// Returns the part that servers and witnesses have in common: sessions, promises and counters.
    #[must_use]
    pub const fn member(&self) -> &Member<MEMBERS, ECHOES, GROUPS, LINKS> {
        &self.member
    }

    /// Returns the nodes to which it makes promises.
    #[must_use]
    pub const fn favoured(&self) -> NodeSet {
        self.partition.favoured()
    }

    /// Knows its own name from now on, and learns those of the servers from their frames.
    pub fn set_name(&mut self, name: MemberName) {
        self.member.set_names(Names::of_witness(name));
    }

    /// Handles what an earlier start of this witness has saved of the settings. Call this before
    /// any other method.
    pub fn handle_saved_settings(&mut self, saved: Record, now: Instant) {
        self.member.change = Change::new(saved, now);
    }

    /// Handles that this start has found an empty disk, not even the tokens of earlier starts. If
    /// the cluster has changed its settings before, this witness takes no part until a server has
    /// told it what is in force. Call this before any other method.
    pub fn handle_empty_disk(&mut self) {
        let forgotten = self.patience.times(2);
        self.member.change.handle_empty_disk(self.member.voter.ready() + forgotten);
    }

    /// Returns what the caller must save of the settings, if it must. Call
    /// [`handle_saved_record`](Self::handle_saved_record) once that is done.
    #[must_use]
    pub const fn poll_record(&mut self) -> Option<Record> {
        if self.member.voter.is_lock_saved() { self.member.change.poll_record() } else { None }
    }

    /// Handles that `record` is saved.
    pub fn handle_saved_record(&mut self, record: Record, now: Instant) {
        self.advance(now);
        self.member.change.handle_saved(record);
        self.member.founding.is_established = self.learned.is_some() && record != Record::default();
        self.schedule.record_news();
    }

    /// Keeps floors from now on, beginning with those on the disk. Call this right after the start,
    /// and save them whenever they are [unsaved](crate::floor::Floors::unsaved).
    pub fn keep_floors(&mut self, saved: impl IntoIterator<Item = (GroupName, Mark)>) {
        self.member.floors.keep(saved);
    }

    /// Handles that this revision of the floors is saved.
    pub fn handle_saved_floors(&mut self, revision: Revision, now: Instant) {
        self.advance(now);
        self.member.floors.handle_saved(revision);
        self.schedule.record_news();
    }

    /// Uses the keys of `keyring` from the next frame on.
    pub fn set_keyring(&mut self, keyring: Keyring) {
        self.member.set_keyring(keyring);
    }

    /// Returns of how many groups a frame tells. After a restart every group has a token to tell
    /// of, and a serial line has room only for those that the servers have.
    fn groups_to_tell(&self) -> usize {
        if self.class != LinkClass::Serial {
            return GROUPS;
        }
        let named = self.member.peers.sessions().flat_map(|(_, session)| {
            let Body { wants, words, .. } = &session.body;
            wants.iter().map(|want| want.group).chain(words.iter().map(|status| status.group))
        });
        named.max().map_or(0, |last| last.index() + 1).min(GROUPS)
    }

    fn advance(&mut self, now: Instant) {
        self.now = self.now.max(now);
        // The state may change from here on, so no further copy of the last frame may be sent under
        // its number.
        if !self.owed.is_empty() {
            self.owed = NodeSet::EMPTY;
            self.schedule.record_news();
        }
    }

    /// Chooses a partition anew, and returns whether promises have changed hands because of it.
    fn choose(&mut self) -> bool {
        let before = self.favoured();
        let (peers, voter, now) = (&self.member.peers, &self.member.voter, self.now);
        let hears =
            |node| peers.session(node).map_or(NodeSet::EMPTY, |session| session.body.hears());
        // Counted once for all nodes, because this runs for every frame.
        let mut counts = [0; MAX_MEMBERS];
        for promise in GroupId::all().filter_map(|group| voter.promise(group, now)) {
            if let Some(count) = counts.get_mut(promise.to.node.index()) {
                *count += 1;
            }
        }
        let promised = |node: NodeId| counts.get(node.index()).copied().unwrap_or(0);
        let has_replicas = !self.member.floors.all().is_empty();
        let claimants =
            peers.sessions().filter(|(_, it)| has_replicas && !it.body.wants.is_empty());
        let claimants = claimants.map(|(node, _)| node).collect();
        // Who is no member makes no part of the cluster larger.
        self.partition.choose_with((peers.members(), claimants), hears, promised);
        self.favoured() != before && self.reconsider()
    }

    fn reconsider(&mut self) -> bool {
        let favoured = self.partition.favoured();
        let rank = |node: NodeId| favoured.contains(node).then_some(0);
        let now = self.now;
        let mut changed = false;
        for group in GroupId::all() {
            changed |= self.member.reconsider(group, |_, node, _| rank(node), now);
        }
        if changed {
            self.partition.make_final();
        }
        self.note_promise(changed);
        changed
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::auth::{KEY_LEN, Key, KeyId};
    use crate::frame::{self, Echo, Flags, Header, MAX_FRAME_LEN, Phase};
    use crate::node::LinkSet;
    use crate::peer::Sequence;

    const DEAD: Duration = Duration::from_millis(100);

    fn witness() -> Witness {
        witness_that_promises(DEAD)
    }

    fn witness_that_promises(longest_promise: Duration) -> Witness {
        let config = WitnessConfig {
            cluster: ClusterId(1),
            me: NodeId::witness(0).unwrap(),
            class: LinkClass::Serial,
            longest_promise,
            heartbeat: Duration::from_millis(20),
            dead: DEAD,
        };
        let keyring = Keyring::new(&[(KeyId(0), Key::new([1; KEY_LEN]))], KeyId(0)).unwrap();
        Witness::new(&config, keyring, BootId::new(1), Token(0), Instant::ZERO)
    }

    fn at(millis: u64) -> Instant {
        Instant::ZERO + Duration::from_millis(millis)
    }

    fn node(number: u8) -> NodeId {
        NodeId::new(number).unwrap()
    }

    /// Lets `from` say in its start `boot` that it hears the witness and `hears`, and that it wants
    /// the first group if `wants`; its frames are numbered by the clock.
    fn say(witness: &mut Witness, from: (u8, u64), hears: &[u8], says: (Flags, bool), millis: u64) {
        say_of(GroupId::new(0).unwrap(), witness, from, hears, says, millis);
    }

    /// The same with another group than the first.
    fn say_of(
        group: GroupId,
        witness: &mut Witness,
        from: (u8, u64),
        hears: &[u8],
        (flags, wants): (Flags, bool),
        millis: u64,
    ) {
        let want = Want { group, phase: Phase::Claiming, token: Token(5), promise_ms: 90 };
        say_want(witness, from, hears, (flags, wants.then_some(want)), millis);
    }

    fn say_want(
        witness: &mut Witness,
        (from, boot): (u8, u64),
        hears: &[u8],
        (flags, wants): (Flags, impl IntoIterator<Item = Want>),
        millis: u64,
    ) {
        let echo = |node, boot, sequence| Echo { node, boot, sequence, links: LinkSet::first(1) };
        let own = &witness.member.sequence;
        let proof = echo(witness.member.me(), own.boot(), own.newest());
        let others = hears.iter().map(|other| echo(node(*other), BootId::new(0), 1));
        let body = Body::<MAX_ECHOES, MAX_GROUPS> {
            flags,
            echoes: core::iter::once(proof).chain(others).collect(),
            wants: wants.into_iter().collect(),
            ..Body::default()
        };
        let (class, link, key) = (LinkClass::Serial, FIRST_LINK, KeyId(0));
        let (sender, boot) = (node(from), BootId::new(boot));
        let cluster = ClusterId(1);
        let header = Header { class, link, sender, key, cluster, boot, sequence: millis };
        let mut buffer = [0; MAX_FRAME_LEN];
        let len = frame::encode(&header, &body, witness.member.keyring(), &mut buffer);
        let _stale = witness.handle_frame(link, &buffer[..len], at(millis));
        let _sent = witness.poll_broadcast(at(millis + 1), &mut buffer);
    }

    /// A witness that has promised the first group to node 0 in its start 10 under token 5, at
    /// 310 ms, and hears nothing of node 1 any more since 200 ms, which was in its start 11.
    fn promised() -> Witness {
        promised_after(None)
    }

    /// The same, where node 1 speaks once in its start 12 at `return_ms`.
    fn promised_after(return_ms: Option<u64>) -> Witness {
        let mut witness = witness();
        witness.handle_reserved(Token(50), at(0));
        for millis in (20..=310).step_by(10) {
            if millis <= 200 {
                say(&mut witness, (1, 11), &[0], (Flags::default(), false), millis);
            }
            if Some(millis) == return_ms {
                say(&mut witness, (1, 12), &[0], (Flags::default(), false), millis);
            }
            say(&mut witness, (0, 10), &[1], (Flags::default(), millis == 310), millis + 2);
        }
        witness.handle_timeout(at(314));
        witness
    }

    fn arm() -> Arm {
        let id = RequestId { asker: node(0), boot: BootId::new(10), number: 1 };
        let (group, target_boot) = (GroupId::new(0).unwrap(), Some(BootId::new(11)));
        Arm { id, group, token: Token(5), target: node(1), target_boot }
    }

    /// The claimant would count its authority from the frame that is echoed.
    #[test]
    fn a_promise_is_not_told_beside_the_echo_of_a_request_that_was_refused() {
        let (group, mut buffer) = (GroupId::new(0).unwrap(), [0; MAX_FRAME_LEN]);
        for (promise_ms, told) in [(90, Some(node(0))), (900, None)] {
            let mut witness = promised();
            let want = Want { group, phase: Phase::Claiming, token: Token(5), promise_ms };
            say_want(&mut witness, (0, 10), &[], (Flags::default(), Some(want)), 320);
            witness.handle_timeout(at(370));
            assert!(witness.member.voter.promise(group, at(370)).is_some());
            let len = witness.poll_broadcast(at(370), &mut buffer).unwrap();
            let answer: frame::Frame =
                frame::read(&buffer[..len], ClusterId(1), witness.member.keyring()).unwrap();
            assert_eq!(answer.body.voter_status(group).and_then(|it| it.to), told);
        }
    }

    #[test]
    fn the_last_group_is_promised_by_the_same_rules_as_the_others() {
        let last = GroupId::all().last().unwrap();
        let mut witness = promised();
        let promised = |witness: &Witness, millis| witness.member.voter.promise(last, at(millis));
        for millis in (320..=360).step_by(10) {
            say(&mut witness, (0, 10), &[], (Flags::default(), true), millis);
            say_of(last, &mut witness, (1, 12), &[], (Flags::default(), true), millis + 2);
        }
        assert!(witness.member.peers.session(node(1)).is_some());
        assert_eq!(promised(&witness, 364), None, "it supports the other side");
        say_of(last, &mut witness, (0, 10), &[], (Flags::default(), true), 370);
        assert!(promised(&witness, 372).is_some());
    }

    /// Returns a claim whose promise outlasts `DEAD`.
    fn long_claim(group: u8) -> Want {
        let group = GroupId::new(group).unwrap();
        Want { group, phase: Phase::Claiming, token: Token(5), promise_ms: 500 }
    }

    fn claim(witness: &mut Witness, from: u8, group: u8, hears: &[u8], millis: u64) {
        let says = (Flags::default(), [long_claim(group)]);
        say_want(witness, (from, 10 + u64::from(from)), hears, says, millis);
    }

    /// A witness that has promised a group to each of two nodes. It has chosen node 0 at 750 ms,
    /// when node 1 reported that it no longer hears node 0.
    fn divided(before_report: impl FnOnce(&mut Witness)) -> Witness {
        let mut witness = witness_that_promises(Duration::from_millis(500));
        witness.handle_reserved(Token(50), at(0));
        for millis in (20..=700).step_by(10) {
            claim(&mut witness, 0, 0, &[1], millis);
            claim(&mut witness, 1, 1, &[0], millis + 2);
        }
        before_report(&mut witness);
        claim(&mut witness, 1, 1, &[], 750);
        assert_eq!(witness.favoured(), NodeSet::EMPTY.with(node(0)));
        witness
    }

    /// Returns whether node 1 is favoured once node 0 is lost, whose promise is still live.
    fn goes_back(mut witness: Witness) -> bool {
        (770..=880).step_by(10).for_each(|millis| claim(&mut witness, 1, 1, &[], millis));
        witness.handle_timeout(at(885));
        let promised = |group| witness.member.voter.promise(group, at(885));
        assert!(GroupId::all().filter_map(promised).any(|it| it.to.node == node(0)));
        assert_eq!(witness.member.peers.alive(), NodeSet::EMPTY.with(node(1)));
        witness.favoured().contains(node(1))
    }

    #[test]
    fn a_choice_is_final_once_a_promise_is_renewed() {
        let mut witness = divided(|_| ());
        assert!(goes_back(witness.clone()));
        claim(&mut witness, 0, 0, &[], 760);
        assert!(!goes_back(witness));
    }

    #[test]
    fn a_choice_is_final_once_a_waiting_claim_is_granted() {
        let wants = [long_claim(0), Want { token: Token(60), ..long_claim(2) }];
        let mut witness = divided(|witness| {
            say_want(witness, (0, 10), &[1], (Flags::default(), wants), 710);
        });
        assert!(goes_back(witness.clone()));
        witness.handle_reserved(Token(100), at(760));
        assert!(!goes_back(witness));
    }

    #[test]
    fn a_reset_is_for_whom_the_group_is_promised_to() {
        let witness = promised();
        let id = arm().id;
        let strangers = [
            Arm { token: Token(6), ..arm() },
            Arm { group: GroupId::new(1).unwrap(), ..arm() },
            Arm { id: RequestId { asker: node(2), ..id }, ..arm() },
            Arm { id: RequestId { boot: BootId::new(9), ..id }, ..arm() },
        ];
        assert_eq!(witness.allows(&arm()), Ok(()));
        for stranger in strangers {
            assert_eq!(witness.allows(&stranger), Err(Refusal::NotPromised), "{stranger:?}");
        }
        let mut late = witness;
        late.handle_timeout(at(410));
        assert_eq!(late.allows(&arm()), Err(Refusal::NotPromised), "it has run out");
    }

    #[test]
    fn a_line_is_tested_on_a_server_that_runs_in_the_named_start() {
        let mut witness = promised();
        let test = Arm { token: TEST, ..arm() };
        assert_eq!(witness.allows(&test), Err(Refusal::OtherStart), "it is lost");
        say(&mut witness, (1, 12), &[0], (Flags::default(), false), 320);
        assert_eq!(witness.allows(&test), Err(Refusal::OtherStart), "it has restarted");
        let test = Arm { target_boot: Some(BootId::new(12)), ..test };
        assert_eq!(witness.allows(&test), Ok(()));
        assert_eq!(witness.allows(&Arm { target_boot: None, ..test }), Err(Refusal::OtherStart));
    }

    #[test]
    fn a_reset_is_for_the_favoured_side() {
        let mut witness = promised();
        let unmet = Arm { target: node(3), ..arm() };
        assert_eq!(witness.allows(&unmet), Ok(()));
        for millis in (320..=340).step_by(10) {
            say(&mut witness, (1, 12), &[2], (Flags::default(), false), millis);
            say(&mut witness, (2, 13), &[1], (Flags::default(), false), millis + 2);
        }
        assert_eq!(witness.member.peers.alive().len(), 3);
        assert_eq!(witness.allows(&unmet), Err(Refusal::NotPromised), "two hear each other");
    }

    #[test]
    fn nobody_is_reset_who_is_alive_or_has_left_or_is_in_another_start() {
        let lost = promised();
        let named = |boot: Option<u64>| Arm { target_boot: boot.map(BootId::new), ..arm() };
        assert_eq!(lost.allows(&named(Some(12))), Err(Refusal::OtherStart));
        assert_eq!(lost.allows(&named(None)), Ok(()), "the asker has met no start of it");
        assert_eq!(lost.allows(&Arm { target: node(0), ..arm() }), Err(Refusal::Alive));

        let mut coming = lost.clone();
        // What it echoes is of an earlier start of this witness, so it has not proved itself.
        coming.member.sequence = Sequence::new(BootId::new(2));
        say(&mut coming, (1, 12), &[], (Flags::default(), false), 320);
        coming.member.sequence = lost.member.sequence.clone();
        for boot in [None, Some(11)] {
            assert_eq!(coming.allows(&named(boot)), Err(Refusal::OtherStart));
        }
        coming.now = at(420);
        assert_ne!(coming.allows(&arm()), Err(Refusal::OtherStart), "it came to nothing");
        let returned = promised_after(Some(290));
        assert_eq!(returned.member.peers.session(node(1)), None);
        assert_eq!(returned.allows(&arm()), Err(Refusal::OtherStart), "heard before it was lost");

        let mut alive = lost;
        say(&mut alive, (1, 11), &[0], (Flags::default(), false), 320);
        assert_eq!(alive.allows(&arm()), Err(Refusal::Alive));
        say(&mut alive, (1, 11), &[0], (Flags::FAREWELL, false), 330);
        assert_eq!(alive.allows(&arm()), Err(Refusal::Left));
    }

    #[test]
    fn while_nobody_is_heard_it_sleeps() {
        let mut witness = witness();
        let mut buffer = [0; MAX_FRAME_LEN];
        let (mut now, mut steps) = (Instant::ZERO, 0);
        while !now.has_reached(Instant::ZERO + DEAD.times(20)) {
            witness.handle_timeout(now);
            assert_eq!(witness.poll_transmit(now, &mut buffer), None);
            now = witness.poll_timeout().max(now + Duration::from_micros(1));
            steps += 1;
        }
        assert!(steps <= 22, "{steps} steps");
    }
}
