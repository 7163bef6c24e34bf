//! The chains and rules of the table for NAT.
//!
//! | chain | does |
//! |-------|------|
//! | prerouting, output | translates a service address that is elsewhere to itself |
//! | postrouting, input | sends packets from a service address to `translated` |
//! | translated | drops them if NAT has given them that source, and the address is elsewhere |
//! | local | tells BPF programs which service address a local packet had before DNAT |
//!
//! The kernel runs the NAT chains of nftables and of iptables by priority, until one has translated
//! the connection (`nf_nat_inet_fn`). So after the first two chains no rule of the host sees it,
//! and it goes on to the holder. `translated` is for older connections, and for SNAT.
//!
//! An address is elsewhere if `fib` does not find it local. That does not look into VRFs, so a set
//! names the addresses that the host has there.

use std::net::IpAddr;

use super::super::batch::{Batch, NEW_ELEMENT};
use super::super::expression::{DROP, Direction, LOCAL_DESTINATION, LOCAL_SOURCE, NETWORK};
use super::super::rules::{INPUT, LAST, OUTPUT, POSTROUTING, PREROUTING, V4, V6, hook};
use super::super::set::{Family, IN_VRF, octets};
use super::Covered;

impl Batch {
    /// Adds the table of `family`, to which all `addresses` belong.
    pub(super) fn add_nat_table(&mut self, family: Family, addresses: &[Covered]) {
        let ip = if family == Family::Ipv4 { V4 } else { V6 };
        let keys: Vec<Vec<u8>> = addresses.iter().map(|address| key(address.ip)).collect();
        self.add_table(family, family.sets());
        self.change_set(family, NEW_ELEMENT, ip.known, &keys, None);
        for (chain, number) in [("prerouting", PREROUTING), ("output", OUTPUT)] {
            self.add_nat_chain(family, chain, hook(number, FIRST_NAT));
            self.add_rule(family, chain, |rule| {
                let destination = ip.source + ip.len;
                rule.payload(NETWORK, destination, ip.len).within(ip.known);
                rule.payload(NETWORK, destination, ip.len).outside(IN_VRF);
                rule.remote(LOCAL_DESTINATION).payload(NETWORK, destination, ip.len).dnat(family);
            });
        }
        self.add_regular_chain(family, "translated");
        for (direction, nat) in [(Direction::Reply, DNAT), (Direction::Original, SNAT)] {
            self.add_rule(family, "translated", |rule| {
                rule.direction(direction).status(nat).remote(LOCAL_SOURCE).verdict(DROP);
            });
        }
        for (chain, number) in [("postrouting", POSTROUTING), ("input", INPUT)] {
            self.add_chain(family, chain, hook(number, LAST));
            self.add_rule(family, chain, |rule| {
                rule.payload(NETWORK, ip.source, ip.len).within(ip.known);
                rule.payload(NETWORK, ip.source, ip.len).outside(IN_VRF).jump("translated");
            });
        }
        if addresses.iter().any(|address| address.priority.is_some()) {
            self.add_regular_chain(family, "local");
            self.add_rule(family, "postrouting", |rule| {
                rule.sent_here().direction(Direction::Original).status(DNAT).jump("local");
            });
        }
        for Covered { ip, priority } in addresses.iter().copied() {
            let Some(priority) = priority else { continue };
            self.add_rule(family, "local", |rule| {
                rule.original_destination(family).equal(&key(ip)).set_priority(priority);
            });
        }
    }

    /// Has the table take `ips` for the host's own during `timeout_ms`, in place of earlier ones.
    pub(super) fn put_in_vrf(&mut self, family: Family, ips: &[IpAddr], timeout_ms: u64) {
        self.flush_set(family, IN_VRF);
        if !ips.is_empty() {
            let keys: Vec<Vec<u8>> = ips.iter().copied().map(key).collect();
            self.change_set(family, NEW_ELEMENT, IN_VRF, &keys, Some(timeout_ms));
        }
    }
}

fn key(ip: IpAddr) -> Vec<u8> {
    octets(ip.into())
}

/// The first priority that the kernel allows for a NAT chain.
const FIRST_NAT: i32 = -199;
// `IPS_SRC_NAT` and `IPS_DST_NAT`. A translation that changes nothing sets neither.
const SNAT: u32 = 1 << 4;
const DNAT: u32 = 1 << 5;
