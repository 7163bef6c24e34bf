//! Jobs for the executor: what each of them is for, until it has ended.

use std::os::fd::{AsFd, BorrowedFd};
use std::path::PathBuf;

use lifesign_core::group::GroupId;
use lifesign_core::time::Duration;
use lifesign_host::process::executor::message::{Reply, Request, Run};
use lifesign_host::process::executor::{Executor, ExecutorExt, SubmitError};
use lifesign_node::config::Fingerprint;
use lifesign_node::effect::{self, JobId, Save};

use crate::order::Order;

/// How long something that failed waits until it is tried again.
pub(super) const RETRY: Duration = Duration::from_millis(500);

/// What the executor was asked to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Job {
    /// Run a program for the node.
    Node(JobId, effect::Job),
    /// Run a test of the rehearsal.
    Test(Fingerprint),
    /// End one.
    CancelTest,
    /// Ask or stop a service before there is a node.
    FirstSweep,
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
    pub(super) const fn new(executor: Executor) -> Self {
        Self { executor, under_way: Vec::new(), parts: Vec::new(), last: 0 }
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
        self.hand_over(job, |executor, id| executor.submit_long(&request(id)))
    }

    fn hand_over(
        &mut self,
        job: Job,
        submit: impl FnOnce(&mut Executor, u32) -> Result<(), SubmitError>,
    ) -> Result<(), SubmitError> {
        self.last = self.last.wrapping_add(1);
        submit(&mut self.executor, self.last)?;
        self.under_way.push((self.last, job));
        Ok(())
    }

    /// Hands a program or an order to the executor.
    ///
    /// # Errors
    /// Nothing was asked for.
    pub(super) fn submit_work(&mut self, job: Job, work: Work) -> Result<(), SubmitError> {
        match work {
            Work::Run(run) => self.hand_over(job, |executor, id| executor.submit_run(id, run)),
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

    /// Returns a job that has ended, and how. A reply that has come in parts is whole.
    pub(super) fn poll_ended(&mut self) -> Option<(Job, Reply)> {
        while let Some(mut reply) = self.executor.poll_reply() {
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
            // An abandoned job is not in the list.
            if let Some(at) = self.under_way.iter().position(|(other, _)| *other == id) {
                return Some((self.under_way.swap_remove(at).1, reply));
            }
        }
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
        self.executor.submit(&Request::Cancel { id }).is_ok()
    }

    /// Asks for the end of the jobs that `are_void`, and forgets them: their results are dropped.
    pub(super) fn abandon(&mut self, are_void: impl Fn(&Job) -> bool) {
        for (id, _) in self.under_way.iter().filter(|(_, job)| are_void(job)) {
            // A job that cannot be cancelled ends by itself.
            let _asked = self.executor.submit(&Request::Cancel { id: *id });
        }
        self.under_way.retain(|(_, job)| !are_void(job));
    }

    /// Returns whether the executor has ended, and nothing will be done any more.
    pub(super) fn is_gone(&self) -> bool {
        self.executor.is_gone()
    }
}

impl AsFd for Jobs {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.executor.as_fd()
    }
}
