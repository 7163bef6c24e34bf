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
use crate::config::Service;
use crate::state::started::{Started, Terms};

/// One thing that is otherwise from now on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Update {
    /// The services of a group are stopped on these terms.
    Terms { group: u8, terms: Terms },
    /// A group has no more than so many services.
    Count { group: u8, count: usize },
    /// A service of a group is another, or is stopped in another way.
    Service { group: u8, at: usize, service: Box<Service> },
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
            Self::Terms { group, terms } => {
                if let Some(group) = groups.get_mut(usize::from(group)) {
                    group.terms = terms;
                }
            }
            Self::Count { group, count } => {
                if let Some(group) = groups.get_mut(usize::from(group)) {
                    group.services.truncate(count);
                }
            }
            Self::Service { group, at, service } => {
                let Some(group) = groups.get_mut(usize::from(group)) else { return };
                match group.services.get_mut(at) {
                    Some(known) => *known = *service,
                    None => group.services.push(*service),
                }
            }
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
    /// Says that no more than so many of a group's first services may run.
    pub fn set_count(&mut self, group: GroupId, count: usize) {
        self.untold.push(Update::Count { group: group.number(), count });
        self.tell_rest();
    }

    /// Says on which terms the services of a group are stopped from now on.
    pub fn set_terms(&mut self, group: GroupId, terms: Terms) {
        self.untold.push(Update::Terms { group: group.number(), terms });
        self.tell_rest();
    }

    /// Says how a service of a group is stopped from now on.
    pub fn set_service(&mut self, group: GroupId, at: usize, service: &Service) {
        let service = Box::new(service.clone());
        self.untold.push(Update::Service { group: group.number(), at, service });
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
