//! What is asked and ordered at the control socket.

use lifesign_control::explain;
use lifesign_control::protocol::{Command, Order, Picture, Request, Response};
use lifesign_control::report::Status;
use lifesign_control::server::ConnectionId;
use lifesign_control::view::Surroundings;
use lifesign_core::admin::AdminCommand;
use lifesign_core::group::GroupId;
use lifesign_core::node::NodeId;
use lifesign_core::time::{Duration, Instant};
use lifesign_host::config::{Config, Group, Link};
use lifesign_node::Refusal;
use lifesign_node::fencing::REQUEST_LIFE;
use lifesign_node::input::Input;
use lifesign_os::clock;

use super::report::stamp_name;
use super::wake_ups::Source;
use super::{Daemon, wording};

impl Daemon {
    /// Answers what is asked at the control socket.
    pub(super) fn handle_requests(&mut self, now: Instant) {
        let control = &mut self.operators.control;
        let is_due = control.poll_timeout().is_some_and(|due| now.has_reached(due));
        if is_due || self.ready.has(Source::Control) {
            control.handle_ready(now);
        }
        while let Some((connection, link)) = self.operators.control.poll_tunnel() {
            self.open_tunnel(connection, &link, now);
        }
        while let Some((connection, order)) = self.operators.control.poll_order() {
            let response = match order {
                Order::CancelApply => self.call_off_apply(),
                Order::Recover { gone, dry_run } => self.recover(&gone, dry_run),
                Order::PromoteStale { group } => self.with_group(&group, Self::promote_stale),
                Order::DiscardData { group } => self.with_group(&group, Self::discard_data),
                Order::ProveReplicas { group } => self.with_group(&group, Self::prove_replicas),
                Order::Checkpoint { group } => self.with_group(&group, Self::checkpoint),
                Order::Reinit { group } => self.with_group(&group, Self::reinit),
                Order::Restart { group, service } => {
                    self.restart_services(&group, service.as_deref())
                }
                Order::Reload => {
                    self.node.handle(Input::Reload);
                    Response::Accepted { wait_ms: 0 }
                }
                Order::Rehearse { begin } => self.rehearse(begin, now),
                Order::Fence { node, holding, waited_ms } => {
                    self.fence(&node, &holding, Duration::from_millis(waited_ms))
                }
            };
            self.operators.control.answer(connection, &response, now);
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

    /// Makes `connection` a line to the dongle on the link called `name`.
    fn open_tunnel(&mut self, connection: ConnectionId, name: &str, now: Instant) {
        let (control, dongles) = (&mut self.operators.control, &mut self.reachability.dongles);
        let has_dongle = |link: &Link| link.serial().is_some_and(|it| it.witness.is_some());
        let link = self.node.settings.links().find(|(_, it)| it.name == name && has_dongle(it));
        let Some((link, _)) = link else {
            return control.answer(connection, &Response::refused("that link has no dongle"), now);
        };
        if !dongles.has_room_for_tunnel() {
            let busy = Response::refused("too many commands are using the dongle; try again");
            return control.answer(connection, &busy, now);
        }
        if let Some(stream) = control.hand_over(connection, now)
            && self.wake_ups.watch(Source::Tunnels, &stream).is_ok()
        {
            dongles.add_tunnel(link, stream);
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
                let report = self.tell_report(now);
                let overview = self.overview(request.since);
                Response::Report { report: Box::new(Status { overview, ..report }) }
            }
            Command::Standby => self.order_standby(group, now),
            Command::Takeover => self.order_takeover(group, now),
            Command::Confirm => {
                let (server, boot) = (request.node.as_deref(), request.boot.as_deref());
                self.confirm(server.unwrap_or_default(), boot.unwrap_or_default())
            }
            Command::Apply | Command::Judge => match request.file.as_deref() {
                Some(file) => self.begin_apply(file, request.command == Command::Judge),
                None => Response::refused("no file is named"),
            },
            Command::Settings if !self.node.engine().settings_in_force().1 => Response::refused(
                "this node does not have the active configuration: ask another node",
            ),
            Command::Settings => Response::Settings {
                epoch: self.node.engine().settings_in_force().0.epoch,
                file: self.reload.options.file.display().to_string(),
                text: self.agreement.in_force.file.source.clone(),
            },
            Command::Maintain
            | Command::Resume
            | Command::Disable
            | Command::Enable
            | Command::Move => self.order_cluster(request, group, now),
        })
    }

    fn rehearse(&mut self, is_new: bool, now: Instant) -> Response {
        self.node.core.order_rehearsal(is_new, now);
        let report = self.tell_report(now);
        let evidence = Some(self.evidence(true));
        Response::Report { report: Box::new(Status { evidence, ..report }) }
    }

