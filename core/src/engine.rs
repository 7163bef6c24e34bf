//! One server of a cluster: it decides which groups it claims, holds and gives up.
//!
//! The engine does no I/O. Its caller passes in bytes and moments, and carries out what the engine
//! decides:
//!
//! ```text
//! loop {
//!     wait for a frame, or until poll_timeout()
//!     check_authority(now)            first, so that no group is held too long
//!     handle_frame(..) for each waiting frame
//!     handle_timeout(now)
//!     poll_event() until None         start, stop, log
//!     poll_transmit(..) until None    send
//! }
//! ```
//!
//! Outputs are state, not queues. `poll_transmit` writes a frame from the present state, and an
//! event is the difference between the present state and the last one that was reported. So nothing
//! can overflow, and a slow caller always gets the latest state; it does not see a change that was
//! reversed in the meantime.

mod admin;
mod candidate;
mod change_lock;
mod colocation;
mod consent;
mod deciding_vote;
mod earlier_tokens;
mod event;
mod feasibility;
mod fence_turns;
mod floors;
mod fork;
mod founding;
mod frames;
mod group;
mod holder;
mod lapse;
mod local_admin;
mod obstacle;
mod pair;
mod quorum_disk;
mod readiness;
mod recovery;
mod resumption;
mod settings;
mod snapshot;
mod storage_fences;
mod terms;
mod turns;

pub use admin::CommandRefusal;
pub use event::{Condition, Event};
pub use feasibility::ChangeObstacle;
pub use floors::{FloorInput, FloorSnapshot, GroupFloor, Replicated, Right};
pub use frames::Transmit;
pub use group::Group;
pub use obstacle::Obstacle;
pub use recovery::RecoveryRefusal;
pub use settings::{Candidate, NoRoom};
pub use snapshot::{Agreement, Contradiction, Supplement};
pub use terms::{Terms, Wish};

#[doc(hidden)]
pub use crate::released::engine::*;

use admin::AdminRegister;
use frames::PendingFrame;
use heapless::Vec;
use local_admin::Standby;
use serde::{Deserialize, Serialize};

use crate::auth::Keyring;
use crate::config::{Config, Timing};
use crate::frame::{Body, MAX_ECHOES, Tail, Want};
use crate::group::{GroupConfig, GroupId, GroupSet, MAX_GROUPS, Reason, Role, Token};
use crate::member::{AcceptedFrame, Identity, Member, Names, Rejected, Spans};
use crate::node::{BootId, LinkId, MAX_LINKS, MAX_MEMBERS, NodeId, NodeSet};
use crate::peer::Accepted;
use crate::send_schedule::SendSchedule;
use crate::time::{Duration, Instant};

/// One server of a cluster of `MEMBERS` servers and witnesses, this one included. `ECHOES` is the
/// room for echoes in a frame, one for each other member. Frames of further members are refused.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Engine<
    const MEMBERS: usize = MAX_MEMBERS,
    const ECHOES: usize = MAX_ECHOES,
    const GROUPS: usize = MAX_GROUPS,
    const LINKS: usize = MAX_LINKS,
> {
    config: Config<GROUPS, LINKS>,
    /// The groups in the order in which their places are decided. It follows from the settings.
    #[serde(skip)]
    order: Vec<GroupId, GROUPS>,
    member: Member<MEMBERS, ECHOES, GROUPS, LINKS>,
    schedule: SendSchedule,
    groups: Vec<Group<MEMBERS>, GROUPS>,
    started: Instant,
    now: Instant,
    /// Whether [`check_authority`](Self::check_authority) has run since `now` changed.
    is_checked: bool,
    standby: Standby,
    leaving: bool,
    farewells: u8,
    /// Indexed by the peer's position in [`Member::others`].
    #[serde(with = "crate::array")]
    fenced: [Option<Fenced>; MEMBERS],
    /// Indexed by the peer's position in [`Member::others`].
    #[serde(with = "crate::array")]
    conditions: [Condition; MEMBERS],
    admin: AdminRegister<MEMBERS>,
    pending: PendingFrame,
    /// Whether peers are told that something is wrong here. Left out of snapshots, whose layout is
    /// that of earlier releases: who restores one sets it again.
    #[serde(skip)]
    is_impaired: bool,
    /// Whether it replays a recording up to version 5.
    #[serde(skip)]
    has_rules_of_0_2: bool,
    /// Whether it replays a recording up to version 6.
    #[serde(skip)]
    has_rules_of_0_3: bool,
    /// Whether a node that is fenced may keep running. Left out of snapshots, like `is_impaired`.
    #[serde(skip)]
    has_storage_fences: bool,
    /// What it knows of other settings than those that it runs with.
    #[serde(skip)]
    settings: settings::Settings<MEMBERS, GROUPS, LINKS>,
    #[serde(skip)]
    terms: terms::TermsState,
    #[serde(skip)]
    floors: floors::GroupFloors<GROUPS>,
}

