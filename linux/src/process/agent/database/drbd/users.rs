//! The processes that use a device, found without any I/O on it. The list is not complete:
//! [`waiters`](super::waiters) decides whether I/O may be resumed.

use std::fs;

use nix::sys::signal::Signal;

use crate::process::custody::table::{self, Process};

/// The major number of DRBD's devices.
const MAJOR: u32 = 147;

/// Kills whoever has the device open, or a file on it. They end once their I/O does.
pub(super) fn kill(minor: u32) {
    let users = table::families(|process| uses(process, minor), |_, _| false);
    users.iter().for_each(|process| process.signal(Signal::SIGKILL));
}

fn uses(process: &Process, minor: u32) -> bool {
    let (number, device) = (format!("{MAJOR}:{minor}"), format!("/dev/drbd{minor}"));
    let all = fs::read(process.path("mountinfo")).unwrap_or_default();
    let all = String::from_utf8_lossy(&all);
    let own = all.lines().filter(|line| line.split(' ').any(|it| it == number || it == device));
    let ids = own.filter_map(|line| line.split(' ').next());
    let mounts: Vec<_> = ids.map(|id| format!("\nmnt_id:\t{id}\n")).collect();
    let mut files = process.entries("fdinfo").filter_map(|path| fs::read_to_string(path).ok());
    files.any(|about| mounts.iter().any(|mount| about.contains(mount)))
        || process.entries("fd").any(|link| fs::read_link(link).is_ok_and(|it| it == device))
}
