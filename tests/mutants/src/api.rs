//! Breaking changes of public items, planted to show that the comparison with releases finds them.

use crate::error::Error;
use crate::mutant::Change;
use crate::tree::Tree;

/// The uses of the core's released items, in cargo's words.
const USES: &str = "-p lifesign-core --test api";

/// A change with which the core still compiles, and a program that uses it does not.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Break {
    /// What is changed.
    pub(crate) name: &'static str,
    /// The number of the compiler's error.
    code: u16,
    changes: &'static [Change],
}

/// One of each kind.
pub(crate) const BREAKS: &[Break] = &[
    Break {
        name: "item-removed",
        code: 603,
        changes: &[Change {
            file: "core/src/watchdog.rs",
            find: "pub fn overshoot(",
            replace: "pub(crate) fn overshoot(",
        }],
    },
    Break {
        name: "parameter-type-changed",
        code: 308,
        changes: &[Change {
            file: "core/src/watchdog.rs",
            find: "reset_limit: Duration) -> Duration {",
            replace: "reset_limit: u64) -> Duration {\n\
                let reset_limit = Duration::from_micros(reset_limit);",
        }],
    },
    Break {
        name: "const-lost",
        code: 15,
        changes: &[Change {
            file: "core/src/arrival.rs",
            find: "pub const fn lateness(",
            replace: "pub fn lateness(",
        }],
    },
    Break {
        name: "field-added",
        code: 63,
        changes: &[
            Change {
                file: "core/src/engine/frames.rs",
                find: "pub len: usize,",
                replace: "pub len: usize, pub more: u8,",
            },
            Change {
                file: "core/src/engine/frames.rs",
                find: "Transmit { link, len }",
                replace: "Transmit { link, len, more: 0 }",
            },
        ],
    },
    Break {
        name: "field-type-changed",
        code: 308,
        changes: &[
            Change {
                file: "core/src/engine/frames.rs",
                find: "pub len: usize,",
                replace: "pub len: u64,",
            },
            Change {
                file: "core/src/engine/frames.rs",
                find: "Transmit { link, len }",
                replace: "Transmit { link, len: len as u64 }",
            },
        ],
    },
    Break {
        name: "variant-added",
        code: 4,
        changes: &[Change {
            file: "core/src/dongle.rs",
            find: "pub enum Lock {",
            replace: "pub enum Lock { More,",
        }],
    },
    Break {
        name: "trait-lost",
        code: 277,
        changes: &[Change {
            file: "core/src/auth.rs",
            find: "impl core::error::Error for KeyringError {}",
            replace: "",
        }],
    },
];

/// Compiles the uses of released items with no break planted.
///
/// # Errors
/// They do not compile, so that no error would prove anything.
pub(crate) fn build_unchanged(tree: &Tree) -> Result<(), Error> {
    tree.build(USES, &[]).map(drop)
}

impl Break {
    /// Returns whether a use of a released item fails to compile with the expected error.
    ///
    /// # Errors
    /// Something else has failed.
    pub(crate) fn is_found(&self, tree: &Tree) -> Result<bool, Error> {
        let error = format!("error[E{:04}]", self.code);
        let is_expected = |line: &str| line.contains("tests/released/") && line.contains(&error);
        match tree.build(USES, self.changes) {
            Err(Error::Build(output)) if output.lines().any(is_expected) => Ok(true),
            other => other.map(|_| false),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_break_finds_its_text_exactly_once() {
        for change in BREAKS.iter().flat_map(|planted| planted.changes) {
            let source = std::fs::read_to_string(crate::sources().join(change.file)).unwrap();
            assert_eq!(change.apply(&source).err(), None, "{change:?}");
        }
    }
}
