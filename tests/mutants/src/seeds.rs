//! Whether drawn seeds alone notice that a rule is gone.
//!
//! Most seeds show nothing, so they are played without all rules that are still sought. A seed that
//! fails is then played without each of them alone, and only that counts.

use std::ops::Range;

use crate::error::Error;
use crate::mutant::Mutant;

/// `tests/run soak seeds` plays these without a mutant.
const SEEDS: Range<u64> = 0..2000;

/// A seed that has broken a promise.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Failure {
    pub(crate) seed: u64,
    /// The first line of what the oracle has said.
    pub(crate) verdict: String,
}

impl Failure {
    /// Finds it in what the test of the seeds has printed.
    pub(crate) fn read(output: &str) -> Option<Self> {
        output.lines().find_map(|line| {
            let (seed, verdict) = line.strip_prefix("seed ")?.split_once(": ")?;
            Some(Self { seed: seed.parse().ok()?, verdict: verdict.to_owned() })
        })
    }
}

/// Returns the names in `tests/mutants/found-by-seeds`.
pub(crate) fn expected() -> Vec<&'static str> {
    let lines = include_str!("../found-by-seeds").lines();
    lines.filter(|line| !line.is_empty() && !line.starts_with('#')).collect()
}

/// Returns those of the `sought` mutants that no seed finds, and tells of each other one.
///
/// `play` switches some mutants on, and returns the first of some seeds that fails.
pub(crate) fn hunt(
    mut sought: Vec<&Mutant>,
    play: impl Fn(&[&Mutant], Range<u64>) -> Result<Option<Failure>, Error>,
    mut tell: impl FnMut(&Mutant, &Failure),
) -> Result<Vec<&Mutant>, Error> {
    let mut next = SEEDS.start;
    while !sought.is_empty()
        && let Some(Failure { seed, .. }) = play(&sought, next..SEEDS.end)?
    {
        next = seed + 1;
        if let Some(failure) = play(&[], seed..next)? {
            return Err(Error::Seed(failure));
        }
        for mutant in std::mem::take(&mut sought) {
            match play(&[mutant], seed..next)? {
                Some(failure) => tell(mutant, &failure),
                None => sought.push(mutant),
            }
        }
    }
    Ok(sought)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::list;
    use crate::mutant::caught;

    const MUTANTS: [Mutant; 3] = [caught("a", "", &[]), caught("b", "", &[]), caught("c", "", &[])];

    /// Returns which mutants are found by which seeds.
    fn found(fails: impl Fn(&[&str], u64) -> bool) -> Result<Vec<String>, Error> {
        let play = |mutants: &[&Mutant], mut seeds: Range<u64>| {
            let names: Vec<_> = mutants.iter().map(|mutant| mutant.name).collect();
            let seed = seeds.find(|seed| fails(&names, *seed));
            Ok(seed.map(|seed| Failure { seed, verdict: String::new() }))
        };
        let mut told = Vec::new();
        let left = hunt(MUTANTS.iter().collect(), play, |mutant, failure| {
            told.push(format!("{} {}", mutant.name, failure.seed));
        })?;
        assert_eq!(left.len() + told.len(), MUTANTS.len());
        Ok(told)
    }

    #[test]
    fn a_seed_counts_only_for_a_mutant_that_fails_it_alone() {
        let told = found(|names, seed| match seed {
            3 => names.contains(&"a") && names.contains(&"b"),
            5 | 6 => names.contains(&"c"),
            9 => names.contains(&"a"),
            _ => false,
        });
        assert_eq!(told.unwrap(), ["c 5", "a 9"]);
    }

    #[test]
    fn a_seed_that_fails_without_a_mutant_finds_none() {
        let told = found(|_, seed| seed == 4);
        assert!(matches!(told, Err(Error::Seed(Failure { seed: 4, .. }))), "{told:?}");
    }

    #[test]
    fn each_expected_name_is_that_of_a_mutant() {
        for name in expected() {
            assert!(list::all().any(|mutant| mutant.name == name), "{name}");
        }
    }
}
