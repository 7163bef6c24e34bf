//! Commands of the administrator to the whole cluster: giving them, learning them from peers, and
//! what they forbid.

use serde::{Deserialize, Serialize};

use super::Engine;
use super::local_admin::Standby;
use crate::admin::{AdminCommand, AdminMessage, AdminState, Stamp};
use crate::frame::{Flags, Phase};
use crate::group::{Claim, GroupId, GroupSet, Reason};
use crate::node::{NodeId, NodeSet, rearranged};
use crate::time::Instant;

/// The admin state that this node knows, and which one each peer knows.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct AdminRegister<const MEMBERS: usize> {
    state: Option<AdminState>,
    /// Whether the caller was told of the present state.
    is_reported: bool,
    /// Indexed by the peer's position in [`Member::others`](crate::member::Member::others).
    #[serde(with = "crate::array")]
    known: [Option<Stamp>; MEMBERS],
}

impl<const MEMBERS: usize> AdminRegister<MEMBERS> {
    pub(super) const EMPTY: Self = Self { state: None, is_reported: true, known: [None; MEMBERS] };

    /// Knows what other peers know from now on.
    pub(super) fn set_others(&mut self, members: (NodeSet, NodeSet)) {
        rearranged(&mut self.known, members, || None);
    }

    /// Forgets what was said of `groups`. All servers do so when other settings come into force.
    pub(super) fn forget(&mut self, groups: GroupSet) {
        let Some(state) = &mut self.state else { return };
        state.disabled = state.disabled.difference(groups);
        if let Some(maintenance) = &mut state.maintenance {
            maintenance.groups = maintenance.groups.difference(groups);
        }
        state.moving = state.moving.filter(|moving| !groups.contains(moving.group));
    }

    pub(super) const fn state(&self) -> Option<&AdminState> {
        self.state.as_ref()
    }

    /// Returns the stamp of a state of which the caller was not told yet.
    pub(super) fn poll(&mut self) -> Option<Stamp> {
        let is_reported = core::mem::replace(&mut self.is_reported, true);
        self.state.filter(|_| !is_reported).map(|state| state.stamp)
    }
}

/// Why a command is refused. Nothing has changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum CommandRefusal {
    /// There is no such group.
    NoSuchGroup,
    /// This node is leaving, and the command could be lost with it.
    Leaving,
    /// This node has just started. Until this moment it waits to hear from peers, which may know a
    /// later state.
    Settling(Instant),
    /// The target of the move is not in the group's order.
    NotInOrder,
    /// The target of the move is not alive here, or has other settings.
    NotAlive,
    /// The administrator wants the target of the move free of groups.
    Standby,
    /// The group is disabled.
    Disabled,
    /// The group is in maintenance until this moment.
    Maintenance(Instant),
    /// All 2^32 - 1 stamps are used.
    Exhausted,
}

