//! A replica, answer by answer.

use alloc::borrow::ToOwned;
use alloc::format;

use super::*;
use crate::election::tests::{BETA, beta};

const INTERVAL: Duration = Duration::from_millis(10_000);
const IDLE: Situation<'_> = Situation {
    role: Role::Idle,
    others: &[],
    is_disabled: false,
    is_left_alone: false,
    has_score: false,
    has_follow: true,
    now: Instant::ZERO,
};
const CANDIDATE: Situation<'_> =
    Situation { role: Role::Starting(Token(5)), has_score: true, ..IDLE };

/// Demands these tasks and no more, and ends each with its exit status.
#[track_caller]
fn play(replica: &mut Replica, situation: &Situation<'_>, tasks: &[(Task, i32)]) {
    for (task, code) in tasks {
        assert_eq!(replica.poll_task(situation), Some(*task));
        assert_eq!(replica.poll_task(situation), None, "one at a time");
        let outcome = match (task, code) {
            (Task::Monitor, 0) => Outcome::Found(Found::Unpromoted),
            (Task::Monitor, 7) => Outcome::Found(Found::Down),
            (Task::Monitor, 8) => Outcome::Found(Found::Promoted),
            (_, 0) => Outcome::Good,
            _ => Outcome::Bad,
        };
        replica.handle_ended(outcome, format!("exit status {code}"), situation.now + INTERVAL);
    }
    assert_eq!(replica.poll_task(situation), None);
}

fn running() -> Replica {
    let mut replica = Replica::default();
    play(&mut replica, &IDLE, &[(Task::Monitor, 0)]);
    replica
}

#[track_caller]
fn judged(replica: &mut Replica, situation: &Situation<'_>, score: &str) -> Verdict {
    assert_eq!(replica.poll_task(situation), Some(Task::Score));
    assert_eq!(replica.judge(situation, false), Verdict::Wait);
    replica.handle_ended(
        score.parse().map_or(Outcome::Bad, Outcome::Score),
        String::new(),
        Instant::ZERO,
    );
    replica.judge(situation, false)
}

#[test]
fn what_does_not_start_is_tried_once_an_interval() {
    let mut replica = Replica::default();
    play(&mut replica, &IDLE, &[(Task::Monitor, 7), (Task::Start, 1), (Task::Monitor, 7)]);
    assert_eq!(replica.role(Role::Idle), ReplicaRole::Down);
    assert_eq!(replica.failure, Some((Task::Start, "exit status 1".to_owned())));
    assert_eq!(replica.judge(&CANDIDATE, false), Verdict::Unfit);
    let later = Situation { now: Instant::ZERO + INTERVAL, ..IDLE };
    play(&mut replica, &later, &[(Task::Monitor, 7), (Task::Start, 0), (Task::Monitor, 0)]);
    assert_eq!((replica.role(Role::Idle), replica.failure), (ReplicaRole::Unpromoted, None));
}

#[test]
fn what_is_promoted_without_its_group_is_demoted_or_else_stopped() {
    let (mut replica, promoted) = (Replica::default(), (Task::Monitor, 8));
    play(&mut replica, &Situation { is_left_alone: true, ..IDLE }, &[promoted]);
    play(&mut replica, &IDLE, &[(Task::Demote, 0), promoted, (Task::Stop, 1), promoted]);
    assert_eq!(replica.role(Role::Idle), ReplicaRole::Demoting);
}

#[test]
fn a_disabled_group_has_no_replicas() {
    let (mut replica, disabled) = (running(), Situation { is_disabled: true, ..IDLE });
    play(&mut replica, &disabled, &[(Task::Stop, 0), (Task::Monitor, 7)]);
    play(&mut replica, &IDLE, &[(Task::Start, 0), (Task::Monitor, 0)]);
}

#[test]
fn each_promotion_is_followed_once_and_no_longer_than_it_lasts() {
    let mut replica = running();
    let others = [3, 4].map(|token| [beta(ReplicaRole::Promoted(Token(token)), 0, 0)]);
    let [first, second] = others.each_ref().map(|others| Situation { others, ..IDLE });
    play(&mut replica, &first, &[(Task::Follow, 0)]);
    assert_eq!(replica.poll_task(&second), Some(Task::Follow));
    assert!(!replica.is_in_vain(&second) && replica.is_in_vain(&CANDIDATE));
    assert_eq!(replica.judge(&CANDIDATE, false), Verdict::Wait, "it could undo the promotion");
}

#[test]
fn a_candidate_that_is_behind_yields_unless_it_catches_up() {
    let others = &[beta(ReplicaRole::Unpromoted, 5, 100)];
    let first = Situation { others, ..CANDIDATE };
    let later = Situation { now: Instant::ZERO + CATCH_UP, ..first };
    for (score, verdict) in [
        ("90", Verdict::Yield(Objection::Ahead(100, BETA))),
        ("95", Verdict::Wait),
        ("100", Verdict::Promote),
        ("much", Verdict::Unfit),
    ] {
        let mut replica = running();
        assert_eq!(judged(&mut replica, &first, "90"), Verdict::Wait);
        assert_eq!(judged(&mut replica, &later, score), verdict, "{score}");
    }
}

#[test]
fn silence_is_waited_out_and_another_promoted_replica_is_not() {
    for (role, verdict) in [
        (ReplicaRole::Starting, Verdict::PromoteWithout(BETA)),
        (ReplicaRole::Demoting, Verdict::Yield(Objection::Promoted(BETA))),
    ] {
        let (mut replica, others) = (running(), &[beta(role, 0, 0)]);
        let situation = Situation { others, ..CANDIDATE };
        assert_eq!(judged(&mut replica, &situation, "1"), Verdict::Wait);
        assert_eq!(replica.judge(&situation, true), verdict);
    }
}

#[test]
fn a_score_that_fails_is_known_before_an_election() {
    let mut replica = running();
    play(&mut replica, &Situation { has_score: true, ..IDLE }, &[(Task::Score, 1)]);
    assert_eq!(replica.failure, Some((Task::Score, "exit status 1".to_owned())));
    assert_eq!(judged(&mut replica, &CANDIDATE, "1"), Verdict::Promote);
}
