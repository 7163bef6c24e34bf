//! What is asked and ordered at the control socket.

use lifesign_core::admin::AdminCommand;
use lifesign_core::engine::Obstacle;
use lifesign_core::group::{GroupId, GroupSet, Reason, Role};
use lifesign_core::time::{Duration, Instant};

use super::Daemon;
use super::node::Node;
use super::operators::admin_state::name_of;
use super::wake_ups::{Ready, Source};
use crate::control::explain;
use crate::control::protocol::{Command, Picture, Request, Response};
use crate::settings::{Group, Settings};

impl Daemon {
    /// Answers what is asked at the control socket.
    pub(super) fn handle_requests(&mut self, ready: Ready, now: Instant) {
        self.resume_takeovers(now);
        let control = &mut self.operators.control;
        let is_due = control.poll_timeout().is_some_and(|due| now.has_reached(due));
        if is_due || ready.has(Source::Control) {
            control.handle_ready(now);
        }
        while let Some((connection, request)) = self.operators.control.poll_request() {
            match self.answer(&request, now) {
                Some(response) => self.operators.control.answer(connection, &response, now),
                None => {
                    // A new watcher is told of later events only.
                    self.operators.announce(&mut self.node);
                    self.operators.control.watch(connection, &request, now);
                }
            }
        }
    }

    /// Tells those who watch what has happened in this turn.
    pub(super) fn tell_watchers(&mut self, now: Instant) {
        self.operators.announce(&mut self.node);
        let needs_picture = self.operators.control.needs_picture();
        let picture = needs_picture.then(|| Picture::Report(Box::new(self.tell_report(now))));
        self.operators.control.tell_watchers(picture, now);
    }

    /// Returns the answer to what is asked, or `None` if it is to watch.
    fn answer(&mut self, request: &Request, now: Instant) -> Option<Response> {
        let group = match &request.group {
            None => None,
            Some(name) => match self.node.settings.known_group(name) {
                Ok(group) => Some(group),
                Err(unknown) => return Some(Response::refused(unknown)),
            },
        };
        Some(match request.command {
            Command::Watch => return None,
            Command::Status | Command::Why => {
                Response::Report { report: Box::new(self.tell_report(now)) }
            }
            Command::Standby => self.order_standby(group, now),
            Command::Takeover => self.order_takeover(group, now),
            Command::Confirm => {
                let (server, boot) = (request.node.as_deref(), request.boot.as_deref());
                let start = (server.unwrap_or_default(), boot.unwrap_or_default());
                self.fencing.confirm(start, &mut self.node, now)
            }
            Command::Apply | Command::Judge => match request.file.as_deref() {
                Some(file) => self.begin_apply(file, request.command == Command::Judge, now),
                None => Response::refused("say which file"),
            },
            Command::Settings => Response::Settings {
                epoch: self.node.engine.settings_in_force().0.epoch,
                file: self.reload.options.file.display().to_string(),
                text: self.agreement.in_force.source.clone(),
            },
            Command::Maintain
            | Command::Resume
            | Command::Disable
            | Command::Enable
            | Command::Move => self.order_cluster(request, group, now),
        })
    }

    fn order_standby(&mut self, group: Option<GroupId>, now: Instant) -> Response {
        if self.node.engine.is_leaving() {
            return Response::refused("this node is leaving already");
        }
        let settings = group.and_then(|group| self.node.settings.groups.get(group.index()));
        if let Some(group) = settings
            && let Some(leader) = group.with
        {
            let (name, leader) = (&group.name, self.node.group_name(leader.index()));
            return Response::refused(format!(
                "{name} follows {leader}: `lifesign standby {leader}` sends both away"
            ));
        }
        if let Some(refusal) = kept_by_maintenance(group, &self.node) {
            return refusal;
        }
        self.node.decided(self.view().standby_text(group));
        self.node.engine.handle_standby(group, now);
        Response::Accepted { wait_ms: longest_move(group, &self.node.settings).as_millis() }
    }

    fn order_takeover(&mut self, group: Option<GroupId>, now: Instant) -> Response {
        if self.node.engine.is_leaving() {
            return Response::refused("this node is leaving");
        }
        if group.is_some() && self.node.engine.is_standby() {
            return Response::refused(
                "this node is in standby as a whole; `lifesign takeover` without a group ends that",
            );
        }
        if let Some(refusal) = kept_by_maintenance(group, &self.node) {
            return refusal;
        }
        self.node.decided(self.view().takeover_text(group));
        let asked = group.map_or_else(|| self.groups.ids(), |group| [group].into_iter().collect());
        for id in asked.iter() {
            self.groups.clear_failures(id);
            self.clear_damping(id, now);
            self.tell_able(id, now);
        }
        self.groups.look_at_failures(&mut self.node, now);
        self.node.engine.handle_takeover(group, now);
        match group {
            None => self.operators.takeovers = self.too_early(asked, now),
            Some(group) if self.is_outranked(group, now) => {
                self.operators.takeovers = self.operators.takeovers.union(asked);
            }
            // A single group that is not even claimed now has something of its own in the way.
            Some(group) => {
                if self.node.engine.group(group).is_some_and(|state| state.role() == Role::Idle)
                    && let Some(obstacle) = self.node.engine.obstacle(group)
                {
                    return Response::refused(self.view().explained(group, &obstacle).what);
                }
            }
        }
        let mut wait = longest_move(group, &self.node.settings);
        if !self.operators.takeovers.is_empty() {
            let ready = self.node.engine.member().voter.ready();
            wait = wait + ready.since(now).max(self.node.settings.timing.settle);
        }
        Response::Accepted { wait_ms: wait.as_millis() }
    }

