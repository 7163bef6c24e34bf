//! Whether clients can reach the virtual IPs of each group on this server.
//!
//! If nobody answers on the interface of an address, while another link shows that a peer is alive,
//! then clients cannot reach the address here, and a peer that can be reached should serve. So this
//! server calls itself unable to serve the group: it offers the group, and does not take it. It
//! does not take it from the first moment of such a silence on, long before it offers it. So a peer
//! that notices the same failure a little later does not take what is offered, and nothing moves
//! when the network has failed for all of them.

use alloc::vec::Vec;

use lifesign_core::engine::Engine;
use lifesign_core::frame::Flags;
use lifesign_core::group::{GroupId, GroupSet, Reason, Role};
use lifesign_core::node::{NodeId, NodeSet};
use lifesign_core::peer::Session;
use lifesign_core::time::{Duration, Instant};

use crate::fingerprint::Fingerprint;

/// For how long a group that nobody took is kept before it is offered again.
const KEEP: Duration = Duration::from_millis(60_000);

/// One interface, or several that are judged together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct InterfaceConfig {
    /// Its name.
    pub name: Fingerprint,
    /// The groups that have virtual IPs on it.
    pub groups: GroupSet,
    /// After how long a ping target counts as gone, if it has any.
    pub ping_timeout: Duration,
}

/// What is known of this server's interfaces.
#[derive(Clone, Debug, Hash)]
pub struct Interfaces {
    all: Vec<(InterfaceConfig, Condition)>,
    /// The moment from which silence counts.
    settled: Instant,
    /// The peers that last said that nothing is wrong with them.
    healthy_peers: NodeSet,
    /// The groups that the other server wants, while it is alive on the quorum disk.
    pub(crate) wanted_on_disk: Option<GroupSet>,
}

/// Whether a machine has the interfaces and routes of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Equipment {
    Whole,
    /// All that it lacks is the carrier of some of the interfaces.
    Partial,
    Lacking,
}

/// Why a group may be here although its interface is down: no other server does better.
#[derive(Clone, Copy, Debug, Default, Hash)]
pub(crate) struct Fallback {
    /// Until when it is kept, because nobody took it.
    kept_until: Option<Instant>,
    /// When it is taken, because nobody holds or claims it.
    taken_from: Option<Instant>,
    /// Whether all that it lacks here is the carrier of some of its interfaces.
    pub(crate) is_partly_equipped: bool,
}

impl Fallback {
    /// Returns whether a group that lacks a carrier is taken, because nobody else takes it.
    pub(crate) fn does_without_carrier(&self, role: Role, now: Instant) -> bool {
        let is_due = self.taken_from.is_some_and(|at| now.has_reached(at));
        self.is_partly_equipped && is_due && !role.is_up()
    }

    /// Keeps a group for a while that was offered and that nobody took, because its interface works
    /// on no other server either; forgets that when the group is gone.
    pub(crate) fn handle_role(&mut self, role: Role, reason: Reason, state: State, now: Instant) {
        let is_held = matches!(role, Role::Holding { offered_until: None, .. });
        self.kept_until = match (state, reason) {
            (State::Down, Reason::NoTaker) if is_held => Some(now + KEEP),
            (State::Down, _) if is_held => self.kept_until,
            _ => None,
        };
    }
}

impl Interfaces {
    pub(crate) const fn new(settled: Instant) -> Self {
        Self { all: Vec::new(), settled, healthy_peers: NodeSet::EMPTY, wanted_on_disk: None }
    }

    /// Returns how each interface is, in the order in which they were given.
    pub fn states(&self) -> impl Iterator<Item = State> {
        self.all.iter().map(|(_, condition)| condition.state())
    }

    /// Judges these interfaces from now on. What was seen until now still counts.
    pub(crate) fn configure(&mut self, configs: Vec<InterfaceConfig>, now: Instant) {
        let known = core::mem::take(&mut self.all);
        for config in configs {
            let known = known.iter().find(|(other, _)| other.name == config.name);
            let fresh = Condition::new(self.settled.max(now));
            self.all.push((config, known.map_or(fresh, |(_, condition)| *condition)));
        }
    }