/// A server that was fenced.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Fenced {
    /// The start that was fenced; `None` if no start of the server was known.
    boot: Option<BootId>,
}

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Engine<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Starts a server. Draw `boot` at random at each start. Tokens up to `reserved` may have been
    /// used by earlier starts.
    #[must_use]
    pub fn new(
        config: Config<GROUPS, LINKS>,
        keyring: Keyring,
        boot: BootId,
        reserved: Token,
        now: Instant,
    ) -> Self {
        const {
            assert!(MEMBERS <= MAX_MEMBERS && GROUPS <= MAX_GROUPS && LINKS <= MAX_LINKS);
            assert!(ECHOES + 1 == MEMBERS, "there is room for an echo of everybody else");
        }
        let voters = config.quorum.members();
        let others = voters.difference(NodeSet::EMPTY.with(config.me));
        let (cluster, me) = (config.cluster, config.me);
        let identity = Identity { cluster, me, others, boot, reserved, started: now };
        let Timing { heartbeat, dead, longest_promise, .. } = config.timing;
        let spans = Spans { heartbeat, dead, longest_promise };
        let groups = config.groups.iter().map(|_| Group::new(voters, reserved, now)).collect();
        let engine = Self {
            member: Member::new(&identity, keyring, &spans),
            schedule: SendSchedule::new(config.timing.heartbeat, now),
            groups,
            started: now,
            now,
            is_checked: false,
            standby: Standby::Off,
            leaving: false,
            farewells: 0,
            fenced: [None; MEMBERS],
            conditions: [Condition::Unmet; MEMBERS],
            admin: AdminRegister::EMPTY,
            pending: PendingFrame::default(),
            is_impaired: false,
            has_rules_of_0_2: false,
            has_rules_of_0_3: false,
            has_storage_fences: false,
            settings: settings::Settings::default(),
            terms: terms::TermsState::default(),
            floors: floors::GroupFloors::default(),
            order: config.decision_order(),
            config,
        };
        engine.with_unchanged_settings()
    }

    /// Handles that earlier starts may have made promises as long as `longest`: this one makes none
    /// until those have expired. Call this right after the start, which was `now`.
    pub fn handle_earlier_promises(&mut self, longest: Duration, now: Instant) {
        self.member.voter.handle_earlier(longest, now);
    }

    /// Handles the bytes that arrived over `link`, and judges as a voter what the sender wants.
    /// Call [`handle_timeout`](Self::handle_timeout) after all waiting frames: it decides
    /// everything else that follows from them.
    ///
    /// # Errors
    /// Says why the frame is refused; only counters have changed.
    pub fn handle_frame(
        &mut self,
        link: LinkId,
        bytes: &[u8],
        now: Instant,
    ) -> Result<AcceptedFrame, Rejected> {
        let class = self.class(link);
        self.check_authority(now);
        let digest = self.unchanged_digest();
        let admits =
            |body: &Body<ECHOES, GROUPS>, _: NodeId, want: &Want| admissible(body, want, digest);
        let (tail, served) = (&mut Tail::default(), self.served_version());
        let epoch = self.member.change.version().epoch;
        let heard = self.member.handle_extended((link, class), bytes, admits, tail, self.now)?;
        // The next lines may forget the sender, if the change has removed it.
        if self.member.change.version().epoch > epoch && !self.has_rules_of_0_3 {
            self.member.learn_earlier_token(heard.from);
        }
        self.end_fork(heard.from, served);
        self.take_up();
        if heard.promised || heard.accepted == Accepted::Opened {
            self.schedule.record_news();
        }
        if self.member.wants_answer(&heard) {
            self.plan_answer();
        }
        self.record_heard(heard, tail);
        if self.member.change.version().epoch > epoch {
            self.pass_earlier_tokens();
        }
        Ok(heard)
    }

    /// Does what is due by `now`. An early or repeated call changes nothing. A late call delays
    /// decisions by as much, but never extends authority if
    /// [`check_authority`](Self::check_authority) comes first.
    pub fn handle_timeout(&mut self, now: Instant) {
        self.check_authority(now);
        for node in self.member.peers.lapse(self.now).iter() {
            self.record_gone(node, false);
        }
        self.member.voter.expire(self.now);
        self.decide();
    }

    /// Gives up every group over which this node has no authority any more. Call this first on each
    /// wake-up, before any frame is read; it is cheap.
    pub fn check_authority(&mut self, now: Instant) {
        // The state may change from here on, so no further copy of the last frame may be sent under
        // its number.
        if self.pending.abandon() {
            self.schedule.record_news();
        }
        if now <= self.now && self.is_checked {
            return;
        }
        let stood_still = self.advance(now);
        self.is_checked = true;
        self.renew_own_promises();
        for group in GroupId::all().take(self.groups.len()) {
            self.end_authority(group, stood_still);
            self.end_lead(group);
        }
    }

    /// Returns when [`handle_timeout`](Self::handle_timeout) next has work. Every other call may
    /// change the answer.
    #[must_use]
    pub fn poll_timeout(&self) -> Instant {
        let spoken = self.schedule.next(self.now);
        let voter = self.member.voter.next_change(self.now);
        let waits =
            self.groups.iter().zip(GroupId::all()).filter_map(|(_, group)| self.next_change(group));
        let all = [self.member.peers.next_change(), voter].into_iter().flatten().chain(waits);
        all.fold(spoken, Instant::min)
    }

    /// Handles that the caller has started the group, or could not start it.
    pub fn handle_started(&mut self, group: GroupId, started: bool, now: Instant) {
        self.check_authority(now);
        if let Some(Role::Starting(token)) = self.group(group).map(|state| state.role) {
            if started {
                self.set_role(group, Role::Holding { token, offered_until: None }, Reason::Started);
            } else {
                self.set_role(group, Role::Stopping(token), Reason::StartFailed);
            }
        }
        self.decide();
    }

    /// Handles that the caller has stopped the group, or could not stop it. Other nodes may have
    /// the group only after a confirmed stop.
    pub fn handle_stopped(&mut self, group: GroupId, stopped: bool, now: Instant) {
        self.check_authority(now);
        match self.group(group).map(|state| state.role) {
            Some(Role::Stopping(_) | Role::Stuck(_)) if stopped => self.let_go(group),
            Some(Role::Stopping(token)) => {
                self.set_role(group, Role::Stuck(token), Reason::StopFailed);
            }
            _ => {}
        }
        self.decide();
    }

    /// Handles that a resource of a held group has failed. The group stops, after its followers,
    /// and any node may take it.
    pub fn handle_failed(&mut self, group: GroupId, now: Instant) {
        self.check_authority(now);
        if let Some(Role::Holding { token, .. }) = self.group(group).map(|state| state.role) {
            self.stop_in_order(group, token, Reason::Failed);
        }
        self.decide();
    }

    /// Handles whether this machine can serve `group`. While it cannot, this node does not claim
    /// the group, and offers it to any node that may take it.
    pub fn handle_able(&mut self, group: GroupId, able: bool, now: Instant) {
        self.check_authority(now);
        self.with(group, |state| state.able = able);
        self.decide();
    }

    /// Handles that tokens up to `reserved` are saved as used. Claims may use tokens up to that
    /// one.
    pub fn handle_reserved(&mut self, reserved: Token, now: Instant) {
        self.check_authority(now);
        self.member.voter.handle_reserved(reserved);
        self.decide();
    }

    /// Makes all claims under tokens above `least` from now on. That is for a node that goes on
    /// without any voter that knows the tokens of the last holders.
    #[cfg(feature = "__internal")]
    pub fn raise_tokens(&mut self, least: Token, now: Instant) {
        self.check_authority(now);
        self.member.voter.learn_token(crate::change::LOCK, least);
        for group in GroupId::all().take(self.groups.len()) {
            self.member.voter.learn_token(group, least);
            self.with(group, |state| state.largest = state.largest.max(least));
            if self.group(group).is_some_and(|state| matches!(state.role, Role::Claiming(_))) {
                self.withdraw(group, Reason::Unanswered);
            }
        }
        self.decide();
    }

    /// Claims and promises `groups` under tokens that are not saved from now on, and no others.
    /// After a restart their tokens may repeat. A snapshot leaves this out.
    pub fn allow_unsaved_tokens(&mut self, groups: GroupSet, now: Instant) {
        self.check_authority(now);
        self.member.voter.allow_unsaved(groups);
        self.decide();
    }

    /// Handles that `node` was fenced: its start `boot` is certain to be silent, or, if no start
    /// was known, any start that it may have been in. Later starts are not.
    pub fn handle_fenced(&mut self, node: NodeId, boot: Option<BootId>, now: Instant) {
        self.check_authority(now);
        let place = self.member.others().place(node);
        if let Some(fenced) = place.and_then(|place| self.fenced.get_mut(place)) {
            *fenced = Some(Fenced { boot });
        }
        self.decide();
    }

    /// Handles that `node` may have undone its fencing in the same start, so it has to be fenced
    /// again.
    pub fn handle_unfenced(&mut self, node: NodeId) {
        let place = self.member.others().place(node);
        if let Some(fenced) = place.and_then(|place| self.fenced.get_mut(place)) {
            *fenced = None;
        }
        self.groups.iter_mut().for_each(|state| state.fence_asked.remove(node));
    }

    /// Lets the peers know whether something keeps this node from a group that it may have, or from
    /// stopping one. They tell people, and decide nothing by it.
    pub fn set_impaired(&mut self, is_impaired: bool) {
        if self.is_impaired != is_impaired {
            self.is_impaired = is_impaired;
            // A further copy of the last frame would say something else under its number.
            let has_copies = self.pending.abandon();
            if has_copies {
                self.schedule.record_news();
            }
        }
    }

    /// Returns an engine that was restored from a snapshot with what
    /// [`set_impaired`](Self::set_impaired) was told before.
    #[must_use]
    pub fn with_impaired(self, is_impaired: bool) -> Self {
        Self { is_impaired, ..self }
    }

    /// Uses the keys of `keyring` from the next frame on.
    pub fn set_keyring(&mut self, keyring: Keyring) {
        self.member.set_keyring(keyring);
    }

    /// Knows the members by these names from now on, and so understands frames of version 2.
    pub fn set_names(&mut self, names: Names<MEMBERS>) {
        self.member.set_names(names);
    }

    /// Returns the settings.
    #[must_use]
    pub const fn config(&self) -> &Config<GROUPS, LINKS> {
        &self.config
    }

    /// Returns the part that servers and witnesses have in common: sessions, promises and counters.
    #[must_use]
    pub const fn member(&self) -> &Member<MEMBERS, ECHOES, GROUPS, LINKS> {
        &self.member
    }

    /// Returns the state of `group` on this node.
    #[must_use]
    pub fn group(&self, group: GroupId) -> Option<&Group<MEMBERS>> {
        self.groups.get(group.index())
    }

    /// Returns the latest moment that any call has named.
    #[must_use]
    pub const fn now(&self) -> Instant {
        self.now
    }

    /// Returns the digest that claims must have, as long as the settings were never changed by
    /// agreement.
    fn unchanged_digest(&self) -> Option<[u8; 4]> {
        let change = &self.member.change;
        // A server that was taught runs with its own file until it has the settings in force.
        let (own, in_force) = (self.config.digest.to_le_bytes(), change.version().digest);
        change.is_unchanged().then_some(if self.has_rules_of_0_3 { own } else { in_force })
    }

    fn settings(&self, group: GroupId) -> Option<&GroupConfig> {
        self.config.groups.get(group.index())
    }

    fn with(&mut self, group: GroupId, change: impl FnOnce(&mut Group<MEMBERS>)) {
        if let Some(state) = self.groups.get_mut(group.index()) {
            change(state);
        }
    }

    fn set_role(&mut self, group: GroupId, role: Role, reason: Reason) {
        let now = self.now;
        self.with(group, |state| {
            state.role = role;
            state.reason = reason;
            state.since = now;
            state.waits_since = None;
        });
        self.record_role(group, role);
        self.schedule.record_news();
    }
}

