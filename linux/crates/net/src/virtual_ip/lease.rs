//! The kernel lease: a service address answers until a deadline that the kernel itself enforces.
//! `docs/safety.md` has the contract that every enforcer keeps.
//!
//! Three enforcers do it, by decreasing exactness:
//!
//! | enforcer | needs | overshoot |
//! |----------|-------|-----------|
//! | [`Bpf`](Enforcer::Bpf) | root of the first user namespace, Linux 5.8 | frames in flight |
//! | [`Nftables`](Enforcer::Nftables) | `CAP_NET_ADMIN` over the network namespace | two ticks |
//! | [`ValidLifetime`](Enforcer::ValidLifetime) | the same | a second |
//!
//! Of the two ticks of nftables, one is for rounding, and one because a tick may be late where the
//! machine is virtual.
//!
//! All three count on a clock that a time daemon may slow down, so each is given a tenth less time
//! than there is. That earlier end is the deadline of all that follows here.
//!
//! Every address starts closed. A *grant* opens it. A *renewal* moves the deadline of one that is
//! open and refuses one whose deadline has passed, so a renewal that comes late opens nothing. What
//! the kernel holds stays when every process is killed, and runs out there.
//!
//! A closed address is silent. Once it is known to be deleted its place is *vacated*, and what is
//! on its way to the holder passes. Where nobody says so, that follows when its lifetime is over.
//!
//! Beside each enforcer, a `NatGuard` keeps the host's NAT, old sockets and proxy ARP from speaking
//! for addresses that are not installed.
//!
//! The hardware address of a group has a lease too: no frame leaves from it while that is closed,
//! whatever it carries. `valid_lft` cannot do that.

mod closer;
#[cfg(test)]
mod contract;
pub mod enforcer;
mod mechanism;
mod places;

use std::net::IpAddr;

use lifesign_core::time::Duration;
use lifesign_os::clock;

use self::mechanism::Mechanism;
use self::places::Editions;
use super::bpf::word::Field;
use super::error::Error;
use super::event::AddressEvent;
use super::mac::Mac;
use super::nat_thread::{NatGuard, Translated};
use super::nftables::Extension;
use super::nftables::absent::{self, Home};
use super::slot::Slot;
use super::subject::{InterfaceName, Subject};

pub(crate) use self::closer::Closer;
pub(crate) use self::places::PLACES;

pub use self::enforcer::{Enforcer, EnforcerChoice, Refusal};

/// The deadlines of service addresses, and of the hardware addresses of groups.
#[derive(Debug)]
pub(crate) struct Lease {
    mechanism: Mechanism,
    nat: NatGuard,
    /// What it was last told of.
    homes: Option<Vec<Home>>,
    subjects: Vec<Subject>,
    /// One for each subject.
    terms: Vec<Term>,
    editions: Editions,
    refusals: Vec<Refusal>,
}

/// For how long one subject may answer.
#[derive(Clone, Copy, Debug, Default)]
struct Term {
    /// The deadline; zero where it is closed.
    until_us: u64,
    /// What this process last wrote where programs enforce the deadlines.
    written_us: u64,
    /// For how long support for it is good, from when it was asked for; zero is not known.
    span_us: u64,
    /// By when the kernel has been told to delete the address; zero where it is not installed.
    installed_us: u64,
    /// Until when nftables keeps it closed.
    closed_us: u64,
    /// When another machine has announced it, unless newer support has come since.
    challenged_us: Option<u64>,
}

/// An address that an earlier life has left installed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Leftover {
    pub(crate) place: usize,
    pub(crate) interface: u32,
}

impl Lease {
    /// Puts the chosen enforcer in place for `subjects`, all closed, instead of that of an earlier
    /// life. Service addresses may be on the interfaces `home`.
    ///
    /// # Errors
    /// [`Error::NoEnforcer`] with every reason.
    pub(crate) fn open(
        subjects: &[Subject],
        left: &[Leftover],
        home: &[u32],
        choice: EnforcerChoice,
    ) -> Result<Self, Error> {
        let mut refusals = Vec::new();
        for enforcer in Enforcer::ALL {
            if matches!(choice, EnforcerChoice::Only(only) if only != enforcer) {
                continue;
            }
            match Mechanism::start(enforcer, subjects, left, home) {
                Ok(mechanism) => {
                    let terms = vec![Term::default(); subjects.len()];
                    let (nat, subjects) = (mechanism.covered(subjects), subjects.to_vec());
                    let (nat, editions) = (NatGuard::open(nat), Editions::default());
                    return Ok(Self {
                        mechanism,
                        nat,
                        homes: None,
                        subjects,
                        terms,
                        editions,
                        refusals,
                    });
                }
                Err(reason) => refusals.push(Refusal { enforcer, reason }),
            }
        }
        let each =
            refusals.iter().map(|refusal| format!("{}: {}", refusal.enforcer, refusal.reason));
        Err(Error::NoEnforcer { refusals: each.collect::<Vec<_>>().join("; ") })
    }

