//! Rules about promotable services: one replica is promoted, and it is the most advanced.

use crate::mutant::{Change, Mutant, caught};

pub(super) const MUTANTS: &[Mutant] = &[
    caught(
        "promoted-counts-as-demoted",
        "A replica is demoted when its monitor says so.",
        &[Change {
            file: "linux/crates/host/src/process/agent/promotable.rs",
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
            file: "linux/crates/host/src/process/agent/promotable.rs",
            find: "replica.follow_limit.map_or(u64::MAX,",
            replace: "replica.follow_limit.map_or(command.limit_us,",
        }],
    ),
    caught(
        "hung-primary-not-fenced",
        "A primary that cannot be killed is fenced.",
        &[Change {
            file: "core/node/src/node/failed_stop.rs",
            find: "replica.stops >= MEANS_TO_STOP",
            replace: "replica.stops == u32::MAX",
        }],
    ),
    caught(
        "veto-ignored",
        "A replica is not promoted while its agent forbids that.",
        &[Change {
            file: "linux/crates/host/src/process/agent/pacemaker.sh",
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
    caught(
        "recovery-target-left",
        "PostgreSQL is started without a recovery target.",
        &[Change {
            file: "linux/crates/agents/src/database/postgres/overlay.rs",
            find: "(\"recovery_target_time\", \"\"),",
            replace: "(\"recovery_target\", \"\"),",
        }],
    ),
    caught(
        "remote-apply-not-forced",
        "The stricter `synchronous_commit` is forced like the usual one.",
        &[Change {
            file: "linux/crates/agents/src/database/postgres/overlay.rs",
            find: "{ (COMMIT, STRICTER_COMMIT) }",
            replace: "{ (\"fsync\", \"on\") }",
        }],
    ),
    caught(
        "setting-from-a-file-believed",
        "A forced setting counts only from a source that no reload changes.",
        &[Change {
            file: "linux/crates/agents/src/database/postgres/readback.rs",
            find: "Some((\"command line\", value))",
            replace: "Some((_, value))",
        }],
    ),
    caught(
        "missing-argument-believed",
        "A server that lacks a forced argument has failed.",
        &[Change {
            file: "linux/crates/agents/src/database/postgres/readback.rs",
            find: "last.filter(|value| fits(setting, value))",
            replace: "last.or(Some(setting.1)).filter(|value| fits(setting, value))",
        }],
    ),
    caught(
        "foreign-receiver-acknowledges",
        "No standby is current while another WAL receiver has its name.",
        &[Change {
            file: "linux/crates/agents/src/database/postgres/senders.rs",
            find: "next().to_ascii_lowercase()",
            replace: "next().to_owned()",
        }],
    ),
    caught(
        "promoted-before-a-whole-record",
        "A promotion waits for each record that was received whole.",
        &[Change {
            file: "linux/crates/agents/src/database/postgres/replay.rs",
            find: "if left <= next_page - at {
                return false;",
            replace: "if left <= next_page - at {
                return true;",
        }],
    ),
    caught(
        "damaged-wal-counts-as-partial",
        "A record counts as partly received only if its pages confirm that.",
        &[Change {
            file: "linux/crates/agents/src/database/postgres/replay.rs",
            find: "read(next_page + REMAINDER_AT) != Some(left)",
            replace: "next_page < REMAINDER_AT",
        }],
    ),
    caught(
        "copied-below-a-mount-point",
        "PostgreSQL waits for each volume that has had its data.",
        &[Change {
            file: "linux/crates/agents/src/database/postgres/volumes.rs",
            find: "record.directory == self.directory",
            replace: "record.directory.is_empty()",
        }],
    ),
    caught(
        "missing-data-counts-as-empty",
        "A data directory that is missing is no reason to copy.",
        &[Change {
            file: "linux/crates/agents/src/database/postgres/volumes.rs",
            find: "(record.is_some() || is_stamped)",
            replace: "(record.is_some() && is_stamped)",
        }],
    ),
    caught(
        "min-score-ignored",
        "The node gets `min_score`.",
        &[Change {
            file: "linux/crates/host/src/node_config.rs",
            find: "= replica.min_score;",
            replace: "= replica.min_score.min(0);",
        }],
    ),
    caught(
        "redis-offset-forgotten",
        "A `score` that names the offset of Redis has a `min_score` of 1.",
        &[Change {
            file: "linux/crates/host/src/config/replica.rs",
            find: "it.contains(\"repl_offset\")",
            replace: "it.is_empty()",
        }],
    ),
    caught(
        "first-unarchived-segment-skipped",
        "A new primary archives the first segment that the old one has not.",
        &[Change {
            file: "linux/crates/agents/src/database/postgres/history.rs",
            find: "**name >= *first",
            replace: "**name > *first",
        }],
    ),
    caught(
        "archived-timeline-used-again",
        "A promotion takes no timeline that the archive has.",
        &[Change {
            file: "linux/crates/agents/src/database/postgres/history.rs",
            find: "..u32::MAX).skip(1)",
            replace: "..u32::MAX).skip(1).take(1)",
        }],
    ),
    caught(
        "remote-is-waited-for",
        "No write waits for a remote replica.",
        &[Change {
            file: "core/node/src/primary.rs",
            find: "_ if !has_all || it.is_remote =>",
            replace: "_ if !has_all =>",
        }],
    ),
    caught(
        "remote-is-stamped-by-its-score",
        "A remote replica gets no stamp.",
        &[Change {
            file: "core/node/src/primary.rs",
            find: "if it.is_remote { it.stage } else { Stage::In }",
            replace: "Stage::In",
        }],
    ),
    caught(
        "remote-stays-current",
        "A current replica that becomes remote is left behind.",
        &[Change {
            file: "core/node/src/primary.rs",
            find: "(has_failed || it.is_remote)",
            replace: "has_failed",
        }],
    ),
    caught(
        "remote-is-first-primary",
        "The first start promotes no remote replica.",
        &[Change {
            file: "core/node/src/node/replicas.rs",
            find: "Right::Founding(_) if is_remote =>",
            replace: "Right::Founding(_) if is_remote && false =>",
        }],
    ),
    caught(
        "readers-on-a-new-copy",
        "A standby gets readers only once it has kept up.",
        &[Change {
            file: "core/node/src/node/readers.rs",
            find: "replica.lag.is_some_and(|it| it.1 == ticket)",
            replace: "true",
        }],
    ),
    caught(
        "lag-stands-still-in-silence",
        "A lag that nobody measures grows.",
        &[Change {
            file: "core/node/src/lag.rs",
            find: "self.at + grace",
            replace: "self.at + grace + probe.times(9999)",
        }],
    ),
    caught(
        "failback-without-checkpoint",
        "A holder offers its group only after a checkpoint.",
        &[Change {
            file: "core/node/src/node/replicas.rs",
            find: "if self.lacks_checkpoint(id) {",
            replace: "if self.lacks_checkpoint(id) && false {",
        }],
    ),
];
