//! The store on flash that loses power, wears out, and was written by earlier releases.
#![expect(
    clippy::arithmetic_side_effects,
    clippy::cast_possible_truncation,
    clippy::indexing_slicing,
    reason = "what fails here is a test's failure"
)]

use super::medium::BLANK;
use super::*;
use std::vec;
use std::vec::Vec as List;

/// Flash as it is: words are written once, and power fails after so many steps.
#[derive(Clone, Debug)]
struct Flash {
    areas: [List<u32>; 2],
    steps_left: usize,
    erases: usize,
}

const LEN: usize = MIN_AREA_LEN;

impl Flash {
    fn blank() -> Self {
        Self {
            areas: [vec![0; LEN / 4], vec![0x5555_5555; LEN / 4]],
            steps_left: usize::MAX,
            erases: 0,
        }
    }

    fn of(bytes: &[u8]) -> Self {
        let words: List<u32> =
            bytes.as_chunks().0.iter().map(|it| u32::from_le_bytes(*it)).collect();
        let (first, second) = words.split_at(words.len() / 2);
        Self { areas: [first.to_vec(), second.to_vec()], ..Self::blank() }
    }

    fn step(&mut self) -> bool {
        let is_left = self.steps_left > 0;
        self.steps_left = self.steps_left.saturating_sub(1);
        is_left
    }
}

impl Medium for Flash {
    fn area_len(&self) -> usize {
        4 * self.areas[0].len()
    }

    fn read(&self, area: Area, offset: usize) -> u32 {
        self.areas[area as usize].get(offset / 4).copied().unwrap_or(BLANK)
    }

    fn erase(&mut self, area: Area) {
        self.erases += 1;
        let words = self.area_len() / 4;
        // Word by word in no useful order, so that a cut leaves an area half erased.
        for at in (0..words).map(|at| (at * 37 + 73) % words) {
            if self.step() {
                self.areas[area as usize][at] = BLANK;
            }
        }
    }

    fn program(&mut self, area: Area, offset: usize, word: u32) {
        // Two steps a word: a cut in the middle leaves half of its bits.
        for mask in [0xffff_0000, 0] {
            if self.step() {
                self.areas[area as usize][offset / 4] &= word | mask;
            }
        }
    }
}

type Found = (Option<List<u8>>, u32, u32, u32);

fn found(store: &Store<Flash>) -> Found {
    let settings = store.settings().map(|bytes| bytes.to_vec());
    (settings, store.starts(), store.tokens().0, store.wait_ms())
}

fn reopened(store: Store<Flash>) -> Store<Flash> {
    Store::open(Flash { steps_left: usize::MAX, ..store.medium().clone() })
}

fn cut_after(store: &Store<Flash>, steps_left: usize) -> Store<Flash> {
    Store::open(Flash { steps_left, ..store.medium().clone() })
}

fn step(store: &mut Store<Flash>, number: u32) -> Result<(), NotSaved> {
    match number % 7 {
        0 => store.save_settings(&[number as u8; 99], number),
        4 => store.save_wait(number),
        1..4 => store.count_start().map(|_| ()),
        _ => store.save_tokens(Token(number * 1000)),
    }
}

#[test]
fn whatever_is_there_a_store_opens_empty_and_takes_things() {
    let mut store = Store::open(Flash::blank());
    assert_eq!(found(&store), (None, 0, 0, 0));
    assert_eq!(store.count_start(), Ok(1));
    store.save_tokens(Token(1000)).unwrap();
    assert_eq!(found(&reopened(store.clone())), (None, 1, 1000, 0));
    store.save_settings(b"settings", 9).unwrap();
    assert_eq!(store.count_start(), Ok(2));
    let expected = (Some(b"settings".to_vec()), 2, 1000, 9);
    assert_eq!((found(&store), found(&reopened(store))), (expected.clone(), expected));
}

#[test]
fn many_more_things_are_saved_than_an_area_has_room_for() {
    let mut store = Store::open(Flash::blank());
    for number in 0..2000 {
        step(&mut store, number).unwrap();
        if number % 50 == 0 {
            let before = found(&store);
            store = reopened(store);
            assert_eq!(found(&store), before);
        }
    }
    assert_eq!(store.passed_over(), 0);
    assert!(store.starts() > 800);
}

