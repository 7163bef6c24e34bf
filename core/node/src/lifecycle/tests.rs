//! A group on its way up and down, step by step.

use alloc::{format, vec};

use super::*;

/// Returns the lifecycle of a group with services of plain commands.
fn lifecycle(services: usize) -> Lifecycle {
    lifecycle_of(&vec![Probes::default(); services])
}

fn lifecycle_of(services: &[Probes]) -> Lifecycle {
    Lifecycle::new(services, false)
}

const VERIFIED: Probes = Probes::new(false, true);
const SCRIPT: Probes = Probes::new(true, true);

/// Returns a group whose services are all up.
fn up(services: usize) -> Lifecycle {
    let mut group = lifecycle(services);
    group.start(false);
    group.acquired(true);
    for at in 0..services {
        group.done(at, Action::Start, true);
    }
    assert_eq!(group.progress(), Progress::Up);
    group
}

#[test]
fn a_group_goes_up_in_order_and_down_in_reverse() {
    let mut group = lifecycle(2);
    assert_eq!(group.start(true), Some(Step::Probe));
    assert!(!group.is_up());
    assert_eq!(group.probed(true), Some(Step::Acquire));
    assert_eq!(group.acquired(true), Some(Step::Run(0, Action::Start)));
    assert_eq!(group.done(0, Action::Start, true), Some(Step::Run(1, Action::Start)));
    assert_eq!(group.done(1, Action::Start, true), Some(Step::Started));
    assert_eq!(group.stop(), Some(Step::Run(1, Action::Stop)));
    assert_eq!(group.stop(), None, "it is on its way");
    assert_eq!(group.done(1, Action::Stop, true), Some(Step::Run(0, Action::Stop)));
    assert_eq!(group.done(0, Action::Stop, true), Some(Step::Release));
    assert_eq!(group.released(true), Some(Step::Stopped));
    assert_eq!(group.progress(), Progress::Down);
}

/// Returns a group of three services whose first two are early and have started.
fn early(is_promotable: bool) -> Lifecycle {
    let mut group = Lifecycle::new(&[Probes::default(); 3], is_promotable);
    group.set_early(2);
    assert_eq!(group.start(false), Some(Step::Acquire));
    assert!(!group.has_services());
    let second = if is_promotable {
        group.elected(true);
        assert_eq!(group.done(0, Action::Start, true), Some(Step::Acquire));
        group.start_early()
    } else {
        assert_eq!(group.start_early(), Some(Step::Run(0, Action::Start)));
        group.done(0, Action::Start, true)
    };
    assert_eq!(second, Some(Step::Run(1, Action::Start)));
    assert_eq!(group.done(1, Action::Start, true), Some(Step::Acquire));
    assert!(group.start_early().is_none() && group.has_services() && !group.awaits_promotion());
    group
}

#[test]
fn early_services_are_up_before_the_addresses_and_down_after_them() {
    for mut group in [false, true].map(early) {
        assert_eq!(group.acquired(true), Some(Step::Run(2, Action::Start)));
        assert_eq!(group.done(2, Action::Start, true), Some(Step::Started));
        group.set_early(0);
        assert_eq!(group.stop(), Some(Step::Run(2, Action::Stop)));
        assert!(!group.is_time_for_silence());
        assert_eq!(group.done(2, Action::Stop, true), Some(Step::Run(1, Action::Stop)));
        assert!(group.is_time_for_silence());
    }
}

#[test]
fn early_services_are_stopped_if_the_addresses_cannot_be_taken() {
    for mut group in [false, true].map(early) {
        assert_eq!(group.acquired(false), Some(Step::StartFailed));
        assert_eq!(group.stop(), Some(Step::Run(1, Action::Stop)));
    }
}

#[test]
fn an_early_service_is_restarted_with_the_addresses_up() {
    let mut group = early(false);
    group.acquired(true);
    group.done(2, Action::Start, true);
    group.restart(1);
    assert_eq!(group.done(2, Action::Stop, true), Some(Step::Run(1, Action::Stop)));
    assert!(!group.is_time_for_silence());
    group.done(1, Action::Stop, true);
    assert_eq!(group.done(1, Action::Start, true), Some(Step::Run(2, Action::Start)));
    assert_eq!(group.done(2, Action::Start, true), Some(Step::Restarted));
}

#[test]
fn a_failed_start_is_stopped_from_where_it_failed() {
    let mut group = lifecycle(2);
    group.start(false);
    group.acquired(true);
    group.done(0, Action::Start, true);
    assert_eq!(group.done(1, Action::Start, false), Some(Step::StartFailed));
    assert_eq!(group.stop(), Some(Step::Cancel));
    assert_eq!(group.nothing_to_cancel(), Some(Step::Run(1, Action::Stop)));
}

