//! Source routing: packets from a service address leave by the adapter that has the address.
//!
//! Linux chooses a route by the destination. If the address is on a macvlan adapter or on one of
//! several adapters of a network, the main table may choose another adapter: neighbours and
//! switches would see a wrong hardware address, or the packets would go into an unplugged cable. So
//! the addresses of a group have a routing table of their own and a policy rule that leads to it.
//! The table has the main table's routes by all adapters of the network, but with the adapter that
//! has the addresses. Other destinations still use the main table. The table follows the main table
//! as long as the group is held.
//!
//! Rules and routes have a protocol number of their own, and the tables have numbers derived from
//! the cluster, so leftovers of a dead process can be found and removed. A rule is added before the
//! routes of its table and deleted after them, so a killed process never leaves a table without a
//! rule.

mod policy_rules;

use lifesign_core::node::ClusterId;
use lifesign_core::time::{Duration, Instant};
use nix::errno::Errno;

use super::error::Error;
use super::interface_set::AdapterSet;
use super::mac::{Mark, TABLES_OF_A_GROUP};
use super::neighbour::forget_unanswered;
use super::netlink::{Installed, Netlink};
use super::place::{ServiceAddress, same_subnet};
use super::routing::{FAMILIES, family};
use super::subnet_route::Subnet;
use super::vmac::VirtualMacs;
use super::{Addresses, MacPlan};

pub(super) use self::policy_rules::clear;
use self::policy_rules::{Route, first_of, main_routes};

/// Where what speaks from some addresses of a group goes.
#[derive(Clone, Debug, PartialEq, Eq)]
struct SourceTable {
    group: usize,
    table: u32,
    /// The addresses with their subnets, all on the adapter that holds them.
    addresses: Vec<Installed>,
    /// The adapters whose routes lead there, the one below or itself first.
    bases: Vec<u32>,
}

impl SourceTable {
    fn out(&self) -> u32 {
        self.addresses.first().map_or(0, |address| address.index)
    }

    /// Whether a route of the main table is to lead by the adapter that holds the addresses.
    fn covers(&self, route: &Route) -> bool {
        let is_near = |gateway| {
            let mut addresses = self.addresses.iter();
            addresses.any(|address| same_subnet(gateway, address.ip, address.prefix))
        };
        self.bases.contains(&route.index) || route.gateway.is_some_and(is_near)
    }

    /// Returns the routes of its table in a family, from those of the main table, the best first.
    fn routes(&self, family_of: u8, main: impl Iterator<Item = Route>) -> Vec<Route> {
        let mut known: Vec<Route> = main.filter(|route| self.covers(route)).collect();
        known.sort_by_key(|route| self.bases.first() != Some(&route.index));
        let of_family = self.addresses.iter().filter(|address| family(address.ip) == family_of);
        known.extend(of_family.map(|address| Route {
            family: family_of,
            prefix: address.prefix,
            index: address.index,
            destination: Some(Subnet::of(address.ip, address.prefix).first()),
            gateway: None,
            priority: address.ip.is_ipv6().then_some(SUBNET_PRIORITY),
        }));
        let mut wanted: Vec<Route> = Vec::new();
        for route in known.into_iter().map(|route| Route { index: self.out(), ..route }) {
            let is_same = |other: &Route| {
                let is_subnet = other.gateway.is_none() && route.gateway.is_none();
                other.is_to_where(&route) && (is_subnet || other.priority == route.priority)
            };
            if !wanted.iter().any(is_same) {
                wanted.push(route);
            }
        }
        // A gateway has to be reachable before it is named.
        wanted.sort_by_key(|route| route.gateway.is_some());
        for backstop in wanted.clone().into_iter().map(Route::backstop) {
            if !wanted.contains(&backstop) {
                wanted.push(backstop);
            }
        }
        wanted
    }
}

/// The routes by source of this machine.
#[derive(Debug)]
pub(super) struct SourceRouting {
    mark: Mark,
    sources: Vec<SourceTable>,
    /// The routes by routers that were in the main table, and whether they went with their adapter:
    /// they are to be had by another one.
    known: Vec<(Route, bool)>,
    /// When the tables are to follow the main table.
    due: Option<Instant>,
}

impl SourceRouting {
    /// Returns those of the cluster that a plan names: none.
    pub(super) fn new(plan: Option<&MacPlan>) -> Self {
        let mark = Mark::new(plan.map_or(ClusterId(0), |plan| plan.cluster));
        Self { mark, sources: Vec::new(), known: Vec::new(), due: None }
    }