#[test]
fn a_cut_of_power_at_any_step_leaves_the_old_or_the_new() {
    let mut store = Store::open(Flash::blank());
    let mut cuts = 0;
    for number in 0..160 {
        let old = found(&store);
        let mut whole = store.clone();
        step(&mut whole, number).unwrap();
        let new = found(&whole);
        for steps in 0.. {
            let mut cut = cut_after(&store, steps);
            let saved = step(&mut cut, number);
            let is_done = cut.medium().steps_left > 0;
            let mut after = reopened(cut);
            let seen = found(&after);
            assert!(seen == old || seen == new, "step {number}, cut {steps}: {seen:?}");
            assert!(saved.is_err() || seen == new, "what was saved stays");
            // And it goes on from there: boot ids never repeat.
            assert_eq!(after.count_start(), Ok(seen.1 + 1));
            assert_eq!(reopened(after).starts(), seen.1 + 1);
            cuts += 1;
            if is_done {
                break;
            }
        }
        store = whole;
    }
    assert!(cuts > 5000, "{cuts}");
}

#[test]
fn no_flipped_bit_loses_anything() {
    let mut store = Store::open(Flash::blank());
    (0..13).for_each(|number| step(&mut store, number).unwrap());
    for bit in 0..2 * 8 * LEN {
        let mut medium = store.medium().clone();
        medium.areas[bit % 2][bit / 64] ^= 1 << (bit / 2 % 32);
        assert_eq!(found(&Store::open(medium)), found(&store), "bit {bit}");
    }
}

#[test]
fn the_flash_of_each_release_moves_to_the_journal_through_any_cut() {
    let top = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/released");
    for release in ["d77f294", "d06d988"] {
        let store =
            Store::open(Flash::of(&std::fs::read(top.join(release).join("dongle/flash")).unwrap()));
        let old = found(&store);
        assert!(old.0.is_some() && old.1 == 1 && old.2 > 0 && old.3 > 0, "{old:?}");
        for steps in 0.. {
            let mut cut = cut_after(&store, steps);
            let counted = cut.count_start().unwrap_or(old.1);
            let is_done = cut.medium().steps_left > 0;
            let mut after = reopened(cut);
            let starts = after.count_start().unwrap();
            assert!(starts > counted && format_1::find(after.medium()).is_none(), "cut {steps}");
            assert_eq!(found(&reopened(after)), (old.0.clone(), starts, old.2, old.3));
            if is_done {
                break;
            }
        }
    }
}

#[test]
fn kinds_of_a_later_firmware_are_kept() {
    let mut store = Store::open(Flash::of(&[0xff; 8192]));
    let mut later = Values::default();
    later.push(Kind(7), &[7; 40]).and_then(|()| later.push(Kind(8), &[8; 800])).unwrap();
    store.journal.write(&later, Erase::Forbidden).unwrap();
    (0..500).for_each(|number| step(&mut store, number).unwrap());
    assert!(store.medium().erases > 2);
    assert_eq!(reopened(store).value(Kind(8)), Some(&[8; 800][..]));
}

#[test]
fn a_full_journal_refuses_until_it_may_erase_or_starts() {
    let mut store = Store::open(Flash::of(&[0xff; 2 * LEN]));
    let write = |store: &mut Store<_>, it, erase| store.write(&[Value::Tokens(Token(it))], erase);
    let refused = (1..99).find(|it| write(&mut store, *it, Erase::Forbidden).is_err()).unwrap();
    assert_eq!((store.medium().erases, store.tokens().0), (0, refused - 1));
    assert_eq!(write(&mut store.clone(), refused, Erase::Allowed), Ok(()));
    store.count_start().unwrap();
    assert_eq!(write(&mut store, refused, Erase::Forbidden), Ok(()));
}

/// The figures of the page on measurements.
#[test]
fn ten_busy_years_erase_an_area_so_often() {
    use lifesign_core::change::{Next, Version};
    for (area_len, most) in [(16 << 10, 250), (64 << 10, 60)] {
        let mut store = Store::open(Flash::of(&vec![0xff; 2 * area_len]));
        for day in 0..3653 {
            store.count_start().unwrap();
            store.save_tokens(Token(500 * (day + 1))).unwrap();
            store.save_settings(&[1; MAX_SETTINGS_LEN], 1000).unwrap();
            for epoch in 10 * day..10 * (day + 1) {
                for accepted in [Some(Next { ballot: Token(epoch), digest: [1; 4] }), None] {
                    let record = Record { version: Version { epoch, digest: [1; 4] }, accepted };
                    store.write(&[Value::Record(Some(record))], Erase::Allowed).unwrap();
                }
            }
        }
        let erases = store.medium().erases / 2;
        assert!((most / 2..most).contains(&erases), "{erases}");
    }
}
