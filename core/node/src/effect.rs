//! What a node has done, in order. Where an effect names an answer, that is due before the next
//! [`poll`](crate::Node::poll), unless it says "later".

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

use lifesign_core::admin::Stamp;
use lifesign_core::change::{Record, Version};
use lifesign_core::engine::Event;
use lifesign_core::fence::Order;
use lifesign_core::floor::Revision;
use lifesign_core::group::{GroupId, Token};
use lifesign_core::node::{BootId, LinkId, NodeId, NodeSet};
use lifesign_core::quorum_disk::{Block, Request};
use lifesign_core::reset::{Arm, Step};
use lifesign_core::time::{Duration, Instant};

use crate::apply::{self, FileId, Refusal};
use crate::fencing::attempt::Attempt;
use crate::fingerprint::Fingerprint;
use crate::reload::Restart;
use crate::replica::task::{Task, Verdict};
use crate::replication::Report;
use crate::reset_line::Status;
use crate::service::action::Action;
use crate::standing::Standing;
use crate::sweep::finding::Fate;
use crate::watchdog::Limit;

/// Something to carry out.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(not(feature = "__internal"), non_exhaustive)]
pub enum Effect {
    /// Give the node the frames, notes and answers of dongles that have arrived.
    ReadLinks,
    /// Give it the jobs that have ended, the signals, and news of the watchdog.
    ReadHost,
    /// Do what is due of the host's own, say how the interfaces are, and answer requests.
    TendHost,
    /// Give it what has happened to addresses and routes.
    ReadKernel,
    /// Tell people how things are, and [say](crate::Node::set_host_timeout) when the host next has
    /// something to do.
    Report,
    /// The turn is over: [wake](crate::Node::wake) the node at this moment, or when there is
    /// something to read.
    Sleep(Instant),
    /// End the process.
    Exit(Exit),

    /// Send the frame in the buffer.
    Send {
        /// Over which link.
        link: LinkId,
        /// How many bytes.
        len: usize,
        /// Whether witnesses get it too.
        is_for_witnesses: bool,
    },
    /// Send a note to all servers.
    Note(Note),
    /// Send the dongle on a link a step of the reset that this request has begun.
    Reset(LinkId, Step, Arm),

    /// Ask the network for so long whether another machine has the virtual IPs of a group. Answer,
    /// later: `Free`, `Conflict` or `ProbeFailed`.
    Probe(GroupId, Duration),
    /// Have the virtual IPs of a group answer until a moment. Answer: `Leased`.
    Lease(Lease),
    /// Remove the virtual IPs of a group while its services are still stopping.
    Silence(GroupId),
    /// Remove them at the end of its stop. Answer: `Released`.
    Release(GroupId),
    /// End the connections that clients still have with the virtual IPs of a released group.
    #[cfg_attr(not(feature = "__internal"), doc(hidden), non_exhaustive)]
    EndConnections(GroupId),
    /// Tell the supervisor what it has to stop of a group if this process dies.
    Supervise(GroupId, Supervision),
    /// Feed the watchdog until a limit or without one, and have it armed or not. Answer, later:
    /// `Watchdog`.
    Watchdog(Option<Limit>, bool),

    /// Begin a job. Answer, later: `Ended`.
    Run(JobId, Job),
    /// Ask a job to end.
    Cancel(JobId),
    /// Begin or cancel a test of the rehearsal.
    #[cfg_attr(not(feature = "__internal"), doc(hidden), non_exhaustive)]
    Test(crate::rehearsal::schedule::Order),
    /// Write something to the disk. Answer, later: `Saved`.
    Save(Save),
    /// Make a request of the quorum disk, with the content of a write. Answer, later:
    /// `QuorumDisk`.
    QuorumDisk(Request, Box<Block>),

    /// Read the keys, and which reset lines work. Answer, later: `KeysRead`.
    ReadKeys,
    /// Read the configuration file and judge it. Answer, later: `FileRead`.
    ReadFile,
    /// Activate what can be of the file, and [propose](crate::Node::propose) the rest. It is the
    /// one that was just read, or else the one before.
    TakeUp {
        /// Whether it was just read.
        is_new: bool,
    },
    /// A reload is over.
    Reloaded,
    /// The configuration that was offered to the node is in force. Answer: `Config`.
    Agreed(Version),
    /// [Another change](crate::Node::next_settings) is under way, or none, or another proposal was
    /// offered: give up what it takes away, and have links to its members. Answer: `Narrowed`.
    Narrow,
    /// Get a file from the server that offers it, and judge it. Answer, later or never: `Judged`.
    Fetch(FileId),
    /// Put a file that was found good into the place of the own one. Answer, later: `Written`.
    Install(FileId),
    /// Put back what was there before, if this file is still in its place. Answer, later:
    /// `Written`.
    Restore(FileId),

