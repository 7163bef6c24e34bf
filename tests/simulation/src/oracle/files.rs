//! How the terms follow the files that an operator writes.
//!
//! Nobody outside can tell by which of them a node goes at some moment. So each bound is the widest
//! that any file gives, and a rule holds if it does by every file. Once all nodes have one file,
//! the places of the groups are judged by that.

use lifesign_core::group::Guard;

use super::Oracle;
use super::terms::{Members, Terms};
use crate::world::Micros;

/// What one file says, as far as a promise rests on it.
#[derive(Clone, Debug)]
pub(crate) struct FileTerms {
    pub(crate) members: Members,
    pub(crate) heartbeat: Micros,
    pub(crate) dead: Micros,
    pub(crate) longest_promise: Micros,
    /// `settle` and `dispute` together.
    pub(crate) settling: Micros,
    pub(crate) offer: Micros,
    /// The servers that are remote for the database.
    pub(crate) remote: Vec<u8>,
    pub(crate) groups: Vec<GroupTerms>,
}

/// What it says of a group.
#[derive(Clone, Debug)]
pub(crate) struct GroupTerms {
    /// Whether the file has it with the name and the virtual IP that it had at first.
    pub(crate) is_same: bool,
    /// Whether the file has it with that name, whatever its virtual IP is.
    pub(crate) has_first_name: bool,
    pub(crate) guard: Guard,
    pub(crate) promise: Micros,
    /// How long its stop may take, with the watchdog.
    pub(crate) stop: Micros,
    /// How long its start takes.
    pub(crate) start: Micros,
    /// After how long it returns to the server that it prefers, if it does.
    pub(crate) hold_off: Option<Micros>,
    pub(crate) requires_ready: bool,
    pub(crate) with: Option<u8>,
    pub(crate) apart: Vec<u8>,
    pub(crate) avoid: Vec<u8>,
}

impl FileTerms {
    /// Returns each group with each other one that `others` names for it.
    fn pairs(&self, others: impl Fn(&GroupTerms) -> Vec<u8>) -> Vec<(u8, u8)> {
        let pairs_of =
            |(number, group)| others(group).into_iter().map(move |other| (number, other));
        (0..).zip(&self.groups).flat_map(pairs_of).collect()
    }

    fn with(&self) -> Vec<(u8, u8)> {
        self.pairs(|group| Vec::from_iter(group.with))
    }

    fn apart(&self) -> Vec<(u8, u8)> {
        self.pairs(|group| group.apart.clone())
    }

    fn ties(&self) -> Vec<(u8, u8)> {
        [self.with(), self.apart(), self.pairs(|group| group.avoid.clone())].concat()
    }
}

impl Terms {
    fn widen_spans(&mut self, file: &FileTerms) {
        let widen = |span: &mut Micros, other: Micros| *span = other.max(*span);
        widen(&mut self.heartbeat, file.heartbeat);
        widen(&mut self.longest_dead, file.dead);
        widen(&mut self.longest_wait, file.longest_promise);
        widen(&mut self.settling, file.settling);
        widen(&mut self.offer, file.offer);
        self.dead = self.dead.min(file.dead);
        self.shortest_wait = self.shortest_wait.min(file.longest_promise);
        for group in &file.groups {
            widen(&mut self.promise, group.promise);
            widen(&mut self.stop, group.stop);
            widen(&mut self.start, group.start);
            widen(&mut self.hold_off, group.hold_off.unwrap_or(0));
        }
    }

    fn admit_groups(&mut self, file: &FileTerms) {
        self.may_database_wait |= self.has_data;
        self.remote.extend(&file.remote);
        for (known, group) in self.of_groups.iter_mut().zip(&file.groups) {
            self.returns |= group.hold_off.is_some();
            self.requires_ready |= group.requires_ready;
            known.is_replaced |= !group.is_same;
            known.may_be_fenced |= group.guard == Guard::Fence;
            known.must_be_fenced &= group.guard == Guard::Fence;
        }
        for tie in file.ties() {
            if !self.ties.contains(&tie) {
                self.ties.push(tie);
            }
        }
        self.keep_places_of(file);
    }

    /// Keeps those of `with` and `apart` that this file has too.
    fn keep_places_of(&mut self, file: &FileTerms) {
        let known = &self.of_groups;
        let is_known = |group: u8| !known[usize::from(group)].is_replaced;
        for (kept, written) in [(&mut self.with, file.with()), (&mut self.apart, file.apart())] {
            kept.retain(|pair| written.contains(pair) && is_known(pair.0) && is_known(pair.1));
        }
    }
}

impl Oracle {
    /// Takes note of a file by which any node may go from now on.
    pub(crate) fn admit(&mut self, file: &FileTerms) {
        let numbered = (0..).zip(&file.groups);
        self.renamed
            .extend(numbered.filter_map(|(at, group)| (!group.has_first_name).then_some(at)));
        let terms = &mut self.terms;
        terms.widen_spans(file);
        terms.admit_groups(file);
        if !terms.memberships.contains(&file.members) {
            terms.memberships.push(file.members.clone());
        }
    }

    /// Takes note that all nodes have had this file for long enough to follow it.
    pub(crate) fn settle_on(&mut self, file: &FileTerms) {
        let terms = &mut self.terms;
        (terms.with, terms.apart, terms.ties) = (file.with(), file.apart(), file.ties());
        terms.keep_places_of(file);
        terms.memberships = vec![file.members.clone()];
    }
}
