//! What is stopped when, and what counts as stopped.

use alloc::vec;

use super::*;

const NOW: Instant = Instant::ZERO;

fn group(services: usize, is_fenced: bool) -> Recorded {
    Recorded {
        services: vec![RecordedService::default(); services],
        is_fenced,
        ..Recorded::default()
    }
}

/// Returns the commands that are due, as their groups and services.
fn due(teardown: &mut Teardown, now: Instant) -> Vec<[usize; 2]> {
    let commands = core::iter::from_fn(|| teardown.poll_command(now));
    commands.map(|command| [command.group.index(), command.service]).collect()
}

#[test]
fn no_group_waits_for_another_unless_it_is_fenced_and_carries_that() {
    let follower = |leader| Recorded { leader: Some(leader), ..group(1, false) };
    let mut teardown =
        Teardown::new(vec![group(2, false), follower(0), group(1, true), follower(2)]);
    assert_eq!(due(&mut teardown, NOW), [[0, 1], [1, 0], [3, 0]]);
    teardown.handle(0, Finding::Down, NOW);
    assert_eq!(due(&mut teardown, NOW), [[0, 0]]);
    let mut stuck = teardown.clone();
    teardown.handle(3, Finding::Down, NOW);
    assert_eq!(due(&mut teardown, NOW), [[2, 0]]);
    stuck.handle(3, Finding::Unknown, NOW);
    assert!(due(&mut stuck, NOW).is_empty());
    assert_eq!([2, 3].map(|group| stuck.unstopped(group)), [Some(0); 2]);
}

#[test]
fn only_a_stop_that_succeeds_is_proof() {
    let mut never_ran = group(1, false);
    never_ran.services[0].may_be_missing = true;
    for (recorded, finding, unstopped) in [
        (group(1, false), Finding::Down, None),
        (group(1, false), Finding::Unknown, Some(0)),
        (group(1, false), Finding::Mute, Some(0)),
        (group(1, false), Finding::Doubtful, Some(0)),
        (never_ran, Finding::Doubtful, None),
    ] {
        let mut teardown = Teardown::new(vec![recorded]);
        assert_eq!(teardown.poll_command(NOW).unwrap().action, Action::Stop);
        teardown.handle(0, finding, NOW);
        assert_eq!((teardown.poll_command(NOW), teardown.unstopped(0)), (None, unstopped));
    }
}

#[test]
fn what_carries_a_stuck_service_stays_only_where_a_fence_guards_it() {
    let mut teardown = Teardown::new(vec![group(2, false), group(2, true)]);
    due(&mut teardown, NOW);
    [0, 1].into_iter().for_each(|group| teardown.handle(group, Finding::Unknown, NOW));
    assert_eq!(due(&mut teardown, NOW), [[0, 0]]);
    teardown.handle(0, Finding::Down, NOW);
    assert_eq!([0, 1].map(|group| teardown.unstopped(group)), [Some(1); 2]);
}

#[test]
fn a_primary_is_demoted_or_else_stopped_or_else_killed() {
    let mut recorded = group(1, true);
    recorded.services[0].is_promotable = true;
    recorded.services[0].probes = Probes::new(false, true);
    let mut teardown = Teardown::new(vec![recorded]);
    for force in [None, Some(Task::Stop), Some(Task::Kill)] {
        assert_eq!(teardown.poll_command(NOW).unwrap().force, force);
        teardown.handle(0, Finding::Down, NOW);
        assert_eq!(teardown.poll_command(NOW).unwrap().action, Action::Verify);
        teardown.handle(0, Finding::Runs, NOW);
    }
    assert_eq!((teardown.poll_command(NOW), teardown.unstopped(0)), (None, Some(0)));
}

#[test]
fn a_stop_proves_nothing_while_a_start_may_go_on() {
    let until = NOW + AGAIN.times(3);
    let mut teardown =
        Teardown::new(vec![Recorded { start_until: Some(until), ..group(2, false) }]);
    let (mut now, mut stopped) = (Some(NOW), Vec::new());
    while let Some(moment) = now {
        assert_eq!(teardown.unstopped(0), Some(1));
        while let Some(command) = teardown.poll_command(moment) {
            stopped.push(command.service);
            teardown.handle(0, Finding::Down, moment);
        }
        now = teardown.poll_timeout();
    }
    assert_eq!((stopped, teardown.unstopped(0)), (vec![1, 0, 1, 1, 1], None));
}