    /// Tell people.
    Tell(News),
}

/// Why a process ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Exit {
    /// The node has left gracefully, and is to start again if there is a reason.
    Left(Option<Restart>),
    /// It leaves and cannot stop what is up, because no job is run any more.
    Stuck,
    /// A frame proves that this machine was set back to an earlier state.
    SetBack,
    /// An address is still here of which the next frame would say that it is gone.
    AddressKept,
    /// A promoted replica cannot even be killed. Only a silent server is fenced.
    Unkillable,
    /// No job is run any more, and another node or a new daemon would serve better.
    #[cfg_attr(not(feature = "__internal"), doc(hidden), non_exhaustive)]
    ExecutorGone,
}

/// What servers tell each other beside the heartbeats.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Note {
    /// How well the sender could serve its groups, by the configuration with this digest.
    Standings(u32, Vec<Standing>),
    /// How one of its replicas is.
    Replica(Box<Report>),
    /// A page of the sender's conditions.
    #[cfg_attr(not(feature = "__internal"), doc(hidden), non_exhaustive)]
    Evidence(Vec<u8>),
    /// All servers are to do something with a file.
    Offer {
        /// Which.
        file: FileId,
        /// What.
        step: apply::Step,
    },
    /// What the sender says of such a file.
    Answer {
        /// Which.
        file: FileId,
        /// What it was to do.
        step: apply::Step,
        /// Why not, if it is refused.
        refusal: Option<Refusal>,
    },
}

/// Until when the virtual IPs of a group are to answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Lease {
    /// The group.
    pub group: GroupId,
    /// The end of its authority.
    pub until: Instant,
    /// What is to be done for it.
    pub step: LeaseStep,
}

/// What is to be done for a lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum LeaseStep {
    /// Take the addresses, then the routes.
    Take,
    /// Move the end of a lease that lasts.
    Renew,
    /// Take the addresses again.
    Restore,
}

/// What is up of a group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Supervision {
    /// Under which token, if anything may be.
    pub token: Option<Token>,
    /// The services that cannot run because their programs are missing, one bit each.
    pub missing: u64,
    pub(crate) started: usize,
    pub(crate) start_until: Option<Instant>,
}

#[cfg(feature = "__internal")]
impl Supervision {
    /// Returns how many of the group's first services may run.
    #[must_use]
    pub const fn started(&self) -> usize {
        self.started
    }

    /// Returns until when a start may take effect that has not ended by itself.
    #[must_use]
    pub const fn start_until(&self) -> Option<Instant> {
        self.start_until
    }
}

/// Names a job while it runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct JobId(u32);

/// A command of a service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct ServiceCommand {
    /// The group.
    pub group: GroupId,
    /// The index of the service.
    pub service: usize,
    /// What it is to do.
    pub action: Action,
    /// How much is used up of the time limit that a change shares with its questions.
    pub elapsed: Duration,
    /// What is done instead with a replica that could not be demoted.
    pub force: Option<Task>,
}

/// A program to run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Job {
    /// A command for a group that is up under this token.
    Service(ServiceCommand, Token),
    /// A command for a group that is not up. It ends with `Shown`.
    Sweep(ServiceCommand),
    /// The health check of a group with this index, which watches for so long before it answers.
    Check(GroupId, usize, Duration),
    /// An action of a group, which has come into this state.
    Action(GroupId, Fingerprint, crate::actions::State),
    /// A task for the replica of a group, with the servers that it is about.
    Replica(GroupId, Task, NodeSet),
    /// A fence agent for a group, against a start of a server.
    Fence(GroupId, NodeId, Option<BootId>, Order),
    /// Switch a server on again by this one of its devices.
    PowerOn(NodeId, u8),
    /// Have the primary of a group, on whichever node, write its buffers to its disk.
    #[cfg_attr(not(feature = "__internal"), doc(hidden), non_exhaustive)]
    Checkpoint(GroupId),
    /// A command of a service that runs on every node.
    #[cfg_attr(not(feature = "__internal"), doc(hidden), non_exhaustive)]
    Everywhere(crate::everywhere::Command),
}

