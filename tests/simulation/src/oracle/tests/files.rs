//! What is promised after an edit.

use lifesign_core::engine::Condition;
use lifesign_core::group::Guard;
use lifesign_core::node::BootId;

use super::{MS, Story, boot};
use crate::oracle::{FileTerms, GroupTerms, Members, Rule};
use crate::seen::Seen;

/// Returns a file of the fast profile with two servers and a witness.
fn first_file() -> FileTerms {
    FileTerms {
        members: Members { votes: vec![1, 1], witnesses: vec![16] },
        heartbeat: 5 * MS,
        dead: 22 * MS,
        longest_promise: 25 * MS,
        settling: 275 * MS,
        offer: 1000 * MS,
        remote: Vec::new(),
        groups: vec![GroupTerms {
            is_same: true,
            has_first_name: true,
            guard: Guard::Address,
            promise: 25 * MS,
            stop: 0,
            start: 100,
            hold_off: None,
            requires_ready: false,
            with: None,
            apart: Vec::new(),
            avoid: Vec::new(),
        }],
    }
}

fn after(file: &FileTerms) -> Story {
    let mut story = Story::fast();
    story.oracle.admit(file);
    story
}

#[test]
fn a_longer_promise_moves_the_bound_and_does_not_end_it() {
    let mut file = first_file();
    file.groups[0].promise = 75 * MS;
    for (millis, expected) in [(70, &[][..]), (80, &[Rule::SilentInTime])] {
        let mut story = after(&file);
        story.promise(0, 0, 1, 100).promise(16, 0, 1, 100).answers(0, 1, millis).end(expected);
    }
}

#[test]
fn a_quorum_is_one_by_any_file_until_all_have_the_last() {
    let weighted =
        FileTerms { members: Members { votes: vec![2, 1], witnesses: vec![16] }, ..first_file() };
    let alone = |story: &mut Story, host, expected: &[Rule]| {
        story.promise(host, host, 1, 25).answers(host, 1, 19).end(expected);
    };
    alone(&mut after(&weighted), 0, &[]);
    alone(&mut after(&weighted), 1, &[Rule::Backed]);
    let mut taken_back = after(&weighted);
    taken_back.oracle.settle_on(&first_file());
    alone(&mut taken_back, 0, &[Rule::Backed]);
}

#[test]
fn without_its_witness_a_node_decides_alone_only_after_a_farewell() {
    let pair =
        FileTerms { members: Members { votes: vec![1, 1], witnesses: vec![] }, ..first_file() };
    let farewell =
        Seen::Peer { host: 0, peer: 1, condition: Condition::Left(BootId::new(boot(1))) };
    let cases = [
        (&pair, Some(farewell), &[][..]),
        (&pair, None, &[Rule::Backed]),
        (&first_file(), Some(farewell), &[Rule::Backed]),
    ];
    for (file, seen, expected) in cases {
        let mut story = after(file);
        if let Some(seen) = seen {
            story.see(seen);
        }
        story.promise(0, 0, 1, 25).answers(0, 1, 19).end(expected);
    }
}
