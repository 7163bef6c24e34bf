//! `lifesign quorum-disk prepare`: gives an empty disk the label of two servers.

use std::path::Path;

use lifesign_core::node::BootId;
use lifesign_core::quorum_disk::{CONTENT_LEN, Fault, NoLabel};
use lifesign_host::config::Config;
use lifesign_host::process::quorum_disk::device::{BLOCK_LEN, Device, DiskError};
use lifesign_host::process::quorum_disk::{Unusable, judge_label};

/// So many blocks must be empty at each end. File systems, partition tables, RAID, LVM, LUKS, ZFS
/// and DRBD have their signatures within far fewer.
const EMPTY_BLOCKS: u64 = 4096;
/// How many are read at once.
const CHUNK: u16 = 256;

/// What has become of a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Prepared {
    Now,
    Before,
}

/// Why a disk is not prepared. Unless a write has failed, it is as it was.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    Unusable(Unusable),
    /// It has something else at this byte.
    NotEmpty(u64),
    NoRandomness,
}

impl From<DiskError> for Refusal {
    fn from(error: DiskError) -> Self {
        Self::Unusable(Unusable::Device(error))
    }
}

impl Refusal {
    pub fn sentence(self, path: &Path, settings: &Config) -> String {
        match self {
            Self::Unusable(unusable) => unusable.sentence(path, settings),
            Self::NotEmpty(at) => format!(
                "quorum disk {0}: holds other data (at byte {at}), and was not changed: correct \
                 the path; if nobody needs that data, erase it with `blkdiscard --zeroout {0}`",
                path.display()
            ),
            Self::NoRandomness => "the kernel gives no random numbers".to_owned(),
        }
    }
}

/// Prepares the disk at `path` for the servers of `settings`.
pub fn prepare(path: &Path, settings: &Config) -> Result<Prepared, Refusal> {
    let mut device = Device::open_unused(path)?;
    let refused = |fault| Refusal::Unusable(Unusable::Fault(fault));
    let judged = |device: &mut Device| {
        let blocks = device.read(0, 1)?;
        Ok::<_, DiskError>(judge_label(blocks.first().unwrap_or(&[0; CONTENT_LEN]), settings))
    };
    match judged(&mut device)? {
        Ok(()) => return Ok(Prepared::Before),
        Err(Fault::Unlabelled(NoLabel::Missing)) => expect_empty(&mut device)?,
        Err(fault) => return Err(refused(fault)),
    }
    let id = BootId::new(getrandom::u64().map_err(|_| Refusal::NoRandomness)?);
    let label = settings.disk_label(id).ok_or_else(|| refused(Fault::OtherServers))?;
    device.write(0, &label.to_block())?;
    judged(&mut device)?.map(|()| Prepared::Now).map_err(refused)
}

fn expect_empty(device: &mut Device) -> Result<(), Refusal> {
    let (end, front) = (device.blocks(), device.blocks().min(EMPTY_BLOCKS));
    for part in [0..front, end.saturating_sub(EMPTY_BLOCKS).max(front)..end] {
        for first in part.clone().step_by(CHUNK.into()) {
            let count = u16::try_from(part.end - first).map_or(CHUNK, |left| left.min(CHUNK));
            if let Some(at) = device.read_whole(first, count)?.iter().position(|byte| *byte != 0) {
                return Err(Refusal::NotEmpty(first * BLOCK_LEN as u64 + at as u64));
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::fs::{self, File};
    use std::os::unix::fs::FileExt;

    use lifesign_host::config::sample::WITH_DISK;
    use lifesign_test_runner::files::Image;

    use super::*;

    fn prepared(image: &Image, text: &str) -> Result<Prepared, Refusal> {
        prepare(&image.0, &Config::parse("", text).unwrap())
    }

    #[test]
    fn a_disk_is_prepared_once_and_for_nobody_else() {
        let image = Image::new("once", (1 << 20) + 512);
        assert_eq!(prepared(&image, WITH_DISK), Ok(Prepared::Now));
        let before = fs::read(&image.0).unwrap();
        let reordered =
            WITH_DISK.replace("alpha", "x").replace("beta", "alpha").replace("'x'", "'beta'");
        assert_eq!(prepared(&image, &reordered.replace("x =", "beta =")), Ok(Prepared::Before));
        for (old, fault) in [("web", Fault::OtherCluster), ("beta", Fault::OtherServers)] {
            let refusal = Refusal::Unusable(Unusable::Fault(fault));
            assert_eq!(prepared(&image, &WITH_DISK.replace(old, "other")), Err(refusal));
        }
        assert!(fs::read(&image.0).unwrap() == before);
    }

    #[test]
    fn a_disk_with_any_other_byte_near_either_end_is_left_alone() {
        for at in [0, 1080, 65_600, (16 << 20) - 1, 24 << 20, (40 << 20) - 1] {
            let image = Image::new("other", 40 << 20);
            File::options().write(true).open(&image.0).unwrap().write_all_at(&[1], at).unwrap();
            assert_eq!(prepared(&image, WITH_DISK), Err(Refusal::NotEmpty(at)));
            assert_eq!(fs::read(&image.0).unwrap()[1..64], [0; 63]);
        }
    }
}