    /// Starts the threads that the lease needs, if they have not been started.
    pub(crate) fn start_threads(&mut self) -> Result<(), Error> {
        if !matches!(self.mechanism, Mechanism::Nftables(_)) {
            self.nat.rest_until_firewall();
        }
        self.nat.start()?;
        match &mut self.mechanism {
            Mechanism::Bpf(_, guard) => guard.start(),
            Mechanism::Nftables(_) | Mechanism::ValidLifetime => Ok(()),
        }
    }

    /// Restores an enforcer that has no thread for that, where no renewal does it.
    pub(crate) fn keep_idle(&mut self) -> Result<(), Error> {
        match &mut self.mechanism {
            Mechanism::Nftables(tables) => tables.keep(SECOND_US),
            Mechanism::Bpf(..) | Mechanism::ValidLifetime => Ok(()),
        }
    }

    pub(super) const fn nat(&self) -> &NatGuard {
        &self.nat
    }

    /// Returns news of a way in on which the lease is not in force, or is so again.
    pub(crate) fn poll_event(&self) -> Option<AddressEvent> {
        self.nat.poll_event().or_else(|| match &self.mechanism {
            Mechanism::Bpf(_, guard) => guard.poll_event(),
            Mechanism::Nftables(_) | Mechanism::ValidLifetime => None,
        })
    }

    /// Puts the lease in force on an adapter that is to have service addresses.
    ///
    /// # Errors
    /// Why no address may be installed there.
    pub(crate) fn guard_adapter(&mut self, index: u32) -> Result<(), Error> {
        match &mut self.mechanism {
            Mechanism::Bpf(_, guard) => guard.make_home(index),
            Mechanism::Nftables(tables) => tables.guard(index),
            Mechanism::ValidLifetime => Ok(()),
        }
    }

    /// Puts the lease in force on a macvlan. For nftables it is so on the adapter below.
    pub(crate) fn guard_macvlan(&self, index: u32) -> Result<(), Error> {
        match &self.mechanism {
            Mechanism::Bpf(_, guard) => guard.make_home(index),
            Mechanism::Nftables(_) | Mechanism::ValidLifetime => Ok(()),
        }
    }

    /// Takes in that the address in `slot` is to be on interface `seat`, which is `base` or a
    /// macvlan on that. A grant has to follow.
    pub(crate) fn locate(&mut self, slot: usize, base: u32, seat: u32) {
        match self.subjects.get_mut(slot) {
            Some(Subject::LinkLocal(_, name)) => *name = InterfaceName::of(seat),
            Some(Subject::Ip(ip, _)) if seat != 0 => self.nat.note_taken(*ip, seat),
            _ => {}
        }
        if let Mechanism::Bpf(records, _) = &self.mechanism {
            records.set(slot, Field::Base, base.into());
            records.set(slot, Field::Seat, seat.into());
        }
    }

    /// Takes in on which adapters the addresses belong, whether or not they are installed.
    pub(super) fn know_homes(&mut self, slots: &[Slot]) {
        if let Mechanism::Bpf(records, _) = &self.mechanism {
            for slot in slots.iter().filter(|slot| slot.service.ip.is_ipv4()) {
                records.set(slot.subject, Field::Base, slot.index().unwrap_or(0).into());
            }
        }
        let homes = || slots.iter().map(|slot| (slot.service.ip, &slot.place));
        if self.homes.is_none() || homes().ne(self.homes.iter().flatten().map(|it| (it.0, &it.1))) {
            let homes: Vec<Home> = homes().map(|(ip, place)| (ip, place.clone())).collect();
            self.nat.cover_absent(self.enforcer(), homes.clone());
            self.homes = Some(homes);
        }
    }

    /// Lets the addresses `slots` answer until `deadline_us`.
    ///
    /// # Errors
    /// [`Error::TooShort`], [`Error::Stalled`] or [`Error::Call`]; they are closed then.
    pub(crate) fn grant(
        &mut self,
        slots: &[usize],
        deadline_us: u64,
        now_us: u64,
    ) -> Result<(), Error> {
        self.extend(slots, deadline_us, now_us, false)
    }

