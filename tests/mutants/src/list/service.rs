//! Rules about services: what is believed of a start and a stop, and how often either is tried.

use crate::mutant::{Change, Mutant, caught};

pub(super) const MUTANTS: &[Mutant] = &[
    caught(
        "stop-not-asked-about",
        "An agent is asked after its stop whether anything runs.",
        &[Change {
            file: "core/node/src/lifecycle.rs",
            find: "if at == service && is_good && self.convention(at).is_verified =>",
            replace: "if at == service && is_good && false =>",
        }],
    ),
    caught(
        "stop-that-lies-believed",
        "What says after its stop that it runs has not stopped.",
        &[Change {
            file: "linux/crates/host/src/process/agent/convention.rs",
            find: "State::Running => Judgement::new(false, format!(\"still {said}\")),",
            replace: "State::Running => Judgement::new(true, format!(\"still {said}\")),",
        }],
    ),
    caught(
        "stop-unclear-believed",
        "What does not say after its stop that nothing runs has not stopped.",
        &[Change {
            file: "linux/crates/host/src/process/agent/convention.rs",
            find: "State::Degraded | State::Changing | State::Failed => Judgement::new(false, \
                   said),",
            replace: "State::Degraded | State::Changing | State::Failed => Judgement::new(true, \
                      said),",
        }],
    ),
    caught(
        "stop-failed-forgotten",
        "A group with a service that has not stopped is never called stopped.",
        &[Change {
            file: "core/node/src/lifecycle.rs",
            find: "(!is_good).then_some(at)",
            replace: "None",
        }],
    ),
    caught(
        "silenced-address-answers-again",
        "An address that was silenced stays silent while the services of its group stop.",
        &[Change {
            file: "core/node/src/lifecycle.rs",
            find: "fn silenced(&mut self) {\n        self.has_addresses = false;",
            replace: "fn silenced(&mut self) {\n        self.has_addresses |= false;",
        }],
    ),
    caught(
        "restarted-beside-itself",
        "A service that has not stopped is not started again in place.",
        &[Change {
            file: "core/node/src/lifecycle.rs",
            find: "        let first = self.restarted?;\n        if !is_good {",
            replace: "        let first = self.restarted?;\n        if false {",
        }],
    ),
    caught(
        "script-started-without-a-look",
        "A script is asked before its start whether it runs already.",
        &[Change {
            file: "core/node/src/lifecycle.rs",
            find: "if is_asked_first { Action::Look } else { Action::Start }",
            replace: "if is_asked_first && false { Action::Look } else { Action::Start }",
        }],
    ),
    caught(
        "what-runs-started-again",
        "A script that runs already is left alone.",
        &[Change {
            file: "core/node/src/lifecycle.rs",
            find: "(Progress::Starting(at), Action::Look) if at == service && !is_good =>",
            replace: "(Progress::Starting(at), Action::Look) if at == service =>",
        }],
    ),
    caught(
        "restarts-without-end",
        "A service is restarted in place as often as the settings allow, and no more.",
        &[Change {
            file: "core/node/src/failures.rs",
            find: "Some(restarts) if restarts.at.len() < restarts.most => {",
            replace: "Some(restarts) if restarts.at.len() < usize::MAX => {",
        }],
    ),
    caught(
        "stray-without-an-answer-spared",
        "A starting daemon stops a guarded service that gives no answer.",
        &[Change {
            file: "core/node/src/sweep.rs",
            find: "Finding::Unknown => self.occasion != Occasion::Routine,",
            replace: "Finding::Unknown => false,",
        }],
    ),
    caught(
        "stray-called-stopped",
        "A service that runs without its group has stopped only if its agent says so.",
        &[Change {
            file: "core/node/src/sweep/stop.rs",
            find: "if probes.is_verified =>",
            replace: "if probes.is_verified && false =>",
        }],
    ),
    caught(
        "started-beside-the-stop-of-a-stray",
        "A start waits for the stop of a service that ran without its group.",
        &[Change {
            file: "core/node/src/sweep.rs",
            find: ".filter(|_| self.stop.is_some());",
            replace: ".filter(|_| false);",
        }],
    ),
    caught(
        "checks-move-without-end",
        "Failed checks move a group as often as the settings allow, and no more.",
        &[Change {
            file: "core/node/src/damping.rs",
            find: "checked_sub(budget.share)?",
            replace: "checked_sub(budget.share + 1)?",
        }],
    ),
    caught(
        "hold-off-keeps-a-worse-holder",
        "A server that has just recovered takes a group from a holder that is worse.",
        &[Change {
            file: "core/node/src/damping.rs",
            find: "holder <= self.health?",
            replace: "holder >= self.health?",
        }],
    ),
    caught(
        "moves-not-shared",
        "The nodes share the moves that a group that fails everywhere may make.",
        &[Change {
            file: "core/node/src/failures.rs",
            find: "(count(moves) / nodes.max(1)).max(1)",
            replace: "count(moves).max(nodes.min(1))",
        }],
    ),
    caught(
        "longer-stop-taken-up",
        "A reload does not let services stop for longer than the engine counts with.",
        &[Change {
            file: "linux/crates/host/src/config/change.rs",
            find: "group.guard != Guard::Stop || authority.is_ok_and(",
            replace: "group.guard == Guard::Stop || authority.is_ok_and(",
        }],
    ),
    caught(
        "stopped-as-another",
        "What runs is stopped as it was started, whatever a reload has changed since.",
        &[Change {
            file: "linux/crates/host/src/state/started.rs",
            find: "service.program() == started.program()",
            replace: "service.name == started.name",
        }],
    ),
    caught(
        "share-exceeded",
        "A node whose share of the moves is used up leaves the group alone.",
        &[Change {
            file: "core/node/src/failures.rs",
            find: "let counted = self.failed.len().checked_sub(self.share)?;",
            replace: "let counted = self.failed.len().checked_sub(self.share + 1)?;",
        }],
    ),
    caught(
        "tried-alone-again-and-again",
        "A node that is alone tries what has failed too often once within the window.",
        &[Change {
            file: "core/node/src/failures.rs",
            find: "self.tried_alone.is_none_or(|at| !self.counts(at, now));",
            replace: "true;",
        }],
    ),
    caught(
        "client-never-given-up",
        "A program that dies at once again and again is given up.",
        &[Change {
            file: "linux/crates/daemon/src/companions/clients.rs",
            find: "_ if self.quick > MOST_QUICK => State::GivenUp,",
            replace: "_ if self.quick == u32::MAX => State::GivenUp,",
        }],
    ),
    caught(
        "client-leaves-children",
        "What a program beside the daemon has started ends with it.",
        &[Change {
            file: "linux/crates/host/src/process/executor/running.rs",
            find: "if self.ends_all || self.ending.verdict().is_some() {",
            replace: "if self.ending.verdict().is_some() {",
        }],
    ),
    caught(
        "unguarded-data-is-silent",
        "A service with data is not safe without a written guard.",
        &[Change {
            file: "linux/crates/host/src/config/hazard.rs",
            find: "!group.is_guard_written",
            replace: "group.is_guard_written",
        }],
    ),
    caught(
        "short-stop-is-silent",
        "An agent that kills its database at each stop is not safe.",
        &[Change {
            file: "linux/crates/host/src/config/hazard.rs",
            find: "service.left_out.stop && group.guard != Guard::Stop",
            replace: "service.left_out.stop || group.guard != Guard::Stop",
        }],
    ),
    caught(
        "source-address-is-silent",
        "`IPsrcaddr` is not safe.",
        &[Change {
            file: "linux/crates/host/src/config/hazard.rs",
            find: "names(service).contains(&\"IPsrcaddr\")",
            replace: "names(service).contains(&\"\")",
        }],
    ),
    caught(
        "needed-service-stops",
        "A service that runs on every node stops only after the groups that need it.",
        &[Change {
            file: "core/node/src/node/everywhere.rs",
            find: "stop: !is_needed }",
            replace: "stop: !is_needed || true }",
        }],
    ),
    caught(
        "timeout-trusts-a-slewed-clock",
        "A command is ended in time on a slewed clock.",
        &[Change {
            file: "linux/crates/os/src/clock.rs",
            find: "despite_slew(span).as_micros().div_ceil(1000)",
            replace: "span.as_micros().div_ceil(1000)",
        }],
    ),
];
