//! Who is asked from a service address, and so learns where it is: the hosts in `refresh`, the
//! router, and the neighbours that the kernel knows.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use lifesign_core::time::Instant;
use lifesign_os::clock;
use nix::errno::Errno;

use super::error::Error;
use super::neighbour_questions::Asked;
use super::netlink::{Neighbour, Netlink, read_ip};
use super::routing::{HEADER_LEN, bits, family, octets};
use super::wire::Wires;
use super::{Addresses, Counters, Slot, is_link_local, same_subnet};

impl Addresses {
    /// Has `hosts` asked from the addresses of `group` whenever it is acquired, whether or not this
    /// machine has heard of them, so that they learn where those are. If it is held, new ones are
    /// asked at once.
    ///
    /// # Errors
    /// [`Error::NoGroup`]
    pub fn refresh(&mut self, group: usize, hosts: &[IpAddr]) -> Result<(), Error> {
        for slot in self.members(group)? {
            if let Some(slot) = self.slots.get_mut(slot) {
                slot.refresh = hosts.to_vec();
                slot.await_neighbours(clock::now().as_micros());
            }
        }
        Ok(())
    }

    /// Has the addresses that are held await the present router, and no address of this machine.
    ///
    /// The router is polled: events would wake this thread for each route of a routing daemon, and
    /// IPv4 routes may go without one.
    pub(super) fn follow_routers(&mut self, now: Instant) {
        let key = |slot: &Slot| {
            slot.detection.questions()?;
            Some((slot.index()?, slot.service.ip.is_ipv4()))
        };
        let routers = self.refresher.exchange_routers(self.slots.iter().filter_map(key));
        let mut own = BTreeMap::new();
        for slot in &mut self.slots {
            let Some(key @ (index, _)) = key(slot) else { continue };
            if let Some(found) = routers.get(&key).filter(|(time, _)| *time > slot.router.0) {
                slot.router = *found;
                slot.await_neighbours(now.as_micros());
            }
            if let Some(questions) = slot.detection.questions_mut() {
                questions.excuse(|ip| {
                    *own.entry((index, ip)).or_insert_with(|| self.netlink.is_own(index, ip))
                });
            }
        }
    }

    /// Hears questions about the addresses of `group` on the adapters that have them.
    pub(super) fn join(&mut self, group: usize) {
        let slots = self.slots.iter().filter(|slot| slot.group == group);
        let installed = slots.filter_map(|slot| Some((slot.seat_index()?, slot.service.ip)));
        let joined = self.wires.join(group, &installed.collect::<Vec<_>>());
        self.counters.failures += u64::from(joined.is_err());
    }
}

/// Who is behind the adapters, as the kernel knows it. It is asked once for all addresses that are
/// announced together.
#[derive(Debug, Default)]
pub(super) struct Neighbourhood {
    neighbours: BTreeMap<u32, Vec<Neighbour>>,
    /// By adapter, and whether it is the router for IPv4.
    routers: BTreeMap<(u32, bool), Option<IpAddr>>,
}

impl Neighbourhood {
    /// Returns the neighbours on adapter `index`, and the router there.
    fn of(
        &mut self,
        (index, is_ipv4): (u32, bool),
        netlink: &mut Netlink,
        counters: &mut Counters,
    ) -> (&[Neighbour], Option<IpAddr>) {
        let neighbours = self.neighbours.entry(index).or_insert_with(|| {
            let listed = netlink.neighbours(index);
            counters.failures += u64::from(listed.is_err());
            listed.unwrap_or_default()
        });
        let router = self.routers.entry((index, is_ipv4)).or_insert_with(|| {
            let found = netlink.router(index, is_ipv4);
            counters.failures += u64::from(found.is_err());
            found.unwrap_or_default()
        });
        (neighbours, *router)
    }
}

impl Slot {
    /// Asks who is to be refreshed, the router, and the neighbours on the adapter.
    pub(super) fn ask(
        &mut self,
        neighbourhood: &mut Neighbourhood,
        (netlink, wires): (&mut Netlink, &Wires),
        now_us: u64,
        counters: &mut Counters,
    ) {
        let (Some(below), Some((index, mac))) = (self.index(), self.choose_adapter()) else {
            return;
        };
        let ip = self.service.ip;
        let (neighbours, router) = neighbourhood.of((below, ip.is_ipv4()), netlink, counters);
        let known = |ip| neighbours.iter().find(|other| other.ip == ip).map(|other| other.mac);
        let named = self.refresh.iter().copied().chain(router);
        let mut others: Vec<Asked> = named.map(|ip| Asked { ip, mac: known(ip) }).collect();
        others.extend(neighbours.iter().map(|it| Asked { ip: it.ip, mac: Some(it.mac) }));
        let now_us = now_us.max(clock::now().as_micros());
        let send = self.sender(wires, index);
        self.detection.ask(&others, mac, now_us, |frame| {
            counters.frames_unsent += u64::from(send(frame).is_err());
        });
        self.router = (Instant::from_micros(now_us), router);
        self.await_neighbours(now_us);
    }

    /// Awaits the answers of the router and of the hosts in `refresh`. Those in other subnets need
    /// not answer to this address.
    fn await_neighbours(&mut self, now_us: u64) {
        let is_near = |ip: &IpAddr| same_subnet(*ip, self.service.ip, self.service.prefix);
        let router = self.router.1.filter(|ip| is_near(ip) || is_link_local(*ip));
        if let Some(questions) = self.detection.questions_mut() {
            questions
                .await_only(self.refresh.iter().copied().filter(is_near).chain(router), now_us);
        }
    }
}

