//! Mishaps that no event tells of, and tests that fail, lag and go silent.

use lifesign_core::frame::MAX_FRAME_LEN;
use lifesign_core::group::{Failback, Guard};
use lifesign_core::node::NodeId;
use lifesign_core::time::Duration;
use lifesign_node::Wake;
use lifesign_node::effect::{Effect, Note};
use lifesign_node::input::Input;
use lifesign_node::outlook::Outlook;
use lifesign_node::rehearsal::condition::{Cause, Condition, Kind, State};
use lifesign_node::rehearsal::schedule::{self, Outcome, Test};
use lifesign_node::verdict::Verdict;
use lifesign_tests::fault::{Fault, Helper, Keys, Manner, Order};
use lifesign_tests::random::Random;
use lifesign_tests::story::{MS, expect_holder, group, safe};
use lifesign_tests::world::{Mishap, Setup, TEST_TIMEOUT, Wiring, World};

/// After so many milliseconds all nodes know of a mishap, and have acted on it.
const SHOWN: u64 = 12_000;

fn verdicts(world: &World) -> Vec<Verdict> {
    (0..5).filter_map(|host| Some(world.daemon(host)?.verdict())).collect()
}

#[track_caller]
fn expect_all(world: &World, is_right: fn(&Verdict) -> bool) {
    let table = (0..5).find_map(|host| Some(world.daemon(host)?.conditions()));
    let all = verdicts(world);
    assert!(all.iter().all(is_right), "{all:?}\n{table:?}{}", world.told());
}

fn is_good(verdict: &Verdict) -> bool {
    *verdict == Verdict::Good
}

fn is_degraded(verdict: &Verdict) -> bool {
    matches!(verdict, Verdict::Degraded(_))
}

fn is_down(verdict: &Verdict) -> bool {
    matches!(verdict, Verdict::Down(_))
}

/// Returns a cluster that was GOOD with node 0 as the holder, a while after these mishaps.
fn after(setup: Setup, mishaps: &[(u8, Mishap)]) -> World {
    let mut world = World::running(Setup { has_names: true, ..setup }, 1);
    expect_holder(&mut world, SHOWN, Some(0));
    expect_all(&world, is_good);
    world.clear_outage();
    mishaps.iter().for_each(|(host, mishap)| world.set_mishap(*host, *mishap, true));
    world.run_for(SHOWN * MS);
    world
}

fn pair() -> Setup {
    Setup::standard(2, 1)
}

fn order(world: &mut World, host: u8, order: Order) {
    world.apply(&Fault::Order { host, group: Some(0), order });
}

fn token(world: &World, host: u8) -> u32 {
    world.daemon(host).unwrap().engine().group(group()).unwrap().largest_token().0
}

#[test]
fn good_is_true_after_any_mishaps_and_returns_when_they_are_undone() {
    let mut goods = 0;
    for seed in 0..120 {
        let mut random = Random::new(seed);
        let (nodes, witnesses) = random.pick(&[(2, 1), (3, 0), (4, 1)]);
        let mut setup = Setup { groups: 2, ..Setup::standard(nodes, witnesses) };
        setup.with.extend(random.chance(30).then_some((1, 0)));
        if random.chance(30) {
            (setup.guard, setup.has_fence_agents) = (Guard::Fence, true);
        }
        let draw = |_| {
            let group = random.pick(&[0, 1]);
            let mishap = random.pick(&[
                Mishap::Program(group),
                Mishap::Refusal(group),
                Mishap::Route(group),
                Mishap::Port(10),
                Mishap::Port(50),
                Mishap::Port(100),
                Mishap::Fence,
                Mishap::Lag(TEST_TIMEOUT / 2),
                Mishap::Lag(TEST_TIMEOUT * 4),
                Mishap::Hang,
                Mishap::Notes,
                Mishap::Garbled,
            ]);
            (random.pick(&[0, 1, nodes - 1]), mishap)
        };
        let mishaps: Vec<_> = (0..=seed % 3).map(draw).collect();
        let mut world = after(setup, &mishaps);
        goods += usize::from(verdicts(&world).iter().all(is_good));
        world.try_status();
        safe(&world);
        mishaps.iter().for_each(|(host, mishap)| world.set_mishap(*host, *mishap, false));
        world.run_for(3 * SHOWN * MS);
        expect_all(&world, is_good);
    }
    assert!((10..60).contains(&goods), "{goods} clusters stayed GOOD");
}

