//! What runs beside the process of a server, and takes its time: the agents of services, replicas
//! and fences, health checks, and writes to the disk.

use lifesign_core::engine::Engine;
use lifesign_core::fence::AgentAnswer;
use lifesign_core::group::{GroupId, Role, Token};
use lifesign_core::node::{BootId, NodeId};
use lifesign_node::effect::{Job, JobId, Save, ServiceCommand};
use lifesign_node::input::{Input, Outcome, Said};
use lifesign_node::replica::{self, Found};
use lifesign_node::service::Action;
use lifesign_node::sweep::Finding;

use super::host::{Brain, Hosts};
use super::queue::Happening;
use super::{Micros, Mishap, World};
use crate::fault::Manner;
use crate::seen::{End, Seen};

/// Something that runs on a machine.
#[derive(Clone, Copy, Debug)]
pub(super) struct Task {
    /// For which start of the process.
    boot: u64,
    pub(super) ends: Micros,
    what: What,
}

#[derive(Clone, Copy, Debug)]
enum What {
    /// A command of a service, which succeeds or not. Without a job it belongs to the first sweep.
    Agent {
        job: Option<JobId>,
        command: ServiceCommand,
        is_sweep: bool,
        is_good: bool,
    },
    Check(JobId, GroupId),
    /// An action, which fails: that must change nothing.
    Action(JobId),
    /// A task of a replica, which succeeds or not.
    Replica(JobId, GroupId, replica::Task, bool),
    /// A fence agent that reboots a start of a server.
    Fence(JobId, NodeId, Option<BootId>),
    Everywhere(JobId, lifesign_node::everywhere::Command),
    /// The start of a group's service by another program, which no cancellation reaches.
    Delegated(GroupId),
    /// A pause of a process that stops what is recorded.
    Pause,
    Cancelled(JobId),
    Write(Save, bool),
}

impl Task {
    pub(super) const fn outlives_process(&self) -> bool {
        matches!(self.what, What::Delegated(_))
    }
}

impl World {
    /// How long a process waits before it tries again what has failed.
    pub(super) const fn retry(&self) -> Micros {
        self.setup.heartbeat_ms * 5 * 1000
    }

    pub(super) fn run_job(&mut self, place: usize, boot: u64, id: JobId, job: Job) {
        match job {
            Job::Service(command, token) => {
                self.hosts.at(place).sites[command.group.index()].token = token;
                self.run_agent(place, boot, (Some(id), false), command);
            }
            Job::Sweep(command) => self.run_agent(place, boot, (Some(id), true), command),
            Job::Check(group, _, watch) => {
                let is_well = self.hosts.at(place).sites[group.index()].is_well(self.now);
                let span = if is_well { watch.as_micros() } else { 0 };
                self.begin_task(place, boot, span, What::Check(id, group));
            }
            Job::Action(group, _, state) => {
                let host = self.hosts.at(place);
                let is_held = matches!(host.sites[group.index()].role.0, Role::Holding { .. });
                self.actions.push((host.number, state, is_held));
                self.begin_task(place, boot, self.setup.action_us.unwrap_or(0), What::Action(id));
            }
            Job::Replica(group, task, _) => {
                let (span, is_good) = self.agent_result(place, group, task.action());
                self.begin_task(place, boot, span, What::Replica(id, group, task, is_good));
            }
            Job::Fence(_, server, start, _) => {
                self.fencings.push((self.hosts.at(place).number, self.now));
                let span = self.setup.fence_us.unwrap_or(self.setup.start_us);
                self.begin_task(place, boot, span, What::Fence(id, server, start));
            }
            Job::Everywhere(command) => {
                let span = if command.action.is_change() { self.setup.start_us } else { 0 };
                self.begin_task(place, boot, span, What::Everywhere(id, command));
            }
            _ => {}
        }
    }

