//! Rules about what shows clients the way: who may change a name, and how long a route stands.

use crate::mutant::{Change, Mutant, caught};

pub(super) const MUTANTS: &[Mutant] = &[
    caught(
        "newer-name-taken",
        "A name that a newer holder has is not taken from it.",
        &[Change {
            file: "linux/crates/host/src/process/agent/built_in/record.rs",
            find: "let is_older = other.token < own.token || other == own;",
            replace: "let is_older = true;",
        }],
    ),
    caught(
        "name-taken-without-condition",
        "A name changes hands on the condition that its token is still what was read.",
        &[Change {
            file: "linux/crates/host/src/process/agent/built_in/primary.rs",
            find: "Some(text) => (Class::IN, text_data(text)),",
            replace: "Some(_) => (Class::ANY, Vec::new()),",
        }],
    ),
    caught(
        "name-of-others-taken-away",
        "A stop takes away what is there under its own token alone.",
        &[Change {
            file: "linux/crates/host/src/process/agent/built_in/record.rs",
            find: "mark.filter(|mark| mark.holder == *holder && !mark.is_stopped) else {",
            replace: "mark.filter(|mark| !mark.is_stopped) else {",
        }],
    ),
    caught(
        "stopped-name-forgotten",
        "The token of a name outlives its stop.",
        &[Change {
            file: "linux/crates/host/src/process/agent/built_in/record.rs",
            find: "Some(rest) => (rest, true),",
            replace: "Some(_) => return None,",
        }],
    ),
    caught(
        "unsigned-answer-believed",
        "What a name server says is believed under its signature alone.",
        &[Change {
            file: "linux/crates/host/src/process/agent/built_in/primary.rs",
            find: "Err(error) => *noted = Noted::Unsigned(self.distrust(error)),",
            replace: "Err(_) => return Message::read(answer).map(|(answer, _)| Ok(answer)),",
        }],
    ),
    caught(
        "route-outlives-address",
        "What takes an address down withdraws its route: a release, a supervisor, the next start.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/take_down.rs",
            find: "let mut first = route::withdraw(netlink, &ips).map(drop);",
            replace: "let mut first = route::withdraw(netlink, &ips[..0]).map(drop);",
        }],
    ),
    caught(
        "route-of-the-frozen",
        "A route whose time is over goes also while the daemon does not get on.",
        &[Change {
            file: "linux/crates/host/src/process/supervisor/overdue.rs",
            find: "let said = match self.take_down.withdraw(routes) {",
            replace: "let said = match self.take_down.withdraw(&[]) {",
        }],
    ),
    caught(
        "route-of-the-host-replaced",
        "A route of a group never takes the place of one of the host.",
        &[Change {
            file: "linux/crates/net/src/gateway/kernel.rs",
            find: "libc::NLM_F_CREATE | libc::NLM_F_EXCL",
            replace: "libc::NLM_F_CREATE | libc::NLM_F_REPLACE",
        }],
    ),
    caught(
        "route-to-nobody",
        "A route leads to an address that is on this machine.",
        &[Change {
            file: "linux/crates/host/src/process/agent/built_in/route.rs",
            find: "if !installed.iter().any(|address| address.ip == self.ip) {",
            replace: "if installed.is_empty() {",
        }],
    ),
    caught(
        "route-withdrawn-late",
        "What leads clients to a group starts last and is withdrawn before anything stops.",
        &[Change {
            file: "linux/crates/host/src/config/built_in.rs",
            find: "behind.iter().find(|other| !other.leads_clients())",
            replace: "behind.iter().find(|_| false)",
        }],
    ),
    caught(
        "route-without-lease",
        "A route leads to an address of its group, which the kernel lease guards.",
        &[Change {
            file: "linux/crates/host/src/config/built_in.rs",
            find: "if !addresses.iter().any(|address| address.ip == plan.ip) {",
            replace: "if addresses.is_empty() {",
        }],
    ),
];
