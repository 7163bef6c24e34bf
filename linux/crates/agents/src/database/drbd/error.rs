//! Why a command for DRBD has failed.

use std::path::{Path, PathBuf};
use std::{fmt, io};

use lifesign_os::error_text;

use super::super::request::RequestError;
use super::waiters::Waiter;

#[derive(Debug)]
pub(crate) enum Error {
    Request(RequestError),
    File(PathBuf, io::Error),
    NoTool(&'static str, io::Error),
    Tool { call: String, code: Option<i32>, said: String },
    Version,
    Shape,
    NoFencing,
    Unsafe(&'static str),
    Diskless,
    Inconsistent,
    Behind(u64),
    Unrelated,
    Refused,
    Unreachable,
    NoRoom(PathBuf, u64),
    Suspended(u32, Waiter),
    Attached(u32),
}

impl Error {
    pub(super) fn file(path: &Path) -> impl Fn(io::Error) -> Self {
        move |error| Self::File(path.to_owned(), error)
    }
}

impl From<RequestError> for Error {
    fn from(error: RequestError) -> Self {
        Self::Request(error)
    }
}

impl fmt::Display for Error {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Request(error) => error.fmt(out),
            Self::File(path, error) => write!(out, "{}: {}", path.display(), error_text(error)),
            Self::NoTool(name, error) => {
                write!(out, "{name}: {}; install drbd-utils and kmod", error_text(error))
            }
            Self::Tool { call, said, .. } => write!(out, "{call}: {said}"),
            Self::Version => out.write_str("this is not DRBD 8.4; use the module that Linux has"),
            Self::Shape => out.write_str(
                "the resource must have one volume, and its group two nodes in `prefer`",
            ),
            Self::NoFencing => out.write_str(
                "DRBD would write without its peer; add `disk { fencing resource-and-stonith; }` \
                 to the resource",
            ),
            Self::Unsafe(name) => {
                write!(out, "this `{name}` can lose data; remove it from DRBD's configuration")
            }
            Self::Diskless => out.write_str("DRBD has lost its disk; see `dmesg`"),
            Self::Inconsistent => out.write_str("the disk is inconsistent until its resync ends"),
            Self::Behind(kib) => write!(out, "it is {kib} KiB behind"),
            Self::Unrelated => out.write_str(
                "the data here is unrelated to the primary's; to drop it, stop lifesign and DRBD, \
                 run `wipefs -a` on its disk, and `drbdadm create-md`",
            ),
            Self::Refused => out.write_str(
                "DRBD refuses its peer: unrelated data, a smaller disk, other options? See `dmesg`",
            ),
            Self::Unreachable => {
                out.write_str("DRBD does not connect to the primary; is its port open? See `dmesg`")
            }
            Self::NoRoom(folder, len) => write!(
                out,
                "{} has no room for an image of the diverged disk ({} MiB); make room, or drop it \
                 with `drbdadm invalidate`",
                folder.display(),
                len >> 20
            ),
            Self::Suspended(minor, waiter) => write!(
                out,
                "/dev/drbd{minor} stays suspended: {waiter} may wait for a write that the replica \
                 lacks; kill it or reset this node, and do not run `drbdadm resume-io`"
            ),
            Self::Attached(minor) => write!(
                out,
                "/dev/drbd{minor} stays suspended: it still has its disk or peer; reset this node"
            ),
        }
    }
}

impl core::error::Error for Error {}
