//! A group of the configuration.

use lifesign_core::group::{Failback, GroupId, GroupSet, Guard};
use lifesign_core::node::{NodeId, NodeSet};
use lifesign_core::time::Duration;
use lifesign_net::virtual_ip::ServiceAddress;
use lifesign_net::virtual_ip::mac::GroupMac;
use serde::{Deserialize, Serialize};

use super::agent::Kind;
use super::service::Service;
use crate::config::Callers;
use crate::config::action::Action;
use crate::config::health_check::Check;
use crate::config::routing::GroupRoute;

/// Resources that move together: the addresses first, then the services, in order.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Group {
    /// Its name.
    pub name: String,
    /// What must be certain before it may start elsewhere.
    pub guard: Guard,
    /// Whether the file has the key `guard`.
    pub is_guard_written: bool,
    /// Whether a watchdog resets a server that does not stop it in time, where there is one.
    pub watchdog: bool,
    /// Whether a node on which a service does not stop has itself fenced.
    pub fence_if_stuck: bool,
    /// Its addresses.
    pub addresses: Vec<ServiceAddress>,
    /// Whether they come after the services, and go before them.
    pub addresses_last: bool,
    /// Its routes, and then its policy rules.
    pub routes: Vec<GroupRoute>,
    /// The hardware address that moves with them, if it has one.
    pub mac: Option<GroupMac>,
    /// Which nodes may hold it, the preferred first.
    pub prefer: Vec<NodeId>,
    /// The node at which it is at home: the first that `prefer` names, if the key is there.
    pub home: Option<NodeId>,
    /// Whether it returns to a preferred node.
    pub failback: Failback,
    /// L: how long a promise for it lasts. Whole milliseconds.
    pub promise: Duration,
    /// How long a node asks whether somebody else has the addresses before it takes them.
    pub conflict_probe: Duration,
    /// How long it counts that something of it has failed.
    pub failure_window: Duration,
    /// How often it may move within that span because of failures: at least once for each node.
    pub moves: u32,
    /// Its services, in the order of their start.
    pub services: Vec<Service>,
    /// Those before them that run on each of its nodes, whoever holds it.
    pub everywhere: Vec<Service>,
    /// What has to work on a server so that it has the group rather than another one.
    pub ready: Vec<Check>,
    /// Whether only a node that is ready may hold it.
    pub require_ready: bool,
    /// What runs when its state changes on a node, in the order of the file.
    pub actions: Vec<Action>,
    /// What is done for those who reach its addresses.
    pub callers: Callers,
    /// The group that it follows: it runs only where that one does, which decides `prefer`.
    pub with: Option<GroupId>,
    /// The groups that come before it: it never runs on the node that runs one of them.
    pub apart: GroupSet,
    /// The groups whose holders it leaves to them while another node is as healthy.
    pub avoid: GroupSet,
    /// The nodes of its second site. No commit waits for a replica at the other site than the
    /// primary, and only the operator promotes one. A follower has those of its leader.
    pub remote: NodeSet,
}

/// A service with a floor.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Replicated<'g> {
    pub(crate) service: &'g str,
    pub(crate) is_synchronous: bool,
}

impl Group {
    /// Returns what stands at the number of a group that there is not: nobody may hold it.
    pub fn vacant(promise: Duration) -> Self {
        Self {
            name: String::new(),
            guard: Guard::Address,
            is_guard_written: false,
            watchdog: false,
            addresses: Vec::new(),
            addresses_last: false,
            fence_if_stuck: false,
            routes: Vec::new(),
            mac: None,
            prefer: Vec::new(),
            home: None,
            failback: Failback::Off,
            promise,
            conflict_probe: Duration::ZERO,
            failure_window: Duration::ZERO,
            moves: 0,
            services: Vec::new(),
            everywhere: Vec::new(),
            ready: Vec::new(),
            require_ready: false,
            actions: Vec::new(),
            callers: Callers::default(),
            with: None,
            apart: GroupSet::EMPTY,
            avoid: GroupSet::EMPTY,
            remote: NodeSet::EMPTY,
        }
    }

    /// Returns its services of both kinds, in the order of the file.
    pub fn all_services(&self) -> impl Iterator<Item = &Service> + Clone {
        self.everywhere.iter().chain(&self.services)
    }

    /// Returns whether one of its services creates this interface before its addresses start.
    pub fn creates(&self, interface: &str) -> bool {
        let mut early = self.services.iter().take(self.early_services());
        early.any(|service| service.creates.iter().any(|it| it == interface))
    }

    /// Returns whether a failed health check can keep it from running anywhere.
    pub fn has_binding_check(&self) -> bool {
        self.require_ready || self.ready.iter().any(Check::is_of_needed_service)
    }

    /// Returns whether it creates the interface of one of its addresses.
    pub fn creates_interface(&self) -> bool {
        self.addresses.iter().any(|address| self.creates(&address.adapter))
    }

    /// Returns its promotable service, which is the first, if it has one.
    pub fn promotable(&self) -> Option<&Service> {
        self.services.first().filter(|service| service.replica.is_some())
    }

    /// Returns how many of its services start before its addresses. Those that lead clients to the
    /// addresses never do.
    pub fn early_services(&self) -> usize {
        self.services.iter().take_while(|it| self.addresses_last && !it.leads_clients()).count()
    }

    /// Returns its service that has a floor, if it has one.
    pub(crate) fn replicated(&self) -> Option<Replicated<'_>> {
        let service = self.promotable().filter(|_| self.has_data())?;
        let is_synchronous = service.replica.as_ref()?.wait_for.is_some();
        Some(Replicated { service: &service.name, is_synchronous })
    }

    /// Returns whether a stale replica must not be promoted. A firewall whose table of connections
    /// is stale is still better than none.
    pub fn has_data(&self) -> bool {
        let Some(service @ Service { replica: Some(replica), .. }) = self.promotable() else {
            return false;
        };
        let may_overwrite = match service.agent.as_ref().map(|agent| &agent.kind) {
            Some(Kind::Ocf { name, .. }) => name != "conntrackd",
            _ => replica.follow.is_some(),
        };
        self.guard != Guard::Address
            || may_overwrite
            || replica.score.is_some()
            || replica.caught_up.is_some()
    }

    /// Returns whether `node` is at the other site than the `holder`, or without one at the second.
    pub fn is_remote(&self, node: NodeId, holder: Option<NodeId>) -> bool {
        self.remote.contains(node) != holder.is_some_and(|it| self.remote.contains(it))
    }

    /// Returns the disks that it reserves.
    pub fn disks(&self) -> impl Iterator<Item = &str> {
        self.services.iter().filter_map(Service::disk)
    }

    /// Returns whether it starts only when a server that could hold it is fenced as a whole.
    pub fn fences_servers(&self) -> bool {
        self.guard == Guard::Fence && self.disks().next().is_none()
    }

    /// Returns the guard by which engine and node go. A reservation fences in the group's own
    /// start, so they wait for the old holder's promises alone: as for a stop that takes no time.
    pub fn effective_guard(&self) -> Guard {
        if self.disks().next().is_some() { Guard::Stop } else { self.guard }
    }
}
