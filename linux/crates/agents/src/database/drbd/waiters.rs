//! Who could learn that a suspended write has succeeded.
//!
//! The device's open count cannot tell: a killed writer keeps its files, and `umount` keeps the
//! device, until I/O is resumed. Nor can a list of users, which reach the device through any number
//! of layers. So this looks at the other end. The result of a write goes to a thread that sleeps
//! uninterruptibly for it, or to a queue of asynchronous I/O. Each of those on the whole host
//! counts as a waiter, whatever it works on, unless it is shown to be harmless.
//!
//! A sync that begins later needs a flush of its own, which fails.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fmt, fs, io, thread};

use super::Error;

/// Something that may be waiting for a suspended write.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Waiter {
    /// A thread of a program or of the kernel, in uninterruptible sleep.
    Sleeper { id: u32, name: String },
    /// A process with a queue of asynchronous I/O.
    Queue { id: u32, name: String },
    /// A block device on top of this one, or a virtual one with writes under way.
    Device(PathBuf),
    /// A module that serves storage without a thread for each request.
    Target(&'static str),
    /// Whatever runs outside of this PID namespace.
    Unseen,
}

/// Returns the waiters for device `minor` that are left after some looks at the host below `root`.
/// A suspended write does not end, so what is once seen not to wait is no waiter.
pub(super) fn find(root: &Path, minor: u32) -> Result<BTreeSet<Waiter>, Error> {
    let mut waiters = look(root, minor)?;
    for _ in 0..LOOKS {
        if waiters.is_empty() {
            break;
        }
        thread::sleep(PAUSE);
        waiters = &waiters & &look(root, minor)?;
    }
    Ok(waiters)
}

fn look(root: &Path, minor: u32) -> Result<BTreeSet<Waiter>, Error> {
    let mut waiters = BTreeSet::from([Waiter::Unseen]);
    for process in entries(&root.join("proc"))?.iter().filter(|it| number(it).is_some()) {
        let mut living = None;
        for path in entries(&process.join("task"))? {
            let Some(thread) = Thread::read(path)? else { continue };
            if thread.has(KERNEL_THREAD) {
                waiters.remove(&Waiter::Unseen);
            }
            if thread.is_asleep && !thread.is_killed() && !thread.serves_drbd() {
                waiters.insert(Waiter::Sleeper { id: thread.id, name: thread.name.clone() });
            }
            // One that is exiting has given up its memory and files.
            living = living.or_else(|| Some(thread).filter(|it| !it.has(KERNEL_THREAD | EXITING)));
        }
        if let Some(thread) = living
            && thread.has_queue()?
        {
            waiters.insert(Waiter::Queue { id: thread.id, name: thread.name });
        }
    }
    let devices = root.join("sys/devices/virtual/block");
    waiters.extend(
        entries(&devices.join(format!("drbd{minor}/holders")))?.into_iter().map(Waiter::Device),
    );
    for device in entries(&devices)? {
        let is_drbd = name(&device).starts_with("drbd");
        let counts = read(&device.join("inflight"))?;
        if !is_drbd && counts.is_some_and(|it| it.split_whitespace().nth(1) != Some("0")) {
            waiters.insert(Waiter::Device(device));
        }
    }
    let is_loaded = |module: &&str| root.join("sys/module").join(module).exists();
    waiters.extend(TARGETS.into_iter().filter(is_loaded).map(Waiter::Target));
    Ok(waiters)
}

struct Thread {
    path: PathBuf,
    id: u32,
    name: String,
    is_asleep: bool,
    flags: u64,
    pending_signals: u64,
}

impl Thread {
    /// Returns nothing for a thread that has ended.
    fn read(path: PathBuf) -> Result<Option<Self>, Error> {
        let file = path.join("stat");
        let Some(line) = read(&file)? else { return Ok(None) };
        let thread = Self::parse(path, &line).ok_or(io::ErrorKind::InvalidData);
        thread.map(Some).map_err(|kind| Error::File(file, kind.into()))
    }

