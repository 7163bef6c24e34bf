//! The jobs of the node as requests to the executor, and what the ends of those mean.

use std::path::PathBuf;

use lifesign_core::fence::{AgentAnswer, FenceAction};
use lifesign_core::group::{GroupId, Token};
use lifesign_core::node::{NodeId, NodeSet};
use lifesign_core::time::Duration;
use lifesign_node::actions::State;
use lifesign_node::config::Fingerprint;
use lifesign_node::effect::{Job, ServiceCommand};
use lifesign_node::engine::Driven;
use lifesign_node::input::{Outcome, Said};
use lifesign_node::replica::{Found, Task};
use lifesign_node::stamp::Identity;
use lifesign_node::{LONGEST_CHECKPOINT, Node, outlook};
use lifesign_os::persist::with_ending;

use super::agent::convention::Convention;
use super::agent::fence::{self, fences_of};
use super::agent::{self, Action, Call, database_protocol, ocf, promotable, unit};
use super::everywhere::Everywhere;
use super::executor::GRACE;
use super::executor::message::{self, Command, Run, invocation, last_words};
use super::http_helper;
use super::probe::Try;
use super::started_services::StartedServices;
use crate::config::action::Action as GroupAction;
use crate::config::health_check::{Check, Probe};
use crate::config::model::agent::SYSTEMCTL;
use crate::config::model::built_in::Operation;
use crate::config::{self, Config, Service, reservation};
use crate::node_config::{CHECK_GRACE, action_fingerprint, fingerprint};
use crate::state::started::Terms;

/// How much of the output of a check is kept, in bytes.
const CHECK_OUTPUT_LEN: u32 = 1024;

/// After how long a promotion is ended although it advances.
const LONGEST_PROMOTION: Duration = Duration::from_millis(6 * 3_600_000);

/// How a program has ended, and its output.
pub type End<'e> = (&'e message::Outcome, &'e str);

/// What the executor does for a job.
#[derive(Debug)]
pub enum Work {
    /// It runs a program.
    Run(Run),
    /// It looks at something by itself.
    Try(Try),
    /// The job has succeeded without it.
    Nothing,
}

/// The node whose jobs these are.
pub struct Here<'n, E: Driven> {
    pub settings: &'n Config,
    pub id: NodeId,
    pub core: &'n Node<E>,
    pub everywhere: &'n Everywhere,
    pub started: &'n StartedServices,
}

impl<'n, E: Driven> Here<'n, E> {
    /// Returns the service that a job is about.
    pub fn service(&self, job: Job) -> Option<&'n Service> {
        match job {
            Job::Service(command, _) | Job::Sweep(command) => {
                self.started.service(command.group, command.service, self.settings)
            }
            Job::Everywhere(command) => self.everywhere.service(command.program),
            Job::Replica(group, ..) | Job::Checkpoint(group) => {
                self.settings.groups.get(group.index())?.promotable()
            }
            _ => None,
        }
    }

    /// Returns the health check of a group with this index.
    pub fn check(&self, group: GroupId, at: usize) -> Option<&'n Check> {
        self.settings.groups.get(group.index())?.checks_on(&self.name()).get(at).copied()
    }

    fn name(&self) -> String {
        self.settings.name_of(self.id)
    }

    fn group_name(&self, id: GroupId) -> String {
        let group = self.settings.groups.get(id.index());
        group.map_or_else(|| id.index().to_string(), |group| group.name.clone())
    }
}

/// Returns the action of a group that the node knows by `mark`.
pub fn action(settings: &Config, group: GroupId, mark: Fingerprint) -> Option<&GroupAction> {
    let group = settings.groups.get(group.index())?;
    group.actions.iter().find(|action| action_fingerprint(action, &group.name) == mark)
}

/// Returns the file in which a `follow` of a group tells how far it has come. It is beside the
/// control socket, where no copy fills the disk.
pub fn progress_file(settings: &Config, group: GroupId) -> PathBuf {
    with_ending(&settings.control, &format!(".progress{}", group.index()))
}

