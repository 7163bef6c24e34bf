//! The lease's BPF programs in the kernel: loaded, attached to adapters, with shared deadlines.
//!
//! The programs are attached to the tcx hooks of an adapter without a link object, so they outlive
//! every process. If all processes are killed, the deadlines remain and expire. The next daemon
//! attaches its own programs, with expired deadlines, before it removes the old ones.

use std::net::IpAddr;
use std::os::fd::OwnedFd;

use nix::errno::Errno;

use super::bpf::{self, Direction};
use super::error::Error;
use super::lease::PLACES;
use super::mac::Mac;
use super::subject::Subject;
use crate::system::sys::bpf as sys;
use crate::system::sys::shared::SharedWords;

/// Deadlines that programs on adapters enforce.
#[derive(Debug)]
pub(crate) struct Programs {
    /// The deadlines, and the hardware addresses of this machine behind them.
    deadlines: SharedWords,
    map: OwnedFd,
    loaded: [OwnedFd; 2],
}

impl Programs {
    /// Loads both programs for `subjects`, every deadline past.
    ///
    /// # Errors
    /// [`Error::Call`]: operation not permitted for all but the first root user.
    pub(crate) fn load(subjects: &[Subject]) -> Result<Self, Error> {
        Self::load_with(sys::map(WORDS).map_err(Error::call("make a BPF map"))?, subjects)
    }

    /// Loads programs for other subjects, with the deadlines of these at the same places.
    ///
    /// # Errors
    /// As [`load`](Self::load).
    pub(crate) fn reload(&self, subjects: &[Subject]) -> Result<Self, Error> {
        let map = self.map.try_clone().map_err(|error| {
            let errno = Errno::from_raw(error.raw_os_error().unwrap_or(0));
            Error::call("share a BPF map")(errno)
        })?;
        Self::load_with(map, subjects)
    }

    fn load_with(map: OwnedFd, subjects: &[Subject]) -> Result<Self, Error> {
        let deadlines = SharedWords::of_map(&map, WORDS).map_err(Error::call("map BPF memory"))?;
        let vacant = std::iter::repeat(Subject::Vacant);
        let places: Vec<Subject> = subjects.iter().copied().chain(vacant).take(PLACES).collect();
        let number = sys::descriptor_number(&map);
        let load = |direction| {
            let code = bpf::program(direction, &places, number);
            let bytes: Vec<u8> = code.into_iter().flat_map(bpf::Instruction::bytes).collect();
            sys::load(name(direction), &bytes, hook(direction))
                .map_err(Error::call("load a BPF program"))
        };
        let [ingress, egress] = Direction::ALL;
        let loaded = [load(ingress)?, load(egress)?];
        Ok(Self { deadlines, map, loaded })
    }

    /// Finds out whether programs can be loaded and attached here, and attaches none.
    ///
    /// # Errors
    /// As [`load`](Self::load) and [`attach`](Self::attach).
    pub(crate) fn check() -> Result<(), Error> {
        let programs = Self::load(&[IpAddr::from([192, 0, 2, 1]).into()])?;
        // Who may load programs may not always look for those of an earlier life, which would stay
        // closed for ever.
        for program in &programs.loaded {
            let found = sys::identity(program).and_then(|(number, _)| sys::program(number));
            found.map_err(Error::call("look for a BPF program"))?;
        }
        // The loopback adapter is always there.
        ours(1, Direction::Ingress).map(drop)
    }

    /// Attaches both programs to adapter `index`, before all others, and removes earlier ones of
    /// ours. Where they are already, they stay.
    ///
    /// # Errors
    /// [`Error::Call`]; invalid argument where the kernel has no tcx (before 6.6).
    pub(crate) fn attach(&self, index: u32) -> Result<(), Error> {
        for (direction, program) in Direction::ALL.into_iter().zip(&self.loaded) {
            let hook = hook(direction);
            let failed = |errno| Error::call(format!("attach BPF to adapter {index}"))(errno);
            let (own, _) = sys::identity(program).map_err(failed)?;
            let there = ours(index, direction)?;
            if !there.iter().any(|(number, _)| *number == own) {
                sys::attach(program, index, hook).map_err(failed)?;
            }
            let earlier = there.into_iter().filter(|(number, _)| *number != own);
            for (_, program) in earlier {
                detach(&program, index, direction)?;
            }
        }
        Ok(())
    }

    /// Removes every program of ours from adapter `index`, also those of an earlier life.
    ///
    /// # Errors
    /// [`Error::Call`]
    pub(crate) fn detach(index: u32) -> Result<(), Error> {
        for direction in Direction::ALL {
            for (_, program) in ours(index, direction)? {
                detach(&program, index, direction)?;
            }
        }
        Ok(())
    }

