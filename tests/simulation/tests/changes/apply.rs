//! `apply` ends, and says what has happened on each server.

use lifesign_core::engine::ChangeObstacle;
use lifesign_node::apply::{Application, Outcome, Refusal, Stage};
use lifesign_tests::world::cluster::WITNESS;
use lifesign_tests::world::cluster::ticks;

use super::*;

fn application(world: &Cluster, server: usize) -> &Application {
    world.node(server).unwrap().application().unwrap()
}

/// Returns how the file has fared that `server` was given, once that is over.
fn ended(world: &mut Cluster, server: usize) -> Application {
    let start = world.now;
    while !application(world, server).is_over() {
        live(world, 10, "apply");
        assert!(world.now < start + 70_000, "{:?}", application(world, server));
    }
    application(world, server).clone()
}

fn applied(world: &mut Cluster, file: usize) -> Application {
    assert!(world.apply(0, file));
    ended(world, 0)
}

fn files(world: &Cluster) -> [usize; 3] {
    [0, 1, 2].map(|server| world.file(server))
}

#[test]
fn an_applied_file_reaches_every_server_also_over_a_network_that_loses() {
    for percent in [0, 5] {
        let mut world = running(THREE, Guard::Address);
        world.loss = percent;
        let outcomes = applied(&mut world, TWO_AND_WITNESS).outcomes.into_iter().map(|it| it.1);
        assert!(outcomes.eq([Outcome::InForce, Outcome::InForce, Outcome::Removed]));
        live(&mut world, 3000, "afterwards");
        assert_eq!((files(&world), world.latest.epoch), ([TWO_AND_WITNESS; 3], 1));
    }
}

#[test]
fn a_file_that_one_server_refuses_or_cannot_write_is_left_nowhere() {
    for is_full in [false, true] {
        let mut world = running(THREE, Guard::Address);
        (world.quirks(2).refuses, world.quirks(2).is_full) = (!is_full, is_full);
        let applied = applied(&mut world, TWO_AND_WITNESS);
        assert_eq!((applied.stage, files(&world)), (Stage::Refused, [THREE; 3]));
        assert!(applied.outcomes.iter().all(|it| it.1 == Outcome::Unchanged));
        serves(&mut world, 500, 0);
    }
}

#[test]
fn what_is_reported_is_so_whenever_a_server_is_cut_off_or_the_file_is_called_off() {
    let mut stages = Vec::new();
    for (moment, is_cut) in (0..24).flat_map(|moment| [(moment, false), (moment, true)]) {
        let mut world = running(TWO_AND_WITNESS, Guard::Address);
        assert!(world.apply(0, LONGER_PROMISES));
        live(&mut world, moment, "before");
        let is_called_off = !is_cut && world.call_off(0);
        world.part(if is_cut { 0b10 } else { 0 });
        let applied = ended(&mut world, 0);
        for (server, outcome) in &applied.outcomes {
            let has_it = world.file(server.index()) == LONGER_PROMISES;
            let is_said = matches!(outcome, Outcome::InForce | Outcome::Installed);
            assert!(has_it == is_said || (is_cut && server.index() == 1), "{moment}: {applied:?}");
        }
        live(&mut world, 1300, "apart");
        world.part(0);
        serves(&mut world, 300, (applied.stage == Stage::Done).into());
        assert!(is_cut || is_called_off == (applied.stage == Stage::Refused), "{applied:?}");
        assert!(applied.stage == Stage::Done || files(&world) == [TWO_AND_WITNESS; 3], "{moment}");
        stages.push((is_cut, applied.stage));
    }
    for is_cut in [false, true] {
        assert!([Stage::Done, Stage::Refused].iter().all(|it| stages.contains(&(is_cut, *it))));
    }
}

#[test]
fn a_file_whose_new_members_never_answer_is_taken_back_and_the_next_one_is_applied() {
    let mut world = running(ONE, Guard::Address);
    (1..4).for_each(|server| world.restart(server, FOR_EVER));
    let first = applied(&mut world, THREE);
    assert!(matches!(first.refusals[..], [(_, Refusal::Cluster(ChangeObstacle::NoNextQuorum(_)))]));
    assert_eq!((first.stage, world.file(0)), (Stage::Refused, ONE));
    assert_eq!(applied(&mut world, TWO_AND_WITNESS).stage, Stage::Done);
    serves(&mut world, 100, 1);
}

#[test]
fn the_holder_is_not_replaced_while_the_new_node_would_be_fenced() {
    let mut world = running(TWO_AND_WITNESS, Guard::Fence);
    (2..4).for_each(|server| world.restart(server, FOR_EVER));
    let refusals = applied(&mut world, FIRST_LEFT).refusals;
    assert!(matches!(refusals[..], [(_, Refusal::Cluster(ChangeObstacle::FencesNewNode(_)))]));
    reload_all(&mut world, FIRST_LEFT);
    serves(&mut world, 500, 0);
    world.repair(2);
    serves(&mut world, 1000, 1);
}

#[test]
fn the_limit_of_a_witness_is_named() {
    let mut world = Cluster::new(7, TWO_AND_WITNESS, Guard::Address);
    let [limit, needed] = [30, 50].map(ticks);
    world.quirks(WITNESS).limit = Some(limit);
    serves(&mut world, 200, 0);
    let why = Refusal::Cluster(ChangeObstacle::ShortPromise(FIRST_WITNESS, limit, needed));
    assert_eq!(applied(&mut world, LONGER_PROMISES).refusals[0].1, why);
}

#[test]
fn of_two_files_at_once_one_is_refused_and_leaves_nothing() {
    for (moment, first) in (0..10).flat_map(|moment| [(moment, 0), (moment, 1)]) {
        let (mut world, given) = (running(THREE, Guard::Address), [14, 11]);
        assert!(world.apply(first, given[first]));
        live(&mut world, moment, "the first");
        let second = world.apply(1 - first, given[1 - first]).then_some(1 - first);
        let both = [first].into_iter().chain(second);
        let done: Vec<_> = both.filter(|it| ended(&mut world, *it).stage == Stage::Done).collect();
        assert_eq!(done.len(), 1, "{first} first, by {moment} ticks");
        serves(&mut world, 300, 1);
        assert_eq!(files(&world), [given[done[0]]; 3]);
    }
}

#[test]
fn the_first_file_of_a_cluster_whose_second_server_never_ran_costs_no_answer() {
    let mut world = Cluster::new(7, TWO_AND_WITNESS, Guard::Address);
    (1..4).for_each(|server| world.restart(server, FOR_EVER));
    serves(&mut world, 200, 0);
    assert!(world.apply(0, LONGER_PROMISES));
    for _ in 0..300 {
        live(&mut world, 1, "the first change");
        assert!(world.is_served(), "{}", world.told());
    }
    assert_eq!((world.latest.epoch, ended(&mut world, 0).outcomes[1].1), (1, Outcome::Absent));
}
