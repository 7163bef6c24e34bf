//! Programs on the tcx hooks of an interface, which Linux has since 6.6. They run before all
//! traffic control filters.

use std::os::fd::OwnedFd;

use lifesign_os::sys::bpf as sys;
use nix::errno::Errno;

use super::super::bpf::Role;
use super::super::netlink::LOOPBACK;
use super::super::programs::{Programs, name};

/// Returns whether this kernel has the hooks, and lets this process use them.
pub(super) fn is_available() -> bool {
    sys::query(LOOPBACK, INGRESS).is_ok()
}

/// Makes `programs` the only ones of ours on an interface, attached before all others. Where they
/// are already, they stay.
pub(super) fn attach(index: u32, programs: &Programs) -> Result<(), Errno> {
    for (role, hook) in HOOKS {
        let (program, there) = (programs.of(role), sys::query(index, hook)?);
        if there == [program.id] {
            continue;
        }
        if !there.contains(&program.id) {
            // A replacement waits for no grace period, so it keeps nobody from the RTNL lock.
            let old = there.first().map_or(Ok(None), |first| ours(*first, role))?;
            sys::attach(&program.descriptor, old.as_ref(), index, hook)?;
        }
        let others = there.into_iter().filter(|id| *id != program.id);
        detach_ours(others, index, (role, hook))?;
    }
    Ok(())
}

/// Removes every program of ours from an interface, also those of an earlier life.
pub(super) fn detach(index: u32) -> Result<(), Errno> {
    HOOKS.into_iter().try_for_each(|(role, hook)| {
        detach_ours(sys::query(index, hook)?.into_iter(), index, (role, hook))
    })
}

/// Returns whether somebody else has a program on an interface.
pub(super) fn has_foreign(index: u32) -> Result<bool, Errno> {
    for (role, hook) in HOOKS {
        for id in sys::query(index, hook)? {
            if ours(id, role)?.is_none() {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

fn detach_ours(
    ids: impl Iterator<Item = u32>,
    index: u32,
    (role, hook): (Role, u32),
) -> Result<(), Errno> {
    for id in ids {
        match ours(id, role)?.map_or(Ok(()), |program| sys::detach(&program, index, hook)) {
            Ok(()) | Err(Errno::ENOENT) => {}
            Err(errno) => return Err(errno),
        }
    }
    Ok(())
}

/// Returns the program with a number if it has our name.
fn ours(id: u32, role: Role) -> Result<Option<OwnedFd>, Errno> {
    match sys::program(id) {
        Ok(program) => {
            let (_, found) = sys::identity(&program)?;
            Ok((found == name(role).to_bytes()).then_some(program))
        }
        // It has gone since it was listed.
        Err(Errno::ENOENT) => Ok(None),
        Err(errno) => Err(errno),
    }
}

/// `BPF_TCX_INGRESS`
const INGRESS: u32 = 46;
/// `BPF_TCX_EGRESS`
const EGRESS: u32 = 47;
const HOOKS: [(Role, u32); 2] = [(Role::Ingress, INGRESS), (Role::Egress, EGRESS)];
