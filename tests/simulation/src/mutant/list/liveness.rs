//! Rules by which a group is served whenever that is safe.

use crate::mutant::{Change, Mutant, caught};

pub(super) const MUTANTS: &[Mutant] = &[
    caught(
        "damping-keeps-down",
        "A holder that stays unfit yields, however often the group has moved.",
        &[Change {
            file: "core/node/src/damping.rs",
            find: ">= LONGEST_DAMPING",
            replace: ">= LONGEST_DAMPING.times(999)",
        }],
    ),
    caught(
        "shared-failure-counts",
        "A failure that all nodes share uses up no move.",
        &[Change {
            file: "core/node/src/damping.rs",
            find: "*at < failure.since",
            replace: "*at <= now",
        }],
    ),
    caught(
        "back-off-keeps-down",
        "A penalised node tries a group that nobody serves.",
        &[Change {
            file: "core/node/src/failures.rs",
            find: "now + LONGEST_BACK_OFF",
            replace: "now + LONGEST_BACK_OFF.times(999)",
        }],
    ),
    caught(
        "maintenance-keeps-down",
        "A group without a holder is claimed in maintenance.",
        &[Change {
            file: "core/src/engine/admin.rs",
            find: "self.never_resumes ||",
            replace: "!self.never_resumes ||",
        }],
    ),
    caught(
        "no-head-start",
        "After a pause for all, other nodes leave a group to its last holder.",
        &[Change {
            file: "core/src/engine/resumption.rs",
            find: "gives_way.then(|| since + self.head_start())",
            replace: "gives_way.then_some(since)",
        }],
    ),
];
