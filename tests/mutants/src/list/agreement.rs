//! Rules around a change: the first meeting, `apply`, witnesses and their keys, and `recover`.

use crate::mutant::{Change, Mutant, caught};

pub(super) const MUTANTS: &[Mutant] = &[
    caught(
        "service-moves-while-up",
        "Both groups of a service that moves are restarted.",
        &[Change {
            file: "linux/crates/host/src/config/change/moves.rs",
            find: "losers\n        .chain(gainers)",
            replace: "losers\n        .chain(gainers.take(0))",
        }],
    ),
    caught(
        "file-beats-memory",
        "A node starts with the configuration that it remembers as active, whatever its file says.",
        &[Change {
            file: "linux/crates/host/src/agreement/startup_config.rs",
            find: "Memory::Agreed(agreed) => *agreed,",
            replace: "Memory::Agreed(agreed) => Agreed { texts: Vec::new(), ..*agreed },",
        }],
    ),
    caught(
        "removed-node-keeps-its-number",
        "A removed node that still runs does not go on with a number that another node gets.",
        &[Change {
            file: "linux/crates/host/src/config/numbers.rs",
            find: "self.node(name).map_or(is_vacant, |place| place == me)",
            replace: "self.node(name).is_none_or(|place| place == me)",
        }],
    ),
    caught(
        "removed-group-is-forgotten-while-up",
        "A node that has missed the removal of a group still stops its services.",
        &[Change {
            file: "linux/crates/host/src/config/change/active.rs",
            find: "count.max(next.groups.len())",
            replace: "count.min(0).max(next.groups.len())",
        }],
    ),
    caught(
        "witness-key-on-a-server",
        "Only its witness uses a derived key.",
        &[Change {
            file: "linux/crates/host/src/config/key/derived.rs",
            find: ".filter(|owner| Some(*owner) != user)",
            replace: ".filter(|owner| user.is_some_and(|it| it != *owner))",
        }],
    ),
    caught(
        "witness-speaks-for-others",
        "Under a derived key only its witness speaks.",
        &[Change {
            file: "core/node/src/witness_keys.rs",
            find: "frame.header.sender == witness && ",
            replace: "",
        }],
    ),
    caught(
        "witness-gives-orders",
        "No order counts under a derived key.",
        &[Change {
            file: "core/node/src/witness_keys.rs",
            find: "frame.admin.is_none() && ",
            replace: "",
        }],
    ),
    caught(
        "unverified-frame-resealed",
        "Only a frame with a right tag under a derived key is sealed with the cluster's key.",
        &[Change {
            file: "core/node/src/witness_keys.rs",
            find: "Ok(_) | Err(FrameError::Body)",
            replace: "Ok(_) | Err(FrameError::Body | FrameError::Tag)",
        }],
    ),
    caught(
        "dongle-changes-frames",
        "A relayed frame needs the tag that its server has made.",
        &[Change {
            file: "core/node/src/witness_keys.rs",
            find: "*place = *tag;",
            replace: "let _: (&mut [u8; TAG_LEN], _) = (place, tag);",
        }],
    ),
    caught(
        "fetched-text-unsaved",
        "A server saves the text of settings that it has fetched.",
        &[Change {
            file: "core/node/src/node/agreement.rs",
            find: "if self.engine.has_agreed() {",
            replace: "if false {",
        }],
    ),
    caught(
        "refused-file-stays",
        "A file that is refused is taken back everywhere.",
        &[Change {
            file: "core/node/src/apply/leader.rs",
            find: "if has_failed => Stage::Withdrawing,",
            replace: "if has_failed => Stage::Refused,",
        }],
    ),
    caught(
        "vote-called-off",
        "A file is not called off once the vote has begun.",
        &[Change {
            file: "core/node/src/apply/leader.rs",
            find: "is_in_force || here.has_changed_since(self.epoch),",
            replace: "is_in_force,",
        }],
    ),
    caught(
        "first-meeting-forgotten",
        "Servers remember the settings of their first meeting.",
        &[Change {
            file: "core/src/engine/founding.rs",
            find: "&& self.has_met() {",
            replace: "&& self.has_met() && false {",
        }],
    ),
    caught(
        "absence-is-consent",
        "A change waits for a server that is absent.",
        &[Change {
            file: "core/src/engine/consent.rs",
            find: "(silent.difference(excused), quorum",
            replace: "(silent.intersection(excused).difference(excused), quorum",
        }],
    ),
    caught(
        "empty-disk-trusted",
        "In an established cluster, a member with an empty disk is taught before it votes.",
        &[Change {
            file: "core/src/member/founding.rs",
            find: "self.change.distrust_empty_disk();",
            replace: "",
        }],
    ),
    caught(
        "first-change-taken-for-forgotten",
        "A member that has voted for a change has not forgotten it.",
        &[Change {
            file: "core/src/member/settings.rs",
            find: "if is_promised && self.founding.is_on {",
            replace: "if false {",
        }],
    ),
    caught(
        "ended-change-begun-again",
        "What a voter says of a change counts in its own epoch only.",
        &[Change {
            file: "core/src/engine/change_lock.rs",
            find: "it.epoch == epoch || !is_on",
            replace: "it.epoch <= epoch || !is_on",
        }],
    ),
    caught(
        "other-services-ignored",
        "Servers with other services under one digest do not work together.",
        &[Change {
            file: "core/src/member/founding.rs",
            find: "is_same_machine && bindings.services == own.services;",
            replace: "is_same_machine;",
        }],
    ),
    caught(
        "moving-witness-votes",
        "A witness that moves has no vote by the next settings.",
        &[Change {
            file: "core/src/engine/terms.rs",
            find: "= (terms, wish);",
            replace: "= (Terms { replaced: NodeSet::EMPTY, ..terms }, wish);",
        }],
    ),
    caught(
        "proposed-member-keeps-its-promise",
        "The promise of a new member counts only for the proposal under which it was made.",
        &[Change {
            file: "core/src/engine/settings.rs",
            find: "self.set_members(active);",
            replace: "",
        }],
    ),
    caught(
        "proposed-member-heard-late",
        "A new member's answer counts only if it answers a frame sent under this proposal.",
        &[Change {
            file: "core/src/engine/settings.rs",
            find: "self.outdate_echoes(members.difference(active));",
            replace: "let _unused = members;",
        }],
    ),
    caught(
        "replaced-witness-keeps-its-promise",
        "A witness's promise of a group does not count for the machine that replaces it.",
        &[Change {
            file: "core/src/engine/terms.rs",
            find: "group.support.forget(terms.replaced)",
            replace: "group.support.forget(NodeSet::EMPTY)",
        }],
    ),
    caught(
        "replaced-witness-keeps-the-lock",
        "A witness's promise of the change lock does not count for the machine that replaces it.",
        &[Change {
            file: "core/src/engine/terms.rs",
            find: "self.settings.lock.forget(terms.replaced);",
            replace: "",
        }],
    ),
    caught(
        "outdated-answers-count-again",
        "Replacing a witness does not make the late answers of new members count again.",
        &[Change {
            file: "core/src/engine/terms.rs",
            find: "{ members.union(earlier) }",
            replace: "{ members.union(earlier.intersection(members)) }",
        }],
    ),
    caught(
        "links-of-an-earlier-proposal",
        "A node that has fetched a proposal no longer asks the new members of its own file.",
        &[Change {
            file: "core/node/src/node/agreement.rs",
            find: "self.out.push(Effect::Narrow);",
            replace: "",
        }],
    ),
    caught(
        "service-in-two-groups",
        "A group is down before another one gets its service.",
        &[Change {
            file: "core/src/engine/settings.rs",
            find: "let restarted = self.terms.read.restarted;",
            replace: "let restarted = GroupSet::EMPTY;",
        }],
    ),
    caught(
        "ended-group-unfenced",
        "A guarded group ends only once its silent holder is fenced.",
        &[Change {
            file: "core/src/engine/feasibility.rs",
            find: "(is_on && is_unguarded) ||",
            replace: "(!is_on && is_unguarded) ||",
        }],
    ),
    caught(
        "witness-keeps-its-timing",
        "A witness takes heartbeat and dead time from its servers.",
        &[Change {
            file: "core/src/witness/timing.rs",
            find: "extension.filter(|_| is_current)",
            replace: "extension.filter(|_| is_current && false)",
        }],
    ),
    caught(
        "learned-promise-unsaved",
        "A witness saves the length of a promise before it makes it.",
        &[Change {
            file: "core/src/witness/timing.rs",
            find: "raise_longest(learned.needed.min(learned.least_saved))",
            replace: "raise_longest(learned.needed)",
        }],
    ),
    caught(
        "old-disk-shortens-the-wait",
        "After its start a witness waits for as long as its servers promise.",
        &[Change {
            file: "core/src/witness/timing.rs",
            find: "started: Some(self.now),",
            replace: "started: None,",
        }],
    ),
    caught(
        "recovery-from-the-living",
        "Nobody is declared gone who is heard.",
        &[Change {
            file: "core/src/engine/recovery.rs",
            find: "find(|member| self.is_heard(*member))",
            replace: "find(|member| self.is_heard(*member) && false)",
        }],
    ),
    caught(
        "recovery-undone",
        "A recovery is later than every change that the survivors have missed.",
        &[Change {
            file: "core/src/change.rs",
            find: "const LEAP: u32 = 1000;",
            replace: "const LEAP: u32 = 1;",
        }],
    ),
    caught(
        "fork-stays",
        "Of two configurations with one epoch, one counts once their members have met.",
        &[Change {
            file: "core/src/engine/fork.rs",
            find: "None => told.epoch == own.epoch && !is_starting,",
            replace: "None => false,",
        }],
    ),
    caught(
        "holder-yields-to-who-returns",
        "The configuration of a holder wins against that of a member that has just started.",
        &[Change {
            file: "core/src/engine/fork.rs",
            find: "true => Version { epoch: epoch.saturating_add(1), ..own },",
            replace: "true => Version { epoch, digest },",
        }],
    ),
    caught(
        "voter-sides-with-who-returns",
        "A voter that supports a holder takes no configuration from a member that has just started.",
        &[Change {
            file: "core/src/member/settings.rs",
            find: "if told.progress.has(Progress::NEW) || waits {",
            replace: "if told.progress.has(Progress::NEW) {",
        }],
    ),
    caught(
        "start-beside-the-other-side",
        "No group starts while a server of the other side of a recovery has one up.",
        &[Change {
            file: "core/src/engine/obstacle.rs",
            find: "unfenced.or_else(|| self.holder_of_other_side().map(Obstacle::HeldBy))",
            replace: "unfenced",
        }],
    ),
    caught(
        "outdated-recovery-believed",
        "Who was gone by an outdated configuration has to be declared gone again.",
        &[Change {
            file: "core/src/engine/recovery.rs",
            find: "if self.has_settings() { self.gone() } else { NodeSet::EMPTY }",
            replace: "self.gone()",
        }],
    ),
    caught(
        "renamed-holder-fenced",
        "A change that adds a silent node moves no group whose next holder would fence that node.",
        &[Change {
            file: "core/src/engine/feasibility.rs",
            find: "new.difference(peers.alive().union(expected))",
            replace: "NodeSet::EMPTY",
        }],
    ),
    caught(
        "passed-configuration-kept",
        "A node forgets the members of a configuration that the others have already replaced.",
        &[Change {
            file: "core/node/src/node/agreement.rs",
            find: "self.reload.offered.is_some_and(is_fetched)",
            replace: "self.reload.offered.is_some_and(is_fetched) && false",
        }],
    ),
    caught(
        "passed-configuration-offered",
        "Nor does it take one that they have replaced while it was loaded.",
        &[Change {
            file: "linux/crates/host/src/agreement/decisions.rs",
            find: "to.node.engine().missing_settings() != Some(known.digest())",
            replace: "to.node.engine().missing_settings() != Some(known.digest()) && false",
        }],
    ),
    caught(
        "mark-of-a-node-left-behind",
        "A file gets no mark from a node that has missed a change.",
        &[Change {
            file: "linux/crates/host/src/agreement/decisions.rs",
            find: "!told.progress.has(Progress::OUTSIDE)",
            replace: "(!told.progress.has(Progress::OUTSIDE) || true)",
        }],
    ),
    caught(
        "vacant-group-makes-a-member",
        "A removed node takes the witness from nobody, whatever stands at vacant numbers.",
        &[Change {
            file: "core/src/engine/consent.rs",
            find: "!self.settings.absent.contains(*id)",
            replace: "!self.settings.absent.contains(*id) || true",
        }],
    ),
    caught(
        "replication-by-one-file",
        "The nodes agree on which services have a floor, and which wait for replicas.",
        &[Change {
            file: "linux/crates/host/src/agreement/numbered_config.rs",
            find: "parts.has_replication |=",
            replace: "parts.has_replication &=",
        }],
    ),
    caught(
        "floor-lost-before-the-agreement",
        "A service keeps its floor until the nodes have agreed that it has none.",
        &[Change {
            file: "linux/crates/host/src/config/change/moves.rs",
            find: "is_weaker = protects_less(group, old);",
            replace: "is_weaker = protects_less(group, old) && false;",
        }],
    ),
];