#[test]
fn a_standby_is_not_counted_on_while_its_feeder_is_stalled() {
    let mut world = after(Setup { guard: Guard::Stop, ..pair() }, &[]);
    world.apply(&Fault::StallHelper { host: 1, helper: Helper::Feeder, span: 2 * SHOWN * MS });
    world.run_for(SHOWN * MS);
    expect_all(&world, is_degraded);
    world.run_for(2 * SHOWN * MS);
    expect_all(&world, is_good);
    world.try_status();
    safe(&world);
}

#[test]
fn the_holder_knows_what_only_the_standby_can_see() {
    let mut world = after(pair(), &[]);
    world.cut(1, 16);
    expect_holder(&mut world, 3000, Some(0));
    expect_all(&world, is_degraded);
    let holder = world.daemon(0).unwrap();
    assert!(matches!(holder.outlook(group()), Some(Outlook::NoQuorum(_))));
    assert_eq!(holder.conditions().conditions[0].1.number(), 1);
}

#[test]
fn the_standby_knows_that_the_holder_needs_its_vote() {
    let mut world = after(pair(), &[]);
    assert!(world.daemon(1).unwrap().needed_by_holder(group()).is_empty());
    world.cut(0, 16);
    expect_holder(&mut world, 3000, Some(0));
    let needed = world.daemon(1).unwrap().needed_by_holder(group());
    assert_eq!(needed.iter().collect::<Vec<_>>(), [NodeId::new(1).unwrap()]);
}

#[test]
fn tests_that_hang_or_come_late_are_not_good_and_move_nothing() {
    for mishap in [Mishap::Hang, Mishap::Lag(TEST_TIMEOUT * 4)] {
        for host in 0..2 {
            let mut world = after(pair(), &[(host, mishap)]);
            for _ in 0..40 {
                expect_holder(&mut world, 250, Some(0));
                let all = world.daemon(1 - host).unwrap().conditions().conditions;
                assert_eq!(all.iter().filter(|it| it.0.state == State::Unknown).count(), 4);
                expect_all(&world, is_degraded);
            }
            assert_eq!(world.outage[0], 0);
        }
    }
}

#[test]
fn a_missing_alert_is_good_news_only_once_all_is_proved_or_has_had_its_time() {
    let is_settled = |world: &World| world.daemon(0).unwrap().has_settled_alerts();
    assert!(is_settled(&after(pair(), &[])));
    let mut world = after(pair(), &[(1, Mishap::Hang)]);
    assert!(!is_settled(&world));
    world.run_for(60_000 * MS);
    assert!(is_settled(&world));
}

#[test]
fn a_result_from_another_role_does_not_count() {
    let mut world = after(pair(), &[]);
    (0..2).for_each(|host| world.set_mishap(host, Mishap::Hang, true));
    order(&mut world, 1, Order::Takeover);
    expect_holder(&mut world, 400, Some(1));
    let all = world.daemon(0).unwrap().conditions().conditions;
    assert_eq!(all.iter().filter(|it| it.0.state == State::Unknown).count(), 8, "{all:?}");
}

#[test]
fn a_node_that_no_longer_reports_is_not_good() {
    let mut world = after(Setup { without_rehearsal: vec![1], ..pair() }, &[]);
    let page = world.last_page(0).unwrap();
    let note = Input::Note(NodeId::new(1).unwrap(), Note::Evidence(page));
    world.command(0, |node, now| node.handle(note, now));
    world.run_for(SHOWN * MS);
    let node = world.daemon(0).unwrap();
    assert_eq!(node.conditions().conditions[0].0.cause, Cause::Silent);
    assert!(is_degraded(&node.verdict()));
}

#[test]
fn an_earlier_release_is_named_and_allows_good() {
    let world = after(Setup { without_rehearsal: vec![1], ..pair() }, &[]);
    expect_all(&world, is_good);
    assert_eq!(world.daemon(0).unwrap().conditions().conditions[0].0.cause, Cause::EarlierRelease);
    let world = after(Setup { without_rehearsal: vec![0], ..pair() }, &[(1, Mishap::Program(0))]);
    expect_all(&world, is_degraded);
}

