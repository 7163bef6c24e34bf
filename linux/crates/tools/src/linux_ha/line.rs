//! A line of ha.cf, and the directives of which only the syntax is checked.

use lifesign_core::time::Duration;

use super::directive::Directive;
use super::fault::{Faults, Place, shown};
use super::ha_cf::{HaCf, Located, Remark};
use super::span::{SPAN_HINT, boolean, span};

/// A line of ha.cf.
#[derive(Clone, Debug)]
pub struct Line<'t> {
    /// Its place in the file.
    pub place: Place,
    /// Its directive.
    pub directive: &'static Directive,
    /// The words after the name of the directive.
    pub words: Vec<&'t str>,
    /// The whole line without its comment.
    pub text: &'t str,
}

impl Line<'_> {
    /// Records a fault of this line.
    pub(super) fn wrong(&self, faults: &mut Faults, what: &str, hint: impl Into<String>) {
        faults.add(self.place, format!("{}: {what}", shown(self.text)), hint);
    }

    /// Records a comment on this line.
    pub(super) fn remark(&self, ha: &mut HaCf, what: &str) {
        ha.remarks
            .push(Remark { place: self.place, text: format!("{}: {what}", shown(self.text)) });
    }

    /// Returns the words, or records a fault if there are none.
    pub(super) fn some(&self, faults: &mut Faults) -> &[&str] {
        if self.words.is_empty() {
            self.wrong(faults, "a value is missing", "add it, or remove the line");
        }
        &self.words
    }

    /// Returns the only word, or records a fault if there is not exactly one.
    pub(super) fn only(&self, faults: &mut Faults) -> Option<&str> {
        match self.some(faults) {
            [] => None,
            [word] => Some(word),
            _ => {
                self.wrong(faults, "more than one value", "keep only one");
                None
            }
        }
    }

    /// Returns the only word as parsed by `parse`, or records a fault.
    pub(super) fn parsed<T>(&self, faults: &mut Faults, parse: Parse<T>, hint: &str) -> Option<T> {
        let word = self.only(faults)?;
        let value = parse(word);
        if value.is_none() {
            self.wrong(faults, &format!("\"{}\" is not understood", shown(word)), hint);
        }
        value
    }

    pub(super) fn span(&self, faults: &mut Faults) -> Option<Located<Duration>> {
        if self.some(faults).is_empty() {
            return None;
        }
        match span(&self.words) {
            Ok(value) if value > Duration::ZERO => Some(Located { value, place: self.place }),
            Ok(_) => {
                self.wrong(faults, "the time must be more than zero", SPAN_HINT);
                None
            }
            Err(why) => {
                self.wrong(faults, &why, SPAN_HINT);
                None
            }
        }
    }
}

pub(super) type Parse<T> = fn(&str) -> Option<T>;

pub(super) const BOOLEAN_HINT: &str = "write on or off";

/// Stores the value of a line, or records a fault if an earlier line has another value.
pub(super) fn keep<T: PartialEq>(
    slot: &mut Option<Located<T>>,
    said: Option<Located<T>>,
    line: &Line<'_>,
    faults: &mut Faults,
) {
    match (&slot, &said) {
        (Some(first), Some(second)) if first.value != second.value => {
            let what = format!("{} has another value", first.place);
            line.wrong(faults, &what, "keep only one of the two lines");
        }
        (_, Some(_)) => *slot = said,
        (_, None) => {}
    }
}

/// Accepts a line that needs no action, and adds a comment.
pub(super) fn note(ha: &mut HaCf, line: &Line<'_>, faults: &mut Faults) {
    if !line.some(faults).is_empty() {
        line.remark(ha, line.directive.help);
    }
}

pub(super) fn note_boolean(ha: &mut HaCf, line: &Line<'_>, faults: &mut Faults) {
    if line.parsed(faults, boolean, BOOLEAN_HINT).is_some() {
        line.remark(ha, line.directive.help);
    }
}

pub(super) fn note_number(ha: &mut HaCf, line: &Line<'_>, faults: &mut Faults) {
    if line.parsed(faults, |word| word.parse::<u32>().ok(), "write a whole number").is_some() {
        line.remark(ha, line.directive.help);
    }
}

pub(super) fn note_span(ha: &mut HaCf, line: &Line<'_>, faults: &mut Faults) {
    if line.span(faults).is_some() {
        line.remark(ha, line.directive.help);
    }
}

/// Refuses a line, with the reason and the hint of its directive.
pub(super) fn refuse(_: &mut HaCf, line: &Line<'_>, faults: &mut Faults) {
    let (why, hint) = line.directive.help.split_once("; ").unwrap_or((line.directive.help, ""));
    line.wrong(faults, why, hint);
}