    pub(super) fn run_agent(
        &mut self,
        place: usize,
        boot: u64,
        (job, is_sweep): (Option<JobId>, bool),
        command: ServiceCommand,
    ) {
        let (span, is_good) = self.agent_result(place, command.group, command.action);
        let site = &mut self.hosts.at(place).sites[command.group.index()];
        let (manner, is_start) = (site.manner, command.action == Action::Start);
        if is_start && self.setup.has_everywhere && !site.instances.iter().all(|it| it.is_started) {
            self.disorder.push((self.now, Action::Start));
        }
        // From the first moment of its start a service may do its work.
        if is_start && self.setup.delegates_starts {
            self.begin_task(place, boot, span, What::Delegated(command.group));
        } else if is_start && manner != Manner::FailStart && (is_good || manner != Manner::Honest) {
            site.is_said_to_run = true;
            self.set_running(place, command.group, manner != Manner::LieStarted);
        }
        self.begin_task(place, boot, span, What::Agent { job, command, is_sweep, is_good });
    }

    /// Returns how long an agent takes, and whether it succeeds.
    fn agent_result(&mut self, place: usize, group: GroupId, action: Action) -> (Micros, bool) {
        let (usual, limit) = (self.setup.start_us, self.setup.command_limit());
        let is_start = action == Action::Start;
        let number = self.hosts.at(place).number;
        let lacks_program = self.has(number, Mishap::Program(group.number()));
        match self.hosts.at(place).sites[group.index()].manner {
            _ if is_start && lacks_program => (usual, false),
            _ if !action.is_change() => (0, true),
            Manner::Hang => (limit, false),
            Manner::FailStart => (usual, !is_start),
            Manner::FailStop => (usual, is_start),
            Manner::Slow(span) => (span.min(limit), span <= limit),
            Manner::Honest | Manner::LieStarted | Manner::LieStopped => (usual, true),
        }
    }

    /// Starts the service of a group on a server as an operator does, whoever holds the group.
    pub fn start_by_hand(&mut self, number: u8, group: u8) {
        self.note(format!("the service of group {group} is started by hand on {number}"));
        self.by_hand();
        let Some(host) = self.hosts.get_mut(number) else { return };
        let site = &mut host.sites[usize::from(group)];
        (site.runs, site.is_said_to_run) = (true, true);
        self.see(Seen::Service { host: number, group, runs: true });
    }

    /// Returns whether the service of a group runs on a server.
    #[must_use]
    pub fn runs_service(&self, number: u8, group: u8) -> bool {
        self.hosts.get(number).is_some_and(|host| host.sites[usize::from(group)].runs)
    }

    /// Has the monitor of a service that runs say that it does not.
    pub fn fail_monitor(&mut self, number: u8, group: u8) {
        if let Some(host) = self.hosts.get_mut(number) {
            host.sites[usize::from(group)].is_said_to_run = false;
        }
    }

    /// Has a starting process go on after `span`.
    pub(super) fn pause_start(&mut self, place: usize, boot: u64, span: Micros) {
        self.begin_task(place, boot, span, What::Pause);
    }

    pub(super) fn stop_by_supervisor(&mut self, place: usize, group: GroupId) {
        let site = &mut self.hosts.at(place).sites[group.index()];
        (site.is_said_to_run, site.record) = (false, Default::default());
        self.release(place, group);
        self.set_running(place, group, false);
    }

    /// Lets the replica of a group on a server be so advanced.
    pub fn set_score(&mut self, number: u8, group: u8, score: u64) {
        if let Some(host) = self.hosts.get_mut(number) {
            host.sites[usize::from(group)].score = score;
        }
    }

    pub(super) fn cancel_job(&mut self, place: usize, id: JobId) {
        let now = self.now;
        for task in &mut self.hosts.at(place).tasks {
            if let What::Agent { job: Some(it), .. }
            | What::Check(it, _)
            | What::Replica(it, ..)
            | What::Fence(it, ..) = task.what
                && it == id
            {
                (task.what, task.ends) = (What::Cancelled(id), now);
            }
        }
    }

    /// Has the checks that watch answer at once: something may have failed.
    pub(super) fn end_watches(&mut self, place: usize) {
        let now = self.now;
        let checks = self.hosts.at(place).tasks.iter_mut();
        checks.filter(|task| matches!(task.what, What::Check(..))).for_each(|task| task.ends = now);
    }

