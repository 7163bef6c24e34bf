//! Rules about fencing by agents: whose word is believed, and for which start it counts.

use crate::mutant::{Change, Fate, Mutant, caught};

pub(super) const MUTANTS: &[Mutant] = &[
    caught(
        "agent-failed-counts",
        "A fence agent that fails or does not end in time has fenced nobody.",
        &[Change {
            file: "core/src/fence.rs",
            find: "if !is_believed {",
            replace: "if !is_believed && answer != AgentAnswer::Failed {",
        }],
    ),
    caught(
        "agent-unverified",
        "A server that was switched off is fenced when its agent, asked again, says that it is \
         off.",
        &[Change {
            file: "core/src/fence.rs",
            find: "FenceAction::Status => answer == AgentAnswer::IsOff,",
            replace: "FenceAction::Status => answer != AgentAnswer::Failed,",
        }],
    ),
    caught(
        "agent-one-of-two",
        "Of agents that act together, all must have worked.",
        &[Change {
            file: "core/src/fence.rs",
            find: "self.stage = if self.next_step().is_some() { Stage::Ready } else { \
                   Stage::Done };",
            replace: "self.stage = Stage::Done;",
        }],
    ),
    caught(
        "agent-for-another-start",
        "A fence counts for the start that it was begun for, and for no later one.",
        &[Change {
            file: "core/src/fence.rs",
            find: "(self.stage == Stage::Done && is_same)",
            replace: "(self.stage == Stage::Done && (is_same || true))",
        }],
    ),
    caught(
        "agent-for-nobody",
        "Nothing is begun against a server while no claim waits for it.",
        &[Change {
            file: "core/src/fence.rs",
            find: "if !is_waiting || !self.has_devices() {",
            replace: "if !self.has_devices() {",
        }],
    ),
    caught(
        "fence-at-once",
        "Whoever has just heard somebody anew fences nobody until others have had time to be \
         heard.",
        &[Change {
            file: "core/src/engine/obstacle.rs",
            find: "newest.map_or(Instant::ZERO, |since| since + self.config.timing.dead)",
            replace: "newest.map_or(Instant::ZERO, |_| Instant::ZERO)",
        }],
    ),
    caught(
        "pair-fences-back",
        "A node of a fenced pair fences no peer that it has not heard since its start.",
        &[Change {
            file: "core/node/src/fencing/pair.rs",
            find: "self.delay.is_some() && boot.is_none()",
            replace: "self.delay.is_some() && boot.is_none() && false",
        }],
    ),
    caught(
        "pair-shares-a-turn",
        "The nodes of a fenced pair never begin to fence in the same turn.",
        &[Change {
            file: "core/node/src/fencing/pair.rs",
            find: "const ROUND: u64 = 2;",
            replace: "const ROUND: u64 = 1;",
        }],
    ),
    caught(
        "pair-overrules",
        "No claim in a fenced pair outlasts the objection of a live peer.",
        &[Change {
            file: "core/node/src/fencing/pair.rs",
            find: "100 * 365 * 86_400_000",
            replace: "1500",
        }],
    ),
    caught(
        "pair-with-replicas",
        "A fenced pair has no replicated data.",
        &[Change {
            file: "linux/crates/host/src/config/fenced_pair.rs",
            find: "it.has_data()",
            replace: "it.has_data() && false",
        }],
    ),
    Mutant {
        fate: Fate::Covered {
            because: "A starting peer is passed over only once it has answered the claim. So it \
                      knows that this node has started, and asks for its consent.",
            both: "pair-trusts-a-starting-peer",
        },
        ..caught(
            "pair-skips-a-starting-peer",
            "In a fenced pair, a peer that has just started must consent too.",
            &[Change {
                file: "core/src/engine/pair.rs",
                find: "self.is_fenced_pair() && self.is_guarded_by_fence(group)",
                replace: "self.is_fenced_pair() && self.is_guarded_by_fence(group) && false",
            }],
        )
    },
    caught(
        "pair-trusts-a-starting-peer",
        "In a fenced pair, an old frame of a peer that was starting lets no group start.",
        &[
            Change {
                file: "core/src/engine/pair.rs",
                find: "self.is_fenced_pair() && self.is_guarded_by_fence(group)",
                replace: "self.is_fenced_pair() && self.is_guarded_by_fence(group) && false",
            },
            Change {
                file: "core/src/engine/obstacle.rs",
                find: ".is_none_or(|(sent, since)| sent < since)",
                replace: ".is_none_or(|(sent, since)| sent < since) && false",
            },
        ],
    ),
    caught(
        "pair-changes-in-a-split",
        "A change in a fenced pair waits until a silent peer is fenced.",
        &[Change {
            file: "core/src/engine/feasibility.rs",
            find: "|| is_unbound ||",
            replace: "|| (is_unbound && false) ||",
        }],
    ),
    caught(
        "pair-changes-unaccepted",
        "A change in a fenced pair waits until a live peer has accepted it.",
        &[Change {
            file: "core/src/engine/pair.rs",
            find: "if self.is_fenced_pair() { living }",
            replace: "if self.is_fenced_pair() && false { living }",
        }],
    ),
    caught(
        "pair-stays-forked",
        "Nodes of a pair that have each changed the settings alone end with the same ones.",
        &[Change {
            file: "core/src/engine/pair.rs",
            find: "&& change.version().epoch > 0)",
            replace: "&& false)",
        }],
    ),
    caught(
        "pair-tokens-go-back",
        "A node of a pair that starts alone takes its tokens from the time of day.",
        &[Change {
            file: "core/node/src/node/orders.rs",
            find: "self.fencing.pair.is_unmet(start))",
            replace: "self.fencing.pair.is_unmet(start) && false)",
        }],
    ),
    caught(
        "pair-tokens-outrun-the-clock",
        "A start of a node of a pair skips only a few tokens.",
        &[Change {
            file: "core/src/engine/event.rs",
            find: "if self.is_fenced_pair() {",
            replace: "if self.is_fenced_pair() && false {",
        }],
    ),
    caught(
        "old-frame-stands-for-a-fence",
        "A live node that does not consent is passed over only by a frame from after the \
         quorum.",
        &[Change {
            file: "core/src/engine/obstacle.rs",
            find: ".is_none_or(|(sent, since)| sent < since)",
            replace: ".is_none_or(|(sent, since)| sent < since) && false",
        }],
    ),
    caught(
        "taught-node-votes-by-its-file",
        "Before the first change, a server supports only claims by the settings in force.",
        &[Change {
            file: "core/src/engine.rs",
            find: "if self.has_rules_of_0_3 { own } else { in_force }",
            replace: "if true { own } else { in_force }",
        }],
    ),
    caught(
        "change-forgets-tokens",
        "The server that ends a change passes the last tokens on.",
        &[Change {
            file: "core/src/engine/earlier_tokens.rs",
            find: "self.member.voter.learn_token(LOCK, last);",
            replace: "self.member.voter.learn_token(LOCK, Token(0));",
        }],
    ),
    caught(
        "epoch-without-tokens",
        "Whoever hears of a later epoch learns which tokens were used before it.",
        &[Change {
            file: "core/src/member/settings.rs",
            find: "self.voter.learn_token(LOCK, token);",
            replace: "self.voter.learn_token(LOCK, token.min(crate::group::Token(0)));",
        }],
    ),
    caught(
        "tokens-of-a-removed-node-ignored",
        "A node that a change has removed still tells which tokens were used before it.",
        &[Change {
            file: "core/src/engine.rs",
            find: "self.member.learn_earlier_token(heard.from);",
            replace: "self.take_up(); self.member.learn_earlier_token(heard.from);",
        }],
    ),
    caught(
        "claim-outlasts-its-epoch",
        "A claim gets a new token when a later epoch begins.",
        &[Change {
            file: "core/src/engine/earlier_tokens.rs",
            find: "self.claim_anew(group);",
            replace: "if false { self.claim_anew(group); }",
        }],
    ),
    caught(
        "epoch-saved-before-tokens",
        "A member saves a later epoch only after the tokens that were used before it.",
        &[Change {
            file: "core/src/engine/event.rs",
            find: "self.member.voter.is_lock_saved() || self.has_rules_of_0_3;",
            replace: "true;",
        }],
    ),
    caught(
        "recovery-forgets-tokens",
        "After a recovery, tokens go on from the time of day.",
        &[Change {
            file: "linux/crates/daemon/src/recovery.rs",
            find: "clock::wall_us() / 1_000_000",
            replace: "clock::wall_us() % 1_000_000",
        }],
    ),
    caught(
        "sides-changed-while-stopping",
        "After a fork, a node takes the other settings only when its changed groups are down.",
        &[Change {
            file: "core/src/engine/settings.rs",
            find: "if !self.has_group_of_other_side() {",
            replace: "if !self.has_group_of_other_side() || true {",
        }],
    ),
    caught(
        "pair-starts-under-old-claim",
        "A node of a pair claims again if the other holds the group under a larger token.",
        &[
            Change {
                file: "core/src/engine/candidate.rs",
                find: "if self.is_outbid_in_pair(group, token) {",
                replace: "if self.is_outbid_in_pair(group, token) && false {",
            },
            Change {
                file: "core/src/engine/pair.rs",
                find: "state.largest > token",
                replace: "state.largest > token && false",
            },
        ],
    ),
    caught(
        "pair-starts-under-smaller-token",
        "So it does if the other has only claimed it under a larger token.",
        &[Change {
            file: "core/src/engine/candidate.rs",
            find: "if self.knows_larger_token_in_pair(group, token) {",
            replace: "if self.knows_larger_token_in_pair(group, token) && false {",
        }],
    ),
    caught(
        "pair-changes-before-it-has-saved",
        "A node of a pair ends a change only once it has saved it too.",
        &[Change {
            file: "core/src/engine/pair.rs",
            find: ".alive().with(self.config.me)",
            replace: ".alive()",
        }],
    ),
    caught(
        "fence-asked-for-an-earlier-claim",
        "Each claim asks for its fences, also one that begins while nobody may be fenced yet.",
        &[Change {
            file: "core/src/engine/event.rs",
            find: "if !may_fence && self.has_rules_of_0_3 {",
            replace: "if !may_fence {",
        }],
    ),
    caught(
        "old-plan-with-new-devices",
        "A fencing begins again when the devices of its node have changed.",
        &[Change {
            file: "core/node/src/fencing.rs",
            find: "changed.insert(server);",
            replace: "changed.remove(server);",
        }],
    ),
];
