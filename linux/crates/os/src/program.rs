//! The program that has all commands, for a process that may run a smaller one.

use std::fs::File;
use std::os::fd::{AsRawFd, RawFd};
use std::path::PathBuf;
use std::sync::OnceLock;

/// How a command line names that program.
pub const OURSELVES: &str = "/proc/self/exe";

static FULL: OnceLock<File> = OnceLock::new();

/// Lets [`OURSELVES`] stand for this file, here and in forks. An upgrade does not replace it.
pub fn set_full(file: File) {
    let _first_stays = FULL.set(file);
}

/// Returns the descriptor that such a path needs.
pub(crate) fn descriptor() -> Option<RawFd> {
    FULL.get().map(File::as_raw_fd)
}

/// Returns the path by which this process runs `program`.
pub fn path(program: &str) -> PathBuf {
    match FULL.get().filter(|_| program == OURSELVES) {
        Some(file) => format!("/proc/self/fd/{}", file.as_raw_fd()).into(),
        None => program.into(),
    }
}