    /// Moves the deadline of the addresses `slots`, which must be open.
    ///
    /// # Errors
    /// [`Error::Expired`] where one of them is closed; else as [`grant`](Self::grant).
    pub(crate) fn renew(
        &mut self,
        slots: &[usize],
        deadline_us: u64,
        now_us: u64,
    ) -> Result<(), Error> {
        let is_closed =
            |slot: usize| self.terms.get(slot).is_none_or(|term| term.until_us <= now_us);
        if slots.iter().copied().any(is_closed) {
            return Err(Error::Expired);
        }
        self.extend(slots, deadline_us, now_us, true)
    }

    /// Takes in for how long support for the addresses `slots` is good, from when it was asked for.
    pub(crate) fn know_span(&mut self, slots: &[usize], span_us: u64) {
        self.change_terms(slots, |term| term.span_us = span_us);
    }

    /// Takes in the hardware addresses of this machine: who announces an address from one of them
    /// is no other machine.
    pub(crate) fn know_own(&self, macs: impl Iterator<Item = Mac>) {
        if let Mechanism::Bpf(records, _) = &self.mechanism {
            records.know_own(macs);
        }
    }

    /// Takes in whether the administrator has the address in `slot` on loopback.
    pub(crate) fn know_direct_routing(&self, slot: usize, is_there: bool) {
        if let Mechanism::Bpf(records, _) = &self.mechanism {
            records.set(slot, Field::DirectRouting, is_there.into());
        }
    }

    /// Closes `slots`, which another machine has announced, until support comes that was asked for
    /// after `now_us`. Nothing happens where the age of support is not known.
    pub(crate) fn challenge(&mut self, slots: &[usize], now_us: u64) -> Result<(), Error> {
        let is_timed = |slot: &usize| self.terms.get(*slot).is_some_and(|term| term.span_us != 0);
        let slots: Vec<usize> = slots.iter().copied().filter(is_timed).collect();
        self.change_terms(&slots, |term| term.challenged_us = Some(now_us));
        self.mechanism.close(&slots, &self.subjects_of(&slots))
    }

    /// Returns whether the address in `slot` waits for such support.
    pub(crate) fn is_challenged(&self, slot: usize) -> bool {
        self.terms.get(slot).is_some_and(|term| term.challenged_us.is_some())
    }

    /// Closes the addresses `slots` at once.
    ///
    /// # Errors
    /// [`Error::Call`]: they stay open until their deadline, which nobody moves.
    pub(crate) fn revoke(&mut self, slots: &[usize]) -> Result<(), Error> {
        self.change_terms(slots, |term| term.until_us = 0);
        self.mechanism.close(slots, &self.subjects_of(slots))
    }

    /// Takes in that the addresses are installed which were [located](Self::locate).
    pub(crate) fn note_installed(&self) {
        self.nat.wake();
    }

    /// Takes in that the kernel has been told to delete `ips`.
    pub(crate) fn note_deleted(&self, ips: Vec<IpAddr>) {
        let translated = match self.mechanism {
            // conntrackd would delete them on the next holder too.
            Mechanism::Bpf(..) | Mechanism::Nftables(_) => Translated::Keep,
            Mechanism::ValidLifetime => Translated::Delete,
        };
        self.nat.note_left(ips, translated);
    }

    /// Takes in that the addresses `slots`, which are closed, have been seen to be deleted.
    pub(crate) fn vacate(&mut self, slots: &[usize]) -> Result<(), Error> {
        self.change_terms(slots, |term| *term = Term { span_us: term.span_us, ..Term::default() });
        self.mechanism.vacate(slots, &self.subjects_of(slots))
    }

    /// Does so for all addresses.
    pub(crate) fn vacate_all(&mut self) -> Result<(), Error> {
        self.mechanism.vacate_all()
    }

    /// Takes the enforcer away: every address that is installed answers without end.
    ///
    /// For a daemon that leaves in good order, after the addresses are deleted.
    ///
    /// # Errors
    /// [`Error::Call`]
    pub(crate) fn remove(&mut self) -> Result<(), Error> {
        self.nat.end();
        absent::leave(self.homes.as_deref().unwrap_or_default());
        let removed = match &mut self.mechanism {
            Mechanism::Bpf(_, guard) => guard.remove(),
            Mechanism::Nftables(tables) => tables.remove(),
            Mechanism::ValidLifetime => Ok(()),
        };
        self.nat.remove().and(removed)
    }