    /// Writes something, and returns the answer if that takes no time. A file is old or new after a
    /// crash, and never half of each.
    pub(super) fn save(
        &mut self,
        place: usize,
        boot: u64,
        save: Save,
        engine: &Engine,
    ) -> Option<Input> {
        let now = self.now;
        let host = self.hosts.at(place);
        let is_good = host.disk.fails_until <= now;
        if is_good && matches!(save, Save::AdminState(_)) {
            host.disk.decree = engine.admin_state().map(|state| (*state, host.life));
        }
        let takes = host.disk.takes;
        if takes > 0 {
            self.begin_task(place, boot, takes, What::Write(save, is_good));
            return None;
        }
        Some(self.end_write(place, save, is_good))
    }

    /// Ends the tasks of a machine whose time has come.
    pub(super) fn run_tasks(&mut self, place: usize) {
        let now = self.now;
        while self.hosts.at(place).standstill.is_none()
            && let Some(at) = self.hosts.at(place).tasks.iter().position(|task| task.ends <= now)
        {
            let Task { boot, what, .. } = self.hosts.at(place).tasks.remove(at);
            let ended = |id, outcome| Some(Input::Ended(id, outcome, Said::default()));
            let input = match what {
                What::Agent { job, command, is_sweep, is_good } => {
                    let finding = self.end_agent(place, command, is_good);
                    let wanted =
                        if command.action == Action::Stop { Finding::Down } else { Finding::Runs };
                    let outcome = if finding == wanted { Outcome::Good } else { Outcome::Bad };
                    if job.is_none() {
                        self.continue_start(place, Some(finding));
                    }
                    job.and_then(|id| {
                        ended(id, if is_sweep { Outcome::Shown(finding) } else { outcome })
                    })
                }
                What::Check(id, group) => {
                    let is_well = self.hosts.at(place).sites[group.index()].is_well(now);
                    ended(id, if is_well { Outcome::Good } else { Outcome::Bad })
                }
                What::Action(id) | What::Replica(id, .., false) => ended(id, Outcome::Bad),
                What::Replica(id, group, task, true) => {
                    ended(id, self.end_replica(place, group, task))
                }
                What::Fence(id, server, start) => {
                    ended(id, Outcome::Fence(self.end_fence(place, server.number(), start)))
                }
                What::Everywhere(id, command) => ended(id, self.run_everywhere(place, command)),
                What::Delegated(group) => {
                    self.hosts.at(place).sites[group.index()].is_said_to_run = true;
                    self.set_running(place, group, true);
                    None
                }
                What::Pause => {
                    self.continue_start(place, None);
                    None
                }
                What::Cancelled(id) => ended(id, Outcome::Cancelled),
                What::Write(save, is_good) => Some(self.end_write(place, save, is_good)),
            };
            let host = self.hosts.at(place);
            if let Some(Brain::Server(process)) = &mut host.brain
                && process.boot() == boot
                && let Some(input) = input
            {
                process.replies.push(input);
                host.wake = host.wake.min(now);
            }
        }
    }

    /// Removes the running commands of services on every node, and returns them.
    pub(super) fn take_everywhere_jobs(&mut self, place: usize) -> Vec<(JobId, Job)> {
        let mut jobs = Vec::new();
        self.hosts.at(place).tasks.retain(|task| {
            let What::Everywhere(id, command) = task.what else { return true };
            jobs.push((id, Job::Everywhere(command)));
            false
        });
        jobs
    }

    fn begin_task(&mut self, place: usize, boot: u64, span: Micros, what: What) {
        let ends = self.now + span;
        self.hosts.at(place).tasks.push(Task { boot, ends, what });
    }

