//! The commands of `lifesign:reservation`, on a disk with two paths from each node.

use std::cell::RefCell;

use lifesign_node::reservation::{Fault, Key, PathState};
use lifesign_tests::reservation::{Agent, San, key, play};

/// More steps than any command takes.
const ALL: u64 = 60;

fn start(san: &RefCell<San>, node: usize, turn: u64) -> Result<(), Fault> {
    Agent::start(san, node, turn).run(ALL).unwrap()
}

fn monitor(san: &RefCell<San>, node: usize, turn: u64) -> Result<(), Fault> {
    Agent::monitor(san, node, turn).run(ALL).unwrap()
}

/// Returns a disk that the first node has taken in turn 1, before its second path came.
fn with_late_path() -> RefCell<San> {
    let san = RefCell::<San>::default();
    san.borrow_mut().paths[0][1].is_absent = true;
    start(&san, 0, 1).unwrap();
    san.borrow_mut().paths[0][1].is_absent = false;
    san
}

#[test]
fn no_old_mount_writes_and_the_disk_stays_reserved_among_failing_paths() {
    let mounts: u64 = (0..5000).map(play).sum();
    assert!(mounts > 50_000, "only {mounts} mounts");
}

#[test]
fn each_turn_has_one_writer() {
    let san = &RefCell::<San>::default();
    // The third has died in the middle of its start.
    san.borrow_mut().paths[2][0].key = Some(key(1));
    for (node, turn) in [(0, 2), (1, 3), (1, 3), (1, 4), (0, 5)] {
        start(san, node, turn).unwrap();
        assert_eq!(san.borrow().writers(), [0, 1, 2].map(|it| if it == node { 2 } else { 0 }));
    }
}

#[test]
fn a_path_that_fails_at_any_moment_of_a_start_is_no_obstacle_and_returns_with_the_key() {
    let kinds = [(0, false), (0, true), (1, false), (1, true)];
    for ((path, reports_errors), moment) in (0..ALL).flat_map(|at| kinds.map(|it| (it, at))) {
        let san = &RefCell::<San>::default();
        san.borrow_mut().paths[1][path].reports_errors = reports_errors;
        start(san, 0, 1).unwrap();
        let mut agent = Agent::start(san, 1, 2);
        let early = agent.run(moment);
        san.borrow_mut().paths[1][path].is_down = true;
        assert_eq!(early.or_else(|| agent.run(ALL)), Some(Ok(())));
        monitor(san, 1, 2).unwrap();
        let down = san.borrow().paths[1][path].clone();
        assert!(down.key.is_some() || down.state == PathState::Suspended, "it would fail writes");
        san.borrow_mut().paths[1][path].is_down = false;
        monitor(san, 1, 2).unwrap();
        assert_eq!(san.borrow().writers(), [0, 2, 0]);
    }
}

/// The first node is paused before each of its commands, while the second takes the disk or tries.
#[test]
fn a_start_that_was_overtaken_leaves_one_writer() {
    for (is_reserved, moment) in (0..ALL).flat_map(|moment| [(false, moment), (true, moment)]) {
        for steps in 1..ALL {
            let san = &RefCell::<San>::default();
            is_reserved.then(|| start(san, 2, 1).unwrap());
            let (mut first, mut second) = (Agent::start(san, 0, 2), Agent::start(san, 1, 3));
            let (early, other) = (first.run(moment), second.run(steps));
            let results = [early.or_else(|| first.run(ALL)), other.or_else(|| second.run(ALL))];
            let san = san.borrow();
            let (holder, _) = san.holder.unwrap();
            assert_eq!(results[holder], Some(Ok(())), "{moment}, {steps}: {san:x?}");
            assert_eq!(san.writers().iter().sum::<usize>(), san.writers()[holder], "{san:x?}");
        }
    }
}

#[test]
fn a_key_that_appears_before_the_preemption_is_gone_after_the_start() {
    for moment in 0..ALL {
        let san = &with_late_path();
        let mut agent = Agent::start(san, 1, 2);
        if agent.run(moment).is_none() && san.borrow().holder == Some((0, 0)) {
            san.borrow_mut().paths[2][0].key = Some(key(3));
            assert_eq!((agent.run(ALL), san.borrow().writers()), (Some(Ok(())), [0, 2, 0]));
        }
    }
}

/// A foreign key appears at each moment of the start.
#[test]
fn a_start_that_fails_leaves_the_disk_reserved_and_no_key_beside_the_holders() {
    let mut failures = 0;
    for (node, moment) in (0..ALL).flat_map(|moment| [(0, moment), (1, moment)]) {
        let san = &RefCell::<San>::default();
        start(san, 0, 1).unwrap();
        let mut agent = Agent::start(san, node, 2);
        let early = agent.run(moment);
        san.borrow_mut().paths[2][0].key = Some(Key(0xabc));
        failures += u64::from(early.or_else(|| agent.run(ALL)) != Some(Ok(())));
        let (holder, _) = san.borrow().holder.unwrap();
        assert_eq!(san.borrow().writers()[1 - holder], 0, "{moment}: {san:x?}");
    }
    assert!(failures > 10, "only {failures} starts have failed");
}

#[test]
fn a_node_that_loses_the_disk_while_it_registers_a_late_path_never_writes_on_it() {
    for moment in 0..ALL {
        let san = &with_late_path();
        let mut agent = Agent::monitor(san, 0, 1);
        let mut result = agent.run(moment);
        assert!(result.is_none() || san.borrow().writers() == [2, 0, 0]);
        start(san, 1, 2).unwrap();
        while result.is_none() {
            result = agent.run(1);
            assert_eq!(san.borrow().writers(), [0, 2, 0], "{moment}");
        }
        assert_eq!(monitor(san, 0, 1), Err(Fault::Lost));
        assert_eq!(san.borrow().paths[0][1].key, None);
    }
}

#[test]
fn a_late_path_that_cannot_be_suspended_takes_a_new_start() {
    let san = &with_late_path();
    san.borrow_mut().cannot_suspend = true;
    assert_eq!(monitor(san, 0, 1), Err(Fault::NoSuspension));
    assert_eq!(san.borrow().writers(), [1, 0, 0]);
    start(san, 0, 1).unwrap();
    assert_eq!(san.borrow().writers(), [2, 0, 0]);
}

#[test]
fn a_disk_that_is_foreign_ambiguous_out_of_reach_or_cannot_preempt_is_left_alone() {
    let foreign = Fault::Foreign(Key(0xabc));
    for (fault, holder) in [
        (foreign, None),
        (foreign, Some((1, 0))),
        (Fault::DifferentDisks, None),
        (Fault::Down, None),
        (Fault::NoPreemption, None),
    ] {
        let mut before = San { holder, ..San::default() };
        match fault {
            Fault::Foreign(key) => before.paths[1][0].key = Some(key),
            Fault::DifferentDisks => before.paths[0][1].identity = 1,
            Fault::Down => before.paths[0].iter_mut().for_each(|it| it.is_down = true),
            _ => before.cannot_preempt = true,
        }
        let san = RefCell::new(before.clone());
        assert_eq!((start(&san, 0, 1), san.into_inner()), (Err(fault), before));
    }
}
