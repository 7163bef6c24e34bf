//! Jobs for the executor: what each of them is for, until it has ended.

use std::os::fd::{AsFd, BorrowedFd};
use std::path::PathBuf;

use lifesign_core::group::GroupId;
use lifesign_core::time::{Duration, Instant};
use lifesign_host::process::executor::backlog::{Backlog, Urgency, Waiting};
use lifesign_host::process::executor::message::{Outcome, Reply, Request, Run};
use lifesign_host::process::executor::{self, Executor, ExecutorExt, SubmitError};
use lifesign_host::state::started::{Instance, InstanceId, Record, Started};
use lifesign_node::config::Fingerprint;
use lifesign_node::effect::{self, JobId, Save};
use lifesign_node::everywhere;
use lifesign_node::service::Action;
use lifesign_os::clock;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

pub(super) use lifesign_host::node_config::RETRY;

use crate::order::Order;

/// How soon an executor without room is tried again.
const BUSY: Duration = Duration::from_millis(1);

/// What the executor was asked to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Job {
    /// Run a program for the node.
    Node(JobId, effect::Job),
    /// Run a test of the rehearsal.
    Test(Fingerprint),
    /// End one.
    CancelTest,
    /// Ask or stop a service before there is a node, for this part of the first sweep.
    FirstSweep(usize),
    /// Record what may run of a group.
    Record(GroupId),
    /// Record whether a service with `everywhere` may run.
    RecordInstance(InstanceId),
    /// Save something for the node.
    Save(Save),
    /// Save that promises are shorter than before.
    SavePromises,
    /// Save the ends of the reset lines, or forget their tests.
    SaveWiring,
    /// Tell a target what has happened.
    Notify { target: usize },
    /// List the connections of clients.
    ListConnections,
    /// End the connections of clients with addresses that have gone.
    EndConnections,
    /// Keep a program running beside the daemon.
    Client(usize),
    /// Read the keys, and which reset lines work.
    LoadKeys,
    /// Read only the latter.
    LoadTestedLines,
    /// Read and judge the file of settings.
    LoadSettings,
    /// Read or judge the text of another server.
    LoadText,
    /// Read and judge the file that `apply` has given.
    LoadGiven,
    /// Install a file of settings, or put the old one back.
    WriteFile,
    /// Look up the names of witnesses.
    LookUp,
    /// Look for a keepalived with one of our virtual IPs.
    FindKeepalived,
    /// Save who has held the groups.
    SaveHistory,
    /// Save which incidents are open at the targets.
    SaveIncidents,
    /// Read how far a `follow` has come.
    Progress(GroupId),
}

impl Job {
    const fn urgency(self) -> Urgency {
        let Self::Node(_, job) = self else { return Urgency::Change };
        match job {
            effect::Job::Check(..) => Urgency::Check,
            effect::Job::Service(effect::ServiceCommand { action: Action::Monitor, .. }, _)
            | effect::Job::Sweep(effect::ServiceCommand { action: Action::Look, .. })
            | effect::Job::Everywhere(everywhere::Command { action: Action::Monitor, .. }) => {
                Urgency::Monitor
            }
            _ => Urgency::Change,
        }
    }

    const fn is_stop(self) -> bool {
        let Self::Node(_, effect::Job::Service(command, _)) = self else { return false };
        matches!(command.action, Action::Stop)
    }
}

/// What the executor does for a job.
#[derive(Debug)]
pub(super) enum Work {
    /// It runs a program.
    Run(Run),
    /// It carries out an order of [`loading`](super::loading).
    Order(Vec<u8>),
}

/// The executor, and the jobs that it has not ended.
pub(super) struct Jobs {
    executor: Executor,
    pub(super) process: Pid,
    backlog: Backlog,
    /// The replies to jobs that have ended without the executor.
    own_replies: Vec<Reply>,
    /// Each with its number.
    under_way: Vec<(u32, Job)>,
    /// The parts of replies that are not whole yet, by the numbers of their jobs.
    parts: Vec<(u32, Vec<u8>)>,
    last: u32,
}

/// Without the parts of replies, which may have keys.
impl std::fmt::Debug for Jobs {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Jobs").field("under_way", &self.under_way).finish_non_exhaustive()
    }
}

impl Jobs {
    /// Begins without a job.
    pub(super) fn new(executor: Executor, process: Pid) -> Self {
        Self {
            executor,
            process,
            backlog: Backlog::new(executor::places_for_questions()),
            own_replies: Vec::new(),
            under_way: Vec::new(),
            parts: Vec::new(),
            last: 0,
        }
    }

    /// Hands a job to the executor, as the request that is made for its number.
    ///
    /// # Errors
    /// Nothing was asked for.
    pub(super) fn submit(
        &mut self,
        job: Job,
        request: impl FnOnce(u32) -> Request,
    ) -> Result<(), SubmitError> {
        self.hand_over(job, |id| executor::packet(&request(id)))
    }

    fn hand_over(
        &mut self,
        job: Job,
        packet: impl FnOnce(u32) -> Vec<u8>,
    ) -> Result<(), SubmitError> {
        self.last = self.last.wrapping_add(1);
        let (id, urgency) = (self.last, job.urgency());
        let packet = packet(id);
        // Only what the executor has no room for, or what needs a place, goes the long way.
        let is_first = urgency == Urgency::Change && !self.backlog.has_changes();
        match is_first.then(|| self.executor.submit_packet(&packet)) {
            None if self.is_gone() => return Err(SubmitError::Gone),
            None | Some(Err(SubmitError::Full)) => {
                self.backlog.push(Waiting { id, urgency, packet });
            }
            Some(sent) => sent?,
        }
        self.under_way.push((id, job));
        if job.is_stop() && !self.is_gone() {
            // A signal may have stopped it.
            let _woken = kill(self.process, Signal::SIGCONT);
        }
        self.flush();
        Ok(())
    }

