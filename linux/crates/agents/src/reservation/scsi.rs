//! The SCSI commands for reservations, and what their answers mean, after SPC-4.
//!
//! The kernel's own calls are not used. On a multipath device they fail with any one path, undo a
//! registration together with the reservation, and preempt without aborting.

use std::fs::File;
use std::os::fd::AsFd;
use std::thread;
use std::time::{Duration, Instant};

use lifesign_node::reservation::{Change, Fault, Key};
use lifesign_os::sys::scsi::{self, Completion, Direction};
use nix::errno::Errno;

/// Statuses of a command.
const GOOD: u8 = 0;
const CHECK_CONDITION: u8 = 0x02;
const BUSY: u8 = 0x08;
const RESERVATION_CONFLICT: u8 = 0x18;
const TASK_SET_FULL: u8 = 0x28;
const TASK_ABORTED: u8 = 0x40;
/// Statuses of the host adapter while a path recovers: `DID_BUS_BUSY`, `DID_RESET`,
/// `DID_SOFT_ERROR`, `DID_IMM_RETRY`, `DID_REQUEUE` and `DID_TRANSPORT_DISRUPTED`.
const RECOVERING: [u16; 6] = [0x02, 0x08, 0x0b, 0x0c, 0x0d, 0x0e];
/// Sense keys.
const NOT_READY: u8 = 2;
const ILLEGAL_REQUEST: u8 = 5;
const UNIT_ATTENTION: u8 = 6;
const ABORTED_COMMAND: u8 = 0x0b;
/// The additional sense code of a disk that the array no longer offers on a path.
const NO_SUCH_UNIT: u8 = 0x25;
/// That of a disk that is not ready, and its qualifier while an ALUA port changes its state.
const UNIT_NOT_READY: u8 = 0x04;
const IN_TRANSITION: u8 = 0x0a;
/// Operation codes.
const INQUIRY: u8 = 0x12;
const MODE_SELECT_10: u8 = 0x55;
const PERSISTENT_RESERVE_IN: u8 = 0x5e;
const PERSISTENT_RESERVE_OUT: u8 = 0x5f;
/// The service actions of the last two.
pub(super) const READ_KEYS: u8 = 0;
pub(super) const READ_RESERVATION: u8 = 1;
const REGISTER: u8 = 0;
const RESERVE: u8 = 1;
const PREEMPT_AND_ABORT: u8 = 5;
const REGISTER_AND_IGNORE: u8 = 6;
/// The type of the reservation: write exclusive, registrants only.
const REGISTRANTS_ONLY: u8 = 5;
/// Has the disk keep its keys through a loss of power. The last registration decides that.
const APTPL: u8 = 1;
/// The PF flag of MODE SELECT, which disks require.
const PAGE_FORMAT: u8 = 0x10;
/// The page of INQUIRY with the names of a disk and of its ports.
const IDENTIFICATION: u8 = 0x83;

/// Room for 1023 keys.
const ROOM: u16 = 8192;
/// Longer than the limits of the commands, after which the daemon gives up. At this one the kernel
/// would begin to reset the disk.
pub(super) const TIMEOUT: Duration = Duration::from_secs(120);
/// Between two attempts.
pub(super) const PAUSE: Duration = Duration::from_millis(20);

pub(super) struct Command {
    block: Vec<u8>,
    direction: Direction,
    data: Vec<u8>,
}

impl Command {
    pub(super) fn identify() -> Self {
        let [high, low] = ROOM.to_be_bytes();
        Self::reading(vec![INQUIRY, 1, IDENTIFICATION, high, low, 0])
    }

    pub(super) fn read(action: u8) -> Self {
        let [high, low] = ROOM.to_be_bytes();
        Self::reading(vec![PERSISTENT_RESERVE_IN, action, 0, 0, 0, 0, 0, high, low, 0])
    }

    fn reading(block: Vec<u8>) -> Self {
        Self { block, direction: Direction::FromDisk, data: vec![0; ROOM.into()] }
    }