#[test]
fn a_start_that_is_cut_short_is_waited_for() {
    let mut group = lifecycle(2);
    group.start(false);
    group.acquired(true);
    assert_eq!(group.stop(), Some(Step::Cancel));
    assert_eq!(group.done(0, Action::Start, false), Some(Step::Run(0, Action::Stop)));
}

#[test]
fn what_does_not_stop_is_never_called_stopped() {
    let mut group = lifecycle(1);
    group.start(false);
    group.acquired(true);
    group.done(0, Action::Start, true);
    group.stop();
    assert_eq!(
        group.done(0, Action::Stop, false),
        Some(Step::Release),
        "the addresses all the same"
    );
    assert_eq!(group.released(true), Some(Step::StopFailed));
    assert!(group.is_up());
    assert_eq!(group.stop(), Some(Step::Run(0, Action::Stop)), "tried again");
    assert_eq!(group.done(0, Action::Stop, true), Some(Step::Release));
    assert_eq!(group.released(false), Some(Step::StopFailed));
}

#[test]
fn an_address_in_use_fails_the_start_with_nothing_taken() {
    let mut group = lifecycle(1);
    group.start(true);
    assert_eq!(group.probed(false), Some(Step::StartFailed));
    assert_eq!(group.stop(), Some(Step::Stopped));
}

#[test]
fn a_restart_in_place_stops_and_starts_what_comes_after_too() {
    let mut group = up(3);
    assert_eq!(group.restart(1), Some(Step::Run(2, Action::Stop)));
    assert!(group.has_addresses() && group.is_up(), "clients are still answered");
    assert_eq!(group.restart(0), None, "one at a time");
    assert_eq!(group.done(2, Action::Stop, true), Some(Step::Run(1, Action::Stop)));
    assert_eq!(group.done(1, Action::Stop, true), Some(Step::Run(1, Action::Start)));
    assert_eq!(group.done(1, Action::Start, true), Some(Step::Run(2, Action::Start)));
    assert!(group.has_addresses());
    assert_eq!(group.done(2, Action::Start, true), Some(Step::Restarted));
    assert_eq!(group.progress(), Progress::Up);
    assert_eq!(group.stop(), Some(Step::Run(2, Action::Stop)));
    assert!(group.is_stopping(), "now it is no restart");
}

#[test]
fn addresses_answer_until_the_last_service_has_stopped() {
    let mut group = up(2);
    assert_eq!(group.stop(), Some(Step::Run(1, Action::Stop)));
    assert_eq!(group.done(1, Action::Stop, true), Some(Step::Run(0, Action::Stop)));
    assert!(group.has_addresses());
    assert_eq!(group.done(0, Action::Stop, false), Some(Step::Release));
    assert_eq!(group.released(true), Some(Step::StopFailed));
    assert_eq!(group.stop(), Some(Step::Run(0, Action::Stop)));
    assert!(!group.has_addresses(), "another attempt to stop does not bring them back");
}

#[test]
fn addresses_that_were_silenced_stay_so_while_services_stop() {
    let mut group = up(2);
    group.silenced();
    assert_eq!(group.stop(), Some(Step::Run(1, Action::Stop)));
    assert_eq!(group.done(1, Action::Stop, true), Some(Step::Run(0, Action::Stop)));
    assert!(!group.has_addresses());
}

#[test]
fn a_group_is_stopping_until_all_of_it_is_down_and_a_restart_in_place_is_no_stop() {
    let mut group = up(1);
    group.restart(0);
    assert!(!group.is_stopping());
    group.done(0, Action::Stop, false);
    assert!(!group.is_stopping(), "the engine decides first");
    group.stop();
    assert!(group.is_stopping());
    group.done(0, Action::Stop, false);
    group.released(true);
    assert!(group.is_stopping() && group.is_up(), "it is stuck");
    group.stop();
    assert!(group.is_stopping(), "tried again");
    group.done(0, Action::Stop, true);
    group.released(true);
    assert!(!group.is_stopping() && !group.is_up());
}

#[test]
fn a_restart_that_does_not_start_gives_the_group_up() {
    let mut group = up(2);
    group.restart(0);
    group.done(1, Action::Stop, true);
    group.done(0, Action::Stop, true);
    assert_eq!(group.done(0, Action::Start, false), Some(Step::Failed));
    assert_eq!(group.stop(), Some(Step::Cancel));
    assert_eq!(group.nothing_to_cancel(), Some(Step::Run(0, Action::Stop)));
}