#[test]
fn frames_carry_the_level_where_notes_do_not_arrive() {
    let serial = Setup { links: 0, ..Setup::wired(3, 0, Wiring::Ring) };
    for setup in [pair(), serial] {
        let mut world = after(setup, &[(1, Mishap::Notes)]);
        expect_all(&world, is_good);
        world.set_mishap(1, Mishap::Hang, true);
        world.run_for(SHOWN * MS);
        expect_all(&world, is_degraded);
    }
}

#[test]
fn a_changing_number_of_many_findings_is_told_once_a_second() {
    let mut world = after(pair(), &[]);
    let finding = Condition::new(Kind::Alert, None).with(State::Unknown, Cause::Untested);
    let mut pages = Vec::new();
    for count in (200..=400).rev() {
        let findings = vec![finding.clone(); count];
        world.command(1, |node, now| node.set_host_conditions(findings, now));
        world.run_for(5 * MS);
        pages.push(world.last_page(1).unwrap());
    }
    pages.dedup();
    assert!(pages.len() <= 3, "{} notes", pages.len());
    world.run_for(1100 * MS);
    let all = world.daemon(0).unwrap().conditions().conditions;
    let told = all.iter().map(|(condition, _)| match condition.cause {
        Cause::Omitted(count) => count,
        _ => (*condition == finding).into(),
    });
    assert_eq!(told.sum::<u16>(), 200);
}

/// What a node has done with its tests of programs.
#[derive(Debug, Default)]
struct Work {
    ended: u64,
    notes: u64,
}

/// Gives a node so many tests that pass, and lets it run for `span_ms`.
fn work_with_programs(count: u64, span_ms: u64) -> Work {
    let (mut world, mut work) = (after(pair(), &[]), Work::default());
    world.command(1, |node, mut now| {
        let (condition, period) =
            (Condition::new(Kind::Program, None), Duration::from_millis(20_000));
        let test =
            |id: u64| Test { id: id.into(), condition: condition.clone(), timeout: period, period };
        node.set_tests((100..100 + count).map(test).collect(), now);
        let end = now + Duration::from_millis(span_ms);
        while now < end {
            let mut running = None;
            node.wake(Wake::Host, now);
            loop {
                match node.poll(now, &mut [0; MAX_FRAME_LEN]) {
                    Effect::Test(schedule::Order::Begin(id)) => running = Some(id),
                    Effect::Note(Note::Evidence(_)) => work.notes += 1,
                    Effect::Sleep(_) => break,
                    _ => {}
                }
            }
            now = now + Duration::from_millis(1);
            if let Some(id) = running {
                node.handle_tested(id, Some(Outcome::Holds), now);
                work.ended += 1;
            }
        }
    });
    work
}

#[test]
fn a_run_of_tests_that_pass_is_told_at_its_end() {
    let work = work_with_programs(50, 1100);
    assert!(work.ended == 50 && work.notes < 10, "{work:?}");
}

#[test]
fn only_hundreds_of_programs_are_tested_less_often() {
    assert_eq!(work_with_programs(200, 25_000).ended, 2 * 200);
    assert_eq!(work_with_programs(500, 25_000).ended, 500);
    assert_eq!(work_with_programs(500, 50_000).ended, 2 * 500);
}

#[test]
fn no_bytes_in_a_note_upset_a_node() {
    let mut world = after(pair(), &[(1, Mishap::Program(0))]);
    let (page, mut random) = (world.last_page(1).unwrap(), Random::new(7));
    for _ in 0..3000 {
        let mut bytes = page.clone();
        for _ in 0..=random.below(3) {
            let at = usize::try_from(random.below(page.len() as u64)).unwrap();
            bytes[at] = random.bits().to_le_bytes()[0];
        }
        let note = Input::Note(NodeId::new(1).unwrap(), Note::Evidence(bytes));
        world.command(0, |node, now| node.handle(note, now));
        world.run_for(MS);
        assert_eq!(verdicts(&world).len(), 2);
    }
    world.set_mishap(1, Mishap::Program(0), false);
    expect_holder(&mut world, SHOWN, Some(0));
    expect_all(&world, is_good);
}