    /// Returns the enforcer at work.
    pub(crate) const fn enforcer(&self) -> Enforcer {
        match self.mechanism {
            Mechanism::Bpf(..) => Enforcer::Bpf,
            Mechanism::Nftables(_) => Enforcer::Nftables,
            Mechanism::ValidLifetime => Enforcer::ValidLifetime,
        }
    }

    /// Returns the enforcers that were tried and did not work.
    pub(crate) fn refusals(&self) -> &[Refusal] {
        &self.refusals
    }

    /// Opens or extends.
    fn extend(
        &mut self,
        slots: &[usize],
        deadline_us: u64,
        now_us: u64,
        mut only_open: bool,
    ) -> Result<(), Error> {
        let remaining_us = deadline_us.saturating_sub(now_us);
        let least_us = self.enforcer().least_us();
        if remaining_us < least_us {
            self.revoke(slots)?;
            return Err(Error::TooShort { remaining_us, least_us });
        }
        let mut waiting = Vec::new();
        for slot in slots {
            let Some(term) = self.terms.get_mut(*slot) else { continue };
            term.installed_us = term.installed_us.max(deadline_us.saturating_add(OUTLIVES_US));
            if let Mechanism::Bpf(records, _) = &self.mechanism {
                records.set_time(*slot, Field::Installed, term.installed_us);
            }
            let asked_us = deadline_us.saturating_sub(term.span_us);
            if term.challenged_us.take_if(|since_us| *since_us < asked_us).is_some() {
                only_open = false;
            }
            if term.challenged_us.is_some() {
                waiting.push(*slot);
            }
        }
        let spared_us = remaining_us - self.enforcer().timeout_us(remaining_us);
        let end = End { at_us: deadline_us - spared_us, spared_us };
        let outcome = if waiting.is_empty() {
            self.open_until(slots, end, now_us, only_open)
        } else {
            let open: Vec<_> =
                slots.iter().copied().filter(|it| !self.is_challenged(*it)).collect();
            self.keep_closed(&waiting).and_then(|()| self.open_until(&open, end, now_us, only_open))
        };
        let until_us = if outcome.is_ok() { end.at_us } else { 0 };
        self.change_terms(slots, |term| term.until_us = until_us);
        outcome
    }

    fn open_until(
        &mut self,
        slots: &[usize],
        End { at_us: deadline_us, spared_us }: End,
        now_us: u64,
        only_open: bool,
    ) -> Result<(), Error> {
        let (closed_until_us, is_closed_longer) = self.close_longer(slots);
        let to = Extension { deadline_us, closed_until_us, is_closed_longer };
        let is_nftables = matches!(self.mechanism, Mechanism::Nftables(_));
        let subjects = if is_nftables { self.subjects_of(slots) } else { Vec::new() };
        match &mut self.mechanism {
            Mechanism::Bpf(records, _) => {
                for slot in slots {
                    let Some(term) = self.terms.get_mut(*slot) else { continue };
                    term.written_us = if now_us < term.until_us {
                        let span_us = term.span_us.saturating_sub(spared_us);
                        records.extend(*slot, term.written_us, (deadline_us, span_us))
                    } else {
                        records.set_time(*slot, Field::Deadline, deadline_us)
                    };
                }
                Ok(())
            }
            Mechanism::Nftables(_) if slots.is_empty() => Ok(()),
            Mechanism::Nftables(tables) if only_open => tables.renew(&subjects, to),
            Mechanism::Nftables(tables) => tables.grant(&subjects, to),
            Mechanism::ValidLifetime => Ok(()),
        }
    }

    /// Keeps addresses closed that wait for support, while their lifetime goes on growing.
    fn keep_closed(&mut self, slots: &[usize]) -> Result<(), Error> {
        let ((until_us, _), subjects) = (self.close_longer(slots), self.subjects_of(slots));
        match &mut self.mechanism {
            Mechanism::Nftables(tables) => tables.keep_closed(&subjects, until_us),
            Mechanism::Bpf(..) | Mechanism::ValidLifetime => Ok(()),
        }
    }

