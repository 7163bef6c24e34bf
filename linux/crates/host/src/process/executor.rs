//! The executor: an ordinary process that does for the daemon what may block.
//!
//! Starting a program from a real-time process with locked memory stalls it for milliseconds, and a
//! disk may stall it for seconds. So the daemon forks the executor before it becomes such a
//! process. The executor runs commands, writes files and writes log lines. The processes exchange
//! packets:
//!
//! ```text
//! daemon ────── requests, replies ──┐
//!        ────── log records ────────┤ executor ──► commands, each in its own process group
//! supervisor ── requests, replies ──┘          ──► files, log lines
//! ```
//!
//! The executor lives as long as one of its clients does: when the daemon is killed, the
//! supervisor still has it at hand to stop services with. It does not react to the signals that a
//! terminal or a service manager sends to all processes at once, for stopping needs it most.

mod attempt;
pub mod backlog;
pub mod ending;
pub mod identity;
pub mod message;
mod running;
pub mod secret;
pub mod server;
pub mod table;
pub mod work;

use std::os::fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::{fmt, io, thread};

use lifesign_core::time::Duration;
use nix::errno::Errno;
use nix::sys::signal::{SigSet, Signal};
use nix::sys::socket::{MsgFlags, recv};
use nix::unistd::Pid;

pub use lifesign_os::socket_pair::pair;

use self::message::{Command, Outcome, Reply, Request, Run};
pub use self::running::run_to_end;
pub use self::running::stdin;
pub(crate) use self::running::{bare, has_exited};
use lifesign_net::connections::{MAX_CONNECTION_LEN, MOST_LISTED};
use lifesign_os::log::{self, Drain, Logger};
use lifesign_os::socket_pair::send_packet;
use lifesign_os::{error_text, open_files, sys};

use self::work::Work;
use crate::state::recording::writer::Writer;

/// What [`start`] leaves in the process that called it.
#[derive(Debug)]
pub struct Started {
    /// The daemon's end.
    pub daemon: Executor,
    /// The supervisor's end. Each of the two processes drops the other's end after they part, or
    /// the executor would not see one of them go.
    pub supervisor: Executor,
    /// Where log records go; a copy is the supervisor's by its fork.
    pub logger: Logger,
    /// The executor's process; our child.
    pub process: Pid,
}

/// Forks the executor; log lines will bear the name `node`, and if there is a `recording`, it is
/// written there.
///
/// Call while the process has one thread, ordinary priority and no locked memory: the executor
/// inherits all of that.
///
/// # Errors
///
/// Out of descriptors or processes, or the process has more than one thread.
pub fn start(node: &str, recording: Option<Writer>) -> io::Result<Started> {
    start_with(node, recording, work::none)
}

/// Forks the executor as [`start`] does; it does `work` besides.
///
/// # Errors
///
/// As [`start`].
pub fn start_with(node: &str, recording: Option<Writer>, work: Work) -> io::Result<Started> {
    let (daemon, for_daemon) = pair()?;
    let (supervisor, for_supervisor) = pair()?;
    let (logger, drain) = log::channel(node)?;
    match sys::fork()? {
        Some(process) => {
            let (daemon, supervisor) = (Executor::new(daemon), Executor::new(supervisor));
            Ok(Started { daemon, supervisor, logger, process })
        }
        None => {
            // Kept open here, these ends would never be seen to close.
            drop((daemon, supervisor, logger));
            let clients = vec![for_daemon, for_supervisor];
            std::process::exit(run(clients, drain, recording, work))
        }
    }
}

fn run(clients: Vec<OwnedFd>, drain: Drain, recording: Option<Writer>, work: Work) -> i32 {
    // Blocked, not ignored: programs would inherit that a signal is ignored.
    let mut blocked = SigSet::empty();
    blocked.extend([Signal::SIGTERM, Signal::SIGINT, Signal::SIGHUP, Signal::SIGQUIT]);
    let _blocked = blocked.thread_block();
    let _named = nix::sys::prctl::set_name(c"lifesign-exec");
    open_files::raise();
    sys::trim_heap();
    let logging = thread::Builder::new().name("log".into()).spawn(move || drain.run());
    let is_over = Arc::new(AtomicBool::new(false));
    let waker = recording.as_ref().map(Writer::waker);
    let recorded = recording.map(|writer| {
        let is_over = Arc::clone(&is_over);
        thread::Builder::new().name("record".into()).spawn(move || writer.run(&is_over))
    });
    let served = server::serve_with(clients, work);
    is_over.store(true, Ordering::Release);
    if let Some(waker) = waker {
        waker.wake();
    }
    if let Some(Ok(writing)) = recorded {
        let _ended = writing.join();
    }
    // The last records follow the last client's end closely. Standard error may be a pipe that
    // nobody empties, which is no reason to stay for ever.
    let has_logged = logging.is_ok_and(|logging| {
        (0..LAST_RECORDS_MS).any(|_| {
            thread::sleep(std::time::Duration::from_millis(1));
            logging.is_finished()
        })
    });
    i32::from(served.is_err() || !has_logged)
}

/// How long to wait for the last records to be written, in milliseconds.
const LAST_RECORDS_MS: u32 = 1000;

/// A client's end of the executor. Nothing here blocks.
#[derive(Debug)]
pub struct Executor {
    socket: OwnedFd,
    buffer: Vec<u8>,
    is_gone: bool,
}

