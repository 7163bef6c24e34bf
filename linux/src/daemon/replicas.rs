//! The replicas of promotable services: kept running on this server while their groups are
//! elsewhere, and compared with those of the others before one is promoted.
//!
//! Promotion and demotion are steps of the group. Replicas are looked after at each heartbeat, so
//! they have no deadline of their own.

mod election;
mod replica;

use std::collections::BTreeMap;

use lifesign_core::group::{GroupId, Role};
use lifesign_core::node::NodeId;
use lifesign_core::time::{Duration, Instant};

use self::election::Objection;
use self::replica::{Replica, Situation, Verdict};
use super::jobs::{Job, Jobs};
use super::journal::Alert;
use super::node::Node;
use crate::net::standing::{ReplicaRole, Score, Standing};
use crate::process::agent::promotable::{self, Task};
use crate::process::agent::{self, Call};
use crate::process::executor::message::{Outcome, Request};
use crate::settings::Service;

/// How alerts on replicas begin.
const ALERT: &str = "replica ";

/// The replicas on this server, each with its name for people.
#[derive(Debug, Default)]
pub(super) struct Replicas(BTreeMap<GroupId, (String, Replica)>);

impl Replicas {
    /// Goes on with the settings that `node` has by now.
    pub(super) fn take_up(&mut self, node: &Node, jobs: &mut Jobs) {
        let name = |id: GroupId| {
            Some(format!("{}/{}", node.group_name(id.index()), service_of(id, node)?.name))
        };
        self.0.retain(|id, (known, _)| name(*id).as_ref() == Some(known));
        jobs.abandon(|job| matches!(job, Job::Replica(id) if !self.0.contains_key(id)));
        for (id, name) in GroupId::all().filter_map(|id| Some((id, name(id)?))) {
            self.0.entry(id).or_insert_with(|| (name, Replica::default()));
        }
    }

    /// Begins what the replica of a group needs now, where `others` stand as they do.
    pub(super) fn tend(
        &mut self,
        id: GroupId,
        others: &[(NodeId, Standing)],
        node: &mut Node,
        jobs: &mut Jobs,
    ) {
        let Some(((name, replica), service)) = self.0.get_mut(&id).zip(service_of(id, node)) else {
            return;
        };
        let situation = situation(id, service, others, node);
        if replica.is_in_vain(&situation)
            && let Some(running) = jobs.find(|job| *job == Job::Replica(id))
        {
            jobs.cancel(running);
        }
        let Some(task) = replica.poll_task(&situation) else { return };
        let call = Call {
            group: &node.group_name(id.index()),
            node: &node.name(),
            token: node.engine.group(id).map(|state| state.largest_token()).unwrap_or_default(),
            limit: agent::limit(service, task.action(), Duration::ZERO),
        };
        let promoted = situation.promoted().filter(|_| task == Task::Follow);
        let promoted = promoted.map(|(_, server)| node.settings.name_of(server));
        let is_begun = promotable::command(service, task, &call).is_some_and(|mut command| {
            command.environment.extend(promoted.iter().flat_map(|it| promotable::promoted_on(it)));
            jobs.submit(Job::Replica(id), |id| Request::Run { id, command }).is_ok()
        });
        if !is_begun {
            // Nothing is known by that: the executor is busy, or has an alert of its own.
            return replica.put_off();
        }
        // What fails again and again is an alert.
        if !matches!(task, Task::Monitor | Task::Score) && replica.failure.is_none() {
            node.decided(match promoted {
                Some(server) => format!("has the replica {name} follow {server}"),
                None => format!("{}s the replica {name}", task.word()),
            });
        }
    }

    /// Takes in how the command for the replica of a group has ended.
    pub(super) fn handle_ended(
        &mut self,
        id: GroupId,
        how: (&Outcome, &str),
        node: &Node,
        now: Instant,
    ) {
        if let Some(((_, replica), service)) = self.0.get_mut(&id).zip(service_of(id, node)) {
            replica.handle_ended(how, now + service.monitor_interval);
        }
    }

