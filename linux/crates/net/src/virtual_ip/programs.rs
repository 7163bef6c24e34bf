//! The lease's BPF programs in the kernel, and the records that they share with the daemon.
//!
//! They are [attached](super::attachment) without a link object, so they outlive every process. If
//! all processes are killed, the deadlines remain and expire.

use std::ffi::CStr;
use std::net::IpAddr;
use std::os::fd::OwnedFd;

use lifesign_core::time::Instant;
use lifesign_os::clock;
use lifesign_os::sys::bpf as sys;
use lifesign_os::sys::shared::SharedWords;
use nix::errno::Errno;
use nix::sys::resource::{RLIM_INFINITY, Resource, setrlimit};

use super::bpf::word::{self, Field, OWN_MACS};
use super::bpf::{self, Role};
use super::error::Error;
use super::lease::PLACES;
use super::mac::Mac;
use super::subject::Subject;

/// The memory from which the programs take their deadlines.
#[derive(Debug)]
pub(crate) struct Records {
    words: SharedWords,
    map: OwnedFd,
}

impl Records {
    /// Returns records in which every subject is closed and not installed.
    ///
    /// # Errors
    /// [`Error::NoBpf`]
    pub(crate) fn new() -> Result<Self, Error> {
        let map = with_locked_memory(|| sys::map(WORDS))?;
        let words = SharedWords::of_map(&map, WORDS).map_err(Error::call("map BPF memory"))?;
        Ok(Self { words, map })
    }

    /// Sets a time of the subject in `place`, in microseconds of [`clock::now`]: one store. Returns
    /// the same on the kernel's clock.
    pub(super) fn set_time(&self, place: usize, field: Field, time_us: u64) -> u64 {
        let kernel_us = clock::to_kernel_us(Instant::from_micros(time_us));
        self.set(place, field, kernel_us.saturating_mul(1000));
        kernel_us
    }

    pub(super) fn set(&self, place: usize, field: Field, value: u64) {
        self.words.store(field.of(place), value);
    }

    /// Moves the deadline of the subject in `place`, as [`word::extend`] does. `written_us` and
    /// the result are on the kernel's clock.
    pub(crate) fn extend(
        &self,
        place: usize,
        written_us: u64,
        (deadline_us, span_us): (u64, u64),
    ) -> u64 {
        let to = (clock::to_kernel_us(Instant::from_micros(deadline_us)), span_us);
        let deadline = self.words.word(Field::Deadline.of(place));
        deadline.map_or(written_us, |deadline| word::extend(deadline, written_us, to))
    }

    /// Notes that the address in `place` is not installed.
    pub(crate) fn vacate(&self, place: usize) {
        self.set(place, Field::Installed, 0);
    }

    /// Takes in the hardware addresses of this machine, of which the last may be left out.
    pub(crate) fn know_own(&self, macs: impl Iterator<Item = Mac>) {
        let words = macs.map(word::of_mac).chain(std::iter::repeat(0));
        for (at, word) in words.take(OWN_MACS).enumerate() {
            self.words.store(at, word);
        }
    }
}

/// A program for each role, all for the same subjects.
#[derive(Debug)]
pub(crate) struct Programs([Program; Role::ALL.len()]);

/// A loaded program.
#[derive(Debug)]
pub(crate) struct Program {
    pub(crate) descriptor: OwnedFd,
    /// The number under which the kernel lists it.
    pub(crate) id: u32,
}

impl Programs {
    /// Loads the programs in which `subjects[n]` is judged by record `n`.
    ///
    /// # Errors
    /// [`Error::NoBpf`], [`Error::Call`].
    pub(crate) fn load(records: &Records, subjects: &[Subject]) -> Result<Self, Error> {
        let load = |role| {
            let code = bpf::program(role, subjects, sys::descriptor_number(&records.map));
            let bytes: Vec<u8> = code.into_iter().flat_map(bpf::Instruction::bytes).collect();
            let descriptor = with_locked_memory(|| sys::load(name(role), &bytes))?;
            let (id, _) = sys::identity(&descriptor).map_err(refused)?;
            Ok(Program { descriptor, id })
        };
        let [ingress, egress, ingress_only] = Role::ALL.map(load);
        Ok(Self([ingress?, egress?, ingress_only?]))
    }

    /// Finds out whether programs can be loaded here, and attaches none.
    ///
    /// # Errors
    /// As [`load`](Self::load).
    pub(crate) fn check() -> Result<(), Error> {
        let programs = Self::load(&Records::new()?, &[IpAddr::from([192, 0, 2, 1]).into()])?;
        // Who may load programs may not always look for those of an earlier life, which would stay
        // closed for ever.
        sys::program(programs.of(Role::Egress).id).map(drop).map_err(refused)
    }

    pub(crate) const fn of(&self, role: Role) -> &Program {
        let [ingress, egress, ingress_only] = &self.0;
        match role {
            Role::Ingress => ingress,
            Role::Egress => egress,
            Role::IngressOnly => ingress_only,
        }
    }
}

/// Returns the name which tells our programs from others: at most 15 bytes.
pub(super) const fn name(role: Role) -> &'static CStr {
    match role {
        Role::Ingress | Role::IngressOnly => c"lifesign_in",
        Role::Egress => c"lifesign_out",
    }
}

/// Makes a map or a program. Before Linux 5.11 those of a user count as locked memory, also for
/// root, and the usual limit of 64 KiB is refused like missing rights.
fn with_locked_memory(make: impl Fn() -> Result<OwnedFd, Errno>) -> Result<OwnedFd, Error> {
    let lift_limit = || setrlimit(Resource::RLIMIT_MEMLOCK, RLIM_INFINITY, RLIM_INFINITY).is_ok();
    match make() {
        Err(Errno::EPERM) if lift_limit() => make(),
        outcome => outcome,
    }
    .map_err(refused)
}

const fn refused(errno: Errno) -> Error {
    Error::NoBpf { errno }
}

const WORDS: usize = Field::Deadline.of(PLACES);

#[cfg(test)]
mod tests {
    use lifesign_test_runner::needs;

    use super::*;

    #[test]
    fn the_kernel_takes_the_programs_of_any_number_of_addresses() {
        needs::bpf();
        let few: [IpAddr; 3] =
            ["10.77.0.100", "fd00::100", "fe80::1"].map(|text| text.parse().unwrap());
        let mac = [2, 0, 0, 0, 0, 7];
        let many = |first: u16| {
            (0..512).map(|last| IpAddr::from([first, 0, 0, 0, 0, 0, 0, last]).into()).collect()
        };
        let mut cases = vec![vec![], few.map(Subject::from).to_vec(), vec![Subject::Mac(mac)]];
        cases.extend(few.map(|ip| vec![ip.into()]));
        cases.extend([many(0xfd00), many(0xfe80), Subject::most(mac), vec![few[2].into(); 512]]);
        let records = Records::new().unwrap();
        for subjects in cases {
            let loaded = Programs::load(&records, &subjects);
            assert!(loaded.is_ok(), "{:?} of {}: {loaded:?}", subjects.first(), subjects.len());
        }
    }
}
