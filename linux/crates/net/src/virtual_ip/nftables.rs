//! The lease as a packet filter: an address answers while it is in a set whose elements time out.
//!
//! [`rules`] describes the tables. Each change is one batch, which the kernel applies as a whole or
//! not at all, within the call that sends it. Tables whose [`content`] somebody has altered are
//! replaced.
//!
//! # Relative timeouts
//! A set counts a timeout from when the kernel adds the element, in whole ticks. A process that is
//! stopped between reading the clock and that moment would extend its lease by the pause. So
//! every change of a lease takes two batches. The first adds an element to the `guard` set that
//! lives to the end of the running tick, or some ticks longer. Then the clock is read, and the
//! second batch begins by deleting that element: where its time is over, the whole batch fails and
//! is tried anew. The lease is granted for as much less as the guard lives beyond the running tick,
//! and as timeouts round down to ticks, it ends no more than a tick later than asked.
//!
//! A batch that fails waits in the kernel until every processor has let go of the tables, which
//! takes tens of milliseconds, and seconds where many processes wait for their turn. So guards live
//! for as long as the lease can spare, and what can be known to fail is not sent.
//!
//! A renewal deletes the element and adds it again: where it has timed out, the deletion fails and
//! with it the batch. So a stale renewal opens nothing; only a grant does.
//!
//! What remains: the guard is judged when its batch begins, so a process that loses its processor
//! inside that one system call, for longer than the guard lives, and is killed before it returns to
//! see so, leaves a lease longer by the pause (one that returns corrects it). Ticks stand still
//! while the machine is suspended, and lag where a hypervisor withholds the processor that counts
//! them.

pub(crate) mod absent;
pub(crate) mod arp_filter;
mod batch;
mod content;
mod expression;
pub(crate) mod host_rules;
pub(crate) mod nat;
mod rules;
#[cfg(test)]
mod saved;
mod set;

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use lifesign_os::clock;
use nix::errno::Errno;
use nix::sys::socket::SockProtocol;
use nix::time::{ClockId, clock_getres};

use self::batch::Batch;
use self::content::{Finding, Intended};
use self::set::{Family, Standing, on_loopback};
use super::error::Error;
use super::netlink::Netlink;
use super::subject::{InterfaceName, Subject, name_of};

/// The tables of the lease, and the connection by which they are changed.
#[derive(Debug)]
pub(crate) struct Nftables {
    netlink: Netlink,
    batch: Batch,
    guard: u32,
    subjects: Vec<Subject>,
    /// The adapters by which frames from a hardware address could leave, each with its name when it
    /// was closed.
    adapters: Vec<(u32, String)>,
    chains: u32,
    /// What the sets `own` have, and until when.
    closed: BTreeMap<Subject, u64>,
    /// What has been opened and not revoked.
    open: BTreeMap<Subject, Extension>,
    intended: Option<Intended>,
    /// How many batches of this connection have raised the ruleset's generation.
    own_batches: u32,
    /// When the tables were last inspected. Nothing, unless this connection keeps them in place.
    inspected_us: Option<u64>,
}

/// Until when addresses answer, and until when they stay closed after that.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Extension {
    pub(crate) deadline_us: u64,
    pub(crate) closed_until_us: u64,
    /// Whether `closed_until_us` has moved since the last time.
    pub(crate) is_closed_longer: bool,
}

impl Nftables {
    /// Puts the tables in place for `subjects` instead of those of an earlier life, which has left
    /// the addresses `left` installed. Those are closed, and hardware addresses on `adapters`.
    ///
    /// # Errors
    /// [`Error::Call`]: not permitted; or a family or expression that the kernel lacks.
    pub(crate) fn open(
        subjects: &[Subject],
        left: &[Subject],
        adapters: &[u32],
    ) -> Result<Self, Error> {
        let mut tables = Self::connect(NAME)?;
        tables.subjects = subjects.to_vec();
        tables.adapters = adapters.iter().map(|index| (*index, String::new())).collect();
        tables.closed = left.iter().map(|it| (*it, now_us() + LEFT_MS * 1000)).collect();
        tables.inspected_us = Some(0);
        tables.restore()?;
        if !tables.has_macs() {
            tables.remove_macs();
        }
        Ok(tables)
    }

