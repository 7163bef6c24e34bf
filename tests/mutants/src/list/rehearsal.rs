//! Rules of the rehearsal: what GOOD needs, and when evidence moves a group.

use crate::mutant::{Change, Mutant, caught};

pub(super) const MUTANTS: &[Mutant] = &[
    caught(
        "findings-of-peers-ignored",
        "GOOD needs the conditions of every living node.",
        &[Change {
            file: "core/node/src/node/conditions.rs",
            find: "for node in self.engine.config().quorum.nodes().iter() {",
            replace: "for node in [self.me()] {",
        }],
    ),
    caught(
        "unknown-is-good",
        "A condition without a fresh result rules out GOOD.",
        &[Change {
            file: "core/node/src/rehearsal/condition.rs",
            find: "matches!(self, Self::Fails | Self::Unknown)",
            replace: "matches!(self, Self::Fails)",
        }],
    ),
    caught(
        "result-never-expires",
        "A result counts only for a while.",
        &[Change {
            file: "core/node/src/rehearsal/schedule.rs",
            find: "now.has_reached(self.expires)",
            replace: "now.has_reached(self.expires) && self.last.is_none()",
        }],
    ),
    caught(
        "late-result-counts",
        "A result that comes after its timeout is dropped.",
        &[Change {
            file: "core/node/src/rehearsal/schedule.rs",
            find: "outcome.filter(|_| now.since(since) < entry.test.timeout)",
            replace: "outcome.filter(|_| since <= now)",
        }],
    ),
    caught(
        "result-of-another-role",
        "A result counts only in the role in which it was found.",
        &[Change {
            file: "core/node/src/rehearsal/schedule.rs",
            find: "|context| context == it.1)",
            replace: "|context| context == it.1 || self.has_held)",
        }],
    ),
    caught(
        "answers-of-another-holder",
        "Answers count only for the holder that gave them.",
        &[Change {
            file: "core/node/src/node/conditions.rs",
            find: "(it.question.holder, it.question.token) == (question.holder, question.token)",
            replace: "it.question.group == question.group",
        }],
    ),
    caught(
        "silent-node-is-good",
        "The summary of a node counts only for a while.",
        &[Change {
            file: "core/node/src/rehearsal/evidence.rs",
            find: "if now.since(*at) < life && it.digest",
            replace: "if *at <= now && it.digest",
        }],
    ),
    caught(
        "level-not-in-frames",
        "Frames carry the summary where notes do not arrive.",
        &[Change {
            file: "core/node/src/node/rehearsing.rs",
            find: "if may_attach && own.evidence",
            replace: "if may_attach && conditions.is_empty() && own.evidence",
        }],
    ),
    caught(
        "omitted-findings-ignored",
        "Findings count although their details have not arrived.",
        &[Change {
            file: "core/node/src/node/conditions.rs",
            find: "(omitted > 0)",
            replace: "(omitted > 999)",
        }],
    ),
    caught(
        "pausing-standby-is-good",
        "A standby that pauses after a failure rules out GOOD.",
        &[Change {
            file: "core/node/src/node/conditions.rs",
            find: "it.pause_end().since(self.now) > after_move",
            replace: "false",
        }],
    ),
    caught(
        "held-is-served",
        "A group that its holder does not serve is DOWN.",
        &[Change {
            file: "core/node/src/verdict.rs",
            find: "verdict if unserved.is_empty() =>",
            replace: "verdict if unserved.len() < 99 =>",
        }],
    ),
    caught(
        "forecast-by-own-voters",
        "The forecast counts the voters that the successor hears.",
        &[Change {
            file: "core/node/src/outlook.rs",
            find: "map_or(voters, |it| it.without(holder))",
            replace: "map_or(voters, |_| voters)",
        }],
    ),
    caught(
        "other-keys-are-good",
        "Nodes with different keys are not GOOD.",
        &[Change {
            file: "core/node/src/node/conditions.rs",
            find: "if it.keys != own.keys",
            replace: "if it.keys.len() != own.keys.len()",
        }],
    ),
    caught(
        "unfit-node-not-passed-over",
        "A node whose rehearsal fails leaves the group to one that passes.",
        &[Change {
            file: "core/node/src/node/fitness.rs",
            find: "&& !self.is_passed_over(id, self.me())",
            replace: "&& true",
        }],
    ),
    caught(
        "last-node-does-not-try",
        "A node whose rehearsal fails still tries if no other could serve.",
        &[Change {
            file: "core/node/src/node/yielding.rs",
            find: "|it| it.abandoned, id)",
            replace: "|it| it.filtered, id)",
        }],
    ),
    caught(
        "standby-towards-an-unfit-node",
        "A planned move to a node whose rehearsal fails is refused.",
        &[Change {
            file: "core/node/src/node/orders.rs",
            find: "&& self.lacks_successor(id)",
            replace: "&& self.lacks_successor(id) && self.is_booting()",
        }],
    ),
    caught(
        "unreachable-holder-stays",
        "A holder that provably does not serve yields.",
        &[Change {
            file: "core/node/src/node/yielding.rs",
            find: "if self.rehearsing.summary.unserved.is_empty() || self.awaits_disk(id) {",
            replace: "if self.rehearsing.is_on {",
        }],
    ),
    caught(
        "holder-yields-to-anybody",
        "A holder yields only to a standby whose rehearsal has passed.",
        &[Change {
            file: "core/node/src/node/yielding.rs",
            find: "it.proved.covers(self.family(id))",
            replace: "it.proved.covers(self.family(id)) || it.findings > 0",
        }],
    ),
    caught(
        "silent-virtual-ip-forgotten",
        "A virtual IP that did not answer counts against its old holder until the cause ends.",
        &[Change {
            file: "core/node/src/rehearsal/clients.rs",
            find: "(self.had_doubt ||",
            replace: "(self.had_doubt || !self.was_shared ||",
        }],
    ),
    caught(
        "lost-default-route-is-served",
        "A node that has lost its default route does not serve.",
        &[Change {
            file: "core/node/src/node/conditions.rs",
            find: "Outcome::Absent(_) => Impact::Service,",
            replace: "Outcome::Absent(_) => Impact::Verdict,",
        }],
    ),
    caught(
        "light-loss-counts",
        "Light loss is no finding.",
        &[Change {
            file: "core/node/src/rehearsal/clients.rs",
            find: "self.lost() * 4 >=",
            replace: "self.lost() * 10 >=",
        }],
    ),
    caught(
        "own-loss-laid-to-the-holder",
        "Loss is laid to the holder only if other hosts answer well.",
        &[Change {
            file: "core/node/src/rehearsal/clients.rs",
            find: "() if others.is_clean() =>",
            replace: "() if others.asked > 0 =>",
        }],
    ),
    caught(
        "conflict-never-ends",
        "An address conflict ends when the other machine no longer answers.",
        &[Change {
            file: "core/node/src/node/rehearsing.rs",
            find: "group.conflict = stranger;",
            replace: "group.conflict = stranger.or(group.conflict.take());",
        }],
    ),
    caught(
        "isolated-holder-is-served",
        "A holder that no host answers does not serve.",
        &[Change {
            file: "core/node/src/node/conditions.rs",
            find: "is_unreached && own.is_isolated()",
            replace: "is_unreached && !own.is_isolated()",
        }],
    ),
    caught(
        "refusing-service-is-served",
        "A service that refuses its clients does not serve.",
        &[Change {
            file: "core/node/src/rehearsal/schedule.rs",
            find: "impact: Impact::Service, ..condition",
            replace: "impact: Impact::Start, ..condition",
        }],
    ),
    caught(
        "holder-yields-by-an-old-result",
        "A holder repeats its tests when a standby recovers.",
        &[Change {
            file: "core/node/src/node/rehearsing.rs",
            find: "recovered.intersection(own.summary.unserved)",
            replace: "recovered.intersection(GroupSet::EMPTY)",
        }],
    ),
    caught(
        "other-services-are-good",
        "No node says GOOD while another one has other services.",
        &[Change {
            file: "core/node/src/node/conditions.rs",
            find: "unlike.filter(|_| differs.is_none())",
            replace: "unlike.filter(|_| differs.is_some())",
        }],
    ),
    caught(
        "failed-stop-forgotten",
        "A stray service that could not be stopped counts after the start of its group.",
        &[Change {
            file: "core/node/src/node/strays.rs",
            find: "retain(|_| group.is_ours)",
            replace: "clear()",
        }],
    ),
    caught(
        "missing-service-is-served",
        "A node that lacks a service of the last holder does not serve the group.",
        &[Change {
            file: "core/node/src/node/other_services.rs",
            find: "impact: Impact::Service",
            replace: "impact: Impact::Verdict",
        }],
    ),
    caught(
        "rehearsal-trusts-old-monitors",
        "A requested rehearsal asks the monitors.",
        &[Change {
            file: "core/node/src/service.rs",
            find: "|due| now < due",
            replace: "|due| now > due",
        }],
    ),
    caught(
        "each-of-many-findings-is-told",
        "A changing number of many findings is told once a second.",
        &[Change {
            file: "core/node/src/node/rehearsing.rs",
            find: "if is_due || !can_wait {",
            replace: "if is_due || !can_wait || true {",
        }],
    ),
    caught(
        "many-programs-keep-their-period",
        "Hundreds of programs are tested less often.",
        &[Change {
            file: "core/node/src/rehearsal/schedule.rs",
            find: "test.period.max(shortest)",
            replace: "test.period.max(shortest.times(0))",
        }],
    ),
    caught(
        "each-routine-test-is-reviewed",
        "A run of tests that bring no news gets one review.",
        &[Change {
            file: "core/node/src/node/rehearsing.rs",
            find: "is_routine && counts &&",
            replace: "false && is_routine && counts &&",
        }],
    ),
];
