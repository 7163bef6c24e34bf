//! Why a board was not flashed.

use core::fmt;
use std::io;
use std::path::PathBuf;

use lifesign_os::error_text;
use nix::errno::Errno;

const BOOT_MODE: &str =
    "take all power from the Pico, hold its BOOTSEL button while you plug it in";

/// Only after the last two of these has anything been written to the board.
#[derive(Debug)]
pub enum FlashError {
    NoBoard,
    /// The board at this USB port runs something else.
    OtherFirmware(PathBuf),
    /// The board with this serial device is a dongle already.
    Running(PathBuf),
    SeveralBoards(Vec<PathBuf>),
    /// This is not the drive of an RP2040.
    OtherDrive(PathBuf),
    Mount(PathBuf, Errno),
    Open(PathBuf, io::Error),
    NoImage(PathBuf),
    BadImage(PathBuf),
    Interrupted(PathBuf, io::Error),
    NotStarted(PathBuf),
}

impl FlashError {
    /// Returns the exit status, as other commands for dongles have it.
    pub const fn status(&self) -> u8 {
        match self {
            Self::Interrupted(..) => 1,
            Self::SeveralBoards(_) | Self::NoImage(_) | Self::BadImage(_) => 2,
            Self::NotStarted(_) => 4,
            _ => 3,
        }
    }
}

impl fmt::Display for FlashError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoBoard => {
                write!(f, "no Pico in boot mode was found on USB: {BOOT_MODE}, and try again")
            }
            Self::OtherFirmware(port) => write!(
                f,
                "the board at USB port {port:?} runs another firmware: to replace that, {BOOT_MODE}"
            ),
            Self::Running(device) => {
                write!(f, "{device:?} is a dongle already: to update it, {BOOT_MODE}")
            }
            Self::SeveralBoards(drives) => write!(
                f,
                "several boards are in boot mode, {drives:?}: unplug all but one, or use --drive"
            ),
            Self::OtherDrive(drive) => write!(
                f,
                "{drive:?} is not the drive of an RP2040 in boot mode: use a Pico, not a Pico 2"
            ),
            Self::Mount(device, errno) => write!(
                f,
                "mount {device:?}: {}; run this command as root, or mount the drive first",
                errno.desc().to_lowercase()
            ),
            Self::Open(path, error) => write!(
                f,
                "open {path:?}: {}; check the path, and run this command as root",
                error_text(error)
            ),
            Self::NoImage(path) => write!(
                f,
                "{path:?} is missing: install the package, or run firmware/build and use --image"
            ),
            Self::BadImage(path) => write!(
                f,
                "{path:?} is not a complete UF2 image of the dongle's firmware for an RP2040: use \
                 the one from the package"
            ),
            Self::Interrupted(drive, error) => write!(
                f,
                "write to {drive:?}: {}; the board is unharmed: {BOOT_MODE}, and try again",
                error_text(error)
            ),
            Self::NotStarted(drive) => write!(
                f,
                "the firmware was copied to {drive:?}, but no dongle has appeared in \
                 /dev/serial/by-id: check the cable, {BOOT_MODE}, and try again"
            ),
        }
    }
}

impl core::error::Error for FlashError {}
