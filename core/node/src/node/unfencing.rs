//! Storage fences, which take the disks from a server and leave it running.
//!
//! Such a server has to register with the disks again, which is called *unfencing*. It needs that
//! to start a group, and to fence others.
//!
//! - **U1** It is unfenced only for a claim with a quorum, and while nothing that a fence guards is
//!   up on it. So no mount from before its fencing can write again.
//! - **U2** A group starts only when a quorum has answered a frame that was sent after that. A
//!   virtual machine that was paused has no other way to know that its authority is current.
//! - **U3** A storage fence counts only for the claims that had a quorum before it began. In
//!   between, the server may have been unfenced without a new start. For a change of the settings,
//!   it counts until this server lets a group go.
//!
//! A server can be fenced for one group while it has a quorum for another. So one that uses the
//! disks asks now and then whether it is still registered, and gives its groups up if it is not.

use alloc::string::String;

use lifesign_core::engine::Obstacle;
use lifesign_core::fence::{AgentAnswer, FenceAction, Order, PAUSE};
use lifesign_core::group::{GroupId, GroupSet, Role};
use lifesign_core::node::{NodeId, NodeSet};
use lifesign_core::time::Instant;

use super::{Group, Node};
use crate::alert::Alert;
use crate::effect::{Job, News};
use crate::engine::{Call, Driven};
use crate::input::Outcome;

/// After so many times the pause before a retry, the registrations are checked again.
const CHECK_PAUSES: u64 = 20;

/// How far this server is unfenced.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Unfencing {
    stage: Stage,
    /// The device that has failed last, with what its agent has said.
    failure: Option<(u8, String)>,
    /// When the registrations are checked next, unless that is under way or there are none.
    check_due: Option<Instant>,
    /// The servers that the engine takes for fenced.
    pub(super) fenced: NodeSet,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Stage {
    /// It may be fenced.
    #[default]
    Unknown,
    Running,
    /// An agent has failed, and is tried again at this moment.
    Resting(Instant),
    /// All agents had succeeded at this moment.
    Done(Instant),
}

impl Unfencing {
    /// Forgets what is known of this server's registrations.
    fn reset(&mut self) {
        *self = Self { fenced: self.fenced, ..Self::default() };
    }

    pub(super) fn is_running(&self) -> bool {
        self.stage == Stage::Running
    }

    pub(super) const fn poll_timeout(&self) -> Option<Instant> {
        if let Stage::Resting(until) = self.stage { Some(until) } else { self.check_due }
    }
}

impl<E: Driven> Node<E> {
    /// Returns the storage fences among the devices of a server.
    fn storage_fences(&self, server: NodeId) -> &[u8] {
        self.config.fences.get(server.index()).map_or(&[], |it| &it.storage)
    }

    pub(super) fn tell_storage_fences(&mut self) {
        let are_used = !self.storage_fences(self.me()).is_empty();
        if are_used != self.engine.has_storage_fences() {
            self.call(Call::StorageFences(are_used));
        }
    }

    fn fenced_groups(&self) -> impl Iterator<Item = (GroupId, &Group)> {
        self.groups().filter(|(id, _)| self.has_fence_guard(*id))
    }

    fn needs_disks(&self) -> bool {
        self.fenced_groups().any(|(id, _)| match self.engine.group(id).map(|it| it.role()) {
            Some(Role::Starting(_)) => true,
            _ => matches!(self.engine.obstacle(id), Some(Obstacle::Unfenced(_))),
        })
    }

    /// Returns a group whose services may be using the disks.
    fn user_of_disks(&self) -> Option<GroupId> {
        let uses = |group: &Group| group.lifecycle.has_services() || !group.strays.stuck.is_empty();
        self.fenced_groups().find(|(_, group)| uses(group)).map(|(id, _)| id)
    }

    /// Unfences this server when a group needs that, and forgets the fences of those that are back.
    pub(super) fn tend_unfencing(&mut self) {
        self.forget_fences(self.engine.member().peers.alive());
        let me = self.me();
        let Some(first) = self.storage_fences(me).first().copied() else {
            return self.unfencing.reset();
        };
        let (is_needed, is_used) = (self.needs_disks(), self.user_of_disks().is_some());
        match self.unfencing.stage {
            Stage::Unknown if is_needed && !is_used => {
                self.unfencing.stage = Stage::Running;
                self.out.run(Job::PowerOn(me, first));
            }
            Stage::Running if !is_needed => {
                self.out.cancel(|job| matches!(job, Job::PowerOn(server, _) if *server == me));
            }
            Stage::Resting(until) if self.now.has_reached(until) => {
                self.unfencing.stage = Stage::Unknown;
                self.tend_unfencing();
            }
            Stage::Done(_) if !is_needed && !is_used => {
                self.unfencing.reset();
                self.out
                    .abandon(|_, job| matches!(job, Job::Fence(_, server, ..) if *server == me));
            }
            _ if self.unfencing.check_due.take_if(|due| self.now.has_reached(*due)).is_some() => {
                self.check_registration(first);
            }
            _ => {}
        }
    }