    fn parse(path: PathBuf, line: &str) -> Option<Self> {
        let (name, rest) = line.split_once(" (")?.1.rsplit_once(") ")?;
        // Counted as in proc(5).
        let field = |number: usize| rest.split(' ').nth(number - 3)?.parse().ok();
        Some(Self {
            id: number(&path)?,
            path,
            name: name.to_owned(),
            is_asleep: rest.starts_with('D'),
            flags: field(9)?,
            pending_signals: field(31)?,
        })
    }

    const fn has(&self, flags: u64) -> bool {
        self.flags & flags != 0
    }

    /// Returns whether it never runs its program again.
    const fn is_killed(&self) -> bool {
        let is_signalled = self.pending_signals & 1 << (libc::SIGKILL - 1) != 0;
        !self.has(KERNEL_THREAD) && (is_signalled || self.has(EXITING))
    }

    /// Returns whether it is a thread of DRBD or of a local file system, such as its journal.
    /// Those tell only other sleepers and queues.
    fn serves_drbd(&self) -> bool {
        self.has(KERNEL_THREAD) && OWN_THREADS.iter().any(|it| self.name.contains(it))
    }

    /// An `io_uring` counts even in a killed process: it can send an answer by a linked request.
    fn has_queue(&self) -> Result<bool, Error> {
        let maps = read(&self.path.join("maps"))?.unwrap_or_default();
        let is_ring = |link: &PathBuf| fs::read_link(link).is_ok_and(|it| it == Path::new(RING));
        Ok(maps.contains(RING)
            || (maps.contains("/[aio]") && !self.is_killed())
            || entries(&self.path.join("fd"))?.iter().any(is_ring))
    }
}

fn entries(folder: &Path) -> Result<Vec<PathBuf>, Error> {
    let all = fs::read_dir(folder).and_then(|all| all.map(|it| Ok(it?.path())).collect());
    Ok(unless_gone(all, folder)?.unwrap_or_default())
}

fn read(file: &Path) -> Result<Option<String>, Error> {
    unless_gone(fs::read(file).map(|it| String::from_utf8_lossy(&it).into_owned()), file)
}

/// What is gone waits for nothing. What cannot be read may.
fn unless_gone<T>(outcome: io::Result<T>, path: &Path) -> Result<Option<T>, Error> {
    match outcome {
        Err(error) if matches!(error.raw_os_error(), Some(libc::ENOENT | libc::ESRCH)) => Ok(None),
        outcome => outcome.map(Some).map_err(Error::file(path)),
    }
}

fn name(path: &Path) -> &str {
    path.file_name().and_then(|name| name.to_str()).unwrap_or_default()
}

fn number(path: &Path) -> Option<u32> {
    name(path).parse().ok()
}

impl fmt::Display for Waiter {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Sleeper { id, name } => write!(out, "{} ({id})", name.escape_debug()),
            Self::Queue { id, name } => {
                write!(out, "the asynchronous I/O of {} ({id})", name.escape_debug())
            }
            Self::Device(path) => write!(out, "/dev/{}", name(path)),
            Self::Target(module) => write!(out, "the module {module}"),
            Self::Unseen => out.write_str("a process outside of this container"),
        }
    }
}

const LOOKS: u32 = 10;
const PAUSE: Duration = Duration::from_millis(50);
// `PF_EXITING` and `PF_KTHREAD`.
const EXITING: u64 = 0x4;
const KERNEL_THREAD: u64 = 0x20_0000;
/// Parts of the names of those threads of the kernel. 147 is DRBD's major number.
const OWN_THREADS: [&str; 4] = ["drbd", "+flush-147:", "ext4lazyinit", "+ext4-"];
const RING: &str = "anon_inode:[io_uring]";
/// The kernel shows nothing of their requests, so it is enough that one is loaded.
const TARGETS: [&str; 5] = ["target_core_mod", "scst", "nvmet", "xen_blkback", "rnbd_server"];

#[cfg(test)]
mod tests;
