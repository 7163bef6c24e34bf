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
            find: "self.stop_service(self.is_promoted.then_some(0))",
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
];
