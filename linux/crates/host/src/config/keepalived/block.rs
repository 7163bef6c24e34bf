//! The statements and blocks of keepalived.conf.

use core::cell::Cell;

use super::words::{pieces, plain};
use super::{Fault, Place};
use crate::config::keepalived::FaultExt;

/// A keyword with its values, and the block after it if there is one.
///
/// It notes which words were taken, so that the import can report all others.
#[derive(Debug, Default)]
pub struct Statement {
    pub place: Place,
    /// As it is written.
    pub text: String,
    words: Vec<(String, Cell<bool>)>,
    pub block: Option<Vec<Self>>,
}

impl Statement {
    fn new(place: &Place, text: &str) -> Self {
        let words = plain(text).into_iter().map(|word| (word, Cell::new(false))).collect();
        Self { place: place.clone(), text: text.to_owned(), words, block: None }
    }

    /// Returns the word with the index `at` without taking it; it is empty if there is none.
    pub fn peek(&self, at: usize) -> &str {
        self.words.get(at).map_or("", |(word, _)| word)
    }

    pub fn keyword(&self) -> &str {
        self.peek(0)
    }

    #[expect(clippy::len_without_is_empty, reason = "a statement has a keyword")]
    pub fn len(&self) -> usize {
        self.words.len()
    }

    /// Takes the word with the index `at`.
    pub fn take(&self, at: usize) -> &str {
        self.words.get(at).into_iter().for_each(|(_, is_taken)| is_taken.set(true));
        self.peek(at)
    }

    /// Takes the keyword and the word after it, and returns that one.
    pub fn take_value(&self) -> &str {
        self.take(0);
        self.take(1)
    }

    /// Takes all words, but nothing of the block.
    pub fn take_words(&self) -> Vec<&str> {
        (0..self.len()).map(|at| self.take(at)).collect()
    }

    /// Takes all words, and all of the block.
    pub fn take_whole(&self) {
        self.take_words();
        self.inside().iter().for_each(Self::take_whole);
    }

    /// Returns the words that were not taken.
    pub fn left(&self) -> Vec<&str> {
        self.words.iter().filter(|it| !it.1.get()).map(|(word, _)| word.as_str()).collect()
    }

    /// Returns what stands in the block.
    pub fn inside(&self) -> &[Self] {
        self.block.as_deref().unwrap_or_default()
    }
}

/// The most blocks within each other.
const DEEPEST: usize = 16;

/// Returns the statements of these lines. A brace may stand on any line.
pub(super) fn read(lines: &[(Place, String)]) -> Result<Vec<Statement>, Fault> {
    // The statements around each open block, the outermost first, with the line of its brace.
    let (mut open, mut current) = (Vec::new(), Vec::<Statement>::new());
    for (place, line) in lines {
        for piece in pieces(line) {
            match piece {
                "{" if open.len() == DEEPEST => {
                    let what = format!("more than {DEEPEST} blocks are within each other");
                    return Err(Fault::new(place, what, "close those that are complete"));
                }
                "{" => open.push((std::mem::take(&mut current), place)),
                "}" => {
                    let remedy = "remove it, or open the block before it";
                    let stray = || Fault::new(place, "this brace closes nothing", remedy);
                    let inside = std::mem::replace(&mut current, open.pop().ok_or_else(stray)?.0);
                    match current.last_mut() {
                        Some(owner) => owner.block.get_or_insert_default().extend(inside),
                        None => current = inside,
                    }
                }
                _ => current.push(Statement::new(place, piece)),
            }
        }
    }
    open.pop().map_or(Ok(current), |(_, place)| {
        Err(Fault::new(place, "this block is not closed", "add its closing brace"))
    })
}
