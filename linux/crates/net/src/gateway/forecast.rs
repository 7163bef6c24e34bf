//! Which routes this host would refuse, found without a change.

use super::entry::{Entry, Prefix, Route};
use super::fault::{Cause, Fault};
use super::kernel::Kernel;
use super::message::Listed;
use crate::virtual_ip::ServiceAddress;
use crate::virtual_ip::error::Error;
use crate::virtual_ip::netlink::Netlink;

/// Returns the faults that `entries` would have on this host as it is now, once it has `addresses`.
///
/// It lists all routes of the host, so it is not for the decision thread.
pub fn forecast(entries: &[&Entry], addresses: &[&ServiceAddress]) -> Result<Vec<Fault>, Error> {
    let routes: Vec<&Route> = entries.iter().filter_map(|entry| entry.route()).collect();
    if routes.is_empty() {
        return Ok(Vec::new());
    }
    let leads_to = |it: &Listed, route: &Route| {
        it.is_direct && route.via.is_some_and(|gateway| it.key.to.contains(gateway))
    };
    let hosts = Kernel::open()?.routes(|it| {
        !it.is_ours && routes.iter().any(|route| it.key == route.key() || leads_to(it, route))
    })?;
    let direct = routes.iter().filter(|it| it.via.is_none() && it.reject.is_none()).map(|it| it.to);
    let subnets = addresses.iter().map(|address| Prefix::of(address.ip, address.prefix));
    let connected: Vec<Prefix> = direct.chain(subnets).collect();
    let has_source = routes.iter().any(|route| route.src.is_some());
    let own = if has_source { Netlink::open()?.addresses()? } else { Vec::new() };
    let fault = |entry: &&Entry| {
        let route = entry.route()?;
        if !route.is_prepended && hosts.iter().any(|it| it.key == route.key()) {
            return Some(Fault::new(entry, Cause::Collision));
        }
        let is_own =
            |ip| addresses.iter().any(|it| it.ip == ip) || own.iter().any(|it| it.ip == ip);
        if !route.src.is_none_or(is_own) {
            return Some(Fault::new(entry, Cause::ForeignSource));
        }
        let gateway = route.via.filter(|_| !route.is_onlink)?;
        let is_reached = connected.iter().any(|subnet| subnet.contains(gateway))
            || hosts.iter().any(|it| leads_to(it, route));
        (!is_reached).then(|| Fault::new(entry, Cause::UnreachableGateway))
    };
    Ok(entries.iter().filter_map(fault).collect())
}
