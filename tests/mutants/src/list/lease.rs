//! The contract of the kernel lease.

use crate::mutant::{Change, Mutant, caught};

pub(super) const MUTANTS: &[Mutant] = &[
    caught(
        "nat-answers-on-a-standby",
        "NAT gives no packet a service address that the host does not hold.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/nftables/nat/rules.rs",
            find: "[(Direction::Reply, DNAT), (Direction::Original, SNAT)]",
            replace: "[(Direction::Reply, SNAT), (Direction::Original, SNAT)]",
        }],
    ),
    caught(
        "snat-speaks-on-a-standby",
        "SNAT gives no packet a service address that the host does not hold.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/nftables/nat/rules.rs",
            find: "(Direction::Original, SNAT)]",
            replace: "(Direction::Reply, SNAT)]",
        }],
    ),
    caught(
        "nat-takes-the-holders-clients",
        "A NAT rule that names a service address applies on the holder only.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/nftables/nat/rules.rs",
            find: "const FIRST_NAT: i32 = -199;",
            replace: "const FIRST_NAT: i32 = 199;",
        }],
    ),
    caught(
        "nat-answers-local-programs",
        "NAT lets no host answer its own programs as an address that it does not hold.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/nftables/nat/rules.rs",
            find: "[(\"postrouting\", POSTROUTING), (\"input\", INPUT)]",
            replace: "[(\"postrouting\", POSTROUTING), (\"input\", INPUT - 1)]",
        }],
    ),
    caught(
        "nat-of-iptables-unnoticed",
        "The NAT of iptables-legacy is covered too.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/nftables/nat.rs",
            find: "any(|name| name == \"nat\")",
            replace: "any(|name| name == \"raw\")",
        }],
    ),
    caught(
        "udp-stays-untranslated",
        "After a takeover DNAT sees the UDP clients that were passed on before.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/conntrack.rs",
            find: "connection.is_udp && !connection.is_translated",
            replace: "!connection.is_udp && !connection.is_translated",
        }],
    ),
    caught(
        "nat-answers-local-programs-in-bpf",
        "The same where a program enforces it.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/bpf.rs",
            find: "self.drop_unless_direct(other);",
            replace: "",
        }],
    ),
    caught(
        "nat-taken-for-transit",
        "Only what arrived with a service address as its source leaves with it while closed.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/bpf.rs",
            find: "self.code.jump_register(JUMP_EQUAL_REGISTER, 1, 2, no);",
            replace: "self.code.jump_register(JUMP_EQUAL_REGISTER, 1, 2, to);",
        }],
    ),
    caught(
        "nat-to-the-lan-taken-for-transit",
        "While a closed address is installed, only stamped packets leave with it.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/bpf.rs",
            find: "self.code.jump_register(JUMP_LESS_REGISTER, 0, 1, installed);",
            replace: "",
        }],
    ),
    caught(
        "nat-answers-after-a-stop",
        "A connection that DNAT has translated does not outlast the lease.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/conntrack.rs",
            find: "forget(gone, |connection| connection.is_translated)",
            replace: "forget(gone, |connection| !connection.is_translated)",
        }],
    ),
    caught(
        "nat-answers-after-a-change",
        "Nor does it outlast its address in the settings.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/nat_thread.rs",
            find: "self.gone.extend(dropped.iter().map(|address| address.ip));",
            replace: "",
        }],
    ),
    caught(
        "nat-answers-after-a-release-in-a-vrf",
        "A NAT rule that names an address in a VRF applies on the holder only.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/nftables/nat/rules.rs",
            find: "self.flush_set(family, IN_VRF);",
            replace: "",
        }],
    ),
    caught(
        "nat-answers-for-a-frozen-daemon-in-a-vrf",
        "That holds also where the daemon is frozen.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/nftables/nat/rules.rs",
            find: "IN_VRF, &keys, Some(timeout_ms)",
            replace: "IN_VRF, &keys, Some(timeout_ms * 1000)",
        }],
    ),
    caught(
        "closed-for-less-than-installed",
        "An address stays closed until the kernel has deleted it.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/lease.rs",
            find: "let needed_us = installed_us.saturating_add(DELETED_WITHIN_US);",
            replace: "let needed_us = installed_us.saturating_sub(OUTLIVES_US);",
        }],
    ),
    caught(
        "removed-filter-stays-away",
        "A filter that somebody removes is put back.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/attachment_thread.rs",
            find: "_ => clsact::interface_of(&message),",
            replace: "_ => clsact::interface_of(&message).filter(|_| false),",
        }],
    ),
    caught(
        "direct-routing-deleted",
        "A service address that the administrator has on loopback is left alone.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/footprint.rs",
            find: "(address.index == LOOPBACK && !self.is_on_loopback)",
            replace: "(address.index == 0 && !self.is_on_loopback)",
        }],
    ),
    caught(
        "link-local-deleted-everywhere",
        "A link-local address is lifesign's on its own interface only.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/footprint.rs",
            find: "        !is_link_local(self.ip)\n",
            replace: "        is_link_local(self.ip) == is_link_local(address.ip)\n",
        }],
    ),
    caught(
        "secondary-address-lost",
        "No other address goes with a service address.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/take_down.rs",
            find: "netlink.set_ipv4(index, setting, 1)?;",
            replace: "",
        }],
    ),
    caught(
        "peer-fought-after-a-pause",
        "An address is defended only with support that was asked for after the other's claim.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/lease.rs",
            find: "take_if(|since_us| *since_us < asked_us)",
            replace: "take_if(|since_us| *since_us < asked_us + term.span_us)",
        }],
    ),
    caught(
        "emptied-lease-stays-empty",
        "The lease's tables are restored when their content differs.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/nftables.rs",
            find: "Finding::Altered => self.restore(),",
            replace: "Finding::Altered => Ok(()),",
        }],
    ),
    caught(
        "emptied-nat-table-stays-empty",
        "So is the table for NAT.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/nftables/nat.rs",
            find: "self.tables.inspect() != Finding::Altered",
            replace: "self.tables.has_table(self.family)?",
        }],
    ),
    caught(
        "emptied-arp-filter-stays-empty",
        "So is the table for ARP.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/nftables/arp_filter.rs",
            find: "self.tables.inspect() != Finding::Altered",
            replace: "self.tables.has_table(Family::Arp)?",
        }],
    ),
    caught(
        "replaced-rule-unnoticed",
        "Rules are compared by what they do.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/nftables/content.rs",
            find: "&[RULE_CHAIN, RULE_EXPRESSIONS]",
            replace: "&[RULE_CHAIN]",
        }],
    ),
    caught(
        "altered-table-taken-for-intended",
        "What is read back counts only if nobody else has changed the ruleset meanwhile.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/nftables/content.rs",
            find: "self.foreign_batches() == Ok(foreign);",
            replace: "self.foreign_batches().is_ok();",
        }],
    ),
    caught(
        "released-address-opened-by-a-restore",
        "Restored tables open only what was open.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/nftables.rs",
            find: "subjects.iter().for_each(|subject| _ = self.open.remove(subject));",
            replace: "",
        }],
    ),
    caught(
        "new-address-before-its-lease",
        "A new address is installed only once the enforcer knows it.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip.rs",
            find: ".is_some_and(is_enforced)",
            replace: ".map(is_enforced).is_some()",
        }],
    ),
    caught(
        "failed-programs-taken-for-enforced",
        "Programs that could not be attached enforce nothing.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/lease/places.rs",
            find: "outcome.is_err() || edition < *first",
            replace: "edition < *first",
        }],
    ),
    caught(
        "new-interface-without-programs",
        "A new address waits for the programs on its interface.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/attachment_thread.rs",
            find: "order.homes.iter().try_for_each",
            replace: "order.homes.iter().take(0).try_for_each",
        }],
    ),
    caught(
        "proxy-arp-beside-the-holder",
        "The host's proxy ARP does not answer for a service address on its own interface.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/nftables/absent.rs",
            find: "rule.set_mark(ARP_MARK);",
            replace: "rule.set_mark(!ARP_MARK);",
        }],
    ),
    caught(
        "proxy-arp-beside-the-holder-in-bpf",
        "The same where a program enforces it.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/bpf.rs",
            find: "1, 2, own_link);",
            replace: "1, 2, PASS);",
        }],
    ),
    caught(
        "old-sockets-speak-after-a-stop",
        "No socket sends from a service address after the lease has been removed.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/nftables/absent.rs",
            find: "absent.follow(homes",
            replace: "absent.former.clear(); absent.follow(homes",
        }],
    ),
    caught(
        "old-sockets-speak-after-a-change",
        "Nor after the address has left the settings.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/nftables/absent.rs",
            find: "ipv6(&self.homes).chain(",
            replace: "ipv6(&[]).chain(",
        }],
    ),
    caught(
        "old-sockets-speak-after-a-restart",
        "Nor after a start without that address.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/nftables/absent.rs",
            find: "ips.map(Ipv6Addr::from)",
            replace: "ips.take(0).map(Ipv6Addr::from)",
        }],
    ),
    caught(
        "old-link-local-sockets-speak",
        "Nor from a link-local address that the host has on another interface.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/nftables/absent.rs",
            find: "&[0xfe, 0x80]",
            replace: "&[0xfe, 0xc0]",
        }],
    ),
    caught(
        "proxy-arp-after-a-stop",
        "Proxy ARP stays silent after the lease has been removed.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/lease.rs",
            find: "absent::leave(self.homes.as_deref().unwrap_or_default());",
            replace: "absent::leave(&[]);",
        }],
    ),
    caught(
        "proxy-arp-after-a-kill",
        "The same where the supervisor removes it.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/take_down.rs",
            find: ".iter().map(home)",
            replace: ".iter().take(0).map(home)",
        }],
    ),
    caught(
        "proxy-arp-by-an-earlier-rule",
        "The rules against proxy ARP come before the host's.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/nftables/absent/proxy.rs",
            find: ".min().unwrap_or(0)",
            replace: ".min().map_or(0, |_| 32_765)",
        }],
    ),
    caught(
        "proxy-rules-silence-the-host",
        "They let the host answer for an address that it has.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/nftables/absent/proxy.rs",
            find: "[LOOKUP, BLACKHOLE]",
            replace: "[BLACKHOLE]",
        }],
    ),
    caught(
        "absent-table-silences-a-vrf",
        "An address in a VRF is not taken for absent.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/nftables/absent.rs",
            find: "is_in_vrf(index)?.then_some(index)",
            replace: "is_in_vrf(index)?.then_some(0)",
        }],
    ),
    caught(
        "missing-absent-table-unreported",
        "A host that may speak for an absent address says so.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/nat_thread.rs",
            find: "self.absent_outcomes.send(outcome.clone());",
            replace: "",
        }],
    ),
    caught(
        "lease-trusts-a-slewed-clock",
        "A lease ends in time although a time daemon slows the clock of the kernel.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/lease.rs",
            find: "at_us: deadline_us - spared_us",
            replace: "at_us: deadline_us",
        }],
    ),
    caught(
        "slew-not-allowed-for",
        "The kernel may count a tenth less than has passed.",
        &[Change {
            file: "linux/crates/os/src/clock.rs",
            find: "span.scaled(9, 10)",
            replace: "span.scaled(99, 100)",
        }],
    ),
    caught(
        "decisions-on-a-slewed-clock",
        "Promises and authority count on a clock that no time daemon slews.",
        &[Change {
            file: "linux/crates/os/src/clock.rs",
            find: "Instant::from_micros(read_us(MonotonicRaw)",
            replace: "Instant::from_micros(read_us(Monotonic)",
        }],
    ),
    caught(
        "route-trusts-a-slewed-clock",
        "The supervisor withdraws a route in time on a slewed clock.",
        &[Change {
            file: "linux/crates/host/src/process/supervisor/overdue.rs",
            find: "left.fold(IDLE, Duration::min)",
            replace: "left.fold(IDLE, Duration::min).scaled(10, 9)",
        }],
    ),
];
