//! The file `tests/mutants/killers`, which names the test that kills each mutant.

/// Returns the name of each mutant with that of its test.
fn all() -> impl Iterator<Item = (&'static str, &'static str)> {
    let lines = include_str!("../killers").lines().filter(|line| !line.starts_with('#'));
    lines.filter_map(|line| line.split_once(": "))
}

pub(crate) fn of(mutant: &str) -> Option<&'static str> {
    all().find(|(name, _)| *name == mutant).map(|(_, test)| test)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::list;
    use crate::mutant::Fate;
    use crate::program::PROGRAMS;

    #[test]
    fn each_mutant_that_is_to_be_caught_has_one_killer() {
        let caught = || list::all().filter(|it| it.fate == Fate::Caught).map(|it| it.name);
        for name in caught() {
            let is_named = of(name).is_some_and(|test| PROGRAMS.iter().any(|it| it.has(test)));
            assert!(is_named, "name a test for {name}; `mutants --search {name}` finds one");
        }
        assert_eq!(all().count(), caught().count(), "a line is repeated, or its mutant is gone");
    }
}
