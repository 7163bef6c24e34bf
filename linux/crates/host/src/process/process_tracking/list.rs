//! A file that lists processes: the ID of this boot, then each one's line of `/proc/PID/stat`.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read, Seek, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::process::Command;

use lifesign_os::sys;

use super::table::Process;

/// The list, which nobody else uses meanwhile.
pub(super) struct List {
    file: File,
    boot: String,
}

impl List {
    pub(super) fn lock(path: &Path) -> io::Result<Self> {
        let mut options = File::options();
        options.read(true).write(true).create(true).mode(0o600);
        Self::open(options, path)
    }

    /// Returns the living processes of a list, without a write to its file system.
    pub(super) fn read(path: &Path) -> Vec<Process> {
        let mut options = File::options();
        options.read(true);
        Self::open(options, path).map(|mut list| list.living()).unwrap_or_default()
    }

    fn open(mut options: OpenOptions, path: &Path) -> io::Result<Self> {
        let file = options.custom_flags(libc::O_NOFOLLOW).open(path)?;
        file.lock()?;
        Ok(Self { file, boot: fs::read_to_string("/proc/sys/kernel/random/boot_id")? })
    }

    pub(super) fn living(&mut self) -> Vec<Process> {
        let mut text = String::new();
        let _damaged = self.file.read_to_string(&mut text);
        let lines = text.strip_prefix(&self.boot).unwrap_or_default().lines();
        lines.filter_map(Process::parse).filter(Process::is_alive).collect()
    }

    /// Writes in place, which works on a full disk too.
    pub(super) fn replace(&mut self, processes: &[Process]) -> io::Result<()> {
        let text = processes.iter().fold(self.boot.clone(), |text, it| text + &it.line + "\n");
        self.file.rewind()?;
        self.file.write_all(text.as_bytes())?;
        self.file.set_len(text.len() as u64)
    }

    /// Lets `command` list itself before its program runs.
    pub(super) fn replace_by(mut self, command: &mut Command) -> io::Result<()> {
        self.replace(&[])?;
        sys::start_listed(command, self.file.into());
        Ok(())
    }
}