    pub(super) fn change(change: Change) -> Self {
        let (action, kind, keys, flags) = match change {
            Change::Register(key) => (REGISTER_AND_IGNORE, 0, [Key(0), key], APTPL),
            Change::Confirm(key) => (REGISTER, 0, [key, key], APTPL),
            Change::Unregister(key) => (REGISTER, 0, [key, Key(0)], APTPL),
            Change::Reserve(key) => (RESERVE, REGISTRANTS_ONLY, [key, Key(0)], 0),
            Change::Preempt(own, other) => (PREEMPT_AND_ABORT, REGISTRANTS_ONLY, [own, other], 0),
        };
        let [own, other] = keys.map(|key| key.0.to_be_bytes());
        Self {
            block: vec![PERSISTENT_RESERVE_OUT, action, kind, 0, 0, 0, 0, 0, 24, 0],
            direction: Direction::ToDisk,
            data: [own, other, [0, 0, 0, 0, flags, 0, 0, 0]].concat(),
        }
    }

    /// A MODE SELECT without pages changes nothing, and conflicts whenever a write would. Linux's
    /// target lets an empty write pass.
    pub(super) fn like_a_write() -> Self {
        let block = vec![MODE_SELECT_10, PAGE_FORMAT, 0, 0, 0, 0, 0, 0, 8, 0];
        Self { block, direction: Direction::ToDisk, data: vec![0; 8] }
    }

    /// Returns the data of the answer. The command is repeated only while it `is_awaited`.
    pub(super) fn send(
        mut self,
        to: &File,
        is_awaited: impl Fn() -> bool,
    ) -> Result<Vec<u8>, Fault> {
        let until = Instant::now() + TIMEOUT;
        let end = loop {
            let data = (self.direction, &mut self.data[..]);
            let end = scsi::command(to.as_fd(), &self.block, data, TIMEOUT).map_err(of_errno)?;
            if !is_transient(&end) {
                break end;
            }
            thread::sleep(PAUSE);
            if !is_awaited() || Instant::now() >= until {
                return Err(Fault::Down);
            }
        };
        self.data.truncate(end.len);
        judge(&end, self.direction).map(|()| self.data)
    }
}

fn judge(end: &Completion, direction: Direction) -> Result<(), Fault> {
    match (end.status, end.host_status, sense(end)) {
        (GOOD, 0, _) => Ok(()),
        (RESERVATION_CONFLICT, ..) => Err(Fault::Conflict),
        (.., Some((NOT_READY, ..) | (ILLEGAL_REQUEST, NO_SUCH_UNIT, _))) | (_, 1.., None) => {
            Err(Fault::Down)
        }
        (.., Some((ILLEGAL_REQUEST, ..))) if direction == Direction::ToDisk => Err(Fault::Rejected),
        (.., Some((ILLEGAL_REQUEST, ..))) => Err(Fault::Unsupported),
        (status, _, sense) => Err(Fault::Failed(status, sense.unwrap_or_default().0)),
    }
}

pub(super) const fn of_errno(error: Errno) -> Fault {
    match error {
        Errno::ENOTTY | Errno::EINVAL | Errno::EOPNOTSUPP => Fault::Unsupported,
        Errno::ENOENT | Errno::ENXIO | Errno::ENODEV | Errno::EIO | Errno::EAGAIN => Fault::Down,
        _ => Fault::System(error as i32),
    }
}

/// The kernel repeats the commands of a file system in these cases, and not ours.
fn is_transient(end: &Completion) -> bool {
    [BUSY, TASK_SET_FULL, TASK_ABORTED].contains(&end.status)
        || RECOVERING.contains(&end.host_status)
        || matches!(sense(end), Some((UNIT_ATTENTION | ABORTED_COMMAND, ..)))
        || sense(end) == Some((NOT_READY, UNIT_NOT_READY, IN_TRANSITION))
}

/// Returns the sense key, the additional code and its qualifier, from either format.
fn sense(end: &Completion) -> Option<(u8, u8, u8)> {
    let (key, code) = if end.sense[0] & 0x7f >= 0x72 { (1, 2) } else { (2, 12) };
    let sense = (end.sense[key] & 0x0f, end.sense[code], end.sense[code + 1]);
    (end.status == CHECK_CONDITION).then_some(sense)
}

