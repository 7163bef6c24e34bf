//! Which routes of the host win over those of a group, or would once these are installed.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use nix::errno::Errno;
use nix::net::if_::if_nametoindex;

use super::entry::{Action, Entry, Prefix, Route, Rule};
use super::fault::{Cause, Fault};
use super::kernel::Kernel;
use super::message::Listed;
use crate::virtual_ip::error::Error;
use crate::virtual_ip::routing::{MAIN_TABLE, bits};

/// A destination is tried in so many parts, as a power of two. The halves of a VPN cover them all.
const PART_BITS: u8 = 4;
/// The priority of the kernel's rule for the main table.
const MAIN_PRIORITY: u32 = 32_766;

/// A virtual IP to which clients send what this host forwards, with the index of its interface.
pub type Origin = (IpAddr, u32);

/// Returns the first of a group's `entries` that carries no packet, or would carry none. A route of
/// the host for a part of its destination is no fault, nor is one with the same gateway.
///
/// It lists all routes of the host, so it is not for the decision thread.
pub fn shadowed(entries: &[Entry], origins: &[Origin]) -> Result<Option<Fault>, Error> {
    let routes = || entries.iter().filter_map(|entry| Some((entry, entry.route()?)));
    let mut kernel = Kernel::open()?;
    let listed = kernel.routes(|it| routes().any(|(_, route)| competes(it, route)))?;
    // A route that rejects is meant as the last resort.
    for (entry, route) in routes().filter(|(_, route)| route.reject.is_none()) {
        let rivals: Vec<&Listed> = listed.iter().filter(|it| competes(it, route)).collect();
        let own = rivals.iter().position(|it| it.is_ours && it.key == route.key());
        let mut cause = in_its_table(route, &rivals, own);
        for lookup in lookups(route, entries, origins) {
            cause = cause.or(by_rules(route, &lookup, own.is_some(), &mut kernel)?);
        }
        if let Some(cause) = cause {
            return Ok(Some(Fault::new(entry, cause)));
        }
    }
    Ok(None)
}

/// Returns whether packets from `source` to any part of a network leave by one of `interfaces`.
pub fn has_way_back(
    (ip, len): (IpAddr, u8),
    source: IpAddr,
    interfaces: &[u32],
) -> Result<bool, Error> {
    let mut kernel = Kernel::open()?;
    Ok(destinations(Prefix { ip, len }).any(|to| match kernel.route_of(to, Some((source, 0))) {
        // A route with several next hops names no interface.
        Ok(Some(route)) if route.index.is_none() => true,
        Ok(route) => {
            route.as_ref().and_then(way_out).is_some_and(|index| interfaces.contains(&index))
        }
        Err(error) => len > 0 && !rejects(&error),
    }))
}

/// Returns whether what arrives for a virtual IP leaves by none of `interfaces`, even on its
/// holder: by a table whose rule comes before that of the host's own addresses.
pub fn is_forwarded((ip, index): Origin, interfaces: &[u32]) -> Result<bool, Error> {
    let mut kernel = Kernel::open()?;
    let route = kernel.route_of(ip, Some((flip(ip, 1), index))).ok().flatten();
    let is_astray = |it: &Listed| way_out(it).is_some_and(|out| !interfaces.contains(&out));
    let Some(route) = route.filter(is_astray) else { return Ok(false) };
    let tables = [route.key.table, libc::RT_TABLE_LOCAL.into()];
    let first = kernel.lookups(ip)?.into_iter().filter(|rule| tables.contains(&rule.1)).min();
    Ok(first.is_some_and(|rule| rule.1 == route.key.table))
}

fn way_out(route: &Listed) -> Option<u32> {
    route.index.filter(|_| route.is_direct || route.via.is_some())
}

/// Returns whether this is how the kernel answers for `blackhole`, `unreachable` or `prohibit`.
fn rejects(error: &Error) -> bool {
    [Errno::EINVAL, Errno::EHOSTUNREACH, Errno::EACCES].into_iter().any(|errno| error.is(errno))
}

fn competes(other: &Listed, route: &Route) -> bool {
    let to = other.key.to;
    other.key.table == route.table.number
        && to.ip.is_ipv4() == route.to.ip.is_ipv4()
        && (route.to.len..=route.to.len + PART_BITS).contains(&to.len)
        && route.to.contains(to.ip)
}

fn diverts(other: &Listed, route: &Route) -> bool {
    let is_same_way = other.via == route.via && (route.via.is_some() || other.is_direct);
    !other.is_ours && !is_same_way
}

