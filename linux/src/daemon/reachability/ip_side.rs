//! Whether clients can reach the virtual IPs of each group on this node.
//!
//! If nobody answers on the interface of an address, while another link shows that a peer is alive,
//! then clients cannot reach the address here, and a peer that can be reached should serve. So this
//! node calls itself unable to serve the group: it offers the group, and does not take it. It does
//! not take it from the first moment of such a silence on, long before it offers it. So a peer that
//! notices the same failure a little later does not take what is offered, and nothing moves when
//! the network has failed for all of them.

mod condition;
mod report;
mod scope;

use std::io;

use lifesign_core::frame::Flags;
use lifesign_core::group::{GroupId, GroupSet, MAX_GROUPS, Reason, Role};
use lifesign_core::node::{LinkId, NodeId, NodeSet};
use lifesign_core::peer::Session;
use lifesign_core::time::{Duration, Instant};

use self::condition::{Condition, Observation, State, Timeouts};
use self::scope::{Scope, Survey};
use super::ping::Pinger;
use crate::daemon::node::Node;
use crate::net::address::Addresses;
use crate::net::link::failure::Failure;
use crate::net::link::{self, Link};
use crate::settings::Settings;

/// For how long a group that nobody took is kept before it is offered again.
const KEEP: Duration = Duration::from_millis(60_000);
/// The least time between two pings of one machine.
const LEAST_PING: Duration = Duration::from_millis(100);
/// How often it is looked up which interfaces the addresses and links are on.
const SURVEY: Duration = Duration::from_millis(1000);

/// What is known of this node's interfaces, and what follows from it for the groups.
#[derive(Debug)]
pub(in crate::daemon) struct IpSide {
    sides: Vec<Side>,
    pub(in crate::daemon) pinger: Pinger,
    next_survey: Instant,
    /// The moment from which silence counts.
    settled: Instant,
    fallbacks: [Fallback; MAX_GROUPS],
    /// The peers that last said that nothing is wrong with them.
    healthy_peers: NodeSet,
    /// The groups that could not be served here at the last look.
    unreached: GroupSet,
}

/// One interface, or several that are judged together.
#[derive(Debug)]
struct Side {
    scope: Scope,
    condition: Condition,
}

/// Why a group may be here although its interface is down: no other server does better.
#[derive(Clone, Copy, Debug, Default)]
struct Fallback {
    /// Until when it is kept, because nobody took it.
    kept_until: Option<Instant>,
    /// When it is taken, because nobody holds or claims it.
    taken_from: Option<Instant>,
}

impl IpSide {
    /// Prepares to look whether clients can reach this node.
    ///
    /// # Errors
    /// Out of descriptors, or of random numbers.
    pub(in crate::daemon) fn new(settings: &Settings, now: Instant) -> io::Result<Self> {
        Ok(Self {
            sides: Vec::new(),
            pinger: Pinger::new(&[], ping_interval(settings), now)?,
            next_survey: now,
            settled: now + settings.timing.settle,
            fallbacks: [Fallback::default(); MAX_GROUPS],
            healthy_peers: NodeSet::EMPTY,
            unreached: GroupSet::EMPTY,
        })
    }

    /// Goes by new settings from the next look on. What was seen until now still counts.
    pub(super) const fn take_up(&mut self, now: Instant) {
        self.next_survey = now;
    }

    /// Judges the interfaces, and returns the groups for which [`reaches`](Self::reaches) has
    /// changed.
    pub(in crate::daemon) fn look(
        &mut self,
        (links, addresses): (&[Link], &Addresses),
        node: &mut Node,
        now: Instant,
    ) -> GroupSet {
        let mut is_news = now.has_reached(self.next_survey);
        if is_news {
            self.survey(&Survey { settings: &node.settings, me: node.id, links, addresses }, now);
        }
        for side in &mut self.sides {
            let before = side.condition.state();
            let observation = observe(&side.scope, links, &self.pinger, node, now);
            side.condition.observe(observation, timeouts(&side.scope, &self.pinger, node), now);
            is_news |= side.condition.state() != before;
        }
        if is_news {
            self.update_alerts(node);
        }
        if self.unreached.is_empty() && self.failed_sides().next().is_none() {
            return GroupSet::EMPTY;
        }
        self.update_fallbacks(node, now);
        let groups = node.settings.groups().map(|(group, _)| group);
        let unreached: GroupSet = groups.filter(|group| !self.reaches(*group, node)).collect();
        let before = std::mem::replace(&mut self.unreached, unreached);
        before.difference(unreached).union(unreached.difference(before))
    }

    /// Keeps a group for a while that was offered and that nobody took, because its interface works
    /// on no other server either; forgets that when the group is gone.
    pub(in crate::daemon) fn handle_role(
        &mut self,
        (group, role, reason): (GroupId, Role, Reason),
        now: Instant,
    ) {
        let is_held = matches!(role, Role::Holding { offered_until: None, .. });
        let state = self.state(group);
        let Some(fallback) = self.fallbacks.get_mut(group.index()) else { return };
        fallback.kept_until = match (state, reason) {
            (State::Down, Reason::NoTaker) if is_held => Some(now + KEEP),
            (State::Down, _) if is_held => fallback.kept_until,
            _ => None,
        };
    }