    /// Returns what an agent says of its service as it ends.
    fn end_agent(&mut self, place: usize, command: ServiceCommand, is_good: bool) -> Finding {
        let (number, abort) = (self.hosts.at(place).number, Mishap::Abort(command.group.number()));
        let aborts = command.action == Action::Start && self.has(number, abort);
        let site = &mut self.hosts.at(place).sites[command.group.index()];
        if !is_good {
            return Finding::Unknown;
        }
        let is_stop = command.action == Action::Stop;
        site.is_said_to_run &= !is_stop;
        site.has_replica &= command.force.is_none();
        let finding = if site.is_said_to_run { Finding::Runs } else { Finding::Down };
        site.is_said_to_run &= !aborts;
        if aborts || (is_stop && site.manner != Manner::LieStopped) {
            self.set_running(place, command.group, false);
        }
        finding
    }

    fn end_replica(&mut self, place: usize, group: GroupId, task: replica::Task) -> Outcome {
        use replica::Task::{Demote, Monitor, Score, Start, Stop};
        let site = &mut self.hosts.at(place).sites[group.index()];
        match task {
            Monitor if site.is_said_to_run => return Outcome::Found(Found::Promoted),
            Monitor if site.has_replica => return Outcome::Found(Found::Unpromoted),
            Monitor => return Outcome::Found(Found::Down),
            Score => return Outcome::Score(site.score),
            Start => site.has_replica = true,
            Demote | Stop => {
                (site.is_said_to_run, site.has_replica) = (false, task == Demote);
                self.set_running(place, group, false);
            }
            _ => {}
        }
        Outcome::Good
    }

    fn end_fence(&mut self, place: usize, target: u8, start: Option<BootId>) -> AgentAnswer {
        let to = self.hosts.at(place).number;
        if self.reset_stuck || self.has(to, Mishap::Fence) {
            return AgentAnswer::Failed;
        }
        self.note(format!("{to} has {target} rebooted"));
        self.end(target, End::Reset);
        self.see(Seen::Vouched { to, target, boot: start.map(BootId::bits) });
        self.queue.push(self.now + self.setup.boot_us, Happening::Boot { node: target });
        AgentAnswer::Done
    }

    fn end_write(&mut self, place: usize, save: Save, is_good: bool) -> Input {
        if let (Save::Tokens(token), true) = (save, is_good) {
            let number = self.hosts.at(place).number;
            self.write(number, token);
        }
        Input::Saved(save, if is_good { Ok(()) } else { Err("the disk is full".to_owned()) })
    }

    /// Has the tokens of a witness up to `token` saved as used, and returns whether that was done
    /// at once.
    pub(super) fn reserve(&mut self, place: usize, boot: u64, token: Token) -> bool {
        let (now, retry) = (self.now, self.retry());
        let host = self.hosts.at(place);
        let (node, life, disk) = (host.number, host.life, host.disk);
        if disk.fails_until > now {
            self.queue.push(now + retry, Happening::Save { node, boot, token });
        } else if disk.takes > 0 {
            self.queue.push(now + disk.takes, Happening::Saved { node, life, token });
        } else {
            self.write(node, token);
            return true;
        }
        false
    }

    fn write(&mut self, node: u8, token: Token) {
        let Some(host) = self.hosts.get_mut(node) else { return };
        (host.disk.reserved, host.disk.torn) = (host.disk.reserved.max(token), false);
        if Hosts::is_own(node) {
            self.see(Seen::Saved { host: node, token: token.0 });
        }
    }

    /// The tokens of a witness are written, unless its machine has died since.
    pub(super) fn saved(&mut self, node: u8, life: u32, token: Token) {
        let now = self.now;
        let Some(host) = self.hosts.get_mut(node).filter(|host| host.life == life) else { return };
        if let Some(until) = host.held_until(now) {
            return self.queue.push(until, Happening::Saved { node, life, token });
        }
        host.wake = now;
        if let Some(Brain::Witness(witness)) = &mut host.brain {
            witness.handle_reserved(token, host.clock.read(now));
        }
        self.write(node, token);
    }

    /// A witness tries again to save tokens.
    pub(super) fn save_again(&mut self, node: u8, boot: u64, token: Token) {
        let Some(place) = self.hosts.find(node) else { return };
        if self.boot_of(node) == Some(BootId::new(boot)) && self.reserve(place, boot, token) {
            let life = self.hosts.at(place).life;
            self.saved(node, life, token);
        }
    }
}
