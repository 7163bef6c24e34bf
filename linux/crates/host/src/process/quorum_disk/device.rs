//! The device of a quorum disk, past every cache of this machine.

use core::fmt;
use std::fs::{self, File, Metadata};
use std::io::{self, Seek, SeekFrom};
use std::os::unix::fs::{FileExt, FileTypeExt, MetadataExt, OpenOptionsExt};
use std::path::Path;
use std::time::{Duration, Instant};

use lifesign_core::quorum_disk::{AREA_BLOCKS, Block};
use nix::errno::Errno;
use serde::{Deserialize, Serialize};

/// The largest sector of common disks, so that no write touches another block.
pub const BLOCK_LEN: usize = 4096;
/// A device that fails is opened anew, but not more often: udev probes it at each close.
const REOPEN: Duration = Duration::from_secs(5);

/// Why a request was not carried out. The numbers are those of `errno`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DiskError {
    Open(i32),
    NoDisk,
    TooSmall,
    Read(i32),
    Write(i32),
    /// The process that makes the requests has ended.
    Ended,
}

impl fmt::Display for DiskError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const CHECK: &str = "check the storage and the paths to it";
        let said = |errno| Errno::from_raw(errno).desc().to_lowercase();
        match *self {
            Self::Open(libc::ENOENT) => {
                f.write_str("does not exist: attach it, or correct the path")
            }
            Self::Open(libc::EBUSY) => {
                f.write_str("is mounted or otherwise in use: correct the path")
            }
            Self::Open(libc::EINVAL) => f.write_str("has no direct I/O: name a block device"),
            Self::Open(errno) => write!(f, "cannot be opened for writing: {}", said(errno)),
            Self::NoDisk => f.write_str("is not a disk: name a block device"),
            Self::TooSmall => f.write_str("is too small: give it 1 MiB or more"),
            // A reservation conflict (BLK_STS_NEXUS, later BLK_STS_RESV_CONFLICT).
            Self::Read(libc::EBADE) | Self::Write(libc::EBADE) => {
                f.write_str("has a SCSI reservation: use a disk that nothing reserves")
            }
            Self::Read(errno) => write!(f, "a read has failed ({}): {CHECK}", said(errno)),
            Self::Write(errno) => write!(f, "a write has failed ({}): {CHECK}", said(errno)),
            Self::Ended => f.write_str("its I/O process has ended: restart lifesign on this node"),
        }
    }
}

fn errno(error: &io::Error) -> i32 {
    error.raw_os_error().unwrap_or(libc::EIO)
}

/// An open disk.
#[derive(Debug)]
pub struct Device {
    file: File,
    identity: [u64; 3],
    /// How many whole blocks it has.
    blocks: u64,
    opened: Instant,
    has_failed: bool,
    /// Direct I/O needs a part of it that is aligned.
    buffer: Vec<u8>,
}

fn identity(metadata: &Metadata) -> [u64; 3] {
    [metadata.dev(), metadata.ino(), metadata.rdev()]
}

impl Device {
    /// Opens a block device, or a file that stands in for one.
    pub(crate) fn open(path: &Path) -> Result<Self, DiskError> {
        Self::open_with(path, 0)
    }

    /// Opens it unless it is mounted, or a part of another device.
    pub fn open_unused(path: &Path) -> Result<Self, DiskError> {
        Self::open_with(path, libc::O_EXCL)
    }

    fn open_with(path: &Path, flags: i32) -> Result<Self, DiskError> {
        let failed = |error: io::Error| DiskError::Open(errno(&error));
        // To open another kind of device may arm a watchdog, or rewind a tape.
        let kind = fs::metadata(path).map_err(failed)?.file_type();
        if !kind.is_block_device() && !kind.is_file() {
            return Err(DiskError::NoDisk);
        }
        let (mut options, flags) = (File::options(), flags | libc::O_DIRECT | libc::O_DSYNC);
        let mut file =
            options.read(true).write(true).custom_flags(flags).open(path).map_err(failed)?;
        let blocks = file.seek(SeekFrom::End(0)).map_err(failed)? / BLOCK_LEN as u64;
        if blocks < AREA_BLOCKS.into() {
            return Err(DiskError::TooSmall);
        }
        let identity = identity(&file.metadata().map_err(failed)?);
        let (opened, buffer) = (Instant::now(), Vec::new());
        Ok(Self { file, identity, blocks, opened, has_failed: false, buffer })
    }