    /// Returns whether the addresses of a group could be reached here: enough to go on with a group
    /// that is held, enough to take one that is not.
    pub(in crate::daemon) fn reaches(&self, group: GroupId, node: &Node) -> bool {
        let is_up = node.engine.group(group).is_some_and(|group| group.role().is_up());
        let fallback = self.fallbacks.get(group.index()).copied().unwrap_or_default();
        match self.state(group) {
            State::Works => true,
            State::Returning => is_up || is_vacant(group, node),
            State::Silent => is_up,
            State::Down if is_up => fallback.kept_until.is_some(),
            State::Down => fallback.taken_from.is_some_and(|at| node.engine.now().has_reached(at)),
        }
    }

    fn survey(&mut self, survey: &Survey<'_>, now: Instant) {
        self.next_survey = now + SURVEY;
        let known = std::mem::take(&mut self.sides);
        let side = |scope: Scope| {
            let known = known.iter().find(|side| side.scope.subject == scope.subject);
            let fresh = Condition::new(self.settled.max(now));
            Side { scope, condition: known.map_or(fresh, |side| side.condition) }
        };
        self.sides = survey.scopes().into_iter().map(side).collect();
        let probes = self.sides.iter().flat_map(|side| side.scope.probes.iter().copied());
        self.pinger.take_up(&probes.collect::<Vec<_>>(), ping_interval(survey.settings));
    }

    fn update_fallbacks(&mut self, node: &Node, now: Instant) {
        let healthy = servers(node).filter(|(_, it)| !it.body.flags.has(Flags::IMPAIRED));
        let healthy: NodeSet = healthy.map(|(peer, _)| peer).collect();
        // A peer that has recovered may take what nobody took before.
        let has_recovered = !std::mem::replace(&mut self.healthy_peers, healthy).covers(healthy);
        for (group, _) in node.settings.groups() {
            let down = self.worst_side(group).filter(|side| side.condition.state() == State::Down);
            // A server whose interface works has this long to come first.
            let delay = down.map(|side| timeouts(&side.scope, &self.pinger, node).down);
            let Some(fallback) = self.fallbacks.get_mut(group.index()) else { continue };
            let is_kept = |until: &Instant| delay.is_some() && !has_recovered && now < *until;
            fallback.kept_until = fallback.kept_until.filter(is_kept);
            let delay = delay.filter(|_| is_vacant(group, node));
            fallback.taken_from = delay.map(|delay| fallback.taken_from.unwrap_or(now + delay));
        }
    }

    fn failed_sides(&self) -> impl Iterator<Item = &Side> {
        self.sides.iter().filter(|side| side.condition.state() != State::Works)
    }

    fn worst_side(&self, group: GroupId) -> Option<&Side> {
        let own = self.failed_sides().filter(|side| side.scope.groups.contains(group));
        own.max_by_key(|side| side.condition.state())
    }

    fn state(&self, group: GroupId) -> State {
        self.worst_side(group).map_or(State::Works, |side| side.condition.state())
    }
}

fn ping_interval(settings: &Settings) -> Duration {
    settings.timing.heartbeat.times(10).max(LEAST_PING)
}

fn timeouts(scope: &Scope, pinger: &Pinger, node: &Node) -> Timeouts {
    let timing = &node.settings.timing;
    let ping = if scope.probes.is_empty() { Duration::ZERO } else { pinger.patience() };
    let down = timing.dead.times(2).max(ping);
    Timeouts { down, recovery: timing.offer + timing.dead.max(ping) }
}

fn observe(
    scope: &Scope,
    links: &[Link],
    pinger: &Pinger,
    node: &Node,
    now: Instant,
) -> Observation {
    let mut own = LinkId::all().zip(links).filter(|(id, _)| scope.links.contains(*id));
    if servers(node).next().is_none() {
        Observation::Alone
    } else if own.any(|(id, link)| is_answered(id, link, node, now))
        || scope.probes.iter().any(|probe| pinger.is_answered(*probe, now))
    {
        Observation::Answer
    } else {
        Observation::Silence
    }
}

/// Returns whether a link works in both directions with some member.
fn is_answered(id: LinkId, link: &Link, node: &Node, now: Instant) -> bool {
    let peers = &node.engine.member().peers;
    // Without its own address a link cannot send, and yet a virtual IP can.
    let is_mute = link.state() == link::State::Down(Failure::AddressMissing);
    peers.sessions().any(|(member, session)| {
        let is_heard =
            peers.get(member).is_some_and(|it| it.heard_on(peers.dead(), now).contains(id));
        // A witness numbers its own links, and answers only on those on which it hears this node.
        let hears = session.body.echo_of(node.id).is_some_and(|echo| echo.links.contains(id));
        is_heard && (hears || member.is_witness() || is_mute)
    })
}

/// Returns the other servers that are alive.
fn servers(node: &Node) -> impl Iterator<Item = (NodeId, &Session)> {
    node.engine.member().peers.sessions().filter(|(peer, _)| !peer.is_witness())
}

/// Returns whether no other living server holds or claims a group.
fn is_vacant(group: GroupId, node: &Node) -> bool {
    servers(node).all(|(_, session)| session.body.want(group).is_none())
}