    /// Closes hardware addresses on a further adapter too, or again on one with another name.
    ///
    /// # Errors
    /// [`Error::Call`]
    pub(crate) fn guard(&mut self, index: u32) -> Result<(), Error> {
        let name = name_of(index);
        if !self.has_macs() || self.adapters.contains(&(index, name.clone())) {
            return Ok(());
        }
        self.amend_tables(|tables| {
            tables.batch.begin();
            tables.add_adapter(&name);
            tables.send("guard an interface").map_err(|failure| failure.error)
        })?;
        self.adapters.retain(|(known, _)| *known != index);
        self.adapters.push((index, name));
        Ok(())
    }

    /// Connects to the tables which another connection put in place.
    ///
    /// # Errors
    /// [`Error::Call`] where the kernel has no netlink for packet filters.
    pub(crate) fn join() -> Result<Self, Error> {
        Self::connect(NAME)
    }

    /// Finds out whether [`open`](Self::open) would do, and changes nothing.
    ///
    /// # Errors
    /// As [`open`](Self::open).
    pub(crate) fn check() -> Result<(), Error> {
        // What one batch adds and removes was never there.
        let mut tables = Self::connect("lifesign_check")?;
        tables.batch.begin();
        tables.batch.add_tables(&Family::ADDRESSES, &[], false);
        tables.batch.remove_tables(&Family::ADDRESSES);
        tables.send("test nftables").map_err(|failure| failure.error)
    }

    /// Connects to the kernel's packet filters.
    fn connect(table: &'static str) -> Result<Self, Error> {
        Ok(Self {
            netlink: Netlink::open_protocol(SockProtocol::NetlinkNetFilter)?,
            batch: Batch::new(table),
            guard: 0,
            subjects: Vec::new(),
            adapters: Vec::new(),
            chains: 0,
            closed: BTreeMap::new(),
            open: BTreeMap::new(),
            intended: None,
            own_batches: 0,
            inspected_us: None,
        })
    }

    /// Restores the tables if somebody has altered them, unless they were inspected within the last
    /// `pause_us`.
    ///
    /// # Errors
    /// [`Error::Call`]
    pub(crate) fn keep(&mut self, pause_us: u64) -> Result<(), Error> {
        let now_us = now_us();
        if self.inspected_us.is_none_or(|last_us| now_us < last_us + pause_us) {
            return Ok(());
        }
        self.inspected_us = Some(now_us);
        match self.inspect() {
            Finding::Untouched => Ok(()),
            Finding::Intact => {
                let (closed, timeout_ms) = self.still_closed();
                self.batch.begin();
                self.batch.put(Standing::Own, &closed, timeout_ms);
                self.change("keep the lease closed")
            }
            Finding::Altered => self.restore(),
        }
    }

    /// Lets `subjects` answer, whether or not they do so already.
    ///
    /// # Errors
    /// [`Error::TooShort`], [`Error::Call`]; all of them are closed or as before then.
    pub(crate) fn grant(&mut self, subjects: &[Subject], to: Extension) -> Result<(), Error> {
        self.keep(0)?;
        self.extend(subjects, to, false)
    }

    /// Lets `subjects`, which must answer still, answer for longer.
    ///
    /// # Errors
    /// [`Error::Expired`] where one of them answers no more; [`Error::TooShort`]; [`Error::Call`].
    pub(crate) fn renew(&mut self, subjects: &[Subject], to: Extension) -> Result<(), Error> {
        self.keep(INSPECT_EVERY_US)?;
        match self.extend(subjects, to, true) {
            // Elements are missing too if their table was deleted since the last inspection.
            Err(Error::Expired) => self.keep(0).and_then(|()| self.extend(subjects, to, true)),
            outcome => outcome,
        }
    }

    /// Closes `subjects` at once, whether or not they are open.
    ///
    /// # Errors
    /// [`Error::Call`]
    pub(crate) fn revoke(&mut self, subjects: &[Subject]) -> Result<(), Error> {
        subjects.iter().for_each(|subject| _ = self.open.remove(subject));
        self.batch.begin();
        self.batch.discard(Standing::Live, subjects);
        self.change("close the lease")
    }

