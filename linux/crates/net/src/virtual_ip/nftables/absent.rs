//! The tables that keep a host from speaking for a service address that it does not have: by old
//! [`sockets`], or as a [`proxy`].
//!
//! For each packet the kernel looks whether the host has the address, whoever has installed it. So
//! the tables need no renewal and no process, and do no harm in a saved ruleset.

mod proxy;
mod sockets;

use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv6Addr};

use lifesign_core::time::Instant;
use lifesign_os::clock;
use nix::errno::Errno;

use super::super::error::Error;
use super::super::lease::Enforcer;
use super::super::nat_thread::AFTER_FAILURE;
use super::super::netlink::Netlink;
use super::super::place::Place;
use super::super::routing::{ARP_MARK, octets};
use super::super::subject::InterfaceName;
use super::Nftables;
use super::batch::{Batch, NEW_ELEMENT};
use super::content::Finding;
use super::expression::{DROP, LOCAL_SOURCE, NETWORK, ON_WAY_OUT};
use super::rules::{ARP_INPUT, ARP_TARGET, FIRST, LAST, OUTPUT, V6, hook};
use super::set::{Family, PROXY_SET, SOCKET_SETS};

/// A service address and its interface.
pub(crate) type Home = (IpAddr, Option<Place>);

/// The tables while a daemon runs.
#[derive(Debug)]
pub(crate) struct Absent {
    enforcer: Enforcer,
    homes: Vec<Home>,
    /// The addresses that have left the settings, and had a socket at the last change.
    former: BTreeSet<Ipv6Addr>,
    sockets: Table,
    requests: Table,
}

impl Absent {
    /// Takes over the addresses that an earlier life has left in the tables, and changes nothing.
    pub(crate) fn new(enforcer: Enforcer) -> Self {
        let keys = Nftables::connect(NAME).and_then(|mut it| it.permanent_keys(Family::Ipv6));
        let ips = keys.into_iter().flatten().filter_map(|key| <[u8; 16]>::try_from(key).ok());
        let (former, homes) = (ips.map(Ipv6Addr::from).collect(), Vec::new());
        Self { enforcer, homes, former, sockets: Table::default(), requests: Table::default() }
    }

    /// Takes in the service addresses. Those that are missing have been deleted.
    pub(crate) fn follow(&mut self, mut homes: Vec<Home>) {
        // The programs see to proxy ARP for as long as they are attached.
        homes.retain(|(ip, _)| ip.is_ipv6() || self.enforcer != Enforcer::Bpf);
        let known = ipv6(&self.homes).chain(self.former.iter().copied());
        self.former = sockets::bound(known.filter(|ip| homes.iter().all(|it| it.0 != *ip)));
        self.homes = homes;
    }

    /// Installs or restores what is needed, and removes the rest.
    ///
    /// # Errors
    /// Why an address is not covered for which the host may speak.
    pub(crate) fn maintain(
        &mut self,
        is_in_vrf: fn(u32) -> Result<bool, Error>,
    ) -> Result<(), Error> {
        let mut vrf = Vec::new();
        for index in self.homes.iter().filter_map(index).collect::<BTreeSet<_>>() {
            vrf.extend(is_in_vrf(index)?.then_some(index));
        }
        // An address in a VRF is not in the table `local`, and would be silenced on its holder.
        let (hidden, homes): (Vec<_>, Vec<_>) = self
            .homes
            .iter()
            .cloned()
            .partition(|it| index(it).is_some_and(|at| vrf.contains(&at)));
        let ips: BTreeSet<Ipv6Addr> = ipv6(&homes).chain(self.former.iter().copied()).collect();
        let keys = ips.iter().map(|ip| ip.octets().to_vec()).collect();
        let sockets = self.sockets.keep(Family::Ipv6, keys, Batch::add_socket_table);
        match (sockets, self.keep_proxy(&homes)) {
            (Err(error), _) if self.may_send(ips.into_iter())? => Err(error),
            (_, Err(error)) if homes.iter().any(is_proxied) => Err(error),
            _ if hidden.iter().any(is_proxied) || self.may_send(ipv6(&hidden))? => {
                Err(Error::call("cover a VRF without the enforcer bpf")(Errno::EOPNOTSUPP))
            }
            _ => Ok(()),
        }
    }

    fn keep_proxy(&mut self, homes: &[Home]) -> Result<(), Error> {
        let key = |(ip, name)| [&InterfaceName::new(name).0[..], &octets(ip)].concat();
        let keys: Keys = homes.iter().filter_map(on_ethernet).map(key).collect();
        if self.requests.stays_away(&keys) {
            return Ok(());
        }
        let marked = self.requests.keep(Family::Arp, keys, Batch::add_request_table);
        let names = homes.iter().filter_map(on_ethernet).filter(|_| marked.is_ok());
        proxy::keep_rules(&names.map(|(_, name)| name).collect()).and(marked)
    }

    /// Returns whether only the table could stop a socket on one of `ips` that the host lacks.
    fn may_send(&self, ips: impl Iterator<Item = Ipv6Addr>) -> Result<bool, Error> {
        let is_leased = |ip: &Ipv6Addr| match self.enforcer {
            Enforcer::Bpf => true,
            Enforcer::Nftables => !ip.is_unicast_link_local(),
            Enforcer::ValidLifetime => false,
        };
        let mut ips: Vec<_> = ips.filter(|ip| self.former.contains(ip) || !is_leased(ip)).collect();
        if !ips.is_empty() {
            let installed = Netlink::open()?.addresses()?;
            ips.retain(|ip| installed.iter().all(|it| it.ip != *ip));
        }
        Ok(!sockets::bound(ips.into_iter()).is_empty())
    }
}