    /// Returns those of `groups` that this node cannot claim yet because it has just started, or
    /// because another takeover is ahead.
    fn too_early(&self, groups: GroupSet, now: Instant) -> GroupSet {
        // With a disk that fails, the takeover would come when nobody expects it any more.
        let is_early = |obstacle| match obstacle {
            Obstacle::Unreserved(_) => !self.tokens.is_failing,
            _ => matches!(obstacle, Obstacle::Settling(_)),
        };
        let is_early = |id| self.node.engine.obstacle(id).is_some_and(is_early);
        groups.iter().filter(|id| is_early(*id) || self.is_outranked(*id, now)).collect()
    }

    /// Returns whether this node has just withdrawn its claim for that of another one. That node
    /// may hold the group already, and say so only with its next heartbeat.
    fn is_outranked(&self, group: GroupId, now: Instant) -> bool {
        let (engine, patience) = (&self.node.engine, self.node.settings.timing.heartbeat.times(2));
        let withdrawn = engine.group(group).map(|state| state.reason());
        matches!(withdrawn, Some((Reason::BetterClaim(_), at)) if now.since(at) < patience)
            && matches!(engine.obstacle(group), Some(Obstacle::ClaimedBy(_)))
    }

    /// Carries out what was too early of a takeover, unless a standby has come since.
    fn resume_takeovers(&mut self, now: Instant) {
        let asked = self.operators.takeovers;
        self.operators.takeovers = self.too_early(asked, now);
        for id in asked.difference(self.operators.takeovers).iter() {
            if self.node.engine.group(id).is_some_and(|state| !state.is_standby()) {
                self.node.engine.handle_takeover(Some(id), now);
            }
        }
    }

    /// Takes an order that is meant for the whole cluster.
    fn order_cluster(
        &mut self,
        request: &Request,
        group: Option<GroupId>,
        now: Instant,
    ) -> Response {
        let command = match admin_command(request, group, &self.node.settings) {
            Ok(command) => command,
            Err(refusal) => return Response::refused(refusal),
        };
        match self.node.engine.handle_command(&command, now) {
            Ok(stamp) => {
                self.node.decided(self.view().saying_text(&command));
                let wait_ms = longest_move(group, &self.node.settings).as_millis();
                Response::Said { word: name_of(stamp, &self.node.settings), wait_ms }
            }
            Err(refusal) => {
                let node = request.node.as_deref().unwrap_or("that node");
                Response::refused(explain::unsaid(&refusal, node, now))
            }
        }
    }
}

/// Returns what a request orders the cluster to do.
fn admin_command(
    request: &Request,
    group: Option<GroupId>,
    settings: &Settings,
) -> Result<AdminCommand, String> {
    let one = || group.ok_or_else(|| "say which group".to_owned());
    Ok(match request.command {
        Command::Maintain => {
            let millis = request.for_ms.ok_or("say for how long")?;
            AdminCommand::Maintain(group, Duration::from_millis(millis))
        }
        Command::Resume => AdminCommand::Resume(group),
        Command::Disable => AdminCommand::Disable(one()?),
        Command::Enable => AdminCommand::Enable(one()?),
        _ => {
            let name = request.node.as_deref().ok_or("say to which node")?;
            AdminCommand::Move(one()?, settings.known_node(name)?)
        }
    })
}

/// Returns why nothing may be moved by hand: what is asked for is in maintenance.
fn kept_by_maintenance(group: Option<GroupId>, node: &Node) -> Option<Response> {
    let groups = node.settings.groups().map(|(id, _)| id);
    let mut asked = groups.filter(|id| group.is_none_or(|group| group == *id));
    let until = asked.find_map(|id| node.engine.maintenance_end(id))?;
    Some(Response::refused(explain::maintenance(until, node.engine.now())))
}

/// Returns the longest that a move of `group`, or of all groups, may take.
fn longest_move(group: Option<GroupId>, settings: &Settings) -> Duration {
    let limits = |group: &Group| {
        let limits = group.services.iter().map(|service| service.start_limit + service.stop_limit);
        limits.fold(group.conflict_probe, |sum, limit| sum + limit)
    };
    let groups = settings.groups().filter(|(id, _)| group.is_none_or(|group| group == *id));
    let longest = groups.map(|(_, group)| limits(group)).max().unwrap_or_default();
    // Others may have to stop first.
    let placed = |group: &&Group| group.with.is_some() || !group.apart.is_empty();
    let others = settings.groups.iter().filter(placed).map(limits);
    let services = others.fold(longest, |sum, limit| sum + limit);
    settings.timing.offer + settings.timing.dead.times(4) + services
}