    /// Keeps `subjects` closed until `until_us`, whenever they are not open.
    ///
    /// # Errors
    /// [`Error::Call`]
    pub(crate) fn keep_closed(&mut self, subjects: &[Subject], until_us: u64) -> Result<(), Error> {
        self.batch.begin();
        let timeout_ms = until_us.saturating_sub(now_us()) / 1000;
        self.batch.put(Standing::Own, subjects, timeout_ms);
        let local = on_loopback(subjects);
        self.batch.put(Standing::Own, &local, timeout_ms);
        self.closed.extend(subjects.iter().chain(&local).map(|subject| (*subject, until_us)));
        self.change("keep the lease closed")
    }

    /// Takes in that addresses are not installed any more.
    ///
    /// # Errors
    /// [`Error::Call`]
    pub(crate) fn vacate(&mut self, subjects: &[Subject]) -> Result<(), Error> {
        self.batch.begin();
        // Nothing to a link-local address passes through, and old sockets may still send from it.
        let is_routed = |subject: &Subject| !matches!(subject, Subject::LinkLocal(..));
        let routed: Vec<Subject> = subjects.iter().copied().filter(is_routed).collect();
        self.batch.discard(Standing::Own, &routed);
        let local = on_loopback(subjects);
        self.batch.discard(Standing::Own, &local);
        routed.iter().chain(&local).for_each(|subject| _ = self.closed.remove(subject));
        self.change("end the lease")
    }

    /// Closes whatever is open, by a connection that does not know the subjects.
    ///
    /// # Errors
    /// [`Error::Call`]
    pub(crate) fn revoke_all(&mut self, has_macs: bool) -> Result<(), Error> {
        self.batch.begin();
        self.batch.flush(Standing::Live, &KINDS_OF_ADDRESSES);
        self.batch.flush(Standing::Live, has_macs.then_some(Subject::Mac([0; 6])).as_slice());
        self.change("close the lease")
    }

    /// Takes in that no address is installed any more, likewise.
    ///
    /// # Errors
    /// [`Error::Call`]
    pub(crate) fn vacate_all(&mut self) -> Result<(), Error> {
        self.closed.clear();
        self.batch.begin();
        self.batch.flush(Standing::Own, &KINDS_OF_ADDRESSES);
        self.change("end the lease")
    }

    /// Knows `subjects` in place of the earlier ones. Those that go are not installed.
    ///
    /// # Errors
    /// [`Error::Call`]: all is as it was.
    pub(crate) fn replace(&mut self, subjects: &[Subject]) -> Result<(), Error> {
        self.batch.begin();
        self.batch.add(Standing::Known, &self.subjects, None);
        self.batch.delete(Standing::Known, &self.subjects);
        self.batch.add(Standing::Known, subjects, None);
        self.change("change the lease's virtual IPs")?;
        self.intend_known(subjects);
        self.subjects = subjects.to_vec();
        Ok(())
    }

    /// Removes the tables if they are there, and changes nothing otherwise.
    ///
    /// # Errors
    /// [`Error::Call`]
    pub(crate) fn remove_if_there(&mut self) -> Result<(), Error> {
        if self.has_table(Family::Inet)? { self.remove() } else { Ok(()) }
    }

    /// Removes the tables: every address answers that is installed.
    ///
    /// # Errors
    /// [`Error::Call`]
    pub(crate) fn remove(&mut self) -> Result<(), Error> {
        self.inspected_us = None;
        self.remove_macs();
        self.batch.begin();
        self.batch.remove_tables(&Family::ADDRESSES);
        self.send("remove the lease's tables").map_err(|failure| failure.error)
    }

    /// Removes the table of hardware addresses, which a kernel without such tables does not have.
    fn remove_macs(&mut self) {
        self.batch.begin();
        self.batch.remove_tables(&[Family::Netdev]);
        let _ = self.send("remove the lease's table of frames");
    }

    /// Returns whether the table of a family is there.
    fn has_table(&mut self, family: Family) -> Result<bool, Error> {
        let writer = self.netlink.begin(batch::GET_TABLE, 0);
        writer.put(&[family as u8, 0, 0, 0]);
        writer.text(batch::TABLE_NAME, self.batch.table);
        match self.netlink.request(|| "look for a table of packet filters".to_owned()) {
            Err(error) if error.is(Errno::ENOENT) => Ok(false),
            outcome => outcome.map(|()| true),
        }
    }

    /// Whether any hardware address is to be closed.
    fn has_macs(&self) -> bool {
        self.subjects.iter().any(Subject::is_mac)
    }

