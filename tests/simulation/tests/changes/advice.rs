//! Advice works.

use lifesign_node::advice::Remedy::*;
use lifesign_tests::world::cluster::advice::{STORIES, play};

use super::{Guard, THREE, TWO_AND_WITNESS, reload_all, running, serves};

fn follow(seeds: std::ops::Range<u64>) {
    let (mut followed, mut wrong) = (Vec::new(), Vec::new());
    for story in &STORIES {
        wrong.extend(seeds.clone().find_map(|seed| {
            let why = play(story, seed).map(|remedies| followed.extend(remedies)).err()?;
            Some(format!("{}, seed {seed}: {why}", story.name))
        }));
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    let on_members = [RepairLinks, SwitchOffCopy, Restart, OpenFirewall, Reach, Readmit, Recover];
    for remedy in on_members
        .into_iter()
        .chain([MendStop, MendFence, StopOrAdd, FetchFile, Reinstall, ApplyFile])
    {
        assert!(followed.contains(&remedy), "{remedy:?} is never needed");
    }
}

#[test]
fn an_operator_who_follows_the_advice_makes_the_cluster_good() {
    follow(0..24);
}

#[test]
fn a_copy_of_a_node_gives_no_second_holder() {
    let story = STORIES.iter().find(|story| story.name == "a copy boots").unwrap();
    for seed in 1000..1400 {
        play(story, seed).unwrap_or_else(|wrong| panic!("seed {seed}: {wrong}"));
    }
}

#[test]
fn many_more_operators() {
    follow(1000..1300);
}

#[test]
fn a_removed_node_knows_it_although_the_others_did_not_wait_for_its_vote() {
    let mut world = running(THREE, Guard::Address);
    world.quirks(2).is_full = true;
    reload_all(&mut world, TWO_AND_WITNESS);
    serves(&mut world, 1000, 1);
    assert!(!world.node(2).unwrap().engine().member().change.has_accepted());
    assert_eq!(world.advice(2), [(StopOrAdd, Vec::new())]);
}
