//! Requests to SCSI disks, from `linux/pr.h` and `scsi/sg.h`, which libc leaves out.

use std::os::fd::{AsRawFd, BorrowedFd};
use std::time::Duration;

use nix::errno::Errno;

const PR: u32 = b'p' as u32;
const PR_REGISTER: libc::Ioctl = libc::_IOW::<TwoKeys>(PR, 200);
const PR_RESERVE: libc::Ioctl = libc::_IOW::<OneKey>(PR, 201);
const PR_PREEMPT_ABORT: libc::Ioctl = libc::_IOW::<TwoKeys>(PR, 204);
const PR_FL_IGNORE_KEY: u32 = 1;
/// Only registered initiators can write. Each path of a multipath device is one.
const PR_WRITE_EXCLUSIVE_REG_ONLY: u32 = 3;

const SG_IO: libc::Ioctl = 0x2285;
const SG_DXFER_TO_DEV: libc::c_int = -2;
const SG_DXFER_FROM_DEV: libc::c_int = -3;

/// `pr_reservation`.
#[repr(C)]
struct OneKey {
    key: u64,
    kind: u32,
    flags: u32,
}

/// `pr_registration`, whose words are flags and padding, and `pr_preempt`, with type and flags.
#[repr(C)]
struct TwoKeys {
    old: u64,
    new: u64,
    words: [u32; 2],
}

/// `sg_io_hdr`.
#[repr(C)]
struct Header {
    interface: libc::c_int,
    direction: libc::c_int,
    command_len: u8,
    sense_room: u8,
    iovec_count: u16,
    data_len: u32,
    data: *mut u8,
    command: *const u8,
    sense: *mut u8,
    timeout_ms: u32,
    flags: u32,
    pack_id: libc::c_int,
    user: *mut u8,
    status: u8,
    other_statuses: [u8; 2],
    sense_len: u8,
    host_status: u16,
    driver_status: u16,
    residue: libc::c_int,
    duration: u32,
    info: u32,
}

const _: () = assert!(size_of::<Header>() == if size_of::<usize>() == 8 { 88 } else { 64 });

/// A change of the persistent reservations of a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// Registers with this key, whichever was there. Zero unregisters. Linux always asks the disk
    /// to keep that through a loss of power.
    Register(u64),
    /// Reserves the disk under the own key.
    Reserve(u64),
    /// Removes a key and aborts its commands. A reservation of that key passes to the own one.
    Preempt { own: u64, other: u64 },
}

/// Makes a change, and returns 0 or the status of the disk. Before Linux 6.2 its second byte is
/// that of the host adapter.
pub fn change(disk: BorrowedFd<'_>, change: Change) -> Result<libc::c_int, Errno> {
    let (disk, kind) = (disk.as_raw_fd(), PR_WRITE_EXCLUSIVE_REG_ONLY);
    let with_two = |request, keys: TwoKeys| {
        // SAFETY: the descriptor is open, and the kernel reads one such struct for these requests.
        unsafe { libc::ioctl(disk, request, &raw const keys) }
    };
    Errno::result(match change {
        Change::Register(new) => {
            with_two(PR_REGISTER, TwoKeys { old: 0, new, words: [PR_FL_IGNORE_KEY, 0] })
        }
        Change::Preempt { own, other } => {
            with_two(PR_PREEMPT_ABORT, TwoKeys { old: own, new: other, words: [kind, 0] })
        }
        Change::Reserve(key) => {
            let key = OneKey { key, kind, flags: 0 };
            // SAFETY: the descriptor is open, and the kernel reads one pr_reservation.
            unsafe { libc::ioctl(disk, PR_RESERVE, &raw const key) }
        }
    })
}

/// How a SCSI command has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Completion {
    pub status: u8,
    /// Not zero if the command has failed on its way.
    pub host_status: u16,
    pub sense: [u8; 32],
    /// How many bytes of data have come.
    pub len: usize,
}

/// Which way the data of a command goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Direction {
    FromDisk,
    ToDisk,
}

/// Sends a command of ten bytes.
pub fn command(
    disk: BorrowedFd<'_>,
    command: [u8; 10],
    (direction, data): (Direction, &mut [u8]),
    timeout: Duration,
) -> Result<Completion, Errno> {
    let mut sense = [0; 32];
    let mut header = Header {
        interface: b'S'.into(),
        direction: if direction == Direction::ToDisk { SG_DXFER_TO_DEV } else { SG_DXFER_FROM_DEV },
        command_len: 10,
        sense_room: 32,
        iovec_count: 0,
        data_len: data.len().try_into().map_err(|_| Errno::EINVAL)?,
        data: data.as_mut_ptr(),
        command: command.as_ptr(),
        sense: sense.as_mut_ptr(),
        timeout_ms: timeout.as_millis().try_into().unwrap_or(u32::MAX),
        flags: 0,
        pack_id: 0,
        user: std::ptr::null_mut(),
        status: 0,
        other_statuses: [0; 2],
        sense_len: 0,
        host_status: 0,
        driver_status: 0,
        residue: 0,
        duration: 0,
        info: 0,
    };
    // SAFETY: the descriptor is open. The header has the lengths of the three buffers, which
    // outlive the call, and the kernel keeps no pointer after it.
    Errno::result(unsafe { libc::ioctl(disk.as_raw_fd(), SG_IO, &raw mut header) })?;
    let len = data.len().saturating_sub(header.residue.try_into().unwrap_or_default());
    Ok(Completion { status: header.status, host_status: header.host_status, sense, len })
}