    /// Adds to the batch what closes hardware addresses on an adapter, if it is there.
    fn add_adapter(&mut self, name: &str) {
        if !name.is_empty() {
            // Some kernels let a chain go with the name of its adapter, so each is a new one.
            self.chains = self.chains.wrapping_add(1);
            let chain = format!("out{}", self.chains);
            self.batch.add_adapter(&chain, name, &self.subjects);
        }
    }

    /// Replaces the tables. What was open is so again, until the same deadline.
    fn restore(&mut self) -> Result<(), Error> {
        let families = if self.has_macs() { &Family::ALL[..] } else { &Family::ADDRESSES };
        self.replace_tables(families, |tables| {
            tables.install(families)?;
            let mut leases: BTreeMap<Extension, Vec<Subject>> = BTreeMap::new();
            for (subject, to) in std::mem::take(&mut tables.open) {
                leases.entry(to).or_default().push(subject);
            }
            for (to, subjects) in leases.into_iter().filter(|(to, _)| now_us() < to.deadline_us) {
                // They stay closed otherwise, and their next renewal says so.
                let _ = tables.move_deadline(&subjects, to, false);
            }
            Ok(())
        })
    }

    /// Returns what the sets `own` are to have, and the milliseconds that are left of the last.
    fn still_closed(&mut self) -> (Vec<Subject>, u64) {
        let now_us = now_us();
        self.closed.retain(|_, until_us| now_us < *until_us);
        let left_us = self.closed.values().max().map_or(0, |until_us| until_us - now_us);
        // A timeout that rounds down to no tick would be none at all.
        (self.closed.keys().copied().collect(), (left_us + tick_us()).div_ceil(1000))
    }

    /// Replaces the tables by ones in which nothing is open.
    fn install(&mut self, families: &[Family]) -> Result<(), Error> {
        let mut outcome = Ok(());
        // Without the lookup of local addresses, what is translated to other machines stays open.
        let has_macs = self.has_macs();
        for local_lookup in [true, false] {
            self.batch.begin();
            self.batch.remove_tables(families);
            self.batch.add_tables(families, &self.subjects, local_lookup);
            let (closed, timeout_ms) = self.still_closed();
            self.batch.add(Standing::Own, &closed, Some(timeout_ms));
            let mut adapters = std::mem::take(&mut self.adapters);
            for (index, name) in adapters.iter_mut().filter(|_| has_macs) {
                *name = name_of(*index);
                self.add_adapter(name);
            }
            self.adapters = adapters;
            outcome = self.send("install the lease's tables").map_err(|failure| failure.error);
            if outcome.is_ok() {
                break;
            }
        }
        outcome
    }

    /// Moves the end of the lease, in new tables if they are gone.
    fn extend(
        &mut self,
        subjects: &[Subject],
        to: Extension,
        only_open: bool,
    ) -> Result<(), Error> {
        for attempt in 0..ATTEMPTS {
            // Whoever renews has the authority to hold, so what comes back is opened.
            match self.move_deadline(subjects, to, only_open && attempt == 0) {
                Err(error) if error.is(Errno::ENOENT) => self.restore()?,
                outcome => return outcome,
            }
        }
        self.revoke(subjects)?;
        Err(Error::Stalled)
    }