    /// Returns by what adapters and tables of the cluster are known.
    pub(super) const fn mark(&self) -> Mark {
        self.mark
    }

    /// Returns when the tables are to follow the main table.
    pub(super) const fn due(&self) -> Option<Instant> {
        self.due
    }

    /// Takes in that routes have changed: there may be a million of them, and each is told.
    pub(super) fn note_change(&mut self, now: Instant) {
        self.due = self.due.into_iter().chain([now + FOLLOW_LATER]).min();
    }

    /// Takes in that an adapter was switched off or went, and its routes with it.
    pub(super) fn lose(&mut self, index: u32) {
        for (_, is_lost) in self.known.iter_mut().filter(|(route, _)| route.index == index) {
            *is_lost = true;
        }
    }

    /// Takes in the routes by routers that are there now.
    fn remember(&mut self, found: &[Route]) {
        let found: Vec<Route> = found.iter().filter(|it| it.gateway.is_some()).copied().collect();
        self.known.retain(|(route, _)| !found.iter().any(|other| other.is_to_where(route)));
        self.known.extend(found.into_iter().map(|route| (route, false)));
    }

    /// Forgets the routes that were deleted, other than with their adapter.
    fn forget(&mut self, found: &[Route]) {
        self.known.retain(|(route, is_lost)| *is_lost || found.contains(route));
    }
}

impl Addresses {
    /// Hears of routes from here on, if an address may be where the main table does not lead.
    pub(super) fn hear_routes(&self) -> Result<(), Error> {
        let has_macvlan = self.vmacs.as_ref().is_some_and(VirtualMacs::has_macvlan);
        match has_macvlan || self.adapter_sets.iter().any(AdapterSet::is_shared) {
            true => self.wires.hear_routes(),
            false => Ok(()),
        }
    }

    /// Leads what speaks from the addresses of `group` out by the adapters that hold them, where
    /// the main table may lead elsewhere.
    pub(super) fn route_by_source(&mut self, group: usize) -> Result<(), Error> {
        let sources = self.leads_of(group);
        let before: Vec<SourceTable> =
            self.source_routing.sources.extract_if(.., |source| source.group == group).collect();
        // First, so that whatever fails here is undone.
        self.source_routing.sources.extend(sources.iter().cloned());
        sources.iter().try_for_each(|source| self.netlink.add_rules(source))?;
        for source in &before {
            self.netlink.replace(source, sources.iter().find(|it| it.table == source.table))?;
        }
        if sources.is_empty() {
            return Ok(());
        }
        let found = main_routes()?;
        self.source_routing.remember(&found);
        for source in &sources {
            self.netlink.fill(source, &found, &self.source_routing)?;
            // What waits for a neighbour elsewhere would come out there when the neighbour answers.
            for index in source.bases.iter().filter(|index| **index != source.out()) {
                forget_unanswered(&mut self.netlink, *index)?;
            }
        }
        Ok(())
    }

    /// Ends that for the addresses of `group`.
    pub(super) fn unlead(&mut self, group: usize) -> Result<(), Error> {
        let mut outcome = Ok(());
        let mut left = Vec::new();
        for source in self.source_routing.sources.extract_if(.., |source| source.group == group) {
            let gone = self.netlink.replace(&source, None);
            if gone.is_err() {
                left.push(source);
            }
            outcome = outcome.and(gone);
        }
        self.source_routing.sources.extend(left);
        outcome
    }

    /// Lets the tables follow the main table, where that is due.
    pub(super) fn follow_routes(&mut self, now: Instant) {
        if self.source_routing.due.is_none_or(|due| !now.has_reached(due)) {
            return;
        }
        self.source_routing.due = None;
        let outcome = self.note_routes().and_then(|found| {
            self.source_routing.forget(&found);
            let source_routing = &self.source_routing;
            let mut sources = source_routing.sources.iter();
            sources.try_for_each(|source| {
                self.netlink.add_rules(source)?;
                self.netlink.fill(source, &found, source_routing)
            })
        });
        if outcome.is_err() {
            self.counters.failures += 1;
            self.keep_source_routes(now + RETRY);
        }
    }

    /// Lets the rules and tables be looked for, of which some may have gone.
    pub(super) fn keep_source_routes(&mut self, now: Instant) {
        if !self.source_routing.sources.is_empty() {
            self.source_routing.note_change(now);
        }
    }

