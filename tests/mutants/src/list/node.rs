//! Rules of the node: the order of a turn, what a starting daemon assumes, and what it says.

use crate::mutant::{Change, Mutant, caught};

pub(super) const MUTANTS: &[Mutant] = &[
    caught(
        "master-action-after-the-move",
        "An action for MASTER begins only while the group is held.",
        &[Change {
            file: "core/node/src/actions.rs",
            find: "state != State::Master || is_held && later.is_empty();",
            replace: "state != State::Master || is_held || later.len() < 99;",
        }],
    ),
    caught(
        "unready-holder-stays",
        "With `require_ready`, a holder whose health check has failed stops the group.",
        &[Change {
            file: "core/node/src/node/fitness.rs",
            find: "if !(is_recent && has_taker) &&",
            replace: "if is_recent && has_taker &&",
        }],
    ),
    caught(
        "unready-server-claims",
        "With `require_ready`, a server that is not ready claims nothing.",
        &[Change {
            file: "core/node/src/node/fitness.rs",
            find: "(!group.config.requires_ready || is_ready)",
            replace: "true",
        }],
    ),
    caught(
        "frames-wait-for-a-heartbeat",
        "What follows from a frame is decided at once, also on the fast path.",
        &[Change {
            file: "core/node/src/node/turn.rs",
            find: "self.call(Call::Timeout);\n        Phase::Beat",
            replace: "if self.now.has_reached(self.next_due()) && self.may_rest() { \
                      self.call(Call::Timeout); } Phase::Beat",
        }],
    ),
    caught(
        "stall-taken-for-a-loss",
        "A frame is dated by its turn, so that a stall within the turn is a lapse.",
        &[Change {
            file: "core/node/src/node/turn.rs",
            find: "self.clock.min(latest)",
            replace: "self.clock.max(latest.min(self.clock))",
        }],
    ),
    caught(
        "frame-dated-before-it-came",
        "A promise counts from a reading of the clock after its request was received.",
        &[Change {
            file: "core/node/src/node.rs",
            find: "self.now = self.now.max(now);\n        let heard",
            replace: "let _ = now; let heard",
        }],
    ),
    caught(
        "agreed-settings-forgotten",
        "No configuration takes the place of one that has come into force before that is adopted.",
        &[Change {
            file: "core/node/src/node/agreement.rs",
            find: "is_needed || self.reload.running != self.engine.config().digest {",
            replace: "is_needed {",
        }],
    ),
    caught(
        "service-outlives-its-daemon",
        "A starting daemon asks every service, and stops what runs.",
        &[Change {
            file: "core/node/src/first_sweep.rs",
            find: "Pass::new(*id, group, occasion, |_| true)",
            replace: "Pass::new(*id, group, occasion, |_| false)",
        }],
    ),
    caught(
        "good-through-an-outage",
        "No server says GOOD while it or a peer cannot serve.",
        &[
            Change {
                file: "core/node/src/verdict.rs",
                find: "(self.has_alerts, Problem::Alerts),",
                replace: "(false, Problem::Alerts),",
            },
            Change {
                file: "core/node/src/verdict.rs",
                find: "(peer.is_impaired, Problem::Impaired(at)),",
                replace: "(false, Problem::Impaired(at)),",
            },
        ],
    ),
    caught(
        "weight-of-a-peer-ignored",
        "No server says GOOD while a peer fails a health check with a weight.",
        &[Change {
            file: "core/node/src/node/status.rs",
            find: "lost > 0",
            replace: "lost > 1000",
        }],
    ),
    caught(
        "successor-without-a-quorum",
        "A failure is called survivable only if the voters that are left have a quorum.",
        &[Change {
            file: "core/node/src/outlook.rs",
            find: "let voters = voting(engine).without(holder);",
            replace: "let voters = voting(engine);",
        }],
    ),
    caught(
        "alert-never-ends",
        "An alert ends with its cause.",
        &[Change {
            file: "core/node/src/node/saving.rs",
            find: "Ok(()) => self.saving.pending.retain(|pending| pending.save != save),",
            replace: "Ok(()) => {}",
        }],
    ),
    caught(
        "status-has-no-room",
        "The status of the largest cluster fits into an answer.",
        &[Change {
            file: "linux/crates/control/src/protocol.rs",
            find: "line.len() < LONGEST_RESPONSE",
            replace: "line.len() < 1 << 20",
        }],
    ),
    caught(
        "unsaved-files-share-an-alert-twice",
        "Two files that cannot be saved raise their alert once.",
        &[Change {
            file: "core/node/src/node/saving.rs",
            find: "!raised.contains(&alert)",
            replace: "!raised.contains(&alert) || true",
        }],
    ),
    caught(
        "all-reports-are-repeated",
        "The unchanged reports of many groups are repeated in turn.",
        &[Change {
            file: "linux/crates/daemon/src/overview.rs",
            find: "at % rounds == self.round ||",
            replace: "true ||",
        }],
    ),
    caught(
        "reports-take-broken-links",
        "A report on a group takes links that work.",
        &[Change {
            file: "linux/crates/daemon/src/reachability/paths.rs",
            find: "links.intersection(networks).iter().take(2)",
            replace: "links.union(networks).iter().take(2)",
        }],
    ),
];
