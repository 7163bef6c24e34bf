//! Rules about serial lines, the dongle behind them, and its hand on reset lines.

use crate::mutant::{Change, Fate, Mutant, caught};

pub(super) const MUTANTS: &[Mutant] = &[
    // Lines and the relay.
    caught(
        "check-ignored",
        "A message on a line whose check is wrong is dropped.",
        &[Change {
            file: "core/src/stream.rs",
            find: "if CHECK.checksum(message) == u16::from_le_bytes(*check) {",
            replace: "if CHECK.checksum(message) == u16::from_le_bytes(*check) || true {",
        }],
    ),
    caught(
        "relay-of-anything",
        "Only frames with a right tag are passed on.",
        &[Change {
            file: "firmware/src/dongle.rs",
            find: "(FrameError::Tag)) => self.alarm(port, What::Forged(port.number())),",
            replace: "(FrameError::Tag)) => self.forward(port, message),",
        }],
    ),
    caught(
        "relayed-twice",
        "A frame is passed on once.",
        &[Change {
            file: "core/src/relay.rs",
            find: "if !self.is_newest(&header) {",
            replace: "if false {",
        }],
    ),
    caught(
        "old-starts-circle",
        "Frames of an old start are remembered beside those of a new one.",
        &[Change {
            file: "core/src/relay.rs",
            find: "start.sender != sender || start.boot != boot",
            replace: "start.sender != sender",
        }],
    ),
    caught(
        "older-state-kept",
        "A newer frame takes the place of an older one that waits.",
        &[Change {
            file: "core/src/relay.rs",
            find: ".filter(|slot| slot.origin == origin)",
            replace: ".filter(|slot| slot.origin == origin && false)",
        }],
    ),
    caught(
        "turn-lost",
        "A frame that takes another's place takes its turn.",
        &[Change { file: "core/src/relay.rs", find: "*to = place;", replace: "" }],
    ),
    caught(
        "stuck-port-starves-others",
        "Where room is short, the port with the longest queue loses.",
        &[Change {
            file: "core/src/relay.rs",
            find: ".max_by_key(|port| self.queue(*port))",
            replace: ".filter(|port| self.queue(*port) > 0).min_by_key(|port| self.queue(*port))",
        }],
    ),
    // Who may have whom reset.
    caught(
        "reset-without-promise",
        "A reset is for the claim that the dongle has promised the group to.",
        &[Change {
            file: "core/src/witness.rs",
            find: "if !is_favoured || promised.is_none_or(|promise| promise.to != to) {",
            replace: "if !is_favoured {",
        }],
    ),
    caught(
        "reset-unsealed",
        "A request for a reset is obeyed only if a key of the cluster has sealed it.",
        &[Change {
            file: "firmware/src/dongle/request.rs",
            find: "filter(|_| signed == Signed::Yes)",
            replace: "filter(|_| signed == Signed::Yes || true)",
        }],
    ),
    caught(
        "reset-by-the-other-side",
        "A reset is for the favoured side.",
        &[Change {
            file: "core/src/witness.rs",
            find: "if !is_favoured || promised.is_none_or(|promise| promise.to != to) {",
            replace: "if promised.is_none_or(|promise| promise.to != to) {",
        }],
    ),
    caught(
        "reset-of-the-living",
        "Nobody is reset whom the dongle hears.",
        &[Change {
            file: "core/src/witness.rs",
            find: "if peer.session().is_some() || arm.target == arm.id.asker {",
            replace: "if arm.target == arm.id.asker {",
        }],
    ),
    caught(
        "reset-of-another-start",
        "A reset is for the start that it names.",
        &[Change {
            file: "core/src/witness.rs",
            find: "if is_other {",
            replace: "if is_other && false {",
        }],
    ),
    caught(
        "reset-of-who-has-left",
        "Nobody is reset who has left in good order.",
        &[Change {
            file: "core/src/witness.rs",
            find: "if let Some(Ending::Left(_)) = ending {",
            replace: "if let (Some(Ending::Left(_)), true) = (ending, false) {",
        }],
    ),
    // The two steps.
    caught(
        "number-used-again",
        "The number of an armed line is good for one second step.",
        &[Change {
            file: "core/src/reset.rs",
            find: "                self.state = State::Idle;\n                allows(&arm)?;\n",
            replace: "                allows(&arm)?;\n",
        }],
    ),
    caught(
        "fired-without-a-look",
        "At the second step the dongle looks again.",
        &[Change {
            file: "core/src/reset.rs",
            find: "                self.state = State::Idle;\n                allows(&arm)?;\n",
            replace: "                self.state = State::Idle;\n",
        }],
    ),
    caught(
        "pulse-too-soon",
        "Between two pulses there is some time.",
        &[Change {
            file: "core/src/reset.rs",
            find: "if self.ended.is_some_and(|ended| now.since(ended) < self.distance) {",
            replace: "if false {",
        }],
    ),
    caught(
        "pulse-unseen",
        "A pulse is acknowledged only if the line was seen to follow.",
        &[Change { file: "core/src/reset.rs", find: "*followed &= follows;", replace: "" }],
    ),
    caught(
        "pulse-unread",
        "What the line reads as is asked of the pins.",
        &[Change {
            file: "firmware/src/dongle/reset_lines.rs",
            find: "lines.covers(self.expected)",
            replace: "lines.covers(lines)",
        }],
    ),
    caught(
        "any-answer",
        "An asker takes answers to its present request alone.",
        &[Change {
            file: "core/src/reset.rs",
            find: "if answer.id != self.arm.id || self.is_done() {",
            replace: "if self.is_done() {",
        }],
    ),
    // The server that asks, and the dongle's own start.
    Mutant {
        fate: Fate::Covered {
            because: "A request goes out only while its claim waits for nothing but the proof.",
            both: "fenced-and-reset-without-quorum",
        },
        ..caught(
            "fenced-without-quorum",
            "Nobody is to be fenced for a claim without quorum and consent.",
            &[FENCED_WITHOUT_QUORUM],
        )
    },
    caught(
        "fenced-and-reset-without-quorum",
        "Nobody is fenced, and no reset is asked for, for a claim without quorum and consent.",
        &[FENCED_WITHOUT_QUORUM, RESET_WITHOUT_QUORUM],
    ),
    caught(
        "untested-line-counts",
        "A reset proves nothing unless the line was seen to work.",
        &[Change {
            file: "core/node/src/reset_line.rs",
            find: "reset.asker.is_done() && self.tested.contains(arm.target)",
            replace: "reset.asker.is_done()",
        }],
    ),
    caught(
        "line-tested-on-anybody",
        "A line is tested on a server that runs in the named start.",
        &[Change {
            file: "core/src/witness.rs",
            find: "is_some_and(|session| Some(session.boot) == arm.target_boot);",
            replace: "is_none_or(|_| true);",
        }],
    ),
    caught(
        "dongle-without-boot-wait",
        "A dongle that was reset waits out what it may have promised.",
        &[
            WAIT_FORGOTTEN,
            Change {
                file: "firmware/src/dongle/saving.rs",
                find: "self.boot, tokens, now)",
                replace: "self.boot, tokens, now - memory.wait - memory.wait)",
            },
        ],
    ),
    caught(
        "dongle-forgets-longer-promises",
        "A dongle with new settings waits out the longer promises that it made under the old ones.",
        &[
            WAIT_FORGOTTEN,
            Change {
                file: "firmware/src/dongle/saving.rs",
                find: "learn_from_cluster(None, memory.wait)",
                replace: "learn_from_cluster(None, config.longest_promise)",
            },
        ],
    ),
    caught(
        "dongle-forgets-tokens",
        "A dongle that was reset takes every token that may have been used for old.",
        &[Change {
            file: "firmware/src/dongle/saving.rs",
            find: "self.boot, tokens, now)",
            replace: "self.boot, Token(0), now)",
        }],
    ),
    caught(
        "used-token-waits",
        "A claim under a token that somebody else has used makes way for a new one.",
        &[Change {
            file: "core/src/engine/candidate.rs",
            find: "|| (waited && it.token == token)",
            replace: "",
        }],
    ),
    caught(
        "reset-without-quorum",
        "A reset is asked for only as long as the claim that needs it has a quorum and consent.",
        &[RESET_WITHOUT_QUORUM],
    ),
    // What it remembers, and whom it knows.
    caught(
        "dongle-forgets-change",
        "A dongle that was reset is bound by the change that it has accepted.",
        &[Change {
            file: "firmware/src/dongle/saving.rs",
            find: "(true, store.record())",
            replace: "(true, None)",
        }],
    ),
    caught(
        "provisioning-forgets-change",
        "New settings from the same cluster leave what a dongle has accepted.",
        &[Change {
            file: "firmware/src/dongle/saving.rs",
            find: "record.filter(|_| *is_same_member)",
            replace: "record.filter(|_| false)",
        }],
    ),
    caught(
        "unsaved-counts",
        "A dongle acts only on what its flash has taken.",
        &[Change { file: "firmware/src/dongle/saving.rs", find: "saved.is_ok()", replace: "true" }],
    ),
    caught(
        "new-dongle-votes",
        "A dongle without a record has to be taught once the cluster has changed.",
        &[Change {
            file: "firmware/src/dongle/saving.rs",
            find: "None => witness.handle_empty_disk(),",
            replace: "None => {}",
        }],
    ),
    caught(
        "erase-while-relaying",
        "Flash is not erased while servers hear each other through the dongle alone.",
        &[Change {
            file: "firmware/src/dongle/saving.rs",
            find: "are_all_heard && has_bypass",
            replace: "are_all_heard",
        }],
    ),
    caught(
        "erase-while-voting",
        "Flash is not erased while a holder needs the dongle's vote.",
        &[Change {
            file: "firmware/src/dongle/saving.rs",
            find: "are_all_heard && has_bypass",
            replace: "has_bypass",
        }],
    ),
    caught(
        "erase-while-a-server-starts",
        "Flash is not erased while a living server has not promised a group to its holder.",
        &[Change { file: "firmware/src/dongle/saving.rs", find: " && all_vote", replace: "" }],
    ),
    caught(
        "nonces-repeated",
        "A start that was not counted encrypts nothing.",
        &[Change { file: "firmware/src/dongle.rs", find: ".filter(|_| may_send)", replace: "" }],
    ),
    caught(
        "line-by-number",
        "A reset line is found by the name of its server.",
        &[Change {
            file: "firmware/src/dongle/reset_lines.rs",
            find: "setup.number(name).or_else(",
            replace: "Some(number).or_else(",
        }],
    ),
    caught(
        "living-by-number",
        "Whether the target of a reset lives is judged by its name.",
        &[Change {
            file: "core/src/witness.rs",
            find: "by_name.or(by_start)",
            replace: "by_start",
        }],
    ),
    caught(
        "entry-unchecked",
        "An entry of the journal that was cut short does not count.",
        &[Change {
            file: "firmware/src/store/journal.rs",
            find: "entry_check(at, values) == medium.read(area, at.saturating_add(4))",
            replace: "true",
        }],
    ),
    caught(
        "entry-written-once",
        "A bit that decays in the journal loses nothing.",
        &[Change {
            file: "firmware/src/store/journal.rs",
            find: "const COPIES: usize = 2;",
            replace: "const COPIES: usize = 1;",
        }],
    ),
    caught(
        "older-area-used",
        "Of two areas of the journal, the later one counts.",
        &[Change {
            file: "firmware/src/store/journal.rs",
            find: "first.generation() > second.generation()",
            replace: "first.generation() > 0",
        }],
    ),
];

const WAIT_FORGOTTEN: Change = Change {
    file: "firmware/src/dongle/saving.rs",
    find: "witness.handle_earlier_promises(memory.wait, now);",
    replace: "",
};
const FENCED_WITHOUT_QUORUM: Change = Change {
    file: "core/src/engine/event.rs",
    find: "!matches!(self.obstacle(group), Some(Obstacle::Unfenced(_))) {",
    replace: "!matches!(self.obstacle(group), Some(Obstacle::Unfenced(_) | Obstacle::NoQuorum(_))) {",
};
const RESET_WITHOUT_QUORUM: Change = Change {
    file: "core/src/engine/obstacle.rs",
    find: "matches!(self.obstacle(group), Some(Obstacle::Unfenced(_)))",
    replace: "true",
};
