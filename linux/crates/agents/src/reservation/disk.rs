//! The reservations of a SCSI disk. They are changed by the kernel's calls, which know all paths of
//! a multipath device, and read by SCSI commands: Linux 6.1 has no call for that.

use std::fs::File;
use std::os::fd::AsFd;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use lifesign_os::sys::scsi::{self, Change, Completion, Direction};
use nix::errno::Errno;

use super::error::Error;
use super::key::Key;

/// Statuses of a SCSI command.
const GOOD: u8 = 0;
const CHECK_CONDITION: u8 = 0x02;
const BUSY: u8 = 0x08;
const RESERVATION_CONFLICT: u8 = 0x18;
const TASK_SET_FULL: u8 = 0x28;
/// Statuses of the host adapter while a path recovers: `DID_BUS_BUSY`, `DID_RESET`,
/// `DID_SOFT_ERROR`, `DID_IMM_RETRY`, `DID_REQUEUE` and `DID_TRANSPORT_DISRUPTED`.
const RECOVERING: [u16; 6] = [0x02, 0x08, 0x0b, 0x0c, 0x0d, 0x0e];
/// Sense keys.
const ILLEGAL_REQUEST: u8 = 5;
const UNIT_ATTENTION: u8 = 6;
/// Operation codes, and the service actions of the first.
const PERSISTENT_RESERVE_IN: u8 = 0x5e;
const MODE_SELECT_10: u8 = 0x55;
const READ_KEYS: u8 = 0;
const READ_RESERVATION: u8 = 1;
/// The PF flag of MODE SELECT, which disks require.
const PAGE_FORMAT: u8 = 0x10;

/// Room for 1023 keys.
const ROOM: u16 = 8192;
/// Longer than the limits of the commands, after which the daemon gives up. At this one the kernel
/// would begin to reset the disk.
const TIMEOUT: Duration = Duration::from_secs(120);
/// A disk answers the next commands with what has happened to it, one event each.
const ATTEMPTS: usize = 5;
/// Between two attempts.
const PAUSE: Duration = Duration::from_millis(20);
/// udev and LVM claim a new or changed disk for a moment.
const CLAIM_ATTEMPTS: usize = 50;

/// Who may write.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Keys {
    pub(super) holder: Option<Key>,
    /// Each once, however many paths have it.
    pub(super) registered: Vec<Key>,
}

/// A disk, as one server sees it.
pub(super) trait Disk {
    fn keys(&mut self) -> Result<Keys, Error>;
    fn change(&mut self, change: Change) -> Result<(), Error>;
}

pub(super) struct ScsiDisk(File);

impl ScsiDisk {
    pub(super) fn open(path: &Path) -> Result<Self, Error> {
        Self::open_with(path, 0)
    }

    /// Fails if the disk or a partition is mounted, also lazily or in a container, or belongs to
    /// LVM or the like. While it is open, none of that can begin.
    pub(super) fn open_unused(path: &Path) -> Result<Self, Error> {
        for _ in 0..CLAIM_ATTEMPTS {
            match Self::open_with(path, libc::O_EXCL) {
                Err(Error::InUse) => thread::sleep(PAUSE),
                opened => return opened,
            }
        }
        Err(Error::InUse)
    }

    /// Root needs no write access, at whose end udev would scan the disk again.
    fn open_with(path: &Path, flags: i32) -> Result<Self, Error> {
        let opened = File::options().read(true).custom_flags(flags).open(path);
        opened.map(Self).map_err(|error| match error.raw_os_error() {
            Some(libc::EBUSY) => Error::InUse,
            Some(libc::ENOENT | libc::ENXIO | libc::ENODEV) => Error::Gone,
            _ => Error::System(error),
        })
    }

