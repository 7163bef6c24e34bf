//! The frames that the engine writes, and what it learns from those of others.

use serde::{Deserialize, Serialize};

use super::Engine;
use crate::frame::{self, Body, Flags, LinkClass, Phase, Tail, Want};
use crate::group::{Claim, GroupId, GroupSet, Role};
use crate::member::AcceptedFrame;
use crate::node::{LinkId, LinkSet, NodeId};
use crate::peer::{Accepted, Ending};
use crate::time::Instant;

/// A frame to send: the first `len` bytes of the buffer, over one link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Transmit {
    /// The link.
    pub link: LinkId,
    /// How many bytes of the buffer.
    pub len: usize,
}

/// The frame that is being written, one copy for each link. All copies have one number and say the
/// same.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct PendingFrame {
    /// The links for which no copy was written yet.
    links: LinkSet,
    sequence: u64,
}

impl PendingFrame {
    /// Gives up the copies that were not written yet, and returns whether there were any.
    pub(super) fn abandon(&mut self) -> bool {
        !core::mem::take(&mut self.links).is_empty()
    }
}

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Engine<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Writes the next frame into `buffer`, or returns `None` if there is none left to write. Send
    /// the frame before the next `handle_*`.
    #[must_use]
    pub fn poll_transmit<const LEN: usize>(
        &mut self,
        now: Instant,
        buffer: &mut [u8; LEN],
    ) -> Option<Transmit> {
        self.is_checked &= now <= self.now;
        self.now = self.now.max(now);
        if self.pending.links.is_empty() {
            let is_regular = self.schedule.is_regular(self.now);
            if !self.schedule.take(self.now) {
                return None;
            }
            let sequence = self.member.sequence.advance(self.now);
            self.member.floors.count_frame();
            self.pending = PendingFrame { links: self.take_turn(is_regular), sequence };
            if self.has_left() {
                self.farewells = self.farewells.saturating_add(1);
                self.schedule.record_news();
            }
        }
        let link = self.pending.links.iter().next()?;
        self.pending.links.remove(link);
        let (class, number) = (self.class(link), self.pending.sequence);
        let message = self.admin.state().map(|state| state.to_message(self.now));
        let message = message.as_ref();
        let written = self.settings_message().and_then(|settings| {
            let (header, keys) = (self.member.header(link, class, number), self.member.keyring());
            let tail =
                Tail { extension: self.extension(number), floors: self.floor_entries(number) };
            let messages = (&settings, message, &tail);
            frame::encode_extended::<true, _, _, _>(&header, self.body(), messages, keys, buffer)
        });
        let len = written.unwrap_or_else(|| {
            let mut body = self.body();
            self.member.hide_from_newcomers(&mut body, self.now);
            self.member.write_with_admin(link, class, number, (&body, message), buffer)
        });
        Some(Transmit { link, len })
    }

    /// Writes this start's farewell for `link` into `buffer` and returns its length.
    ///
    /// A living engine never sends it. A supervisor keeps it, and sends it once this process is
    /// dead and everything that it held has stopped. It is the same however often it is written,
    /// because it always has the same number. Nobody looks at the digest in it.
    pub fn farewell<const LEN: usize>(&self, link: LinkId, buffer: &mut [u8; LEN]) -> usize {
        let flags = self.member.flags().with(Flags::FAREWELL);
        let body = Body { flags, ..Body::default() };
        self.member.write(link, self.class(link), u64::MAX, &body, buffer)
    }

    pub(crate) fn class(&self, link: LinkId) -> LinkClass {
        self.config.links.get(link.index()).copied().unwrap_or(LinkClass::Udp)
    }

    pub(super) fn body(&self) -> Body<ECHOES, GROUPS> {
        // After a start the voter has a token for every possible group. A small witness has room
        // only for the configured ones.
        let mut body = self.member.body_for(self.groups.len(), self.now);
        body.digest = self.member.change.version().digest;
        if self.standby.is_on() {
            body.flags = body.flags.with(Flags::STANDBY);
        }
        if self.is_impaired {
            body.flags = body.flags.with(Flags::IMPAIRED);
        }
        if self.has_left() {
            body.flags = body.flags.with(Flags::FAREWELL);
        }
        if self.member.steadiness.is_reached() {
            body.flags = body.flags.with(Flags::STEADY);
        }
        if self.has_woken() {
            body.flags = body.flags.with(Flags::WOKEN);
        }
        for group in GroupId::all().take(self.groups.len()) {
            if let Some(want) = self.want(group) {
                let _room = body.wants.push(want);
            }
        }
        body
    }

    pub(crate) fn want(&self, group: GroupId) -> Option<Want> {
        let (state, settings) = (self.group(group)?, self.settings(group)?);
        let phase = match state.role {
            Role::Idle => return None,
            Role::Claiming(Claim { asked: true, .. }) => Phase::Asking,
            Role::Claiming(_) => Phase::Claiming,
            // A group that is being stopped counts as offered, so that the next holder can claim it
            // already.
            Role::Holding { offered_until: Some(_), .. } | Role::Stopping(_) => Phase::Offering,
            Role::Starting(_) | Role::Holding { .. } | Role::Stuck(_) => Phase::Holding,
        };
        let promise_ms = u32::try_from(settings.promise.as_millis()).unwrap_or(u32::MAX);
        Some(Want { group, phase, token: state.role.token()?, promise_ms })
    }

    /// Renews this node's promises to itself for the groups that it wants. They obey the same rule
    /// as promises to others.
    pub(super) fn renew_own_promises(&mut self) {
        for group in GroupId::all().take(self.groups.len()) {
            if let Some(want) = self.want(group) {
                self.member.consider_own(&want, self.now);
            }
        }
    }

    /// Records what an accepted frame says of the groups: support for claims, tokens and holders.
    pub(super) fn record_heard(&mut self, heard: AcceptedFrame, tail: &Tail) {
        let me = self.config.me;
        let Some(session) = self.member.peers.session(heard.from) else {
            self.record_gone(heard.from, true);
            return;
        };
        if heard.accepted == Accepted::Copy {
            return;
        }
        let echo = session.body.echo_of(me);
        let sent = echo.and_then(|echo| Some((echo.sequence, self.member.sequence.sent(&echo)?)));
        let (lapsed, remembers) = (self.lapsed(), session.body.flags.has(Flags::REMEMBERS));
        let has_same_settings = session.body.digest == self.member.change.version().digest;
        let mut promised = GroupSet::EMPTY;
        for (group, state) in GroupId::all().zip(&mut self.groups) {
            let (want, status) = (session.body.want(group), session.body.voter_status(group));
            let seen = want
                .map(|want| want.token)
                .max(status.map(|status| status.token))
                .unwrap_or_default();
            state.largest = state.largest.max(seen);
            if want.is_some_and(|want| want.phase.is_held()) {
                state.last_holder = Some((heard.from, false));
            } else if state.last_holder == Some((heard.from, false)) {
                state.last_holder = Some((heard.from, true));
            }
            let mine = status.is_some_and(|status| {
                status.to == Some(me) && Some(status.token) == state.role.token()
            });
            if let (true, Some((number, sent))) = (mine, sent) {
                let first = if let Role::Claiming(claim) = state.role { claim.first } else { 0 };
                let counts = !lapsed.contains(group) || state.ends_lapse(sent, remembers);
                if number >= first && counts {
                    state.support.record(heard.from, sent);
                    promised.insert(group);
                }
            }
        }
        self.record_floors(heard, &tail.floors, promised);
        if let Some(echoed) = sent {
            self.record_lock(heard.from, echoed);
        }
        // Frames name groups by number, and other settings may number them differently.
        if has_same_settings && let Some((_, sent)) = sent {
            self.handle_admin_message(heard.from, heard.decree.as_ref(), sent);
        }
    }

    /// Records that `node`, which was lost or has left, holds nothing any more.
    pub(super) fn record_gone(&mut self, node: NodeId, in_good_order: bool) {
        let left = matches!(
            self.member.peers.get(node).and_then(|peer| peer.ending()),
            Some(Ending::Left(_))
        );
        for state in &mut self.groups {
            if state.last_holder.is_some_and(|(holder, _)| holder == node) {
                state.last_holder = Some((node, in_good_order || left));
            }
        }
        self.schedule.record_news();
    }
}