    /// Hands over what waits, as far as it is its turn.
    fn flush(&mut self) {
        self.backlog.flush(clock::now(), |Waiting { id, packet, .. }| {
            let sent = self.executor.submit_packet(packet);
            if let Err(error @ SubmitError::TooLong) = sent {
                self.own_replies.push(unrun(*id, Outcome::NotStarted(error.to_string())));
            }
            sent != Err(SubmitError::Full)
        });
    }

    /// Returns when [`poll_ended`](Self::poll_ended) has work although nothing is readable.
    pub(super) fn poll_timeout(&self, now: Instant) -> Option<Instant> {
        let turn = self.backlog.next_turn().map(|turn| turn.max(now + BUSY));
        if self.own_replies.is_empty() { turn } else { Some(now) }
    }

    /// Hands a program or an order to the executor.
    ///
    /// # Errors
    /// Nothing was asked for.
    pub(super) fn submit_work(&mut self, job: Job, work: Work) -> Result<(), SubmitError> {
        match work {
            Work::Run(mut run) => {
                run.ties.urgency = job.urgency();
                self.hand_over(job, |id| run.packet(id))
            }
            Work::Order(order) => self.submit(job, |id| Request::Work { id, order }),
        }
    }

    /// Has a file replaced for which no decision waits.
    pub(super) fn submit_file(
        &mut self,
        job: Job,
        path: PathBuf,
        contents: Vec<u8>,
    ) -> Result<(), SubmitError> {
        self.submit_work(job, Work::Order(Order::Save(path, contents).to_bytes()))
    }

    /// Has a `record` replace what it has of a group.
    pub(super) fn submit_record(
        &mut self,
        record: &Record,
        id: GroupId,
        started: &Started,
    ) -> Result<(), SubmitError> {
        let order = Order::Record(record.clone(), id.index(), Box::new(started.clone()));
        self.submit_work(Job::Record(id), Work::Order(order.to_bytes()))
    }

    /// Has it do the same for a service with `everywhere`.
    pub(super) fn submit_instance(
        &mut self,
        record: &Record,
        id: InstanceId,
        instance: Option<&Instance>,
    ) -> Result<(), SubmitError> {
        let order = Order::RecordInstance(record.clone(), id, instance.cloned().map(Box::new));
        self.submit_work(Job::RecordInstance(id), Work::Order(order.to_bytes()))
    }

    /// Returns a job that has ended, and how. A reply that has come in parts is whole.
    pub(super) fn poll_ended(&mut self) -> Option<(Job, Reply)> {
        while let Some(mut reply) = self.own_replies.pop().or_else(|| self.executor.poll_reply()) {
            let (Reply::Done { id, .. }
            | Reply::Persisted { id, .. }
            | Reply::Listed { id, .. }
            | Reply::Destroyed { id, .. }
            | Reply::Worked { id, .. }) = reply;
            if let Reply::Worked { part, is_last, .. } = &mut reply {
                self.parts.push((id, std::mem::take(part)));
                if !*is_last {
                    continue;
                }
                part.extend(self.parts.extract_if(.., |it| it.0 == id).flat_map(|it| it.1));
            }
            self.backlog.handle_answered(id);
            // An abandoned job is not in the list.
            if let Some(at) = self.under_way.iter().position(|(other, _)| *other == id) {
                return Some((self.under_way.swap_remove(at).1, reply));
            }
        }
        self.flush();
        None
    }

    /// Returns the number of the first job under way that `is_it`.
    pub(super) fn find(&self, is_it: impl Fn(&Job) -> bool) -> Option<u32> {
        self.under_way.iter().find(|(_, job)| is_it(job)).map(|(id, _)| *id)
    }

    /// Returns whether the job with this number has not ended.
    pub(super) fn is_under_way(&self, id: u32) -> bool {
        self.under_way.iter().any(|(other, _)| *other == id)
    }

    /// Asks for the end of a job, which still is to be waited for, and returns whether that was
    /// possible.
    pub(super) fn cancel(&mut self, id: u32) -> bool {
        if self.backlog.withdraw(id) {
            self.own_replies.push(unrun(id, Outcome::Cancelled));
        } else {
            let packet = executor::packet(&Request::Cancel { id });
            self.backlog.push(Waiting { id: 0, urgency: Urgency::Change, packet });
            self.flush();
        }
        !self.is_gone()
    }

    /// Asks for the end of the jobs that `are_void`, and forgets them: their results are dropped.
    pub(super) fn abandon(&mut self, are_void: impl Fn(&Job) -> bool) {
        let void: Vec<_> = self.under_way.extract_if(.., |(_, job)| are_void(job)).collect();
        for (id, _) in void {
            self.cancel(id);
        }
    }

    /// Returns whether the executor has ended, and nothing will be done any more.
    pub(super) fn is_gone(&self) -> bool {
        self.executor.is_gone()
    }
}

const fn unrun(id: u32, outcome: Outcome) -> Reply {
    Reply::Done { id, outcome, output: String::new(), took_us: 0 }
}

impl AsFd for Jobs {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.executor.as_fd()
    }
}