    /// Returns whether the reservation keeps this server out. A MODE SELECT without pages changes
    /// nothing, and conflicts whenever a write would. Linux's target lets an empty write pass.
    pub(super) fn is_closed(&self) -> Result<bool, Error> {
        let command = [MODE_SELECT_10, PAGE_FORMAT, 0, 0, 0, 0, 0, 0, 8, 0];
        match self.send(command, Direction::ToDisk, &mut [0; 8]) {
            Err(Error::Conflict) => Ok(true),
            Ok(_) | Err(Error::Unsupported) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Returns how many bytes have come.
    fn send(&self, command: [u8; 10], way: Direction, data: &mut [u8]) -> Result<usize, Error> {
        let until = Instant::now() + TIMEOUT;
        let end = loop {
            let sent = scsi::command(self.0.as_fd(), command, (way, data), TIMEOUT);
            let end = sent.map_err(of_errno)?;
            if !is_transient(&end) || Instant::now() >= until {
                break end;
            }
            thread::sleep(PAUSE);
        };
        match (end.status, end.host_status) {
            (GOOD, 0) => Ok(end.len),
            (RESERVATION_CONFLICT, _) => Err(Error::Conflict),
            _ if sense_key(&end) == Some(ILLEGAL_REQUEST) => Err(Error::Unsupported),
            (status, host) => Err(Error::Failed(status, host)),
        }
    }

    fn read(&self, action: u8) -> Result<Vec<u8>, Error> {
        let ([high, low], mut data) = (ROOM.to_be_bytes(), vec![0; ROOM.into()]);
        let len = self.send(
            [PERSISTENT_RESERVE_IN, action, 0, 0, 0, 0, 0, high, low, 0],
            Direction::FromDisk,
            &mut data,
        )?;
        payload(&data[..len]).map(<[u8]>::to_vec).ok_or(Error::Garbled)
    }
}

impl Disk for ScsiDisk {
    fn keys(&mut self) -> Result<Keys, Error> {
        let key = |bytes: &[u8; 8]| Key::from(u64::from_be_bytes(*bytes));
        let mut registered: Vec<_> = self.read(READ_KEYS)?.as_chunks().0.iter().map(key).collect();
        registered.sort_unstable();
        registered.dedup();
        Ok(Keys { holder: self.read(READ_RESERVATION)?.first_chunk().map(key), registered })
    }

    fn change(&mut self, change: Change) -> Result<(), Error> {
        // The kernel does not say whether a check condition is a unit attention.
        for _ in 0..ATTEMPTS {
            let result = scsi::change(self.0.as_fd(), change).map_err(of_errno)?;
            match result.to_le_bytes() {
                [GOOD, 0, 0, 0] => return Ok(()),
                [RESERVATION_CONFLICT, ..] => return Err(Error::Conflict),
                [CHECK_CONDITION, ..] => {}
                [status, _, host, _] => return Err(Error::Failed(status, host.into())),
            }
        }
        Err(Error::Rejected)
    }
}

fn of_errno(error: Errno) -> Error {
    match error {
        Errno::ENOTTY | Errno::EINVAL | Errno::EOPNOTSUPP => Error::Unsupported,
        Errno::ENXIO | Errno::ENODEV => Error::Gone,
        _ => Error::System(error.into()),
    }
}

/// The kernel repeats the commands of a file system in these cases, and not ours.
fn is_transient(end: &Completion) -> bool {
    [BUSY, TASK_SET_FULL].contains(&end.status)
        || RECOVERING.contains(&end.host_status)
        || sense_key(end) == Some(UNIT_ATTENTION)
}

/// Sense data has a fixed format, and one with descriptors.
fn sense_key(end: &Completion) -> Option<u8> {
    let at = if end.sense[0] & 0x7f >= 0x72 { 1 } else { 2 };
    (end.status == CHECK_CONDITION).then_some(end.sense[at] & 0x0f)
}

/// Returns what follows the generation and the length, if all of it is there.
fn payload(data: &[u8]) -> Option<&[u8]> {
    let (len, rest) = data.get(4..)?.split_first_chunk()?;
    rest.get(..u32::from_be_bytes(*len).try_into().ok()?).filter(|it| it.len().is_multiple_of(8))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_that_is_cut_short_is_not_taken_for_a_shorter_one() {
        let data = [[0, 0, 0, 9, 0, 0, 0, 8], [7; 8], [0; 8]].concat();
        assert_eq!(payload(&data), Some(&[7; 8][..]));
        assert!((0..16).all(|len| payload(&data[..len]).is_none()));
        assert_eq!(payload(&[0; 8]), Some(&[][..]));
    }

    #[test]
    fn what_is_no_scsi_disk_is_said_to_be_none() {
        let keys = |path: &str| ScsiDisk::open(Path::new(path)).and_then(|mut it| it.keys());
        assert!(matches!(keys("/dev/null"), Err(Error::Unsupported)));
        assert!(matches!(keys("/dev/disk/by-id/wwn-0x0"), Err(Error::Gone)));
    }
}
