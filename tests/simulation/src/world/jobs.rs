//! The jobs of a simulated daemon. The real [`commands`] say what is run and what its end means,
//! and the real `StartedServices` what the supervisor and the record are told.

use lifesign_core::group::{GroupId, Role};
use lifesign_core::time::Instant;
use lifesign_host::config::health_check::Probe;
use lifesign_host::process::commands::{self, Here, Work};
use lifesign_host::process::probe::Try;
use lifesign_host::process::started_services::{Released, start_of};
use lifesign_node::effect::{Job, JobId, Supervision};
use lifesign_node::engine::Unrecorded;
use lifesign_node::input::{Input, Outcome, Said};

use super::World;
use super::executor::{Client, Reply, Request};
use super::machine::What;
use super::server::Process;

/// A job that the executor has, under a number of its own.
#[derive(Clone, Copy, Debug)]
pub(super) struct Submitted {
    number: u32,
    id: JobId,
    job: Job,
}

impl Process {
    fn here(&self) -> Here<'_, Unrecorded> {
        let Self { node, settings, everywhere, started, .. } = self;
        Here { settings, id: self.me(), core: node, everywhere, started }
    }

    fn end_job(&mut self, id: JobId, outcome: Outcome, now: Instant) {
        self.node.handle(Input::Ended(id, outcome, Said::default()), now);
    }
}

impl World {
    pub(super) fn run_job(
        &mut self,
        place: usize,
        process: &mut Process,
        id: JobId,
        job: Job,
        now: Instant,
    ) {
        let may_run = process.started.admit(id, job, &process.settings, now);
        self.tell_supervisor(place, process);
        let is_admitted = process.everywhere.admit(id, job, now);
        if start_of(job).is_some() || !is_admitted {
            self.save_records(place, process, now);
        }
        if may_run && is_admitted {
            self.submit(place, process, id, job, now);
        }
    }

    fn submit(&mut self, place: usize, process: &mut Process, id: JobId, job: Job, now: Instant) {
        self.note_job(place, job);
        match commands::work(job, &process.here()) {
            None => process.end_job(id, commands::without_command(job).0, now),
            Some(Work::Nothing) => process.end_job(id, Outcome::Good, now),
            Some(_) if self.hosts.at(place).executor.is_none() => {
                process.end_job(id, Outcome::Refused, now);
            }
            Some(Work::Try(attempt)) => self.begin_check(place, id, &attempt),
            Some(Work::Run(run)) => {
                self.processes += 1;
                let number = self.processes;
                process.jobs.push(Submitted { number, id, job });
                let request = Request::Run { id: number, run: Box::new(run), job: Some(job) };
                self.request(place, Client::Daemon, request);
            }
        }
    }

    /// Notes what tests and oracles want to know of a job.
    fn note_job(&mut self, place: usize, job: Job) {
        let host = self.hosts.at(place);
        match job {
            Job::Service(command, token) => {
                host.site_of(command.group).into_iter().for_each(|site| site.token = token);
            }
            Job::Action(group, _, state) => {
                let role = host.site_of(group).map(|site| site.role.0);
                self.actions.push((host.number, state, matches!(role, Some(Role::Holding { .. }))));
            }
            _ => {}
        }
    }

    fn begin_check(&mut self, place: usize, job: JobId, attempt: &Try) {
        let Probe::Process(name) = &attempt.probe else { panic!("no file has {attempt:?}") };
        let group: u8 = name[1..].parse().expect("the number of a group");
        let is_well = self.hosts.at(place).sites[usize::from(group)].is_well(self.now);
        let span = if is_well { attempt.watch.as_micros() } else { 0 };
        self.begin_task(place, span, What::Check { job, group });
    }

    pub(super) fn cancel_job(
        &mut self,
        place: usize,
        process: &mut Process,
        id: JobId,
        now: Instant,
    ) {
        if process.started.withdraw(id).is_some() {
            process.end_job(id, Outcome::Refused, now);
        } else if let Some(submitted) = process.jobs.iter().find(|submitted| submitted.id == id) {
            self.request(place, Client::Daemon, Request::Cancel { id: submitted.number });
        }
    }

    /// Gives the node what its other processes have said.
    pub(super) fn read_replies(&mut self, place: usize, process: &mut Process, now: Instant) {
        for reply in std::mem::take(&mut self.hosts.at(place).replies[Client::Daemon as usize]) {
            match reply {
                Reply::Done { id: number, outcome, output } => {
                    let at = process.jobs.iter().position(|submitted| submitted.number == number);
                    let Some(Submitted { id, job, .. }) = at.map(|at| process.jobs.remove(at))
                    else {
                        continue;
                    };
                    let (outcome, said) =
                        commands::judge(job, (&outcome, &output), &process.here());
                    process.node.handle(Input::Ended(id, outcome, said), now);
                    process.everywhere.handle_ended(job, &process.node);
                }
                Reply::Recorded(group) => process.started.handle_saved(group, None, now),
                Reply::RecordedInstance(id) => {
                    process.everywhere.started.handle_saved(id, None, now);
                }
                Reply::Feeder(word) => {
                    if let Some(device) = process.keeper.take_in(word) {
                        process.node.handle(Input::Watchdog(device), now);
                    }
                }
                Reply::Input(input) => process.node.handle(input, now),
            }
        }
        self.save_records(place, process, now);
        while let Some(Released { id, job, refusal }) =
            process.started.poll_start(now).or_else(|| process.everywhere.started.poll_start(now))
        {
            match refusal {
                Some(_) => process.end_job(id, Outcome::Missing, now),
                None => self.submit(place, process, id, job, now),
            }
        }
    }

    pub(super) fn supervise(
        &mut self,
        place: usize,
        process: &mut Process,
        id: GroupId,
        said: Supervision,
    ) {
        process.started.supervise(id, said, &process.settings);
        self.tell_supervisor(place, process);
        if let Some(supervisor) = &mut self.hosts.at(place).supervisor {
            let group = &mut supervisor.groups[id.index()];
            (group.token, group.missing) = (said.token.map(|token| token.0), said.missing);
        }
    }

    pub(super) fn tell_supervisor(&mut self, place: usize, process: &mut Process) {
        while let Some(change) = process.started.poll_change() {
            if let Some(supervisor) = &mut self.hosts.at(place).supervisor {
                change.apply(&mut supervisor.groups);
            }
        }
    }

    pub(super) fn save_records(&mut self, place: usize, process: &mut Process, now: Instant) {
        process.started.save(now, |id, started| {
            self.request(place, Client::Daemon, Request::Record(id, Box::new(started.clone())))
        });
        process.everywhere.started.save(now, |id, instance| {
            let request = Request::RecordInstance(id, instance.cloned().map(Box::new));
            self.request(place, Client::Daemon, request)
        });
    }
}
