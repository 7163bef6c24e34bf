//! Restarts, moves and penalties in the course of time.

use alloc::vec;

use super::*;

const WINDOW: u64 = 600_000;

fn at(millis: u64) -> Instant {
    Instant::from_micros(5_000_000) + Duration::from_millis(millis)
}

/// Returns the count of a group that `nodes` may hold, with a service that may be restarted
/// `restarts` times.
fn failures(nodes: usize, moves: u32, restarts: u32) -> Failures {
    Failures::new(Budget::new(Duration::from_millis(WINDOW), moves, nodes), [restarts, 1])
}

#[test]
fn a_dead_service_is_restarted_as_often_as_allowed_and_then_its_group_moves() {
    let mut it = failures(2, 4, 2);
    assert_eq!(it.handle_dead(0, at(0)), Remedy::Restart);
    assert_eq!(it.handle_dead(0, at(10)), Remedy::Restart);
    assert_eq!(it.restarts(0, at(10)), (2, 2));
    assert_eq!(it.handle_dead(0, at(WINDOW - 1)), Remedy::Move);
    assert_eq!(it.handle_dead(1, at(WINDOW - 1)), Remedy::Restart, "each counts for itself");
    assert_eq!(it.handle_dead(0, at(WINDOW)), Remedy::Restart, "the first is too old");
    assert_eq!(it.handle_dead(0, at(WINDOW)), Remedy::Move, "the second is not");
    assert_eq!(it.restarts(0, at(WINDOW + 10)), (1, 2));
}

#[test]
fn where_no_restart_is_allowed_the_group_moves_at_once() {
    let mut it = failures(2, 4, 0);
    assert_eq!(it.handle_dead(0, at(0)), Remedy::Move);
    assert_eq!(it.handle_dead(7, at(0)), Remedy::Move, "a service that is not there");
}

#[test]
fn a_group_that_comes_back_has_its_restarts_again() {
    let mut it = failures(2, 4, 1);
    assert_eq!(it.handle_dead(0, at(0)), Remedy::Restart);
    assert_eq!(it.handle_dead(0, at(1)), Remedy::Move);
    it.handle_failed(at(1));
    assert_eq!(it.handle_dead(0, at(2)), Remedy::Restart);
}

#[test]
fn a_node_is_penalised_from_its_last_allowed_failure_until_the_first_is_old() {
    let mut it = failures(2, 4, 2);
    it.handle_failed(at(100));
    assert_eq!((it.share(), it.count(at(100))), (2, 1));
    assert_eq!(it.penalised_until(at(100)), None, "it may fail once more");
    assert_eq!(it.poll_timeout(), None);
    it.handle_failed(at(5000));
    assert_eq!(it.penalised_until(at(5000)), Some(at(100 + WINDOW)));
    assert_eq!(it.poll_timeout(), Some(at(100 + WINDOW)));
    assert!(!it.handle_timeout(at(99 + WINDOW)));
    assert!(it.handle_timeout(at(100 + WINDOW)), "it ends");
    assert!(!it.handle_timeout(at(100 + WINDOW)), "and ends once");
    assert_eq!((it.poll_timeout(), it.count(at(100 + WINDOW))), (None, 1));
    it.handle_failed(at(200 + WINDOW));
    assert_eq!(it.penalised_until(at(200 + WINDOW)), Some(at(5000 + WINDOW)));
}

#[test]
fn the_penalty_ends_by_itself_for_whoever_asks_late() {
    let mut it = failures(4, 4, 2);
    it.handle_failed(at(0));
    assert!(it.penalised_until(at(WINDOW - 1)).is_some());
    assert_eq!(it.penalised_until(at(WINDOW)), None, "also before the timeout is handled");
    assert!(it.handle_timeout(at(9 * WINDOW)));
}

#[test]
fn the_operator_clears_it() {
    let mut it = failures(4, 4, 1);
    it.handle_dead(0, at(0));
    it.handle_failed(at(1));
    it.handle_dead(1, at(2));
    it.clear();
    assert_eq!((it.penalised_until(at(2)), it.poll_timeout()), (None, None));
    assert_eq!((it.restarts(0, at(2)).0, it.restarts(1, at(2)).0, it.count(at(2))), (0, 0, 0));
    assert!(!it.handle_timeout(at(2)), "nothing has ended by itself");
}

