//! Requests that add and delete routes and rules of groups, and never touch those of the host.
//!
//! Nothing is added with `NLM_F_REPLACE`. Each deletion names our protocol number, which the kernel
//! compares: for routes always, for rules since Linux 4.18.

use std::net::IpAddr;

use nix::errno::Errno;

use super::entry::Entry;
use super::fault::{Cause, Fault};
use super::message::{self, Listed, PROTOCOL};
use crate::virtual_ip::error::Error;
use crate::virtual_ip::message::Message;
use crate::virtual_ip::netlink::{Adapter, Netlink};
use crate::virtual_ip::routing::{FAMILIES, is_rule_for_arp};

/// A connection to the kernel's routes and rules.
#[derive(Debug)]
pub struct Kernel {
    netlink: Netlink,
}

/// What [`Kernel::ensure`] has found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Found {
    Present,
    Missing,
}

impl Kernel {
    /// Connects in the caller's network namespace.
    pub fn open() -> Result<Self, Error> {
        Netlink::open().map(|netlink| Self { netlink })
    }

    /// Lists all interfaces.
    pub(super) fn interfaces(&mut self) -> Result<Vec<Adapter>, Error> {
        self.netlink.adapters()
    }

    /// Adds an entry unless it is there; `index` is that of its `dev`.
    ///
    /// No table is listed for that, as it may have a million routes.
    pub(super) fn ensure(&mut self, entry: &Entry, index: Option<u32>) -> Result<Found, Fault> {
        let exclusive = libc::NLM_F_CREATE | libc::NLM_F_EXCL;
        let is_prepended = entry.route().is_some_and(|route| route.is_prepended);
        match self.add(entry, index, if is_prepended { libc::NLM_F_CREATE } else { exclusive }) {
            Ok(()) => return Ok(Found::Missing),
            // Without NLM_F_EXCL only the very same route exists already.
            Err(error) if error.is(Errno::EEXIST) && is_prepended => return Ok(Found::Present),
            Err(error) if error.is(Errno::EEXIST) => {}
            Err(error) => return Err(Fault::refused(entry, error)),
        }
        // Of rules, only one with our protocol number counts as the same.
        let Entry::Route(route) = entry else { return Ok(Found::Present) };
        // Without flags IPv4 changes nothing, and answers EEXIST for the very same route alone.
        if route.to.ip.is_ipv4() && self.add(entry, index, 0).is_err_and(|it| it.is(Errno::EEXIST))
        {
            return Ok(Found::Present);
        }
        // Whether it is ours shows in whether it can be deleted.
        if !self.delete(entry, index)? {
            return Err(Fault::new(entry, Cause::Collision));
        }
        self.add(entry, index, exclusive).map_err(|error| Fault::refused(entry, error))?;
        Ok(Found::Present)
    }

    /// Deletes an entry, on the interface `index` or on any, and returns whether it was there.
    pub fn delete(&mut self, entry: &Entry, index: Option<u32>) -> Result<bool, Fault> {
        match entry {
            Entry::Route(route) => {
                message::put_route(self.netlink.begin(libc::RTM_DELROUTE, 0), route, index);
            }
            Entry::Rule(rule) => message::put_rule(self.netlink.begin(libc::RTM_DELRULE, 0), rule),
        }
        self.request_deletion().map_err(|error| Fault::new(entry, Cause::Kernel(error)))
    }

    /// Deletes every route and rule with our protocol number, and returns how many there were.
    pub(crate) fn remove_leftovers(&mut self) -> Result<usize, Error> {
        let mut count = 0;
        for family in FAMILIES {
            let rules = self.list([family, 0], (libc::RTM_GETRULE, libc::RTM_NEWRULE), |rule| {
                message::read_own_rule(rule).map(|_| (libc::RTM_DELRULE, rule.body.to_vec()))
            })?;
            let kinds = (libc::RTM_GETROUTE, libc::RTM_NEWROUTE);
            let routes = self.list([family, PROTOCOL], kinds, |route| {
                // Further next hops are the host's.
                message::read_route(route).filter(|it| it.is_ours && !it.is_multipath)?;
                Some((libc::RTM_DELROUTE, route.body.to_vec()))
            })?;
            for (kind, body) in rules.into_iter().chain(routes) {
                self.netlink.begin(kind, 0).put(&body);
                count += usize::from(self.request_deletion()?);
            }
        }
        Ok(count)
    }

