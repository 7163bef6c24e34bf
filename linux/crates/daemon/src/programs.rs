//! The programs that the node has run, and what has come of all jobs, handed to who asked for them.

use lifesign_host::config::health_check::Probe;
use lifesign_host::process::agent::promotable::Task;
use lifesign_host::process::agent::{Action, promotable};
use lifesign_host::process::commands::{self, End, Here};
use lifesign_host::process::executor::message::Reply;
use lifesign_host::process::started_services::{Released, Unrecorded, start_of};
use lifesign_host::state::recording::Recorded;
use lifesign_node::effect::{self, JobId};
use lifesign_node::input::{Input, Outcome, Said};
use lifesign_node::rehearsal::condition::Kind;

use super::alert::Alert;
use super::history_file;
use super::jobs::{Job, Work};
use super::loading::read_answer;
use super::order::{Order, read_reply};
use super::{Daemon, keepalived, wording};

impl Daemon {
    /// Hands a job of the node to the executor.
    pub(super) fn run_program(&mut self, id: JobId, job: effect::Job) {
        let may_run = self.groups.started.admit(id, job, &self.node.settings, self.node.now);
        self.groups.tell_started();
        if start_of(job).is_some() {
            self.groups.save_records(&mut self.jobs, self.node.now);
        }
        if !self.node.everywhere.admit(id, job, self.node.now) {
            self.save_instances();
        } else if may_run {
            self.submit_program(id, job);
        }
    }

    fn save_instances(&mut self) {
        let (jobs, record) = (&mut self.jobs, &self.groups.record);
        self.node
            .everywhere
            .started
            .save(self.node.now, |id, instance| jobs.submit_instance(record, id, instance).is_ok());
    }

    /// Has what has changed recorded, and goes on with the starts that have waited for that.
    pub(super) fn tend_record(&mut self) {
        self.groups.save_records(&mut self.jobs, self.node.now);
        self.save_instances();
        let now = self.node.now;
        while let Some(Released { id, job, refusal }) = self
            .groups
            .started
            .poll_start(now)
            .or_else(|| self.node.everywhere.started.poll_start(now))
        {
            let why = match refusal {
                None => {
                    self.submit_program(id, job);
                    continue;
                }
                Some(Unrecorded::Failed(said)) => said,
                Some(Unrecorded::Late(group)) => {
                    format!("{} takes too long", self.groups.record.path(group.index()).display())
                }
            };
            let why = format!("is not run, since it cannot be recorded: {why}");
            self.end_job(id, job, Outcome::Missing, Said::new(why, String::new()));
        }
    }

    fn handle_recorded(&mut self, job: Job, reply: Reply) {
        let part = if let Reply::Worked { part, .. } = reply { part } else { Vec::new() };
        let result: Result<(), String> = read_reply(&part).flatten();
        let (groups, instances) = (&mut self.groups.started, &mut self.node.everywhere.started);
        match job {
            Job::Record(group) => groups.handle_saved(group, result.err(), self.node.now),
            Job::RecordInstance(id) => instances.handle_saved(id, result.err(), self.node.now),
            _ => {}
        }
        let text = groups.failure().or_else(|| instances.failure()).map(|said| {
            format!("started services cannot be recorded, so no guarded one starts: {said}")
        });
        self.node.set_alert(Alert::Unrecorded, text);
    }

    fn submit_program(&mut self, id: JobId, job: effect::Job) {
        let work = match commands::work(job, &self.here()) {
            Some(commands::Work::Run(run)) => Work::Run(run),
            Some(commands::Work::Try(attempt)) => Work::Order(Order::Try(attempt).to_bytes()),
            Some(commands::Work::Nothing) => {
                return self.end_job(id, job, Outcome::Good, Said::default());
            }
            None => {
                let (outcome, said) = commands::without_command(job);
                return self.end_job(id, job, outcome, said);
            }
        };
        if self.jobs.submit_work(Job::Node(id, job), work).is_ok() {
            return wording::tell_begun(job, &mut self.node);
        }
        let why = "is not run: the executor accepts no command";
        self.end_job(id, job, Outcome::Refused, Said::new(why.to_owned(), String::new()));
    }

    fn end_job(&mut self, id: JobId, job: effect::Job, outcome: Outcome, said: Said) {
        wording::actions::tell_ended(job, (outcome, &said), &mut self.node);
        self.node.handle(Input::Ended(id, outcome, said));
        self.node.everywhere.handle_ended(job, &self.node.core);
    }

    pub(super) fn cancel_program(&mut self, id: JobId) {
        if let Some(job) = self.groups.started.withdraw(id) {
            return self.end_job(
                id,
                job,
                Outcome::Refused,
                Said::new("cancelled".into(), String::new()),
            );
        }
        // Its own time limit ends a program that cannot be cancelled.
        if let Some(number) = self.jobs.find(|job| matches!(job, Job::Node(it, _) if *it == id)) {
            self.jobs.cancel(number);
        }
    }

    /// Hands the results of jobs to the parts that have asked for them.
    pub(super) fn handle_jobs(&mut self) {
        while let Some((job, reply)) = self.jobs.poll_ended() {
            self.handle_reply(job, reply);
        }
        self.tend_record();
        // What has failed is told before what follows from it.
        wording::update_alerts(&mut self.node);
    }