    /// Notes the routers that the machine uses. With an adapter go the routes by it, so they are
    /// remembered.
    pub(super) fn note_routers(&mut self) {
        if self.adapter_sets.iter().any(AdapterSet::is_shared) {
            self.counters.failures += u64::from(self.note_routes().is_err());
        }
    }

    fn note_routes(&mut self) -> Result<Vec<Route>, Error> {
        let found = main_routes()?;
        self.source_routing.remember(&found);
        Ok(found)
    }

    /// Returns where what speaks from the addresses of `group` is to go: nothing for those on an
    /// adapter that is alone.
    fn leads_of(&self, group: usize) -> Vec<SourceTable> {
        let mut sources: Vec<SourceTable> = Vec::new();
        for slot in self.slots.iter().filter(|slot| slot.group == group) {
            let (Some(base), Some(out)) = (slot.index(), slot.seat_index()) else { continue };
            let set =
                AdapterSet::of(&self.adapter_sets, slot.service.ip).filter(|it| it.is_shared());
            if base == out && set.is_none() {
                continue;
            }
            let ServiceAddress { ip, prefix, .. } = slot.service;
            let address = Installed { index: out, ip, prefix };
            if let Some(source) = sources.iter_mut().find(|source| source.out() == out) {
                source.addresses.push(address);
                continue;
            }
            let others = set.into_iter().flat_map(|set| set.indices.iter().copied());
            let others = others.flatten().filter(|index| *index != base);
            let bases = [base].into_iter().chain(others).collect();
            if sources.len() == TABLES_OF_A_GROUP {
                break;
            }
            let table = self.source_routing.mark.table(group, sources.len());
            sources.push(SourceTable { group, table, addresses: vec![address], bases });
        }
        sources
    }
}

impl Netlink {
    /// Leads what comes from some addresses to their table, where that is not done.
    fn add_rules(&mut self, source: &SourceTable) -> Result<(), Error> {
        let mut addresses = source.addresses.iter();
        addresses.try_for_each(|address| self.add_rule(address.ip, source.table))
    }

    /// Takes away the rules that `other` in place of `source` does not need, and the routes if
    /// there is none in its place.
    fn replace(&mut self, source: &SourceTable, other: Option<&SourceTable>) -> Result<(), Error> {
        let mut outcome = Ok(());
        for family in FAMILIES.into_iter().filter(|_| other.is_none()) {
            match first_of(family, source.table) {
                Ok(routes) => {
                    for route in routes {
                        let gone = self.delete_way(&route, source.table);
                        outcome = outcome.and(gone);
                    }
                }
                Err(error) => outcome = outcome.and(Err(error)),
            }
        }
        let is_kept = |ip| other.is_some_and(|other| other.addresses.iter().any(|it| it.ip == ip));
        for address in source.addresses.iter().filter(|address| !is_kept(address.ip)) {
            let gone = match self.put_rule((address.ip, source.table), libc::RTM_DELRULE, 0) {
                Err(error) if error.is(Errno::ENOENT) => Ok(()),
                outcome => outcome,
            };
            outcome = outcome.and(gone);
        }
        outcome
    }

    /// Gives the table of some addresses its routes, and no others.
    fn fill(
        &mut self,
        source: &SourceTable,
        main: &[Route],
        source_routing: &SourceRouting,
    ) -> Result<(), Error> {
        for family_of in FAMILIES {
            if !source.addresses.iter().any(|address| family(address.ip) == family_of) {
                continue;
            }
            let lost =
                source_routing.known.iter().filter(|(_, is_lost)| *is_lost).map(|(route, _)| route);
            let all = main.iter().chain(lost).filter(|route| route.family == family_of).copied();
            let wanted = source.routes(family_of, all);
            let there = first_of(family_of, source.table)?;
            let flags = libc::NLM_F_CREATE | libc::NLM_F_REPLACE;
            for route in wanted.iter().filter(|route| !there.contains(route)) {
                self.put_way(route, source.table, (libc::RTM_NEWROUTE, flags))?;
            }
            for route in there.iter().filter(|route| !wanted.contains(route)) {
                self.delete_way(route, source.table)?;
            }
        }
        Ok(())
    }
}

/// How long routes that change are collected.
const FOLLOW_LATER: Duration = Duration::from_millis(200);
/// The pause after a failure.
const RETRY: Duration = Duration::from_millis(800);
/// What the kernel makes of a route of IPv6 without one.
const SUBNET_PRIORITY: u32 = 1024;

#[cfg(test)]
mod tests;