    pub(crate) fn observe(&mut self, at: usize, is_answered: bool, engine: &Engine, now: Instant) {
        let Some((config, condition)) = self.all.get_mut(at) else { return };
        let has_peer = servers(engine).next().is_some() || self.wanted_on_disk.is_some();
        condition.is_answered = is_answered;
        let observation = match (has_peer, is_answered) {
            (false, _) => Observation::Alone,
            (true, true) => Observation::Answer,
            (true, false) => Observation::Silence,
        };
        condition.observe(observation, timeouts(config, engine), now);
    }

    /// Returns whether nobody answers on an interface that has ping targets.
    pub(crate) fn is_cut_off(&self) -> bool {
        self.all.iter().any(|(config, it)| config.ping_timeout > Duration::ZERO && !it.is_answered)
    }

    /// Returns whether a peer has recovered since this was last asked: it may take what nobody took
    /// before.
    pub(crate) fn has_peer_recovered(&mut self, engine: &Engine) -> bool {
        let healthy = servers(engine).filter(|(_, it)| !it.body.flags.has(Flags::IMPAIRED));
        let healthy: NodeSet = healthy.map(|(peer, _)| peer).collect();
        !core::mem::replace(&mut self.healthy_peers, healthy).covers(healthy)
    }

    pub(crate) fn update(
        &self,
        group: GroupId,
        fallback: &mut Fallback,
        has_recovered: bool,
        engine: &Engine,
    ) {
        let now = engine.now();
        let down = self.worst(group).filter(|(_, condition)| condition.state() == State::Down);
        // A server whose interface works has this long to come first.
        let delay = down.map(|(config, _)| timeouts(config, engine).down);
        let is_kept = |until: &Instant| delay.is_some() && !has_recovered && now < *until;
        fallback.kept_until = fallback.kept_until.filter(is_kept);
        let delay = delay
            .or_else(|| fallback.is_partly_equipped.then(|| engine.config().timing.dead.times(2)));
        let delay = delay.filter(|_| self.is_vacant(group, engine));
        fallback.taken_from = delay.map(|delay| fallback.taken_from.unwrap_or(now + delay));
    }

    /// Returns whether the addresses of a group could be reached here: enough to go on with a group
    /// that is held, enough to take one that is not.
    pub(crate) fn reaches(&self, group: GroupId, fallback: &Fallback, engine: &Engine) -> bool {
        let is_up = engine.group(group).is_some_and(|group| group.role().is_up());
        match self.state_of(group) {
            State::Works => true,
            State::Returning => is_up || self.is_vacant(group, engine),
            State::Silent => is_up,
            State::Down if is_up => fallback.kept_until.is_some(),
            State::Down => fallback.taken_from.is_some_and(|at| engine.now().has_reached(at)),
        }
    }

    pub(crate) fn state_of(&self, group: GroupId) -> State {
        self.worst(group).map_or(State::Works, |(_, condition)| condition.state())
    }

    /// Returns whether no other living server holds or claims a group.
    fn is_vacant(&self, group: GroupId, engine: &Engine) -> bool {
        servers(engine).all(|(_, session)| session.body.want(group).is_none())
            && self.wanted_on_disk.is_none_or(|wanted| !wanted.contains(group))
    }

    fn worst(&self, group: GroupId) -> Option<&(InterfaceConfig, Condition)> {
        let own = self.all.iter().filter(|(config, _)| config.groups.contains(group));
        own.max_by_key(|(_, condition)| condition.state())
    }
}

fn timeouts(config: &InterfaceConfig, engine: &Engine) -> Timeouts {
    let (timing, ping) = (&engine.config().timing, config.ping_timeout);
    Timeouts {
        down: timing.dead.times(2).max(ping),
        recovery: timing.offer + timing.dead.max(ping),
    }
}

/// Returns the other servers that are alive.
fn servers(engine: &Engine) -> impl Iterator<Item = (NodeId, &Session)> {
    engine.member().peers.sessions().filter(|(peer, _)| !peer.is_witness())
}

/// How an interface is, from the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum State {
    /// There are signs of life, or nobody else could serve.
    Works,
    /// There are signs again, not for long enough to take a group.
    Returning,
    /// There is no sign, not for long enough to give a group away.
    Silent,
    /// It has been silent for so long that another server should serve.
    Down,
}

