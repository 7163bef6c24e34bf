//! A mutant: lifesign with one safety rule taken out.

/// One rule and how to take it out.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Mutant {
    /// A short name of what goes wrong without the rule.
    pub(crate) name: &'static str,
    /// The rule that is taken out, in one sentence.
    pub(crate) rule: &'static str,
    /// What is changed in the sources.
    pub(crate) changes: &'static [Change],
    /// What is expected of the tests.
    pub(crate) fate: Fate,
}

/// What is expected of the tests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    /// At least one test fails.
    Caught,
    /// No test fails, because another rule covers this one.
    Covered {
        /// The other rule, and why it is enough.
        because: &'static str,
        /// The mutant that takes out both, and is caught.
        both: &'static str,
    },
}

/// One piece of text and what takes its place.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Change {
    /// The file, from the root of the sources.
    pub(crate) file: &'static str,
    /// The text, which must stand there exactly once.
    pub(crate) find: &'static str,
    /// Its replacement.
    pub(crate) replace: &'static str,
}

impl Change {
    /// Returns `source` with the change made.
    ///
    /// # Errors
    /// Returns how often the text stands there if that is not once.
    pub(crate) fn apply(&self, source: &str) -> Result<String, usize> {
        match source.matches(self.find).count() {
            1 => Ok(source.replacen(self.find, self.replace, 1)),
            count => Err(count),
        }
    }
}

/// Returns a mutant that some test is to catch.
pub(crate) const fn caught(
    name: &'static str,
    rule: &'static str,
    changes: &'static [Change],
) -> Mutant {
    Mutant { name, rule, changes, fate: Fate::Caught }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::list;

    #[test]
    fn every_change_finds_its_text_exactly_once_and_changes_it() {
        let root = crate::sources();
        let mut wrong = Vec::new();
        for mutant in list::all() {
            assert!(!mutant.changes.is_empty(), "{} changes nothing", mutant.name);
            for change in mutant.changes {
                let source = std::fs::read_to_string(root.join(change.file)).unwrap_or_default();
                let changed = change.apply(&source);
                if changed.is_err() || changed == Ok(source) {
                    wrong.push(format!("{}: {:?}: {}", mutant.name, changed.err(), change.find));
                }
            }
        }
        assert!(wrong.is_empty(), "\n{}", wrong.join("\n"));
    }

    #[test]
    fn names_are_unique_and_what_is_covered_has_a_mutant_without_both_rules() {
        for (at, mutant) in list::all().enumerate() {
            assert!(list::all().skip(at + 1).all(|other| other.name != mutant.name));
            if let Fate::Covered { both, .. } = mutant.fate {
                let other = list::all().find(|other| other.name == both).unwrap();
                assert_eq!(other.fate, Fate::Caught, "{both}");
                assert!(other.changes.len() > mutant.changes.len(), "{both}");
            }
        }
    }
}
