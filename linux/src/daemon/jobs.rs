//! Jobs for the executor: what each of them is for, until it has ended.

use std::os::fd::{AsFd, BorrowedFd};

use lifesign_core::admin::Stamp;
use lifesign_core::change::Record;
use lifesign_core::group::{GroupId, Token};
use lifesign_core::node::{BootId, NodeId};
use lifesign_core::time::Duration;

use crate::process::agent::Action;
use crate::process::executor::message::{Reply, Request};
use crate::process::executor::{Executor, SubmitError};

/// How long something that failed waits until it is tried again.
pub(super) const RETRY: Duration = Duration::from_millis(500);

/// What the executor was asked to do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Job {
    /// Save the tokens up to this one as used.
    SaveTokens(Token),
    /// Save what was agreed on the settings.
    SaveAgreement(Record),
    /// Save that promises are shorter than before.
    SavePromises,
    /// Save which reset lines work.
    SaveTestedLines,
    /// Save what the administrator has said to the cluster.
    SaveAdminState(Stamp),
    /// Run a service's command.
    Service { group: usize, service: usize, action: Action },
    /// Ask or stop a service of a group that is not up here.
    Sweep(GroupId),
    /// Tell a target what has happened.
    Notify { target: usize },
    /// List the connections of clients.
    ListConnections,
    /// End the connections of clients with addresses that have gone.
    EndConnections,
    /// Try the check with this number.
    Check(u32),
    /// Run a command for the replica of a group.
    Replica(GroupId),
    /// Keep a program running beside the daemon.
    Client(usize),
    /// Run a fence agent against this start of a server.
    Fence { target: NodeId, boot: Option<BootId> },
    /// Switch a server on again, by this one of the devices against it.
    PowerOn { target: NodeId, device: u8 },
    /// Read the keys, and which reset lines work.
    LoadKeys,
    /// Read and judge the file of settings.
    LoadSettings,
    /// Read, judge or install another file of settings.
    LoadText,
}

/// The executor, and the jobs that it has not ended.
#[derive(Debug)]
pub(super) struct Jobs {
    executor: Executor,
    /// Each with its number.
    under_way: Vec<(u32, Job)>,
    last: u32,
}

impl Jobs {
    /// Begins without a job.
    pub(super) const fn new(executor: Executor) -> Self {
        Self { executor, under_way: Vec::new(), last: 0 }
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
        self.last = self.last.wrapping_add(1);
        self.executor.submit(&request(self.last))?;
        self.under_way.push((self.last, job));
        Ok(())
    }

    /// Returns a job that has ended, and how.
    pub(super) fn poll_ended(&mut self) -> Option<(Job, Reply)> {
        while let Some(reply) = self.executor.poll_reply() {
            let (Reply::Done { id, .. }
            | Reply::Persisted { id, .. }
            | Reply::Listed { id, .. }
            | Reply::Destroyed { id, .. }
            | Reply::Worked { id, .. }) = &reply;
            // An abandoned job is not in the list.
            let Some(at) = self.under_way.iter().position(|(other, _)| other == id) else {
                continue;
            };
            if let Reply::Worked { is_last: false, .. } = &reply {
                return self.under_way.get(at).map(|(_, job)| (*job, reply));
            }
            return Some((self.under_way.swap_remove(at).1, reply));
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
