//! Requests to SCSI disks, from `scsi/sg.h`, which libc leaves out.

use std::os::fd::{AsRawFd, BorrowedFd};
use std::time::Duration;

use nix::errno::Errno;

const SG_IO: libc::Ioctl = 0x2285;
const SG_DXFER_TO_DEV: libc::c_int = -2;
const SG_DXFER_FROM_DEV: libc::c_int = -3;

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

/// Sends a command, and waits for its end.
pub fn command(
    disk: BorrowedFd<'_>,
    command: &[u8],
    (direction, data): (Direction, &mut [u8]),
    timeout: Duration,
) -> Result<Completion, Errno> {
    let mut sense = [0; 32];
    let mut header = Header {
        interface: b'S'.into(),
        direction: if direction == Direction::ToDisk { SG_DXFER_TO_DEV } else { SG_DXFER_FROM_DEV },
        command_len: command.len().try_into().map_err(|_| Errno::EINVAL)?,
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
