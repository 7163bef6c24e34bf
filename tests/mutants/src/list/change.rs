//! Changes of the settings while the cluster runs.

use crate::mutant::{Change, Mutant, caught};

pub(super) const MUTANTS: &[Mutant] = &[
    caught(
        "start-under-two-numbers",
        "A witness echoes each start once, whether it speaks by its number or by its name.",
        &[Change {
            file: "core/src/peer/table.rs",
            find: "peer.dismiss(boot);",
            replace: "peer.dismiss(BootId::new(!boot.bits()));",
        }],
    ),
    caught(
        "votes-of-one-settings",
        "While settings change, a holder needs a quorum by both.",
        &[Change {
            file: "core/src/engine/settings.rs",
            find: "let Some(next) = self.member.change.next() else { return present };",
            replace: "let Some(next) = None::<crate::change::Next> else { return present };",
        }],
    ),
    caught(
        "change-over-by-new-votes",
        "A change is over only once a quorum by the present settings has accepted it, too.",
        &[Change {
            file: "core/src/engine/consent.rs",
            find: "            && self.config.quorum.is_met_by(accepted)",
            replace: "",
        }],
    ),
    caught(
        "change-over-unaccepted",
        "A change is over only once quorums have accepted it, and not when they know of it.",
        &[Change {
            file: "core/src/member/settings.rs",
            find: "told.progress.has(Progress::ACCEPTED)",
            replace: "true",
        }],
    ),
    caught(
        "acceptance-forgotten",
        "A voter remembers after a restart which change it has accepted.",
        &[Change {
            file: "core/src/change.rs",
            find: "let next = match saved.accepted {",
            replace: "let saved = Record { accepted: None, ..saved };\n        let next = match saved.accepted {",
        }],
    ),
    caught(
        "acceptance-told-early",
        "A voter says that it has accepted a change once that is saved.",
        &[Change {
            file: "core/src/change.rs",
            find: "self.accepted_in(&self.saved) == self.next()",
            replace: "self.bound() == self.next()",
        }],
    ),
    caught(
        "promise-to-any-epoch",
        "A voter supports only whoever counts the votes in force.",
        &[Change {
            file: "core/src/change.rs",
            find: "let is_same = self.has(counted.version);",
            replace: "let is_same = true;",
        }],
    ),
    caught(
        "accepted-with-old-promises",
        "A voter accepts a change once nobody holds anything by the present votes alone.",
        &[Change {
            file: "core/src/change.rs",
            find: "next.is_some() && settled && !is_saving",
            replace: "next.is_some() && !is_saving",
        }],
    ),
    caught(
        "members-by-place",
        "Members are known by their names, wherever they stand in a file.",
        &[Change {
            file: "core/src/member/settings.rs",
            find: "let sender = self.names.learn(settings.name, calls, is_free);",
            replace: "let sender = Some((header.sender, false)).filter(|(node, _)| is_free(*node) || true);",
        }],
    ),
    caught(
        "new-member-counts",
        "A server without memory takes no part until it was told what is in force.",
        &[Change {
            file: "core/src/change.rs",
            find: "Self { memory: Memory::New(from), ..Self::default() }",
            replace: "Self::default()",
        }],
    ),
    caught(
        "empty-disk-counts",
        "A server with an empty disk takes no part in a cluster that has changed its settings.",
        &[Change {
            file: "core/src/change.rs",
            find: "let is_changed = version.epoch > self.version.epoch || has_begun;",
            replace: "let is_changed = version.epoch > self.version.epoch && has_begun && false;",
        }],
    ),
    caught(
        "numbers-of-other-settings",
        "Numbers in a frame of version 1 count only if its sender means the same by them.",
        &[Change {
            file: "core/src/change.rs",
            find: "        is_known || self.version == Version::default()",
            replace: "        is_known || true",
        }],
    ),
    caught(
        "made-up-number",
        "A member whose number is not one of the settings in force says its name.",
        &[Change {
            file: "core/src/change.rs",
            find: "!matches!(self.memory, Memory::New(_) | Memory::Taught)",
            replace: "!matches!(self.memory, Memory::New(_))",
        }],
    ),
    caught(
        "older-change-accepted",
        "A voter accepts no change that was begun under an older token than it has promised.",
        &[Change { file: "core/src/change.rs", find: " && next.ballot >= lock", replace: "" }],
    ),
    caught(
        "those-behind-still-supported",
        "Who has accepted a change supports nobody any more who is one epoch behind.",
        &[Change {
            file: "core/src/change.rs",
            find: "(is_same || is_behind) && holds && !is_bound",
            replace: "(is_behind && holds) || (is_same && holds && !is_bound)",
        }],
    ),
    caught(
        "longer-promise-at-once",
        "When promises become longer, authority does so with the first frame that asks for them.",
        &[Change {
            file: "core/src/engine/settings.rs",
            find: "self.settings.taken.as_ref().filter(|(taken, _)| since <= *taken);",
            replace: "self.settings.taken.as_ref().filter(|(taken, _)| since < *taken && since > *taken);",
        }],
    ),
    caught(
        "taken-away-too-late",
        "What the next settings take from a server is down before it counts their votes.",
        &[Change {
            file: "core/src/engine/settings.rs",
            find: "            settings?.rank(self.config.me)?;\n",
            replace: "",
        }],
    ),
    caught(
        "empty-batch-sent",
        "No empty batch goes to nftables: before Linux 6.10 it is never answered.",
        &[Change {
            file: "linux/crates/net/src/virtual_ip/nftables/batch.rs",
            find: "if self.sequence == self.first {",
            replace: "if false {",
        }],
    ),
    caught(
        "agent-run-before-acceptance",
        "A server runs no agent of a text that it has yet to accept.",
        &[Change {
            file: "linux/crates/daemon/src/loading.rs",
            find: "Places::here().settle(&mut parsed.settings);",
            replace: "let me = own_node(options, &parsed.settings).unwrap();\n\
                _ = preflight::prepare_agents(&mut parsed.settings, me, (\"\", \"\"), None);",
        }],
    ),
    caught(
        "change-ends-during-a-stop",
        "A holder without the next quorum stops its services before it counts both votes.",
        &[Change {
            file: "core/src/engine/settings.rs",
            find: "if self.stops_before_counting(id, next) {",
            replace: "if false {",
        }],
    ),
];