/// What this node notices at one moment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Observation {
    /// No other server is alive.
    Alone,
    /// A member or a ping target answers on the interface.
    Answer,
    /// Nobody answers on the interface, and another server is alive.
    Silence,
}

/// How long things must last to count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Timeouts {
    /// The silence after which an interface is down.
    down: Duration,
    /// For how long there must be answers after an outage. By then the offer has expired that a
    /// holder made during the same outage.
    recovery: Duration,
}

/// The state of an interface, damped so that a blink or a start does not count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Condition {
    state: State,
    /// When the state began, or will begin to count.
    since: Instant,
    /// Whether the outage was so long that a peer which noticed it earlier may have made an offer.
    needs_recovery: bool,
    /// Whether somebody has answered at the last look, also while no peer is alive.
    is_answered: bool,
}

impl Condition {
    /// Begins at `start`, the moment from which silence counts.
    const fn new(start: Instant) -> Self {
        Self { state: State::Works, since: start, needs_recovery: false, is_answered: true }
    }

    const fn state(&self) -> State {
        self.state
    }

    /// Takes in an observation.
    ///
    /// | | answer | silence | alone |
    /// |---|---|---|---|
    /// | works | works | silent | works |
    /// | returning | works after `recovery` | silent | works |
    /// | silent | works after a blink, else returning | down after `down` | works |
    /// | down | returning | down | works |
    fn observe(&mut self, observation: Observation, timeouts: Timeouts, now: Instant) {
        let lasted = now.since(self.since);
        self.needs_recovery |= self.state == State::Silent && lasted.times(2) >= timeouts.down;
        let next = match (observation, self.state) {
            (Observation::Alone, _) => State::Works,
            (Observation::Answer, State::Returning) if lasted >= timeouts.recovery => State::Works,
            (Observation::Answer, _) if self.needs_recovery => State::Returning,
            (Observation::Answer, _) => State::Works,
            (Observation::Silence, State::Down) => State::Down,
            (Observation::Silence, State::Silent) if lasted >= timeouts.down => State::Down,
            (Observation::Silence, _) => State::Silent,
        };
        self.needs_recovery &= next != State::Works;
        if next != self.state {
            (self.state, self.since) = (next, self.since.max(now));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Observation::{Alone, Answer, Silence};
    use super::*;

    const TIMEOUTS: Timeouts =
        Timeouts { down: Duration::from_millis(100), recovery: Duration::from_millis(200) };

    fn at(millis: u64) -> Instant {
        Instant::ZERO + Duration::from_millis(millis)
    }

    /// Makes each observation every 10 ms until its time, and expects its state then.
    fn play(start: u64, course: &[(Observation, u64, State)]) {
        let (mut condition, mut millis) = (Condition::new(at(start)), 0);
        for (observation, until, expected) in course {
            while millis <= *until {
                condition.observe(*observation, TIMEOUTS, at(millis));
                millis += 10;
            }
            assert_eq!(condition.state(), *expected, "at {until} ms");
        }
    }

    #[test]
    fn silence_counts_after_the_start_and_only_while_another_server_is_alive() {
        play(1000, &[(Silence, 1090, State::Silent), (Silence, 1100, State::Down)]);
        play(1000, &[(Silence, 900, State::Silent), (Answer, 910, State::Works)]);
        play(0, &[(Silence, 500, State::Down), (Alone, 510, State::Works)]);
        play(0, &[(Alone, 500, State::Works), (Silence, 600, State::Silent)]);
    }

    #[test]
    fn a_blink_changes_nothing() {
        play(
            0,
            &[
                (Answer, 500, State::Works),
                (Silence, 540, State::Silent),
                (Answer, 550, State::Works),
            ],
        );
    }

    #[test]
    fn after_an_outage_answers_must_last() {
        play(
            0,
            &[
                (Silence, 80, State::Silent),
                (Answer, 280, State::Returning),
                (Silence, 290, State::Silent),
                (Answer, 490, State::Returning),
                (Answer, 500, State::Works),
                (Silence, 610, State::Down),
                (Answer, 810, State::Returning),
                (Answer, 820, State::Works),
            ],
        );
    }
}
