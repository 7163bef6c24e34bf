//! Who would take a group if its holder failed now.
//!
//! A server knows the others by their last heartbeats and notes, so it can be wrong about what
//! keeps another one from a group. The simulator tries what is predicted here.

use alloc::vec::Vec;

use lifesign_core::engine::{Engine, Obstacle};
use lifesign_core::frame::Flags;
use lifesign_core::group::{GroupConfig, GroupId, Guard, Role};
use lifesign_core::node::{NodeId, NodeSet};

/// What would follow if the holder of a group failed.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Outlook {
    /// This server would take the group; it may not serve it if there is a doubt.
    Successor(NodeId, Option<Doubt>),
    /// Never returned: maintenance does not prevent a failover.
    Maintenance,
    /// The voters that would be left have no quorum.
    NoQuorum(NodeSet),
    /// No other server could take it, for these reasons.
    Nobody(Vec<(NodeId, Hindrance)>),
}

/// Why a successor may not serve.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Doubt {
    /// Its health checks fail.
    Unready,
    /// It says that it cannot serve or stop some group, or its rehearsal has not passed.
    Impaired,
    /// It would have to fence the holder, and cannot do so by itself.
    Unfenced,
}

/// Why a server could not take a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Hindrance {
    /// It is not alive.
    Absent,
    /// It has just started.
    Booting,
    /// This group, apart from which the other runs, is there and has precedence.
    Apart(GroupId),
    /// It is this server, and has this in its way.
    Own(Obstacle),
    /// Its replica may lack acknowledged writes.
    Stale,
    /// It could not learn the floor without a voter of an earlier release.
    NoFloor,
}

/// Facts from outside the engine.
pub trait Prospects {
    /// Returns whether a server is ready for the group and which weight it has lost, if that is
    /// known.
    fn standing(&self, group: GroupId, server: NodeId) -> Option<(bool, u16)>;

    /// Returns whether a server could be fenced without a person.
    fn can_fence(&self, server: NodeId) -> bool;

    /// Returns whether the replica of a living server is not known to be current.
    fn is_stale(&self, group: GroupId, server: NodeId) -> bool;
}

/// Returns who holds `group`, as far as this server knows.
#[must_use]
pub fn holder(engine: &Engine, group: GroupId) -> Option<NodeId> {
    if engine.group(group)?.role().is_up() {
        return Some(engine.config().me);
    }
    let mut sessions = engine.member().peers.sessions();
    let held =
        sessions.find(|(_, it)| it.body.want(group).is_some_and(|want| want.phase.is_held()));
    held.map(|(server, _)| server)
}

/// Returns whether this server knows that nobody holds `group`: it sees a quorum, and no voter
/// promises the group to a server that it does not hear.
#[must_use]
pub fn is_unheld(engine: &Engine, group: GroupId) -> bool {
    let peers = &engine.member().peers;
    let mut promised = peers.sessions().filter_map(|(_, it)| it.body.voter_status(group)?.to);
    holder(engine, group).is_none()
        && engine.config().quorum.is_met_by(voting(engine))
        && promised.all(|to| to == engine.config().me || peers.session(to).is_some())
}

/// Returns whether the living members have a quorum, or this node serves by the deciding vote.
#[cfg(feature = "__internal")]
#[must_use]
pub fn has_quorum(engine: &Engine) -> bool {
    is_quorate(engine)
}

pub(crate) fn is_quorate(engine: &Engine) -> bool {
    let (config, peers) = (engine.config(), &engine.member().peers);
    // Authority from the promises of others is always older than this moment.
    let is_own = |(id, group): (GroupId, &GroupConfig)| {
        crate::engine::authority_end(engine, id) >= Some(engine.now() + group.authority)
    };
    config.quorum.is_met_by(peers.alive().with(config.me))
        || GroupId::all().zip(&config.groups).any(is_own)
}

/// Returns the living members of whom each one is needed for a quorum.
#[must_use]
pub fn needed(engine: &Engine) -> NodeSet {
    let voters = voting(engine);
    voters.iter().filter(|it| !engine.config().quorum.is_met_by(voters.without(*it))).collect()
}

