//! A shared disk with a storage fence for each server, and the oracle "one writer".
//!
//! Each guarded service has a file system on the disk, which it mounts and writes all the time. A
//! server that is not registered cannot write. A file system is destroyed by a write through a
//! mount that is older than another server's.

use super::programs::{FAILED, OFF, ProgramId, WORKLOADS};
use super::{MEMBERS, World};
use crate::oracle::Rule;

/// The disk.
#[derive(Clone, Debug, Default)]
pub struct SharedDisk {
    /// Which servers may write.
    pub registered: [bool; MEMBERS],
    /// How often the file system of each workload was mounted.
    mounts: [u64; WORKLOADS as usize],
}

impl SharedDisk {
    /// Returns how often the service of a group has mounted its file system.
    #[must_use]
    pub const fn mounts(&self, group: u8) -> u64 {
        self.mounts[ProgramId::main(group).workload() as usize]
    }
}

/// What the agent of a storage fence is told about a server.
#[derive(Clone, Copy, Debug)]
pub(super) enum Registration {
    Add,
    Remove(u8),
    Ask(u8),
}

impl World {
    /// Mounts the file system of a program if it has one, and returns whether it can run.
    pub(super) fn mount(&mut self, place: usize, program: ProgramId) -> bool {
        let host = self.hosts.at(place);
        let is_guarded = host.files.iter().any(|files| files.active.file.guards(program));
        if self.setup.storage_fence.is_none() || !is_guarded {
            return true;
        }
        if self.shared.registered[place] {
            let mounts = &mut self.shared.mounts[usize::from(program.workload())];
            *mounts += 1;
            host.programs[program.index()].mount = Some(*mounts);
        }
        self.shared.registered[place]
    }

    /// Ends the agent of a storage fence, and returns its exit status.
    pub(super) fn register(&mut self, place: usize, registration: Registration) -> i32 {
        let (is_refused, registered) =
            (self.hosts.at(place).quirks.cannot_register, &mut self.shared.registered);
        match registration {
            Registration::Ask(server) if !registered[usize::from(server)] => return OFF,
            Registration::Ask(_) => {}
            Registration::Add if !is_refused => registered[place] = true,
            Registration::Remove(server) if registered[place] => {
                registered[usize::from(server)] = false;
            }
            Registration::Remove(server) if !registered[usize::from(server)] => {}
            Registration::Add | Registration::Remove(_) => return FAILED,
        }
        self.judge_mounts();
        0
    }

    /// Returns the servers that write to the file system of a workload, each with its mount.
    fn writers(&self, workload: u8) -> impl Iterator<Item = (u8, u64)> {
        let may_write = |number: u8| self.shared.registered[usize::from(number)];
        let hosts =
            self.servers().filter(move |it| it.standstill.is_none() && may_write(it.number));
        hosts.flat_map(move |host| {
            let programs = host.programs.iter().skip(workload.into()).step_by(WORKLOADS.into());
            programs.filter_map(|program| Some((host.number, program.mount?)))
        })
    }

    /// Returns the server that writes to the file system of a group's service.
    #[must_use]
    pub fn writer(&self, group: u8) -> Option<u8> {
        self.writers(ProgramId::main(group).workload()).next().map(|(server, _)| server)
    }

    pub(super) fn judge_mounts(&mut self) {
        for workload in
            (0..WORKLOADS).filter(|_| self.setup.storage_fence.is_some()).collect::<Vec<_>>()
        {
            let latest = self.shared.mounts[usize::from(workload)];
            let old = self.writers(workload).find(|(_, mount)| *mount != latest);
            if let Some((server, _)) = old {
                self.blame(
                    Rule::OneWriter,
                    format!("{server} writes p{workload} through an old mount"),
                );
            }
        }
    }
}