/// Returns what the executor is to do for a job, if the settings have a command for it.
pub fn work(job: Job, node: &Here<'_, impl Driven>) -> Option<Work> {
    let service = node.service(job);
    let names = |group: GroupId| (node.group_name(group), node.name());
    let terms = |group: GroupId| node.settings.groups.get(group.index()).map(Terms::of);
    let agent =
        |server: NodeId, device: u8| fences_of(node.settings, server).get(usize::from(device));
    let mut run = match job {
        Job::Service(command, _) if agent::is_empty(service?, command.action) => {
            return Some(Work::Nothing);
        }
        Job::Service(command, token) => {
            of_service(service?, command, token, &terms(command.group)?, &node.name())
        }
        Job::Sweep(command) => {
            of_service(service?, command, Token(0), &terms(command.group)?, &node.name())
        }
        Job::Everywhere(command) => node.everywhere.run(command, &node.name()),
        Job::Check(group, at, watch) => {
            let cluster = &node.settings.cluster;
            return Some(of_check(node.check(group, at)?, watch, node.id, cluster, names(group)));
        }
        Job::Action(group, it, state) => {
            let lost_weight = node.core.group(group)?.checks().lost_weight();
            let action = action(node.settings, group, it)?;
            Some(of_action(action, (state, lost_weight), names(group)).into())
        }
        Job::Replica(id, task, servers) => of_replica(service?, id, task, servers, node),
        Job::Checkpoint(id) => {
            let ((group, name), token) = (names(id), node.core.engine().group(id)?.largest_token());
            let call = Call { group: &group, node: &name, token, limit: LONGEST_CHECKPOINT };
            promotable::built_in(service?, Operation::Checkpoint, &call).map(Run::from)
        }
        Job::Fence(_, server, _, order) => {
            let name = node.settings.name_of(server);
            agent(server, order.means)?.command(order.deed, &name, order.limit).map(Run::from)
        }
        Job::PowerOn(server, device) => {
            let agent = agent(server, device)?;
            agent
                .command(FenceAction::On, &node.settings.name_of(server), agent.limit)
                .map(Run::from)
        }
        _ => None,
    }?;
    if let Job::Service(ServiceCommand { group, .. }, _) | Job::Replica(group, ..) = job
        && service.is_some_and(|it| it.database().is_some())
    {
        run.command.environment.extend(for_database(group, node)?);
    }
    Some(Work::Run(run))
}

/// Returns the command for a task of a group's replica, which is about these `servers`.
fn of_replica(
    service: &Service,
    id: GroupId,
    task: Task,
    servers: NodeSet,
    node: &Here<'_, impl Driven>,
) -> Option<Run> {
    let token = node.core.engine().group(id)?.largest_token();
    let limit = agent::limit(service, task.action(), Duration::ZERO);
    let call = Call { group: &node.group_name(id), node: &node.name(), token, limit };
    let mut run = agent::run(service, task.action(), Some(task), &call)?;
    let names: Vec<_> = servers.iter().map(|server| node.settings.name_of(server)).collect();
    run.command.environment.extend(promotable::about(task, &names));
    if task == Task::Follow && service.database().is_some() {
        let file = progress_file(node.settings, id).display().to_string();
        run.command.environment.push((database_protocol::PROGRESS.to_owned(), file));
    }
    Some(run)
}

/// Returns the variables that describe the cluster to the built-in agent of a group.
fn for_database(id: GroupId, node: &Here<'_, impl Driven>) -> Option<Vec<(String, String)>> {
    let (settings, engine) = (node.settings, node.core.engine());
    let mut all = database_protocol::environment(settings, settings.groups.get(id.index())?);
    let holder = outlook::holder(engine, id).map(|it| settings.name_of(it));
    all.extend(holder.map(|name| (database_protocol::HOLDER.to_owned(), name)));
    all.extend(
        engine.is_disabled(id).then(|| (database_protocol::DISABLED.to_owned(), "1".to_owned())),
    );
    Some(all)
}