    /// Returns whether the replica of a group that this server has won is to be promoted, or `None`
    /// while that is not known.
    pub(super) fn elect(
        &mut self,
        id: GroupId,
        others: &[(NodeId, Standing)],
        node: &mut Node,
    ) -> Option<bool> {
        let Some(((name, replica), service)) = self.0.get_mut(&id).zip(service_of(id, node)) else {
            return Some(false);
        };
        let situation = situation(id, service, others, node);
        let (_, since) = node.engine.group(id)?.reason();
        let verdict = replica.judge(&situation, situation.now.since(since) >= service.start_limit);
        let own = replica.score.and_then(|score| score.value);
        let own = own.map(|own| format!(" with score {own}")).unwrap_or_default();
        let server = |server| node.settings.name_of(server);
        let why = match verdict {
            Verdict::Wait => return None,
            Verdict::Promote => String::new(),
            Verdict::PromoteWithout(other) | Verdict::Yield(Objection::Unanswered(other)) => {
                format!(": {} has not said in time how its replica is", server(other))
            }
            Verdict::Unfit => ": it does not run, or has no score".to_owned(),
            Verdict::Yield(Objection::Promoted(other)) => {
                format!(": it is still promoted on {}; stop it there", server(other))
            }
            Verdict::Yield(Objection::Ahead(score, other)) => {
                format!(": {} has {score}", server(other))
            }
        };
        let is_elected = matches!(verdict, Verdict::Promote | Verdict::PromoteWithout(_));
        let verb = if is_elected { "promotes" } else { "does not promote" };
        node.decided(format!("{verb} {name}{own}{why}"));
        Some(is_elected)
    }

    /// Returns how the replica of a group is, if it has one here.
    pub(super) fn role(&self, id: GroupId, node: &Node) -> Option<ReplicaRole> {
        Some(self.0.get(&id)?.1.role(node.engine.group(id)?.role()))
    }

    /// Returns how advanced the replica of a group was at the last election.
    pub(super) fn score(&self, id: GroupId) -> Option<Score> {
        self.0.get(&id)?.1.score
    }

    /// Returns why the replica of a group could not be promoted, if it could not.
    pub(super) fn refusal(&self, id: GroupId) -> Option<String> {
        let (name, replica) = self.0.get(&id)?;
        let role =
            Some(replica.role(Role::Idle)).filter(|role| *role != ReplicaRole::Unpromoted)?;
        Some(format!("the replica {name} is {} here", role.word()))
    }

    /// Lets people know which replicas are not as they should be.
    pub(super) fn look(&self, node: &mut Node) {
        let alert = |(id, (name, replica)): (&GroupId, &(String, Replica))| {
            let what = match (&replica.failure, replica.role(Role::Idle)) {
                (Some((task, how)), _) => format!("{} failed: {how}", task.word()),
                (None, ReplicaRole::Demoting) => "is promoted without its group".to_owned(),
                (None, ReplicaRole::Down) if !node.engine.is_disabled(*id) => {
                    "does not run".to_owned()
                }
                (None, _) => return None,
            };
            Some(Alert::about(&format!("{ALERT}{name}: "), &what))
        };
        node.replace_alerts(ALERT, self.0.iter().filter_map(alert).collect());
    }
}

/// Returns the promotable service of a group that this server may have.
fn service_of(id: GroupId, node: &Node) -> Option<&Service> {
    node.settings.groups.get(id.index()).filter(|it| it.prefer.contains(&node.id))?.promotable()
}

fn situation<'s>(
    id: GroupId,
    service: &Service,
    others: &'s [(NodeId, Standing)],
    node: &Node,
) -> Situation<'s> {
    let (engine, commands) = (&node.engine, service.replica.as_ref());
    Situation {
        role: engine.group(id).map_or(Role::Idle, |state| state.role()),
        others,
        is_disabled: engine.is_disabled(id),
        is_left_alone: engine.maintenance_end(id).is_some() || engine.is_leaving(),
        has_score: commands.is_some_and(|commands| commands.score.is_some()),
        has_follow: commands.is_some_and(|commands| commands.follow.is_some()),
        now: engine.now(),
    }
}