#[test]
fn a_service_that_does_not_stop_is_not_started_again_in_place() {
    let mut group = up(2);
    group.restart(1);
    assert_eq!(group.done(1, Action::Stop, false), Some(Step::Failed));
    assert_eq!(group.stop(), Some(Step::Run(1, Action::Stop)), "tried again");
    assert_eq!(group.done(1, Action::Stop, false), Some(Step::Release));
    assert_eq!(group.released(true), Some(Step::StopFailed));
}

#[test]
fn a_restart_is_cut_short_wherever_it_is() {
    let mut stopping = up(2);
    stopping.restart(1);
    assert_eq!(stopping.stop(), None, "the stop that runs is waited for");
    assert_eq!(stopping.done(1, Action::Stop, true), Some(Step::Run(0, Action::Stop)));
    let mut starting = up(2);
    starting.restart(1);
    starting.done(1, Action::Stop, true);
    assert_eq!(starting.stop(), Some(Step::Cancel));
    assert_eq!(starting.done(1, Action::Start, true), Some(Step::Run(1, Action::Stop)));
}

#[test]
fn only_what_is_up_is_restarted() {
    let mut group = lifecycle(1);
    assert_eq!(group.restart(0), None);
    group.start(false);
    group.acquired(true);
    assert_eq!(group.restart(0), None);
    assert_eq!(up(1).restart(1), None, "there is no such service");
}

#[test]
fn answers_that_come_too_late_change_nothing() {
    let mut group = lifecycle(1);
    assert_eq!(group.probed(true), None);
    assert_eq!(group.acquired(true), None);
    assert_eq!(group.done(0, Action::Start, true), None);
    assert_eq!(group.released(true), None);
    assert_eq!(group.progress(), Progress::Down);
}

#[test]
fn a_script_is_asked_before_its_start_and_after_its_stop() {
    let mut group = lifecycle_of(&[SCRIPT, VERIFIED]);
    group.start(false);
    assert_eq!(group.acquired(true), Some(Step::Run(0, Action::Look)));
    assert_eq!(group.done(0, Action::Look, false), Some(Step::Run(0, Action::Start)));
    assert_eq!(group.done(0, Action::Start, true), Some(Step::Run(1, Action::Start)));
    assert_eq!(group.done(1, Action::Start, true), Some(Step::Started));
    assert_eq!(group.stop(), Some(Step::Run(1, Action::Stop)));
    assert_eq!(group.done(1, Action::Stop, true), Some(Step::Run(1, Action::Verify)));
    assert_eq!(group.done(1, Action::Verify, true), Some(Step::Run(0, Action::Stop)));
    assert_eq!(group.done(0, Action::Stop, true), Some(Step::Run(0, Action::Verify)));
    assert_eq!(group.done(0, Action::Verify, true), Some(Step::Release));
    assert_eq!(group.released(true), Some(Step::Stopped));
}

#[test]
fn a_script_that_runs_already_is_not_started() {
    let mut group = lifecycle_of(&[SCRIPT, SCRIPT]);
    group.start(false);
    group.acquired(true);
    assert_eq!(group.done(0, Action::Look, true), Some(Step::Run(1, Action::Look)));
    assert_eq!(group.done(1, Action::Look, true), Some(Step::Started));
}

#[test]
fn a_stop_that_lies_is_a_failed_one() {
    let mut group = lifecycle_of(&[VERIFIED, VERIFIED]);
    group.start(false);
    group.acquired(true);
    group.done(0, Action::Start, true);
    group.done(1, Action::Start, true);
    group.stop();
    group.done(1, Action::Stop, true);
    group.is_forced = true;
    assert_eq!(
        group.done(1, Action::Verify, false),
        Some(Step::Run(0, Action::Stop)),
        "the others all the same"
    );
    group.done(0, Action::Stop, true);
    assert_eq!(group.done(0, Action::Verify, true), Some(Step::Release));
    assert_eq!(group.released(true), Some(Step::StopFailed));
    assert!(group.is_up());
    assert_eq!(group.stop(), Some(Step::Run(1, Action::Stop)), "tried again");
}

#[test]
fn a_stop_that_failed_is_not_asked_about() {
    let mut group = lifecycle_of(&[VERIFIED]);
    group.start(false);
    group.acquired(true);
    group.done(0, Action::Start, true);
    group.stop();
    assert_eq!(group.done(0, Action::Stop, false), Some(Step::Release));
    assert_eq!(group.released(true), Some(Step::StopFailed));
}

