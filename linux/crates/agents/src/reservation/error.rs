//! Why a disk cannot be used, in one line.

use core::fmt;
use std::io;

use lifesign_os::error_text;

use super::key::Key;

#[derive(Debug)]
pub(crate) enum Error {
    System(io::Error),
    Gone,
    InUse,
    /// With the name of that path of a multipath device.
    DeadPath(String),
    /// It is no SCSI disk, or one without reservations.
    Unsupported,
    /// It has failed a change, for another reason than a conflict.
    Rejected,
    NoPreemption,
    /// With the status of the disk, and that of the host adapter.
    Failed(u8, u16),
    Garbled,
    Foreign(Key),
    Conflict,
    Lost,
    Unfenced,
}

impl fmt::Display for Error {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::System(error) => write!(out, "{}; see `dmesg`", error_text(error)),
            Self::Gone => out.write_str("this node has no such disk; connect it"),
            Self::InUse => out.write_str(
                "it is mounted or in use on this node; unmount it, and deactivate what is on it",
            ),
            Self::DeadPath(name) => {
                write!(out, "its path {name} is down, so no key can be registered; restore it")
            }
            Self::Unsupported => out.write_str(
                "it has no SCSI-3 persistent reservations; enable them on the array, or fence the \
                 nodes with `[[node.fence]]`",
            ),
            Self::Rejected => out.write_str(
                "it rejects a reservation that persists through a power loss (APTPL); see `dmesg`, \
                 and the settings of the array",
            ),
            Self::NoPreemption => out.write_str(
                "it rejects PREEMPT AND ABORT, which a failover needs; fence the nodes with \
                 `[[node.fence]]`",
            ),
            Self::Failed(status, host) => write!(
                out,
                "a command has failed with status {status:#x} and host status {host:#x}; see \
                 `dmesg`"
            ),
            Self::Garbled => out.write_str("its list of keys is malformed, or is too long"),
            Self::Foreign(key) => write!(
                out,
                "the key {key} is of another cluster or group; name another disk, or clear this \
                 one with `sg_persist`"
            ),
            Self::Conflict => out.write_str("another node has changed its reservation meanwhile"),
            Self::Lost => out.write_str("this node does not have its reservation"),
            Self::Unfenced => out.write_str(
                "it accepts writes from this node although another one has reserved it; give each \
                 node an initiator name of its own",
            ),
        }
    }
}

impl core::error::Error for Error {}