/// What must outlive the process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum Save {
    /// The tokens up to this one are used.
    Tokens(Token),
    /// What was agreed on the configuration.
    Record(Record),
    /// The engine's admin state, which has this stamp.
    AdminState(Stamp),
    /// The reset lines of these servers work.
    TestedLines(NodeSet),
    /// The engine's floors, which have this revision.
    Floors(Revision),
    /// The [stamps](crate::Node::stamps) of the replicas.
    Stamps,
    /// Whether the node is on standby for all groups, and for which single ones.
    #[cfg_attr(not(feature = "__internal"), doc(hidden), non_exhaustive)]
    Standby(bool, lifesign_core::group::GroupSet),
}

/// What people are told once. What lasts is an [alert](crate::alert).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum News {
    /// The engine has decided something.
    Event(Event),
    /// What keeps this server from a group has changed.
    Fitness,
    /// The server begins to leave, and is to start again if there is a reason.
    Leaving(Option<Restart>),
    /// The service with this index is restarted in place.
    Restarting(GroupId, usize),
    /// A group is tried again, because its failures here are long ago.
    PenaltyOver(GroupId),
    /// A group is tried in spite of its failures, because no other server could take it.
    LastResort(GroupId),
    /// A start has failed, because the watchdog is not armed.
    Unguarded(GroupId),
    /// The service with this index has run without its group.
    Swept(GroupId, usize, Fate),
    /// An election is over, in which this server had this score.
    Election(GroupId, Option<u64>, Verdict),
    /// A replica is promoted that may lack acknowledged writes.
    LossAccepted(GroupId),
    /// A promotion is given up, because its stamp, its floor or `wait_for` has not come about.
    PromotionStalled(GroupId),
    /// An asynchronous primary is demoted, because no quorum has saved that it goes on alone.
    FloorOverdue(GroupId),
    /// The replica on a server has become current, or is not any more.
    Current(GroupId, NodeId, bool),
    /// A dongle is asked to reset a server that could be holding a group, and has no agent.
    Resetting(GroupId, NodeId),
    /// What the dongle on a link has made of that.
    Reset(GroupId, NodeId, LinkId, Status),
    /// The storage fences of this server have let it in.
    Unfenced,
    /// One of them says that it is not registered any more.
    Unregistered,
    /// A server is fenced.
    Fenced(Attempt),
    /// An agent has succeeded against a server that has started again since.
    FencedTooLate(Attempt),
    /// An agent was cancelled, because its server is back.
    FenceCancelled(Attempt),
    /// A server was switched on again by this one of its devices.
    SwitchedOn(NodeId, u8),
    /// An asynchronous primary is demoted, because nothing measures the lag of its replicas.
    #[cfg_attr(not(feature = "__internal"), doc(hidden), non_exhaustive)]
    Unwatched(GroupId),
}

/// The effects that wait to be carried out, and the jobs that have not ended.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Effects {
    waiting: VecDeque<Effect>,
    jobs: Vec<(JobId, Job)>,
    last: u32,
}

impl Effects {
    pub(crate) fn push(&mut self, effect: Effect) {
        self.waiting.push_back(effect);
    }

    pub(crate) fn pop(&mut self) -> Option<Effect> {
        self.waiting.pop_front()
    }

    pub(crate) fn tell(&mut self, news: News) {
        self.push(Effect::Tell(news));
    }

    pub(crate) fn run(&mut self, job: Job) -> JobId {
        self.last = self.last.wrapping_add(1);
        let id = JobId(self.last);
        self.jobs.push((id, job));
        self.push(Effect::Run(id, job));
        id
    }

    pub(crate) fn is_running(&self, job: Job) -> bool {
        self.jobs.iter().any(|it| it.1 == job)
    }

    /// Returns the job that has ended, unless it was abandoned.
    pub(crate) fn end(&mut self, id: JobId) -> Option<Job> {
        let at = self.jobs.iter().position(|(other, _)| *other == id)?;
        Some(self.jobs.swap_remove(at).1)
    }

    /// Asks a job to end, which is still waited for, and returns whether there is one.
    pub(crate) fn cancel(&mut self, is_it: impl Fn(&Job) -> bool) -> bool {
        let found = self.jobs.iter().find(|(_, job)| is_it(job));
        self.waiting.extend(found.map(|(id, _)| Effect::Cancel(*id)));
        found.is_some()
    }

    /// Asks jobs to end and forgets them. Returns whether there were any.
    pub(crate) fn abandon(&mut self, is_void: impl Fn(JobId, &Job) -> bool) -> bool {
        let before = self.jobs.len();
        let void = self.jobs.extract_if(.., |(id, job)| is_void(*id, job));
        self.waiting.extend(void.map(|(id, _)| Effect::Cancel(id)));
        self.jobs.len() < before
    }
}