#[test]
fn a_node_that_fails_its_rehearsal_is_passed_over() {
    let three = Setup::standard(3, 0);
    let fenced = Setup { guard: Guard::Fence, has_fence_agents: true, ..three.clone() };
    let followed = Setup { groups: 2, with: vec![(1, 0)], ..three.clone() };
    for (setup, mishap) in [
        (three.clone(), Mishap::Route(0)),
        (three.clone(), Mishap::NoDefaultRoute),
        (three, Mishap::Port(50)),
        (fenced, Mishap::Fence),
        (followed, Mishap::Route(1)),
    ] {
        let mut world = after(setup, &[(1, mishap)]);
        let expected = Outlook::Successor(NodeId::new(2).unwrap(), None);
        assert_eq!(world.daemon(0).unwrap().outlook(group()), Some(expected));
        world.crash(0);
        for _ in 0..40 {
            world.run_for(100 * MS);
            assert_ne!(world.holder(0), Some(1), "{mishap:?}");
        }
        assert_eq!(world.holder(0), Some(2), "{mishap:?}{}", world.told());
    }
}

#[test]
fn the_last_node_tries_although_its_rehearsal_fails() {
    let mut world = after(pair(), &[(1, Mishap::Route(0))]);
    let mut crashed = world.clone();
    crashed.crash(0);
    expect_holder(&mut crashed, 2000, Some(1));
    order(&mut world, 0, Order::Unable);
    expect_holder(&mut world, 2000, Some(1));
}

#[test]
fn a_planned_move_to_a_failing_node_is_refused_before_anything_stops() {
    let mut world = after(pair(), &[(1, Mishap::Program(0))]);
    let target = NodeId::new(1).unwrap();
    assert!(world.daemon(0).unwrap().objection_to_move(group(), target).is_some());
    world.command(0, |node, now| assert!(node.order_standby(None, now).is_err()));
    world.command(1, |node, now| assert!(node.order_takeover(Some(group()), now).is_err()));
    order(&mut world, 0, Order::Move(1));
    expect_holder(&mut world, SHOWN, Some(0));
    assert_eq!(world.outage[0], 0);
}

#[test]
fn a_holder_that_does_not_serve_yields_once() {
    let failback = Failback::After(Duration::from_millis(500));
    for mishap in [
        Mishap::Route(0),
        Mishap::Refusal(0),
        Mishap::Port(30),
        Mishap::Port(100),
        Mishap::Filter(0),
        Mishap::NoDefaultRoute,
    ] {
        let setup = Setup { failback, ..pair() };
        let (before, world) = (after(setup.clone(), &[]), after(setup, &[(0, mishap)]));
        assert_eq!(world.holder(0), Some(1), "{mishap:?}{}", world.told());
        assert_eq!(token(&world, 1), token(&before, 0) + 1, "{mishap:?}");
        expect_all(&world, is_degraded);
    }
}

#[test]
fn a_silent_virtual_ip_counts_against_its_old_holder_until_the_cause_ends() {
    let inspected = [(0, Mishap::Inspection), (1, Mishap::Inspection)];
    for mishaps in [&[(0, Mishap::Filter(0))][..], &inspected, &inspected[..1]] {
        let mut world = after(pair(), mishaps);
        expect_holder(&mut world, 10 * SHOWN, Some(1));
        expect_all(&world, |it| !is_good(it));
        mishaps.iter().for_each(|(host, mishap)| world.set_mishap(*host, *mishap, false));
        world.run_for(SHOWN * MS);
        if mishaps == &inspected[..1] {
            expect_all(&world, is_degraded);
            order(&mut world, 0, Order::Takeover);
            expect_holder(&mut world, SHOWN, Some(0));
        }
        expect_all(&world, is_good);
    }
}