#[test]
fn who_is_alone_tries_once_more_and_keeps_what_works() {
    let mut it = failures(2, 2, 1);
    assert!(!it.reprieve(at(0)), "nothing is in the way");
    it.handle_failed(at(0));
    assert!(it.penalised_until(at(1)).is_some());
    assert!(it.reprieve(at(1)));
    assert_eq!((it.penalised_until(at(1)), it.poll_timeout()), (None, None));
    assert!(!it.reprieve(at(2)), "it is tried already");
    assert_eq!(it.penalised_until(at(WINDOW - 1)), None, "what works is not given away");
    it.handle_failed(at(WINDOW - 1));
    assert_eq!(it.penalised_until(at(WINDOW)), Some(at(2 * WINDOW - 1)));
    assert!(!it.reprieve(at(WINDOW)), "once within the window");
    assert!(it.reprieve(at(WINDOW + 1)));
    it.clear();
    it.handle_failed(at(WINDOW + 2));
    assert!(it.reprieve(at(WINDOW + 3)), "the operator's word counts for more");
}

#[test]
fn a_reprieve_ends_with_the_penalty() {
    let mut it = failures(2, 2, 1);
    it.handle_failed(at(0));
    assert!(it.reprieve(at(1)) && !it.handle_timeout(at(WINDOW)));
    it.handle_failed(at(WINDOW + 5));
    assert!(it.penalised_until(at(WINDOW + 6)).is_some());
}

/// A node that is alone, with a group that fails as soon as it is tried.
#[test]
fn no_window_has_more_tries_of_who_is_alone_than_one_besides_its_share() {
    for moves in 1..=8 {
        let mut it = failures(1, moves, 0);
        let mut failed: Vec<u64> = Vec::new();
        for now in (0..20 * WINDOW).step_by(1000) {
            it.handle_timeout(at(now));
            if it.penalised_until(at(now)).is_none() || it.reprieve(at(now)) {
                it.handle_failed(at(now));
                failed.push(now);
            }
        }
        for (place, first) in failed.iter().enumerate() {
            let within = failed[place..].iter().filter(|time| **time < first + WINDOW).count();
            assert!(within <= usize::try_from(moves).unwrap() + 1, "{moves}: {failed:?}");
        }
        assert!(failed.len() >= 20, "it never comes to rest for good: {failed:?}");
    }
}

#[test]
fn a_failure_while_penalised_takes_the_place_of_the_first() {
    let mut it = failures(2, 4, 1);
    for millis in [0, 10, 20] {
        it.handle_failed(at(millis));
    }
    assert_eq!(it.count(at(20)), 2);
    assert_eq!(it.penalised_until(at(20)), Some(at(10 + WINDOW)));
}

#[test]
fn restarts_stay_with_their_service_when_the_limits_change() {
    let mut it = failures(2, 4, 2);
    for millis in [0, 1] {
        it.handle_dead(0, at(millis));
    }
    it.set_limits(Budget::new(Duration::from_millis(WINDOW), 4, 2), [(2, None), (1, Some(0))]);
    assert_eq!([0, 1].map(|service| it.restarts(service, at(WINDOW))), [(0, 2), (1, 1)]);
}

/// Every node is broken, and whoever may take the group does so at once, or a little later, in
/// an order that varies.
#[test]
fn no_window_has_more_moves_than_allowed_however_many_nodes_there_are() {
    for nodes in 1..=16usize {
        for moves in u32::try_from(nodes).unwrap()..=20 {
            for pace in [1, 777, WINDOW / 7] {
                let failed = broken_everywhere(nodes, moves, pace);
                for (place, first) in failed.iter().enumerate() {
                    let end = first + WINDOW;
                    let within = failed[place..].iter().filter(|time| **time < end).count();
                    assert!(within <= usize::try_from(moves).unwrap(), "{nodes} {moves}");
                }
                assert_eq!(failed.len(), 4 * nodes, "it is tried again and again");
            }
        }
    }
}

/// Returns when a group fails that is broken on every node, until each has failed some times.
fn broken_everywhere(nodes: usize, moves: u32, pace: u64) -> Vec<u64> {
    let mut all = vec![failures(nodes, moves, 0); nodes];
    let (mut failed, mut now, mut turn) = (Vec::new(), 0, 0);
    while failed.len() < 4 * nodes && now < 100 * WINDOW {
        turn = (turn * 5 + 3) % 64;
        let able = |place: &usize| all[*place].penalised_until(at(now)).is_none();
        match (0..nodes).map(|place| (place + turn) % nodes).find(able) {
            Some(place) => {
                all[place].handle_failed(at(now));
                failed.push(now);
                now += pace;
            }
            None => {
                let due = all.iter().filter_map(Failures::poll_timeout).min().unwrap();
                now = due.since(at(0)).as_millis().max(now + 1);
                for it in &mut all {
                    it.handle_timeout(at(now));
                }
            }
        }
    }
    failed
}
