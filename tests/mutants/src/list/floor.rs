//! Rules about the floor: no replica is promoted that lacks an acknowledged write.

use crate::mutant::{Change, Mutant, caught};

pub(super) const MUTANTS: &[Mutant] = &[
    caught(
        "marks-without-authority",
        "F1: A holder that has lost its authority makes no more marks.",
        &[Change {
            file: "core/src/engine/floors.rs",
            find: "self.floor_mut(group).filter(|_| is_over)",
            replace: "self.floor_mut(group).filter(|_| is_over && false)",
        }],
    ),
    caught(
        "marks-after-a-stall",
        "F1: A holder that wakes from a stall makes no mark before it has authority again.",
        &[Change {
            file: "core/node/src/primary.rs",
            find: "!around.has_authority && self.phase < Phase::Demoting",
            replace: "!around.has_authority && self.phase < Phase::Preparing",
        }],
    ),
    caught(
        "mark-made-twice",
        "F1: Each mark of a holder is above its last.",
        &[Change {
            file: "core/src/floor.rs",
            find: "self.count.saturating_add(1)",
            replace: "self.count",
        }],
    ),
    caught(
        "floor-told-unsaved",
        "F2: A voter tells only the floor that it has saved.",
        &[Change { file: "core/src/floor.rs", find: "self.unsaved().is_none()", replace: "true" }],
    ),
    caught(
        "floor-lowered",
        "F2: A voter keeps the largest floor that it hears.",
        &[Change {
            file: "core/src/floor.rs",
            find: "self.get(name) >= Some(floor)",
            replace: "self.get(name) == Some(floor)",
        }],
    ),
    caught(
        "floor-without-promise",
        "F2: A floor counts only in a frame with its voter's promise.",
        &[Change {
            file: "core/src/engine/floors.rs",
            find: "promised.contains(state.group)",
            replace: "promised.with(state.group).contains(state.group)",
        }],
    ),
    caught(
        "stale-replica-claims",
        "F3: A claimant below the floor withdraws, before it fences.",
        &[Change {
            file: "core/src/engine/floors.rs",
            find: "!it.replicated.right.reaches(it.highest)",
            replace: "!it.replicated.right.reaches(it.highest) && false",
        }],
    ),
    caught(
        "floor-of-others-ignored",
        "F3: A claimant takes the largest floor of its quorum for its own.",
        &[Change {
            file: "core/src/engine/floors.rs",
            find: "state.learn(floor)",
            replace: "state.learn(floor.filter(|_| state.is_leading))",
        }],
    ),
    caught(
        "promoted-waiting-for-nobody",
        "F4: A replica is promoted waiting for all others.",
        &[Change {
            file: "core/node/src/primary.rs",
            find: "Some(around.others())",
            replace: "Some(NodeSet::EMPTY)",
        }],
    ),
    caught(
        "alone-before-the-floor",
        "F5: A primary stops waiting only when a quorum has saved the floor.",
        &[Change {
            file: "core/node/src/primary.rs",
            find: "floor.confirmed() == Some(self.mark.0)",
            replace: "floor.is_leading() && self.mark.2",
        }],
    ),
    caught(
        "any-floor-confirms",
        "F5: A voter confirms a floor only if its own is as high.",
        &[Change {
            file: "core/src/engine/floors.rs",
            find: "floor >= Some(raised)",
            replace: "floor.max(Some(raised)).is_some()",
        }],
    ),
    caught(
        "floor-before-the-stamp",
        "F5: The holder saves its own stamp before it raises the floor.",
        &[Change {
            file: "core/node/src/primary.rs",
            find: "is_saved = around.saved == Some(self.mark.0)",
            replace: "is_saved = around.saved <= Some(self.mark.0)",
        }],
    ),
    caught(
        "stamped-before-waited-for",
        "F6: A replica is stamped only when the primary waits for it.",
        &[Change {
            file: "core/node/src/primary.rs",
            find: "is_awaited || !config.is_synchronous",
            replace: "is_awaited || has_all",
        }],
    ),
    caught(
        "stamped-while-behind",
        "F6: A replica is stamped only when it has caught up.",
        &[Change {
            file: "core/node/src/primary/follower.rs",
            find: "let is_granted = self.stage == Stage::In",
            replace: "let is_granted = self.stage != Stage::Out",
        }],
    ),
    caught(
        "stamp-for-any-copy",
        "F7: A stamp is void for another copy of the data.",
        &[Change {
            file: "core/node/src/replica/copy.rs",
            find: "stamp.copy == copy",
            replace: "(stamp.copy == copy || config.has_copy)",
        }],
    ),
    caught(
        "stamp-for-less-data",
        "F7: A stamp is void when the score has fallen.",
        &[Change {
            file: "core/node/src/replica/copy.rs",
            find: "score >= stamp.score",
            replace: "true",
        }],
    ),
    caught(
        "stamp-on-replaced-data",
        "F7: A stamp has left the disk before `follow` changes the data.",
        &[Change {
            file: "core/node/src/replica.rs",
            find: "self.copy.is_dirty || !situation.is_saved",
            replace: "situation.is_saved && false",
        }],
    ),
    caught(
        "blank-voter-counts",
        "F8: A voter without a floor counts in no claim.",
        &[Change {
            file: "core/src/engine/floors.rs",
            find: "has_promise && floor.is_some()",
            replace: "has_promise",
        }],
    ),
    caught(
        "floor-from-a-claimant",
        "F8: No claimant gives a voter its first floor.",
        &[Change {
            file: "core/src/floor.rs",
            find: "purpose == Purpose::Announcement",
            replace: "purpose != Purpose::Answer",
        }],
    ),
    caught(
        "earlier-voter-counts",
        "A voter of an earlier release vouches for no synchronous replica.",
        &[Change {
            file: "core/src/engine/floors.rs",
            find: "state.replicated.is_strict",
            replace: "state.replicated.is_strict && false",
        }],
    ),
    caught(
        "change-without-floors",
        "A change of members ends only when the next voters have the floors.",
        &[Change {
            file: "core/src/engine/floors.rs",
            find: "harmless.intersection(answered).union(earlier)",
            replace: "harmless.union(accepted).union(earlier)",
        }],
    ),
    caught(
        "stamp-outlives-recover",
        "After `recover` no stamp from before counts.",
        &[Change {
            file: "core/node/src/node/replicas.rs",
            find: "_ if self.has_void_stamp(id) => Err(",
            replace: "_ if false => Err(",
        }],
    ),
    caught(
        "other-side-overwritten",
        "A replica from the other side of a recovery follows only when a person says so.",
        &[Change {
            file: "core/node/src/node/replica_status.rs",
            find: "(self.has_void_stamp(id) && !replica.follows(holder.token))",
            replace: "false",
        }],
    ),
    caught(
        "stamp-forgotten-while-gone",
        "A server keeps its stamp while it may not hold the group.",
        &[Change {
            file: "core/node/src/node/group.rs",
            find: "None => self.kept_stamp = stamp,",
            replace: "None => {}",
        }],
    ),
    caught(
        "holder-keeps-a-void-stamp",
        "A primary that serves through a recovery stamps itself anew.",
        &[Change {
            file: "core/node/src/primary.rs",
            find: "|| is_overtaken || is_void {",
            replace: "|| is_overtaken {",
        }],
    ),
    caught(
        "first-start-alone",
        "A replica without a valid stamp is compared with all others.",
        &[Change {
            file: "core/node/src/succession.rs",
            find: "!silent.is_empty()",
            replace: "false",
        }],
    ),
    caught(
        "lag-without-limit",
        "An asynchronous replica that lags for too long becomes stale.",
        &[Change {
            file: "core/node/src/primary.rs",
            find: "it.lag(now) >= limit",
            replace: "it.lag(now) >= limit && config.is_synchronous",
        }],
    ),
    caught(
        "alone-without-a-floor",
        "An asynchronous primary is demoted if no quorum saves that it goes on alone.",
        &[Change {
            file: "core/node/src/primary.rs",
            find: ".filter(|_| is_exposed)",
            replace: ".filter(|_| is_exposed && false)",
        }],
    ),
    caught(
        "stop-without-last-score",
        "After an orderly stop a replica has the last write, or is stale.",
        &[Change {
            file: "core/node/src/node/promotion.rs",
            find: "primary.has_served()",
            replace: "primary.has_served() && false",
        }],
    ),
    caught(
        "overruled-data-overwritten",
        "Writes that a person has given up are overwritten only when a person says so.",
        &[Change {
            file: "core/node/src/replica/copy.rs",
            find: "stamp.mark.era < mark.era",
            replace: "stamp.mark.era > mark.era",
        }],
    ),
    caught(
        "deaf-primary-drops-its-successor",
        "A silent replica is left behind only by a primary that has heard a quorum since.",
        &[Change {
            file: "core/node/src/primary.rs",
            find: "!is_alive && it.suspect <= around.hears_until",
            replace: "!is_alive && (it.suspect <= around.hears_until || true)",
        }],
    ),
    caught(
        "deposed-primary-followed",
        "F4: No replica follows a holder from before its own stamp or floor.",
        &[Change {
            file: "core/node/src/node/replicas.rs",
            find: "!self.knows_later_promotion(id, primary.mark)",
            replace: "(!self.knows_later_promotion(id, primary.mark) || true)",
        }],
    ),
    caught(
        "unwatched-primary-goes-on",
        "An asynchronous primary does not serve while nothing measures lag.",
        &[Change {
            file: "core/node/src/node/promotion.rs",
            find: "primary.is_unwatched(&config, self.now)",
            replace: "primary.is_unwatched(&config, self.now) && false",
        }],
    ),
    caught(
        "old-score-takes-a-replica-in",
        "A replica becomes current only by a recent score of its primary.",
        &[Change {
            file: "core/node/src/primary.rs",
            find: "is_some() && is_fresh ||",
            replace: "is_some() && (is_fresh || true) ||",
        }],
    ),
    caught(
        "late-score-counts-as-recent",
        "A score that is told after its command's limit is not recent.",
        &[Change {
            file: "core/node/src/primary.rs",
            find: "if is_late { now }",
            replace: "if is_late && false { now }",
        }],
    ),
    caught(
        "writes-of-a-gap-count-as-new",
        "What was written while no score was recent is as old as the last score.",
        &[Change {
            file: "core/node/src/primary.rs",
            find: "if began > self.recent_until {",
            replace: "if began > self.recent_until && false {",
        }],
    ),
    caught(
        "late-caught-up-takes-a-replica-in",
        "An asynchronous replica that had caught up long ago is not current.",
        &[Change {
            file: "core/node/src/primary.rs",
            find: "if is_void { Outcome::Bad }",
            replace: "if is_void && false { Outcome::Bad }",
        }],
    ),
];
