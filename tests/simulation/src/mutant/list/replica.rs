//! Rules about promotable services: one replica is promoted, and it is the most advanced.

use crate::mutant::{Change, Mutant, caught};

pub(super) const MUTANTS: &[Mutant] = &[
    caught(
        "promoted-counts-as-demoted",
        "A replica is demoted when its monitor says so.",
        &[Change {
            file: "linux/src/process/agent/promotable.rs",
            find: "(Action::Verify, Found::Promoted) => (false,",
            replace: "(Action::Verify, Found::Promoted) => (true,",
        }],
    ),
    caught(
        "promoted-without-addresses-stays",
        "A start that fails after the promotion demotes.",
        &[Change {
            file: "core/node/src/lifecycle.rs",
            find: "self.stop_service(self.started.checked_sub(1))",
            replace: "self.stop_service(None)",
        }],
    ),
    caught(
        "promoted-beside-another",
        "Nothing is promoted while a living server may have a promoted replica.",
        &[Change {
            file: "core/node/src/election.rs",
            find: "Some(Objection::Promoted(*node))",
            replace: "Some(Objection::Promoted(*node)).filter(|_| token.0 == 0)",
        }],
    ),
    caught(
        "score-of-an-earlier-election",
        "Scores count that were measured after the old holder's last write.",
        &[Change {
            file: "core/node/src/election.rs",
            find: "score.token == token",
            replace: "score.token <= token",
        }],
    ),
    caught(
        "standby-does-not-object",
        "A living replica that is ahead objects, willing or not.",
        &[Change {
            file: "core/node/src/election.rs",
            find: "theirs > own",
            replace: "theirs > own && standing.is_willing",
        }],
    ),
    caught(
        "timeout-is-consent",
        "A replica that does not answer in time has not agreed to a promotion.",
        &[Change {
            file: "core/node/src/replica.rs",
            find: "Some(Objection::Unanswered(_)) if is_forced",
            replace: "Some(Objection::Unanswered(_)) if is_forced || is_late",
        }],
    ),
    caught(
        "promoted-while-unfollowed",
        "Nobody is promoted whose `follow` has failed or not ended.",
        &[
            Change {
                file: "core/node/src/replica.rs",
                find: "self.copy.is_unfollowed && !is_forced",
                replace: "false",
            },
            Change {
                file: "core/node/src/node/replicas.rs",
                find: "replica.copy.is_unfollowed && replica.forced.is_none()",
                replace: "false",
            },
        ],
    ),
    caught(
        "handed-to-a-replica-behind",
        "A group is handed over only to a replica that has caught up.",
        &[Change {
            file: "core/src/engine/floors.rs",
            find: "it.replicated.successors.contains(server)",
            replace: "it.replicated.successors.with(server).contains(server)",
        }],
    ),
    caught(
        "hung-replica-not-killed",
        "A promoted replica that can neither be demoted nor stopped is killed.",
        &[Change {
            file: "core/node/src/replica.rs",
            find: "&[Task::Demote, Task::Stop, Task::Kill]",
            replace: "&[Task::Demote, Task::Stop]",
        }],
    ),
    caught(
        "follow-has-start-limit",
        "`follow` has a limit of its own, and none by default.",
        &[Change {
            file: "linux/src/process/agent/promotable.rs",
            find: "limits.follow.map_or(u64::MAX,",
            replace: "limits.follow.map_or(command.limit_us,",
        }],
    ),
    caught(
        "hung-primary-not-fenced",
        "A primary that cannot be killed is fenced.",
        &[Change {
            file: "core/node/src/node/promotion.rs",
            find: "it.stops >= MEANS_TO_STOP",
            replace: "it.stops == u32::MAX",
        }],
    ),
    caught(
        "veto-ignored",
        "A replica is not promoted while its agent forbids that.",
        &[Change {
            file: "linux/src/process/agent/pacemaker.sh",
            find: "case $score in -* | deleted)",
            replace: "case $score in deleted)",
        }],
    ),
    caught(
        "offered-without-proof",
        "With unknown lag, a group is offered only to a replica that has shown its connection.",
        &[Change {
            file: "core/node/src/node/replicas.rs",
            find: "self.is_unproved(id, *it)",
            replace: "self.is_unproved(id, *it) && false",
        }],
    ),
    caught(
        "promoted-without-comparison",
        "A replica that may have missed writes without a trace waits for the other current ones.",
        &[Change {
            file: "core/node/src/succession.rs",
            find: "data.needs_comparison &&",
            replace: "false &&",
        }],
    ),
];
