//! The places of a lease, each for one subject: what is in one can be replaced while the others go
//! on.
//!
//! The enforcer learns of all replacements at once, as a new *edition* of the subjects. That may
//! take a thread some time, in which the new subjects are not *enforced* and must not be installed.

use std::collections::BTreeSet;
use std::sync::Arc;

use lifesign_core::group::MAX_GROUPS;

use super::super::attachment_thread::{Order, Outcome};
use super::super::counters::MAX_ADDRESSES;
use super::super::error::Error;
use super::super::subject::Subject;
use super::{Lease, Mechanism, Term};

/// How many subjects a lease has at most: every service address, and a hardware address for each
/// group.
pub(crate) const PLACES: usize = MAX_ADDRESSES + MAX_GROUPS;

/// How far the enforcer has followed the subjects.
#[derive(Debug, Default)]
pub(super) struct Editions {
    /// The last one that it was given.
    ordered: u64,
    /// The places that it does not know yet, each with the edition that has their subject.
    unknown: Vec<(usize, u64)>,
    /// Why the last one is not in force.
    failure: Option<Error>,
}

impl Editions {
    fn handle(&mut self, (edition, outcome): Outcome) {
        self.unknown.retain(|(_, first)| outcome.is_err() || edition < *first);
        self.failure = outcome.err().filter(|_| edition == self.ordered);
    }
}

impl Lease {
    /// Returns a place that is free for a subject.
    pub(crate) fn vacancy(&self) -> usize {
        let free = self.subjects.iter().position(|subject| *subject == Subject::Vacant);
        free.unwrap_or(self.subjects.len())
    }

    /// Puts a subject in place of another, which is closed and not installed. What is in the other
    /// places goes on as it is. [`enforce`](Self::enforce) has to follow.
    ///
    /// # Errors
    /// [`Error::Call`]: what was there is still there, closed.
    pub(crate) fn replace(&mut self, slot: usize, subject: Subject) -> Result<(), Error> {
        if slot == self.subjects.len() {
            self.subjects.push(Subject::Vacant);
            self.terms.push(Term::default());
        }
        self.vacate(&[slot])?;
        // The old programs go on judging an address that has left by this place.
        if subject != Subject::Vacant {
            self.know_direct_routing(slot, false);
        }
        self.locate(slot, 0, 0);
        if let Some(known) = self.subjects.get_mut(slot) {
            *known = subject;
            self.editions.unknown.push((slot, self.editions.ordered + 1));
        }
        Ok(())
    }

    /// Returns whether a subject has been replaced since the last edition.
    pub(crate) fn has_unordered(&self) -> bool {
        self.editions.unknown.iter().any(|(_, first)| self.editions.ordered < *first)
    }

    /// Gives the enforcer the subjects, and further interfaces that are to have service addresses.
    /// Does not wait.
    pub(crate) fn enforce(&mut self, homes: BTreeSet<u32>) {
        let edition = self.editions.ordered + 1;
        (self.editions.ordered, self.editions.failure) = (edition, None);
        match &mut self.mechanism {
            Mechanism::Bpf(records, guard) => {
                let (subjects, records) = (self.subjects.clone(), Arc::clone(records));
                guard.replace(Order { edition, subjects, homes, records });
            }
            Mechanism::Nftables(tables) => {
                let guarded = homes.into_iter().try_for_each(|index| tables.guard(index));
                let outcome = guarded.and_then(|()| tables.replace(&self.subjects));
                self.editions.handle((edition, outcome));
            }
            Mechanism::ValidLifetime => self.editions.handle((edition, Ok(()))),
        }
        self.nat.cover(self.mechanism.covered(&self.subjects));
    }

    /// Takes in how far the enforcer has come, and returns whether that is news.
    pub(crate) fn follow_enforcer(&mut self) -> bool {
        let Mechanism::Bpf(_, guard) = &self.mechanism else { return false };
        guard.poll_outcome().map(|outcome| self.editions.handle(outcome)).is_some()
    }

    /// Waits for what [`enforce`](Self::enforce) has begun.
    pub(crate) fn await_enforcer(&mut self) -> Result<(), Error> {
        while self.is_changing()
            && let Mechanism::Bpf(_, guard) = &mut self.mechanism
            && let Some(outcome) = guard.await_outcome()
        {
            self.editions.handle(outcome);
        }
        self.failure().map_or(Ok(()), Err)
    }

    /// Returns whether the enforcer has yet to answer.
    pub(crate) fn is_changing(&self) -> bool {
        let Editions { ordered, unknown, failure } = &self.editions;
        unknown.iter().any(|(_, first)| first <= ordered) && failure.is_none()
    }

    /// Returns why the enforcer has not taken the subjects.
    pub(crate) fn failure(&self) -> Option<Error> {
        self.editions.failure.clone()
    }

    /// Returns whether the enforcer knows the subject in a place.
    pub(crate) fn is_enforced(&self, slot: usize) -> bool {
        self.editions.unknown.iter().all(|(place, _)| *place != slot)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_subject_is_enforced_only_by_the_success_of_an_edition_that_has_it() {
        let mut editions = Editions { ordered: 2, unknown: vec![(0, 1), (1, 2)], failure: None };
        editions.handle((1, Ok(())));
        editions.handle((2, Err(Error::NoClsact)));
        assert_eq!((&editions.unknown[..], editions.failure.is_some()), (&[(1, 2)][..], true));
        editions.handle((2, Ok(())));
        assert_eq!((editions.unknown, editions.failure), (Vec::new(), None));
    }
}