    /// Returns until when nftables is to keep `slots` closed, and whether that has moved. It moves
    /// in steps, so that most renewals leave it alone.
    fn close_longer(&mut self, slots: &[usize]) -> (u64, bool) {
        let terms = || slots.iter().filter_map(|slot| self.terms.get(*slot));
        let installed_us = terms().map(|term| term.installed_us).max().unwrap_or(0);
        let needed_us = installed_us.saturating_add(DELETED_WITHIN_US);
        match terms().map(|term| term.closed_us).min() {
            Some(closed_us) if closed_us >= needed_us => (closed_us, false),
            _ => {
                let closed_us = needed_us.saturating_add(STEP_US);
                self.change_terms(slots, |term| term.closed_us = closed_us);
                (closed_us, true)
            }
        }
    }

    fn change_terms(&mut self, slots: &[usize], change: impl Fn(&mut Term)) {
        for slot in slots {
            if let Some(term) = self.terms.get_mut(*slot) {
                change(term);
            }
        }
    }

    /// Returns what is in `slots`.
    fn subjects_of(&self, slots: &[usize]) -> Vec<Subject> {
        slots.iter().filter_map(|slot| self.subjects.get(*slot).copied()).collect()
    }
}

/// When the kernel is to end a lease.
#[derive(Clone, Copy, Debug)]
struct End {
    at_us: u64,
    /// By how much that is before the deadline, in case its clock is slewed.
    spared_us: u64,
}

impl Enforcer {
    /// Returns the timeout on the kernel's clock after which an address is silent within
    /// `remaining_us` and the overshoot, however that clock is slewed. It is not less than the
    /// enforcer can count, unless `remaining_us` is.
    fn timeout_us(self, remaining_us: u64) -> u64 {
        let silent = Duration::from_micros(remaining_us.saturating_add(self.overshoot_us()));
        let timeout_us =
            clock::despite_slew(silent).as_micros().saturating_sub(self.overshoot_us());
        timeout_us.max(self.least_us()).min(remaining_us)
    }

    /// Returns the lifetime with which an address is installed, in seconds.
    ///
    /// Where that is the lease, it is not longer than the lease. Else it is the second line, and a
    /// little longer: whoever removes the programs or tables of a machine whose daemon hangs opens
    /// the address only for so long.
    pub(super) fn lifetime_s(self, deadline_us: u64, now_us: u64) -> u32 {
        let seconds = match self {
            Self::ValidLifetime => self.timeout_us(deadline_us.saturating_sub(now_us)) / SECOND_US,
            Self::Bpf | Self::Nftables => {
                deadline_us.saturating_sub(now_us).div_ceil(SECOND_US) + BEYOND_S
            }
        };
        u32::try_from(seconds).unwrap_or(u32::MAX - 1)
    }
}

/// A second in microseconds: what the kernel counts lifetimes of addresses in.
pub(super) const SECOND_US: u64 = 1_000_000;
/// For how many whole seconds more than its lease an address lives that a packet filter silences.
const BEYOND_S: u64 = 2;
/// The most by which its lifetime is longer than its lease.
const OUTLIVES_US: u64 = (BEYOND_S + 1) * SECOND_US;
/// The kernel looks at lifetimes once a second at most; as much again is for a busy machine.
const DELETED_WITHIN_US: u64 = 2 * SECOND_US;
const STEP_US: u64 = SECOND_US / 4;

#[cfg(test)]
mod tests {
    use super::super::nftables;
    use super::*;

    #[test]
    fn an_address_is_silent_in_time_on_a_clock_that_is_slowed_as_far_as_the_kernel_allows() {
        for enforcer in Enforcer::ALL {
            for remaining_us in [1_300_000, 2_100_000, 11_760_000, 600_000_000] {
                let timeout_us = match enforcer {
                    Enforcer::ValidLifetime => {
                        u64::from(enforcer.lifetime_s(remaining_us, 0)) * SECOND_US
                    }
                    Enforcer::Bpf | Enforcer::Nftables => enforcer.timeout_us(remaining_us),
                };
                let silent_us = (timeout_us + enforcer.overshoot_us()) * 10 / 9;
                assert!(
                    timeout_us > 0 && silent_us <= remaining_us + enforcer.overshoot_us(),
                    "{enforcer:?} {remaining_us}"
                );
            }
        }
    }

    #[test]
    fn nftables_may_be_two_ticks_late_and_the_most_exact_comes_first() {
        assert_eq!(Enforcer::Nftables.overshoot_us(), 2 * nftables::tick_us());
        assert!(Enforcer::ALL.map(Enforcer::overshoot_us).is_sorted_by(|less, more| less < more));
    }
}
