//! The state and events of an engine as reports and sentences, with the names of the settings. The
//! daemon and a replay use the same ones.

mod active_config;
mod failover;
mod peer;
mod report;
mod survivable;
mod voter;

use lifesign_core::admin::{AdminCommand, Maintenance, Moving, Stamp};
use lifesign_core::engine::{Condition, Engine, Event, Group as State, Obstacle};
use lifesign_core::group::{Failback, GroupId, GroupSet, Guard, Reason, Role, Token};
use lifesign_core::node::NodeId;
use lifesign_core::time::Instant;
use lifesign_host::config::{Config, Group};
use lifesign_net::virtual_ip::mac::GroupMac;
use lifesign_os::text::{list, span};

use crate::explain::{self, Names, Penalty};
use crate::report::{GroupReport, GroupRole, ServiceReport, StandingReport, millis};

/// Facts from outside the engine that explanations need, as sentences.
pub trait Surroundings {
    /// Returns what is wrong with the IP network of this node, if anything is.
    fn ip_side(&self, now: Instant) -> Option<String>;

    /// Returns why this node leaves `group` alone because of what has failed here, if it does.
    fn penalty(&self, group: GroupId) -> Option<Penalty>;

    /// Returns why this node leaves `group` alone because of its watchdog, if it does.
    fn unguarded(&self, group: GroupId) -> Option<String>;

    /// Returns which adapter this node lacks for `group`, as a sentence, if it lacks one.
    fn unplaced(&self, _group: GroupId) -> Option<String> {
        None
    }

    /// Returns why this node is not ready for `group`, as a sentence, if it is not.
    fn unready(&self, _group: GroupId) -> Option<String> {
        None
    }

    /// Returns why the replica of `group` could not be promoted on this node, if it could not.
    fn unpromotable(&self, _group: GroupId) -> Option<String> {
        None
    }

    /// Returns the checks and replicas of `group` on the living nodes that have any.
    fn standings(&self, _group: GroupId) -> Vec<StandingReport> {
        Vec::new()
    }

    /// Returns whether the replica of `group` on the living `node` is not known to be current.
    fn is_stale(&self, _group: GroupId, _node: NodeId) -> bool {
        false
    }

    /// Returns whether `node` could be fenced without a person.
    fn can_fence(&self, _node: NodeId) -> bool {
        true
    }

    /// Returns a known reason why no heartbeats arrive from a member.
    fn unheard(&self, member: NodeId) -> Option<String>;

    /// Returns the state of the fencing of `node` that `group` waits for.
    fn reset(&self, group: GroupId, node: NodeId) -> String;
}

/// An engine with everything that is needed to describe it.
#[derive(Clone, Copy)]
pub struct View<'v> {
    /// The settings.
    pub settings: &'v Config,
    /// The engine.
    pub engine: &'v Engine,
    /// Facts from outside the engine.
    pub around: &'v dyn Surroundings,
}

impl core::fmt::Debug for View<'_> {
    fn fmt(&self, formatter: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        formatter.debug_struct("View").field("engine", self.engine).finish_non_exhaustive()
    }
}