/// Returns what would follow if the holder of `group` failed, if it has one.
#[must_use]
pub fn outlook(engine: &Engine, group: GroupId, around: &dyn Prospects) -> Option<Outlook> {
    by_evidence(engine, group, around, &|_, _| Rehearsed::default())
}

/// What the rehearsal of a node has shown for a group.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Rehearsed {
    /// The voters that it is in contact with, if it has said so.
    pub(crate) voters: Option<NodeSet>,
    pub(crate) has_failed: bool,
    /// Whether it has not passed, which may be for lack of a result.
    pub(crate) is_open: bool,
    /// How many groups it holds that this one avoids.
    pub(crate) avoided: u32,
    /// Whether it is this node, and cannot serve the group.
    pub(crate) is_unable: bool,
    /// Whether it does not take the group while it is unready, even as the last node.
    pub(crate) needs_readiness: bool,
}

type Rehearsals<'r> = &'r dyn Fn(GroupId, NodeId) -> Rehearsed;

/// Returns the outlook by what each node has `rehearsed`.
pub(crate) fn by_evidence(
    engine: &Engine,
    group: GroupId,
    around: &dyn Prospects,
    rehearsed: Rehearsals<'_>,
) -> Option<Outlook> {
    let (holder, config) = (holder(engine, group)?, engine.config().groups.get(group.index())?);
    let voters = voting(engine).without(holder);
    let voters = |node| rehearsed(group, node).voters.map_or(voters, |it| it.without(holder));
    let has_quorum = |node: &NodeId| engine.config().quorum.is_met_by(voters(*node));
    let others = || config.order.iter().copied().filter(|server| *server != holder);
    let first = others().next().unwrap_or(holder);
    if !has_quorum(&first) && !others().any(|it| has_quorum(&it)) {
        return Some(Outlook::NoQuorum(voters(first)));
    }
    let is_unfenced = config.guard == Guard::Fence && !around.can_fence(holder);
    let unfenced = is_unfenced.then_some(Doubt::Unfenced);
    if let Some(leader) = config.with {
        return Some(match by_evidence(engine, leader, around, rehearsed)? {
            Outlook::Successor(server, doubt) => {
                let first =
                    config.apart.iter().find(|it| self::holder(engine, *it) == Some(server));
                let own = own_obstacle(engine, group, rehearsed(group, server))
                    .filter(|_| server == engine.config().me);
                match first {
                    _ if own == Some(Obstacle::Unable) => {
                        Outlook::Nobody([(server, Hindrance::Own(Obstacle::Unable))].into())
                    }
                    Some(first) => Outlook::Nobody([(server, Hindrance::Apart(first))].into()),
                    None if !config.order.contains(&server) => Outlook::Nobody(Vec::new()),
                    None => Outlook::Successor(server, doubt.or(unfenced)),
                }
            }
            other => other,
        });
    }
    let candidates = others().filter(has_quorum).map(|it| (it, voters(it), rehearsed(group, it)));
    choose(engine, (group, unfenced), around, candidates)
}

