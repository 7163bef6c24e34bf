//! Sockets of IPv6 go on sending from an address that has been deleted. One of UDP stays bound even
//! if it is destroyed.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{BufRead, BufReader};
use std::net::Ipv6Addr;

/// Returns those of `ips` from which a socket may send.
pub(super) fn bound(ips: impl Iterator<Item = Ipv6Addr>) -> BTreeSet<Ipv6Addr> {
    let wanted: BTreeMap<_, _> = ips.map(|ip| (listed(ip.octets()), ip)).collect();
    let mut found = BTreeSet::new();
    for kind in ["udp6", "raw6", "icmp6", "tcp6"].into_iter().filter(|_| !wanted.is_empty()) {
        let Ok(file) = File::open(format!("/proc/thread-self/net/{kind}")) else { continue };
        for line in BufReader::new(file).lines().map_while(Result::ok) {
            let mut words = line.split_whitespace();
            let own = words.nth(1).and_then(|own| wanted.get(own.split(':').next()?));
            found.extend(own.filter(|_| words.nth(1).is_some_and(|it| !PASSIVE.contains(&it))));
        }
    }
    found
}

/// Returns an address as `/proc` has it: four words in the host's byte order.
fn listed(octets: [u8; 16]) -> String {
    let words = octets.as_chunks().0.iter().map(|it| format!("{:08X}", u32::from_ne_bytes(*it)));
    words.collect::<Vec<_>>().concat()
}

/// The states `TIME_WAIT` and `LISTEN`, in which a socket only answers.
const PASSIVE: [&str; 2] = ["06", "0A"];