    fn check_registration(&mut self, means: u8) {
        let (me, group) = (self.me(), self.fenced_groups().next().map(|(id, _)| id));
        let device =
            self.config.fences.get(me.index()).and_then(|it| it.devices.get(usize::from(means)));
        if let Some((group, device)) = group.zip(device) {
            let order = Order { means, deed: FenceAction::Status, limit: device.limit };
            self.out.run(Job::Fence(group, me, None, order));
        }
    }

    pub(super) fn handle_registration(&mut self, device: u8, outcome: Outcome, said: String) {
        self.unfencing.failure = None;
        match (outcome, self.next_storage_fence(device)) {
            (Outcome::Fence(AgentAnswer::IsOn), Some(next)) => self.check_registration(next),
            (Outcome::Fence(AgentAnswer::IsOn), None) => self.plan_check(),
            (Outcome::Fence(AgentAnswer::IsOff), _) => {
                self.unfencing.stage = Stage::Unknown;
                self.out.tell(News::Unregistered);
                let groups: GroupSet = self.fenced_groups().map(|(id, _)| id).collect();
                groups.iter().for_each(|id| _ = self.give_up(id));
            }
            _ => {
                self.unfencing.failure = Some((device, said));
                self.plan_check();
            }
        }
    }

    fn plan_check(&mut self) {
        self.unfencing.check_due = Some(self.now + self.config.retry.times(CHECK_PAUSES));
    }

    fn next_storage_fence(&self, after: u8) -> Option<u8> {
        self.storage_fences(self.me()).iter().copied().find(|device| *device > after)
    }

    pub(super) fn handle_unfenced(&mut self, device: u8, outcome: Outcome, said: String) {
        let (me, next) = (self.me(), self.next_storage_fence(device));
        self.unfencing.stage = match (outcome, next) {
            (Outcome::Fence(AgentAnswer::Done), None) => {
                self.out.tell(News::Unfenced);
                self.unfencing.failure = None;
                self.plan_check();
                Stage::Done(self.now)
            }
            _ if !self.needs_disks() => Stage::Unknown,
            (Outcome::Fence(AgentAnswer::Done), Some(next)) => {
                self.out.run(Job::PowerOn(me, next));
                Stage::Running
            }
            _ => {
                self.unfencing.failure = Some((device, said));
                Stage::Resting(self.now + PAUSE)
            }
        };
    }

    /// Returns whether the disks let a group start that this server has won, or `None` while that
    /// is not known.
    pub(super) fn has_disks(&self, id: GroupId) -> Option<bool> {
        if !self.has_fence_guard(id) || self.storage_fences(self.me()).is_empty() {
            return Some(true);
        }
        match self.unfencing.stage {
            Stage::Done(at) => {
                let span = self.engine.config().groups.get(id.index())?.authority;
                (self.engine.authority_end(id)? > at + span).then_some(true)
            }
            Stage::Resting(_) => Some(false),
            Stage::Unknown if self.user_of_disks().is_some() => Some(false),
            Stage::Unknown | Stage::Running => None,
        }
    }

    /// Has every storage fence done again, because a group that waits for them is claimed, or its
    /// claim has got a quorum.
    pub(super) fn renew_fences(&mut self) {
        let servers = self.engine.config().quorum.nodes();
        self.forget_fences(servers);
        for server in servers.without(self.me()).iter() {
            if !self.storage_fences(server).is_empty() {
                self.fencing.begin_again(server, &self.config, &mut self.out);
            }
        }
    }

    pub(super) fn forget_fences(&mut self, servers: NodeSet) {
        for server in self.unfencing.fenced.intersection(servers).iter() {
            self.unfencing.fenced.remove(server);
            if !self.storage_fences(server).is_empty() {
                self.call(Call::Unfenced(server));
            }
        }
    }

    pub(super) fn unfencing_alert(&self) -> Option<(Alert, &str)> {
        let may_be_fenced =
            !self.storage_fences(self.me()).is_empty() && self.unfencing.stage == Stage::Unknown;
        let user = self.user_of_disks().filter(|_| may_be_fenced);
        let failed = self.unfencing.failure.as_ref();
        user.map(|group| (Alert::UnfencingWaits(group), ""))
            .or_else(|| failed.map(|(device, said)| (Alert::UnfencingFailed(*device), &**said)))
    }
}
