//! Reads format 1 of the store. Of two whole areas, that of the later generation is in use.
//!
//! | words | what |
//! |---|---|
//! | 1 | `LSD1` |
//! | 1 | generation |
//! | 1 | the length of the settings in bytes, 0 for none |
//! | 3 | starts, tokens, and the wait in milliseconds |
//! | 1 | CRC-32 of the six words before it and the 64 after it |
//! | 64 | the settings |
//! | 2 each | a later count, and the CRC-32 of its kind, its place and the count |

use heapless::Vec;

use super::medium::{Area, Medium, bytes, check};

const MAGIC: u32 = u32::from_le_bytes(*b"LSD1");
const CHECK_AT: usize = 24;
const SETTINGS_AT: usize = 28;
const SETTINGS_LEN: usize = 256;

/// What the area in use holds.
pub(super) struct Found {
    pub(super) area: Area,
    pub(super) settings: Vec<u8, SETTINGS_LEN>,
    pub(super) starts: u32,
    pub(super) tokens: u32,
    pub(super) wait_ms: u32,
}

pub(super) fn find(medium: &impl Medium) -> Option<Found> {
    let is_whole = |area: &Area| {
        let settings = bytes(medium, *area, SETTINGS_AT).take(SETTINGS_LEN);
        let checked = bytes(medium, *area, 0).take(CHECK_AT).chain(settings);
        medium.read(*area, 0) == MAGIC && medium.read(*area, CHECK_AT) == check(checked)
    };
    let area = Area::BOTH.into_iter().filter(is_whole).max_by_key(|area| medium.read(*area, 4))?;
    let [len, starts, tokens, wait_ms] = [8, 12, 16, 20].map(|at| medium.read(area, at));
    let mut found = Found { area, settings: Vec::new(), starts, tokens, wait_ms };
    for byte in bytes(medium, area, SETTINGS_AT).take(len.try_into().ok()?) {
        found.settings.push(byte).ok()?;
    }
    let mut at = SETTINGS_AT + SETTINGS_LEN;
    while at < medium.area_len() {
        let (count, sum) = (medium.read(area, at), medium.read(area, at.saturating_add(4)));
        let place = u32::try_from(at / 4).ok()?;
        let is_of = |kind: &[u8; 4]| {
            let words = [u32::from_be_bytes(*kind), place, count];
            sum == check(words.into_iter().flat_map(u32::to_le_bytes))
        };
        if is_of(b"star") {
            found.starts = found.starts.max(count);
        } else if is_of(b"toke") {
            found.tokens = found.tokens.max(count);
        } else if is_of(b"wait") {
            found.wait_ms = count;
        }
        at = at.saturating_add(8);
    }
    Some(found)
}