impl Netlink {
    /// Returns whether `ip` is an address of this machine; a link-local one, on adapter `index`.
    /// The kernel looks up a route without its lock of all interfaces.
    fn is_own(&mut self, index: u32, ip: IpAddr) -> bool {
        let writer = self.begin(libc::RTM_GETROUTE, 0);
        writer.put(&[family(ip), bits(ip), 0, 0, 0, 0, 0, 0, 0, 0, 0, 0]);
        writer.attribute(libc::RTA_DST, &octets(ip));
        if is_link_local(ip) {
            writer.attribute(libc::RTA_OIF, &index.to_ne_bytes());
        }
        let mut is_local = false;
        let outcome = self.dump_while("look for a route", libc::RTM_NEWROUTE, |message| {
            is_local = message.body.get(ROUTE_TYPE) == Some(&libc::RTN_LOCAL);
            false
        });
        outcome.is_ok() && is_local
    }

    /// Returns the router by which adapter `index` reaches what is far away, if there is one.
    ///
    /// The kernel is asked for one route and not for all of them, of which a router has a million.
    /// It is the one to addresses that are kept for documents (RFC 5737, RFC 3849); nothing is sent
    /// there.
    ///
    /// # Errors
    /// [`Error::Call`], but not where there is no route.
    pub fn router(&mut self, index: u32, is_ipv4: bool) -> Result<Option<IpAddr>, Error> {
        let far: IpAddr = if is_ipv4 { FAR_IPV4.into() } else { FAR_IPV6.into() };
        let writer = self.begin(libc::RTM_GETROUTE, 0);
        writer.put(&[family(far), bits(far), 0, 0, 0, 0, 0, 0, 0, 0, 0, 0]);
        writer.attribute(libc::RTA_DST, &octets(far));
        writer.attribute(libc::RTA_OIF, &index.to_ne_bytes());
        let mut router = None;
        let outcome = self.dump_while("look for the router", libc::RTM_NEWROUTE, |message| {
            let mut attributes = message.attributes(HEADER_LEN);
            router = attributes
                .find_map(|(kind, value)| (kind == libc::RTA_GATEWAY).then(|| read_ip(value))?);
            false
        });
        match outcome {
            Ok(_) => Ok(router),
            Err(error) if error.is(Errno::ENETUNREACH) => Ok(None),
            Err(error) => Err(error),
        }
    }
}

/// Where the header of a route has its type.
const ROUTE_TYPE: usize = 7;
/// Addresses that nobody has.
const FAR_IPV4: Ipv4Addr = Ipv4Addr::new(192, 0, 2, 1);
const FAR_IPV6: Ipv6Addr = Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 1);

#[cfg(test)]
mod tests {
    use lifesign_core::time::Duration;

    use super::super::ServiceAddress;
    use super::super::lease::EnforcerChoice;
    use super::super::neighbour_questions::{Learning, Unlearned};
    use super::super::netlink::steps::run;
    use super::super::under_test::{self, await_that};
    use super::*;
    use crate::namespace::cable;
    use crate::namespace::elsewhere::Elsewhere;

    fn host(last: u8) -> IpAddr {
        [10, 77, 0, last].into()
    }

    #[track_caller]
    fn await_unlearned(addresses: &mut Addresses, hosts: &[(u8, bool)]) {
        let unlearned =
            |&(last, is_named)| Unlearned { ip: host(100), neighbour: host(last), is_named };
        await_that("just these are missed", || {
            addresses.handle_readable(clock::now());
            addresses.handle_timeout(clock::now());
            addresses.unlearned(0).into_iter().eq(hosts.iter().map(unlearned))
        });
    }

    #[test]
    fn the_present_router_and_hosts_are_awaited() {
        let name = "virtual_ip::refresh::tests::the_present_router_and_hosts_are_awaited";
        let Some(enforcer) = under_test::enter(name) else { return };
        let other = Elsewhere::open().unwrap();
        cable::lay_to(&other, ("near", &[(host(1), 24)]), ("far", &[(host(2), 24)])).unwrap();
        run("ip route add default via 10.77.0.254");
        run("ip neighbour add 10.77.0.2 lladdr 02:00:00:00:00:09 dev near nud stale");
        let service = ServiceAddress { ip: host(100), prefix: 24, adapter: String::new() };
        let mut addresses =
            Addresses::open(&[vec![service]], EnforcerChoice::Only(enforcer)).unwrap();
        addresses.refresh(0, &[host(1), host(2), host(3), [10, 78, 0, 3].into()]).unwrap();
        addresses.acquire(0, clock::now() + Duration::from_millis(600_000), clock::now()).unwrap();
        assert_eq!(addresses.unlearned(0), []);
        await_unlearned(&mut addresses, &[(3, true), (254, false)]);

        addresses.refresh(0, &[host(4)]).unwrap();
        assert_eq!(addresses.unlearned(0).len(), 1, "a new host has a second to answer");
        run("ip route replace default via 10.77.0.253");
        await_unlearned(&mut addresses, &[(4, true), (253, false)]);
        other.run(|| cable::settle("far", &[(host(4), 24)]).unwrap());
        await_unlearned(&mut addresses, &[(253, false)]);
        run("ip route delete default");
        await_unlearned(&mut addresses, &[]);

        run("ip route add default via 10.78.0.254 dev near onlink");
        for last in [5, 6, 7] {
            // Time enough to find that router, and to miss it.
            addresses.refresh(0, &[host(last)]).unwrap();
            await_unlearned(&mut addresses, &[(last, true)]);
        }
        addresses.release(0).unwrap();
        assert_eq!(addresses.unlearned(0), []);
    }
}
