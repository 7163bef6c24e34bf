//! Rules about networks with several adapters on each node.

use crate::mutant::{Change, Mutant, caught};

const NETWORK: &str = "core/src/network.rs";
const CHOICE: &str = "core/src/network/choice.rs";

pub(super) const MUTANTS: &[Mutant] = &[
    caught(
        "adapter-blamed-in-doubt",
        "Who hears nobody and has nobody to compare with blames no adapter.",
        &[Change {
            file: NETWORK,
            find: "if self.others_meet || (is_unanswered && answered_elsewhere) {",
            replace: "if self.others_meet || answered_elsewhere || !is_several(self.others) {",
        }],
    ),
    caught(
        "deaf-peer-makes-mute",
        "Where a third station answers, it is not this node's adapter that nobody hears.",
        &[Change {
            file: NETWORK,
            find: "            if is_answered {\n                Verdict::Peer\n            } else if \
                   is_unanswered || is_several(heard) {",
            replace: "            if is_unanswered || is_answered || is_several(heard) {",
        }],
    ),
    caught(
        "witness-tells-who-meets",
        "A witness, which numbers its own links, does not tell who meets on one of this node's.",
        &[Change {
            file: "linux/crates/daemon/src/reachability/interface_failover.rs",
            find: "!member.is_witness() && echoes.any(",
            replace: "echoes.any(",
        }],
    ),
    caught(
        "adapter-returned-to-at-once",
        "An address returns only to an adapter that has been well for its hold-off.",
        &[Change {
            file: CHOICE,
            find: "self.since.map(|since| since + self.hold_off)",
            replace: "self.since",
        }],
    ),
    caught(
        "hold-off-never-grows",
        "An adapter that flaps is left alone for twice as long each time.",
        &[Change {
            file: CHOICE,
            find: "let doubled = self.hold_off.times(2).min(MOST_HOLD_OFF);",
            replace: "let doubled = self.hold_off.min(MOST_HOLD_OFF);",
        }],
    ),
    caught(
        "hold-off-without-end",
        "The hold-off of an adapter is bounded.",
        &[Change {
            file: CHOICE,
            find: "let doubled = self.hold_off.times(2).min(MOST_HOLD_OFF);",
            replace: "let doubled = self.hold_off.times(2);",
        }],
    ),
    caught(
        "dead-peer-is-a-flap",
        "The death of a peer is no failure of an adapter.",
        &[Change {
            file: CHOICE,
            find: "verdict.is_mine() || is_doubted",
            replace: "!verdict.is_proven()",
        }],
    ),
    caught(
        "moves-for-nothing",
        "An address leaves an adapter only for a better one.",
        &[Change {
            file: CHOICE,
            find: "let next = if rank(current) < best && best >= DOUBTFUL {",
            replace: "let next = if rank(current) <= best && rank(current) < PROVEN {",
        }],
    ),
    caught(
        "silence-of-the-dead-is-a-flap",
        "An adapter on which nobody else is alive has not failed.",
        &[Change { file: CHOICE, find: " && *verdict != Verdict::Alone;", replace: ";" }],
    ),
    caught(
        "taken-over-beside-ones-own",
        "What is taken over sits on the standby adapter first.",
        &[Change { file: CHOICE, find: ".skip(self as usize)", replace: "" }],
    ),
    caught(
        "taken-over-moves-ones-own",
        "Where an address that is taken over goes moves none of this node's own.",
        &[Change {
            file: CHOICE,
            find: "Origin::ALL.map(|origin| self.next(origin, best, now));",
            replace: "Origin::ALL.map(|_| self.next(Origin::Taken, best, now));",
        }],
    ),
    caught(
        "returns-to-any-adapter",
        "An address returns only to an adapter that comes before its own.",
        &[Change {
            file: CHOICE,
            find: "order.take_while(|at| *at != current).find(is_stable)",
            replace: "order.filter(|at| *at < current).find(is_stable)",
        }],
    ),
    caught(
        "other-adapters-answer",
        "The lease is in force on every interface: other subnets, tunnels and loopback.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/attachment.rs",
            find: "if hook.is_none() && !interface.is_up && !is_home {",
            replace: "if hook.is_none() && !is_home {",
        }],
    ),
    caught(
        "flushed-filter-leaves-address",
        "An address outlives its lease by seconds, also where somebody flushed the packet filter.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/lease.rs",
            find: "deadline_us.saturating_sub(now_us).div_ceil(SECOND_US) + BEYOND_S",
            replace: "u64::from(u32::MAX) + BEYOND_S",
        }],
    ),
    caught(
        "announced-elsewhere-and-open",
        "An address that another machine announces is closed at once, whatever the clocks say.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/bpf.rs",
            find: "self.code.emit(STORE_DOUBLE, RECORD, 0, Field::Deadline.offset(), 0);",
            replace: "",
        }],
    ),
    caught(
        "probe-reply-closes",
        "An answer to an ARP probe closes no lease.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/bpf.rs",
            find: "self.pass_probe_reply();",
            replace: "let _ = Self::pass_probe_reply;",
        }],
    ),
    caught(
        "reflection-hides-a-holder",
        "Where own frames come back, another holder's announcement still closes the lease.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/vmac.rs",
            find: "if sent == Sent::Other && vmac.is_reflected {",
            replace: "if vmac.is_reflected {",
        }],
    ),
    caught(
        "older-support-opens-again",
        "What another machine has announced is opened by support alone that was asked for later.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/bpf/word.rs",
            find: "if there != written && asked <= there {",
            replace: "if there != written && deadline <= there {",
        }],
    ),
    caught(
        "service-address-in-subnet",
        "A service address is never primary in a subnet of the host, which keeps its own address.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/host.rs",
            find: "index == LOOPBACK || !(self.has_host_address || is_link_local(ip))",
            replace: "!is_link_local(ip)",
        }],
    ),
    caught(
        "adapter-answers-before-it-is-prepared",
        "An adapter that has just come answers for no address that may be on another.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/nftables/rules.rs",
            find: ".out_name().outside(SPEAKERS).verdict(DROP);",
            replace: ".out_name().outside(SPEAKERS).verdict(ACCEPT);",
        }],
    ),
    caught(
        "number-of-an-adapter-that-went",
        "An adapter that went is none by which ARP may leave, whoever gets its name.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/interface_choice.rs",
            find: "self.arp_filter.as_mut().map(|arp_filter| arp_filter.forget(gone));",
            replace: "self.arp_filter.as_mut().map(|arp_filter| arp_filter.forget(gone & 0));",
        }],
    ),
    caught(
        "standby-answers-too",
        "An adapter of a network answers for its own addresses alone.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/interface_set.rs",
            find: "netlink.set_arp_ignore(adapter.index, OWN_ALONE)?;",
            replace: "netlink.set_arp_ignore(adapter.index, before)?;",
        }],
    ),
    caught(
        "address-on-two-adapters",
        "An address is deleted where it was before it is added anywhere else.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/interface_choice.rs",
            find: "                self.delete_if_there(*address, &installed)?;",
            replace: "                let _left = address;",
        }],
    ),
];
