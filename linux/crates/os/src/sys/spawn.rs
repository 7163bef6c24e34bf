//! Starting a program without waiting for it to be loaded.
//!
//! `Command::spawn` returns only when the kernel has loaded the program, which takes for ever on a
//! mount that hangs. Another thread is no remedy: its child inherits the pipe on which the next
//! `spawn` waits.

use std::ffi::{CString, OsStr, c_char};
use std::io::{self, PipeReader, Read};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd, RawFd};
use std::os::unix::ffi::OsStrExt;
use std::ptr;

use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::unistd::{ForkResult, Gid, Pid, Uid};
use nix::unistd::{chdir, dup2_stderr, dup2_stdin, dup2_stdout, pipe2, setpgid};

use crate::program;

unsafe extern "C" {
    static mut environ: *const *const c_char;
}

/// A program to start in `/`, in a process group of its own, and with default signals.
#[derive(Debug)]
pub struct Program<'a> {
    /// The program and its arguments. One without a slash is looked up in the `PATH` below.
    pub words: &'a [String],
    /// All of its environment, as `NAME=VALUE`.
    pub environment: Vec<String>,
    pub account: Option<Account>,
    pub input: BorrowedFd<'a>,
    /// Its standard output and standard error.
    pub output: BorrowedFd<'a>,
}

/// As whom a program runs.
#[derive(Debug)]
pub struct Account {
    pub user: Uid,
    pub group: Gid,
    pub groups: Vec<Gid>,
}

/// A child that has become its program, or is about to.
#[derive(Debug)]
pub struct Spawned {
    /// Also the number of its process group. The caller has to reap it.
    pub process: Pid,
    refusal: PipeReader,
}

impl Spawned {
    /// Returns why the child has not become its program. Ask after it has ended.
    pub fn refusal(&mut self) -> Option<io::Error> {
        let mut errno = [0; size_of::<i32>()];
        self.refusal.read_exact(&mut errno).ok()?;
        Some(io::Error::from_raw_os_error(i32::from_ne_bytes(errno)))
    }
}

impl Program<'_> {
    /// Forks the child, and returns at once.
    ///
    /// # Errors
    /// There is no program, a word has a NUL, or the kernel has no room for a process.
    pub fn spawn(&self) -> io::Result<Spawned> {
        let invalid = || io::Error::new(io::ErrorKind::InvalidInput, "no program named");
        let path = text(program::path(self.words.first().ok_or_else(invalid)?))?;
        let words: Vec<_> = self.words.iter().map(text).collect::<Result<_, _>>()?;
        let variables: Vec<_> = self.environment.iter().map(text).collect::<Result<_, _>>()?;
        let (words, variables) = (pointers(&words), pointers(&variables));
        let (refusal, refuse) = pipe2(OFlag::O_CLOEXEC | OFlag::O_NONBLOCK)?;
        let own = refuse.as_raw_fd();
        let mut kept = [own, program::descriptor().unwrap_or(own)];
        kept.sort_unstable();
        // SAFETY: the child neither allocates nor takes a lock, and ends in `execvp` or `_exit`.
        if let ForkResult::Parent { child } = unsafe { nix::unistd::fork() }? {
            // The child does so too. Whichever comes first, the group can be signalled from now on.
            let _has_begun = setpgid(child, child);
            return Ok(Spawned { process: child, refusal: refusal.into() });
        }
        let errno = self.enter().err().unwrap_or_else(|| {
            close_all_but(kept);
            // SAFETY: this process has one thread. Both arrays end with a null pointer, and they
            // and their texts outlive the call.
            unsafe {
                environ = variables.as_ptr();
                libc::execvp(path.as_ptr(), words.as_ptr());
            }
            Errno::last()
        });
        let _told = nix::unistd::write(refuse.as_fd(), &(errno as i32).to_ne_bytes());
        // SAFETY: it ends the child, and runs nothing of the parent's.
        unsafe { libc::_exit(NOT_RUN) }
    }

    /// Gives the child the program's surroundings, by system calls alone.
    fn enter(&self) -> Result<(), Errno> {
        setpgid(Pid::from_raw(0), Pid::from_raw(0))?;
        dup2_stdin(self.input)?;
        dup2_stdout(self.output)?;
        dup2_stderr(self.output)?;
        chdir(c"/")?;
        super::restore_defaults()?;
        let Some(Account { user, group, groups }) = &self.account else { return Ok(()) };
        super::become_user(*user, *group, groups)
    }
}

/// What a shell exits with when it cannot run a program.
const NOT_RUN: i32 = 127;

fn text(word: impl AsRef<OsStr>) -> io::Result<CString> {
    Ok(CString::new(word.as_ref().as_bytes())?)
}

fn pointers(texts: &[CString]) -> Vec<*const c_char> {
    texts.iter().map(|text| text.as_ptr()).chain([ptr::null()]).collect()
}

/// Closes the parent's sockets and locks, which a child that hangs would keep open. Before Linux
/// 5.9 they stay open until the program is loaded.
fn close_all_but([low, high]: [RawFd; 2]) {
    for (first, last) in [(3, low - 1), (low + 1, high - 1), (high + 1, RawFd::MAX)] {
        if first <= last {
            // SAFETY: the call takes integers, and the child uses none of these descriptors again.
            unsafe { libc::syscall(libc::SYS_close_range, first, last, 0) };
        }
    }
}