impl View<'_> {
    /// Returns which node the engine is.
    #[must_use]
    pub const fn me(&self) -> NodeId {
        self.engine.config().me
    }

    /// Returns an event of the engine as a sentence, or `None` if it is not meant for people.
    #[must_use]
    pub fn event_text(&self, event: &Event) -> Option<String> {
        match event {
            Event::Group { group, role, reason } => {
                let name = self.group_name(*group);
                let verb = match role {
                    Role::Idle => "is not ours",
                    Role::Claiming(_) => "claims",
                    Role::Starting(_) => "starts",
                    Role::Holding { offered_until: Some(_), .. } => "offers",
                    Role::Holding { .. } => "holds",
                    Role::Stopping(_) => "stops",
                    Role::Stuck(_) => "cannot stop",
                };
                let why = self.reason_text(*group, *reason);
                let token =
                    role.token().map(|token| format!(" (token {})", token.0)).unwrap_or_default();
                Some(match role {
                    Role::Idle => format!("{name} {verb}: {why}"),
                    _ => format!("{verb} {name}{token}: {why}"),
                })
            }
            Event::Peer { node, condition } => {
                let name = self.settings.name_of(*node);
                Some(match condition {
                    Condition::Unmet => format!("{name} has not been in contact yet"),
                    Condition::Alive(_) => format!("{name} is alive"),
                    Condition::Lost(_) if self.settings.quorum_disk() == Some(*node) => {
                        format!("{name} is lost: the disk gives no vote")
                    }
                    Condition::Lost(_) => format!("{name} is lost: silent on every link"),
                    Condition::Left(_) => format!("{name} has left the cluster"),
                })
            }
            Event::Decreed(stamp) => Some(self.decree_text(*stamp)),
            _ => None,
        }
    }

    /// Returns the operator's command that this node has learned, as a sentence.
    fn decree_text(&self, stamp: Stamp) -> String {
        let by = self.settings.name_of(stamp.by);
        let mut said = Vec::new();
        if let Some(decree) = self.engine.admin_state().filter(|decree| decree.stamp == stamp) {
            let now = self.engine.now();
            let lasting = decree.maintenance.filter(|lasting| !now.has_reached(lasting.until));
            if let Some(Maintenance { groups, until }) = lasting {
                let left = span(until.since(now).as_millis());
                said.push(format!("maintenance of {} for {left}", self.names(groups)));
            }
            if !decree.disabled.is_empty() {
                said.push(format!("{} disabled", self.names(decree.disabled)));
            }
            if let Some(Moving { group, to, .. }) = decree.moving {
                let (group, to) = (self.group_name(group), self.settings.name_of(to));
                said.push(format!("{group} moves to {to}"));
            }
        }
        let said = if said.is_empty() {
            "no group disabled or in maintenance".to_owned()
        } else {
            said.join(", ")
        };
        format!("operator command {} from {by} is active: {said}", stamp.number)
    }

    fn names(&self, groups: GroupSet) -> String {
        let names: Vec<String> = groups.iter().map(|group| self.group_name(group)).collect();
        list(&names.iter().map(String::as_str).collect::<Vec<_>>())
    }

    /// Returns an operator's command for the whole cluster as a sentence.
    #[must_use]
    pub fn saying_text(&self, saying: &AdminCommand) -> String {
        let asked = match *saying {
            AdminCommand::Maintain(group, lasting) => {
                let lasting = span(lasting.as_millis());
                format!("maintenance of {} for {lasting}", self.what_is_meant(group))
            }
            AdminCommand::Resume(group) => {
                format!("end of maintenance of {}", self.what_is_meant(group))
            }
            AdminCommand::Disable(group) => format!("{} disabled", self.group_name(group)),
            AdminCommand::Enable(group) => format!("{} enabled", self.group_name(group)),
            AdminCommand::Move(group, to) => {
                format!("{} on {}", self.group_name(group), self.settings.name_of(to))
            }
        };
        format!("operator command for the whole cluster: {asked}")
    }

    /// Returns the operator's command `standby` for a group, or for all groups, as a sentence.
    #[must_use]
    pub fn standby_text(&self, group: Option<GroupId>) -> String {
        format!("operator command: standby for {}", self.what_is_meant(group))
    }

    /// Returns the operator's command `takeover` for a group, or for all groups, as a sentence.
    #[must_use]
    pub fn takeover_text(&self, group: Option<GroupId>) -> String {
        format!("operator command: takeover of {}", self.what_is_meant(group))
    }

    fn what_is_meant(&self, group: Option<GroupId>) -> String {
        group.map_or_else(|| "all groups".to_owned(), |group| self.group_name(group))
    }

    /// Returns the name of a group, or its number if the settings do not have the group.
    #[must_use]
    pub fn group_name(&self, group: GroupId) -> String {
        let known = self.settings.groups.get(group.index());
        known.map_or_else(|| group.number().to_string(), |group| group.name.clone())
    }

    fn named<T>(&self, tell: impl FnOnce(Names<'_>) -> T) -> T {
        let member = |node| self.settings.name_of(node);
        tell(Names { member: &member, group: &|group| self.group_name(group) })
    }

    /// Returns why `obstacle` keeps this node from the group, and what would change that.
    #[must_use]
    pub fn explained(&self, group: GroupId, obstacle: &Obstacle) -> explain::Explanation {
        let unable = self.unable(group).filter(|_| *obstacle == Obstacle::Unable);
        let mut explained = unable.unwrap_or_else(|| {
            self.named(|names| explain::obstacle(obstacle, names, self.engine.now()))
        });
        match obstacle {
            Obstacle::Unfenced(node) => {
                explained.what += &format!("; {}", self.around.reset(group, *node));
            }
            Obstacle::Occupied(other) => {
                let role = self.engine.group(*other).map(State::role);
                if matches!(role, Some(Role::Stuck(_))) {
                    explained.what += ", but could not be stopped";
                }
            }
            Obstacle::Stale | Obstacle::FloorUnknown(_) => {
                explained.what = self.around.unpromotable(group).unwrap_or(explained.what);
                let lose = format!(
                    "the operator accepts the loss of data: `lifesign takeover {} --lose-data`",
                    self.group_name(group)
                );
                explained.would_change.extend(self.holder(group).is_none().then_some(lose));
            }
            Obstacle::Disabled => explained.would_change = self.enabling(group),
            Obstacle::With(leader) if self.engine.is_disabled(*leader) => {
                let name = self.group_name(*leader);
                explained.what = format!("the group runs with {name}, which is disabled");
                explained.would_change = self.enabling(*leader);
            }
            Obstacle::HeldBy(holder) => {
                explained.would_change.extend(self.failback(group, *holder));
            }
            Obstacle::Waiting(_) => {
                explained = self.failed_fence(group).unwrap_or(explained);
                explained.what = self.around.unpromotable(group).unwrap_or(explained.what);
            }
            Obstacle::Unready => {
                let why = self.around.unready(group);
                explained.what += &why.map(|why| format!(": {why}")).unwrap_or_default();
                if let Some(unfenced) = self.failed_fence(group) {
                    explained.would_change = unfenced.would_change;
                }
            }
            Obstacle::Unable => {
                let leader = self.settings.groups.get(group.index()).and_then(|it| it.with);
                let moves = |leader| format!("{} moves to another node", self.group_name(leader));
                explained.would_change.extend(leader.map(moves));
            }
            _ => {}
        }
        explained
    }

    /// Explains the failed fence for which this node has withdrawn its claim, while it is needed.
    fn failed_fence(&self, group: GroupId) -> Option<explain::Explanation> {
        let (Reason::Unfenced(node), _) = self.engine.group(group)?.reason() else { return None };
        let start = (node, self.engine.condition(node).start_to_fence()?);
        self.engine
            .needs_fence(group, start)
            .then(|| self.explained(group, &Obstacle::Unfenced(node)))
    }

    fn enabling(&self, group: GroupId) -> Vec<String> {
        vec![format!("the operator runs `lifesign enable {}`", self.group_name(group))]
    }

    /// Returns when failback takes a group from `holder`, if the group prefers this node.
    fn failback(&self, group: GroupId, holder: NodeId) -> Option<String> {
        let known = self.settings.groups.get(group.index())?;
        let Failback::After(hold_off) = known.failback else { return None };
        let first = known.prefer.iter().find(|it| [self.me(), holder].contains(it))?;
        let needs_all = self.engine.failback_needs_all_nodes(group);
        let all = if needs_all { ", and no node is missing" } else { "" };
        (*first == self.me()).then(|| {
            format!(
                "failback: this node has been back for {}{all}; after a move by hand, it must \
                 first leave the cluster and return",
                span(hold_off.as_millis())
            )
        })
    }

    /// Returns why this machine cannot serve a group, if that is known.
    fn unable(&self, group: GroupId) -> Option<explain::Explanation> {
        let now = self.engine.now();
        let side = self.around.ip_side(now).map(explain::cut_off);
        let penalty = self.around.penalty(group);
        let name = self.group_name(group);
        let failed = penalty.map(|penalty| explain::penalised(&penalty, &name, now));
        let unguarded = self.around.unguarded(group).map(explain::unguarded);
        let replica = self.around.unpromotable(group).map(explain::unpromotable);
        let unready = self.failed_requirement(group);
        let others = [failed, unguarded, side, replica, unready];
        let others = others.into_iter().flatten().reduce(explain::both);
        others.or_else(|| self.around.unplaced(group).map(explain::unplaced))
    }

    /// Returns why this node is not ready for a group that runs only where it is.
    fn failed_requirement(&self, group: GroupId) -> Option<explain::Explanation> {
        let known = self.settings.groups.get(group.index()).filter(|it| it.has_binding_check())?;
        let me = self.settings.name_of(self.me());
        let is_ready = self.around.standings(group).iter().any(|it| it.node == me && it.ready);
        let why = self.around.unready(group).filter(|_| !is_ready)?;
        Some(explain::unready(&why, known.require_ready))
    }

    /// Returns the engine's reason for the role of this node for `group` as a sentence.
    #[must_use]
    pub fn reason_text(&self, group: GroupId, reason: Reason) -> String {
        let unable = Some(reason).filter(|reason| *reason == Reason::Unable);
        let side = unable.and_then(|_| self.around.ip_side(self.engine.now()));
        let unguarded = unable.and_then(|_| self.around.unguarded(group));
        let unplaced = unable.and_then(|_| self.around.unplaced(group));
        if reason == Reason::Unready
            && let Some(why) = self.around.unready(group)
        {
            return format!("this node is not ready: {why}");
        }
        let is_failure = matches!(reason, Reason::Failed | Reason::StartFailed);
        let unready = self.failed_requirement(group).filter(|_| is_failure || unable.is_some());
        side.or(unguarded)
            .or_else(|| unready.map(|it| it.what))
            .or(unplaced)
            .unwrap_or_else(|| self.named(|names| explain::reason(reason, names)))
    }

    /// Returns the token under which a group is held, or `largest` if no holder is known.
    fn token(&self, id: GroupId, largest: Token) -> Token {
        let holder = self.holder(id);
        let own = || self.engine.group(id)?.role().token();
        let session = |node| self.engine.member().peers.session(node);
        let theirs = || Some(session(holder?)?.body.want(id)?.token);
        let is_here = holder == Some(self.me());
        if is_here { own() } else { theirs() }.unwrap_or(largest)
    }

    /// Returns what keeps this node from a group, or its replica from the promotion.
    fn obstacle(&self, id: GroupId) -> Option<explain::Explanation> {
        if let Role::Starting(_) = self.engine.group(id)?.role() {
            let what = self.around.unpromotable(id)?;
            return Some(explain::Explanation { what, would_change: Vec::new() });
        }
        Some(self.explained(id, &self.engine.obstacle(id)?))
    }

    /// Returns the report on a group; `services` has the states of its services.
    #[must_use]
    pub fn group_report(
        &self,
        id: GroupId,
        group: &Group,
        services: &[String],
        now: Instant,
    ) -> Option<GroupReport> {
        let state = self.engine.group(id)?;
        let (reason, since) = state.reason();
        let obstacle = self.obstacle(id);
        let needs = state.role().needs_authority();
        let end = self.engine.authority_end(id).filter(|_| needs);
        let named = group.services.iter().zip(services);
        let standings = self.around.standings(id);
        let name = |node: &NodeId| self.settings.name_of(*node);
        Some(GroupReport {
            name: group.name.clone(),
            guard: match group.guard {
                Guard::Address => "address",
                Guard::Stop => "stop",
                Guard::Fence => "fence",
            }
            .to_owned(),
            role: role(state),
            holder: self.holder(id).map(|node| self.settings.name_of(node)),
            token: self.token(id, state.largest_token()).0,
            addresses: group
                .addresses
                .iter()
                .map(|address| format!("{}/{}", address.ip, address.prefix))
                .collect(),
            mac: group.mac.as_ref().map(GroupMac::said),
            nodes: group.prefer.iter().map(name).collect(),
            with: group.with.map(|leader| self.group_name(leader)),
            apart: group.apart.iter().map(|first| self.group_name(first)).collect(),
            reason: self.reason_text(id, reason),
            since_ms: now.since(since).as_millis(),
            authority_left_ms: end.map(|end| millis(end.since(now).as_micros())),
            voters: self.voters(id, state, now),
            obstacle: obstacle.as_ref().map(|explained| explained.what.clone()),
            would_change: obstacle.map(|explained| explained.would_change).unwrap_or_default(),
            failover: self.failover(id, now),
            disabled: self.engine.is_disabled(id),
            maintenance_left_ms: self
                .engine
                .maintenance_end(id)
                .map(|until| until.since(now).as_millis()),
            watched: group.watchdog,
            failures: None,
            readiness: None,
            standings,
            history: None,
            services: named
                .map(|(service, state)| ServiceReport {
                    name: service.name.clone(),
                    state: state.clone(),
                })
                .collect(),
        })
    }

    /// Returns who holds `group`, as far as this node knows.
    #[must_use]
    pub fn holder(&self, group: GroupId) -> Option<NodeId> {
        lifesign_node::outlook::holder(self.engine, group)
    }
}

const fn role(state: &State) -> GroupRole {
    match state.role() {
        Role::Idle => GroupRole::Idle,
        Role::Claiming(_) => GroupRole::Claiming,
        Role::Starting(_) => GroupRole::Starting,
        Role::Holding { offered_until: Some(_), .. } => GroupRole::Offering,
        Role::Holding { .. } => GroupRole::Holding,
        Role::Stopping(_) => GroupRole::Stopping,
        Role::Stuck(_) => GroupRole::Stuck,
    }
}
