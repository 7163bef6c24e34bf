//! What is wrong with a disk, in one line.

use core::fmt;
use std::io;
use std::path::PathBuf;

use lifesign_node::reservation::Fault;
use lifesign_os::error_text;

#[derive(Debug)]
pub(crate) enum Error {
    System(io::Error),
    Disk(Fault),
    Gone,
    InUse,
    Unfenced,
    /// With the kernel's names of these paths.
    PathsDown(Vec<String>),
    PathSuspended(String),
    /// With the file that remembers it.
    PathGone(PathBuf),
    OnePath,
    /// It is a partition or a volume on a multipath device.
    Part,
}

impl From<Fault> for Error {
    fn from(fault: Fault) -> Self {
        match fault {
            Fault::System(errno) => Self::System(io::Error::from_raw_os_error(errno)),
            _ => Self::Disk(fault),
        }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::System(error) => write!(out, "{}; see `dmesg`", error_text(error)),
            Self::Disk(fault) => describe(*fault, out),
            Self::Gone => out.write_str("this node has no such disk; connect it"),
            Self::InUse => out.write_str(
                "it is mounted or in use on this node; unmount it, and deactivate what is on it",
            ),
            Self::Unfenced => out.write_str(
                "it accepts writes from this node although another one has reserved it; give each \
                 node an initiator name of its own",
            ),
            Self::PathsDown(names) => {
                write!(out, "no answer on the path {}; check that fabric", names.join(", "))
            }
            Self::PathSuspended(name) => write!(
                out,
                "the path {name} answers, and is not in use yet; if that lasts, check multipathd"
            ),
            Self::PathGone(note) => write!(
                out,
                "a path that was down is gone; restore it, or remove {}",
                note.display()
            ),
            Self::Part => out.write_str("it is a part of a disk; name the whole multipath device"),
            Self::OnePath => out.write_str("the multipath device has only one path"),
        }
    }
}

fn describe(fault: Fault, out: &mut fmt::Formatter<'_>) -> fmt::Result {
    match fault {
        Fault::System(_) => write!(out, "{}", Error::from(fault)),
        Fault::Down => out.write_str("no path to it works; check the fabrics and the array"),
        Fault::DifferentDisks => out.write_str(
            "its paths lead to different disks; correct the mapping on the array, and rescan",
        ),
        Fault::NoSuspension => out.write_str(
            "a path lacks the key, and needs a new start to get it; multipathd would avoid that",
        ),
        Fault::Unsupported => out.write_str(
            "it has no SCSI-3 persistent reservations; enable them on the array, or fence the \
             nodes with `[[node.fence]]`",
        ),
        Fault::Rejected => out.write_str(
            "it rejects a reservation that persists through a power loss (APTPL); enable that on \
             the array, or fence the nodes' power",
        ),
        Fault::NoPreemption => out.write_str(
            "it rejects PREEMPT AND ABORT, which a failover needs; fence the nodes with \
             `[[node.fence]]`",
        ),
        Fault::Failed(status, key) => write!(
            out,
            "a command has failed with status {status:#x} and sense key {key:#x}; see the log of \
             the array"
        ),
        Fault::Garbled => out.write_str("its answer is malformed, or its list of keys is too long"),
        Fault::Foreign(key) => write!(
            out,
            "the key {key} is of another cluster or group; name another disk, or clear this one \
             with `sg_persist`"
        ),
        Fault::Conflict => out.write_str("another node has changed its reservation meanwhile"),
        Fault::Lost => out.write_str("this node does not have its reservation"),
    }
}

impl core::error::Error for Error {}
