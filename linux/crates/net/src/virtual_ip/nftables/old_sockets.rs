//! The table that outlasts the lease where sockets are still bound to service addresses of IPv6.
//!
//! Those go on sending from an address that has been deleted, and one of UDP stays bound even if it
//! is destroyed. The table drops nothing from an address that the host has, whoever installs it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::net::IpAddr;

use super::super::error::Error;
use super::Nftables;
use super::batch::NEW_ELEMENT;
use super::expression::{DROP, LOCAL_SOURCE, NETWORK};
use super::rules::{FIRST, OUTPUT, V6, hook};
use super::set::{Family, SOCKET_SETS};

/// Has the table for those of `services` that have such sockets, or none if none has.
pub(crate) fn silence(services: &[IpAddr]) {
    // A kernel without nftables cannot, and that keeps nobody from stopping.
    let _ = replace(&bound(services));
}

/// Removes the table, for a lease that takes its place.
pub(crate) fn remove() {
    let _ = replace(&[]);
}

fn replace(addresses: &[[u8; 16]]) -> Result<(), Error> {
    let (mut tables, family) = (Nftables::connect("lifesign_sockets")?, Family::Ipv6);
    tables.batch.begin();
    if tables.has_table(family)? {
        tables.batch.remove_tables(&[family]);
    }
    if !addresses.is_empty() {
        tables.batch.add_table(family, &SOCKET_SETS);
        tables.batch.change_set(family, NEW_ELEMENT, V6.known, addresses, None);
        tables.batch.add_chain(family, "output", hook(OUTPUT, FIRST));
        tables.batch.add_rule(family, "output", |rule| {
            rule.payload(NETWORK, V6.source, V6.len).within(V6.known);
            rule.remote(LOCAL_SOURCE).verdict(DROP);
        });
    }
    tables.send("change the table for old sockets").map_err(|failure| failure.error)
}

/// Returns the addresses from which a socket may send. A link-local one may be the host's own on
/// another interface, and is left out.
fn bound(services: &[IpAddr]) -> Vec<[u8; 16]> {
    let wanted = services.iter().filter_map(|ip| match ip {
        IpAddr::V6(ip) if !ip.is_unicast_link_local() => Some((listed(ip.octets()), ip.octets())),
        _ => None,
    });
    let (wanted, mut found) = (wanted.collect::<BTreeMap<_, _>>(), BTreeSet::<&[u8; 16]>::new());
    for kind in ["udp6", "raw6", "icmp6", "tcp6"].into_iter().filter(|_| !wanted.is_empty()) {
        let Ok(file) = File::open(format!("/proc/thread-self/net/{kind}")) else { continue };
        for line in BufReader::new(file).lines().map_while(Result::ok) {
            let mut words = line.split_whitespace();
            let own = words.nth(1).and_then(|own| wanted.get(own.split(':').next()?));
            found.extend(own.filter(|_| words.nth(1).is_some_and(|it| !PASSIVE.contains(&it))));
        }
    }
    found.into_iter().copied().collect()
}

/// Returns an address as `/proc` has it: four words in the host's byte order.
fn listed(octets: [u8; 16]) -> String {
    let words = octets.as_chunks().0.iter().map(|it| format!("{:08X}", u32::from_ne_bytes(*it)));
    words.collect::<Vec<_>>().concat()
}

/// The states `TIME_WAIT` and `LISTEN`, in which a socket only answers.
const PASSIVE: [&str; 2] = ["06", "0A"];
