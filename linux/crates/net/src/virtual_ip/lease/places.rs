//! The places of a lease, each for one subject: what is in one can be replaced while the others go
//! on.

use lifesign_core::group::MAX_GROUPS;

use super::super::counters::MAX_ADDRESSES;
use super::super::error::Error;
use super::super::programs::Programs;
use super::super::subject::Subject;
use super::{Lease, Mechanism, Term};

/// How many subjects a lease has at most: every service address, and a hardware address for each
/// group.
pub(crate) const PLACES: usize = MAX_ADDRESSES + MAX_GROUPS;

impl Lease {
    /// Returns a place that is free for a subject.
    pub(crate) fn vacancy(&self) -> usize {
        let free = self.subjects.iter().position(|subject| *subject == Subject::Vacant);
        free.unwrap_or(self.subjects.len())
    }

    /// Puts a subject in place of another, closed; `adapters` may have service addresses. What is
    /// in the other places goes on as it is.
    ///
    /// # Errors
    /// [`Error::Call`]: what was there is still there, closed.
    pub(crate) fn replace(
        &mut self,
        slot: usize,
        subject: Subject,
        adapters: &[u32],
    ) -> Result<(), Error> {
        if slot == self.subjects.len() {
            self.subjects.push(Subject::Vacant);
            self.terms.push(Term::default());
        }
        self.revoke(&[slot])?;
        self.vacate(&[slot])?;
        self.know_direct_routing(slot, false);
        self.locate(slot, 0, 0);
        let Some(known) = self.subjects.get_mut(slot) else { return Ok(()) };
        let before = std::mem::replace(known, subject);
        let outcome = match &mut self.mechanism {
            Mechanism::Bpf(records, guard) => Programs::load(records, &self.subjects)
                .and_then(|programs| guard.replace(programs, adapters)),
            Mechanism::Nftables(tables) => tables.replace(before, subject),
            Mechanism::ValidLifetime => Ok(()),
        };
        if outcome.is_err()
            && let Some(known) = self.subjects.get_mut(slot)
        {
            *known = before;
        }
        self.nat.cover(self.mechanism.covered(&self.subjects));
        outcome
    }
}
