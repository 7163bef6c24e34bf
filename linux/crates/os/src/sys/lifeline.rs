//! A process group that the kernel kills when this process ends, however that happens.
//!
//! When one end of a pipe is closed, the owner of the other end gets a signal, if that end has
//! `O_ASYNC` (fcntl(2)). This process alone has both ends, so it does not matter which goes first.
//! `PR_SET_PDEATHSIG` would reach only the first process of the group.

use std::io;
use std::os::fd::{AsRawFd, OwnedFd};

use nix::errno::Errno;
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::unistd::{Pid, pipe2};

/// The same on all architectures that the program is built for. The crate `libc` lacks it.
const F_SETSIG: libc::c_int = 10;

/// Dropping it lets the group live on.
#[derive(Debug)]
pub struct Lifeline([OwnedFd; 2]);

impl Lifeline {
    /// Returns one to which no group is tied yet.
    ///
    /// # Errors
    /// Out of descriptors.
    pub fn new() -> io::Result<Self> {
        Ok(Self(pipe2(OFlag::O_CLOEXEC)?.into()))
    }

    /// Ties the group that `leader` leads, or is about to.
    ///
    /// # Errors
    /// What `fcntl` refused.
    pub fn tie(&self, leader: Pid) -> io::Result<()> {
        for end in &self.0 {
            for (command, value) in [(libc::F_SETOWN, -leader.as_raw()), (F_SETSIG, libc::SIGKILL)]
            {
                // SAFETY: these commands take an integer, and touch no memory of ours.
                Errno::result(unsafe { libc::fcntl(end.as_raw_fd(), command, value) })?;
            }
            fcntl(end, FcntlArg::F_SETFL(OFlag::O_ASYNC))?;
        }
        Ok(())
    }
}

impl Drop for Lifeline {
    fn drop(&mut self) {
        for end in &self.0 {
            let _cannot_fail = fcntl(end, FcntlArg::F_SETFL(OFlag::empty()));
        }
    }
}
