//! A SCSI disk with its paths. Each command has a thread, so that a path that hangs holds up no
//! other.

use std::fs::File;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

use lifesign_node::reservation::{Change, Disk, Fault, Key, PathId, PathState, Paths};
use nix::errno::Errno;

use super::error::Error;
use super::notes::Notes;
use super::scsi::{self, Command, PAUSE, READ_KEYS, READ_RESERVATION};
use super::sysfs::BlockDevice;

/// udev and LVM claim a new or changed disk for a moment.
const CLAIM_ATTEMPTS: usize = 50;
/// A path counts as down if it answers so much later than another.
const GRACE: Duration = Duration::from_secs(2);
/// The same in a start, which leaves a slow path to the first monitor.
const GRACE_OF_START: Duration = Duration::from_millis(50);

type Answer = Result<Vec<u8>, Fault>;

pub(super) struct ScsiDisk {
    _claims: Vec<File>,
    pub(super) is_multipath: bool,
    paths: Vec<BlockDevice>,
    notes: Notes,
    grace: Duration,
}

/// A command under way. It is not repeated once this is dropped.
struct Sent {
    path: PathId,
    answer: Receiver<Answer>,
    _is_awaited: Arc<()>,
}

impl ScsiDisk {
    pub(super) fn open(path: &Path) -> Result<Self, Error> {
        Self::open_with(path, 0, GRACE)
    }

    /// Fails if the disk or a partition is mounted, also lazily or in a container, or belongs to
    /// LVM or the like. While it is open, none of that can begin.
    pub(super) fn open_unused(path: &Path) -> Result<Self, Error> {
        for _ in 0..CLAIM_ATTEMPTS {
            match Self::open_with(path, libc::O_EXCL, GRACE_OF_START) {
                Err(Error::InUse) => thread::sleep(PAUSE),
                opened => return opened,
            }
        }
        Err(Error::InUse)
    }

    fn open_with(path: &Path, flags: i32, grace: Duration) -> Result<Self, Error> {
        let claim = |path: &Path| {
            open(path, flags).map_err(|error| match error {
                Errno::EBUSY => Error::InUse,
                Errno::ENOENT | Errno::ENXIO | Errno::ENODEV => Error::Gone,
                _ => Error::System(error.into()),
            })
        };
        let device = BlockDevice::find(path);
        let _claims = match claim(path) {
            Err(Error::InUse) => {
                let partitions = device.as_ref().map(BlockDevice::mapped_partitions);
                let partitions = partitions.filter(|it| !it.is_empty()).ok_or(Error::InUse)?;
                partitions.iter().map(|it| claim(&it.node())).collect::<Result<_, _>>()?
            }
            whole => vec![whole?],
        };
        let device = device.ok_or(Fault::Unsupported)?;
        let (is_multipath, paths) = (device.is_mapped(), device.paths());
        if paths.iter().any(BlockDevice::is_mapped) {
            return Err(Error::Part);
        }
        Ok(Self { _claims, is_multipath, paths, notes: Notes::of(&device), grace })
    }

    /// Returns whether the reservation keeps a path out.
    pub(super) fn is_closed(&self, path: PathId) -> Result<bool, Fault> {
        match self.ask(path, Command::like_a_write()) {
            Err(Fault::Conflict) => Ok(true),
            Ok(_) | Err(Fault::Rejected) => Ok(false),
            Err(fault) => Err(fault),
        }
    }

    /// Returns why the disk has fewer paths for its I/O than it should.
    pub(super) fn lack_of_paths(&self, Paths { up, down }: &Paths) -> Option<Error> {
        let name = |path: &PathId| self.paths[path.0].name();
        if !down.is_empty() {
            self.notes.expect_paths(self.paths.len());
            return Some(Error::PathsDown(down.iter().map(name).collect()));
        }
        let suspended = up.iter().find(|it| self.state(**it) == PathState::Suspended);
        let gone = self.notes.missing_paths(up.len()).map(Error::PathGone);
        suspended.map(name).map(Error::PathSuspended).or(gone)
    }