#[cfg(test)]
pub(super) mod tests {
    use std::collections::HashMap;

    use heapless::Vec;

    use super::*;
    use crate::admin::AdminCommand;
    use crate::auth::{HEAD_LEN, KEY_LEN, Key, KeyId, Keyring};
    use crate::config::{Config, Timing};
    use crate::engine::{Candidate, Event};
    use crate::frame::MAX_FRAME_LEN;
    use crate::group::{Failback, GroupConfig, GroupSet, Guard, Token};
    use crate::member::{Names, Rejected};
    use crate::node::{BootId, ClusterId, MemberName};
    use crate::quorum::{Module, Quorum};
    use crate::time::Duration;
    use crate::witness::{Witness, WitnessConfig};

    const LINKS: [LinkClass; 2] = [LinkClass::Udp, LinkClass::Ether];
    const CLUSTER: ClusterId = ClusterId(7);

    fn ms(count: u64) -> Duration {
        Duration::from_millis(count)
    }

    fn node(number: u8) -> NodeId {
        NodeId::new(number).unwrap()
    }

    /// The keys in a step of the rotation from a signing key to an encrypting one and on.
    fn keyring(step: usize) -> Keyring {
        let keys =
            [Key::new([1; KEY_LEN]), Key::encrypting([2; KEY_LEN]), Key::encrypting([3; 32])];
        let keys: std::vec::Vec<_> = (0..).map(KeyId).zip(keys).collect();
        let (accepted, signer) = [(0..2, 0), (0..2, 1), (1..3, 1), (1..3, 2)][step % 4].clone();
        Keyring::new(&keys[accepted], KeyId(signer)).unwrap()
    }