/// Leaves only what has to outlast the lease: for addresses with a socket, and for interfaces with
/// proxy ARP.
pub(crate) fn leave(homes: &[Home]) {
    let mut absent = Absent::new(Enforcer::ValidLifetime);
    absent.former.extend(ipv6(homes));
    absent.follow(homes.iter().filter(|home| is_proxied(home)).cloned().collect());
    // A kernel without nftables cannot, and that keeps nobody from stopping.
    let _ = absent.maintain(super::super::interface::is_in_vrf);
}

fn ipv6(homes: &[Home]) -> impl Iterator<Item = Ipv6Addr> {
    homes.iter().filter_map(|(ip, _)| if let IpAddr::V6(ip) = ip { Some(*ip) } else { None })
}

fn index((_, place): &Home) -> Option<u32> {
    place.as_ref().map(|place| place.index)
}

/// Returns an address for which ARP asks, with the name of its interface.
fn on_ethernet((ip, place): &Home) -> Option<(IpAddr, &str)> {
    place.as_ref().filter(|it| ip.is_ipv4() && it.is_ethernet()).map(|it| (*ip, it.name.as_str()))
}

fn is_proxied(home: &Home) -> bool {
    on_ethernet(home).is_some_and(|(_, name)| proxy::is_proxy(name))
}

type Keys = Vec<Vec<u8>>;

/// The table of one family.
#[derive(Debug, Default)]
struct Table {
    connection: Option<Nftables>,
    /// What it was last to have.
    keys: Option<Keys>,
    /// When it is tried again after a failure, and what that was.
    failure: Option<(Instant, Error)>,
}

impl Table {
    fn stays_away(&self, keys: &Keys) -> bool {
        keys.is_empty() && self.keys.as_ref() == Some(keys)
    }

    /// Has the table that `add` writes for `keys`, or none if there are none.
    fn keep(
        &mut self,
        family: Family,
        keys: Keys,
        add: fn(&mut Batch, &Keys),
    ) -> Result<(), Error> {
        if self.stays_away(&keys) {
            return Ok(());
        }
        let is_same = self.keys.as_ref() == Some(&keys);
        if let Some((_, error)) = self.failure.as_ref().filter(|it| is_same && clock::now() < it.0)
        {
            return Err(error.clone());
        }
        let connection = self.connection.take().map_or_else(|| Nftables::connect(NAME), Ok);
        let outcome = connection.and_then(|tables| {
            let tables = self.connection.insert(tables);
            if is_same && tables.inspect() != Finding::Altered
                || keys.is_empty() && !tables.has_table(family)?
            {
                return Ok(());
            }
            tables.replace_tables(&[family], |tables| {
                tables.batch.begin();
                tables.batch.remove_tables(&[family]);
                if !keys.is_empty() {
                    add(&mut tables.batch, &keys);
                }
                tables.send(&format!("install the table {NAME}")).map_err(|failure| failure.error)
            })
        });
        self.connection.take_if(|_| keys.is_empty());
        self.keys = Some(keys);
        self.failure = outcome.clone().err().map(|error| (clock::now() + AFTER_FAILURE, error));
        outcome
    }
}

impl Batch {
    fn add_socket_table(&mut self, keys: &Keys) {
        let (family, [set]) = (Family::Ipv6, &SOCKET_SETS);
        self.add_table(family, &SOCKET_SETS);
        self.change_set(family, NEW_ELEMENT, set.name, keys, None);
        self.add_chain(family, "output", hook(OUTPUT, FIRST));
        // The local route comes a moment after its address, which the interface has at once.
        self.add_rule(family, "output", |rule| {
            rule.payload(NETWORK, V6.source, V6.len).within(set.name);
            rule.remote(LOCAL_SOURCE).remote(LOCAL_SOURCE | ON_WAY_OUT).verdict(DROP);
        });
        // A link-local address counts on its interface alone.
        self.add_rule(family, "output", |rule| {
            rule.payload(NETWORK, V6.source, 2).equal(&[0xfe, 0x80]);
            rule.out_name().differs(&InterfaceName::new("lo").0);
            rule.payload(NETWORK, V6.source, V6.len).within(set.name);
            rule.remote(ON_WAY_OUT | LOCAL_SOURCE).verdict(DROP);
        });
    }

    /// No rule of ARP can ask whether the host has an address, so routing decides by the mark.
    fn add_request_table(&mut self, keys: &Keys) {
        self.add_table(Family::Arp, &[PROXY_SET]);
        self.change_set(Family::Arp, NEW_ELEMENT, PROXY_SET.name, keys, None);
        self.add_chain(Family::Arp, "input", hook(ARP_INPUT, LAST));
        self.add_rule(Family::Arp, "input", |rule| {
            rule.in_name().and_payload(NETWORK, ARP_TARGET, 4).within(PROXY_SET.name);
            rule.set_mark(ARP_MARK);
        });
    }
}

const NAME: &str = "lifesign_absent";