    fn handle_reply(&mut self, job: Job, reply: Reply) {
        let (node, now) = (&mut self.node, lifesign_os::clock::now());
        match (job, reply) {
            (Job::Save(save), Reply::Persisted { failure, .. }) => {
                node.handle(Input::Saved(save, failure.map_or(Ok(()), Err)));
            }
            (Job::SavePromises, Reply::Persisted { failure, .. }) => {
                self.disk.handle_promises_saved(failure, node);
            }
            (Job::SaveWiring, Reply::Persisted { failure, .. }) => {
                self.disk.wiring.handle_saved(failure.is_none(), node.now);
            }
            (Job::ListConnections, Reply::Listed { list, .. }) => {
                let links = &mut self.reachability.links;
                self.companions.connections.handle_listed(list, links, node);
            }
            (Job::EndConnections, Reply::Destroyed { result, .. }) => {
                self.companions.connections.handle_ended(result, node, now);
            }
            (Job::Test(id), Reply::Worked { part, .. }) => self.handle_tested(id, &part),
            (Job::LoadKeys, Reply::Worked { part, .. }) => self.handle_keys_loaded(&part),
            (Job::LoadTestedLines, Reply::Worked { part, .. }) => {
                self.handle_tested_lines_loaded(&part);
            }
            (Job::LoadSettings, Reply::Worked { part, .. }) => self.handle_loaded(&part),
            (Job::LoadText, Reply::Worked { part, .. }) => self.handle_text_loaded(&part),
            (Job::LoadGiven, Reply::Worked { part, .. }) => self.handle_given_loaded(&part),
            (Job::WriteFile, Reply::Worked { part, .. }) => self.handle_file_written(&part),
            (Job::LookUp, Reply::Worked { part, .. }) => self.handle_looked_up(&part),
            (Job::FindKeepalived, Reply::Worked { part, .. }) => {
                keepalived::handle_found(&part, node);
            }
            (Job::SaveHistory, Reply::Worked { part, .. }) => {
                history_file::handle_saved(&part, node);
            }
            (Job::SaveIncidents, Reply::Worked { part, .. }) => {
                self.operators.incidents.handle_saved(read_reply(&part).flatten(), node);
            }
            (Job::Record(_) | Job::RecordInstance(_), reply) => self.handle_recorded(job, reply),
            (Job::Progress(group), Reply::Worked { part, .. }) => {
                node.journal.progress.handle_read(group, &part);
            }
            (Job::Node(id, _), Reply::Worked { part, .. }) => {
                let (is_good, said) = read_answer(&part);
                let outcome = if is_good { Outcome::Good } else { Outcome::Bad };
                node.handle(Input::Ended(id, outcome, Said::new(said, String::new())));
            }
            (Job::Node(id, job), Reply::Done { outcome, output, .. }) => {
                self.handle_program_ended(id, job, (&outcome, &output));
            }
            (Job::Notify { target }, Reply::Done { outcome, output, .. }) => {
                let notifications = &mut self.operators.notifications;
                notifications.handle_ended(target, (&outcome, &output), node, now);
            }
            (Job::Client(at), Reply::Done { outcome, output, .. }) => {
                self.companions.clients.handle_ended(at, (&outcome, &output), node, now);
            }
            _ => {}
        }
    }

    fn handle_program_ended(&mut self, id: JobId, job: effect::Job, end: End<'_>) {
        let (outcome, said) = commands::judge(job, end, &self.here());
        self.alert_degraded(job, end);
        self.alert_disk_path(job, end);
        self.end_job(id, job, outcome, said);
    }

    /// Has an alert for as long as the monitor of a built-in agent reports a degraded replica.
    fn alert_degraded(&mut self, job: effect::Job, (ended, output): End<'_>) {
        let group = match job {
            effect::Job::Service(it, _) if it.action == Action::Monitor => it.group,
            effect::Job::Replica(group, Task::Monitor, _) => group,
            _ => return,
        };
        let Some(service) = self.here().service(job).filter(|it| it.database().is_some()) else {
            return;
        };
        let text = promotable::is_degraded(ended).then(|| {
            let (name, said) = (self.node.group_name(group.index()), output.lines().last());
            format!("replica {name}/{}: {}", service.name, said.unwrap_or_default())
        });
        let alert = Alert::ReplicaDegraded(group);
        if self.node.journal.alerts().any(|it| *it.0 == alert) != text.is_some() {
            self.node.core.retest(Kind::Replica, self.node.now);
        }
        self.node.set_alert(alert, text);
    }

    /// Has an alert from when the health check of a disk misses a path until it finds all.
    fn alert_disk_path(&mut self, job: effect::Job, (ended, output): End<'_>) {
        if let effect::Job::Check(group, at, _) = job
            && let Some(Probe::Disk(disk)) = self.here().check(group, at).map(|it| &it.probe)
            && (ended.is_success() || promotable::is_degraded(ended))
        {
            let text = output.lines().last().map(|said| format!("disk {disk}: {said}"));
            self.node
                .set_alert(Alert::DiskPath(disk.clone()), text.filter(|_| !ended.is_success()));
        }
    }

    fn here(&self) -> Here<'_, Recorded> {
        Here {
            settings: &self.node.settings,
            id: self.node.id,
            core: &self.node.core,
            everywhere: &self.node.everywhere,
            started: &self.groups.started,
        }
    }
}