    /// The only path of a disk is waited for while it recovers, as the file system does.
    fn is_given_up(&self, path: PathId) -> bool {
        self.is_multipath && !self.paths[path.0].is_running()
    }

    /// Sends commands one after the other. The answer is that of the last.
    fn send(&self, path: PathId, commands: Vec<Command>) -> Sent {
        let ((sender, answer), is_awaited) = (mpsc::channel(), Arc::new(()));
        let (node, waiter) = (self.paths[path.0].node(), Arc::downgrade(&is_awaited));
        let flags = if self.is_multipath { libc::O_NONBLOCK } else { 0 };
        if !self.is_given_up(path) {
            thread::spawn(move || {
                sender.send(open(&node, flags).map_err(scsi::of_errno).and_then(|file| {
                    let send = |_, it: Command| it.send(&file, || waiter.strong_count() > 0);
                    commands.into_iter().try_fold(Vec::new(), send)
                }))
            });
        }
        Sent { path, answer, _is_awaited: is_awaited }
    }

    /// Returns how a command has ended, if it does within a [`PAUSE`].
    fn receive(&self, sent: &Sent) -> Option<Answer> {
        match sent.answer.recv_timeout(PAUSE) {
            Err(RecvTimeoutError::Timeout) if !self.is_given_up(sent.path) => None,
            answer => Some(answer.unwrap_or(Err(Fault::Down))),
        }
    }

    fn ask(&self, path: PathId, command: Command) -> Answer {
        let sent = self.send(path, vec![command]);
        loop {
            if let Some(answer) = self.receive(&sent) {
                return answer;
            }
        }
    }
}

impl Disk for ScsiDisk {
    async fn identities(&mut self) -> Vec<Answer> {
        if self.paths.len() == 1 {
            return vec![Ok(Vec::new())];
        }
        // A port answers INQUIRY even while it can do nothing else.
        let probe = || vec![Command::read(READ_RESERVATION), Command::identify()];
        let send = |at| self.send(PathId(at), probe());
        let mut waiting: Vec<Sent> = (0..self.paths.len()).map(send).collect();
        let (mut all, mut until) = (vec![Err(Fault::Down); waiting.len()], None);
        while !waiting.is_empty() && until.is_none_or(|until| Instant::now() < until) {
            waiting.retain(|sent| {
                let Some(answer) = self.receive(sent) else { return true };
                all[sent.path.0] = answer.and_then(|page| scsi::identity(&page));
                if all[sent.path.0].is_ok() {
                    until.get_or_insert_with(|| Instant::now() + self.grace);
                }
                false
            });
        }
        all
    }

    async fn keys(&mut self, path: PathId) -> Result<Vec<Key>, Fault> {
        let mut keys = scsi::keys(&self.ask(path, Command::read(READ_KEYS))?)?;
        keys.sort_unstable();
        keys.dedup();
        Ok(keys)
    }

    async fn holder(&mut self, path: PathId) -> Result<Option<Key>, Fault> {
        Ok(scsi::keys(&self.ask(path, Command::read(READ_RESERVATION))?)?.first().copied())
    }

    async fn change(&mut self, path: PathId, change: Change) -> Result<(), Fault> {
        self.ask(path, Command::change(change)).map(drop)
    }

    fn state(&self, path: PathId) -> PathState {
        self.notes.state(&self.paths[path.0])
    }

    async fn set_state(&mut self, path: PathId, state: PathState) -> Result<(), Fault> {
        if state == PathState::Suspended && !self.is_multipath {
            return Err(Fault::NoSuspension);
        }
        self.notes.set_state(&self.paths[path.0], state)
    }
}

/// Root needs no write access, at whose end udev would scan the disk again.
fn open(path: &Path, flags: i32) -> Result<File, Errno> {
    let opened = File::options().read(true).custom_flags(flags).open(path);
    opened.map_err(|error| Errno::try_from(error).unwrap_or(Errno::EINVAL))
}