    fn order_standby(&mut self, group: Option<GroupId>, now: Instant) -> Response {
        match self.node.core.order_standby(group, now) {
            Err(Refusal::Leaving) => Response::refused("this node is leaving already"),
            Err(Refusal::Obstacle(_)) => {
                let mut meant = self.node.up().iter().filter(|id| group.is_none_or(|it| it == *id));
                let why = meant
                    .find_map(|id| wording::conditions::refusal(id, NodeId::all(), &self.node));
                Response::refused(
                    why.unwrap_or_else(|| "no other node has passed its rehearsal".to_owned()),
                )
            }
            Err(Refusal::NotCaughtUp) => Response::refused(
                group
                    .map(|id| wording::replication::refusal(id, None, &self.node))
                    .unwrap_or_default(),
            ),
            Err(refusal) => self.refuse(refusal, group),
            Ok(()) => {
                self.node.decided(self.view().standby_text(group));
                Response::Accepted { wait_ms: longest_move(group, &self.node.settings).as_millis() }
            }
        }
    }

    fn order_takeover(&mut self, group: Option<GroupId>, now: Instant) -> Response {
        let result = self.node.core.order_takeover(group, now);
        if matches!(result, Ok(_) | Err(Refusal::Obstacle(_))) {
            self.node.decided(self.view().takeover_text(group));
            wording::update_alerts(&mut self.node);
        }
        self.answer_takeover(result, group)
    }

    fn with_group(&mut self, name: &str, act: fn(&mut Self, GroupId) -> Response) -> Response {
        self.node.settings.known_group(name).map_or_else(Response::refused, |id| act(self, id))
    }

    fn promote_stale(&mut self, id: GroupId) -> Response {
        let result = self.node.core.order_lossy_takeover(id, self.node.now);
        if result.is_ok() {
            self.node.decided(self.view().takeover_text(Some(id)) + ", even if data is lost");
        }
        self.answer_takeover(result, Some(id))
    }

    fn prove_replicas(&mut self, id: GroupId) -> Response {
        self.node.core.order_proof(id, self.node.now);
        Response::Accepted { wait_ms: 0 }
    }

    fn checkpoint(&mut self, id: GroupId) -> Response {
        self.node.core.order_checkpoint(id, self.node.now);
        Response::Accepted { wait_ms: lifesign_node::LONGEST_CHECKPOINT.as_millis() }
    }

    fn reinit(&mut self, id: GroupId) -> Response {
        let name = self.node.group_name(id.index());
        Response::refused(match self.node.core.order_reinit(id, self.node.now) {
            Ok(()) => {
                self.node.decided(format!("operator command: copy the replica of {name} again"));
                return Response::Accepted { wait_ms: 0 };
            }
            Err(Refusal::NoReplica) => format!("{name} has no replica of lifesign:postgres here"),
            Err(Refusal::Held(_)) => format!("this is the primary of {name}; move the group first"),
            Err(Refusal::NotCaughtUp) => {
                format!("no primary is known to have all that is here; see `lifesign why {name}`")
            }
            Err(refusal) => return self.refuse(refusal, Some(id)),
        })
    }

    fn discard_data(&mut self, id: GroupId) -> Response {
        if let Err(refusal) = self.node.core.order_discard(id, self.node.now) {
            return self.refuse(refusal, Some(id));
        }
        let name = self.node.group_name(id.index());
        self.node.decided(format!("operator command: the replica of {name} may be overwritten"));
        Response::Accepted { wait_ms: 0 }
    }

    fn answer_takeover(&self, result: Result<bool, Refusal>, group: Option<GroupId>) -> Response {
        let (ready, now) = (self.node.engine().member().voter.ready(), self.node.now);
        let delay = match result {
            Ok(true) => ready.since(now).max(self.node.settings.timing.settle),
            Ok(false) => Duration::ZERO,
            Err(refusal) => return self.refuse(refusal, group),
        };
        Response::Accepted {
            wait_ms: (longest_move(group, &self.node.settings) + delay).as_millis(),
        }
    }

    fn refuse(&self, refusal: Refusal, group: Option<GroupId>) -> Response {
        let name = |group: GroupId| self.node.group_name(group.index());
        Response::refused(match (refusal, group) {
            (Refusal::Follows(leader), Some(group)) => {
                let (name, leader) = (name(group), name(leader));
                format!(
                    "{name} follows {leader}: `lifesign standby {leader}` moves both groups away"
                )
            }
            (Refusal::Obstacle(obstacle), Some(group)) => {
                self.view().explained(group, &obstacle).what
            }
            (Refusal::NotCaughtUp, Some(group)) => {
                wording::replication::refusal(group, Some(self.node.id), &self.node)
            }
            (Refusal::NoReplica, Some(group)) => self.unpromotable(group).unwrap_or_else(|| {
                format!("{} has no replica here: leave --lose-data out", name(group))
            }),
            (Refusal::Held(holder), Some(group)) => format!(
                "{} holds {} with all its data; to discard that data, first stop lifesign there",
                self.node.settings.name_of(holder),
                name(group)
            ),
            (Refusal::NotOverruled, Some(group)) => {
                format!(
                    "no replica of {} waits to be overwritten here: leave --lose-data out",
                    name(group)
                )
            }
            (Refusal::Maintenance(until), _) => explain::maintenance(until, self.node.now),
            (Refusal::Standby, _) => {
                "this node is in standby mode for all groups; `lifesign takeover` without a group \
                 ends that"
                    .to_owned()
            }
            _ => "this node is leaving".to_owned(),
        })
    }

