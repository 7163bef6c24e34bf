//! A replica, answer by answer.

use alloc::borrow::ToOwned;
use alloc::format;

use super::*;
use crate::election::tests::{BETA, beta};

const INTERVAL: Duration = Duration::from_millis(10_000);
const TIMED_OUT: i32 = 124;
const PLAIN: ReplicaConfig = ReplicaConfig {
    has_score: false,
    has_follow: true,
    has_copy: false,
    has_caught_up: false,
    is_synchronous: false,
    floor: None,
    least_score: 0,
    monitor_interval: INTERVAL,
    probe: INTERVAL,
    lag_limit: INTERVAL,
    has_upkeep: false,
    answer_limit: None,
};
const SCORED: ReplicaConfig = ReplicaConfig { has_score: true, ..PLAIN };
const IDLE: Situation<'_> = Situation {
    role: Role::Idle,
    others: &[],
    is_disabled: false,
    is_left_alone: false,
    config: PLAIN,
    promoted: None,
    holder: None,
    is_overruled: false,
    wanted: None,
    is_saved: true,
    now: Instant::ZERO,
};
const CANDIDATE: Situation<'_> =
    Situation { role: Role::Starting(Token(5)), config: SCORED, ..IDLE };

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
            (_, &TIMED_OUT) => Outcome::Unanswered,
            _ => Outcome::Bad,
        };
        replica.handle_ended(
            outcome,
            format!("exit status {code}"),
            &situation.config,
            situation.now,
        );
    }
    assert_eq!(replica.poll_task(situation), None);
}

const fn held(token: u32) -> Situation<'static> {
    Situation { promoted: Some((Token(token), BETA)), wanted: Some(Token(token)), ..IDLE }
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
        &SCORED,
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
    play(
        &mut replica,
        &IDLE,
        &[(Task::Demote, 0), promoted, (Task::Stop, 1), promoted, (Task::Kill, 1), promoted],
    );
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
    let [first, second] = [3, 4].map(held);
    play(&mut replica, &first, &[(Task::Follow, 0), (Task::Monitor, 0)]);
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
fn a_timeout_is_no_consent() {
    for (role, verdict) in [
        (ReplicaRole::Starting, Verdict::Yield(Objection::Unanswered(BETA))),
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
    play(&mut replica, &Situation { config: SCORED, ..IDLE }, &[(Task::Score, 1)]);
    assert_eq!(replica.failure, Some((Task::Score, "exit status 1".to_owned())));
    assert_eq!(judged(&mut replica, &CANDIDATE, "1"), Verdict::Promote);
}

#[test]
fn a_start_that_times_out_is_still_waited_for() {
    let mut replica = Replica::default();
    play(&mut replica, &IDLE, &[(Task::Monitor, 7), (Task::Start, TIMED_OUT), (Task::Monitor, 7)]);
    assert_eq!(replica.role(Role::Idle), ReplicaRole::Starting);
}

#[test]
fn a_follow_that_has_failed_bars_the_promotion() {
    let mut replica = running();
    play(&mut replica, &held(3), &[(Task::Follow, 1), (Task::Monitor, 0)]);
    assert_eq!(judged(&mut replica, &CANDIDATE, "1"), Verdict::Unfit);
}

#[test]
fn no_stamp_is_on_the_disk_while_data_is_replaced() {
    let mut replica = running();
    replica.copy.stamp = Some(Default::default());
    play(&mut replica, &held(3), &[]);
    assert!(replica.copy.stamp.is_none() && core::mem::take(&mut replica.copy.is_dirty));
    play(&mut replica, &Situation { is_saved: false, ..held(3) }, &[]);
    play(&mut replica, &held(3), &[(Task::Follow, 0), (Task::Monitor, 0)]);
}

#[test]
fn a_dead_primary_starts_again_only_when_its_successor_is_promoted() {
    let (mut replica, now) = (running(), Instant::ZERO + INTERVAL);
    let config = ReplicaConfig { floor: Some(1.into()), ..PLAIN };
    play(
        &mut replica,
        &Situation { promoted: None, config, now, ..held(3) },
        &[(Task::Monitor, 7)],
    );
    assert_eq!(replica.poll_task(&Situation { config, now, ..held(3) }), Some(Task::Start));
}
