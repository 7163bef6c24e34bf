//! What the import has to say of the lines of the files: errors, and remarks on all that is not
//! converted or means something else afterwards.

use std::collections::{BTreeMap, BTreeSet};

use lifesign_host::config::keepalived::{Fault, FaultExt, Place, Reading, Statement};

use super::ImportError;
use super::keywords::{self, Remark, Scope};
use crate::linux_ha::text::Text;

/// How a remark begins that needs a decision.
pub(super) const OPEN: &str = "TO DO:";
/// The most errors that are shown.
const MOST_FAULTS: usize = 50;
/// The most lines with remarks.
const MOST_REMARKS: usize = 2000;

#[derive(Debug, Default)]
pub(super) struct Account {
    faults: Vec<Fault>,
    /// Each remark with the lines and words that it is about; those for a decision come first.
    remarks: BTreeMap<(bool, String), BTreeSet<(Place, String)>>,
    count: usize,
}

impl Account {
    pub(super) fn fault(&mut self, fault: Fault) {
        if self.faults.len() < MOST_FAULTS && !self.faults.contains(&fault) {
            self.faults.push(fault);
        }
    }

    /// Notes that `text` in this line is not `what` it has to be.
    pub(super) fn misfit(&mut self, line: &Statement, text: &str, what: &str) {
        let remedy = if text.contains('$') {
            "write its value in a line `$NAME=value` at the top of a copy of the file".to_owned()
        } else if line.block.is_some() || text.contains(['<', '%']) {
            "if the file is a template, import the file that is made from it".to_owned()
        } else {
            format!("write {what}")
        };
        let what = match text {
            "" => format!("{what} is missing"),
            _ => format!("{:?} is not {what}", shown(text)),
        };
        self.fault(Fault::new(&line.place, what, remedy));
    }

    /// Returns the errors so far.
    pub(super) fn check(&mut self) -> Result<(), ImportError> {
        let faults = std::mem::take(&mut self.faults);
        if faults.is_empty() { Ok(()) } else { Err(ImportError::Faults(faults)) }
    }

    /// Adds a remark on `words` of the line at `place`.
    pub(super) fn note(&mut self, place: &Place, words: &str, remark: Remark<'_>) {
        if self.count > MOST_REMARKS {
            return;
        }
        let lines = self.remarks.entry((!remark.is_open, remark.text.to_owned())).or_default();
        self.count += usize::from(lines.insert((place.clone(), shown(words))));
        if self.count > MOST_REMARKS {
            let what = format!("more than {MOST_REMARKS} lines cannot be converted");
            self.fault(Fault::new(place, what, "give the path of keepalived.conf"));
        }
    }

    /// Takes a statement with its block, and says why it is not converted.
    pub(super) fn set_aside(&mut self, line: &Statement, remark: Remark<'_>) {
        line.take_whole();
        self.note(&line.place, line.keyword(), remark);
    }

    /// Adds a remark on every word of a file that nothing has taken.
    pub(super) fn add_rest(&mut self, reading: &Reading) {
        for (place, pattern) in &reading.unmatched {
            self.note(place, &format!("include {pattern}"), keywords::UNMATCHED);
        }
        self.walk(&reading.statements, Scope::Top);
    }

    fn walk(&mut self, statements: &[Statement], scope: Scope) {
        for line in statements {
            let left = line.left();
            if left.len() == line.len() {
                let is_misread = scope != Scope::Top && line.block.is_some();
                let unknown = if is_misread { keywords::UNKNOWN_BLOCK } else { keywords::UNKNOWN };
                // Only the keyword is shown: a value may be a password.
                self.set_aside(line, keywords::remark(scope, line.keyword()).unwrap_or(unknown));
                continue;
            }
            if !left.is_empty() {
                let remark = if scope == Scope::List { keywords::LOST } else { keywords::SURPLUS };
                self.note(&line.place, &left.join(" "), remark);
            }
            self.walk(line.inside(), scope.within(line.keyword()));
        }
    }

    /// Writes the remarks.
    pub(super) fn write(&self, text: &mut Text) {
        if !self.remarks.is_empty() {
            text.gap();
            text.remark("What is not in this configuration, or means something else here:");
        }
        for ((is_settled, remark), lines) in &self.remarks {
            text.gap();
            text.remark(&format!("{} {remark}", if *is_settled { "" } else { OPEN }));
            lines.iter().for_each(|(place, words)| text.remark(&format!("- {place}: {words}")));
        }
    }
}

/// Returns as much of a user's text as a message shows.
pub(super) fn shown(text: &str) -> String {
    text.chars().take(80).collect()
}
