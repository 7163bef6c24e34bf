//! The processes that use a device, found without any I/O on it. The list is not complete:
//! [`waiters`](super::waiters) decides whether I/O may be resumed.

use std::collections::BTreeSet;
use std::fs;

use lifesign_host::process::process_tracking::table::{self, Process};
use nix::sys::signal::Signal;

use super::waiters::Waiter;

/// The major number of DRBD's devices.
const MAJOR: u32 = 147;

/// Kills whoever has the device or a file on it open or mapped. They end once their I/O does.
pub(super) fn kill(minor: u32) {
    let (number, device) = (format!("{MAJOR}:{minor}"), format!("/dev/drbd{minor}"));
    let mapped = format!(" {MAJOR:02x}:{minor:02x} ");
    kill_all(|process| {
        has_file_on(process, &[&number, &device])
            || process.entries("fd").any(|link| fs::read_link(link).is_ok_and(|it| it == device))
            || read(process, "maps").contains(&mapped)
    });
}

/// Kills the `waiters` that sleep with a file of overlayfs open, which hides what is below it.
/// Returns whether there were any.
pub(super) fn kill_behind_overlays(waiters: &BTreeSet<Waiter>) -> bool {
    let sleeps = |process: &Process| {
        waiters.iter().any(|waiter| match waiter {
            Waiter::Sleeper { id, .. } => process.path(&format!("task/{id}")).exists(),
            _ => false,
        })
    };
    kill_all(|process| sleeps(process) && has_file_on(process, &["overlay"]))
}

fn kill_all(is_user: impl Fn(&Process) -> bool) -> bool {
    let users = table::families(is_user, |_, _| false);
    users.iter().for_each(|process| process.signal(Signal::SIGKILL));
    !users.is_empty()
}

/// Returns whether a process has a file open on a mount whose line has one of these words.
fn has_file_on(process: &Process, words: &[&str]) -> bool {
    let all = read(process, "mountinfo");
    let own = all.lines().filter(|line| line.split(' ').any(|it| words.contains(&it)));
    let ids = own.filter_map(|line| line.split(' ').next());
    let mounts: Vec<_> = ids.map(|id| format!("\nmnt_id:\t{id}\n")).collect();
    let mut files = process.entries("fdinfo").filter_map(|path| fs::read_to_string(path).ok());
    files.any(|about| mounts.iter().any(|mount| about.contains(mount)))
}

fn read(process: &Process, file: &str) -> String {
    String::from_utf8_lossy(&fs::read(process.path(file)).unwrap_or_default()).into_owned()
}
