//! What changes for the supervisor: which services have to be stopped and how, and how a farewell
//! goes over a link.

use std::collections::VecDeque;
use std::os::fd::OwnedFd;

use lifesign_core::group::GroupId;
use lifesign_core::node::LinkId;
use lifesign_net::gateway::Entry;
use lifesign_net::virtual_ip::ServiceAddress;
use lifesign_os::socket_pair::send_packet;
use nix::errno::Errno;
use serde::{Deserialize, Serialize};

use super::farewell::Way;
use super::overdue::Overdue;
use super::{Supervisor, Word};
use crate::process::started_services::Change;
use crate::state::started::Started;

/// One thing that is otherwise from now on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Update {
    /// Something of the services of a group.
    Services(Change),
    /// A farewell goes over a link in another way.
    Way { link: u8, way: Way },
    /// These are all service addresses.
    Addresses(Vec<ServiceAddress>),
    /// A group may have these routes and rules in the kernel.
    Routing { group: u8, entries: Vec<Entry> },
}

impl Update {
    /// Changes what the supervisor works with.
    pub(super) fn apply(
        self,
        groups: &mut [Started],
        links: &mut [Way],
        overdue: &mut Overdue<'_>,
    ) {
        match self {
            Self::Services(change) => change.apply(groups),
            Self::Way { link, way } => {
                if let Some(known) = links.get_mut(usize::from(link)) {
                    *known = way;
                }
            }
            Self::Addresses(services) => overdue.change(&services),
            Self::Routing { group, entries } => overdue.routing.set(group.into(), entries),
        }
        overdue.learn(groups);
    }
}

/// Updates that the supervisor has not taken yet, the earliest first.
#[derive(Debug, Default)]
pub(super) struct Untold(VecDeque<Vec<u8>>);

impl Untold {
    fn push(&mut self, update: Update) {
        if let Ok(bytes) = postcard::to_extend(&Word::Update(update), Vec::new()) {
            self.0.push_back(bytes);
        }
    }

    /// Says what there is room for, and returns whether that is all.
    fn say(&mut self, socket: &OwnedFd) -> bool {
        while let Some(bytes) = self.0.front() {
            match send_packet(socket, bytes) {
                Err(Errno::EAGAIN | Errno::ENOBUFS | Errno::ENOMEM | Errno::EINTR) => return false,
                // A dead supervisor is told of elsewhere.
                Ok(_) | Err(_) => drop(self.0.pop_front()),
            }
        }
        true
    }
}

impl Supervisor {
    /// Says what has changed of the services that have to be stopped.
    pub fn change(&mut self, change: Change) {
        self.untold.push(Update::Services(change));
        self.tell_rest();
    }

    /// Says how a farewell goes over a link from now on.
    pub fn set_way(&mut self, link: LinkId, way: Way) {
        self.untold.push(Update::Way { link: link.number(), way });
        self.tell_rest();
    }

    /// Says which service addresses there are from now on.
    pub fn set_addresses(&mut self, services: Vec<ServiceAddress>) {
        self.untold.push(Update::Addresses(services));
        self.tell_rest();
    }

    /// Says which routes and rules a group may have in the kernel from now on.
    pub fn set_routing(&mut self, group: GroupId, entries: Vec<Entry>) {
        self.untold.push(Update::Routing { group: group.number(), entries });
        self.tell_rest();
    }

    /// Says what the supervisor had no room for before, and returns whether it knows all now.
    pub fn tell_rest(&mut self) -> bool {
        self.untold.say(&self.socket)
    }
}