    /// Makes address `slot` answer until `deadline_us` of `CLOCK_BOOTTIME`: one store.
    pub(crate) fn set(&self, slot: usize, deadline_us: u64) {
        self.deadlines.store(slot, deadline_us.saturating_mul(1000));
    }

    /// Moves the deadline of address `slot`, as [`extend`](bpf::word::extend) does.
    pub(crate) fn extend(&self, slot: usize, written_us: u64, to: (u64, u64)) -> u64 {
        let word = self.deadlines.word(slot);
        word.map_or(written_us, |word| bpf::word::extend(word, written_us, to))
    }

    /// Takes in the hardware addresses of this machine, of which some may be left out.
    pub(crate) fn know_own(&self, macs: impl Iterator<Item = Mac>) {
        let words = macs.map(bpf::word::of_mac).chain(std::iter::repeat(0));
        for (at, word) in words.take(bpf::OWN_MACS).enumerate() {
            self.deadlines.store(PLACES + at, word);
        }
    }
}

/// The words of the map: a deadline for each place, and the hardware addresses of this machine.
const WORDS: usize = PLACES + bpf::OWN_MACS;

/// Returns the programs on a hook of adapter `index` whose name is one of ours, with their numbers.
fn ours(index: u32, direction: Direction) -> Result<Vec<(u32, OwnedFd)>, Error> {
    let failed = |errno| Error::call(format!("query BPF on adapter {index}"))(errno);
    let mut found = Vec::new();
    for id in sys::query(index, hook(direction)).map_err(failed)? {
        match sys::program(id) {
            Ok(program) => {
                let (number, found_name) = sys::identity(&program).map_err(failed)?;
                if found_name == name(direction).to_bytes() {
                    found.push((number, program));
                }
            }
            // It went between the two questions.
            Err(Errno::ENOENT) => {}
            Err(errno) => return Err(failed(errno)),
        }
    }
    Ok(found)
}

/// Removes one program from a hook.
fn detach(program: &OwnedFd, index: u32, direction: Direction) -> Result<(), Error> {
    match sys::detach(program, index, hook(direction)) {
        Ok(()) | Err(Errno::ENOENT) => Ok(()),
        Err(errno) => Err(Error::call(format!("detach BPF from adapter {index}"))(errno)),
    }
}

/// Returns the kernel's number of a hook.
const fn hook(direction: Direction) -> u32 {
    match direction {
        Direction::Ingress => 46,
        Direction::Egress => 47,
    }
}

/// Returns the name which tells our programs from others: at most 15 bytes.
const fn name(direction: Direction) -> &'static std::ffi::CStr {
    match direction {
        Direction::Ingress => c"lifesign_in",
        Direction::Egress => c"lifesign_out",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the numbers of our programs on the loopback adapter.
    fn attached() -> Vec<u32> {
        let on = |direction| ours(LOOPBACK, direction).unwrap();
        Direction::ALL.into_iter().flat_map(on).map(|(number, _)| number).collect()
    }

    const LOOPBACK: u32 = 1;

    #[test]
    fn programs_that_are_attached_already_stay_and_earlier_ones_go() {
        // A network of its own, which ends with the thread.
        let tried = std::thread::spawn(|| {
            match nix::sched::unshare(nix::sched::CloneFlags::CLONE_NEWNET) {
                Ok(()) => {}
                Err(errno) => return assert_eq!(errno, Errno::EPERM),
            }
            let subjects = [IpAddr::from([192, 0, 2, 1]).into()];
            let [earlier, later] = [(); 2].map(|()| Programs::load(&subjects).unwrap());
            earlier.attach(LOOPBACK).unwrap();
            let before = attached();
            earlier.attach(LOOPBACK).unwrap();
            assert_eq!((attached(), before.len()), (before.clone(), 2));
            later.attach(LOOPBACK).unwrap();
            assert_eq!(attached().len(), 2);
            assert!(attached().iter().all(|number| !before.contains(number)));
            Programs::detach(LOOPBACK).unwrap();
            assert!(attached().is_empty());
        });
        tried.join().unwrap();
    }

    #[test]
    fn the_kernel_takes_the_programs_of_any_number_of_addresses() {
        let few: [IpAddr; 2] = ["10.77.0.100", "fd00::100"].map(|text| text.parse().unwrap());
        let few = few.map(Subject::from).to_vec();
        let mac = [2, 0, 0, 0, 0, 7];
        let many = |n: u16| IpAddr::from([0xfd00, 0, 0, 0, 0, 0, 0, n]).into();
        let all = Subject::most(mac);
        for subjects in [vec![], few, (0..512).map(many).collect(), all] {
            match Programs::load(&subjects) {
                Ok(programs) => programs.set(subjects.len().saturating_sub(1), 1),
                // Not the first root user: the only reason there may be.
                Err(error) => assert!(error.is(Errno::EPERM), "{error}"),
            }
        }
    }
}