    /// Moves the end of the lease; fails where an element is missing that `only_open` asks for.
    fn move_deadline(
        &mut self,
        subjects: &[Subject],
        to: Extension,
        mut only_open: bool,
    ) -> Result<(), Error> {
        let (deadline_us, local) = (to.deadline_us, on_loopback(subjects));
        let tick_ms = tick_us().div_ceil(1000);
        let left_us = || deadline_us.saturating_sub(now_us());
        if to.is_closed_longer || !only_open {
            self.keep_closed(subjects, to.closed_until_us)?;
        }
        for attempt in 0..ATTEMPTS {
            let (raised_us, into_us) = clock::tick_us();
            let is_late = into_us * 2 > tick_ms * 1000;
            let guard_ms = guard_ms(left_us(), tick_ms, is_late, attempt);
            let guard = self.raise_guard(guard_ms)?;
            let before_us = now_us();
            let remaining_us = deadline_us.saturating_sub(before_us);
            let timeout_ms = (remaining_us / 1000).saturating_sub(guard_ms - tick_ms);
            if timeout_ms < tick_ms {
                self.revoke(subjects)?;
                return Err(Error::TooShort { remaining_us, least_us: tick_ms * 1000 });
            }
            self.batch.begin();
            self.batch.delete_guard(guard);
            if only_open {
                self.batch.delete(Standing::Live, subjects);
                self.batch.add(Standing::Live, subjects, Some(timeout_ms));
            } else {
                self.batch.put(Standing::Live, subjects, timeout_ms);
            }
            self.batch.put(Standing::Live, &local, timeout_ms);
            let (begun_us, _) = clock::tick_us();
            if begun_us.saturating_sub(raised_us) >= guard_ms * 1000 {
                continue;
            }
            match self.send("extend the lease") {
                Ok(()) if now_us().saturating_sub(before_us) <= guard_ms * 1000 => {
                    self.open.extend(subjects.iter().map(|subject| (*subject, to)));
                    return Ok(());
                }
                // Open, but perhaps for longer than asked: set right by the next attempt, which
                // replaces what is there.
                Ok(()) => only_open = false,
                Err(failure) if failure.guard => {}
                Err(failure) if failure.error.is(Errno::ENOENT) => return Err(Error::Expired),
                Err(failure) => return Err(failure.error),
            }
        }
        self.revoke(subjects)?;
        Err(Error::Stalled)
    }

    /// Adds an element that lives for so many milliseconds, the running tick counted as a whole
    /// one, and returns its key.
    fn raise_guard(&mut self, guard_ms: u64) -> Result<u32, Error> {
        self.guard = self.guard.wrapping_add(1);
        self.batch.begin();
        self.batch.add_guard(self.guard, guard_ms);
        self.send("raise the lease's guard").map_err(|failure| failure.error)?;
        Ok(self.guard)
    }

    /// Sends a batch that takes something out of the sets.
    fn change(&mut self, what: &str) -> Result<(), Error> {
        match self.send(what).map_err(|failure| failure.error) {
            // Somebody flushed the tables, so it is out. The next renewal brings them back.
            Err(error) if error.is(Errno::ENOENT) => Ok(()),
            outcome => outcome,
        }
    }

    /// Sends the batch, unless it is empty, and returns what the kernel made of it.
    fn send(&mut self, what: &str) -> Result<(), Failure> {
        let Some((bytes, first, last)) = self.batch.finish() else { return Ok(()) };
        let mut answered = false;
        let mut failure: Option<Failure> = None;
        let sent = self.netlink.exchange(bytes, |sequence, number| {
            // Answers to an earlier batch have nothing to say here.
            if sequence.wrapping_sub(first) > last.wrapping_sub(first) {
                return;
            }
            answered = true;
            // The message behind the one that begins the batch may be the guard's.
            let guard = sequence == first.wrapping_add(1);
            if number != 0 && failure.as_ref().is_none_or(|known| guard && !known.guard) {
                let error = Error::call(what)(Errno::from_raw(number));
                failure = Some(Failure { guard: guard && number == libc::ENOENT, error });
            }
        });
        match (sent, failure) {
            (Err(errno), _) => Err(Failure { guard: false, error: Error::call(what)(errno) }),
            (Ok(()), Some(failure)) => Err(failure),
            (Ok(()), None) if answered => {
                self.own_batches = self.own_batches.wrapping_add((!self.batch.may_be_void).into());
                Ok(())
            }
            (Ok(()), None) => {
                Err(Failure { guard: false, error: Error::NoAnswer { what: what.to_owned() } })
            }
        }
    }
}

/// Why a batch changed nothing.
#[derive(Debug)]
struct Failure {
    /// Whether its first message found its element gone.
    guard: bool,
    /// What the kernel said.
    error: Error,
}

/// Returns the length of a tick in microseconds, rounded up: what timeouts round down to.
pub(crate) fn tick_us() -> u64 {
    // The coarse clock exists on every kernel; ticks are never longer than ten milliseconds.
    clock_getres(ClockId::CLOCK_MONOTONIC_COARSE)
        .ok()
        .and_then(|tick| u64::try_from(tick.tv_nsec()).ok())
        .map_or(10_000, |nanoseconds| nanoseconds.div_ceil(1000))
}

