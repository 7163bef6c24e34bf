//! The contract of the kernel lease.

use crate::mutant::{Change, Mutant, caught};

pub(super) const MUTANTS: &[Mutant] = &[
    caught(
        "nat-answers-on-a-standby",
        "NAT gives no packet a service address that the host does not hold.",
        &[Change {
            file: "linux/src/net/address/nftables/rules.rs",
            find: "rule.marked(0).remote(LOCAL_SOURCE).verdict(DROP);",
            replace: "rule.marked(0).remote(LOCAL_SOURCE).verdict(ACCEPT);",
        }],
    ),
    caught(
        "nat-answers-local-programs",
        "NAT lets no host answer its own programs as an address that it does not hold.",
        &[Change {
            file: "linux/src/net/address/nftables/rules.rs",
            find: "self.add_around_nat(INPUT, [\"before_input_nat\", \"after_input_nat\"]);",
            replace: "",
        }],
    ),
    caught(
        "nat-answers-local-programs-in-bpf",
        "The same where a program enforces it.",
        &[Change {
            file: "linux/src/net/address/bpf.rs",
            find: "self.drop_unless_direct(other);",
            replace: "",
        }],
    ),
    caught(
        "nat-taken-for-transit",
        "Only what arrived with a service address as its source leaves with it while closed.",
        &[Change {
            file: "linux/src/net/address/bpf.rs",
            find: "self.code.jump_register(JUMP_EQUAL_REGISTER, 1, 2, no);",
            replace: "self.code.jump_register(JUMP_EQUAL_REGISTER, 1, 2, to);",
        }],
    ),
    caught(
        "nat-answers-after-a-stop",
        "A connection that DNAT has translated does not outlast the lease.",
        &[Change {
            file: "linux/src/net/address/conntrack.rs",
            find: "address(reply, SOURCE)? != asked",
            replace: "address(reply, SOURCE)? == asked",
        }],
    ),
    caught(
        "closed-for-less-than-installed",
        "An address stays closed until the kernel has deleted it.",
        &[Change {
            file: "linux/src/net/address/lease.rs",
            find: "let needed_us = installed_us.saturating_add(DELETED_WITHIN_US);",
            replace: "let needed_us = installed_us.saturating_sub(OUTLIVES_US);",
        }],
    ),
    caught(
        "removed-filter-stays-away",
        "A filter that somebody removes is put back.",
        &[Change {
            file: "linux/src/net/address/guard.rs",
            find: "_ => clsact::interface_of(&message),",
            replace: "_ => clsact::interface_of(&message).filter(|_| false),",
        }],
    ),
    caught(
        "direct-routing-deleted",
        "A service address that the administrator has on loopback is left alone.",
        &[Change {
            file: "linux/src/net/address/footprint.rs",
            find: "(address.index == LOOPBACK && !self.is_on_loopback)",
            replace: "(address.index == 0 && !self.is_on_loopback)",
        }],
    ),
    caught(
        "link-local-deleted-everywhere",
        "A link-local address is lifesign's on its own interface only.",
        &[Change {
            file: "linux/src/net/address/footprint.rs",
            find: "        !is_link_local(self.ip)\n",
            replace: "        is_link_local(self.ip) == is_link_local(address.ip)\n",
        }],
    ),
    caught(
        "secondary-address-lost",
        "No other address goes with a service address.",
        &[Change {
            file: "linux/src/net/address/take_down.rs",
            find: "netlink.set_ipv4(index, setting, 1)?;",
            replace: "",
        }],
    ),
    caught(
        "peer-fought-after-a-pause",
        "An address is defended only with support that was asked for after the other's claim.",
        &[Change {
            file: "linux/src/net/address/lease.rs",
            find: "take_if(|since_us| *since_us < asked_us)",
            replace: "take_if(|since_us| *since_us < asked_us + term.span_us)",
        }],
    ),
];