/// Returns which of the `candidates`, each with its voters, would take a group that follows none.
fn choose(
    engine: &Engine,
    (group, unfenced): (GroupId, Option<Doubt>),
    around: &dyn Prospects,
    candidates: impl Iterator<Item = (NodeId, NodeSet, Rehearsed)>,
) -> Option<Outlook> {
    let config = engine.config().groups.get(group.index())?;
    let (mut able, mut hindered) = (Vec::new(), Vec::new());
    for (server, voters, rehearsed) in candidates {
        let first = config.apart.iter().find(|first| holder(engine, *first) == Some(server));
        let data = || data_hindrance(engine, (group, server), voters, around);
        let room = first.map(Hindrance::Apart).or_else(data).map_or(Ok(()), Err);
        let is_standby = match room.and_then(|()| is_standby(engine, group, server, rehearsed)) {
            Ok(is_standby) => is_standby,
            Err(hindrance) => {
                hindered.push((server, hindrance));
                continue;
            }
        };
        let is_ready_here = server != engine.config().me || !engine.is_unready(group);
        let (is_ready, lost_weight) = around.standing(group, server).unwrap_or((is_ready_here, 0));
        let is_impaired = says(engine, server, Flags::IMPAIRED) || rehearsed.has_failed;
        let doubt = (!is_ready)
            .then_some(Doubt::Unready)
            .or_else(|| is_impaired.then_some(Doubt::Impaired));
        let is_last = doubt.is_some() || is_standby;
        let rank = if is_last { (1, 0, 0) } else { (0, lost_weight, rehearsed.avoided) };
        let rank = (!is_ready && rehearsed.needs_readiness, rank);
        let open = rehearsed.is_open.then_some(Doubt::Impaired);
        able.push((rank, server, doubt.or(unfenced).or(open)));
    }
    // Among equals the first of the configuration is taken.
    Some(match able.into_iter().min_by_key(|(rank, ..)| *rank) {
        Some((_, server, doubt)) => Outlook::Successor(server, doubt),
        None => Outlook::Nobody(hindered),
    })
}

/// Returns why a server could not promote its replica with the support of `voters`.
fn data_hindrance(
    engine: &Engine,
    (group, server): (GroupId, NodeId),
    voters: NodeSet,
    around: &dyn Prospects,
) -> Option<Hindrance> {
    let keeping = voters.difference(engine.member().without_floors(engine.now()));
    if engine.floor(group)?.replicated().is_strict && !engine.config().quorum.is_met_by(keeping) {
        return Some(Hindrance::NoFloor);
    }
    around.is_stale(group, server).then_some(Hindrance::Stale)
}

/// Returns the living members that make promises.
pub(crate) fn voting(engine: &Engine) -> NodeSet {
    let alive = engine.member().peers.alive().with(engine.config().me);
    alive.iter().filter(|member| !says(engine, *member, Flags::BOOTING)).collect()
}

fn says(engine: &Engine, peer: NodeId, flag: Flags) -> bool {
    engine.member().peers.session(peer).is_some_and(|session| session.body.flags.has(flag))
}

/// Returns what keeps this node from a group, apart from maintenance, which binds the group only to
/// a living holder. The engine names just the first obstacle, so maintenance may hide another.
fn own_obstacle(engine: &Engine, group: GroupId, own: Rehearsed) -> Option<Obstacle> {
    let is_standby = engine.is_standby() || engine.group(group)?.is_standby();
    match engine.obstacle(group)? {
        Obstacle::Maintenance(_) if own.is_unable => Some(Obstacle::Unable),
        Obstacle::Maintenance(_) => is_standby.then_some(Obstacle::Standby),
        obstacle => Some(obstacle),
    }
}

/// Returns whether a server that does not hold the group is on standby, or why it could not take
/// the group.
fn is_standby(
    engine: &Engine,
    group: GroupId,
    server: NodeId,
    rehearsed: Rehearsed,
) -> Result<bool, Hindrance> {
    if server != engine.config().me {
        let session = engine.member().peers.session(server).ok_or(Hindrance::Absent)?;
        if session.body.flags.has(Flags::BOOTING) {
            return Err(Hindrance::Booting);
        }
        return Ok(session.body.flags.has(Flags::STANDBY));
    }
    // A claim waits for the holder's promises.
    let is_claiming = engine.group(group).is_some_and(|it| matches!(it.role(), Role::Claiming(_)));
    match own_obstacle(engine, group, rehearsed).filter(|_| !is_claiming) {
        // What stands in the way only as long as the holder lives.
        None
        | Some(
            Obstacle::HeldBy(_)
            | Obstacle::ClaimedBy(_)
            | Obstacle::Promised(_)
            | Obstacle::Rank(_)
            | Obstacle::Unready,
        ) => Ok(false),
        Some(Obstacle::Standby) => Ok(true),
        Some(obstacle) => Err(Hindrance::Own(obstacle)),
    }
}