/// Returns the command of a service of a group with these `terms`, on the node of this name.
pub fn of_service(
    service: &Service,
    command: ServiceCommand,
    token: Token,
    terms: &Terms,
    node: &str,
) -> Option<Run> {
    let limit = agent::limit(service, command.action, command.elapsed);
    let call = Call { group: &terms.name, node, token, limit };
    let mut run = agent::run_on_terms(service, command, terms, &call)?;
    let times_itself = service.database().is_some_and(|(agent, _)| agent.times_own_promotion());
    if times_itself && command.action == Action::Start {
        run.command.limit_us = limit.max(LONGEST_PROMOTION).as_micros();
    }
    Some(run)
}

/// Returns how a job ends for which the settings have no command.
pub fn without_command(job: Job) -> (Outcome, Said) {
    let outcome = match job {
        Job::Fence(..) | Job::PowerOn(..) => Outcome::Fence(AgentAnswer::Failed),
        _ => Outcome::Refused,
    };
    (outcome, Said::new("has no command".to_owned(), String::new()))
}

/// Returns what the end of a job's program means.
pub fn judge(job: Job, end: End<'_>, node: &Here<'_, impl Driven>) -> (Outcome, Said) {
    let ((ended, output), service) = (end, node.service(job));
    let plain = match ended {
        message::Outcome::Cancelled => Outcome::Cancelled,
        _ if ended.is_success() => Outcome::Good,
        _ => Outcome::Bad,
    };
    let probe = if let Job::Check(group, at, _) = job { node.check(group, at) } else { None };
    let probe = probe.map(|check| &check.probe);
    if let (Some(Probe::Http(_)), message::Outcome::Exited(_), Some(said)) =
        (probe, ended, output.lines().last())
    {
        return (plain, Said::new(said.to_owned(), String::new()));
    }
    let (outcome, brief) = match (job, service) {
        (Job::Service(command, _), Some(service)) => judge_service(service, command.action, end),
        (Job::Everywhere(command), Some(service)) => judge_service(service, command.action, end),
        (Job::Sweep(command), Some(service)) => {
            (Outcome::Shown(agent::finding(service, command.action, end)), String::new())
        }
        _ if matches!(probe, Some(Probe::Unit(_))) && !unit::has_answered(ended) => {
            (Outcome::Unanswered, ended.to_string())
        }
        _ if matches!(probe, Some(Probe::Disk(_))) && promotable::is_degraded(ended) => {
            (Outcome::Good, "works".to_owned())
        }
        (Job::Replica(_, task, _), _) if plain != Outcome::Cancelled => judge_task(task, end),
        (Job::Fence(.., order), _) if plain == Outcome::Cancelled => {
            (plain, format!("{} {ended}", fence::deed_word(order.deed)))
        }
        (Job::Fence(.., order), _) => {
            let (answer, said) = fence::judge(order.deed, ended);
            (Outcome::Fence(answer), format!("{} {said}", fence::deed_word(order.deed)))
        }
        (Job::PowerOn(..), _) => {
            (Outcome::Fence(fence::judge(FenceAction::On, ended).0), ended.to_string())
        }
        _ => (plain, ended.to_string()),
    };
    (outcome, Said::new(brief, last_words(output)))
}

fn judge_task(task: Task, (ended, output): End<'_>) -> (Outcome, String) {
    if task == Task::CaughtUp
        && let Some((written, replayed)) = database_protocol::read_positions(output)
    {
        let outcome = Outcome::Positions { has_all: ended.is_success(), written, replayed };
        return (outcome, ended.to_string());
    }
    let outcome = match (task, promotable::found(ended)) {
        (Task::Monitor, found) | (Task::CaughtUp, found @ Found::Down) => Outcome::Found(found),
        (Task::Start, _) if *ended == message::Outcome::TimedOut => Outcome::Unanswered,
        _ if !ended.is_success() => Outcome::Bad,
        (Task::Score, _) => {
            let score = promotable::score(output).map_or(Outcome::Bad, Outcome::Score);
            return (score, "not a whole number".to_owned());
        }
        (Task::Copy, _) => {
            let last = output.trim().lines().last().unwrap_or_default();
            let doubted = last.strip_suffix(database_protocol::NEEDS_COMPARISON);
            let mut words = doubted.unwrap_or(last).split_whitespace().map(|it| fingerprint(&it));
            let timeline = database_protocol::read_timeline(output);
            let identity = words.next().map(|copy| Identity::new(copy, words.next()));
            let mut identity = identity.map(|identity| identity.on_timeline(timeline));
            identity.iter_mut().for_each(|it| it.needs_comparison = doubted.is_some());
            return (identity.map_or(Outcome::Bad, Outcome::Copy), "no id".to_owned());
        }
        _ => Outcome::Good,
    };
    (outcome, ended.to_string())
}