/// Returns whether a voter may support a want while settings have never changed by agreement. A new
/// claim needs the same settings as this node has; a holder keeps its support when servers start
/// again with others. After that, [`Change::admits`] decides alone, and there is no `digest`.
fn admissible<const ECHOES: usize, const GROUPS: usize>(
    body: &Body<ECHOES, GROUPS>,
    want: &Want,
    digest: Option<[u8; 4]>,
) -> bool {
    want.phase.is_held() || digest.is_none_or(|digest| body.digest == digest)
}

/// Returns how long a claim may go unanswered before it makes way for others.
fn claim_limit(settings: &GroupConfig, heartbeat: Duration) -> Duration {
    settings.promise.times(2) + heartbeat.times(4)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::frame::Phase;

    #[test]
    fn a_claim_needs_the_same_settings_and_a_holder_does_not() {
        let body: Body = Body { digest: [1; 4], ..Body::default() };
        let (group, token) = (GroupId::at(0).unwrap(), Token(1));
        let may = |phase, digest| {
            admissible(&body, &Want { group, phase, token, promise_ms: 20 }, digest)
        };
        assert!(may(Phase::Claiming, Some([1; 4])) && !may(Phase::Claiming, Some([2; 4])));
        assert!(may(Phase::Holding, Some([2; 4])) && may(Phase::Claiming, None));
    }

    #[test]
    fn a_small_cluster_takes_little_memory() {
        assert!(size_of::<Engine<3, 2, 1, 1>>() <= 7 << 9);
        assert!(size_of::<Engine<3, 2, 2, 2>>() <= 5 << 10);
    }
}
