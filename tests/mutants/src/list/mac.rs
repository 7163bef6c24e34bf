//! Rules about the hardware addresses of groups: who sends from there, and what is put back.

use crate::mutant::{Change, Mutant, caught};

pub(super) const MUTANTS: &[Mutant] = &[
    caught(
        "mac-without-lease",
        "The lease of a group covers its hardware address: once it is over no frame leaves from it.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/nftables/rules.rs",
            find: "(key_of(*mac)).outside(\"live\").verdict(DROP);",
            replace: "(key_of(*mac)).outside(\"live\").verdict(ACCEPT);",
        }],
    ),
    caught(
        "mac-without-lease-in-bpf",
        "The same where a program enforces it.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/bpf.rs",
            find: "        writer.judge_mac();",
            replace: "        let _ = ProgramWriter::judge_mac;",
        }],
    ),
    caught(
        "mac-lease-not-granted",
        "What is closed is what is opened: the hardware address with the addresses.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/vmac.rs",
            find: "places.extend(self.vmacs.as_ref().and_then(|vmacs| vmacs.subject(group)));",
            replace: "places.extend(None::<usize>);",
        }],
    ),
    caught(
        "mac-replaced-before-noted",
        "The original of an adapter is noted before it is replaced.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/vmac/leftover.rs",
            find: "        netlink.set_name(base.index, &mark.note(original), true)?;\n    }\n    \
                   netlink.set_mac(base.index, mac).map_err(",
            replace: "        netlink.set_mac(base.index, mac)?;\n        \
                      netlink.set_name(base.index, &mark.note(original), true)?;\n    }\n    \
                      netlink.set_mac(base.index, mac).map_err(",
        }],
    ),
    caught(
        "mac-left-by-an-earlier-life",
        "What an earlier life left is taken away before the first frame.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/vmac/leftover.rs",
            find: "        if layer.is_macvlan && mark.is_ours(&layer.name) {",
            replace: "        if layer.is_macvlan && mark.is_ours(&layer.name) && layer.mac.is_none() {",
        }],
    ),
    caught(
        "mac-not-restored-by-the-next-life",
        "The original is put back by the next life.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/vmac/leftover.rs",
            find: "                netlink.set_mac(layer.index, original)?;",
            replace: "",
        }],
    ),
    caught(
        "mac-switched-off-last",
        "The adapter of a group is switched off before anything else is given up.",
        &[
            Change {
                file: "linux/crates/net/src/virtual_ip.rs",
                find: "        let switched = self.switch_off(group);\n",
                replace: "",
            },
            Change {
                file: "linux/crates/net/src/virtual_ip.rs",
                find: "        let put_back = self.put_back(group);\n",
                replace: "        let put_back = self.put_back(group);\n        \
                          let switched = self.switch_off(group);\n",
            },
        ],
    ),
    caught(
        "mac-of-a-stranger-taken",
        "Where somebody else sends from the group's hardware address, it is not taken at the first \
         start.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/vmac.rs",
            find: "if members.any(|slot| slot.detection.is_probing()) {",
            replace: "if members.any(|slot| slot.detection.is_probing() && slot.is_installed) {",
        }],
    ),
    caught(
        "mac-at-two-adapters",
        "A group's hardware address is off on one adapter of a network before it is on on another.",
        &[
            Change {
                file: "linux/crates/net/src/virtual_ip/interface_choice.rs",
                find: "                self.switch_off(group)?;\n",
                replace: "",
            },
            Change {
                file: "linux/crates/net/src/virtual_ip/vmac.rs",
                find: "                self.switch_off_but(group, Some(index))?;\n",
                replace: "",
            },
        ],
    ),
];