/// Returns what follows the generation and the length as keys, if all of it is there.
pub(super) fn keys(data: &[u8]) -> Result<Vec<Key>, Fault> {
    let payload = || {
        let (len, rest) = data.get(4..)?.split_first_chunk()?;
        rest.get(..u32::from_be_bytes(*len).try_into().ok()?)
    };
    let Some((keys, [])) = payload().map(<[u8]>::as_chunks) else { return Err(Fault::Garbled) };
    Ok(keys.iter().map(|bytes| Key(u64::from_be_bytes(*bytes))).collect())
}

/// Returns the worldwide name of the disk itself, from the answer to [`Command::identify`].
pub(super) fn identity(page: &[u8]) -> Result<Vec<u8>, Fault> {
    // NAA, EUI-64, a name, the vendor's identifier and any other, each of the logical unit.
    const KINDS: [u8; 5] = [3, 2, 8, 1, 0];
    let (mut rest, mut names) = match page {
        // The qualifier says that no disk is there.
        [0x20..=0xff, ..] => return Err(Fault::Down),
        [_, IDENTIFICATION, high, low, rest @ ..] => {
            (rest.get(..u16::from_be_bytes([*high, *low]).into()).unwrap_or(rest), Vec::new())
        }
        _ => return Err(Fault::Garbled),
    };
    while let [_, kind, _, len, after @ ..] = rest {
        let (name, next) = after.split_at_checked((*len).into()).ok_or(Fault::Garbled)?;
        names.extend(KINDS.iter().position(|it| *it == kind & 0x3f).map(|rank| (rank, name)));
        rest = next;
    }
    names.into_iter().min().map(|it| it.1.to_vec()).ok_or(Fault::Garbled)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_that_is_cut_short_is_not_taken_for_a_shorter_one() {
        let data = [[0, 0, 0, 9, 0, 0, 0, 8], 7_u64.to_be_bytes(), [0; 8]].concat();
        assert_eq!(keys(&data), Ok(vec![Key(7)]));
        assert!((0..16).all(|len| keys(&data[..len]).is_err()));
        assert_eq!(keys(&[0; 8]), Ok(Vec::new()));
    }

    #[test]
    fn a_disk_is_known_by_its_own_name_and_not_by_that_of_its_port() {
        let page = |port, disk| [0, 0x83, 0, 11, 1, 0x93, 0, 1, port, 1, 0x03, 0, 2, 6, disk];
        assert_eq!([1, 2].map(|port| identity(&page(port, 9)).unwrap()), [[6, 9]; 2]);
        assert!((0..15).all(|len| identity(&page(1, 9)[..len]).is_err()));
        for (at, byte) in (0..15).flat_map(|at| (0..=255).map(move |byte| (at, byte))) {
            let mut damaged = page(1, 9);
            damaged[at] = byte;
            assert_eq!(identity(&damaged) == Err(Fault::Down), at == 0 && byte >= 0x20);
        }
    }

    #[test]
    fn a_path_that_is_down_is_told_from_a_disk_that_refuses_in_both_formats_of_sense_data() {
        for (key, code, fault) in [
            (NOT_READY, 0x04, Fault::Down),
            (ILLEGAL_REQUEST, NO_SUCH_UNIT, Fault::Down),
            (ILLEGAL_REQUEST, 0x26, Fault::Rejected),
            (4, 0x44, Fault::Failed(CHECK_CONDITION, 4)),
        ] {
            for (format, key_at, code_at) in [(0x70, 2, 12), (0x72, 1, 2)] {
                let mut sense = [0; 32];
                (sense[0], sense[key_at], sense[code_at]) = (format, key, code);
                let end = Completion { status: CHECK_CONDITION, host_status: 0, sense, len: 0 };
                assert_eq!(judge(&end, Direction::ToDisk), Err(fault));
                assert!(!is_transient(&end));
                sense[code_at + 1] = IN_TRANSITION;
                assert_eq!(is_transient(&Completion { sense, ..end }), key == NOT_READY);
            }
        }
    }
}