impl Executor {
    /// Returns the client of whoever [`serve`](server::serve)s the other end of `socket`.
    #[must_use]
    pub fn new(socket: OwnedFd) -> Self {
        Self { socket, buffer: vec![0; MESSAGE_LEN_MAX], is_gone: false }
    }

    /// Hands a request over.
    ///
    /// # Errors
    ///
    /// Nothing of the request has been done. [`SubmitError::Full`] passes; the others do not.
    pub fn submit(&mut self, request: &Request) -> Result<(), SubmitError> {
        let bytes =
            postcard::to_slice(request, &mut self.buffer).map_err(|_| SubmitError::TooLong)?;
        let sent = send_packet(&self.socket, bytes);
        self.submitted(sent)
    }

    fn submitted(&mut self, sent: Result<usize, Errno>) -> Result<(), SubmitError> {
        match sent {
            Ok(_) => Ok(()),
            Err(Errno::EAGAIN | Errno::ENOBUFS | Errno::ENOMEM | Errno::EINTR) => {
                Err(SubmitError::Full)
            }
            Err(Errno::EMSGSIZE) => Err(SubmitError::TooLong),
            Err(_) => {
                self.is_gone = true;
                Err(SubmitError::Gone)
            }
        }
    }

    /// Returns the next reply, if one has come. Call until there is none when the descriptor is
    /// readable, and then ask [`is_gone`](Self::is_gone).
    pub fn poll_reply(&mut self) -> Option<Reply> {
        loop {
            match recv(self.socket.as_raw_fd(), &mut self.buffer, MsgFlags::MSG_DONTWAIT) {
                Err(Errno::EAGAIN) => return None,
                Err(Errno::EINTR) => {}
                Ok(0) | Err(_) => {
                    self.is_gone = true;
                    return None;
                }
                Ok(len) => match postcard::from_bytes(&self.buffer[..len]) {
                    Ok(reply) => return Some(reply),
                    // Not written by our executor: something is badly wrong with the other end.
                    Err(_) => {
                        self.is_gone = true;
                        return None;
                    }
                },
            }
        }
    }

    /// Returns whether the executor has ended: its descriptor stays readable, so take it out of
    /// the epoll set.
    #[must_use]
    pub fn is_gone(&self) -> bool {
        self.is_gone
    }
}

/// What [`Executor`] offers to the inner crates alone.
pub trait ExecutorExt {
    /// Does what [`Executor::submit`] does, for the packet of a request of any length.
    fn submit_packet(&mut self, packet: &[u8]) -> Result<(), SubmitError>;
}

impl ExecutorExt for Executor {
    fn submit_packet(&mut self, packet: &[u8]) -> Result<(), SubmitError> {
        self.submitted(send_packet(&self.socket, packet))
    }
}

/// Returns a request as the executor reads it.
pub fn packet(request: &Request) -> Vec<u8> {
    postcard::to_extend(request, Vec::new()).unwrap_or_default()
}

impl Run {
    /// Returns the request to run it, as the executor reads that.
    pub fn packet(self, id: u32) -> Vec<u8> {
        let request = packet(&Request::Run { id, command: self.command });
        postcard::to_extend(&self.ties, request).unwrap_or_default()
    }
}

/// Returns how many health checks and monitors an executor can run at once. Each takes three
/// descriptors, and most descriptors are left for all else.
pub fn places_for_questions() -> usize {
    open_files::obtainable() / 8
}

impl AsFd for Executor {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}

/// Why a request was not handed over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SubmitError {
    /// The executor is behind: try again later, or do without.
    Full,
    /// Longer than [`MESSAGE_LEN_MAX`].
    TooLong,
    /// The executor has ended.
    Gone,
}

impl fmt::Display for SubmitError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Full => "the executor is busy",
            Self::TooLong => "the request is too long for the executor",
            Self::Gone => "the executor has ended",
        })
    }
}

impl std::error::Error for SubmitError {}

/// The longest request or reply.
pub const MESSAGE_LEN_MAX: usize = 32 * 1024;

/// The most that is kept of a command's output.
pub const OUTPUT_LEN_MAX: usize = 8 * 1024;
/// The most that a command finds on its standard input: what every pipe takes at once.
pub const INPUT_LEN_MAX: usize = 4096;
/// How long a command may take to end once it is asked to.
pub const GRACE: Duration = Duration::from_millis(500);
/// Where programs are looked up.
pub const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

const _: () = assert!(MOST_LISTED * MAX_CONNECTION_LEN < MESSAGE_LEN_MAX - 64, "a list fits");
const _: () = assert!(3 * OUTPUT_LEN_MAX < MESSAGE_LEN_MAX, "each byte may become three");

/// Runs a command in this process and waits for it, as the executor would have run it: for a person
/// who waits too.
#[must_use]
pub fn run_here(command: &Command) -> (Outcome, String) {
    run_unless(command, &|| false)
}

/// Does the same, and ends the command once it `is_cancelled`.
pub fn run_unless(command: &Command, is_cancelled: &dyn Fn() -> bool) -> (Outcome, String) {
    if is_cancelled() {
        return (Outcome::Cancelled, String::new());
    }
    running::run_until(command, is_cancelled, LOOK_MS)
        .unwrap_or_else(|error| (Outcome::NotStarted(error_text(&error)), String::new()))
}

/// How often to look whether a command has ended that somebody waits for, in milliseconds.
const LOOK_MS: u64 = 5;