    pub(in crate::engine) fn server(me: u8, boot: u64, now: Instant) -> Engine {
        let group = GroupConfig {
            guard: Guard::Address,
            promise: ms(40),
            authority: ms(30),
            order: (0..2).map(node).collect(),
            failback: Failback::Off,
            with: None,
            apart: GroupSet::EMPTY,
        };
        let timing = Timing {
            heartbeat: ms(5),
            dead: ms(20),
            longest_promise: ms(40),
            settle: ms(40),
            dispute: ms(40),
            offer: ms(40),
        };
        let config = Config::new(Config {
            cluster: CLUSTER,
            me: node(me),
            quorum: Quorum::new(&[1, 1], 1, &[Module::Majority, Module::Witness], false).unwrap(),
            links: Vec::from_slice(&LINKS).unwrap(),
            timing,
            groups: Vec::from_slice(&[group.clone(), group]).unwrap(),
            digest: 9,
        });
        Engine::new(config.unwrap(), keyring(0), BootId::new(boot), Token(0), now)
    }

    fn witness(boot: u64, now: Instant) -> Witness {
        let config = WitnessConfig {
            cluster: CLUSTER,
            me: NodeId::witness(0).unwrap(),
            class: LinkClass::Udp,
            longest_promise: ms(40),
            heartbeat: ms(5),
            dead: ms(20),
        };
        let mut witness = Witness::new(&config, keyring(0), BootId::new(boot), Token(0), now);
        witness.handle_reserved(Token(1000), now);
        witness
    }

    /// Two servers and a witness whose clock goes on between any two copies of a frame, and
    /// everything that they have sent: by its header, what follows.
    struct Wire {
        servers: [Engine; 2],
        witness: Witness,
        now: Instant,
        starts: u64,
        dice: u64,
        sent: HashMap<[u8; HEAD_LEN], std::vec::Vec<u8>>,
        copies: usize,
    }

    impl Wire {
        fn new() -> Self {
            let now = Instant::from_micros(1_000_000);
            let servers = [server(0, 1, now), server(1, 2, now)];
            let (sent, witness) = (HashMap::new(), witness(3, now));
            Self { servers, witness, now, starts: 3, dice: 1, sent, copies: 0 }
        }

        /// Returns a number below `end`, another one at each call.
        fn roll(&mut self, end: u64) -> u64 {
            self.dice = self.dice.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
            (self.dice >> 33) % end
        }

        /// Lets up to 12 ms pass, mostly next to nothing.
        fn tick(&mut self) -> Instant {
            let most = if self.roll(8) == 0 { 12_000 } else { 100 };
            self.now = self.now + Duration::from_micros(self.roll(most));
            self.now
        }