/// The kernel lists routes with one key in the order in which it tries them; `own` is the place of
/// `route` among its `rivals` if it is installed.
fn in_its_table(route: &Route, rivals: &[&Listed], own: Option<usize>) -> Option<Cause> {
    let wins = |(at, it): &(usize, &&Listed)| {
        it.key.to.len > route.to.len
            || it.key.metric < route.key().metric
            || (it.key == route.key() && own.is_some_and(|own| *at < own))
    };
    let winner = |to| {
        let all = rivals.iter().enumerate().filter(wins).filter(|it| it.1.key.to.contains(to));
        let best = all.min_by_key(|(_, it)| (u8::MAX - it.key.to.len, it.key.metric));
        best.filter(|(_, it)| diverts(it, route)).map(|(_, it)| Cause::Shadowed(it.key))
    };
    destinations(route.to).map(winner).collect::<Option<Vec<_>>>()?.pop()
}

/// The packets that are led to the table of a route, and the priority of the rule that does so.
struct Lookup {
    priority: u32,
    to: Prefix,
    /// None stands for the host itself.
    sources: Vec<Option<Origin>>,
}

/// Returns how packets come to `route`, as far as any node can ask the kernel about them.
fn lookups(route: &Route, entries: &[Entry], origins: &[Origin]) -> Vec<Lookup> {
    let clients = origins.iter().filter(|(ip, _)| ip.is_ipv4() == route.to.ip.is_ipv4());
    let mut sources: Vec<_> = clients.map(|(ip, index)| Some((flip(*ip, 7), *index))).collect();
    sources.extend(sources.is_empty().then_some(None));
    if route.table.number == MAIN_TABLE && entries.iter().all(|it| it.route().is_some()) {
        return vec![Lookup { priority: MAIN_PRIORITY, to: route.to, sources }];
    }
    let lookup = |entry: &Entry| {
        let Entry::Rule(rule @ Rule { oif: None, fwmark: None, .. }) = entry else { return None };
        let Action::Lookup(table) = &rule.action else { return None };
        let to = if rule.to.len > route.to.len { rule.to } else { route.to };
        let is_iif = |index| rule.iif.as_deref().is_none_or(|it| if_nametoindex(it) == Ok(index));
        let sources = sources.iter().copied().filter(|source| match source {
            Some((ip, index)) => rule.from.contains(*ip) && is_iif(*index),
            None => rule.from.len == 0 && rule.iif.is_none(),
        });
        (table.number == route.table.number && rule.to.contains(to.ip) && route.to.contains(to.ip))
            .then(|| Lookup { priority: rule.priority, to, sources: sources.collect() })
    };
    entries.iter().filter_map(lookup).collect()
}

/// Asks the kernel whether earlier rules of the host take all packets of a lookup elsewhere.
fn by_rules(
    route: &Route,
    Lookup { priority, to, sources }: &Lookup,
    is_installed: bool,
    kernel: &mut Kernel,
) -> Result<Option<Cause>, Error> {
    // Rules of VPNs name the main table early, for a part of its routes only.
    let is_elsewhere = |it: &Listed| ![MAIN_TABLE, route.table.number].contains(&it.key.table);
    let mut cause = None;
    for (to, from) in destinations(*to).flat_map(|to| sources.iter().map(move |it| (to, *it))) {
        cause = match kernel.route_of(to, from) {
            Ok(Some(it)) if is_elsewhere(&it) && diverts(&it, route) => {
                Some(Cause::Shadowed(it.key))
            }
            // A forwarded packet is also refused for its source, so one of the host decides.
            Err(_) if is_installed && kernel.route_of(to, None).is_err_and(|it| rejects(&it)) => {
                Some(Cause::Rejected)
            }
            _ => return Ok(None),
        };
    }
    let Some(Cause::Shadowed(key)) = cause else { return Ok(cause) };
    // A later table is used only while the route is not installed. The first has own addresses.
    let is_earlier = |it: &(u32, u32)| it.1 == key.table && (1..=*priority).contains(&it.0);
    let rules = kernel.lookups(route.to.ip)?;
    Ok(cause.filter(|_| rules.iter().any(is_earlier)))
}

/// Returns an address in each part of a destination, as far as clients could send to it.
fn destinations(to: Prefix) -> impl Iterator<Item = IpAddr> {
    let free = bits(to.ip) - to.len;
    let rest = free.saturating_sub(PART_BITS);
    let middle = (1_u128 << rest) / 2;
    let all = (0..1_u128 << (free - rest)).map(move |part| flip(to.ip, part << rest | middle));
    all.filter(move |ip| match ip {
        _ if to.len > 0 => true,
        IpAddr::V4(ip) => ip.octets()[0] < 224,
        IpAddr::V6(ip) => ip.octets()[0] >> 5 == 1,
    })
}

/// Returns `ip` with these bits inverted.
fn flip(ip: IpAddr, bits: u128) -> IpAddr {
    match ip {
        IpAddr::V4(ip) => Ipv4Addr::from(ip.to_bits() ^ u32::try_from(bits).unwrap_or(0)).into(),
        IpAddr::V6(ip) => Ipv6Addr::from(ip.to_bits() ^ bits).into(),
    }
}
