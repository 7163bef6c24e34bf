//! The processes of this machine. All numbers are those of `/proc`, which may belong to an outer
//! PID namespace.

use std::fs::{self, File};
use std::os::fd::{AsFd, AsRawFd};
use std::path::PathBuf;
use std::thread;

use lifesign_os::sys;
use nix::sys::signal::Signal;
use nix::unistd::Pid;

use super::POLL;

/// A process that was alive. A later one with its number is not equal to it.
#[derive(Clone, Debug)]
pub struct Process {
    pub(super) id: u64,
    pub name: String,
    pub(super) parent: u64,
    pub(super) group: u64,
    pub(super) session: u64,
    started: u64,
    /// What all this was read from.
    pub line: String,
}

impl PartialEq for Process {
    fn eq(&self, other: &Self) -> bool {
        (self.id, self.started) == (other.id, other.started)
    }
}

impl Process {
    /// Reads a line of `/proc/PID/stat`. A zombie without threads is no process any more.
    pub fn parse(line: &str) -> Option<Self> {
        let (id, rest) = line.split_once(" (")?;
        let (name, rest) = rest.rsplit_once(") ")?;
        // Counted as in proc(5).
        let field = |number: usize| rest.split(' ').nth(number - 3)?.parse::<u64>().ok();
        if rest.starts_with(['Z', 'X']) && field(20)? <= 1 {
            return None;
        }
        Some(Self {
            id: id.parse().ok()?,
            name: name.to_owned(),
            parent: field(4)?,
            group: field(5)?,
            session: field(6)?,
            started: field(22)?,
            line: line.replace('\n', " "),
        })
    }

    fn read(entry: impl core::fmt::Display) -> Option<Self> {
        Self::parse(&String::from_utf8_lossy(&fs::read(format!("/proc/{entry}/stat")).ok()?))
    }

    pub(super) fn myself() -> Option<Self> {
        Self::read("self")
    }

    /// Returns the process that has this number in our own namespace.
    pub(crate) fn of(process: Pid) -> Option<Self> {
        let handle = sys::open_process(process).ok()?;
        let about = fs::read_to_string(format!("/proc/self/fdinfo/{}", handle.as_raw_fd())).ok()?;
        Self::read(about.lines().find_map(|line| line.strip_prefix("Pid:"))?.trim())
    }

    pub fn is_alive(&self) -> bool {
        Self::read(self.id).as_ref() == Some(self)
    }

    /// Returns one of its files in `/proc`.
    pub fn path(&self, name: &str) -> PathBuf {
        format!("/proc/{}/{name}", self.id).into()
    }

    /// Returns what is in one of its folders in `/proc`.
    pub fn entries(&self, folder: &str) -> impl Iterator<Item = PathBuf> {
        fs::read_dir(self.path(folder)).into_iter().flatten().flatten().map(|entry| entry.path())
    }

    pub fn signal(&self, signal: Signal) {
        // The open folder stays that of one process, whoever gets its number.
        if let Ok(folder) = File::open(self.path(""))
            && self.is_alive()
        {
            let _gone = sys::signal_process(folder.as_fd(), signal);
        }
    }
}

/// Returns the roots, and their descendants as far as each child `belongs` to its parent.
pub fn families(
    is_root: impl Fn(&Process) -> bool,
    belongs: impl Fn(&Process, &Process) -> bool,
) -> Vec<Process> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let numbers = entries.filter_map(|entry| entry.file_name().to_str()?.parse::<u64>().ok());
    let (mut found, mut rest): (Vec<_>, Vec<_>) =
        numbers.filter_map(Process::read).partition(is_root);
    let mut at = 0;
    while let Some(parent) = found.get(at).cloned() {
        found.extend(rest.extract_if(.., |it| it.parent == parent.id && belongs(&parent, it)));
        at += 1;
    }
    found
}

/// Kills these [`families`], and returns when they are gone.
pub fn kill(is_root: impl Fn(&Process) -> bool, belongs: impl Fn(&Process, &Process) -> bool) {
    let mut doomed = Vec::new();
    loop {
        doomed = families(|process| doomed.contains(process) || is_root(process), &belongs);
        if doomed.is_empty() {
            return;
        }
        doomed.iter().for_each(|process| process.signal(Signal::SIGKILL));
        thread::sleep(POLL);
    }
}