/// Returns how long the guard of a lease lives, in milliseconds: a sixteenth of what is left of it
/// and [`MOST_GUARD_MS`] at most, in whole ticks; but one at least, or two where it is late in the
/// running one and the lease is longer than three. Each further attempt doubles that, up to a
/// quarter of the lease: on a busy machine a large batch would never be in time otherwise.
fn guard_ms(remaining_us: u64, tick_ms: u64, is_late: bool, attempt: u32) -> u64 {
    let remaining_ms = remaining_us / 1000;
    let least = if is_late && remaining_ms > 3 * tick_ms { 2 } else { 1 };
    let first = ((remaining_ms / SHARE).min(MOST_GUARD_MS) / tick_ms).max(least);
    (first << attempt).min(remaining_ms / LARGEST_SHARE / tick_ms).max(first) * tick_ms
}

/// Returns the time in microseconds.
fn now_us() -> u64 {
    clock::now().as_micros()
}

/// The name of the tables.
const NAME: &str = "lifesign";
/// The least time between two inspections of the tables by renewals.
const INSPECT_EVERY_US: u64 = 50_000;
/// How often a change is tried.
const ATTEMPTS: u32 = 8;
/// What part of a lease its first guard may live for.
const SHARE: u64 = 16;
/// The same for the guards of further attempts.
const LARGEST_SHARE: u64 = 4;
/// The longest that a first guard lives unless a tick is longer, in milliseconds.
const MOST_GUARD_MS: u64 = 50;
/// For how long an address stays closed that an earlier life has left: the next step deletes it.
const LEFT_MS: u64 = 3_600_000;
/// An address for each set of addresses.
const KINDS_OF_ADDRESSES: [Subject; 3] = [
    Subject::Ip(IpAddr::V4(Ipv4Addr::UNSPECIFIED), None),
    Subject::Ip(IpAddr::V6(Ipv6Addr::UNSPECIFIED), None),
    Subject::LinkLocal(Ipv6Addr::UNSPECIFIED, InterfaceName([0; libc::IFNAMSIZ])),
];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::namespace::{Users, cable, enter};
    use std::time::Duration;

    const ADDRESSES: [&str; 2] = ["10.77.0.100", "fd00::100"];

    fn tables() -> (Nftables, Vec<Subject>) {
        let addresses = ADDRESSES.iter().map(|text| text.parse::<IpAddr>().unwrap().into());
        let mac = [2, 0, 0, 0, 0, 7];
        let subjects: Vec<Subject> = addresses.chain([Subject::Mac(mac)]).collect();
        (Nftables::open(&subjects, &[], &[1]).unwrap(), subjects)
    }

    fn within(span_us: u64) -> Extension {
        let deadline_us = now_us() + span_us;
        Extension { deadline_us, closed_until_us: deadline_us + 5_000_000, is_closed_longer: true }
    }

    #[test]
    fn only_a_grant_opens_what_has_run_out() {
        let name = "virtual_ip::nftables::tests::only_a_grant_opens_what_has_run_out";
        let Some(_) = enter(name, Users::New).unwrap() else {
            return;
        };
        let (mut tables, addresses) = tables();
        let soon = || within(2_000_000);
        assert_eq!(tables.renew(&addresses, soon()), Err(Error::Expired), "nothing was granted");
        tables.grant(&addresses, soon()).unwrap();
        tables.renew(&addresses, soon()).unwrap();
        tables.grant(&addresses, soon()).unwrap();
        std::thread::sleep(Duration::from_millis(2_010));
        assert_eq!(tables.renew(&addresses, soon()), Err(Error::Expired));
        assert_eq!(tables.renew(&addresses[..1], soon()), Err(Error::Expired));
        tables.grant(&addresses, soon()).unwrap();
        tables.revoke(&addresses).unwrap();
        tables.revoke(&addresses).unwrap();
        assert_eq!(tables.renew(&addresses, soon()), Err(Error::Expired));
    }

    #[test]
    fn a_later_life_starts_closed_and_takes_the_lease_from_the_earlier() {
        let name = "virtual_ip::nftables::tests::\
                    a_later_life_starts_closed_and_takes_the_lease_from_the_earlier";
        let Some(_) = enter(name, Users::New).unwrap() else {
            return;
        };
        let (mut earlier, addresses) = tables();
        let later = within(60_000_000);
        earlier.grant(&addresses, later).unwrap();
        let (mut tables, _) = tables();
        assert_eq!(earlier.renew(&addresses, later), Err(Error::Expired));
        tables.grant(&addresses, later).unwrap();
        let mut joined = Nftables::join().unwrap();
        joined.revoke(&addresses).unwrap();
        assert_eq!(tables.renew(&addresses, later), Err(Error::Expired));
        tables.remove().unwrap();
        tables.remove().unwrap();
        assert_eq!(joined.has_table(Family::Inet), Ok(false));
    }

    #[test]
    fn tables_which_someone_flushed_come_back_with_the_next_renewal() {
        let name = "virtual_ip::nftables::tests::\
                    tables_which_someone_flushed_come_back_with_the_next_renewal";
        let Some(_) = enter(name, Users::New).unwrap() else {
            return;
        };
        let (mut tables, addresses) = tables();
        let later = within(60_000_000);
        tables.grant(&addresses, later).unwrap();
        Nftables::join().unwrap().remove().unwrap();
        tables.renew(&addresses, later).unwrap();
        Nftables::join().unwrap().revoke(&addresses).unwrap();
        assert_eq!(tables.renew(&addresses, later), Err(Error::Expired));
    }

    #[test]
    fn a_lease_shorter_than_a_tick_is_refused_and_closed() {
        let name = "virtual_ip::nftables::tests::a_lease_shorter_than_a_tick_is_refused_and_closed";
        let Some(_) = enter(name, Users::New).unwrap() else {
            return;
        };
        let (mut tables, addresses) = tables();
        tables.grant(&addresses, within(60_000_000)).unwrap();
        let outcome = tables.renew(&addresses, within(0));
        assert!(matches!(outcome, Err(Error::TooShort { .. })), "{outcome:?}");
        assert_eq!(tables.renew(&addresses, within(60_000_000)), Err(Error::Expired));
    }

    #[test]
    fn a_guard_lives_for_what_the_lease_can_spare() {
        for (remaining_us, tick_ms, is_late, expected) in [
            (0, 4, true, 4),
            (12_999, 4, true, 4),
            (22_000, 4, false, 4),
            (22_000, 4, true, 8),
            (40_000, 1, false, 2),
            (500_000, 4, true, 28),
            (60_000_000, 10, false, 50),
            (60_000_000, 4, false, 48),
        ] {
            let found = guard_ms(remaining_us, tick_ms, is_late, 0);
            assert_eq!(found, expected, "{remaining_us} {tick_ms} {is_late}");
        }
        let attempts = |left_us| [0, 1, 2, 7].map(|attempt| guard_ms(left_us, 4, true, attempt));
        assert_eq!(attempts(22_000), [8; 4]);
        assert_eq!(attempts(500_000), [28, 56, 112, 124]);
        assert_eq!(attempts(60_000_000), [48, 96, 192, 6144]);
    }

    #[test]
    fn the_tables_have_room_for_all_addresses_on_many_adapters() {
        let name = "virtual_ip::nftables::tests::\
                    the_tables_have_room_for_all_addresses_on_many_adapters";
        let Some(_) = enter(name, Users::New).unwrap() else {
            return;
        };
        let mut indices = vec![1];
        for number in 0..4 {
            let [near, far] = ["near", "far"].map(|end| format!("{end}{number}"));
            cable::lay(&near, &far).unwrap();
            let mut netlink = Netlink::open().unwrap();
            indices.push(cable::index_of(&mut netlink, &near).unwrap());
        }
        let subjects = Subject::most([2, 0, 0, 0, 0, 7]);
        let mut tables = Nftables::open(&subjects, &[], &indices).unwrap();
        tables.grant(&subjects, within(60_000_000)).unwrap();
        tables.renew(&subjects, within(60_000_000)).unwrap();
        tables.revoke(&subjects).unwrap();
    }

    #[test]
    fn a_check_leaves_nothing_behind() {
        let name = "virtual_ip::nftables::tests::a_check_leaves_nothing_behind";
        let Some(_) = enter(name, Users::New).unwrap() else {
            return;
        };
        let (mut tables, addresses) = tables();
        tables.grant(&addresses, within(60_000_000)).unwrap();
        Nftables::check().unwrap();
        tables.renew(&addresses, within(60_000_000)).unwrap();
        let mut checked = Nftables::connect("lifesign_check").unwrap();
        assert_eq!(checked.has_table(Family::Inet), Ok(false));
    }
}