#[test]
fn a_question_that_is_cut_short_is_waited_for() {
    let mut group = lifecycle_of(&[SCRIPT]);
    group.start(false);
    group.acquired(true);
    assert_eq!(group.stop(), Some(Step::Cancel));
    assert_eq!(group.done(0, Action::Look, false), Some(Step::Run(0, Action::Stop)));
}

#[test]
fn a_restart_in_place_believes_no_stop_that_lies() {
    let mut group = lifecycle_of(&[VERIFIED, SCRIPT]);
    group.progress = Progress::Up;
    assert_eq!(group.restart(0), Some(Step::Run(1, Action::Stop)));
    assert_eq!(group.done(1, Action::Stop, true), Some(Step::Run(1, Action::Verify)));
    assert_eq!(group.done(1, Action::Verify, true), Some(Step::Run(0, Action::Stop)));
    group.done(0, Action::Stop, true);
    let mut liar = group.clone();
    assert_eq!(group.done(0, Action::Verify, true), Some(Step::Run(0, Action::Start)));
    assert_eq!(group.done(0, Action::Start, true), Some(Step::Run(1, Action::Look)));
    assert_eq!(group.done(1, Action::Look, true), Some(Step::Restarted));
    assert_eq!(liar.done(0, Action::Verify, false), Some(Step::Failed));
    assert_eq!(liar.progress(), Progress::Up);
}

/// Every place that a group can be in, told that any command has ended, answers as the table
/// says and stays where it is otherwise.
#[test]
fn a_command_counts_where_it_is_waited_for_and_nowhere_else() {
    use Action::{Look, Monitor, Start, Stop, Verify};
    let places = [
        Progress::Down,
        Progress::Probing,
        Progress::Acquiring,
        Progress::Starting(1),
        Progress::Up,
        Progress::Cancelling(1),
        Progress::Stopping(1),
        Progress::Releasing,
        Progress::Stuck,
    ];
    let ends = [(0, true), (0, false), (1, true), (1, false), (2, true)];
    for (progress, restarted) in
        places.into_iter().flat_map(|place| [(place, None), (place, Some(1))])
    {
        for (action, (service, is_good)) in [Look, Start, Stop, Verify, Monitor]
            .into_iter()
            .flat_map(|action| ends.map(|end| (action, end)))
        {
            let mut group = lifecycle_of(&[SCRIPT, SCRIPT]);
            (group.progress, group.restarted) = (progress, restarted);
            let step = group.done(service, action, is_good);
            let in_place = restarted.is_some();
            let either = |plain, again| Some(if in_place { again } else { plain });
            let expected = match (progress, action, is_good) {
                _ if service != 1 => None,
                (Progress::Starting(1), Look | Start, true) => {
                    either(Step::Started, Step::Restarted)
                }
                (Progress::Starting(1), Look, false) => Some(Step::Run(1, Start)),
                (Progress::Starting(1), Start, false) => either(Step::StartFailed, Step::Failed),
                (Progress::Cancelling(1), Look | Start, _) => Some(Step::Run(1, Stop)),
                (Progress::Stopping(1), Stop, true) => Some(Step::Run(1, Verify)),
                (Progress::Stopping(1), Verify, true) => {
                    either(Step::Run(0, Stop), Step::Run(1, Look))
                }
                (Progress::Stopping(1), Stop | Verify, false) => {
                    either(Step::Release, Step::Failed)
                }
                _ => None,
            };
            let what = format!("{progress:?} {restarted:?}: {action:?} of {service}, {is_good}");
            assert_eq!(step, expected, "{what}");
            assert!(step.is_some() || group.progress() == progress, "{what}");
            let has_not_stopped = step == Some(Step::Release);
            assert_eq!(group.unstopped == Some(1), has_not_stopped, "{what}");
        }
    }
}

#[test]
fn a_promotion_comes_before_the_addresses_and_is_undone_without_them() {
    let mut group = Lifecycle { is_promotable: true, ..lifecycle(2) };
    assert_eq!(group.start(false), Some(Step::Acquire));
    assert!(group.awaits_promotion());
    assert_eq!(group.clone().stop(), Some(Step::Release), "nothing is to be demoted");
    assert_eq!(group.clone().elected(false), Some(Step::StartFailed));
    assert_eq!(group.elected(true), Some(Step::Run(0, Action::Start)));
    assert!(group.is_up() && !group.has_addresses());
    assert_eq!(group.done(0, Action::Start, true), Some(Step::Acquire));
    assert!(!group.awaits_promotion());
    assert_eq!(group.clone().acquired(true), Some(Step::Run(1, Action::Start)));
    assert_eq!(group.acquired(false), Some(Step::StartFailed));
    assert_eq!(group.stop(), Some(Step::Run(0, Action::Stop)));
}
