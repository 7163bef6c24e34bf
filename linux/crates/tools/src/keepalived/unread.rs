//! The account of keepalived's statements: what does not fit, and what nothing has taken.

use lifesign_host::config::keepalived::{Fault, FaultExt, Reading, Statement};

use super::keywords::{self, Scope};
use crate::import::account::{Account, Remark, shown};

impl Account {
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
}
