//! Rules about groups that follow others, and groups that are kept apart.

use crate::mutant::{Change, Mutant, caught};

const COLOCATION: &str = "core/src/engine/colocation.rs";

pub(super) const MUTANTS: &[Mutant] = &[
    caught(
        "follower-alone",
        "A group that follows another is started and kept only where that one is held.",
        &[Change {
            file: COLOCATION,
            find: "settings.with.filter(|leader| !self.is_kept(*leader))",
            replace: "settings.with.filter(|_| false)",
        }],
    ),
    caught(
        "leader-stops-first",
        "What is let go in good order is stopped only when nothing that follows it is up.",
        &[Change {
            file: COLOCATION,
            find: "|| self.followers_up(group).next().is_none() {",
            replace: "|| self.followers_up(group).count() < 99 {",
        }],
    ),
    caught(
        "apart-is-not-kept",
        "A group yields to those that come before it.",
        &[Change {
            file: COLOCATION,
            find: ".find(|first| self.prevails(*first))",
            replace: ".find(|_| false)",
        }],
    ),
    caught(
        "starts-beside-another",
        "What others yield to starts only when none of them is up any more.",
        &[Change {
            file: "core/src/engine/obstacle.rs",
            find: "before.or_else(|| self.occupant(group).map(Obstacle::Occupied))",
            replace: "before",
        }],
    ),
    caught(
        "claims-where-it-cannot-start",
        "Where one that was to make way cannot be stopped, nobody claims what comes first.",
        &[Change {
            file: COLOCATION,
            find: "let is_stuck = |(_, role): &(GroupId, Role)| matches!(role, Role::Stuck(_));",
            replace: "let is_stuck = |(_, role): &(GroupId, Role)| matches!(role, Role::Idle);",
        }],
    ),
    caught(
        "makes-way-for-nothing",
        "Nobody makes way for a claim that is not granted.",
        &[Change {
            file: COLOCATION,
            find: "claim.asked || self.is_granted(group, &claim)",
            replace: "claim.asked || claim.since <= self.now",
        }],
    ),
];