impl<const MEMBERS: usize, const ECHOES: usize, const GROUPS: usize, const LINKS: usize>
    Engine<MEMBERS, ECHOES, GROUPS, LINKS>
{
    /// Gives a command to the whole cluster, and returns the stamp of the state that it makes. Of
    /// two commands that are given on two nodes at the same time, only one takes effect.
    ///
    /// # Errors
    /// Says why the command is refused; nothing has changed.
    pub fn handle_command(
        &mut self,
        command: &AdminCommand,
        now: Instant,
    ) -> Result<Stamp, CommandRefusal> {
        self.check_authority(now);
        self.command_refusal(command).map_or(Ok(()), Err)?;
        let all = GroupSet::first(self.groups.len());
        let (me, patience) = (self.config.me, self.config.timing.offer);
        let before = self.admin.state();
        let state = AdminState::after_command(before, command, me, all, patience, self.now)
            .ok_or(CommandRefusal::Exhausted)?;
        self.adopt(state);
        self.decide();
        Ok(state.stamp)
    }

    /// Adopts the admin state that an earlier start of this node has saved. Call this before any
    /// other method. Deadlines must be moments on the clock of this start; what has none is left
    /// out.
    pub fn handle_saved_admin(&mut self, state: AdminState, now: Instant) {
        self.check_authority(now);
        self.admin.state = Some(AdminState { moving: None, ..state });
    }

    /// Returns the latest admin state that this node knows.
    #[must_use]
    pub const fn admin_state(&self) -> Option<&AdminState> {
        self.admin.state()
    }

    /// Returns the stamp of the admin state in the last frame of `node`.
    #[must_use]
    pub fn admin_stamp_of(&self, node: NodeId) -> Option<Stamp> {
        self.admin.known.get(self.member.others().place(node)?).copied().flatten()
    }

    /// Returns whether `group` is disabled: it starts nowhere.
    #[must_use]
    pub fn is_disabled(&self, group: GroupId) -> bool {
        self.admin.state.is_some_and(|state| state.disabled.contains(group))
    }

    /// Returns when the maintenance of `group` ends, if the group is in maintenance.
    #[must_use]
    pub fn maintenance_end(&self, group: GroupId) -> Option<Instant> {
        self.admin.state.and_then(|state| state.maintenance_end(group, self.now))
    }

    /// Returns until when maintenance keeps `group` on another node. One without a holder is free.
    pub(super) fn pinned_until(&self, group: GroupId) -> Option<Instant> {
        self.maintenance_end(group)
            .filter(|_| self.has_rules_of_0_2 || self.holder(group).is_some())
    }

    /// Records the admin state that a living peer with the same settings knows, and adopts it if it
    /// is a later one. The peer wrote the message after `sent`.
    pub(super) fn handle_admin_message(
        &mut self,
        from: NodeId,
        message: Option<&AdminMessage>,
        sent: Instant,
    ) {
        if from.is_witness() {
            return;
        }
        let place = self.member.others().place(from);
        if let Some(known) = place.and_then(|place| self.admin.known.get_mut(place)) {
            *known = message.map(|message| message.stamp);
        }
        let state = message.map(|message| AdminState::from_message(message, sent));
        if let Some(state) = state.filter(|state| state.replaces(self.admin.state())) {
            self.adopt(state);
        }
    }

    /// Returns why a claim must not go on. A claim that began before the maintenance is brought to
    /// its end, so that a group which a node is giving up finds its next holder.
    pub(super) fn forbidden(&self, group: GroupId, claim: &Claim) -> Option<Reason> {
        if self.is_disabled(group) {
            return Some(Reason::Disabled);
        }
        self.pinned_until(group)?;
        let is_offered = matches!(self.holder(group), Some((_, Phase::Offering)));
        let was_given_up = matches!(self.group(group)?.last_holder, Some((_, true)));
        let limit = super::claim_limit(self.settings(group)?, self.config.timing.heartbeat);
        let is_young = self.now.since(claim.since) < limit;
        (!is_offered && !was_given_up && !is_young).then_some(Reason::Maintenance)
    }

    fn adopt(&mut self, state: AdminState) {
        self.admin.state = Some(state);
        self.admin.is_reported = false;
        self.schedule.record_news();
        if let Some(group) = state.group_to_take(self.config.me, self.now) {
            self.with(group, |state| state.standby = Standby::Off);
            self.ask_for(group);
        }
    }

    fn command_refusal(&self, command: &AdminCommand) -> Option<CommandRefusal> {
        let group = match *command {
            AdminCommand::Maintain(group, _) | AdminCommand::Resume(group) => group,
            AdminCommand::Disable(group)
            | AdminCommand::Enable(group)
            | AdminCommand::Move(group, _) => Some(group),
        };
        let settled = self.started + self.config.timing.settle;
        if group.is_some_and(|group| group.index() >= self.groups.len()) {
            Some(CommandRefusal::NoSuchGroup)
        } else if self.leaving {
            Some(CommandRefusal::Leaving)
        } else if !self.now.has_reached(settled) {
            Some(CommandRefusal::Settling(settled))
        } else if let AdminCommand::Move(group, to) = *command {
            self.move_refusal(group, to)
        } else {
            None
        }
    }

    /// Returns why `group` cannot move to `to`, as far as this node can tell.
    fn move_refusal(&self, group: GroupId, to: NodeId) -> Option<CommandRefusal> {
        let is_me = to == self.config.me;
        if self.settings(group).and_then(|settings| settings.rank(to)).is_none() {
            Some(CommandRefusal::NotInOrder)
        } else if self.is_disabled(group) {
            Some(CommandRefusal::Disabled)
        } else if let Some(until) = self.maintenance_end(group) {
            Some(CommandRefusal::Maintenance(until))
        } else if if is_me { self.standby.is_on() } else { self.is_in_standby(to) } {
            Some(CommandRefusal::Standby)
        } else {
            let is_alive = is_me || self.takers(group).any(|node| node == to);
            (!is_alive).then_some(CommandRefusal::NotAlive)
        }
    }

    fn is_in_standby(&self, node: NodeId) -> bool {
        let session = self.member.peers.session(node);
        session.is_some_and(|session| session.body.flags.has(Flags::STANDBY))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::auth::{KEY_LEN, Key, KeyId, Keyring};
    use crate::config::{Config, Timing};
    use crate::engine::{Event, Obstacle};
    use crate::frame::{LinkClass, MAX_FRAME_LEN};
    use crate::group::{Failback, GroupConfig, Guard, Role, Token};
    use crate::node::{BootId, ClusterId, LinkId};
    use crate::quorum::{Module, Quorum};
    use crate::time::Duration;
    use heapless::Vec;

    type Server = Engine<3, 2, 2, 1>;

    const SETTLE: Duration = Duration::from_millis(100);
    const HOUR: Duration = Duration::from_millis(3_600_000);

    fn ms(count: u64) -> Duration {
        Duration::from_millis(count)
    }

    fn node(number: u8) -> NodeId {
        NodeId::new(number).unwrap()
    }

    fn group(number: u8) -> GroupId {
        GroupId::new(number).unwrap()
    }

    fn server(me: u8, boot: u64, now: Instant) -> Server {
        server_of(me, boot, 9, now)
    }

    fn server_of(me: u8, boot: u64, digest: u32, now: Instant) -> Server {
        let settings = GroupConfig {
            guard: Guard::Address,
            promise: ms(40),
            authority: ms(30),
            order: (0..3).map(node).collect(),
            failback: Failback::Off,
            with: None,
            apart: GroupSet::EMPTY,
        };
        let config = Config::new(Config {
            cluster: ClusterId(7),
            me: node(me),
            quorum: Quorum::new(&[1, 1, 1], 0, &[Module::Majority], false).unwrap(),
            links: Vec::from_slice(&[LinkClass::Udp]).unwrap(),
            timing: Timing {
                heartbeat: ms(5),
                dead: ms(20),
                longest_promise: ms(40),
                settle: SETTLE,
                dispute: ms(500),
                offer: ms(500),
            },
            groups: Vec::from_slice(&[settings.clone(), settings]).unwrap(),
            digest,
        });
        let keys = Keyring::new(&[(KeyId(1), Key::new([1; KEY_LEN]))], KeyId(1)).unwrap();
        Server::new(config.unwrap(), keys, BootId::new(boot), Token(0), now)
    }

    /// Servers that hear each other at once, and shells that do at once what they are told.
    struct Cluster {
        servers: std::vec::Vec<Server>,
        now: Instant,
        events: std::vec::Vec<(usize, Event)>,
    }

    impl Cluster {
        fn settled(count: u8) -> Self {
            let now = Instant::from_micros(1_000_000);
            let servers = (0..count).map(|me| server(me, u64::from(me) + 1, now)).collect();
            let mut cluster = Self { servers, now, events: std::vec::Vec::new() };
            cluster.run(400);
            cluster
        }

        fn run(&mut self, millis: u64) {
            for _ in 0..millis {
                self.now = self.now + ms(1);
                for at in 0..self.servers.len() {
                    self.wake(at);
                }
            }
        }

        fn wake(&mut self, at: usize) {
            let (now, mut buffer) = (self.now, [0; MAX_FRAME_LEN]);
            let Self { servers, events, .. } = self;
            servers[at].handle_timeout(now);
            while let Some(event) = servers[at].poll_event() {
                events.push((at, event));
                match event {
                    Event::Group { group, role: Role::Starting(_), .. } => {
                        servers[at].handle_started(group, true, now);
                    }
                    Event::Group { group, role: Role::Stopping(_), .. } => {
                        servers[at].handle_stopped(group, true, now);
                    }
                    Event::Reserve(token) => servers[at].handle_reserved(token, now),
                    _ => {}
                }
            }
            while let Some(sent) = servers[at].poll_transmit(now, &mut buffer) {
                let others = servers.iter_mut().enumerate().filter(|(other, _)| *other != at);
                for (_, other) in others {
                    let _refused =
                        other.handle_frame(LinkId::new(0).unwrap(), &buffer[..sent.len], now);
                }
            }
        }

        fn say(&mut self, at: usize, command: AdminCommand) -> Result<Stamp, CommandRefusal> {
            self.servers[at].handle_command(&command, self.now)
        }

        fn holder(&self, of: u8) -> Option<usize> {
            let holds = |server: &Server| server.group(group(of)).unwrap().role().is_up();
            self.servers.iter().position(holds)
        }
    }

    #[test]
    fn a_word_is_known_to_all_and_told_to_every_shell_once() {
        let mut cluster = Cluster::settled(3);
        assert_eq!(cluster.servers[0].admin_state(), None);
        cluster.events.clear();
        let stamp = cluster.say(1, AdminCommand::Disable(group(1))).unwrap();
        assert_eq!(stamp, Stamp { number: 1, by: node(1) });
        cluster.run(20);
        for at in 0..3 {
            let told = cluster.events.iter().filter(|event| **event == (at, Event::Decreed(stamp)));
            assert_eq!(told.count(), 1);
            assert!(cluster.servers[at].is_disabled(group(1)));
            let others = (0..3).filter(|other| usize::from(*other) != at).map(node);
            for other in others {
                assert_eq!(cluster.servers[at].admin_stamp_of(other), Some(stamp));
            }
        }
        let next = cluster.say(2, AdminCommand::Enable(group(1))).unwrap();
        assert_eq!(next.number, 2);
    }

    #[test]
    fn a_disabled_group_stops_in_good_order_and_starts_nowhere_until_it_is_enabled() {
        let mut cluster = Cluster::settled(3);
        assert_eq!((cluster.holder(0), cluster.holder(1)), (Some(0), Some(0)));
        cluster.say(2, AdminCommand::Disable(group(0))).unwrap();
        cluster.events.clear();
        cluster.run(1000);
        assert_eq!((cluster.holder(0), cluster.holder(1)), (None, Some(0)));
        let stops = |(at, event): &(usize, Event)| {
            let reason = Reason::Disabled;
            *at == 0 && matches!(event, Event::Group { reason: is, .. } if *is == reason)
        };
        assert_eq!(cluster.events.iter().filter(|event| stops(event)).count(), 1);
        for server in &cluster.servers {
            assert_eq!(server.obstacle(group(0)), Some(Obstacle::Disabled));
        }
        let now = cluster.now;
        cluster.servers[1].handle_takeover(Some(group(0)), now);
        cluster.run(100);
        assert_eq!(cluster.holder(0), None);
        cluster.say(1, AdminCommand::Enable(group(0))).unwrap();
        cluster.run(100);
        assert!(cluster.holder(0).is_some());
    }

    #[test]
    fn in_maintenance_nothing_moves_until_it_is_over_by_itself() {
        let mut cluster = Cluster::settled(3);
        cluster.say(1, AdminCommand::Maintain(None, ms(2000))).unwrap();
        cluster.run(20);
        let now = cluster.now;
        cluster.servers[0].handle_standby(None, now);
        cluster.servers[2].handle_takeover(Some(group(1)), now);
        cluster.run(100);
        for at in 0..2 {
            let role = cluster.servers[0].group(group(at)).unwrap().role();
            assert!(matches!(role, Role::Holding { offered_until: None, .. }), "{role:?}");
        }
        cluster.run(800);
        assert_eq!((cluster.holder(0), cluster.holder(1)), (Some(0), Some(0)));
        let Some(Obstacle::Maintenance(until)) = cluster.servers[2].obstacle(group(1)) else {
            panic!("{:?}", cluster.servers[2].obstacle(group(1)));
        };
        assert!(until > cluster.now && until <= cluster.now + ms(1100));
        cluster.run(1300);
        assert_eq!((cluster.holder(0), cluster.holder(1)), (Some(1), Some(1)));
    }

    #[test]
    fn maintenance_is_ended_from_any_node_and_outlives_the_one_where_it_was_said() {
        let mut cluster = Cluster::settled(3);
        cluster.say(2, AdminCommand::Maintain(Some(group(0)), HOUR)).unwrap();
        cluster.run(20);
        cluster.servers.pop();
        cluster.run(200);
        assert!(cluster.servers[1].maintenance_end(group(0)).is_some());
        assert_eq!(cluster.servers[1].maintenance_end(group(1)), None);
        cluster.say(1, AdminCommand::Resume(None)).unwrap();
        cluster.run(20);
        assert_eq!(cluster.servers[0].maintenance_end(group(0)), None);
    }

    #[test]
    fn a_holder_without_authority_stops_in_maintenance_too() {
        let mut cluster = Cluster::settled(3);
        cluster.say(0, AdminCommand::Maintain(None, HOUR)).unwrap();
        cluster.run(20);
        cluster.servers.truncate(1);
        cluster.run(100);
        assert_eq!(cluster.holder(0), None);
    }

    #[test]
    fn who_has_started_anew_learns_before_it_speaks() {
        let mut cluster = Cluster::settled(3);
        cluster.say(0, AdminCommand::Disable(group(0))).unwrap();
        cluster.say(0, AdminCommand::Disable(group(1))).unwrap();
        cluster.run(20);
        cluster.servers[1] = server(1, 99, cluster.now);
        let settled = cluster.now + SETTLE;
        cluster.run(10);
        let early = cluster.say(1, AdminCommand::Enable(group(0)));
        assert_eq!(early, Err(CommandRefusal::Settling(settled)));
        cluster.run(200);
        assert!(cluster.servers[1].is_disabled(group(0)));
        let stamp = cluster.say(1, AdminCommand::Enable(group(0))).unwrap();
        assert_eq!(stamp.number, 3);
        cluster.run(200);
        assert!(cluster.holder(0).is_some() && cluster.holder(1).is_none());
    }

    #[test]
    fn what_a_disk_remembers_counts_until_a_later_word_is_heard() {
        let mut cluster = Cluster::settled(3);
        cluster.say(0, AdminCommand::Disable(group(0))).unwrap();
        cluster.run(20);
        let kept = *cluster.servers[0].admin_state().unwrap();
        let now = cluster.now;
        for at in 0..3u8 {
            cluster.servers[usize::from(at)] = server(at, 50 + u64::from(at), now);
            cluster.servers[usize::from(at)].handle_saved_admin(kept, now);
        }
        cluster.run(600);
        assert_eq!((cluster.holder(0), cluster.holder(1)), (None, Some(0)));
        cluster.say(1, AdminCommand::Enable(group(0))).unwrap();
        cluster.run(20);
        cluster.servers[2] = server(2, 77, cluster.now);
        let now = cluster.now;
        cluster.servers[2].handle_saved_admin(kept, now);
        cluster.run(200);
        assert!(cluster.servers.iter().all(|server| !server.is_disabled(group(0))));
        assert!(cluster.holder(0).is_some());
    }

    #[test]
    fn a_group_moves_to_the_node_that_is_named_wherever_that_is_said() {
        let mut cluster = Cluster::settled(3);
        cluster.say(0, AdminCommand::Move(group(0), node(2))).unwrap();
        cluster.run(100);
        assert_eq!((cluster.holder(0), cluster.holder(1)), (Some(2), Some(0)));
        cluster.say(0, AdminCommand::Move(group(0), node(1))).unwrap();
        cluster.run(100);
        assert_eq!(cluster.holder(0), Some(1));
        cluster.say(1, AdminCommand::Move(group(0), node(1))).unwrap();
        cluster.run(100);
        assert_eq!(cluster.holder(0), Some(1), "it is there");
    }

    #[test]
    fn a_move_that_cannot_be_is_refused_where_that_is_known() {
        let mut cluster = Cluster::settled(3);
        let to = |number| AdminCommand::Move(group(0), node(number));
        let now = cluster.now;
        cluster.servers[2].handle_standby(None, now);
        cluster.run(20);
        assert_eq!(cluster.say(0, to(2)), Err(CommandRefusal::Standby));
        assert_eq!(cluster.say(2, to(2)), Err(CommandRefusal::Standby));
        assert_eq!(cluster.say(0, to(7)), Err(CommandRefusal::NotInOrder));
        assert_eq!(
            cluster.say(0, AdminCommand::Enable(group(5))),
            Err(CommandRefusal::NoSuchGroup)
        );
        cluster.servers.pop();
        cluster.run(100);
        assert_eq!(cluster.say(0, to(2)), Err(CommandRefusal::NotAlive));
        cluster.say(0, AdminCommand::Maintain(None, HOUR)).unwrap();
        assert!(matches!(cluster.say(0, to(1)), Err(CommandRefusal::Maintenance(_))));
        cluster.say(0, AdminCommand::Disable(group(0))).unwrap();
        assert_eq!(cluster.say(0, to(1)), Err(CommandRefusal::Disabled));
        let now = cluster.now;
        cluster.servers[1].handle_leave(now);
        assert_eq!(cluster.say(1, AdminCommand::Resume(None)), Err(CommandRefusal::Leaving));
    }

    #[test]
    fn what_is_being_handed_over_when_maintenance_begins_is_brought_to_its_end() {
        let mut cluster = Cluster::settled(3);
        let now = cluster.now;
        cluster.servers[1].handle_takeover(Some(group(0)), now);
        cluster.run(1);
        cluster.say(2, AdminCommand::Maintain(None, HOUR)).unwrap();
        cluster.run(500);
        assert!(cluster.holder(0).is_some());
        assert!(cluster.servers.iter().all(|server| {
            !matches!(server.group(group(0)).unwrap().role(), Role::Claiming(_))
        }));
    }

    /// A switch may keep a frame for a while: it is as fresh as before, and its words are older.
    #[test]
    fn what_is_held_back_on_its_way_does_not_last_longer() {
        let mut cluster = Cluster::settled(2);
        cluster.say(0, AdminCommand::Maintain(None, HOUR)).unwrap();
        let end = cluster.servers[0].maintenance_end(group(0)).unwrap();
        let (mut now, mut buffer) = (cluster.now, [0; MAX_FRAME_LEN]);
        let sent = cluster.servers[0].poll_transmit(now, &mut buffer).unwrap();
        now = now + ms(19);
        let other = &mut cluster.servers[1];
        other.handle_frame(LinkId::new(0).unwrap(), &buffer[..sent.len], now).unwrap();
        let heard = other.maintenance_end(group(0)).unwrap();
        assert!(heard <= end, "{:?} later", heard.since(end));
        assert!(end.since(heard) < ms(20));
    }

    #[test]
    fn the_word_of_other_settings_is_not_taken_over() {
        let mut cluster = Cluster::settled(2);
        cluster.servers[1] = server_of(1, 99, 8, cluster.now);
        cluster.run(200);
        cluster.say(0, AdminCommand::Disable(group(0))).unwrap();
        cluster.run(50);
        assert_eq!(cluster.servers[1].admin_state(), None);
        assert!(cluster.servers[1].member().peers.session(node(0)).is_some());
    }

    #[test]
    fn who_comes_back_does_not_take_up_an_old_move() {
        let mut cluster = Cluster::settled(3);
        let away = cluster.servers.remove(1);
        cluster.say(0, AdminCommand::Move(group(0), node(1))).unwrap();
        cluster.run(700);
        cluster.servers.insert(1, away);
        cluster.run(300);
        let stamp = cluster.servers[0].admin_state().unwrap().stamp;
        assert_eq!(cluster.servers[1].admin_state().unwrap().stamp, stamp, "it has learned it");
        assert_eq!(cluster.holder(0), Some(0));
    }
}