    /// Lists the routes of all tables that are `wanted`. This takes too long for the decision
    /// thread.
    pub(super) fn routes(
        &mut self,
        wanted: impl Fn(&Listed) -> bool,
    ) -> Result<Vec<Listed>, Error> {
        let mut all = Vec::new();
        for family in FAMILIES {
            let read = |route: &Message<'_>| message::read_route(route).filter(&wanted);
            all.extend(self.list([family, 0], (libc::RTM_GETROUTE, libc::RTM_NEWROUTE), read)?);
        }
        Ok(all)
    }

    /// Returns the route that the kernel chooses for a packet.
    pub(super) fn route_of(
        &mut self,
        to: IpAddr,
        from: Option<(IpAddr, u32)>,
    ) -> Result<Option<Listed>, Error> {
        message::put_question(self.netlink.begin(libc::RTM_GETROUTE, 0), to, from);
        let mut found = None;
        self.netlink.dump_while("look up a route", libc::RTM_NEWROUTE, |route| {
            found = message::read_route(route);
            false
        })?;
        Ok(found)
    }

    /// Lists the priorities and tables of the rules for the family of `ip`.
    pub(super) fn lookups(&mut self, ip: IpAddr) -> Result<Vec<(u32, u32)>, Error> {
        let family = FAMILIES[usize::from(ip.is_ipv6())];
        self.list([family, 0], (libc::RTM_GETRULE, libc::RTM_NEWRULE), |rule| {
            message::read_lookup(rule).filter(|_| !is_rule_for_arp(rule))
        })
    }

    /// Lists the routes or rules of a family; of one protocol, unless that is zero.
    fn list<T>(
        &mut self,
        [family, protocol]: [u8; 2],
        (request, answer): (u16, u16),
        read: impl Fn(&Message<'_>) -> Option<T>,
    ) -> Result<Vec<T>, Error> {
        let header = [family, 0, 0, 0, 0, protocol, 0, 0, 0, 0, 0, 0];
        self.netlink.begin(request, libc::NLM_F_DUMP).put(&header);
        let mut found = Vec::new();
        // What a busy routing daemon changes meanwhile is no reason to begin again.
        let outcome = self.netlink.dump_while("list routes and rules", answer, |message| {
            found.extend(read(message));
            true
        });
        match outcome {
            // A kernel without IPv6 or without rules has none.
            Err(error) if error.is(Errno::EOPNOTSUPP) || error.is(Errno::EAFNOSUPPORT) => Ok(found),
            outcome => outcome.map(|_| found),
        }
    }

    fn add(&mut self, entry: &Entry, index: Option<u32>, flags: i32) -> Result<(), Error> {
        match entry {
            Entry::Route(route) => {
                message::put_route(self.netlink.begin(libc::RTM_NEWROUTE, flags), route, index);
            }
            Entry::Rule(rule) => {
                message::put_rule(self.netlink.begin(libc::RTM_NEWRULE, flags), rule);
            }
        }
        self.netlink.request(|| "add it".to_owned())
    }

    /// Sends the deletion that has been begun, and returns whether there was something to delete.
    fn request_deletion(&mut self) -> Result<bool, Error> {
        let absent = [Errno::ESRCH, Errno::ENOENT, Errno::ENODEV];
        match self.netlink.request(|| "delete a route or rule".to_owned()) {
            Ok(()) => Ok(true),
            Err(error) if absent.into_iter().any(|errno| error.is(errno)) => Ok(false),
            Err(error) => Err(error),
        }
    }
}