        /// Notes a frame, and fails if there was another one with its header.
        fn note(&mut self, frame: &[u8]) {
            let (header, rest) = frame.split_first_chunk::<HEAD_LEN>().unwrap();
            let before = self.sent.entry(*header).or_insert_with(|| rest.to_vec());
            assert_eq!(before, rest, "two frames with the header {header:?}");
            self.copies += 1;
        }

        fn deliver(&mut self, from: Option<usize>, link: LinkId, frame: &[u8]) {
            self.note(frame);
            if self.roll(20) == 0 {
                return;
            }
            for at in (0..2).filter(|at| Some(*at) != from) {
                let _refused = self.servers[at].handle_frame(link, frame, self.now);
            }
            if from.is_some() && link.index() == 0 {
                let _refused = self.witness.handle_frame(link, frame, self.now);
            }
        }

        fn wake(&mut self, at: usize) {
            let (now, mut buffer) = (self.tick(), [0; MAX_FRAME_LEN]);
            self.servers[at].handle_timeout(now);
            while let Some(event) = self.servers[at].poll_event() {
                let server = &mut self.servers[at];
                match event {
                    Event::Group { group, role: Role::Starting(_), .. } => {
                        server.handle_started(group, true, now);
                    }
                    Event::Group { group, role: Role::Stopping(_), .. } => {
                        server.handle_stopped(group, true, now);
                    }
                    Event::Reserve(token) => server.handle_reserved(token, now),
                    _ => {}
                }
            }
            while let Some(sent) = self.servers[at].poll_transmit(self.now, &mut buffer) {
                self.deliver(Some(at), sent.link, &buffer[..sent.len]);
                self.tick();
            }
        }

        fn wake_witness(&mut self) {
            let (now, mut buffer) = (self.tick(), [0; MAX_FRAME_LEN]);
            self.witness.handle_timeout(now);
            let mut frames = std::vec::Vec::new();
            while let Some(sent) = self.witness.poll_transmit(self.now, &mut buffer) {
                frames.push(buffer[..sent.len].to_vec());
                self.tick();
            }
            for frame in frames {
                self.deliver(None, LinkId::new(0).unwrap(), &frame);
            }
        }

        /// Does something to `at` that may change what it says, also between two copies.
        fn disturb(&mut self, at: usize, step: usize) {
            let (what, now) = (self.roll(10), self.now);
            let engine = &mut self.servers[at];
            match what {
                0..=3 => engine.set_keyring(keyring(step)),
                4 | 5 => self.witness.set_keyring(keyring(step)),
                6 => {
                    let group = GroupId::new(0).unwrap();
                    let _refused = engine.handle_command(&AdminCommand::Disable(group), now);
                }
                7 => engine.handle_standby(None, now),
                8 => engine.handle_takeover(None, now),
                _ => {
                    self.starts += 1;
                    *engine = server(engine.config.me.number(), self.starts, now);
                    engine.set_keyring(keyring(step));
                }
            }
        }
    }

    #[test]
    fn who_was_set_back_to_a_snapshot_learns_it_from_the_first_frame() {
        let mut wire = Wire::new();
        let rounds = |wire: &mut Wire| (0..100).for_each(|round| wire.wake(round % 2));
        rounds(&mut wire);
        let snapshot = wire.servers[0].clone();
        rounds(&mut wire);
        wire.servers[0] = snapshot;
        let (mut buffer, link) = ([0; MAX_FRAME_LEN], LinkId::new(0).unwrap());
        wire.now = wire.now + ms(5);
        let sent = wire.servers[1].poll_transmit(wire.now, &mut buffer).unwrap();
        let heard = wire.servers[0].handle_frame(link, &buffer[..sent.len], wire.now);
        assert_eq!(heard, Err(Rejected::SetBack));
    }

    #[test]
    fn a_farewell_that_was_left_to_a_supervisor_is_known_by_the_start_that_has_ended() {
        let mut wire = Wire::new();
        let name = |server: u8| MemberName([server + 1; 4]);
        for (server, other) in [(0, 1), (1, 0)] {
            let others = [(NodeId::new(other).unwrap(), name(other))];
            wire.servers[usize::from(server)].set_names(Names::new(name(server), others));
        }
        (0..100).for_each(|round| wire.wake(round % 2));
        let (mut buffer, link) = ([0; MAX_FRAME_LEN], LinkId::new(0).unwrap());
        let len = wire.servers[0].farewell(link, &mut buffer);
        let heard = wire.servers[1].handle_frame(link, &buffer[..len], wire.now).unwrap();
        assert_eq!(heard.accepted, Accepted::Farewell);
    }