#[test]
fn nothing_moves_without_proof_that_it_helps() {
    for (mishaps, is_right) in [
        (&[(0, Mishap::Port(15))][..], is_good as fn(&Verdict) -> bool),
        (&[(1, Mishap::Port(50))], is_degraded),
        (&[(0, Mishap::Port(50)), (1, Mishap::Port(50))], is_degraded),
        (&[(0, Mishap::Program(0))], is_degraded),
        (&[(0, Mishap::Port(100)), (1, Mishap::Port(100))], is_down),
        (&[(0, Mishap::NoDefaultRoute), (1, Mishap::NoDefaultRoute)], is_down),
        (&[(0, Mishap::Route(0)), (1, Mishap::Route(0))], is_down),
        (&[(0, Mishap::Route(0)), (1, Mishap::Program(0))], is_down),
    ] {
        let world = after(pair(), mishaps);
        assert_eq!((world.holder(0), world.outage[0]), (Some(0), 0), "{mishaps:?}");
        expect_all(&world, is_right);
    }
    let mut world = after(pair(), &[(1, Mishap::Hang)]);
    world.set_mishap(0, Mishap::Route(0), true);
    expect_holder(&mut world, SHOWN, Some(0));
    assert_eq!(world.outage[0], 0);
}

#[test]
fn a_shared_failure_ends_without_a_move_whoever_notices_first() {
    let mut before = after(pair(), &[(0, Mishap::Refusal(0)), (1, Mishap::Refusal(0))]);
    for _ in 0..20 {
        before.run_for(100 * MS);
        let mut world = before.clone();
        (0..2).for_each(|host| world.set_mishap(host, Mishap::Refusal(0), false));
        expect_holder(&mut world, SHOWN, Some(0));
        assert_eq!(token(&world, 0), token(&before, 0));
        expect_all(&world, is_good);
    }
}

#[test]
fn the_last_node_is_down_if_no_host_answers_it() {
    for (mishap, is_right) in
        [(Mishap::Port(100), is_down as fn(&Verdict) -> bool), (Mishap::SilentRouter, is_degraded)]
    {
        let mut world = after(pair(), &[]);
        world.crash(1);
        world.set_mishap(0, mishap, true);
        expect_holder(&mut world, SHOWN, Some(0));
        expect_all(&world, is_right);
    }
}

#[test]
fn a_virtual_ip_that_was_silent_on_the_last_node_is_down_until_the_cause_ends() {
    let mut world = after(pair(), &[(0, Mishap::Filter(0))]);
    world.crash(1);
    expect_holder(&mut world, 10 * SHOWN, Some(0));
    expect_all(&world, is_down);
    world.set_mishap(0, Mishap::Filter(0), false);
    expect_holder(&mut world, SHOWN, Some(0));
    expect_all(&world, is_degraded);
}

#[test]
fn a_conflict_lasts_as_long_as_the_other_machine_answers() {
    let mut world = after(pair(), &[(0, Mishap::Stranger(0))]);
    expect_all(&world, is_degraded);
    world.command(0, |node, now| node.handle(Input::Conflict(group(), String::new()), now));
    world.set_mishap(0, Mishap::Stranger(0), false);
    expect_holder(&mut world, 2 * SHOWN, Some(0));
    expect_all(&world, is_good);
}

#[test]
fn a_group_that_is_stuck_or_long_in_starting_is_down_on_all_nodes() {
    for (host, manner) in [(0, Manner::FailStop), (1, Manner::Slow(3900 * MS))] {
        let mut world = after(pair(), &[]);
        world.apply(&Fault::Agent { host, group: 0, manner });
        order(&mut world, 1, Order::Takeover);
        world.run_for(3500 * MS);
        expect_all(&world, is_down);
    }
}

#[test]
fn a_failed_start_is_not_verified_until_one_succeeds() {
    let mut world = after(pair(), &[]);
    let is_told = |world: &World| {
        world
            .daemon(0)
            .unwrap()
            .conditions()
            .conditions
            .iter()
            .any(|it| it.0.cause == Cause::FailedStart)
    };
    world.set_mishap(1, Mishap::Program(0), true);
    order(&mut world, 1, Order::Takeover);
    expect_holder(&mut world, SHOWN, Some(0));
    world.set_mishap(1, Mishap::Program(0), false);
    world.run_for(60 * SHOWN * MS);
    assert!(is_told(&world), "{}", world.told());
    for host in [1, 0] {
        order(&mut world, host, Order::Takeover);
        expect_holder(&mut world, SHOWN, Some(host));
    }
    assert!(!is_told(&world));
}