    fn fence(&mut self, name: &str, holding: &str, waited: Duration) -> Response {
        let settings = &self.node.settings;
        let meant =
            settings.known_group(holding).and_then(|id| Ok((id, settings.known_node(name)?)));
        let result = match meant {
            Ok(meant) => self.node.core.order_fence(meant, waited, self.node.now),
            Err(unknown) => return Response::refused(unknown),
        };
        match result {
            Ok(true) => Response::Accepted { wait_ms: 0 },
            Ok(false) => Response::Accepted { wait_ms: REQUEST_LIFE.as_millis() / 10 },
            Err(Refusal::NotFenced) => Response::refused(format!(
                "{holding} fences no nodes; name a group with guard = \"fence\" and no reservation"
            )),
            Err(_) => Response::refused(format!(
                "this node cannot switch {name} off; name another node, whose `[[node.fence]]` has \
                 an agent other than fence_scsi or fence_mpath"
            )),
        }
    }

    /// Takes a person's word that the server `name` is off in the start `boot`, which is in
    /// hexadecimal.
    fn confirm(&mut self, name: &str, boot: &str) -> Response {
        let server = match self.node.settings.known_node(name) {
            Ok(server) => server,
            Err(unknown) => return Response::refused(unknown),
        };
        let Some(target) = self.node.core.fencing().awaited(server, self.node.engine()) else {
            return Response::refused(format!("nothing here waits for {name} to be fenced"));
        };
        if wording::fencing::boot_text(target.operation.boot()) != boot {
            return Response::refused(format!(
                "{name} has restarted since you were asked; check it, and confirm again"
            ));
        }
        self.node.core.confirm_fenced_at(server, clock::wall_us() / 1_000_000, self.node.now);
        Response::Accepted { wait_ms: 0 }
    }

    fn objection_to_move(&self, id: GroupId, to: NodeId) -> Option<String> {
        let (node, name) = (&self.node, |it: GroupId| self.node.group_name(it.index()));
        if !node.core.may_move(id, to) {
            return Some(wording::replication::refusal(id, Some(to), node));
        }
        let (own, target) = (name(id), node.settings.name_of(to));
        if node.engine().is_disabled(id) {
            return Some(format!("{own} is disabled; run `lifesign enable {own}` first"));
        }
        let rival = node.core.rival_on(id, to).map(name).map(|rival| {
            format!(
                "{own} runs apart from {rival}, which is on {target} and has precedence: move that \
                 first"
            )
        });
        let avoided =
            node.core.avoided_on(id, to).map(name).map(|other| {
                format!("{own} avoids {other}, which is on {target}: move that first")
            });
        wording::conditions::refusal(id, [to].into_iter(), node).or(rival).or(avoided)
    }

    /// Takes an order that is meant for the whole cluster.
    fn order_cluster(
        &mut self,
        request: &Request,
        group: Option<GroupId>,
        now: Instant,
    ) -> Response {
        if !self.agreement.is_listed(&self.node.core) {
            return Response::refused("this node is no member any more; run the command on one");
        }
        let command = match admin_command(request, group, &self.node.settings) {
            Ok(command) => command,
            Err(refusal) => return Response::refused(refusal),
        };
        if let AdminCommand::Move(id, to) = command
            && let Some(why) = self.objection_to_move(id, to)
        {
            return Response::refused(why);
        }
        match self.node.core.order_cluster(&command, now) {
            Ok(stamp) => {
                self.node.decided(self.view().saying_text(&command));
                let wait_ms = longest_move(group, &self.node.settings).as_millis();
                Response::Said { word: stamp_name(stamp, &self.node.settings), wait_ms }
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
    settings: &Config,
) -> Result<AdminCommand, String> {
    let one = || group.ok_or_else(|| "no group is named".to_owned());
    Ok(match request.command {
        Command::Maintain => {
            let millis = request.for_ms.ok_or("no duration is given")?;
            AdminCommand::Maintain(group, Duration::from_millis(millis))
        }
        Command::Resume => AdminCommand::Resume(group),
        Command::Disable => AdminCommand::Disable(one()?),
        Command::Enable => AdminCommand::Enable(one()?),
        _ => {
            let name = request.node.as_deref().ok_or("no target node is named")?;
            AdminCommand::Move(one()?, settings.known_node(name)?)
        }
    })
}

/// Returns the longest that a move of `group`, or of all groups, may take.
fn longest_move(group: Option<GroupId>, settings: &Config) -> Duration {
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