    #[test]
    fn a_server_hears_a_witness_that_speaks_version_1_for_the_sake_of_another() {
        let (mut wire, witness) = (Wire::new(), NodeId::witness(0).unwrap());
        let name = |member: u8| MemberName([member + 1; 4]);
        wire.witness.set_name(name(9));
        wire.servers[1].set_names(Names::new(name(1), [(node(0), name(0)), (witness, name(9))]));
        let heard = (0..200).filter(|round| {
            wire.wake(round % 2);
            wire.wake_witness();
            wire.servers[1].member.peers.session(witness).is_some()
        });
        assert!(heard.count() > 100);
    }

    #[test]
    fn an_answer_to_a_frame_from_before_another_proposal_is_not_fresh() {
        let is_heard = |digest| {
            let (mut wire, mut buffer) = (Wire::new(), [0; MAX_FRAME_LEN]);
            let with_witness = wire.servers[0].config.clone();
            let propose = |server: &mut Engine, digest, now| {
                let config = Config { digest, ..with_witness.clone() };
                let candidate = Candidate { config, absent: GroupSet::EMPTY };
                server.handle_settings(candidate, None, now).unwrap();
            };
            wire.servers[0].config.quorum =
                Quorum::new(&[1, 1], 0, &[Module::Majority], false).unwrap();
            wire.servers[0].member.begin_founding(true);
            propose(&mut wire.servers[0], 10, wire.now);
            for _ in 0..100 {
                wire.wake(0);
                wire.wake_witness();
            }
            wire.now = wire.now + ms(5);
            let sent = wire.witness.poll_transmit(wire.now, &mut buffer).unwrap();
            propose(&mut wire.servers[0], digest, wire.now);
            let link = LinkId::new(0).unwrap();
            wire.servers[0].handle_frame(link, &buffer[..sent.len], wire.now).is_ok()
        };
        assert!(is_heard(10), "the same proposal");
        assert!(!is_heard(11));
    }

    /// A new start speaks by its number first, and then by its name, which gets another number
    /// while the old one has promises.
    #[test]
    fn a_witness_knows_each_start_under_one_number() {
        let mut wire = Wire::new();
        let name = |member: u8| MemberName([member + 1; 4]);
        wire.witness.set_name(name(9));
        for (boot, me) in (10..60).zip([0, 1].into_iter().cycle()) {
            let others = [(node(1 - me), name(1 - me)), (NodeId::witness(0).unwrap(), name(9))];
            wire.servers[usize::from(me)] = server(me, boot, wire.now);
            wire.servers[usize::from(me)].set_names(Names::new(name(me), others));
            for round in 0..100 {
                wire.wake(round % 2);
                wire.wake_witness();
                let peers = &wire.witness.member().peers;
                for echo in peers.echoes(wire.now) {
                    assert_eq!(peers.by_start(echo.boot), Some(echo.node), "start {boot}");
                }
            }
        }
    }

    /// An encrypting key tells what it hides if it ever seals two bodies under one header.
    #[test]
    fn no_two_frames_have_one_header() {
        let mut wire = Wire::new();
        for round in 0..20_000 {
            let at = round % 2;
            wire.wake(at);
            wire.wake_witness();
            if wire.roll(50) == 0 {
                wire.disturb(at, round / 5000);
            }
            if wire.roll(50) == 0 {
                // The supervisor has one, whatever settings and keys are read again later.
                wire.servers[at].config.digest += 1;
                for link in LinkId::all().take(LINKS.len()) {
                    let mut buffer = [0; MAX_FRAME_LEN];
                    let len = wire.servers[at].farewell(link, &mut buffer);
                    wire.note(&buffer[..len]);
                }
            }
        }
        assert!(wire.copies > wire.sent.len() + 1000, "the witness has sent copies");
        assert!(wire.starts > 10 && wire.sent.len() > 10_000);
    }
}