#[test]
fn a_replica_that_the_first_sweep_could_not_demote_is_good_once_it_is_unpromoted() {
    let mut world = after(Setup { has_replicas: true, ..pair() }, &[]);
    world.apply(&Fault::Agent { host: 0, group: 0, manner: Manner::FailStop });
    world.kill(0);
    world.run_for(3000 * MS);
    world.start(0);
    world.run_for(SHOWN * MS);
    let is_stray = |world: &World| world.daemon(0).unwrap().group(group()).unwrap().is_stray(0);
    assert!(is_stray(&world), "{}", world.told());
    world.apply(&Fault::Agent { host: 0, group: 0, manner: Manner::Honest });
    world.run_for(3 * SHOWN * MS);
    assert!(!is_stray(&world));
    expect_all(&world, is_good);
}

#[test]
fn a_failed_stop_counts_until_one_succeeds() {
    let mut world = after(pair(), &[]);
    world.apply(&Fault::Agent { host: 0, group: 0, manner: Manner::FailStop });
    world.kill(0);
    world.run_for(3000 * MS);
    world.start(0);
    expect_holder(&mut world, SHOWN, Some(1));
    let objection = world.daemon(1).unwrap().objection_to_move(group(), NodeId::new(0).unwrap());
    world.crash(1);
    expect_holder(&mut world, 3000, Some(0));
    world.start(1);
    expect_holder(&mut world, 10 * SHOWN, Some(0));
    expect_all(&world, is_degraded);
    assert!(objection.is_some());
    world.apply(&Fault::Agent { host: 0, group: 0, manner: Manner::Honest });
    world.command(0, |node, now| node.order_restart((group(), 0), now).unwrap());
    expect_holder(&mut world, SHOWN, Some(0));
    expect_all(&world, is_good);
}

#[test]
fn a_node_that_lacks_a_service_of_the_holder_does_not_serve() {
    let setup = Setup { has_names: true, without_services: vec![1], ..pair() };
    let mut world = World::running(setup, 1);
    expect_holder(&mut world, SHOWN, Some(0));
    expect_all(&world, is_degraded);
    world.crash(0);
    expect_holder(&mut world, 10 * SHOWN, Some(1));
    expect_all(&world, is_down);
    world.start(0);
    expect_holder(&mut world, SHOWN, Some(0));
    world.command(1, |node, now| assert!(node.order_takeover(Some(group()), now).is_err()));
}

#[test]
fn a_node_that_has_missed_a_new_key_is_not_good() {
    let mut world = after(pair(), &[]);
    for (host, is_right) in [(0, is_degraded as fn(&Verdict) -> bool), (1, is_good)] {
        world.apply(&Fault::Rekey { host, keys: Keys::BothOldSigns });
        world.run_for(3000 * MS);
        expect_all(&world, is_right);
    }
}

#[test]
fn a_requested_rehearsal_runs_on_all_nodes_and_brings_the_whole_table() {
    let mut world = after(pair(), &[]);
    world.set_mishap(1, Mishap::Program(0), true);
    world.command(0, |node, now| node.order_rehearsal(true, now));
    assert_eq!(world.daemon(0).unwrap().conditions().rehearsing.len(), 2);
    world.run_for(700 * MS);
    let table = world.daemon(0).unwrap().conditions();
    let states: Vec<State> =
        table.conditions.iter().filter(|it| it.1.number() == 1).map(|it| it.0.state).collect();
    assert!(
        table.rehearsing.is_empty() && states.starts_with(&[State::Fails, State::Holds]),
        "{table:?}"
    );
}

#[test]
fn a_requested_rehearsal_asks_the_monitors_and_restarts_nothing() {
    let mut world = after(Setup { heartbeat_ms: 150, ..pair() }, &[]);
    world.command(0, |node, now| node.order_restart((group(), 0), now).unwrap());
    world.run_for(10 * MS);
    order(&mut world, 0, Order::Failed);
    world.command(1, |node, now| node.order_rehearsal(true, now));
    world.run_for(900 * MS);
    expect_all(&world, |it| !is_good(it));
    assert!(!world.is_served(0));
    world.run_for(400 * MS);
    assert!(world.is_served(0), "{}", world.told());
}