fn judge_service(service: &Service, action: Action, end: End<'_>) -> (Outcome, String) {
    let is_question = service.convention == Convention::Systemd && action == Action::Monitor;
    if is_question && !unit::has_answered(end.0) {
        return (Outcome::Unanswered, end.0.to_string());
    }
    let judgement = agent::judge(service, action, end);
    let is_ocf_monitor = (service.convention, action) == (Convention::Ocf, Action::Monitor)
        && service.replica.is_none();
    let outcome = match *end.0 {
        message::Outcome::Cancelled => Outcome::Cancelled,
        message::Outcome::Signalled(libc::SIGKILL | libc::SIGTERM) if action == Action::Start => {
            Outcome::Killed
        }
        message::Outcome::Exited(ocf::DEGRADED) if is_ocf_monitor => Outcome::Degraded,
        message::Outcome::Exited(code) if is_ocf_monitor && ocf::is_hard_error(code) => {
            Outcome::HardError
        }
        _ if judgement.is_changing => Outcome::Changing,
        _ if judgement.is_no_answer => Outcome::Mute,
        _ if judgement.is_good => Outcome::Good,
        _ if judgement.is_missing => Outcome::Missing,
        _ => Outcome::Bad,
    };
    (outcome, judgement.said)
}

/// Returns a command that knows the names of its group and of this node.
fn of_group(own: &config::model::command::Command, (group, node): (String, String)) -> Command {
    let environment = [("LIFESIGN_GROUP", group), ("LIFESIGN_NODE", node)];
    Command {
        environment: environment.map(|(name, value)| (name.to_owned(), value)).into(),
        output_len_max: CHECK_OUTPUT_LEN,
        ..invocation(own)
    }
}

fn of_action(
    action: &GroupAction,
    (state, lost_weight): (State, u16),
    names: (String, String),
) -> Command {
    let mut command = of_group(&action.command(state, lost_weight), names);
    command.environment.push(("LIFESIGN_STATE".to_owned(), state.word().to_owned()));
    Command {
        limit_us: action.timeout.map_or(u64::MAX, Duration::as_micros),
        grace_us: GRACE.as_micros(),
        ..command
    }
}

fn of_check(
    check: &Check,
    watch: Duration,
    me: NodeId,
    cluster: &str,
    names: (String, String),
) -> Work {
    let Check { probe, limit, .. } = check;
    let own = match probe {
        Probe::Command(command) => command.clone(),
        Probe::Disk(disk) => reservation::check(cluster, disk),
        Probe::Unit(unit) => {
            config::model::command::Command::new([SYSTEMCTL, "is-active", "--", unit])
        }
        Probe::Http(_) => config::model::command::Command::default(),
        Probe::Process(_)
        | Probe::Tcp(_)
        | Probe::File(_)
        | Probe::Adapter(_)
        | Probe::Service { .. }
        | Probe::Replica { .. } => {
            return Work::Try(Try { probe: probe.clone(), me, limit: *limit, watch });
        }
    };
    let (limit_us, grace_us) = (limit.as_micros(), CHECK_GRACE.as_micros());
    let mut command = Command { limit_us, grace_us, ..of_group(&own, names) };
    if let Probe::Http(address) = probe {
        let call = http_helper::Call { address: address.clone(), timeout: *limit };
        call.put_into(&mut command, http_helper::Method::Get);
    }
    Work::Run(command.into())
}
