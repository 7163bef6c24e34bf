//! What an import has to say of the lines of the files: errors, and remarks on all that is not
//! converted or means something else afterwards.

use core::fmt;
use std::collections::{BTreeMap, BTreeSet};

use lifesign_host::config::keepalived::{Fault, FaultExt, Place};
use lifesign_host::config::mistake::Mistakes;

use super::text::Text;

/// Why files cannot be converted. Nothing was changed.
#[derive(Debug)]
pub enum ImportError {
    /// The lines that cannot be, in order.
    Faults(Vec<Fault>),
    /// The settings that were made from the files are wrong.
    Settings(Mistakes),
}

impl fmt::Display for ImportError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Faults(faults) => {
                let lines: Vec<String> = faults.iter().map(|it| format!("error: {it}")).collect();
                formatter.write_str(&lines.join("\n"))
            }
            Self::Settings(mistakes) => {
                write!(formatter, "{mistakes}\n\nthis configuration was made by the import")
            }
        }
    }
}

impl std::error::Error for ImportError {}

/// A remark on some lines.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Remark<'t> {
    pub(crate) text: &'t str,
    /// Whether something may be lost that the user relies on.
    pub(crate) is_open: bool,
}

/// Returns a remark that needs a decision.
pub(crate) const fn open(text: &str) -> Remark<'_> {
    Remark { text, is_open: true }
}

/// Returns a remark that needs none.
pub(crate) const fn settled(text: &str) -> Remark<'_> {
    Remark { text, is_open: false }
}

/// How a remark begins that needs a decision.
pub(crate) const OPEN: &str = "TO DO:";
/// Marks what the input does not say.
pub(crate) const GUESS: &str = "GUESS:";
/// The most errors that are shown.
const MOST_FAULTS: usize = 50;
/// The most lines with remarks.
const MOST_REMARKS: usize = 2000;

#[derive(Debug, Default)]
pub(crate) struct Account {
    faults: Vec<Fault>,
    /// Each remark with the lines and words that it is about; those for a decision come first.
    remarks: BTreeMap<(bool, String), BTreeSet<(Place, String)>>,
    count: usize,
}

impl Account {
    pub(crate) fn fault(&mut self, fault: Fault) {
        if self.faults.len() < MOST_FAULTS && !self.faults.contains(&fault) {
            self.faults.push(fault);
        }
    }

    /// Returns the errors so far.
    pub(crate) fn check(&mut self) -> Result<(), ImportError> {
        let faults = std::mem::take(&mut self.faults);
        if faults.is_empty() { Ok(()) } else { Err(ImportError::Faults(faults)) }
    }

    /// Adds a remark on `words` of the line at `place`.
    pub(crate) fn note(&mut self, place: &Place, words: &str, remark: Remark<'_>) {
        if self.count > MOST_REMARKS {
            return;
        }
        let lines = self.remarks.entry((!remark.is_open, remark.text.to_owned())).or_default();
        self.count += usize::from(lines.insert((place.clone(), shown(words))));
        if self.count > MOST_REMARKS {
            let what = format!("more than {MOST_REMARKS} lines cannot be converted");
            self.fault(Fault::new(place, what, "import a part of the cluster at a time"));
        }
    }

    /// Writes the remarks.
    pub(crate) fn write(&self, text: &mut Text) {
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
pub(crate) fn shown(text: &str) -> String {
    text.chars().take(80).collect()
}