    /// Returns whether `path` leads to this device, and to open it anew would not help.
    pub(super) fn is_still_at(&self, path: &Path) -> bool {
        !(self.has_failed && self.opened.elapsed() >= REOPEN)
            && fs::metadata(path).is_ok_and(|metadata| identity(&metadata) == self.identity)
    }

    pub const fn blocks(&self) -> u64 {
        self.blocks
    }

    /// Returns all bytes of `count` blocks.
    pub fn read_whole(&mut self, first: u64, count: u16) -> Result<&[u8], DiskError> {
        let bytes = aligned(&mut self.buffer, count.into());
        let outcome = self.file.read_exact_at(bytes, first * BLOCK_LEN as u64);
        self.has_failed |= outcome.is_err();
        outcome.map(|()| &*bytes).map_err(|error| DiskError::Read(errno(&error)))
    }

    /// Returns the contents of `count` blocks.
    pub fn read(&mut self, first: u16, count: u16) -> Result<Vec<Block>, DiskError> {
        let blocks = self.read_whole(first.into(), count)?.chunks(BLOCK_LEN);
        Ok(blocks.filter_map(|block| block.first_chunk().copied()).collect())
    }

    /// Writes a block once, and returns when it is on the medium.
    pub fn write(&mut self, block: u16, content: &[u8]) -> Result<(), DiskError> {
        let bytes = aligned(&mut self.buffer, 1);
        bytes.fill(0);
        bytes.iter_mut().zip(content).for_each(|(to, from)| *to = *from);
        // Not `write_all_at`, which would send a ticket again after an interruption.
        let outcome = match self.file.write_at(bytes, u64::from(block) * BLOCK_LEN as u64) {
            Ok(BLOCK_LEN) => Ok(()),
            Ok(_) => Err(DiskError::Write(libc::EIO)),
            Err(error) => Err(DiskError::Write(errno(&error))),
        };
        self.has_failed |= outcome.is_err();
        outcome
    }
}

fn aligned(buffer: &mut Vec<u8>, blocks: usize) -> &mut [u8] {
    buffer.resize(buffer.len().max((blocks + 1) * BLOCK_LEN), 0);
    let start = buffer.as_ptr().addr().wrapping_neg() % BLOCK_LEN;
    &mut buffer[start..][..blocks * BLOCK_LEN]
}

#[cfg(test)]
mod tests {
    use lifesign_test_runner::files::Image;
    use nix::fcntl::{FcntlArg, fcntl};

    use super::*;

    #[test]
    fn reads_pass_the_cache_and_writes_are_synchronous() {
        let image = Image::new("direct", 1 << 20);
        let mut device = Device::open(&image.0).unwrap();
        let (flags, needed) =
            (fcntl(&device.file, FcntlArg::F_GETFL), libc::O_DIRECT | libc::O_DSYNC);
        assert_eq!(flags.unwrap() & needed, needed);
        device.write(3, &[7; 9]).unwrap();
        let firsts: Vec<u8> = device.read(2, 3).unwrap().iter().map(|block| block[8]).collect();
        assert_eq!((firsts, fs::read(&image.0).unwrap()[3 * 4096]), (vec![0, 7, 0], 7));
    }

    #[test]
    fn another_device_at_the_path_is_noticed() {
        let [one, other] = ["one", "other"].map(|name| Image::new(name, 1 << 20));
        let device = Device::open(&one.0).unwrap();
        assert!(device.is_still_at(&one.0) && !device.is_still_at(&other.0));
        fs::rename(&other.0, &one.0).unwrap();
        assert!(!device.is_still_at(&one.0));
    }

    #[test]
    fn only_a_disk_that_is_large_enough_is_opened() {
        let small = Image::new("small", (128 << 12) - 1);
        let paths = [&*small.0, Path::new("/dev/null"), Path::new("/"), Path::new("/nonexistent")];
        let expected = [
            DiskError::TooSmall,
            DiskError::NoDisk,
            DiskError::NoDisk,
            DiskError::Open(libc::ENOENT),
        ];
        assert_eq!(paths.map(|path| Device::open(path).unwrap_err()), expected);
    }
}
